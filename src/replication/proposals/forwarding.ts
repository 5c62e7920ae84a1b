// Forwards proposals from a follower to the leader. The follower sends its callers' commands in batches, and the leader responds with the
// results. If the response gets lost, the follower finds out the outcome from the log (see proposals/origins.ts).
import { LimitError } from '../../base/errors.ts'
import type { InsiError } from '../../base/errors.ts'
import type { Random } from '../../base/random.ts'
import { ResultReader, ResultWriter } from '../../peers/result-text.ts'
import type { Entry, Term } from '../../raft/types.ts'
import { PEER_COMMAND_VERSION_MIN, versionOfCommand } from '../membership/command-versions.ts'
import type { ProposeRequest, ProposeResponse } from '../peer-messages.ts'
import { firstRequestId } from '../peer-requests.ts'
import type { ApplyResult, PeerTransport } from '../ports.ts'
import { WRITE_PHASES } from '../replica-observer.ts'
import type { TracedWrite, WritePhase, ReplicaObserver } from '../replica-observer.ts'
import type { ReplicaOptions } from '../replica-options.ts'
import { originsIn } from './origins.ts'
import type { Origin, RequestName } from './origins.ts'
import { noLeader, outcomeUnknown } from './pending-proposals.ts'
import type { Proposal, PendingProposals, ProposalSink } from './pending-proposals.ts'

const FORWARD_BATCH_ENTRIES_MAX = 1_024
/** Maximum number of unanswered requests to a leader. Proposals made in the meantime share the next request. */
const REQUESTS_PER_LEADER_MAX = 16
const SENDER_IDS = 2 ** 47

/** Errors that mean that nothing has been applied, and that another leader, or the same one a little later, may accept the commands. */
const RETRYABLE = new Set(['NO_LEADER', 'NODE_STOPPING'])

interface Request {
  readonly raftAddress: string
  readonly batch: readonly Proposal[]
  readonly sentMs: number
  results: ResultReader
  /** The only term in which its commands can be logged. Null after a snapshot, which may contain them. */
  term: Term | null
  /** The slots of the commands that have been found in the log. */
  readonly found: Set<number>
  /** No response is expected anymore. */
  isInDoubt: boolean
}

/** The proposals whose outcome still depends on this request. */
const openIn = ({ batch, found }: Request): Proposal[] =>
  batch.filter(({ state }, slot) => state === 'sent' && !found.has(slot))

export interface ForwarderDeps {
  readonly proposals: PendingProposals
  readonly transport: Pick<PeerTransport, 'send'>
  readonly observer: Pick<ReplicaObserver, 'onForwarded'>
  readonly random: Random
  readonly options: Pick<
    ReplicaOptions,
    'electionTimeoutMs' | 'heartbeatMs' | 'messageSizeBytesMax' | 'proposalTimeoutMs'
  >
}

/** The follower's side of forwarding. */
export class Forwarder {
  readonly #deps: ForwarderDeps
  readonly #proposals: PendingProposals
  /** Unanswered requests, oldest first. */
  readonly #requests = new Map<number, Request>()
  #nextRequestId: number
  readonly #senderId: number
  #pausedUntilMs = 0
  #askedForNoteMs = Number.NEGATIVE_INFINITY
  #leader = { raftAddress: '', sinceMs: 0 }

  constructor(deps: ForwarderDeps) {
    this.#deps = deps
    this.#proposals = deps.proposals
    this.#nextRequestId = firstRequestId(deps.random)
    this.#senderId = deps.random.int(SENDER_IDS)
  }

