// Compares each way to scrape a cluster with the series, labels and time windows that the dashboards need.
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { parse, parseAllDocuments } from 'yaml'
import { renderDashboards } from '../../../scripts/generate-dashboards.ts'
import { PER_TENANT_SERIES, SERIES } from '../../../src/metrics/catalog.ts'
import { RECONCILER_SERIES } from '../../../src/metrics/reconciler-metrics.ts'
import type { Series } from '../../../src/metrics/series.ts'
import { render, requireHelm } from '../support/cluster-tools.ts'

requireHelm()

type Labels = Readonly<Record<string, string | undefined>>

interface Target {
  readonly path: string
  readonly interval: string
  readonly labels: Labels
}

interface Manifest {
  readonly kind: string
  readonly metadata: { readonly name: string; readonly namespace: string }
  readonly spec: {
    readonly selector: { readonly matchLabels: Labels }
    readonly podMetricsEndpoints: readonly (Omit<Target, 'labels'> & { readonly port: string })[]
    readonly template: {
      readonly metadata: { readonly labels: Labels }
      readonly spec: { readonly containers: readonly { readonly ports?: readonly { readonly name: string }[] }[] }
    }
  }
}

interface Job {
  readonly metrics_path?: string
  readonly scrape_interval?: string
  readonly static_configs?: readonly { readonly labels: Labels }[]
  readonly relabel_configs?: readonly { source_labels: [string]; regex?: string; target_label?: string }[]
}

interface Query {
  readonly expr: string
  /** Grafana assumes this scrape interval. */
  readonly interval?: string
}

const QUERIES = renderDashboards().flatMap(({ content }): Query[] => {
  const { annotations, panels, templating } = JSON.parse(content) as {
    annotations: { list: Query[] }
    panels: { targets?: Query[] }[]
    templating: { list: { query: { query?: string } }[] }
  }
  const variables = templating.list.map(({ query }) => ({ expr: query.query ?? '' }))
  return [...annotations.list, ...variables, ...panels.flatMap(({ targets = [] }) => targets)]
})

const secondsOf = (interval: string): number => Number.parseInt(interval) * (interval.endsWith('m') ? 60 : 1)
const matches = (pattern: string, text = ''): boolean => new RegExp(`^(${pattern})$`).test(text)

/** The series that a panel would miss. `cluster` is what the names of the nodes begin with. */
function missingWith(targets: readonly Target[], cluster: string): string[] {
  const missing = QUERIES.flatMap(({ expr, interval = '15s' }) => {
    const filled = expr.replaceAll('$namespace', 'insi').replaceAll('$cluster', cluster).replaceAll('$pod', '.+')
    return [...filled.matchAll(/(?<!:)\b([a-z]\w*)\{([^}]*)\}/g)].flatMap(([, name = '', matchers = '']) => {
      const isEnough = ({ interval: scraped, labels, path: served }: Target): boolean =>
        served === (name in PER_TENANT_SERIES ? '/metrics/entities' : '/metrics') &&
        name in RECONCILER_SERIES === labels['pod']?.includes('reconciler') &&
        [...matchers.matchAll(/\b(namespace|pod)=~?"([^"]*)"/g)].every(([, label = '', pattern = '']) =>
          matches(pattern, labels[label]),
        ) &&
        secondsOf(scraped) <= secondsOf(interval)
      return targets.some(isEnough) ? [] : [name]
    })
  })
  return [...new Set(missing)]
}

function targetsIn(file: string, discovered: readonly Labels[]): Target[] {
  const text = readFileSync(path.resolve(import.meta.dirname, '../../..', file), 'utf8').replace('# - {', '- {')
  const config = parse(text.replaceAll(/NAMESPACE|RELEASE/g, 'insi')) as { global?: Job; scrape_configs: Job[] }
  return config.scrape_configs.flatMap((job) => {
    const {
      metrics_path = '/metrics',
      relabel_configs: rules = [],
      scrape_interval = '1m',
    } = { ...config.global, ...job }
    const relabeled = discovered
      .filter((meta) => rules.every(({ regex = '.*', source_labels: [name] }) => matches(regex, meta[name])))
      .map((meta) => Object.fromEntries(rules.map((rule) => [rule.target_label ?? '', meta[rule.source_labels[0]]])))
    const all = job.static_configs?.map(({ labels }) => labels) ?? relabeled
    return all.map((labels) => ({ path: metrics_path, interval: scrape_interval, labels }))
  })
}

let manifests: Manifest[]
let ports: { readonly pod: string; readonly port: string; readonly labels: Labels }[]
beforeAll(async () => {
  const values = ['monitoring.enabled=true', 'config.metrics.entities=true']
  const documents = parseAllDocuments(await render(values, ['--api-versions', 'monitoring.coreos.com/v1']))
  manifests = documents.flatMap((document) => (document.toJS() as Manifest | null) ?? [])
  ports = manifests
    .filter(({ kind }) => kind === 'StatefulSet' || kind === 'Deployment')
    .flatMap(({ kind, metadata, spec: { template } }) => {
      const pod = metadata.name + (kind === 'StatefulSet' ? '-0' : '-5d8f7c-x2x4z')
      const named = template.spec.containers.flatMap((container) => container.ports ?? [])
      return named.map(({ name }) => ({ pod, port: name, labels: template.metadata.labels }))
    })
})

test('the PodMonitors fill every panel', () => {
  const targets = manifests
    .filter(({ kind }) => kind === 'PodMonitor')
    .flatMap(({ metadata: { namespace }, spec: { podMetricsEndpoints, selector } }) =>
      ports
        .filter(({ labels }) => Object.entries(selector.matchLabels).every(([name, value]) => labels[name] === value))
        .flatMap(({ pod, port }) =>
          podMetricsEndpoints.filter((one) => one.port === port).map((one) => ({ ...one, labels: { namespace, pod } })),
        ),
    )
  expect(missingWith(targets, 'insi')).toEqual([])
})

test('the jobs for a Prometheus without the operator fill every panel', () => {
  const discovered = ports.map(({ pod, port }) => ({
    __meta_kubernetes_namespace: 'insi',
    __meta_kubernetes_pod_name: pod,
    __meta_kubernetes_pod_container_port_name: port,
  }))
  expect(missingWith(targetsIn('charts/insi/files/scrape.yaml', discovered), 'insi')).toEqual([])
})

test('the example for machines and Compose fills every panel, except those of the reconciler', () => {
  const missing = missingWith(targetsIn('examples/prometheus/prometheus.yml', []), 'node')
  expect(missing).toContain('insi_reconciler_voters')
  expect(missing.filter((name) => !(name in RECONCILER_SERIES))).toEqual([])
})

test('no series has a label that Prometheus would rename', () => {
  const all = Object.values<Series>({ ...SERIES, ...PER_TENANT_SERIES, ...RECONCILER_SERIES })
  const labels = all.flatMap((series) => series.labels)
  expect(labels.filter((label) => matches('namespace|pod|container|endpoint|job|instance', label))).toEqual([])
})
