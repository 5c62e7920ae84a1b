// An overview of the cluster for the console and `insic top`: members, usage, rates and recent changes.
import { InsiError } from '../../base/errors.ts'
import type { Config } from '../../config/config.ts'
import { slowText } from '../../contract/cluster-view.ts'
import type { ClusterStatus } from '../../contract/cluster-view.ts'
import type { NodeProblems, Overview } from '../../contract/node-routes.ts'
import type { WorkReport } from '../admission/work-shares.ts'
import type { ClusterService } from '../maintenance/cluster.ts'
import type { Parts } from '../parts.ts'
import type { ClusterHistory } from './cluster-history.ts'
import { CURES } from './health.ts'
import type { NodeReports } from './node-reports.ts'
import type { ClusterLoad, OperationsService } from './operation-rates.ts'
import { silentNodes } from './silent-nodes.ts'
import type { TenantUse, UsageTotalsService } from './usage-totals.ts'

/** Less busy tenants are listed by size. */
const BUSY_PER_SECOND_MIN = 0.5

const REMOVED = {
  check: 'removed',
  text: 'the node is no longer a member',
  since: null,
  runbook: '',
  cure: 'Stop it. To join again as a new member, move its data directory aside, and start it.',
}

interface OverviewDeps extends Parts<'replicator' | 'shares'> {
  readonly creators: { problems(): Promise<NodeProblems['problems']> }
  readonly backup: Config['backup']
  readonly cluster: ClusterService
  readonly operations: OperationsService
  readonly usage: UsageTotalsService
  readonly history: ClusterHistory
  readonly logFeed: { readonly archivedMs: number }
  readonly problemsOfAll: NodeReports['problemsOfAll']
}

/** Also works without a leader, because an overview is most useful when something is wrong. */
export async function overviewOf({
  backup,
  cluster,
  creators,
  replicator,
  shares,
  history,
  logFeed: { archivedMs },
  operations,
  problemsOfAll,
  usage,
}: OverviewDeps): Promise<Omit<Overview, 'nodeId' | 'version'>> {
  const [view, load, work, totals, reports, keyProblems] = await Promise.all([
    cluster.status().catch((error: unknown) => {
      if (error instanceof InsiError && error.code === 'NO_LEADER') return null
      throw error
    }),
    operations.load(),
    shares.ofAll(),
    usage.totals(),
    problemsOfAll(),
    // A node whose data is damaged or being replaced still has an overview.
    creators.problems().catch(() => []),
  ])
  const { activeCount, deletingCount, sums, top } = totals
  const refused = reports.flatMap((report) => report.refused ?? [])
  const knowing = reports.filter(({ protection }) => protection).sort((a, b) => urgencyOf(b) - urgencyOf(a))[0]
  // Only one node reads the headers.
  const encrypted = reports.find(({ protection }) => protection?.encrypted !== undefined)?.protection?.encrypted
  const observer = {
    nodeId: replicator.status().nodeId,
    responding: reports.map(({ nodeId }) => nodeId),
    dialErrorOf: (address: string) => replicator.channel.dialErrorOf?.(address) ?? '',
  }
  const ofKeys = { nodeId: observer.nodeId, problems: keyProblems }
  const hasBackupLocation = knowing !== undefined || backup.archiveLog || (backup.location ?? backup.checkedBy) !== null
  const found = [
    ...reports,
    ...(view === null ? [] : silentNodes(view, observer)),
    ...slowNodes(view),
    ...protectionProblems(knowing),
    ofKeys,
  ]
  return {
    cluster: view,
    ...(knowing?.protection && { protection: { ...knowing.protection, encrypted } }),
    hasBackupLocation,
    // The members no longer answer a removed node, which says nothing about them.
    problems: replicator.status().isRemoved
      ? [{ nodeId: observer.nodeId, ...REMOVED }]
      : found.flatMap(({ nodeId, problems }) => problems.map((problem) => ({ nodeId, ...problem }))),
    refused: [...new Map(refused.map((one) => [`${one.reason} ${one.entity}`, one])).values()],
    // An archiver that has stored nothing yet reports 1.
    ...(archivedMs > 1 && { archivedUntil: new Date(archivedMs).toISOString() }),
    operations: load.operations,
    entities: {
      active: activeCount,
      deleting: deletingCount,
      diskBytes: sums.disk,
      memoryBytes: sums.memory,
      events: sums.events,
      subscribers: sums.subscribers,
      top: busiestFirst(usage, load, work.reports, top),
      ...(work.silentCount > 0 && { unreportedNodes: work.silentCount }),
    },
    // As seen by this node, newest first.
    history: history.entries.map(({ timeMs, ...entry }) => ({ ...entry, time: new Date(timeMs).toISOString() })),
  }
}

