// A simulated node. Its disk, database and address survive crashes. At most one process runs on it, with the production code for the
// identity, log, state machine, Raft and replication.
import { delay } from '../../../src/base/clock.ts'
import { InsiError, messageOf } from '../../../src/base/errors.ts'
import { silentLog } from '../../../src/base/log.ts'
import type { Log } from '../../../src/base/log.ts'
import { PREVIOUS_RELEASE } from '../../../src/config/previous-release.ts'
import type { Entry } from '../../../src/raft/types.ts'
import { NodeIdentity } from '../../../src/replication/identity/identity.ts'
import { versionOfCommand } from '../../../src/replication/membership/command-versions.ts'
import type { DurableLog } from '../../../src/replication/ports.ts'
import { Replica } from '../../../src/replication/replica/replica.ts'
import { ColdDisk } from '../../support/memory/cold-disk.ts'
import { silentObserver } from '../../support/nodes/silent-observer.ts'
import type { ReplicaOptions } from '../../../src/replication/replica-options.ts'
import { SegmentedLog } from '../../../src/replication/log/segmented-log.ts'
import { CommitTime } from '../../../src/services/admission/commit-time.ts'
import type { Services } from '../../../src/services/services.ts'
import { UNPAUSED_BYTES_MAX } from '../../../src/state/pending-writes.ts'
import type { Pause } from '../../../src/state/pending-writes.ts'
import { StateMachine } from '../../../src/state/state-machine.ts'
import type { DiskReserve } from '../../../src/storage/disk-reserve.ts'
import { WriteBehindStores } from '../../../src/storage/write-behind.ts'
import { ReplaceableMemoryStore } from '../../support/memory/replaceable-memory-store.ts'
import { copyDisk, EMPTY_DISK, putDisk } from './disk-copy.ts'
import type { DiskCopy } from './disk-copy.ts'
import { gated } from './gated-transport.ts'
import { ObservedState } from '../observed-state.ts'
import { noteAppliedTypes } from '../rare-situations.ts'
import { SimCacheFile } from './sim-cache-file.ts'
import { ProcessClock } from './sim-clock.ts'
import { SimDisk } from './sim-disk.ts'
import { openDoors } from './sim-doors.ts'
import type { SimDoors } from './sim-doors.ts'
import { SimHang } from './sim-hang.ts'
import { COSTS_MS, SimLoop, spendOnEntries, weightOf } from './sim-loop.ts'
import { SimMarker } from './sim-marker.ts'
import type { SimRandom } from './sim-random.ts'
import { mountWithReserve } from './sim-reserve.ts'
import { createSimServices } from './sim-services.ts'
import type { SimServices } from './sim-services.ts'
import { SlowStores } from './sim-store.ts'
import type { SimWorld } from './sim-world.ts'

/** Small enough that the log uses several segments, and truncates and recovers them, within seconds. */
const SEGMENT_SIZE_BYTES = 3 * 1024
const DISK_SIZE_BYTES = 256 * 1024
const CACHE_SIZE_BYTES = 4 * 1024
/** Maximum duration of a call to the database. */
const STATE_MS_MAX = 4
/** On a network without faults. */
const ROUND_TRIP_MS = 2
/** A slower database leaves more batches in memory. */
const BATCH_MS_MAXES = [1, 30, 100]
/** How far wall clocks may be ahead or behind. */
const CLOCK_SKEW_MS_MAX = 3_600_000

/** The probability that a process crashes after it has reached a rare situation, and how soon. */
const CRASH_RATE = 0.1
const CRASH_DELAY_MS_MAX = 30

/** How long it takes until a process that has exited is restarted. */
const RESTART_MS = 200

export interface SimHardware {
  readonly diskLatencyMsMax: number
  /** By default, the disk is so small that it sometimes runs low on space. */
  readonly diskSizeBytes?: number
  readonly random: SimRandom
  /** Where it is on the network. By default, at the address that it advertises. */
  readonly host?: string
}

interface SimProcess {
  readonly clock: ProcessClock
  identity: NodeIdentity | null
  replica: Replica | null
  log: DurableLog | null
  state: ObservedState | null
  services: SimServices | null
  /** Only if its work takes time. */
  readonly commitTime: CommitTime | undefined
  doors: SimDoors | null
  isStopping: boolean
}

