// Total usage of all tenants, the tenants that use the most, and those that are close to a limit. The tenants are read in small steps,
// so that other work is not blocked. The result is cached for a few seconds.
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { UNLIMITED } from '../../contract/limits.ts'
import type { UsageAndLimits } from '../../contract/tenant-routes.ts'
import { keyQuotaOf } from '../../state/apply/api-keys.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { TenantId, TenantLimits } from '../../state/commands/commands.ts'
import type { StateReader, TenantRecord, TenantUsage } from '../../state/state-reader.ts'
import type { Parts } from '../parts.ts'

/** Usage statistics: tenants read per turn of the event loop, how long the result is cached, and what counts as close to a limit. */
const USAGE_SAMPLE_TENANTS_PER_TURN = 500
const USAGE_SAMPLE_KEPT_MS = 5_000
const NEAR_QUOTA_RATIO = 0.9
/** For each resource. */
const NEAR_QUOTA_NAMES_MAX = 20

const RESOURCES = ['disk', 'memory', 'events', 'subscribers', 'keys'] as const
type Resource = (typeof RESOURCES)[number]

export interface TenantUse extends Pick<TenantRecord, 'tenantId' | 'keyUuid' | 'name'>, Omit<TenantUsage, 'evictions'> {
  /** Ratio of usage to limit. Null for unlimited resources. */
  readonly ratios: Readonly<Record<Resource, number | null>>
}

type Usage = TenantUsage & { readonly apiKeys: number }

const usageOf = (reader: StateReader, tenantId: TenantId, nowMs: number): Usage => ({
  ...reader.usage(tenantId, nowMs),
  apiKeys: reader.keyCounts(tenantId).current,
})

/** As the routes show them. Root has no quota of API keys. */
export function usageAndLimitsOf(reader: StateReader, tenantId: TenantId, nowMs: number): UsageAndLimits {
  const limits: TenantLimits = reader.tenant(tenantId)?.limits ?? UNLIMITED
  const apiKeys = tenantId === ROOT_TENANT_ID ? null : keyQuotaOf(limits)
  return { usage: usageOf(reader, tenantId, nowMs), limits: { ...limits, apiKeys } }
}

export class UsageTotalsService {
  readonly #clock: Clock
  readonly #reader: StateReader
  /** How many tenants are listed individually. */
  readonly topCountMax: number
  #sample: { readonly takenMs: number; readonly totals: Promise<UsageTotals> } | null = null

  constructor({ clock, reader }: Parts<'clock' | 'reader'>, { topCountMax }: { readonly topCountMax: number }) {
    this.#clock = clock
    this.#reader = reader
    this.topCountMax = topCountMax
  }

