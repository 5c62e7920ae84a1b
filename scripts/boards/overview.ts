// The first screen of the cluster dashboard: whether the cluster serves, what it can survive, and what is running out.
import { PROTOCOLS, serviceLatencies, serviceRequests } from '../alerts/records.ts'
import type { Protocol } from '../alerts/records.ts'
import { AVAILABILITY_STEPS_MAX, DOUBT_COLORS, UNCERTAINTY, availability } from './availability.ts'
import { STRIP_HEIGHT, alertList, stat, table } from './board.ts'
import type { Panel, PanelOptions, QueryWords, Thresholds } from './board.ts'
import { cluster, freeShares, named, quantile, rate, whileScraped } from './promql.ts'
import { PROTECTION, SERVING } from './states.ts'

const DAY_SECONDS = 86_400
const LIST_HEIGHT = 7

const tileOf =
  (width: number, height: number) =>
  (title: string, options: PanelOptions, ...queries: readonly QueryWords[]): Panel =>
    stat(width, title, { height, ...options }, ...queries)
const largeTile = tileOf(6, STRIP_HEIGHT)
const tile = tileOf(4, 3)
const worseFrom = (orange: number, red: number): Thresholds => [
  [null, 'green'],
  [orange, 'orange'],
  [red, 'red'],
]
const NEEDS_ONE: Thresholds = [
  [null, 'red'],
  [1, 'green'],
]
const ALLOWS_NONE: Thresholds = [
  [null, 'green'],
  [1, 'red'],
]

const byProtocol = (query: (protocol: Protocol) => string) => PROTOCOLS.map((one) => [query(one), one.name] as const)

/** Without the rules, there would be no alerts either. A recorded series shows that they are loaded. */
const NO_ALERTS = whileScraped(`0 * group(${cluster('insi:log_fsync_seconds:p99_5m')})`)
function alertCount(state: string): QueryWords {
  const matchers = `namespace="$namespace",alertname=~"Insi.+",alertstate="${state}"`
  // Alerts can have a label `cluster` although their series have none.
  const hasSite = `last_over_time(${cluster('insi_build_info', 'cluster!=""')}[1d])`
  return [
    `count(ALERTS{${matchers},cluster="$site"} or ALERTS{${matchers}} unless on () ${hasSite}) or ${NO_ALERTS}`,
    state,
  ]
}

/** Leaves out nodes that have not joined, so that they cannot make up for a missing member. */
const MEMBER_COUNTS = `sum by (pod) (max by (pod, role) (${cluster('insi_raft_members')})) > 0`

const SERVICE: readonly Panel[] = [
  largeTile(
    'Serving',
    {
      description:
        'Whether clients can read and write now. "With errors" means that more than 1% of the requests in the last two minutes failed, and "failing" that more than half did. "No node seen" means that Prometheus cannot tell.',
      ...SERVING.look,
    },
    [SERVING.expression, 'state'],
  ),
  largeTile(
    'Availability',
    {
      description:
        'Share of the selected time in which the cluster is known to have served. Time without a leader counts against it, and so do requests that failed because of the cluster. "No node seen" counts too, although the cluster may have worked. "Not recorded" is time without the recording rules of Insi, or before the first leader. Short outages can be missed there.',
      stepsMax: AVAILABILITY_STEPS_MAX,
      colors: DOUBT_COLORS,
      unit: 'percentunit',
      decimals: 3,
      max: 1,
      thresholds: [
        [null, 'red'],
        [0.999, 'orange'],
        [0.9995, 'green'],
      ],
    },
    ...byProtocol(availability),
    [UNCERTAINTY, '{{doubt}}'],
  ),
  largeTile(
    'Latency, p99',
    {
      description: 'Excludes files, streams, and delays that clients cause.',
      unit: 's',
      thresholds: worseFrom(0.1, 0.5),
    },
    ...byProtocol((one) => whileScraped(`${quantile(0.99, cluster(...serviceLatencies(one)))} >= 0`)),
  ),
  largeTile(
    'Requests',
    { description: 'User requests per second on all nodes.', unit: 'reqps', decimals: 1 },
    ...byProtocol((one) => whileScraped(`sum(${rate(cluster(...serviceRequests(one)))})`)),
  ),
  tile(
    'Leader',
    {
      description: 'If there is none for more than a moment, writes fail.',
      showsName: true,
      thresholds: [
        [null, 'orange'],
        [0, 'red'],
        [1, 'green'],
      ],
    },
    [
      `max by (pod) (${cluster('insi_raft_is_leader')} == 1)` +
        ` or on () label_replace(max(${cluster('insi_raft_has_leader')}) == 0, "pod", "none", "", "")` +
        ' or on () label_replace(vector(-1), "pod", "not seen", "", "")',
      '{{pod}}',
    ],
  ),
  tile(
    'Failures tolerated',
    {
      description: 'How many more nodes can fail without stopping writes. Only a leader reports this.',
      thresholds: NEEDS_ONE,
    },
    [`max(${cluster('insi_raft_quorum_margin')})`, 'margin'],
  ),
  tile(
    'Members not seen',
    { description: 'Members that Prometheus cannot reach, or that have lost their data.', thresholds: ALLOWS_NONE },
    [
      // If all members are down, none reports how many there are.
      `clamp_min(max(${MEMBER_COUNTS}) - count(${MEMBER_COUNTS}), 0) or count(group by (pod) (${cluster('up')}))`,
      'members',
    ],
  ),
  tile(
    'Alerts',
    {
      description:
        'Alerts in this namespace. "No data" means that Prometheus has not loaded the rules, or cannot reach any node.',
      colors: { pending: 'blue' },
      thresholds: ALLOWS_NONE,
    },
    alertCount('firing'),
    alertCount('pending'),
  ),
]

