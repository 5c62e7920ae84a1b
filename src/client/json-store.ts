// The values of a store as JSON, so that applications do not have to convert them. Others see the same keys, with the JSON as text.
import type { LiveView } from './live.ts'
import type { ReadOptions } from './options.ts'
import type { CasChange, EntriesOptions, StoredEntry, WriteOptions } from './stored-entry.ts'
import type { ResumingOptions } from './transport/resuming-stream.ts'

/** The part of a KeyValueStore that is needed. */
interface TextStore {
  get(key: string, options?: ReadOptions): Promise<string | undefined>
  getEntry(key: string, options?: ReadOptions): Promise<StoredEntry | undefined>
  set(key: string, value: string, options?: WriteOptions): Promise<number>
  cas(key: string, change: CasChange, options?: WriteOptions): Promise<number>
  entries(prefix: string, options?: EntriesOptions): AsyncIterable<StoredEntry>
  live(prefix: string, options?: ResumingOptions): AsyncIterable<LiveView>
}

/** A key with its value. Text that is not JSON stays text. */
export interface JsonEntry<Of> {
  readonly key: string
  readonly value: Of
  readonly revision: number
  readonly expiresAt: string | null
}

export interface JsonView<Of> {
  /** By key, in no particular order. The same map each time. */
  readonly entries: ReadonlyMap<string, JsonEntry<Of>>
}

export class JsonStore {
  readonly #store: TextStore

  constructor(store: TextStore) {
    this.#store = store
  }

  /** Returns the value, or undefined if the key does not exist. */
  async get<Of>(key: string, options?: ReadOptions): Promise<Of | undefined> {
    const text = await this.#store.get(key, options)
    return text === undefined ? undefined : (parse(text) as Of)
  }

  /** Returns the value with its revision, which `cas` needs. */
  async getEntry<Of>(key: string, options?: ReadOptions): Promise<JsonEntry<Of> | undefined> {
    const found = await this.#store.getEntry(key, options)
    return found && entryOf<Of>(found)
  }

  /** Creates or replaces a value. */
  async set(key: string, value: unknown, options?: WriteOptions): Promise<number> {
    return this.#store.set(key, JSON.stringify(value), options)
  }

  /** Replaces a value unless it has changed since `revision`. With 0, creates it. REVISION_MISMATCH. */
  async cas(key: string, revision: number, value: unknown, options?: WriteOptions): Promise<number> {
    return this.#store.cas(key, { revision, newValue: JSON.stringify(value) }, options)
  }

  /** Yields all entries with a prefix in byte order, or the first `limit`. */
  async *entries<Of>(prefix: string, options?: EntriesOptions): AsyncGenerator<JsonEntry<Of>, void> {
    for await (const entry of this.#store.entries(prefix, options)) yield entryOf<Of>(entry)
  }

  /** Yields all entries with a prefix, and again after every change, until you leave the loop. See the `live` of a KeyValueStore. */
  async *live<Of>(prefix: string, options?: ResumingOptions): AsyncGenerator<JsonView<Of>, void> {
    const all = new Map<string, JsonEntry<Of>>()
    for await (const { changes, entries } of this.#store.live(prefix, options)) {
      for (const { key } of changes) {
        const entry = entries.get(key)
        if (entry === undefined) all.delete(key)
        else all.set(key, entryOf(entry))
      }
      yield { entries: all }
    }
  }
}

const entryOf = <Of>({ expiresAt, key, revision, value }: StoredEntry): JsonEntry<Of> => ({
  key,
  value: parse(value) as Of,
  revision,
  expiresAt,
})

function parse(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return text
  }
}
