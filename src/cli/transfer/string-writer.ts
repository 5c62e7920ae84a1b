// Stores the strings of an import and deletes keys, in batches if they fit.
import { escapeBytes } from '../../base/escaped-bytes.ts'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import { bytesOf } from '../../client/bytes.ts'
import { ClientError, TooLargeReply, isErrorReply } from '../../client/errors.ts'
import { batchInParts } from '../../client/transactions.ts'
import type { Operation } from '../../client/transactions.ts'
import { decodeKey } from '../../contract/encoded-key.ts'
import { BATCH_COMMANDS_MAX } from '../../contract/limits.ts'
import type { KeyPlace, PlacedEntry } from './import-entry.ts'
import type { Target } from './import-target.ts'
import { shortKey } from './left-out.ts'

/** Length of the keys and values in a batch. Well below the limits of the API, because a character can take six bytes of JSON. */
export const BATCH_CHARS_MAX = 1024 * 1024

const EMPTY_KEY = { key: escapeBytes(Buffer.alloc(0)), keyEncoding: 'escaped' } as const

/** The HTTP status or code of errors that a single entry can cause. */
const ENTRY_ERRORS: ReadonlySet<number | string> = new Set([400, 403, 413, 'INVALID_ARGUMENT'])
export const isEntryError = (error: unknown): error is ClientError =>
  error instanceof ClientError && ENTRY_ERRORS.has(error.facts.status ?? error.code)

/** Whether a second operation has to remove the default TTL of the cache. */
export const needsPersist = ({ expiresMs, isExact, space, ttlMs }: PlacedEntry): boolean =>
  isExact === true && space === 'cache' && (expiresMs ?? ttlMs) === undefined

/** Adds each entry to `stored` once it is stored. Storing one twice is harmless, so an interrupted import can repeat a whole batch. */
export async function storeStrings(
  target: Target,
  all: readonly PlacedEntry[],
  stored: Set<PlacedEntry>,
): Promise<void> {
  const entries = all.filter((entry) => !target.hasExpired(entry))
  const [first] = entries
  if (first === undefined) return
  if (entries.length === 1 && Buffer.byteLength(first.value, first.encoding) > PEER_VALUE_SIZE_BYTES_MAX)
    return storeLong(target, first, stored)
  try {
    // A value can be too large for a batch.
    if (entries.length > 1) await storeBatch(target, entries, stored)
    else await storeOne(target, first, stored)
  } catch (error) {
    if (!isEntryError(error)) throw error
    if (entries.length === 1) {
      if (error.code === 'VALUE_TOO_LARGE' || error.facts.status === 413) return storeLong(target, first, stored)
      error.message = `${first.location}: ${error.message}`
      throw error
    }
    // The response does not always say which entry is invalid.
    const half = Math.ceil(entries.length / 2)
    await storeStrings(target, entries.slice(0, half), stored)
    await storeStrings(target, entries.slice(half), stored)
  }
}

/** Redis commands can store larger values than the other routes. */
async function storeLong(target: Target, entry: PlacedEntry, stored: Set<PlacedEntry>): Promise<void> {
  const { databases, signal } = target
  const { space, db, encoding, leaveOut, location, value } = entry
  const key = decodeKey(entry.key, entry.keyEncoding ?? null)
  if (key === undefined || !entry.key.isWellFormed() || !value.isWellFormed())
    throw new ClientError('INVALID_ARGUMENT', `${location}: the key or the value is not encoded correctly`)
  const set = ['SET', key, Buffer.from(value, encoding)]
  if (entry.expiresMs !== undefined) set.push('PXAT', String(entry.expiresMs))
  else if (entry.ttlMs !== undefined) set.push('PX', String(entry.ttlMs))
  let [reply] =
    (await databases.spaceOf(db, signal)) === space
      ? await databases.ask(db, [set], signal)
      : [new TooLargeReply('Value is too large for a database that Redis commands cannot reach')]
  if (!(reply instanceof Error) && needsPersist(entry)) [reply] = await databases.ask(db, [['PERSIST', key]], signal)
  if (!(reply instanceof Error)) return void stored.add(entry)
  const isTooLarge = isErrorReply(reply, 'tooLarge')
  if (!isTooLarge || leaveOut === undefined)
    throw new ClientError(isTooLarge ? 'VALUE_TOO_LARGE' : 'COMMAND_FAILED', `${location}: ${reply.message}`)
  leaveOut()
}

async function storeOne(target: Target, entry: PlacedEntry, stored: Set<PlacedEntry>): Promise<void> {
  const { insi, signal } = target
  const { db, encoding, space, value } = entry
  // The client refuses empty text as a key.
  const { key, keyEncoding } = entry.key === '' && entry.keyEncoding !== undefined ? EMPTY_KEY : entry
  const store = (space === 'cache' ? insi.cache : insi.values).in({ db, keyEncoding })
  const set = (): Promise<unknown> =>
    store.set(key, encoding === undefined ? value : bytesOf(entry), { signal, ttlMs: target.ttlOf(entry) })
  await set().catch(async (error: unknown) => {
    // Over HTTP, a string does not replace a collection.
    if (!(error instanceof ClientError) || error.code !== 'WRONG_TYPE') throw error
    await store.delete(key, { signal })
    await set()
  })
  // If the key is missing, it was evicted, which is checked at the end.
  if (needsPersist(entry)) await insi.transactions.batch([persisting(entry)], { signal })
  stored.add(entry)
}

const persisting = ({ db, key, keyEncoding, space }: KeyPlace): Operation =>
  ({ op: 'expire', space, db, key, keyEncoding, ttlMs: null }) as const

async function storeBatch(target: Target, entries: readonly PlacedEntry[], stored: Set<PlacedEntry>): Promise<void> {
  const operations: Operation[] = []
  const positions = entries.map((entry) => {
    const { space, key, keyEncoding, db, value, encoding } = entry
    const at = operations.push({ op: 'set', space, db, key, keyEncoding, value, encoding, ttlMs: target.ttlOf(entry) })
    if (needsPersist(entry)) operations.push(persisting(entry))
    return at - 1
  })
  const all = await target.insi.transactions.batch(operations, { signal: target.signal })
  const results = positions.map((at) => all[at])
  for (const [at, entry] of entries.entries()) if (results[at]?.ok === true) stored.add(entry)
  for (const [at, entry] of entries.entries()) {
    if (results[at]?.errorType === 'WRONG_TYPE') await storeOne(target, entry, stored)
    else if (results[at]?.ok === false) throw new Error(`${entry.location} was rejected: ${results[at].message}`)
  }
}

/** Takes as many keys as fit into a batch. */
export async function deleteKeys({ insi, signal }: Target, keys: readonly KeyPlace[]): Promise<void> {
  if (keys.length === 0) return
  const operations = keys.map(
    ({ space, key, keyEncoding, db }) => ({ op: 'delete', space, db, key, keyEncoding }) as const,
  )
  const results = await batchInParts(insi.transactions, operations, { signal })
  for (const [at, { key }] of keys.entries()) {
    if (results[at]?.ok === false)
      throw new Error(`key ${JSON.stringify(shortKey(key))} was not deleted: ${results[at].message}`)
  }
}

/** Splits keys into lists that each fit into a batch. */
export function* inBatches<Key extends KeyPlace>(keys: Iterable<Key>): Generator<Key[], void> {
  let batch: Key[] = []
  let size = 0
  for (const one of keys) {
    size += one.key.length
    if (batch.push(one) < BATCH_COMMANDS_MAX && size < BATCH_CHARS_MAX) continue
    yield batch
    batch = []
    size = 0
  }
  if (batch.length > 0) yield batch
}
