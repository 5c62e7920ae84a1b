// Finds the keys that a job's flush removes. A thread only names their prefixes, so there can be any number of them.
import type { Space } from '../contract/limits.ts'
import { placeId } from '../state/claims.ts'
import type { TenantId } from '../state/commands/commands.ts'
import type { StateReader } from '../state/state-reader.ts'
import { CommitParts, workBytesOf } from './commit-parts.ts'
import type { ChangedRecord } from './effects.ts'
import type { BatchLimits, Effects, Place } from './formats.ts'

const REMOVAL = { isDeleted: true, value: null, expiresAtMs: 0, isCollection: false, keepsPages: false, patch: null }

/** Only valid while the tenant's keys are claimed or locked. */
export class Flush {
  /** How much room the removals make. */
  readonly freedBytes = { value: 0, cache: 0 }
  readonly #reader: StateReader
  readonly #tenantId: TenantId
  readonly #effects: Effects
  readonly #nowMs: number
  readonly #afterIndex: number
  /** By prefix. Only contains those that have keys. */
  readonly #counts = new Map<Place, number>()

  constructor(reader: StateReader, tenantId: TenantId, effects: Effects, nowMs: number) {
    this.#reader = reader
    this.#tenantId = tenantId
    this.#effects = effects
    this.#nowMs = nowMs
    this.#afterIndex = reader.appliedIndex
  }

  /** For an ordinary commit. Null if they do not fit into it. */
  async removals({ changedBytesMax, keyCountMax }: BatchLimits): Promise<ChangedRecord[] | null> {
    const all: ChangedRecord[] = []
    let workBytes = 0
    for await (const some of this.#removalsIn(this.#effects.flushed)) {
      for (const [record, beforeBytes] of some) {
        all.push(record)
        workBytes += workBytesOf(record, beforeBytes)
      }
      if (all.length + this.#effects.changes.length > keyCountMax || workBytes > changedBytesMax) return null
    }
    return all
  }

  /** For a large commit. */
  async *partsIn(space: Space, batchLimits: BatchLimits): AsyncGenerator<Buffer> {
    const parts = new CommitParts({ nowMs: this.#nowMs, batchLimits })
    for await (const some of this.#removalsIn(this.#effects.flushed.filter((one) => one.space === space))) {
      for (const removal of some) parts.add(...removal)
      yield* parts.take()
    }
    yield* parts.end([], []).parts
  }

  /** The spaces in which it removes keys. */
  get spaces(): ReadonlySet<Space> {
    return new Set(this.#counts.keys().map(({ space }) => space))
  }

  /** What it removes, for the audit log. Values come first. */
  get prefixes() {
    return [...this.#counts]
      .map(([{ key: prefix, space }, removedCount]) => ({ space, prefix, removedCount, afterIndex: this.#afterIndex }))
      .toSorted((one, other) => Number(one.space === 'cache') - Number(other.space === 'cache'))
  }

  /** Each with the size of the record that it removes. */
  async *#removalsIn(prefixes: readonly Place[]): AsyncGenerator<readonly (readonly [ChangedRecord, number])[]> {
    const changed = new Set(this.#effects.rewritten.map(({ key, space }) => placeId(space, key)))
    for (const prefix of prefixes) {
      const { space } = prefix
      const keySet = { space, tenantId: this.#tenantId, prefix: prefix.key }
      for await (const all of this.#reader.sizes(keySet, this.#nowMs)) {
        const found = changed.size === 0 ? all : all.filter(({ key }) => !changed.has(placeId(space, key)))
        if (found.length > 0) this.#counts.set(prefix, (this.#counts.get(prefix) ?? 0) + found.length)
        // The pages count as in effects.ts.
        for (const { key, pagesBytes, sizeBytes } of found)
          this.freedBytes[space] += key.length + sizeBytes + pagesBytes / 2
        yield found.map(({ key, sizeBytes }) => [{ ...REMOVAL, space, key }, sizeBytes])
      }
    }
  }
}
