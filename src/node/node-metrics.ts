// Reads the current values of a running node, for a scrape of its metrics and for its load report. The catalog in metrics/ explains them.
import { performance } from 'node:perf_hooks'
import type { Clock } from '../base/clock.ts'
import type { HttpListeners } from '../http/create-http.ts'
import { stderrLines } from '../logging/line-output.ts'
import { PER_TENANT_SERIES, QUOTA_RESOURCES, ROLES } from '../metrics/catalog.ts'
import { keyLabelOf } from '../metrics/key-label.ts'
import { by } from '../metrics/metrics.ts'
import type { MetricsSources, Readings } from '../metrics/metrics.ts'
import { PlainHistogram } from '../metrics/plain-reports.ts'
import type { Samples } from '../metrics/plain-reports.ts'
import type { RedisServer } from '../redis/server.ts'
import { nodeIdOf } from '../replication/identity/address-book.ts'
import { clusterViewOf, lagOf } from '../replication/membership/cluster-view.ts'
import type { Replica } from '../replication/replica/replica.ts'
import type { TlsPeerTransport } from '../replication/transport/peer-transport.ts'
import type { MeasuredKey } from '../services/monitoring/longest-collections.ts'
import type { MachineLoad } from '../services/monitoring/node-reports.ts'
import type { Services } from '../services/services.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { StateReader } from '../state/state-reader.ts'
import { diskSpaceOf } from '../storage/disk-space.ts'

const MS_PER_SECOND = 1_000
const MICROS_PER_MS = 1_000
const CPU_PERIOD_MS_MIN = 1_000
const LONGEST_COUNT = 10
/** So that leaderboards and finished jobs cannot hide a backlog from an alert. */
const GROWING_COUNT = 5

export interface NodeParts {
  readonly clock: Clock
  readonly replica: Pick<Replica, 'status' | 'raftStatus' | 'load' | 'usualRoundTripsMs'>
  readonly state: StateMachine
  readonly transport: TlsPeerTransport
  readonly http: HttpListeners
  readonly redis: RedisServer | null
  readonly services: Services
  /** The node's data directory. */
  readonly directory: string
}

export function metricsSources(parts: NodeParts): MetricsSources {
  return {
    node: async () => ({
      ...replicaReadings(parts),
      ...peerReadings(parts),
      ...storeReadings(parts),
      ...memoryReadings(parts),
      insi_event_loop_busy_seconds_total: performance.eventLoopUtilization().active / MS_PER_SECOND,
      insi_logging_dropped_lines_total: stderrLines.droppedCount,
      ...(await tenantReadings(parts)),
      ...(await diskReadings(parts)),
    }),
    entities: () => tenantSamples(parts.services, parts.state.reader),
  }
}

