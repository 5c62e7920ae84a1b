// The loads of `npm run bench -- --distance`.
import { setTimeout as sleep } from 'node:timers/promises'
import { addedPerSecond, processedPerSecond } from '../queue.ts'
import { LIMITER } from '../ratios.ts'
import { startPing } from '../noisy/quiet.ts'
import type { Target } from '../targets.ts'
import { httpSession, openSession, type Command, type Session } from './sessions.ts'
import { BOTH_WAYS, TO_LEADER, bytesPerJob, bytesPerWrite, idleBytes, jobsPerCommit } from './traffic.ts'

const [DURABLE_DB, CACHE_DB] = [0, 1]
const KEY_COUNT = 100
const VALUE = 'v'.repeat(100)
const SHORT_ROUND_MS = 200
const LONG_ROUND_MS = 1_000
const WARM_UP_CONNECTIONS = 8
const HTTP_WARM_UP_MS = 8_000
const BACKLOG_COUNT = 2_000

const keyOf = (at: number): string => `key:${at % KEY_COUNT}`
const get = (at: number): Command => ['GET', keyOf(at)]
const set = (at: number): Command => ['SET', keyOf(at), VALUE]
const setOf =
  (sizeBytes: number): Commands =>
  (at) => ['SET', `large:${keyOf(at)}`, 'v'.repeat(sizeBytes)]
const push = (): Command => ['LPUSH', 'list', VALUE]
const script = (at: number): Command => ['EVAL', LIMITER, '1', `limit:${keyOf(at)}`]
const getTen = (at: number): Command => ['MGET', ...Array.from({ length: 10 }, (_, more) => keyOf(at + more))]
const mostlyGet = (at: number): Command => (at % 10 === 0 ? set(at / 10) : get(at))

type Commands = (at: number) => Command
/** Sends requests for one round, and resolves with the time of each. */
type Pace = (timed: () => Promise<number>) => Promise<number[]>

interface Meter {
  /** Resolves with the samples of one round. */
  round(): Promise<number[]>
  close(): void
}

export interface Row {
  readonly name: string
  readonly unit: 'ms' | 'jobs/s' | 'count'
  /** The peers that run it too. */
  readonly peers: readonly string[]
  readonly roundsPerRun: number
  open(target: Target): Promise<Meter>
}

const oneAtATime =
  (durationMs: number): Pace =>
  async (timed) => {
    const timesMs: number[] = []
    for (const endMs = performance.now() + durationMs; performance.now() < endMs;) timesMs.push(await timed())
    return timesMs
  }

/** Does not wait for replies. It starts with a pause, so that the first request is like the others. */
const perSecond =
  (count: number): Pace =>
  async (timed) => {
    const startMs = performance.now()
    const timesMs: Promise<number>[] = []
    while (timesMs.length < (count * LONG_ROUND_MS) / 1_000) {
      const waitMs = startMs + ((timesMs.length + 1) * 1_000) / count - performance.now()
      if (waitMs > 0) await sleep(waitMs)
      timesMs.push(timed())
    }
    return Promise.all(timesMs)
  }

function meterOf(session: Session, commands: Commands, pace: Pace): Meter {
  let count = 0
  const timed = async (): Promise<number> => {
    const command = commands(count++)
    const startMs = performance.now()
    await session.send(command)
    return performance.now() - startMs
  }
  return { round: () => pace(timed), close: () => session.close() }
}

function latency(name: string, db: number, commands: Commands, countPerSecond?: number): Row {
  const isSteady = countPerSecond !== undefined
  return {
    name,
    unit: 'ms',
    peers: db === DURABLE_DB && [get, set, mostlyGet].includes(commands) ? ['etcd', 'Valkey'] : ['Valkey'],
    roundsPerRun: isSteady ? 1 : 3,
    async open(target) {
      const session = openSession(target, db)
      await session.send(get(0))
      return meterOf(session, commands, isSteady ? perSecond(countPerSecond) : oneAtATime(SHORT_ROUND_MS))
    },
  }
}

