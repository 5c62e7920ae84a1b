// How much work a request is. One unit is what a small HTTP request costs the cluster.
import type { Space } from '../../contract/limits.ts'

export const BYTES_PER_UNIT = 4 * 1024

export const UNITS = {
  httpRequest: 1,
  /** A refused request does not wait for a commit. It counts double, so that fewer of them fit into a turn. */
  refusal: 2,
  /** The commands that a Redis client has sent together. */
  redisRequest: 1 / 4,
  operation: 1 / 8,
  jsonValue: 1 / 32,
  delivery: 1 / 16,
  /** Each millisecond that a script, a long command or a list runs. */
  runningMs: 2,
  /** Each millisecond of a request that is alone in its queue. Otherwise, a client that waits for slow replies would look idle. */
  awaitedMs: 1 / 200,
  receivedByte: 1 / BYTES_PER_UNIT,
  /** Replies and files do not pass through the log. */
  sentByte: 1 / 4 / BYTES_PER_UNIT,
  fileByte: 1 / 4 / BYTES_PER_UNIT,
} as const

/** Each kind has its own queue, so that reads do not wait for the disk, and values not for the cache. `other` may take any time. */
export const WORK_KINDS = [
  'valueRead',
  'valueWrite',
  'cacheRead',
  'cacheWrite',
  'valueJob',
  'cacheJob',
  'largeJob',
  'file',
  'refusal',
  'other',
] as const
export type WorkKind = (typeof WORK_KINDS)[number]
export const WRITE_KINDS: ReadonlySet<WorkKind> = new Set(['valueWrite', 'cacheWrite', 'largeJob'])
/** For the executor, with few bytes. */
export const JOB_KINDS: ReadonlySet<WorkKind> = new Set(['valueJob', 'cacheJob'])

export function workKindOf(space: Space | 'blob' | undefined, isRead: boolean): WorkKind {
  if (space === 'cache') return isRead ? 'cacheRead' : 'cacheWrite'
  return isRead ? 'valueRead' : 'valueWrite'
}

/** Larger work has its own queues, so that a tenant's small requests do not wait for it. */
export const SMALL_UNITS_MAX = 5
