// Sends a flush to the executor, and makes sure that the audit log has it.
import { InsiError, asError } from '../base/errors.ts'
import { insiError } from '../contract/errors.ts'
import { UNWANTED } from '../executor/formats.ts'
import { routeOf } from '../redis/commands/access.ts'
import { databasesOf, prefixesOf } from '../redis/nodes/stored-keys.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import { requireAccess, requireLists } from '../services/access/grants.ts'
import { VALUES_DELETED } from '../services/requests/audit-note.ts'
import type { Caller } from '../services/requests/caller.ts'
import { databasesInBits } from '../state/database-keys.ts'
import { jobOf, partOf, replyOf } from './job.ts'
import type { DispatchContext, Request } from './request.ts'

/** For a flush outside of scripts and transactions. The leader records it. */
export async function runFlush(context: DispatchContext, request: Request): Promise<void> {
  const { answer, connection, jobs, report } = context
  const isAudited = request.context.space === 'value' || request.command.name === 'FLUSHALL'
  const auditOrigin = isAudited ? JSON.stringify(auditedCallerOf(connection).audit?.origin) : ''
  const job = { ...jobOf(context, [partOf(request)]), auditOrigin, isWanted: () => !connection.hasQuit }
  const outcome = await jobs.run(job).catch(asError)
  if (outcome === UNWANTED) return
  if (outcome instanceof InsiError && outcome.code === 'CACHE_FULL')
    return answer(request, await flushInSteps(context, request))
  if (outcome instanceof Error) throw outcome
  if (isAudited) report(outcome)
  answer(request, replyOf(outcome))
}

/** There are no large commits for a restored cache that does not fit into memory. */
async function flushInSteps({ connection }: DispatchContext, { command, context }: Request): Promise<Buffer> {
  const { services } = connection.deps
  const audited = connection.auditedCaller(routeOf('deleteRange', context.space))
  const all = command.name === 'FLUSHALL' ? databasesOf(connection.deps, audited) : [connection.database]
  requireLists(requireAccess(audited, routeOf('deleteRange', context.space)), context)
  let hasDeleted = false
  try {
    for (const database of all) {
      const access = requireAccess(audited, routeOf('deleteRange', database.space))
      services.settings.requireFlushable(audited, database.space)
      const store = database.space === 'value' ? services.values : services.cache
      for (const prefix of prefixesOf({ access, database }))
        for (let isDone = false; !isDone; hasDeleted = true) isDone = (await store.deleteRange(audited, prefix)).done
    }
  } catch (error) {
    throw hasDeleted ? insiError('OUTCOME_UNKNOWN') : error
  }
  return Buffer.from('+OK\r\n')
}

/** Adds the databases that a job has flushed to the audit log. */
export async function auditFlushes(
  connection: RedisConnection,
  flushedBits: number,
  afterIndex: number,
): Promise<void> {
  const { audit, tenantId, kind } = auditedCallerOf(connection)
  const tenant = kind === 'root' ? 'root' : (connection.deps.reader.tenant(tenantId)?.name ?? null)
  for (const db of databasesInBits(flushedBits))
    await audit?.note({
      action: VALUES_DELETED,
      entity: tenant,
      target: '',
      details: { db, after_revision: afterIndex || null },
    })
}

const auditedCallerOf = (connection: RedisConnection): Caller =>
  connection.auditedCaller(routeOf('deleteRange', 'value'))