class WatchedReplica extends Replica {
  readonly #excessesMs: Set<number>

  constructor(excessesMs: Set<number>, ...parameters: ConstructorParameters<typeof Replica>) {
    super(...parameters)
    this.#excessesMs = excessesMs
  }

  override get clockAheadMs(): number {
    const clockAheadMs = super.clockAheadMs
    this.#excessesMs.add(clockAheadMs)
    return clockAheadMs
  }
}

export class SimNode {
  readonly nodeId: string
  readonly options: ReplicaOptions
  readonly #world: SimWorld
  readonly #random: SimRandom
  readonly #diskLatencyMsMax: number
  readonly #diskSizeBytes: number
  readonly #host: string | undefined
  #disk: SimDisk
  #stores = new ReplaceableMemoryStore()
  #cacheFile = new SimCacheFile()
  #process: SimProcess | null = null
  #isDiskFailing = false
  /** The newest commands that the running process supports. */
  #commandVersion: number
  /** The next process belongs to the previous release. Later ones belong to the current release. */
  isOutdated = false
  readonly marker = new SimMarker()
  /** Sometimes crash the process just after it has reached a rare situation. */
  crashesInRareSituations = false
  /** Called when the node quarantines itself because its data is damaged or outdated. If this is null, a quarantine is a bug. */
  onQuarantined: (() => void) | null = null
  /** Called when the node leads, and continues with an empty cache, or without the entries of a tenant's mixed write. */
  onCacheLost: ((tenantId: number | 'all') => void) | null = null
  /** How far the wall clock of the next process is ahead. Null: random. */
  clockSkewMs: number | null = null
  /** How fast the clocks of the next process run. */
  clockRate = 1
  /** Additional latency of disk operations. */
  diskDelayMs = 0
  readonly hang: SimHang

  constructor(world: SimWorld, nodeId: string, options: ReplicaOptions, hardware: SimHardware) {
    this.#world = world
    this.nodeId = nodeId
    this.options = options
    this.#commandVersion = options.commandVersion
    this.#random = hardware.random
    this.#host = hardware.host
    this.#diskLatencyMsMax = hardware.diskLatencyMsMax
    this.#diskSizeBytes = hardware.diskSizeBytes ?? DISK_SIZE_BYTES
    this.hang = new SimHang(world, nodeId)
    this.#disk = this.#makeDisk()
  }

