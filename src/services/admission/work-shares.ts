// Counts the work of each tenant on this node, and learns from the other nodes who else uses the cluster.
import type { Clock } from '../../base/clock.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import type { ServiceResponseTo } from '../../peers/service-messages.ts'
import type { TenantId } from '../../state/commands/commands.ts'

/** A tenant counts as active for this long after its last work. */
export const ACTIVE_MS = 3_000
/** A node only asks the others while it has work. */
const [ASK_INTERVAL_MS, ASK_UNITS_MIN] = [500, 64]
/** Tenants that do less than this together are almost idle, such as a health check or a worker without jobs. */
const IDLE_UNITS_PER_SECOND_MAX = 2.5
/** A tenant also counts as almost idle after a pause of this length, because a single script can exceed the rate above. */
const IDLE_MS_MIN = 500
const HALF_LIFE_MS = 2_000
const FORGET_MS = 60_000
const REPORTED_MAX = 20

/** This ID and lower ones are for work whose tenant is counted on another node. */
export const NO_TENANT = -1

export type WorkReport = ServiceResponseTo<'work'>['entities'][number]

class Share {
  /** Each unit loses half its weight every HALF_LIFE_MS. */
  #recentUnits = 0
  activeMs = 0
  waitingCount = 0
  /** Its queues in which work waits, here and on the other nodes. */
  busyQueueCount = 0
  remoteBusyQueueCount = 0

  add(units: number, nowMs: number): void {
    if (nowMs - this.activeMs >= 1) [this.#recentUnits, this.activeMs] = [this.#recentAt(nowMs), nowMs]
    this.#recentUnits += units
  }

  perSecondAt(nowMs: number): number {
    return (this.#recentAt(nowMs) * Math.LN2 * 1_000) / HALF_LIFE_MS
  }

  #recentAt(nowMs: number): number {
    return this.#recentUnits * 2 ** ((this.activeMs - nowMs) / HALF_LIFE_MS)
  }
}

export class WorkShares {
  readonly #clock: Clock
  readonly #channel: PeerChannel
  readonly #shares = new Map<TenantId, Share>()
  #latest = { tenantId: NO_TENANT, atMs: -Infinity }
  /** When a tenant other than the latest was last active. */
  #otherActiveMs = -Infinity
  #askedMs = -Infinity
  #heardMs = -Infinity
  #askedUnits = 0
  #areNeighborsIdle = false
  totalUnits = 0

  constructor(clock: Clock, channel: PeerChannel) {
    this.#clock = clock
    this.#channel = channel
    channel.respond('work', () => ({ type: 'work', entities: this.own() }))
  }

  /** What the tenants besides the busiest one may be doing, on any nodes. */
  neighborsAt(nowMs: number): 'none' | 'idle' | 'active' {
    const isKnown = nowMs - this.#heardMs <= ACTIVE_MS
    if (nowMs - this.#otherActiveMs < ACTIVE_MS) return isKnown && this.#areNeighborsIdle ? 'idle' : 'active'
    return !isKnown && this.#channel.memberCount > 1 ? 'active' : 'none'
  }

  isShared(nowMs = this.#clock.monotonicMs()): boolean {
    return this.neighborsAt(nowMs) === 'active'
  }

  of(tenantId: TenantId): Share {
    let share = this.#shares.get(tenantId)
    if (share === undefined) this.#shares.set(tenantId, (share = new Share()))
    return share
  }

  add(tenantId: TenantId, units: number, nowMs = this.#clock.monotonicMs()): void {
    if (tenantId > NO_TENANT) {
      this.of(tenantId).add(units, nowMs)
      this.#noteActive(tenantId, nowMs)
    }
    this.totalUnits += units
    if (this.totalUnits - this.#askedUnits < ASK_UNITS_MIN || nowMs - this.#askedMs < ASK_INTERVAL_MS) return
    this.#askedMs = nowMs
    this.#askedUnits = this.totalUnits
    void this.#refreshNeighbors(nowMs)
  }

  /** The tenants with the most work on this node. */
  own(): WorkReport[] {
    const nowMs = this.#clock.monotonicMs()
    const all = [...this.#shares].map(([tenantId, share]) => {
      const { activeMs, busyQueueCount, waitingCount } = share
      return { tenantId, perSecond: share.perSecondAt(nowMs), idleMs: nowMs - activeMs, busyQueueCount, waitingCount }
    })
    return all
      .filter(({ idleMs, perSecond }) => idleMs < FORGET_MS && perSecond > 0)
      .sort((a, b) => b.perSecond - a.perSecond)
      .slice(0, REPORTED_MAX)
  }

  /** The reports of all nodes that respond in time. A tenant can appear once for each node. */
  async ofAll(): Promise<{ readonly reports: WorkReport[]; readonly silentCount: number }> {
    const { reports, silentCount } = await this.#ofOthers()
    return { reports: [...this.own(), ...reports], silentCount }
  }

  async #ofOthers() {
    const ask = async (address: string) => {
      const reports = (await this.#channel.ask(address, { type: 'work' }, ASK_INTERVAL_MS))?.entities
      for (const { tenantId, idleMs } of reports ?? []) this.#noteActive(tenantId, this.#clock.monotonicMs() - idleMs)
      return reports
    }
    const all = await Promise.all(this.#channel.otherAddresses().map(ask))
    return { reports: all.flatMap((one) => one ?? []), silentCount: all.filter((one) => one === undefined).length }
  }

  async #refreshNeighbors(nowMs: number): Promise<void> {
    const { reports } = await this.#ofOthers()
    this.#heardMs = nowMs
    const rates = new Map<TenantId, number>()
    for (const [tenantId, share] of this.#shares) {
      share.remoteBusyQueueCount = 0
      if (nowMs - share.activeMs < IDLE_MS_MIN || share.busyQueueCount > 0)
        rates.set(tenantId, share.perSecondAt(nowMs))
      if (share.waitingCount === 0 && nowMs - share.activeMs > FORGET_MS) this.#shares.delete(tenantId)
    }
    for (const { busyQueueCount, tenantId, idleMs, perSecond } of reports) {
      this.of(tenantId).remoteBusyQueueCount += busyQueueCount
      if (idleMs < IDLE_MS_MIN || busyQueueCount > 0) rates.set(tenantId, (rates.get(tenantId) ?? 0) + perSecond)
    }
    const [, ...others] = [...rates.values()].sort((a, b) => b - a)
    this.#areNeighborsIdle = others.reduce((sum, one) => sum + one, 0) < IDLE_UNITS_PER_SECOND_MAX
  }

  #noteActive(tenantId: TenantId, atMs: number): void {
    const latest = this.#latest
    if (tenantId !== latest.tenantId) this.#otherActiveMs = Math.max(this.#otherActiveMs, Math.min(atMs, latest.atMs))
    if (atMs < latest.atMs) return
    latest.tenantId = tenantId
    latest.atMs = atMs
  }
}
