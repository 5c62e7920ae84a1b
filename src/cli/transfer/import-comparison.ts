// Compares a Redis server with its copy in Insi, and deletes the keys that only the copy has if the user asks for it.
import { hash } from 'node:crypto'
import { isErrorReply } from '../../client/errors.ts'
import type { CommandContext } from '../command.ts'
import { expiryOfRow } from './collection-parts.ts'
import type { Part, Row, Word } from './collection-parts.ts'
import type { Source } from './collection-reader.ts'
import { askAbout, entriesOf } from './import-redis.ts'
import { LeftOut } from './left-out.ts'
import type { RedisDatabases } from '../actions/redis-databases.ts'
import { KEYS_PER_PAGE } from './redis-source.ts'
import type { DatabasePair, RedisSource } from './redis-source.ts'

/** Requests take time, so a key and its copy do not expire at the same moment. */
const TTL_TOLERANCE_MS = 5_000
/** A scan can repeat members. This many of a collection are remembered, so that they count once. */
const REMEMBERED_ROWS_MAX = 100_000

export class Comparison {
  readonly differences = new LeftOut()
  comparedCount = 0
  deletedCount = 0
  readonly #advice: string[] = []
  readonly #flags: CommandContext['flags']
  readonly #databases: RedisDatabases

  constructor({ flags }: CommandContext, databases: RedisDatabases) {
    this.#flags = flags
    this.#databases = databases
  }

  lines(): string[] {
    const deleted = this.deletedCount === 0 ? [] : [`Deleted keys that only Insi had: ${this.deletedCount}.`]
    return [...deleted, ...this.differences.lines('Differences:'), ...this.#advice]
  }

  /** After an import, values are only compared if the source may have changed in the meantime. */
  async run(source: RedisSource, signal: AbortSignal): Promise<void> {
    const { compare, extra } = this.#flags
    const targets = await this.#targetsOf(source, signal)
    if (compare === true) for (const [pair, target] of targets) await this.#compare(source, pair, target)
    const isComplete = source.leftOut.isEmpty
    const { isPlausible, mayHaveChanged } = await source.finish()
    if (compare !== true && mayHaveChanged && isComplete) {
      for (const [pair, target] of targets) await this.#compare(source, pair, target)
      if (!this.differences.isEmpty) this.#advice.push('Stop all writers, and import again.')
    }
    if (extra === 'keep') return
    let hasExtras = false
    for (const [pair, target] of targets) {
      for await (const keys of extraKeys(source, pair, target)) {
        if (extra === 'delete' && isPlausible) {
          for (const [, count] of await askAbout(target, keys, 'DEL')) this.deletedCount += Number(count)
          continue
        }
        for (const [key, ttlMs] of await askAbout(target, keys, 'PTTL')) {
          if (ttlMs !== -1 && Number(ttlMs) <= TTL_TOLERANCE_MS) continue
          this.differences.add('only_in_insi', key, pair.db)
          hasExtras = true
        }
      }
    }
    if (!hasExtras) return
    this.#advice.push(
      isPlausible
        ? 'Keys that only Insi has can be finished jobs from an earlier import. Import with --extra delete to delete them, or add --extra keep.'
        : 'The source is empty, unknown or lacks a prefix, so --extra delete deletes nothing. Check the address and the prefixes.',
    )
  }

  /** The databases of the copy that can be read. */
  async #targetsOf(source: RedisSource, signal: AbortSignal): Promise<Map<DatabasePair, Source>> {
    const isRequired = this.#flags.compare === true || this.#flags.extra === 'delete'
    const targets = new Map<DatabasePair, Source>()
    for (const pair of source.pairs) {
      if ((await this.#databases.spaceOf(pair.db, signal)) !== pair.space) {
        if (isRequired)
          throw new Error(`cannot compare, because Redis clients do not see these keys in database ${pair.db}`)
        continue
      }
      const ask: Source['ask'] = (commands) => this.#databases.ask(pair.db, commands, signal)
      const [page] = await ask([['SCAN', '0']])
      if (page instanceof Error) {
        if (isRequired || !isErrorReply(page, 'forbidden')) throw page
        source.warn('The API key cannot list keys, so the copy was not checked.')
        break
      }
      targets.set(pair, { ask, leftOut: this.differences })
    }
    return targets
  }

