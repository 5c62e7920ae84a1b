// The claim of one batch on the leader. See state/claims.ts.
import { assert } from '../base/assert.ts'
import { delay } from '../base/clock.ts'
import type { RecentMap } from '../base/recent-map.ts'
import { insiError } from '../contract/errors.ts'
import type { RedisDeps } from '../redis/nodes/deps.ts'
import { CLAIM_PAUSE_MS_MAX } from '../services/requests/proposer.ts'
import { placeId } from '../state/claims.ts'
import type { Space, TenantId } from '../state/commands/commands.ts'
import type { Place } from './formats.ts'

export interface ClaimDeps extends Pick<RedisDeps, 'clock' | 'replicator' | 'services'> {
  /** Until when a tenant has no claim in some spaces, so that writes that had to wait can pass. In monotonic time. */
  readonly freeUntilMs: RecentMap<string, number>
  /** The tenants and spaces that have a batch. */
  readonly ownedIds: Set<string>
}

/** The batch has to run again while the tenant has no other one. */
export class NeedsBothSpaces extends Error {}

export class BatchClaim {
  /** Those in which it can claim keys. Commits of the executor ignore claims, so no other batch may change these. */
  readonly spaces: readonly Space[]
  readonly #deps: ClaimDeps
  readonly #tenantId: TenantId
  readonly #term: number
  /** Null until something is claimed. */
  #sinceMs: number | null = null
  /** The spaces in which no earlier write is on its way. Null unless all keys are claimed. */
  #settled: Set<Space> | null = null
  #isEnded = false

  constructor(deps: ClaimDeps, tenantId: TenantId, term: number, spaces: readonly Space[]) {
    this.spaces = spaces
    this.#deps = deps
    this.#tenantId = tenantId
    this.#term = term
    for (const id of this.#ownedIds) {
      assert(!deps.ownedIds.has(id), 'an entity has one writing batch in each space')
      deps.ownedIds.add(id)
    }
  }

  /** False after its term. */
  readonly isWanted = (): boolean => {
    const { channel, term } = this.#deps.replicator
    return channel.leadership.leader === 'self' && term === this.#term
  }

  get hasClaimed(): boolean {
    return this.#sinceMs !== null
  }

  require(space: Space): void {
    if (!this.spaces.includes(space)) throw new NeedsBothSpaces()
  }

  /** Call this after a conflict. The second time, it claims all keys, because each attempt may use other ones. */
  async claim(places: readonly Place[]): Promise<void> {
    if (this.spaces.length === 0) return
    const spaces = new Set(places.map(({ space }) => space))
    if (this.#sinceMs !== null) {
      for (const space of spaces) await this.claimAll(space)
      return
    }
    await this.#begin(new Set(places.map(({ key, space }) => placeId(space, key))))
    for (const space of spaces) await this.settle(space)
  }

  /** Resolves when no other write can change the tenant's keys in this space. */
  async claimAll(space: Space): Promise<void> {
    this.require(space)
    if (this.#settled === null) await this.#begin(null)
    this.#settled ??= new Set()
    if (!this.#settled.has(space)) await this.settle(space)
    this.#settled.add(space)
  }

  /** Resolves when the writes that have already passed have been applied, or never will be. */
  async settle(space: Space): Promise<void> {
    const { cacheGroup, proposer } = this.#deps.services
    // Mixed writes change the cache after the log.
    if (!(await proposer.writeBarrier(this.isWanted))) throw insiError('OVERLOADED', 'The disks are full')
    if (space === 'cache') await cacheGroup.settle(this.#tenantId)
  }

  end(): void {
    const { clock, freeUntilMs, services } = this.#deps
    this.#isEnded = true
    for (const id of this.#ownedIds) this.#deps.ownedIds.delete(id)
    if (
      this.#sinceMs === null ||
      !this.spaces.map((space) => services.claims.end(this.#tenantId, space)).includes(true)
    )
      return
    const nowMs = clock.monotonicMs()
    freeUntilMs.set(this.#id, nowMs + Math.min(1 + nowMs - this.#sinceMs, 2 * CLAIM_PAUSE_MS_MAX))
  }

  get #ownedIds(): string[] {
    return this.spaces.map((space) => `${this.#tenantId} ${space}`)
  }

  get #id(): string {
    return `${this.#tenantId} ${this.spaces.join()}`
  }

  async #begin(placeIds: ReadonlySet<string> | null): Promise<void> {
    const { clock, freeUntilMs, services } = this.#deps
    const waitMs = (freeUntilMs.get(this.#id) ?? 0) - clock.monotonicMs()
    if (waitMs > 0) await delay(clock, waitMs)
    // The script may have run out of time.
    if (this.#isEnded) throw insiError('OVERLOADED', 'The script has already ended')
    this.#sinceMs ??= clock.monotonicMs()
    for (const space of this.spaces) services.claims.begin(this.#tenantId, space, placeIds)
  }
}
