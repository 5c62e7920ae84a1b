// Runs the test cases of each alert with promtool, to check that it fires when it should, and only then.
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { stringify } from 'yaml'
import { onNodes } from '../../scripts/alerts/rule.ts'
import { NODE_ROLE, NODE_STATE } from '../../scripts/boards/states.ts'
import { ALERT_GROUPS, alertsOn } from '../../scripts/chart-alerts.ts'
import type { AlertRule, Platform } from '../../scripts/chart-alerts.ts'
import { renderRules } from '../../scripts/generate-chart-rules.ts'
import { HAS_ALL_CASES } from '../support/run-count.ts'
import { caseFile, mistakenlyWritten, namedRules, rulesWith, withNames } from './alert-rules.ts'
import { QUIET_SCENES } from './alert-scenes.ts'
import { promtool, requirePrometheus } from './prometheus.ts'

const alerts = Object.values(ALERT_GROUPS).flat()
const names = alerts.map(({ name }) => name)
let folder = ''

async function written(name: string, text: string): Promise<string> {
  const file = path.join(folder, name)
  await writeFile(file, text)
  return file
}

beforeAll(async () => {
  requirePrometheus()
  folder = await mkdtemp(path.join(tmpdir(), 'insi-alerts-'))
})

afterAll(() => rm(folder, { recursive: true, force: true }))

test('each alert has one case in which it fires and one in which it does not', () => {
  const lacking = alerts.filter(
    ({ cases }) => !cases.some(({ fires }) => fires.length > 0) || !cases.some(({ fires }) => fires.length === 0),
  )
  expect(lacking.map(({ name }) => name)).toEqual([])
})

test('related alerts exist', () => {
  expect(alerts.flatMap(({ companions = [] }) => companions).filter((name) => !names.includes(name))).toEqual([])
})

/** Runs the cases of each rule against that rule alone. In the output, failed cases are named `mark`, the number of the rule, and so on. */
async function runCases(platform: Platform, rules: readonly AlertRule[], mark: string): Promise<string> {
  const files = await Promise.all(
    rules.map(async (rule, at) => {
      const ruleFile = await written(`${mark}-${at}.rules.yaml`, rulesWith(platform, rule))
      return written(`${mark}-${at}.cases.yaml`, caseFile(ruleFile, rule, `${mark} ${at}, `))
    }),
  )
  return promtool('test', 'rules', ...files)
}

test('an outage of one of two clusters fires InsiNoLeader only for that one, and the alert names it', async () => {
  const releases = { down: '0x10', other: '1 1 stale' }
  const rule_files = await Promise.all(
    Object.keys(releases).map((one) => written(`${one}.yaml`, withNames(renderRules('kubernetes'), one))),
  )
  const input_series = Object.entries(releases).map(([one, values]) => ({
    series: `insi_raft_has_leader{namespace="insi",pod="${one}-0"}`,
    values,
  }))
  const expr = 'count by (namespace, release) (ALERTS{alertname="InsiNoLeader"})'
  const exp_samples = [{ labels: '{namespace="insi",release="down"}', value: 1 }]
  const tests = [{ interval: '1m', input_series, promql_expr_test: [{ expr, eval_time: '8m', exp_samples }] }]
  expect(await promtool('test', 'rules', await written('two.yaml', stringify({ rule_files, tests })))).toContain(
    'SUCCESS',
  )
})

test('the alert in ON-CALL.md fires once for a growing queue, and not for long, short or shrinking ones', async () => {
  const page = await readFile(path.join(import.meta.dirname, '../../docs/reference/ON-CALL.md'), 'utf8')
  const rule_files = [await written('queue.yaml', /```yaml\n(groups:.*?)```/s.exec(page)?.[1] ?? '')]
  const lengths = { growing: '2000+50x40', long: '9000x40', short: '1+1x40', shrinking: '9000-50x40' }
  const input_series = ['insi-0', 'insi-1', 'insi-2'].flatMap((pod) => [
    { series: `insi_entity_info{pod="${pod}",entity="e",name="shop"}`, values: '1x40' },
    ...Object.entries(lengths).map(([key, values]) => ({
      series: `insi_entity_collection_members{pod="${pod}",entity="e",db="0",key="${key}",type="list"}`,
      values,
    })),
  ])
  const exp_labels = { entity: 'e', name: 'shop', db: '0', key: 'growing' }
  const exp_annotations = { summary: 'growing of shop has 3500 members and keeps growing' }
  const alert_rule_test = [
    { eval_time: '10m', alertname: 'QueueIsGrowing', exp_alerts: [] },
    { eval_time: '30m', alertname: 'QueueIsGrowing', exp_alerts: [{ exp_labels, exp_annotations }] },
  ]
  const cases = stringify({ rule_files, tests: [{ interval: '1m', input_series, alert_rule_test }] })
  expect(await promtool('test', 'rules', await written('queue-cases.yaml', cases))).toContain('SUCCESS')
})

