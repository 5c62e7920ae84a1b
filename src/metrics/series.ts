// Turns the entries of a catalog into complete descriptions of metrics, and these into the objects that count.
import { Counter, Gauge, Histogram, Registry, collectDefaultMetrics } from 'prom-client'
import type { Metric } from 'prom-client'
import { must } from '../base/assert.ts'

type SeriesType = 'counter' | 'gauge' | 'histogram'

/** Unit of a metric. `none` is for values that cannot be added up, such as 0 or 1, a term or an index. */
type SeriesUnit = 'seconds' | 'bytes' | 'ratio' | 'entries' | 'requests' | 'count' | 'none'

export interface Series {
  readonly type: SeriesType
  readonly unit: SeriesUnit
  readonly help: string
  readonly labels: readonly string[]
  readonly buckets?: readonly number[]
}

export type SeriesTable = Readonly<Record<string, Series>>

/** What the catalog says about a metric. The rest follows from its name. */
interface Entry {
  readonly help: string
  /** By default, the one that the name ends with. */
  readonly unit?: SeriesUnit
  readonly labels?: readonly string[]
  /** Only histograms have buckets. */
  readonly buckets?: readonly number[]
}

type TypeOf<Name, Of extends Entry> = Of extends { readonly buckets: readonly number[] }
  ? 'histogram'
  : Name extends `${string}_total`
    ? 'counter'
    : 'gauge'

type Completed<Table extends Readonly<Record<string, Entry>>> = {
  readonly [Name in keyof Table]: Series & Pick<Table[Name], 'buckets'> & { readonly type: TypeOf<Name, Table[Name]> }
}

/** Adds the type, and the unit and labels if they are not given. */
export function seriesTable<const Table extends Readonly<Record<string, Entry>>>(entries: Table): Completed<Table> {
  const table = Object.entries<Entry>(entries).map(([name, entry]) => {
    const type = entry.buckets !== undefined ? 'histogram' : name.endsWith('_total') ? 'counter' : 'gauge'
    const unit = /_(seconds|bytes|ratio|entries|requests)(_total|_max)?$/.exec(name)?.[1]
    return [name, { type, unit, labels: [], ...entry }]
  })
  return Object.fromEntries(table) as Completed<Table>
}

type NamesOf<Table, Type extends Series['type']> = {
  [Name in keyof Table]: Table[Name] extends { readonly type: Type } ? Name & string : never
}[keyof Table]

/** Has a metric object for each entry of a catalog. */
export class MetricsRegistry<Table extends Readonly<Record<keyof Table, Series>>> {
  readonly registry = new Registry()

  /** Creates no objects for the metrics in `renderedElsewhere`. */
  constructor(table: Table, renderedElsewhere: readonly string[] = []) {
    collectDefaultMetrics({ register: this.registry })
    for (const [name, series] of Object.entries<Series>(table)) {
      if (renderedElsewhere.includes(name)) continue
      const { type, help, labels, buckets = [] } = series
      const settings = { name, help, labelNames: [...labels], registers: [] }
      if (type === 'counter') this.registry.registerMetric(new Counter(settings))
      else if (type === 'gauge') this.registry.registerMetric(new Gauge(settings))
      else this.registry.registerMetric(new Histogram({ ...settings, buckets: [...buckets] }))
    }
  }

  counter(name: NamesOf<Table, 'counter'>): Counter {
    return this.#found(name) as Counter
  }

  gauge(name: NamesOf<Table, 'gauge'>): Gauge {
    return this.#found(name) as Gauge
  }

  histogram(name: NamesOf<Table, 'histogram'>): Histogram {
    return this.#found(name) as Histogram
  }

  #found(name: string): Metric {
    return must(this.registry.getSingleMetric(name), `series ${name} exists`)
  }
}
