// What the methods of a store take and return.
import type { StoreRoutes } from '../contract/key-value-routes.ts'
import type { OutputOf } from '../contract/route.ts'
import type { Value } from './bytes.ts'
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
  readonly after?: string | undefined
  readonly limit?: number
  readonly reverse?: boolean
  /** Returns only this many bytes of each value, and adds `sizeBytes` and `members`. */
  readonly previewBytes?: number
}

export type WriteOptions = CallOptions & {
  /** TTL of the key. By default, values never expire, and cache entries have the server's default TTL. */
  readonly ttlMs?: number | undefined
}
