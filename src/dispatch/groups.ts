// Cuts a pipeline into groups. Whatever has arrived shares one commit, unless it must wait for something else, or the group is full.
import { must } from '../base/assert.ts'
import {
  BRIEF_KEYS_MAX,
  OPERATIONS_BYTES_MAX,
  REDIS_COMMANDS_AT_ONCE_MAX,
  REDIS_READS_AT_ONCE_MAX,
} from '../contract/limits.ts'
import type { Later } from '../redis/commands/call.ts'
import { waitOf } from '../redis/commands/command.ts'
import { COMMANDS } from '../redis/commands/table.ts'
import { word } from '../redis/protocol/arguments.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import { requireQueueable } from './exec.ts'
import type { WholeTransaction } from './exec.ts'
import { withinBudget } from './joined-reads.ts'
import { onlyReads } from './request.ts'
import type { Request } from './request.ts'

/** Of the arguments in one log entry. The rest of it is for what each operation adds. */
const ARGUMENTS_BYTES_MAX = OPERATIONS_BYTES_MAX / 2

type Args = readonly Buffer[]

export type Arrived = Args | WholeTransaction

/**
 * Takes what has arrived, up to a command that must wait for those before it: one that blocks, lists keys, or works with the session. A
 * transaction does the latter, unless it has arrived whole, and has only commands that could be taken. `first` has already been taken, and the
 * result is empty if that runs alone.
 */
export function takeArrived(connection: RedisConnection, first?: Args): Arrived[] {
  const arrived: Arrived[] = []
  /** MULTI and the commands after it. */
  const open: Args[] = []
  let [argumentCount, sizeBytes] = [0, 0]
  const add = (args: Args): boolean => {
    const named = COMMANDS.get(word(args[0]))
    const command = named?.children?.get(word(args[1])) ?? named
    if (command === undefined) return false
    if (command.name === (open.length === 0 ? 'MULTI' : 'EXEC')) {
      if (args.length > 1 || connection.transaction.watched.length > 0) return false
      const multi = open.shift()
      if (multi === undefined) open.push(args)
      else arrived.push({ multi, queued: open.splice(0), exec: args })
      argumentCount = sizeBytes = 0
      return true
    }
    if ((command.plan ?? command.run ?? command.script) === undefined) return false
    if (open.length === 0) {
      // A command without data has nothing to wait for if it comes first.
      if ((args === first && command.access === null) || waitOf(command, args) !== null) return false
      arrived.push(args)
      return true
    }
    argumentCount += args.length
    for (const { length } of args) sizeBytes += length
    if (argumentCount >= BRIEF_KEYS_MAX || sizeBytes > ARGUMENTS_BYTES_MAX || !isQueueable(connection, args))
      return false
    open.push(args)
    return true
  }
  if (first !== undefined && !add(first)) return arrived
  connection.following(add)
  if (open.length > 0) connection.putBack(first !== undefined && arrived.length === 0 ? open.slice(1) : open)
  return arrived
}

function isQueueable(connection: RedisConnection, args: Args): boolean {
  try {
    requireQueueable(connection, args)
    return true
  } catch {
    return false
  }
}

/** The group that begins with the request at `start`. It has only reads, or begins and ends with a write. */
export function groupAt(
  connection: RedisConnection,
  requests: readonly Request[],
  start: number,
  operationsMax: number,
): Later<readonly Request[]> {
  const isReading = onlyReads(must(requests[start], 'it is in range'))
  const countMax = Math.min(operationsMax, isReading ? REDIS_READS_AT_ONCE_MAX : REDIS_COMMANDS_AT_ONCE_MAX)
  let end = start + 1
  let count = 0
  let sizeBytes = 0
  const add = ({ args, plan }: Request): void => {
    count += plan?.operations.length ?? 1
    for (const { length } of args) sizeBytes += length
  }
  for (let at = start; ; at += 1) {
    const request = requests[at]
    if (request?.error !== null) break
    if (request.transaction === undefined) add(request)
    else request.transaction.queued.forEach(add)
    const onlyReading = onlyReads(request)
    if (count > countMax || sizeBytes > ARGUMENTS_BYTES_MAX || (isReading && !onlyReading)) break
    if (onlyReading === isReading) end = at + 1
  }
  const group = requests.slice(start, end)
  return isReading || group.length === 1 ? group : withinBudget(connection, group)
}

/** The leading requests of the same kind. A transaction is always returned alone. */
export function firstRunOf(requests: readonly Request[], kindOf: (request: Request) => unknown): readonly Request[] {
  const first = must(requests[0], 'a group is not empty')
  if (first.transaction !== undefined) return [first]
  const kind = kindOf(first)
  const end = requests.findIndex((one) => one.transaction !== undefined || kindOf(one) !== kind)
  return end === -1 ? requests : requests.slice(0, end)
}
