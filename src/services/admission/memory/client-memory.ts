// Divides the memory of a node between the things that clients can make it hold. docs/reference/MEMORY.md lists them.
import { LimitError } from '../../../base/errors.ts'
import {
  ARRIVING_BYTES_MAX,
  ARRIVING_BYTES_PER_TENANT_MAX,
  BLOB_TRANSFER_BYTES,
  UNREAD_BYTES_MAX,
  UNREAD_BYTES_PER_TENANT_MAX,
} from '../../../contract/limits.ts'
import { ByteBudget } from './byte-budget.ts'

/** The rest is for the node itself, for buffers of a fixed size, and for a second copy of the cache while one is sent or received. */
export const HEAP_SHARES = {
  cache: 1 / 4,
  requests: 1 / 4,
  /** Most of this is outside the heap. See streams/events/outlets.ts. */
  streams: 1 / 4,
  keys: 1 / 16,
  /** For each HTTP listener. */
  pipelined: 1 / 16,
  unfinishedHeaders: 1 / 64,
} as const

/** A listener accepts one connection for this much heap. An idle one needs less than a tenth of it. */
export const HEAP_BYTES_PER_CONNECTION = 60 * 1024

const MIB = 1024 * 1024
/** The default of `limits.commandMemory`. Large commands run in threads, so this is in addition to the heap. */
const COMMAND_SHARE = 1 / 5
const [COMMAND_MIB_MIN, COMMAND_MIB_MAX] = [64, 256]

/** Each transfer also has an open file, so a larger heap does not allow more. */
const [TRANSFERS_SHARE, TRANSFERS_BYTES_MAX] = [1 / 4, 300 * MIB]
const SOCKETS_PER_FILE = 5

export const defaultCommandBytes = (heapBytes: number): number =>
  MIB * Math.min(COMMAND_MIB_MAX, Math.max(COMMAND_MIB_MIN, Math.floor((heapBytes * COMMAND_SHARE) / MIB)))

/** For all Redis clients of a node together. With a small heap, it is less, but still enough for one client that is far behind. */
const UNREAD_MESSAGES_BYTES_MAX = 128 * MIB
const unreadMessagesBytes = (heapBytes: number): number =>
  Math.min(UNREAD_MESSAGES_BYTES_MAX, Math.max(40 * MIB, heapBytes / 8))

export type ClientMemory = ReturnType<typeof createClientMemory>

/** All listeners share these budgets. `heapBytes` is the limit of the heap. */
export function createClientMemory(heapBytes: number, commandBytesMax: number, socketsMax = Infinity) {
  const scale = Math.max(1, commandBytesMax / 2 / ARRIVING_BYTES_PER_TENANT_MAX)
  return {
    /** Requests and commands in progress, and what connections and streams keep between them. */
    requests: new ByteBudget(heapBytes * HEAP_SHARES.requests),
    /** Events, changes and results that subscribers, watchers and pages have not received yet. */
    streams: new ByteBudget(heapBytes * HEAP_SHARES.streams),
    /** The keys that Redis clients cache, and the changes of keys that they have not been told yet. */
    keys: new ByteBudget(heapBytes * HEAP_SHARES.keys),
    /** Outside the heap: the buffers of uploads and downloads. */
    transfers: new ByteBudget(
      Math.min(heapBytes * TRANSFERS_SHARE, TRANSFERS_BYTES_MAX, (socketsMax / SOCKETS_PER_FILE) * BLOB_TRANSFER_BYTES),
    ),
    /** Outside the heap: bodies and commands that have not been processed yet. */
    arriving: new ByteBudget(scale * ARRIVING_BYTES_MAX, scale * ARRIVING_BYTES_PER_TENANT_MAX),
    /** Outside the heap: messages that Redis clients have not read yet. See redis/session/outbox.ts. */
    messages: new ByteBudget(unreadMessagesBytes(heapBytes)),
    /** Outside the heap: responses that clients have not read yet. */
    unread: new ByteBudget(Math.max(UNREAD_BYTES_MAX, 1.5 * commandBytesMax), scale * UNREAD_BYTES_PER_TENANT_MAX),
  }
}

export function outOfClientMemory(): Error {
  return new LimitError(
    'requestMemory',
    'OVERLOADED',
    'Your requests and connections use too much memory on this node. Nothing was changed',
  )
}
