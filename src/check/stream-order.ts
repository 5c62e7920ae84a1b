// Checks that a stream received everything that was committed, once and in order, except for events that were reported as missed.

/** What a stream received across all its connections. */
export type Received =
  /** A connection that starts after `position`. `isNew`: it does not resume an earlier one. */
  | { readonly type: 'begin'; readonly position: number; readonly isNew: boolean }
  | { readonly type: 'item'; readonly position: number; readonly json: string }
  /** The events after `after` up to `through` were reported as missed. All events up to `trimmedThrough` were deleted or had expired. */
  | { readonly type: 'gap'; readonly after: number; readonly through: number; readonly trimmedThrough: number }

export interface Expected {
  readonly position: number
  readonly json: string
}

/** Returns the first error, or null. */
export function findStreamAnomaly(received: readonly Received[], expected: readonly Expected[]): string | null {
  let position = 0
  for (const one of received) {
    if (one.type === 'begin') {
      if (!one.isNew && one.position !== position) return `resumed after ${one.position}, not after ${position}`
      position = one.position
      continue
    }
    const until = one.type === 'item' ? one.position : one.after
    if (until < position) return `received ${until} after ${position}`
    const skipped = expected.find((item) => item.position > position && item.position < until)
    if (skipped !== undefined) return `never received ${skipped.json}, but ${until} after ${position}`
    if (one.type === 'gap') {
      if (one.through > one.trimmedThrough)
        return `events up to ${one.through} were reported as missed, but are still stored`
      position = Math.max(position, one.through)
      continue
    }
    if (one.position === position) return `received ${position} twice`
    const item = expected.find((item) => item.position === one.position)
    if (item?.json !== one.json) return `received ${one.json} instead of ${item?.json ?? 'nothing'}`
    position = one.position
  }
  return null
}

/** Returns the position from which a stream resumes. */
export function positionOf(received: readonly Received[]): number {
  const newest = received.at(-1)
  if (newest === undefined) return 0
  return newest.type === 'gap' ? newest.through : newest.position
}
