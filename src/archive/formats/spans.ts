// Tells two histories of one cluster apart. After its disks have returned to a snapshot, a cluster uses the same indexes and even the same
// terms again. But it begins a term, and the first write of that term has another time. See docs/architecture/log-archive.md.
import type { Span } from '../../contract/backup-stream.ts'

/** The span that has this entry, up to it. */
export function spanAt(spans: readonly Span[] | undefined, index: number): Span | undefined {
  const span = spans?.findLast(({ from, through }) => from <= index && index <= through)
  return span && { ...span, through: index }
}

/** Whether no log can have `other` and all of `spans`. */
export function contradicts(spans: readonly Span[] | undefined, other: Span): boolean {
  return (spans ?? []).some((one) => {
    if (one.term !== other.term) return one.term < other.term ? one.through >= other.from : other.through >= one.from
    if (one.tag === '' || other.tag === '' || one.tag === other.tag) return false
    return one.tag[0] === other.tag[0] || (one.from <= other.through && other.from <= one.through)
  })
}

/** Whether the log of `spans` certainly has the last entry of `other`. */
export const contains = (spans: readonly Span[] | undefined, other: Span): boolean =>
  other.tag !== '' && spanAt(spans, other.through)?.tag === other.tag
