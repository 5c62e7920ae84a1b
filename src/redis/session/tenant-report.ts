// Adds up what all nodes know about a tenant's rates, refusals and latency.
import { timeText } from '../../base/time-text.ts'
import { REPORTED_SLOW_GROUPS_MAX } from '../../contract/limits.ts'
import type { Refusal, TenantReport } from '../../contract/report-route.ts'
import { periodStartMs } from '../../services/monitoring/refusal-history.ts'
import { latencyOf } from '../../services/monitoring/tenant-traffic.ts'
import type { Caller } from '../../services/requests/caller.ts'
import { slowGroupsOf } from './activity.ts'
import { clientsOf } from './all-clients.ts'
import type { ConnectionDeps } from './connection.ts'

/** Every API key of the tenant can ask for this, so it must have no name that the caller may not read. */
export async function reportOf(deps: ConnectionDeps, caller: Caller): Promise<TenantReport> {
  const keyUuid = caller.presentedKeyUuid
  const { answers, silentNodes } = await clientsOf({ caller, deps }).byNode('report', { keyUuid })
  const all = answers.map(({ answer }) => answer)
  const rateOf = (name: 'data' | 'events' | 'key'): number =>
    Math.round(all.reduce((sum, { rates }) => sum + rates[name], 0) * 10) / 10
  const keyLimit = deps.reader.key(keyUuid)?.grant?.requestsPerSecond ?? null
  const nowMs = deps.services.wallClock.nowMs()
  const groups = answers.map(({ answer, node }) => ({ answer: answer.slowGroups, node }))
  return {
    rates: {
      dataRequestsPerSecond: rateOf('data'),
      eventRequestsPerSecond: rateOf('events'),
      key: keyLimit === null ? null : { requestsPerSecond: rateOf('key'), limit: keyLimit },
    },
    latency: latencyOf(all.map(({ latencies }) => latencies)),
    slow: slowGroupsOf(groups, { caller, limit: REPORTED_SLOW_GROUPS_MAX, nowMs }),
    refusals: addedUp(all.flatMap(({ refused }) => refused.refusals)),
    since: timeText(periodStartMs(nowMs)),
    partialNodes: answers.flatMap(({ answer: { refused }, node }) =>
      refused.completeSinceMs === null ? [] : { node, since: timeText(refused.completeSinceMs) },
    ),
    silentNodes,
  }
}

function addedUp(parts: readonly Refusal[]): Refusal[] {
  const latestFirst = parts.toSorted((one, other) => other.lastAt.localeCompare(one.lastAt))
  return Array.from(Map.groupBy(latestFirst, ({ cause }) => cause).values(), (same) =>
    same.reduce((latest, { count }) => ({ ...latest, count: latest.count + count })),
  )
}
