// Adds decimal numbers exactly, because 0.1 + 0.2 must be 0.3 on every node.

/** Does not match text that is so long that converting it would be slow. */
const DECIMAL = /^([+-]?)(\d{0,400})(?:\.(\d{0,400}))?(?:e([+-]?\d{1,3}))?$/i
/** Digits after the point. Further ones are rounded. */
const FRACTION_DIGITS = 17
const EXPONENT_MAX = 308
/** Longer than all sums. */
export const SUM_CHARS_MAX = 512

/** The sum as text without an exponent, or undefined if one of the texts is not a number, or if it is too large. */
export function addDecimals(one: string, other: string): string | undefined {
  const [first, second] = [parse(one), parse(other)]
  if (first === undefined || second === undefined) return undefined
  const scale = Math.max(first.scale, second.scale)
  const sum = scaled(first, scale) + scaled(second, scale)
  const digits = scale > FRACTION_DIGITS ? rounded(sum, scale - FRACTION_DIGITS) : sum
  const text = formatDecimal(digits, Math.min(scale, FRACTION_DIGITS))
  // Otherwise, nothing could be added to the sum.
  return DECIMAL.test(text) ? text : undefined
}

/** `digits` divided by ten to the power of `scale`. */
interface Decimal {
  readonly digits: bigint
  readonly scale: number
}

function parse(text: string): Decimal | undefined {
  const match = DECIMAL.exec(text)
  if (match === null) return undefined
  const [, sign = '', whole = '', fraction = '', exponentText = '0'] = match
  const exponent = Number(exponentText)
  if (whole + fraction === '' || Math.abs(exponent) > EXPONENT_MAX) return undefined
  const digits = BigInt(whole + fraction) * (sign === '-' ? -1n : 1n)
  const scale = fraction.length - exponent
  return scale >= 0 ? { digits, scale } : { digits: digits * 10n ** BigInt(-scale), scale: 0 }
}

function scaled({ digits, scale }: Decimal, toScale: number): bigint {
  return digits * 10n ** BigInt(toScale - scale)
}

/** Without the last `count` digits, rounded half away from zero. */
function rounded(digits: bigint, count: number): bigint {
  const unit = 10n ** BigInt(count)
  const half = digits < 0n ? -unit / 2n : unit / 2n
  return (digits + half) / unit
}

function formatDecimal(digits: bigint, scale: number): string {
  const sign = digits < 0n ? '-' : ''
  const text = (digits < 0n ? -digits : digits).toString().padStart(scale + 1, '0')
  const whole = text.slice(0, text.length - scale)
  const fraction = text.slice(text.length - scale).replace(/0+$/, '')
  return fraction === '' ? `${sign}${whole}` : `${sign}${whole}.${fraction}`
}
