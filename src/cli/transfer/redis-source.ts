// The Redis or Valkey server that `import` reads: its databases, the names of its keys, and whether it has all of the current data.
import { isUtf8 } from 'node:buffer'
import { isErrorReply } from '../../client/errors.ts'
import { RedisClient } from '../../client/redis-client.ts'
import type { Reply } from '../../client/redis-client.ts'
import { DATABASE_COUNT, KEY_BYTES_MAX, STANDARD_DATABASE } from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import { integerFlag } from '../arguments.ts'
import type { CommandContext } from '../command.ts'
import { factsOf } from './collection-reader.ts'
import type { Source, SourceReply } from './collection-reader.ts'
import type { Target } from './import-target.ts'
import { KeyMarks } from './key-marks.ts'
import type { LeftOut } from './left-out.ts'

export const KEYS_PER_PAGE = '1000'
const NOTIFY = 'notify-keyspace-events'
/** A primary pings its replicas every 10 seconds, but they report a broken link only after 60. */
const PRIMARY_SILENCE_SECONDS_MAX = 15

/** A database of the source, and where its keys go. */
export interface DatabasePair {
  readonly from: number
  readonly db: number
  readonly space: Space
  readonly keyCount: number | undefined
}

export type RedisSource = Awaited<ReturnType<typeof sourceOf>>

/** Whether all databases are copied, each to the one with the same number. */
export const isWholeServer = ({ args: [address = ''], command, flags }: CommandContext): boolean =>
  databaseIn(address) === undefined && flags.db === undefined && command.path[0] !== 'cache'

function databaseIn(address: string): number | undefined {
  const digits = URL.parse(address)?.pathname.slice(1) ?? ''
  return digits === '' ? undefined : Number(digits)
}

/** Connects to the address in the arguments for the duration of `work`. */
export async function withRedisSource(
  context: CommandContext,
  target: Target,
  leftOut: LeftOut,
  work: (source: RedisSource) => Promise<void>,
): Promise<void> {
  const [address = ''] = context.args
  // A connection begins in database 0, and the user may not be allowed to run SELECT.
  const redis = await RedisClient.connect(
    address.replace(/\/0$/, ''),
    context.environment.REDISCLI_AUTH ?? '',
    target.signal,
  )
  try {
    await work(await sourceOf(context, redis, leftOut, target))
  } finally {
    redis.close()
  }
}

async function sourceOf(
  context: CommandContext,
  redis: RedisClient,
  leftOut: LeftOut,
  { databases, nowMs, signal }: Target,
) {
  const [address = '', ...prefixes] = context.args
  const warn = (text: string): void => context.output.complain({ text: `Warning: ${text}`, color: 'yellow' })
  const ask: Source['ask'] = async (commands) => (await redis.tryAsk(commands)).map(decoded)
  const starts = prefixes.map((prefix) => Buffer.from(prefix.replace(/\*$/, '')))
  const startsOf = (key: Buffer): Buffer[] => starts.filter((start) => start.equals(key.subarray(0, start.length)))
  const isWanted = (key: Buffer): boolean => starts.length === 0 || startsOf(key).length > 0
  const unmatched = new Set<Buffer>(starts)
  let hasKeys = false
  const first = await stateOf(ask)
  const [setting] = await ask([['CONFIG', 'GET', NOTIFY]])
  const flags: unknown = Array.isArray(setting) && setting[1]
  if (typeof flags === 'string' && /^[a-z$]+$/i.test(flags))
    warn(
      `The source has keyspace notifications. To turn them on in Insi, run: insic redis CONFIG SET ${NOTIFY} '${flags.replace('m', '')}'`,
    )
  const isWhole = isWholeServer(context)
  const only = databaseIn(address) ?? 0
  const { counts, canSelect, isForbidden } = await databasesOf(redis)
  if (isWhole && isForbidden) {
    warn('This user may not run SELECT, so only database 0 can be read. If that is enough, add /0 to the address.')
    leftOut.add('unreadable_databases', 'all except 0')
  }
  if (only !== 0 && context.flags.db === undefined && context.command.path[0] !== 'cache') {
    const advice = only === STANDARD_DATABASE.cache ? 'Use "insic cache import"' : `Add --db ${only}`
    warn(`Database ${only} is copied into database 0.${only < DATABASE_COUNT ? ` ${advice} to keep its number.` : ''}`)
  }
  const numbers = isWhole ? [...counts.keys()] : [only]
  const others = [...counts.keys()].filter((db) => !numbers.includes(db) && counts.get(db) !== 0)
  if (others.length > 0)
    warn(`Only database ${only} is imported. These databases also have keys: ${others.join(', ')}.`)

  const space = context.command.path[0] === 'cache' ? 'cache' : 'value'
  const pairs: DatabasePair[] = []
  for (const from of numbers) {
    const keyCount = counts.get(from)
    if (!isWhole) pairs.push({ from, keyCount, space, db: integerFlag(context, 'db') ?? STANDARD_DATABASE[space] })
    else if (from >= DATABASE_COUNT) leftOut.add('database_above_15', String(from))
    // The keys go where Redis clients will look for them.
    else pairs.push({ from, keyCount, space: await databases.spaceOf(from, signal), db: from })
  }
  const select = ({ from }: DatabasePair) => redis.ask(canSelect ? [['SELECT', String(from)]] : [])
  return {
    ask,
    leftOut,
    nowMs,
    pairs,
    isWanted,
    select,
    warn,

    /** Pages of the keys that begin with one of the prefixes. */
    async *keysIn(pair: DatabasePair): AsyncGenerator<Buffer[], void> {
      await select(pair)
      // SCAN can return a key more than once.
      const seen = new KeyMarks()
      let cursor = '0'
      do {
        const [page] = (await redis.ask([['SCAN', cursor, 'COUNT', KEYS_PER_PAGE]])) as [[Buffer, Buffer[]]]
        const keys = page[1].filter((key) => isWanted(key) && seen.add(key.toString('latin1')))
        hasKeys ||= keys.length > 0
        for (const start of keys.flatMap(startsOf)) unmatched.delete(start)
        for (const key of keys) if (key.length > KEY_BYTES_MAX) leftOut.add('invalid_key', key)
        yield keys.filter((key) => key.length <= KEY_BYTES_MAX)
        cursor = String(page[0])
      } while (cursor !== '0')
    },

    /** Call it after reading all keys. A source that is not plausible may be the wrong server. */
    async finish(): Promise<{ readonly mayHaveChanged: boolean; readonly isPlausible: boolean }> {
      for (const start of unmatched) leftOut.add('no_key_begins_with', start)
      const { isCluster, isKnown, writes } = await stateOf(ask)
      if (!isKnown) leftOut.add('unknown_kind_of_server', 'allow INFO')
      await listOtherNodes(ask, isCluster, leftOut)
      return {
        mayHaveChanged: writes === undefined || writes !== first.writes,
        isPlausible: isKnown && hasKeys && unmatched.size === 0,
      }
    },
  }
}

