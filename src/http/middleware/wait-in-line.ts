// Makes a request wait in its tenant's line. Probes, metrics and the routes of operators never wait.
import type { InsiError } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import type { Route } from '../../contract/route.ts'
import type { Caller } from '../../services/core/caller.ts'
import { KEY_DELETED } from '../../services/core/read-gate.ts'
import { hasLostAccess } from '../../services/events/stream-access.ts'
import type { PlaceInLine } from '../../services/fairness/work-lines.ts'
import { SMALL_UNITS_MAX, UNITS, workKindOf } from '../../services/fairness/work.ts'
import type { WorkKind } from '../../services/fairness/work.ts'
import { ROOT_ENTITY_ID } from '../../state/commands/commands.ts'
import type { HttpDeps, Middleware, RequestContext, RequestState } from '../context.ts'
import { WITH_OPERATIONS } from './limit-rates.ts'

/** About 8 MiB a second, for the bodies of a tenant that is over its rate limit. */
const DISCARDED_UNITS_PER_MS = 2

/** Comes before the body is parsed. The line of a batch or txn depends on its operations, so its handler calls waitInLine(). */
export function enterLine(deps: HttpDeps): Middleware {
  return (ctx, next) => {
    const { endpoint } = ctx.state
    if (endpoint?.route.listener !== 'public' || WITH_OPERATIONS.has(endpoint.route)) return next()
    const { brief, commands, kind, space } = endpoint.route
    // The dispatcher weighs Redis commands and their replies.
    const units = UNITS.httpRequest + (commands === true ? 0 : unitsOfBody(ctx.state))
    return (
      waitInLine(ctx, deps, units, brief === true ? workKindOf(space, kind === 'read') : 'other')?.then(next) ?? next()
    )
  }
}

/** A refusal costs almost as much as a request, so clients that do not pause must not get it any faster. */
export async function waitToRefuse(ctx: RequestContext, deps: HttpDeps, { code }: InsiError): Promise<void> {
  const { req, state } = ctx
  const bodyBytes = Math.min(Number(req.headers['content-length'] ?? 0), state.endpoint?.bodyBytesMax ?? 0)
  const units = bodyBytes * UNITS.receivedByte
  if (code !== 'RATE_LIMITED' || units <= SMALL_UNITS_MAX || state.ticket !== null)
    return waitInLine(ctx, deps, UNITS.refusal + unitsOfBody(state), 'other')
  await waitInLine(ctx, deps, units, 'refusal')
  // The body is only discarded after the response.
  const { ticket } = ctx.state
  state.ticket = null
  deps.services.clock.after(units / DISCARDED_UNITS_PER_MS, () => ticket?.leave(), { unref: true })
}

const unitsOfBody = ({ body, valueCount }: RequestState): number =>
  body.length * UNITS.receivedByte + valueCount * UNITS.jsonValue

/** Does nothing if the request already has its ticket. Returns a promise only if it has to wait, which can reject with OVERLOADED. */
export function waitInLine(
  { req, state }: RequestContext,
  { reader, services }: Pick<HttpDeps, 'reader' | 'services'>,
  units: number,
  kind: WorkKind,
): Promise<void> | undefined {
  const { caller } = state
  if (caller === null || isOperators(caller, state.endpoint?.route) || state.ticket !== null) return undefined
  const keep = (ticket: PlaceInLine): undefined => {
    state.ticket = ticket
    if (kind === 'other') ticket.leave()
  }
  const { socket } = req
  const client = {
    canBeRefused: true,
    get isGone() {
      return socket.destroyed
    },
  }
  const ticket = services.lines.enter(caller.entityId, kind, units, client, state.waitingSinceMs)
  if (!(ticket instanceof Promise)) return keep(ticket)
  state.trace?.enter('line')
  return ticket.then((given) => {
    keep(given)
    // Its handler has already begun, so nothing else would end the phase.
    if (state.input !== null) state.trace?.enter('parse')
    if (hasLostAccess(reader, services.clock, caller)) throw insiError('AUTHENTICATION_FAILED', KEY_DELETED)
  })
}

const isOperators = ({ entityId }: Caller, route?: Route): boolean =>
  entityId === ROOT_ENTITY_ID && (route?.listener !== 'public' || route.role !== undefined)
