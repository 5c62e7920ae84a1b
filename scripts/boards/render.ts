// Converts a dashboard to the JSON format of Grafana 10 and later.
import { REFERENCES, SHOWING_NOW, usesTenantMetrics } from './board.ts'
import type { Annotation, Board, Column, Panel, PanelType, Thresholds, Variable } from './board.ts'

const COLUMNS = 24
const ROW_HEIGHT = 8
/** In pixels. With Grafana's default of 150, tables need scrolling on a laptop. */
const TABLE_COLUMN_WIDTH_MIN = 100
const DATASOURCE = { type: 'prometheus', uid: '${datasource}' }
const DATASOURCE_VARIABLE = {
  type: 'datasource',
  name: 'datasource',
  label: 'Data source',
  query: 'prometheus',
  hide: 0,
  // Otherwise, Grafana selects the first data source by name instead of the default one.
  current: { text: 'default', value: 'default' },
}
/** A schema version of Grafana 10. */
const SCHEMA_VERSION = 39

/** How often /metrics/entities is scraped. Otherwise, Grafana assumes 15 s, and $__rate_interval is too short for two samples. */
const TENANT_STEP = '1m'

/** `others`: dashboards to link to. */
export function renderBoard(board: Board, others: readonly Board[]): string {
  const dashboard = {
    uid: board.uid,
    title: board.title,
    description: board.description,
    tags: ['insi'],
    schemaVersion: SCHEMA_VERSION,
    editable: true,
    graphTooltip: 1,
    refresh: '30s',
    time: { from: 'now-1h', to: 'now' },
    timezone: 'browser',
    links: others.map(({ title, uid }) => linkTo(uid, title)),
    annotations: { list: board.annotations.map(annotationOf) },
    templating: { list: [DATASOURCE_VARIABLE, ...board.variables.map(variableOf)] },
    panels: panelsOf(board),
  }
  return `${JSON.stringify(dashboard, null, 2)}\n`
}

/** A link that keeps the selected time range and variables. */
const linkTo = (uid: string, title: string): object => ({
  type: 'link',
  title,
  url: `/d/${uid}`,
  icon: 'dashboard',
  tooltip: '',
  tags: [],
  asDropdown: false,
  targetBlank: false,
  keepTime: true,
  includeVars: true,
})

const annotationOf = ({ color, expression, isValueTime = false, name, text }: Annotation): object => ({
  name,
  enable: true,
  datasource: DATASOURCE,
  expr: expression,
  useValueForTime: isValueTime,
  titleFormat: name,
  textFormat: text,
  iconColor: color,
})

const variableOf = ({ isHidden = false, isMulti = false, label, name, query, regex = '' }: Variable): object => ({
  type: 'query',
  name,
  label,
  datasource: DATASOURCE,
  query: { query, refId: name },
  regex,
  // 2: refresh when the time range changes, because nodes come and go.
  refresh: 2,
  sort: 1,
  ...(isHidden ? { hide: 2, skipUrlSync: true } : {}),
  ...(isMulti ? { includeAll: true, multi: true, current: { text: 'All', value: '$__all' } } : {}),
})

function panelsOf(board: Board): object[] {
  const made: object[] = []
  let id = 0
  let y = 0
  for (const { panels, title } of board.rows) {
    id += 1
    made.push({ id, type: 'row', title, collapsed: false, gridPos: { x: 0, y, w: COLUMNS, h: 1 }, panels: [] })
    y += 1
    let x = 0
    let height = 0
    for (const panel of panels) {
      if (x + panel.width > COLUMNS) {
        x = 0
        y += height
      }
      height = panel.height ?? ROW_HEIGHT
      id += 1
      made.push(panelOf(panel, id, { x, y, w: panel.width, h: height }))
      x += panel.width
    }
    y += height
  }
  return made
}

function panelOf(panel: Panel, id: number, gridPos: object): object {
  return {
    id,
    type: panel.type,
    title: panel.title,
    description: panel.description,
    gridPos,
    ...(panel.stepsMax === undefined ? {} : { maxDataPoints: panel.stepsMax }),
    ...(panel.type === 'alertlist' ? {} : { datasource: DATASOURCE }),
    fieldConfig: { defaults: defaultsOf(panel), overrides: overridesOf(panel) },
    options: OPTIONS[panel.type](panel),
    ...(panel.type === 'table' ? { transformations: transformationsOf(panel) } : {}),
    // They use the data source of their panel.
    targets: panel.queries.map(({ expression, legend }, at) => ({
      refId: REFERENCES[at] ?? '',
      expr: expression,
      legendFormat: legend,
      ...(usesTenantMetrics(expression) ? { interval: TENANT_STEP } : {}),
      ...(panel.type === 'table' ? { format: 'table' } : {}),
      ...(SHOWING_NOW.includes(panel.type) ? { instant: true, range: false } : {}),
    })),
  }
}

const thresholdsOf = (steps: Thresholds): object => ({
  mode: 'absolute',
  steps: steps.map(([value, color]) => ({ value, color })),
})

/** The color of a mapping would take precedence over the thresholds. */
const mappingsOf = (texts: Readonly<Record<string, string>>, thresholds?: Thresholds): object[] => [
  {
    type: 'value',
    options: Object.fromEntries(
      Object.entries(texts).map(([value, text], index) => [
        value,
        { text, index, ...(thresholds === undefined && { color: value === '1' ? 'green' : 'semi-dark-blue' }) },
      ]),
    ),
  },
]

/** Otherwise, a missing value has the color of the lowest threshold, and looks like good or bad news. */
const NO_DATA = { type: 'special', options: { match: 'null+nan', result: { text: 'No data', color: 'gray' } } }

