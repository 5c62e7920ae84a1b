// Says which limit has refused or disconnected a tenant, and how to raise it: to the client, in the tenant's report, and in the metrics, the
// log and the problems of the node.
import { shellQuoted } from '../../base/shell-quoted.ts'
import { timeText } from '../../base/time-text.ts'
import { ERRORS, isErrorCode } from '../../contract/errors.ts'
import { UNLIMITED } from '../../contract/limits.ts'
import type { NodeProblems } from '../../contract/node-routes.ts'
import type { Refusal } from '../../contract/report-route.ts'
import type { Change } from '../../state/changes.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import { DECLARED_KEY_NAME } from '../../state/tables/tenant-table.ts'
import type { TenantRecord } from '../../state/tables/tenant-table.ts'
import { isOfTeam } from '../access/grants.ts'
import type { Owner } from '../admission/memory/byte-budget.ts'
import type { Parts } from '../parts.ts'
import { permissionHint } from '../requests/caller.ts'
import type { Caller, Holder } from '../requests/caller.ts'
import { regularWork } from '../requests/regular-work.ts'
import type { RegularWork } from '../requests/regular-work.ts'
import { CURES } from './health.ts'
import { LIMITS, bytes, limitOf, otherReasonOf } from './limit-list.ts'
import type { Failure, Limit, LimitFacts, LimitKey, RefusalReason } from './limit-list.ts'
import { RefusalHistory } from './refusal-history.ts'
import type { LoadHistory } from './request-history.ts'

/** `text` is for refusals without a limit. Unless `isProblem` says otherwise, only those with a limit are problems. */
const REASONS = {
  disk: { runbook: 'InsiQuotaReached' },
  memory: { runbook: 'InsiQuotaReached' },
  events: { runbook: 'InsiQuotaReached' },
  subscribers: { runbook: 'InsiQuotaReached' },
  keys: { runbook: 'InsiQuotaReached' },
  size: { text: 'they are too large', isProblem: true },
  time: { text: 'they take too long', isProblem: true },
  flush: { text: 'it is protected against flushing', isProblem: true },
  permission: { text: 'the client lacks a permission' },
  rate: { text: 'they exceed a rate limit' },
  protocol: { isProblem: false },
  capacity: { text: 'the node is full or overloaded' },
} as const
type About = { readonly runbook?: keyof typeof CURES; readonly text?: string; readonly isProblem?: boolean }

/** For each reason, so that a common one cannot hide the others. */
const TENANTS_MAX = 20
const OTHER_TENANTS = '(others)'
/** Before a client is authenticated. */
const NO_TENANT = '(unknown)'
const LOG_INTERVAL_MS = 60_000
// Both count from the last refusal.
const SHOWN_MS = 5 * 60_000
const REMEMBERED_MS = 15 * 60_000
const SWEEP_INTERVAL_MS = 60_000

const SEE_REPORT = ' `insic tenant limits --report` shows the usage.'

/** Only a number is taken from an error, because its text can contain a key. */
const STATED_SIZE = /The limit [a-z ]*is (\d{1,15})( bytes| MiB| ms)?/

/** A limit, or an error that may come from one. */
export type Cause = LimitKey | Failure

export interface RefusalsDeps extends Parts<'clock' | 'log' | 'reader'>, Omit<LimitFacts, 'quotas'> {
  readonly isInKubernetes?: boolean
}

interface Refused {
  readonly tenant: string
  readonly reason: RefusalReason
  /** By the name of the limit. */
  readonly limits: Map<string | undefined, Shown>
  lastMs: number
  count: number
}

interface Shown {
  readonly sinceMs: number
  lastMs: number
  loggedMs: number
  /** Null if it is not a problem. */
  problem: Pick<NodeProblems['problems'][number], 'cure' | 'runbook' | 'text'> | null
}

