// Reads the keys of a Redis or Valkey server for `import`, and counts those that Insi cannot store.
import { isUtf8 } from 'node:buffer'
import { RedisClient } from '../../client/redis-client.ts'
import type { Reply } from '../../client/redis-client.ts'
import { keyFields } from '../../contract/encoded-key.ts'
import { encodeValue } from '../../contract/encoded-value.ts'
import {
  DATABASE_COUNT,
  KEY_BYTES_MAX,
  LONG_VALUE_BYTES_MAX,
  STANDARD_DATABASE,
  TTL_MS_MAX,
} from '../../contract/limits.ts'
import type { CommandContext } from '../command.ts'
import { COLLECTION_TYPES } from './collection-parts.ts'
import { readCollections } from './collection-reader.ts'
import type { CollectionKey, Source, SourceReply } from './collection-reader.ts'
import { REDIS_NEVER_MS } from './import-file.ts'
import type { ImportedEntry } from './import-file.ts'
import { shortKey } from './left-out.ts'
import type { LeftOut } from './left-out.ts'
import type { RedisDatabases } from './redis-databases.ts'

const KEYS_PER_PAGE = '1000'
/** The server holds all requested values in memory until they are sent, so only this much is requested at a time. */
const VALUES_BYTES_MAX = 4 * 1024 * 1024

/** Whether all databases are copied, each to the one with the same number. */
export const isWholeServer = ({ args: [address = ''], command, flags }: CommandContext): boolean =>
  databaseIn(address) === undefined && flags.db === undefined && command.path[0] !== 'cache'

function databaseIn(address: string): number | undefined {
  const digits = URL.parse(address)?.pathname.slice(1) ?? ''
  return digits === '' ? undefined : Number(digits)
}

/** Reads all keys that start with one of the prefixes in the arguments. Calls `expect` with their number, if it is known. */
export async function* entriesInRedis(
  context: CommandContext,
  signal: AbortSignal,
  leftOut: LeftOut,
  target: RedisDatabases,
  expect: (count: number) => void,
): AsyncGenerator<ImportedEntry, void> {
  const [address = '', ...prefixes] = context.args
  const warn = (text: string): void => context.output.complain({ text: `Warning: ${text}`, color: 'yellow' })
  // A connection begins in database 0, and the user may not be allowed to run SELECT.
  const redis = await RedisClient.connect(address.replace(/\/0$/, ''), context.environment.REDISCLI_AUTH ?? '', signal)
  const starts = (prefixes.length === 0 ? [''] : prefixes).map((prefix) => Buffer.from(prefix.replace(/\*$/, '')))
  try {
    const [fieldTtls] = await redis.tryAsk([['HTTL', 'key', 'FIELDS', '1', 'field']])
    const source: Source = {
      ask: async (commands) => (await redis.tryAsk(commands)).map(decoded),
      leftOut,
      hasFieldTtls: !(fieldTtls instanceof Error) || /^WRONGTYPE|^MOVED|^NOPERM.* key/.test(fieldTtls.message),
    }
    const isWhole = isWholeServer(context)
    const only = databaseIn(address) ?? 0
    const { counts, canSelect, isForbidden } = await databasesOf(redis)
    if (isWhole && isForbidden) {
      warn('This user may not run SELECT, so only database 0 can be read. If that is enough, add /0 to the address.')
      leftOut.add('unreadable_databases', 'all except 0')
    }
    if (only !== 0 && context.flags.db === undefined && context.command.path[0] !== 'cache') {
      const advice = only === STANDARD_DATABASE.cache ? 'Use "insic cache import"' : `Add --db ${only}`
      warn(
        `Database ${only} is copied into database 0.${only < DATABASE_COUNT ? ` ${advice} to keep its number.` : ''}`,
      )
    }
    const numbers = isWhole ? [...counts.keys()] : [only]
    const others = [...counts.keys()].filter((db) => !numbers.includes(db))
    if (others.length > 0)
      warn(`Only database ${only} is imported. These databases also have keys: ${others.join(', ')}.`)
    if (prefixes.length === 0) expect(numbers.reduce((sum, db) => sum + (counts.get(db) ?? 0), 0))
    for (const db of numbers) {
      if (isWhole && db >= DATABASE_COUNT) {
        leftOut.add('database_above_15', String(db))
        continue
      }
      if (numbers.length > 1) context.inform('Importing a database', { db, keys: counts.get(db) })
      // The keys go where Redis clients will look for them.
      const space = isWhole ? ((await target.spaceOf(db, signal)) ?? 'value') : undefined
      if (space === 'cache')
        warn(
          `Database ${db} is a cache in Insi, so its keys can be evicted, and those without a TTL get cache.standard-ttl if it is set. To keep them, run "insic settings set --cache-databases none" and import again. Then delete the copy in the cache with "insic cache delete-range '*' --all --yes --db ${db}".`,
        )
      if (canSelect) await redis.ask([['SELECT', String(db)]])
      const place = space && { space, db: db === STANDARD_DATABASE[space] ? undefined : db }
      for await (const entry of entriesInDatabase(redis, source, starts)) yield { ...entry, ...place }
    }
    for (const node of await otherNodes(redis)) leftOut.add('other_cluster_node', node)
  } finally {
    redis.close()
  }
}

