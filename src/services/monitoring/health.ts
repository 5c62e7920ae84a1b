// Readiness and liveness of this node, and what to do about its problems. Liveness never depends on other nodes.
import { clockAheadText } from '../../base/clock-ahead.ts'
import type { Timer } from '../../base/clock.ts'
import type { CopyGuard } from '../../cache/replication/copy-guard.ts'
import type { NodeProblems } from '../../contract/node-routes.ts'
import type { ReplicaStatus } from '../../contract/replica-status.ts'
import type { ScrubStatus, Scrubber } from '../maintenance/scrubber.ts'
import type { StopPhases } from '../maintenance/stop-phases.ts'
import type { Parts } from '../parts.ts'

/** How long one disk operation can take before the node is no longer ready, and before it is no longer live. */
const READINESS_DISK_STALL_MS = 5_000
const LIVENESS_DISK_STALL_MS = 30_000

/** A node with more committed entries left to apply is only ready while it keeps up. */
const READINESS_LAG_ENTRIES_MAX = 1_000

/** A node keeps up if it applies entries within this time. One that starts must do so, because a few large ones can take long. */
const LAG_MS_MAX = 2_000

/** How often the node checks whether there is a leader, for the grace period above. */
const READINESS_SAMPLE_INTERVAL_MS = 500

/** How long a node stays ready without a leader or without applying new entries, so that an election does not take it out of service. */
const READINESS_GRACE_MS = 5_000

interface HealthServiceDeps extends Parts<'clock' | 'replicator'> {
  readonly leaving: Pick<StopPhases, 'isStopping' | 'state'>
  readonly scrubber: Pick<Scrubber, 'status'>
  readonly cacheGuard: Pick<CopyGuard, 'hasDeclined' | 'isReady' | 'lacksCopy' | 'problem'>
  readonly declared: { readonly refusedCount: number }
}

interface HealthCheck {
  readonly name:
    | 'serving'
    | 'intact'
    | 'disk'
    | 'clock'
    | 'certificate'
    | 'entities'
    | 'transfer'
    | 'member'
    | 'leader'
    | 'cache'
    | 'caught-up'
  readonly ok: boolean
  /** Why the check fails, or additional information if it passes. */
  readonly text: string
  /** Helps if the check fails, or if the text is about a problem. */
  readonly runbook?: Runbook | undefined
  /** What to do about a problem, unless CURES says it. */
  readonly cure?: string
}

export interface Readiness {
  readonly ready: boolean
  readonly checks: readonly HealthCheck[]
}

export class HealthService {
  readonly #deps: HealthServiceDeps
  #started = false
  #wasReadyWithCache = false
  /** Whether the node had a problem at the last sample that others may not have. Without a leader, none of them is ready. */
  isWorseThanOthers = false
  #leaderSeenMs = Number.NEGATIVE_INFINITY
  #startedMs = Number.POSITIVE_INFINITY
  #wasLeaderless = false
  /** The index that this node had applied at the last sample, and when it last made progress or had nothing to apply. */
  #applied = { index: 0, atMs: Number.NEGATIVE_INFINITY }
  /** The commit index that this node has to apply next to keep up, and when it learned of it. */
  #goal = { index: 0, atMs: Number.NEGATIVE_INFINITY }
  #wasReady = false
  #timer: Timer | undefined
  /** When the current problem of each check began. */
  readonly #problemsSinceMs = new Map<string, number>()
  /** Null without TLS. */
  #certificateEndMs: number | null = null

  constructor(deps: HealthServiceDeps) {
    this.#deps = deps
  }

