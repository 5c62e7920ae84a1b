// Lets the client repeat a write whose outcome is unknown. All attempts have the same idempotency key, so the server applies only one.
import type { Clock } from '../../base/clock.ts'
import { ClientError } from '../errors.ts'
import { quickRandom } from './retry.ts'

/** For a new key, these errors mean that this computer's clock is wrong, or that the cache was lost since it was created. */
const WRONG_TIME_CODES: readonly string[] = ['IDEMPOTENCY_KEY_TOO_NEW', 'IDEMPOTENCY_KEY_EXPIRED']
/** The cache can be lost several times during one call. */
const EXPIRED_KEYS_MAX = 5

/**
 * If an earlier attempt may have been applied, only these statuses reveal its outcome, because they depend on the request and the data.
 * With others, such as 401 or 503, the server has not looked at the earlier attempt.
 */
export const OUTCOME_STATUSES: readonly number[] = [400, 404, 409, 412]

/** The server's time, which can differ from this computer's clock. */
export class ServerTime {
  readonly #clock: Clock
  #aheadMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  nowMs(): number {
    return this.#clock.nowMs() + this.#aheadMs
  }

  /** Learns the server's time from the Date header of a response. */
  learn(date: string): void {
    const serverMs = Date.parse(date)
    if (!Number.isNaN(serverMs)) this.#aheadMs = serverMs - this.#clock.nowMs()
  }
}

/** A UUID version 7, which begins with its creation time. It only has to be unique, and loading `crypto` would delay each insic command. */
export function newIdempotencyKey(createdAtMs: number): string {
  const digits = (count: number): string =>
    quickRandom
      .int(16 ** count)
      .toString(16)
      .padStart(count, '0')
  const time = createdAtMs.toString(16).padStart(12, '0')
  // 7 is the version, and 8 is the variant.
  return `${time.slice(0, 8)}-${time.slice(8)}-7${digits(3)}-8${digits(3)}-${digits(12)}`
}

/**
 * Gives all attempts at a write the same key. Once an attempt may have been applied, the error is OUTCOME_UNKNOWN until the server has
 * reported the outcome.
 */
export function asOneWrite<Target, Value>(
  time: ServerTime,
  send: (target: Target, idempotencyKey: string) => Promise<Value>,
  outcomeStatuses: readonly number[] = OUTCOME_STATUSES,
): (target: Target) => Promise<Value> {
  let key = newIdempotencyKey(time.nowMs())
  let replacedCount = 0
  let mayBeApplied = false
  const isOutcome = ({ facts }: ClientError): boolean =>
    facts.isApiAnswer === true && outcomeStatuses.includes(facts.status ?? 0)
  return async function attempt(target: Target): Promise<Value> {
    try {
      return await send(target, key)
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      mayBeApplied ||= error.code === 'OUTCOME_UNKNOWN'
      const hasWrongTime = WRONG_TIME_CODES.includes(error.code)
      if (mayBeApplied) throw hasWrongTime || !isOutcome(error) ? outcomeUnknown(error) : error
      if (!hasWrongTime || replacedCount >= (error.code === 'IDEMPOTENCY_KEY_EXPIRED' ? EXPIRED_KEYS_MAX : 1))
        throw error
      replacedCount += 1
      // The server's time is only known to the second, and it may reject all keys created before now.
      key = newIdempotencyKey(time.nowMs() + 1_000)
      return attempt(target)
    }
  }
}

function outcomeUnknown(error: ClientError): ClientError {
  if (error.code === 'OUTCOME_UNKNOWN') return error
  const message = `an earlier attempt may have taken effect. The last one failed: ${error.message}`
  return new ClientError('OUTCOME_UNKNOWN', message, error.facts, error)
}
