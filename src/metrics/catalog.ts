// All metrics of a node with their type, unit, labels and help text. docs/reference/METRICS.md is generated from this catalog, and dashboards
// and alerts are checked against it. Names end with their unit, counters with `_total`, and durations are in seconds.
import { LATENCY_BUCKETS_MS } from '../contract/limits.ts'
import { seriesTable } from './series.ts'

/** Label values that are known in advance. Their series start at 0 instead of being absent. */
export const STATUS_CLASSES = ['2xx', '4xx', '5xx', 'other'] as const
export const ROLES = ['joining', 'follower', 'preCandidate', 'candidate', 'leader', 'learner'] as const
export const PROPOSAL_OUTCOMES = [
  'applied',
  'overloaded',
  'no_leader',
  'outcome_unknown',
  'stopping',
  'quarantined',
  'upgrade_pending',
] as const
export const WRITE_PHASES = ['queue', 'append', 'fsync', 'replicate', 'apply'] as const
export const QUOTA_RESOURCES = ['disk', 'memory', 'events', 'subscribers', 'keys'] as const

/** Upper bounds of histogram buckets. */
const DISK_BUCKETS_SECONDS = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1] as const
/** For snapshots, from a nearly empty state to several gigabytes. */
const SNAPSHOT_BUCKETS_SECONDS = [0.01, 0.05, 0.1, 0.5, 1, 5, 10, 30, 60, 120, 300] as const
const ROUND_BUCKETS_SECONDS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 5] as const
/** Only a few buckets, because every route has its own histogram. */
const REQUEST_BUCKETS_SECONDS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.5, 2.5] as const
/** Each bound is at most twice the one before, which limits the error of a quantile to that factor. */
const SERVICE_BUCKETS_SECONDS = [0.0025, 0.005, 0.01, 0.02, 0.04, 0.07, 0.125, 0.25, 0.5, 1, 2, 4] as const

export const HTTP_SERIES = seriesTable({
  insi_service_requests_total: {
    labels: ['protocol', 'result'],
    help: 'Requests that count for the service level, by protocol (`http` or `redis`) and result: `ok`, or `failed` because of the cluster. Excludes administration, and errors for which the client is to blame.',
  },
  insi_service_latency_seconds: {
    labels: ['protocol'],
    buckets: SERVICE_BUCKETS_SECONDS,
    help: "Time that the cluster needed for these requests. Excludes files, streams, ranges of keys, and the time that a client or its tenant's own scripts and backlog add.",
  },
  insi_http_requests_total: {
    labels: ['route', 'status'],
    help: 'Requests by route name (`none` if the route does not exist) and status class. Excludes API requests that get 503 while the node has no cluster, as during a restore.',
  },
  insi_http_request_duration_seconds: {
    labels: ['route'],
    buckets: REQUEST_BUCKETS_SECONDS,
    help: 'Time from receiving the headers to sending the response, by route name. Excludes the routes of the ops listener and of settings.',
  },
  insi_http_requests_in_flight: { unit: 'requests', help: 'Requests in progress.' },
  insi_redis_commands_total: {
    unit: 'count',
    labels: ['command', 'result'],
    help: 'Commands of Redis clients, by name and result: `ok` or `error`.',
  },
  insi_redis_command_duration_seconds: {
    labels: ['result', 'waited'],
    buckets: REQUEST_BUCKETS_SECONDS,
    help: 'Time from receiving a command of a Redis client to its reply. Commands that arrive together are answered together. Only commands that their own client has delayed, for example by exceeding its rate limit, have the label `waited`.',
  },
  insi_redis_server_errors_total: {
    unit: 'count',
    help: 'Commands of Redis clients that failed because of the server, like a 5xx response. Not counted while the node has no cluster. All other errors are mistakes of the client.',
  },
  insi_redis_blocked_clients: {
    unit: 'count',
    help: 'Redis clients that wait in a blocking command, such as the idle workers of a queue. Their waiting is not part of any latency.',
  },
  insi_http_connections: {
    unit: 'count',
    labels: ['listener'],
    help: 'Open connections by listener, including that for Redis clients. `raft` includes incoming and outgoing connections between nodes.',
  },
  insi_event_loop_busy_seconds_total: {
    help: 'Time in which the thread that handles requests was not idle. At a rate of 1, the node has no capacity left.',
  },
  insi_logging_dropped_lines_total: {
    unit: 'count',
    help: 'Log lines that were dropped because stderr was not read or could not be written.',
  },
  insi_client_memory_bytes: {
    labels: ['kind'],
    help: 'Memory that clients make this node hold: for `requests` and connections, for `streams`, for the `transfers` of files, for `arriving` bodies, for `unread` responses, and for the unread `messages` of Redis clients.',
  },
  insi_client_memory_limit_bytes: {
    labels: ['kind'],
    help: 'The limit of that memory. A tenant can use up to half of what other tenants are not using.',
  },
  insi_tls_certificate_not_after_timestamp_seconds: {
    help: 'Earliest expiration time in the certificate chain that clients need, as a Unix timestamp. NaN without TLS.',
  },
  insi_tls_certificate_refused: {
    unit: 'none',
    help: '1 while the certificate files are invalid and the node keeps using the previous certificate.',
  },
  insi_service_accounts_refused: {
    unit: 'none',
    help: '1 while `service-accounts.json` is invalid or unreadable, and the node keeps the accounts that it has.',
  },
  insi_rate_limited_total: {
    unit: 'requests',
    labels: ['limiter', 'class'],
    help: 'Requests rejected with 429, by limiter (`address` or `key`) and class of requests.',
  },
  insi_rate_token_requests_total: {
    labels: ['result'],
    help: 'Requests to the leader for rate limit tokens: `answered`, `refused` because the node was not the leader, or `lost`.',
  },
})

