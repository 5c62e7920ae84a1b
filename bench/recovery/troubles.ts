// The troubles from which a cluster must recover. Clients send at half of its capacity meanwhile.
import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import type { Simulation } from '../distance/simulation.ts'
import { SECRET, rootKey, type Target } from '../targets.ts'
import { KEY_MARK, nowMs, type Clients, type Habits } from './clients.ts'
import { VALUE, VALUE_KEY, asText, loginOf, type Access } from './work.ts'

export const SYNC_MS = 1.5
const [OVERLOAD_MS, LEADERLESS_MS, STEP_TIMEOUT_MS, STALL_STEP_MS] = [10_000, 10_000, 30_000, 10]
const IMPORT = { connectionCount: 4, transactionCount: 4_000, durationMs: 1_000 }
const CROWD_LOOP_COUNT = 64

interface Scene {
  readonly target: Target
  readonly simulation: Simulation
  readonly access: Access
  readonly habits: Habits
  /** Starts more clients of the same kind. They are stopped with the row. */
  readonly startClients: (habits: Habits) => Clients
}

/** Resolves when the trouble has ended, and may have a remark for the table. `offer` sets the load, as a share of the capacity. */
type Run = (offer: (share: number) => void) => Promise<string | void>

interface Trouble {
  readonly servers: readonly Access['server'][]
  /** It needs the first leader, and the next row needs a new cluster. */
  readonly harmsLeader?: boolean
  /** No client uses the first leader. */
  readonly avoidsLeader?: boolean
  /** Runs before the load begins. */
  prepare(scene: Scene): Promise<Run>
}

export const leaderOf = ({ url, urls = [] }: Target): number => urls.indexOf(url)

function signal({ pids }: Target, at: number, name: NodeJS.Signals): void {
  const pid = pids[at]
  if (pid === undefined) throw new Error(`The cluster has no node at position ${at}`)
  process.kill(pid, name)
}

/** On all nodes, no sync ends before the stall does. */
const stall = (durationMs: number): Trouble => ({
  servers: ['Insi', 'etcd', 'Valkey'],
  prepare:
    async ({ simulation, target }) =>
    async () => {
      const delayAll = (fixedMs: number) => target.pids.forEach((_, at) => simulation.delay(at, { fixedMs }))
      for (const endMs = nowMs() + durationMs; nowMs() < endMs; await setTimeout(STALL_STEP_MS))
        delayAll(Math.max(SYNC_MS, endMs - nowMs()))
      delayAll(SYNC_MS)
    },
})

const overload: Trouble = {
  servers: ['Insi', 'etcd', 'Valkey'],
  prepare: async () => async (offer) => {
    offer(2)
    await setTimeout(OVERLOAD_MS)
  },
}

/** The trouble ends with the kill, so the election is part of the recovery. The node stays down. */
const killedLeader: Trouble = {
  servers: ['Insi', 'etcd'],
  harmsLeader: true,
  prepare:
    async ({ target }) =>
    async () =>
      signal(target, leaderOf(target), 'SIGKILL'),
}

/** A crowd closes its connections. Each of its clients then connects and sends a request, until it is served or gives up. */
const reconnects: Trouble = {
  servers: ['Insi', 'etcd', 'Valkey'],
  async prepare({ habits, startClients }) {
    const [crowd, count, endMs] = [startClients(habits), habits.connectionsMax, nowMs() + STEP_TIMEOUT_MS]
    crowd.tell('open', count)
    crowd.tell('loop', Math.min(count, CROWD_LOOP_COUNT))
    await crowd.report(({ openCount }) => openCount === count || nowMs() > endMs)
    crowd.tell('loop', 0)
    const before = await crowd.report(({ pendingCount }) => pendingCount === 0)
    return async () => {
      crowd.tell('reconnect', count)
      const after = await crowd.report(({ pendingCount }) => pendingCount === 0)
      const servedCount = after.between(0, Infinity).served - before.between(0, Infinity).served
      return `${before.openCount} left, ${servedCount} of ${count} came back`
    }
  },
}

