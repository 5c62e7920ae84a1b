// Simulates a cluster: starts it, injects faults under load, repairs everything, waits until all nodes agree, and checks the results. A
// second cluster then has to recover from a trouble; see recovery/recovery.ts. The seed determines the entire run.
import { THRESHOLDS } from '../../src/executor/batch-limits.ts'
import { ANSWER_MS_MAX } from '../../src/executor/sending/job-sender.ts'
import { REPLICA_DEFAULTS } from '../support/nodes/replica-defaults.ts'
import type { ReplicaOptions } from '../../src/replication/replica-options.ts'
import { STATE_HASH_INTERVAL } from '../../src/state/state-hash.ts'
import { areCopiesSettled, findCopyMismatch, findNeedlessLoss } from './checks/cache-copies.ts'
import { blockingPops } from './clients/blocking-pops.ts'
import { cacheEntries } from './clients/cache-entries.ts'
import { evictions } from './clients/evictions.ts'
import { fieldTtls } from './clients/field-ttls.ts'
import { files } from './clients/files.ts'
import { fleet } from './clients/fleet.ts'
import { followers } from './clients/followers.ts'
import { impatient } from './clients/impatient.ts'
import { TINY_THRESHOLDS, largeCommits } from './clients/large-commits.ts'
import { scripts } from './clients/scripts.ts'
import { stringParts } from './clients/string-parts.ts'
import { Tenant } from './clients/tenant.ts'
import type { Application } from './clients/tenant.ts'
import { CommittedLog } from './checks/committed-log.ts'
import { FaultSchedule } from './fault-schedule.ts'
import { findAnomaly } from './checks/history-check.ts'
import { findLogMismatch } from './checks/log-checks.ts'
import { findRepetition } from './checks/repetition-check.ts'
import { ProgressCheck } from './checks/progress-check.ts'
import { checkRecovery } from './recovery/recovery.ts'
import { SimClients } from './world/sim-clients.ts'
import type { Operation } from './world/sim-clients.ts'
import { SimClock } from './world/sim-clock.ts'
import { SimKeys } from './world/sim-keys.ts'
import { SimNetwork } from './world/sim-network.ts'
import { SimNode } from './world/sim-node.ts'
import type { PlantedBug } from './world/sim-world.ts'
import { SimRandom } from './world/sim-random.ts'
import { QUICK_JUDGMENT } from './world/sim-slowness.ts'
import { SimStreams } from './world/sim-streams.ts'
import { SimTrace, Violation } from './world/sim-trace.ts'

/** Duration of each phase in virtual time. */
const START_MS_MAX = 15_000
const FAULTS_MS = 6_000
const CONVERGE_MS_MAX = 30_000
/** Each leader keeps the reply of a large commit for 30 s. */
const FINISH_MS_MAX = 100_000
/** Each run has some of them, in addition to the clients of workload.ts. */
const APPLICATIONS = {
  scripts,
  blockingPops,
  largeCommits,
  cacheEntries,
  evictions,
  files,
  fieldTtls,
  stringParts,
  followers,
  impatient,
  fleet,
}
const APPLICATION_RATE = 0.4
/** The fraction of runs in which the nodes start with an earlier release. */
const UPGRADE_RATE = 0.2
/** Leases allow for clocks that chrony corrects at its highest default rate. */
const CLOCK_RATES = [0.917, 1, 1.083]
/** How often to compare the logs of all nodes. */
const LOG_CHECK_INTERVAL_MS = 500
const RETRY_MS = 100
/** A run with fewer acknowledged operations proves nothing, so its clients continue after the faults. */
const ACKNOWLEDGED_MIN = 25

export interface SimulationOptions {
  readonly seed: number
  readonly bug?: PlantedBug
  /** Called for every line of the trace. */
  readonly print?: (line: string) => void
}

export interface SimulationResult {
  readonly seed: number
  readonly nodeCount: number
  /** The violated property, or null. */
  readonly violation: string | null
  /** The last lines of the trace. */
  readonly newestLines: readonly string[]
  readonly traceChecksum: number
  readonly operationCount: number
  readonly acknowledgedCount: number
  readonly committedCount: number
  readonly faultCount: number
  /** How often the run has reached each rare situation. A situation that no seed reaches is not tested. */
  readonly reached: Readonly<Record<string, number>>
  readonly eventCount: number
  readonly virtualMs: number
}