const BATCH_BUCKETS_ENTRIES = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024] as const

export const RAFT_SERIES = seriesTable({
  insi_raft_role: { unit: 'none', labels: ['role'], help: "1 for the node's current role, 0 for all others." },
  insi_raft_is_leader: { unit: 'none', help: '1 if the node is the leader.' },
  insi_raft_has_leader: { unit: 'none', help: '1 if the node knows a leader that can commit writes.' },
  insi_raft_term: { unit: 'none', help: 'Current Raft term.' },
  insi_raft_commit_index: { unit: 'none', help: 'Highest log index known to be committed.' },
  insi_raft_applied_index: { unit: 'none', help: 'Highest log index applied to the state.' },
  insi_raft_last_index: { unit: 'none', help: 'Index of the last log entry.' },
  insi_raft_membership_index: { unit: 'none', help: 'Index of the log entry that set the current membership.' },
  insi_raft_quarantined: { unit: 'none', help: '1 if the node does not serve requests because its data is damaged.' },
  insi_raft_bootstrap_refused: {
    unit: 'none',
    help: '1 while the default leader has an empty data directory but does not bootstrap a new cluster, because one may already exist.',
  },
  insi_raft_restoring: {
    unit: 'none',
    help: '1 while the default leader restores the cluster and makes progress. That does not count as a refusal to bootstrap.',
  },
  insi_raft_members: {
    unit: 'count',
    labels: ['role'],
    help: 'Members of the cluster known to this node, by role (`voter` or `learner`).',
  },
  insi_raft_quorum_margin: {
    unit: 'count',
    help: 'Leader only: how many more voters can fail before the quorum is lost. Counts only voters that can store data. NaN on other nodes.',
  },
  insi_raft_peer_lag_entries: {
    labels: ['peer'],
    help: 'Leader only: number of log entries each peer is behind, if that is known.',
  },
  insi_raft_peer_active: {
    unit: 'none',
    labels: ['peer'],
    help: 'Leader only: 1 for each peer that has responded within the election timeout.',
  },
  insi_raft_peer_storing: {
    unit: 'none',
    labels: ['peer'],
    help: 'Leader only: 1 for each peer that responds and writes entries to its disk. 0 if it is down or its disk hangs.',
  },
  insi_raft_role_changes_total: { unit: 'count', help: 'Number of changes of role, term or leader.' },
  insi_raft_leader_changes_total: { unit: 'count', help: 'Number of times the node learned of a different leader.' },
  insi_raft_elections_total: { unit: 'count', help: 'Elections started by this node.' },
  insi_write_phase_duration_seconds: {
    labels: ['phase'],
    buckets: DISK_BUCKETS_SECONDS,
    help: "Leader only: time that writes spend in each phase. `queue`: waiting to be processed. `append`: being added to the log in memory. `fsync`: being written to the leader's own disk. `replicate`: being stored by a majority, in parallel with `fsync`. `apply`: being applied to the state.",
  },
  insi_proposals_total: { unit: 'requests', labels: ['outcome'], help: 'Writes received by this node, by outcome.' },
  insi_proposals_pending: {
    unit: 'requests',
    help: 'Writes waiting for their result on this node, including writes forwarded by other nodes.',
  },
  insi_proposal_batch_entries: {
    buckets: BATCH_BUCKETS_ENTRIES,
    help: 'Number of proposals that the leader appends to the log in one batch.',
  },
  insi_proposal_batch_bytes_total: { help: 'Bytes of proposals that the leader appended to the log.' },
  insi_forwarded_proposals_total: { unit: 'requests', help: 'Writes that this node forwarded to the leader.' },
  insi_read_rounds_total: {
    unit: 'count',
    labels: ['result'],
    help: 'Rounds of read barriers, by result (`confirmed` or `failed`).',
  },
  insi_read_round_reads_total: { unit: 'requests', help: 'Reads that waited for a read barrier.' },
  insi_read_round_duration_seconds: { buckets: ROUND_BUCKETS_SECONDS, help: 'Duration of one round of read barriers.' },
  insi_reads_pending: { unit: 'requests', help: 'Reads waiting for a read barrier.' },
  insi_snapshots_total: {
    unit: 'count',
    labels: ['direction', 'result'],
    help: 'Snapshots `sent` or `installed`, by result (`ok` or `failed`).',
  },
  insi_snapshot_bytes_total: { labels: ['direction'], help: 'Bytes of snapshots sent or installed.' },
  insi_snapshot_progress_bytes: {
    labels: ['peer'],
    help: 'Leader only: how much of a snapshot has been sent, for each peer that is receiving one.',
  },
  insi_copy_lacks_room: {
    unit: 'none',
    help: '1 while a copy of the data from or to this node has to be repeated, because its disk has no room.',
  },
  insi_snapshot_duration_seconds: {
    labels: ['direction'],
    buckets: SNAPSHOT_BUCKETS_SECONDS,
    help: 'Time to send or install a snapshot, starting with its first chunk.',
  },
  insi_peer_bytes_total: {
    labels: ['direction'],
    help: 'Bytes `sent` to and `received` from other nodes, before encryption.',
  },
  insi_peer_messages_total: {
    unit: 'count',
    labels: ['direction'],
    help: 'Frames `sent` to and `received` from other nodes.',
  },
  insi_peer_rtt_seconds: {
    labels: ['peer'],
    help: 'Round-trip time of the last ping to each connected node, including event loop delays on both sides. A ping is sent about once per second.',
  },
  insi_peer_usual_rtt_seconds: {
    labels: ['peer'],
    help: 'Shortest round-trip time to each member in the last one to two days, or since one of the two nodes has moved.',
  },
  insi_peer_slow: {
    unit: 'none',
    labels: ['peer', 'cause'],
    help: '1 for the node that is much slower than the others because of its `disk`, `network` or `processor`. Every node reports it. Absent if no node is slow.',
  },
  insi_peer_clock_skew_seconds: {
    labels: ['peer'],
    help: "How far the clock of each connected node was ahead of this node's clock at the last ping. Accurate to half the round-trip time. The peer `the cluster` appears while the cluster's time is ahead of most clocks.",
  },
  insi_peer_dials_failed_total: { unit: 'count', help: 'Failed connection attempts to other nodes.' },
  insi_peer_refused_total: {
    unit: 'count',
    labels: ['reason'],
    help: 'Peer connections that were rejected or closed, by reason.',
  },
  insi_peer_messages_dropped_total: {
    unit: 'count',
    labels: ['reason'],
    help: 'Messages between nodes that were dropped. Outgoing: `queue_full`, `unreachable` or `too_large`. Incoming: `overloaded`.',
  },
})

