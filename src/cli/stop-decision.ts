// Decides when a node that was asked to stop does so. The reconciler and the cluster supply the facts. Has no side effects.
import { assert, must } from '../base/assert.ts'

/** How long to wait for an unresponsive reconciler, which may be restarting. */
export const RECONCILER_WAIT_MS = 10_000
/** The timeout if the reconciler's service no longer exists. All nodes are then probably being deleted. */
const UNINSTALLED_WAIT_MS = 20_000
/** How long a node keeps waiting after it was last found to be needed. Outlasts an election. */
const NEEDED_MS = 40_000
/** Without a reconciler, only the leader knows that all nodes stop. The others need this long to ask it again. */
const NOTICE_MS = 4_000
/** With fewer nodes, every restart costs the quorum. */
const TOLERANT_NODES_MIN = 3

/** The reconciler's responses: the node stays a member, will be removed, or the whole cluster is being stopped. */
export const VERDICTS = ['wanted', 'condemned', 'asleep'] as const
/** Otherwise, the reconciler does not respond, its service is deleted, or the cluster does not use one. */
type Verdict = (typeof VERDICTS)[number] | 'silent' | 'uninstalled' | 'unmanaged'

export interface Answer {
  readonly verdict: Exclude<Verdict, 'silent'>
  /** Whether the node may wait beyond its timeout. */
  readonly mayWait: boolean
  /** Gateways have no pod, and this one can come back at once. */
  readonly goesFirst?: boolean
}

export interface ClusterFacts {
  /** The others have a quorum without the node and without all that were released earlier, or the node was removed. */
  readonly isReleased: boolean
  readonly hasLeader: boolean
  /** A majority stores entries. */
  readonly hasQuorum: boolean
  /** A voter that stores entries has not asked to stop. */
  readonly othersStay: boolean
  /** Every voter has asked to stop. One that is down proves nothing. */
  readonly allLeave: boolean
  /** There are at most two voters, which cannot do without the node. */
  readonly isHopeless: boolean
  readonly isOnlyVoter: boolean
}

interface Facts extends ClusterFacts {
  readonly verdict: Verdict
  readonly mayWait: boolean
  readonly goesFirst: boolean
  /** The reconciler still wanted the node when all running nodes had asked to stop. */
  readonly isRestart: boolean
}

/**
 * - `stop`: the cluster does not need the node.
 * - `stopAll`: there is nothing to protect, and the node needs its time to store the last writes.
 * - `hold`: wait beyond the timeout, for at most `quorumWaitMs`.
 * - `wait`: wait until the timeout, or until an earlier `hold` ends.
 * - `giveUp`: stop although the node is needed, once an earlier `hold` has ended.
 */
type Ruling = 'stop' | 'stopAll' | 'hold' | 'wait' | 'giveUp'

/** The first case whose facts are all true applies. */
const CASES: readonly (readonly [Ruling, Partial<Facts>])[] = [
  // The release is scaled to zero or deleted, or so is its namespace.
  ['stopAll', { verdict: 'asleep' }],
  ['stop', { isReleased: true }],
  // Everything is being deleted, and the reconciler went first.
  ['stopAll', { verdict: 'uninstalled', allLeave: true }],
  ['stopAll', { verdict: 'silent', allLeave: true, isRestart: false }],
  // Scaling down. The node may have to vote for its own removal.
  ['hold', { verdict: 'condemned', mayWait: true, hasLeader: true }],
  ['wait', { verdict: 'condemned' }],
  // A single node restarts.
  ['giveUp', { isOnlyVoter: true }],
  // A rollout or a drain while another node is down.
  ['hold', { mayWait: true, hasLeader: true, othersStay: true }],
  // All running pods are deleted, for example by a rollback. One restarts, because gateways use none of them.
  ['giveUp', { verdict: 'wanted', mayWait: false, goesFirst: true, othersStay: false }],
  // The others wait. The reconciler may have been on a machine that is lost.
  ['hold', { verdict: 'wanted', mayWait: true, hasQuorum: true }],
  ['hold', { verdict: 'silent', mayWait: true, hasQuorum: true }],
  // The reconciler may come back and remove the node.
  ['wait', { verdict: 'silent' }],
  // One of two nodes restarts.
  ['giveUp', { isHopeless: true }],
  // There is no quorum, or the pod has to hurry.
  ['wait', {}],
]

