// Counts the reads of single keys on this node, whichever protocol or kind of request they arrive in.
import { RecentMap } from '../../base/recent-map.ts'
import type { EntityId, Space } from '../../state/commands/commands.ts'

const ENTITIES_MAX = 20_000

const noReads = () => ({ hit: 0, miss: 0 })

/** The hits and misses of work that may still be thrown away. */
export type ReadTally = Record<Space, ReturnType<typeof noReads>>

export const emptyTally = (): ReadTally => ({ value: noReads(), cache: noReads() })

export class KeyReads {
  readonly totals = emptyTally()
  readonly #cached = new RecentMap<EntityId, ReturnType<typeof noReads>>(ENTITIES_MAX)
  readonly #inJobs = new RecentMap<EntityId, ReturnType<typeof noReads>>(ENTITIES_MAX)

  count(entityId: EntityId, space: Space, isHit: boolean, readCount = 1): void {
    if (readCount === 0) return
    const result = isHit ? 'hit' : 'miss'
    this.totals[space][result] += readCount
    if (space === 'cache') this.ofCache(entityId)[result] += readCount
  }

  add(entityId: EntityId, { cache, value }: ReadTally): void {
    this.totals.value.hit += value.hit
    this.totals.value.miss += value.miss
    this.count(entityId, 'cache', true, cache.hit)
    this.count(entityId, 'cache', false, cache.miss)
  }

  /** Like add(), for the executor. The connections that have sent the jobs do not learn of their reads. */
  addOfJobs(entityId: EntityId, tally: ReadTally): void {
    this.add(entityId, tally)
    const { hit, miss } = this.ofJobs(entityId)
    const { cache, value } = tally
    this.#inJobs.set(entityId, { hit: hit + value.hit + cache.hit, miss: miss + value.miss + cache.miss })
  }

  ofJobs(entityId: EntityId): ReturnType<typeof noReads> {
    return this.#inJobs.get(entityId) ?? noReads()
  }

  /** Starts again at 0 if too many other entities have read since. */
  ofCache(entityId: EntityId): ReturnType<typeof noReads> {
    const known = this.#cached.get(entityId)
    const reads = known ?? noReads()
    if (known === undefined) this.#cached.set(entityId, reads)
    return reads
  }
}
