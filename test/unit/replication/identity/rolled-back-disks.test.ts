// Detection of members whose disk is older than before.
import { crc32 } from 'node:zlib'
import { silentLog } from '../../../../src/base/log.ts'
import { judgeRuns, PeerMemory } from '../../../../src/replication/identity/peer-memory.ts'
import { nextRepair } from '../../../../src/replication/identity/repair-record.ts'
import type { RepairRecord } from '../../../../src/replication/identity/repair-record.ts'
import { isBehind } from '../../../../src/replication/identity/rolled-back-disks.ts'
import { createSimDisk } from '../../../sim/world/sim-disk-fixture.ts'

const LOG_END = { term: 3, index: 10, lastTerm: 2 }
const runs = (number: number, ...ids: string[]) => ({ number, ids, logEnd: LOG_END })

test.each([
  ['a member that has never connected', runs(4, 'c', 'd'), undefined, 'new'],
  ['the last known run', runs(4, 'c', 'd'), { number: 4, id: 'd' }, 'known'],
  ['the run after it', runs(4, 'c', 'd'), { number: 3, id: 'c' }, 'new'],
  ['a run so much later that the member has forgotten the known one', runs(9, 'h', 'i'), { number: 4, id: 'd' }, 'new'],
  ['a disk without the known run', runs(4, 'c', 'd'), { number: 5, id: 'e' }, 'outdated'],
  ['an older disk with the same number of starts', runs(4, 'c', 'x'), { number: 4, id: 'd' }, 'outdated'],
  ['an older disk that has been started more often since', runs(5, 'x', 'y'), { number: 4, id: 'd' }, 'outdated'],
])('%s', (_, told, met, verdict) => {
  expect(judgeRuns(told, met)).toBe(verdict)
})

test.each([
  ['nothing was acknowledged', { term: 5, matchIndex: 0, matchTerm: 0 }, false],
  ['the log contains all of them', { term: 3, matchIndex: 10, matchTerm: 2 }, false],
  ['the log is shorter', { term: 3, matchIndex: 11, matchTerm: 2 }, true],
  ['the log ends in an earlier term', { term: 3, matchIndex: 9, matchTerm: 3 }, true],
  ['the term has been forgotten', { term: 4, matchIndex: 9, matchTerm: 2 }, true],
  ['a later leader has replaced them', { term: 2, matchIndex: 11, matchTerm: 2 }, false],
])('entries that a member has acknowledged to the leader: %s', (_, leader, expected) => {
  expect(isBehind(LOG_END, leader)).toBe(expected)
})

test('a run is only known when it has been stored durably, and survives a crash', async () => {
  const fixture = createSimDisk(1)
  const open = () => fixture.run(PeerMemory.open(fixture.disk.mount()))
  const memory = await open()
  const remembered = memory.remember('c1', 'n1/a', runs(1, 'a'), silentLog)
  expect(memory.judge('n1/a', runs(1, 'a'))).toBe('new')
  await fixture.run(remembered)
  expect(memory.judge('n1/a', runs(1, 'a'))).toBe('known')
  fixture.disk.crash()
  const reopened = await open()
  expect([reopened.clusterId, reopened.judge('n1/a', runs(1, 'b'))]).toEqual(['c1', 'outdated'])
})

test('a member that is seen while the node is joining its cluster is remembered together with the cluster', async () => {
  const fixture = createSimDisk(3)
  const disk = fixture.disk.mount()
  const memory = await fixture.run(PeerMemory.open(disk))
  const joined = memory.belongTo('c1')
  const met = memory.remember(null, 'n1/a', runs(1, 'a'), silentLog)
  await fixture.run(Promise.all([joined, met]))
  const reopened = await fixture.run(PeerMemory.open(disk))
  expect([reopened.clusterId, reopened.judge('n1/a', runs(1, 'a'))]).toEqual(['c1', 'known'])
})

test('the command versions of members survive a crash, and files without them can be read', async () => {
  const fixture = createSimDisk(4)
  const open = () => fixture.run(PeerMemory.open(fixture.disk.mount()))
  const memory = await open()
  await fixture.run(memory.remember('c1', 'n1/a', runs(1, 'a'), silentLog))
  await fixture.run(memory.rememberVersion('n1/a', 3, 1, silentLog))
  await fixture.run(memory.rememberVersion('n1/a', 2, 2, silentLog))
  fixture.disk.crash()
  const reopened = await open()
  expect([reopened.versionOf('n1/a'), reopened.versionOf('n2/a')]).toEqual([2, undefined])
  expect(reopened.judge('n1/a', runs(1, 'a'))).toBe('known')

  const content = { clusterId: 'c1', met: [['n1/a', { number: 1, id: 'a' }]] }
  const text = JSON.stringify({ crc32: crc32(JSON.stringify(content)), memory: content })
  await fixture.run(fixture.disk.mount().writeFileAtomic('peers.json', Buffer.from(text)))
  const older = await open()
  expect([older.judge('n1/a', runs(1, 'a')), older.versionOf('n1/a')]).toEqual(['known', undefined])
})

test('a node gives up after five consecutive repairs, and starts counting again after a day', () => {
  const damage = { scope: 'state', reason: 'bits', clusterId: 'c1', mayBeOnlyCopy: false } as const
  let last: RepairRecord | null = null
  for (let count = 1; count <= 5; count++) {
    last = nextRepair(last, damage, count)
    expect(last).toMatchObject({ count, phase: 'moving' })
  }
  expect(nextRepair(last, damage, 6)).toBeNull()
  expect(nextRepair(last, damage, 25 * 3_600_000)).toMatchObject({ count: 1 })
})

test('a node that is joining as a new member continues to do so if its new data is damaged', () => {
  const joining = nextRepair(null, { scope: 'member', reason: 'bits', clusterId: 'c1', mayBeOnlyCopy: false }, 1)
  const again = nextRepair(joining, { scope: 'state', reason: 'more bits', clusterId: null, mayBeOnlyCopy: false }, 2)
  expect(again).toMatchObject({ scope: 'member', clusterId: 'c1' })
})

test('data that may be the only copy of some writes is marked as such until the node has a complete copy again', () => {
  const conflict = { scope: 'member', reason: 'a conflict', clusterId: 'c1', mayBeOnlyCopy: true } as const
  const again = { scope: 'state', reason: 'bits', clusterId: 'c1', mayBeOnlyCopy: false } as const
  expect(nextRepair(nextRepair(null, conflict, 1), again, 2)).toMatchObject({ mayBeOnlyCopy: true })
})

test('if the memory of other members is damaged, it is cleared, because a wrong number would make a healthy member discard its data', async () => {
  const fixture = createSimDisk(2)
  const disk = fixture.disk.mount()
  const memory = await fixture.run(PeerMemory.open(disk))
  await fixture.run(memory.remember('c1', 'n1/a', runs(1, 'a'), silentLog))
  const text = (await fixture.run(disk.readFile('peers.json')))?.toString() ?? ''
  await fixture.run(disk.writeFileAtomic('peers.json', Buffer.from(text.replace('"number":1', '"number":3'))))
  expect((await fixture.run(PeerMemory.open(disk))).judge('n1/a', runs(1, 'a'))).toBe('new')
})
