// Tests what the dashboards show about an outage. promtool runs their queries on series that the test provides.
import { BOARDS, queriesOf } from '../../scripts/boards/boards.ts'
import { SUMMARY_VARIABLE } from '../../scripts/boards/long-ranges.ts'
import { SERVING } from '../../scripts/boards/states.ts'
import { runWithGroups } from './alert-rules.ts'
import { filledIn } from './board-queries.ts'
import { NAMESPACE } from './scraped-cluster.ts'

const of = (name: string, pod: number, more = ''): string =>
  `${name}{namespace="${NAMESPACE}",pod="insi-${pod}"${more}}`
const members = (pod: number, role: string): string => of('insi_raft_members', pod, `,role="${role}"`)
const requests = (result: string): string => of('insi_service_requests_total', 0, `,protocol="http",result="${result}"`)

/** Each series has a value per minute. `shown` is the result after the second one. */
const CASES = [
  ...(
    [
      ['no node seen', { [of('insi_raft_has_leader', 0)]: '1 stale' }],
      ['no node seen', { [of('insi_raft_has_leader', 0, ',cluster="staging"')]: '1 1' }],
      ['no leader', { [of('insi_raft_has_leader', 0)]: '1 0' }],
      ['disks full', { [of('insi_raft_has_leader', 0)]: '1 1', [of('insi_disk_writes_rejected', 0)]: '0 1' }],
      ['failing', { [of('insi_raft_has_leader', 0)]: '1 1', [requests('ok')]: '0 0', [requests('failed')]: '0 90' }],
      [
        'with errors',
        { [of('insi_raft_has_leader', 0)]: '1 1', [requests('ok')]: '0 90', [requests('failed')]: '0 9' },
      ],
      ['yes', { [of('insi_raft_has_leader', 0)]: '1 0', [of('insi_raft_has_leader', 1)]: '1 1' }],
    ] as const
  ).map(([text, series]) => ({
    when: `it should say "${text}"`,
    title: 'Serving',
    series,
    shown: { labels: '{}', value: Object.values(SERVING.look.texts).indexOf(text) },
  })),
  {
    when: 'all nodes are lost',
    title: 'Restorable up to',
    series: { [of('insi_backup_restorable_timestamp_seconds', 0)]: '7 stale' },
    shown: { labels: '{}', value: 7_000 },
  },
  {
    when: 'the backups are lost',
    title: 'Restorable up to',
    series: { [of('insi_backup_restorable_timestamp_seconds', 0)]: '7 0' },
    shown: { labels: '{}', value: 0 },
  },
  {
    when: 'one has expired',
    title: 'Certificate valid for',
    series: {
      [of('insi_tls_certificate_not_after_timestamp_seconds', 0)]: '59 59',
      [of('insi_tls_certificate_not_after_timestamp_seconds', 1)]: '900 900',
    },
    shown: { labels: '{}', value: 0 },
  },
  {
    when: 'a node leads',
    title: 'Leader',
    series: { [of('insi_raft_is_leader', 0)]: '1 0', [of('insi_raft_is_leader', 1)]: '0 1' },
    shown: { labels: '{pod="insi-1"}', value: 1 },
  },
  {
    when: 'no node leads',
    title: 'Leader',
    series: { [of('insi_raft_is_leader', 0)]: '1 0', [of('insi_raft_has_leader', 0)]: '1 0' },
    shown: { labels: '{pod="none"}', value: 0 },
  },
  {
    when: 'only a follower is scraped',
    title: 'Leader',
    series: { [of('insi_raft_is_leader', 0)]: '0 0', [of('insi_raft_has_leader', 0)]: '1 1' },
    shown: { labels: '{pod="not seen"}', value: -1 },
  },
  ...[0, 1].map((evicts) => ({
    when: `a full cache ${evicts === 1 ? 'evicts entries' : 'rejects writes'}`,
    title: 'Tenants near a quota',
    series: {
      [of('insi_entities_near_quota', 0, ',resource="disk"')]: '0 0',
      [of('insi_entities_near_quota', 0, ',resource="memory"')]: '1 1',
      [of('insi_cache_evicts', 0)]: `${evicts}x1`,
    },
    shown: { labels: '{}', value: 1 - evicts },
  })),
  {
    when: 'no node is left to report the members',
    title: 'Members not seen',
    series: { [members(0, 'voter')]: '2 stale', [of('up', 0)]: '1 0', [of('up', 1)]: '1 0' },
    shown: { labels: '{}', value: 2 },
  },
  {
    when: 'a member is down while a new node waits to join',
    title: 'Members not seen',
    series: { [members(0, 'voter')]: '3 3', [members(1, 'voter')]: '3 3', [members(3, 'voter')]: '0 0' },
    shown: { labels: '{}', value: 1 },
  },
  {
    when: 'the nodes were scraped before and after a promotion',
    title: 'Members not seen',
    series: { [members(0, 'voter')]: '2 2', [members(1, 'voter')]: '1 1', [members(1, 'learner')]: '1 1' },
    shown: { labels: '{}', value: 0 },
  },
  {
    when: 'the only node that responds has lost its data',
    title: 'Members not seen',
    series: { [members(0, 'voter')]: '3 0', [of('up', 0)]: '1 1', [of('up', 1)]: '1 0', [of('up', 2)]: '1 0' },
    shown: { labels: '{}', value: 3 },
  },
  {
    when: 'the node with the fullest disk has stopped',
    title: 'Disk used',
    series: {
      [of('up', 0)]: '1 0',
      [of('insi_disk_free_bytes', 0)]: '0 stale',
      [of('insi_disk_size_bytes', 0)]: '8 stale',
      [of('insi_disk_free_bytes', 1)]: '6 6',
      [of('insi_disk_size_bytes', 1)]: '8 8',
      [of('insi_build_info', 1)]: '1 1',
    },
    shown: { labels: '{}', value: 1 },
  },
  {
    when: 'only the reserve of a small disk is free',
    title: 'Disk used',
    series: {
      [of('insi_disk_free_bytes', 0)]: '3 3',
      [of('insi_disk_size_bytes', 0)]: '8 8',
      [of('insi_disk_short', 0)]: '1 1',
      [of('insi_build_info', 0)]: '1 1',
    },
    shown: { labels: '{}', value: 1 },
  },
  {
    when: 'a node is back with a larger disk',
    title: 'Disk used',
    series: {
      [of('up', 0, ',instance="old"')]: '1 0',
      [of('insi_disk_free_bytes', 0, ',instance="old"')]: '0 stale',
      [of('insi_disk_size_bytes', 0, ',instance="old"')]: '8 stale',
      [of('insi_disk_free_bytes', 0, ',instance="new"')]: '_ 8',
      [of('insi_disk_size_bytes', 0, ',instance="new"')]: '_ 16',
      [of('insi_build_info', 0)]: '1 1',
    },
    shown: { labels: '{}', value: 0.5 },
  },
  {
    when: 'a pod comes back with another address',
    title: 'annotation Restart',
    series: {
      [of('process_start_time_seconds', 0, ',instance="old"')]: '1 stale',
      [of('process_start_time_seconds', 0, ',instance="new"')]: '_ 50',
    },
    shown: { labels: '{pod="insi-0"}', value: 50_000 },
  },
]

