// The routes that root uses to inspect the cluster, change its membership and back it up.
import { pipeline } from 'node:stream/promises'
import { CLUSTER } from '../../contract/cluster-routes.ts'
import type { StepPlan } from '../../contract/cluster-view.ts'
import { binaryHeaders } from '../answers.ts'
import type { Handlers, HttpDeps, RequestContext } from '../context.ts'
import { consistencyOf } from '../field-types.ts'
import { callerOf } from '../middleware/authenticate.ts'
import { REQUEST_WORDS, readFields } from '../request-fields.ts'
import type { FieldWords } from '../request-fields.ts'
import { routeHandler } from '../route-handler.ts'

const JOIN_WORDS: FieldWords = { ...REQUEST_WORDS, missing: () => 'Missing followerId or followerAddr parameters' }

export function clusterHandlers(deps: HttpDeps): Handlers {
  const { cluster } = deps.services
  const step = (type: StepPlan['action']): Handlers =>
    routeHandler(CLUSTER[type], ({ plan, ...fields }, { caller }) =>
      cluster.step({ type, ...fields }, plan, caller.audit),
    )
  return {
    ...routeHandler(CLUSTER.status, () => cluster.status()),
    ...routeHandler(CLUSTER.members, () => cluster.status()),
    ...step('transfer'),
    ...step('add'),
    ...step('promote'),
    ...step('demote'),
    ...step('remove'),
    ...routeHandler(CLUSTER.leave, ({ timeoutMs }) => cluster.leaveGate(timeoutMs)),
    ...routeHandler(
      CLUSTER.join,
      ({ followerId, followerAddr }, { caller }) => cluster.join(followerId, followerAddr, caller.audit),
      JOIN_WORDS,
    ),
    'cluster.backup': (ctx) => sendBackup(ctx, deps),
  }
}

async function sendBackup(ctx: RequestContext, { services: { backups } }: HttpDeps): Promise<void> {
  const backup = await backups.begin(callerOf(ctx), consistencyOf(ctx, readFields(ctx)))
  try {
    ctx.res.writeHead(200, binaryHeaders(ctx))
    await pipeline(backup.chunks(), ctx.res, { signal: backup.signal })
    await backup.end()
  } catch (error) {
    // The status has already been sent, so breaking the connection is the only way to tell the client that the backup is incomplete.
    ctx.res.destroy()
    await backup.end(error)
  }
}
