// Notes who is making a change, or asks for all data or API keys. The contract decides which routes are recorded.
import type { RequestOrigin } from '../../services/requests/audit-note.ts'
import type { AppDeps, Middleware, RequestContext } from '../context.ts'
import { callerOf } from './authenticate.ts'
import { clientAddressOf } from './filter-address.ts'

export function noteForAudit({ services }: AppDeps): Middleware {
  return (ctx, next) => {
    const route = ctx.state.endpoint?.route
    if (route?.reveals !== undefined) services.audit.logRevealing(route, callerOf(ctx), originOf(ctx))
    if (route?.audited === true)
      ctx.state.caller = services.requestCounts.audited(callerOf(ctx), route, () => originOf(ctx))
    return next()
  }
}

function originOf(ctx: RequestContext): RequestOrigin {
  const { node, requestId, session } = ctx.state
  const address = clientAddressOf(ctx, node.trustedProxies)
  return { address, requestId, nodeId: node.nodeId, isRootActing: session?.isRootActing }
}
