// Sends a flush to the executor, and makes sure that the audit log has it.
import { VALUES_DELETED } from '../../services/core/audit-note.ts'
import type { Caller } from '../../services/core/caller.ts'
import { databasesInBits } from '../../state/database-keys.ts'
import { routeOf } from '../commands/access.ts'
import { UNWANTED } from '../executor/formats.ts'
import type { RedisConnection } from '../session/connection.ts'
import { jobOf, partOf, replyOf } from './job.ts'
import type { Errand, Request } from './request.ts'

/** For a flush outside of scripts and transactions. The leader records it, unless it runs an earlier release. */
export async function runFlush(errand: Errand, request: Request): Promise<void> {
  const { answer, connection, jobs, report } = errand
  const isAudited = request.context.space === 'value' || request.command.name === 'FLUSHALL'
  const auditOrigin = isAudited ? JSON.stringify(auditedCallerOf(connection).audit?.origin) : ''
  const job = { ...jobOf(errand, [partOf(request)]), auditOrigin, isWanted: () => !connection.hasQuit }
  const outcome = await jobs
    .run(job)
    .catch((error: unknown) => (error === UNWANTED ? null : Promise.reject(error as Error)))
  if (outcome === null) return
  if (isAudited) report(outcome)
  answer(request, replyOf(outcome))
}

/** Adds the databases that a job has flushed to the audit log. An older leader gives no `afterIndex`. */
export async function auditFlushes(
  connection: RedisConnection,
  flushedBits: number,
  afterIndex: number,
): Promise<void> {
  const { audit, entityId, kind } = auditedCallerOf(connection)
  const entity = kind === 'root' ? 'root' : (connection.deps.reader.entity(entityId)?.name ?? null)
  for (const db of databasesInBits(flushedBits))
    await audit?.note({
      action: VALUES_DELETED,
      entity,
      target: '',
      details: { db, after_revision: afterIndex || null },
    })
}

const auditedCallerOf = (connection: RedisConnection): Caller =>
  connection.auditedCaller(routeOf('deleteRange', 'value'))
