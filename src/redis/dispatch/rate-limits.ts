// Makes commands wait until the rate limits allow them, because Redis clients cannot be told to come back later.
import { delay } from '../../base/clock.ts'
import { insiError } from '../../contract/errors.ts'
import { SESSION_CHECK_INTERVAL_MS } from '../../contract/limits.ts'
import type { RateClass } from '../../peers/service-messages.ts'
import type { RateVerdict } from '../../services/rates/limiter.ts'
import { hasLostAccess } from '../../services/events/stream-access.ts'
import { keyNamesOf } from '../commands/command.ts'
import { RedisError } from '../protocol/errors.ts'
import type { RedisConnection } from '../session/connection.ts'
import { isLong } from './request.ts'
import type { Request } from './request.ts'

type Verdict = RateVerdict | Promise<RateVerdict>

/** Each key of a command counts, like each operation of a batch. Returns a promise only if the commands have to wait. */
export function admit(
  connection: RedisConnection,
  requests: readonly Request[],
  arrivedMs: number,
): Promise<void> | undefined {
  const { addresses, admission } = connection.deps.services
  let [dataCount, eventCount] = [0, 0]
  for (const { args, command, places, plan, rules } of requests) {
    if (rules === null) continue
    admission.countOperation(rules, arrivedMs)
    admission.entityTraffic.count(connection.caller.entityId, arrivedMs)
    const keys = isLong(command, args) ? keyNamesOf(command, args) : places
    const count = plan?.operations.length ?? Math.max(1, command.wait === undefined ? keys.length : 1)
    if (rules.keyLimiter === 'data') dataCount += count
    else if (rules.keyLimiter === 'events') eventCount += count
  }
  const admitted = addresses.isOff ? undefined : admitAddress(connection, requests)
  return admitted?.then(() => charge(connection, dataCount, eventCount)) ?? charge(connection, dataCount, eventCount)
}

/** The same for numbers of operations. */
export function charge(connection: RedisConnection, dataCount: number, eventCount: number): Promise<void> | undefined {
  return (
    take(connection, 'data', dataCount)?.then(() => take(connection, 'events', eventCount)) ??
    take(connection, 'events', eventCount)
  )
}

export function ratePerSecondOf({ caller, deps }: RedisConnection): number {
  const own = caller.grants.map(({ requestsPerSecond }) => requestsPerSecond ?? Infinity)
  return Math.min(...own, deps.reader.entity(caller.entityId)?.limits.dataRequestsPerSecond ?? Infinity)
}

/** Whether all data commands or all events are refused. */
export function hasZeroRate(connection: RedisConnection): boolean {
  const { caller, deps } = connection
  return ratePerSecondOf(connection) === 0 || deps.reader.entity(caller.entityId)?.limits.eventRequestsPerSecond === 0
}

function admitAddress(connection: RedisConnection, requests: readonly Request[]): Promise<void> | undefined {
  const isRoot = (): boolean => connection.caller.kind === 'root'
  let at = 0
  const nextDenial = (): RateVerdict => {
    for (; at < requests.length; at += 1) {
      const rules = requests[at]?.rules
      const denial = rules && connection.deps.services.admission.limitAddress(rules, connection.address, isRoot)
      if (denial) return denial
    }
    return null
  }
  const waitFrom = async (first: RateVerdict): Promise<void> => {
    for (let denial = first; denial !== null; denial = nextDenial()) await wait(connection, denial)
  }
  const denial = nextDenial()
  return denial === null ? undefined : waitFrom(denial)
}

function take(connection: RedisConnection, rateClass: RateClass, count: number): Promise<void> | undefined {
  if (count === 0) return undefined
  const { admission } = connection.deps.services
  const ask = (part: number): Verdict => admission.limitKey(connection.caller, rateClass, part)
  const first = ask(count)
  if (first !== null) return takeSlowly(connection, ask, count, first)
  requireValid(connection)
  return undefined
}

/**
 * `first` is the verdict for all `count` operations. Steady small requests take each token as soon as there is one, so after waiting in
 * vain, this collects its tokens in smaller parts.
 */
async function takeSlowly(
  connection: RedisConnection,
  ask: (part: number) => Verdict,
  count: number,
  first: Verdict,
): Promise<void> {
  let [partMax, hasWaited] = [count, false]
  for (let [left, isFirst] = [count, true]; left > 0; isFirst = false) {
    const part = Math.min(left, partMax)
    const denial = await (isFirst ? first : ask(part))
    if (denial === null) [left, partMax, hasWaited] = [left - part, 2 * part, false]
    else if (part > denial.burst && denial.burst >= 1) partMax = Math.floor(denial.burst)
    else if (hasWaited && part > 1) [partMax, hasWaited] = [Math.ceil(part / 2), false]
    else {
      await wait(connection, denial)
      hasWaited = true
    }
  }
  requireValid(connection)
}

async function wait(connection: RedisConnection, { limit, retryAfterMs }: NonNullable<RateVerdict>): Promise<void> {
  if (limit === 0) throw new RedisError('ERR the rate limit of this API key allows no requests', { limit: 'zeroRate' })
  connection.hasWaited = true
  if (!connection.isClosed) await connection.flush()
  await delay(connection.deps.clock, Math.min(Math.max(1, retryAfterMs), SESSION_CHECK_INTERVAL_MS))
  const { caller, deps, hasLeft, hasQuit } = connection
  if (hasLeft && !hasQuit) deps.services.refusals.note(caller, { code: 'RATE_LIMITED', text: '' }, 'connection')
  connection.closeIfAbandoned()
  await connection.flush()
  requireValid(connection)
}

export function requireValid({ caller, deps }: RedisConnection): void {
  if (hasLostAccess(deps.reader, deps.clock, caller)) throw insiError('AUTHENTICATION_FAILED')
}
