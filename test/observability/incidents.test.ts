// Runs all rules together with promtool, to check that an incident raises one kind of critical alert at a time.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { parse, stringify } from 'yaml'
import { ALERT_GROUPS } from '../../scripts/chart-alerts.ts'
import type { Platform } from '../../scripts/chart-alerts.ts'
import { namedRules, withNames } from './alert-rules.ts'
import { INCIDENTS, INCIDENT_MINUTES, type Incident, OVERLAPS, seriesOf, slownessOf } from './incidents.ts'
import { promtool, requirePrometheus } from './prometheus.ts'

const PAGES = 'ALERTS{alertstate="firing",severity="critical"}'
const WARNINGS = 'ALERTS{alertstate="firing",severity="warning"}'
const alerts = Object.values(ALERT_GROUPS).flat()
let folder = ''

beforeAll(async () => {
  requirePrometheus()
  folder = await mkdtemp(path.join(tmpdir(), 'insi-incidents-'))
})

afterAll(() => rm(folder, { recursive: true, force: true }))

/** Expects that `query` finds exactly the alerts with these names. */
const finds = (query: string, names: readonly string[], minute = INCIDENT_MINUTES): object => ({
  expr: `group by (alertname) (${query})`,
  eval_time: `${minute}m`,
  exp_samples: [...new Set(names)].map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
})
const since = (minute: number, query: string): string => `max_over_time((${query})[${INCIDENT_MINUTES - minute}m:15s])`

function summaryTests({ pages, summary }: Incident): object[] {
  if (summary === undefined) return []
  const [minute, alertname] = Object.entries(pages)[0] ?? []
  const description = alerts.find(({ name }) => name === alertname)?.advice
  const exp_labels = { severity: 'critical', namespace: 'insi', release: 'insi' }
  const exp_annotations = { summary, description, runbook: `docs/runbooks/${alertname}.md` }
  return [{ eval_time: `${minute}m`, alertname, exp_alerts: [{ exp_labels, exp_annotations }] }]
}

async function run(platform: Platform, test: object, disabled = ''): Promise<string> {
  const { groups } = parse(namedRules(platform)) as { groups: { rules: { alert?: string }[] }[] }
  for (const group of groups) group.rules = group.rules.filter(({ alert }) => alert !== disabled)
  await writeFile(path.join(folder, 'rules.yaml'), stringify({ groups }))
  const file = path.join(folder, 'test.yaml')
  const content = { rule_files: ['rules.yaml'], evaluation_interval: '15s', tests: [{ interval: '1m', ...test }] }
  await writeFile(file, withNames(stringify(content, { lineWidth: 0 })))
  return promtool('test', 'rules', file)
}

describe.each(['kubernetes', 'machines'] as const)('on %s', (platform) => {
  const incidents = INCIDENTS.filter(({ needsKubernetes = false }) => platform === 'kubernetes' || !needsKubernetes)

  test.each(incidents)('one alert pages at a time when $when', async (incident) => {
    const { disabled, faults, pages, warnings } = incident
    const last = Math.max(...Object.keys(pages).map(Number))
    const promql_expr_test = [
      ...Object.entries(pages).map(([minute, name]) => finds(PAGES, [name], Number(minute))),
      finds(since(0, PAGES), Object.values(pages)),
      finds(since(0, `${PAGES} and on () count(group by (alertname) (${PAGES})) > 1`), []),
      ...(last < INCIDENT_MINUTES ? [finds(since(last + 2, PAGES), [])] : []),
      ...(warnings === undefined ? [] : [finds(since(last, WARNINGS), warnings)]),
    ]
    const test = { input_series: seriesOf(faults), promql_expr_test, alert_rule_test: summaryTests(incident) }
    expect(await run(platform, test, disabled)).toContain('SUCCESS')
  })

  const signs = ['InsiFsyncSlow', 'InsiEventLoopSlow', 'InsiApplyLag', 'InsiFollowerLag', 'InsiLatencyHigh']
  test.each([
    ['one slow node raises one warning', slownessOf([2], true), ['InsiPeerSlow'], ''],
    ['a slow node does not hide a second one', slownessOf([1, 2], true), ['InsiPeerSlow', ...signs], ''],
    ['all warnings fire if all nodes are slow', slownessOf([0, 1, 2], false), ['InsiPeerSlow', ...signs], ''],
    ['the other warnings take over if InsiPeerSlow is disabled', slownessOf([2], true), signs, 'InsiPeerSlow'],
  ])('%s', async (_, input_series, warnings, disabled) => {
    const promql_expr_test = [finds(WARNINGS, warnings, 19), finds(since(0, WARNINGS), warnings)]
    expect(await run(platform, { input_series, promql_expr_test }, disabled)).toContain('SUCCESS')
  })

  test.each(OVERLAPS)('two alerts page when %s', async (_, faults, pages) => {
    const input_series = seriesOf(faults)
    const promql_expr_test = [finds(PAGES, pages, 19)]
    expect(await run(platform, { input_series, promql_expr_test })).toContain('SUCCESS')
  })
})