export const STORAGE_SERIES = seriesTable({
  insi_log_fsync_duration_seconds: { buckets: DISK_BUCKETS_SECONDS, help: 'Duration of each fsync of the log.' },
  insi_log_cut_entries_total: { help: 'Entries removed from the front of the log.' },
  insi_log_entries: { help: 'Number of entries in the log.' },
  insi_log_size_bytes: { help: 'Size of the log.' },
  insi_state_apply_duration_seconds: { buckets: DISK_BUCKETS_SECONDS, help: 'Time to apply a batch of entries.' },
  insi_state_applied_entries_total: { help: 'Number of entries applied.' },
  insi_state_tables: { unit: 'count', help: 'Number of LevelDB table files.' },
  insi_state_tables_bytes: {
    help: "Size of the LevelDB tables, rounded to whole MiB per level. Does not include data that is still in LevelDB's log.",
  },
  insi_state_compaction_seconds_total: {
    help: 'Time LevelDB has spent on compactions, rounded to whole seconds per level.',
  },
  insi_state_compaction_bytes_total: {
    labels: ['direction'],
    help: 'Bytes `read` and `written` by LevelDB compactions, rounded to whole MiB per level.',
  },
  insi_state_fetched_records_total: {
    unit: 'count',
    help: 'Records that were read in other threads because lookups were slow. It rises while the data in use does not fit into memory.',
  },
  insi_declarations_refused: {
    unit: 'count',
    help: "Tenants in this node's configuration whose declaration cannot be applied. The log says why.",
  },
  insi_state_lost_values: {
    unit: 'count',
    help: 'Values lost to disk damage. Writing or deleting their keys lowers the number.',
  },
  insi_blobs_missing: { unit: 'count', help: 'Files whose content this node still has to copy from another node.' },
  insi_scrub_bytes_total: {
    labels: ['part'],
    help: 'Data checked for damage in the background: `files` by checksum, and `records` individually.',
  },
  insi_backup_protected: {
    unit: 'none',
    help: '1 if the cluster would be restored from its backup location after a loss, and 0 if not, or only with outdated data. Use the minimum of all nodes. NaN if this node does not know.',
  },
  insi_backup_restorable_timestamp_seconds: {
    help: 'Latest time that the backups or the archived log can restore, as a Unix timestamp. Use the maximum of all nodes. 0 if there is none, and NaN if this node does not know.',
  },
  insi_log_archive_gap_timestamp_seconds: {
    help: 'When this node last lacked log entries that the archiver needed, as a Unix timestamp. 0 if it never has.',
  },
  insi_log_archived_timestamp_seconds: {
    help: 'Latest time that the archived log can restore, as a Unix timestamp. Use the maximum of all nodes. 0 if nothing has archived the log of this node.',
  },
  insi_scrub_completed_timestamp_seconds: {
    help: 'When the last full check that found no damage was completed. NaN until the first check after a restart has finished.',
  },
  insi_disk_stalled_seconds: {
    help: 'Age of the oldest disk write in progress (log sync or state batch). 0 if there is none.',
  },
  insi_disk_short: { unit: 'none', help: "1 while the node's disk is almost full." },
  insi_disk_writes_rejected: {
    unit: 'none',
    help: '1 while the cluster rejects writes that add data, because most disks are almost full.',
  },
  insi_disk_free_bytes: { help: 'Free space on the file system of the data directory.' },
  insi_disk_size_bytes: { help: 'Size of the file system of the data directory.' },
})

