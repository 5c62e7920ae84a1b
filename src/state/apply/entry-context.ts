// What the functions that apply commands work with.
import type { ChangeCollector } from '../changes.ts'
import type { EntryWrites } from '../pending-writes.ts'
import type { Tables } from '../tables/tables.ts'

/** The pending writes and the tables in memory, including the changes of all previous entries. */
export interface EntryContext extends EntryWrites {
  readonly tables: Tables
  readonly changes: ChangeCollector
  /** The state's time: the newest time of all commands so far. */
  readonly timeMs: number
  nextTenantId: number
  nextEventId: number
  format: number
  /** Number of cache entries evicted by this log entry so far. */
  evictionCount: number
  /** Size of the values that this log entry has returned so far. */
  readBytes: number
  /** The memory for the cache is full and makes no room, so nothing can be added. */
  readonly isCacheFull: boolean
}

export type MutableEntryContext = { -readonly [Member in keyof EntryContext]: EntryContext[Member] }
