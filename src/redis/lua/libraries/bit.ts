// The library `bit`: operations on signed integers of 32 bits.
import type { LuaFunction, LuaStack } from '../lua-stack.ts'

/** Numbers of this size have no fraction, so adding it rounds to the nearest even integer, as in Redis. */
const ROUNDING = 1.5 * 2 ** 52

const bitsAt = (stack: LuaStack, at: number): number => (stack.number(at) + ROUNDING) | 0

const ofOne =
  (operation: (value: number) => number): LuaFunction =>
  (stack) =>
    stack.push(operation(bitsAt(stack, 1)))

const ofTwo =
  (operation: (value: number, count: number) => number): LuaFunction =>
  (stack) =>
    stack.push(operation(bitsAt(stack, 1), bitsAt(stack, 2)) | 0)

const ofAll =
  (operation: (one: number, other: number) => number): LuaFunction =>
  (stack) => {
    let result = bitsAt(stack, 1)
    for (let at = stack.top; at > 1; at -= 1) result = operation(result, bitsAt(stack, at))
    stack.push(result)
  }

export const BIT: Readonly<Record<string, LuaFunction>> = {
  tobit: ofOne((value) => value),
  bnot: ofOne((value) => ~value),
  bswap: ofOne((value) => (value << 24) | ((value & 0xff_00) << 8) | ((value >>> 8) & 0xff_00) | (value >>> 24)),
  band: ofAll((one, other) => one & other),
  bor: ofAll((one, other) => one | other),
  bxor: ofAll((one, other) => one ^ other),
  lshift: ofTwo((value, count) => value << count),
  rshift: ofTwo((value, count) => value >>> count),
  arshift: ofTwo((value, count) => value >> count),
  rol: ofTwo((value, count) => (value << count) | (value >>> -count)),
  ror: ofTwo((value, count) => (value >>> count) | (value << -count)),
  /** A negative number of digits asks for upper case. */
  tohex: (stack) => {
    const all = (bitsAt(stack, 1) >>> 0).toString(16).padStart(8, '0')
    const count = stack.top < 2 ? 8 : bitsAt(stack, 2)
    const digits = all.slice(Math.max(0, 8 - Math.abs(count)))
    stack.push(count < 0 ? digits.toUpperCase() : digits)
  },
}
