// How much commands weigh in the rate limits and in their tenant's queue.
import { keyNamesOf, waitOf } from '../redis/commands/command.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import { SMALL_UNITS_MAX, UNITS, workKindOf } from '../services/admission/work.ts'
import type { WorkKind } from '../services/admission/work.ts'
import { usesSignedToken } from '../services/requests/caller.ts'
import type { Caller } from '../services/requests/caller.ts'
import { isDirect } from './direct-write.ts'
import { isLong, onlyReads } from './request.ts'
import type { Request } from './request.ts'

/** The first commands of a long transaction stand for the others, whose arguments would have to be decoded. */
const WEIGHED_COUNT_MAX = 1_000
/** The commands of a transaction enter the queue themselves. */
const PREPARING: ReadonlySet<string> = new Set(['select', 'multi', 'exec', 'ping', 'client|info'])

/** Whether it may have an effect beyond its connection. */
export const hasEffect = ({ command }: Request): boolean => !PREPARING.has(command.fullName)

export function rateTokenCountOf({ args, command, places, plan }: Request): number {
  if (plan !== null) return plan.operations.length
  if (command.wait !== undefined) return 1
  return Math.max(1, (isLong(command, args) ? keyNamesOf(command, args) : places).length)
}

export function ratePerSecondOf({ caller, deps }: RedisConnection): number {
  const own = caller.grants.map(({ requestsPerSecond }) => requestsPerSecond ?? Infinity)
  return Math.min(...own, deps.reader.tenant(caller.tenantId)?.limits.dataRequestsPerSecond ?? Infinity)
}

/** Whether all data commands or all events are refused. */
export function hasZeroRate(connection: RedisConnection): boolean {
  const { caller, deps } = connection
  return ratePerSecondOf(connection) === 0 || deps.reader.tenant(caller.tenantId)?.limits.eventRequestsPerSecond === 0
}

/** Undefined if the commands use no data. */
export function workOf(
  requests: readonly Request[],
  caller: Caller | null,
): { readonly kind: WorkKind; readonly units: number } | undefined {
  const first = requests.find(({ command }) => command.access !== null)
  if (first === undefined) return undefined
  let [sizeBytes, operationCount, weighedCount] = [0, 0, 0]
  for (const { args, plan } of requests) {
    for (const { length } of args) sizeBytes += length
    operationCount += plan?.operations.length ?? 1
    if ((weighedCount += 1) === WEIGHED_COUNT_MAX) break
  }
  const byteUnits = sizeBytes * UNITS.receivedByte
  const units = UNITS.redisRequest + ((operationCount * UNITS.operation + byteUnits) * requests.length) / weighedCount
  return { kind: kindOf(first, requests, byteUnits, caller !== null && usesSignedToken(caller)), units }
}

function kindOf(
  { args, command, context }: Request,
  all: readonly Request[],
  byteUnits: number,
  isOfSignedToken: boolean,
): WorkKind {
  if (command.serve ?? command.list ?? waitOf(command, args)) return 'other'
  if (all.every(onlyReads)) return workKindOf(context.space, true)
  if (all.every(isDirect)) return workKindOf(command.access === 'publish' ? 'value' : context.space, false)
  if (byteUnits > SMALL_UNITS_MAX) return 'largeJob'
  // The slow jobs of tokens wait for their own turns, and must not keep others from theirs.
  if (isOfSignedToken) return 'other'
  return context.space === 'cache' ? 'cacheJob' : 'valueJob'
}