  /** Starts watching for a leader, so that the grace period starts when the leader is lost and not at the last probe. */
  start(): void {
    this.#startedMs = this.#deps.clock.monotonicMs()
    this.#timer = this.#deps.clock.every(READINESS_SAMPLE_INTERVAL_MS, () => this.readiness(), { unref: true })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Whether this node has been without a leader for longer than an election takes. */
  get isLeaderless(): boolean {
    return this.#wasLeaderless && this.#deps.replicator.status().leader === null
  }

  /** Must be called whenever the HTTP listeners switch to another certificate. */
  onCertificate(endMs: number): void {
    this.#certificateEndMs = endMs
  }

  /** Whether clients with an open connection should move to another node. */
  get sendsClientsAway(): boolean {
    return this.isWorseThanOthers || this.#deps.leaving.state !== 'stays'
  }

  readiness(isForRollout = false): Readiness {
    const status = this.#deps.replicator.status()
    const checks = [
      this.#serving(isForRollout),
      intact(status, this.#deps.scrubber.status),
      this.#disk(status),
      clock(status, this.#deps.replicator.clockAheadMs),
      ...this.#certificate(),
      ...declarations(this.#deps.declared.refusedCount),
      ...transfer(status),
      member(status),
      this.#leader(status),
      ...this.#cache(),
      this.#caughtUp(status),
    ]
    const ready = checks.every((check) => check.ok)
    if (ready) this.#started = true
    if (ready) this.#wasReadyWithCache ||= !this.#deps.cacheGuard.lacksCopy
    this.#wasReady = checks.every(({ name, ok }) => ok || name === 'serving')
    this.isWorseThanOthers =
      this.#started && checks.some(({ name, ok }) => !ok && name !== 'leader' && name !== 'serving')
    for (const { cure, name, runbook } of checks) {
      if ((runbook ?? cure) === undefined) this.#problemsSinceMs.delete(name)
      else if (!this.#problemsSinceMs.has(name)) this.#problemsSinceMs.set(name, this.#deps.clock.nowMs())
    }
    return { ready, checks }
  }

  /** What is wrong with this node, including problems that do not make it unready. */
  problems(): NodeProblems['problems'] {
    return this.readiness().checks.flatMap(({ name, runbook, text, cure = runbook && CURES[runbook] }) => {
      if (cure === undefined) return []
      const since = new Date(this.#problemsSinceMs.get(name) ?? this.#deps.clock.nowMs()).toISOString()
      return { check: name, text, since, runbook: runbook ?? '', cure }
    })
  }

  /** Null if the node is live. Otherwise a problem that a restart may fix: the disk has not responded for a long time. */
  fatalStall(): string | null {
    const stalledMs = this.#stalledMs(this.#deps.replicator.status())
    return stalledMs < LIVENESS_DISK_STALL_MS ? null : stallText(stalledMs)
  }

  /** True once the node has been ready for the first time. */
  started(): boolean {
    return this.#started || this.readiness().ready
  }

  /** A restart does not help a node that has no room for the cache. */
  passesStartup(): boolean {
    return this.started() || this.#deps.cacheGuard.hasDeclined
  }

  /** During the preStop hook, Kubernetes forwards what a load balancer still sends to this machine only if the pod passes its probe. */
  #serving(isForRollout: boolean): HealthCheck {
    const { isStopping, state } = this.#deps.leaving
    if (isForRollout ? !isStopping : state !== 'released') return { name: 'serving', ok: true, text: '' }
    return { name: 'serving', ok: false, text: 'the node is stopping', runbook: 'InsiNodeDown' }
  }

  /** A disk that hangs does not cause errors. Requests that need it would simply wait forever. */
  #disk(status: ReplicaStatus): HealthCheck {
    const stalledMs = this.#stalledMs(status)
    if (stalledMs < READINESS_DISK_STALL_MS) {
      return { name: 'disk', ok: true, text: roomText(status), runbook: roomRunbook(status) }
    }
    return { name: 'disk', ok: false, text: stallText(stalledMs), runbook: 'InsiDiskStalled' }
  }

  /** A node with an expired certificate is still ready, because its peers and clients that do not verify it can still use it. */
  #certificate(): HealthCheck[] {
    const endMs = this.#certificateEndMs
    if (endMs === null) return []
    if (endMs > this.#deps.clock.nowMs()) return [{ name: 'certificate', ok: true, text: '' }]
    const text = `expired on ${new Date(endMs).toISOString()}, so clients reject it`
    return [{ name: 'certificate', ok: true, text, runbook: 'InsiCertExpiresToday' }]
  }

  #stalledMs({ diskBusySinceMs }: ReplicaStatus): number {
    return diskBusySinceMs === null ? 0 : this.#deps.clock.monotonicMs() - diskBusySinceMs
  }

  /** A few entries behind is normal. But if none of them can be applied, every up-to-date read fails, and the other nodes can serve it. */
  #caughtUp({ clusterCommitIndex, appliedIndex, diskRoom }: ReplicaStatus): HealthCheck {
    const nowMs = this.#deps.clock.monotonicMs()
    const lag = clusterCommitIndex - appliedIndex
    if (lag <= 0 || appliedIndex !== this.#applied.index) this.#applied = { index: appliedIndex, atMs: nowMs }
    // With a full disk, waiting does not help.
    const isStuck = nowMs - this.#applied.atMs > (diskRoom === 'full' ? 0 : READINESS_GRACE_MS)
    const name = 'caught-up'
    const text = `${lag} committed entries have not been applied yet`
    const isReached = appliedIndex >= this.#goal.index
    const isInTime = nowMs - this.#goal.atMs <= LAG_MS_MAX
    // A node that starts and has nothing to apply may not know the commit index yet.
    if (isReached && lag > 0) this.#goal = { index: clusterCommitIndex, atMs: nowMs }
    // A spike of writes is not a reason to leave.
    const isSpike = this.#wasReady && (isReached || isInTime)
    if ((lag > READINESS_LAG_ENTRIES_MAX && !isSpike) || isStuck)
      return { name, ok: false, text, runbook: 'InsiApplyLag' }
    if (this.#wasReadyWithCache) return { name, ok: true, text: '' }
    // While clients write, it may never have applied everything.
    if (!this.#started && lag > 0 && !(isReached && isInTime)) return { name, ok: false, text }
    const ok = this.#deps.cacheGuard.isReady
    return { name, ok, text: ok ? '' : 'this node does not have the cache yet' }
  }

  /** A node that was ready with a copy stays so without one, because the leader answers its reads. */
  #cache(): HealthCheck[] {
    const { cacheGuard } = this.#deps
    const { problem } = cacheGuard
    return problem === null ? [] : [{ name: 'cache', ok: this.#wasReadyWithCache || cacheGuard.isReady, ...problem }]
  }

  /** An election only makes the node unready if it takes too long. */
  #leader({ leader, otherSecretNodes: others = [] }: ReplicaStatus): HealthCheck {
    const nowMs = this.#deps.clock.monotonicMs()
    if (leader !== null) this.#leaderSeenMs = nowMs
    this.#wasLeaderless = nowMs - Math.max(this.#leaderSeenMs, this.#startedMs) > READINESS_GRACE_MS
    if (nowMs - this.#leaderSeenMs <= READINESS_GRACE_MS) return { name: 'leader', ok: true, text: '' }
    if (others.length === 0) return { name: 'leader', ok: false, text: 'no leader is known', runbook: 'InsiNoLeader' }
    const text = `no leader is known, and ${secretText(others)}`
    return { name: 'leader', ok: false, text, runbook: 'InsiNodeIsolated' }
  }
}

function stallText(stalledMs: number): string {
  return `the disk has not responded for ${Math.floor(stalledMs / 1_000)} s`
}

function checkedText({ checkedFileCount, completedAtMs, fileCount, lostValueCount, part }: ScrubStatus): string {
  const last =
    completedAtMs === null ? 'not fully checked for damage yet' : `checked at ${new Date(completedAtMs).toISOString()}`
  const progress = {
    waiting: '',
    files: `, checking file ${checkedFileCount} of ${fileCount}`,
    records: ', checking records',
  }
  return `${last}${progress[part]}${lostValueCount === 0 ? '' : `, ${lostValueCount} damaged values are lost`}`
}

/** A node that is short of disk space is still ready, because it can serve reads and deletes. */
function roomText({ areDisksFull, diskRoom }: ReplicaStatus): string {
  const own = { ample: '', short: 'the disk is almost full', full: 'the disk is full, so no more data is stored' }[
    diskRoom
  ]
  if (!areDisksFull) return own
  return `${own === '' ? '' : `${own}; `}the cluster rejects writes that add data until most disks have room`
}

function roomRunbook({ areDisksFull, diskRoom }: ReplicaStatus): Runbook | undefined {
  if (areDisksFull) return 'InsiWritesRejected'
  return ({ ample: undefined, short: 'InsiDiskLow', full: 'InsiDiskFull' } as const)[diskRoom]
}

/** A node with a wrong clock is still ready, because nothing depends on its clock. */
function clock({ clockSkewMs }: ReplicaStatus, clockAheadMs: number): HealthCheck {
  if (clockSkewMs === null && clockAheadMs > 0) {
    const text = `the cluster's time is ${clockAheadText(clockAheadMs)} ahead of the clocks`
    const cure =
      'Check that the clocks are right now. Clients can keep using the cluster. The runbook shows how to remove the difference.'
    return { name: 'clock', ok: true, text, runbook: 'InsiClockSkew', cure }
  }
  if (clockSkewMs === null) return { name: 'clock', ok: true, text: '' }
  const text = `${clockSkewMs / 1_000} s off from most nodes' clocks`
  return { name: 'clock', ok: true, text, runbook: 'InsiClockSkew' }
}

/** The node is still ready, because all other tenants can use it. The text has no names, because /readyz needs no key. */
function declarations(count: number): HealthCheck[] {
  const text = `${count} declared ${count === 1 ? 'entity is' : 'entities are'} not as in this node's configuration`
  return count === 0 ? [] : [{ name: 'entities', ok: true, text, runbook: 'InsiDeclarationRefused' }]
}

/** A node that sends or receives a snapshot can be ready, so this only informs. */
function transfer({ transfers }: ReplicaStatus): HealthCheck[] {
  if (transfers === undefined) return []
  const { lackOfRoom, progress } = transfers
  if (lackOfRoom !== null) return [{ name: 'transfer', ok: true, text: lackOfRoom, runbook: 'InsiDiskLow' }]
  const texts = progress.map(
    ({ direction, node, sizeBytes }) =>
      `copied ${Math.floor(sizeBytes / 2 ** 20)} MiB of a snapshot ${direction} ${node}`,
  )
  return texts.length === 0 ? [] : [{ name: 'transfer', ok: true, text: texts.join(', ') }]
}

function intact({ quarantined, repairing }: ReplicaStatus, scrub: ScrubStatus): HealthCheck {
  const reason = quarantined ?? repairing
  if (reason !== null) return { name: 'intact', ok: false, text: reason, runbook: 'InsiNodeQuarantined' }
  const runbook = scrub.lostValueCount === 0 ? undefined : 'InsiValuesLost'
  return { name: 'intact', ok: true, text: checkedText(scrub), runbook }
}

const secretText = (others: readonly string[]): string =>
  `this node has a different instance secret than ${others.join(' and ')}`

function member({ isCopy = false, obstacle, otherSecretNodes: others = [], role }: ReplicaStatus): HealthCheck {
  if (role !== 'joining' && role !== 'learner' && obstacle === null) return { name: 'member', ok: true, text: '' }
  const parts = [
    role === 'joining' && !isCopy ? 'the node is joining' : [],
    role === 'learner' ? 'the node is a learner' : [],
    obstacle ?? [],
  ]
  const runbook = role === 'learner' ? 'InsiLearnerStuck' : 'InsiNodeIsolated'
  const cause = others.length === 0 ? '' : `. Note that ${secretText(others)}`
  return { name: 'member', ok: false, text: parts.flat().join(': ') + cause, runbook }
}

/** What to do first about the problems that nodes notice themselves, by the name of the alert and of its page in docs/runbooks. */
export const CURES = {
  InsiQuotaReached:
    'Raise the quota, or let the application use less. The log and `insic --root top` show its size, and the command or chart value that raises it.',
  InsiTenantRefused: 'The log names the route or command. Change the application, or the limit that its error names.',
  InsiNotProtected:
    'Until this is corrected, a loss of the cluster also loses the newer writes. The log of the archiver or the backup job says more.',
  InsiNoLeader:
    'A majority of the nodes must be running and able to reach each other on the raft port. Bring nodes back, and do not delete any disks.',
  InsiNodeDown:
    "The other nodes serve requests as long as most nodes are running. The end of the node's log shows why it stopped.",
  InsiNodeIsolated:
    'It cannot reach the others on the raft port, is rejected by them, or is waiting to join. /readyz?verbose on this node shows the reason.',
  InsiLearnerStuck:
    'It does not improve availability until it can vote. `insic cluster members` shows which member it is, and how far behind it is.',
  InsiPeerSlow: 'Clients of this node wait longer. Check its machine, and move them to other nodes if it stays slow.',
  InsiApplyLag: 'Reads on this node are delayed. Check how long it takes to apply a batch, its CPU limit and its disk.',
  InsiNodeQuarantined: 'The log names the damaged data. If the node does not repair itself, give it an empty disk.',
  InsiValuesLost:
    'Reading their keys fails with `VALUE_LOST`. Write the values again or delete the keys, and replace the disk that damaged them.',
  InsiDiskStalled:
    "Check the volume and the machine's kernel log. If the node was the leader, another one takes over automatically.",
  InsiDiskLow:
    "Enlarge the disks, or lower the tenants' limits. All nodes store the same data, so all disks fill up together.",
  InsiDiskFull: 'Enlarge the disk now, or delete data. Do not delete files from the data directory by hand.',
  InsiWritesRejected:
    'Delete data or enlarge the disks. Reads and deletes still work. Writes resume once there is enough space.',
  InsiClockSkew: "Data does not expire early, and clients can keep using the node. Correct the machine's clock.",
  InsiDeclarationRefused:
    "The node's log names the tenant and the reason. Correct `entities` in the configuration, and give all nodes the same file.",
  InsiCertExpiresToday:
    'Once it has expired, all requests from clients that verify certificates fail. Renew it now. The nodes use the new one without a restart.',
} as const
type Runbook = keyof typeof CURES
