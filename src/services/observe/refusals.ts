// Tells operators whose requests a limit has refused: in the metrics, the log and the problems of the node.
import type { ErrorCode } from '../../contract/errors.ts'
import type { NodeProblems } from '../../contract/node-routes.ts'
import type { Caller } from '../core/caller.ts'
import type { Parts } from '../core/parts.ts'
import { CURES } from './health.ts'
import type { LoadHistory } from './request-history.ts'

/** Only those with a runbook are problems. The others are normal for some applications, or have their own alerts. */
const REASONS = {
  disk: { text: 'its disk quota is full', runbook: 'InsiQuotaReached' },
  memory: { text: 'its memory quota is full', runbook: 'InsiQuotaReached' },
  events: { text: 'its quota of events is used up', runbook: 'InsiQuotaReached' },
  subscribers: { text: 'it has too many subscribers', runbook: 'InsiQuotaReached' },
  size: { text: 'they are too large', runbook: 'InsiTenantRefused' },
  time: { text: 'they take too long', runbook: 'InsiTenantRefused' },
  flush: { text: 'it is protected against flushing', runbook: 'InsiTenantRefused' },
  permission: { text: 'the API key lacks a permission', runbook: null },
  rate: { text: 'they exceed a rate limit', runbook: null },
  capacity: { text: 'the node is full or overloaded', runbook: null },
} as const
export type RefusalReason = keyof typeof REASONS

const REASONS_BY_CODE: Readonly<Record<string, RefusalReason>> = {
  DISK_LIMIT_EXCEEDED: 'disk',
  MEMORY_LIMIT_EXCEEDED: 'memory',
  EVENTS_LIMIT_EXCEEDED: 'events',
  SUBSCRIBER_LIMIT_EXCEEDED: 'subscribers',
  KEY_TOO_LARGE: 'size',
  VALUE_TOO_LARGE: 'size',
  BODY_TOO_LARGE: 'size',
  TOO_MUCH_STORED_DATA: 'size',
  FLUSH_PROTECTED: 'flush',
  PERMISSION_DENIED: 'permission',
  RATE_LIMITED: 'rate',
  DISK_FULL: 'capacity',
  CACHE_FULL: 'capacity',
  OVERLOADED: 'capacity',
  TOO_MANY_CONNECTIONS: 'capacity',
} satisfies Partial<Record<ErrorCode, RefusalReason>>

/** Undefined for errors that are not refusals. */
export const reasonOf = (code: string): RefusalReason | undefined => REASONS_BY_CODE[code]

/** For each reason, so that a common one cannot hide the others. */
const TENANTS_MAX = 20
const OTHER_TENANTS = '(others)'
const LOG_INTERVAL_MS = 60_000
// Both count from the last refusal.
const SHOWN_MS = 5 * 60_000
const REMEMBERED_MS = 15 * 60_000

interface Refused {
  readonly tenant: string
  readonly reason: RefusalReason
  readonly sinceMs: number
  lastMs: number
  loggedMs: number
  count: number
}

export class Refusals {
  readonly #deps: Parts<'clock' | 'log' | 'reader'>
  readonly #load: LoadHistory
  readonly #byReason = new Map<RefusalReason, Map<string, Refused>>()

  constructor(deps: Parts<'clock' | 'log' | 'reader'>, load: LoadHistory) {
    this.#deps = deps
    this.#load = load
  }

  /** Does nothing without a reason. The error is not logged, because its text can contain a key. */
  note(
    { entityId }: Pick<Caller, 'entityId'>,
    reason: RefusalReason | undefined,
    route: string,
    requestId?: string,
  ): void {
    if (reason === undefined) return
    const { clock, log, reader } = this.#deps
    const [entity, nowMs] = [reader.entity(entityId)?.name ?? OTHER_TENANTS, clock.nowMs()]
    const tenants = this.#tenantsOf(reason)
    const tenant = tenants.has(entity) || tenants.size < TENANTS_MAX ? entity : OTHER_TENANTS
    const one = tenants.get(tenant) ?? { tenant, reason, sinceMs: nowMs, lastMs: 0, loggedMs: -Infinity, count: 0 }
    tenants.set(tenant, one)
    one.count += 1
    one.lastMs = nowMs
    this.#load.countRefused()
    if (nowMs - one.loggedMs < LOG_INTERVAL_MS) return
    one.loggedMs = nowMs
    const { runbook, text } = REASONS[reason]
    const fields = { entity, reason, route, requestId, count: one.count, ...(runbook && { hint: CURES[runbook] }) }
    log[runbook === null ? 'info' : 'warn'](fields, `requests of a tenant are refused, because ${text}`)
  }

  get recent(): readonly Readonly<Refused>[] {
    return [...this.#byReason.keys()].flatMap((reason) => [...this.#tenantsOf(reason).values()])
  }

  get current(): readonly Readonly<Refused>[] {
    return this.recent.filter(({ lastMs }) => this.#deps.clock.nowMs() - lastMs < SHOWN_MS)
  }

  problems(): NodeProblems['problems'] {
    return this.current.flatMap(({ reason, sinceMs, tenant }) => {
      const { runbook, text: cause } = REASONS[reason]
      if (runbook === null) return []
      const text = `requests of ${tenant} were refused, because ${cause}`
      return { check: 'tenants', text, since: new Date(sinceMs).toISOString(), runbook, cure: CURES[runbook] }
    })
  }

  #tenantsOf(reason: RefusalReason): Map<string, Refused> {
    const tenants = this.#byReason.get(reason) ?? new Map<string, Refused>()
    this.#byReason.set(reason, tenants)
    const oldestMs = this.#deps.clock.nowMs() - REMEMBERED_MS
    for (const { lastMs, tenant } of tenants.values()) if (lastMs <= oldestMs) tenants.delete(tenant)
    return tenants
  }
}
