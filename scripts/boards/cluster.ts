// The dashboard for a whole cluster: an overview, leadership and members, requests, replication, and the reconciler.
import { HTTP, PROTOCOLS, REDIS, serviceLatencies } from '../alerts/records.ts'
import { graph, table, timeline } from './board.ts'
import type { Board, Panel } from './board.ts'
import { OVERVIEW } from './overview.ts'
import { cluster, freeShares, hitRatio, quantile, rate, recently } from './promql.ts'
import { RECONCILER } from './reconciler.ts'
import { NODE_ROLE, NODE_STATE, ofPeers } from './states.ts'
import { ANNOTATIONS, CLUSTER_VARIABLES } from './variables.ts'

const perSecond = (series: string, matchers?: string): string => `sum(${rate(cluster(series, matchers))})`

const REDIS_ERRORS = perSecond(REDIS.all[0], 'result="error"')
const PHASES = 'insi_write_phase_duration_seconds_bucket'

const MEMBERS: readonly Panel[] = [
  timeline(
    8,
    'Leader',
    {
      description: 'The leader over time. Gaps mean that it was not scraped.',
      height: 7,
      texts: { 0: 'follower', 1: 'leader' },
    },
    [`max by (pod) (${cluster('insi_raft_is_leader')})`, '{{pod}}'],
  ),
  table(
    16,
    'Nodes',
    {
      description:
        'A node that is behind cannot become the leader. A different version means that an upgrade is in progress.',
      height: 7,
      columns: {
        pod: { title: 'Node' },
        F: { title: 'State', ...NODE_STATE.look },
        version: { title: 'Version', width: 80 },
        B: { title: 'Role', width: 80, texts: NODE_ROLE.texts },
        C: { title: 'Lag (entries)', width: 120 },
        D: { title: 'Up since', unit: 'dateTimeFromNow' },
        E: {
          title: 'Free disk',
          unit: 'percentunit',
          decimals: 0,
          width: 90,
          thresholds: [
            [null, 'red'],
            [0.15, 'green'],
          ],
        },
      },
    },
    [`max by (pod, version) (${cluster('insi_build_info')})`, ''],
    [NODE_ROLE.expression, ''],
    [
      // The nodes are scraped at different times, so only the leader can compare them.
      `max by (pod) (${ofPeers('insi_raft_peer_lag_entries')})` +
        ` or max by (pod) (${cluster('insi_raft_is_leader')} == 1) * 0`,
      '',
    ],
    [`max by (pod) (${cluster('process_start_time_seconds')}) * 1000`, ''],
    [`max by (pod) (${freeShares()})`, ''],
    [NODE_STATE.expression, ''],
  ),
]

const REPLICATION: readonly Panel[] = [
  graph(
    12,
    'Lag',
    {
      description: 'How far behind the log of each node is, as seen by the leader.',
      unit: 'count:entries',
      decimals: 0,
      min: 0,
    },
    [`max by (peer) (${cluster('insi_raft_peer_lag_entries')})`, '{{peer}}'],
  ),
  graph(
    12,
    'Elections',
    {
      description: 'Started by each node in ten minutes. A healthy cluster has none.',
      unit: 'count:elections',
      decimals: 0,
      min: 0,
    },
    [recently(cluster('insi_raft_elections_total')), '{{pod}}'],
  ),
  graph(
    12,
    'Writes by outcome',
    {
      description:
        'All nodes. In normal operation, there is only `applied`, which includes writes that a quota or full disks have refused.',
      unit: 'wps',
      min: 0,
      isStacked: true,
      colors: { applied: 'green' },
    },
    [`sum by (outcome) (${rate(cluster('insi_proposals_total'))}) > 0`, '{{outcome}}'],
  ),
  graph(
    12,
    'Write phases, p99',
    {
      description: 'Duration of each phase on the leader. fsync and replicate run at the same time.',
      unit: 's',
      min: 0,
    },
    [quantile(0.99, cluster(PHASES), 'phase'), '{{phase}}'],
  ),
]

