// The dashboard for one or more nodes, to find out which part of a node is slow.
import { HTTP, REDIS } from '../alerts/records.ts'
import { STRIP_HEIGHT, graph, stat } from './board.ts'
import type { Board, Panel } from './board.ts'
import { freeShares, nodes, quantile, rate, recently, whileScraped } from './promql.ts'
import { ANNOTATIONS, CLUSTER_VARIABLES, NODE_VARIABLE } from './variables.ts'

const LATENCIES = nodes(...HTTP.latencies)
const FSYNCS = nodes('insi_log_fsync_duration_seconds_bucket')
const REDIS_LATENCIES = nodes(...REDIS.latencies)

const NOW: readonly Panel[] = [
  stat(4, 'CPU', { description: 'Used by the busiest node.', unit: 'count:cores', decimals: 2, height: STRIP_HEIGHT }, [
    whileScraped(`max(${rate(nodes('process_cpu_seconds_total'))})`, nodes),
    'cores',
  ]),
  stat(4, 'Memory', { description: 'Resident memory of the largest node.', unit: 'bytes', height: STRIP_HEIGHT }, [
    `max(${nodes('process_resident_memory_bytes')})`,
    'resident',
  ]),
  stat(
    4,
    'Event loop, p99',
    {
      description: 'Delay of the event loop on the slowest node. It delays everything that the node does.',
      unit: 's',
      height: STRIP_HEIGHT,
      thresholds: [
        [null, 'green'],
        [0.1, 'orange'],
        [0.5, 'red'],
      ],
    },
    [`max(${nodes('nodejs_eventloop_lag_p99_seconds')})`, 'lag'],
  ),
  stat(
    4,
    'Log sync, p99',
    {
      description: 'On the slowest node. Every write waits for the disks of a quorum.',
      unit: 's',
      height: STRIP_HEIGHT,
      thresholds: [
        [null, 'green'],
        [0.05, 'orange'],
        [0.25, 'red'],
      ],
    },
    [whileScraped(`max(${quantile(0.99, FSYNCS, 'pod')})`, nodes), 'fsync'],
  ),
  stat(
    4,
    'Free disk',
    {
      description: 'Free space on the fullest disk, or 0 if only its reserve is left.',
      unit: 'percentunit',
      decimals: 0,
      height: STRIP_HEIGHT,
      thresholds: [
        [null, 'red'],
        [0.05, 'orange'],
        [0.15, 'green'],
      ],
    },
    [`min(${freeShares(nodes)})`, 'free'],
  ),
  stat(
    4,
    'Requests in progress',
    { description: 'On all selected nodes, including open streams.', height: STRIP_HEIGHT },
    [`sum(${nodes('insi_http_requests_in_flight')})`, 'requests'],
  ),
]

const REQUESTS: readonly Panel[] = [
  graph(
    12,
    'Requests by route',
    { description: 'The ten routes with the most user requests.', unit: 'reqps', min: 0, isStacked: true },
    [`topk(10, sum by (route) (${rate(nodes(...HTTP.all))}) > 0)`, '{{route}}'],
  ),
  graph(12, 'Latency by route, p99', { description: 'The ten slowest routes, excluding streams.', unit: 's', min: 0 }, [
    `topk(10, ${quantile(0.99, LATENCIES, 'route')} >= 0)`,
    '{{route}}',
  ]),
  graph(
    12,
    'Redis commands',
    {
      description: 'The ten most frequent commands of Redis clients.',
      unit: 'ops',
      min: 0,
      isStacked: true,
    },
    [`topk(10, sum by (command) (${rate(nodes('insi_redis_commands_total'))}))`, '{{command}}'],
  ),
  graph(
    12,
    'Latency of Redis commands, p99',
    { description: 'Commands that arrive together are answered together.', unit: 's', min: 0 },
    [quantile(0.99, REDIS_LATENCIES, 'pod'), '{{pod}}'],
  ),
]