/** Throws for a replica that may be outdated. `writes` changes with each write. Even users without INFO may run HELLO. */
async function stateOf(ask: Source['ask']) {
  const [info, hello] = await ask([['INFO'], ['HELLO', '2']])
  const field = (name: string) =>
    typeof info === 'string' ? new RegExp(`^${name}:(.*)`, 'm').exec(info)?.[1] : undefined
  const greeting = factsOf(Array.isArray(hello) ? hello : [])
  const role = field('role') ?? greeting('role')
  const isLinked =
    field('master_link_status') === 'up' &&
    Number(field('master_last_io_seconds_ago') ?? 0) <= PRIMARY_SILENCE_SECONDS_MAX
  if ((role === 'slave' || role === 'replica') && !isLinked) {
    const reason = info instanceof Error ? 'does not allow INFO' : 'has lost its primary'
    throw new Error(
      `the server is a replica that ${reason}, so its data may be outdated. Use the primary. If that is gone, run REPLICAOF NO ONE on the replica`,
    )
  }
  const changes = field('rdb_changes_since_last_save')
  return {
    isKnown: role !== '',
    isCluster: field('cluster_enabled') === '1' || greeting('mode') === 'cluster',
    writes: changes && [changes, field('rdb_last_save_time'), field('master_replid')].join(),
  }
}

type ClusterSlots = readonly [first: number, last: number, primary: readonly [host: string, port: number, id: string]][]

/** Each primary node of a cluster has its own keys. */
async function listOtherNodes(ask: Source['ask'], isCluster: boolean, leftOut: LeftOut): Promise<void> {
  const [slots, id] = await ask([
    ['CLUSTER', 'SLOTS'],
    ['CLUSTER', 'MYID'],
  ])
  if (Array.isArray(slots) && typeof id === 'string') {
    const others = (slots as ClusterSlots).filter(([, , node]) => node[2] !== id)
    for (const node of new Set(others.map(([, , [host, port]]) => `${host}:${port}`)))
      leftOut.add('other_cluster_node', node)
  } else if (isCluster) leftOut.add('other_cluster_node', 'allow CLUSTER SLOTS and CLUSTER MYID to list them')
}

function decoded(reply: Reply | Error): SourceReply {
  if (Array.isArray(reply)) return reply.map(decoded)
  return reply instanceof Buffer && isUtf8(reply) ? reply.toString() : reply
}

/** The databases, with their key counts if the server reports them. Some servers do not allow INFO or SELECT. */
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
    if (isSelected || db === 0 || listed.includes(db))
      counts.set(db, isSelected && typeof size === 'number' ? size : undefined)
  }
  // If INFO works, it is known whether the others have keys.
  const isForbidden = info instanceof Error && isErrorReply(replies[2], 'forbidden')
  return { counts, canSelect: canSelect || listed.some((db) => db > 0), isForbidden }
}
