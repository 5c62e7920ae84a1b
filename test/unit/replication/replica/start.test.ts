// Which log and state a replica accepts on startup.
import { silentLog } from '../../../../src/base/log.ts'
import { EMPTY_MEMBERSHIP } from '../../../../src/raft/membership.ts'
import type { SnapshotMeta } from '../../../../src/raft/types.ts'
import type { NodeIdentity } from '../../../../src/replication/identity/identity.ts'
import { SegmentedLog } from '../../../../src/replication/log/segmented-log.ts'
import { alignLogWithState, assertFresh } from '../../../../src/replication/membership/bootstrap.ts'
import type { PeerRequests } from '../../../../src/replication/peer-requests.ts'
import type { PeerTransport, ReplicatedState } from '../../../../src/replication/ports.ts'
import { Joining } from '../../../../src/replication/replica/joining.ts'
import type { JoiningDeps } from '../../../../src/replication/replica/joining.ts'
import { createSimDisk } from '../../../sim/world/sim-disk-fixture.ts'
import { REPLICA_DEFAULTS } from '../../../support/nodes/replica-defaults.ts'
import { SeededRandom } from '../../../support/seeded-random.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'
import { entryOf } from '../log/log-fixture.ts'

/** A log with the entries 1 to `lastIndex` of term 1, completely synced. */
async function openLog(lastIndex: number): Promise<{ log: SegmentedLog; run: <T>(promise: Promise<T>) => Promise<T> }> {
  const { disk, random, run } = createSimDisk(1)
  const log = await run(SegmentedLog.open({ disk: disk.mount(), directory: 'log', random, create: true }))
  log.append(Array.from({ length: lastIndex }, (_, offset) => entryOf(offset + 1, 1)))
  await run(log.flush(null))
  return { log, run }
}

function stateAt(appliedIndex: number, installedSnapshot: SnapshotMeta | null = null): ReplicatedState {
  return { appliedIndex, appliedTerm: 1, installedSnapshot } as ReplicatedState
}

const snapshotAt = (index: number, term: number): SnapshotMeta => ({ index, term, membership: EMPTY_MEMBERSHIP })

describe('a member that starts', () => {
  test('uses log and state unchanged if the state is within the log', async () => {
    const { log, run } = await openLog(5)
    await run(alignLogWithState(log, stateAt(3)))
    expect(log).toMatchObject({ firstIndex: 1, lastIndex: 5 })
  })

  test('resets a log that is behind the installed snapshot because of a crash', async () => {
    const { log, run } = await openLog(5)
    await run(alignLogWithState(log, stateAt(9, snapshotAt(9, 3))))
    expect(log).toMatchObject({ firstIndex: 10, lastIndex: 9, durable: { index: 9, term: 3 } })
  })

  test('resets a log with entries that differ from the snapshot', async () => {
    const { log, run } = await openLog(9)
    await run(alignLogWithState(log, stateAt(7, snapshotAt(7, 3))))
    expect(log).toMatchObject({ firstIndex: 8, lastIndex: 7 })
  })

  test('keeps a log that includes the snapshot and later entries', async () => {
    const { log, run } = await openLog(9)
    await run(alignLogWithState(log, stateAt(8, snapshotAt(7, 1))))
    expect(log).toMatchObject({ firstIndex: 1, lastIndex: 9 })
  })

  test('rejects a log that is missing applied entries', async () => {
    const { log } = await openLog(5)
    await expect(alignLogWithState(log, stateAt(6))).rejects.toMatchObject({ code: 'LOG_CORRUPT' })
  })

  test('rejects a state that is missing entries which are no longer in the log, unless it is being repaired', async () => {
    const { log, run } = await openLog(5)
    await run(log.cutTo(snapshotAt(4, 1)))
    await expect(alignLogWithState(log, stateAt(3))).rejects.toMatchObject({ code: 'STATE_CORRUPT' })
    await alignLogWithState(log, stateAt(0), true)
  })
})

describe('a node without a cluster', () => {
  test('stores the ID of a new cluster only when the first log entry is durable', async () => {
    const { log, run } = await openLog(0)
    const durableIndexes: number[] = []
    const identity = {
      nodeId: 'a',
      memberId: 'a/1',
      clusterId: null,
      repair: null,
      setClusterId: async () => void durableIndexes.push(log.durable.index),
    } as unknown as NodeIdentity
    const marker = { path: 'marker', read: () => Promise.resolve(null), write: () => Promise.resolve() }
    const joining = new Joining({
      clock: new VirtualClock(),
      identity,
      log,
      logger: silentLog,
      marker,
      random: new SeededRandom(1),
      transport: {} as PeerTransport,
      options: {
        ...REPLICA_DEFAULTS,
        raftAddress: 'a:7000',
        peers: [],
        mayBootstrap: true,
        stateHashIntervalEntries: 1,
      },
      requests: {} as PeerRequests,
      signal: new AbortController().signal,
    })
    await run(joining.run())
    expect(durableIndexes).toEqual([1])
  })

  test('can have the first entries of an interrupted bootstrap, but nothing else', async () => {
    expect(() => assertFresh({ base: snapshotAt(0, 0), lastIndex: 2 } as SegmentedLog, stateAt(0))).not.toThrow()
    const { log } = await openLog(3)
    expect(() => assertFresh(log, stateAt(0))).toThrow(expect.objectContaining({ code: 'IDENTITY_CORRUPT' }))
    expect(() => assertFresh({ base: snapshotAt(0, 0), lastIndex: 0 } as SegmentedLog, stateAt(1))).toThrow(
      expect.objectContaining({ code: 'IDENTITY_CORRUPT' }),
    )
  })
})

test('an empty node reports its marker only to nodes without a cluster, so that older releases can still add it', async () => {
  const identity = { nodeId: 'a', clusterId: null, repair: null }
  const joining = new Joining({ identity, marker: { path: 'marker', read: async () => 'old' } } as JoiningDeps)
  const askedBy = (clusterId: string | null) =>
    joining.identify({ nodeId: 'b', memberId: 'b/1', raftAddress: 'b:7000', clusterId }, null)
  expect(await askedBy(null)).toMatchObject({ type: 'marked', markedClusterId: 'old' })
  expect(await askedBy('new')).toMatchObject({ type: 'identity', clusterId: null })
})