/** The latest refusal of a tenant with one cause. */
interface Noted extends Pick<Refusal, 'cause' | 'lastRequest' | 'limit' | 'reason'> {
  /** Without the advice on raising the limit. */
  readonly hint: string
  readonly reached: Limit | undefined
}

export class Refusals {
  /** The node starts and stops it. */
  readonly upkeep: RegularWork
  readonly #history: RefusalHistory<Noted>
  readonly #deps: RefusalsDeps
  readonly #load: LoadHistory
  readonly #byReason = new Map<RefusalReason, Map<string, Refused>>()

  constructor(deps: RefusalsDeps, load: LoadHistory) {
    this.#deps = deps
    this.#load = load
    const { clock, reader } = deps
    this.#history = new RefusalHistory(clock.nowMs())
    const exists = (tenantId: TenantId): boolean => reader.tenant(tenantId) !== undefined
    this.upkeep = regularWork(clock, SWEEP_INTERVAL_MS, (): undefined => {
      this.#history.sweep(clock.nowMs(), exists)
    })
  }

  /** `text`, followed by the limit, its size and how to raise it. Only `text` if no limit is the cause. */
  explained(text: string, caller: Caller | null, cause: Cause): string {
    const tenant = this.#tenantOf(caller)
    const limit = this.#limitFor(cause, tenant)
    if (limit === undefined) return text
    const start = text.replace(/\.$/, '')
    const words = wordsFor(limit)
    // Strangers and the users of an application learn nothing about the setup.
    if (caller === null || !isOfTeam(caller)) return `${start}. The ${limit.name} ${words.ofLimit}.`
    const who = tenant === undefined ? 'A client' : `Tenant ${JSON.stringify(tenant.name)}`
    const size = this.#sizeOf(limit, cause, tenant)
    const what = `${limit.name} (${size})`
    const sentence = limit.isOfCluster ? `The ${what} ${words.ofLimit}` : `${who} ${words.ofTenant} the ${what}`
    const isQuota = typeof limit.remedy === 'object' && 'quota' in limit.remedy
    return `${start}. ${sentence}. ${this.#adviceFor(limit, tenant)}${isQuota ? SEE_REPORT : ''}`
  }

  /** Returns false, and does nothing, for an error that is not a refusal. */
  note(owner: (Owner & Holder) | null, cause: Cause, route: string, requestId?: string): boolean {
    const tenant = this.#tenantOf(owner)
    const limit = this.#limitFor(cause, tenant)
    const reason = limit?.reason ?? (typeof cause === 'string' ? undefined : otherReasonOf(cause))
    if (reason === undefined) return false
    const { clock, log } = this.#deps
    const [name, nowMs] = [tenant?.name ?? (owner === null ? NO_TENANT : OTHER_TENANTS), clock.nowMs()]
    const one = this.#count(name, reason, nowMs)
    const size = limit && this.#sizeOf(limit, cause, tenant)
    if (owner !== null && tenant !== undefined) {
      const noted = { reason, ...described(owner, cause, reason, limit), limit: size ?? null, lastRequest: route }
      this.#history.add(owner.tenantId, noted.cause, { ...noted, reached: limit }, nowMs)
    }
    const shown = one.limits.get(limit?.name) ?? { sinceMs: nowMs, lastMs: 0, loggedMs: -Infinity, problem: null }
    one.limits.set(limit?.name, shown)
    shown.lastMs = nowMs
    if (nowMs - shown.loggedMs < LOG_INTERVAL_MS) return true
    shown.loggedMs = nowMs
    const { isProblem = limit !== undefined, runbook = 'InsiTenantRefused', text }: About = REASONS[reason]
    const because =
      limit === undefined ? text : `${limit.isOfCluster ? 'of' : wordsFor(limit).ofRequests} the ${limit.name}`
    const hint = limit === undefined ? CURES[runbook] : this.#adviceFor(limit, tenant)
    const problem = `requests of ${one.tenant} were refused, because ${because}${size === undefined ? '' : ` (${size})`}`
    // Anyone can send a bad request, and a limit from which clients recover only matters if they reach it again.
    const isHarmless =
      (owner === null && reason !== 'capacity') || (limit?.isPassing === true && nowMs === shown.sinceMs)
    shown.problem = isProblem && !isHarmless ? { text: problem, runbook, cure: hint } : null
    const advice = isProblem || limit !== undefined ? { hint } : {}
    const fields = { entity: name, reason, limit: size, route, requestId, count: one.count, ...advice }
    log[isProblem && reason !== 'rate' ? 'warn' : 'info'](
      fields,
      `requests of a tenant are refused, because ${because}`,
    )
    return true
  }

