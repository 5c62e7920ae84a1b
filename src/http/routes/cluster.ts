// The routes that root uses to inspect the cluster, change its membership and back it up.
import { pipeline } from 'node:stream/promises'
import type { Timer } from '../../base/clock.ts'
import { InsiError } from '../../base/errors.ts'
import { CLUSTER } from '../../contract/cluster-routes.ts'
import { COMPACTION_PROGRESS } from '../../contract/cluster-view.ts'
import type { CompactionProgress, StepPlan } from '../../contract/cluster-view.ts'
import { insiError } from '../../contract/errors.ts'
import type { Backup, BackupKind } from '../../services/backup/backups.ts'
import { publicStatusOf } from '../../services/monitoring/public-views.ts'
import type { Caller } from '../../services/requests/caller.ts'
import { binaryHeaders, streamHeaders } from '../answers.ts'
import type { Handlers, HttpDeps, RequestContext } from '../context.ts'
import { consistencyOf } from '../field-types.ts'
import { parseInput } from '../input.ts'
import { callerOf } from '../middleware/authenticate.ts'
import { REQUEST_WORDS, invalidField, readFields } from '../request-fields.ts'
import type { FieldWords } from '../request-fields.ts'
import { abortSignalOf, routeHandler, writerOf } from '../route-handler.ts'

/** Longer than a node waits for a leader, which it reports in the status. Shorter than clients wait for the status. */
const STATUS_WAIT_MS_MAX = 7_000
/** Progress that has not changed is sent again after this time, so that proxies keep the connection. */
const PROGRESS_REPEAT_MS = 5_000

const JOIN_WORDS: FieldWords = { ...REQUEST_WORDS, missing: () => 'Missing followerId or followerAddr parameters' }

export function clusterHandlers(deps: HttpDeps): Handlers {
  const { blobs, cluster, logFeed } = deps.services
  const hasCluster = (): boolean => deps.replicator.status().clusterId !== null
  const step = (type: StepPlan['action']): Handlers =>
    routeHandler(CLUSTER[type], ({ plan, ...fields }, { caller }) => {
      // Without the ID, the leader asks the node for it, which proves that the node has the instance secret.
      if (caller.role !== undefined && 'memberId' in fields && fields.memberId !== null)
        throw insiError('PERMISSION_DENIED', 'Only root can set member_id. Start the node, and leave it out')
      return cluster.step({ type, ...fields }, plan, caller.audit)
    })
  const statusFor = ({ isUnconfirmed }: Caller) =>
    isUnconfirmed ? cluster.status().then(publicStatusOf) : cluster.status()
  return {
    ...routeHandler(CLUSTER.status, (_input, { caller }) => statusFor(caller)),
    ...routeHandler(CLUSTER.members, (_input, { caller }) => statusFor(caller)),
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
    ...routeHandler(CLUSTER.checkLocation, ({ empty, problem }) => {
      deps.onLocationChecked(empty ? null : (problem ?? 'the backup location is not empty'))
      return { hasCluster: hasCluster() }
    }),
    ...routeHandler(CLUSTER.witnessReport, ({ deletedTenants, tenantIds, ...others }) => {
      if (!hasCluster())
        deps.onWitnessReport({ ...others, deletedTenants: deletedTenants ?? [], tenantIds: tenantIds ?? [] })
      return { hasCluster: hasCluster() }
    }),
    ...routeHandler(CLUSTER.makeWay, ({ durationMs }) => {
      cluster.makeWay(durationMs)
      return { hasCluster: hasCluster() }
    }),
    ...routeHandler(CLUSTER.replace, ({ heldThrough, storingNode, value, ...order }) =>
      deps.onReplacement({
        ...order,
        heldThrough: heldThrough ?? 0,
        storingNode: storingNode ?? '',
        value: value ?? '',
      }),
    ),
    'cluster.compact': (ctx) => compact(ctx, deps),
    'cluster.backup': (ctx) => sendBackup(ctx, deps, 'backup'),
    'cluster.logBase': (ctx) => sendBackup(ctx, deps, 'base'),
    'cluster.log': async (ctx) => {
      const { local, wait, ...position } = parseInput(readFields(ctx), CLUSTER.log)
      // The client has asked for the wait, so it is no latency.
      const onWaited = (waitedMs: number) => void (ctx.state.startedMs += waitedMs)
      const page = await logFeed.page({ ...position, isLocal: local }, wait ? onWaited : undefined)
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

async function compact(ctx: RequestContext, { clock, services }: HttpDeps): Promise<void> {
  const { res } = ctx
  const { audit } = writerOf(ctx, CLUSTER.compact)
  const { ignoreArchive } = parseInput(readFields(ctx), CLUSTER.compact)
  let sent = { json: '', atMs: 0 }
  const send = (progress: CompactionProgress): void => {
    const next = { json: JSON.stringify(COMPACTION_PROGRESS.toWire(progress)), atMs: clock.monotonicMs() }
    if (next.json === sent.json && next.atMs < sent.atMs + PROGRESS_REPEAT_MS) return
    if (!res.headersSent) res.writeHead(200, streamHeaders(ctx))
    res.write(`data: ${next.json}\n\n`)
    sent = next
  }
  try {
    for await (const progress of services.compaction.compact(ignoreArchive, audit)) {
      if (res.destroyed) break
      send(progress)
      if (progress.state === 'working' && services.leaving.isStopping) throw insiError('NODE_STOPPING')
    }
  } catch (error) {
    if (!res.headersSent || !(error instanceof InsiError)) throw error
    send({ state: 'failed', text: error.message, errorType: error.code })
  }
  res.end()
}

async function sendBackup(ctx: RequestContext, { clock, services }: HttpDeps, kind: BackupKind): Promise<void> {
  const { res } = ctx
  const sendStatus = (): void => (res.headersSent ? undefined : res.writeHead(200, binaryHeaders(ctx)).flushHeaders())
  const dueMs = clock.monotonicMs() + STATUS_WAIT_MS_MAX
  let timer: Timer | undefined
  const onWait = (): void => {
    if (clock.monotonicMs() >= dueMs) sendStatus()
    else timer ??= clock.after(dueMs - clock.monotonicMs(), sendStatus)
  }
  const client = { signal: abortSignalOf(res), onWait }
  let backup: Backup | undefined
  try {
    backup = await services.backups.begin(callerOf(ctx), consistencyOf(ctx, readFields(ctx)), kind, client)
    sendStatus()
    await pipeline(backup.chunks(), res, { signal: backup.signal })
    await backup.end()
  } catch (error) {
    if (!res.headersSent) throw error
    // Breaking the connection is now the only way to tell the client that the backup is incomplete.
    res.destroy()
    await backup?.end(error)
  } finally {
    timer?.cancel()
  }
}