test.each([
  ['all of it was recorded', 4, '1x96', '1x96', NAMESPACE],
  ['the cluster is younger', 4, '_x48 1x48', '_x49 1x47', NAMESPACE],
  ['it is short', 1, '1x96', '1x96', '-'],
  ['the rules were loaded later', 4, '1x96', '_x48 1x48', '-'],
  ['the rules were removed', 4, '1x96', '1x48', '-'],
  ['there are no rules', 4, '1x96', '_', '-'],
])('graphs use the right series for a time range if %s', async (_, days, scraped, recorded, value) => {
  const input_series = [
    { series: of('insi_build_info', 0), values: scraped },
    { series: of('insi:proposals_total:rate5m', 0), values: recorded },
  ]
  const expr = filledIn(SUMMARY_VARIABLE.query.replace('query_result', ''), [], days * 86_400)
  const promql_expr_test = [{ expr, eval_time: '4d', exp_samples: [{ labels: `{namespace="${value}"}`, value: 1 }] }]
  expect(await runWithGroups([], { interval: '1h', input_series, promql_expr_test })).toContain('SUCCESS')
})

test.each(CASES)('$title is right if $when', async ({ series, shown, title }) => {
  const query = BOARDS.flatMap(queriesOf).find(({ location }) => location.endsWith(` / ${title}`))
  const scene = {
    interval: '1m',
    input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
    promql_expr_test: [{ expr: filledIn(query?.expression ?? '', [], 60, 240), eval_time: '1m', exp_samples: [shown] }],
  }
  expect(await runWithGroups([], scene)).toContain('SUCCESS')
})