  /** Forwards queued proposals to the leader of `term`. Commands that came from other nodes are returned to them instead. */
  forward(raftAddress: string, nowMs: number, term: Term): void {
    this.noteLeader(raftAddress, nowMs)
    // Unanswered requests to an earlier leader do not count.
    let unansweredCount = this.#unansweredCount(raftAddress)
    while (this.#proposals.hasQueued && unansweredCount < REQUESTS_PER_LEADER_MAX && nowMs >= this.#pausedUntilMs) {
      const taken = this.#proposals.take(FORWARD_BATCH_ENTRIES_MAX, this.#deps.options.messageSizeBytesMax)
      const batch = taken.filter((proposal) => proposal.origin === 'local')
      for (const proposal of taken) if (proposal.origin === 'peer') this.#proposals.reject(proposal, noLeader())
      if (batch.length === 0) continue
      const requestId = this.#nextRequestId++
      const commands = batch.map((proposal) => proposal.command)
      const traced = batch.some((proposal) => proposal.trace !== null)
      if (!this.#send(raftAddress, { requestId, commands, traced }, term)) {
        this.#proposals.putBack(batch)
        this.#pause(nowMs)
        return
      }
      for (const proposal of batch) {
        proposal.state = 'sent'
        proposal.trace?.onPhase('queue', nowMs - proposal.submittedMs)
      }
      this.#deps.observer.onForwarded(batch.length)
      this.#requests.set(requestId, {
        raftAddress,
        batch,
        sentMs: nowMs,
        results: new ResultReader(),
        term,
        found: new Set(),
        isInDoubt: false,
      })
      unansweredCount++
    }
  }

  #send(raftAddress: string, request: Pick<ProposeRequest, 'commands' | 'requestId' | 'traced'>, term: Term): boolean {
    return this.#deps.transport.send(raftAddress, {
      type: 'TrackedProposal',
      ...request,
      senderId: this.#senderId,
      term,
    })
  }

  /** Makes the leader of `term` log a note after everything that it has received, if that decides a request without a response. */
  askForNote(raftAddress: string, nowMs: number, term: Term): void {
    const { electionTimeoutMs, heartbeatMs } = this.#deps.options
    const isOverdue = (one: Request): boolean =>
      one.term === term && (one.isInDoubt || nowMs - one.sentMs >= electionTimeoutMs)
    if (nowMs - this.#askedForNoteMs < 2 * heartbeatMs || ![...this.#requests.values()].some(isOverdue)) return
    this.#askedForNoteMs = nowMs
    this.#send(raftAddress, { requestId: this.#nextRequestId++, commands: [], traced: false }, term)
  }

  /** Call this before PendingProposals.onApplied(). Finds forwarded commands in the log, and queues those again that will never be there. */
  onApplied(entries: readonly Entry[]): void {
    if (this.#requests.size === 0) return
    let newestId = 0
    for (const entry of entries) {
      for (const origin of originsIn(entry)) {
        if (origin.senderId !== this.#senderId) continue
        newestId = origin.requestId
        this.#noteLogged(origin, entry)
      }
    }
    const appliedTerm = entries.at(-1)?.term ?? 0
    const skipped: Proposal[] = []
    for (const [requestId, request] of this.#requests) {
      if (request.term === null || (request.term >= appliedTerm && requestId >= newestId)) continue
      const open = openIn(request)
      const isAwaited = request.batch.some(({ awaitsPhases, state }) => awaitsPhases && state === 'logged')
      if (open.length > 0 || !isAwaited) this.#requests.delete(requestId)
      skipped.push(...open)
    }
    if (skipped.length > 0) this.#proposals.putBack(skipped)
  }

  #noteLogged({ count, offset, requestId, slot }: Origin, note: Entry): void {
    const request = this.#requests.get(requestId)
    if (request === undefined) return
    for (let at = 0; at < count; at += 1) {
      const proposal = request.batch[slot + at]
      request.found.add(slot + at)
      if (proposal?.state !== 'sent') continue
      proposal.awaitsPhases = proposal.trace?.isRequested === true && !request.isInDoubt
      this.#proposals.logged([proposal], note.index + 1 + offset + at, note.term)
    }
  }

  /** A snapshot may contain the commands. */
  onInstalled(): void {
    for (const [requestId, request] of this.#requests) {
      request.term = null
      if (request.isInDoubt) this.#giveUp(requestId, request, outcomeUnknown('a snapshot replaced the log'))
    }
  }

  #giveUp(requestId: number, request: Request, error: InsiError): void {
    this.#requests.delete(requestId)
    for (const proposal of openIn(request)) this.#proposals.reject(proposal, error)
  }

  onResponse(response: ProposeResponse, nowMs: number): void {
    const request = this.#requests.get(response.requestId)
    if (request === undefined) return
    if ('results' in response) {
      for (const [slot, result] of request.results.read(response.results, response.isWhole)) {
        const proposal = request.batch[slot]
        if (proposal === undefined) continue
        proposal.trace?.onHop(nowMs - request.sentMs, response.phasesMs)
        this.#proposals.resolve(proposal, result)
      }
      // Otherwise, more results or an error will follow.
      if (request.batch.every(({ state }) => state === 'settled')) this.#requests.delete(response.requestId)
      return
    }
    const { code, message, outcomeUnknown: isUnknown } = response.error
    // An error is about all commands without a result, and results may have been lost.
    request.isInDoubt ||= isUnknown
    if (request.isInDoubt && request.term !== null) return
    const mayRetryAll = !isUnknown && RETRYABLE.has(code)
    // The leader also rejects the whole batch if a member does not support some of its commands yet.
    if (mayRetryAll || code === 'UPGRADE_PENDING') this.#pause(nowMs)
    const mayRetry = ({ command }: Proposal): boolean =>
      mayRetryAll || (code === 'UPGRADE_PENDING' && versionOfCommand(command) <= PEER_COMMAND_VERSION_MIN)
    this.#proposals.putBack(openIn(request).filter(mayRetry))
    const limit = code === 'OVERLOADED' ? 'pendingWrites' : undefined
    this.#giveUp(response.requestId, request, new LimitError(limit, code, message))
  }

  /** The connection to `raftAddress` was lost. It is unknown whether the requests have arrived. */
  onDisconnect(raftAddress: string): void {
    for (const [requestId, request] of this.#requests) {
      if (request.raftAddress !== raftAddress) continue
      request.isInDoubt = true
      request.results = new ResultReader()
      if (request.term === null)
        this.#giveUp(requestId, request, outcomeUnknown('the connection to the leader was lost'))
    }
  }

  /** Sends nothing for a moment, so that this node can learn about the new leader. */
  #pause(nowMs: number): void {
    this.#pausedUntilMs = nowMs + this.#deps.options.heartbeatMs
  }

  #unansweredCount(raftAddress: string): number {
    let count = 0
    for (const request of this.#requests.values())
      if (request.raftAddress === raftAddress && !request.isInDoubt) count++
    return count
  }

  /** Call this when the node at `raftAddress`, which can be this one, is the leader. */
  noteLeader(raftAddress: string, nowMs: number): void {
    if (raftAddress !== this.#leader.raftAddress) this.#leader = { raftAddress, sinceMs: nowMs }
  }

  /**
   * Gives up on requests that take too long, so that lost ones do not block others indefinitely. Also gives up on requests to an earlier
   * leader that does not respond, so that callers do not have to wait until its connection times out.
   */
  expire(nowMs: number): void {
    const { electionTimeoutMs, proposalTimeoutMs } = this.#deps.options
    for (const [requestId, request] of this.#requests) {
      const { raftAddress, sentMs, term } = request
      const isLost =
        term === null &&
        raftAddress !== this.#leader.raftAddress &&
        nowMs - Math.max(sentMs, this.#leader.sinceMs) >= electionTimeoutMs
      if (!isLost && nowMs - sentMs < proposalTimeoutMs) continue
      this.#giveUp(requestId, request, outcomeUnknown('the leader did not respond'))
    }
  }
}

/** The leader's side of a request. Collects the results of its commands, and responds when it has all of them or enough for a message. */
export class ForwardedBatch implements ProposalSink, TracedWrite {
  /** Null unless the log has to say where the commands come from. */
  readonly name: RequestName | null
  readonly #requestId: number
  readonly #respond: (response: ProposeResponse) => boolean
  readonly #results = new ResultWriter()
  readonly #phasesMs = WRITE_PHASES.map(() => 0)
  #openCount: number
  /** The error for all commands without a result. If the outcome of any of them is unknown, it is reported as unknown for all. */
  #failure: InsiError | null = null
  /** Results were dropped because too much data was waiting to be sent. */
  #isCut = false

  /** `respond` returns false if the response was not sent. */
  constructor(request: ProposeRequest, respond: (response: ProposeResponse) => boolean) {
    this.name = { senderId: request.senderId, requestId: request.requestId }
    this.#requestId = request.requestId
    this.#respond = respond
    this.#openCount = request.commands.length
  }

  applied(slot: number, result: ApplyResult): void {
    this.#results.add(slot, result)
    if (this.#results.isFull) this.#tell()
    this.#close()
  }

  failed(_slot: number, error: InsiError): void {
    if (this.#failure === null || error.code === 'OUTCOME_UNKNOWN') this.#failure = error
    this.#close()
  }

  /** Reports the time of the slowest command, because all others have to wait for it. */
  onPhase(phase: WritePhase, durationMs: number): void {
    const at = WRITE_PHASES.indexOf(phase)
    this.#phasesMs[at] = Math.max(this.#phasesMs[at] ?? 0, durationMs)
  }

  /** Not used, because the leader does not forward commands. */
  onHop(): void {}

  #close(): void {
    this.#openCount--
    if (this.#openCount > 0) return
    this.#tell()
    if (this.#failure !== null) this.#respond(refusal(this.#requestId, this.#failure))
  }

  #tell(): void {
    const parts = this.#results.take()
    for (const [at, results] of parts.entries()) {
      // The follower cannot read what comes after a missing part.
      if (this.#isCut) return
      const part = { results, isWhole: at === parts.length - 1, phasesMs: this.#phasesMs }
      if (this.#respond({ type: 'ProposeResponse', requestId: this.#requestId, ...part })) continue
      this.#isCut = true
      this.#failure = outcomeUnknown('the leader could not send the result')
    }
  }
}

/** A response that rejects all commands without a result. */
export function refusal(requestId: number, { code, message }: InsiError): ProposeResponse {
  const error = { code, message, outcomeUnknown: code === 'OUTCOME_UNKNOWN' }
  return { type: 'ProposeResponse', requestId, error }
}

/** Maximum size of the responses waiting to be sent to one follower. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024

interface WaitingResponse {
  readonly response: ProposeResponse
  readonly sinceMs: number
}

/**
 * Responses to forwarded commands that are waiting for space in the connection to the follower. They are sent in order as soon as possible,
 * because a lost one would leave the outcome of all its writes unknown.
 */
export class ResponseQueue {
  readonly #send: (raftAddress: string, response: ProposeResponse) => boolean
  readonly #waitMsMax: number
  readonly #waiting = new Map<string, WaitingResponse[]>()

  /** Followers do not wait for a response for longer than `waitMsMax`. */
  constructor(send: (raftAddress: string, response: ProposeResponse) => boolean, waitMsMax: number) {
    this.#send = send
    this.#waitMsMax = waitMsMax
  }

  /** Returns false if too much is already waiting. The response is then lost. */
  send(raftAddress: string, response: ProposeResponse, nowMs: number): boolean {
    const waiting = this.#waiting.get(raftAddress)
    if (waiting === undefined) {
      if (!this.#send(raftAddress, response)) this.#waiting.set(raftAddress, [{ response, sinceMs: nowMs }])
      return true
    }
    const sizeBytes = waiting.reduce((sum, one) => sum + sizeOf(one.response), sizeOf(response))
    if (sizeBytes > WAITING_BYTES_MAX) return false
    waiting.push({ response, sinceMs: nowMs })
    return true
  }

  /** Sends as much as there is space for. */
  tick(nowMs: number): void {
    for (const [raftAddress, waiting] of this.#waiting) {
      const blockedAt = waiting.findIndex(
        ({ response, sinceMs }) => nowMs - sinceMs < this.#waitMsMax && !this.#send(raftAddress, response),
      )
      if (blockedAt === -1) this.#waiting.delete(raftAddress)
      else waiting.splice(0, blockedAt)
    }
  }

  /** The follower no longer waits for responses that were not sent before its connection was lost. */
  forget(raftAddress: string): void {
    this.#waiting.delete(raftAddress)
  }
}

function sizeOf(response: ProposeResponse): number {
  return 'results' in response ? response.results.length : 0
}
