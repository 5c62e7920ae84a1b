// The routes that show a tenant what its application does.
import type { NetworkList } from '../../base/network-list.ts'
import { insiError } from '../../contract/errors.ts'
import { keyFields } from '../../contract/encoded-key.ts'
import { COLLECTIONS, MONITOR, TRAFFIC } from '../../contract/insight-routes.ts'
import { ACTIVITY_COLLECTIONS_MAX, ACTIVITY_ROWS_MAX, ITERATE_LIMIT_DEFAULT } from '../../contract/limits.ts'
import { requireEverything } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/core/caller.ts'
import type { Handlers, HttpDeps } from '../context.ts'
import { wantsEventStream } from '../event-handshake.ts'
import { sendStreamHead } from '../event-stream.ts'
import { callerOf, presentedToken } from '../middleware/authenticate.ts'
import { clientAddressOf } from '../middleware/filter-address.ts'
import { routeHandler } from '../route-handler.ts'
import { serveSubscription } from './redis-subscriptions.ts'

const rowsOf = (limit: number | null): number => Math.min(limit || ITERATE_LIMIT_DEFAULT, ACTIVITY_ROWS_MAX)

export function activityHandlers(deps: HttpDeps, trustedProxies: NetworkList): Handlers {
  const reportsFor = (caller: Caller) => {
    requireEverything(caller)
    return deps.activityOf(caller)
  }
  return {
    ...routeHandler(COLLECTIONS, async (input, { caller, consistency, signal }) => {
      requireEverything(caller)
      const limit = Math.min(rowsOf(input.limit), ACTIVITY_COLLECTIONS_MAX)
      const all = await deps.services.collections.list(caller, {
        limit,
        consistency,
        signal,
        readGroups: deps.readGroups,
      })
      return { collections: all.map((one) => ({ ...one, ...keyFields(one.name) })) }
    }),
    ...routeHandler(TRAFFIC.clients, ({ limit }, { caller }) => reportsFor(caller).clients(rowsOf(limit))),
    ...routeHandler(TRAFFIC.slow, ({ limit }, { caller }) => reportsFor(caller).slow(rowsOf(limit))),
    ...routeHandler(TRAFFIC.hotKeys, ({ limit }, { caller }) => reportsFor(caller).hotKeys(rowsOf(limit))),
    [MONITOR.name]: (ctx) => {
      requireEverything(callerOf(ctx))
      if (ctx.req.method === 'HEAD') return sendStreamHead(ctx)
      if (!wantsEventStream(ctx.req)) throw insiError('INVALID_PARAMETER', 'Send the header Accept: text/event-stream')
      const client = { token: presentedToken(ctx) ?? '', address: clientAddressOf(ctx, trustedProxies) }
      return serveSubscription(ctx, deps, { ...client, command: [Buffer.from('MONITOR')] })
    },
  }
}