const USERS: readonly Panel[] = [
  graph(
    12,
    'HTTP requests',
    {
      description: 'User requests per second on all nodes. 4xx are normal, for example for keys that do not exist.',
      unit: 'reqps',
      min: 0,
      isStacked: true,
      colors: { '2xx': 'green', '3xx': 'blue', '4xx': 'blue', '5xx': 'red' },
    },
    [`sum by (status) (${rate(cluster(...HTTP.all))}) > 0`, '{{status}}'],
  ),
  graph(
    12,
    'Redis commands',
    {
      description: 'On all nodes. Client errors are like 4xx responses, and server errors like 5xx.',
      unit: 'reqps',
      min: 0,
      isStacked: true,
      colors: { ok: 'green', 'client errors': 'blue', 'server errors': 'red' },
    },
    [perSecond(...REDIS.failed), 'server errors'],
    [`clamp_min(${REDIS_ERRORS} - ${perSecond(...REDIS.failed)}, 0)`, 'client errors'],
    [perSecond(REDIS.all[0], 'result="ok"'), 'ok'],
  ),
  ...PROTOCOLS.map((protocol) =>
    graph(
      12,
      `${protocol.name} latency`,
      { description: 'Excludes files, streams, and delays that clients cause.', unit: 's', min: 0 },
      ...[50, 95, 99].map(
        (percent) => [quantile(percent / 100, cluster(...serviceLatencies(protocol))), `p${percent}`] as const,
      ),
    ),
  ),
  graph(
    12,
    'Requests by node',
    { description: 'Shows whether clients are spread over the nodes.', unit: 'reqps', min: 0 },
    [`sum by (pod) (${rate(cluster('insi_service_requests_total'))})`, '{{pod}}'],
  ),
  graph(
    12,
    'Events',
    { description: 'Published, and sent to subscribers.', unit: 'count:events/s', min: 0 },
    [`max(${rate(cluster('insi_event_applied_total'))})`, 'published'],
    [`sum(${rate(cluster('insi_event_frames_sent_total'))})`, 'sent'],
  ),
]

const CACHE: readonly Panel[] = [
  graph(
    12,
    'Memory of the cache',
    {
      description: 'Share of its limit on each node. At 100%, the largest tenant loses entries, or writes are refused.',
      unit: 'percentunit',
      min: 0,
      max: 1,
    },
    [`${cluster('insi_cache_size_bytes')} / ${cluster('insi_cache_limit_bytes')}`, '{{pod}}'],
  ),
  graph(
    12,
    'Cache hits',
    { description: 'Share of the reads on each node that found their entry.', unit: 'percentunit', min: 0, max: 1 },
    [hitRatio('pod', (result) => cluster('insi_key_reads_total', `space="cache",${result}`)), '{{pod}}'],
  ),
  graph(
    12,
    'Evictions',
    {
      description: 'Entries that were removed to make room. The tenant dashboard shows whose.',
      unit: 'count:entries/s',
      min: 0,
    },
    // It is not a counter, because it goes down when a tenant is deleted.
    [`clamp_min(max(deriv(${cluster('insi_cache_evictions')}[$__rate_interval])), 0)`, 'evicted'],
  ),
  graph(
    12,
    'Copies out of sync',
    {
      description: 'Nodes that are down, too slow, or still receiving their copy. They cannot take over the cache.',
      unit: 'count:copies',
      decimals: 0,
      min: 0,
    },
    [
      `max(${cluster('insi_cache_copies_out_of_sync')} and on (pod) ${cluster('insi_raft_is_leader')} == 1)`,
      'out of sync',
    ],
  ),
]

export const CLUSTER_BOARD: Board = {
  uid: 'insi-cluster',
  title: 'Insi / Cluster',
  description: 'Overview of one cluster, for users and on-call engineers.',
  variables: CLUSTER_VARIABLES,
  annotations: ANNOTATIONS,
  rows: [
    { title: 'Overview', panels: OVERVIEW },
    { title: 'Leadership and members', panels: MEMBERS },
    { title: 'Requests', panels: USERS },
    { title: 'Cache', panels: CACHE },
    { title: 'Replication', panels: REPLICATION },
    { title: 'Reconciler', panels: RECONCILER },
  ],
}
