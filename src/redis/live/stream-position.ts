// Where a page is in a stream, and whether it has missed entries. A position is `ID/COUNT`, with the number of entries that had been added up
// to that ID. If the ID itself has been trimmed, only this number says whether later entries were trimmed too.
import { idOf, textOfId } from '../commands/streams/stream.ts'

export const POSITION = /^\d{1,20}-\d{1,20}(\/\d{1,15})?$/

/** From XINFO STREAM. */
export interface StreamFacts {
  readonly length: number
  readonly 'entries-added': number
  readonly 'last-generated-id': string
  readonly 'max-deleted-entry-id': string
  readonly 'recorded-first-entry-id': string
}

export interface Step {
  readonly position: string
  /** Entries that the page has not got may be gone. */
  readonly hasGap: boolean
  readonly hasMore: boolean
}

/** `position` can also be what XREAD accepts. `ids` are the first entries after it, at most `countMax`. `facts` is null without a stream. */
export function stepFrom(position: string, facts: StreamFacts | null, ids: readonly string[], countMax: number): Step {
  const { length = 0, 'entries-added': addedCount = 0, 'last-generated-id': lastText = '0-0' } = facts ?? {}
  const end = `${lastText}/${addedCount}`
  const [idText, countText] = position.split('/')
  if (idText === '$' || idText === '+') return { position: end, hasGap: false, hasMore: false }
  const [id, lastId, count] = [idOf(idText), idOf(lastText), countText === undefined ? null : Number(countText)]

  if (lastId < id) {
    if (count === null) return { position: textOfId(id), hasGap: false, hasMore: false }
    if (facts === null) return { position: `${textOfId(id)}/0`, hasGap: count > 0, hasMore: false }
    // After a deletion, all entries are new. Otherwise, this can be an earlier state from a backup, whose entries the page has.
    return { position: count === 0 ? '0-0/0' : end, hasGap: count > 0, hasMore: count === 0 }
  }

  const isTrimmed = length === 0 || idOf(facts?.['recorded-first-entry-id']) > id
  const goneCount = addedCount - length
  const hasGap = isTrimmed && (count === null ? id > 0n && id < lastId && goneCount > 0 : goneCount !== count)
  const passedCount = isTrimmed ? goneCount : count
  if (ids.length < countMax || ids.at(-1) === lastText) {
    // Without XDEL, the numbers add up, unless this is another stream with the same name.
    const isReplaced =
      passedCount !== null && facts?.['max-deleted-entry-id'] === '0-0' && passedCount + ids.length !== addedCount
    return { position: end, hasGap: hasGap || isReplaced, hasMore: false }
  }
  return {
    position: `${ids.at(-1)}${passedCount === null ? '' : `/${passedCount + ids.length}`}`,
    hasGap,
    hasMore: true,
  }
}
