// Reads the strings of a Redis or Valkey server for `import`, and counts the keys that Insi cannot store.
import { escapeBytes } from '../../base/escaped-bytes.ts'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import { RedisClient } from '../../client/redis-client.ts'
import { keyFields } from '../../contract/encoded-key.ts'
import { encodeValue } from '../../contract/encoded-value.ts'
import { KEY_BYTES_MAX, TTL_MS_MAX } from '../../contract/limits.ts'
import type { CommandContext } from '../command.ts'
import { REDIS_NEVER_MS, shortKey } from './import-file.ts'
import type { ImportedEntry } from './import-file.ts'

const KEYS_PER_PAGE = '1000'
/** The server holds all requested values in memory until they are sent, so only this much is requested at a time. */
const VALUES_BYTES_MAX = 4 * 1024 * 1024
const EXAMPLES_MAX = 3

const shownName = (name: string | Buffer): string => shortKey(typeof name === 'string' ? name : escapeBytes(name))

/** What was not imported, by reason. */
export class LeftOut {
  readonly #reasons = new Map<string, { count: number; readonly examples: string[] }>()

  add(reason: string, name: string | Buffer): void {
    const found = this.#reasons.get(reason) ?? { count: 0, examples: [] }
    found.count += 1
    if (found.count <= EXAMPLES_MAX) found.examples.push(shownName(name))
    this.#reasons.set(reason, found)
  }

  get isEmpty(): boolean {
    return this.#reasons.size === 0
  }

  lines(): string[] {
    const lines = [...this.#reasons].map(([reason, { count, examples }]) => {
      const names = examples.map((name) => JSON.stringify(name)).join(', ') + (count > EXAMPLES_MAX ? ', ...' : '')
      return `  ${reason.replaceAll('_', ' ')}: ${count} (${names})`
    })
    return this.isEmpty ? [] : ['Not imported:', ...lines]
  }

  toJSON(): unknown {
    return Object.fromEntries(this.#reasons)
  }
}

/** Reads all strings whose keys start with one of the prefixes in the arguments. */
export async function* entriesInRedis(
  { args: [address = '', ...prefixes], environment }: CommandContext,
  signal: AbortSignal,
  leftOut: LeftOut,
): AsyncGenerator<ImportedEntry, void> {
  const redis = await RedisClient.connect(address, environment.REDISCLI_AUTH ?? '', signal)
  const starts = (prefixes.length === 0 ? [''] : prefixes).map((prefix) => Buffer.from(prefix.replace(/\*$/, '')))
  let cursor = '0'
  try {
    do {
      const [page] = (await redis.ask([['SCAN', cursor, 'COUNT', KEYS_PER_PAGE]])) as [[Buffer, Buffer[]]]
      const keys: Buffer[] = []
      for (const key of page[1]) {
        if (!starts.some((start) => start.equals(key.subarray(0, start.length)))) continue
        if (key.length <= KEY_BYTES_MAX) keys.push(key)
        else leftOut.add('invalid_key', key)
      }
      for (const group of await stringGroups(redis, keys, leftOut)) yield* entriesOf(redis, group, leftOut)
      cursor = String(page[0])
    } while (cursor !== '0')
    for (const node of await otherNodes(redis)) leftOut.add('other_cluster_node', node)
  } finally {
    redis.close()
  }
}

/** The keys of strings, in groups that can be requested together. */
async function stringGroups(redis: RedisClient, keys: readonly Buffer[], leftOut: LeftOut): Promise<Buffer[][]> {
  const groups: Buffer[][] = [[]]
  let bytes = 0
  for (const [key, type, length] of await redis.askAbout(keys, 'TYPE', 'STRLEN')) {
    const [kind, size] = [String(type), Number(length)]
    if (kind === 'none') continue // It expired in the meantime.
    if (kind !== 'string') leftOut.add(kind, key)
    else if (size > PEER_VALUE_SIZE_BYTES_MAX) leftOut.add('value_too_large', key)
    else {
      bytes += size
      if (bytes > VALUES_BYTES_MAX) {
        groups.push([])
        bytes = size
      }
      groups.at(-1)?.push(key)
    }
  }
  return groups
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
    yield {
      ...keyFields(key),
      value: text,
      encoding,
      ttlMs: ttlMs === REDIS_NEVER_MS ? undefined : Math.min(ttlMs, TTL_MS_MAX),
      place: `key ${JSON.stringify(shownName(key))}`,
      linesBefore: 0,
      leaveOut: () => leftOut.add('value_too_large', key),
    }
  }
}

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
