// Controls clients.c, and adds up its reports.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import path from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { cpuMs } from '../targets.ts'

/** These match clients.c. */
export const KEY_MARK = '########'
const SLOT_MS = 100
const COUNTS = [
  'offered',
  'served',
  'failed',
  'slowestMs',
  'useful',
  'timeouts',
  'errors',
  'unsent',
  'connects',
] as const

const POLL_MS = 250

export type Counts = Record<(typeof COUNTS)[number], number> & { readonly seconds: number }

/** Each message gets one reply. */
export interface Kind {
  readonly ports: readonly number[]
  readonly greeting: readonly string[]
  readonly request: readonly string[]
}

export interface Habits {
  readonly timeoutMs: number
  readonly attemptCount: number
  readonly connectionsMax: number
  readonly keyCount: number
}

export interface Report {
  readonly openCount: number
  readonly pendingCount: number
  /** How often each error has occurred. */
  readonly reasons: Readonly<Record<string, number>>
  between(fromMs: number, toMs: number): Counts
}

/**
 * - `rate`: sends this many requests a second, whatever happens to them.
 * - `loop`: keeps this many requests in progress.
 * - `open`: opens a connection for each request while there are fewer than this.
 * - `keep`: with 0, closes each connection after its reply.
 * - `reconnect`: closes the idle connections. Then this many clients connect at once, and each sends a request.
 */
type Command = 'rate' | 'loop' | 'open' | 'keep' | 'reconnect'

export interface Clients {
  tell(command: Command, count: number): void
  /** Resolves with the first report that `isDone` accepts. */
  report(isDone?: (report: Report) => boolean): Promise<Report>
  cpuMs(): number
  stop(): Promise<void>
}

/** The clock of the reports. */
export const nowMs = (): number => Number(process.hrtime.bigint() / 1_000_000n)

function parseReport(line: string): Report {
  const { firstMs, slots, ...rest } = JSON.parse(line) as Report & { firstMs: number; slots: number[][] }
  const slotOf = (timeMs: number): number => Math.max(0, Math.round((timeMs - firstMs) / SLOT_MS))
  return {
    ...rest,
    between(fromMs, toMs) {
      const chosen = slots.slice(slotOf(fromMs), slotOf(toMs))
      const totals = COUNTS.map((name, at) => {
        const counts = chosen.map((slot) => slot[at] ?? 0)
        return [name, name === 'slowestMs' ? Math.max(0, ...counts) : counts.reduce((sum, one) => sum + one, 0)]
      })
      return { ...Object.fromEntries(totals), seconds: (chosen.length * SLOT_MS) / 1_000 } as Counts
    },
  }
}

/** Builds the program in `folder`, and returns its path. */
export function buildClients(folder: string): string {
  const program = path.join(folder, 'clients')
  execFileSync('cc', ['-O2', '-o', program, path.join(import.meta.dirname, 'clients.c')])
  return program
}

export function startClients(program: string, kinds: readonly Kind[], habits: Habits): Clients {
  const words = [
    [habits.timeoutMs, habits.attemptCount, habits.connectionsMax, habits.keyCount],
    ...kinds.map(({ greeting, ports, request }) => [
      ports.join(','),
      ...[greeting, request].flatMap((messages) => [messages.join(''), messages.length]),
    ]),
  ]
  const child = spawn(program, words.flat().map(String), { stdio: ['pipe', 'pipe', 'inherit'] })
  const ended = once(child, 'close')
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  // The next report fails if the program has ended.
  child.stdin.on('error', () => {})
  return {
    tell: (command, count) => void child.stdin.write(`${command} ${count}\n`),
    async report(isDone = () => true) {
      for (; ; await setTimeout(POLL_MS)) {
        child.stdin.write('report 0\n')
        const line = await lines.next()
        if (line.done) throw new Error('The load generator has failed')
        const report = parseReport(line.value)
        if (isDone(report)) return report
      }
    },
    cpuMs: () => cpuMs(child.pid ?? 0),
    async stop() {
      child.stdin.end()
      await ended
    },
  }
}
