// How much a batch can use. Clients only meet the limits of a huge job, because a job that exceeds the others runs again with the next size.
import { PEER_MESSAGE_SIZE_BYTES_MAX } from '../base/peer-message-size.ts'
import { BRIEF_KEYS_MAX, GUARDED_COMMANDS_MAX } from '../contract/limits.ts'
import { MIB } from '../redis/lua/lua-stack.ts'
import type { BatchLimits } from './formats.ts'

/** From which size on jobs and their replies need several log entries or messages. The simulation passes tiny ones. */
export const THRESHOLDS = {
  keyCountMax: BRIEF_KEYS_MAX,
  /** Of a job on the leader, so that it fits into a receipt. */
  replyBytesMax: 2.5 * MIB,
  /** A larger request is fetched as a parcel. */
  workBytesMax: (PEER_MESSAGE_SIZE_BYTES_MAX * 3) / 4,
  partRecordsMax: 500,
}
export type Thresholds = Readonly<typeof THRESHOLDS>

/** All that one log entry can take. */
export const ENTRY_LIMITS: BatchLimits = {
  isLarge: false,
  keyCountMax: GUARDED_COMMANDS_MAX,
  changedBytesMax: 32 * MIB,
  usedBytesMax: Infinity,
  memoryBytesMax: 32 * MIB,
  replyBytesMax: 4 * MIB,
  partRecordsMax: 0,
}

/** Other tenants would notice the time that a larger log entry takes. */
const BRIEF_CHANGES_BYTES_MAX = 1.5 * MIB

/** A read on the client's node can return this much, however small the heap is. */
const LOCAL_REPLY_BYTES_MIN = 65 * MIB

/** A large job needs several log entries. A huge one also needs so much memory or time that a node runs one at a time. */
export type JobSize = 'ordinary' | 'large' | 'huge'

interface Kind {
  readonly size: JobSize
  readonly isLocal: boolean
  /** Whether its changes could take a large commit. */
  readonly canLock: boolean
}

export function batchLimitsOf(
  { canLock, isLocal, size }: Kind,
  commandBytesMax: number,
  thresholds: Thresholds,
): BatchLimits {
  const large = (memoryBytesMax: number, usedBytesMax: number): BatchLimits => ({
    ...thresholds,
    isLarge: true,
    memoryBytesMax,
    usedBytesMax,
    changedBytesMax: memoryBytesMax,
    replyBytesMax: Math.floor(memoryBytesMax / 2),
  })
  if (size === 'huge') return large(Math.max(commandBytesMax, isLocal ? 2 * LOCAL_REPLY_BYTES_MIN : 0), Infinity)
  if (size === 'large') return large(ENTRY_LIMITS.memoryBytesMax, ENTRY_LIMITS.memoryBytesMax)
  if (isLocal) return { ...ENTRY_LIMITS, replyBytesMax: ENTRY_LIMITS.memoryBytesMax / 2 }
  return canLock ? { ...ENTRY_LIMITS, ...thresholds, changedBytesMax: BRIEF_CHANGES_BYTES_MAX } : ENTRY_LIMITS
}
