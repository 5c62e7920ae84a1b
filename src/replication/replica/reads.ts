// Read barriers. A linearizable read waits here until this node's state contains all writes acknowledged before the read. Barriers that
// arrive during a round share the next round (section 6.4 of the Raft thesis). If rounds take long, the next one does not wait for them.
//
//   barrier --> gathering --start of a round--> asked --read index known--> applying --applied up to it--> done
//                   ^                             |
//                   +-----no leader confirmed it--+
import { InsiError, LimitError } from '../../base/errors.ts'
import { READ_WAITERS_MAX } from '../../peers/replicator.ts'
import { ROUNDS_IN_FLIGHT_MAX } from '../../raft/read-queue.ts'
import type { LogIndex, ReadState } from '../../raft/types.ts'
import type { ReplicaObserver } from '../replica-observer.ts'
import type { ReplicaOptions } from '../replica-options.ts'

interface Waiter {
  readonly startedMs: number
  readonly resolve: () => void
  readonly reject: (error: InsiError) => void
  isSettled: boolean
}

interface Round {
  readonly requestId: number
  readonly startedMs: number
  readonly waiters: readonly Waiter[]
}

interface Applying {
  readonly readIndex: LogIndex
  readonly waiters: readonly Waiter[]
}

/** How long barriers wait on a node that cannot keep up with its leader, so that clients soon try another node. */
const BEHIND_TIMEOUT_MS = 500
/** How long the next round waits for the one before. Nearby nodes respond sooner, so more reads share a round there. */
const ROUND_GAP_MS = 2

export interface ReadBarrierDeps {
  readonly options: Pick<ReplicaOptions, 'electionTimeoutMs' | 'readTimeoutMs'>
  readonly observer: Pick<ReplicaObserver, 'onReadRound'>
}

export class ReadBarriers {
  readonly #deps: ReadBarrierDeps
  #nextRequestId = 1
  #gathering: Waiter[] = []
  /** The rounds in flight, oldest first. */
  #asked: Round[] = []
  /** Earlier rounds without a response. A late one still counts, or else no read would succeed while responses take that long. */
  #late: Round[] = []
  #applying: Applying[] = []
  /** Waiting barriers by start time, so that they can time out. Finished ones are removed from the front. */
  #oldestFirst: Waiter[] = []
  #waiterCount = 0
  /** The cluster has a leader, but a barrier has timed out, and none could have passed since. This node's disk may be full or hanging. */
  #isBehind = false
  /** No new round starts before this time, because the last one could not be confirmed. */
  #pausedUntilMs = 0

  constructor(deps: ReadBarrierDeps) {
    this.#deps = deps
  }

  get waiterCount(): number {
    return this.#waiterCount
  }

