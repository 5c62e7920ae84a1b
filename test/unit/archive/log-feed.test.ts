// What a node makes of an archiver that asks for entries which it does not have.
import { LogFeed } from '../../../src/services/cluster/log-feed.ts'
import type { LogFeedDeps } from '../../../src/services/cluster/log-feed.ts'
import { ProtectionService } from '../../../src/services/cluster/protection.ts'
import type { ProtectionDeps } from '../../../src/services/cluster/protection.ts'

test.each([
  ['this cluster is a gap', 'bbbbbbbb', 7],
  ['the cluster before a restore is no gap', 'aaaaaaaa', 0],
])('an old position in %s', async (_, archivedCluster, gapMs) => {
  const feed = new LogFeed({
    backup: {},
    blobs: { delayRemovals: () => {} },
    replicator: {
      wallTimeMs: 7,
      readBarrier: async () => {},
      status: () => ({ clusterId: 'bbbbbbbb-1', quarantined: null }),
    },
    snapshots: { spans: { all: [] }, loaded: { applied: { index: 100, stateHash: 0 } } },
  } as unknown as LogFeedDeps)
  await feed.page({ after: 5, archivedCluster, archivedIndex: null, archivedMs: null, problem: null, isLocal: false })
  expect(feed.gapMs).toBe(gapMs)
})

test('protection is unknown while a new archiver looks for its base', async () => {
  const deps = {
    clock: { monotonicMs: () => 0 },
    backup: { archiveLog: true, location: null, restore: null, restoreCluster: null },
    blobs: {},
    replicator: { wallTimeMs: 1_000, status: () => ({ clusterId: 'aaaaaaaa', quarantined: null }) },
    snapshots: { spans: { all: [] }, loaded: { applied: { index: 9, stateHash: 1 } } },
  } as unknown as LogFeedDeps & ProtectionDeps
  const logFeed = new LogFeed(deps)
  const protection = new ProtectionService({ ...deps, logFeed })
  const report = async (archivedIndex: number, problem: string | null = null) => {
    await logFeed.page({ after: 9, archivedCluster: null, archivedIndex, archivedMs: 1_000, problem, isLocal: true })
    return protection.current
  }
  expect(await report(9)).toMatchObject({ problem: null })
  expect(await report(0)).toBeUndefined()
  expect(await report(0, 'no base')).toMatchObject({ problem: 'no base' })
  expect(await report(9)).toMatchObject({ problem: null })
})
