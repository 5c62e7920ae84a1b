// Scripts of all nodes use the same keys as plain writes, and change lists and sorted sets, while leaders are killed, paused and cut off.
// For more runs, set EXECUTOR_SEEDS.
import { must } from '../../src/base/assert.ts'
import { InsiError } from '../../src/base/errors.ts'
import { Executor } from '../../src/redis/executor/executor.ts'
import type { JobsRequest } from '../../src/redis/executor/executor.ts'
import { OverlayPages } from '../../src/redis/executor/overlay-pages.ts'
import type { Node } from '../../src/redis/collections/nodes.ts'
import { COMMAND_VERSION } from '../../src/state/commands/command-codec.ts'
import { ROOT_CALLER } from '../support/nodes/root-caller.ts'
import { STEP, commandOf, repliesOfStep } from './checks/queue-steps.ts'
import { PlainCluster } from './plain-cluster.ts'
import { replaceMethod } from './replace-method.ts'
import type { SimNode } from './world/sim-node.ts'
import { SimRandom } from './world/sim-random.ts'

const SEED_COUNT = Number(process.env['EXECUTOR_SEEDS'] ?? 6)
const FAULT_COUNT = 4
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

/** Each database has two counters: `n`, and the steps of its queue. */
const COUNTERS = [0, 1].flatMap((number) => [
  { number, kinds: ['script', 'write'] as const },
  { number, kinds: ['queue'] as const },
])

class Trial {
  readonly cluster: PlainCluster
  readonly #random: SimRandom
  /** What the clients have been told, for each counter. */
  readonly numbers = COUNTERS.map((): number[] => [])
  /** Requests whose node has died, and plain writes with an unknown outcome. */
  readonly lostCounts = COUNTERS.map(() => 0)
  readonly unknown: unknown[] = []
  isQueueWrong = false
  #isOver = false

  constructor(seed: number) {
    const faults = { dropRate: 0, disconnectRate: 0.002, latencyMsMax: 5 }
    // Receipts are forgotten if the cluster's clock jumps by minutes.
    this.cluster = new PlainCluster(seed, 3, { faults, commandVersion: COMMAND_VERSION, hasSkew: false })
    this.#random = new SimRandom(seed)
  }

  async run(faultCount = FAULT_COUNT): Promise<void> {
    const { cluster } = this
    const { clock, network, nodes } = cluster
    await cluster.formed()
    await clock.run(2_000)
    const clients = nodes.flatMap((node) =>
      COUNTERS.flatMap(({ kinds, number }, counter) => kinds.map((kind) => this.#client(node, number, counter, kind))),
    )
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
    let isDone = false
    void Promise.all(clients).then(() => (isDone = true))
    await cluster.until('all requests end', () => isDone)
  }

  /** Deletes the collections, and waits until no node has any of their pages. */
  async clear(): Promise<void> {
    const { cluster } = this
    for (const number of [0, 1]) void this.#run(cluster.pick('leader'), number, [commandOf('DEL list zset')])
    await cluster.until('the pages are gone', () =>
      cluster.nodes.every(({ state }) => {
        const { diskBytes, memoryBytes } = must(state, 'it runs').reader.usage(ROOT_CALLER.entityId)
        return Math.max(diskBytes, memoryBytes) < PLAIN_BYTES_MAX
      }),
    )
  }

  async #client(node: SimNode, number: number, counter: number, kind: 'script' | 'write' | 'queue'): Promise<void> {
    while (!this.#isOver) {
      await new Promise<void>((resolve) =>
        this.cluster.clock.after(this.#random.int(kind === 'queue' ? 240 : 60), resolve),
      )
      const { services } = node
      if (services === null || node.isPaused) continue
      const { promise: death, resolve } = Promise.withResolvers<'dead'>()
      const check = this.cluster.clock.every(50, () => node.services === services || resolve('dead'))
      const request = kind === 'write' ? this.#write(node, number) : this.#script(node, number, kind)
      const result = await Promise.race([request.catch((error: unknown) => error), death])
      check.cancel()
      const isUnknown = result instanceof InsiError && result.code === 'OUTCOME_UNKNOWN'
      if (typeof result === 'number') this.numbers[counter]?.push(result)
      else if (result === 'dead' || isUnknown) this.lostCounts[counter] = (this.lostCounts[counter] ?? 0) + 1
      else if (!(result instanceof InsiError)) this.unknown.push(result)
      if (isUnknown && kind !== 'write' && node.services === services) this.unknown.push(result)
    }
  }

  async #script(node: SimNode, number: number, kind: 'script' | 'queue'): Promise<number> {
    const replies = await this.#run(
      node,
      number,
      kind === 'queue' ? STEP : [commandOf('EVAL  0', this.#random.pick(SCRIPTS))],
    )
    const n = Number.parseInt(replies.slice(1), 10)
    this.isQueueWrong ||= kind === 'queue' && replies !== repliesOfStep(n)
    return n
  }

  async #run(node: SimNode, number: number, commands: typeof STEP): Promise<string> {
    const job = { grants: [], version: 2, number, watched: [], commands }
    const { replies } = await must(node.jobs, 'it runs').run({ caller: ROOT_CALLER, job, hints: [] })
    return must(replies, 'it has replies').join('')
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
        ...(numbers.length < 50 ? ['no progress'] : []),
        ...(numbers.every((one) => one > 0) ? [] : ['a wrong list']),
        ...(new Set(numbers).size < numbers.length ? ['a lost write'] : []),
        ...(skippedCount > (this.lostCounts[at] ?? 0) ? ['a write that ran twice'] : []),
      ]
    })
  }
}

test.each(Array.from({ length: SEED_COUNT }, (_, at) => at + 1))(
  'each script takes effect once, and gets its reply (seed %d)',
  async (seed) => {
    const trial = new Trial(seed)
    await trial.run()
    expect([...trial.faults, ...trial.unknown]).toEqual([])
    expect(trial.isQueueWrong).toBe(false)
    await trial.clear()
  },
  TRIAL_TIMEOUT_MS,
)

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
