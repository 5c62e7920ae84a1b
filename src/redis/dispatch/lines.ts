// Makes commands wait in their tenant's line. See services/fairness/work-lines.ts.
import { asError } from '../../base/errors.ts'
import type { PlaceInLine } from '../../services/fairness/work-lines.ts'
import { SMALL_UNITS_MAX, UNITS, workKindOf } from '../../services/fairness/work.ts'
import type { WorkKind } from '../../services/fairness/work.ts'
import type { Later } from '../commands/call.ts'
import { RedisError } from '../protocol/errors.ts'
import type { RedisConnection } from '../session/connection.ts'
import { isDirect } from './direct-write.ts'
import { onlyReads } from './request.ts'
import type { Request } from './request.ts'

/** The first commands of a long transaction stand for the others, whose arguments would have to be decoded. */
const WEIGHED_COUNT_MAX = 1_000

/** These have no effect beyond their connection. The commands of a transaction enter the line themselves. */
const PREPARING: ReadonlySet<string> = new Set(['select', 'multi', 'exec', 'ping', 'client|info'])

/** Undefined if the commands use no data. */
export function enterLine(connection: RedisConnection, requests: readonly Request[]): Later<PlaceInLine> | undefined {
  const { canBeRefused } = connection.client
  if (canBeRefused && !requests.every(({ command }) => PREPARING.has(command.fullName)))
    connection.client.canBeRefused = false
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
  const kind = kindOf(first, requests, byteUnits, connection.caller.tokenId !== undefined)
  const isGone = (): boolean => connection.hasLeft && (connection.hasNoReader || !connection.isInPipeline)
  const client = {
    canBeRefused,
    get isGone() {
      return isGone()
    },
  }
  let ticket = connection.deps.services.lines.enter(connection.caller.entityId, kind, units, client)
  if (ticket instanceof Promise) {
    ticket = ticket.catch((error: unknown) => {
      if (!canBeRefused) connection.noteLimit('waitingRequests')
      connection.destroy(canBeRefused ? asError(error) : undefined)
      throw new RedisError('ERR the connection was closed')
    })
  }
  if (kind !== 'other') return ticket
  return ticket instanceof Promise ? ticket.then(withoutPlace) : withoutPlace(ticket)
}

function withoutPlace(ticket: PlaceInLine): PlaceInLine {
  ticket.leave()
  return ticket
}

function kindOf(
  { command, context }: Request,
  requests: readonly Request[],
  byteUnits: number,
  isOfToken: boolean,
): WorkKind {
  if (command.serve ?? command.list ?? command.wait) return 'other'
  if (requests.every(onlyReads)) return workKindOf(context.space, true)
  if (requests.every(isDirect)) return workKindOf(command.access === 'publish' ? 'value' : context.space, false)
  if (byteUnits > SMALL_UNITS_MAX) return 'largeJob'
  // The slow jobs of tokens wait for their own turns, and must not keep others from theirs.
  return isOfToken ? 'other' : `${context.space}Job`
}
