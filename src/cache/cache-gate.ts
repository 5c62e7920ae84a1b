// Keeps commands on the cache out of the log while the cache is in memory, and also those on claimed keys.
import { Claims } from '../state/claims.ts'
import { mayUseCache, decodeCommand } from '../state/commands/command-codec.ts'
import { machinesUsedBy } from '../state/commands/command-needs.ts'
import { SEND_AGAIN, rejected } from '../state/commands/commands.ts'
import type { CommandResult } from '../state/commands/commands.ts'
import type { CommandGate } from '../state/state-machine.ts'
import type { StateReader } from '../state/state-reader.ts'
import type { StoredCacheReader } from './stored-cache-reader.ts'

export class CacheGate implements CommandGate {
  /** Set before the replicated state says that the cache is in memory. */
  isClosed = false
  /** The cache's own commands, which write its record and remove what was left. */
  readonly purges = new WeakSet<Uint8Array>()
  readonly claims = new Claims()
  readonly #reader: StateReader
  readonly #storedCache: StoredCacheReader

  constructor(reader: StateReader, storedCache: StoredCacheReader) {
    this.#reader = reader
    this.#storedCache = storedCache
  }

  refuse(data: Uint8Array): CommandResult | undefined {
    // Its sender waits, because a forwarded command that waited here would hold up those of other tenants.
    if (!this.purges.has(data) && this.claims.waitOf(data) !== undefined) return rejected(SEND_AGAIN, { claimed: 1 })
    if (!mayUseCache(data) || this.purges.has(data)) return undefined
    const command = this.isClosed || this.#storedCache.hasRecord ? decodeCommand(data) : undefined
    if (command === undefined || !machinesUsedBy(command).cache || this.#reader.remembers(data)) return undefined
    // This release then submits it to the cache.
    return rejected(SEND_AGAIN)
  }

  isEssential(data: Uint8Array): boolean {
    return this.purges.has(data)
  }
}