  /** The totals of this node's state, at most USAGE_SAMPLE_KEPT_MS old. */
  totals(): Promise<UsageTotals> {
    const nowMs = this.#clock.monotonicMs()
    if (this.#sample !== null && nowMs - this.#sample.takenMs < USAGE_SAMPLE_KEPT_MS) return this.#sample.totals
    const totals = this.#take()
    this.#sample = { takenMs: nowMs, totals }
    totals.catch(() => {
      this.#sample = null
    })
    return totals
  }

  /** The current usage of a tenant. Undefined if it does not exist, or is root. */
  of(tenantId: TenantId): TenantUse | undefined {
    const tenant = tenantId === ROOT_TENANT_ID ? undefined : this.#reader.tenant(tenantId)
    return tenant === undefined ? undefined : useOf(tenant, usageOf(this.#reader, tenantId, this.#clock.nowMs()))
  }

  async #take(): Promise<UsageTotals> {
    const totals = new UsageTotals()
    const nowMs = this.#clock.nowMs()
    totals.addUsage(this.#reader.usage(ROOT_TENANT_ID, nowMs))
    // If tenants are created or deleted in the meantime, the pages can shift, and a tenant may be counted twice or not at all.
    for (let offset = 0; ; offset += USAGE_SAMPLE_TENANTS_PER_TURN) {
      const page = this.#reader.listTenants(offset, USAGE_SAMPLE_TENANTS_PER_TURN)
      for (const tenant of page) totals.add(tenant, usageOf(this.#reader, tenant.tenantId, nowMs), this.topCountMax)
      if (page.length < USAGE_SAMPLE_TENANTS_PER_TURN) return totals
      await delay(this.#clock, 0)
    }
  }
}

class UsageTotals {
  activeCount = 0
  deletingCount = 0
  /** Includes root. */
  readonly sums = zeros()
  evictions = 0
  /** The highest ratio of any tenant. 0 if no tenant has a limit. */
  readonly ratioMax = zeros()
  readonly nearQuotaCount = zeros()
  /** The names that are closest to a limit, in descending order. */
  readonly nearQuota: Record<Resource, (readonly [name: string, ratio: number])[]> = {
    disk: [],
    memory: [],
    events: [],
    subscribers: [],
    keys: [],
  }
  /** The tenants that use the most bytes, in descending order. Never includes root. */
  readonly top: TenantUse[] = []

  add(tenant: TenantRecord, usage: Usage, topCountMax: number): void {
    if (tenant.status === 'active') this.activeCount += 1
    else if (tenant.status === 'deleting') this.deletingCount += 1
    this.addUsage(usage)
    const use = useOf(tenant, usage)
    for (const resource of RESOURCES) {
      const ratio = use.ratios[resource] ?? 0
      this.ratioMax[resource] = Math.max(this.ratioMax[resource], ratio)
      if (ratio < NEAR_QUOTA_RATIO) continue
      this.nearQuotaCount[resource] += 1
      // Several tenants can have the same name.
      const named = new Map(this.nearQuota[resource])
      named.set(use.name, Math.max(ratio, named.get(use.name) ?? 0))
      this.nearQuota[resource] = [...named].toSorted((one, other) => other[1] - one[1]).slice(0, NEAR_QUOTA_NAMES_MAX)
    }
    this.#keepIfTop(use, topCountMax)
  }

  addUsage({ diskBytes, events, evictions, memoryBytes, subscribers }: TenantUsage): void {
    this.sums.disk += diskBytes
    this.sums.memory += memoryBytes
    this.sums.events += events
    this.sums.subscribers += subscribers
    this.evictions += evictions
  }

  /** Total of all tenants that are not in `top`, including root. */
  others(): Pick<TenantUse, 'diskBytes' | 'memoryBytes' | 'events' | 'subscribers'> {
    const { sums, top } = this
    return {
      diskBytes: top.reduce((left, tenant) => left - tenant.diskBytes, sums.disk),
      memoryBytes: top.reduce((left, tenant) => left - tenant.memoryBytes, sums.memory),
      events: top.reduce((left, tenant) => left - tenant.events, sums.events),
      subscribers: top.reduce((left, tenant) => left - tenant.subscribers, sums.subscribers),
    }
  }

  /** Inserts the tenant in sorted order if it is one of the largest. Most tenants are not, and need only one comparison. */
  #keepIfTop(tenant: TenantUse, countMax: number): void {
    const { top } = this
    const last = top[countMax - 1]
    if (countMax === 0 || (last !== undefined && !isAhead(tenant, last))) return
    let at = top.length
    for (let before = top[at - 1]; before !== undefined && isAhead(tenant, before); before = top[at - 1]) at -= 1
    top.splice(at, 0, tenant)
    if (top.length > countMax) top.pop()
  }
}

function useOf({ tenantId, keyUuid, limits, name }: TenantRecord, usage: Usage): TenantUse {
  const { diskBytes, memoryBytes, events, subscribers } = usage
  const ratios = {
    disk: ratioOf(diskBytes, limits.diskBytes),
    memory: ratioOf(memoryBytes, limits.memoryBytes),
    events: ratioOf(events, limits.eventsPerDay),
    subscribers: ratioOf(subscribers, limits.subscribers),
    keys: ratioOf(usage.apiKeys, keyQuotaOf(limits)),
  }
  return { tenantId, keyUuid, name, diskBytes, memoryBytes, events, subscribers, ratios }
}

function isAhead(one: TenantUse, other: TenantUse): boolean {
  const difference = one.diskBytes + one.memoryBytes - other.diskBytes - other.memoryBytes
  return difference > 0 || (difference === 0 && one.events > other.events)
}

/** Returns null for a limit of 0, which blocks all use, so it can never be approached. */
function ratioOf(used: number, limit: number | null): number | null {
  return limit === null || limit === 0 ? null : used / limit
}

function zeros(): Record<Resource, number> {
  return { disk: 0, memory: 0, events: 0, subscribers: 0, keys: 0 }
}