test('the dashboard tells a learner from a follower', async () => {
  const input_series = [
    ...onNodes('insi_raft_is_leader', ['0', '1', '0']),
    ...onNodes('insi_raft_role', ['0', '0', '1'], 'role="learner"'),
  ]
  const exp_samples = ['follower', 'leader', 'learner'].map((text, at) => ({
    labels: `{pod="insi-${at}"}`,
    value: Object.values(NODE_ROLE.texts).indexOf(text),
  }))
  const expr = NODE_ROLE.expression.replaceAll(/\$(namespace|cluster)/g, 'insi').replaceAll('$site', '')
  const cases = stringify({ tests: [{ interval: '1m', input_series, promql_expr_test: [{ expr, exp_samples }] }] })
  expect(await promtool('test', 'rules', await written('roles.yaml', withNames(cases)))).toContain('SUCCESS')
})

test('the dashboard shows which node is slow and why, and which one only Prometheus misses', async () => {
  const input_series = [
    ...onNodes('insi_raft_has_leader', ['1', '1']),
    ...onNodes('insi_peer_slow', ['1', '1'], 'peer="RELEASE-1",cause="network"'),
    ...onNodes('insi_raft_peer_active', ['1'], 'peer="RELEASE-2"'),
    ...onNodes('insi_raft_peer_active', ['0'], 'peer="RELEASE-3"'),
  ]
  const exp_samples = ['up', 'up, slow network', 'up, not scraped', 'down'].map((text, at) => ({
    labels: `{pod="insi-${at}"}`,
    value: Object.values(NODE_STATE.look.texts).indexOf(text),
  }))
  const expr = NODE_STATE.expression.replaceAll(/\$(namespace|cluster)/g, 'insi').replaceAll('$site', '')
  const cases = stringify({ tests: [{ interval: '1m', input_series, promql_expr_test: [{ expr, exp_samples }] }] })
  expect(await promtool('test', 'rules', await written('states.yaml', withNames(cases)))).toContain('SUCCESS')
})

const differsOnMachines = ({ cases, expressionOnMachines }: AlertRule): boolean =>
  expressionOnMachines !== undefined || cases.some(({ needsKubernetes = false }) => needsKubernetes)

describe.each(['kubernetes', 'machines'] as const)('on %s', (platform) => {
  const rules = alertsOn(platform, alerts)

  test('promtool finds no error in the rules', async () => {
    expect(await promtool('check', 'rules', await written('checked.yaml', namedRules(platform)))).toContain('SUCCESS')
  })

  test('every case has the expected result', async () => {
    expect(await runCases(platform, rules, 'alert')).toContain('SUCCESS')
  })

  test('no alert fires when nothing is wrong', async () => {
    const scenes = QUIET_SCENES.filter(({ needsKubernetes = false }) => platform === 'kubernetes' || !needsKubernetes)
    const tests = scenes.map(({ minutes, series, when }) => ({
      name: when,
      interval: '1m',
      input_series: series,
      alert_rule_test: rules.flatMap(({ name: alertname }) =>
        minutes.map((minute) => ({ eval_time: `${minute}m`, alertname, exp_alerts: [] })),
      ),
    }))
    const ruleFile = await written('quiet-rules.yaml', namedRules(platform))
    const file = withNames(stringify({ rule_files: [ruleFile], evaluation_interval: '1m', tests }, { lineWidth: 0 }))
    expect(await promtool('test', 'rules', await written('quiet.yaml', file))).toContain('SUCCESS')
  })

  if (HAS_ALL_CASES)
    test('inverting any operator or dropping the `for` duration of an alert makes one of its cases fail', async () => {
      // The others have the same operators and cases as on Kubernetes.
      const own = platform === 'kubernetes' ? rules : alertsOn(platform, alerts.filter(differsOnMachines))
      const mistaken = own.flatMap(mistakenlyWritten)
      expect(mistaken).not.toEqual([])
      expect(rules.flatMap(mistakenlyWritten).length).toBeGreaterThan(2 * rules.length)
      const report = await runCases(platform, mistaken, 'mistake').catch(({ message }: Error) => message)
      const unnoticed = mistaken.filter((_, at) => !report.includes(`name: mistake ${at}, `))
      expect(unnoticed.map((rule) => `${rule.name} for ${rule.for}: ${rule.expression}`)).toEqual([])
    })
})