export async function simulate(options: SimulationOptions): Promise<SimulationResult> {
  const undo = options.bug?.activate?.()
  const run = new Simulation(options)
  try {
    await run.run()
  } catch (error) {
    if (!(error instanceof Violation)) throw error
  } finally {
    undo?.()
  }
  const result = run.result()
  if (result.violation !== null || options.bug !== undefined) return result
  const { checksum, newestLines, violation } = await checkRecovery(options)
  return {
    ...result,
    violation: violation?.message ?? null,
    newestLines,
    traceChecksum: result.traceChecksum ^ checksum,
  }
}

class Simulation {
  readonly #options: SimulationOptions
  readonly #clock = new SimClock()
  readonly #trace: SimTrace
  readonly #committed: CommittedLog
  readonly #nodes: readonly SimNode[]
  readonly #clients: SimClients
  readonly #streams: SimStreams
  readonly #keys: SimKeys
  readonly #applications: readonly { name: string; start: Application; tenant: Tenant }[]
  readonly #clientCount: number
  /** Crash nodes while the cluster forms. */
  readonly #stumbles: boolean
  readonly #faults: FaultSchedule
  readonly #progress: ProgressCheck

  constructor(options: SimulationOptions) {
    this.#options = options
    const random = new SimRandom(options.seed)
    this.#trace = new SimTrace(this.#clock, options.print ?? null)
    this.#committed = new CommittedLog(this.#trace)
    const network = new SimNetwork({ clock: this.#clock, random: random.fork() })
    const nodeCount = random.chance(0.25) ? 5 : 3
    const applications = Object.entries(APPLICATIONS).filter(([, start]) =>
      options.bug === undefined ? random.chance(APPLICATION_RATE) : start === options.bug.application,
    )
    const hasLargeCommits = applications.some(([, start]) => start === largeCommits)
    const world = {
      clock: this.#clock,
      network,
      trace: this.#trace,
      committed: this.#committed,
      bug: options.bug ?? null,
      thresholds: random.chance(hasLargeCommits ? 0.8 : 0.2) ? TINY_THRESHOLDS : THRESHOLDS,
    }
    const nodeIds = Array.from({ length: nodeCount }, (_, position) => `n${position}`)
    const logEntriesMax = random.pick([40, 120, 1_000])
    const diskLatencyMsMax = random.pick([2, 10, 40])
    const hasSlowNode = options.seed % 5 === 2
    this.#nodes = nodeIds.map((nodeId) => {
      const hardware = { diskLatencyMsMax, random: random.fork() }
      const own = { ...replicaOptions(nodeId, nodeIds, logEntriesMax), ...(hasSlowNode && QUICK_JUDGMENT) }
      return new SimNode(world, nodeId, own, hardware)
    })
    this.#clients = new SimClients(world, this.#nodes, random.fork())
    this.#streams = new SimStreams(world, this.#nodes, this.#clients.workload, random.fork())
    this.#stumbles = random.chance(0.3)
    this.#clientCount = random.between(4, 8)
    this.#faults = new FaultSchedule(world, this.#nodes, random.fork())
    this.#progress = new ProgressCheck(world, this.#nodes, this.#clients)
    this.#keys = new SimKeys(world, this.#nodes, random.fork())
    this.#applications = applications.map(([name, start]) => ({
      name,
      start,
      tenant: new Tenant(world, this.#nodes, random.fork()),
    }))
    const hasSkew = random.chance(0.5)
    for (const node of this.#nodes) {
      if (!hasSkew) node.clockSkewMs = 0
      node.onCacheLost = (tenantId) => {
        this.#trace.reach(tenantId === 'all' ? 'cache lost' : 'held entries lost')
        const affected = this.#applications.filter(({ tenant }) => tenantId === 'all' || tenant.is(tenantId))
        for (const { tenant } of affected) tenant.cacheLossesMs.push(this.#clock.monotonicMs())
        if (tenantId === 'all') this.#report(findNeedlessLoss(node, this.#nodes))
        // The workload sends idempotency keys that are about to expire. Those of applications only do so if the cluster's clock jumps.
        else if (!hasSkew && affected.length > 0)
          this.#report(`${node.nodeId} has forgotten the result of a mixed write`)
      }
    }
    // The cluster is upgraded, because each node that restarts has the current release.
    if (random.chance(UPGRADE_RATE)) for (const node of this.#nodes) node.isOutdated = true
    this.#faults.hasCacheFaults = applications.some(([, start]) => start === cacheEntries)
    this.#faults.hasSlowNode = hasSlowNode
    this.#faults.hasLongStalls = this.#faults.hasCacheFaults && options.seed % 10 === 4
    if (this.#faults.hasCacheFaults && hasSkew)
      for (const node of this.#nodes) node.clockRate = random.pick(CLOCK_RATES)
  }

  async run(): Promise<void> {
    for (const node of this.#nodes) node.start()
    if (this.#stumbles) this.#faults.stumble()
    await this.#until('the cluster forms', START_MS_MAX, () => this.#nodes.every((node) => isMember(node)))
    await this.#finish('the tenants are created', Promise.all(this.#applications.map(({ tenant }) => tenant.create())))
    const running = this.#applications.map(({ name, start, tenant }) => ({ name, tenant, check: start(tenant) }))
    this.#clients.start(this.#clientCount)
    this.#streams.start()
    this.#keys.start()
    this.#faults.start()
    this.#progress.start()
    for (let elapsedMs = 0; elapsedMs < FAULTS_MS || this.#faults.isDiskHanging; elapsedMs += LOG_CHECK_INTERVAL_MS) {
      await this.#clock.run(LOG_CHECK_INTERVAL_MS, () => this.#trace.violation !== null)
      this.#checkLogs()
    }
    this.#faults.heal()
    await this.#until('all nodes are members again', CONVERGE_MS_MAX, () => this.#nodes.every((node) => isMember(node)))
    const hasEnough = (): boolean => this.#clients.acknowledgedCount >= ACKNOWLEDGED_MIN
    await this.#until(`${ACKNOWLEDGED_MIN} operations are acknowledged`, CONVERGE_MS_MAX, hasEnough)
    this.#clients.stop()
    this.#keys.stop()
    this.#streams.settle()
    const stopped = Promise.all(running.map(({ tenant }) => tenant.stop()))
    await this.#useEveryNode()
    await this.#finish('all requests end', stopped)
    for (const { check, name } of running) await this.#finish(`the last checks of ${name} pass`, check())
    await this.#rest()
    // If its request and the cache's receipts were both lost, a job waits for a late answer, although its client has left.
    const hasEmptyQueues = (): boolean => this.#nodes.every((node) => node.hasEmptyQueues)
    await this.#until('all queues are empty', CONVERGE_MS_MAX + ANSWER_MS_MAX, hasEmptyQueues)
    for (const [name, { totalBytes }] of this.#nodes.flatMap(({ services }) => Object.entries(services?.memory ?? {})))
      if (totalBytes <= -1) this.#report(`more memory for ${name} was released than held`)
    await this.#until('all nodes converge', CONVERGE_MS_MAX, () => this.#isConverged() && areCopiesSettled(this.#nodes))
    this.#checkLogs()
    for (const node of this.#nodes) await node.state?.compare()
    this.#report(await findCopyMismatch(this.#nodes))
    this.#checkHistory()
  }

  result(): SimulationResult {
    const { violation } = this.#trace
    return {
      seed: this.#options.seed,
      nodeCount: this.#nodes.length,
      violation: violation === null ? null : violation.message,
      newestLines: this.#trace.newestLines,
      traceChecksum: this.#trace.checksum,
      operationCount: this.#clients.operations.length,
      acknowledgedCount: this.#applications.reduce(
        (sum, { tenant }) => sum + tenant.acknowledgedCount,
        this.#clients.acknowledgedCount,
      ),
      committedCount: this.#committed.lastIndex,
      faultCount: this.#faults.faultCount,
      reached: Object.fromEntries(this.#trace.reached),
      eventCount: this.#clock.eventCount,
      virtualMs: this.#clock.monotonicMs(),
    }
  }

  /** Advances the time until `isDone` returns true. Taking longer than `timeoutMs` violates a liveness property. */
  async #until(what: string, timeoutMs: number, isDone: () => boolean, why = (): string => ''): Promise<void> {
    const isOver = (): boolean => this.#trace.violation !== null || isDone()
    if (!(await this.#clock.run(timeoutMs, isOver))) {
      for (const node of this.#nodes) this.#trace.line(`${node.nodeId}: ${describe(node)}`)
      this.#trace.violate(`not within ${timeoutMs} ms: ${what} ${why()}`)
    }
    this.#throwIfViolated()
  }

  async #finish(what: string, work: Promise<unknown>): Promise<void> {
    let isDone = false
    void work.then(() => (isDone = true))
    await this.#until(what, FINISH_MS_MAX, () => isDone)
  }

  #report(violation: string | null): void {
    if (violation !== null) this.#trace.violate(violation)
  }

  /** After all repairs, writes and reads must succeed through every node. */
  async #useEveryNode(): Promise<void> {
    for (const node of this.#nodes) {
      await this.#succeed(`a write through ${node.nodeId}`, () => this.#clients.write(0, node, 'a'))
      await this.#succeed(`a read through ${node.nodeId}`, () => this.#clients.read(0, node, 'a'))
    }
  }

  async #succeed(what: string, attempt: () => Promise<Operation>): Promise<void> {
    let hasSucceeded = false
    const tryOnce = (): void => {
      void attempt().then(({ outcome }) => {
        hasSucceeded = outcome === 'ok'
        if (!hasSucceeded) this.#clock.after(RETRY_MS, tryOnce)
      })
    }
    tryOnce()
    await this.#until(`${what} succeeds`, CONVERGE_MS_MAX, () => hasSucceeded)
  }

  /** Waits until subscribers and watchers have caught up, slots are counted correctly, and deleted tenants are gone. */
  async #rest(): Promise<void> {
    const { history } = this.#committed
    let [checkedAt, unrest] = [0, this.#streams.unrest(history)]
    await this.#until(
      'all streams and deletions are complete',
      CONVERGE_MS_MAX,
      () => {
        if (this.#clock.monotonicMs() < checkedAt + RETRY_MS) return false
        ;[checkedAt, unrest] = [this.#clock.monotonicMs(), this.#streams.unrest(history)]
        return unrest === null
      },
      () => unrest ?? '',
    )
  }

  #isConverged(): boolean {
    const { lastIndex } = this.#committed
    return this.#nodes.every((node) => {
      const status = node.replica?.status()
      return status?.appliedIndex === lastIndex && status.lastIndex === lastIndex
    })
  }

  #checkLogs(): void {
    this.#throwIfViolated()
    this.#report(findLogMismatch(this.#nodes))
    if (this.#nodes.some(({ replica }) => replica?.status().slowNode)) this.#trace.reach('node found slow')
    // No fault changes the records of a running node.
    if (this.#trace.reached.has('damage found')) this.#report('a read or a snapshot has found damaged records')
    this.#throwIfViolated()
  }

  #checkHistory(): void {
    const { history } = this.#committed
    const anomaly =
      findAnomaly(this.#clients.operations, history) ??
      findRepetition(this.#clients.operations, history) ??
      this.#streams.findAnomaly(history)
    this.#report(anomaly)
    this.#throwIfViolated()
  }

  #throwIfViolated(): void {
    if (this.#trace.violation !== null) throw this.#trace.violation
  }
}

/** Returns whether the node is a voter and knows the leader. */
function isMember(node: SimNode): boolean {
  const status = node.replica?.status()
  return (
    !node.isStopping &&
    status !== undefined &&
    status.leader !== null &&
    (status.role === 'leader' || status.role === 'follower')
  )
}

/** Describes the status of a node, for the report if the cluster does not recover. */
function describe(node: SimNode): string {
  const { log, replica } = node
  if (replica === null) return node.isRunning ? 'starting' : 'not running'
  const { appliedIndex, clusterId: _, memberId, ...status } = replica.status()
  const raft = replica.raftStatus()
  const peers = [...(raft?.peers ?? [])].map(([id, peer]) => ({ id, ...peer }))
  const members = raft?.membership.members.map(({ id, role }) => `${id} ${role}`)
  const durable = log?.durable
  return JSON.stringify({ memberId, appliedIndex, durable, base: log?.base.index, ...status, members, peers })
}

function replicaOptions(nodeId: string, nodeIds: readonly string[], logEntriesMax: number): ReplicaOptions {
  const peers = nodeIds.map((id) => ({ nodeId: id, raftAddress: `${id}:7000` }))
  return {
    ...REPLICA_DEFAULTS,
    raftAddress: `${nodeId}:7000`,
    peers: peers.filter((peer) => peer.nodeId !== nodeId),
    mayBootstrap: nodeId === nodeIds[0],
    heartbeatMs: 100,
    electionTimeoutMs: 300,
    // Small enough that the run reaches the limits of batches and windows, and truncates the log.
    messageSizeBytesMax: 4_096,
    inflightMessagesMax: 8,
    uncommittedSizeBytesMax: 6_000,
    pendingProposalsMax: 8,
    proposalTimeoutMs: 3_000,
    leaderWaitMs: 1_500,
    readTimeoutMs: 1_500,
    logEntriesMax,
    logSizeBytesMax: 256 * 1024,
    logRetainedEntries: Math.floor(logEntriesMax / 4),
    snapshotChunkSizeBytes: 512,
    stateHashIntervalEntries: STATE_HASH_INTERVAL,
  }
}
