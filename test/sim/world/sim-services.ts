// Runs the production services on a simulated node: the cache, subscribers, watchers, the executor, and the removal of deleted tenants.
import { delay } from '../../../src/base/clock.ts'
import type { Clock } from '../../../src/base/clock.ts'
import type { Log } from '../../../src/base/log.ts'
import type { Random } from '../../../src/base/random.ts'
import { THRESHOLDS } from '../../../src/executor/batch-limits.ts'
import type { Thresholds } from '../../../src/executor/batch-limits.ts'
import type { Replica } from '../../../src/replication/replica/replica.ts'
import { openCacheState } from '../../../src/cache/cache-state.ts'
import type { CacheState } from '../../../src/cache/cache-state.ts'
import type { CommitTime } from '../../../src/services/admission/commit-time.ts'
import { createServices } from '../../../src/services/services.ts'
import type { Services } from '../../../src/services/services.ts'
import type { StateMachine } from '../../../src/state/state-machine.ts'
import { configOf } from '../../support/nodes/config-of.ts'
import { unwatched } from '../../support/nodes/unwatched.ts'
import { mountBlobFiles } from './sim-blob-files.ts'
import type { SimDisk } from './sim-disk.ts'
import type { WriteBehindStore } from '../../../src/storage/write-behind.ts'
import { simRedis } from './sim-redis.ts'
import type { SimRedis } from './sim-redis.ts'

const CONFIG = configOf()
export const CACHE_SIZE_BYTES = 512 * 1024
/** How long services may take to stop, like in production. */
const STOP_MS_MAX = 2_000

export interface SimServices {
  readonly services: Services
  readonly cache: CacheState
  readonly redis: SimRedis
  start(): void
  /** Resolves after STOP_MS_MAX at the latest. */
  stop(): Promise<void>
}

export async function createSimServices(
  {
    clock,
    commitTime,
    disk,
    threadMsPerByte,
    log,
    random,
    thresholds = THRESHOLDS,
  }: {
    readonly clock: Clock
    readonly random: Random
    readonly disk: SimDisk
    readonly log: Log
    readonly commitTime: CommitTime | undefined
    readonly threadMsPerByte: number
    readonly thresholds: Thresholds | undefined
  },
  state: StateMachine,
  replica: Replica,
): Promise<SimServices> {
  const cache = await openCacheState(state, CACHE_SIZE_BYTES)
  const services = createServices({
    ...unwatched(clock),
    ...(commitTime && { commitTime }),
    config: CONFIG,
    clock,
    random,
    log,
    reader: state.reader,
    replicator: replica,
    clusterAdmin: replica.admin,
    snapshots: state,
    cacheState: cache,
    blobFiles: mountBlobFiles(disk.blobFiles, clock, random),
    version: '1.2.3',
    liveMembers: () => liveMembersOf(replica),
  })
  state.setChangeListener(services.changes)
  const redisDeps = { clock, config: CONFIG, random, reader: state.reader, replicator: replica, services }
  // The threads of the single executable cannot read the database.
  const database = random.int(4) === 0 ? undefined : () => (state.loaded.store as WriteBehindStore).behind
  return {
    services,
    cache,
    redis: simRedis({ ...redisDeps, log, thresholds, version: '1.2.3' }, database, threadMsPerByte),
    start: () => {
      services.upkeep.start()
      services.subscriptions.start()
      services.cacheGroup.start()
    },
    stop: async () => {
      const ended = Promise.all([services.subscriptions.stop(), services.upkeep.stop(), services.cacheGroup.stop()])
      await Promise.race([ended, delay(clock, STOP_MS_MAX)])
    },
  }
}

function liveMembersOf(replica: Replica): ReadonlySet<string> | null {
  const raft = replica.raftStatus()
  if (raft === undefined || raft.role !== 'leader') return null
  const live = [...raft.peers].filter(([, peer]) => peer.active).map(([memberId]) => memberId)
  return new Set([replica.status().memberId, ...live])
}