async function untilCacheWaits({ nodes = [], url }: Target): Promise<void> {
  const isWaiting = async ({ privateUrl }: (typeof nodes)[number]): Promise<boolean> => {
    const request = { headers: { authorization: rootKey(SECRET) }, signal: AbortSignal.timeout(STEP_TIMEOUT_MS) }
    const metrics = await fetch(`${privateUrl}/metrics`, request).then((answer) => answer.text(), String)
    return /^insi_cache_leader_waiting\S* 1$/m.test(metrics)
  }
  const others = nodes.filter((node) => node.url !== url)
  for (const endMs = nowMs() + STEP_TIMEOUT_MS; nowMs() < endMs; await setTimeout(250))
    if ((await Promise.all(others.map(isWaiting))).includes(true)) return
  throw new Error('The cache still has a leader')
}

async function write({ token }: Target, url: string | undefined, route: string): Promise<void> {
  const request = { method: 'POST', headers: { authorization: token }, body: '{"key":"probe","value":"v"}' }
  for (const signal = AbortSignal.timeout(STEP_TIMEOUT_MS); ; await setTimeout(100))
    if ((await fetch(`${url}/db/api/v1/${route}`, { ...request, signal })).ok) return
}

/** One follower misses a write, and the other loses its memory. The only good copy is then on the old leader, which is paused. */
const leaderlessCache: Trouble = {
  servers: ['Insi'],
  harmsLeader: true,
  avoidsLeader: true,
  async prepare({ target }) {
    const leader = leaderOf(target)
    const [stale, emptied] = [(leader + 1) % 3, (leader + 2) % 3]
    await write(target, target.url, 'cache/set')
    signal(target, stale, 'SIGSTOP')
    await write(target, target.url, 'cache/set')
    signal(target, leader, 'SIGSTOP')
    signal(target, emptied, 'SIGKILL')
    await target.restart?.(emptied, async () => signal(target, stale, 'SIGCONT'))
    await untilCacheWaits(target)
    for (const at of [stale, emptied]) await write(target, target.urls?.[at], 'set')
    return async () => {
      await setTimeout(LEADERLESS_MS)
      await untilCacheWaits(target)
      signal(target, leader, 'SIGCONT')
    }
  },
}

/** The same tenant pipelines transactions on the keys of its values and scripts, and closes its connections before they have run. */
const killedImport: Trouble = {
  servers: ['Insi', 'Valkey'],
  async prepare({ access, habits }) {
    const transaction = asText([['MULTI'], ['SET', VALUE_KEY, VALUE], ['INCR', 'imported'], ['EXEC']]).join('')
    const pipelines = Array.from({ length: IMPORT.connectionCount }, (_, at) => {
      const transactions = Array.from({ length: IMPORT.transactionCount }, (_, step) => {
        const key = (step * IMPORT.connectionCount + at) % habits.keyCount
        return transaction.replace(KEY_MARK, String(key).padStart(KEY_MARK.length, '0'))
      })
      return [...asText([loginOf(access)]), ...transactions].join('')
    })
    const send = async (pipeline: string, at: number): Promise<void> => {
      const socket = connect(access.redisPorts[at % access.redisPorts.length] ?? 0, '127.0.0.1').resume()
      socket.write(pipeline)
      await Promise.all([once(socket, 'close'), setTimeout(IMPORT.durationMs).then(() => socket.destroy())])
    }
    return async () => void (await Promise.all(pipelines.map(send)))
  },
}

export const TROUBLES = {
  overload,
  'stall of 1 s': stall(1_000),
  'stall of 4 s': stall(4_000),
  'stall of 15 s': stall(15_000),
  reconnects,
  'killed import': killedImport,
  'killed leader': killedLeader,
  'leaderless cache': leaderlessCache,
} as const
