// Limits the number of connections that a node's listeners accept. Each connection uses a file descriptor, and a node that cannot open its
// next log file has to stop. Clients therefore only get the descriptors that the node does not need itself. Each
// connection also uses some heap.
import { readFile } from 'node:fs/promises'
import type { Log } from '../base/log.ts'
import type { Config } from '../config/config.ts'
import { heapBytesMax } from '../config/heap-size.ts'
import { HEAP_BYTES_PER_CONNECTION } from '../services/fairness/client-memory.ts'

/** Reserved for the log, the database, a snapshot being received, connections to other nodes, and the runtime. */
const RESERVED_DESCRIPTORS = 128

/** Public, private, ops and raft. Each has its own share, so that clients cannot block probes or other nodes. */
const LISTENERS_MIN = 4

const CONNECTIONS_ENOUGH = 1_000

const OPEN_FILES_LIMIT = /^Max open files +(\d+)/m

/** Maximum number of connections per listener. Infinity if the system does not report how many files a process can open. */
export async function connectionsPerListener(hasRedis: boolean): Promise<number> {
  const limits = await readFile('/proc/self/limits', 'utf8').catch(() => '')
  const descriptorCount = OPEN_FILES_LIMIT.exec(limits)?.[1]
  if (descriptorCount === undefined) return Number.POSITIVE_INFINITY
  return Math.max(
    1,
    Math.floor((Number(descriptorCount) - RESERVED_DESCRIPTORS) / (LISTENERS_MIN + (hasRedis ? 1 : 0))),
  )
}

const connectionsInHeap = (): number => Math.floor(heapBytesMax() / HEAP_BYTES_PER_CONNECTION)

/** Returns `config` with at most `connectionsMax` connections per listener, and fewer if the heap is small. */
export function limitConnections(config: Config, connectionsMax: number): Config {
  const { limits } = config
  return {
    ...config,
    limits: { ...limits, connectionsMax: Math.min(limits.connectionsMax, connectionsMax, connectionsInHeap()) },
  }
}

/** Reports a limit that an application can reach. A higher one would only distract from what else a node prints when it starts. */
export function reportLimit({ limits }: Config, connectionsMax: number, log: Log): void {
  if (connectionsInHeap() < Math.min(limits.connectionsMax, connectionsMax)) {
    const fields = { configured: limits.connectionsMax, connectionsMax: connectionsInHeap() }
    log.info(fields, 'the size of the heap allows fewer connections than limits.connectionsMax')
    return
  }
  if (connectionsMax >= Math.min(limits.connectionsMax, CONNECTIONS_ENOUGH)) return
  const fields = { configured: limits.connectionsMax, connectionsMax }
  log.info(fields, 'the open file limit (ulimit -n) allows fewer connections than limits.connectionsMax')
}