  /** The current time according to its services. */
  get nowMs(): number {
    return this.replica?.clusterTimeMs ?? Math.floor((this.#process?.clock ?? this.#world.clock).nowMs())
  }

  get isRunning(): boolean {
    return this.#process !== null
  }

  get isStopping(): boolean {
    return this.#process?.isStopping === true
  }

  get isPaused(): boolean {
    return this.#process?.clock.isPaused === true
  }

  /** The replica of the running process. Null if there is no process, or while it is starting. */
  get replica(): Replica | null {
    return this.#process?.replica ?? null
  }

  /** The role of the running replica. Null if there is none. */
  get role(): string | null {
    return this.replica?.status().role ?? null
  }

  get memberId(): string | null {
    return this.replica?.status().memberId ?? null
  }

  /** Null while the node is stopping, because the log may already be closed. */
  get log(): DurableLog | null {
    return this.isStopping ? null : (this.#process?.log ?? null)
  }

  get identity(): NodeIdentity | null {
    return this.#process?.identity ?? null
  }

  get state(): ObservedState | null {
    return this.#process?.state ?? null
  }

  /** The services of the running process. Null whenever `replica` is null. */
  get services(): Services | null {
    return this.#process?.services?.services ?? null
  }

  get redis(): SimServices['redis'] | null {
    return this.#process?.services?.redis ?? null
  }

  /** Whether no request waits or holds a place. */
  get hasEmptyQueues(): boolean {
    const { services } = this
    return services === null || services.queues.isEmpty
  }

  get doors(): SimDoors | null {
    return this.#process?.doors ?? null
  }

  /** This node's copy of the cache. */
  get cache(): SimServices['cache'] | null {
    return this.#process?.services?.cache ?? null
  }

  /** Delivers an external event to the process. */
  run(callback: () => void): void {
    this.#process?.clock.run(callback)
  }

  /** Starts a process, unless one is running. */
  start(): void {
    if (this.#process !== null) return
    const skewMs = this.clockSkewMs ?? this.#random.between(-CLOCK_SKEW_MS_MAX, CLOCK_SKEW_MS_MAX)
    const { slowness } = this.#world
    const loop = slowness && new SimLoop(this.#world.clock, slowness.loop)
    const clock = new ProcessClock(this.#world.clock, skewMs, this.clockRate, loop)
    const process = {
      clock,
      commitTime: loop && new CommitTime(clock, () => loop.idleMs),
      doors: null,
      identity: null,
      replica: null,
      log: null,
      state: null,
      services: null,
      isStopping: false,
    }
    this.#process = process
    this.#commandVersion = this.isOutdated ? PREVIOUS_RELEASE.commandVersion : this.options.commandVersion
    this.isOutdated = false
    this.#world.trace.line(`${this.nodeId} starts with command version ${this.#commandVersion}`)
    this.#boot(process).catch((error: unknown) => this.#onDeath(process, `did not start: ${messageOf(error)}`))
  }

  /** Simulates a power failure. Unsynced data is lost, kept or torn. */
  crash(): void {
    if (this.#end('crashes') === null) return
    this.#disk.crash()
    this.#stores = this.#stores.crash(this.#random.int(this.#stores.current().unsyncedBatchCount + 1))
  }

  /** Simulates kill -9. Unsynced data survives in the page cache. */
  kill(): void {
    if (this.#end('is killed') === null) return
    this.#disk.kill()
    this.#stores = this.#stores.crash(Number.POSITIVE_INFINITY)
  }

  /** Shuts the node down cleanly. It can be started again when `onStopped` is called. */
  stop(onStopped: () => void): void {
    const process = this.#process
    if (process === null || process.replica === null || process.isStopping) return
    this.#world.trace.line(`${this.nodeId} stops`)
    process.isStopping = true
    const { replica, services } = process
    void Promise.resolve(services?.stop()).then(async () => {
      await replica.stop()
      await services?.services.cacheGroup.save(this.#cacheFile)
      if (this.#process !== process) return
      this.kill()
      onStopped()
    })
  }

  /** Replaces the disk with an empty one. */
  wipe(): void {
    this.crash()
    this.#world.trace.line(`${this.nodeId} loses its disk`)
    this.#world.trace.reach('disk lost')
    this.putDisk(EMPTY_DISK)
    this.#isDiskFailing = false
  }

  /** Copies the disk for putDisk(). */
  copyDisk(): Promise<DiskCopy> {
    return copyDisk(this.#disk.files, this.#stores)
  }

  putDisk(copy: DiskCopy): void {
    this.#disk = this.#makeDisk()
    this.#cacheFile = new SimCacheFile()
    this.#stores = putDisk(copy, this.#disk.files)
  }

  /** Makes the next sync fail. The process must then exit, and the data of that sync is lost. */
  failDisk(): void {
    if (this.#process === null || this.#isDiskFailing) return
    this.#world.trace.line(`the disk of ${this.nodeId} fails its next sync`)
    this.#isDiskFailing = true
    this.#disk.failNextSync()
  }

  get disk(): SimDisk {
    return this.#disk
  }

  pause(): void {
    if (this.#process === null || this.#process.clock.isPaused) return
    this.#world.trace.line(`${this.nodeId} pauses`)
    this.#process.clock.pause()
  }

  resume(): void {
    if (this.#process === null || !this.#process.clock.isPaused) return
    this.#world.trace.line(`${this.nodeId} resumes`)
    this.#process.clock.resume()
  }

  #makeDisk(): SimDisk {
    return new SimDisk({
      clock: this.#world.clock,
      random: this.#random.fork(),
      latencyMsMax: this.#diskLatencyMsMax,
      sizeBytes: this.#diskSizeBytes,
      schedule: (callback) => {
        const run = (): void => this.hang.whenOver('log', () => this.#process?.clock.run(callback))
        if (this.diskDelayMs === 0) run()
        else this.#world.clock.after(this.diskDelayMs, run)
      },
    })
  }

  async #boot(process: SimProcess): Promise<void> {
    const { bug, committed, slowness, thresholds, trace } = this.#world
    const isTimed = slowness !== undefined
    const { clock, commitTime } = process
    const msPerByte = COSTS_MS.backgroundByte * (slowness?.background ?? 0)
    const random = this.#random.fork()
    const { disk, reserve } = await mountWithReserve(this.#disk, { clock, random })
    const identity = await NodeIdentity.open({ disk, nodeId: this.nodeId, random })
    const opened = await SegmentedLog.open({
      disk,
      directory: 'log',
      random,
      create: identity.clusterId === null,
      ...(!isTimed && { segmentSizeBytes: SEGMENT_SIZE_BYTES, cacheSizeBytes: CACHE_SIZE_BYTES }),
    })
    const log = bug?.wrapLog?.(opened) ?? opened
    const work = async (): Promise<void> => {
      await delay(clock, random.int(STATE_MS_MAX))
      await new Promise<void>((resolve) => this.hang.whenOver('state', () => clock.run(resolve)))
    }
    // If turns take time, more pauses than those of a real node would starve the state machine.
    const pause: Pause = isTimed
      ? (workBytes) => (workBytes < UNPAUSED_BYTES_MAX ? undefined : new Promise((resolve) => clock.schedule(resolve)))
      : () => (random.int(16) === 0 ? work() : undefined)
    const batchMsMax = slowness?.batchMsMax ?? random.pick(BATCH_MS_MAXES)
    const write = (): Promise<void> => delay(clock, random.int(batchMsMax)).then(work)
    const cold = { monotonicMs: () => clock.monotonicMs(), lookupMs: 1, load: work }
    const stores = new SlowStores(this.#stores, {
      work: write,
      isVisibleEarly: () => random.int(2) === 0,
      disk: !isTimed && random.int(4) === 0 ? new ColdDisk(cold) : undefined,
    })
    const machine = await StateMachine.open(new WriteBehindStores(stores), { pause })
    machine.setDamageListener(() => trace.reach('damage found'))
    const state = new ObservedState(machine, this.#stores, {
      nodeId: this.nodeId,
      committed,
      work,
      onInstalling: () => this.#comeTo('snapshot installing'),
      seen: (entries) => {
        this.#checkVersions(entries)
        return bug?.seen?.(entries, clock) ?? entries
      },
    })
    commitTime?.noteRoundTrips([ROUND_TRIP_MS])
    const replica = this.#makeReplica(process, { identity, log, state, random, diskRoom: reserve })
    process.identity = identity
    process.log = log
    process.state = state
    const { appliedIndex } = state
    const from = committed.lastIndex + 1
    if (appliedIndex >= from) {
      committed.recovered(log.entries(from, appliedIndex + 1, Number.POSITIVE_INFINITY) ?? [])
    }
    if ((state.installedSnapshot?.index ?? 0) > log.base.index) trace.reach('log behind the state')
    const services = await createSimServices(
      {
        clock,
        random,
        disk: this.#disk,
        log: this.#logOfServices(),
        thresholds,
        commitTime,
        threadMsPerByte: msPerByte,
      },
      state.inner,
      replica,
    )
    for (const one of [machine, services.cache.machine]) {
      if (isTimed) spendOnEntries(one, clock)
      else noteAppliedTypes(one, trace)
    }
    await replica.start()
    await services.services.cacheGroup.load(this.#cacheFile)
    services.start()
    if (isTimed) process.doors = await openDoors(this.#world.clock, slowness, clock, services.redis.deps)
    process.services = services
    process.replica = replica
    // It was quarantined before it crashed.
    if (identity.quarantined !== null) this.onQuarantined?.()
  }

  #logOfServices(): Log {
    const seen = new Set<string>()
    const warn = (fields: object, message: string): void => {
      // Under load, thousands of requests fail in the same way.
      if (this.doors !== null && seen.size === seen.add(message).size) return
      this.#world.trace.line(`${this.nodeId} logs: ${message}`)
      if (message.startsWith('the cache is empty')) this.onCacheLost?.('all')
      if (message.startsWith('cache entries are deleted')) this.onCacheLost?.((fields as { entityId: number }).entityId)
    }
    const log: Log = { ...silentLog, warn, child: () => log }
    return log
  }

  /** A node of an earlier release stops at a command that it does not support. */
  #checkVersions(entries: readonly Entry[]): void {
    const newer = entries.find(({ data, kind }) => kind === 'command' && versionOfCommand(data) > this.#commandVersion)
    if (newer !== undefined) this.#world.trace.violate(`${this.nodeId} does not support the command at ${newer.index}`)
  }

  #makeReplica(
    process: SimProcess,
    parts: {
      identity: NodeIdentity
      log: DurableLog
      state: ObservedState
      random: SimRandom
      diskRoom: DiskReserve
    },
  ): Replica {
    const { committed, network, trace } = this.#world
    const { clock } = process
    const { diskRoom, identity, log, state, random } = parts
    const weight = weightOf(this.#world.slowness)
    const { memberId, nodeId } = identity
    const { raftAddress } = this.options
    const commandVersion = this.#commandVersion
    const peer = network.attach(() => {
      const { clusterId, runs } = identity
      return { nodeId, memberId, raftAddress, commandVersion, clusterId, ...(runs === undefined ? {} : { runs }) }
    }, this.#host)
    return new WatchedReplica(
      committed.history.excessesMs,
      {
        identity,
        log,
        state,
        transport: gated(peer, clock),
        diskRoom,
        clock,
        random,
        logger: silentLog,
        observer: {
          ...silentObserver,
          onRole: ({ role, term, leader }) => {
            trace.line(`${this.nodeId} is ${role} in term ${term} under ${leader ?? 'no leader'}`)
            if (role !== 'leader') return
            this.#comeTo('election won')
            committed.leads(this.nodeId, term, log)
          },
          onSnapshot: ({ direction, ok }) => {
            trace.line(`${this.nodeId} snapshot ${direction} ${ok ? 'ok' : 'failed'}`)
            this.#comeTo(`snapshot ${direction} ${ok ? 'ok' : 'failed'}`)
          },
          onLogCut: ({ entryCount }) => {
            trace.line(`${this.nodeId} cuts ${entryCount} entries`)
            this.#comeTo('log cut')
          },
          onFlush: ({ durationMs, entryCount, sizeBytes }) =>
            process.commitTime?.noteSync({
              durationMs,
              entryCount: weight * entryCount,
              sizeBytes: weight * sizeBytes,
            }),
          onProposalOutcome: (outcome) => trace.reach(`proposal ${outcome}`),
        },
        schedule: (callback) => clock.schedule(callback),
        onFatal: (error) => {
          const isQuarantined = error instanceof InsiError && error.code === 'NODE_QUARANTINED'
          if (isQuarantined && this.onQuarantined !== null) this.onQuarantined()
          else this.#onDeath(process, error.message)
        },
        marker: this.marker.open(this.#world.marker?.() ?? null),
      },
      { ...this.options, commandVersion },
    )
  }

  /** Handles a process that exits by itself. This is a bug, unless its disk has failed or is full. */
  #onDeath(process: SimProcess, reason: string): void {
    if (process !== this.#process || !process.clock.isAlive) return
    if (this.#isDiskFailing || this.#disk.isFilled || this.#disk.hasRunOut) {
      this.#world.trace.line(`${this.nodeId} gives up: ${reason}`)
      this.#world.trace.reach('disk failed')
      this.#isDiskFailing = this.#disk.isSyncFailing
      this.crash()
      this.#world.clock.after(RESTART_MS, () => this.start())
      return
    }
    this.#world.trace.violate(`${this.nodeId} failed: ${reason}`)
  }

  #comeTo(situation: string): void {
    const { clock, trace } = this.#world
    trace.reach(situation)
    if (!this.crashesInRareSituations || !this.#random.chance(CRASH_RATE)) return
    const process = this.#process
    clock.after(this.#random.int(CRASH_DELAY_MS_MAX), () => {
      if (process !== this.#process) return
      this.crash()
      clock.after(RESTART_MS, () => this.start())
    })
  }

  #end(how: string): SimProcess | null {
    const process = this.#process
    if (process === null) return null
    this.#world.trace.line(`${this.nodeId} ${how}`)
    this.#process = null
    process.clock.kill()
    for (const port of Object.values(process.doors ?? {})) port.close()
    this.#world.network.detach(this.#host ?? this.options.raftAddress)
    return process
  }
}