  /** Resolves when the barrier has been passed. Rejects with READ_TIMEOUT, NO_LEADER or OVERLOADED. */
  barrier(nowMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#waiterCount >= READ_WAITERS_MAX) {
        reject(new LimitError('pendingReads', 'OVERLOADED', `${READ_WAITERS_MAX} reads are already waiting`))
        return
      }
      const waiter: Waiter = { startedMs: nowMs, resolve, reject, isSettled: false }
      this.#waiterCount++
      this.#gathering.push(waiter)
      this.#oldestFirst.push(waiter)
    })
  }

  /** When the next round can start. Infinity if there is nothing to ask, or if a response has to arrive first. */
  get roundDueMs(): number {
    if (this.#gathering.length === 0 || this.#asked.length >= ROUNDS_IN_FLIGHT_MAX) return Infinity
    const latest = this.#asked.at(-1)
    return Math.max(this.#pausedUntilMs, latest === undefined ? 0 : latest.startedMs + ROUND_GAP_MS)
  }

  isRoundDue(nowMs: number): boolean {
    return nowMs >= this.roundDueMs
  }

  /** Starts a round for all gathered barriers and returns its ID. */
  startRound(nowMs: number): number {
    const requestId = this.#nextRequestId++
    this.#asked.push({ requestId, startedMs: nowMs, waiters: this.#gathering })
    this.#gathering = []
    return requestId
  }

  /** Handles a response from the Raft core. `retryAtMs` is when to retry if the round was not confirmed. */
  onReadState({ readIndex, requestId }: ReadState, nowMs: number, retryAtMs: number): void {
    if (readIndex === null) {
      const round = this.#asked.find((asked) => asked.requestId === requestId)
      if (round !== undefined) this.#retry(round, nowMs, retryAtMs)
      return
    }
    // The index is also valid for earlier rounds, whose responses may be lost, because their barriers started before this round did.
    const isConfirmed = (round: Round): boolean => round.requestId <= requestId
    for (const round of [...this.#late, ...this.#asked].filter(isConfirmed)) {
      // A late round has already been reported as a failure.
      if (round.requestId === requestId || this.#asked.includes(round)) this.#report(round, true, nowMs)
      this.#applying.push({ readIndex, waiters: round.waiters })
    }
    this.#late = this.#late.filter((round) => !isConfirmed(round))
    this.#asked = this.#asked.filter((round) => !isConfirmed(round))
  }

  /** Completes all barriers waiting for `appliedIndex` or an earlier index. */
  onApplied(appliedIndex: LogIndex): void {
    if (this.#applying.length === 0) return
    const stillWaiting: Applying[] = []
    for (const group of this.#applying) {
      if (group.readIndex > appliedIndex) stillWaiting.push(group)
      else {
        // Even if all of its waiters have given up.
        this.#isBehind = false
        for (const waiter of group.waiters) this.#settle(waiter, null)
      }
    }
    this.#applying = stillWaiting
    this.#dropSettled()
  }

  /** Fails barriers that have been waiting for too long, and repeats a round that was lost. `isFull`: this node stores no new entries. */
  expire(nowMs: number, hasLeader: boolean, isFull = false): void {
    const { electionTimeoutMs, readTimeoutMs } = this.#deps.options
    const timeoutMs =
      hasLeader && (this.#isBehind || isFull) ? Math.min(BEHIND_TIMEOUT_MS, readTimeoutMs) : readTimeoutMs
    for (const waiter of this.#oldestFirst) {
      if (nowMs - waiter.startedMs < timeoutMs) break
      if (waiter.isSettled) continue
      this.#isBehind ||= hasLeader
      const error = hasLeader
        ? new InsiError('READ_TIMEOUT', 'the read was not confirmed in time')
        : new InsiError('NO_LEADER', 'no leader confirmed the read in time')
      this.#settle(waiter, error)
    }
    this.#dropSettled()
    this.#gathering = this.#gathering.filter((waiter) => !waiter.isSettled)
    // The first group stays, because it shows when this node has caught up.
    this.#applying = this.#applying.filter(({ waiters }, at) => at === 0 || waiters.some((waiter) => !waiter.isSettled))
    this.#late = this.#late.filter(({ startedMs }) => nowMs - startedMs < readTimeoutMs)
    // The message of a round without a response may have been lost.
    for (const round of this.#asked.filter(({ startedMs }) => nowMs - startedMs >= electionTimeoutMs)) {
      this.#late.push(round)
      this.#retry(round, nowMs, nowMs)
    }
  }

  rejectAll(error: InsiError): void {
    for (const waiter of this.#oldestFirst) this.#settle(waiter, error)
    this.#oldestFirst = []
    this.#gathering = []
    this.#asked = []
    this.#late = []
    this.#applying = []
  }

  #retry(round: Round, nowMs: number, retryAtMs: number): void {
    this.#report(round, false, nowMs)
    this.#asked = this.#asked.filter((asked) => asked !== round)
    this.#gathering = [...round.waiters, ...this.#gathering]
    this.#pausedUntilMs = retryAtMs
  }

  #report({ startedMs, waiters }: Round, confirmed: boolean, nowMs: number): void {
    this.#deps.observer.onReadRound({ readCount: waiters.length, confirmed, durationMs: nowMs - startedMs })
  }

  #settle(waiter: Waiter, error: InsiError | null): void {
    if (waiter.isSettled) return
    waiter.isSettled = true
    this.#waiterCount--
    if (error === null) waiter.resolve()
    else waiter.reject(error)
  }

  #dropSettled(): void {
    const firstOpen = this.#oldestFirst.findIndex((waiter) => !waiter.isSettled)
    if (firstOpen === -1) this.#oldestFirst = []
    else if (firstOpen > 0) this.#oldestFirst = this.#oldestFirst.slice(firstOpen)
  }
}
