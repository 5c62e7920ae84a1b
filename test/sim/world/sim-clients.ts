// Clients of a simulated cluster. They send operations to random nodes, and record all calls and responses in order, for the checkers.
import { must } from '../../../src/base/assert.ts'
import { InsiError, messageOf } from '../../../src/base/errors.ts'
import { encodeCommand } from '../../../src/state/commands/command-codec.ts'
import { machinesUsedBy } from '../../../src/state/commands/command-needs.ts'
import type { CommandResult } from '../../../src/state/commands/commands.ts'
import { requestOf } from '../checks/repetition-check.ts'
import type { CommittedHistory } from '../checks/committed-history.ts'
import type { SimClock } from './sim-clock.ts'
import type { SimNode } from './sim-node.ts'
import type { SimRandom } from './sim-random.ts'
import { observe } from './sim-reads.ts'
import type { Observation } from './sim-reads.ts'
import type { SimTrace } from './sim-trace.ts'
import type { SimWorld } from './sim-world.ts'
import { Workload } from '../workload.ts'
import type { Work } from '../workload.ts'

/** Maximum pause of a client between two operations. */
const THINK_MS_MAX = 80
/** How often a client sends several operations at once, and the maximum number. */
const BURST_RATE = 0.15
const BURST_MAX = 6
/** How often a request with an idempotency key is repeated unnecessarily, and the maximum number of repetitions. */
const REPEAT_RATE = 0.1
const REPEATS_MAX = 5
/** Longer responses are truncated in the trace. */
const ANSWER_CHARS_MAX = 120

/** Error codes which mean that an operation was not applied. */
const NOT_APPLIED = new Set([
  'UPGRADE_PENDING',
  'DISK_FULL',
  'NO_LEADER',
  'OVERLOADED',
  'NODE_STOPPING',
  'NODE_QUARANTINED',
])

/** All error codes that an operation may return. */
const ANSWERS = new Set([...NOT_APPLIED, 'OUTCOME_UNKNOWN', 'READ_TIMEOUT'])

export interface Operation {
  readonly client: number
  readonly nodeId: string
  readonly work: Work
  /** The encoded command of a write, which is unique in the run. Null if it uses the cache, and so does not enter the log as it is. */
  readonly bytes: Buffer | null
  /** Positions in the order of all calls and responses. */
  readonly startedAt: number
  endedAt: number
  /** `open` until there is a response. If there never is one, the operation may or may not have been applied. */
  outcome: 'open' | 'ok' | 'not_applied' | 'unknown'
  /** The result of a successful write. */
  result: CommandResult | null
  /** The result of a successful read. */
  observed: Observation | null
}

export class SimClients {
  readonly operations: Operation[] = []
  readonly workload: Workload
  readonly #clock: SimClock
  readonly #trace: SimTrace
  readonly #history: CommittedHistory
  readonly #nodes: readonly SimNode[]
  readonly #random: SimRandom
  /** Requests with an idempotency key that have been answered. */
  readonly #acknowledged = new Set<string>()
  #nextRank = 1
  #isActive = true

  constructor(world: Pick<SimWorld, 'clock' | 'trace' | 'committed'>, nodes: readonly SimNode[], random: SimRandom) {
    this.#clock = world.clock
    this.#trace = world.trace
    this.#history = world.committed.history
    this.#nodes = nodes
    this.#random = random
    this.workload = new Workload(random.fork())
  }

  start(clientCount: number): void {
    for (let client = 0; client < clientCount; client++) void this.#live(client)
  }

  /** Starts no new operations. */
  stop(): void {
    this.#isActive = false
  }

  get acknowledgedCount(): number {
    return this.operations.filter((operation) => operation.outcome === 'ok').length
  }

  /** Sets a key to a value that no other operation writes. */
  write(client: number, node: SimNode, key: string): Promise<Operation> {
    return this.#do(client, node, this.workload.set(key, this.#history.uniqueTime(node.nowMs)))
  }

  read(client: number, node: SimNode, key: string): Promise<Operation> {
    return this.#do(client, node, this.workload.get(key))
  }

