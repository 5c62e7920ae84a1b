// Lists and counts the stored keys of a database. It only sees those that the caller may use.
import { latin1Of } from '../../base/latin1.ts'
import type { Random } from '../../base/random.ts'
import { ITERATE_LIMIT_MAX, REDIS_KEYS_MAX, REDIS_PATTERN_EFFORT_MAX } from '../../contract/limits.ts'
import { permittedPrefixes } from '../../services/access/grants.ts'
import type { Access } from '../../services/access/grants.ts'
import type { Caller } from '../../services/requests/caller.ts'
import { readKeyPage } from '../../services/values/key-values.ts'
import { pickKey } from '../../services/values/random-key.ts'
import { DATABASE_COUNT, databaseOfKey, isMarked, nameOf, storedPrefixesOf } from '../../state/database-keys.ts'
import type { Database } from '../../state/database-keys.ts'
import type { Frozen } from '../../state/state-reader.ts'
import { OLD_CURSOR, RedisError, Refusal } from '../protocol/errors.ts'
import { globOf, literalStart } from '../protocol/glob.ts'
import type { RedisDeps } from './deps.ts'
import type { ClusterQuestions } from './questions.ts'

const NO_BYTES = Buffer.alloc(0)
export const ALL_KEYS = Buffer.from('*')
/** Up to this many keys are equally likely to be drawn, which means reading half of them. */
const EVEN_KEYS_MAX = 1_000

export type StoredKeys = ReturnType<typeof storedKeysIn>

export function storedKeysIn(
  { questions, services }: Pick<RedisDeps, 'services'> & { readonly questions: ClusterQuestions },
  caller: Caller,
  database: Database,
  access: Access,
  snapshot?: Frozen,
) {
  const store = database.space === 'value' ? services.values : services.cache
  const owner = { space: database.space, tenantId: caller.tenantId }
  const list = (request: Parameters<typeof readKeyPage>[2]) =>
    snapshot
      ? readKeyPage(snapshot, owner, request, services.clock.nowMs())
      : store.list(caller, request, 'linearizable')
  const count = (prefix: Buffer): Promise<number> =>
    snapshot?.count(owner.space, owner.tenantId, prefix, services.clock.nowMs()) ??
    store.count(caller, prefix, 'linearizable')
  const pick = (prefix: Buffer, keyCount: number, random: Random): Promise<Buffer | undefined> =>
    snapshot
      ? pickKey(snapshot, { ...owner, prefix, count: keyCount }, random, services.clock.nowMs())
      : store.pick(caller, prefix, keyCount, random)
  return { caller, access, database, questions, list, count, pick }
}

/** What each number means for the caller's tenant. */
export const databasesOf = ({ reader }: Pick<RedisDeps, 'reader'>, { tenantId }: Caller): Database[] =>
  Array.from({ length: DATABASE_COUNT }, (_, number) => reader.databaseOf(tenantId, number))

/** All keys here are stored keys. */
interface Page {
  readonly keys: readonly Buffer[]
  /** The next page begins after this key. Null if this is the last one. */
  readonly last: Buffer | null
}

interface PageOptions {
  readonly pattern: Buffer
  readonly limit: number
}

/** The stored prefixes of the names that begin with `start`, in order. */
export function prefixesOf(
  { access, database }: Pick<StoredKeys, 'access' | 'database'>,
  start: Buffer = NO_BYTES,
): Buffer[] {
  const prefixes = permittedPrefixes(access, database, start).flatMap((prefix) => storedPrefixesOf(database, prefix))
  return prefixes.toSorted((one, other) => one.compare(other))
}

/** Leaves out the marked prefixes without keys. Most of them have none. */
async function usedPrefixesOf(lists: StoredKeys): Promise<Buffer[]> {
  const used: Buffer[] = []
  for (const prefix of prefixesOf(lists)) {
    const request = { prefix, after: null, offset: 0, limit: 1 }
    if (!isMarked(prefix) || (await lists.list(request)).keys.length > 0) used.push(prefix)
  }
  return used
}

