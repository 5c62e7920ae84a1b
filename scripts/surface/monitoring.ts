// The metrics, the recording rules and the alerts.
import { RECONCILER_SERIES, ReconcilerMetrics } from '../../src/metrics/reconciler-metrics.ts'
import { PER_TENANT_SERIES, SERIES } from '../../src/metrics/catalog.ts'
import { Metrics } from '../../src/metrics/metrics.ts'
import type { SeriesTable } from '../../src/metrics/series.ts'
import { ALERT_GROUPS, RECORDING_RULES } from '../chart-alerts.ts'
import type { Surface, SurfaceMap } from './surface.ts'

const BUILD = { version: '', runtimeVersion: '', nodeId: '' }

export async function monitoringSurface(): Promise<SurfaceMap> {
  const [node, reconciler] = [new Metrics(BUILD), new ReconcilerMetrics(BUILD)]
  return {
    metrics: { ...seriesOf(SERIES, await node.text()), ...seriesOf(RECONCILER_SERIES, await reconciler.text()) },
    '/metrics/entities': seriesOf(PER_TENANT_SERIES),
    'recording rules': RECORDING_RULES.map(({ record }) => record),
    alerts: Object.fromEntries(
      Object.values(ALERT_GROUPS)
        .flat()
        .map(({ name, severity }) => [name, severity]),
    ),
  }
}

/** `text` is what a new process exports. It has the label values that are known in advance. Routes are recorded in http.yaml. */
function seriesOf(table: SeriesTable, text = ''): SurfaceMap {
  const valuesOf = (name: string, label: string): Surface => {
    const lines = text.split('\n').filter((line) => line.startsWith(`${name}{`) || line.startsWith(`${name}_sum{`))
    const values = lines.map((line) => line.match(`\\b${label}="([^"]+)"`)?.[1] ?? '')
    return label === 'route' || values.join('') === '' ? 'any' : [...new Set(values)]
  }
  return Object.fromEntries(
    Object.entries(table).map(([name, { labels, type, unit }]) => {
      const values = Object.fromEntries(labels.map((label) => [label, valuesOf(name, label)]))
      return [name, { type, unit, ...(labels.length === 0 ? {} : { labels: values }) }]
    }),
  )
}