function decoded(reply: Reply | Error): SourceReply {
  if (Array.isArray(reply)) return reply.map(decoded)
  return reply instanceof Buffer && isUtf8(reply) ? reply.toString() : reply
}

/** The databases that have keys, with their key counts if the server reports them. Some servers do not allow INFO or SELECT. */
async function databasesOf(
  redis: RedisClient,
): Promise<{ counts: Map<number, number | undefined>; canSelect: boolean; isForbidden: boolean }> {
  const [info] = await redis.tryAsk([['INFO', 'keyspace']])
  const listed = Array.from(String(info).matchAll(/^db(\d+):/gm), ([, db]) => Number(db))
  const numbers = [...new Set([...Array.from({ length: DATABASE_COUNT }).keys(), ...listed])]
  const replies = await redis.tryAsk(numbers.flatMap((db) => [['SELECT', String(db)], ['DBSIZE']]))
  const counts = new Map<number, number | undefined>()
  let canSelect = false
  for (const [at, db] of numbers.entries()) {
    const [isSelected, size] = [!(replies[2 * at] instanceof Error), replies[2 * at + 1]]
    canSelect ||= isSelected
    // If it cannot be selected although it has keys, the import must fail.
    if (isSelected || db === 0 ? size !== 0 : listed.includes(db))
      counts.set(db, isSelected && typeof size === 'number' ? size : undefined)
  }
  // If INFO works, it is known whether the others have keys.
  const isForbidden = info instanceof Error && replies[2] instanceof Error && replies[2].message.startsWith('NOPERM')
  return { counts, canSelect: canSelect || listed.some((db) => db > 0), isForbidden }
}

async function* entriesInDatabase(
  redis: RedisClient,
  source: Source,
  starts: readonly Buffer[],
): AsyncGenerator<ImportedEntry, void> {
  const { leftOut } = source
  let cursor = '0'
  do {
    const [page] = (await redis.ask([['SCAN', cursor, 'COUNT', KEYS_PER_PAGE]])) as [[Buffer, Buffer[]]]
    const keys: Buffer[] = []
    for (const key of page[1]) {
      if (!starts.some((start) => start.equals(key.subarray(0, start.length)))) continue
      if (key.length <= KEY_BYTES_MAX) keys.push(key)
      else leftOut.add('invalid_key', key)
    }
    const { collections, groups } = await sorted(redis, keys, leftOut)
    for (const group of groups) yield* entriesOf(redis, group, leftOut)
    for await (const [{ key }, parts] of readCollections(source, collections)) {
      for await (const part of parts) yield { ...entryOf(key, part.ttlMs ?? REDIS_NEVER_MS, leftOut), part }
    }
    cursor = String(page[0])
  } while (cursor !== '0')
}

/** The collections, and the keys of strings in groups that can be requested together. */
async function sorted(
  redis: RedisClient,
  keys: readonly Buffer[],
  leftOut: LeftOut,
): Promise<{ collections: CollectionKey[]; groups: Buffer[][] }> {
  const collections: CollectionKey[] = []
  const groups: Buffer[][] = [[]]
  let bytes = 0
  for (const [key, type, length] of await redis.askAbout(keys, 'TYPE', 'STRLEN')) {
    const [kind, size] = [String(type), Number(length)]
    if (kind === 'none') continue // It expired in the meantime.
    const collectionType = COLLECTION_TYPES.find((one) => one === kind)
    if (collectionType !== undefined) collections.push({ key, type: collectionType })
    else if (kind !== 'string') leftOut.add(kind, key)
    else if (size > LONG_VALUE_BYTES_MAX) leftOut.add('value_too_large', key)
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

async function* entriesOf(
  redis: RedisClient,
  keys: readonly Buffer[],
  leftOut: LeftOut,
): AsyncGenerator<ImportedEntry, void> {
  for (const [key, value, left] of await redis.askAbout(keys, 'GET', 'PTTL')) {
    const ttlMs = Number(left)
    const isExpired = ttlMs <= 0 && ttlMs !== REDIS_NEVER_MS
    if (!(value instanceof Buffer) || isExpired) continue
    const { text, encoding } = encodeValue(value)
    yield { ...entryOf(key, ttlMs, leftOut), value: text, encoding }
  }
}

const entryOf = (key: Buffer, ttlMs: number, leftOut: LeftOut): ImportedEntry => ({
  ...keyFields(key),
  value: '',
  encoding: undefined,
  ttlMs: ttlMs === REDIS_NEVER_MS ? undefined : Math.min(ttlMs, TTL_MS_MAX),
  place: `key ${JSON.stringify(shortKey(key))}`,
  linesBefore: 0,
  leaveOut: () => leftOut.add('value_too_large', key),
})

/** The other primary nodes, if the server belongs to a cluster. Each has its own keys. */
async function otherNodes(redis: RedisClient): Promise<Set<string>> {
  try {
    const [slots, id] = (await redis.ask([
      ['CLUSTER', 'SLOTS'],
      ['CLUSTER', 'MYID'],
    ])) as [ClusterSlots, Buffer]
    const others = slots.filter(([, , node]) => !node[2].equals(id))
    return new Set(others.map(([, , [host, port]]) => `${String(host)}:${port}`))
  } catch {
    // It does not belong to a cluster.
    return new Set()
  }
}

type ClusterSlots = readonly [first: number, last: number, primary: readonly [host: Buffer, port: number, id: Buffer]][]
