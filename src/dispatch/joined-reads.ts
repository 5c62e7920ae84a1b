// Reads between two writes of a pipeline go with those writes, as far as the group's budget allows. The client's node tries them first.
import { must } from '../base/assert.ts'
import { latin1Of } from '../base/latin1.ts'
import { ARGUMENT_BYTES, BRIEF_BYTES_MAX } from '../executor/main-thread.ts'
import type { Later } from '../redis/commands/call.ts'
import { hasFlag, keyNamesOf } from '../redis/commands/command.ts'
import type { UpdateOperation } from '../redis/commands/plan.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import { readFetched } from '../state/fetching.ts'
import { BriefReads } from './brief-reads.ts'
import { isDirect } from './direct-write.ts'
import { commandsOf, onlyReads, placesOfReads } from './request.ts'
import type { Request } from './request.ts'

/** For the work of a group's reads, which holds up all writers of the tenant, and for those of their replies that enter the log. */
const BUDGET_BYTES = 256 * 1024
/** The cache has little room for receipts. Larger replies would push out the results of its idempotency keys. */
const CACHE_REPLY_BYTES_MAX = 1024
/** A byte in the log is sent to each node, and synced there. That costs about this many units of BriefWork. */
const WORK_PER_BYTE = 32
/** A trial ends after this much, in the units of BriefWork. Such a read fits into no group. */
const WORK_BYTES_MAX = 512 * 1024
/** These do not count as work, because a write can have as many. */
const FREE_ARGUMENTS_MAX = 512
const TRIALS_PER_TURN = 32
const EARLY_TRIALS_MAX = 256

interface Cost {
  readonly replyBytes: number
  readonly workBytes: number
}

const LONG: Cost = { replyBytes: Infinity, workBytes: Infinity }
const costs = new WeakMap<Request, Cost>()

const isRead = (one: Request): boolean => one.error === null && one.command.access !== null && onlyReads(one)
const namesOf = ({ args, command }: Request): string[] => keyNamesOf(command, args).map((one) => latin1Of(one))

/** Ends a group of writes with the last one that its budget reaches. The first always fits. */
export function withinBudget(connection: RedisConnection, group: readonly Request[]): Later<readonly Request[]> {
  const reads = commandsOf(group).filter(isRead)
  return reads.length === 0 ? group : untilSpent(connection, group, reads)
}

async function untilSpent(
  connection: RedisConnection,
  group: readonly Request[],
  reads: readonly Request[],
): Promise<readonly Request[]> {
  const filled = new Set<string>()
  let [end, readCount, replyBytes, workBytes, hasTried, hasJob] = [1, 0, 0, 0, false, false]
  for (const [at, request] of group.entries()) {
    const isWrite = !onlyReads(request)
    for (const one of request.transaction?.queued ?? [request]) {
      if (hasFlag(one.command, 'fills-key')) for (const name of namesOf(one)) filled.add(name)
      if (one !== reads[readCount]) continue
      if (!costs.has(one)) {
        if (hasTried) await connection.nextTurn()
        await tryOut(connection, reads.slice(readCount, readCount + TRIALS_PER_TURN))
        hasTried = true
      }
      readCount += 1
      // A trial says nothing about a key that is filled in the meantime, so a read that can stay out of the log waits for that.
      const mustWait = !isWrite && filled.size > 0 && namesOf(one).some((name) => filled.has(name))
      const cost = mustWait ? LONG : must(costs.get(one), 'it has been tried')
      replyBytes +=
        one.context.space === 'cache' && cost.replyBytes > CACHE_REPLY_BYTES_MAX ? Infinity : cost.replyBytes
      workBytes += cost.workBytes
      if (workBytes > BUDGET_BYTES * WORK_PER_BYTE) break
    }
    // Only jobs have a receipt with their replies.
    hasJob ||= !isDirect(request)
    if (workBytes / WORK_PER_BYTE + (hasJob ? replyBytes : 0) > BUDGET_BYTES) break
    if (isWrite) end = at + 1
  }
  return group.slice(0, end)
}

/** The reads among `requests` whose trial had a larger reply, or has not ended. */
export async function readsLargerThan(
  connection: RedisConnection,
  requests: readonly Request[],
  replyBytes: number,
): Promise<Request[]> {
  const reads = requests.filter(isRead)
  if (!reads.every((one) => costs.has(one))) await tryOut(connection, reads.slice(0, EARLY_TRIALS_MAX))
  return reads.filter((one) => (costs.get(one)?.replyBytes ?? 0) > replyBytes)
}

/** Tries the first read, and as many others as fit into one turn. This node may be a little behind, which changes no result. */
async function tryOut(connection: RedisConnection, reads: readonly Request[]): Promise<void> {
  const { caller, deps } = connection
  let spentBytes = 0
  const measure = (read: Request): void => {
    if (read !== reads[0] && spentBytes + WORK_BYTES_MAX > BRIEF_BYTES_MAX) return
    const cost = costOf(connection, read)
    spentBytes += cost === LONG ? WORK_BYTES_MAX : cost.workBytes
    costs.set(read, cost)
  }
  await Promise.all(
    reads
      .filter((read) => !costs.has(read))
      .map((read) =>
        readFetched(deps.reader, caller.tenantId, () => measure(read), placesOfReads([read]))
          // On its own, the read reports what is wrong with its record.
          .catch(() => costs.set(read, LONG)),
      ),
  )
}

function costOf(connection: RedisConnection, read: Request): Cost {
  const { caller, deps } = connection
  if (read.plan === null) {
    const bytesMax = WORK_BYTES_MAX + Math.min(read.args.length, FREE_ARGUMENTS_MAX) * ARGUMENT_BYTES
    const trial = new BriefReads(connection, deps.reader, bytesMax)
    const reply = trial.tryOut(read, 0)
    if (reply === null) return LONG
    return { replyBytes: Buffer.isBuffer(reply) ? reply.length : 0, workBytes: bytesMax - trial.leftBytes }
  }
  let replyBytes = 0
  for (const { key, rangeIn, space, withValue } of read.plan.operations as readonly UpdateOperation[]) {
    const record = withValue ? deps.reader.get(space, caller.tenantId, key, 0, true) : undefined
    const sizeBytes = record?.collection?.sizeBytes ?? record?.value.length ?? 0
    const [start, end] = rangeIn?.(sizeBytes) ?? [0, sizeBytes]
    replyBytes += end - start
    if (replyBytes > WORK_BYTES_MAX) return LONG
  }
  return { replyBytes, workBytes: replyBytes + read.args.length * ARGUMENT_BYTES }
}
