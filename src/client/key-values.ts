// The operations that the value store and the cache share.
import { InsiError } from '../base/errors.ts'
import { CACHE, WATCH_FRAME } from '../contract/key-value-routes.ts'
import type { StoreRoutes } from '../contract/key-value-routes.ts'
import { REVISION_MAX } from '../contract/limits.ts'
import type { InputOf, OutputOf } from '../contract/route.ts'
import { bytesOf, textOf, valueFields } from './bytes.ts'
import type { EncodedValue, Value } from './bytes.ts'
import { requireArgument, requireKnown } from './errors.ts'
import { JsonStore } from './json-store.ts'
import { keyPages, listKeys, pageOrAll } from './key-pages.ts'
import type { KeysPage } from './key-pages.ts'
import { liveView } from './live.ts'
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
  WriteOptions,
} from './stored-entry.ts'
import { Resource } from './transport/http.ts'
import type { HttpClient } from './transport/http.ts'
import type { ResumingOptions } from './transport/resuming-stream.ts'
import { Watch } from './watch.ts'
import type { WatchOptions } from './watch.ts'

/** What the keys of a group use together. */
export type KeyGroup = OutputOf<StoreRoutes['groups']>['groups'][number]

/** A database, and how its keys are written. See "Databases and binary keys" in docs/reference/API-REFERENCE.md. */
export type KeyScope = Pick<InputOf<StoreRoutes['count']>, 'db' | 'keyEncoding'>

/** Stores text or bytes under text keys, which are listed in byte order. Writes return their revision. */
export class KeyValueStore extends Resource {
  readonly #routes: StoreRoutes
  protected readonly scope: KeyScope

  constructor(http: HttpClient, routes: StoreRoutes, scope: KeyScope = {}) {
    super(http)
    this.#routes = routes
    this.scope = scope
  }

