// Cuts a pipeline into groups of commands that go the same way together.
import { must } from '../../base/assert.ts'
import {
  OPERATIONS_BYTES_MAX,
  PROCESSED_OPERATIONS_PER_ENTITY_MAX,
  REDIS_COMMANDS_AT_ONCE_MAX,
} from '../../contract/limits.ts'
import { withoutWaiting } from '../../state/fetching.ts'
import type { UpdateOperation } from '../commands/plan.ts'
import { COMMANDS } from '../commands/table.ts'
import type { Place } from '../executor/formats.ts'
import { word } from '../protocol/arguments.ts'
import type { RedisConnection } from '../session/connection.ts'
import { isDirect } from './direct-write.ts'
import { operationsOf, wayFor } from './request.ts'
import type { Request } from './request.ts'

/** More reads in a row are faster on their own than as a part of the writes around them. */
const READS_BETWEEN_WRITES_MAX = 64
/** Arguments of commands that share a commit. The rest of it is for what each operation adds. */
const GROUP_BYTES_MAX = OPERATIONS_BYTES_MAX / 2

/** Whether a command can be in a group with others. */
export function isGroupable([name]: readonly Buffer[]): boolean {
  const one = COMMANDS.get(word(name))
  return one !== undefined && one.access !== null && (one.serve ?? one.list ?? one.wait) === undefined
}

/** Maximum size of the values of reads that go through the log only to save a round trip. */
const JOINED_BYTES_MAX = 64 * 1024

export interface Grouping {
  readonly operationsMax: number
  /** Whether a read on its own would have to ask another node first. */
  readonly isReadingRemote: boolean
  readonly areSmall: (reads: readonly Request[]) => boolean
}

/** The group that begins with the request at `start`. */
export function groupAt(
  requests: readonly Request[],
  start: number,
  { areSmall, isReadingRemote, operationsMax }: Grouping,
): readonly Request[] {
  const isReading = onlyReads(must(requests[start], 'it is in range'))
  const readsAlone = () => runAt(requests, start, Math.min(PROCESSED_OPERATIONS_PER_ENTITY_MAX, operationsMax), 'reads')
  if (isReading && !isReadingRemote) return readsAlone()
  const run = runAt(requests, start, Math.min(REDIS_COMMANDS_AT_ONCE_MAX, operationsMax), 'writes')
  const first = run.findIndex((one) => !onlyReads(one))
  if (first === -1) return readsAlone()
  const end = run.findLastIndex((one) => !onlyReads(one)) + 1
  // The reads around the writes save their own round trip, unless they would turn direct writes into jobs.
  const areJobs = !run.slice(first, end).every(isDirect)
  const canJoin = (reads: readonly Request[]): boolean =>
    reads.length === 0 || ((areJobs || reads.every(isDirect)) && areSmall(reads))
  if (!canJoin(run.slice(0, first))) return readsAlone()
  const isLastRun = start + run.length === requests.length
  return isReadingRemote && isLastRun && canJoin(run.slice(end)) ? run : run.slice(0, end)
}

/** Whether this node has the keys of the reads in memory, and they are small. It may be a little behind, which only costs time. */
export function areKeysSmall({ caller, deps }: RedisConnection, reads: readonly Request[]): boolean {
  const places = [...(operationsOf(reads) as UpdateOperation[]), ...reads.flatMap((one) => one.places)]
  let sizeBytes = 0
  const fits = ({ key, space }: Place): boolean => {
    const record = deps.reader.get(space, caller.entityId, key, 0, true)
    sizeBytes += record?.collection?.sizeBytes ?? record?.value.length ?? 0
    return sizeBytes <= JOINED_BYTES_MAX
  }
  try {
    return withoutWaiting((all) => all.every(fits), places)
  } catch {
    // On its own, the read waits for its record, or reports what is wrong with it.
    return false
  }
}

export const onlyReads = (request: Request): boolean => wayFor(request) === 'read'

/** The requests from `start` on that fit together: only reads, or writes with few reads around each. */
function runAt(
  requests: readonly Request[],
  start: number,
  countMax: number,
  of: 'reads' | 'writes',
): readonly Request[] {
  let end = start
  let count = 0
  let sizeBytes = 0
  let readCount = 0
  for (let request = requests[end]; request?.error === null; request = requests[(end += 1)]) {
    count += request.plan?.operations.length ?? 1
    for (const { length } of request.args) sizeBytes += length
    readCount = onlyReads(request) ? readCount + 1 : 0
    const belongs = of === 'reads' ? readCount > 0 : readCount <= READS_BETWEEN_WRITES_MAX
    if (!belongs || count > countMax || sizeBytes > GROUP_BYTES_MAX) break
  }
  return requests.slice(start, Math.max(end, start + 1))
}
