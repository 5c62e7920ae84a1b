// The output of a run: the live screen, a line for logs, and the summary. Lines contain colors, which shownLine() removes if necessary.
import { styleText, stripVTControlCharacters } from 'node:util'
import { PROMISES } from './guarantees.ts'
import type { RecordedOperation, PromiseName, Violation } from './guarantees.ts'
import type { LatencyRow } from './measurements.ts'
import type { Phase, StressRun } from './run.ts'

const WIDTH = 78
const BARS = '▁▂▃▄▅▆▇█'
const SECOND_MS = 1_000
const PHASES: Readonly<Record<Phase, string>> = {
  starting: 'Starting the cluster …',
  creating: 'Creating the tenants …',
  running: 'Ctrl-C ends the run early',
  checking: 'Reading everything back …',
  cleaning: 'Cleaning up …',
  done: 'Done',
}
const COLUMNS = ['count', 'p50', 'p90', 'p99', 'p99.9', 'max'] as const
const COLUMN_CHARS = 10
const NAME_CHARS = 18
/** The promises are shown in two columns. */
const PROMISE_CHARS = 39
/** Larger counts would not fit next to the longest promise. */
const COUNT_MAX = 100_000

/** Fits into 80 columns and 24 rows. */
export function screenOf(run: StressRun): string[] {
  const rows = run.measurements.rows()
  const isRunning = rows.length > 0
  const load = isRunning ? [nodesOf(run), ...tableOf(rows), chartOf(run)] : ['']
  return [...headOf(run), ...load, ...promisesOf(run, footOf(run))]
}

function footOf({ phase, scorecard }: StressRun): string {
  if (phase !== 'running') return styled('cyan', PHASES[phase])
  if (scorecard.violationCount === 0) return styled('dim', PHASES[phase])
  return styled('red', 'Ctrl-C shows what broke the promise')
}

/** One line for logs. */
export function progressOf(run: StressRun): string {
  const { elapsedMs, measurements, phase, scorecard } = run
  if (phase !== 'running') return PHASES[phase]
  const faults = [...(run.chaos?.faults ?? [])].map(([nodeId, fault]) => `  ${nodeId} ${fault}`)
  const counts = `${countText(measurements.count)} requests  ${measurements.perSecond.at(-1) ?? 0}/s  ${failedCount(run)} failed`
  return `${timeText(elapsedMs)}  ${counts}  ${scorecard.violationCount} violations${faults.join('')}`
}

function failedCount({ measurements }: StressRun): number {
  return Object.values(measurements.failures).reduce((sum, count) => sum + count, 0)
}

export function summaryOf(run: StressRun): string[] {
  const { chaos, measurements, remains, scorecard } = run
  const hiddenCount = scorecard.violationCount - scorecard.violations.length
  return joined([
    headOf(run),
    tableOf(measurements.rows()),
    [...countsOf('failed', Object.entries(measurements.failures)), ...countsOf('faults', [...(chaos?.counts ?? [])])],
    leftOutOf(run),
    promisesOf(run),
    ...scorecard.violations.map(violationOf),
    hiddenCount === 0 ? [] : [`${countText(hiddenCount)} more violations are not shown.`],
    hasRedis(run) ? [] : ['The Redis protocol was not tested. To include it, add --redis.'],
    remains === null ? [] : [styled('yellow', remains)],
    [conclusionOf(run)],
  ])
}

function hasRedis({ options: { target } }: StressRun): boolean {
  return target === null || target.endpoints.some(({ redisUrl }) => redisUrl !== undefined)
}

function conclusionOf({ isChecked, scorecard }: StressRun): string {
  if (scorecard.violationCount > 0) return styled('red', 'The cluster broke its promises.')
  if (isChecked) return styled('green', 'The cluster kept all its promises.')
  return styled('yellow', 'No promise was broken, but the final checks were skipped.')
}

/** Joins blocks of lines with empty lines. */
function joined(blocks: readonly (readonly string[])[]): string[] {
  return blocks.filter((block) => block.length > 0).flatMap((block, at) => (at === 0 ? block : ['', ...block]))
}

function countsOf(name: string, counts: readonly (readonly [string, number])[]): string[] {
  const text = counts.map(([what, count]) => `${what} ${countText(count)}`).join('  ')
  return counts.length === 0 ? [] : [styled('dim', name.padEnd(NAME_CHARS)) + text]
}

