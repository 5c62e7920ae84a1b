// Expiration times, in milliseconds since 1970. For both times and TTLs, 0 means never.

/** Latest expiration: the end of the year 9999, which every date format can represent. */
export const EXPIRES_AT_MS_MAX = Date.UTC(10_000, 0) - 1

/** The expiration time for a TTL that starts at `timeMs`. */
export function expiryOf(ttlMs: number, timeMs: number): number {
  return ttlMs === 0 ? 0 : timeMs + ttlMs
}

/** Anything that has expired must be treated as nonexistent. */
export function isExpired(expiresAtMs: number, timeMs: number): boolean {
  return expiresAtMs !== 0 && expiresAtMs <= timeMs
}
