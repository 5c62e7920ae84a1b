// Rejects requests over a rate limit: first that of the client's address, then those of its key and entity, which count across all nodes.
import { insiError } from '../../contract/errors.ts'
import type { Route } from '../../contract/route.ts'
import { TRANSACTIONS } from '../../contract/transaction-routes.ts'
import type { RateClass } from '../../peers/service-messages.ts'
import type { Admission } from '../../services/admission.ts'
import type { Caller } from '../../services/core/caller.ts'
import type { RateDenial, RateVerdict } from '../../services/rates/limiter.ts'
import type { AppDeps, HttpDeps, Middleware } from '../context.ts'
import { presentedToken } from './authenticate.ts'
import { clientAddressOf } from './filter-address.ts'

const MS_PER_SECOND = 1_000

/** Comes before authentication. The root key is exempt. Requests that pass count toward the operation rates, even if their key is invalid. */
export function limitAddress({ services, trustedProxies }: AppDeps): Middleware {
  const { addresses, admission, authenticator } = services
  return (ctx, next) => {
    const { endpoint, trace } = ctx.state
    if (endpoint === null) return next()
    if (!addresses.isOff) {
      trace?.enter('limiter')
      const isRoot = (): boolean => authenticator.isRootKey(presentedToken(ctx) ?? '')
      const denial = admission.limitAddress(endpoint.route, clientAddressOf(ctx, trustedProxies), isRoot)
      if (denial !== null) throw rateLimited(denial)
    }
    admission.countOperation(endpoint.route, ctx.state.startedMs)
    return next()
  }
}

/** Their handlers call limitOperations() when they know the number of operations. */
export const WITH_OPERATIONS: ReadonlySet<Route | undefined> = new Set<Route>(Object.values(TRANSACTIONS))

export function limitKey({ services: { admission } }: HttpDeps): Middleware {
  return (ctx, next) => {
    const { caller, endpoint } = ctx.state
    if (caller === null || endpoint === null || endpoint.route.keyLimiter === 'none') return next()
    ctx.state.trace?.enter('limiter')
    admission.entityTraffic.count(caller.entityId, ctx.state.startedMs)
    if (WITH_OPERATIONS.has(endpoint.route)) return next()
    const isAdmitted = limitOperations(admission, caller, endpoint.route.keyLimiter, 1)
    return isAdmitted === undefined ? next() : isAdmitted.then(next)
  }
}

/**
 * Counts operations toward the limits of the key and of its entity. Throws RATE_LIMITED, or INVALID_FIELD if the limit never allows that many
 * events at once.
 */
export function limitOperations(
  admission: Admission,
  caller: Caller,
  rateClass: RateClass,
  count: number,
): Promise<void> | undefined {
  const settle = (denial: RateVerdict): undefined => {
    if (denial === null) return
    admission.entityTraffic.countRejected(caller.entityId)
    const { burst, limit } = denial
    if (rateClass === 'data' || limit === 0 || count <= burst) throw rateLimited(denial, { rateClass })
    const message = `The request publishes ${count} events at once, but the limit of the key is ${limit} per second`
    throw insiError('INVALID_FIELD', message)
  }
  const verdict = admission.limitKey(caller, rateClass, count)
  return verdict instanceof Promise ? verdict.then(settle) : settle(verdict)
}

/** Retry-After is in whole seconds. It is never 0, because clients would retry immediately. */
function rateLimited({ limit, burst, retryAfterMs }: RateDenial, ofKey?: { readonly rateClass: RateClass }): Error {
  const retryAfterSeconds = Math.max(1, Math.ceil(retryAfterMs / MS_PER_SECOND))
  return insiError('RATE_LIMITED', undefined, { retryAfterSeconds, limit, burst, ...ofKey })
}
