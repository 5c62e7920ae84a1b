// Sends a request to the leader until its outcome is known, whatever happens to that leader.
import type { Clock } from '../base/clock.ts'
import { InsiError } from '../base/errors.ts'
import { insiError, isErrorCode } from '../contract/errors.ts'
import type { PeerChannel } from './replicator.ts'

const NOT_ACCEPTED =
  'The leader did not accept the request in time. It is busy, or still taking over the cache. Nothing was changed'

/** The pause before a leader that has declined a request is asked again. */
const RETRY_MS = 20
/** A request without a response is sent again after this time, or after half as long as it has taken so far. */
const REPEAT_MS = 2_000
/** How long a request waits for a leader, and at least for a response. */
const WAIT_MS = 5_000
/** How long a request whose outcome is open is repeated while the leader refuses it. */
const REFUSED_MS_MAX = 60_000

export interface Attempt {
  /** Null if this node is the leader. */
  readonly address: string | null
  /** For PeerChannel.ask(). */
  readonly timeoutMs: number
  /** What `canRepeat` has returned for this attempt. */
  readonly canRepeat: boolean
  /**
   * An earlier attempt may have taken effect, or may still be running or on its way, so the request must keep its ID. Otherwise, none has
   * taken effect or ever will.
   */
  readonly isRepeated: boolean
}

export interface LeaderRequest<Result> {
  /**
   * Runs the request here or asks the leader, once. Resolves with `forgotten` if the leader cannot tell what has happened to an earlier
   * attempt. A null result means that the leader has declined the request. Rejects with OUTCOME_UNKNOWN if this attempt may have taken
   * effect. Every other InsiError says that it has not, and after NO_LEADER there is another attempt. The result of any attempt
   * can be the final one, so they must not contradict each other.
   */
  readonly attempt: (attempt: Attempt) => Promise<Result | 'forgotten'>
  /** Whether every possible leader recognizes a repeated request. */
  readonly canRepeat: () => boolean
  /** Why this node no longer serves requests, or null. For a request that can be repeated, only OUTCOME_UNKNOWN. */
  readonly refusal?: () => InsiError | null
  /** Whether this node leads, but cannot run the request yet. Announce the end of that with Waits.announce(). */
  readonly isTakingOver?: () => boolean
  /** No attempt starts after this time. The default is 5 s. */
  readonly totalMs?: number
}

export class LeaderRequests {
  readonly #clock: Clock
  readonly #channel: PeerChannel

  constructor(clock: Clock, channel: PeerChannel) {
    this.#clock = clock
    this.#channel = channel
  }

