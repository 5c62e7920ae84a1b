// Checks that a cluster comes back. Five seconds after a trouble has ended, at half its capacity, it must serve 95% of the requests again.
// The seed determines the scenario and the entire run.
import { must } from '../../../src/base/assert.ts'
import { messageOf } from '../../../src/base/errors.ts'
import { UNLIMITED } from '../../../src/contract/limits.ts'
import { PlainCluster } from '../plain-cluster.ts'
import type { Door } from '../world/sim-doors.ts'
import { COSTS_MS } from '../world/sim-loop.ts'
import type { Slowness } from '../world/sim-loop.ts'
import { chooseCache } from '../../support/nodes/choose-cache.ts'
import { SimRandom } from '../world/sim-random.ts'
import { arrayOf } from '../world/sim-redis.ts'
import { slowDown } from '../world/sim-slowness.ts'
import { Violation } from '../world/sim-trace.ts'
import type { SimTrace } from '../world/sim-trace.ts'
import { ClientPool } from './clients.ts'
import { WORK } from './work.ts'

/** The requests that count begin this long after the trouble. They are sent for as long, and any of their attempts may succeed. */
const RECOVERY_MS = 5_000
const SERVED_SHARE_MIN = 0.95
/** The capacity is what this many clients get if each sends its next request when it has a reply. */
const MEASURING = { clientCount: 64, requestCount: 5, timeoutMs: 10_000 }
const CALM_MS = 500
const IMPORTED_COUNT = 200
const KEY_COUNT = 499
const FAULTS = { dropRate: 0, disconnectRate: 0, latencyMsMax: 1 }

/** Recovery is promised for timeouts of a second or more. The shorter one needs faster nodes, to allow for several commits and turns. */
const PACES = [
  { timeoutMs: 1_000, slowness: 20 },
  { timeoutMs: 5_000, slowness: 30 },
]

const stall = (durationMs: number) => async (run: Recovery) => {
  const { clock, nodes } = run.cluster
  for (const node of nodes) node.hang.begin()
  await clock.run(durationMs)
  for (const node of nodes) node.hang.end()
}

/** Each resolves when the trouble has ended. */
const TROUBLES = {
  'a stall of 1 s': stall(1_000),
  'a stall of 4 s': stall(4_000),
  'a stall of 15 s': stall(15_000),
  'a killed leader': async ({ cluster }) => {
    const leader = cluster.pick('leader')
    leader.kill()
    cluster.clock.after(2_000, () => leader.start())
  },
  'twice the capacity': async (run) => {
    run.load = 2
    await run.cluster.clock.run(10_000)
    run.load = 1 / 2
  },
  // For a real node, 10,000 clients are also the requests of two or three seconds.
  'a crowd that reconnects': async (run) => {
    run.clients.closeIdle()
    for (let count = 0; count < 3 * run.capacity; count += 1) run.send()
    await run.cluster.clock.run(run.scenario.timeoutMs)
  },
  // The cache has the same leader as the log.
  'no leader': async ({ cluster }) => {
    cluster.network.partition([])
    await cluster.clock.run(5_000)
    cluster.network.heal()
  },
  'a killed import': async ({ clients, cluster, scenario, token }) => {
    const login = [
      ['AUTH', token],
      ['SELECT', `${WORK[scenario.work].database}`],
    ]
    // Deleting suits keys of every type.
    const writes = Array.from({ length: IMPORTED_COUNT }, (_, at) => [
      ['MULTI'],
      ['DEL', keyOf(scenario, at)],
      ['INCR', 'imported'],
      ['EXEC'],
    ])
    const socket = clients.portOf('redis').connect({ onData: () => {}, onClose: () => {} })
    socket.send([...login, ...writes.flat()].map(arrayOf).join(''))
    await cluster.clock.run(500)
    socket.close()
  },
} satisfies Record<string, (run: Recovery) => Promise<void>>

