// Prepares for people what nodes report: their roles and states, their load, their slowest requests and the audit log.
import type { ClusterMember } from '../contract/cluster-view.ts'
import { slownessOf } from '../contract/node-routes.ts'
import type { NodeRequests, SlowRequest, Overview } from '../contract/node-routes.ts'
import { LOAD_STEP_MS } from '../contract/limits.ts'
import type { AuditEntry, EntityInsight } from '../contract/insight-routes.ts'

export function roleText({ active, demoted, isLeader, role }: ClusterMember): string {
  if (isLeader) return 'leader'
  if (role === 'learner') return demoted ? 'learner (demoted)' : 'learner'
  // A node that reaches no leader only knows the membership.
  return active === null ? 'voter' : 'follower'
}

export function stateText({ active, awaited, diskRoom, slow, storing }: ClusterMember): string {
  if (active === null || awaited === true) return 'unknown'
  if (!active) return 'down'
  if (diskRoom === 'full') return 'up, disk full'
  if (storing === false) return 'up, not storing'
  if (diskRoom === 'short') return 'up, disk almost full'
  return slow ? `up, slow ${slow}` : 'up'
}

const PHASES_SHOWN = 4

export interface NodeSlowRequest extends SlowRequest {
  readonly nodeId: string
}

/** The slowest requests of all nodes. A request that ran for a long time comes before those that waited for it. */
export function slowestOf(nodes: readonly NodeRequests[]): readonly NodeSlowRequest[] {
  return nodes
    .flatMap(({ nodeId, slowest }) => slowest.map((request) => ({ ...request, nodeId })))
    .toSorted((one, other) => slownessOf(other) - slownessOf(one))
}

/** Keeps the first of similar requests, with their number. Otherwise, one pipeline would hide all other requests. */
export function withoutRepeats(requests: readonly NodeSlowRequest[]) {
  const groups = Map.groupBy(requests, ({ entity, error, nodeId, route, script, status }) =>
    JSON.stringify([entity, error, nodeId, route, script, status]),
  )
  return [...groups.values()].flatMap((group) => (group[0] ? { ...group[0], count: group.length } : []))
}

/** The HTTP status, or the reply of a Redis command. Only the names of commands are in upper case. */
export function resultText({ error, route, status }: SlowRequest): string {
  return error ?? (status === 200 && route === route.toUpperCase() ? 'OK' : String(status))
}

/** The phases that took the longest, such as `fsync 120, queue 30` in ms. */
export function longestPhases({ phasesMs, runningMs = 0 }: SlowRequest): string {
  // `write` contains the phases from `queue` to `apply`, which are missing if the write failed.
  const isWritten = phasesMs['apply'] !== undefined
  return Object.entries({ ...phasesMs, running: runningMs })
    .filter(([phase, spentMs]) => spentMs >= 1 && !(isWritten && phase === 'write'))
    .toSorted(([, one], [, other]) => other - one)
    .slice(0, PHASES_SHOWN)
    .map(([phase, spentMs]) => `${phase} ${Math.round(spentMs)}`)
    .join(', ')
}

const KINDS = ['reads', 'writes', 'other'] as const
const MS_PER_SECOND = 1_000

interface KindLoad {
  readonly perSecond: number
  /** Of the slowest node. Undefined if there were no requests. */
  readonly p50Ms: number | undefined
  readonly p99Ms: number | undefined
}
export type TotalLoad = Readonly<Record<(typeof KINDS)[number], KindLoad>> & {
  readonly errorsPerSecond: number
  readonly refusedPerSecond: number
}

/** The load in each step of `stepMs`, by its start time, oldest first. Steps in which no node was running are missing. */
export function totalLoad(nodes: readonly NodeRequests[], stepMs = LOAD_STEP_MS): ReadonlyMap<number, TotalLoad> {
  const steps = Map.groupBy(
    nodes.flatMap(({ load }) => load),
    ({ time }) => Math.floor(Date.parse(time) / stepMs) * stepMs,
  )
  const times = [...steps.keys()].toSorted((one, other) => one - other)
  return new Map(times.map((time) => [time, sumOf(steps.get(time) ?? [])]))
}

