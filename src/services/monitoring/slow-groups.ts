// Adds up the slow commands that have the same script or name, and ranks the causes before those that have only waited.
import { CAUSE_RUNNING_MS_MIN, LOAD_KEPT_MS } from '../../contract/limits.ts'
import type { SlowGroup } from '../../contract/insight-routes.ts'

/** Otherwise, a spike of last week would hide what is slow now. */
const RECENT_MS = 5 * 60_000

interface Timed {
  readonly timeMs: number
  readonly durationMs: number
  readonly runningMs: number
}

export type Group<Example extends Timed> = Omit<SlowGroup, 'example'> & { readonly example: Example }

export const isRecent = ({ timeMs }: Timed, nowMs: number): boolean => timeMs >= nowMs - RECENT_MS

export const isCause = (runningMs = 0): boolean => runningMs >= CAUSE_RUNNING_MS_MIN

/** `count` includes the commands that have only waited together with it. */
export function groupOf<Example extends Timed>(example: Example, count = 1): Group<Example> {
  const { durationMs, runningMs } = example
  return {
    count,
    totalRunningMs: runningMs,
    longestRunningMs: runningMs,
    longestWaitingMs: durationMs - runningMs,
    example,
  }
}

export function merged<Example extends Timed>(one: Group<Example>, other: Group<Example>): Group<Example> {
  const lead = one.longestRunningMs - other.longestRunningMs || one.example.durationMs - other.example.durationMs
  return {
    count: one.count + other.count,
    totalRunningMs: one.totalRunningMs + other.totalRunningMs,
    longestRunningMs: Math.max(one.longestRunningMs, other.longestRunningMs),
    longestWaitingMs: Math.max(one.longestWaitingMs, other.longestWaitingMs),
    example: lead > 0 ? one.example : other.example,
  }
}

/**
 * Recent groups come first, and then those of the last hour. One long run holds up more than many brief ones, so it leads. If nothing has
 * run for long, the longest wait leads, because the disk or another node may be slow.
 */
export function causesFirst<Example extends Timed>(groups: readonly Group<Example>[], nowMs: number): Group<Example>[] {
  const ifCause = (runningMs: number): number => (isCause(runningMs) ? runningMs : 0)
  const ageOf = ({ example }: Group<Example>): number =>
    isRecent(example, nowMs) ? 0 : example.timeMs > nowMs - LOAD_KEPT_MS ? 1 : 2
  return groups.toSorted(
    (one, other) =>
      ageOf(one) - ageOf(other) ||
      ifCause(other.longestRunningMs) - ifCause(one.longestRunningMs) ||
      ifCause(other.totalRunningMs) - ifCause(one.totalRunningMs) ||
      other.longestWaitingMs - one.longestWaitingMs,
  )
}
