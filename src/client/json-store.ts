// The values of a store as JSON, so that applications do not have to convert them. Others see the same keys, with the JSON as text.
// A hash is read as an object.
import type { CollectionType } from '../contract/collection-types.ts'
import { ClientError } from './errors.ts'
import { HASHES_PER_REQUEST } from './hash-reader.ts'
import type { HashOptions, HashReader } from './hash-reader.ts'
import type { LiveView } from './live.ts'
import { withoutAbsent } from './options.ts'
import type { ReadOptions } from './options.ts'
import { wholeEntry } from './stored-entry.ts'
import type { CasChange, EntriesOptions, EntriesPage, StoredEntry, StoredValue, WriteOptions } from './stored-entry.ts'
import type { ResumingOptions } from './transport/resuming-stream.ts'

/** The part of a KeyValueStore that is needed. */
interface TextStore {
  get(key: string, options?: ReadOptions): Promise<string | undefined>
  getEntry(key: string, options?: ReadOptions): Promise<StoredValue | undefined>
  set(key: string, value: string, options?: WriteOptions): Promise<number>
  cas(key: string, change: CasChange, options?: WriteOptions): Promise<number>
  entries(prefix: string, options?: EntriesOptions): AsyncIterable<StoredEntry> & Promise<EntriesPage>
  live(prefix: string, options?: ResumingOptions): AsyncGenerator<LiveView, void>
}

/** A key with its value. Text that is not JSON stays text. */
export interface JsonEntry<Of> {
  readonly key: string
  readonly value: Of
  /** Only for collections. The value of a hash is an object with its fields. That of the others is `{ type }`, without their members. */
  readonly type?: CollectionType
  readonly revision: number
  readonly expiresAt: string | null
}

export interface JsonView<Of> {
  /** By key, in no particular order. The same map each time. */
  readonly entries: ReadonlyMap<string, JsonEntry<Of>>
}

export class JsonStore {
  readonly #store: TextStore
  readonly #hashes: HashReader

  constructor(store: TextStore, hashes: HashReader) {
    this.#store = store
    this.#hashes = hashes
  }

  /** Returns the value, or undefined if the key does not exist. WRONG_TYPE for a collection that is not a hash. */
  async get<Of>(key: string, options: ReadOptions = {}): Promise<Of | undefined> {
    let text = await this.#store.get(key, options).catch(nullForCollection)
    if (text === null) {
      const [hash] = await this.#hashes.read([{ key }], options)
      if (typeof hash === 'object') return hash as Of
      text = await this.#store.get(key, options)
    }
    return text === undefined ? undefined : (parse(text) as Of)
  }

  /** Returns the value with its revision, which `cas` needs. WRONG_TYPE for a collection that is not a hash. */
  async getEntry<Of>(key: string, options: ReadOptions = {}): Promise<JsonEntry<Of> | undefined> {
    let found = await this.#store.getEntry(key, options).catch(nullForCollection)
    if (found === null) {
      // Only lists have the revision of a collection. The asterisk protects one at the end of the key.
      const [listed] = (await this.#store.entries(`${key}*`, { ...options, limit: 1 })).entries
      const [hash] = listed?.key === key ? await this.#hashes.read([listed], options) : []
      if (listed !== undefined && typeof hash === 'object') return entryOf<Of>(listed, hash)
      found = await this.#store.getEntry(key, options)
    }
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
  async *entries<Of>(prefix: string, options: EntriesOptions = {}): AsyncGenerator<JsonEntry<Of>, void> {
    const waiting: StoredEntry[] = []
    for await (const entry of this.#store.entries(prefix, options)) {
      if (waiting.length === 0 && entry.type !== 'hash') yield entryOf<Of>(entry)
      else if (waiting.push(entry) === HASHES_PER_REQUEST) yield* await this.#withHashes<Of>(waiting.splice(0), options)
    }
    yield* await this.#withHashes<Of>(waiting, options)
  }

  /** Yields all entries with a prefix, and again after every change, until you leave the loop. See the `live` of a KeyValueStore. */
  async *live<Of>(prefix: string, options: ResumingOptions = {}): AsyncGenerator<JsonView<Of>, void> {
    const all = new Map<string, JsonEntry<Of>>()
    const leaving = new AbortController()
    const signal = AbortSignal.any([leaving.signal, options.signal ?? leaving.signal])
    const views = this.#store.live(prefix, { ...options, signal })
    const reading = { signal, reconnectForMs: options.reconnectForMs ?? Infinity }
    const changed = new Map<string, StoredEntry | undefined>()
    let next: Promise<boolean> | undefined
    /** Adds the next changes to `changed`. False if there are no more. */
    const receive = (): Promise<boolean> =>
      (next ??= views.next().then((view) => {
        if (view.done === true) return false
        for (const { key } of view.value.changes) changed.set(key, view.value.entries.get(key))
        next = undefined
        return true
      }))
    try {
      while (changed.size > 0 || (await receive())) {
        const keys = new Set(changed.keys())
        const stored = [...changed.values()].filter((entry) => entry !== undefined)
        changed.clear()
        const read = this.#withHashes<Of>(stored, reading)
        // Changes are merged in the meantime, so that the view does not fall behind a hash that changes faster than it can be read.
        if (stored.some(isHash)) while (await Promise.race([read.then(() => false), receive()]));
        for (const entry of await read) {
          all.set(entry.key, entry)
          keys.delete(entry.key)
        }
        for (const key of keys) all.delete(key)
        yield { entries: all }
      }
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      leaving.abort()
      await views.return()
    }
  }

  /** Leaves out the hashes that are gone by now. */
  async #withHashes<Of>(stored: readonly StoredEntry[], options: HashOptions): Promise<JsonEntry<Of>[]> {
    const hashes = (await this.#hashes.read(stored.filter(isHash), options)).values()
    const { signal, waitForReady = options.reconnectForMs === Infinity } = withoutAbsent(options)
    const entries: JsonEntry<Of>[] = []
    for (const entry of stored) {
      const hash = isHash(entry) ? hashes.next().value : undefined
      const current = hash === 'changed' ? await wholeEntry(this.#store, entry.key, { signal, waitForReady }) : entry
      if (current !== undefined) entries.push(entryOf(current, typeof hash === 'object' ? hash : undefined))
    }
    return entries
  }
}

const isHash = ({ type }: StoredEntry): boolean => type === 'hash'

function nullForCollection(error: unknown): null {
  if (error instanceof ClientError && error.code === 'WRONG_TYPE') return null
  throw error
}

function entryOf<Of>({ expiresAt, key, revision, type, value }: StoredEntry, hash?: object): JsonEntry<Of> {
  if (type === undefined || type === 'string') return { key, value: parse(value) as Of, revision, expiresAt }
  return { key, value: (hash ?? { type }) as Of, type, revision, expiresAt }
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return text
  }
}
