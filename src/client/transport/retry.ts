// Decides whether to retry a failed call, on which endpoint, and after how long.
import type { Random } from '../../base/random.ts'
import { ClientError } from '../errors.ts'
import type { RetryPolicy } from '../options.ts'

/**
 * `elsewhere`: retry immediately on another endpoint. `later`: wait first, because every endpoint would currently respond the same way.
 * `never`: return the error.
 */
export type RetryAdvice = 'elsewhere' | 'later' | 'never'

/** These statuses mean that the node has not done anything. Listing them here avoids loading the large error catalog. */
const UNAVAILABLE_STATUSES: readonly number[] = [408, 503]

/** Decides whether to retry a call that failed with `error`. */
export function retryAdvice(
  error: ClientError,
  /** Whether the call is a read, or a write with an idempotency key. Without one, a second `set` could overwrite a newer value. */
  { isRepeatable }: { readonly isRepeatable: boolean },
): RetryAdvice {
  const { isApiAnswer, status = 0 } = error.facts
  const code: string = error.code
  switch (code) {
    case 'RATE_LIMITED':
      return 'later'
    case 'UNREACHABLE':
      // Without a URL, nothing was sent, because there was no token.
      return error.facts.url === undefined ? 'later' : 'elsewhere'
    // These two only occur for reads. A write without a response is OUTCOME_UNKNOWN.
    case 'TIMED_OUT':
    case 'CONNECTION_LOST':
      return 'elsewhere'
    // Some proxies respond with 404 until they know the address of a node.
    case 'UNEXPECTED_ANSWER':
      return isRepeatable && (status >= 500 || status === 404) ? 'elsewhere' : 'never'
    // Waiting would not help. The caller has to close a subscription first.
    case 'SUBSCRIBER_LIMIT_EXCEEDED':
      return 'never'
    // Reads can get this error, too, because a stream needs a slot.
    case 'OUTCOME_UNKNOWN':
      return isRepeatable && !isClosed(error.cause) ? 'elsewhere' : 'never'
  }
  return isApiAnswer === true && (UNAVAILABLE_STATUSES.includes(status) || error.code === 'CHANGE_PENDING')
    ? 'elsewhere'
    : 'never'
}

/** Whether `cause` is that the client was closed between two attempts. */
function isClosed(cause: unknown): boolean {
  return cause instanceof ClientError && cause.code === 'CLIENT_CLOSED'
}

/** Whether another node may accept the same request, or this one later. */
export function isNodeSpecific({ code, facts: { status = 0 } }: ClientError): boolean {
  return status >= 500 || code === 'ADDRESS_NOT_PERMITTED'
}

/** Whether the cluster is only busy, or is electing a leader. */
export const isTemporary = ({ code }: ClientError): boolean =>
  ['RATE_LIMITED', 'NO_LEADER', 'READ_TIMEOUT', 'OVERLOADED'].includes(code)

/** For numbers that can be predictable, such as pauses. Avoids loading `crypto`. */
export const quickRandom: Pick<Random, 'int'> = { int: (exclusiveMax) => Math.floor(Math.random() * exclusiveMax) }

/** The pause before retry number `round` (starting at 1). At least as long as the server asked for. */
export function pauseBeforeRound(
  round: number,
  policy: RetryPolicy,
  options: { readonly retryAfterMs: number | undefined; readonly random: Pick<Random, 'int'> },
): number {
  const jitter = options.random.int(1_000) / 1_000
  if (options.retryAfterMs !== undefined) return options.retryAfterMs + jitter * policy.backoffMinMs
  const ceilingMs = Math.min(policy.backoffMaxMs, policy.backoffMinMs * 2 ** (round - 1))
  return ceilingMs * (0.5 + jitter / 2)
}
