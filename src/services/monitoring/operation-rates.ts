// Operations per second of the whole cluster, by kind and by tenant. Each node counts its own requests, and the node that is
// queried adds up the counts of all members that respond in time. Events are applied on every node, so their counts are not added up.
import type { Clock } from '../../base/clock.ts'
import type { OperationRates } from '../../contract/insight-routes.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import type { ServiceResponseTo } from '../../peers/service-messages.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import { TenantTraffic } from './tenant-traffic.ts'

/** How long a node waits for the operation rates of other nodes. */
export const OPERATIONS_WAIT_MS = 500

const OPERATION_KINDS = ['values', 'cache', 'events', 'subscribers', 'blobs', 'system'] as const
export type OperationKind = (typeof OPERATION_KINDS)[number]

/** The rates of one node. */
type OperationsReport = ServiceResponseTo<'operations'>

/** The load on the whole cluster. */
export interface ClusterLoad {
  readonly operations: OperationRates
  /** Requests per second from each node's busiest tenants. */
  readonly entities: ReadonlyMap<TenantId, number>
}

/** How many tenants each node reports. */
const BUSIEST_MAX = 50
const SLOT_MS = 100
const SLOTS = 10
/** Index of the applied events counter, which follows the counters by kind. It is not summed across nodes. */
const APPLIED_EVENTS = OPERATION_KINDS.length
const COUNTERS = OPERATION_KINDS.length + 1

/** Counts the operations of the last second in time slots, so that the rate is always current and drops to 0 when nothing happens. */
class SlidingCounts {
  readonly #counts = new Float64Array((SLOTS + 1) * COUNTERS)
  #slot = 0

  add(counter: number, count: number, nowMs: number): void {
    this.#turnTo(nowMs)
    const at = (this.#slot % (SLOTS + 1)) * COUNTERS + counter
    this.#counts[at] = (this.#counts[at] ?? 0) + count
  }

  /** The rate over all complete slots, which cover exactly one second. */
  perSecond(counter: number, nowMs: number): number {
    this.#turnTo(nowMs)
    let sum = 0
    for (let slot = 0; slot <= SLOTS; slot++) {
      if (slot !== this.#slot % (SLOTS + 1)) sum += this.#counts[slot * COUNTERS + counter] ?? 0
    }
    return sum
  }

  #turnTo(nowMs: number): void {
    const slot = Math.floor(nowMs / SLOT_MS)
    if (slot <= this.#slot) return
    const first = Math.max(this.#slot + 1, slot - SLOTS)
    for (let next = first; next <= slot; next++) {
      const from = (next % (SLOTS + 1)) * COUNTERS
      this.#counts.fill(0, from, from + COUNTERS)
    }
    this.#slot = slot
  }
}

export class OperationsService {
  readonly #clock: Clock
  readonly #channel: PeerChannel
  readonly #counts = new SlidingCounts()
  readonly traffic: TenantTraffic
  /** Addresses that did not respond to the last request. They are still asked, but not waited for until they respond again. */
  #silent = new Set<string>()
  /** Number of published events applied on this node since it started. */
  appliedEventCount = 0

  constructor(deps: { readonly clock: Clock; readonly channel: PeerChannel }) {
    this.#clock = deps.clock
    this.#channel = deps.channel
    this.traffic = new TenantTraffic(deps.clock)
    this.#channel.respond('operations', () => this.#own())
  }

  /** Counts requests that this node received. */
  count(kind: OperationKind, arrivedMs: number, count = 1): void {
    this.#counts.add(OPERATION_KINDS.indexOf(kind), count, arrivedMs)
  }

  /** Counts published events that were applied on this node. */
  countEvents(count: number): void {
    this.appliedEventCount += count
    this.#counts.add(APPLIED_EVENTS, count, this.#clock.monotonicMs())
  }

  /**
   * The rates of the whole cluster. Members that do not respond within OPERATIONS_WAIT_MS are left out. So are members that did not
   * respond the last time, unless they respond before the others do. Never rejects.
   */
  async load(): Promise<ClusterLoad> {
    const reports = await this.#reports()
    const applied = this.#counts.perSecond(APPLIED_EVENTS, this.#clock.monotonicMs())
    const rates = OPERATION_KINDS.map((kind, at) => {
      return [kind, reports.reduce((sum, one) => sum + (one.rates[at] ?? 0), kind === 'events' ? applied : 0)]
    })
    const tenants = new Map<TenantId, number>()
    for (const { tenantId, perSecond } of reports.flatMap((one) => one.entities)) {
      tenants.set(tenantId, (tenants.get(tenantId) ?? 0) + perSecond)
    }
    return { operations: Object.fromEntries(rates) as OperationRates, entities: tenants }
  }

  async rates(): Promise<OperationRates> {
    return (await this.load()).operations
  }

  #own(): OperationsReport {
    const nowMs = this.#clock.monotonicMs()
    return {
      type: 'operations',
      rates: OPERATION_KINDS.map((_kind, at) => this.#counts.perSecond(at, nowMs)),
      entities: this.traffic
        .ranked('perSecond')
        .slice(0, BUSIEST_MAX)
        .map(({ amount, tenantId }) => ({ tenantId, perSecond: amount })),
    }
  }

  async #reports(): Promise<readonly OperationsReport[]> {
    const reports = [this.#own()]
    const addresses = this.#channel.otherAddresses()
    this.#silent = new Set(addresses.filter((address) => this.#silent.has(address)))
    const awaited = addresses.flatMap((address) => {
      const isAdded = this.#addReport(address, reports)
      return this.#silent.has(address) ? [] : [isAdded]
    })
    await Promise.all(awaited)
    return reports
  }

  async #addReport(address: string, reports: OperationsReport[]): Promise<void> {
    const report = await this.#channel.ask(address, { type: 'operations' }, OPERATIONS_WAIT_MS)
    if (report === null) this.#silent.add(address)
    else {
      this.#silent.delete(address)
      reports.push(report)
    }
  }
}