  /** The same store for another database, or with keys that can be any bytes: `in({ db: 2, keyEncoding: 'escaped' })`. The rest stays. */
  in(scope: KeyScope): KeyValueStore {
    return new KeyValueStore(this.http, this.#routes, changedScope(this.scope, scope))
  }

  /** Lists the numbers of the databases that have keys with a prefix. An empty prefix matches all keys. */
  async databases(prefix: string, options: ReadOptions = {}): Promise<readonly number[]> {
    return (await this.http.ask(this.#routes.databases, { ...this.scope, prefix }, options)).databases
  }

  /** Returns the value, or undefined if the key does not exist. NOT_TEXT. */
  async get(key: string, options: ReadOptions = {}): Promise<string | undefined> {
    return maybe(await this.#read(key, false, options), textOf)
  }

  /** Returns the values in the order of the keys, and undefined for each key that does not exist. NOT_TEXT. */
  async getMany(keys: readonly string[], options: ReadOptions = {}): Promise<(string | undefined)[]> {
    checked(options)
    return Promise.all(keys.map((key) => this.get(key, options)))
  }

  /** Returns any value as bytes. */
  async getBytes(key: string, options: ReadOptions = {}): Promise<Uint8Array | undefined> {
    return maybe(await this.#read(key, false, options), bytesOf)
  }

  /** Returns the value with its revision and expiration, or undefined if the key does not exist. */
  async getEntry(key: string, options: ReadOptions = {}): Promise<StoredValue | undefined> {
    const found = await this.#read(key, true, options)
    if (found === undefined) return undefined
    const { data, encoding, revision = 0, expiresAt = null, ttlMs = null } = found
    return { key, value: data, encoding, revision, expiresAt, ttlMs }
  }

  async #read(key: string, meta: boolean, options: ReadOptions): Promise<OutputOf<StoreRoutes['get']> | undefined> {
    requireKey(key)
    return orMissing(this.http.ask(this.#routes.get, { ...this.scope, key, meta: meta || undefined }, options))
  }

  /** Creates or replaces a value. Also replaces its TTL, unless you set `keepTtl`. */
  async set(key: string, value: Value, options: ReplaceOptions = {}): Promise<number> {
    requireKey(key)
    const { keepTtl, ttlMs, ...others } = checked(options, 'ttlMs', 'keepTtl')
    const fields = { ...this.scope, key, ...valueFields({ value }), ttlMs, keepTtl: keepTtl || undefined }
    return (await this.http.ask(this.#routes.set, fields, others)).revision
  }

  /** Creates a value. KEY_EXISTS if the key exists. */
  async setnx(key: string, value: Value, options: WriteOptions = {}): Promise<number> {
    requireKey(key)
    const { ttlMs, ...others } = checked(options, 'ttlMs')
    return (await this.http.ask(this.#routes.setnx, { ...this.scope, key, ...valueFields({ value }), ttlMs }, others))
      .revision
  }

  /**
   * Compare-and-swap: replaces the value only if the key still has `oldValue` or `revision`. A `revision` of 0 means that the key must not
   * exist. CAS_MISMATCH, CAS_KEY_MISSING, REVISION_MISMATCH.
   */
  async cas(key: string, change: CasChange, options: ReplaceOptions = {}): Promise<number> {
    requireKey(key)
    const { keepTtl, ttlMs, ...others } = checked(options, 'ttlMs', 'keepTtl')
    requireKnown(change, ['oldValue', 'revision', 'newValue'])
    const { newValue, oldValue, revision } = change as { newValue: Value; oldValue?: Value; revision?: number }
    const values = valueFields({ oldValue, newValue })
    const fields = { ...this.scope, key, ...values, revision, ttlMs, keepTtl: keepTtl || undefined }
    return (await this.http.ask(this.#routes.cas, fields, others)).revision
  }

  /**
   * Deletes a key and returns its value, or undefined if the key does not exist. Only one caller gets the value. If it is not text, the
   * call rejects with NOT_TEXT, and the error's `cause` contains the bytes.
   */
  async getdel(key: string, options: CallOptions = {}): Promise<string | undefined> {
    return maybe(await this.#take(key, options), textOf)
  }

  /** Like getdel(), but returns any value as bytes. */
  async getdelBytes(key: string, options: CallOptions = {}): Promise<Uint8Array | undefined> {
    return maybe(await this.#take(key, options), bytesOf)
  }

  async #take(key: string, options: CallOptions): Promise<OutputOf<StoreRoutes['getdel']> | undefined> {
    requireKey(key)
    return orMissing(this.http.ask(this.#routes.getdel, { ...this.scope, key }, options))
  }

  /** Sets a key's TTL. With null, the key never expires. KEY_NOT_FOUND. */
  async expire(key: string, ttlMs: number | null, options: CallOptions = {}): Promise<number> {
    requireKey(key)
    return (await this.http.ask(this.#routes.expire, { ...this.scope, key, ttlMs }, options)).revision
  }

  /** Deletes a key. Succeeds if the key does not exist. With `revision`, REVISION_MISMATCH if the key exists and has another one. */
  async delete(key: string, options: CallOptions & { readonly revision?: number } = {}): Promise<number> {
    requireKey(key)
    const { revision, ...others } = checked(options, 'revision')
    // No key has either revision, but nodes of the previous release ignore 0.
    const fields = { ...this.scope, key, revision: revision === 0 ? REVISION_MAX : revision }
    return (await this.http.ask(this.#routes.delete, fields, others)).revision
  }

  /**
   * Deletes all keys with a prefix. To delete all keys, use the prefix `*` and set `all`. If there are too many for one call, `done` is false.
   * Call it again in that case.
   */
  async deleteRange(
    prefix: string,
    options: CallOptions & { readonly all?: boolean } = {},
  ): Promise<OutputOf<StoreRoutes['deleteRange']>> {
    requireArgument(prefix !== '', 'prefix cannot be empty')
    const { all, ...others } = checked(options, 'all')
    return this.http.ask(this.#routes.deleteRange, { ...this.scope, prefix, all }, others)
  }

  /** Counts the keys with a prefix. An empty prefix matches all keys. */
  async count(prefix: string, options: ReadOptions = {}): Promise<number> {
    return (await this.http.ask(this.#routes.count, { ...this.scope, prefix }, options)).count
  }

  /**
   * Shows what uses the space: yields the number of keys and bytes of each group, largest first, and better numbers until everything is
   * counted. A group is the part of a key up to the first `:` or `/` after the prefix, or empty for the other keys.
   */
  async *groups(prefix: string, options: ReadOptions = {}): AsyncGenerator<readonly KeyGroup[], void> {
    yield* addUpGroups((after) => this.http.ask(this.#routes.groups, { ...this.scope, prefix, after }, options))
  }

  /**
   * Lists keys with their values in byte order. In a `for await` loop, it yields all of them, or the first `limit`. With `await`, it returns
   * one page. For the next one, set `after` to `next`. In a page, a string of more than 3 MiB has the `type` `string` and no value.
   */
  entries(prefix: string, page: EntriesOptions = {}): AsyncIterable<StoredEntry> & Promise<EntriesPage> {
    const read = async (options: EntriesOptions): Promise<EntriesPage> => {
      const { after, limit, previewBytes, previewFields, reverse, ...others } = checked(
        options,
        'after',
        'limit',
        'previewBytes',
        'previewFields',
        'reverse',
      )
      const fields = { ...this.scope, prefix, after, limit, previewBytes, previewFields, reverse }
      return this.http.ask(this.#routes.entries, fields, others)
    }
    const {
      after: _after,
      limit: _limit,
      reverse: _reverse,
      previewBytes: preview,
      previewFields: _fields,
      ...reading
    } = withoutAbsent(page)
    const complete = (listed: StoredEntry) =>
      listed.type === 'string' && preview === undefined ? wholeEntry(this, listed.key, reading) : listed
    return pageOrAll(read, page, ({ entries }) => entries, complete)
  }

  /**
   * Watches all keys with a prefix. An empty prefix matches all keys. Resolves once a node has accepted the watch, which then receives
   * every change from that moment on. To start with the existing keys, list them with `entries`, and set `since` to the `asOf` of the
   * first page.
   */
  async watch(prefix: string | readonly string[], options: WatchOptions = {}): Promise<Watch> {
    return new Watch(this.http, this.#routes.watch, WATCH_FRAME, { ...this.scope, prefix }, options).open(options)
  }

  /**
   * Yields all entries with a prefix, and again after every change, until you leave the loop or `signal` aborts. Reconnects by itself and
   * misses nothing. `changes` says what is new.
   */
  live(prefix: string, options: ResumingOptions = {}): AsyncGenerator<LiveView, void> {
    return liveView(this, prefix, options)
  }

  /** Yields all keys with a prefix in byte order, or the first `limit`. Skips none, even if others are created or deleted in the meantime. */
  async *keys(prefix: string, page: KeysPage = {}): AsyncGenerator<string, void> {
    for await (const keys of this.pages(prefix, page)) yield* keys
  }

  /** Like `keys`, but returns them as a list. */
  async iterate(prefix: string, page: KeysPage = {}): Promise<readonly string[]> {
    return listKeys((one) => this.#keysPage(prefix, one), page)
  }

  /** Like `iterate`, but yields the list in pages. */
  pages(prefix: string, page: KeysPage = {}): AsyncGenerator<readonly string[], void> {
    return keyPages((one) => this.#keysPage(prefix, one), page)
  }

  async #keysPage(prefix: string, { after, limit, offset, ...options }: KeysPage): Promise<readonly string[]> {
    return this.http.ask(this.#routes.iterate, { ...this.scope, prefix, after, offset, limit }, options)
  }

  /** The same store with JSON instead of text: `get<Poll>(key)` and `set(key, poll)`. */
  get json(): JsonStore {
    return new JsonStore(this, this.http, this.#routes === CACHE ? 'cache' : 'value', this.scope)
  }
}

/** @internal */
export function changedScope(scope: KeyScope, change: KeyScope): KeyScope {
  requireKnown(change, ['db', 'keyEncoding'])
  return { ...scope, ...withoutAbsent(change) }
}

function maybe<Result>(
  found: { readonly data: string; readonly encoding?: 'base64' | undefined } | undefined,
  convert: (value: EncodedValue) => Result,
): Result | undefined {
  return found && convert({ value: found.data, encoding: found.encoding })
}

/** Resolves with undefined instead of rejecting with KEY_NOT_FOUND. */
export async function orMissing<Output>(answer: Promise<Output>): Promise<Output | undefined> {
  try {
    return await answer
  } catch (error) {
    if (error instanceof InsiError && error.code === 'KEY_NOT_FOUND') return undefined
    throw error
  }
}

/** Throws INVALID_ARGUMENT for an empty key. */
export function requireKey(key: string): void {
  requireArgument(key !== '', 'key cannot be empty')
}

/** Yields the sums after each page. */
export async function* addUpGroups(
  read: (after: string | undefined) => Promise<OutputOf<StoreRoutes['groups']>>,
): AsyncGenerator<readonly KeyGroup[], void> {
  const groups = new Map<string, KeyGroup>()
  let after: string | undefined
  do {
    const page = await read(after)
    for (const { bytes, group, keys } of page.groups) {
      const before = groups.get(group) ?? { keys: 0, bytes: 0 }
      groups.set(group, { group, keys: before.keys + keys, bytes: before.bytes + bytes })
    }
    after = page.next ?? undefined
    yield [...groups.values()].toSorted((one, other) => other.bytes - one.bytes)
  } while (after !== undefined)
}
