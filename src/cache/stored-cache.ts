// What the replicated state has of the cache: the in-sync set, and entries that earlier releases have stored.
import { delay } from '../base/clock.ts'
import { encodeCommand } from '../state/commands/command-codec.ts'
import { ROOT_TENANT_ID, writeBarrierAt } from '../state/commands/commands.ts'
import type { Command, CommandResult } from '../state/commands/commands.ts'
import type { CacheState } from './cache-state.ts'
import type { CacheParts } from './parts.ts'
import { CACHE_RECORD_KEY } from './stored-cache-reader.ts'

/** The record is a cache entry that all releases know. */
const RECORD = { tenantId: ROOT_TENANT_ID, space: 'cache', key: CACHE_RECORD_KEY } as const
/** Always the same size, because a quota or full disks can only refuse what grows. */
const RECORD_BYTES = 256
const ENTRIES_PER_COMMAND = 1_000
const RETRY_MS = 50

type StoredCacheDeps = CacheParts<'clock' | 'replicator'> & Pick<CacheState, 'gate' | 'storedCache'>

/** `isCurrent` says whether this node still leads. Otherwise, nothing is changed. */
export class StoredCache {
  readonly #deps: StoredCacheDeps

  constructor(deps: StoredCacheDeps) {
    this.#deps = deps
  }

  /** Stores the in-sync set. Resolves with false if the state refuses that. */
  record(runIds: readonly number[], isCurrent: () => boolean): Promise<boolean> {
    const value = Buffer.from(JSON.stringify(runIds).padEnd(RECORD_BYTES))
    const timeMs = this.#deps.clock.nowMs()
    return this.#change({ type: 'kv.set', timeMs, ...RECORD, value, ttlMs: 0, evict: true }, isCurrent)
  }

  /** See writeBarrierAt(). Full disks do not stop it. */
  async writeBarrier(isCurrent: () => boolean): Promise<void> {
    await this.#change(writeBarrierAt(this.#deps.clock.nowMs()), isCurrent)
  }

  /** Removes the entries that have been moved into memory. */
  async removeMoved(isCurrent: () => boolean): Promise<void> {
    const { clock, storedCache } = this.#deps
    for (;;) {
      const moved = await storedCache.next()
      if (moved === null || !isCurrent()) return
      const some = { ...moved, space: 'cache', countMax: ENTRIES_PER_COMMAND } as const
      const isDone = await this.#change({ type: 'kv.delete-range', timeMs: clock.nowMs(), ...some }, isCurrent)
      // Tenants that are being deleted lose their entries anyway.
      if (!isDone) await delay(clock, RETRY_MS)
    }
  }

  async #change(command: Command, isCurrent: () => boolean): Promise<boolean> {
    const encoded = encodeCommand(command)
    this.#deps.gate.purges.add(encoded)
    return ((await this.#deps.replicator.propose(encoded, isCurrent)) as CommandResult).ok
  }
}