/** Only some nodes look at the location, and an archiver may reach only some. */
const urgencyOf = ({ protection }: NodeProblems): number =>
  (protection?.problem ? 2 : 0) + (protection?.warning ? 1 : 0)

/** The protection is that of the whole cluster, so it is listed once. */
function protectionProblems(report: NodeProblems | undefined): NodeProblems[] {
  if (report?.protection === undefined) return []
  const { problem, warning } = report.protection
  const common = { check: 'protection', since: null }
  const unprotected = {
    ...common,
    text: `the cluster is not protected: ${problem}`,
    runbook: 'InsiNotProtected',
    cure: CURES.InsiNotProtected,
  }
  const unused = {
    ...common,
    text: warning ?? '',
    runbook: '',
    cure: 'Remove the value, or set backup.restore to latest.',
  }
  return [
    {
      nodeId: report.nodeId,
      problems: [...(problem === null ? [] : [unprotected]), ...(warning === null ? [] : [unused])],
    },
  ]
}

/** The tenants with the most work come first, because one that floods the cluster may store hardly anything, and send few requests. */
function busiestFirst(
  usage: UsageTotalsService,
  { entities }: ClusterLoad,
  work: readonly WorkReport[],
  largest: readonly TenantUse[],
): Overview['entities']['top'] {
  const sumOf = (name: 'perSecond' | 'waitingCount', reports: readonly WorkReport[] = []): number =>
    reports.reduce((sum, report) => sum + report[name], 0)
  const byTenant = Map.groupBy(work, ({ tenantId }) => tenantId)
  const total = Math.max(
    BUSY_PER_SECOND_MIN,
    sumOf(
      'perSecond',
      work.filter(({ tenantId }) => usage.of(tenantId) !== undefined),
    ),
  )
  const busy = [...new Set([...byTenant.keys(), ...entities.keys()])]
    .flatMap((tenantId) => {
      const [use, reports] = [usage.of(tenantId), byTenant.get(tenantId)]
      const [requests, units] = [entities.get(tenantId) ?? 0, sumOf('perSecond', reports)]
      const requestsPerSecond = requests < BUSY_PER_SECOND_MIN ? 0 : requests
      if (use === undefined || Math.max(requestsPerSecond, units) < BUSY_PER_SECOND_MIN) return []
      return {
        ...use,
        requestsPerSecond,
        workPerSecond: units,
        workShare: units / total,
        waiting: sumOf('waitingCount', reports),
      }
    })
    .sort((a, b) => b.workShare - a.workShare || b.requestsPerSecond - a.requestsPerSecond)
  const known = new Set(busy.map(({ keyUuid }) => keyUuid))
  const idle = largest
    .filter(({ keyUuid }) => !known.has(keyUuid))
    .map((use) => ({ ...use, requestsPerSecond: 0, workPerSecond: 0, workShare: 0, waiting: 0 }))
  return [...busy, ...idle].map(({ ratios, ...use }) => ({ ...use, quotaUsage: ratios }))
}

/** Comes from the leader, because a slow node may not report its problems in time. */
function slowNodes(cluster: ClusterStatus | null): NodeProblems[] {
  const common = { check: 'speed', since: null, runbook: 'InsiPeerSlow', cure: CURES.InsiPeerSlow }
  return (cluster?.members ?? []).flatMap(({ nodeId, slow }) =>
    slow ? { nodeId, problems: [{ ...common, text: slowText('the node', slow) }] } : [],
  )
}
