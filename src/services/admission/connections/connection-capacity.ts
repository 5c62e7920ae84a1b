// Divides the sockets that a node can afford between its listeners. A few are reserved for each listener, so that clients cannot block
// probes or operators. The rest goes to those that need it.
import type { LimitName } from '../../../base/errors.ts'
import type { Listener } from '../../../contract/route.ts'
import { HEAP_BYTES_PER_CONNECTION } from '../memory/client-memory.ts'

const LISTENERS = ['public', 'private', 'ops', 'redis'] as const satisfies readonly (Listener | 'redis')[]
const RESERVED_MAX = 256
const RESERVED_SHARE_MAX = 1 / 10

/** An eighth of the files that clients can use is for uploads and downloads. */
export const BLOB_FILES_PER_SOCKET = 1 / 7

const LIMIT_OF_LACK = { files: 'openFiles', heap: 'connectionHeap', room: 'connections' } as const

export interface NoCapacityLeft {
  readonly code: 'TOO_MANY_CONNECTIONS'
  readonly limit: LimitName
  readonly text: string
}

/** The capacity that one listener has. */
export interface ListenerCapacity {
  /** Open sockets. See accepting.ts. */
  count: number
  /** How many it can have, given what the others have at the moment. */
  readonly countMax: number
  /** Says why there is no room for more than `allowedCount`, which is `countMax` or a share of it. */
  refusal(allowedCount: number): NoCapacityLeft
}

export interface ConnectionLimits {
  /** For each listener. */
  readonly connectionsMax: number
  /** For all of them together, and for other nodes. */
  readonly socketsMax: number
  /** The limit of the heap, which may have lowered `connectionsMax`. */
  readonly heapBytes?: number
}

/** For each listener, also the one for other nodes. */
export const reservedSockets = (socketsMax: number): number =>
  Math.max(1, Math.min(RESERVED_MAX, Math.floor(socketsMax * RESERVED_SHARE_MAX)))

export function createConnectionCapacities({ connectionsMax, heapBytes = Infinity, socketsMax }: ConnectionLimits) {
  const lack = (connectionsMax + 1) * HEAP_BYTES_PER_CONNECTION > heapBytes ? 'heap' : 'room'
  const reserved = reservedSockets(socketsMax)
  const capacities = LISTENERS.map((): ListenerCapacity => {
    const leftByOthers = (): number =>
      capacities.reduce(
        (left, one) => left - (one === capacity ? 0 : Math.max(reserved, one.count)),
        socketsMax - reserved,
      )
    const capacity = {
      count: 0,
      get countMax() {
        return Math.min(connectionsMax, Math.max(reserved, leftByOthers()))
      },
      refusal(allowedCount: number): NoCapacityLeft {
        const lacking = leftByOthers() < connectionsMax ? 'files' : lack
        const text = `this node has no ${lacking} for more. The limit is ${allowedCount}`
        return { code: 'TOO_MANY_CONNECTIONS', limit: LIMIT_OF_LACK[lacking], text }
      },
    }
    return capacity
  })
  return Object.fromEntries(LISTENERS.map((name, at) => [name, capacities[at]])) as Record<
    (typeof LISTENERS)[number],
    ListenerCapacity
  >
}
