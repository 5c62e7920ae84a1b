// Makes commands wait in their tenant's line. See services/fairness/work-lines.ts.
import type { Ticket } from '../../services/fairness/work-lines.ts'
import { SMALL_UNITS_MAX, UNITS, workKindOf } from '../../services/fairness/work.ts'
import type { WorkKind } from '../../services/fairness/work.ts'
import type { Later } from '../commands/call.ts'
import type { RedisConnection } from '../session/connection.ts'
import { isDirect } from './direct-write.ts'
import { onlyReads } from './request.ts'
import type { Request } from './request.ts'

/** The first commands of a long transaction stand for the others, whose arguments would have to be decoded. */
const WEIGHED_COUNT_MAX = 1_000

/** Undefined if the commands use no data. */
export function enterLine(connection: RedisConnection, requests: readonly Request[]): Later<Ticket> | undefined {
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
  const kind = kindOf(first, requests, byteUnits)
  const ticket = connection.deps.services.lines.enter(connection.caller.entityId, kind, units)
  if (kind !== 'other') return ticket
  return ticket instanceof Promise ? ticket.then(left) : left(ticket)
}

function left(ticket: Ticket): Ticket {
  ticket.leave()
  return ticket
}

function kindOf({ command, context }: Request, requests: readonly Request[], byteUnits: number): WorkKind {
  if (command.serve ?? command.list ?? command.wait) return 'other'
  if (requests.every(onlyReads)) return workKindOf(context.space, true)
  if (requests.every(isDirect)) return workKindOf(command.access === 'publish' ? 'value' : context.space, false)
  // The executor commits one batch of a tenant at a time, so only the bytes of jobs need a window.
  return byteUnits > SMALL_UNITS_MAX ? 'job' : 'other'
}
