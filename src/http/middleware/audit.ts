// Notes who is making a change, for the audit log. The contract decides which routes are recorded.
import type { AppDeps, Middleware } from '../context.ts'
import { callerOf } from './authenticate.ts'
import { clientAddressOf } from './filter-address.ts'

export function noteForAudit({ services, trustedProxies }: AppDeps): Middleware {
  return (ctx, next) => {
    const { endpoint, node, requestId } = ctx.state
    if (endpoint?.route.audited === true) {
      ctx.state.caller = services.admission.audited(callerOf(ctx), endpoint.route, () => {
        return { address: clientAddressOf(ctx, trustedProxies), requestId, nodeId: node.nodeId }
      })
    }
    return next()
  }
}
