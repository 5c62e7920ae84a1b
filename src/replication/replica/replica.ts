// A node's replica. Implements the interface in peers/replicator.ts, and manages the node's life cycle in the cluster: joining or
// bootstrapping, working as a member, and shutting down.
import { delay } from '../../base/clock.ts'
import type { Timer } from '../../base/clock.ts'
import { asError, InsiError, messageOf } from '../../base/errors.ts'
import type { ReplicaStatus } from '../../contract/replica-status.ts'
import { Waits } from '../../peers/waits.ts'
import type { Raft } from '../../raft/raft.ts'
import type { EndedSegments } from '../../peers/replicator.ts'
import type { Entry, RaftStatus } from '../../raft/types.ts'
import { AddressBook, nodeIdOf } from '../identity/address-book.ts'
import { CopyGate } from '../identity/copy-gate.ts'
import { CopyStanding } from '../identity/copy-standing.ts'
import type { RepairScope } from '../identity/repair-record.ts'
import { Repairing } from '../identity/repairing.ts'
import { OUTDATED, QUARANTINE_REMEDY, recordRun, ReturningMembers } from '../identity/rolled-back-disks.ts'
import { alignLogWithState, assertFresh } from '../membership/bootstrap.ts'
import { ReplicaAdmin } from '../membership/cluster-admin.ts'
import { CommandVersions } from '../membership/command-versions.ts'
import type { PeerMessage, PeerResponseTo } from '../peer-messages.ts'
import { PeerRequests } from '../peer-requests.ts'
import type { PeerIdentity, PeerProcess } from '../ports.ts'
import { callerSink, overloaded, PendingProposals } from '../proposals/pending-proposals.ts'
import { tracedWrite } from '../proposals/write-phases.ts'
import { tickTiming } from '../replica-options.ts'
import type { ReplicaDeps, ReplicaOptions } from '../replica-options.ts'
import { Joining } from './joining.ts'
import { LeadershipTracker } from './leadership-tracker.ts'
import { ARCHIVER } from './log-pins.ts'
import type { EndOfCopy } from './log-pins.ts'
import { ReplicaMember } from './member.ts'
import { ReadBarriers } from './reads.ts'
import { ServiceChannel } from './service-channel.ts'

export interface ReplicaState extends ReplicaStatus {
  /** The node would bootstrap a new cluster, but cannot rule out that one already exists. */
  readonly isBootstrapRefused: boolean
  readonly isRestoring: boolean
}

/** On shutdown: how long to wait for a change of leader and for proposals in progress. */
const TRANSFER_ELECTIONS = 3
const DRAIN_MS = 1_000
/** How long a former leader keeps rejecting writes forwarded by followers. Without a response, their outcome would be unknown. */
const LINGER_HEARTBEATS = 2

export class Replica {
  /** Messages between the services of different nodes. */
  readonly channel: ServiceChannel
  /** Cluster status and membership changes for operators. Works on any node. */
  readonly admin: ReplicaAdmin
  readonly #deps: ReplicaDeps
  readonly #fatal: (error: Error) => void
  readonly #proposals: PendingProposals
  readonly #reads: ReadBarriers
  readonly #addresses: AddressBook
  readonly #leadership: LeadershipTracker
  readonly #versions: CommandVersions
  readonly #requests: PeerRequests
  readonly #stopSignal = new AbortController()
  #member: ReplicaMember | null = null
  #ticker: Timer | null = null
  readonly #joining: Joining
  readonly #repairing: Repairing
  readonly #returning: ReturningMembers
  readonly #gate: CopyGate
  readonly #copy: CopyStanding
  /** Settles when the node is a member, has failed or is stopping. */
  #joined: Promise<void> = Promise.resolve()
  /** Set when the node stops, fails or is quarantined. */
  #finalRefusal: InsiError | null = null
  #quarantined: string | null = null
  /** Settles when the quarantine is durable and the node no longer takes part in the cluster. */
  #isolated: Promise<void> = Promise.resolve()
  #hasFailed = false
  #hasHadLeader = false
  /** The archiver has last asked for the entries after this one. */
  #archivedIndex = Number.POSITIVE_INFINITY
  #stopping: Promise<void> | null = null

