// Uses the files in examples/ as on machines without Kubernetes: only the addresses of the nodes differ.
import { execFile } from 'node:child_process'
import { chmod, mkdir, readFile, readdir, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { promisify } from 'node:util'
import { cluster as ofCluster } from '../../scripts/boards/promql.ts'
import { renderRules } from '../../scripts/generate-chart-rules.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Prometheus } from './prometheus.ts'
import { story } from '../support/story.ts'

const step = story()

const ROOT = path.resolve(import.meta.dirname, '../..')

const execute = promisify(execFile)
let cluster: ProcessCluster
let prometheus: Prometheus

/** examples/prometheus/prometheus.yml with the addresses of this cluster, the optional job, and shorter intervals. */
async function shippedConfig(): Promise<string> {
  const text = await readFile(path.join(ROOT, 'examples/prometheus/prometheus.yml'), 'utf8')
  return cluster.layout.nodes
    .reduce((config, { id, privatePort }) => config.replace(`${id}:8081`, `127.0.0.1:${privatePort}`), text)
    .replace('# - { job_name', '- { job_name')
    .replace('insi-rules.yaml', 'rules.yaml')
    .replaceAll(/_interval: \w+/g, '_interval: 1s')
}

beforeAll(async () => {
  cluster = await ProcessCluster.create({ nodeCount: 3, needsDisk: true, extraYaml: 'metrics: { entities: true }\n' })
  cluster.startAll()
  await cluster.ready()
  prometheus = await Prometheus.start({ jobs: [], config: await shippedConfig(), rules: renderRules('machines') })
  await prometheus.scraped()
})

afterAll(async () => {
  await prometheus?.stop()
  await cluster?.destroy()
})

step('all targets of the shipped configuration respond, and no alert misses a node', async () => {
  expect((await prometheus.targets()).map(({ health }) => health)).toEqual(Array(6).fill('up'))
  const raised = (await prometheus.alerts()).map(({ labels }) => labels['alertname'] ?? '')
  expect(raised.filter((name) => ['InsiMetricsAbsent', 'InsiNodeDown', 'InsiMemberMissing'].includes(name))).toEqual([])
})

step('the dashboards find the nodes', async () => {
  const selector = ofCluster('insi_build_info')
    .replace('$namespace', 'insi')
    .replace('$cluster', 'node')
    .replace('$site', '')
  expect(await prometheus.value(`count(${selector})`)).toBe(3)
})

step('a node that was killed raises an alert', async () => {
  await cluster.kill('node2')
  await eventually('InsiNodeDown is pending for node2', async () => {
    const alerts = await prometheus.alerts()
    return alerts.some(({ labels }) => labels['alertname'] === 'InsiNodeDown' && labels['pod'] === 'node2') || undefined
  })
})

describe('the backup script', () => {
  const inHome = (name: string): string => path.join(cluster.layout.home, name)

  /** Runs examples/backup.sh with the commands of this checkout. */
  async function backUp(config = cluster.configPath): Promise<void> {
    await mkdir(inHome('bin'), { recursive: true })
    for (const program of ['insic', 'insid']) {
      const file = inHome(`bin/${program}`)
      await writeFile(file, `#!/bin/sh\nexec '${process.execPath}' '${ROOT}/src/bin/${program}.ts' "$@"\n`)
      await chmod(file, 0o755)
    }
    await execute(path.join(ROOT, 'examples/backup.sh'), {
      env: {
        PATH: `${inHome('bin')}:${process.env['PATH'] ?? ''}`,
        CONFIG: config,
        BACKUPS: inHome('backups/'),
        METRICS: inHome('insi-backup.prom'),
      },
    })
  }

  step('stores a backup, and reports its time in the metric that the alert reads', async () => {
    await mkdir(inHome('backups'))
    const startedAt = Math.floor(Date.now() / 1000)
    await backUp()
    expect(await readdir(inHome('backups'))).toHaveLength(1)
    const [, series = '', seconds] = /^(\S+) (\d+)\n$/.exec(await readFile(inHome('insi-backup.prom'), 'utf8')) ?? []
    expect(Number(seconds)).toBeGreaterThanOrEqual(startedAt)
    expect(renderRules('machines')).toContain(`time() - max by (cluster) (${series})`)
  })

  step('does not report success if the backup fails', async () => {
    const before = await readFile(inHome('insi-backup.prom'), 'utf8')
    await expect(backUp(inHome('missing.yaml'))).rejects.toThrow('missing.yaml')
    expect(await readFile(inHome('insi-backup.prom'), 'utf8')).toBe(before)
  })
})