  onApplied(changes: readonly Change[]): void {
    for (const one of changes)
      if (one.type === 'entity-restored' && one.replacedId !== null) this.#history.move(one.replacedId, one.tenantId)
  }

  /** For the tenant's report. */
  of(tenantId: TenantId): { readonly refusals: readonly Refusal[]; readonly completeSinceMs: number | null } {
    const { clock, reader } = this.#deps
    const { causes, completeSinceMs } = this.#history.of(tenantId, clock.nowMs())
    const refusals = causes.map(({ count, last: { hint, reached, ...last }, lastMs }) => {
      const advice = reached === undefined ? '' : this.#adviceFor(reached, reader.tenant(tenantId))
      return { ...last, count, lastAt: timeText(lastMs), hint: `${hint} ${advice}`.trim() }
    })
    return { refusals, completeSinceMs }
  }

  get recent(): readonly Readonly<Refused>[] {
    return [...this.#byReason.keys()].flatMap((reason) => [...this.#tenantsOf(reason).values()])
  }

  get current(): readonly Readonly<Refused>[] {
    return this.recent.filter(this.#isCurrent)
  }

  problems(): NodeProblems['problems'] {
    return this.current
      .flatMap(({ limits }) => [...limits.values()].filter(this.#isCurrent))
      .flatMap(({ problem, sinceMs }) =>
        problem === null ? [] : { check: 'tenants', since: new Date(sinceMs).toISOString(), ...problem },
      )
  }

  readonly #isCurrent = ({ lastMs }: { readonly lastMs: number }): boolean =>
    this.#deps.clock.nowMs() - lastMs < SHOWN_MS

  #tenantOf(owner: Owner): TenantRecord | undefined {
    return owner === null ? undefined : this.#deps.reader.tenant(owner.tenantId)
  }

  #limitFor(cause: Cause, tenant: TenantRecord | undefined): Limit | undefined {
    const limit: Limit | undefined =
      typeof cause === 'string' ? LIMITS[cause] : limitOf(cause, tenant?.limits ?? UNLIMITED)
    return limit?.budget !== undefined && this.#deps.memory[limit.budget].hasShrunk ? LIMITS.nodeMemory : limit
  }

  #sizeOf(limit: Limit, cause: Cause, tenant: TenantRecord | undefined): string {
    if (typeof cause !== 'string') {
      const rate = cause.code === 'RATE_LIMITED' ? cause.details?.['limit'] : undefined
      if (rate !== undefined) return `${rate} a second`
      const [, amount, unit = ''] = STATED_SIZE.exec(cause.text) ?? []
      if (amount !== undefined) return unit === ' bytes' ? bytes(Number(amount)) : amount + unit
    }
    return limit.size({ ...this.#deps, quotas: tenant?.limits ?? UNLIMITED })
  }

  #adviceFor({ remedy }: Limit, tenant: TenantRecord | undefined): string {
    const { config, isInKubernetes = false, reader } = this.#deps
    const inFile = (option: string): string => `To raise it, set \`${option}\` in cluster.yaml.`
    const inChart = (value: string): string => `To raise it, set the chart value \`${value}\`.`
    if (remedy === 'none') return 'It cannot be raised.'
    if (remedy === 'more files') return 'To raise it, let the node open more files (`ulimit -n`).'
    if (remedy === 'more nodes') return 'Spread the clients over more nodes.'
    if (remedy === 'another key') return 'To raise it, create a key with a higher limit: `insic key add`.'
    if (remedy === 'confirmed upgrade') return 'To raise it, confirm the upgrade (docs/UPGRADING.md).'
    if (remedy === 'larger disks')
      return isInKubernetes ? 'To raise it, run `k8s/grow-disks.sh`.' : 'Enlarge the disks.'
    if (remedy === 'more memory') {
      return isInKubernetes
        ? inChart('resources.limits.memory')
        : 'To raise it, give the node more memory and a larger heap (`--max-old-space-size`).'
    }
    if ('option' in remedy) return isInKubernetes ? inChart(`config.${remedy.option}`) : inFile(remedy.option)
    if (tenant === undefined || reader.key(tenant.keyUuid)?.name !== DECLARED_KEY_NAME)
      return `To raise it, run \`insic --root tenant set-limits KEY ${remedy.flag}\`.`
    // The nodes or the reconciler would undo a command.
    const { name } = tenant
    const option = `${name}.limits.${remedy.quota}`
    const declared = config.entities.find((one) => one.name === name)
    if (Object.values(declared?.limits ?? {}).some((value) => value !== undefined))
      return isInKubernetes ? inChart(`config.entities.${option}`) : inFile(`entities.${option}`)
    if (isInKubernetes) return inChart(`tenants.${option}`)
    return `To raise it, run \`insic tenant ensure ${/^\w[\w-]*$/.test(name) ? name : shellQuoted(name)} ${remedy.flag} --no-keys\`.`
  }

  #count(name: string, reason: RefusalReason, nowMs: number): Refused {
    const tenants = this.#tenantsOf(reason)
    const tenant = tenants.has(name) || tenants.size < TENANTS_MAX ? name : OTHER_TENANTS
    const one = tenants.get(tenant) ?? { tenant, reason, limits: new Map(), lastMs: 0, count: 0 }
    tenants.set(tenant, one)
    one.count += 1
    one.lastMs = nowMs
    this.#load.countRefused()
    return one
  }

  #tenantsOf(reason: RefusalReason): Map<string, Refused> {
    const tenants = this.#byReason.get(reason) ?? new Map<string, Refused>()
    this.#byReason.set(reason, tenants)
    const oldestMs = this.#deps.clock.nowMs() - REMEMBERED_MS
    for (const { lastMs, tenant } of tenants.values()) if (lastMs <= oldestMs) tenants.delete(tenant)
    return tenants
  }
}

