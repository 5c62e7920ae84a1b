// Measures the capacity of a cluster, and its recovery from one trouble. A quiet tenant runs beside both.
import { setTimeout } from 'node:timers/promises'
import type { Simulation } from '../distance/simulation.ts'
import type { Target } from '../targets.ts'
import { nowMs, startClients, type Clients, type Habits, type Kind } from './clients.ts'
import type { Row } from './rows.ts'
import { TROUBLES, leaderOf } from './troubles.ts'
import { accessTo, kindsOf, type Access } from './work.ts'

export const [WINDOW_START_MS, WINDOW_END_MS] = [5_000, 10_000]
export const QUIET_HABITS: Habits = { timeoutMs: 10_000, attemptCount: 1, connectionsMax: 1_000, keyCount: 1 }
const QUIET = { openPerSecond: 40, newPerSecond: 10, connectionCount: 120 }
/** On a slow machine, the warm-up takes longer. */
const WARM_UP = { requestsPerMs: 2.5, stretchMax: 4 }
const [ATTEMPT_COUNT, LOOP_COUNT, CAPACITY_MS, BEFORE_MS] = [3, 256, 3_000, 2_000]

export interface Cluster {
  readonly server: Access['server']
  /** With the API key of the busy tenant. */
  readonly target: Target
  readonly quietToken: string
  readonly simulation: Simulation
  /** The path of the load generator. */
  readonly program: string
  readonly connectionsMax: number
}

type Start = (kinds: readonly Kind[], habits: Habits) => Clients

async function withClients<Result>({ program }: Cluster, work: (start: Start) => Promise<Result>): Promise<Result> {
  const all: Clients[] = []
  try {
    return await work((kinds, habits) => {
      const clients = startClients(program, kinds, habits)
      all.push(clients)
      return clients
    })
  } finally {
    await Promise.all(all.map((clients) => clients.stop()))
  }
}

/** Returns the clients that keep their connections, and those that open one for each request. */
async function startQuiet({ quietToken }: Cluster, access: Access, start: Start): Promise<[Clients, Clients]> {
  const kindsFor = (work: 'values' | 'reads' | 'scripts') =>
    kindsOf({ ...access, token: quietToken }, work, 'both doors')
  const kinds = [...kindsFor('values'), ...kindsFor('scripts'), ...kindsFor('reads')]
  const [kept, fresh] = [start(kinds, QUIET_HABITS), start(kinds, QUIET_HABITS)]
  kept.tell('reconnect', QUIET.connectionCount)
  await kept.report(({ pendingCount }) => pendingCount === 0)
  kept.tell('rate', QUIET.openPerSecond)
  fresh.tell('keep', 0)
  fresh.tell('rate', QUIET.newPerSecond)
  return [kept, fresh]
}

/** Resolves with the requests a second that clients get which wait for each reply. */
export function measureCapacity(cluster: Cluster, row: Row, warmUpMs: number): Promise<number> {
  return withClients(cluster, async (start) => {
    const access = accessTo(cluster.server, cluster.target)
    await startQuiet(cluster, access, start)
    const habits = { ...QUIET_HABITS, keyCount: row.keyCount }
    const clients = start(kindsOf(access, row.work, row.doors), habits)
    clients.tell('loop', Math.min(LOOP_COUNT, cluster.connectionsMax))
    const latestMs = nowMs() + WARM_UP.stretchMax * warmUpMs
    await setTimeout(warmUpMs)
    await clients.report(
      (report) => report.between(0, Infinity).useful >= WARM_UP.requestsPerMs * warmUpMs || nowMs() > latestMs,
    )
    const startMs = nowMs()
    await setTimeout(CAPACITY_MS)
    clients.tell('loop', 0)
    const report = await clients.report(({ pendingCount }) => pendingCount === 0)
    const { errors, seconds, timeouts, useful } = report.between(startMs, startMs + CAPACITY_MS)
    if (useful <= errors)
      throw new Error(
        `Without a trouble, ${useful} were served and ${timeouts} timed out. Errors: ${JSON.stringify(report.reasons)}`,
      )
    return useful / seconds
  })
}

export type Outcome = Awaited<ReturnType<typeof measureTrouble>>

export function measureTrouble(cluster: Cluster, row: Row, capacity: number) {
  return withClients(cluster, async (start) => {
    const { connectionsMax, server, simulation, target } = cluster
    const trouble = TROUBLES[row.trouble]
    const access = accessTo(server, target, trouble.avoidsLeader ? leaderOf(target) : -1)
    const kinds = kindsOf(access, row.work, row.doors)
    const habits = { timeoutMs: row.timeoutMs, attemptCount: ATTEMPT_COUNT, connectionsMax, keyCount: row.keyCount }
    const run = await trouble.prepare({ access, habits, simulation, target, startClients: start.bind(null, kinds) })
    const quiet = await startQuiet(cluster, access, start)
    const clients = start(kinds, habits)
    const offer = (share: number): void => clients.tell('rate', share * capacity)
    const firstMs = nowMs()
    clients.tell('open', Math.min(LOOP_COUNT, connectionsMax))
    offer(1 / 2)
    await setTimeout(BEFORE_MS)
    const startMs = nowMs()
    const remark = await run(offer)
    const endMs = nowMs()
    offer(1 / 2)
    // The load continues until every counted request has succeeded or failed.
    const lastMs = endMs + WINDOW_END_MS
    await setTimeout(WINDOW_END_MS + 100)
    const settled = (one: Clients) =>
      one.report((report) => {
        const { failed, offered, served } = report.between(firstMs, lastMs)
        return served + failed === offered
      })
    const [load, kept, fresh] = await Promise.all([settled(clients), settled(quiet[0]), settled(quiet[1])])
    const generatorCores = clients.cpuMs() / (nowMs() - firstMs)
    return { firstMs, startMs, endMs, lastMs, load, kept, fresh, generatorCores, remark: remark ?? '' }
  })
}
