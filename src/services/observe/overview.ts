// An overview of the cluster for the console and `insic top`: members, usage, rates and recent changes.
import { InsiError } from '../../base/errors.ts'
import type { Config } from '../../config/config.ts'
import type { ClusterStatus } from '../../contract/cluster-view.ts'
import type { NodeProblems, Overview } from '../../contract/node-routes.ts'
import type { ClusterService } from '../cluster/cluster.ts'
import type { Parts } from '../core/parts.ts'
import type { ClusterHistory } from './cluster-history.ts'
import { CURES } from './health.ts'
import type { NodeReports } from './node-reports.ts'
import type { ClusterLoad, OperationsService } from './operation-rates.ts'
import type { EntityUse, UsageTotalsService } from './usage-totals.ts'

/** Less busy entities are listed by size. */
const BUSY_PER_SECOND_MIN = 0.5

interface OverviewDeps extends Parts<'replicator'> {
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
  history,
  logFeed: { archivedMs },
  operations,
  problemsOfAll,
  usage,
}: OverviewDeps): Promise<Omit<Overview, 'nodeId' | 'version'>> {
  const [view, load, totals, reports, keyProblems] = await Promise.all([
    cluster.status().catch((error: unknown) => {
      if (error instanceof InsiError && error.code === 'NO_LEADER') return null
      throw error
    }),
    operations.load(),
    usage.totals(),
    problemsOfAll(),
    // A node whose data is damaged or being replaced still has an overview.
    creators.problems().catch(() => []),
  ])
  const { activeCount, deletingCount, sums, top } = totals
  const refused = reports.flatMap((report) => report.refused ?? [])
  const knowing = reports.filter(({ protection }) => protection).sort((a, b) => urgencyOf(b) - urgencyOf(a))[0]
  const ofKeys = { nodeId: replicator.status().nodeId, problems: keyProblems }
  const hasBackupLocation = knowing !== undefined || backup.archiveLog || (backup.location ?? backup.checkedBy) !== null
  return {
    cluster: view,
    ...(knowing?.protection && { protection: knowing.protection }),
    // With `never`, the chart does not tell the nodes about the location.
    ...((hasBackupLocation || backup.restore !== 'never') && { hasBackupLocation }),
    problems: [...reports, ...silentNodes(view, reports), ...protectionProblems(knowing), ofKeys].flatMap(
      ({ nodeId, problems }) => problems.map((problem) => ({ nodeId, ...problem })),
    ),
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
      top: busiestFirst(usage, load, top),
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

/** The busiest entities come first, because one that floods the cluster may store hardly anything. */
function busiestFirst(
  usage: UsageTotalsService,
  { entities }: ClusterLoad,
  largest: readonly EntityUse[],
): Overview['entities']['top'] {
  const busy = [...entities]
    .filter(([, perSecond]) => perSecond >= BUSY_PER_SECOND_MIN)
    .toSorted(([, one], [, other]) => other - one)
    .flatMap(([entityId, perSecond]) => {
      const use = usage.of(entityId)
      return use === undefined ? [] : [{ use, perSecond }]
    })
  const known = new Set(busy.map(({ use }) => use.keyUuid))
  const idle = largest.filter(({ keyUuid }) => !known.has(keyUuid)).map((use) => ({ use, perSecond: 0 }))
  return [...busy, ...idle].map(({ perSecond, use: { ratios, ...use } }) => ({
    ...use,
    requestsPerSecond: perSecond,
    quotaUsage: ratios,
  }))
}

/** The nodes that the leader does not hear from. Without a leader, those that this node does not hear from. */
function silentNodes(cluster: ClusterStatus | null, reports: readonly NodeProblems[]): NodeProblems[] {
  const responding = new Set(reports.map(({ nodeId }) => nodeId))
  const silent = (cluster?.members ?? []).filter(({ active, nodeId }) => !(active ?? responding.has(nodeId)))
  return silent.map(({ nodeId, problem }) => {
    const text = `the node ${problem ?? 'does not respond'}`
    // The leader may be of another release, and sends only the text.
    const advice = text.includes('instance secret')
      ? { runbook: 'InsiNodeIsolated', cure: 'Give it the same `instanceSecret` as the other nodes, and restart it.' }
      : { runbook: 'InsiNodeDown', cure: CURES.InsiNodeDown }
    return { nodeId, problems: [{ check: 'connection', text, since: null, ...advice }] }
  })
}
