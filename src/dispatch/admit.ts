// Takes the commands of a session through the admission (services/admission/ticket.ts). Redis clients cannot be told to come back later, so
// they wait at each step.
import { RedisError, closedError } from '../redis/protocol/errors.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import type { RateDenial, RateVerdict } from '../services/admission/rates/limiter.ts'
import { UNITS } from '../services/admission/work.ts'
import type { Request } from './request.ts'
import { hasEffect, rateTokenCountOf, workOf } from './weights.ts'

export class SessionAdmission {
  readonly #connection: RedisConnection
  /** The size of the unsent replies when the current commands began. */
  #repliedBytes = 0

  constructor(connection: RedisConnection) {
    this.#connection = connection
  }

  /** Waits for the rate limits. Each key of a command counts, like each operation of a batch. */
  takeRateTokens(requests: readonly Request[], arrivedMs: number): Promise<void> | undefined {
    const connection = this.#connection
    const { admission, requestCounts } = connection.deps.services
    let [dataCount, eventCount, alikeCount, next] = [0, 0, 0, 0]
    for (const request of requests) {
      const { rules } = request
      next += 1
      if (rules === null) continue
      alikeCount += 1
      if (requests[next]?.rules !== rules) {
        requestCounts.countOperation(rules, arrivedMs, alikeCount)
        requestCounts.tenantTraffic.count(connection.caller.tenantId, arrivedMs, alikeCount)
        alikeCount = 0
      }
      if (rules.keyLimiter === 'data') dataCount += rateTokenCountOf(request)
      else if (rules.keyLimiter === 'events') eventCount += rateTokenCountOf(request)
    }
    const waiting = admission.rateTokens.limitsAddresses ? this.#takeAddressRateTokens(requests) : undefined
    return waiting?.then(() => this.charge(dataCount, eventCount)) ?? this.charge(dataCount, eventCount)
  }

  /** The same for numbers of operations. */
  charge(dataCount: number, eventCount: number): Promise<void> | undefined {
    const { ticket } = this.#connection
    const pause = this.#pause
    return (
      ticket.takeRateTokens('data', dataCount, pause)?.then(() => ticket.takeRateTokens('events', eventCount, pause)) ??
      ticket.takeRateTokens('events', eventCount, pause)
    )
  }

  #takeAddressRateTokens(requests: readonly Request[]): Promise<void> | undefined {
    const connection = this.#connection
    const isRoot = (): boolean => connection.caller.kind === 'root'
    let at = 0
    const nextDenial = (): RateVerdict => {
      for (; at < requests.length; at += 1) {
        const rules = requests[at]?.rules
        const denial =
          rules && connection.deps.services.admission.rateTokens.limitAddress(rules, connection.address, isRoot)
        if (denial) return denial
      }
      return null
    }
    const waitFrom = async (first: RateVerdict): Promise<void> => {
      for (let denial = first; denial !== null; denial = nextDenial()) await this.#pause(denial)
    }
    const denial = nextDenial()
    return denial === null ? undefined : waitFrom(denial)
  }

  readonly #pause = async (denial: RateDenial): Promise<void> => {
    const connection = this.#connection
    if (denial.limit === 0) throw new RedisError('ERR the rate limit allows no requests', { limit: 'zeroRate' })
    connection.hasWaited = true
    if (!connection.isClosed) await connection.flush()
    await connection.ticket.backOff(denial)
    const { caller, deps, hasGivenUp, hasQuit } = connection
    if (hasGivenUp && !hasQuit) deps.services.refusals.note(caller, { code: 'RATE_LIMITED', text: '' }, 'connection')
    connection.closeIfGivenUp()
    await connection.flush()
    connection.ticket.requireAccess()
  }

  /** Waits in the tenant's queue, unless the commands use no data. Throws if they must not run. Call `end()` in any case. */
  enter(requests: readonly Request[]): Promise<void> | undefined {
    const connection = this.#connection
    const { ticket } = connection
    const work = workOf(requests, connection.owner)
    const waiting = work && ticket.enter(work.kind, work.units)
    this.#repliedBytes = connection.out.sizeBytes
    if (waiting === undefined) this.#begin(requests)
    return waiting?.then(
      () => {
        connection.noteQueued()
        if (connection.hasQuit || connection.hasMoved()) throw closedError()
        this.#begin(requests)
      },
      (error: unknown) => Promise.reject(connection.hasQuit ? closedError() : error),
    )
  }

  #begin(requests: readonly Request[]): void {
    const { ticket } = this.#connection
    if (ticket.canBeRefused && requests.some(hasEffect)) ticket.canBeRefused = false
  }

  /** Call this when the commands that have entered have ended. */
  end(): void {
    const { out, ticket } = this.#connection
    ticket.end(Math.max(0, out.sizeBytes - this.#repliedBytes) * UNITS.sentByte)
  }
}
