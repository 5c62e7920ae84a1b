// What a commit is expected to take on disks that vary, differ and stall.
import type { PeerChannel } from '../../../../src/peers/replicator.ts'
import { CommitTime } from '../../../../src/services/admission/commit-time.ts'
import { ledBy } from '../../../support/nodes/leadership.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

function start() {
  const clock = new VirtualClock()
  let idleMs = 0
  const commitTime = new CommitTime(clock, () => idleMs)
  const sync = (diskMs: number, { busyMs = 0, sizeBytes = 100 } = {}): void => {
    idleMs += diskMs
    commitTime.noteSync({ durationMs: diskMs + busyMs, entryCount: 1, sizeBytes })
  }
  const vary = (more = {}): void => {
    for (let count = 0; count < 100; count += 1) for (const diskMs of [2, 12, 49]) sync(diskMs, more)
  }
  vary()
  return { commitTime, sync, vary }
}

test('it expects the typical sync, not the fastest', () => {
  expect(start().commitTime.expectedMs(true) / 60).toBeCloseTo(1, 1)
})

test('large syncs, a busy event loop and a stall hardly change that', () => {
  const { commitTime, sync, vary } = start()
  vary({ busyMs: 100 })
  for (let count = 0; count < 100; count += 1) sync(200, { sizeBytes: 8_000_000 })
  sync(5_000)
  expect(commitTime.expectedMs(true)).toBeLessThan(75)
})

test.each([
  ['both followers are slow', 'self', { a: 100, b: 200 }, 300],
  ['one follower is slow', 'self', { a: 1, b: 200 }, 60],
  ['the fast follower is down', 'self', { b: 200 }, 600],
  ['the leader is slow', 'b', { a: 1, b: 200 }, 600],
])('it counts the disks that a commit waits for: %s', async (_, leader, disks: Record<string, number>, ms) => {
  const { commitTime } = start()
  const ask = async (address: string) => (address in disks ? { syncMs: disks[address] } : null)
  const voters = { addresses: ['a', 'b'], count: 3, isSelfVoter: true }
  await commitTime.askVoters({ ask: ask as PeerChannel['ask'], leadership: ledBy(leader), voters })
  expect(commitTime.expectedMs(true) / ms).toBeCloseTo(1, 1)
})
