// The dashboard for usage by tenant. The first row needs only /metrics. The others need /metrics/entities, which is optional.
import { STRIP_HEIGHT, bars, graph, stat, table } from './board.ts'
import type { Board, Panel } from './board.ts'
import { cluster, hitRatio, named, quantile, rate } from './promql.ts'
import { ANNOTATIONS, CLUSTER_VARIABLES } from './variables.ts'

/** Usage is part of the replicated state, so all nodes report the same value, except those that are behind. */
const agreed = (series: string, matchers = ''): string => `max(${cluster(series, matchers)})`

const usageOf = (series: string): string => named(`max by (entity) (${cluster(series)})`)
const topOf = (series: string): string => named(`topk(10, max by (entity) (${cluster(series, 'entity!="other"')}))`)
const busiestOf = (series: string): string => named(`topk(10, sum by (entity) (${rate(cluster(series))}))`)

/** Leaves out caches that evict entries, because it is normal for them to be full. */
const ofHardLimits = (series: string): string =>
  `${cluster(series, 'resource!="memory"')} or ${cluster(series)} unless on (pod) ${cluster('insi_cache_evicts')} == 1`

const HITS = named(hitRatio('entity', (result) => cluster('insi_entity_cache_reads_total', result)))
const EVICTIONS = named(`max by (entity) (${rate(cluster('insi_entity_cache_evictions_total'))})`)

const LENGTHS = `max by (entity, db, key) (${cluster('insi_entity_collection_members')})`
const GROWTH = `60 * max by (entity, db, key) (deriv(${cluster('insi_entity_collection_members')}[5m]))`

const latencyAt = (part: number): string =>
  named(`topk(10, ${quantile(part, cluster('insi_entity_latency_seconds_bucket'), 'entity')} > 0)`)
const timeIn = (series: string): string => `sum by (entity) (${rate(cluster(series))})`
const TOTAL_TIME = timeIn('insi_entity_latency_seconds_sum')
const OWN_SHARE = named(`${timeIn('insi_entity_own_latency_seconds_total')} / topk(10, ${TOTAL_TIME} > 0)`)

const UUID_COLUMN = { title: 'API key UUID', width: 320 }

const ALL: readonly Panel[] = [
  stat(4, 'Tenants', { description: 'Without root.', height: STRIP_HEIGHT }, [
    agreed('insi_entities', 'status="active"'),
    'active',
  ]),
  stat(
    4,
    'Tenants being deleted',
    {
      description: 'Tenants whose data is being deleted in the background.',
      height: STRIP_HEIGHT,
    },
    [agreed('insi_entities', 'status="deleting"'), 'deleting'],
  ),
  stat(
    4,
    'Tenants near a quota',
    {
      description: 'Tenants that use at least 90% of a quota. A cache that evicts entries does not count.',
      height: STRIP_HEIGHT,
      thresholds: [
        [null, 'green'],
        [1, 'orange'],
      ],
    },
    [`sum(max by (resource) (${ofHardLimits('insi_entities_near_quota')}))`, 'tenants'],
  ),
  stat(4, 'Disk', { description: 'Total size of keys, values and files.', unit: 'bytes', height: STRIP_HEIGHT }, [
    agreed('insi_entities_disk_bytes'),
    'disk',
  ]),
  stat(4, 'Cache', { description: 'Total size of keys and values in memory.', unit: 'bytes', height: STRIP_HEIGHT }, [
    agreed('insi_entities_memory_bytes'),
    'cache',
  ]),
  stat(4, 'Subscribers', { description: 'Total on all nodes.', height: STRIP_HEIGHT }, [
    agreed('insi_entities_subscribers'),
    'subscribers',
  ]),
  bars(
    8,
    'Highest usage',
    {
      description:
        'Highest usage of any tenant, by resource. At 100%, requests that need more are refused. A cache that evicts entries is left out.',
      unit: 'percentunit',
      decimals: 1,
      min: 0,
      max: 1,
      thresholds: [
        [null, 'green'],
        [0.75, 'orange'],
        [0.9, 'red'],
      ],
    },
    [`max by (resource) (${ofHardLimits('insi_entity_quota_usage_ratio_max')})`, '{{resource}}'],
  ),
  graph(
    8,
    'Total usage',
    { description: 'Values and files on disk, and cache entries in memory.', unit: 'bytes', min: 0 },
    [agreed('insi_entities_disk_bytes'), 'disk'],
    [agreed('insi_entities_memory_bytes'), 'cache'],
  ),
  graph(
    8,
    'Rate-limited requests',
    {
      description: '429 responses per second, because a key, a tenant or an address exceeded its rate limit.',
      unit: 'reqps',
      min: 0,
    },
    [`sum by (limiter, class) (${rate(cluster('insi_rate_limited_total'))})`, '{{limiter}} {{class}}'],
  ),
  graph(
    24,
    'Refusals',
    {
      description: 'HTTP requests and Redis commands that a quota, a limit or a missing permission has refused.',
      unit: 'reqps',
      min: 0,
    },
    [`sum by (tenant, reason) (${rate(cluster('insi_refusals_total'))})`, '{{tenant}}: {{reason}}'],
  ),
]

