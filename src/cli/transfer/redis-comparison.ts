// Compares a Redis server with its copy in Insi, and deletes the keys that only the copy has if the user asks for it.
// The server keeps changing, so both sides of each page of keys are read at the same time.
import { isErrorReply } from '../../client/errors.ts'
import type { CommandContext } from '../command.ts'
import type { Word } from './collection-parts.ts'
import type { Source } from './collection-reader.ts'
import { askAbout, entriesOf } from './import-redis.ts'
import type { ImportReport } from './import-report.ts'
import type { Target } from './import-target.ts'
import { TTL_TOLERANCE_MS, differenceOf, summarizer } from './key-summaries.ts'
import type { Summary } from './key-summaries.ts'
import { KEYS_PER_PAGE } from './redis-source.ts'
import type { DatabasePair, RedisSource } from './redis-source.ts'

export class RedisComparison {
  readonly #flags: CommandContext['flags']
  readonly #target: Target
  readonly #report: ImportReport

  constructor({ flags }: CommandContext, target: Target, report: ImportReport) {
    this.#flags = flags
    this.#target = target
    this.#report = report
  }

  /** After an import, values are only compared if the source may have changed in the meantime. */
  async run(source: RedisSource): Promise<void> {
    const { compare, extra } = this.#flags
    const targets = await this.#targetsOf(source)
    if (compare === true) for (const [pair, target] of targets) await this.#compare(source, pair, target)
    const isComplete = source.leftOut.isEmpty
    const { isPlausible, mayHaveChanged } = await source.finish()
    if (compare !== true && mayHaveChanged && isComplete) {
      for (const [pair, target] of targets) await this.#compare(source, pair, target)
      if (!this.#report.differences.isEmpty) this.#report.advice.push('Stop all writers, and import again.')
    }
    if (extra === 'keep') return
    let hasExtras = false
    for (const [pair, target] of targets) {
      for await (const keys of extraKeys(source, pair, target)) {
        if (extra === 'delete' && isPlausible) {
          for (const [, count] of await askAbout(target, keys, 'DEL')) this.#report.deletedCount += Number(count)
          continue
        }
        for (const [key, ttlMs] of await askAbout(target, keys, 'PTTL')) {
          if (ttlMs !== -1 && Number(ttlMs) <= TTL_TOLERANCE_MS) continue
          this.#report.differences.add('only_in_insi', key, pair.db)
          hasExtras = true
        }
      }
    }
    if (!hasExtras) return
    this.#report.advice.push(
      isPlausible
        ? 'Keys that only Insi has can be finished jobs from an earlier import. Import with --extra delete to delete them, or add --extra keep.'
        : 'The source is empty, unknown or lacks a prefix, so --extra delete deletes nothing. Check the address and the prefixes.',
    )
  }

  /** The databases of the copy that can be read. */
  async #targetsOf(source: RedisSource): Promise<Map<DatabasePair, Source>> {
    const { databases, nowMs, signal } = this.#target
    const isRequired = this.#flags.compare === true || this.#flags.extra === 'delete'
    const targets = new Map<DatabasePair, Source>()
    for (const pair of source.pairs) {
      if ((await databases.spaceOf(pair.db, signal)) !== pair.space) {
        if (isRequired)
          throw new Error(`cannot compare, because Redis clients do not see these keys in database ${pair.db}`)
        continue
      }
      const ask: Source['ask'] = (commands) => databases.ask(pair.db, commands, signal)
      const [page] = await ask([['SCAN', '0']])
      if (page instanceof Error) {
        if (isRequired || !isErrorReply(page, 'forbidden')) throw page
        source.warn('The API key cannot list keys, so the copy was not checked.')
        break
      }
      targets.set(pair, { ask, nowMs, leftOut: this.#report.differences })
    }
    return targets
  }

  async #compare(source: RedisSource, pair: DatabasePair, target: Source): Promise<void> {
    for await (const keys of source.keysIn(pair)) {
      const startMs = source.nowMs()
      const [originals, copies] = await Promise.all([
        summariesOf(source, keys, startMs),
        summariesOf(target, keys, startMs),
      ])
      for (const [id, original] of originals) {
        // A cache can have a default TTL.
        const difference = differenceOf(original, copies.get(id), {
          mayGainTtl: pair.space === 'cache',
          nowMs: source.nowMs(),
        })
        if (difference !== undefined) this.#report.differences.add(difference, original.key, pair.db)
        this.#report.comparedCount += 1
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

/** By the encoding and the name of each key that exists. */
async function summariesOf(source: Source, keys: readonly Buffer[], nowMs: number) {
  const summaries = new Map<string, Summary & { readonly key: string }>()
  const summaryOf = summarizer(nowMs)
  for await (const entry of entriesOf(source, keys)) {
    const summary = summaryOf(entry)
    if (summary !== undefined) summaries.set(`${entry.keyEncoding}:${entry.key}`, { ...summary, key: entry.key })
  }
  return summaries
}
