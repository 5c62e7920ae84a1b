// The time of the cluster, which decides when keys expire. The browser's clock can be wrong by any amount, so the console never shows or uses it.

/** The Date header has no milliseconds. */
const RESOLUTION_MS = 1_000

/** The cluster's time when the page was loaded. Each response corrects it. */
let originMs = performance.timeOrigin

/** Milliseconds since the epoch, accurate to a second. */
export const clusterNowMs = (): number => Math.round(originMs + performance.now())

/** Takes the Date header of a response. */
export function learnClusterTime(date: unknown): void {
  const earliestMs = Date.parse(String(date)) - performance.now()
  if (!Number.isNaN(earliestMs)) originMs = Math.min(Math.max(originMs, earliestMs), earliestMs + RESOLUTION_MS)
}
