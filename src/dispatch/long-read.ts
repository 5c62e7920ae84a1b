// Reads many members of a collection in the main thread, a few pages in each turn. A thread would have to get all of them from here anyway.
import { must } from '../base/assert.ts'
import { foundAt } from '../executor/attempt.ts'
import type { CommandReport } from '../executor/command-reports.ts'
import type { RedisDeps } from '../redis/nodes/deps.ts'
import { usesSignedToken } from '../services/requests/caller.ts'
import { KeyedSemaphore } from '../services/requests/keyed-semaphore.ts'
import type { ReadSeries } from '../services/requests/read-gate.ts'
import type { Entries } from '../state/state-reader.ts'
import { BriefReads, isCold } from './brief-reads.ts'
import type { PausedRead } from './brief-reads.ts'
import { placesOfReads } from './request.ts'
import type { DispatchContext, Request } from './request.ts'

/** A larger read needs a thread, where its memory is counted. */
const SIZE_BYTES_MAX = 4 * 1024 * 1024
/** Each is of another tenant. The others wait before they begin, so they hold no memory. */
const RUNNING_MAX = 3
const COPIED_BYTES_PER_TURN = 256 * 1024

type Reply = Buffer | Error

const queues = new WeakMap<RedisDeps['reader'], Record<'all' | 'tenants', KeyedSemaphore>>()

/** Signed tokens only get a share of the time, which the executor measures. */
export function pausingReadsOf({ caller, connection }: DispatchContext, entries: Entries): BriefReads {
  const brief = new BriefReads(connection, entries)
  brief.mayPause = entries === connection.deps.reader && !isCold(connection) && !usesSignedToken(caller)
  return brief
}

/** Begins again when it is the tenant's turn. Null if it needs a thread. */
export async function readInTurns(
  context: DispatchContext,
  request: Request,
  paused: PausedRead,
  series: ReadSeries,
): Promise<{ reply: Reply; report: CommandReport } | null> {
  if (paused.sizeBytes() > SIZE_BYTES_MAX) return null
  const { caller, connection } = context
  const { clock, reader } = connection.deps
  const queue = queues.get(reader) ?? {
    all: new KeyedSemaphore({ runningMax: RUNNING_MAX, waitingMax: Infinity }),
    tenants: new KeyedSemaphore({ runningMax: 1, waitingMax: Infinity }),
  }
  queues.set(reader, queue)
  let runningMs = 0
  const timed = <Result>(work: () => Result): Result => {
    const startMs = clock.monotonicMs()
    const result = work()
    runningMs += clock.monotonicMs() - startMs
    return result
  }
  const hasToWait = !queue.tenants.isFree(caller.tenantId) || !queue.all.isFree(0)
  const read = async (): Promise<Reply | null> => {
    if (hasToWait) await connection.nextTurn()
    return connection.mayRun ? readAll(context, request, series, timed) : null
  }
  connection.ticket.leave()
  const reply = await queue.tenants.run(caller.tenantId, () => queue.all.run(0, read))
  return (
    reply && {
      reply,
      report: { jobAt: 0, commandAt: 0, runningMs: Math.floor(runningMs), calls: [], skippedCallCount: 0 },
    }
  )
}

/** The reply shows the collection as it was in the first turn. */
async function readAll(
  context: DispatchContext,
  request: Request,
  series: ReadSeries,
  timed: <Result>(work: () => Result) => Result,
): Promise<Reply | null> {
  const { caller, connection } = context
  const { reader, services } = connection.deps
  const { tenantId } = caller
  const places = placesOfReads([request])
  const head = must(places[0], 'the command names its key')
  const revisionOfHead = (): number => foundAt(reader, tenantId, head, services.clock.nowMs()).revision
  const begin = (_: unknown, entries: Entries) => {
    const brief = pausingReadsOf(context, entries)
    const reply = brief.run(request, 0)
    const { paused } = brief
    if (paused === undefined) return { reply }
    return {
      paused,
      revision: revisionOfHead(),
      store: reader.storeOf(head.space),
      frozen: reader.freeze(head.space, tenantId),
    }
  }
  const begun = await services.transactions.read(caller, places, begin, series)
  if (begun.paused === undefined) return begun.reply
  const { frozen, paused, revision, store } = begun
  // Every change rewrites the head. Until then, the store's copies of recent records save the lookups in the snapshot.
  const isUnchanged = (): boolean =>
    reader.storeOf(head.space) === store &&
    !services.locks.isLocked(tenantId, [head.space]) &&
    revision !== 0 &&
    revisionOfHead() === revision
  try {
    while (connection.mayRun && !isCold(connection) && paused.sizeBytes() <= 2 * SIZE_BYTES_MAX) {
      const parts = timed(() => paused.resume(isUnchanged() ? reader : frozen))
      if (parts !== undefined) return await joined(context, parts)
      await connection.nextTurn()
    }
    return null
  } catch {
    // The thread has room for a huge member, and reports what is wrong with a record.
    return null
  } finally {
    await frozen.close()
  }
}

async function joined({ connection }: DispatchContext, parts: readonly Buffer[]): Promise<Buffer> {
  const whole = Buffer.allocUnsafe(parts.reduce((sum, { length }) => sum + length, 0))
  let [at, pausedAt] = [0, 0]
  for (const part of parts) {
    at += part.copy(whole, at)
    if (at - pausedAt < COPIED_BYTES_PER_TURN) continue
    pausedAt = at
    await connection.nextTurn()
  }
  return whole
}
