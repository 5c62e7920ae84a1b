// Takes an HTTP request through the admission (services/admission/ticket.ts). Probes, metrics and the routes of operators wait in no queue.
import { InsiError } from '../../base/errors.ts'
import type { Route } from '../../contract/route.ts'
import { TRANSACTIONS } from '../../contract/transaction-routes.ts'
import { rateLimited } from '../../services/admission/rate-tokens.ts'
import { SMALL_UNITS_MAX, UNITS, workKindOf } from '../../services/admission/work.ts'
import type { WorkKind } from '../../services/admission/work.ts'
import type { Caller } from '../../services/requests/caller.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { AppDeps, HttpDeps, Middleware, RequestContext, RequestState } from '../context.ts'
import { memoryOfRequest } from '../request-memory.ts'
import { presentedToken } from './authenticate.ts'
import { clientAddressOf } from './filter-address.ts'

/** About 8 MiB a second, for the bodies of a tenant that is over its rate limit. */
const DISCARDED_UNITS_PER_MS = 2

const WITH_OPERATIONS: ReadonlySet<Route | undefined> = new Set<Route>(Object.values(TRANSACTIONS))

/** Whether only its handler knows what work it is. That then takes the tokens, and enters the queue. */
const isAdmittedByHandler = (route: Route | undefined): boolean =>
  route?.commands === true || WITH_OPERATIONS.has(route)

/** Comes before authentication. The root key is exempt. Requests that pass count toward the operation rates, even if their key is invalid. */
export function admitAddress({ services, trustedProxies }: AppDeps): Middleware {
  const { admission, authenticator, requestCounts } = services
  return (ctx, next) => {
    const { endpoint, trace } = ctx.state
    if (endpoint === null) return next()
    if (admission.rateTokens.limitsAddresses) {
      trace?.enter('limiter')
      const isRoot = (): boolean => authenticator.isRootKey(presentedToken(ctx) ?? '')
      const denial = admission.rateTokens.limitAddress(endpoint.route, clientAddressOf(ctx, trustedProxies), isRoot)
      if (denial !== null) throw rateLimited(denial)
    }
    requestCounts.countOperation(endpoint.route, ctx.state.startedMs)
    return next()
  }
}

/** Comes before the body is read, and closes the ticket when the request has ended. */
export function admitCaller({ services: { requestCounts } }: HttpDeps): Middleware {
  const takeRateToken = ({ caller, endpoint, startedMs, ticket, trace }: RequestState): Promise<void> | undefined => {
    if (caller === null || endpoint === null || endpoint.route.keyLimiter === 'none') return undefined
    trace?.enter('limiter')
    requestCounts.tenantTraffic.count(caller.tenantId, startedMs)
    return WITH_OPERATIONS.has(endpoint.route) ? undefined : ticket.takeRateTokens(endpoint.route.keyLimiter, 1)
  }
  return async (ctx, next) => {
    const { state } = ctx
    const { ticket } = state
    ticket.caller = state.caller
    try {
      ticket.requireMemory(memoryOfRequest(ctx.req))
      await (takeRateToken(state)?.then(next) ?? next())
    } catch (error) {
      if (error instanceof InsiError && error.code !== 'OVERLOADED' && !ticket.hasEntered)
        await waitToRefuse(ctx, error).catch(() => {})
      throw error
    } finally {
      ticket.close(state.sentBytes * UNITS.sentByte)
      state.unparsed?.release()
    }
  }
}

/** A refusal costs almost as much as a request, so clients that do not pause must not get it any faster. */
async function waitToRefuse(ctx: RequestContext, { code }: InsiError): Promise<void> {
  const { req, state } = ctx
  const bodyBytes = Math.min(Number(req.headers['content-length'] ?? 0), state.endpoint?.bodyBytesMax ?? 0)
  const units = bodyBytes * UNITS.receivedByte
  if (code !== 'RATE_LIMITED' || units <= SMALL_UNITS_MAX)
    return enterQueue(ctx, 'other', UNITS.refusal + unitsOfBody(state))
  await enterQueue(ctx, 'refusal', units)
  // The body is only discarded after the response.
  state.ticket.linger(units / DISCARDED_UNITS_PER_MS)
}

/** Comes before the body is parsed. */
export const admitWork: Middleware = (ctx, next) => enterQueueOfRoute(ctx)?.then(next) ?? next()

function enterQueueOfRoute(ctx: RequestContext): Promise<void> | undefined {
  const route = ctx.state.endpoint?.route
  if (route?.listener !== 'public') return undefined
  ctx.state.ticket.owedUnits = UNITS.httpRequest
  if (isAdmittedByHandler(route)) return undefined
  const kind = route.brief === true ? workKindOf(route.space, route.kind === 'read') : 'other'
  return enterQueue(ctx, kind, unitsOfBody(ctx.state))
}

/** For a batch or txn. Each operation counts like a request to the route with the same name. */
export async function admitOperations(
  ctx: RequestContext,
  work: Record<'dataCount' | 'eventCount' | 'operationCount', number> & { readonly kind: WorkKind },
): Promise<void> {
  const { body, ticket } = ctx.state
  await ticket.takeRateTokens('events', work.eventCount)
  await ticket.takeRateTokens('data', work.dataCount)
  await enterQueue(ctx, work.kind, work.operationCount * UNITS.operation + body.length * UNITS.receivedByte)
}

/** For Redis commands that have not entered a queue, because they use no data or only subscribe. */
export const admitRest = (ctx: RequestContext): Promise<void> | undefined =>
  ctx.state.ticket.hasEntered ? undefined : enterQueue(ctx, 'other', 0)

function enterQueue({ state }: RequestContext, kind: WorkKind, units: number): Promise<void> | undefined {
  if (state.caller === null || isOperators(state.caller, state.endpoint?.route)) return undefined
  const waiting = state.ticket.enter(kind, units)
  if (waiting === undefined) return undefined
  state.trace?.enter('line')
  // If its handler has already begun, nothing else would end the phase.
  return state.input === null ? waiting : waiting.then(() => state.trace?.enter('parse'))
}

const unitsOfBody = ({ body, valueCount }: RequestState): number =>
  body.length * UNITS.receivedByte + valueCount * UNITS.jsonValue

const isOperators = ({ tenantId }: Caller, route?: Route): boolean =>
  tenantId === ROOT_TENANT_ID && (route?.listener !== 'public' || route.role !== undefined)
