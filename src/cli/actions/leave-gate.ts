// cluster leave-gate: prepares a node for shutdown. A node that stays a member waits until the others have a quorum without it. A node
// that will be removed waits for its removal, so that it can vote for it.
import { hostname } from 'node:os'
import { delay, systemClock } from '../../base/clock.ts'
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

/** Exits with 0 once the node can stop, or with 3 after the timeout. */
export async function leaveGate(context: CommandContext): Promise<void> {
  const nodeId = context.args[0] ?? hostname()
  const { 'linger-ms': lingerMs, 'timeout-ms': timeoutMs, 'removal-timeout-ms': removalMs = timeoutMs } = context.flags
  const reconciler = textFlag(context, 'reconciler') ?? ''
  const startedAtMs = performance.now()
  const waitMs = Number(timeoutMs)
  const http = await context.nodeClient(nodeId)
  const gate = new Gate(context, nodeId, http, reconciler)
  const { leader, reason, safe } = await gate.pass(startedAtMs + waitMs, startedAtMs + Number(removalMs))
  await sleep(startedAtMs + Number(lingerMs) - performance.now())
  const line: Line = safe
    ? { text: `${nodeId} may stop: ${reason}`, color: 'bright-green' }
    : { text: `${nodeId} is still needed: ${reason}`, color: 'yellow' }
  context.result([line], { safe, leader, reason })
  if (!safe) context.exitWith(EXIT.timedOut)
}

/** The reconciler's responses: the node stays a member, will be removed, or the whole cluster is being stopped. */
const VERDICTS = ['wanted', 'condemned', 'asleep'] as const
type Verdict = (typeof VERDICTS)[number] | 'unknown' | 'uninstalled'

const REMOVED: LeaveOutcome = { safe: true, leader: null, reason: 'it was removed from the cluster' }

interface View {
  readonly hasLeader: boolean
  readonly members: readonly string[]
}

class Gate {
  readonly #context: CommandContext
  readonly #nodeId: string
  readonly #http: HttpClient
  readonly #reconciler: string
  /** Other members, to ask when the node no longer knows a leader. */
  #others: readonly string[] = []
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
   * respond, the node may be about to be removed.
   */
  async pass(deadlineMs: number, removalDeadlineMs: number): Promise<LeaveOutcome> {
    const node = new Cluster(this.#http)
    const deadlines: Partial<Record<Verdict, number>> = {
      condemned: removalDeadlineMs,
      uninstalled: Math.min(deadlineMs, performance.now() + UNINSTALLED_WAIT_MS),
    }
    let verdict = await this.#firstVerdict(deadlineMs)
    for (let askAgainAtMs = performance.now() + ASK_AGAIN_MS; ;) {
      if (verdict === 'asleep') return { safe: true, leader: null, reason: 'the whole cluster is stopping' }
      const leftMs = Math.max(0, Math.round((deadlines[verdict] ?? deadlineMs) - performance.now()))
      if (verdict === 'condemned') {
        if (await this.#isRemoved()) return REMOVED
        if (leftMs === 0) return { safe: false, leader: null, reason: 'it was not removed from the cluster in time' }
      } else {
        const sliceMs = Math.min(LEAVE_SLICE_MS, leftMs)
        const askedAtMs = performance.now()
        const outcome = await node.leave(sliceMs)
        if (outcome.safe) return outcome
        // A node that was removed by hand no longer knows a leader that could tell it to stop.
        if (outcome.leader === null && (await this.#isRemoved())) return REMOVED
        if (leftMs === 0) return outcome
        const isHopeless = performance.now() - askedAtMs < sliceMs - EARLY_MS
        if (isHopeless && (verdict !== 'unknown' || (await this.#isAlone()))) return outcome
      }
      await sleep(Math.min(POLL_MS, leftMs))
      if (performance.now() < askAgainAtMs) continue
      verdict = (await this.#verdict()) ?? verdict
      askAgainAtMs = performance.now() + ASK_AGAIN_MS
    }
  }

  async #firstVerdict(deadlineMs: number): Promise<Verdict> {
    const giveUpAtMs = Math.min(deadlineMs, performance.now() + RECONCILER_WAIT_MS)
    for (;;) {
      const verdict = await this.#verdict()
      if (verdict !== null || performance.now() >= giveUpAtMs) return verdict ?? 'unknown'
      await sleep(POLL_MS)
    }
  }

  /** Asks the reconciler. Returns null if it does not respond. Without a reconciler, only people remove nodes. */
  async #verdict(): Promise<Verdict | null> {
    if (this.#reconciler === '') return 'wanted'
    try {
      const url = new URL(`/condemned/${encodeURIComponent(this.#nodeId)}`, this.#reconciler)
      const answer = await fetch(url, { signal: AbortSignal.timeout(QUESTION_TIMEOUT_MS) })
      const body: unknown = await answer.json()
      if (!answer.ok || typeof body !== 'object' || body === null || !('verdict' in body)) return null
      return VERDICTS.find((known) => known === body.verdict) ?? null
    } catch (error) {
      const { cause } = error as { readonly cause?: NodeJS.ErrnoException }
      return cause?.code === 'ENOTFOUND' ? 'uninstalled' : null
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
    const told = own?.hasLeader === true ? own : await Promise.any(this.#others.map(this.#askOther)).catch(() => null)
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
    if (view?.hasLeader !== true) throw new Error(`${nodeId} does not know the leader`)
    return view
  }

  /** Returns null if the node does not respond. */
  async #seenBy(http: HttpClient): Promise<View | null> {
    try {
      const { leader, members } = await new Cluster(http).status({ timeoutMs: STATUS_TIMEOUT_MS })
      return { hasLeader: leader !== null, members: members.map((member) => member.nodeId) }
    } catch {
      return null
    }
  }
}

function sleep(durationMs: number): Promise<void> {
  return delay(systemClock, Math.max(0, durationMs))
}
