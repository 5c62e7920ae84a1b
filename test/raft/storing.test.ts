// Tests PeerStatus.storing, which detects members that respond to heartbeats but do not store entries, for example because of a hanging
// disk.
import { TestNode } from './node-fixture.ts'

const ELECTION_TICKS = 10

/** Node 1 leads. Node 2 stores everything, and node 3 always responds with `matchIndexOf3`. */
function run(node: TestNode, electionTimeouts: number, matchIndexOf3: () => number): void {
  for (let count = 0; count < electionTimeouts * ELECTION_TICKS; count++) {
    node.tick(1)
    node.sent()
    node.answer({ from: '2', matchIndex: node.log.lastIndex })
    node.answer({ from: '3', matchIndex: matchIndexOf3() })
  }
}

const isStoring = (node: TestNode, id: string): boolean | undefined => node.raft.status().peers.get(id)?.storing

test('a member that responds but acknowledges nothing new is not storing', () => {
  const node = new TestNode()
  node.lead()
  node.propose('a')
  run(node, 5, () => 1)
  expect(isStoring(node, '3')).toBe(true)
  run(node, 7, () => 1)
  expect(node.raft.status().peers.get('3')).toMatchObject({ active: true, storing: false })
  expect(isStoring(node, '2')).toBe(true)
  run(node, 1, () => node.log.lastIndex)
  expect(isStoring(node, '3')).toBe(true)
})

test('a member that is far behind is storing as long as it makes progress', () => {
  const node = new TestNode()
  node.lead()
  for (let count = 0; count < 1_000; count++) node.propose('a')
  let matchIndex = 1
  run(node, 40, () => matchIndex++)
  expect(isStoring(node, '3')).toBe(true)
})

test('a hanging disk is also detected in an idle cluster', () => {
  const node = new TestNode()
  node.lead()
  const { lastIndex } = node.log
  run(node, 25, () => lastIndex)
  expect(isStoring(node, '3')).toBe(false)
  expect(node.log.lastIndex).toBeGreaterThan(lastIndex)
})

test('a leader that cannot commit does not fill its log with probes', () => {
  const node = new TestNode()
  node.lead()
  const { lastIndex } = node.log
  for (let count = 0; count < 100 * ELECTION_TICKS; count++) {
    node.tick(1)
    node.sent()
    for (const from of ['2', '3']) node.answer({ from, matchIndex: lastIndex })
  }
  expect(node.log.lastIndex).toBe(lastIndex + 1)
})

test('every member can tell whether the leader can still commit', () => {
  const leader = new TestNode()
  leader.lead()
  const { lastIndex } = leader.log
  run(leader, 100, () => lastIndex)
  expect(leader.raft.status().committing).toBe(true)
  const follower = new TestNode()
  const hear = (electionTimeouts: number, leaderCommit: () => number): void => {
    for (let count = 0; count < electionTimeouts * ELECTION_TICKS; count++) {
      follower.tick(1)
      follower.append({ term: 1, leaderCommit: leaderCommit() })
    }
  }
  let committed = 1
  hear(15, () => committed)
  expect(follower.raft.status()).toMatchObject({ committing: true, leader: '2' })
  hear(10, () => committed)
  expect(follower.raft.status()).toMatchObject({ committing: false, leader: '2' })
  hear(1, () => ++committed)
  expect(follower.raft.status().committing).toBe(true)
})

test('a leader notices that its own disk hangs', () => {
  const node = new TestNode()
  node.lead()
  node.propose('a')
  for (let count = 0; count < 12 * ELECTION_TICKS; count++) {
    node.tick(1)
    node.take()
    for (const from of ['2', '3']) node.answer({ from, matchIndex: node.log.lastIndex })
  }
  expect(node.raft.status().storing).toBe(false)
})

test('leadership is not transferred to a member that is not storing', () => {
  const node = new TestNode()
  node.lead()
  node.propose('a')
  run(node, 12, () => 1)
  expect(node.raft.transferLeadership('3')).toBe(false)
  expect(node.raft.transferLeadership()).toBe(true)
  expect(node.sentOf('TimeoutNow').map(({ to }) => to)).toEqual(['2'])
})

test('a learner that is not storing is not promoted', () => {
  const node = new TestNode()
  node.lead()
  node.raft.proposeMembership({ type: 'demote', id: '3' })
  run(node, 1, () => node.log.lastIndex)
  const { lastIndex } = node.log
  node.propose('a')
  run(node, 12, () => lastIndex)
  expect(node.raft.proposeMembership({ type: 'promote', id: '3' })).toEqual({ ok: false, reason: 'not_caught_up' })
  run(node, 1, () => node.log.lastIndex)
  expect(node.raft.proposeMembership({ type: 'promote', id: '3' }).ok).toBe(true)
})

test('a new leader awaits each member until it responds, for at most an election timeout', () => {
  const node = new TestNode()
  node.lead()
  const awaited = () => ['2', '3'].map((id) => node.raft.status().peers.get(id)?.awaited)
  const tick = (): void => {
    node.tick(1)
    node.sent()
    node.answer({ from: '2', matchIndex: node.log.lastIndex })
  }
  tick()
  expect(awaited()).toEqual([false, true])
  for (let count = 0; count < ELECTION_TICKS; count++) tick()
  expect(awaited()).toEqual([false, false])
})