const COLOR_MODES: Readonly<Partial<Record<PanelType, string>>> = {
  timeseries: 'palette-classic',
  // With colors from thresholds, a timeline replaces each value with its threshold, and ignores the mappings.
  'state-timeline': 'fixed',
}

function defaultsOf(panel: Panel): object {
  const { decimals, emptyText, max, min, texts, thresholds, type, unit } = panel
  const mappings = [
    ...(texts === undefined ? [] : mappingsOf(texts, thresholds)),
    ...(SHOWING_NOW.includes(type) ? [NO_DATA] : []),
  ]
  return {
    ...(unit === undefined ? {} : { unit }),
    ...(decimals === undefined ? {} : { decimals }),
    ...(emptyText === undefined ? {} : { noValue: emptyText }),
    ...(min === undefined ? {} : { min }),
    ...(max === undefined ? {} : { max }),
    ...(mappings.length === 0 ? {} : { mappings }),
    color: { mode: COLOR_MODES[type] ?? 'thresholds' },
    thresholds: thresholdsOf(thresholds ?? [[null, 'blue']]),
    custom: customOf(panel),
  }
}

function customOf({ isStacked = false, thresholds, type }: Panel): object {
  if (type === 'timeseries') {
    return {
      lineWidth: 1,
      fillOpacity: isStacked ? 40 : 8,
      showPoints: 'never',
      stacking: { mode: isStacked ? 'normal' : 'none', group: 'A' },
      thresholdsStyle: { mode: thresholds === undefined ? 'off' : 'line' },
    }
  }
  if (type === 'table') return { minWidth: TABLE_COLUMN_WIDTH_MIN }
  return type === 'state-timeline' ? { fillOpacity: 70, lineWidth: 0 } : {}
}

const VALUES = { reduceOptions: { calcs: ['lastNotNull'], fields: '', values: false } }

/** Otherwise, Grafana puts the values side by side, and shrinks them until they are illegible. */
const ONE_PER_LINE = { orientation: 'horizontal', text: { titleSize: 14, valueSize: 18 } }

const OPTIONS: Readonly<Record<PanelType, (panel: Panel) => object>> = {
  stat: ({ queries, showsName = false, thresholds }) => ({
    ...VALUES,
    colorMode: thresholds === undefined ? 'value' : 'background',
    graphMode: 'none',
    textMode: showsName ? 'name' : queries.length > 1 ? 'value_and_name' : 'value',
    justifyMode: 'auto',
    ...(queries.length > 1 ? ONE_PER_LINE : { orientation: 'auto' }),
  }),
  timeseries: () => ({
    legend: { displayMode: 'list', placement: 'right', showLegend: true, calcs: [] },
    tooltip: { mode: 'multi', sort: 'desc' },
  }),
  'state-timeline': () => ({
    mergeValues: true,
    showValue: 'auto',
    rowHeight: 0.8,
    alignValue: 'left',
    legend: { displayMode: 'list', placement: 'bottom', showLegend: false },
  }),
  table: () => ({ showHeader: true, cellHeight: 'sm' }),
  bargauge: () => ({ ...VALUES, displayMode: 'basic', orientation: 'horizontal', showUnfilled: true }),
  alertlist: () => ({
    viewMode: 'list',
    groupMode: 'default',
    maxItems: 20,
    sortOrder: 3,
    alertInstanceLabelFilter: '{namespace="$namespace"}',
    stateFilter: { firing: true, pending: true, noData: false, normal: false, error: true },
  }),
}

/** Grafana's name for a column after the merge transformation. `key` is a label or the reference of a query. */
const columnName = (key: string): string => (/^[A-H]$/.test(key) ? `Value #${key}` : key)

const overrideOf = (name: string, properties: readonly object[]): object => ({
  matcher: { id: 'byName', options: name },
  properties,
})

function overridesOf({ colors = {}, columns = {} }: Panel): object[] {
  const ofSeries = Object.entries(colors).map(([name, fixedColor]) =>
    overrideOf(name, [{ id: 'color', value: { mode: 'fixed', fixedColor } }]),
  )
  const ofColumns = Object.values<Column>(columns).flatMap(({ decimals, texts, thresholds, title, unit, width }) => {
    const properties = [
      ...(unit === undefined ? [] : [{ id: 'unit', value: unit }]),
      ...(decimals === undefined ? [] : [{ id: 'decimals', value: decimals }]),
      ...(width === undefined ? [] : [{ id: 'custom.width', value: width }]),
      ...(texts === undefined ? [] : [{ id: 'mappings', value: [...mappingsOf(texts, thresholds), NO_DATA] }]),
      ...(thresholds === undefined
        ? []
        : [
            { id: 'thresholds', value: thresholdsOf(thresholds) },
            { id: 'custom.cellOptions', value: { type: 'color-text' } },
          ]),
    ]
    return properties.length === 0 ? [] : [overrideOf(title, properties)]
  })
  return [...ofSeries, ...ofColumns]
}

/** Merges the results into one row per set of labels, and keeps only the columns in `columns`, in that order. */
function transformationsOf({ columns = {}, queries }: Panel): object[] {
  const names = Object.keys(columns).map(columnName)
  const hidden = ['Time', ...queries.map((_, at) => columnName(REFERENCES[at] ?? ''))].filter(
    (name) => !names.includes(name),
  )
  return [
    { id: 'merge', options: {} },
    {
      id: 'organize',
      options: {
        excludeByName: Object.fromEntries(hidden.map((name) => [name, true])),
        indexByName: Object.fromEntries(names.map((name, at) => [name, at])),
        renameByName: Object.fromEntries(Object.entries(columns).map(([key, { title }]) => [columnName(key), title])),
      },
    },
  ]
}