const RUNTIME: readonly Panel[] = [
  graph(8, 'CPU', { description: 'JavaScript itself can use at most one core.', unit: 'count:cores', min: 0 }, [
    rate(nodes('process_cpu_seconds_total')),
    '{{pod}}',
  ]),
  graph(
    8,
    'Event loop, p99',
    { description: 'How late timers run, which delays everything else too.', unit: 's', min: 0 },
    [nodes('nodejs_eventloop_lag_p99_seconds'), '{{pod}}'],
  ),
  graph(
    8,
    'Memory',
    {
      description: 'Resident memory, the used JavaScript heap, and what clients make the node hold.',
      unit: 'bytes',
      min: 0,
    },
    [nodes('process_resident_memory_bytes'), 'resident {{pod}}'],
    [nodes('nodejs_heap_size_used_bytes'), 'heap {{pod}}'],
    [`sum by (pod) (${nodes('insi_client_memory_bytes')})`, 'clients {{pod}}'],
  ),
]

const WRITES: readonly Panel[] = [
  graph(8, 'Log sync, p99', { description: 'How long the disk takes to sync writes.', unit: 's', min: 0 }, [
    quantile(0.99, FSYNCS, 'pod'),
    '{{pod}}',
  ]),
  graph(
    8,
    'Waiting writes',
    { description: 'Writes that wait for their result.', unit: 'count:writes', decimals: 0, min: 0 },
    [nodes('insi_proposals_pending'), '{{pod}}'],
  ),
  graph(
    8,
    'Compaction, share of time',
    { description: 'Near 100%, LevelDB cannot keep up and writes have to wait.', unit: 'percentunit', min: 0 },
    [rate(nodes('insi_state_compaction_seconds_total')), '{{pod}}'],
  ),
  graph(
    24,
    'Records fetched from disk, per second',
    {
      description: 'If this stays high, the data in use does not fit into memory, and requests are slower.',
      unit: 'short',
      min: 0,
    },
    [rate(nodes('insi_state_fetched_records_total')), '{{pod}}'],
  ),
]

const DISK: readonly Panel[] = [
  graph(
    12,
    'Free disk',
    { description: 'All nodes store the same data and fill up together.', unit: 'bytes', min: 0 },
    [nodes('insi_disk_free_bytes'), '{{pod}}'],
  ),
  graph(
    12,
    'Data on disk',
    { description: 'The state in LevelDB, and the log, which is truncated from time to time.', unit: 'bytes', min: 0 },
    [nodes('insi_state_tables_bytes'), 'state {{pod}}'],
    [nodes('insi_log_size_bytes'), 'log {{pod}}'],
  ),
]

const PEERS: readonly Panel[] = [
  graph(8, 'Round trip', { description: 'Latest ping to each of the other nodes.', unit: 's', min: 0 }, [
    nodes('insi_peer_rtt_seconds'),
    '{{pod}} → {{peer}}',
  ]),
  graph(
    8,
    'Connection problems',
    {
      description: 'In ten minutes: dropped messages, rejected connections, and failed connection attempts.',
      unit: 'count:problems',
      decimals: 0,
      min: 0,
    },
    [`sum by (pod) (${recently(nodes('insi_peer_messages_dropped_total'))})`, 'dropped {{pod}}'],
    [`sum by (pod) (${recently(nodes('insi_peer_refused_total'))})`, 'rejected {{pod}}'],
    [`sum by (pod) (${recently(nodes('insi_peer_dials_failed_total'))})`, 'failed {{pod}}'],
  ),
  graph(
    8,
    'Clocks',
    {
      description: 'How far ahead the clocks of the other nodes are. Expiration follows the clocks of most nodes.',
      unit: 's',
      thresholds: [
        [null, 'green'],
        [1, 'red'],
      ],
    },
    [nodes('insi_peer_clock_skew_seconds'), '{{pod}} → {{peer}}'],
  ),
]

export const NODE_BOARD: Board = {
  uid: 'insi-node',
  title: 'Insi / Node',
  description: 'Details of one or more nodes.',
  variables: [...CLUSTER_VARIABLES, NODE_VARIABLE],
  annotations: ANNOTATIONS,
  rows: [
    { title: 'Is something wrong now?', panels: NOW },
    { title: 'Which requests are slow?', panels: REQUESTS },
    { title: 'Is there enough processor time and memory?', panels: RUNTIME },
    { title: 'Do writes wait for the disk?', panels: WRITES },
    { title: 'Will the disk be full soon?', panels: DISK },
    { title: 'Do the nodes reach each other?', panels: PEERS },
  ],
}
