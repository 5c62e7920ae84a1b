// cluster leave-gate: prepares a node for shutdown. A node that stays a member waits until the others have a quorum without it. A node
// that will be removed waits for its removal, so that it can vote for it.
import { hostname } from 'node:os'
import { delay, systemClock } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { Cluster } from '../../client/cluster.ts'
import type { LeaveOutcome } from '../../client/cluster.ts'
import type { HttpClient } from '../../client/transport/http.ts'
import { CLUSTER } from '../../contract/cluster-routes.ts'
import { textFlag } from '../arguments.ts'
import { EXIT } from '../command.ts'
import type { CommandContext } from '../command.ts'
import type { Line } from '../output.ts'

const POLL_MS = 200
/** How long to wait for an unresponsive reconciler, which may be restarting, before asking the node. */
const RECONCILER_WAIT_MS = 10_000
/** How long to wait for a quorum if the reconciler's service no longer exists. All nodes are then probably being deleted. */
const UNINSTALLED_WAIT_MS = 20_000
const QUESTION_TIMEOUT_MS = 2_000
/** A node without a leader takes a second to respond. */
const STATUS_TIMEOUT_MS = 3_000
/** How often to ask the reconciler again, because the user may scale up again. */
const ASK_AGAIN_MS = 2_000
/** How long each request to the node waits. The reconciler is asked again in between. */
const LEAVE_SLICE_MS = 3_000
/** If the node responds this much sooner than requested, waiting longer is useless. */
const EARLY_MS = 500
/** How long a node keeps waiting after it was last found to be needed. Outlasts an election, or a restart of the reconciler. */
const NEEDED_MS = 40_000

/** Exits with 0 once the node can stop, or with 3 after the timeout. */
export async function leaveGate(context: CommandContext): Promise<void> {
  const nodeId = context.args[0] ?? hostname()
  const { 'linger-ms': lingerMs, 'timeout-ms': timeoutMs, 'removal-timeout-ms': removalMs = timeoutMs } = context.flags
  const reconciler = textFlag(context, 'reconciler') ?? ''
  const startedAtMs = systemClock.monotonicMs()
  const waitMs = Number(timeoutMs)
  const http = await context.nodeClient(nodeId)
  const gate = new Gate(context, nodeId, http, reconciler)
  const outcome = await gate.pass(startedAtMs + waitMs, startedAtMs + Number(removalMs))
  const { leader, reason, safe } = outcome
  // If all nodes stop, load balancers have no other node to turn to.
  if (outcome !== STOPPING) await sleep(startedAtMs + Number(lingerMs) - systemClock.monotonicMs())
  const line: Line = safe
    ? { text: `${nodeId} may stop: ${reason}`, color: 'bright-green' }
    : { text: `${nodeId} is still needed: ${reason}`, color: 'yellow' }
  context.result([line], { safe, leader, reason })
  if (!safe) context.exitWith(EXIT.timedOut)
}

/** The reconciler's responses: the node stays a member, will be removed, or the whole cluster is being stopped. */
const VERDICTS = ['wanted', 'condemned', 'asleep'] as const
type Verdict = (typeof VERDICTS)[number] | 'unknown' | 'uninstalled'

interface Answer {
  readonly verdict: Verdict
  /** Whether the node may wait beyond its timeout. */
  readonly mayWait: boolean
}

/** The reconciler may have been on the machine that is lost. */
export const NO_ANSWER: Answer = { verdict: 'unknown', mayWait: true }

/**
 * Whether a node that has not been released waits beyond its timeout. It does not without a leader, or if all nodes are stopping, because
 * there is no quorum to protect then.
 */
export function isNeeded(
  { mayWait, verdict }: Answer,
  { leader, othersStay }: Pick<LeaveOutcome, 'leader' | 'othersStay'>,
): boolean {
  return mayWait && leader !== null && (verdict === 'condemned' || othersStay === true)
}

/**
 * Whether everything is being deleted, so that the node should stop taking writes and use its time to store the last ones. This is the
 * fallback for a reconciler that is gone, and cannot answer `asleep`.
 */
export const isShutdown = ({ verdict }: Answer, allLeave: boolean): boolean =>
  allLeave && (verdict === 'unknown' || verdict === 'uninstalled')

