// The services of a single node without HTTP listeners, with an in-memory state machine and no replication.
import { silentLog } from '../../../src/base/log.ts'
import type { Log } from '../../../src/base/log.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { Config } from '../../../src/config/config.ts'
import { openCacheState } from '../../../src/cache/cache-state.ts'
import type { BlobStorage } from '../../../src/services/files/blob-storage.ts'
import type { CommonParts } from '../../../src/services/parts.ts'
import { Proposer } from '../../../src/services/requests/proposer.ts'
import { ReadGate } from '../../../src/services/requests/read-gate.ts'
import { createServices } from '../../../src/services/services.ts'
import type { Services } from '../../../src/services/services.ts'
import { StateMachine } from '../../../src/state/state-machine.ts'
import { ReplaceableMemoryStore } from '../memory/replaceable-memory-store.ts'
import { CACHE_BYTES_MAX, startCache } from './start-cache.ts'
import { configOf } from './config-of.ts'
import { MemoryBlobFiles } from '../memory/memory-blob-files.ts'
import { SingleNodeAdmin } from './single-node-admin.ts'
import { SingleNodeReplicator } from './single-node-replicator.ts'
import { unwatched } from './unwatched.ts'
import { VirtualClock } from '../virtual-clock.ts'

export interface ServiceNode {
  readonly services: Services
  readonly state: StateMachine
  readonly replicator: SingleNodeReplicator
  readonly clock: VirtualClock
}

/** `state`: the state of a previous node, to reuse it with a different configuration. */
export async function serviceNode(
  options: {
    readonly config?: Config
    readonly state?: StateMachine
    readonly clock?: VirtualClock
    readonly blobFiles?: BlobStorage
    readonly log?: Log
    /** False if the test starts it. */
    readonly startsCache?: boolean
    readonly cacheBytesMax?: number
    readonly heapBytes?: number
  } = {},
): Promise<ServiceNode> {
  const state = options.state ?? (await StateMachine.open(new ReplaceableMemoryStore()))
  const clock = options.clock ?? new VirtualClock()
  const replicator = new SingleNodeReplicator(state, clock)
  const config = options.config ?? configOf()
  const clusterAdmin = new SingleNodeAdmin()
  const log = options.log ?? silentLog
  const deps = { config, clock, random: systemRandom, log, reader: state.reader, replicator, clusterAdmin }
  const services = createServices({
    ...unwatched(clock),
    ...deps,
    ...(options.heapBytes === undefined ? {} : { heapBytes: options.heapBytes }),
    snapshots: state,
    cacheState: await openCacheState(state, options.cacheBytesMax ?? CACHE_BYTES_MAX),
    blobFiles: options.blobFiles ?? new MemoryBlobFiles(),
    version: '1.2.3',
  })
  state.setChangeListener(services.changes)
  if (options.startsCache !== false) await startCache(services.cacheGroup)
  return { services, state, replicator, clock }
}

/** For services that a test creates itself. */
export function sharedDeps({
  clock,
  replicator,
  services: { cacheGroup, locks },
  state: { reader },
}: ServiceNode): CommonParts {
  const proposer = new Proposer({ cacheGroup, clock, locks, reader, replicator })
  const readGate = new ReadGate({ cacheGroup, clock, locks, reader, replicator })
  return { clock, random: systemRandom, log: silentLog, reader, readGate, replicator, proposer }
}
