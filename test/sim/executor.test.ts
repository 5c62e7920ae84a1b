// Scripts of all nodes use the same keys as plain writes, while leaders are killed, paused and cut off. For more runs, set EXECUTOR_SEEDS.
import { must } from '../../src/base/assert.ts'
import { InsiError } from '../../src/base/errors.ts'
import { Executor } from '../../src/redis/executor/executor.ts'
import type { JobsRequest } from '../../src/redis/executor/executor.ts'
import { COMMAND_VERSION } from '../../src/state/commands/command-codec.ts'
import { ROOT_CALLER } from '../support/nodes/root-caller.ts'
import { PlainCluster } from './plain-cluster.ts'
import type { SimNode } from './world/sim-node.ts'
import { SimRandom } from './world/sim-random.ts'

const SEED_COUNT = Number(process.env['EXECUTOR_SEEDS'] ?? 6)
const FAULT_COUNT = 4

/** Each returns the next number of the counter `n` in its database. */
const SCRIPTS = [
  'return redis.call("INCR", "n")',
  // A mixed write, if it runs in the cache.
  'redis.call("PUBLISH", "news", 1) return redis.call("INCR", "n")',
  // Only true if no write changes the list before the commit. Plain writes create and delete `a:1` and `a:2` together.
  'if #redis.call("KEYS", "a:*") ~= 2 * redis.call("EXISTS", "a:1") then return -1 end return redis.call("INCR", "n")',
].map((text) => Buffer.from(text))

class Trial {
  readonly cluster: PlainCluster
  readonly #random: SimRandom
  /** What the clients have been told, for each database. */
  readonly numbers: readonly [number[], number[]] = [[], []]
  /** Requests whose node has died, and plain writes with an unknown outcome. */
  readonly lostCounts = [0, 0]
  readonly unknown: unknown[] = []
  #isOver = false

  constructor(seed: number) {
    const faults = { dropRate: 0, disconnectRate: 0.002, latencyMsMax: 5 }
    // Receipts are forgotten if the cluster's clock jumps by minutes.
    this.cluster = new PlainCluster(seed, 3, { faults, commandVersion: COMMAND_VERSION, hasSkew: false })
    this.#random = new SimRandom(seed)
  }

  async run(): Promise<void> {
    const { cluster } = this
    const { clock, network, nodes } = cluster
    await cluster.formed()
    await clock.run(2_000)
    const clients = nodes.flatMap((node) => [0, 0, 1, 1].map((number, at) => this.#client(node, number, at % 2 === 0)))
    for (let count = 0; count < FAULT_COUNT; count += 1) {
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

  async #client(node: SimNode, number: number, hasScripts: boolean): Promise<void> {
    while (!this.#isOver) {
      await new Promise<void>((resolve) => this.cluster.clock.after(this.#random.int(60), resolve))
      const { services } = node
      if (services === null || node.isPaused) continue
      const { promise: death, resolve } = Promise.withResolvers<'dead'>()
      const check = this.cluster.clock.every(50, () => node.services === services || resolve('dead'))
      const request = hasScripts ? this.#script(node, number) : this.#write(node, number)
      const result = await Promise.race([request.catch((error: unknown) => error), death])
      check.cancel()
      const isUnknown = result instanceof InsiError && result.code === 'OUTCOME_UNKNOWN'
      if (typeof result === 'number') this.numbers[number]?.push(result)
      else if (result === 'dead' || isUnknown) this.lostCounts[number] = (this.lostCounts[number] ?? 0) + 1
      else if (!(result instanceof InsiError)) this.unknown.push(result)
      if (isUnknown && hasScripts && node.services === services) this.unknown.push(result)
    }
  }

  async #script(node: SimNode, number: number, text = this.#random.pick(SCRIPTS)): Promise<number> {
    const args = ['EVAL', '', '0'].map((one) => Buffer.from(one))
    const job = { grants: [], version: 2, number, watched: [], commands: [{ args, text }] }
    const { replies } = await must(node.jobs, 'it runs').run({ caller: ROOT_CALLER, job, hints: [] })
    return Number(must(replies?.[0], 'it has a reply').subarray(1))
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
  },
)

test('the trial finds an executor that does not recognize a repeated request', async () => {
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
})