const STOPPING: LeaveOutcome = { safe: true, leader: null, reason: 'the whole cluster is stopping' }
const REMOVED: LeaveOutcome = { safe: true, leader: null, reason: 'it was removed from the cluster' }

/** `isHopeless`: the present voters can never do without the node. */
type Attempt = LeaveOutcome & { readonly isHopeless?: boolean }

interface View {
  readonly leader: string | null
  readonly members: readonly string[]
}

class Gate {
  readonly #context: CommandContext
  readonly #nodeId: string
  readonly #http: HttpClient
  readonly #reconciler: string
  /** Other members, to ask when the node no longer knows a leader. */
  #others: readonly string[] = []
  #leader: string | null = null
  readonly #otherClients = new Map<string, HttpClient>()

  constructor(context: CommandContext, nodeId: string, http: HttpClient, reconciler: string) {
    this.#context = context
    this.#nodeId = nodeId
    this.#http = http
    this.#reconciler = reconciler
  }

  /**
   * Waits until the node is removed, at most until `removalDeadlineMs`, or until the others have a quorum without it, at most until
   * `deadlineMs`. With two voters, neither has a quorum alone, so a node that only restarts does not wait. But if the reconciler does not
   * respond, the node may be about to be removed. Both deadlines move while the node is needed.
   */
  async pass(deadlineMs: number, removalDeadlineMs: number): Promise<LeaveOutcome> {
    const deadlines: Partial<Record<Verdict, number>> = {
      condemned: removalDeadlineMs,
      uninstalled: Math.min(deadlineMs, systemClock.monotonicMs() + UNINSTALLED_WAIT_MS),
    }
    const quorumWaitMs = Number(this.#context.environment['INSI_QUORUM_WAIT_MS']) || 0
    let neededUntilMs = 0
    let answer = await this.#firstAnswer(deadlineMs)
    let answeredAtMs = systemClock.monotonicMs()
    let allLeave = false
    for (let askAgainAtMs = systemClock.monotonicMs() + ASK_AGAIN_MS; ;) {
      const { mayWait, verdict } = answer
      if (verdict === 'asleep') return STOPPING
      const usualMs = deadlines[verdict] ?? deadlineMs
      const leftMs = Math.max(0, Math.round(Math.max(usualMs, neededUntilMs) - systemClock.monotonicMs()))
      const asked = verdict === 'condemned' ? this.#awaitRemoval() : this.#awaitQuorum(verdict, leftMs)
      const { isHopeless, ...outcome } = await asked.catch((error: unknown): Attempt => {
        if (systemClock.monotonicMs() >= neededUntilMs) throw error
        return { safe: false, leader: null, reason: messageOf(error) }
      })
      if (outcome.safe) return outcome
      // Once the others have stopped, there is no leader to ask.
      allLeave = outcome.allLeave === true || (allLeave && outcome.leader === null)
      if (!mayWait) neededUntilMs = 0
      else if (quorumWaitMs > 0 && isNeeded(answer, outcome))
        neededUntilMs = Math.min(systemClock.monotonicMs() + NEEDED_MS, usualMs + quorumWaitMs)
      if (systemClock.monotonicMs() >= neededUntilMs && (leftMs === 0 || isHopeless)) return outcome
      await sleep(Math.min(POLL_MS, leftMs))
      if (systemClock.monotonicMs() < askAgainAtMs) continue
      const latest = await this.#answer()
      if (latest !== null) answeredAtMs = systemClock.monotonicMs()
      const isSilent = systemClock.monotonicMs() - answeredAtMs >= RECONCILER_WAIT_MS
      if (isShutdown(latest ?? (isSilent ? NO_ANSWER : answer), allLeave)) return STOPPING
      // After the timeout, an old answer no longer counts. The reconciler may have been deleted with everything else.
      answer = latest ?? (systemClock.monotonicMs() > usualMs && mayWait ? NO_ANSWER : answer)
      askAgainAtMs = systemClock.monotonicMs() + ASK_AGAIN_MS
    }
  }

  async #awaitRemoval(): Promise<Attempt> {
    if (await this.#isRemoved()) return REMOVED
    return { safe: false, leader: this.#leader, reason: 'it was not removed from the cluster in time' }
  }

  async #awaitQuorum(verdict: Verdict, leftMs: number): Promise<Attempt> {
    const sliceMs = Math.min(LEAVE_SLICE_MS, leftMs)
    const askedAtMs = systemClock.monotonicMs()
    const outcome = await new Cluster(this.#http).leave(sliceMs)
    if (outcome.safe) return outcome
    // A node that was removed by hand no longer knows a leader that could tell it to stop.
    if (outcome.leader === null && (await this.#isRemoved())) return REMOVED
    const isEarly = systemClock.monotonicMs() - askedAtMs < sliceMs - EARLY_MS
    return { ...outcome, isHopeless: isEarly && (verdict !== 'unknown' || (await this.#isAlone())) }
  }

  async #firstAnswer(deadlineMs: number): Promise<Answer> {
    const giveUpAtMs = Math.min(deadlineMs, systemClock.monotonicMs() + RECONCILER_WAIT_MS)
    for (;;) {
      const answer = await this.#answer()
      if (answer !== null || systemClock.monotonicMs() >= giveUpAtMs) return answer ?? NO_ANSWER
      await sleep(POLL_MS)
    }
  }

  /** Asks the reconciler. Returns null if it does not respond. Without a reconciler, only people remove nodes. */
  async #answer(): Promise<Answer | null> {
    if (this.#reconciler === '') return { verdict: 'wanted', mayWait: true }
    try {
      const url = new URL(`/condemned/${encodeURIComponent(this.#nodeId)}`, this.#reconciler)
      // A connection that is kept would keep leading to a reconciler whose machine has died.
      const response = await fetch(url, {
        headers: { connection: 'close' },
        signal: AbortSignal.timeout(QUESTION_TIMEOUT_MS),
      })
      const body = (await response.json()) as Partial<Answer> | null
      const verdict = VERDICTS.find((known) => known === body?.verdict)
      return response.ok && verdict !== undefined ? { verdict, mayWait: body?.mayWait === true } : null
    } catch (error) {
      const { cause } = error as { readonly cause?: NodeJS.ErrnoException }
      return cause?.code === 'ENOTFOUND' ? { verdict: 'uninstalled', mayWait: false } : null
    }
  }

  /** Whether the node is the only member, which is never removed. */
  async #isAlone(): Promise<boolean> {
    return (await this.#seenBy(this.#http))?.members.length === 1
  }

  /** Only a leader's view counts. A removed node does not know the leader, so ask the members that it knew. */
  async #isRemoved(): Promise<boolean> {
    const own = await this.#seenBy(this.#http)
    if (own === null && (await this.#isClusterless())) return true
    if (own !== null) this.#others = own.members.filter((member) => member !== this.#nodeId)
    const told = own?.leader ? own : await Promise.any(this.#others.map(this.#askOther)).catch(() => null)
    this.#leader = told?.leader ?? null
    return told !== null && !told.members.includes(this.#nodeId)
  }

  /** A pod that stops has no reason to make way anymore, and the answer says whether it has a cluster. */
  async #isClusterless(): Promise<boolean> {
    const asked = this.#http.ask(CLUSTER.makeWay, { durationMs: 0 }, { timeoutMs: STATUS_TIMEOUT_MS })
    return (await asked.catch(() => null))?.hasCluster === false
  }

  /** Rejects if that node does not respond or does not know the leader. */
  readonly #askOther = async (nodeId: string): Promise<View> => {
    const http = this.#otherClients.get(nodeId) ?? (await this.#context.nodeClient(nodeId))
    this.#otherClients.set(nodeId, http)
    const view = await this.#seenBy(http)
    if (!view?.leader) throw new Error(`${nodeId} does not know the leader`)
    return view
  }

  /** Returns null if the node does not respond. */
  async #seenBy(http: HttpClient): Promise<View | null> {
    try {
      const { leader, members } = await new Cluster(http).status({ timeoutMs: STATUS_TIMEOUT_MS })
      return { leader, members: members.map((member) => member.nodeId) }
    } catch {
      return null
    }
  }
}

function sleep(durationMs: number): Promise<void> {
  return delay(systemClock, Math.max(0, durationMs))
}
