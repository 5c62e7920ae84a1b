// What the nodes have served within the last hour.
import { useMemo, useState, useEffect, useRef } from 'preact/hooks'
import UPlot from 'uplot'
import {
  longestPhases,
  resultText,
  slowestOf,
  subjectText,
  totalLoad,
  withoutRepeats,
} from '../../client/monitoring.ts'
import type { NodeSlowRequest, TotalLoad } from '../../client/monitoring.ts'
import { LOAD_KEPT_MS, LOAD_STEP_MS } from '../../contract/limits.ts'
import type { REQUESTS } from '../../contract/node-routes.ts'
import type { OutputOf } from '../../contract/route.ts'
import { clusterNowMs } from '../cluster-time.ts'
import { nameText, number } from '../format.ts'
import { Table } from '../parts.tsx'

const RATES: readonly ChartLine<TotalLoad>[] = [
  // Below the others, because it is usually 0.
  { label: 'Errors', color: '--bad', valueOf: ({ errorsPerSecond }) => errorsPerSecond },
  { label: 'Refused', color: '--bad', isDashed: true, valueOf: ({ refusedPerSecond }) => refusedPerSecond },
  { label: 'Reads', color: '--line-1', valueOf: ({ reads }) => reads.perSecond },
  { label: 'Writes', color: '--line-2', valueOf: ({ writes }) => writes.perSecond },
  { label: 'Other', color: '--line-3', valueOf: ({ other }) => other.perSecond },
]
const LATENCIES: readonly ChartLine<TotalLoad>[] = [
  { label: 'Reads, slowest 1%', color: '--line-1', valueOf: ({ reads }) => reads.p99Ms },
  { label: 'Reads, median', color: '--line-1', isDashed: true, valueOf: ({ reads }) => reads.p50Ms },
  { label: 'Writes, slowest 1%', color: '--line-2', valueOf: ({ writes }) => writes.p99Ms },
  { label: 'Writes, median', color: '--line-2', isDashed: true, valueOf: ({ writes }) => writes.p50Ms },
]

const SLOW_COLUMNS = ['Time', 'Request', 'Tenant', 'Took', 'Longest parts, in ms', 'Result', 'Node', 'Request ID']
const SLOW_SHOWN = 20
const STEPS_SHOWN_MIN = 30

