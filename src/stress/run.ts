// One run of fwit-t: starts the cluster, creates the tenants, runs the load, checks everything that is stored, and cleans up.
import { setMaxListeners } from 'node:events'
import { Readable } from 'node:stream'
import { must } from '../base/assert.ts'
import type { Clock } from '../base/clock.ts'
import { delay } from '../base/clock.ts'
import type { Random } from '../base/random.ts'
import { RealTimeOrder } from '../check/real-time-order.ts'
import { ClientError } from '../client/errors.ts'
import type { LimitChanges } from '../client/tenants.ts'
import type { ClusterStatus } from '../contract/cluster-view.ts'
import { Tenant } from './tenant.ts'
import { Sender } from './sender.ts'
import type { TestedCluster } from './sender.ts'
import { Chaos } from './chaos.ts'
import { ValueTexts, keyWeights, weightedChoice, runLoad } from './load.ts'
import { violation, Scorecard } from './guarantees.ts'
import type { RecordedOperation } from './guarantees.ts'
import { probeLargeCommands } from './large-commands.ts'
import { MEASURED_KINDS, Measurements } from './measurements.ts'
import type { MeasuredKind } from './measurements.ts'
import { RATE_LIMIT, probeQuotas, probeRates } from './probes.ts'
import { Queue } from './queue.ts'
import { TemporaryCluster } from './temporary-cluster.ts'
import { createTenant, deleteTenants } from './tenants.ts'
import type { RunContext } from './tenants.ts'

export interface RunOptions {
  /** Null: start a temporary cluster with `clusterSize` nodes. */
  readonly target: TestedCluster | null
  readonly clusterSize: number
  readonly entityCount: number
  readonly keyCount: number
  readonly durationMs: number
  readonly ratePerSecond: number
  readonly mix: ReadonlyMap<MeasuredKind, number>
  readonly valueSizeBytes: number
  readonly distribution: 'uniform' | 'skewed'
  readonly isChaotic: boolean
}

export interface RunParts {
  readonly clock: Clock
  readonly random: Random
  /** The program and first arguments of a process that runs insid, for temporary clusters. */
  readonly insid: readonly [program: string, ...words: string[]]
}

/** `ending` ends the load early, but everything is still checked. `leaving` skips the checks, too. */
export interface Interruptions {
  readonly ending: AbortSignal
  readonly leaving: AbortSignal
}

export type Phase = 'starting' | 'creating' | 'running' | 'checking' | 'cleaning' | 'done'

/** The cluster cannot be tested. The message says why. */
export class SetupError extends Error {}

const FILE_BYTES = 64 * 1024
const READY_TIMEOUT_MS = 60_000
/** An existing cluster should already work. */
const TARGET_TIMEOUT_MS = 5_000
const POLL_MS = 200
const STATUS_TIMEOUT_MS = 1_000
const SECOND_MS = 1_000
/** For creating and checking tenants. */
const A_FEW_AT_A_TIME = { concurrency: 8 }

export class StressRun {
  readonly options: RunOptions
  readonly measurements = new Measurements()
  readonly scorecard = new Scorecard()
  phase: Phase = 'starting'
  /** The latest status of the cluster. Null if it did not respond. */
  status: ClusterStatus | null = null
  chaos: Chaos | null = null
  /** Whether everything that is stored was checked at the end. */
  isChecked = false
  /** What could not be deleted, as a sentence. Null if nothing is left. */
  remains: string | null = null
  readonly #parts: RunParts
  readonly #prefix: string
  #cluster: TemporaryCluster | null = null
  /** Why the cluster was last considered not to work. */
  #problem = ''
  /** When the load started and ended, in monotonic time. */
  #startedMs: number | null = null
  #endedMs: number | null = null

  constructor(options: RunOptions, parts: RunParts) {
    this.options = options
    this.#parts = parts
    this.#prefix = `fwit_t_${Buffer.from(parts.random.bytes(4)).toString('hex')}_`
  }

