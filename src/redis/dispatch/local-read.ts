// The route for reads, which the client's own node answers. Long ones run in a thread.
import { asError } from '../../base/errors.ts'
import type { CommandResult } from '../../state/commands/commands.ts'
import type { PlannedOperation, UpdateOperation } from '../commands/plan.ts'
import type { Place } from '../executor/formats.ts'
import { Refusal } from '../protocol/errors.ts'
import type { RedisConnection } from '../session/connection.ts'
import { BriefReads } from './brief-reads.ts'
import { jobOf, partOf, replyOf } from './job.ts'
import { REPLY_BYTES_AT_ONCE, operationsOf } from './request.ts'
import type { Errand, Request } from './request.ts'

/** Values that one command or transaction can read. */
const READ_BYTES_MAX = 64 * 1024 * 1024

/** Answers at least the first request. */
export async function readLocally(errand: Errand, requests: readonly Request[]): Promise<void> {
  const { answer, caller, connection, jobs } = errand
  const { cacheGroup, transactions } = connection.deps.services
  const places: Place[] = operationsOf(requests) as UpdateOperation[]
  for (const request of requests) for (const place of request.places) places.push(place)
  const long = await transactions.read(caller, places, (read, entries) => {
    let brief: BriefReads | undefined
    for (const request of requests) {
      const { plan } = request
      const reply =
        plan === null
          ? (brief ??= new BriefReads(connection, entries)).run(request)
          : readAll(connection, plan.operations, read)
      if (reply === null) return request
      answer(request, reply)
      if (connection.out.sizeBytes > REPLY_BYTES_AT_ONCE) break
    }
    return null
  })
  if (long !== requests[0]) return
  const job = jobOf(errand, [partOf(long)])
  const hasNoCopy = long.context.space === 'cache' && cacheGroup.isBehind
  answer(long, await (hasNoCopy ? jobs.run(job) : jobs.runHere(job)).then(replyOf, asError))
}

export function readAll(
  { tenant }: RedisConnection,
  operations: readonly PlannedOperation[],
  read: (operation: UpdateOperation) => CommandResult,
): CommandResult[] | Error {
  const results: CommandResult[] = []
  let sizeBytes = 0
  for (const operation of operations as readonly UpdateOperation[]) {
    const result = read(operation)
    const record = result.ok ? result.record : undefined
    if (record === undefined) tenant.missCount += 1
    else tenant.hitCount += 1
    sizeBytes += record?.value?.length ?? 0
    if (sizeBytes > READ_BYTES_MAX)
      return new Refusal(`ERR the values are too large to read at once. The limit is ${READ_BYTES_MAX} bytes`)
    results.push(result)
  }
  return results
}
