// The routes that show a tenant what its application does, and how much of its quotas is left.
import { delay } from '../../base/clock.ts'
import type { NetworkList } from '../../base/network-list.ts'
import { insiError } from '../../contract/errors.ts'
import { keyFields } from '../../contract/encoded-key.ts'
import { COLLECTIONS, MONITOR, TRAFFIC } from '../../contract/insight-routes.ts'
import {
  ACTIVITY_COLLECTIONS_MAX,
  ACTIVITY_INTERVAL_MS,
  ACTIVITY_ROWS_MAX,
  ITERATE_LIMIT_DEFAULT,
  WAITING_MS_MAX,
} from '../../contract/limits.ts'
import { OWN_LIMITS } from '../../contract/report-route.ts'
import { TRUNCATED_HEADER } from '../../contract/route.ts'
import { requireEverything, requireMonitor, requireTeam } from '../../services/access/grants.ts'
import type { Caller } from '../../services/requests/caller.ts'
import { KeyedSemaphore } from '../../services/requests/keyed-semaphore.ts'
import type { Handlers, HttpDeps } from '../context.ts'
import { wantsEventStream } from '../event-handshake.ts'
import { sendStreamHead } from '../event-stream.ts'
import { callerOf, presentedToken } from '../middleware/authenticate.ts'
import { clientAddressOf } from '../middleware/filter-address.ts'
import { routeHandler } from '../route-handler.ts'
import { serveSubscription } from './redis-subscriptions.ts'

const TRUNCATED = [TRUNCATED_HEADER, 'true']

const rowsOf = (limit: number | null): number => Math.min(limit || ITERATE_LIMIT_DEFAULT, ACTIVITY_ROWS_MAX)

export function activityHandlers(deps: HttpDeps, trustedProxies: NetworkList): Handlers {
  const turns = new KeyedSemaphore<string>({ runningMax: 1, waitingMax: WAITING_MS_MAX / ACTIVITY_INTERVAL_MS })
  const inTurn = <Result>(queue: string, work: () => Promise<Result>): Promise<Result> =>
    new Promise((resolve, reject) => {
      const turn = () => Promise.all([work().then(resolve, reject), delay(deps.clock, ACTIVITY_INTERVAL_MS)])
      turns.run(queue, turn).catch(reject)
    })
  const begin = (caller: Caller, report: string): Promise<void> => {
    requireEverything(caller)
    return inTurn(`${caller.tenantId} ${report}`, () => Promise.resolve())
  }
  const reportsFor = (caller: Caller, report: string) => begin(caller, report).then(() => deps.activityOf(caller))
  return {
    ...routeHandler(OWN_LIMITS, async ({ report }, { caller, consistency }) => {
      requireTeam(caller)
      const own = await deps.services.limits.own(caller, consistency)
      // Each API key and account has its own queue, so that one device cannot keep the report from the team.
      const queue = `${caller.presentedKeyUuid} ${caller.account?.name ?? ''}`
      return report ? { ...own, report: await inTurn(queue, () => deps.reportOf(caller)) } : own
    }),
    ...routeHandler(COLLECTIONS, async (input, { caller, consistency, headers, signal }) => {
      await begin(caller, 'collections')
      const limit = Math.min(rowsOf(input.limit), ACTIVITY_COLLECTIONS_MAX)
      const { all, mayHaveMore } = await deps.services.collections.list(caller, {
        limit,
        consistency,
        signal,
        readGroups: deps.readGroups,
      })
      if (mayHaveMore) headers.push(...TRUNCATED)
      return { collections: all.map((one) => ({ ...one, ...keyFields(one.name) })) }
    }),
    ...routeHandler(TRAFFIC.clients, async ({ limit }, { caller, headers }) => {
      const report = await (await reportsFor(caller, 'clients')).clients(rowsOf(limit))
      if (report.count > report.clients.length) headers.push(...TRUNCATED)
      return report
    }),
    ...routeHandler(TRAFFIC.slow, async ({ limit }, { caller, headers }) => {
      const count = rowsOf(limit)
      const { commands, groups, silentNodes } = await (await reportsFor(caller, 'slow')).slow(count + 1)
      if (Math.max(commands.length, groups.length) > count) headers.push(...TRUNCATED)
      return { commands: commands.slice(0, count), groups: groups.slice(0, count), silentNodes }
    }),
    ...routeHandler(TRAFFIC.hotKeys, async ({ limit }, { caller, headers }) => {
      const count = rowsOf(limit)
      const report = await (await reportsFor(caller, 'hotKeys')).hotKeys(count + 1)
      if (report.keys.length > count) headers.push(...TRUNCATED)
      return { ...report, keys: report.keys.slice(0, count) }
    }),
    [MONITOR.name]: (ctx) => {
      requireMonitor(callerOf(ctx))
      if (ctx.req.method === 'HEAD') return sendStreamHead(ctx)
      if (!wantsEventStream(ctx.req)) throw insiError('INVALID_PARAMETER', 'Send the header Accept: text/event-stream')
      const client = { token: presentedToken(ctx) ?? '', address: clientAddressOf(ctx, trustedProxies) }
      return serveSubscription(ctx, deps, { ...client, command: [Buffer.from('MONITOR')] })
    },
  }
}
