// The path for reads, which the client's own node answers. Long ones take turns, or run in a thread.
import { must } from '../base/assert.ts'
import { asError } from '../base/errors.ts'
import { SEED_COUNT } from '../executor/formats.ts'
import type { Outcome, Submitted } from '../executor/formats.ts'
import type { PlannedOperation, UpdateOperation } from '../redis/commands/plan.ts'
import { mayBeLoad } from '../services/requests/backpressure.ts'
import type { ReadSeries } from '../services/requests/read-gate.ts'
import type { CommandResult } from '../state/commands/commands.ts'
import { NotFetched } from '../state/fetching.ts'
import type { Entries } from '../state/state-reader.ts'
import type { BriefReads } from './brief-reads.ts'
import { jobOf, partOf, replyOf } from './job.ts'
import { pausingReadsOf, readInTurns } from './long-read.ts'
import { REPLY_BYTES_AT_ONCE, placesOfReads } from './request.ts'
import type { DispatchContext, Request } from './request.ts'

/** Of the values that a command or transaction reads without a thread. */
const READ_BYTES_MAX = 8 * 1024 * 1024

/** Answers at least the first request. Many reads take several turns, which share a barrier. */
export async function readLocally(context: DispatchContext, requests: readonly Request[]): Promise<void> {
  const { answer, caller, connection } = context
  const { random, services } = connection.deps
  const series: ReadSeries = {}
  const isFull = (): boolean => connection.out.sizeBytes > REPLY_BYTES_AT_ONCE
  // A random choice has to stay the same while its pages are fetched.
  const seeds: number[] = []
  const seedAt = (at: number): number => (seeds[at] ??= random.int(SEED_COUNT))
  let next = 0
  let brief: BriefReads | undefined
  const readSome = (read: Parameters<typeof readAll>[1], entries: Entries): void => {
    const start = next
    brief = undefined
    try {
      for (let request = requests[next]; request !== undefined; request = requests[next]) {
        const reply = request.plan
          ? readAll(request.plan.operations, read)
          : (brief ??= pausingReadsOf(context, entries)).runWhole(request, seedAt(next))
        if (reply === null) return
        answer(request, reply)
        next += 1
        if (isFull()) return
      }
    } catch (error) {
      if (!(error instanceof NotFetched)) throw error
      if (next > start) return
      brief?.addMissing(error, requests.slice(next + 1), (at) => seedAt(next + 1 + at))
      throw error
    }
  }
  for (;;) {
    const start = next
    await services.transactions.read(caller, placesOfReads(requests.slice(start)), readSome, series)
    if (next === start) {
      const long = must(requests[start], 'it is in range')
      if (long.transaction !== undefined) return context.runAlone(long)
      const read = brief?.paused && (await readInTurns(context, long, brief.paused, series))
      if (!read) {
        const part = partOf(long)
        const reply = await readInThread(context, jobOf(context, [part])).then(replyOf, asError)
        if (mayBeLoad(reply)) throw reply
        return answer(long, reply, part.command.report)
      }
      answer(long, read.reply, read.report)
      next += 1
    }
    if (next === requests.length || isFull() || connection.hasQuit) return
    await connection.nextTurn()
  }
}

/** For a job that only reads the selected database. */
export function readInThread({ connection, jobs }: DispatchContext, job: Submitted): Promise<Outcome> {
  connection.ticket.leave()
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
