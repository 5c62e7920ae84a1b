// Takes rate tokens, which the rate limits hand out. A client either gets a refusal if there are none, or waits for them.
import { insiError } from '../../contract/errors.ts'
import type { Route } from '../../contract/route.ts'
import type { RateClass } from '../../peers/service-messages.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { Caller } from '../requests/caller.ts'
import type { AddressLimiter } from './rates/addresses.ts'
import type { RateDenial, RateLimiter, RateVerdict } from './rates/limiter.ts'

const MS_PER_SECOND = 1_000

type Verdict = RateVerdict | Promise<RateVerdict>
/** Resolves when it is worth asking again. Rejects to give up. */
export type Pause = (denial: RateDenial) => Promise<void>

export interface RateTokensDeps {
  readonly addresses: AddressLimiter
  readonly traffic: { countRejected(tenantId: TenantId): void }
  readonly rates: RateLimiter
}

export class RateTokens {
  readonly #deps: RateTokensDeps

  constructor(deps: RateTokensDeps) {
    this.#deps = deps
  }

  get limitsAddresses(): boolean {
    return !this.#deps.addresses.isOff
  }

  /** Whether the limit for the client's address allows a request. The root key is exempt. */
  limitAddress({ addressLimiter }: Route, address: string, isRoot: () => boolean): RateVerdict {
    const { addresses } = this.#deps
    if (addressLimiter === 'none' || !addresses.limits(addressLimiter) || isRoot()) return null
    return addresses.admit(address, addressLimiter)
  }

  /** Whether the limits of the key and of its tenant, counted across all nodes, allow `count` operations now. See RateLimiter.admit(). */
  limitKey(caller: Caller, rateClass: RateClass, count: number): Verdict {
    const { rates } = this.#deps
    const tenant = { tenantId: caller.tenantId, rateClass, keyUuid: null }
    if (caller.grants.every(({ requestsPerSecond }) => requestsPerSecond === null)) return rates.admit(tenant, count)
    // The key's own limit comes first, so that requests beyond it do not count toward the tenant's limit.
    const own = Promise.resolve(rates.admit({ ...tenant, keyUuid: caller.presentedKeyUuid }, count))
    return own.then((denial) => denial ?? rates.admit(tenant, count))
  }

  /** The operations per second that this node has allowed for the limits of a tenant, and for that of one of its keys. */
  usageOf(tenantId: TenantId, keyUuid: string): Record<RateClass | 'key', number> {
    const { usage } = this.#deps.rates
    return {
      data: usage.perSecond({ tenantId, rateClass: 'data', keyUuid: null }),
      events: usage.perSecond({ tenantId, rateClass: 'events', keyUuid: null }),
      key: usage.perSecond({ tenantId, rateClass: 'data', keyUuid }),
    }
  }

  /** Throws RATE_LIMITED, or INVALID_FIELD if the limit never allows that many events at once. */
  takeOrRefuse(caller: Caller, rateClass: RateClass, count: number): Promise<void> | undefined {
    const settle = (denial: RateVerdict): undefined => {
      if (denial === null) return
      this.#deps.traffic.countRejected(caller.tenantId)
      const { burst, limit } = denial
      if (rateClass === 'data' || limit === 0 || count <= burst) throw rateLimited(denial, { rateClass })
      const message = `The request publishes ${count} events at once, but the limit of the key is ${limit} per second`
      throw insiError('INVALID_FIELD', message)
    }
    const verdict = this.limitKey(caller, rateClass, count)
    return verdict instanceof Promise ? verdict.then(settle) : settle(verdict)
  }

  takeOrWait(caller: Caller, rateClass: RateClass, count: number, pause: Pause): Promise<void> | undefined {
    const first = this.limitKey(caller, rateClass, count)
    return first === null ? undefined : collect((part) => this.limitKey(caller, rateClass, part), count, first, pause)
  }
}

/**
 * `first` is the verdict for all `count` operations. Steady small requests take each token as soon as there is one, so after waiting in
 * vain, this collects its tokens in smaller parts.
 */
async function collect(ask: (part: number) => Verdict, count: number, first: Verdict, pause: Pause): Promise<void> {
  let [partMax, hasWaited] = [count, false]
  for (let [left, isFirst] = [count, true]; left > 0; isFirst = false) {
    const part = Math.min(left, partMax)
    const denial = await (isFirst ? first : ask(part))
    if (denial === null) [left, partMax, hasWaited] = [left - part, 2 * part, false]
    else if (part > denial.burst && denial.burst >= 1) partMax = Math.floor(denial.burst)
    else if (hasWaited && part > 1) [partMax, hasWaited] = [Math.ceil(part / 2), false]
    else {
      await pause(denial)
      hasWaited = true
    }
  }
}

/** Retry-After is in whole seconds. It is never 0, because clients would retry immediately. */
export function rateLimited(
  { limit, burst, retryAfterMs }: RateDenial,
  ofKey?: { readonly rateClass: RateClass },
): Error {
  const retryAfterSeconds = Math.max(1, Math.ceil(retryAfterMs / MS_PER_SECOND))
  return insiError('RATE_LIMITED', undefined, { retryAfterSeconds, limit, burst, ...ofKey })
}