function leftOutOf({ chaos }: StressRun): string[] {
  if (chaos === null || chaos.leftOut.length === 0) return []
  const needs = 'Linux, user namespaces, and enough free memory for a disk per node'
  return [styled('yellow', `Faults that were not tested: ${chaos.leftOut.join(', ')}. They need ${needs}.`)]
}

export function jsonOf(run: StressRun): unknown {
  const { elapsedMs, isChecked, measurements, options, remains, scorecard } = run
  return {
    kept: scorecard.violationCount === 0,
    checked: isChecked,
    duration_ms: Math.round(elapsedMs),
    rate: options.ratePerSecond,
    redis: hasRedis(run),
    requests: measurements.count,
    operations: measurements.rows().map(({ count, latenciesMs, operation }) => {
      const latencies = Object.entries(latenciesMs).map(([name, latencyMs]) => [`${name}_ms`, latencyMs])
      return { operation, count, ...Object.fromEntries(latencies) }
    }),
    failures: measurements.failures,
    faults: Object.fromEntries(run.chaos?.counts ?? []),
    faults_left_out: run.chaos?.leftOut ?? [],
    promises: Object.entries(scorecard.counts).map(([name, counts]) => ({ name, ...counts })),
    violations: scorecard.violations.map(({ message, operations, promise }) => ({
      promise,
      message,
      operations: operations.map(({ endedMs, name, node, outcome, startedMs }) => ({
        operation: name,
        node,
        started_at: new Date(startedMs).toISOString(),
        ended_at: endedMs === null ? null : new Date(endedMs).toISOString(),
        outcome,
      })),
    })),
    remains,
  }
}

function headOf({ elapsedMs, options, status }: StressRun): string[] {
  const { distribution, durationMs, entityCount, isChaotic, ratePerSecond, target, clusterSize } = options
  const nodeCount = target === null ? clusterSize : (status?.members.length ?? target.endpoints.length)
  const parts = [
    nodeCount === 1 ? '1 node' : `${nodeCount} nodes`,
    entityCount === 1 ? '1 tenant' : `${entityCount} tenants`,
    `${countText(ratePerSecond)} req/s`,
    ...(distribution === 'skewed' ? ['skewed'] : []),
    ...(isChaotic ? ['chaos'] : []),
  ]
  const [name, time] = ['fwit-t', `${timeText(elapsedMs)} / ${timeText(durationMs)}`]
  const title = `  ${parts.join(' · ')}`.padEnd(WIDTH - name.length - time.length)
  const done = Math.min(WIDTH, Math.round((elapsedMs / durationMs) * WIDTH))
  return [
    styled('bold', name) + title + time,
    styled('cyan', '━'.repeat(done)) + styled('dim', '─'.repeat(WIDTH - done)),
  ]
}

function nodesOf({ chaos, status }: StressRun): string {
  const faults = chaos?.faults ?? new Map<string, string>()
  if (status === null && faults.size === 0) return styled('yellow', 'No node responds')
  const known = new Map(status?.members.map((member) => [member.nodeId, member]))
  const nodeIds = [...new Set([...known.keys(), ...faults.keys()])].sort()
  const texts = nodeIds.map((nodeId) => {
    const { active = false, isLeader = false } = known.get(nodeId) ?? {}
    const fault = faults.get(nodeId)
    const note = fault ?? (isLeader ? 'leader' : active === false ? 'down' : '')
    const color = fault === undefined && active !== false ? 'green' : fault === 'recovering' ? 'yellow' : 'red'
    return `${styled(color, '● ')}${nodeId} ${styled('dim', `${note}   `)}`
  })
  return texts.join('')
}

function tableOf(rows: readonly LatencyRow[]): string[] {
  if (rows.length === 0) return []
  const line = (name: string, cells: readonly string[]): string =>
    name.padEnd(NAME_CHARS) + cells.map((cell) => cell.padStart(COLUMN_CHARS)).join('')
  return [
    styled('dim', line('operation', COLUMNS)),
    ...rows.map(({ count, latenciesMs, operation }) =>
      line(operation, [countText(count), ...Object.values(latenciesMs).map(latencyText)]),
    ),
  ]
}

