// Counts the reads of single keys on this node, whichever protocol or kind of request they arrive in.
import { RecentMap } from '../../base/recent-map.ts'
import type { EntityId, Space } from '../../state/commands/commands.ts'
import { RATE_ENTRIES_MAX } from '../rates/pools.ts'

const noReads = () => ({ hit: 0, miss: 0 })

export class KeyReads {
  readonly totals = { value: noReads(), cache: noReads() }
  readonly #cached = new RecentMap<EntityId, ReturnType<typeof noReads>>(RATE_ENTRIES_MAX)

  count(entityId: EntityId, space: Space, isHit: boolean): void {
    const result = isHit ? 'hit' : 'miss'
    this.totals[space][result] += 1
    if (space === 'cache') this.ofCache(entityId)[result] += 1
  }

  /** Starts again at 0 if too many other entities have read since. */
  ofCache(entityId: EntityId): ReturnType<typeof noReads> {
    const known = this.#cached.get(entityId)
    const reads = known ?? noReads()
    if (known === undefined) this.#cached.set(entityId, reads)
    return reads
  }
}
