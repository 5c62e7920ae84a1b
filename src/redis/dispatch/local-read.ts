// The way for reads, which the client's own node answers. Long ones run in a thread.
import { asError } from '../../base/errors.ts'
import type { CommandResult } from '../../state/commands/commands.ts'
import { NotFetched } from '../../state/fetching.ts'
import type { PlannedOperation, UpdateOperation } from '../commands/plan.ts'
import type { Outcome, Place, Submitted } from '../executor/formats.ts'
import { BriefReads } from './brief-reads.ts'
import { jobOf, partOf, replyOf } from './job.ts'
import { REPLY_BYTES_AT_ONCE, operationsOf } from './request.ts'
import type { Errand, Request } from './request.ts'

/** Of the values that a command or transaction reads without a thread. */
const READ_BYTES_MAX = 8 * 1024 * 1024

/** Answers at least the first request. */
export async function readLocally(errand: Errand, requests: readonly Request[]): Promise<void> {
  const { answer, caller, connection } = errand
  const { transactions } = connection.deps.services
  const places: Place[] = operationsOf(requests) as UpdateOperation[]
  for (const request of requests) for (const place of request.places) places.push(place)
  const long = await transactions.read(caller, places, (read, entries) => {
    let brief: BriefReads | undefined
    let hasAnswered = false
    try {
      for (const request of requests) {
        const { plan } = request
        const reply =
          plan === null ? (brief ??= new BriefReads(connection, entries)).run(request) : readAll(plan.operations, read)
        if (reply === null) return request
        answer(request, reply)
        hasAnswered = true
        if (connection.out.sizeBytes > REPLY_BYTES_AT_ONCE) break
      }
    } catch (error) {
      // The rest becomes the next group.
      if (!hasAnswered || !(error instanceof NotFetched)) throw error
    }
    return null
  })
  if (long !== requests[0]) return
  const part = partOf(long)
  const reply = await readInThread(errand, jobOf(errand, [part])).then(replyOf, asError)
  answer(long, reply, part.command.report)
}

/** For a job that only reads the selected database. */
export function readInThread({ connection, jobs }: Errand, job: Submitted): Promise<Outcome> {
  const hasNoCopy = connection.database.space === 'cache' && connection.deps.services.cacheGroup.isBehind
  return hasNoCopy ? jobs.run(job) : jobs.runHere(job)
}

/** Null if it needs a thread. */
export function readAll(
  operations: readonly PlannedOperation[],
  read: (operation: UpdateOperation) => CommandResult,
): CommandResult[] | null {
  const results: CommandResult[] = []
  let sizeBytes = 0
  for (const operation of operations as readonly UpdateOperation[]) {
    const result = read(operation)
    const isLongString = !result.ok && result.code === 'VALUE_TOO_LARGE'
    if (result.ok) sizeBytes += result.record?.value?.length ?? 0
    if (sizeBytes > READ_BYTES_MAX || isLongString) return null
    results.push(result)
  }
  return results
}