  /** How long the load has been running. */
  get elapsedMs(): number {
    if (this.#startedMs === null) return 0
    return (this.#endedMs ?? this.#parts.clock.monotonicMs()) - this.#startedMs
  }

  /** Resolves when everything is done and cleaned up. Rejects with a SetupError if the cluster cannot be tested. */
  async run({ ending, leaving }: Interruptions): Promise<void> {
    setMaxListeners(0, ending, leaving)
    const target = this.options.target ?? (await this.#startCluster())
    const context = this.#connect(target)
    leaving.addEventListener('abort', () => context.sender.close(), { once: true })
    try {
      await this.#begin(context, ending)
      if (!ending.aborted) await this.#test(context, { ending, leaving })
    } finally {
      const hasTenants = this.phase !== 'starting'
      this.phase = 'cleaning'
      context.sender.close()
      if (this.#cluster !== null) await this.#cluster.destroy()
      else if (hasTenants) await this.#deleteTenants(target)
      this.phase = 'done'
    }
  }

  async #startCluster(): Promise<TestedCluster> {
    const { insid, random } = this.#parts
    const onExit = (nodeId: string, output: string): void => {
      this.scorecard.broken(
        violation('recovery', `${nodeId} exited unexpectedly. Its last output:\n${output.trimEnd()}`),
      )
    }
    const { clusterSize: nodeCount, isChaotic: hasMemoryDisks } = this.options
    this.#cluster = await TemporaryCluster.start({ nodeCount, insid, random, hasMemoryDisks, onExit })
    const { endpoints, rootKey } = this.#cluster
    return { endpoints, rootKey, skipVerify: false }
  }

  #connect(target: TestedCluster): RunContext {
    const { clock, random } = this.#parts
    const sender = new Sender({ ...target, clock, random, measurements: this.measurements, scorecard: this.scorecard })
    return { sender, random, prefix: this.#prefix }
  }

  /** Checks the key, and waits until the cluster works. */
  async #begin({ sender }: RunContext, ending: AbortSignal): Promise<void> {
    const timeoutMs = this.#cluster === null ? TARGET_TIMEOUT_MS : READY_TIMEOUT_MS
    const isHealthy = await this.#isHealthy(sender, ending, timeoutMs)
    const [crash] = this.scorecard.violations
    if (crash !== undefined) throw new SetupError(crash.message)
    if (!isHealthy && !ending.aborted) throw new SetupError(`The cluster is not working: ${this.#problem}`)
  }

  /** Waits until the cluster works, including all of its nodes if it is temporary. Resolves with false if that takes too long. */
  async #isHealthy(sender: Sender, signal: AbortSignal, timeoutMs: number = READY_TIMEOUT_MS): Promise<boolean> {
    const { clock } = this.#parts
    const endMs = clock.monotonicMs() + timeoutMs
    while (!signal.aborted && clock.monotonicMs() < endMs) {
      const seen = await this.#look(sender)
      const { state = 'no_quorum', quorum } = typeof seen === 'string' ? {} : seen
      const isComplete = this.#cluster === null || quorum?.active === this.#cluster.nodeIds.length
      if (state !== 'no_quorum' && isComplete) return true
      // Not part of #look, because the screen also looks, perhaps after the cluster has recovered.
      this.#problem = typeof seen === 'string' ? seen : problemOf(seen)
      await delay(clock, POLL_MS, signal).catch(() => {})
    }
    return false
  }

  /** Resolves with the status of the cluster, or with the reason why there is none. */
  async #look(sender: Sender): Promise<ClusterStatus | string> {
    try {
      const { client } = sender.connect({ isRetried: false })
      const status = await client.cluster.status({ timeoutMs: STATUS_TIMEOUT_MS })
      this.status = status
      return status
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      if (error.code === 'AUTHENTICATION_FAILED') throw new SetupError('The key is not the root key of this cluster')
      this.status = null
      return error.message
    }
  }