function sumOf(loads: NodeRequests['load']): TotalLoad {
  const durationMs = new Set(loads.map(({ time }) => time)).size * LOAD_STEP_MS
  const perSecond = (count: number): number => (count * MS_PER_SECOND) / durationMs
  const total = (counts: readonly number[]): number => counts.reduce((sum, count) => sum + count, 0)
  const largest = (values: readonly number[]): number | undefined => values.toSorted((one, other) => other - one)[0]
  const kindOf = (kind: (typeof KINDS)[number]): KindLoad => {
    const found = loads.flatMap((load) => load[kind] ?? [])
    return {
      perSecond: perSecond(total(found.map(({ requests }) => requests))),
      p50Ms: largest(found.map(({ p50Ms }) => p50Ms)),
      p99Ms: largest(found.map(({ p99Ms }) => p99Ms)),
    }
  }
  const errors = loads.flatMap((load) => KINDS.map((kind) => load[kind]?.errors ?? 0))
  return {
    reads: kindOf('reads'),
    writes: kindOf('writes'),
    other: kindOf('other'),
    errorsPerSecond: perSecond(total(errors)),
    refusedPerSecond: perSecond(total(loads.map(({ refused }) => refused ?? 0))),
  }
}

/** Who made the change: `root`, `ann [admin]`, a tenant's name, or `myapp (deployment)` if the key has a name. */
export function authorOf({ by }: AuditEntry): string {
  if (by === null) return 'insid'
  if (by.role !== undefined) return `${by.key} [${by.role}]`
  const key = [by.kind === 'alias' ? 'alias' : by.key, by.via === 'token' && 'token'].filter(Boolean).join(', ')
  return key === '' ? by.entity : `${by.entity} (${key})`
}

/** Example: `bytes_on_disk=1000 subscribers=unlimited`. */
export function detailsOf({ details }: AuditEntry): string {
  return Object.entries(details)
    .filter(([name, value]) => value !== null && !name.endsWith('key_id'))
    .map(
      ([name, value]) =>
        `${name}=${typeof value === 'string' || Array.isArray(value) ? String(value) : JSON.stringify(value)}`,
    )
    .join(' ')
}

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'] as const

/** Example: 1536 becomes `1.5 KiB`. */
export function sizeText(sizeBytes: number): string {
  let rest = sizeBytes
  let unit = 0
  while (rest >= 1_024 && unit < UNITS.length - 1) {
    rest /= 1_024
    unit += 1
  }
  return `${unit === 0 ? rest : rest.toFixed(1)} ${UNITS[unit]}`
}

/** For someone who changes the limits of a tenant. Undefined if nothing would undo that. `name` is the name to show. */
export function declaredLimitsText(
  { declared, hasConfiguredLimits, owner }: EntityInsight,
  name: string,
): string | undefined {
  // The reconciler sets the owner.
  const places = [
    ...(owner === '' ? [] : [`the Helm value tenants.${name}.limits`]),
    ...(hasConfiguredLimits === false ? [] : [`entities.${name}.limits in cluster.yaml`]),
  ]
  if (declared !== true || places.length === 0) return undefined
  return `If ${places.join(' or ')} also sets this limit, your change is reverted within 30 s. Change it there.`
}

/** The beginning of the hash of its script, and its first key. Empty if it has neither. */
export function subjectText({ key, script }: SlowRequest): string {
  return [script?.slice(0, 8), key].filter((one) => one !== undefined).join(' ')
}

const [BUSY_SHARE_MIN, BUSY_COUNT_MAX] = [0.1, 5]
/** Below this rate, a tenant does not slow others down. */
const BUSY_PER_SECOND_MIN = 150

/** The tenants that cause much of the work, or whose requests wait. `text` follows the name. */
export function busyTenants({ top, unreportedNodes }: Pick<Overview['entities'], 'top' | 'unreportedNodes'>) {
  // The node that does not answer may be the busiest one.
  const doubt = unreportedNodes ? '. Not all nodes have reported, so another tenant may cause more' : ''
  return top
    .filter(
      ({ waiting, workPerSecond, workShare }) =>
        waiting > 0 || (workShare >= BUSY_SHARE_MIN && workPerSecond >= BUSY_PER_SECOND_MIN),
    )
    .slice(0, BUSY_COUNT_MAX)
    .map(({ keyUuid, name, waiting, workPerSecond, workShare }) => {
      const waits = waiting === 0 ? '' : `, and ${waiting} of its requests ${waiting === 1 ? 'waits' : 'wait'}`
      return {
        keyUuid,
        name,
        waiting,
        text: `causes ${(100 * workShare).toFixed(0)}% of the work (like ${workPerSecond.toFixed(0)} small requests/s)${waits}${doubt}`,
      }
    })
}
