// Limits the number of connections that a node's listeners accept. Each connection uses a file descriptor, and a node that cannot open its
// next log file has to stop. Clients therefore only get the descriptors that the node does not need itself. Each
// connection also uses some heap.
import { readFile } from 'node:fs/promises'
import type { Log } from '../base/log.ts'
import type { Config } from '../config/config.ts'
import { heapBytesMax } from '../config/heap-tuning.ts'
import {
  BLOB_FILES_PER_SOCKET,
  createConnectionCapacities,
} from '../services/admission/connections/connection-capacity.ts'
import { HEAP_BYTES_PER_CONNECTION } from '../services/admission/memory/client-memory.ts'

/** Reserved for the log, the database, a snapshot being received, connections to other nodes, and the runtime. */
const RESERVED_DESCRIPTORS = 128

const OPEN_FILES_LIMIT = /^Max open files +(\d+)/m

/** For all listeners together. Infinity if the system does not report how many files a process can open. */
export async function affordableSockets(): Promise<number> {
  const limits = await readFile('/proc/self/limits', 'utf8').catch(() => '')
  const descriptorCount = OPEN_FILES_LIMIT.exec(limits)?.[1]
  if (descriptorCount === undefined) return Number.POSITIVE_INFINITY
  return Math.max(1, Math.floor((Number(descriptorCount) - RESERVED_DESCRIPTORS) / (1 + BLOB_FILES_PER_SOCKET)))
}

const connectionsInHeap = (): number => Math.floor(heapBytesMax() / HEAP_BYTES_PER_CONNECTION)

/** Returns `config` with fewer connections per listener if the heap is small. */
export function limitConnections(config: Config): Config {
  const { limits } = config
  return { ...config, limits: { ...limits, connectionsMax: Math.min(limits.connectionsMax, connectionsInHeap()) } }
}

/** Says if a listener accepts fewer connections than configured, even while the others are idle. */
export function reportLimit({ limits: { connectionsMax: configured } }: Config, socketsMax: number, log: Log): void {
  const inFiles = createConnectionCapacities({ connectionsMax: configured, socketsMax }).public.countMax
  const connectionsMax = Math.min(inFiles, connectionsInHeap())
  if (connectionsMax === configured) return
  const cause = connectionsMax < inFiles ? 'the size of the heap' : 'the open file limit (ulimit -n)'
  log.info({ configured, connectionsMax }, `${cause} allows fewer connections than limits.connectionsMax`)
}
