// The routes that root uses to inspect the cluster, change its membership and back it up.
import { pipeline } from 'node:stream/promises'
import { CLUSTER } from '../../contract/cluster-routes.ts'
import type { StepPlan } from '../../contract/cluster-view.ts'
import type { BackupKind } from '../../services/backups.ts'
import { binaryHeaders } from '../answers.ts'
import type { Handlers, HttpDeps, RequestContext } from '../context.ts'
import { consistencyOf } from '../field-types.ts'
import { parseInput } from '../input.ts'
import { callerOf } from '../middleware/authenticate.ts'
import { REQUEST_WORDS, invalidField, readFields } from '../request-fields.ts'
import type { FieldWords } from '../request-fields.ts'
import { routeHandler } from '../route-handler.ts'

const JOIN_WORDS: FieldWords = { ...REQUEST_WORDS, missing: () => 'Missing followerId or followerAddr parameters' }

export function clusterHandlers(deps: HttpDeps): Handlers {
  const { blobs, cluster, logFeed } = deps.services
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
    'cluster.backup': (ctx) => sendBackup(ctx, deps, 'backup'),
    'cluster.logBase': (ctx) => sendBackup(ctx, deps, 'base'),
    'cluster.log': async (ctx) => {
      const { after, archivedMs } = parseInput(readFields(ctx), CLUSTER.log)
      const page = await logFeed.page(after, archivedMs)
      ctx.res.writeHead(200, binaryHeaders(ctx)).end(page)
    },
    'cluster.logFile': async (ctx) => {
      const fields = readFields(ctx)
      const { contentId, sizeBytes } = parseInput(fields, CLUSTER.logFile)
      if (!/^[0-9a-f]{32}$/.test(contentId)) throw invalidField(fields, 'content_id', 'must be 32 hexadecimal digits')
      ctx.res.writeHead(200, binaryHeaders(ctx))
      // A broken connection tells the client to try again.
      await pipeline(blobs.contentWithId(contentId, sizeBytes), ctx.res).catch(() => ctx.res.destroy())
    },
  }
}

async function sendBackup(ctx: RequestContext, { services: { backups } }: HttpDeps, kind: BackupKind): Promise<void> {
  const backup = await backups.begin(callerOf(ctx), consistencyOf(ctx, readFields(ctx)), kind)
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
