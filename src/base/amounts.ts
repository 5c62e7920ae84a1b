// Parses durations (Go syntax such as `1h30m`, also with days and spaces) and sizes (`64MiB`, `500kB`, `5Gi` as in Kubernetes). Whole numbers are
// milliseconds and bytes.

const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
}
const TERM = String.raw`(\d+(?:\.\d+)?) ?(ns|us|µs|μs|ms|s|m|h|d)`

/** The text format that parseDurationMs accepts. Also used in the JSON schema. */
export const DURATION_PATTERN = new RegExp(String.raw`^(\d+|${TERM}( ?${TERM})*)$`)

/** Parses a duration from the command line. Returns undefined if it is invalid, zero or a bare number, because that has no unit. */
export function parseTypedDurationMs(text: string): number | undefined {
  const durationMs = /^\d+$/.test(text) ? undefined : parseDurationMs(text)
  return durationMs === 0 ? undefined : durationMs
}

/** Converts a duration to milliseconds, rounded up. Returns undefined if `value` is not a valid duration. */
export function parseDurationMs(value: unknown): number | undefined {
  if (typeof value === 'number') return Number.isSafeInteger(value) && value >= 0 ? value : undefined
  if (typeof value !== 'string' || !DURATION_PATTERN.test(value)) return undefined
  if (/^\d+$/.test(value)) return parseDurationMs(Number(value))
  let totalMs = 0
  for (const [, count, unit] of value.matchAll(new RegExp(TERM, 'g')))
    totalMs += Number(count) * (UNIT_MS[unit ?? ''] ?? 0)
  const roundedMs = Math.ceil(Number(totalMs.toFixed(6)))
  return Number.isSafeInteger(roundedMs) ? roundedMs : undefined
}

const UNIT_BYTES: Readonly<Record<string, number>> = {
  B: 1,
  kB: 1e3,
  KB: 1e3,
  MB: 1e6,
  GB: 1e9,
  TB: 1e12,
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  TiB: 2 ** 40,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
  Ti: 2 ** 40,
}

/** The text format that parseSizeBytes accepts. Also used in the JSON schema. */
export const SIZE_PATTERN = /^(\d+|\d+(\.\d+)? ?(B|[kK]B|[MGT]B|[KMGT]iB?))$/

/** Converts a size to bytes, rounded down. Returns undefined if `value` is not a valid size. */
export function parseSizeBytes(value: unknown): number | undefined {
  if (typeof value === 'number') return Number.isSafeInteger(value) && value >= 0 ? value : undefined
  if (typeof value !== 'string' || !SIZE_PATTERN.test(value)) return undefined
  const [, count, unit] = /^([\d.]+) ?([A-Za-z]*)$/.exec(value) ?? []
  const sizeBytes = Math.floor(Number(count) * (UNIT_BYTES[unit === '' ? 'B' : (unit ?? '')] ?? Number.NaN))
  return Number.isSafeInteger(sizeBytes) ? sizeBytes : undefined
}