const LARGEST: readonly Panel[] = [
  table(
    24,
    'Tenants with the highest usage',
    {
      description: 'Those with the most data come first. `other` is the total of all that are not listed.',
      height: 9,
      columns: {
        name: { title: 'Tenant' },
        A: { title: 'Disk', unit: 'bytes' },
        B: { title: 'Cache', unit: 'bytes' },
        C: { title: 'Events' },
        D: { title: 'Subscribers' },
        E: {
          title: 'Highest usage',
          unit: 'percentunit',
          decimals: 1,
          thresholds: [
            [null, 'green'],
            [0.75, 'orange'],
            [0.9, 'red'],
          ],
        },
        entity: UUID_COLUMN,
      },
    },
    [`sort_desc(${usageOf('insi_entity_disk_bytes')})`, ''],
    [usageOf('insi_entity_memory_bytes'), ''],
    [usageOf('insi_entity_events'), ''],
    [usageOf('insi_entity_subscribers'), ''],
    [named(`max by (entity) (${ofHardLimits('insi_entity_quota_usage_ratio')})`), ''],
  ),
  graph(
    8,
    'Work',
    {
      description:
        'The ten tenants that cause the most load. A small HTTP request counts as 1, and so do 4 KiB of written data.',
      unit: 'ops',
      min: 0,
      isStacked: true,
    },
    [named(`topk(10, sum by (entity) (${cluster('insi_entity_work')}))`), '{{name}}'],
  ),
  graph(
    8,
    'Requests',
    { description: 'The ten tenants with the most requests, including refused ones.', unit: 'reqps', min: 0 },
    [busiestOf('insi_entity_requests_total'), '{{name}}'],
  ),
  graph(
    8,
    'Rate-limited requests',
    { description: '429 responses per second, for the tenants that exceed their rate limit.', unit: 'reqps', min: 0 },
    [busiestOf('insi_entity_rate_limited_total'), '{{name}}'],
  ),
  graph(
    12,
    'Disk',
    { description: 'The ten tenants with the most data on disk.', unit: 'bytes', min: 0, isStacked: true },
    [topOf('insi_entity_disk_bytes'), '{{name}}'],
  ),
  graph(
    12,
    'Cache',
    { description: 'The ten tenants with the most data in memory.', unit: 'bytes', min: 0, isStacked: true },
    [topOf('insi_entity_memory_bytes'), '{{name}}'],
  ),
]

const LATENCY: readonly Panel[] = [
  graph(
    8,
    'Latency, median',
    { description: 'The ten tenants whose usual request takes longest.', unit: 's', min: 0 },
    [latencyAt(0.5), '{{name}}'],
  ),
  graph(
    8,
    'Latency, slowest 1%',
    {
      description: 'The ten slowest tenants. Blocking, streams, files and ranges of keys do not count.',
      unit: 's',
      min: 0,
    },
    [latencyAt(0.99), '{{name}}'],
  ),
  graph(
    8,
    'Caused by the tenant',
    {
      description:
        'The share of its latency that a tenant causes with its own scripts, queued requests and rate limits. The cluster causes the rest. Shows the ten that wait longest in total.',
      unit: 'percentunit',
      min: 0,
      max: 1,
    },
    [OWN_SHARE, '{{name}}'],
  ),
]

const QUEUES: readonly Panel[] = [
  graph(
    12,
    'Longest collections',
    { description: 'The ten longest lists, sorted sets and streams.', unit: 'count:members', min: 0 },
    [named(`topk(10, ${LENGTHS})`), '{{name}}: {{key}} (DB {{db}})'],
  ),
  graph(
    12,
    'Growing collections',
    {
      description: 'The ten that have grown fastest in five minutes. A queue that keeps growing needs more workers.',
      unit: 'count:per min',
      min: 0,
    },
    [named(`topk(10, ${GROWTH} > 0)`), '{{name}}: {{key}} (DB {{db}})'],
  ),
]

const CACHES: readonly Panel[] = [
  table(
    24,
    'Caches',
    {
      description:
        'A cache is too small if it is full, evicts entries, and has few hits. Raise the quota of its tenant. If it evicts although it is not full, the cache of the whole cluster is.',
      height: 9,
      columns: {
        name: { title: 'Tenant' },
        A: {
          title: 'Evictions',
          unit: 'count:entries/s',
          decimals: 2,
          thresholds: [
            [null, 'green'],
            [0.01, 'orange'],
          ],
        },
        B: { title: 'Hits', unit: 'percentunit', decimals: 1 },
        C: { title: 'Share of its quota', unit: 'percentunit', decimals: 1 },
        entity: UUID_COLUMN,
      },
    },
    [`sort_desc(${EVICTIONS})`, ''],
    [HITS, ''],
    [named(`max by (entity) (${cluster('insi_entity_quota_usage_ratio', 'resource="memory"')})`), ''],
  ),
  graph(
    12,
    'Cache hits',
    { description: 'The ten tenants whose reads find their entries least often.', unit: 'percentunit', min: 0, max: 1 },
    [`bottomk(10, ${HITS})`, '{{name}}'],
  ),
  graph(
    12,
    'Evictions',
    { description: 'The ten tenants that lose the most entries to make room.', unit: 'count:entries/s', min: 0 },
    [`topk(10, ${EVICTIONS})`, '{{name}}'],
  ),
]

export const TENANTS_BOARD: Board = {
  uid: 'insi-tenants',
  title: 'Insi / Tenants',
  description: 'Usage per tenant, and which tenants are close to their quotas.',
  variables: CLUSTER_VARIABLES,
  annotations: ANNOTATIONS,
  rows: [
    { title: 'All tenants', panels: ALL },
    { title: 'Per tenant (needs metrics.entities and a scrape of /metrics/entities)', panels: LARGEST },
    { title: 'Is a tenant slow, and why? (needs metrics.entities)', panels: LATENCY },
    { title: 'Which queue is backed up? (needs metrics.entities)', panels: QUEUES },
    { title: 'Is the cache of a tenant too small? (needs metrics.entities)', panels: CACHES },
  ],
}
