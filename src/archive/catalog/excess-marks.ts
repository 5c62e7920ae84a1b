// Converts between wall-clock times and the times in an archived log, which are those of the cluster. Has no side effects.
import { SLOWDOWN } from '../../base/clock-ahead.ts'

/** Records how far the cluster's time was ahead of the wall clocks at one entry. From there on, the excess shrinks at a known rate. */
export interface ExcessMark {
  readonly cluster: string
  readonly through: number
  readonly timeMs: number
  readonly excessMs: number
  /** The excess has changed at an unknown moment between this wall-clock time and the mark. */
  readonly knownUntilMs: number
}

export interface Timed {
  readonly through: number
  readonly timeMs: number
  /** The time in its name, if `timeMs` has been converted to the wall clock. */
  readonly namedMs?: number
}

export const startOf = ({ excessMs, timeMs }: ExcessMark): number => timeMs - excessMs

/** In all of these functions, `marks` are those of one cluster, oldest first. */
export function wallTimeOf(marks: readonly ExcessMark[] = [], { namedMs, through, timeMs }: Timed): number {
  const ownMs = namedMs ?? timeMs
  // An `end` mark has no entry.
  const at = marks.findLastIndex((one) => one.timeMs <= ownMs && one.through <= (through || Infinity))
  const mark = marks[at]
  const wallMs = mark ? startOf(mark) + Math.ceil((ownMs - mark.timeMs) / (1 - SLOWDOWN)) : ownMs
  // What was stored while the clocks were wrong is older than their correction.
  return Math.min(ownMs, wallMs, ...marks.slice(at + 1).map(startOf))
}

export const onWallClock = <One extends Timed>(marks: readonly ExcessMark[] | undefined, one: One): One =>
  marks?.length ? { ...one, namedMs: one.namedMs ?? one.timeMs, timeMs: wallTimeOf(marks, one) } : one

/** The cluster's time at `wallMs`. If that is unknown, the mark that says so. */
export function clusterTimeOf(marks: readonly ExcessMark[] = [], wallMs: number): number | ExcessMark {
  const at = marks.findLastIndex((one) => startOf(one) <= wallMs)
  const mark = marks[at]
  const timeMs = mark ? mark.timeMs + Math.floor((wallMs - startOf(mark)) * (1 - SLOWDOWN)) : wallMs
  return marks.slice(at + 1).find(({ knownUntilMs }) => knownUntilMs < wallMs) ?? Math.max(wallMs, timeMs)
}
