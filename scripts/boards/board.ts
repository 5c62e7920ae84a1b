// The parts of a Grafana dashboard, and a function for each type of panel.
import { PER_TENANT_SERIES } from '../../src/metrics/catalog.ts'
import { SUMMARY_STEPS_MAX, withSummaries } from './long-ranges.ts'

interface Query {
  readonly expression: string
  readonly legend: string
}

export type Color = 'green' | 'orange' | 'red' | 'blue'

/** Each color applies from its value upward. The first value is null, which means minus infinity. */
export type Thresholds = readonly (readonly [from: number | null, color: Color])[]

export interface Column {
  readonly title: string
  readonly unit?: string
  readonly decimals?: number
  /** In pixels. Columns without a width share the rest of the table. */
  readonly width?: number
  readonly thresholds?: Thresholds
  readonly texts?: Readonly<Record<string, string>>
}

export type PanelType = 'stat' | 'timeseries' | 'state-timeline' | 'table' | 'bargauge' | 'alertlist'

export interface PanelOptions {
  readonly description: string
  /** An ID of Grafana, or `count:` and what is counted. */
  readonly unit?: string
  readonly decimals?: number
  readonly min?: number
  readonly max?: number
  readonly height?: number
  /** Into how many steps of $__interval the time range is divided at most. Default: one for each pixel. */
  readonly stepsMax?: number
  readonly thresholds?: Thresholds
  /** Stack the series as areas. */
  readonly isStacked?: boolean
  /** Colors of series by their legend. */
  readonly colors?: Readonly<Record<string, Color>>
  /** Show the name of the series instead of its value. Only for a stat panel. */
  readonly showsName?: boolean
  /** Text to show instead of a value. */
  readonly texts?: Readonly<Record<string, string>>
  /** What a table says if it has no rows. Grafana 12.4 ignores it. */
  readonly emptyText?: string
  /** Columns of a table. The keys are names of labels, and references of queries (A, B, ...) for their values. */
  readonly columns?: Readonly<Record<string, Column>>
}

export interface Panel extends PanelOptions {
  readonly type: PanelType
  readonly title: string
  readonly width: number
  readonly queries: readonly Query[]
}

interface Row {
  readonly title: string
  readonly panels: readonly Panel[]
}

export interface Variable {
  readonly name: string
  readonly label: string
  readonly query: string
  readonly regex?: string
  readonly isMulti?: boolean
  readonly isHidden?: boolean
}

/** Marks the times at which `expression` has a value, on every graph. */
export interface Annotation {
  readonly name: string
  readonly expression: string
  /** Mark the times that the values contain instead, in milliseconds since 1970. */
  readonly isValueTime?: boolean
  readonly text: string
  readonly color: 'orange' | 'blue'
}

export interface Board {
  /** Part of the dashboard's URL, so never change it. */
  readonly uid: string
  readonly title: string
  readonly description: string
  readonly variables: readonly Variable[]
  readonly annotations: readonly Annotation[]
  readonly rows: readonly Row[]
}

/** Panel height in a row of single values. */
export const STRIP_HEIGHT = 4

/** How Grafana refers to the queries of a panel, in order. */
export const REFERENCES = ['A', 'B', 'C', 'D', 'E', 'F', 'G', 'H'] as const

export type QueryWords = readonly [expression: string, legend: string]

/** With a query over the time range, these would keep showing the last value of a series that has ended. */
export const SHOWING_NOW: readonly PanelType[] = ['stat', 'table', 'bargauge']

/** Those metrics are scraped only once a minute. */
export const usesTenantMetrics = (expression: string): boolean =>
  Object.keys(PER_TENANT_SERIES).some((name) => expression.includes(`${name}{`))

/** $__rate_interval grows with the selected time range. */
const asOfNow = (expression: string): string =>
  expression.replaceAll('$__rate_interval', usesTenantMetrics(expression) ? '4m' : '2m')

const panelOf =
  (type: PanelType) =>
  (width: number, title: string, options: PanelOptions, ...queries: readonly QueryWords[]): Panel => ({
    type,
    width,
    title,
    ...(type === 'timeseries' && { stepsMax: SUMMARY_STEPS_MAX }),
    ...options,
    queries: queries.map(([expression, legend]) => ({
      expression: SHOWING_NOW.includes(type) ? asOfNow(expression) : withSummaries(expression),
      legend,
    })),
  })

export const stat = panelOf('stat')
export const graph = panelOf('timeseries')
export const timeline = panelOf('state-timeline')
export const table = panelOf('table')
export const bars = panelOf('bargauge')
export const alertList = panelOf('alertlist')