const EXCEEDED = { ofLimit: 'would be exceeded', ofTenant: 'would exceed', ofRequests: 'they would have exceeded' }
const REACHED = { ofLimit: 'has been reached', ofTenant: 'has reached', ofRequests: 'it has reached' }

/** One large request can exceed a limit on size, even if its tenant uses almost nothing. */
const wordsFor = ({ reason }: Limit) =>
  reason === 'disk' || reason === 'memory' || reason === 'size' ? EXCEEDED : REACHED

/** Uses only fixed texts, so a tenant has few causes, and they name no key. */
function described(holder: Holder, cause: Cause, reason: RefusalReason, limit: Limit | undefined) {
  if (reason === 'permission') {
    const who = holder.account ? 'A ServiceAccount' : isOfTeam(holder) ? 'An API key' : 'A signed token'
    return { cause: `${who} lacks a permission`, hint: permissionHint(holder) }
  }
  const code = typeof cause === 'string' ? '' : cause.code
  // The hint of that code only refers to the message.
  const hint = isErrorCode(code) && code !== 'COMMAND_FAILED' ? ERRORS[code].hint : ''
  const { text = reason }: About = REASONS[reason]
  const name = limit?.name ?? text
  return { cause: name.charAt(0).toUpperCase() + name.slice(1), hint }
}