  async #compare(source: RedisSource, pair: DatabasePair, target: Source): Promise<void> {
    for await (const keys of source.keysIn(pair)) {
      const soonMs = Date.now() + TTL_TOLERANCE_MS
      const [originals, copies] = await Promise.all([
        summariesOf(source, keys, soonMs),
        summariesOf(target, keys, soonMs),
      ])
      for (const [id, original] of originals) {
        const difference = differenceOf(original, copies.get(id), pair.space === 'cache')
        if (difference !== undefined) this.differences.add(difference, original.key, pair.db)
        this.comparedCount += 1
      }
    }
  }
}

/** Pages of the keys of the target that the source is known not to have. */
async function* extraKeys(source: RedisSource, pair: DatabasePair, target: Source): AsyncGenerator<Buffer[], void> {
  await source.select(pair)
  let cursor = '0'
  do {
    const [page] = await target.ask([['SCAN', cursor, 'COUNT', KEYS_PER_PAGE]])
    if (page instanceof Error) throw page
    const [next, names] = page as [string, Word[]]
    const keys = names.map((name) => Buffer.from(name)).filter(source.isWanted)
    const types = await source.ask(keys.map((key) => ['TYPE', key]))
    // The keys of other nodes in a cluster are checked when those are imported.
    for (const type of types) if (type instanceof Error && !isErrorReply(type, 'moved')) throw type
    yield keys.filter((_, at) => types[at] === 'none')
    cursor = next
  } while (cursor !== '0')
}

interface Summary {
  readonly key: string
  readonly digest: string
  readonly expiresMs: number
  /** Of the times at which its fields expire. */
  readonly timesDigest: bigint
  /** When the key or its last field expires. */
  readonly endMs: number
}

function differenceOf(original: Summary, copy: Summary | undefined, isCache: boolean): string | undefined {
  const { digest, endMs, expiresMs, timesDigest } = original
  if (copy === undefined) return endMs > Date.now() + TTL_TOLERANCE_MS ? 'missing_in_insi' : undefined
  if (copy.digest !== digest) return 'different_value'
  if (copy.timesDigest !== timesDigest) return 'different_ttl'
  // A cache can have a default TTL.
  if (expiresMs === Infinity && (isCache || copy.expiresMs === Infinity)) return undefined
  return Math.abs(copy.expiresMs - expiresMs) > TTL_TOLERANCE_MS ? 'different_ttl' : undefined
}

/** The digest of a collection is a sum, because servers return members in different orders. It leaves out fields that expire by `soonMs`. */
async function summariesOf(source: Source, keys: readonly Buffer[], soonMs: number): Promise<Map<string, Summary>> {
  const summaries = new Map<string, Summary>()
  let [sum, timesSum, lastMs, position, seen] = [0n, 0n, 0, 0, new Set<string>()]
  for await (const { encoding, expiresMs = Infinity, key, keyEncoding, part, value } of entriesOf(source, keys)) {
    if (part !== undefined) {
      if (part.number === 0) [sum, timesSum, lastMs, position, seen] = [0n, 0n, 0, 0, new Set()]
      for (const row of part.rows) {
        const atMs = expiryOfRow(part, row)
        lastMs = Math.max(lastMs, atMs)
        if (atMs <= soonMs) continue
        const words = comparable(part, row, position++).map((word) => Buffer.from(word).toString('base64'))
        const digest = hash('sha256', [part.type, part.section, ...words].join())
        if (seen.has(digest)) continue
        sum += BigInt(`0x${digest}`)
        if (atMs < Infinity) timesSum += BigInt(`0x${digest}`) * BigInt(atMs)
        if (seen.size < REMEMBERED_ROWS_MAX) seen.add(digest)
      }
      if (!part.isLast) continue
    }
    const digest = part === undefined ? hash('sha256', Buffer.from(value, encoding)) : String(sum)
    const [timesDigest, endMs] = part === undefined ? [0n, expiresMs] : [timesSum, Math.min(expiresMs, lastMs)]
    summaries.set(`${keyEncoding}:${key}`, { key, digest, expiresMs, timesDigest, endMs })
  }
  return summaries
}

/** Without what depends on the server: how it writes scores, times of delivery, and the counters of streams. */
function comparable({ section, type }: Part, row: Row, position: number): Row {
  if (type === 'list') return [String(position), ...row]
  if (type === 'hash') return row.slice(0, 2)
  if (type === 'zset') return row.with(1, String(Number(String(row[1]).replace('inf', 'Infinity'))))
  if (section === 'pending') return row.toSpliced(3, 1)
  return section === 'ids' ? row.slice(0, 1) : section === 'groups' ? row.slice(0, 2) : row
}
