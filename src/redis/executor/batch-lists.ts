// The commands for many keys at once, in a transaction or a script. They see what the batch has changed so far.
import { latin1Of } from '../../base/latin1.ts'
import type { Grant } from '../../contract/grant.ts'
import type { StoreRoutes } from '../../contract/key-value-routes.ts'
import { ITERATE_LIMIT_MAX, REDIS_PATTERN_EFFORT_MAX } from '../../contract/limits.ts'
import { accessOf, permittedPrefixes } from '../../services/authorization/grants.ts'
import { DATABASE_COUNT, databaseOfKey, nameOf } from '../../state/database-keys.ts'
import type { Database } from '../../state/database-keys.ts'
import { globOf } from '../protocol/glob.ts'
import {
  ALL_KEYS,
  checkFlushOptions,
  checkKeyCount,
  replyKeys,
  replyScan,
  scanOptionsOf,
} from '../cluster/stored-keys.ts'
import { typeOf, updateOf } from '../commands/plan.ts'
import type { Replies } from '../commands/plan.ts'
import type { Overlay } from './overlay.ts'

const NO_BYTES = Buffer.alloc(0)

interface Lists {
  readonly overlay: Overlay
  readonly database: Database
  /** Narrowed to the command. See requireAccess(). */
  readonly grants: readonly Grant[]
  readonly seed: number
}

interface ListCommand {
  /** See DataCommand. */
  readonly arity: number
  readonly route: keyof StoreRoutes
  /** The databases that it uses. By default, the selected one. */
  readonly numbers?: readonly number[]
  readonly run: (lists: Lists, args: readonly Buffer[]) => (out: Replies) => void
}

export const KEY_LIST_COMMANDS: Readonly<Record<string, ListCommand>> = {
  SCAN: {
    arity: -2,
    route: 'iterate',
    run: (lists, args) => {
      const { typeName, ...options } = scanOptionsOf(args)
      const { cursor, keys } = pageOf(lists, { ...options, after: NO_BYTES })
      if (typeName === null) return (out) => replyScan(out, { cursor, keys })
      const found = lists.overlay.run(keys.map((key) => updateOf(key, { ...lists.database, valueBytesMax: 0 })))
      return (out) =>
        replyScan(out, {
          cursor,
          keys: keys.filter((_, at) => found[at]?.ok === true && typeOf(found[at]) === typeName),
        })
    },
  },
  KEYS: {
    arity: 2,
    route: 'iterate',
    run: (lists, [, pattern = NO_BYTES]) => {
      const keys = keysOf(lists, pattern)
      return (out) => replyKeys(out, keys)
    },
  },
  RANDOMKEY: {
    arity: 1,
    route: 'iterate',
    run: (lists) => {
      const keys = keysOf(lists, ALL_KEYS, 1)
      const key = keys[lists.seed % keys.length]
      return (out) => out.bytes(key && nameOf(key))
    },
  },
  DBSIZE: {
    arity: 1,
    route: 'count',
    run: (lists) => {
      const { database, grants, overlay } = lists
      const { space } = database
      let { count } = overlay.ask({ type: 'count', database, grants })
      for (const key of changedKeys(lists, ALL_KEYS))
        count += Number(overlay.exists(space, key)) - Number(overlay.wasStored(space, key))
      return (out) => out.integer(count)
    },
  },
  FLUSHDB: { arity: -1, route: 'deleteRange', run: flush },
  FLUSHALL: { arity: -1, route: 'deleteRange', numbers: [...Array(DATABASE_COUNT).keys()], run: flush },
}

function flush(lists: Lists, args: readonly Buffer[]): (out: Replies) => void {
  checkFlushOptions(args)
  for (const key of keysOf(lists, ALL_KEYS)) lists.overlay.delete(lists.database.space, key)
  return (out) => out.status('OK')
}

function keysOf(lists: Lists, pattern: Buffer, enoughCount = Number.POSITIVE_INFINITY): Buffer[] {
  const found: Buffer[] = []
  for (let after: Buffer | null = NO_BYTES; after !== null && found.length < enoughCount;) {
    const page = pageOf(lists, { pattern, after, limit: ITERATE_LIMIT_MAX, cursor: null })
    for (const key of page.keys) found.push(key)
    checkKeyCount(found.length)
    after = page.last
  }
  return found
}

function pageOf(
  lists: Lists,
  wanted: { readonly pattern: Buffer; readonly limit: number; readonly after: Buffer; readonly cursor: number | null },
): { readonly keys: readonly Buffer[]; readonly last: Buffer | null; readonly cursor: number } {
  const { database, grants, overlay } = lists
  const { after, cursor, keys: stored, last } = overlay.ask({ type: 'page', database, grants, ...wanted })
  const isInPage = (key: Buffer): boolean => key.compare(after) > 0 && (last === null || key.compare(last) <= 0)
  const all = [...stored, ...changedKeys(lists, wanted.pattern).filter(isInPage)]
  const keys = [...new Map(all.map((key) => [latin1Of(key), key])).values()]
  return { keys: keys.filter((key) => !overlay.isDeleted(database.space, key)), last, cursor }
}

/** Those that match, and that the caller may see. */
function changedKeys({ database, grants, overlay }: Lists, pattern: Buffer): Buffer[] {
  const matches = globOf(latin1Of(pattern))
  const prefixes = permittedPrefixes(accessOf({ grants }), NO_BYTES).map(latin1Of)
  const effort = { left: REDIS_PATTERN_EFFORT_MAX }
  return overlay.changedKeys(database.space).filter((key) => {
    if (databaseOfKey(database.space, key).number !== database.number) return false
    const name = latin1Of(nameOf(key))
    return prefixes.some((prefix) => name.startsWith(prefix)) && matches(name, effort)
  })
}
