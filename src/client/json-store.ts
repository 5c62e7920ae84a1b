// The values of a store as JSON, so that applications do not have to convert them. Others see the same keys, with the JSON as text.
// A hash is read as an object.
import { delay } from '../base/clock.ts'
import type { CollectionType } from '../contract/collection-types.ts'
import type { StoreRoutes } from '../contract/key-value-routes.ts'
import type { Space } from '../contract/limits.ts'
import type { InputOf } from '../contract/route.ts'
import { textOf } from './bytes.ts'
import { ClientError, requireArgument, withProperty } from './errors.ts'
import { editJson, jsonOf, parseJson } from './exact-json.ts'
import { HASHES_PER_REQUEST, HashReader } from './hash-reader.ts'
import type { HashOptions } from './hash-reader.ts'
import type { LiveView } from './live.ts'
import { checked, withoutAbsent } from './options.ts'
import type { CallOptions, ReadOptions } from './options.ts'
import { wholeEntry } from './stored-entry.ts'
import type {
  CasChange,
  EntriesOptions,
  EntriesPage,
  ReplaceOptions,
  StoredEntry,
  StoredValue,
} from './stored-entry.ts'
import type { HttpClient } from './transport/http.ts'
import type { ResumingOptions } from './transport/resuming-stream.ts'
import { Turns } from './turns.ts'

/** The part of a KeyValueStore that is needed. */
interface TextStore {
  get(key: string, options?: ReadOptions): Promise<string | undefined>
  getEntry(key: string, options?: ReadOptions): Promise<StoredValue | undefined>
  set(key: string, value: string, options?: ReplaceOptions): Promise<number>
  cas(key: string, change: CasChange, options?: ReplaceOptions): Promise<number>
  entries(prefix: string, options?: EntriesOptions): AsyncIterable<StoredEntry> & Promise<EntriesPage>
  live(prefix: string, options?: ResumingOptions): AsyncGenerator<LiveView, void>
}

/** A key with its value. Text that is not JSON stays text. */
export interface JsonEntry<Of> {
  readonly key: string
  /** Only in `live`, if the key is not text. */
  readonly keyEncoding?: 'base64'
  /** In `entries` and `live`, using this property throws if `get` would reject with NOT_TEXT or INEXACT_NUMBER. */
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

type Scope = Pick<InputOf<StoreRoutes['count']>, 'db' | 'keyEncoding'>

const TURNS = new WeakMap<HttpClient, Turns>()

export interface UpdateOptions extends CallOptions {
  /** The TTL if this creates the key. An existing key keeps its expiration. */
  readonly ttlMs?: number | undefined
}

/**
 * Integers beyond 2^53 are bigints, and reading another number that JavaScript would round is the error INEXACT_NUMBER. Writing what JSON
 * cannot represent, such as NaN, a Map or bytes, is the error INVALID_ARGUMENT.
 */
export class JsonStore {
  readonly #store: TextStore
  readonly #hashes: HashReader
  readonly #http: HttpClient
  readonly #space: Space
  readonly #scope: Scope

  constructor(store: TextStore, http: HttpClient, space: Space, scope: Scope) {
    this.#store = store
    this.#hashes = new HashReader(http, space, scope)
    this.#http = http
    this.#space = space
    this.#scope = scope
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
    // Copying it throws if the value cannot be used.
    return found && { ...entryOf<Of>(found) }
  }

  /** Creates or replaces a value. */
  async set(key: string, value: unknown, options?: ReplaceOptions): Promise<number> {
    return this.#store.set(key, jsonOf(value), options)
  }

  /** Replaces a value unless it has changed since `revision`. With 0, creates it. REVISION_MISMATCH. */
  async cas(key: string, revision: number, value: unknown, options?: ReplaceOptions): Promise<number> {
    return this.#store.cas(key, { revision, newValue: jsonOf(value) }, options)
  }

  /**
   * Replaces a value with what `change` returns for it, and returns that. `change` gets undefined if the key does not exist, and can throw
   * to change nothing. If another write comes first, `change` is called again with the new value. Once the client's `totalTimeoutMs` has
   * passed, it fails with REVISION_MISMATCH. The key keeps its expiration, and unchanged numbers stay exact. NOT_JSON, WRONG_TYPE.
   */
  async update<Of>(
    key: string,
    change: (value: Of | undefined) => Of | Promise<Of>,
    options: UpdateOptions = {},
  ): Promise<Of> {
    const known = checked(options, 'ttlMs')
    requireArgument(typeof change === 'function', 'the change must be a function')
    const turns = TURNS.get(this.#http) ?? new Turns(this.#http.clock)
    TURNS.set(this.#http, turns)
    const name = `${this.#space} ${this.#scope.db ?? ''} ${key}`
    return turns.run(name, known.signal, () => this.#update(key, change, known))
  }

  async #update<Of>(
    key: string,
    change: (value: Of | undefined) => Of | Promise<Of>,
    { ttlMs, ...call }: UpdateOptions,
  ): Promise<Of> {
    const http = this.#http
    const deadlineMs = http.clock.monotonicMs() + http.totalTimeoutMs
    for (let round = 1; ; round++) {
      const found = await this.#store.getEntry(key, { ...call, consistency: 'linearizable' })
      const { value, write } = found === undefined ? { value: undefined, write: jsonOf } : editable(textOf(found))
      const changed = await change(value as Of | undefined)
      requireArgument(changed !== undefined, 'the function must return the new value')
      // Without `keepTtl`, this also works during an upgrade. A value cannot get a TTL without getting another revision.
      const ttl = found === undefined ? { ttlMs } : { keepTtl: found.expiresAt !== null || this.#space === 'cache' }
      const newValue = write(changed)
      try {
        await this.#store.cas(key, { revision: found?.revision ?? 0, newValue }, { ...call, ...ttl })
        return changed
      } catch (error) {
        // Only this error proves that nothing was written.
        if (!(error instanceof ClientError) || error.code !== 'REVISION_MISMATCH') throw error
        const pauseMs = http.pauseMs(round, undefined)
        if (http.clock.monotonicMs() + pauseMs >= deadlineMs) throw error
        await delay(http.clock, pauseMs, call.signal)
      }
    }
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

function entryOf<Of>(stored: StoredEntry & Pick<JsonEntry<Of>, 'keyEncoding'>, hash?: object): JsonEntry<Of> {
  const { expiresAt, key, keyEncoding, revision, type } = stored
  const entry = { key, ...(keyEncoding && { keyEncoding }), revision, expiresAt }
  if (type === undefined || type === 'string') return withProperty(entry, 'value', () => parse(textOf(stored)) as Of)
  return { ...entry, value: (hash ?? { type }) as Of, type }
}

function parse(text: string): unknown {
  try {
    return parseJson(text)
  } catch (error) {
    if (error instanceof SyntaxError) return text
    throw error
  }
}

/** Other text would get quotes. */
function editable(text: string): ReturnType<typeof editJson> {
  try {
    return editJson(text)
  } catch (error) {
    throw error instanceof SyntaxError ? new ClientError('NOT_JSON', 'the value is not JSON') : error
  }
}
