// Converts between numbers and text as Redis does. Lua in WebAssembly cannot, because its integers have only 32 bits.
import type { LuaFunction } from '../lua-stack.ts'

const UINT64_MAX = 2n ** 64n - 1n
/** Larger numbers are not written as integers. */
const INTEGER_MAX = 2 ** 62

/** The prelude calls these. */
export const WIDE_NUMBERS: Readonly<Record<string, LuaFunction>> = {
  /** Reads an integer in a base. The text must be valid. */
  read: (stack) => {
    const base = Math.trunc(stack.number(2))
    const text = stack.text(1).trim()
    let value = 0n
    for (const digit of /^[+-]?0*(\w*)/.exec(base === 16 ? text.replace(/0x/i, '') : text)?.[1] ?? '') {
      value = value * BigInt(base) + BigInt(Number.parseInt(digit, base))
      if (value > UINT64_MAX) return stack.push(Number(UINT64_MAX))
    }
    stack.push(Number(BigInt.asUintN(64, text.startsWith('-') ? -value : value)))
  },
}

/** A number as the argument of a command. */
export function numberText(value: number): string {
  if (Number.isSafeInteger(value)) return String(value)
  if (Number.isInteger(value) && Math.abs(value) <= INTEGER_MAX) return BigInt(value).toString()
  if (!Number.isFinite(value)) return Number.isNaN(value) ? 'nan' : value < 0 ? '-inf' : 'inf'
  const [sign, scientific] = [value < 0 ? '-' : '', Math.abs(value).toExponential()]
  const [mantissa = '', exponentText] = scientific.split('e')
  const [digits, exponent] = [mantissa.replace('.', ''), Number(exponentText)]
  const zeroCount = exponent + 1 - digits.length
  if (zeroCount >= 0) return sign + (zeroCount < 8 ? digits + '0'.repeat(zeroCount) : scientific)
  return zeroCount > -7 || Math.abs(exponent) < 4 ? String(value) : sign + scientific
}
