// Scripts of all nodes use the same keys as plain writes, change lists and sorted sets, and wake blocked clients, while leaders are killed,
// paused and cut off. For other runs, set EXECUTOR_SEEDS and FIRST_SEED.
import { must } from '../../src/base/assert.ts'
import { delay } from '../../src/base/clock.ts'
import { InsiError } from '../../src/base/errors.ts'
import { Executor } from '../../src/redis/executor/executor.ts'
import type { JobsRequest } from '../../src/redis/executor/pending-request.ts'
import { OverlayPages } from '../../src/redis/executor/overlay-pages.ts'
import type { Node } from '../../src/redis/trees/nodes.ts'
import { KeyWaiters } from '../../src/services/changes/key-waiters.ts'
import { ROOT_CALLER } from '../support/nodes/root-caller.ts'
import { HAS_ALL_CASES } from '../support/run-count.ts'
import { BLOCKING_QUEUES, QUEUE_KEYS } from './checks/blocking-queues.ts'
import { STEP, repliesOfStep } from './checks/queue-steps.ts'
import { PlainCluster } from './plain-cluster.ts'
import { replaceMethod } from './replace-method.ts'
import type { SimNode } from './world/sim-node.ts'
import { SimRandom } from './world/sim-random.ts'
import type { Words } from './world/sim-redis.ts'

const SEED_COUNT = Number(process.env['EXECUTOR_SEEDS'] ?? 3)
const FIRST_SEED = Number(process.env['FIRST_SEED'] ?? 1)
const FAULT_COUNT = 4
/** Simulated time in which a blocked client must get the last number. */
const DRAIN_MS = 5_000
/** Only ends a trial that hangs. */
const TRIAL_TIMEOUT_MS = 300_000
/** The other keys need less than this, and a page needs more. */
const PLAIN_BYTES_MAX = 40

/** Each returns the next number of the counter `n` in its database. */
const SCRIPTS = [
  'return redis.call("INCR", "n")',
  // A mixed write, if it runs in the cache.
  'redis.call("PUBLISH", "news", 1) return redis.call("INCR", "n")',
  // Only true if no write changes the list before the commit. Plain writes create and delete `a:1` and `a:2` together.
  'if #redis.call("KEYS", "a:*") ~= 2 * redis.call("EXISTS", "a:1") then return -1 end return redis.call("INCR", "n")',
]

type Kind = 'script' | 'write' | 'queue' | 'add' | 'take'

/** Each database has three counters: `n`, the steps of its queue, and the numbers that blocked clients get. */
const COUNTERS = [0, 1].flatMap((number): { number: number; kinds: Kind[]; countMin: number }[] => [
  { number, kinds: ['script', 'write'], countMin: 50 },
  { number, kinds: ['queue'], countMin: 50 },
  { number, kinds: ['add', 'take'], countMin: 20 },
])

