// The keys of a database for a transaction or a script, with what the batch has changed so far.
import { seededInt } from '../base/hash-mix.ts'
import { latin1Of } from '../base/latin1.ts'
import type { Grant } from '../contract/grant.ts'
import { ITERATE_LIMIT_MAX, REDIS_PATTERN_EFFORT_MAX } from '../contract/limits.ts'
import type { KeyLists } from '../redis/commands/call.ts'
import { updateOf } from '../redis/commands/plan.ts'
import { ALL_KEYS, checkKeyCount, prefixesOf } from '../redis/nodes/stored-keys.ts'
import { globOf } from '../redis/protocol/glob.ts'
import { accessOf, permittedPrefixes } from '../services/access/grants.ts'
import { databaseOfKey, nameOf } from '../state/database-keys.ts'
import type { Database } from '../state/database-keys.ts'
import { runOperations } from './operations.ts'
import type { Overlay } from './overlay.ts'

/** If this many draws all find deleted keys, the key comes from the first page that has any left. */
const DRAWS_MAX = 8
const NO_BYTES = Buffer.alloc(0)

interface Lists {
  readonly overlay: Overlay
  readonly database: Database
  /** Narrowed to the command. See requireAccess(). */
  readonly grants: readonly Grant[]
}

/** Called for each database that has had keys, with the last log entry before the flush. */
type OnFlush = (number: number, afterIndex: number) => void

/** `open` checks the permissions for a database, by default the selected one. */
export function batchListsOf(open: (number?: number) => Lists, seed: number, onFlush: OnFlush): KeyLists {
  const lists = open()
  const { database, overlay } = lists
  const { space } = database
  return {
    scan: (options) => pageOf(lists, { ...options, after: NO_BYTES }),
    read: (keys) =>
      runOperations(
        overlay,
        keys.map((key) => updateOf(key, { space, valueBytesMax: 0 })),
      ),
    matching: (pattern) => keysOf(lists, pattern),
    random: () => randomKeyOf(lists, seed),
    count: () => countOf(lists),
    flush(numbers = [database.number]) {
      for (const one of numbers.map((number) => open(number))) flush(one, onFlush)
    },
  }
}

function flush(lists: Lists, onFlush: OnFlush): void {
  const { database, grants, overlay } = lists
  const first = { pattern: ALL_KEYS, after: NO_BYTES, limit: 1, cursor: null }
  const { appliedIndex, keys } = overlay.ask({ type: 'page', database, grants, ...first })
  const changed = changedKeys(lists, ALL_KEYS)
  for (const key of changed) overlay.delete(database.space, key)
  for (const prefix of prefixesOf({ access: accessOf({ grants }), database })) overlay.flush(database.space, prefix)
  if (keys.length + changed.length > 0) onFlush(database.number, appliedIndex)
}

/** Whether a flush has hidden all stored keys that the caller may see. */
const isEmptied = ({ database, grants, overlay }: Lists): boolean =>
  overlay.hasFlushed &&
  prefixesOf({ access: accessOf({ grants }), database }).every((prefix) => overlay.isFlushed(database.space, prefix))

function countOf(lists: Lists): number {
  const { database, grants, overlay } = lists
  if (overlay.hasFlushed) return pagesOf(lists, ALL_KEYS).reduce((sum, { length }) => sum + length, 0)
  let { count } = overlay.ask({ type: 'count', database, grants })
  for (const key of changedKeys(lists, ALL_KEYS))
    count += Number(overlay.exists(database.space, key)) - Number(overlay.wasStored(database.space, key))
  return count
}

/** Draws from the stored keys and the new ones, and tries again if the batch has deleted the key. */
function randomKeyOf(lists: Lists, seed: number): Buffer | undefined {
  const { database, grants, overlay } = lists
  const { space } = database
  const added = changedKeys(lists, ALL_KEYS).filter((key) => !overlay.wasStored(space, key))
  const { count } = overlay.ask({ type: 'count', database, grants })
  for (let draw = 1; draw <= DRAWS_MAX && count + added.length > 0; draw += 1) {
    const offset = seededInt(seed, draw, count + added.length)
    const key = offset < count ? overlay.ask({ type: 'key', database, grants, offset }).key : added[offset - count]
    if (key && !overlay.isDeleted(space, key)) return key
  }
  for (const left of pagesOf(lists, ALL_KEYS)) if (left.length > 0) return left[seededInt(seed, 0, left.length)]
  return undefined
}

function keysOf(lists: Lists, pattern: Buffer): Buffer[] {
  const found: Buffer[] = []
  for (const keys of pagesOf(lists, pattern)) {
    for (const key of keys) found.push(key)
    checkKeyCount(found.length)
  }
  return found
}

function* pagesOf(lists: Lists, pattern: Buffer): Generator<readonly Buffer[]> {
  for (let after: Buffer | null = NO_BYTES; after !== null;) {
    const page = pageOf(lists, { pattern, after, limit: ITERATE_LIMIT_MAX, cursor: null })
    yield page.keys
    after = page.last
  }
}

function pageOf(
  lists: Lists,
  wanted: { readonly pattern: Buffer; readonly limit: number; readonly after: Buffer; readonly cursor: number | null },
): { readonly keys: readonly Buffer[]; readonly last: Buffer | null; readonly cursor: number } {
  const { database, grants, overlay } = lists
  const {
    after,
    cursor,
    keys: stored,
    last,
  } = isEmptied(lists)
    ? { after: NO_BYTES, cursor: 0, keys: [], last: null }
    : overlay.ask({ type: 'page', database, grants, ...wanted })
  const isInPage = (key: Buffer): boolean => key.compare(after) > 0 && (last === null || key.compare(last) <= 0)
  const all = [...stored, ...changedKeys(lists, wanted.pattern).filter(isInPage)]
  const keys = [...new Map(all.map((key) => [latin1Of(key), key])).values()]
  return { keys: keys.filter((key) => !overlay.isDeleted(database.space, key)), last, cursor }
}

/** Those that match, and that the caller may see. */
function changedKeys({ database, grants, overlay }: Lists, pattern: Buffer): Buffer[] {
  const matches = globOf(latin1Of(pattern))
  const prefixes = permittedPrefixes(accessOf({ grants }), database, NO_BYTES).map(latin1Of)
  const effort = { left: REDIS_PATTERN_EFFORT_MAX }
  return overlay.changedKeys(database.space).filter((key) => {
    if (databaseOfKey(database.space, key).number !== database.number) return false
    const name = latin1Of(nameOf(key))
    return prefixes.some((prefix) => name.startsWith(prefix)) && matches(name, effort)
  })
}
