// How far the cluster's time is ahead of the wall clocks. It is 0 unless most clocks were ahead and have been corrected.
// The state has the cluster's times, and users mean the wall clock. See docs/architecture/failures.md.
import { EXPIRES_AT_MS_MAX } from './expiry.ts'
import { durationText, timeText } from './time-text.ts'

/** By how much the cluster's clock is slowed down. Twice as much as time services usually speed up a clock that is behind. */
export const SLOWDOWN = 0.001

/** After all nodes were down, a clock that is ahead continues from the time of the last command. So the leader writes one this often. */
export const CLOCK_AHEAD_SAVE_INTERVAL_MS = 2_000

/** A time of the state as users see it. The values that mean never or unknown stay as they are. */
export const shownTime = (timeMs: number, clockAheadMs: number): number =>
  timeMs <= 0 || timeMs >= EXPIRES_AT_MS_MAX ? timeMs : timeMs - clockAheadMs

/** RFC 3339, or null for never. */
export const expiryText = (expiresAtMs: number, clockAheadMs: number): string | null =>
  expiresAtMs === 0 ? null : timeText(shownTime(expiresAtMs, clockAheadMs))

export const clockAheadText = (clockAheadMs: number): string => durationText(Math.ceil(clockAheadMs / 1_000) * 1_000)