  /** Rejects with OUTCOME_UNKNOWN unless the request has certainly had no effect. */
  async run<Result extends object | null>(request: LeaderRequest<Result>): Promise<Result> {
    const clock = this.#clock
    const startMs = clock.monotonicMs()
    let endMs = startMs + (request.totalMs ?? WAIT_MS)
    let leaderEndMs = Infinity
    const firstEpoch = this.#channel.leadership.epoch
    /** The attempts that may have taken effect. */
    let open: Promise<Result | 'forgotten'>[] = []
    for (;;) {
      const refusal = request.refusal?.()
      if (refusal) throw refusal
      const isRepeated = open.length > 0
      const canRepeat = request.canRepeat()
      if (isRepeated && !canRepeat) {
        const result = await lateResultOf(open)
        if (result !== undefined) return result
        open = []
        continue
      }
      const timeoutMs = Math.max(WAIT_MS, endMs - clock.monotonicMs())
      const { address, epoch, leader } = this.#channel.leadership
      const attempt =
        leader !== 'none'
          ? request.attempt({ address, timeoutMs, canRepeat, isRepeated })
          : Promise.reject(insiError('NO_LEADER'))
      let outcome: Result | 'forgotten' | undefined
      let noLeader: InsiError | undefined
      try {
        // The leader on this node answers in time.
        outcome = await (leader === 'self' || !canRepeat ? attempt : this.#briefly(attempt, startMs))
      } catch (error) {
        const code = codeOf(error)
        if (code === 'NO_LEADER') noLeader = error as InsiError
        else if (code === 'OUTCOME_UNKNOWN' && canRepeat) open.push(attempt)
        else if (!isRepeated) throw error
        else endMs = Math.min(endMs, clock.monotonicMs() + REFUSED_MS_MAX)
      }
      if (outcome !== undefined && outcome !== 'forgotten' && (outcome !== null || !isRepeated)) return outcome
      if (outcome === 'forgotten' && !isRepeated) throw insiError('OUTCOME_UNKNOWN')
      // An attempt can run for long before its leader is lost. The wait for the next one only begins then.
      if (leader !== 'none' && epoch !== this.#channel.leadership.epoch) leaderEndMs = Infinity
      leaderEndMs = noLeader === undefined ? Infinity : Math.min(leaderEndMs, clock.monotonicMs() + WAIT_MS)
      const isLate = clock.monotonicMs() >= Math.min(endMs, leaderEndMs)
      if (outcome !== undefined || isLate) {
        const result = await lateResultOf(open)
        if (result !== undefined) return result
        const hasSameLeader = leader !== 'none' && this.#channel.leadership.epoch === firstEpoch
        if (isLate) throw hasSameLeader ? insiError('OVERLOADED', NOT_ACCEPTED) : (noLeader ?? insiError('NO_LEADER'))
        open = []
      }
      // Only an attempt that finds no leader starts the limited wait for one.
      await this.#untilRetry(
        request,
        epoch,
        noLeader === undefined ? clock.monotonicMs() + RETRY_MS : Math.min(endMs, leaderEndMs),
      )
    }
  }

  /** Rejects with OUTCOME_UNKNOWN if it is time for another attempt. */
  #briefly<Outcome>(attempt: Promise<Outcome>, startMs: number): Promise<Outcome> {
    const [clock, channel] = [this.#clock, this.#channel]
    const nowMs = clock.monotonicMs()
    const untilMs = nowMs + Math.max(REPEAT_MS, (nowMs - startMs) / 2)
    const { epoch } = channel.leadership
    const { promise, reject, resolve } = Promise.withResolvers<Outcome>()
    const watch = channel.waits.watch(
      () => channel.leadership.epoch !== epoch || clock.monotonicMs() >= untilMs,
      () => reject(insiError('OUTCOME_UNKNOWN')),
    )
    attempt.then(resolve, reject)
    return promise.finally(() => watch.cancel())
  }

  /** Waits until the next attempt is worth making. Only the leader's node learns when that leader is ready, so the others ask again. */
  #untilRetry({ isTakingOver, refusal }: LeaderRequest<unknown>, triedEpoch: number, endMs: number): Promise<boolean> {
    const channel = this.#channel
    const canTry = (): boolean =>
      Boolean(refusal?.()) || (channel.leadership.leader !== 'none' && isTakingOver?.() !== true)
    if (!canTry()) return channel.waits.until(canTry, endMs)
    return channel.waits.until(() => channel.leadership.epoch !== triedEpoch, this.#clock.monotonicMs() + RETRY_MS)
  }
}

/** What the leader sends if an attempt has failed. After an unexpected error, the outcome is unknown. */
export const codeOf = (error: unknown): string => (error instanceof InsiError ? error.code : 'OUTCOME_UNKNOWN')

/** The error for what codeOf() has returned on the leader, or for a missing response. */
export const errorOf = (code = ''): InsiError => insiError(isErrorCode(code) ? code : 'OUTCOME_UNKNOWN')

/** Waits for late responses. Undefined if they say that none of the attempts has taken effect. */
async function lateResultOf<Result>(attempts: readonly Promise<Result | 'forgotten'>[]): Promise<Result | undefined> {
  let isUnknown = false
  for (const attempt of attempts) {
    const outcome = await attempt.catch((error: unknown) => (codeOf(error) === 'OUTCOME_UNKNOWN' ? 'forgotten' : null))
    if (outcome === 'forgotten') isUnknown = true
    else if (outcome !== null) return outcome
  }
  if (isUnknown) throw insiError('OUTCOME_UNKNOWN')
  return undefined
}