const RESTORABLE = cluster('insi_backup_restorable_timestamp_seconds')
const CERTIFICATE = cluster('insi_tls_certificate_not_after_timestamp_seconds')
const CONNECTIONS = cluster('insi_http_connections', 'listener!="raft"')
const lastKnown = (name: string): string => `last_over_time(${cluster(name)}[1d])`
/** A node may be down because its disk is full. */
const FREE_SHARES = `(${freeShares()}) or on (pod) ((${freeShares(lastKnown)}) and ${cluster('up')} == 0)`

const RESERVES: readonly Panel[] = [
  tile(
    'Backup',
    {
      description:
        'Whether the cluster would be restored after a loss. If not, `insic --root cluster status` says why.',
      ...PROTECTION.look,
    },
    [PROTECTION.expression, 'state'],
  ),
  tile(
    'Restorable up to',
    {
      description: 'Later writes are not backed up. During an outage, this shows the last known value.',
      unit: 'dateTimeFromNow',
      texts: { 0: 'nothing' },
      thresholds: [
        [null, 'red'],
        [1, 'blue'],
      ],
    },
    [`1000 * (max(${RESTORABLE} >= 0) or max(last_over_time(${RESTORABLE}[1d]) >= 0))`, 'time'],
  ),
  tile(
    'Capacity used',
    {
      description: 'Load of the main thread on the busiest node. Near 100%, requests wait.',
      unit: 'percentunit',
      decimals: 0,
      thresholds: worseFrom(0.7, 0.9),
    },
    [whileScraped(`max(${rate(cluster('insi_event_loop_busy_seconds_total'))})`), 'busy'],
  ),
  tile(
    'Client memory used',
    {
      description:
        'Highest usage of a memory limit for requests, streams or transfers on any node. It turns orange early, because one tenant can use only half.',
      unit: 'percentunit',
      decimals: 0,
      thresholds: worseFrom(0.45, 0.9),
    },
    [`max(${cluster('insi_client_memory_bytes')} / (${cluster('insi_client_memory_limit_bytes')} > 0))`, 'used'],
  ),
  tile(
    'Disk used',
    {
      description:
        'On the fullest disk, or 100% if only its reserve is left. For a node that is down, the last known value is used.',
      unit: 'percentunit',
      decimals: 0,
      thresholds: worseFrom(0.85, 0.95),
    },
    [whileScraped(`1 - min(${FREE_SHARES})`), 'used'],
  ),
  tile(
    'Commit, p99',
    {
      description: 'How long it takes until a quorum has stored a write on disk.',
      unit: 's',
      thresholds: worseFrom(0.1, 0.25),
    },
    [
      `${quantile(0.99, cluster('insi_write_phase_duration_seconds_bucket', 'phase="replicate"'))} and on () ${cluster('insi_raft_has_leader')} == 1`,
      'p99',
    ],
  ),
  tile(
    'Certificate valid for',
    {
      description: 'Time until the next node certificate expires.',
      unit: 's',
      texts: { '-1': 'no TLS', 0: 'expired' },
      thresholds: [
        [null, 'blue'],
        [0, 'red'],
        [DAY_SECONDS, 'orange'],
        [14 * DAY_SECONDS, 'green'],
      ],
    },
    [`clamp_min(min(${CERTIFICATE} > 0) - time(), 0) or -group(${CERTIFICATE})`, 'left'],
  ),
  tile(
    'Connections',
    { description: 'Open HTTP and Redis connections, in total and on the node that has the most.' },
    [`sum(${CONNECTIONS})`, 'total'],
    [`max(sum by (pod) (${CONNECTIONS}))`, 'top node'],
  ),
]

/** Idle tenants have no such series. */
const loadOf = (series: string): string =>
  named(`sum by (entity) (${cluster(series)} or 0 * ${cluster('insi_entity_info', 'entity!="other"')})`)
const DATA = `max by (entity) (${cluster('insi_entity_disk_bytes')})`
const ADVICE = 'run "insic --root top", or turn on metrics.entities (Helm: config.metrics.entities=true).'
const ofTenants = (description: string): PanelOptions => ({
  description: `${description} If the table is empty, ${ADVICE}`,
  height: LIST_HEIGHT,
  emptyText: `No data. To see tenants, ${ADVICE}`,
})

const CAUSES: readonly Panel[] = [
  table(
    8,
    'Which tenant causes the load?',
    {
      ...ofTenants(
        'Work in the last few seconds, and waiting requests. A small HTTP request counts as 1, and so do 4 KiB of written data.',
      ),
      columns: {
        name: { title: 'Tenant' },
        A: { title: 'Work', unit: 'ops', decimals: 1, width: 105 },
        B: { title: 'Waiting', width: 75 },
        entity: { title: 'API key UUID' },
      },
    },
    [`sort_desc(${loadOf('insi_entity_work')})`, ''],
    [loadOf('insi_entity_waiting_requests'), ''],
  ),
  table(
    8,
    'Which tenant fills the disk?',
    {
      ...ofTenants('Values and files. `other` is the total of all tenants that are not listed.'),
      columns: {
        name: { title: 'Tenant' },
        A: { title: 'Data', unit: 'bytes', width: 85 },
        B: { title: 'Share of a disk', unit: 'percentunit', decimals: 1, width: 120 },
        entity: { title: 'API key UUID' },
      },
    },
    [`sort_desc(${named(DATA)})`, ''],
    [`${named(DATA)} / scalar(min(${cluster('insi_disk_size_bytes')}))`, ''],
  ),
  alertList(8, 'Alerts', {
    description: 'Firing and pending alerts in this namespace, at all sites.',
    height: LIST_HEIGHT,
  }),
]

export const OVERVIEW: readonly Panel[] = [...SERVICE, ...RESERVES, ...CAUSES]