/** The tenants that use the most, that send the most requests to this node, and that wait longest for it. `other` is the total of all others. */
export async function tenantSamples(
  {
    clock,
    collections,
    keyReads,
    operations,
    shares,
    usage,
  }: Pick<Services, 'shares' | 'clock' | 'collections' | 'keyReads' | 'operations' | 'usage'>,
  reader: Pick<StateReader, 'tenant' | 'usage'>,
): Promise<Samples> {
  const firstBy = (measure: 'recentDurationMs' | 'recentRequests') =>
    operations.traffic
      .ranked(measure)
      .values()
      .map(({ tenantId }) => reader.tenant(tenantId))
      .filter((tenant) => tenant !== undefined)
      .take(usage.topCountMax)
      .map((tenant) => ({ ...tenant, ...operations.traffic.totalsOf(tenant.tenantId) }))
      .toArray()
  const [traffic, timed] = [firstBy('recentRequests'), firstBy('recentDurationMs')]
  const work = shares
    .own()
    .slice(0, usage.topCountMax)
    .flatMap((one) => {
      const tenant = reader.tenant(one.tenantId)
      return tenant === undefined ? [] : [{ ...tenant, ...one }]
    })
  const totals = await usage.totals()
  const { top } = totals
  const names = new Map(
    [...top, ...traffic, ...timed, ...work, { keyUuid: 'other', name: 'other' }].map((one) => [one.keyUuid, one.name]),
  )
  const all = [...top, { keyUuid: 'other', ...totals.others() }]
  const listed = new Map([...top, ...traffic].map(({ tenantId, keyUuid }) => [tenantId, keyUuid]))
  const longest = await collections.sample([...listed.keys()], LONGEST_COUNT)
  return {
    insi_entity_info: [...names].map(([tenant, name]) => [{ entity: tenant, name }, 1]),
    insi_entity_work: work.map((one) => [{ entity: one.keyUuid }, one.perSecond]),
    insi_entity_waiting_requests: work.map((one) => [{ entity: one.keyUuid }, one.waitingCount]),
    insi_entity_disk_bytes: all.map((one) => [{ entity: one.keyUuid }, one.diskBytes]),
    insi_entity_memory_bytes: all.map((one) => [{ entity: one.keyUuid }, one.memoryBytes]),
    insi_entity_events: all.map((one) => [{ entity: one.keyUuid }, one.events]),
    insi_entity_subscribers: all.map((one) => [{ entity: one.keyUuid }, one.subscribers]),
    insi_entity_requests_total: traffic.map((one) => [{ entity: one.keyUuid }, one.requests]),
    insi_entity_rate_limited_total: traffic.map((one) => [{ entity: one.keyUuid }, one.rejected]),
    insi_entity_latency_seconds: timed.map(({ byBucket, durationMs, keyUuid }) => [
      { entity: keyUuid },
      new PlainHistogram(PER_TENANT_SERIES.insi_entity_latency_seconds.buckets, byBucket, durationMs),
    ]),
    insi_entity_own_latency_seconds_total: timed.map((one) => [{ entity: one.keyUuid }, one.ownMs / MS_PER_SECOND]),
    insi_entity_cache_reads_total: traffic.flatMap(({ tenantId, keyUuid }) =>
      Object.entries(keyReads.ofCache(tenantId)).map(([result, count]) => [{ entity: keyUuid, result }, count]),
    ),
    insi_entity_cache_evictions_total: traffic.map(({ tenantId, keyUuid }) => [
      { entity: keyUuid },
      reader.usage(tenantId, clock.nowMs()).evictions,
    ]),
    insi_entity_collection_members: [...listed.values()].flatMap((tenant, at) =>
      lengthSamples(tenant, longest[at] ?? []),
    ),
    insi_entity_quota_usage_ratio: top.flatMap(({ keyUuid, ratios }) =>
      QUOTA_RESOURCES.map((resource) => [{ entity: keyUuid, resource }, ratios[resource]]),
    ),
  }
}

function lengthSamples(tenant: string, longest: readonly MeasuredKey[]) {
  const isQueue = ({ isConsumed, type }: MeasuredKey): boolean => type === 'list' || (type === 'zset' && isConsumed)
  const growing = longest
    .slice(LONGEST_COUNT)
    .filter(({ growthPerMinute }) => (growthPerMinute ?? 0) > 0)
    .sort((one, other) => Number(isQueue(other)) - Number(isQueue(one)))
  const samples = [...longest.slice(0, LONGEST_COUNT), ...growing.slice(0, GROWING_COUNT)].map(
    ({ db, members, name, type }) =>
      [{ entity: tenant, db: String(db), key: keyLabelOf(name), type }, members] as const,
  )
  // Two keys can have the same labels, for example in both spaces of a database.
  const texts = samples.map(([labels]) => JSON.stringify(labels))
  return samples.filter((_, at) => texts.indexOf(texts[at] ?? '') === at)
}

