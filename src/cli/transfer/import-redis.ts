// Reads keys with Redis commands as entries for `import`, and counts those that Insi cannot store.
import { isErrorReply } from '../../client/errors.ts'
import { COLLECTION_TYPES } from '../../contract/collection-types.ts'
import { keyFields } from '../../contract/encoded-key.ts'
import { encodeValue } from '../../contract/encoded-value.ts'
import { LONG_VALUE_BYTES_MAX, TTL_MS_MAX } from '../../contract/limits.ts'
import type { CommandContext } from '../command.ts'
import { runsOf } from './collection-parts.ts'
import type { Word } from './collection-parts.ts'
import { readCollections } from './collection-reader.ts'
import type { CollectionKey, Source, SourceReply } from './collection-reader.ts'
import { REDIS_NEVER_MS } from './import-entry.ts'
import type { ImportedEntry, PlacedEntry } from './import-entry.ts'
import { shortKey } from './left-out.ts'
import type { LeftOut } from './left-out.ts'
import { isWholeServer } from './redis-source.ts'
import type { RedisSource } from './redis-source.ts'

/** The server holds all requested values in memory until they are sent, so only this much is requested at a time. */
const VALUES_BYTES_MAX = 4 * 1024 * 1024
const KEYS_BYTES_MAX = 512 * 1024

export async function* entriesInRedis(context: CommandContext, source: RedisSource): AsyncGenerator<PlacedEntry, void> {
  const isWhole = isWholeServer(context)
  const pairs = source.pairs.filter(({ keyCount }) => !isWhole || keyCount !== 0)
  for (const pair of pairs) {
    const { db, keyCount, space } = pair
    if (pairs.length > 1) context.inform('Importing a database', { db, keys: keyCount })
    for await (const keys of source.keysIn(pair)) {
      for await (const entry of entriesOf(source, keys)) yield { ...entry, space, db }
    }
  }
}

/** Skips the keys that do not exist. */
export async function* entriesOf(source: Source, keys: readonly Buffer[]): AsyncGenerator<ImportedEntry, void> {
  const { leftOut } = source
  const { collections, groups } = await sorted(source, keys)
  for (const group of groups) {
    const readMs = source.nowMs()
    for (const [key, value, left] of await askAbout(source, group, 'GET', 'PTTL')) {
      const ttlMs = Number(left)
      if (value instanceof Error)
        leftOut.add(isErrorReply(value, 'tooLarge') ? 'value_too_large' : 'changed_while_reading', key)
      else if (value !== null && (ttlMs > 0 || ttlMs === REDIS_NEVER_MS)) {
        const { text, encoding } = encodeValue(Buffer.from(value as Word))
        yield { ...entryOf(key, ttlMs, readMs, leftOut), value: text, encoding }
      }
    }
  }
  for await (const [{ key }, parts] of readCollections(source, collections)) {
    for await (const part of parts)
      yield { ...entryOf(key, part.ttlMs ?? REDIS_NEVER_MS, part.readMs ?? 0, leftOut), part }
  }
}

/** Returns each key with its reply to each command. Throws errors, except those about the type or the size of a value. */
export async function askAbout(
  source: Source,
  all: readonly Buffer[],
  ...names: string[]
): Promise<[Buffer, ...SourceReply[]][]> {
  const found: [Buffer, ...SourceReply[]][] = []
  for (const keys of runsOf(all, KEYS_BYTES_MAX, ({ length }) => length)) {
    const replies = await source.ask(keys.flatMap((key) => names.map((name) => [name, key])))
    for (const reply of replies) {
      if (!(reply instanceof Error) || isErrorReply(reply, 'wrongType')) continue
      if (!names.includes('GET') || !isErrorReply(reply, 'tooLarge')) throw reply
    }
    for (const [at, key] of keys.entries())
      found.push([key, ...replies.slice(at * names.length, (at + 1) * names.length)])
  }
  return found
}

/** The collections, and the keys of strings in groups that can be requested together. */
async function sorted(
  source: Source,
  keys: readonly Buffer[],
): Promise<{ collections: CollectionKey[]; groups: Buffer[][] }> {
  const collections: CollectionKey[] = []
  const groups: Buffer[][] = [[]]
  let bytes = 0
  for (const [key, type, length] of await askAbout(source, keys, 'TYPE', 'STRLEN')) {
    const [kind, size] = [type as string, typeof length === 'number' ? length : 0]
    if (kind === 'none') continue // It expired in the meantime.
    const collectionType = COLLECTION_TYPES.find((one) => one === kind)
    if (collectionType !== undefined) collections.push({ key, type: collectionType })
    else if (kind !== 'string') source.leftOut.add(kind, key)
    else if (size > LONG_VALUE_BYTES_MAX) source.leftOut.add('value_too_large', key)
    else {
      bytes += size
      if (bytes > VALUES_BYTES_MAX) {
        groups.push([])
        bytes = size
      }
      groups.at(-1)?.push(key)
    }
  }
  return { collections, groups }
}

const entryOf = (key: Buffer, ttlMs: number, readMs: number, leftOut: LeftOut): ImportedEntry => ({
  ...keyFields(key),
  value: '',
  expiresMs: ttlMs === REDIS_NEVER_MS ? undefined : readMs + Math.min(ttlMs, TTL_MS_MAX),
  location: `key ${JSON.stringify(shortKey(key))}`,
  linesBefore: 0,
  leaveOut: () => leftOut.add('value_too_large', key),
})
