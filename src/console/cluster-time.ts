// The time of the cluster, which decides when keys expire. The browser's clock can be wrong by any amount, so the console never shows or uses it.
import { systemClock } from '../base/clock.ts'

/** The Date header has no milliseconds. */
const RESOLUTION_MS = 1_000

/** The cluster's time when the monotonic clock was at 0. Each response corrects it. */
let originMs = systemClock.nowMs() - systemClock.monotonicMs()

/** Milliseconds since the epoch, accurate to a second. */
export const clusterNowMs = (): number => Math.round(originMs + systemClock.monotonicMs())

/** Takes the Date header of a response. */
export function learnClusterTime(date: unknown): void {
  const earliestMs = Date.parse(String(date)) - systemClock.monotonicMs()
  if (!Number.isNaN(earliestMs)) originMs = Math.min(Math.max(originMs, earliestMs), earliestMs + RESOLUTION_MS)
}