/** The usage and activity of all tenants together. None of them has the label `entity`. */
export const TENANT_SERIES = seriesTable({
  insi_event_subscribers: { unit: 'count', help: 'Event subscribers connected to this node.' },
  insi_event_applied_total: { unit: 'count', help: 'Published events applied by this node. The same on every node.' },
  insi_event_frames_sent_total: { unit: 'count', help: 'Event frames sent to subscribers.' },
  insi_event_subscribers_dropped_total: {
    unit: 'count',
    help: 'Subscribers disconnected by this node because they were too slow.',
  },
  insi_live_views: {
    unit: 'count',
    help: 'Redis commands that clients follow on this node. Each of their connections is also a subscriber.',
  },
  insi_watchers: { unit: 'count', help: 'Key watchers connected to this node.' },
  insi_key_reads_total: {
    unit: 'requests',
    labels: ['space', 'result'],
    help: 'Reads of single keys by this node, from the `value` store or the `cache`, by result (`hit` or `miss`). Includes Redis commands, batches, transactions and scripts. What runs on the leader is counted there.',
  },
  insi_cache_leader_waiting: {
    unit: 'none',
    help: '1 while this node leads the cluster, but the cache has no leader yet. The log says what it is waiting for.',
  },
  insi_cache_size_bytes: {
    help: "Memory that this node's copy of the cache uses, including the overhead of each entry.",
  },
  insi_cache_limit_bytes: { help: 'The limit of that memory for all tenants together.' },
  insi_cache_evicts: {
    unit: 'none',
    help: '1 if a full cache evicts entries, 0 if it rejects writes (`cache.eviction`).',
  },
  insi_cache_copies_out_of_sync: {
    unit: 'count',
    help: 'Members that writes to the cache do not wait for, because they are down, too slow, or still receiving their copy.',
  },
  insi_cache_copy_declined: {
    unit: 'none',
    help: '1 while this node has no copy of the cache, because it does not fit into its memory.',
  },
  insi_cache_emptied_timestamp_seconds: {
    help: 'When this node found that all cache entries were lost, as a Unix timestamp. 0 if that has not happened since it started.',
  },
  insi_cache_entries: {
    help: 'Number of cache entries of all tenants and root. Includes expired entries that have not been removed yet. NaN after a restart until the entries have been counted.',
  },
  insi_cache_evictions: {
    unit: 'entries',
    help: 'Cache entries evicted to make room for others. Covers existing tenants only. Like the `insi_entities` metrics, it can be 5 seconds old.',
  },
  insi_entities: {
    unit: 'count',
    labels: ['status'],
    help: 'Number of tenants by status (`active` or `deleting`), excluding root.',
  },
  insi_entities_disk_bytes: { help: 'Size of all keys and values in the value store, for all tenants and root.' },
  insi_entities_memory_bytes: { help: 'Size of all keys and values in the cache, for all tenants and root.' },
  insi_entities_events: {
    unit: 'count',
    help: 'Events counted in the current quota windows, for all tenants and root.',
  },
  insi_entities_subscribers: { unit: 'count', help: 'Subscribers on all nodes, for all tenants and root.' },
  insi_entity_quota_usage_ratio_max: {
    labels: ['resource'],
    help: 'Usage of the tenant closest to its limit, by resource. 1 means that the limit is reached.',
  },
  insi_refusals_total: {
    unit: 'requests',
    labels: ['tenant', 'reason'],
    help: 'HTTP requests and Redis commands that were refused, and connections that a limit has closed, by the name of the tenant, or `(unknown)` before a login. The reason is a quota (`disk`, `memory`, `events`, `subscribers`, `keys`), `size`, `time`, `flush`, `permission`, `rate`, `capacity`, or `protocol` for requests that do not arrive properly. Each reason has up to 20 tenants, and `(others)`. A series ends 15 minutes after its last refusal.',
  },
  insi_near_quota_usage_ratio: {
    labels: ['tenant', 'resource'],
    help: 'Ratio of usage to limit, by the name of the tenant. Only for tenants that use at least 90%, and at most 20 for each resource.',
  },
  insi_entities_near_quota: {
    unit: 'count',
    labels: ['resource'],
    help: 'Number of tenants that use at least 90% of their limit, by resource.',
  },
})

