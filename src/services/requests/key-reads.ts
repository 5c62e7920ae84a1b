// Counts the reads of single keys on this node, whichever protocol or kind of request they arrive in.
import { RecentMap } from '../../base/recent-map.ts'
import type { Space, TenantId } from '../../state/commands/commands.ts'

const TENANTS_MAX = 20_000

const noReads = () => ({ hit: 0, miss: 0 })

/** The hits and misses of work that may still be thrown away. */
export type ReadTally = Record<Space, ReturnType<typeof noReads>>

export const emptyTally = (): ReadTally => ({ value: noReads(), cache: noReads() })

export class KeyReads {
  readonly totals = emptyTally()
  readonly #cached = new RecentMap<TenantId, ReturnType<typeof noReads>>(TENANTS_MAX)
  readonly #inJobs = new RecentMap<TenantId, ReturnType<typeof noReads>>(TENANTS_MAX)

  count(tenantId: TenantId, space: Space, isHit: boolean, readCount = 1): void {
    if (readCount === 0) return
    const result = isHit ? 'hit' : 'miss'
    this.totals[space][result] += readCount
    if (space === 'cache') this.ofCache(tenantId)[result] += readCount
  }

  add(tenantId: TenantId, { cache, value }: ReadTally): void {
    this.totals.value.hit += value.hit
    this.totals.value.miss += value.miss
    this.count(tenantId, 'cache', true, cache.hit)
    this.count(tenantId, 'cache', false, cache.miss)
  }

  /** Like add(), for the executor. The connections that have sent the jobs do not learn of their reads. */
  addOfJobs(tenantId: TenantId, tally: ReadTally): void {
    this.add(tenantId, tally)
    const { hit, miss } = this.ofJobs(tenantId)
    const { cache, value } = tally
    this.#inJobs.set(tenantId, { hit: hit + value.hit + cache.hit, miss: miss + value.miss + cache.miss })
  }

  ofJobs(tenantId: TenantId): ReturnType<typeof noReads> {
    return this.#inJobs.get(tenantId) ?? noReads()
  }

  /** Starts again at 0 if too many other tenants have read since. */
  ofCache(tenantId: TenantId): ReturnType<typeof noReads> {
    const known = this.#cached.get(tenantId)
    const reads = known ?? noReads()
    if (known === undefined) this.#cached.set(tenantId, reads)
    return reads
  }
}
