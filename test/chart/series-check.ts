// Finds problems in a query of an alert or a dashboard, as far as the catalog of series allows.
import { Registry, collectDefaultMetrics } from 'prom-client'
import { RECONCILER_SERIES } from '../../src/metrics/reconciler-metrics.ts'
import { PER_TENANT_SERIES, SERIES } from '../../src/metrics/catalog.ts'
import type { Series } from '../../src/metrics/series.ts'

/** Labels that Prometheus and its operator add to every series. */
const TARGET_LABELS = ['namespace', 'pod', 'job', 'endpoint', 'cluster']
/** Series of Prometheus itself, of kube-state-metrics and of examples/backup.sh. */
const OTHERS: readonly (readonly [name: string, labels: readonly string[]])[] = [
  ['up', []],
  ['ALERTS', ['alertname', 'alertstate', 'cause', 'severity', 'release']],
  ['kube_statefulset_replicas', ['statefulset']],
  ['kube_cronjob_created', ['cronjob']],
  ['kube_cronjob_status_last_successful_time', ['cronjob']],
  ['insi_backup_last_success_timestamp_seconds', []],
]
/** Functions that require a counter. */
const OF_COUNTERS = /\b(rate|irate|increase)\($/

type Kind = 'counter' | 'gauge' | 'bucket' | 'any'

interface KnownSeries {
  readonly kind: Kind
  readonly labels: readonly string[]
}

function addSeries(known: Map<string, KnownSeries>, name: string, type: string, labels: readonly string[]): void {
  if (type !== 'histogram') {
    known.set(name, { kind: type === 'counter' || type === 'gauge' ? type : 'any', labels })
    return
  }
  known.set(`${name}_bucket`, { kind: 'bucket', labels: [...labels, 'le'] })
  for (const part of ['sum', 'count']) known.set(`${name}_${part}`, { kind: 'counter', labels })
}

function knownSeries(): Map<string, KnownSeries> {
  const known = new Map(OTHERS.map(([name, labels]): [string, KnownSeries] => [name, { kind: 'any', labels }]))
  for (const [name, { labels, type }] of Object.entries<Series>({
    ...SERIES,
    ...PER_TENANT_SERIES,
    ...RECONCILER_SERIES,
  })) {
    addSeries(known, name, type, labels)
  }
  const registry = new Registry()
  collectDefaultMetrics({ register: registry })
  for (const metric of registry.getMetricsAsArray()) {
    const { labelNames = [], name, type } = metric as typeof metric & { readonly labelNames?: readonly string[] }
    addSeries(known, name, String(type), labelNames)
  }
  registry.clear()
  return known
}

const KNOWN = knownSeries()

/** `records`: the names of recording rules. */
export function faultsOf(expression: string, records: readonly string[] = []): string[] {
  const selectors = [...expression.matchAll(/([A-Za-z_:][\w:]*)\{([^}]*)\}/g)]
  const bare = [...expression.matchAll(/\b(?:insi|nodejs|process)_\w+\b(?!\{)/g)].map(([name]) => `unfiltered ${name}`)
  if (selectors.length === 0) return [`no selector in ${expression}`]
  const faults = selectors.flatMap((match) => {
    const [selector, series = '', matchers = ''] = match
    if (records.includes(series)) return []
    const known = KNOWN.get(series)
    if (known === undefined) return [`${series} does not exist`]
    const asked = [...matchers.matchAll(/(\w+)(?:=~|!~|!=|=)"/g)].map(([, label = '']) => label)
    const unknown = asked.filter((label) => !known.labels.includes(label) && !TARGET_LABELS.includes(label))
    const isUnusedCounter = known.kind === 'counter' && expression.startsWith(`${selector} == 0`, match.index)
    const misuse = isUnusedCounter ? null : misuseOf(known.kind, expression.slice(0, match.index))
    return [
      ...unknown.map((label) => `${series} has no label ${label}`),
      ...(misuse === null ? [] : [`${selector} is ${misuse}`]),
    ]
  })
  return [...faults, ...bare]
}

/** `before`: the text before the selector. */
function misuseOf(kind: Kind, before: string): string | null {
  if (kind === 'gauge' && OF_COUNTERS.test(before)) return 'not a counter'
  if (kind === 'counter' && !OF_COUNTERS.test(before)) return 'a counter without its rate'
  if (kind === 'bucket' && !/\bby \((\w+, )*le\) \((rate|increase)\($/.test(before))
    return 'a bucket outside its histogram'
  return null
}
