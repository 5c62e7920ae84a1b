// Tests what the dashboards show about an outage. promtool runs their queries on series that the test provides.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { queriesOf } from '../../scripts/boards/boards.ts'
import { CLUSTER_BOARD } from '../../scripts/boards/cluster.ts'
import { SERVING } from '../../scripts/boards/states.ts'
import { filledIn } from './board-queries.ts'
import { promtool } from './prometheus.ts'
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
    series: { [of('insi_raft_is_leader', 0)]: '1 0' },
    shown: { labels: '{pod="none"}', value: 0 },
  },
  {
    when: 'no node is left to report the members',
    title: 'Nodes down',
    series: { [members(0, 'voter')]: '2 stale', [of('up', 0)]: '1 0', [of('up', 1)]: '1 0' },
    shown: { labels: '{}', value: 2 },
  },
  {
    when: 'a member is down while a new node waits to join',
    title: 'Nodes down',
    series: { [members(0, 'voter')]: '3 3', [members(1, 'voter')]: '3 3', [members(3, 'voter')]: '0 0' },
    shown: { labels: '{}', value: 1 },
  },
  {
    when: 'the nodes were scraped before and after a promotion',
    title: 'Nodes down',
    series: { [members(0, 'voter')]: '2 2', [members(1, 'voter')]: '1 1', [members(1, 'learner')]: '1 1' },
    shown: { labels: '{}', value: 0 },
  },
  {
    when: 'the only node that responds has lost its data',
    title: 'Nodes down',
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

let folder = ''
beforeAll(async () => {
  folder = await mkdtemp(path.join(tmpdir(), 'insi-boards-'))
})
afterAll(() => rm(folder, { recursive: true, force: true }))

test.each(CASES)('$title is right if $when', async ({ series, shown, title }) => {
  const query = queriesOf(CLUSTER_BOARD).find(({ location }) => location.endsWith(` / ${title}`))
  const scene = {
    interval: '1m',
    input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
    promql_expr_test: [{ expr: filledIn(query?.expression ?? '', [], 60, 240), eval_time: '1m', exp_samples: [shown] }],
  }
  const file = path.join(folder, 'case.yaml')
  await writeFile(file, JSON.stringify({ tests: [scene] }))
  expect(await promtool('test', 'rules', file)).toContain('SUCCESS')
})