export const SERIES = {
  ...seriesTable({
    insi_build_info: {
      unit: 'none',
      labels: ['version', 'runtime', 'node'],
      help: 'Always 1. The labels contain the release, the runtime version and the node name.',
    },
  }),
  ...HTTP_SERIES,
  ...RAFT_SERIES,
  ...STORAGE_SERIES,
  ...TENANT_SERIES,
}

export type SeriesName = keyof typeof SERIES

/** Served separately on /metrics/entities. Each metric lists only a few tenants, see `metrics.entitiesTop`. */
export const PER_TENANT_SERIES = seriesTable({
  insi_entity_info: {
    unit: 'none',
    labels: ['entity', 'name'],
    help: 'Always 1. The labels contain the key UUID and the name of each tenant in the metrics below.',
  },
  insi_entity_disk_bytes: {
    labels: ['entity'],
    help: 'Size of the values of each tenant, by key UUID. `other` is the total of all tenants that are not listed individually.',
  },
  insi_entity_memory_bytes: { labels: ['entity'], help: 'Size of the cache entries of each tenant.' },
  insi_entity_events: {
    unit: 'count',
    labels: ['entity'],
    help: 'Events counted in the current quota window of each tenant.',
  },
  insi_entity_subscribers: { unit: 'count', labels: ['entity'], help: 'Subscribers of each tenant on all nodes.' },
  insi_entity_requests_total: {
    labels: ['entity'],
    help: 'Requests that this node received from each of the busiest tenants, including rejected ones.',
  },
  insi_entity_latency_seconds: {
    labels: ['entity'],
    buckets: LATENCY_BUCKETS_MS.map((boundMs) => boundMs / 1_000),
    help: `Time that this node took to answer the tenants whose requests took longest in total in the last few minutes. Each has ${LATENCY_BUCKETS_MS.length + 3} series. Excludes refused requests, files, streams, ranges of keys, blocking, and waiting for a slow client.`,
  },
  insi_entity_own_latency_seconds_total: {
    labels: ['entity'],
    help: 'The part of that time which each of these tenants has caused with its own scripts, large commands, queued requests and rate limits. The cluster has caused the rest.',
  },
  insi_entity_work: {
    unit: 'none',
    labels: ['entity'],
    help: 'Work per second on this node in the last few seconds, for the tenants with the most. A small HTTP request counts as 1, and so do 4 KiB of written data.',
  },
  insi_entity_waiting_requests: {
    unit: 'requests',
    labels: ['entity'],
    help: 'Requests of each of these tenants that wait in its queues on this node.',
  },
  insi_entity_rate_limited_total: {
    unit: 'requests',
    labels: ['entity'],
    help: "Requests from each of these tenants that this node rejected with 429 because of the tenant's rate limit.",
  },
  insi_entity_cache_reads_total: {
    unit: 'requests',
    labels: ['entity', 'result'],
    help: 'Reads of single cache entries by each of these tenants on this node, by result (`hit` or `miss`).',
  },
  insi_entity_cache_evictions_total: {
    unit: 'entries',
    labels: ['entity'],
    help: 'Cache entries of each of these tenants that were evicted to make room. The same on every node.',
  },
  insi_entity_collection_members: {
    unit: 'count',
    labels: ['entity', 'db', 'key', 'type'],
    help: 'Length of the ten longest lists, sorted sets and streams of each listed tenant, and of up to five more of its hundred longest that have grown in the last minute. Every node reports them, so combine the nodes with `max`.',
  },
  insi_entity_quota_usage_ratio: {
    labels: ['entity', 'resource'],
    help: 'Ratio of usage to limit for each tenant and resource. Excludes unlimited resources and `other`.',
  },
})