/** The next keys that match `pattern`. A page can be empty although others follow. */
export async function pageOf(
  lists: StoredKeys,
  { after, limit, pattern }: PageOptions & { readonly after: Buffer },
): Promise<Page> {
  const matches = globOf(latin1Of(pattern))
  const effort = { left: REDIS_PATTERN_EFFORT_MAX }
  const found: Buffer[] = []
  let leftCount = limit
  for (const prefix of prefixesOf(lists, Buffer.from(literalStart(latin1Of(pattern)), 'latin1'))) {
    const isInside =
      after.length > 0 && isMarked(after) === isMarked(prefix) && after.subarray(0, prefix.length).equals(prefix)
    if (!isInside && after.compare(prefix) > 0) continue
    const request = { prefix, after: isInside ? after : null, offset: 0, limit: leftCount }
    const { keys, nextOffset } = await lists.list(request)
    for (const key of keys) if (matches(latin1Of(nameOf(key)), effort)) found.push(key)
    leftCount -= keys.length
    const last = keys.at(-1)
    if (last !== undefined && (leftCount === 0 || nextOffset !== null)) return { keys: found, last }
  }
  return { keys: found, last: null }
}

/** The page at a cursor, which begins after the key `after`, and the next cursor. */
export async function scanPage(
  lists: StoredKeys,
  { cursor, limit, pattern }: PageOptions & { readonly cursor: number },
): Promise<Page & { readonly cursor: number; readonly after: Buffer }> {
  const { caller, database, questions } = lists
  const owner = { tenantId: caller.tenantId, space: database.space }
  const bookmark = cursor === 0 ? undefined : await questions.bookmarkOf(cursor)
  const isOwn =
    bookmark?.tenantId === owner.tenantId &&
    bookmark.space === owner.space &&
    databaseOfKey(bookmark.space, bookmark.after).number === database.number
  if (cursor !== 0 && !isOwn) throw new RedisError(OLD_CURSOR)
  const after = bookmark?.after ?? NO_BYTES
  const page = await pageOf(lists, { pattern, after, limit })
  return { ...page, after, cursor: page.last === null ? 0 : questions.remember({ ...owner, after: page.last }) }
}

export function checkKeyCount(count: number): void {
  if (count > REDIS_KEYS_MAX)
    throw new Refusal(`ERR more than ${REDIS_KEYS_MAX} keys match. Use SCAN`, { limit: 'foundKeys' })
}

/** `hold` counts the memory of each page. */
export async function keysMatching(
  lists: StoredKeys,
  pattern: Buffer,
  hold: (keys: readonly Buffer[]) => void,
): Promise<readonly Buffer[]> {
  const found: Buffer[] = []
  for (let after: Buffer | null = NO_BYTES; after !== null;) {
    const page: Page = await pageOf(lists, { pattern, after, limit: ITERATE_LIMIT_MAX })
    hold(page.keys)
    found.push(...page.keys)
    checkKeyCount(found.length)
    after = page.last
  }
  return found
}

export async function permittedKeyCount(lists: StoredKeys): Promise<number> {
  let count = 0
  for (const prefix of await usedPrefixesOf(lists)) count += await lists.count(prefix)
  return count
}

/** The key for a position that was drawn at random. Undefined if there are fewer keys. */
export async function keyFor(lists: StoredKeys, position: number, random: Random): Promise<Buffer | undefined> {
  let offset = position
  for (const prefix of prefixesOf(lists)) {
    const count = await lists.count(prefix)
    if (offset < count && count > EVEN_KEYS_MAX) return lists.pick(prefix, count, random)
    if (offset < count) return (await lists.list({ prefix, after: null, offset, limit: 1 })).keys[0]
    offset -= count
  }
  return undefined
}

export async function randomKey(lists: StoredKeys, random: Random): Promise<Buffer | undefined> {
  const count = await permittedKeyCount(lists)
  if (count === 0) return undefined
  const key = await keyFor(lists, random.int(count), random)
  if (key !== undefined) return key
  // Keys can be deleted in the meantime.
  return (await pageOf(lists, { pattern: ALL_KEYS, after: NO_BYTES, limit: 1 })).keys[0]
}
