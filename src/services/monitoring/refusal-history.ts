// The refusals of each tenant on this node within the last hour, by their cause.
import { REFUSALS_KEPT_MS, REFUSAL_CAUSES_MAX } from '../../contract/limits.ts'
import type { TenantId } from '../../state/commands/commands.ts'

const STEP_MS = 5 * 60_000
const STEPS = REFUSALS_KEPT_MS / STEP_MS

interface Cause<Last> {
  last: Last
  lastMs: number
  /** By the number of the step. */
  readonly counts: Map<number, number>
}

interface OfTenant<Last> {
  readonly completeSinceMs: number
  lastMs: number
  readonly causes: Map<string, Cause<Last>>
}

const stepOf = (timeMs: number): number => Math.floor(timeMs / STEP_MS)

/** Where the period begins that is remembered now. */
export const periodStartMs = (nowMs: number): number => (stepOf(nowMs) - STEPS) * STEP_MS

/** `Last` describes the latest refusal with a cause. */
export class RefusalHistory<Last> {
  /** The one that was refused last comes last. */
  readonly #tenants = new Map<TenantId, OfTenant<Last>>()
  #causeCount = 0
  /** A tenant that is not in the map has not been refused since then. */
  #completeSinceMs: number

  constructor(startedMs: number) {
    this.#completeSinceMs = startedMs
  }

  add(tenantId: TenantId, name: string, last: Last, nowMs: number): void {
    const tenant = this.#tenants.get(tenantId) ?? {
      completeSinceMs: this.#completeSinceMs,
      lastMs: nowMs,
      causes: new Map<string, Cause<Last>>(),
    }
    this.#tenants.delete(tenantId)
    this.#tenants.set(tenantId, tenant)
    if (!tenant.causes.has(name)) this.#causeCount += 1
    const counts = tenant.causes.get(name)?.counts ?? new Map<number, number>()
    counts.set(stepOf(nowMs), (counts.get(stepOf(nowMs)) ?? 0) + 1)
    tenant.causes.set(name, { last, lastMs: nowMs, counts })
    tenant.lastMs = nowMs
    if (this.#causeCount > REFUSAL_CAUSES_MAX) this.#makeRoom()
  }

  /** `completeSinceMs` is null if nothing of the period is missing. */
  of(tenantId: TenantId, nowMs: number) {
    this.#expire(tenantId, nowMs)
    const tenant = this.#tenants.get(tenantId)
    const sinceMs = tenant?.completeSinceMs ?? this.#completeSinceMs
    return {
      completeSinceMs: sinceMs > periodStartMs(nowMs) ? sinceMs : null,
      causes: Array.from(tenant?.causes.values() ?? [], ({ counts, last, lastMs }) => ({
        last,
        lastMs,
        count: [...counts.values()].reduce((sum, count) => sum + count),
      })),
    }
  }

  /** A tenant gets another ID when it is restored in place. */
  move(fromId: TenantId, toId: TenantId): void {
    const tenant = this.#tenants.get(fromId)
    if (tenant === undefined) return
    this.#forget(toId)
    this.#tenants.delete(fromId)
    this.#tenants.set(toId, tenant)
  }

  /** Forgets what is too old, and the tenants that are gone. */
  sweep(nowMs: number, exists: (tenantId: TenantId) => boolean): void {
    for (const tenantId of this.#tenants.keys()) {
      if (exists(tenantId)) this.#expire(tenantId, nowMs)
      else this.#forget(tenantId)
    }
  }

  #expire(tenantId: TenantId, nowMs: number): void {
    const causes = this.#tenants.get(tenantId)?.causes
    if (causes === undefined) return
    const firstStep = stepOf(periodStartMs(nowMs))
    for (const [name, { counts }] of causes) {
      for (const step of counts.keys()) if (step < firstStep) counts.delete(step)
      if (counts.size === 0 && causes.delete(name)) this.#causeCount -= 1
    }
    if (causes.size === 0) this.#forget(tenantId)
  }

  #makeRoom(): void {
    const [oldest] = this.#tenants
    if (oldest === undefined) return
    const [tenantId, { lastMs }] = oldest
    this.#completeSinceMs = Math.max(this.#completeSinceMs, lastMs)
    this.#forget(tenantId)
  }

  #forget(tenantId: TenantId): void {
    this.#causeCount -= this.#tenants.get(tenantId)?.causes.size ?? 0
    this.#tenants.delete(tenantId)
  }
}