export function Requests({ nodes, silentNodes = [] }: OutputOf<typeof REQUESTS>) {
  const [nodeId, setNodeId] = useState('')
  const { loads, shown, timesMs } = useMemo(() => {
    const chosen = nodes.filter((node) => nodeId === '' || node.nodeId === nodeId)
    const found = totalLoad(chosen)
    return { shown: chosen, loads: found, timesMs: shownTimes([...found.keys()]) }
  }, [nodes, nodeId])
  return (
    <>
      <div class="bar">
        <h2>Requests per second</h2>
        <select aria-label="Node" value={nodeId} onChange={({ currentTarget }) => setNodeId(currentTarget.value)}>
          <option value="">All nodes</option>
          {[...new Set([...nodes.map((node) => node.nodeId), ...silentNodes, nodeId])].filter(Boolean).map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </div>
      {silentNodes.length === 0 ? null : (
        <p role="status" class="problem">
          No answer from {silentNodes.join(', ')}. The requests below only cover the other nodes.
        </p>
      )}
      <Chart label="Requests per second in the last hour" lines={RATES} timesMs={timesMs} points={loads} />
      <h2>Duration in ms</h2>
      <Chart label="Duration of requests in the last hour" lines={LATENCIES} timesMs={timesMs} points={loads} />
      <h2>Slowest requests</h2>
      {shown.length === 0 ? (
        <p class="dim">{nodeId} has not answered.</p>
      ) : (
        <SlowRequests requests={slowestOf(shown)} />
      )}
    </>
  )
}

function SlowRequests({ requests }: { readonly requests: readonly NodeSlowRequest[] }) {
  if (requests.length === 0) return <p class="dim">No read or write took longer than 100 ms.</p>
  return (
    <Table label="Slowest requests" columns={SLOW_COLUMNS}>
      {withoutRepeats(requests)
        .slice(0, SLOW_SHOWN)
        .map((request) => (
          <tr key={`${request.nodeId} ${request.requestId} ${request.time}`} class="line">
            <td>{new Date(request.time).toLocaleTimeString()}</td>
            <td>
              {request.route} <small class="dim">{nameText(subjectText(request))}</small>
              {request.count > 1 && <small class="dim"> and {request.count - 1} similar</small>}
            </td>
            <td>{nameText(request.entity ?? '–')}</td>
            <td>{number(Math.round(request.durationMs))} ms</td>
            <td>{longestPhases(request)}</td>
            <td>{resultText(request)}</td>
            <td>{request.nodeId}</td>
            <td>{request.requestId}</td>
          </tr>
        ))}
    </Table>
  )
}

/** The start of each step, oldest first. Begins with the first one that has data, but covers at least five minutes and at most an hour. */
function shownTimes(times: readonly number[]): number[] {
  const lastMs = times.at(-1) ?? clusterNowMs()
  const count = (lastMs - (times[0] ?? lastMs)) / LOAD_STEP_MS + 1
  const length = Math.min(Math.max(count, STEPS_SHOWN_MIN), LOAD_KEPT_MS / LOAD_STEP_MS)
  return Array.from({ length }, (_, at) => lastMs - at * LOAD_STEP_MS).reverse()
}

interface ChartLine<Point> {
  readonly label: string
  /** A CSS variable. */
  readonly color: string
  readonly isDashed?: boolean
  /** Undefined if there is no value. The line then has a gap. */
  readonly valueOf: (point: Point) => number | undefined
}

interface ChartProps<Point> {
  readonly label: string
  readonly lines: readonly ChartLine<Point>[]
  readonly timesMs: readonly number[]
  /** By time. Where one is missing, the lines have a gap. */
  readonly points: ReadonlyMap<number, Point>
}

const HEIGHT_PX = 180
const AXIS_PX = 60
const TOP_MIN = 10
const DASHES = [4, 4]
/** The labels of the time axis: at least this many pixels and seconds apart. */
const TIMES: UPlot.Axis = {
  space: 80,
  incrs: [60, 300, 600, 1200],
  values: (_chart, splits) =>
    splits.map((seconds) => new Date(seconds * 1000).toLocaleTimeString(undefined, { timeStyle: 'short' })),
}

/** A value between two gaps has no line, so it gets a dot. */
function lonePoints({ data }: UPlot, line: number): number[] {
  const values = Array.from<number | null | undefined>(data[line] ?? [])
  const has = (at: number): boolean => typeof values[at] === 'number'
  return [...values.keys()].filter((at) => has(at) && !has(at - 1) && !has(at + 1))
}

function Chart<Point>({ label, lines, points, timesMs }: ChartProps<Point>) {
  const container = useRef<HTMLDivElement>(null)
  const chart = useRef<UPlot | null>(null)
  useEffect(() => {
    const target = container.current
    if (target === null) return undefined
    // Read each time the chart is drawn, because the browser can switch between light and dark.
    const styles = getComputedStyle(target)
    const colorOf = (name: string) => (): string => styles.getPropertyValue(name)
    const axis = {
      stroke: colorOf('--pico-muted-color'),
      grid: { stroke: colorOf('--pico-muted-border-color') },
    }
    const made = new UPlot(
      {
        width: target.clientWidth,
        height: HEIGHT_PX,
        legend: { live: false, markers: { dash: (_chart, at) => (lines[at - 1]?.isDashed ? 'dotted' : 'solid') } },
        cursor: { show: false },
        axes: [
          { ...axis, ...TIMES },
          { ...axis, size: AXIS_PX, values: (_chart, splits) => splits.map(number) },
        ],
        scales: { y: { range: (_chart, _min, max) => [0, Math.max(TOP_MIN, max * 1.1)] } },
        series: [
          {},
          ...lines.map(({ color, isDashed = false, label: name }) => ({
            label: name,
            stroke: colorOf(color),
            width: 2,
            dash: isDashed ? DASHES : [],
            points: { show: false, filter: lonePoints, fill: colorOf(color) },
          })),
        ],
      },
      [[]],
      target,
    )
    chart.current = made
    const observer = new ResizeObserver(() => made.setSize({ width: target.clientWidth, height: HEIGHT_PX }))
    observer.observe(target)
    return () => {
      observer.disconnect()
      made.destroy()
    }
  }, [lines])
  useEffect(() => {
    const values = lines.map(({ valueOf }) =>
      timesMs.map((timeMs) => {
        const point = points.get(timeMs)
        return point === undefined ? null : (valueOf(point) ?? null)
      }),
    )
    chart.current?.setData([timesMs.map((timeMs) => timeMs / 1000), ...values])
  }, [lines, timesMs, points])
  return <div ref={container} class="chart" role="img" aria-label={label} />
}