  /** Runs an operation. See #run() for when it resolves. */
  #do(client: number, node: SimNode, work: Work): Promise<Operation> {
    const { services, state } = node
    const operation = this.#begin(client, node, work)
    return this.#run(operation, node, async (replica) => {
      if (work.type === 'write' && operation.bytes === null) {
        operation.result = await must(services, 'it runs').proposer.submit(work.command)
      } else if (work.type === 'write') {
        // Send a copy, because the leader changes the time in the command.
        const result = (await replica.propose(Buffer.from(must(operation.bytes, 'it is for the log')))) as CommandResult
        if (!result.ok && result.code === 'DISK_FULL') throw new InsiError(result.code, 'the disks are full')
        operation.result = result
        const request = requestOf(work.command)
        if (request === null || !this.#acknowledged.has(request)) this.workload.acknowledged(work.command, result)
        if (request !== null) this.#acknowledged.add(request)
      } else if (state !== null) {
        await replica.readBarrier()
        operation.observed = await observe(state, work.request, node.nowMs)
        this.workload.observed(work.request, operation.observed)
      }
    })
  }

  async #live(client: number): Promise<void> {
    while (this.#isActive) {
      await this.#think()
      const node = this.#random.pick(this.#nodes)
      if (!this.#isActive || node.replica === null) continue
      const burst = this.#random.chance(BURST_RATE) ? this.#random.between(2, BURST_MAX) : 1
      await Promise.all(Array.from({ length: burst }, () => this.#operate(client, node)))
    }
  }

  #think(): Promise<void> {
    return new Promise((resolve) => this.#clock.after(1 + this.#random.int(THINK_MS_MAX), resolve))
  }

  /** Sends an operation. If it has an idempotency key, repeats it until its outcome is known, and sometimes even after that. */
  async #operate(client: number, node: SimNode): Promise<void> {
    const work = this.workload.next(this.#history.uniqueTime(node.nowMs))
    const isRepeatable = work.type === 'write' && requestOf(work.command) !== null
    const repeat = (): Promise<Operation> => {
      const other = this.#random.pick(this.#nodes)
      if (!isRepeatable) throw new Error('only requests with an idempotency key are repeated')
      const command = { ...work.command, timeMs: this.#history.uniqueTime(other.nowMs) }
      return this.#do(client, other, { ...work, name: `repeated ${work.name}`, command })
    }
    const attempts = [this.#do(client, node, work)]
    if (isRepeatable && this.#random.chance(REPEAT_RATE)) attempts.push(repeat())
    let outcomes = (await Promise.all(attempts)).map(({ outcome }) => outcome)
    if (!isRepeatable) return
    for (let count = 0; this.#isActive && count < REPEATS_MAX; count++) {
      if (outcomes.includes('ok') && !this.#random.chance(REPEAT_RATE)) return
      await this.#think()
      outcomes = [(await repeat()).outcome]
    }
  }

  #begin(client: number, node: SimNode, work: Work): Operation {
    const operation: Operation = {
      client,
      nodeId: node.nodeId,
      work,
      bytes: work.type === 'write' && !machinesUsedBy(work.command).cache ? encodeCommand(work.command) : null,
      startedAt: this.#nextRank++,
      endedAt: Number.POSITIVE_INFINITY,
      outcome: 'open',
      result: null,
      observed: null,
    }
    this.operations.push(operation)
    return operation
  }

  /** Resolves when there is a response, or when there will never be one because the process is gone. */
  #run(
    operation: Operation,
    node: SimNode,
    work: (replica: NonNullable<SimNode['replica']>) => Promise<void>,
  ): Promise<Operation> {
    const { replica } = node
    return new Promise((resolve) => {
      const end = (outcome: Operation['outcome'], text: string): void => {
        if (operation.outcome !== 'open') return
        operation.outcome = outcome
        operation.endedAt = this.#nextRank++
        watch.cancel()
        const { client, nodeId, work: done } = operation
        this.#trace.line(`client ${client} ${done.name} at ${nodeId}: ${text.slice(0, ANSWER_CHARS_MAX)}`)
        resolve(operation)
      }
      const watch = this.#clock.every(THINK_MS_MAX, () => {
        if (node.replica === replica) return
        watch.cancel()
        resolve(operation)
      })
      if (replica === null) {
        end('not_applied', 'no process')
        return
      }
      work(replica).then(
        () => end('ok', operation.observed?.text ?? JSON.stringify(operation.result)),
        (error: unknown) => {
          const code = error instanceof InsiError ? error.code : ''
          this.#trace.reach(`operation ${code}`)
          if (!ANSWERS.has(code)) this.#trace.violate(`an operation ended with ${messageOf(error)}`)
          end(NOT_APPLIED.has(code) ? 'not_applied' : 'unknown', `${code} ${messageOf(error)}`)
        },
      )
    })
  }
}
