// What a node makes of an archiver's requests, and of its silence.
import { Readable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { readPages } from '../../../../src/archive/formats/log-page.ts'
import type { LogEntry } from '../../../../src/archive/formats/log-page.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { insiError } from '../../../../src/contract/errors.ts'
import { LogFeed } from '../../../../src/services/backup/log-feed.ts'
import type { LogFeedDeps } from '../../../../src/services/backup/log-feed.ts'
import { ProtectionService } from '../../../../src/services/backup/protection.ts'
import type { ProtectionDeps } from '../../../../src/services/backup/protection.ts'
import { StopPhases } from '../../../../src/services/maintenance/stop-phases.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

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

test('a copy of a running member gives the archiver nothing', async () => {
  const feed = new LogFeed({
    backup: { location: null },
    replicator: { status: () => ({ clusterId: 'aaaaaaaa', quarantined: null, isCopy: true }) },
    snapshots: { spans: { all: [] }, loaded: { applied: { index: 9, stateHash: 1 } } },
  } as unknown as LogFeedDeps)
  const request = { after: 9, archivedCluster: null, archivedIndex: null, archivedMs: null, problem: null }
  await expect(feed.page({ ...request, isLocal: true })).rejects.toMatchObject({ code: 'NO_LEADER' })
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

test.each([
  ['usable', 7_500, 7_500],
  ['usable', 0, 5_000],
  ['faulty', 7_500, 8_800],
  [null, 7_500, 8_800],
])('with the location %s, a wait for a silent archiver from %d ms ends at %d ms', async (location, fromMs, endMs) => {
  const clock = new VirtualClock()
  const signalMs = clock.monotonicMs()
  const phases = new StopPhases(clock, 5_000)
  const feed = new LogFeed({
    clock,
    log: silentLog,
    backup: { location },
    replicator: { readBarrier: async () => {} },
    snapshots: { loaded: { applied: { index: 9 } } },
  } as unknown as LogFeedDeps)
  phases.beginStop()
  phases.beginDrain()
  clock.advance(fromMs)
  feed.archiver = { through: 8, problem: null, atMs: clock.monotonicMs() - 2_000 }
  const handedOver = feed.handOver(phases, location === 'usable')
  do await nextTurn()
  while (clock.step())
  expect([await handedOver, clock.monotonicMs() - signalMs]).toEqual([false, endMs])
})

test.each([true, false])('a node that stops relies on the archiver only if it has a leader: %s', async (hasLeader) => {
  const clock = new VirtualClock()
  const feed = new LogFeed({
    clock,
    replicator: { readBarrier: () => (hasLeader ? Promise.resolve() : Promise.reject(insiError('NO_LEADER'))) },
    snapshots: { loaded: { applied: { index: 9 } } },
  } as unknown as LogFeedDeps)
  feed.archiver = { through: 9, problem: null, atMs: clock.monotonicMs() - 2_000 }
  const handedOver = feed.handOver(new StopPhases(clock, 5_000), true)
  do await nextTurn()
  while (clock.step())
  expect(await handedOver).toBe(hasLeader)
})

describe('a request that waits', () => {
  function waiting(isLocal: boolean, after = 9) {
    const clock = new VirtualClock()
    const applied = { index: 9, stateHash: 1 }
    const entries: LogEntry[] = []
    const feed = new LogFeed({
      clock,
      log: silentLog,
      backup: { location: null, restore: null, restoreCluster: null },
      blobs: { delayRemovals: () => {} },
      replicator: { readBarrier: async () => {}, status: () => ({ clusterId: 'aaaaaaaa', quarantined: null }) },
      snapshots: { spans: { all: [] }, loaded: { applied } },
      appliedEntries: () => entries,
    } as unknown as LogFeedDeps)
    const request = { after, archivedCluster: 'aaaaaaaa', archivedIndex: 9, archivedMs: 1, problem: null, isLocal }
    const startMs = clock.monotonicMs()
    const timed = <Result>(result: Result) => ({ result, atMs: clock.monotonicMs() - startMs })
    const answer = feed.page(request, () => {}).then(timed)
    const finish = async () => {
      do await nextTurn()
      while (clock.step())
      const { atMs, result } = await answer
      return { ...(await readPages(Readable.from([result])))[0], atMs }
    }
    const apply = (sizeBytes: number): void => {
      entries.push({ index: ++applied.index, term: 1, kind: 'noop', data: new Uint8Array(sizeBytes) })
      feed.onApplied()
    }
    return { apply, clock, feed, finish, timed }
  }

  test.each([
    ['an empty entry', false, 0, 700],
    ['a change, if it is local', true, 1, 700],
    ['its time, if it is local and the entry is empty', true, 0, 3_000],
  ])('ends with %s', async (_, isLocal, sizeBytes, atMs) => {
    const { apply, clock, finish } = waiting(isLocal)
    await nextTurn()
    clock.advance(700)
    apply(sizeBytes)
    expect(await finish()).toMatchObject({ after: 9, through: 10, atMs })
  })

  test('is answered at once by a node that is behind', async () => {
    expect(await waiting(true, 10).finish()).toMatchObject({ through: 9, atMs: 0 })
  })

  test.each([
    ['has stored everything', false, 2_500],
    ['has vanished', true, 3_020],
  ])('says at once that the node stops, whose archiver %s', async (_, lacksEntry, endMs) => {
    const { apply, clock, feed, finish, timed } = waiting(true)
    clock.advance(2_500)
    if (lacksEntry) apply(0)
    const handedOver = feed.handOver(new StopPhases(clock, 0), true).then(timed)
    expect(await finish()).toMatchObject({ ending: 'stopping', atMs: 2_500 })
    expect(await handedOver).toEqual({ result: !lacksEntry, atMs: endMs })
  })
})
