// Evicts the oldest cache entries of a tenant that has reached its memory limit.
import { InsiError } from '../../base/errors.ts'
import { storeKeyOfEviction } from '../../storage/keyspace.ts'
import { memoryOfEntry } from '../../storage/memory-store.ts'
import { decodeHead, pagesKeyOf } from '../collection-records.ts'
import type { UsedEntries } from '../commands/command-needs.ts'
import { SEND_AGAIN, accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult, TenantId } from '../commands/commands.ts'
import type { MarkerWindow } from '../tables/marker-window.ts'
import type { EntryContext } from './entry-context.ts'
import { removePages } from './expiry-sweep.ts'
import { notify } from './notices.ts'
import { cellAt, liveRecord, removeRecord } from './records.ts'

/** Maximum number of evictions per log entry. Limits how long an entry can take to apply. */
const EVICTION_COUNT_MAX = 4096

/**
 * Evicts entries until `attempt` no longer returns MEMORY_LIMIT_EXCEEDED. Evicted entries are not restored, even if evicting them did not
 * free enough memory. Returns SEND_AGAIN if another log entry can evict more.
 */
export async function evictFor(
  tx: EntryContext,
  tenantId: TenantId,
  used: UsedEntries,
  attempt: () => CommandResult,
): Promise<CommandResult> {
  const oldest = new OldestEntries(tx, tenantId, used)
  let result = attempt()
  while (isOverMemoryLimit(result)) {
    const isEnough = tx.evictionCount >= EVICTION_COUNT_MAX || tx.writes.isEntryFull
    if (isEnough && tx.evictionCount > 0) result = rejected(SEND_AGAIN, result.details)
    else if (isEnough || !(await oldest.evict())) break
    else result = attempt()
  }
  oldest.end()
  return result
}

/**
 * Evicts as many entries as a txn that was rolled back, so that there is more room when it is sent again. Returns false if there is nothing
 * else to evict.
 */
export async function evictAgain(tx: EntryContext, tenantId: TenantId, used: UsedEntries): Promise<boolean> {
  const oldest = new OldestEntries(tx, tenantId, used)
  const countBefore = tx.evictionCount
  while (tx.evictionCount < 2 * countBefore && (await oldest.evict()));
  oldest.end()
  return tx.evictionCount > countBefore
}

export async function applyCacheTrim(
  tx: EntryContext,
  { tenantId, sizeBytes }: CommandOf<'cache.trim'>,
): Promise<CommandResult> {
  if (tx.tables.locks.isLocked(tenantId)) return accepted(tx.index, { removedCount: 0 })
  const oldest = new OldestEntries(tx, tenantId, new Set())
  while (oldest.freedBytes < sizeBytes && tx.evictionCount < EVICTION_COUNT_MAX && !tx.writes.isEntryFull) {
    if (!(await oldest.evict())) break
  }
  oldest.end()
  return accepted(tx.index, { removedCount: tx.evictionCount })
}

export function isOverMemoryLimit(result: CommandResult): result is Extract<CommandResult, { readonly ok: false }> {
  return !result.ok && result.code === 'MEMORY_LIMIT_EXCEEDED'
}

/** The entries that can be evicted. Call end() after the last eviction. */
class OldestEntries {
  readonly #tx: EntryContext
  readonly #tenantId: TenantId
  readonly #used: UsedEntries
  readonly #window: MarkerWindow
  /** Keys of used entries in the eviction index. They are taken out of the window, so that each is only found once. */
  readonly #skipped: Buffer[] = []
  /** The memory of the evicted entries. */
  freedBytes = 0

  constructor(tx: EntryContext, tenantId: TenantId, used: UsedEntries) {
    this.#tx = tx
    this.#tenantId = tenantId
    this.#used = used
    this.#window = tx.tables.evictionWindows.open(tenantId)
  }

  /** Returns false if there is nothing left to evict. */
  async evict(): Promise<boolean> {
    const storeKey = await this.#find()
    if (storeKey === undefined) return false
    const cell = cellAt(this.#tx, storeKey)
    if (cell.raw === undefined || cell.stored === undefined) {
      throw new InsiError('STATE_CORRUPT', 'The eviction index refers to a record that does not exist.')
    }
    removeRecord(this.#tx, cell)
    if (liveRecord(this.#tx, cell) !== undefined) notify(this.#tx, cell, 'evicted')
    this.#tx.evictionCount += 1
    this.freedBytes += memoryOfEntry(storeKey, cell.raw, cell.stored.expiresAtMs)
    const { usage } = this.#tx.tables
    const pagesKey = pagesKeyOf(storeKey, cell.stored)
    if (pagesKey !== null) {
      // Otherwise, more keys would be evicted for the same room.
      this.#tx.evictionCount += await removePages(this.#tx, pagesKey, EVICTION_COUNT_MAX)
      this.freedBytes += decodeHead(cell.stored.payload).pagesBytes
    }
    const row = usage.get(this.#tenantId)
    usage.set(this.#tx, this.#tenantId, { ...row, evictions: row.evictions + 1 })
    return true
  }

  end(): void {
    // An entry that has been written since then is already in the window, usually with a new key.
    for (const key of this.#skipped) if (this.#tx.writes.get(key) !== undefined) this.#window.add(key)
  }

  async #find(): Promise<Buffer | undefined> {
    const { useOrder } = this.#tx.tables
    if (useOrder !== null) {
      const text = useOrder.oldest(this.#tenantId, this.#used)
      return text === undefined ? undefined : Buffer.from(text, 'latin1')
    }
    for (;;) {
      if (this.#window.needsRefill) await this.#window.refill(this.#tx.writes)
      const key = this.#window.least()
      if (key === undefined) return undefined
      const storeKey = storeKeyOfEviction(key)
      if (!this.#used.has(storeKey.toString('latin1'))) return storeKey
      this.#window.remove(key)
      this.#skipped.push(key)
    }
  }
}
