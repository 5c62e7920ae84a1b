// Reads between two writes of a pipeline go with those writes. Otherwise, each change between reading and writing would take a round trip.
import { must } from '../base/assert.ts'
import { ARGUMENT_BYTES, BRIEF_BYTES_MAX } from '../executor/main-thread.ts'
import { hasFlag } from '../redis/commands/command.ts'
import type { UpdateOperation } from '../redis/commands/plan.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import { readFetched } from '../state/fetching.ts'
import { BriefReads } from './brief-reads.ts'
import { isDirect } from './direct-write.ts'
import { onlyReads, placesOfReads } from './request.ts'
import type { Request } from './request.ts'

/** In the units of BriefWork. This is about thirty pages. */
const WORK_BYTES_MAX = 512 * 1024
/** These do not count as work, because a write can have as many. */
const FREE_ARGUMENTS_MAX = 512
/** The reply of a job enters the log with its receipt. It can be this much larger than the command. */
export const REPLY_BYTES_MAX = 1024
const TRIALS_PER_TURN = 32

/** The size is infinite for a long read. */
const replySizes = new WeakMap<Request, number>()

/** Ends a group of writes before a read would hold up all writers of the tenant, or put a large reply into the log. */
export async function untilCostlyRead(
  connection: RedisConnection,
  group: readonly Request[],
): Promise<readonly Request[]> {
  let [end, hasTried, hasJob, hasLargeReply, hasFilled] = [0, false, false, false, false]
  for (const [at, request] of group.entries()) {
    const isRead = onlyReads(request)
    if (isRead) {
      if (hasFilled) break
      if (!replySizes.has(request)) {
        if (hasTried) await connection.nextTurn()
        await tryOut(
          connection,
          group.slice(at).filter((one) => onlyReads(one) && !replySizes.has(one)),
        )
        hasTried = true
      }
      const replyBytes = must(replySizes.get(request), 'it has been tried')
      if (replyBytes === Infinity) break
      hasLargeReply ||= replyBytes > request.args.reduce((sum, { length }) => sum + length, REPLY_BYTES_MAX)
    }
    // A trial says nothing about a read after that.
    hasFilled ||= hasFlag(request.command, 'fills-key')
    hasJob ||= !isDirect(request)
    if (hasJob && hasLargeReply) break
    if (!isRead) end = at + 1
  }
  return group.slice(0, end)
}

/** Tries the first read, and as many others as fit into one turn. This node may be a little behind, which changes no result. */
async function tryOut(connection: RedisConnection, reads: readonly Request[]): Promise<void> {
  const { caller, deps } = connection
  let spentBytes = 0
  const measure = (read: Request): void => {
    if (read !== reads[0] && spentBytes + WORK_BYTES_MAX > BRIEF_BYTES_MAX) return
    const { replyBytes, workBytes } = costOf(connection, read)
    spentBytes += workBytes
    replySizes.set(read, replyBytes)
  }
  await Promise.all(
    reads.slice(0, TRIALS_PER_TURN).map((read) =>
      readFetched(deps.reader, caller.tenantId, () => measure(read), placesOfReads([read]))
        // On its own, the read reports what is wrong with its record.
        .catch(() => replySizes.set(read, Infinity)),
    ),
  )
}

function costOf(connection: RedisConnection, read: Request): { replyBytes: number; workBytes: number } {
  const { caller, deps } = connection
  const long = { replyBytes: Infinity, workBytes: WORK_BYTES_MAX }
  if (read.plan === null) {
    const bytesMax = WORK_BYTES_MAX + Math.min(read.args.length, FREE_ARGUMENTS_MAX) * ARGUMENT_BYTES
    const trial = new BriefReads(connection, deps.reader, bytesMax)
    const reply = trial.tryOut(read, 0)
    if (reply === null) return long
    return { replyBytes: Buffer.isBuffer(reply) ? reply.length : 0, workBytes: bytesMax - trial.leftBytes }
  }
  let replyBytes = 0
  for (const { key, rangeIn, space, withValue } of read.plan.operations as readonly UpdateOperation[]) {
    const record = withValue ? deps.reader.get(space, caller.tenantId, key, 0, true) : undefined
    const sizeBytes = record?.collection?.sizeBytes ?? record?.value.length ?? 0
    const [start, end] = rangeIn?.(sizeBytes) ?? [0, sizeBytes]
    replyBytes += end - start
    if (replyBytes > WORK_BYTES_MAX) return long
  }
  return { replyBytes, workBytes: replyBytes + read.args.length * ARGUMENT_BYTES }
}