function overHttp(name: string, commands: Commands): Row {
  return {
    ...latency(name, DURABLE_DB, commands),
    peers: ['etcd'],
    async open(target) {
      const session = httpSession(target)
      const warming = meterOf(session, commands, oneAtATime(HTTP_WARM_UP_MS))
      await Promise.all(Array.from({ length: WARM_UP_CONNECTIONS }, () => warming.round()))
      return meterOf(session, commands, oneAtATime(SHORT_ROUND_MS))
    },
  }
}

function besidePing(sizeBytes: number, connectionCount: number): Row {
  const commands = setOf(sizeBytes)
  return {
    ...latency(`SET of ${sizeBytes / 1_000} kB, ${connectionCount} connections, beside a ping`, DURABLE_DB, commands),
    async open(target) {
      const stopPing = target.nodes === undefined ? null : await startPing(target)
      const meters = Array.from({ length: connectionCount }, () =>
        meterOf(openSession(target, DURABLE_DB), commands, oneAtATime(LONG_ROUND_MS)),
      )
      return {
        round: async () => (await Promise.all(meters.map((one) => one.round()))).flat(),
        close() {
          stopPing?.()
          for (const one of meters) one.close()
        },
      }
    },
    roundsPerRun: 1,
  }
}

function jobs(name: string, measure: (target: Target, seconds: number, backlogCount: number) => Promise<number>): Row {
  return {
    name,
    unit: 'jobs/s',
    peers: ['Valkey with WAIT', 'Valkey'],
    roundsPerRun: 1,
    open: async (target) => ({
      round: async () => [await measure(target, LONG_ROUND_MS / 1_000, BACKLOG_COUNT)],
      close() {},
    }),
  }
}

const counted = (name: string, measure: (target: Target) => Promise<number>): Row => ({
  ...jobs(name, measure),
  unit: 'count',
  peers: [],
})

export const ROWS: readonly Row[] = [
  latency('GET', DURABLE_DB, get),
  latency('SET', DURABLE_DB, set),
  overHttp('HTTP get', get),
  overHttp('HTTP set', set),
  latency('LPUSH', DURABLE_DB, push),
  latency('a script', DURABLE_DB, script),
  latency('cache MGET', CACHE_DB, getTen),
  latency('cache GET, three a second', CACHE_DB, get, 3),
  latency('one shared connection, 90% GET, 500 a second', DURABLE_DB, mostlyGet, 500),
  { ...latency('independent scripts, 600 a second', DURABLE_DB, script, 600), peers: [] },
  besidePing(10_000, 32),
  besidePing(100_000, 8),
  jobs('BullMQ, adding jobs', addedPerSecond),
  jobs('BullMQ, processing jobs', processedPerSecond),
  counted('BullMQ, jobs that share a commit, of 50', jobsPerCommit),
  counted('bytes to the leader for one job at a time', (target) => bytesPerJob(target, TO_LEADER)),
  counted('bytes to and from the leader for that job', (target) => bytesPerJob(target, BOTH_WAYS)),
  counted('bytes to and from the leader for one SET', bytesPerWrite),
  counted('bytes to and from the leader in an idle second', idleBytes),
]

/** Writes the keys that the rows read, and then sends their commands until V8 has optimized the servers and the client. */
export async function warmUp(target: Target, seconds: number): Promise<void> {
  const isEtcd = target.redisPort === undefined
  const loads = new Map(
    isEtcd
      ? [[DURABLE_DB, [get, set]]]
      : [
          [DURABLE_DB, [get, set, push, script]],
          [CACHE_DB, [get, getTen]],
        ],
  )
  const warmUpDatabase = async ([db, all]: [number, Commands[]]): Promise<void> => {
    const mixed: Commands = (at) => (all[at % all.length] ?? get)(at)
    const connection = async (_: unknown, number: number): Promise<void> => {
      const session = openSession(target, db)
      try {
        for (let at = number; at < KEY_COUNT; at += WARM_UP_CONNECTIONS) await session.send(set(at))
        await meterOf(session, mixed, oneAtATime(1_000 * seconds)).round()
      } finally {
        session.close()
      }
    }
    await Promise.all(Array.from({ length: WARM_UP_CONNECTIONS }, connection))
  }
  await Promise.all([...loads].map(warmUpDatabase))
}