  async #test(context: RunContext, { ending, leaving }: Interruptions): Promise<void> {
    const { clock } = this.#parts
    this.phase = 'creating'
    const tenants = await this.#createTenants(context)
    const queue = new Queue(context, context.sender.hasRedis ? await requireTenant(context, 'queue') : null)
    const rateKey = await requireTenant(context, 'rate', { dataRequestsPerSecond: RATE_LIMIT })
    const subscribed = new AbortController()
    setMaxListeners(0, subscribed.signal)
    const subscribers = tenants.map(({ topic }) => topic.subscribe(subscribed.signal))
    try {
      this.phase = 'running'
      this.#startedMs = clock.monotonicMs()
      await this.#load(context, { tenants, queue, rateKey }, { ending, leaving })
      this.#endedMs = clock.monotonicMs()
      this.phase = 'checking'
      if (!(await this.#isHealthy(context.sender, leaving)) && !leaving.aborted) this.#notRecovered()
      const check = async (part: Tenant | Queue, name: string): Promise<void> => {
        if (leaving.aborted || (await part.finalCheck()) || leaving.aborted) return
        this.scorecard.broken(violation('recovery', `The final check of ${name} got no response`))
      }
      await Readable.from(tenants).forEach((tenant: Tenant) => check(tenant, tenant.context.name), A_FEW_AT_A_TIME)
      await check(queue, 'queue')
      this.isChecked = !leaving.aborted
    } finally {
      subscribed.abort()
      await Promise.all(subscribers)
    }
  }

  async #createTenants(context: RunContext): Promise<readonly Tenant[]> {
    const { entityCount, valueSizeBytes } = this.options
    const { sender, random } = context
    const shared = {
      sender,
      random,
      texts: new ValueTexts(valueSizeBytes, random),
      fileTexts: new ValueTexts(FILE_BYTES, random),
      writes: { values: new RealTimeOrder<RecordedOperation>(), cache: new RealTimeOrder<RecordedOperation>() },
      events: new RealTimeOrder<RecordedOperation>(),
    }
    const names = Array.from({ length: entityCount }, (_, at) => `tenant-${at + 1}`)
    const create = async (name: string): Promise<Tenant> =>
      new Tenant({ ...shared, name, apiKey: await requireTenant(context, name) })
    return Readable.from(names).map(create, A_FEW_AT_A_TIME).toArray()
  }

  /** Runs the load, the probes and the faults until time is up or `ending` aborts. */
  async #load(
    context: RunContext,
    { queue, rateKey, tenants }: { tenants: readonly Tenant[]; queue: Queue; rateKey: string },
    { ending, leaving }: Interruptions,
  ): Promise<void> {
    const { clock, random } = this.#parts
    const { distribution, durationMs, entityCount, isChaotic, keyCount, mix, ratePerSecond } = this.options
    const over = new AbortController()
    const timer = clock.after(durationMs, () => over.abort())
    const second = clock.every(SECOND_MS, () => {
      this.measurements.tick()
      void this.#look(context.sender).catch(() => {})
    })
    const signal = AbortSignal.any([over.signal, ending])
    setMaxListeners(0, signal)
    const pickKind = weightedChoice(
      MEASURED_KINDS.map((kind) => mix.get(kind) ?? 0),
      random,
    )
    const pickKey = weightedChoice(keyWeights(entityCount * keyCount, distribution), random)
    const send = async (dueMs: number): Promise<void> => {
      const at = pickKey()
      const kind = must(MEASURED_KINDS[pickKind()], 'a kind')
      await tenants[at % entityCount]?.run(Math.floor(at / entityCount), { kind, dueMs })
    }
    const recovered = async (): Promise<void> => {
      if (await this.#isHealthy(context.sender, leaving)) this.scorecard.checked('recovery')
      else if (!leaving.aborted) this.#notRecovered()
    }
    if (isChaotic && this.#cluster !== null) {
      this.chaos = new Chaos({ clock, random, cluster: this.#cluster, recovered })
    }
    try {
      await Promise.all([
        runLoad({ clock, ratePerSecond, send }, signal),
        probeQuotas(context, signal),
        probeRates(context, rateKey, signal),
        queue.run(signal),
        isChaotic ? probeLargeCommands(context, signal) : undefined,
        this.chaos?.run(signal),
      ])
    } finally {
      over.abort()
      timer.cancel()
      second.cancel()
    }
  }

  #notRecovered(): void {
    const message = `The cluster did not recover within ${READY_TIMEOUT_MS / SECOND_MS} seconds: ${this.#problem}`
    this.scorecard.broken(violation('recovery', message))
  }

  async #deleteTenants(target: TestedCluster): Promise<void> {
    const context = this.#connect(target)
    if (!(await deleteTenants(context))) {
      this.remains = `Some tenants could not be deleted. Their names start with ${this.#prefix}`
    }
    context.sender.close()
  }
}

async function requireTenant(context: RunContext, name: string, limits?: LimitChanges): Promise<string> {
  const apiKey = await createTenant(context, name, limits)
  if (apiKey === null) throw new SetupError('Could not create a tenant: the cluster did not respond')
  return apiKey
}

/** For example: its state is degraded (node1 does not respond). */
export function problemOf({ members, state }: Pick<ClusterStatus, 'members' | 'state'>): string {
  const problems = members.flatMap(({ nodeId, problem }) => (problem === null ? [] : [`${nodeId} ${problem}`]))
  return `its state is ${state}${problems.length === 0 ? '' : ` (${problems.join('; ')})`}`
}
