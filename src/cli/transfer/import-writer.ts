// Stores the entries of an import in batches, and knows how far it has come.
import { ClientError } from '../../client/errors.ts'
import { BATCH_COMMANDS_MAX } from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import type { RedisDatabases } from '../actions/redis-databases.ts'
import { sizeOf } from './collection-parts.ts'
import { CollectionWriter } from './collection-writer.ts'
import { FileWriter } from './file-writer.ts'
import { idOfKey, nameOfKey } from './import-entry.ts'
import type { PlacedEntry } from './import-entry.ts'
import { Evictions, missingOf } from './import-evictions.ts'
import { Tally } from './import-tally.ts'
import type { Target } from './import-target.ts'
import type { LeftOut } from './left-out.ts'
import { BATCH_CHARS_MAX, deleteKeys, isEntryError, needsPersist, storeStrings } from './string-writer.ts'

interface Batch {
  readonly entries: readonly PlacedEntry[]
  /** To continue after this batch, skip this many lines. Undefined if it is the last one. */
  readonly skip?: number
}

type With<Name extends keyof PlacedEntry> = PlacedEntry & { readonly [_ in Name]: NonNullable<PlacedEntry[Name]> }

export interface WriterOptions {
  readonly leftOut: LeftOut
  readonly mayRepeat: boolean
  readonly skip: number
  readonly warn: (text: string) => void
}

export class ImportWriter {
  readonly tally: Tally
  readonly files: FileWriter
  /** To continue after an error, skip this many lines. */
  skip: number
  memberCount = 0
  evictedCount = 0
  readonly #target: Target
  readonly #options: WriterOptions
  readonly #collections: CollectionWriter
  readonly #evictions = new Evictions()
  /** The databases that had keys before the import. Null if the API key may not ask. */
  readonly #used = new Map<Space, readonly number[] | null>()

  constructor(target: Target, options: WriterOptions) {
    this.#target = target
    this.#options = options
    this.#collections = new CollectionWriter(target, options.leftOut)
    this.files = new FileWriter(target)
    this.tally = new Tally(target, options)
    this.skip = options.skip
  }