export function replicaReadings({ clock, replica }: Pick<NodeParts, 'clock' | 'replica'>): Readings {
  const status = replica.status()
  const load = replica.load()
  const raft = replica.raftStatus()
  const view = raft === undefined ? null : clusterViewOf(raft, status.clusterId)
  const members = view?.members ?? []
  const voterCount = members.filter((member) => member.role === 'voter').length
  const peers = (raft?.role === 'leader' ? [...raft.peers] : []).map(
    ([memberId, peer]) => [{ peer: nodeIdOf(memberId) }, peer] as const,
  )
  const { diskBusySinceMs, slowNode } = status
  return {
    insi_raft_role: by('role', Object.fromEntries(ROLES.map((role) => [role, role === status.role]))),
    insi_raft_is_leader: status.role === 'leader',
    insi_raft_has_leader: status.leader !== null && raft?.committing === true,
    insi_raft_term: status.term,
    insi_raft_commit_index: status.commitIndex,
    insi_raft_applied_index: status.appliedIndex,
    insi_raft_last_index: status.lastIndex,
    insi_raft_membership_index: view?.membershipIndex ?? 0,
    insi_raft_quarantined: status.quarantined !== null,
    insi_raft_bootstrap_refused: status.isBootstrapRefused,
    insi_raft_restoring: status.isRestoring,
    insi_raft_members: by('role', { voter: voterCount, learner: members.length - voterCount }),
    insi_raft_quorum_margin: view?.quorum.margin ?? null,
    insi_raft_peer_lag_entries: peers.flatMap(([labels, peer]) => {
      const lag = lagOf(peer, status.lastIndex)
      return lag === null ? [] : [[labels, lag] as const]
    }),
    insi_raft_peer_active: peers.map(([peer, { active }]) => [peer, active]),
    insi_raft_peer_storing: peers.map(([peer, { storing }]) => [peer, storing]),
    insi_peer_slow: slowNode ? [[{ peer: slowNode.nodeId, cause: slowNode.cause }, 1]] : [],
    insi_snapshot_progress_bytes: (status.transfers?.progress ?? [])
      .filter(({ direction }) => direction === 'to')
      .map(({ node, sizeBytes }) => [{ peer: node }, sizeBytes]),
    insi_copy_lacks_room: (status.transfers?.lackOfRoom ?? null) !== null,
    insi_proposals_pending: load.pendingProposalCount,
    insi_reads_pending: load.pendingReadCount,
    insi_log_entries: load.logEntryCount,
    insi_log_size_bytes: load.logSizeBytes,
    insi_disk_short: status.diskRoom !== 'ample',
    insi_disk_writes_rejected: status.areDisksFull,
    insi_disk_stalled_seconds:
      diskBusySinceMs === null ? 0 : Math.max(0, clock.monotonicMs() - diskBusySinceMs) / MS_PER_SECOND,
  }
}

function peerReadings({ http, redis, replica, services, transport }: NodeParts): Readings {
  const { counters } = transport
  const skewsMs = new Map(transport.clockSkewsMs())
  if (services.clockAheadMs() > 0) skewsMs.set('the cluster', services.clockAheadMs())
  const inSeconds = (durationsMs: ReadonlyMap<string, number>) =>
    by('peer', Object.fromEntries([...durationsMs].map(([peer, durationMs]) => [peer, durationMs / MS_PER_SECOND])))
  return {
    insi_peer_bytes_total: by('direction', { sent: counters.sentBytes, received: counters.receivedBytes }),
    insi_peer_messages_total: by('direction', { sent: counters.sentFrames, received: counters.receivedFrames }),
    insi_peer_dials_failed_total: counters.dialsFailed,
    insi_peer_rtt_seconds: inSeconds(transport.roundTripsMs()),
    insi_peer_usual_rtt_seconds: inSeconds(replica.usualRoundTripsMs),
    insi_peer_clock_skew_seconds: inSeconds(skewsMs),
    insi_peer_refused_total: by('reason', counters.refused),
    insi_peer_messages_dropped_total: by('reason', {
      queue_full: counters.droppedQueueFull,
      unreachable: counters.droppedUnreachable,
      too_large: counters.droppedTooLarge,
    }),
    insi_redis_blocked_clients: services.waiters.count,
    insi_http_connections: by('listener', {
      public: http.public.connectionCount,
      private: http.private.connectionCount,
      ops: http.ops?.connectionCount ?? 0,
      redis: redis?.connectionCount ?? 0,
      raft: counters.connectionsOpen,
    }),
  }
}

function memoryReadings({ services }: NodeParts): Readings {
  const budgets = Object.entries(services.memory)
  return {
    insi_client_memory_bytes: budgets.map(([kind, { totalBytes }]) => [{ kind }, totalBytes]),
    insi_client_memory_limit_bytes: budgets.map(([kind, { totalBytesMax }]) => [{ kind }, totalBytesMax]),
  }
}

