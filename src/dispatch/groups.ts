// Cuts a pipeline into groups of commands that take the same path together.
import { must } from '../base/assert.ts'
import { OPERATIONS_BYTES_MAX, REDIS_READS_AT_ONCE_MAX, REDIS_COMMANDS_AT_ONCE_MAX } from '../contract/limits.ts'
import { COMMANDS } from '../redis/commands/table.ts'
import { word } from '../redis/protocol/arguments.ts'
import { onlyReads } from './request.ts'
import type { Request } from './request.ts'

/** More reads in a row are faster on their own than as a part of the writes around them. */
const READS_BETWEEN_WRITES_MAX = 64
/** Arguments of commands that share a commit. The rest of it is for what each operation adds. */
const GROUP_BYTES_MAX = OPERATIONS_BYTES_MAX / 2

/** Whether a command can be in a group with others. */
export function isGroupable([name, child]: readonly Buffer[]): boolean {
  const named = COMMANDS.get(word(name))
  const one = named?.children?.get(word(child)) ?? named
  return one !== undefined && one.access !== null && (one.serve ?? one.list ?? one.wait) === undefined
}

/** The group that begins with the request at `start`. It has only reads, or begins and ends with a write. */
export function groupAt(requests: readonly Request[], start: number, operationsMax: number): readonly Request[] {
  const isReading = onlyReads(must(requests[start], 'it is in range'))
  const countMax = isReading ? REDIS_READS_AT_ONCE_MAX : REDIS_COMMANDS_AT_ONCE_MAX
  let end = start + 1
  let count = 0
  let sizeBytes = 0
  for (let at = start; at - end <= READS_BETWEEN_WRITES_MAX; at += 1) {
    const request = requests[at]
    if (request?.error !== null) break
    count += request.plan?.operations.length ?? 1
    for (const { length } of request.args) sizeBytes += length
    const onlyReading = onlyReads(request)
    if (count > Math.min(countMax, operationsMax) || sizeBytes > GROUP_BYTES_MAX || (isReading && !onlyReading)) break
    if (onlyReading === isReading) end = at + 1
  }
  return requests.slice(start, end)
}

/** The first requests, as far as they are of the same kind. */
export function firstRunOf(requests: readonly Request[], kindOf: (request: Request) => unknown): readonly Request[] {
  const kind = kindOf(must(requests[0], 'a group is not empty'))
  const end = requests.findIndex((one) => kindOf(one) !== kind)
  return end === -1 ? requests : requests.slice(0, end)
}