  async write(entries: AsyncIterable<PlacedEntry>): Promise<void> {
    let storing = Promise.resolve()
    try {
      // The next batch is read while this one is stored.
      for await (const batch of batchesOf(entries)) {
        await storing
        storing = this.#store(batch)
        storing.catch(() => {})
      }
    } finally {
      await storing
    }
    this.evictedCount = await this.#evictions.count(this.#target, this.#options.leftOut).catch((error: unknown) => {
      if (!(error instanceof ClientError) || error.facts.status !== 403) throw error
      this.#options.warn('The API key cannot read, so evictions were not checked.')
      return 0
    })
  }

  /** Removes what is unfinished after an error. `databases` must also work if the tenant has changed. */
  async cleanUp(databases: RedisDatabases): Promise<void> {
    await Promise.all([this.#collections.cleanUp(databases), this.files.cleanUp()])
  }

  get #unfinished(): { readonly linesBefore: number } | undefined {
    return this.#collections.unfinished ?? this.files.unfinished
  }

  async #store({ entries, skip }: Batch): Promise<void> {
    const [target, { tally }] = [this.#target, this]
    const sentMs = target.nowMs()
    const strings = entries.filter(({ file, part }) => (part ?? file) === undefined)
    const parts = entries.filter((entry): entry is With<'part'> => entry.part !== undefined)
    const files = entries.filter((entry): entry is With<'file'> => entry.file !== undefined)
    const whole = [...strings, ...parts.filter(({ part }) => part.isLast)]
    const existing = await this.#existingOf(whole)
    const stored = new Set<PlacedEntry>()
    const settle = async (counted: readonly PlacedEntry[]): Promise<PlacedEntry[]> => {
      const expired = tally.count(counted, stored, existing)
      await deleteKeys(target, expired).catch((error: unknown) => {
        tally.keep(expired)
        throw error
      })
      return expired
    }
    const continuesKey = this.#unfinished !== undefined
    try {
      await storeStrings(target, strings, stored)
      await this.#collections.write(parts, skip === undefined, stored)
      await this.files.write(files, skip === undefined)
    } catch (error) {
      const { finished, next } = progressIn(target, entries, stored)
      await settle(whole.filter((entry) => stored.has(entry) || finished.has(entry))).then(
        () => (this.skip = continuesKey ? this.skip : (next?.linesBefore ?? this.skip)),
        // The first error is the one to report.
        () => {},
      )
      throw error
    }
    for (const entry of [...stored, ...(await settle(whole))])
      if (entry.space === 'cache') this.#evictions.remember(entry, sentMs)
    for (const { part } of parts) this.memberCount += part.rows.length
    this.skip = this.#unfinished?.linesBefore ?? skip ?? this.skip
  }

  /** The entries that replace a key. A database that was empty is not asked about each of them. */
  async #existingOf(entries: readonly PlacedEntry[]): Promise<ReadonlySet<PlacedEntry>> {
    const { hasExpired, insi, signal } = this.#target
    // The API key cannot read, or an entry is invalid, which storing it reports.
    const unknown = (error: unknown): null => {
      if (isEntryError(error)) return null
      throw error
    }
    for (const space of new Set(entries.map((entry) => entry.space))) {
      const store = (space === 'cache' ? insi.cache : insi.values).in({ keyEncoding: 'escaped' })
      if (!this.#used.has(space)) this.#used.set(space, await store.databases('', { signal }).catch(unknown))
    }
    const asked = entries.filter((one) => this.#used.get(one.space)?.includes(one.db) !== false && !hasExpired(one))
    return new Set(asked).difference(new Set((await missingOf(this.#target, asked).catch(unknown)) ?? asked))
  }
}

/**
 * How far a failed batch has come. `finished` are the strings at its beginning that were stored or have expired. To continue, an import
 * must read the entries from `next` on, which is undefined if the whole batch should be repeated.
 */
function progressIn(
  { hasExpired }: Target,
  entries: readonly PlacedEntry[],
  stored: ReadonlySet<PlacedEntry>,
): { readonly finished: ReadonlySet<PlacedEntry>; readonly next: PlacedEntry | undefined } {
  const end = entries.findIndex((entry) => entry.part !== undefined || !(stored.has(entry) || hasExpired(entry)))
  const finished = new Set(end === -1 ? entries : entries.slice(0, end))
  // An expired entry only deletes a key that the same run has stored.
  const expiring = new Set(entries.filter((entry) => !finished.has(entry) && hasExpired(entry)).map(idOfKey))
  const next = entries.find((entry) => !finished.has(entry) || expiring.has(idOfKey(entry)))
  return { finished, next: next === entries[0] ? undefined : next }
}

async function* batchesOf(all: AsyncIterable<PlacedEntry>): AsyncGenerator<Batch, void> {
  let entries: PlacedEntry[] = []
  let [size, operationCount] = [0, 0]
  const collectionKeys = new Set<string>()
  for await (const entry of all) {
    const { file, key, part, space, value } = entry
    const weight = needsPersist(entry) ? 2 : 1
    const contentSize = part?.rows.reduce((sum, row) => sum + sizeOf(row), 0) ?? file?.content.length ?? value.length
    const entrySize = weight * key.length + contentSize
    const isFull = operationCount + weight > BATCH_COMMANDS_MAX || size + entrySize > BATCH_CHARS_MAX
    // The strings of a batch are stored first, but the later line of a key must win.
    const followsCollection = part === undefined && collectionKeys.size > 0 && collectionKeys.has(nameOfKey(entry))
    const isApart = space !== entries[0]?.space || followsCollection
    if (entries.length > 0 && (isFull || isApart)) {
      yield { entries, skip: entry.linesBefore }
      entries = []
      size = operationCount = 0
      collectionKeys.clear()
    }
    entries.push(entry)
    size += entrySize
    operationCount += weight
    if (part !== undefined) collectionKeys.add(nameOfKey(entry))
  }
  yield { entries }
}
