// Times and durations as the API and the command line show them, for example `1h2m3.5s`, and times as people write them.

const SECOND_MS = 1_000
const MINUTE_MS = 60 * SECOND_MS
const HOUR_MS = 60 * MINUTE_MS

/** Omits hours and minutes if they are zero. Durations below one second are in milliseconds, and zero is `0s`. */
export function durationText(durationMs: number): string {
  const ms = Math.max(0, durationMs)
  if (ms === 0) return '0s'
  // At most six decimals. Truncated rather than rounded, so that 59.9999999 s does not become 60 s.
  if (ms < SECOND_MS) return `${Math.floor(ms * 1e6) / 1e6}ms`
  const hours = Math.floor(ms / HOUR_MS)
  const minutes = Math.floor((ms % HOUR_MS) / MINUTE_MS)
  const seconds = `${Math.floor((ms % MINUTE_MS) * 1e3) / 1e6}s`
  if (hours > 0) return `${hours}h${minutes}m${seconds}`
  return minutes > 0 ? `${minutes}m${seconds}` : seconds
}

export const TIME_EXAMPLES = 'a time with its zone, such as 2026-11-23T09:15:00Z or 2026-11-23T10:15:00+01:00'

const DAY = /(\d{4})-?(\d\d)-?(\d\d)/.source
const CLOCK = /(\d\d):?(\d\d)(?::?(\d\d)(?:[.,](\d+))?)?/.source
/** Other names are ambiguous, and so is the sign in UTC+1. Go prints `+0000 UTC`. */
const ZONE = /Z|UTC|GMT|\+0000 UTC|([+-](?:[01]\d|2[0-3]))(?::?([0-5]\d))?/.source
const TIME = new RegExp(`^${DAY}[T ]${CLOCK} ?(?:${ZONE})$`, 'i')

/** Milliseconds since the epoch. Null if `text` is not a time, or has no zone. */
export function parseTime(text: string): number | null {
  const found = TIME.exec(text)
  if (found === null) return null
  const [, year, month, day, hour, minute, second = '00', fraction = '0', zoneHours = '+00', zoneMinutes = '00'] = found
  const date = `${year}-${month}-${day}`
  const timeMs = Date.parse(`${date}T${hour}:${minute}:${second}.${fraction}${zoneHours}:${zoneMinutes}`)
  // Date.parse() takes February 30 for a day in March.
  return !Number.isNaN(timeMs) && new Date(date).toISOString().startsWith(date) ? timeMs : null
}

export const timeText = (timeMs: number): string => new Date(timeMs).toISOString()

/** The same without the milliseconds, for tables. */
export const secondText = (timeMs: number): string => timeText(timeMs).replace(/\.\d+Z$/, 'Z')