function storeReadings({ services, state }: NodeParts): Readings {
  const { checkedBytes, completedAtMs, lostValueCount } = services.scrubber.status
  const protection = services.protection.current
  const scrub: Readings = {
    insi_state_lost_values: lostValueCount,
    insi_declarations_refused: services.declared.refusedCount,
    insi_backup_protected: protection === undefined ? null : protection.problem === null,
    insi_backup_restorable_timestamp_seconds:
      protection === undefined || services.protection.isUnchecked
        ? null
        : new Date(protection.restorableUntil ?? 0).getTime() / MS_PER_SECOND,
    insi_log_archived_timestamp_seconds: services.logFeed.archivedMs / MS_PER_SECOND,
    insi_log_archive_gap_timestamp_seconds: services.logFeed.gapMs / MS_PER_SECOND,
    insi_blobs_missing: services.blobs.missingCount,
    insi_scrub_completed_timestamp_seconds: completedAtMs === null ? null : completedAtMs / MS_PER_SECOND,
    insi_scrub_bytes_total: by('part', checkedBytes),
  }
  const figures = state.figures()
  if (figures === null) return scrub
  return {
    ...scrub,
    insi_state_fetched_records_total: state.reader.coldReads?.fetchedCount ?? 0,
    insi_state_tables: figures.tableCount,
    insi_state_tables_bytes: figures.tablesSizeBytes,
    insi_state_compaction_seconds_total: figures.compactionSeconds,
    insi_state_compaction_bytes_total: by('direction', {
      read: figures.compactionReadBytes,
      written: figures.compactionWrittenBytes,
    }),
  }
}

export async function tenantReadings({ services, state }: Pick<NodeParts, 'services' | 'state'>): Promise<Readings> {
  const { cacheGroup, events, keyReads, operations, usage } = services
  const { activeCount, deletingCount, evictions, nearQuota, nearQuotaCount, ratioMax, sums } = await usage.totals()
  const cache = cacheGroup.figures
  return {
    insi_event_subscribers: events.hub.count,
    insi_watchers: services.watches.count,
    insi_live_views: services.liveViews.counts.followed,
    insi_event_applied_total: operations.appliedEventCount,
    insi_event_frames_sent_total: events.hub.counters.sentFrameCount,
    insi_event_subscribers_dropped_total: events.hub.counters.slowSubscriberCount,
    insi_key_reads_total: Object.entries(keyReads.totals).flatMap(([space, reads]) =>
      Object.entries(reads).map(([result, count]) => [{ space, result }, count]),
    ),
    insi_cache_leader_waiting: cacheGroup.isWaiting,
    insi_cache_size_bytes: cache.sizeBytes,
    insi_cache_limit_bytes: cache.sizeBytesMax,
    insi_cache_evicts: cache.evicts,
    insi_cache_copy_declined: cacheGroup.guard.hasDeclined,
    insi_cache_copies_out_of_sync: cache.outOfSyncCount,
    insi_cache_emptied_timestamp_seconds: cache.emptiedAtMs / MS_PER_SECOND,
    insi_cache_entries: state.reader.cacheEntryCount,
    insi_cache_evictions: evictions,
    insi_entities: by('status', { active: activeCount, deleting: deletingCount }),
    insi_entities_disk_bytes: sums.disk,
    insi_entities_memory_bytes: sums.memory,
    insi_entities_events: sums.events,
    insi_entities_subscribers: sums.subscribers,
    insi_entity_quota_usage_ratio_max: by('resource', ratioMax),
    insi_refusals_total: services.refusals.recent.map(({ count, reason, tenant }) => [{ tenant, reason }, count]),
    insi_entities_near_quota: by('resource', nearQuotaCount),
    insi_near_quota_usage_ratio: QUOTA_RESOURCES.flatMap((resource) =>
      nearQuota[resource].map(([tenant, ratio]) => [{ tenant, resource }, ratio]),
    ),
  }
}

async function diskReadings({ directory }: NodeParts): Promise<Readings> {
  const space = await diskSpaceOf(directory)
  return { insi_disk_free_bytes: space?.freeBytes ?? null, insi_disk_size_bytes: space?.sizeBytes ?? null }
}

/** Returns a function that measures the processor time since it was last called, and the free space on the disk of `directory`. */
export function machineLoadOf(directory: string, clock: Clock): () => Promise<MachineLoad> {
  let cpuCores = 0
  let last = { timeMs: clock.monotonicMs(), cpu: process.cpuUsage() }
  return async () => {
    const now = { timeMs: clock.monotonicMs(), cpu: process.cpuUsage() }
    const periodMs = now.timeMs - last.timeMs
    if (periodMs >= CPU_PERIOD_MS_MIN) {
      const { system, user } = process.cpuUsage(last.cpu)
      cpuCores = Number(((system + user) / MICROS_PER_MS / periodMs).toFixed(2))
      last = now
    }
    return { cpuCores, diskFreeBytes: (await diskSpaceOf(directory))?.freeBytes ?? null }
  }
}
