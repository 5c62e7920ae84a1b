// Runs the queries of a panel, and names the results like its legend.
import { REFERENCES } from '../../../scripts/boards/board.ts'
import type { Annotation, Color, Panel, Thresholds } from '../../../scripts/boards/board.ts'
import type { InstantSeries, Labels, PrometheusApi, RangeOptions } from '../../support/connections/prometheus-api.ts'
import { filledIn } from '../board-queries.ts'

export interface NamedSeries {
  readonly name: string
  readonly labels: Labels
  readonly values: readonly (readonly [timeSeconds: number, value: number])[]
}

export interface NamedValue {
  readonly name: string
  readonly value: number
}

/** Where to send the queries of a dashboard, and the values of its variables. */
export interface Question {
  readonly prometheus: PrometheusApi
  readonly nodeIds: readonly string[]
  readonly range: RangeOptions
  readonly rateSeconds: number
  /** Default: those of the tests. */
  readonly names?: { readonly namespace: string; readonly cluster: string }
}

const named = (legend: string, labels: Labels): string =>
  withShortUuids(legend.replaceAll(/\{\{(\w+)\}\}/g, (_all, label: string) => labels[label] ?? ''))

/** Grafana scrolls long legends, but a picture cannot. */
export const withShortUuids = (text: string): string => text.replaceAll(/\b([\da-f]{8})-[\da-f-]{27}\b/g, '$1…')

const lengthOf = ({ endSeconds, startSeconds }: RangeOptions): number => endSeconds - startSeconds

const askedOf = (expression: string, { names, nodeIds, range, rateSeconds }: Question): string =>
  filledIn(expression, nodeIds, lengthOf(range), rateSeconds, names)

export async function seriesOf(panel: Panel, question: Question): Promise<NamedSeries[]> {
  const { prometheus, range } = question
  const answers = await Promise.all(
    panel.queries.map(async ({ expression, legend }) => {
      const found = await prometheus.queryRange(askedOf(expression, question), range)
      return found.map(({ metric, values }) => ({ name: named(legend, metric), labels: metric, values }))
    }),
  )
  return answers.flat()
}

export async function valuesOf(panel: Panel, question: Question): Promise<NamedValue[]> {
  const answers = await Promise.all(
    panel.queries.map(async ({ expression, legend }) => {
      const found = await question.prometheus.query(askedOf(expression, question), question.range.endSeconds)
      return found.map(({ metric, value }) => ({ name: named(legend, metric), value }))
    }),
  )
  return answers.flat()
}

/** Returns the rows of a table: one for each tenant, or each value in the first column. Cells are keyed by label or query reference. */
export async function linesOf(panel: Panel, question: Question): Promise<Map<string, string | number>[]> {
  const lines = new Map<string, Map<string, string | number>>()
  const keyLabel = Object.keys(panel.columns ?? {})[0] ?? ''
  for (const [at, { expression }] of panel.queries.entries()) {
    const found: InstantSeries[] = await question.prometheus.query(
      askedOf(expression, question),
      question.range.endSeconds,
    )
    for (const { metric, value } of found) {
      const key = metric['entity'] ?? metric[keyLabel] ?? ''
      const cells = lines.get(key) ?? new Map<string, string | number>()
      for (const [label, content] of Object.entries(metric)) cells.set(label, content)
      lines.set(key, cells.set(REFERENCES[at] ?? '', value))
    }
  }
  return [...lines.values()]
}

/** Returns the times at which an annotation is shown. */
export async function marksOf({ expression, isValueTime = false }: Annotation, question: Question): Promise<number[]> {
  const found = await question.prometheus.queryRange(askedOf(expression, question), question.range)
  if (isValueTime) {
    const times = new Set(found.flatMap(({ values }) => values.map(([, timeMs]) => timeMs / 1_000)))
    return [...times].filter((timeSeconds) => timeSeconds >= question.range.startSeconds)
  }
  // The query has a value for as long as the change is in its window, so use only the first time.
  return found.flatMap(({ values }) =>
    values
      .filter(([time], at) => time - (values[at - 1]?.[0] ?? 0) > 2 * question.range.stepSeconds)
      .map(([time]) => time),
  )
}

/** Undefined if the value is missing. */
export function colorNameOf(value: number, thresholds: Thresholds | undefined): Color | undefined {
  if (Number.isNaN(value)) return undefined
  return thresholds?.findLast(([from]) => from === null || value >= from)?.[1] ?? 'blue'
}
