// Runs all rules with promtool, to check which alerts fire if Prometheus cannot see the nodes. There are four samples per minute.
import { onNodes, onPod, wantedNodes } from '../../scripts/alerts/rule.ts'
import type { InputSeries } from '../../scripts/alerts/rule.ts'
import { inCluster, runWithRules } from './alert-rules.ts'

/** What scrapes find: a node with or without a leader, a failure, or no target. `off`: Prometheus does not run. */
type Sight = 'led' | 'leaderless' | 'failed' | 'gone' | 'off'
type Phase = readonly [sight: Sight, minutes: number]

function scraped(...phases: readonly Phase[]): InputSeries[] {
  const sights = phases.flatMap(([sight, minutes]) => Array<Sight>(minutes * 4).fill(sight))
  const samples = (led: number, leaderless: number, failed = 'stale'): string =>
    sights.map((sight) => ({ led, leaderless, failed, gone: 'stale', off: '_' })[sight]).join(' ')
  return [
    ...onNodes('up', [samples(1, 1, '0')]),
    ...onNodes('insi_build_info', [samples(1, 1)]),
    ...onNodes('insi_raft_term', [samples(3, 3)]),
    ...onNodes('insi_raft_has_leader', [samples(1, 0)]),
    onPod('insi_reconciler_build_info', 'RELEASE-reconciler-x', samples(1, 1)),
  ]
}

const HEALTHY: Phase = ['led', 2]
const ABSENT = '{alertname="InsiMetricsAbsent"}'
const NO_LEADER = '{alertname="InsiNoLeader"}'
const ARCHIVED = onNodes('insi_log_archived_timestamp_seconds', ['1+15x7 stale'])
const RESTART: Phase[] = [
  ['failed', 1],
  ['led', 0.25],
]
const CRASHES = Array.from({ length: 8 }, (): Phase[] => [
  ['failed', 0.5],
  ['leaderless', 0.25],
]).flat()

/** `fired`: at some minutes, the alert that fires then, and is the only one that has ever fired. */
type Scene = readonly [when: string, series: InputSeries[], fired: Record<number, string | null>, disabled?: string]

const SCENES: readonly Scene[] = [
  ['all scrapes fail', [...scraped(HEALTHY, ['failed', 21]), ...ARCHIVED], { 3: ABSENT, 22: ABSENT }],
  ['all targets vanish', scraped(HEALTHY, ['gone', 1]), { 3: ABSENT, 8: ABSENT }],
  ['the only node restarts', scraped(HEALTHY, ['gone', 0.5], ['failed', 0.5], HEALTHY), { 5: null }],
  ['a new node takes four minutes to start', scraped(['gone', 1], ['failed', 3], HEALTHY), { 6: null }],
  ['a new node never starts', scraped(['failed', 8]), { 4: null, 5: ABSENT, 7: ABSENT }],
  ['there has never been a target', [], { 4: null, 5: ABSENT }],
  ['Prometheus restarts, and evaluates before it scrapes', scraped(HEALTHY, ['off', 5.75], HEALTHY), { 9: null }],
  [
    'the nodes fail while Prometheus restarts, so that their series do not end',
    [...onNodes('up', ['1x7 0x20']), ...onNodes('insi_build_info', ['1x7'])],
    { 3: ABSENT },
  ],
  [
    'the cluster is scaled to zero, and later takes three minutes to start',
    [...scraped(HEALTHY, ['gone', 3], ['failed', 2], HEALTHY), wantedNodes('1x7 0x7 1x20')],
    { 8: null },
  ],
  [
    'the cluster is scaled to zero, and kube-state-metrics lacks the label `cluster`',
    [...inCluster('production', scraped(HEALTHY, ['failed', 4])), wantedNodes('1x7 0x20')],
    { 5: null },
  ],
  ['nodes crash, but respond now and then', scraped(HEALTHY, ...CRASHES), { 5: NO_LEADER }],
  ['the only node restarts twice', scraped(HEALTHY, ...RESTART, ...RESTART, HEALTHY), { 6: null }],
  [
    'the only node keeps crashing after it has served',
    scraped(HEALTHY, ...RESTART, ...RESTART, ...RESTART),
    { 5: NO_LEADER },
  ],
  ['nodes without a leader are stopped', scraped(HEALTHY, ['leaderless', 1], ['gone', 1]), { 6: NO_LEADER }],
  ['InsiMetricsAbsent is disabled', scraped(HEALTHY, ['failed', 4]), { 5: NO_LEADER }, 'InsiMetricsAbsent'],
  ...(['failed', 'gone', 'leaderless'] as const).map((sight): Scene => [
    `staging works, and production is ${sight}`,
    [...inCluster('staging', scraped(['led', 6])), ...inCluster('production', scraped(HEALTHY, [sight, 4]))],
    { 5: (sight === 'leaderless' ? NO_LEADER : ABSENT).replace('}', ',cluster="production"}') },
  ]),
  [
    'the label `cluster` is introduced',
    [...scraped(HEALTHY, ['gone', 1]), ...inCluster('production', scraped(['gone', 2], ['led', 4]))],
    { 5: null },
  ],
]

test.each(SCENES.map(([when, ...rest]) => [when, rest] as const))(
  'the right alert fires, if any, when %s',
  async (_, [input_series, fired, disabled]) => {
    const promql_expr_test = Object.entries(fired).flatMap(([minute, labels]) =>
      ['ALERTS{alertstate="firing"}', 'last_over_time(ALERTS{alertstate="firing"}[1h])'].map((alerts) => ({
        expr: `count by (alertname, cluster) (${alerts})`,
        eval_time: `${minute}m`,
        exp_samples: labels === null ? [] : [{ labels, value: 1 }],
      })),
    )
    const scene = { interval: '15s', input_series, promql_expr_test }
    expect(await runWithRules('kubernetes', scene, disabled)).toContain('SUCCESS')
  },
)

test('an outage keeps paging if the only node that returns has an empty disk', async () => {
  const returned = Object.entries({ up: 1, insi_build_info: 1, insi_raft_term: 0, insi_raft_has_leader: 0 })
  const input_series = [
    ...scraped(HEALTHY, ['failed', 10]),
    ...returned.map(([name, value]) => onPod(name, 'RELEASE-1', `_x16 ${value}x32`)),
  ]
  const promql_expr_test = Object.entries({ 3: ABSENT, 5: NO_LEADER, 11: NO_LEADER }).map(([minute, labels]) => ({
    expr: 'count by (alertname) (ALERTS{alertstate="firing",severity="critical"})',
    eval_time: `${minute}m`,
    exp_samples: [{ labels, value: 1 }],
  }))
  expect(await runWithRules('machines', { interval: '15s', input_series, promql_expr_test })).toContain('SUCCESS')
})