export interface Scenario {
  readonly trouble: keyof typeof TROUBLES
  readonly timeoutMs: number
  readonly work: keyof typeof WORK
  readonly keys: 'one key' | 'many keys'
  readonly doors: readonly Door[]
  /** The node that the clients use. */
  readonly role: 'leader' | 'follower'
  readonly syncMs: number
  readonly batchMsMax: Slowness['batchMsMax']
  /** How many times slower the nodes are than real ones, so that a run needs few requests. */
  readonly slowness: number
  readonly bottleneck: 'event loop' | 'disks and threads'
  readonly awaitsLogin: boolean
}

const namesOf = <Name extends string>(table: Record<Name, unknown>): Name[] => Object.keys(table) as Name[]
const keyOf = ({ keys }: Scenario, at: number): string => `k${keys === 'one key' ? 0 : at % KEY_COUNT}`

function scenarioOf(random: SimRandom): Scenario {
  const { slowness, timeoutMs } = random.pick(PACES)
  return {
    trouble: random.pick(namesOf(TROUBLES)),
    timeoutMs,
    work: random.pick(namesOf(WORK)),
    keys: random.pick(['one key', 'many keys'] as const),
    doors: random.pick<Door[]>([['redis'], ['http'], ['redis', 'http']]),
    role: random.pick(['leader', 'follower'] as const),
    syncMs: random.pick([2, 10, 40]),
    slowness,
    awaitsLogin: random.chance(0.5),
    bottleneck: random.pick(['event loop', 'disks and threads'] as const),
    batchMsMax: random.pick([1, 30, 100]),
  }
}

/** The cache uses neither disks nor threads. */
function slownessOf({ batchMsMax, bottleneck, slowness, work }: Scenario): Slowness {
  if (bottleneck === 'event loop' || work === 'cache') return { loop: slowness, background: slowness / 8, batchMsMax }
  return { loop: slowness / 3, background: slowness, batchMsMax }
}

export interface RecoveryOptions {
  readonly seed: number
  /** Replaces choices of the seed. */
  readonly scenario?: Partial<Scenario>
  readonly print?: (line: string) => void
}

/** Returns the trace, which has the violation, if any. */
export async function checkRecovery(options: RecoveryOptions): Promise<SimTrace> {
  const run = new Recovery(options)
  try {
    await run.run()
  } catch (error) {
    if (!(error instanceof Violation)) run.cluster.trace.violate(`the recovery check has failed: ${messageOf(error)}`)
  }
  return run.cluster.trace
}

class Recovery {
  readonly scenario: Scenario
  readonly cluster: PlainCluster
  token = ''
  clients!: ClientPool
  /** In requests per second. */
  capacity = 0
  /** As a part of the capacity. */
  load = 1 / 2
  #sentCount = 0

  constructor({ print, scenario, seed }: RecoveryOptions) {
    const random = new SimRandom(seed).fork()
    this.scenario = { ...scenarioOf(random), ...scenario }
    const settings = { faults: FAULTS, hasSkew: false, slowness: slownessOf(this.scenario), print: print ?? null }
    this.cluster = new PlainCluster(random.int(2 ** 32), 3, settings)
  }