const numberIn = (reply: string): number => Number(/^[:#](-?\d+)/m.exec(reply)?.[1])

class Trial {
  readonly cluster: PlainCluster
  readonly #random: SimRandom
  readonly #blocking: (typeof BLOCKING_QUEUES)[number]
  /** What the clients have been told, for each counter. */
  readonly numbers = COUNTERS.map((): number[] => [])
  /** Requests whose node has died, and plain writes with an unknown outcome. */
  readonly lostCounts = COUNTERS.map(() => 0)
  readonly unknown: unknown[] = []
  isQueueWrong = false
  #isOver = false
  #isDrained = false

  constructor(seed: number) {
    const faults = { dropRate: 0, disconnectRate: 0.002, latencyMsMax: 5 }
    // Receipts are forgotten if the cluster's clock jumps by minutes.
    this.cluster = new PlainCluster(seed, 3, { faults, hasSkew: false })
    this.#random = new SimRandom(seed)
    this.#blocking = must(BLOCKING_QUEUES[seed % BLOCKING_QUEUES.length], 'it is in the list')
  }

  async run(faultCount = FAULT_COUNT): Promise<void> {
    const { cluster } = this
    const { clock, network, nodes } = cluster
    await cluster.formed()
    await clock.run(2_000)
    for (const number of [0, 1]) await this.#ask(number, this.#blocking.setup)
    const start = (isTaker: boolean) =>
      nodes.flatMap((node) =>
        COUNTERS.flatMap(({ kinds, number }, counter) =>
          kinds
            .filter((kind) => (kind === 'take') === isTaker)
            .map((kind) => this.#client(node, number, counter, kind)),
        ),
      )
    const clients = start(false)
    // Their last commands block forever.
    void Promise.all(start(true))
    for (let count = 0; count < faultCount; count += 1) {
      await clock.run(this.#random.between(300, 600))
      await cluster.until('there is a leader', () => nodes.some(({ role }) => role === 'leader'))
      const leader = cluster.pick('leader')
      const fault = this.#random.pick(['kill', 'pause', 'cut'])
      if (fault === 'kill') leader.kill()
      else if (fault === 'pause') leader.pause()
      else
        network.partition([
          [leader.options.raftAddress],
          nodes.filter((one) => one !== leader).map((one) => one.options.raftAddress),
        ])
      await clock.run(this.#random.between(1_500, 2_500))
      leader.start()
      leader.resume()
      network.heal()
      await cluster.formed()
      await clock.run(1_500)
    }
    this.#isOver = true
    await this.#finish(Promise.all(clients))
    await clock.run(DRAIN_MS)
    for (const [at, { kinds, number }] of COUNTERS.entries()) {
      if (!kinds.includes('take')) continue
      const count = numberIn(await this.#ask(number, [this.#blocking.count]))
      if (count === 0) this.unknown.push('a client that was not woken')
      // Otherwise, the loss of the last numbers would leave no gap.
      else this.numbers[at]?.push(count + 1)
    }
    this.#isDrained = true
  }

  async #finish<Result>(requests: Promise<Result>): Promise<Result> {
    let isDone = false
    void requests.then(() => (isDone = true))
    await this.cluster.until('all requests end', () => isDone)
    return requests
  }

  #ask(number: number, commands: readonly Words[]): Promise<string> {
    return this.#finish(must(this.cluster.pick('leader').redis, 'it runs')(number, commands))
  }

  /** Deletes the collections, and waits until no node has any of their pages. */
  async clear(): Promise<void> {
    const { cluster } = this
    for (const number of [0, 1])
      await this.#ask(number, [
        ['EVAL', 'redis.call("DEL", unpack(ARGV))', '0', 'list', 'zset', 'added', ...QUEUE_KEYS],
      ])
    await cluster.until('the pages are gone', () =>
      cluster.nodes.every(({ state }) => {
        const { diskBytes, memoryBytes } = must(state, 'it runs').reader.usage(ROOT_CALLER.entityId)
        return Math.max(diskBytes, memoryBytes) < PLAIN_BYTES_MAX
      }),
    )
  }

  async #client(node: SimNode, number: number, counter: number, kind: Kind): Promise<void> {
    while (!(kind === 'take' ? this.#isDrained : this.#isOver)) {
      await delay(this.cluster.clock, this.#random.int(kind === 'queue' || kind === 'add' ? 240 : 60))
      const { services } = node
      if (services === null || node.isPaused) continue
      const { promise: death, resolve } = Promise.withResolvers<'dead'>()
      const check = this.cluster.clock.every(50, () => node.services === services || resolve('dead'))
      const request = kind === 'write' ? this.#write(node, number) : this.#send(node, number, kind)
      const result = await Promise.race([request.catch((error: unknown) => error), death])
      check.cancel()
      if (result === null || (kind === 'add' && result === 'dead')) continue
      const isUnknown = result instanceof InsiError && result.code === 'OUTCOME_UNKNOWN'
      if (typeof result === 'number') this.numbers[counter]?.push(result)
      else if (result === 'dead' || isUnknown) this.lostCounts[counter] = (this.lostCounts[counter] ?? 0) + 1
      else if (!(result instanceof InsiError)) this.unknown.push(result)
    }
  }

  /** Null if there is no number to count. Throws any error reply that does not promise that nothing was changed. */
  async #send(node: SimNode, number: number, kind: Exclude<Kind, 'write'>): Promise<number | null> {
    const commands = {
      queue: STEP,
      script: [['EVAL', this.#random.pick(SCRIPTS), '0']],
      add: [this.#blocking.add(this.#random.pick(QUEUE_KEYS))],
      take: [this.#blocking.take(node.nodeId)],
    }[kind]
    const reply = (await must(node.redis, 'it runs')(number, commands)).replace(/^\+OK\r\n(\+QUEUED\r\n)+/, '')
    if (/^(\+OK\r\n)?-LOADING TRYAGAIN/.test(reply)) return null
    this.isQueueWrong ||= kind === 'queue' && reply !== repliesOfStep(numberIn(reply))
    if (!/^[:$*]/.test(reply)) throw new Error(`${kind}: ${reply}`)
    return kind === 'add' ? null : numberIn(reply)
  }

  async #write(node: SimNode, number: number): Promise<number> {
    const space = number === 0 ? 'value' : 'cache'
    const isSet = this.#random.int(2) === 0
    const pair = ['a:1', 'a:2'].map((name) => {
      const target = { space, key: Buffer.from(name) } as const
      return isSet
        ? ({ op: 'set', ...target, value: target.key, ttlMs: 0 } as const)
        : ({ op: 'delete', ...target } as const)
    })
    const bump = { op: 'bump', space, key: Buffer.from('n'), value: 1n, min: null } as const
    const { results } = await must(node.services, 'it runs').transactions.run(ROOT_CALLER, [bump, ...pair])
    return Number(results[0]?.ok === true && results[0].value?.toString())
  }

  /** No number was given out twice, and none was skipped without a request whose outcome is not known. */
  get faults(): string[] {
    return this.numbers.flatMap((numbers, at) => {
      const skippedCount = Math.max(...numbers) - numbers.length
      return [
        ...(numbers.length < must(COUNTERS[at], 'it exists').countMin ? ['no progress'] : []),
        ...(numbers.every((one) => one > 0) ? [] : ['a wrong list']),
        ...(new Set(numbers).size < numbers.length ? ['a lost write'] : []),
        ...(skippedCount > (this.lostCounts[at] ?? 0) ? ['a write that ran twice'] : []),
      ]
    })
  }
}

test.each(Array.from({ length: SEED_COUNT }, (_, at) => FIRST_SEED + at))(
  'each script and blocking command takes effect once, and gets its reply (seed %d)',
  async (seed) => {
    const trial = new Trial(seed)
    await trial.run()
    expect([...trial.faults, ...trial.unknown]).toEqual([])
    expect(trial.isQueueWrong).toBe(false)
    await trial.clear()
  },
  TRIAL_TIMEOUT_MS,
)

if (HAS_ALL_CASES) {
  test(
    'the trial finds an executor that does not recognize a repeated request',
    async () => {
      const { run } = Executor.prototype
      let sequence = 2 ** 40
      Executor.prototype.run = function (this: Executor, request: JobsRequest) {
        return run.call(this, { ...request, sequence: (sequence += 1) })
      }
      try {
        const faults: string[] = []
        for (let seed = 1; seed <= 10 && faults.length === 0; seed += 1) {
          const trial = new Trial(seed)
          await trial.run()
          faults.push(...trial.faults)
        }
        expect(faults).toContain('a write that ran twice')
      } finally {
        Executor.prototype.run = run
      }
    },
    3 * TRIAL_TIMEOUT_MS,
  )

  test(
    'the trial finds an executor that keeps using a page after it has changed',
    async () => {
      const known = new Map<string, Node>()
      const restore = replaceMethod(
        OverlayPages.prototype,
        'read',
        (read) =>
          function (this: OverlayPages, id, number, following) {
            const name = `${id.toString('hex')} ${number}`
            const current = read.call(this, id, number, following)
            if (!known.has(name)) known.set(name, current)
            return known.get(name) ?? current
          },
      )
      const trial = new Trial(1)
      await trial.run(1).finally(restore)
      expect(trial.isQueueWrong).toBe(true)
    },
    TRIAL_TIMEOUT_MS,
  )

  test(
    'the trial finds a node that watches only the first key of a blocked client',
    async () => {
      const restore = replaceMethod(
        KeyWaiters.prototype,
        'add',
        (add) =>
          function (this: KeyWaiters, wanted) {
            return add.call(this, { ...wanted, places: wanted.places.slice(0, 1) })
          },
      )
      const trial = new Trial(1)
      await trial.run(1).finally(restore)
      expect(trial.unknown).toContain('a client that was not woken')
    },
    TRIAL_TIMEOUT_MS,
  )
}
