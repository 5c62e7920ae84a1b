// What the methods of a store take and return, and how a listed entry gets a value that is too long for lists.
import type { StoreRoutes } from '../contract/key-value-routes.ts'
import type { OutputOf } from '../contract/route.ts'
import type { Value } from './bytes.ts'
import { ClientError } from './errors.ts'
import type { CallOptions, ReadOptions } from './options.ts'

/**
 * A key with its value, which is base64 if `encoding` says so (see bytesOf). `revision` is that of its last write. `expiresAt` (RFC 3339)
 * is null if the key never expires.
 */
export type StoredEntry = EntriesPage['entries'][number]

/** A key with its value. `ttlMs` was the remaining TTL when the node responded, or null if the key never expires. */
export interface StoredValue extends StoredEntry {
  readonly ttlMs: number | null
}

/** A new value, and the value or the revision that the key must have now. */
export type CasChange =
  { readonly oldValue: Value; readonly newValue: Value } | { readonly revision: number; readonly newValue: Value }

/**
 * One page of entries. `next` is the `after` of the next page, or null on the last page. The page contains every write up to revision
 * `asOf`.
 */
export type EntriesPage = OutputOf<StoreRoutes['entries']>

export type EntriesOptions = ReadOptions & {
  readonly after?: string | null | undefined
  readonly limit?: number
  readonly reverse?: boolean
  /** Returns only this many bytes of each value, and adds `sizeBytes` and `members`. */
  readonly previewBytes?: number
  /** Adds `fields` to hashes, with at most this many of their first fields. */
  readonly previewFields?: number
}

export type WriteOptions = CallOptions & {
  /** TTL of the key. By default, values never expire, and cache entries have the server's default TTL. */
  readonly ttlMs?: number | undefined
}

export type ReplaceOptions = WriteOptions & {
  /** Whether an existing key keeps its expiration. A new one gets the default. Cannot be combined with `ttlMs`. */
  readonly keepTtl?: boolean | undefined
}

export interface EntrySource {
  getEntry(key: string, options?: ReadOptions): Promise<StoredValue | undefined>
}

/** Reads an entry of the type `string`, which may have changed since it was listed. Undefined if the key no longer has a string. */
export async function wholeEntry(
  store: EntrySource,
  key: string,
  options: ReadOptions,
): Promise<StoredEntry | undefined> {
  // Another node could be behind the one that listed it.
  const found = await store.getEntry(key, { ...options, consistency: 'linearizable' }).catch((error: unknown) => {
    if (!(error instanceof ClientError) || error.code !== 'WRONG_TYPE') throw error
  })
  if (found === undefined) return undefined
  const { ttlMs: _ttlMs, ...entry } = found
  return entry
}