  async run(): Promise<void> {
    const { cluster } = this
    const { clock, nodes, trace } = cluster
    const { batchMsMax, bottleneck, doors, keys, role, syncMs, timeoutMs, trouble, work } = this.scenario
    const name = `${trouble} (${work} on ${keys} over ${doors.join(' and ')} to the ${role}, timeout ${timeoutMs} ms, syncs ${syncMs} ms, batches ${batchMsMax} ms, slow ${bottleneck})`
    trace.line(`recovery from ${name}`)
    await this.#start()
    await this.#measureCapacity()
    const counted = { fromMs: Infinity, sentCount: 0, servedCount: 0, failedCount: 0 }
    const sendNext = (): void => {
      const startMs = clock.monotonicMs()
      const counts = startMs >= counted.fromMs && startMs < counted.fromMs + RECOVERY_MS
      if (counts) counted.sentCount += 1
      this.send((isServed) => {
        if (counts) counted[isServed ? 'servedCount' : 'failedCount'] += 1
      })
      if (this.load > 0) clock.after(1_000 / (this.load * this.capacity), sendNext)
    }
    sendNext()
    clock.every(1_000, () => this.#traceOutcomes())
    await clock.run(CALM_MS)
    trace.line('the trouble begins')
    await TROUBLES[trouble](this)
    trace.line('the trouble has ended')
    counted.fromMs = clock.monotonicMs() + RECOVERY_MS
    await clock.run(2 * RECOVERY_MS)
    await cluster.until('the requests end', () => counted.servedCount + counted.failedCount === counted.sentCount)
    const result = `${counted.servedCount} of ${counted.sentCount} requests were served`
    if (counted.servedCount >= SERVED_SHARE_MIN * counted.sentCount) trace.line(result)
    else trace.violate(`no recovery from ${name}: 5 to 10 s later, ${result}`)
    this.load = 0
    await cluster.until('all queues are empty', () => nodes.every((node) => node.hasEmptyQueues))
  }

  send(done: (isServed: boolean) => void = () => {}, timeoutMs = this.scenario.timeoutMs): void {
    const { doors, work } = this.scenario
    const at = (this.#sentCount += 1)
    // Each door gets all kinds of requests.
    const door = doors[(at >> 1) % doors.length] as Door
    this.clients.send(door, WORK[work].requestOf(keyOf(this.scenario, at), at), timeoutMs, done)
  }

  async #start(): Promise<void> {
    const { cluster } = this
    const { awaitsLogin, role, syncMs, work } = this.scenario
    await cluster.formed()
    const node = cluster.pick(role)
    const services = must(node.services ?? undefined, 'it runs')
    void services.tenants.create('tenant').then(async (token) => {
      await services.limits.set(token, UNLIMITED)
      await chooseCache(services, token)
      this.token = token
    })
    await cluster.until('the tenant exists', () => this.token !== '')
    for (const one of cluster.nodes) {
      slowDown(cluster.world, one, 'disk', syncMs)
      one.disk.msPerByte = COSTS_MS.backgroundByte * slownessOf(this.scenario).background
    }
    const nodes = [node, ...cluster.nodes]
    this.clients = new ClientPool(cluster.clock, nodes, {
      token: this.token,
      database: WORK[work].database,
      awaitsLogin,
    })
    let isServed = false
    this.send((result) => (isServed = result), MEASURING.timeoutMs)
    await cluster.until('a request is served', () => isServed)
  }

  async #measureCapacity(): Promise<void> {
    const { clock, trace } = this.cluster
    const { clientCount, requestCount, timeoutMs } = MEASURING
    const ask = async (): Promise<void> => {
      const isServed = await new Promise((resolve) => this.send(resolve, timeoutMs))
      if (!isServed) trace.violate('a request has failed while the capacity was measured')
    }
    const durationsMs: number[] = []
    let endedCount = 0
    const measure = async (): Promise<void> => {
      // The first request opens the connection.
      await ask()
      const startMs = clock.monotonicMs()
      for (let count = 0; count < requestCount; count += 1) await ask()
      durationsMs.push(clock.monotonicMs() - startMs)
      // Otherwise, the last clients would have the cluster to themselves, and the capacity would seem higher.
      while (durationsMs.length < clientCount) await ask()
      endedCount += 1
    }
    for (let count = 0; count < clientCount; count += 1) void measure()
    await this.cluster.until('the capacity is measured', () => endedCount === clientCount)
    const meanMs = durationsMs.reduce((sum, durationMs) => sum + durationMs) / clientCount
    this.capacity = Math.round((1_000 * clientCount * requestCount) / meanMs)
    trace.line(`the capacity is ${this.capacity} requests a second`)
    this.#traceOutcomes()
  }

  #traceOutcomes(): void {
    const { outcomes } = this.clients
    const attempts = Array.from(outcomes, ([outcome, count]) => `${count} ${outcome}`)
    const logs = this.cluster.nodes.map(({ log, state }) =>
      log === null ? 'down' : `${state?.appliedIndex} of ${log.lastIndex}`,
    )
    this.cluster.trace.line(`attempts: ${attempts.join(', ') || 'none'}. Applied: ${logs.join(', ')}`)
    outcomes.clear()
  }
}
