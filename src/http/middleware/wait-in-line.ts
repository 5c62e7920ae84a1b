// Makes a request wait in its tenant's line. Probes, metrics and the routes of operators never wait.
import { insiError } from '../../contract/errors.ts'
import type { Route } from '../../contract/route.ts'
import { ROUTES } from '../../contract/routes.ts'
import type { Caller } from '../../services/core/caller.ts'
import { KEY_DELETED } from '../../services/core/read-gate.ts'
import { hasLostAccess } from '../../services/events/stream-access.ts'
import type { Ticket } from '../../services/fairness/work-lines.ts'
import { workKindOf } from '../../services/fairness/work.ts'
import type { WorkKind } from '../../services/fairness/work.ts'
import { ROOT_ENTITY_ID } from '../../state/commands/commands.ts'
import type { HttpDeps, RequestContext } from '../context.ts'

export type LineDeps = Pick<HttpDeps, 'reader' | 'services'>

/** These end after one commit or read barrier. Others depend on the client, or on the amount of data. */
const BRIEF_ROUTES = /^((value|cache)\.(get|set|setnx|cas|getdel|expire|delete|bump)|event\.publish|batch|txn)$/

const KINDS = new Map<Route | undefined, WorkKind>(
  ROUTES.filter(({ auth, listener }) => listener === 'public' && auth !== 'none').map((route) => [
    route,
    BRIEF_ROUTES.test(route.name) ? workKindOf(route.space, route.kind === 'read') : 'other',
  ]),
)

/** Does nothing if the request already has its ticket. Returns a promise only if it has to wait, which can reject with OVERLOADED. */
export function waitInLine(
  { req, state }: RequestContext,
  { reader, services }: LineDeps,
  units: number,
  kind = KINDS.get(state.endpoint?.route),
): Promise<void> | undefined {
  const { caller } = state
  if (caller === null || isOperators(caller, state.endpoint?.route) || state.ticket !== null || kind === undefined)
    return undefined
  const keep = (ticket: Ticket): undefined => {
    state.ticket = ticket
    if (kind === 'other') ticket.leave()
  }
  const ticket = services.lines.enter(caller.entityId, kind, units, req.socket)
  if (!(ticket instanceof Promise)) return keep(ticket)
  state.trace?.enter('line')
  return ticket.then((given) => {
    keep(given)
    if (hasLostAccess(reader, services.clock, caller)) throw insiError('AUTHENTICATION_FAILED', KEY_DELETED)
  })
}

const isOperators = ({ entityId }: Caller, route?: Route): boolean =>
  entityId === ROOT_ENTITY_ID && route?.role !== undefined
