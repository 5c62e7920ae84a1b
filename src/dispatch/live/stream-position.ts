// Where a page is in a stream, and whether it has missed entries. A position is `ID/COUNT;MARK`.
//
// COUNT is the number of entries that had been added up to that ID. If the ID itself has been trimmed, only this number says whether later
// entries were trimmed too. A stream has no identity, so MARK describes it well enough to tell it from another one with the same name.
import { hash } from 'node:crypto'
import { ID_MAX, PART_BITS, idOf, textOfId } from '../../redis/commands/streams/stream.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { ConvertedEntry } from './reply-json.ts'

/** A mark has this shape too. */
export const POSITION = /^\d{1,20}-\d{1,20}(\/\d{1,15})?$/
const MARK = /^(\d+)-(\d{7})(\d{9})?\/(\d+)$/
const TENANT_DIGITS = 7
const ANCHOR_DIGITS = 9
const FIRST_MS_MAX = 10 ** 15 - 1

/** From XINFO STREAM. */
export interface StreamFacts {
  readonly length: number
  readonly 'entries-added': number
  readonly 'last-generated-id': string
  readonly 'max-deleted-entry-id': string
  readonly 'recorded-first-entry-id': string
}

interface Range {
  /** Can also be what XREAD accepts. */
  readonly position: string
  readonly countMax: number
  /** Whether it includes the anchor, which is the entry at the position. That can be too large. */
  readonly hasAnchor: boolean
}

interface Found {
  readonly tenantId: TenantId
  readonly entries: readonly ConvertedEntry[]
  /** Null without a stream. */
  readonly facts: StreamFacts | null
}

interface Step {
  readonly position: string
  readonly entries: readonly ConvertedEntry[]
  /** Entries that the page has not received may be gone, or those that it has received belong to another stream. */
  readonly hasGap: boolean
  readonly hasMore: boolean
  /** The stream has to be read again from `position`. */
  readonly startsOver?: true
}

interface Mark {
  /** How many entries were trimmed or deleted. */
  readonly goneCount: number
  /** A digest of the tenant's ID, which a restore changes. */
  readonly tenant: string
  /** A digest of the anchor. Empty if that is not known. */
  readonly anchor: string
  /** The time in the ID of the first entry. 0 if there is none. */
  readonly firstMs: number
}

/** Not XREAD, because the leader runs a transaction with that command. */
export function rangeFrom(key: Buffer, { countMax, hasAnchor, position }: Range): (Buffer | string)[] {
  if (position === '+' || (position === '$' && hasAnchor)) return ['XREVRANGE', key, '+', '-', 'COUNT', '1']
  const id = position === '$' ? ID_MAX : idOf(position.split(/[/;]/)[0])
  if (hasAnchor) return ['XRANGE', key, textOfId(id), '+', 'COUNT', String(countMax + 1)]
  return id === ID_MAX ? ['XRANGE', key, '+', '-'] : ['XRANGE', key, textOfId(id + 1n), '+', 'COUNT', String(countMax)]
}

export function stepFrom({ countMax, hasAnchor, position }: Range, found: Found): Step {
  const { facts } = found
  const { length = 0, 'entries-added': addedCount = 0, 'last-generated-id': lastText = '0-0' } = facts ?? {}
  const positionAt = (id: string, count: number | null): string => {
    const { anchor, firstMs, goneCount, tenant } = markOf(found, id)
    return `${id}${count === null ? '' : `/${count}`};${goneCount}-${tenant}${anchor}/${firstMs}`
  }
  if (position === '$' || position === '+') {
    const entries = position === '+' ? found.entries : []
    return { position: positionAt(lastText, addedCount), entries, hasGap: false, hasMore: false }
  }
  const [place = '', markText = ''] = position.split(';')
  const [idText, countText] = place.split('/')
  const id = idOf(idText)
  const lastId = idOf(lastText)
  const count = countText === undefined ? null : Number(countText)
  const anchorId = textOfId(id)
  const before = markIn(markText)
  const now = markOf(found, anchorId)
  const isRestored = before !== null && before.tenant !== now.tenant

  if (lastId < id) {
    const nothing = { entries: [], hasMore: false }
    if (count === null) return { ...nothing, position: positionAt(anchorId, null), hasGap: isRestored }
    if (facts === null) return { ...nothing, position: positionAt(anchorId, 0), hasGap: isRestored || count > 0 }
    // After a deletion, all entries are new. Otherwise, this can be an earlier state from a backup, whose entries the page has.
    if (count === 0 && !isRestored) return { ...nothing, position: '0-0/0', hasGap: true, startsOver: true }
    return { ...nothing, position: positionAt(lastText, addedCount), hasGap: true }
  }

  const entries = found.entries.filter((one) => one.id !== anchorId).slice(0, countMax)
  const reachedId = entries.length < countMax ? lastText : (entries.at(-1)?.id ?? lastText)
  const hasMore = reachedId !== lastText
  const isTrimmed = length === 0 || idOf(facts?.['recorded-first-entry-id']) > id
  const { goneCount } = now
  const hasLost = isTrimmed && (count === null ? id > 0n && id < lastId && goneCount > 0 : goneCount !== count)
  const passedCount = isTrimmed ? goneCount : count
  const reachedCount = passedCount === null ? null : passedCount + entries.length
  const deletedId = idOf(facts?.['max-deleted-entry-id'] ?? '0-0')
  // Without XDEL, the numbers add up. With it, there still cannot be more entries than the page has passed.
  const isMiscounted =
    !hasMore && reachedCount !== null && (deletedId === 0n ? reachedCount !== addedCount : reachedCount < length)
  const mayLackAnchor = !hasAnchor || isTrimmed || id <= deletedId
  const isReplaced = isMiscounted || (before !== null && !canBecome(before, now, mayLackAnchor))
  return {
    position: positionAt(reachedId, hasMore ? reachedCount : addedCount),
    entries,
    hasGap: hasLost || isRestored || isReplaced,
    hasMore,
  }
}

/** Whether adding, trimming and deleting entries can turn one stream into the other. */
function canBecome(before: Mark, now: Mark, mayLackAnchor: boolean): boolean {
  const isAnchorKept = before.anchor === '' || before.anchor === now.anchor || (now.anchor === '' && mayLackAnchor)
  if (!isAnchorKept || now.goneCount < before.goneCount) return false
  if (before.firstMs === 0 || now.firstMs === 0) return true
  return now.goneCount === before.goneCount ? now.firstMs === before.firstMs : now.firstMs >= before.firstMs
}

function markOf({ tenantId, entries, facts }: Found, id: string): Mark {
  const { length = 0, 'entries-added': addedCount = 0, 'recorded-first-entry-id': firstId = '0-0' } = facts ?? {}
  const anchor = entries.find((one) => one.id === id)
  return {
    goneCount: addedCount - length,
    tenant: digitsOf(String(tenantId), TENANT_DIGITS),
    anchor: anchor === undefined ? '' : digitsOf(anchor.reply, ANCHOR_DIGITS),
    firstMs: Math.min(Number(idOf(firstId) >> PART_BITS), FIRST_MS_MAX),
  }
}

function markIn(text: string): Mark | null {
  const [, goneCount, tenant, anchor = '', firstMs] = MARK.exec(text) ?? []
  return tenant === undefined ? null : { goneCount: Number(goneCount), tenant, anchor, firstMs: Number(firstMs) }
}

const digitsOf = (data: Buffer | string, count: number): string =>
  String(hash('sha256', data, 'buffer').readUIntBE(0, 6) % 10 ** count).padStart(count, '0')