  constructor({ onFatal, ...others }: Omit<ReplicaDeps, 'options'>, options: ReplicaOptions) {
    this.#copy = new CopyStanding({ ...others, options })
    const deps: ReplicaDeps = {
      ...others,
      options,
      transport: this.#copy.transport,
      onFatal: (error) => this.#fail(error),
    }
    const { clock, identity, logger, random, transport } = deps
    this.#deps = deps
    this.#fatal = onFatal
    this.#addresses = new AddressBook(identity.memberId, options, identity.peers)
    const waits = new Waits(clock, deps.schedule)
    this.#leadership = new LeadershipTracker({
      clock,
      raft: () => (this.#refusal === null ? this.#member?.raft : undefined),
      addressOf: (member) => (member === identity.memberId ? undefined : this.#addresses.addressOf(member)),
      onChange: () => waits.announce(),
    })
    this.#versions = new CommandVersions(identity.peers, logger)
    this.#proposals = new PendingProposals(options)
    this.#reads = new ReadBarriers(deps)
    this.#requests = new PeerRequests(clock, transport, random)
    this.#joining = new Joining({ ...deps, requests: this.#requests, signal: this.#stopSignal.signal })
    this.#repairing = new Repairing({
      ...deps,
      role: () => this.#member?.raft.role ?? 'joining',
      readBarrier: () => this.readBarrier(),
    })
    this.#returning = new ReturningMembers({ ...deps, addresses: this.#addresses, raft: () => this.raftStatus() })
    this.#gate = new CopyGate({ ...deps, addresses: this.#addresses, requests: this.#requests })
    this.#requests.respond('identity', (from) => this.#joining.identify(from, this.#leaderAddress()))
    this.#requests.respond('join', (from, request) =>
      this.#quarantined === null ? (this.#member?.keeper.onJoinRequest(from, request) ?? null) : null,
    )
    this.channel = new ServiceChannel({
      ...deps,
      member: () => (this.#refusal === null ? this.#member : null),
      addresses: this.#addresses,
      leadership: this.#leadership,
      requests: this.#requests,
      versions: this.#versions,
      waits,
    })
    this.admin = this.#makeAdmin()
  }

  /**
   * Starts the replica and listens for peers. Does not wait for a cluster. The role is `joining` until the node is a member. Rejects if the
   * log and the state are inconsistent, or if the transport cannot listen.
   */
  async start(): Promise<void> {
    const { clock, identity, log, options, state, transport } = this.#deps
    await this.#joining.checkMarker()
    if (identity.quarantined !== null) this.#serveNothing(identity.quarantined)
    else if (identity.clusterId === null) assertFresh(log, state)
    else await alignLogWithState(log, state, this.isRepairing)
    await recordRun(this.#deps)
    await transport.start({
      admit: (peer, dialedAddress) => this.#admit(peer, dialedAddress),
      onRefusedAsCopy: (raftAddress) => this.#onRefusedAsCopy(raftAddress),
      onMessage: (from, message) => this.#onMessage(from, message),
      onProgress: (from) => this.#returning.whenCounted(from, () => this.#member?.onProgress(from)),
      onDisconnect: (raftAddress) => {
        this.#requests.onDisconnect(raftAddress)
        this.#member?.onDisconnect(raftAddress)
      },
    })
    if (identity.clusterId !== null) this.#becomeMember(identity.clusterId)
    else this.#joined = this.#findCluster()
    this.#ticker = clock.every(tickTiming(options).tickMs, () => this.#tick(), { unref: true })
  }

  propose(command: Uint8Array, isWanted?: () => boolean): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const { clock, observer } = this.#deps
      const sink = callerSink(observer, resolve, reject)
      if (this.#refusal !== null) sink.failed(0, this.#refusal)
      else if (!this.#proposals.hasRoom(1, command.length)) sink.failed(0, overloaded())
      else {
        // Only commands of this node are forwarded or repeated.
        const origin = isWanted === undefined ? 'local' : 'peer'
        this.#proposals.submit(command, sink, 0, origin, clock.monotonicMs(), { isWanted, trace: tracedWrite() })
        this.#member?.requestTurn()
      }
    })
  }

  readBarrier(): Promise<void> {
    if (this.#refusal !== null) return Promise.reject(this.#refusal)
    const passed = this.#reads.barrier(this.#deps.clock.monotonicMs())
    this.#member?.requestTurn()
    return passed
  }

  /** The first of the applied entries [from, to), for the archiver. Undefined if the log does not have them. */
  appliedEntries(from: number, to: number, sizeBytesMax: number): readonly Entry[] | undefined {
    const { log, state } = this.#deps
    this.#archivedIndex = from - 1
    this.#member?.pins.advance(ARCHIVER, from - 1)
    // While a snapshot is being installed, the log may still have entries that were never committed.
    const isInLog = from < to && log.termAt(state.appliedIndex) === state.appliedTerm
    return isInLog ? log.entries(from, to, sizeBytesMax) : undefined
  }

  awaitArchiver(through: number, durationMs: number): void {
    this.#member?.pins.awaitArchiver(through, durationMs)
  }

  keepLogForArchiver(index: number): EndOfCopy | undefined {
    const after = Math.max(this.#deps.log.base.index, Math.min(index, this.#archivedIndex))
    return this.#member?.pins.begin(ARCHIVER, after)
  }

  endLogSegment(): EndedSegments {
    return this.#deps.log.endSegment()
  }

  truncateLogThrough(index: number): void {
    this.#member?.truncateLogThrough(index)
  }

  noteCopying(): void {
    this.#member?.paces.meter.noteCopying()
  }

  get isRepairing(): boolean {
    return this.#deps.identity.repair !== null
  }

  get term(): number {
    return this.#deps.log.hardState.term
  }

  get clusterTimeMs(): number | null {
    return this.#member?.time.nowMs ?? null
  }

  get clockAheadMs(): number {
    return this.#member?.time.clockAheadMs ?? 0
  }

  /** By node ID. */
  get usualRoundTripsMs(): Map<string, number> {
    return new Map(this.#member?.paces.usualRoundTrips.map(({ to, usualMs }) => [nodeIdOf(to), usualMs]))
  }

  get wallTimeMs(): number | null {
    return this.#member?.time.wallMs ?? null
  }

  status(): ReplicaState {
    const { identity, log, state } = this.#deps
    const raft = this.#copy.problem === null ? this.raftStatus() : undefined
    const { clusterId, memberId, nodeId } = identity
    const slow = this.#member?.paces.slow
    return {
      nodeId,
      memberId,
      clusterId,
      role: raft?.role ?? 'joining',
      term: raft?.term ?? log.hardState.term,
      leader: raft === undefined ? null : this.#leaderOf(raft),
      commitIndex: raft?.commitIndex ?? 0,
      clusterCommitIndex: raft?.clusterCommitIndex ?? 0,
      appliedIndex: state.appliedIndex,
      lastIndex: log.lastIndex,
      quarantined: this.#quarantined,
      repairing: this.#repairing.reason,
      obstacle: this.#copy.problem ?? this.#joining.obstacle,
      isCopy: this.#copy.problem !== null,
      isRemoved: this.#member?.keeper.isRemoved === true,
      otherSecretNodes: (raft?.leader ?? null) === null ? this.#joining.otherSecretNodes : undefined,
      isBootstrapRefused: this.#joining.isBootstrapRefused,
      isRestoring: this.#joining.isRestoring,
      diskBusySinceMs: this.#member?.diskBusySinceMs ?? null,
      clockSkewMs: this.#member?.time.skewMs ?? null,
      diskRoom: this.#deps.diskRoom.room,
      areDisksFull: this.#member?.rooms.isClusterFull ?? false,
      formatsKeptUntilMs: this.#deps.formats?.untilMs,
      isOriginal: this.#deps.formats?.record.isOriginal,
      transfers: this.#member?.transfers,
      slowNode: slow ? { nodeId: nodeIdOf(slow.member), cause: slow.cause } : undefined,
    }
  }

  /** Calls the Raft core and returns its result. Undefined if this node is not a member or no longer serves requests. */
  tell<Result>(report: (raft: Raft) => Result): Result | undefined {
    return this.#refusal === null ? this.#member?.tell(report) : undefined
  }

  /** Number of requests waiting on this node, including writes forwarded by other nodes, and the size of its log. */
  load() {
    const { firstIndex, lastIndex, sizeBytes } = this.#deps.log
    return {
      pendingProposalCount: this.#proposals.pendingCount,
      pendingReadCount: this.#reads.waiterCount,
      logEntryCount: lastIndex - firstIndex + 1,
      logSizeBytes: sizeBytes,
    }
  }

  /** The state of the Raft core and, on the leader, of all other members. Undefined while joining. */
  raftStatus(): RaftStatus | undefined {
    return this.#member?.raft.status()
  }

  /**
   * Rejects new requests, hands over the leadership, and waits for proposals in progress for a limited time. The transport is closed before
   * waiting for the disk, so that a leader with a hanging disk loses its followers. Never rejects. Errors while closing are logged.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  async #stop(): Promise<void> {
    const { log, logger, state, transport } = this.#deps
    this.#finalRefusal ??= new InsiError('NODE_STOPPING', 'the node is stopping')
    this.#stopSignal.abort(this.#refusal)
    this.#requests.stop()
    await this.#joined
    await this.#isolated
    if (this.#member !== null && !this.#isLost) await this.#handOver(this.#member)
    this.#ticker?.cancel()
    this.#rejectWaiting()
    for (const [part, close] of [
      ['transport', () => transport.close()],
      ['gate', () => this.#gate.stop()],
      ['member', () => this.#member?.stop()],
      ['formats', () => this.#deps.formats?.saved],
      ['copy', () => this.#copy.saved],
      ['log', () => log.close()],
      ['state', () => state.close()],
    ] as const) {
      try {
        await close()
      } catch (error) {
        logger.error({ part, reason: messageOf(error) }, 'error while shutting down')
      }
    }
  }

  /** Hands over the leadership and waits a moment for operations in progress. */
  async #handOver(member: ReplicaMember): Promise<void> {
    const { clock, options } = this.#deps
    const { raft } = member
    const hasLed = raft.role === 'leader'
    // Retry, because the chosen member may be unable to take over while another one can.
    await this.#waitUntil(
      () => raft.role !== 'leader' || member.tell(() => raft.transferLeadership()) !== true,
      TRANSFER_ELECTIONS * options.electionTimeoutMs,
    )
    if (hasLed && raft.role !== 'leader') {
      await this.#waitUntil(() => raft.leader !== null, options.electionTimeoutMs)
      await delay(clock, LINGER_HEARTBEATS * options.heartbeatMs)
    }
    await this.#waitUntil(() => this.#proposals.pendingCount === 0, DRAIN_MS)
  }

  async #waitUntil(isDone: () => boolean, timeoutMs: number): Promise<void> {
    const { clock, options } = this.#deps
    const { tickMs } = tickTiming(options)
    const deadlineMs = clock.monotonicMs() + timeoutMs
    while (!isDone() && !this.#isLost && clock.monotonicMs() < deadlineMs) await delay(clock, tickMs)
  }

  /** The node has failed, so there is no point in waiting. */
  get #isLost(): boolean {
    return this.#hasFailed || this.#quarantined !== null
  }

  async #findCluster(): Promise<void> {
    try {
      this.#becomeMember(await this.#joining.run())
    } catch (error) {
      if (!this.#stopSignal.signal.aborted) this.#fail(asError(error))
    }
  }

  #becomeMember(clusterId: string): void {
    if (this.#stopSignal.signal.aborted || this.#quarantined !== null) return
    this.#member = new ReplicaMember({
      ...this.#deps,
      clusterId,
      proposals: this.#proposals,
      reads: this.#reads,
      addresses: this.#addresses,
      leadership: this.#leadership,
      versions: this.#versions,
      isCopying: () => this.channel.isCopying(),
      onDivergence: (reason) => this.#quarantine(reason, 'state'),
    })
    this.#member.start()
  }

  #tick(): void {
    const nowMs = this.#deps.clock.monotonicMs()
    const hasLeader = (this.#member?.raft.leader ?? null) !== null
    this.#hasHadLeader ||= hasLeader
    this.#leadership.refresh()
    this.#proposals.expire(nowMs, hasLeader)
    this.#reads.expire(nowMs, hasLeader, this.#deps.diskRoom.room === 'full')
    if (this.#quarantined !== null) return
    this.#member?.tick(nowMs, this.channel.patienceTicksAt(nowMs))
    this.#repairing.tick(nowMs)
  }

  #onMessage(from: PeerIdentity, message: PeerMessage): void {
    if (this.#hasFailed) return
    this.#addresses.heard(from)
    this.#versions.heard(from)
    if (message.type !== 'Raft') this.#returning.whenCounted(from, () => undefined)
    switch (message.type) {
      case 'Request':
        void this.#requests.onRequest(from, message)
        break
      case 'Response':
        this.#requests.onResponse(message)
        break
      case 'Raft':
      case 'StateHash':
        this.#returning.whenCounted(from, () => {
          if (this.#quarantined === null && !this.#hasFailed) this.#member?.onMessage(from, message)
        })
        break
      case 'VersionReport':
        this.#versions.onReport(message)
        break
      case 'FormatReport':
        this.#deps.formats?.onReport(from.memberId, message, this.#deps.clock.monotonicMs())
        break
      case 'OutdatedNotice':
        if (message.run === this.#deps.identity.runs?.ids.at(-1)) this.#quarantine(OUTDATED, 'member')
        break
      default:
        if (this.#quarantined === null) this.#member?.onMessage(from, message)
    }
  }

  #makeAdmin(): ReplicaAdmin {
    return new ReplicaAdmin({
      ...this.#deps,
      channel: this.channel,
      requests: this.#requests,
      addresses: this.#addresses,
      raft: () => this.raftStatus(),
      tell: (report) => this.tell(report),
      diskRoomOf: (member) => this.#member?.rooms.roomOf(member) ?? null,
      isCopying: (member) => this.#member?.rooms.isCopying(member) === true,
      snapshotBytesOf: (member) => this.#member?.snapshotBytesOf(member),
      slow: () => this.#member?.paces.slow ?? null,
      isAvoided: (member) => this.#member?.paces.ranking.avoided.includes(member) === true,
      choose: (member) => this.#member?.paces.choose(member),
      withCacheOn: (member, transfer) => this.channel.withCacheOn(member, transfer),
      refusal: () => this.#refusal,
    })
  }

  #leaderAddress(): PeerResponseTo<'identity'>['leader'] {
    const memberId = this.#member?.raft.leader ?? ''
    const raftAddress = this.#addresses.addressOf(memberId)
    return raftAddress === undefined ? null : { memberId, raftAddress }
  }

  #leaderOf(raft: RaftStatus): ReplicaState['leader'] {
    if (raft.leader === null) return null
    return { nodeId: nodeIdOf(raft.leader), raftAddress: this.#addresses.addressOf(raft.leader) ?? '' }
  }

  #admit(peer: PeerProcess, dialedAddress: string | null): boolean | Promise<boolean> {
    const isCalledByMember = dialedAddress === null && typeof peer.clusterId === 'string'
    if (this.#copy.problem !== null && isCalledByMember) this.#copy.end(peer.nodeId)
    return this.#gate.admit(peer, dialedAddress)
  }

  #onRefusedAsCopy(raftAddress: string): void {
    if (this.#deps.identity.clusterId === null) return this.#joining.onDuplicate()
    // A node that its cluster has accepted does not give way. The address may now belong to a cluster of copies.
    if (this.#hasHadLeader || this.#refusal !== null) return
    this.#copy.begin(raftAddress, this.#addresses.all())
    this.#rejectWaiting()
  }

  /** Why new requests are rejected. Null while the node is working normally. */
  get #refusal(): InsiError | null {
    const { problem } = this.#copy
    return this.#finalRefusal ?? (problem === null ? null : new InsiError('NODE_QUARANTINED', problem))
  }

  /** The node's data cannot be trusted, even after a restart. If this node is the leader, another one takes over first. */
  #quarantine(reason: string, scope: RepairScope): void {
    if (this.#quarantined !== null) return
    this.#member?.tell((raft) => raft.transferLeadership())
    this.#serveNothing(reason)
    this.#isolated = this.#isolate(reason, scope).catch((error: unknown) => this.#fail(asError(error)))
  }

  #serveNothing(reason: string): void {
    this.#quarantined = `${reason}; ${QUARANTINE_REMEDY}`
    this.#deps.logger.error({ reason, remedy: QUARANTINE_REMEDY }, 'this node has been quarantined')
    this.#finalRefusal ??= new InsiError('NODE_QUARANTINED', `the node is quarantined: ${reason}`)
    this.#rejectWaiting()
  }

  async #isolate(reason: string, scope: RepairScope): Promise<void> {
    await this.#deps.identity.quarantine(reason, scope)
    const member = this.#member
    this.#member = null
    await member?.stop()
    // The next start repairs the data, unless this has already been tried too often.
    this.#fail(new InsiError('NODE_QUARANTINED', reason))
  }

  #fail(error: Error): void {
    if (this.#hasFailed) return
    this.#hasFailed = true
    this.#deps.logger.error({ reason: error.message }, 'the node cannot continue')
    this.#finalRefusal ??= new InsiError('NODE_STOPPING', 'the node has failed and is stopping')
    this.#ticker?.cancel()
    this.#rejectWaiting()
    this.#leadership.refresh()
    this.#fatal(error)
  }

  #rejectWaiting(): void {
    const error = this.#refusal ?? new InsiError('NODE_STOPPING', 'the node is stopping')
    this.#proposals.rejectAll(error)
    this.#reads.rejectAll(error)
  }
}