export function rulingOf(facts: Facts): Ruling {
  const applies = (when: Partial<Facts>): boolean =>
    Object.entries(when).every(([name, value]) => facts[name as keyof Facts] === value)
  const [ruling] = must(
    CASES.find(([, when]) => applies(when)),
    'the last case always applies',
  )
  const { hasQuorum, isOnlyVoter, isReleased, isRestart, mayWait, verdict } = facts
  const isInUse = verdict === 'wanted' || (verdict === 'silent' && isRestart)
  if (isInUse && mayWait && hasQuorum && !isReleased && !isOnlyVoter)
    assert(ruling === 'hold', 'a cluster that is in use keeps its quorum')
  if (ruling === 'stop') assert(isReleased, 'only the cluster releases a node')
  if (ruling === 'stopAll') assert(verdict === 'asleep' || facts.allLeave, 'nodes stop together only if all stop')
  if (ruling === 'hold') assert(mayWait && verdict !== 'asleep', 'nothing delays a node that has to stop')
  return ruling
}

interface Timeouts {
  readonly timeoutMs: number
  readonly removalTimeoutMs: number
  readonly quorumWaitMs: number
}

/** Applies the cases over time. `atMs` counts from the request to stop. */
export class StopDecision {
  /** The nodes in cluster.yaml. Stands in for the number of replicas until the reconciler has answered. */
  nodeCount = TOLERANT_NODES_MIN
  readonly #timeouts: Timeouts
  #verdict: Verdict = 'silent'
  #mayWait: boolean | undefined
  #goesFirst = false
  #answeredAtMs = 0
  #heldUntilMs = 0
  #stopAllAtMs: number | undefined
  #allLeave = false
  #noneStays = false
  #isRestart = false

  constructor(timeouts: Timeouts) {
    this.#timeouts = timeouts
  }

  get verdict(): Verdict {
    return this.#verdict
  }

  get deadlineMs(): number {
    return Math.max(this.#timeoutMs, this.#heldUntilMs)
  }

  isHeld(atMs: number): boolean {
    return atMs < this.#heldUntilMs
  }

  /** `answer` is null if the reconciler has not responded. */
  hear(answer: Answer | null, atMs: number): void {
    this.#goesFirst = answer?.goesFirst === true
    if (answer !== null) {
      this.#verdict = answer.verdict
      this.#mayWait = answer.mayWait
      this.#answeredAtMs = atMs
      this.#isRestart ||= answer.verdict === 'wanted' && this.#noneStays
    } else if (this.#verdict === 'wanted' && atMs - this.#answeredAtMs >= RECONCILER_WAIT_MS) this.#verdict = 'silent'
    // Without a reconciler, the node will not be removed, but it can still be released.
    else if (this.#verdict === 'condemned' && this.isHeld(atMs) && atMs > this.#timeoutMs) this.#verdict = 'silent'
  }

  decide(cluster: ClusterFacts, atMs: number): Exclude<Ruling, 'hold'> {
    const { quorumWaitMs } = this.#timeouts
    // The leader remembers the request of a node that is back. Once the others have stopped, there is no leader to ask.
    this.#allLeave = !cluster.othersStay && (cluster.allLeave || (this.#allLeave && !cluster.hasLeader))
    this.#noneStays = this.#verdict !== 'condemned' && cluster.hasLeader && !cluster.othersStay
    const mayWait = quorumWaitMs > 0 && (this.#mayWait ?? this.nodeCount >= TOLERANT_NODES_MIN)
    const known = { verdict: this.#verdict, mayWait, allLeave: this.#allLeave, isRestart: this.#isRestart }
    const ruling = rulingOf({ ...cluster, ...known, goesFirst: this.#goesFirst })
    // If a node is back, the pods are only restarting.
    if (this.#verdict !== 'silent' || cluster.othersStay) this.#stopAllAtMs = undefined
    else if (ruling === 'stopAll') this.#stopAllAtMs ??= Math.min(atMs + NOTICE_MS, this.deadlineMs)
    if (ruling !== 'stop' && this.#stopAllAtMs !== undefined) return atMs < this.#stopAllAtMs ? 'wait' : 'stopAll'
    if (ruling === 'stop' || ruling === 'stopAll') return ruling
    if (ruling === 'hold') this.#heldUntilMs = Math.min(atMs + NEEDED_MS, this.#timeoutMs + quorumWaitMs)
    if (!mayWait) this.#heldUntilMs = 0
    return atMs < (ruling === 'giveUp' ? this.#heldUntilMs : this.deadlineMs) ? 'wait' : 'giveUp'
  }

  get #timeoutMs(): number {
    const { removalTimeoutMs, timeoutMs } = this.#timeouts
    if (this.#verdict === 'condemned') return removalTimeoutMs
    return this.#verdict === 'uninstalled' ? Math.min(timeoutMs, UNINSTALLED_WAIT_MS) : timeoutMs
  }
}