function chartOf(run: StressRun): string {
  const { perSecond } = run.measurements
  const most = Math.max(1, ...perSecond)
  const bars = perSecond.map((count) => BARS[Math.round((count / most) * (BARS.length - 1))])
  const failed = failedCount(run)
  const failures = failed === 0 ? '' : styled('yellow', `  ${countText(failed)} failed`)
  return `${styled('cyan', bars.join(''))} ${countText(perSecond.at(-1) ?? 0)}/s${failures}`
}

/** `foot` takes the room that is left at the end of the second column. */
function promisesOf({ scorecard }: StressRun, foot = ''): string[] {
  const cells = Object.entries(PROMISES).map(([name, text]) => {
    const { broken, checked } = scorecard.counts[name as PromiseName]
    const [color, mark] =
      broken > 0 ? (['red', '✘'] as const) : checked > 0 ? (['green', '✔'] as const) : (['dim', '·'] as const)
    const count = checked < COUNT_MAX ? countText(checked) : `${countText(checked / 1_000)}k`
    return `${styled(color, mark)} ${text} ${styled('dim', `${count.padStart(PROMISE_CHARS - text.length - 4)} `)}`
  })
  const half = Math.ceil(cells.length / 2)
  return cells.slice(0, half).map((cell, at) => cell + (cells[at + half] ?? foot))
}

function violationOf({ message, operations, promise }: Violation): string[] {
  return [`${styled('red', `✘ ${PROMISES[promise]}: `)}${message}`, ...operations.map(operationText)]
}

function operationText({ endedMs, id, name, node, outcome, startedMs }: RecordedOperation): string {
  const time = new Date(startedMs).toISOString().slice(11, 23)
  const duration = endedMs === null ? '' : ` +${endedMs - startedMs} ms`
  return `    ${time}${duration.padEnd(10)} ${node ?? 'no node'}  #${id} ${name}: ${outcome}`
}

function styled(style: 'bold' | 'dim' | 'red' | 'green' | 'yellow' | 'cyan', text: string): string {
  return styleText(style, text, { validateStream: false })
}

function countText(count: number): string {
  return Math.round(count).toLocaleString('en-US')
}

function latencyText(latencyMs: number): string {
  if (latencyMs >= SECOND_MS) return `${(latencyMs / SECOND_MS).toFixed(1)} s`
  return `${latencyMs.toFixed(latencyMs < 10 ? 1 : 0)} ms`
}

function timeText(durationMs: number): string {
  const seconds = Math.floor(durationMs / SECOND_MS)
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`
}

/** The part of a terminal that is used. */
interface Terminal {
  readonly rows?: number
  write(text: string): unknown
}

const ESCAPE = '\u001B['
const CLEAR_LINE_REST = `${ESCAPE}K`
const CLEAR_BELOW = `${ESCAPE}J`
/** Without wrapping, the terminal cuts off lines that are too long. */
const WRAP_OFF = `${ESCAPE}?7l`
const WRAP_ON = `${ESCAPE}?7h`
const ROWS_DEFAULT = 24

export class Screen {
  readonly #terminal: Terminal
  readonly #isColored: boolean
  #height = 0

  constructor(terminal: Terminal, isColored: boolean) {
    this.#terminal = terminal
    this.#isColored = isColored
  }

  /** Cuts off lines that do not fit. Otherwise, the terminal would wrap or scroll, and the next drawing would be in the wrong place. */
  draw(lines: readonly string[]): void {
    const shown = lines.slice(0, (this.#terminal.rows ?? ROWS_DEFAULT) - 1)
    const text = shown.map((line) => `${shownLine(line, this.#isColored)}${CLEAR_LINE_REST}\n`)
    this.#terminal.write(this.#start() + WRAP_OFF + text.join('') + CLEAR_BELOW + WRAP_ON)
    this.#height = shown.length
  }

  /** Removes what was drawn. */
  clear(): void {
    this.#terminal.write(this.#start() + CLEAR_BELOW)
    this.#height = 0
  }

  #start(): string {
    return this.#height === 0 ? '' : `\r${ESCAPE}${this.#height}A`
  }
}

/** Removes the colors unless `isColored`. */
export function shownLine(line: string, isColored: boolean): string {
  return (isColored ? line : stripVTControlCharacters(line)).trimEnd()
}
