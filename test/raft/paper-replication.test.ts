// Tests each rule of the Raft paper about logs and commits (§5.3, §5.4.2, §5.5, §8; Figure 2, Figure 7).
import { entriesOf, TestNode, textOf } from './node-fixture.ts'

test('§5.3: the leader appends a command as a new entry of its term and sends it to all others in parallel', () => {
  const node = new TestNode({ terms: [1] })
  node.lead()
  expect(node.propose('a', 'b')).toEqual({ ok: true, index: 4, term: 2 })
  expect(node.log.all().slice(2)).toEqual([
    { index: 3, term: 2, kind: 'command', data: textOf('a') },
    { index: 4, term: 2, kind: 'command', data: textOf('b') },
  ])
  const [first] = node.sentOf('AppendEntries')
  expect(first).toMatchObject({ to: '2', prevLogIndex: 2, prevLogTerm: 2, leaderCommit: 2 })
  expect(first?.entries.map((entry) => entry.index)).toEqual([3, 4])
})

test('§5.3: only a leader accepts proposals', () => {
  const node = new TestNode()
  expect(node.propose('a')).toEqual({ ok: false, reason: 'not_leader' })
  node.raft.campaign()
  expect(node.propose('a')).toEqual({ ok: false, reason: 'not_leader' })
  expect(node.log.lastIndex).toBe(0)
})

test.each([
  { size: 1, acks: 0, committed: true },
  { size: 3, acks: 0, committed: false },
  { size: 3, acks: 1, committed: true },
  { size: 5, acks: 1, committed: false },
  { size: 5, acks: 2, committed: true },
  { size: 4, acks: 1, committed: false },
  { size: 4, acks: 2, committed: true },
])('§5.3: with $acks responses from $size servers, an entry is committed: $committed', ({ size, acks, committed }) => {
  const voters = Array.from({ length: size }, (_, i) => `${i + 1}`)
  const node = new TestNode({ voters })
  node.lead(voters.slice(1))
  node.propose('a')
  node.sent()
  for (const from of voters.slice(1, 1 + acks)) node.answer({ from, matchIndex: 2 })
  expect(node.raft.commitIndex).toBe(committed ? 2 : 1)
})

test('§5.3: responses from learners do not count', () => {
  const node = new TestNode({ learners: ['4', '5'] })
  node.lead()
  node.propose('a')
  node.sent()
  for (const from of ['4', '5']) node.answer({ from, matchIndex: 2 })
  expect(node.raft.commitIndex).toBe(1)
})

test('§5.3: once an entry is committed, the leader informs the followers without waiting for a heartbeat', () => {
  const node = new TestNode()
  node.lead()
  for (const from of ['2', '3']) node.answer({ from, matchIndex: 1 })
  node.propose('a')
  node.sent()
  node.answer({ matchIndex: 2 })
  expect(node.raft.hasUnsentCommit).toBe(true)
  node.raft.announceCommit()
  expect(node.raft.hasEffects()).toBe(true)
  const news = node.sentOf('AppendEntries')
  expect(news.map(({ to, leaderCommit, entries }) => ({ to, leaderCommit, count: entries.length }))).toEqual([
    { to: '2', leaderCommit: 2, count: 0 },
    { to: '3', leaderCommit: 2, count: 0 },
  ])
  expect(node.raft.hasEffects()).toBe(false)
})

test('§5.3: until it is announced, the commit index waits for the next entries', () => {
  const node = new TestNode()
  node.lead()
  for (const from of ['2', '3']) node.answer({ from, matchIndex: 1 })
  node.propose('a')
  node.sent()
  node.answer({ matchIndex: 2 })
  expect(node.take().messages).toEqual([])
  node.propose('b')
  expect(node.take().messages).toMatchObject([
    { to: '2', leaderCommit: 2, entries: [{ index: 3 }] },
    { to: '3', leaderCommit: 2, entries: [{ index: 3 }] },
  ])
  expect(node.raft.hasUnsentCommit).toBe(false)
})

test('§5.3: a follower rejects entries if it has no entry with prevLogTerm at prevLogIndex', () => {
  const node = new TestNode({ terms: [1, 1] })
  node.append({ prevLogIndex: 3, prevLogTerm: 1, entries: entriesOf(4, [1]) })
  node.append({ prevLogIndex: 2, prevLogTerm: 2, term: 2, entries: entriesOf(3, [2]) })
  expect(node.sentOf('AppendEntriesResponse').map(({ success, matchIndex }) => ({ success, matchIndex }))).toEqual([
    { success: false, matchIndex: 3 },
    { success: false, matchIndex: 2 },
  ])
  expect(node.terms).toEqual([1, 1])
})

test('§5.3: a follower deletes conflicting entries and all that follow, and appends the new ones', () => {
  const node = new TestNode({ terms: [1, 1, 2, 2] })
  node.append({ term: 3, prevLogIndex: 2, prevLogTerm: 1, entries: entriesOf(3, [3]) })
  expect(node.terms).toEqual([1, 1, 3])
})

test('§5.3: a late, shorter message does not delete matching entries', () => {
  const node = new TestNode({ term: 1 })
  node.append({ entries: entriesOf(1, [1, 1, 1]) })
  node.append({ entries: entriesOf(1, [1]) })
  node.append({ prevLogIndex: 1, prevLogTerm: 1, entries: entriesOf(2, [1]) })
  node.append({ prevLogIndex: 1, prevLogTerm: 1 })
  expect(node.terms).toEqual([1, 1, 1])
})

test('§5.3: only new entries are written, not those that already exist', () => {
  const node = new TestNode({ terms: [1, 1] })
  const before = node.log.all()
  node.append({ prevLogIndex: 0, prevLogTerm: 0, entries: entriesOf(1, [1, 1, 1]) })
  expect(
    node.log
      .all()
      .slice(0, 2)
      .every((entry, i) => entry === before[i]),
  ).toBe(true)
  expect(node.terms).toEqual([1, 1, 1])
})

test.each([
  { name: 'in its place', message: { prevLogIndex: 1, prevLogTerm: 1, entries: entriesOf(2, [2]) } },
  { name: 'before the new ones', message: { prevLogIndex: 2, prevLogTerm: 2 } },
])(
  'Figure 2: a committed entry is never deleted; if a leader has a different one $name, this log is unusable',
  ({ message }) => {
    const node = new TestNode({ terms: [1, 1], commitIndex: 2 })
    const conflict = { code: 'LOG_CONFLICT', message: expect.stringContaining('has committed one with term 1') }
    expect(() => node.append({ term: 2, ...message })).toThrow(expect.objectContaining(conflict))
    expect(node.terms).toEqual([1, 1])
  },
)

test('Figure 2: the commit index is the smaller of leaderCommit and the last verified entry', () => {
  const node = new TestNode({ terms: [1, 1, 1, 1] })
  // Entries 3 and 4 may come from a different leader, because no message has verified them yet.
  node.append({ term: 2, prevLogIndex: 2, prevLogTerm: 1, leaderCommit: 4 })
  expect(node.raft.commitIndex).toBe(2)
  node.append({ prevLogIndex: 2, prevLogTerm: 1, entries: entriesOf(3, [2]), leaderCommit: 9 })
  expect(node.raft.commitIndex).toBe(3)
  expect(node.terms).toEqual([1, 1, 2])
})

test('Figure 2: the commit index never decreases', () => {
  const node = new TestNode({ terms: [1, 1], commitIndex: 2 })
  node.append({ prevLogIndex: 2, prevLogTerm: 1, leaderCommit: 1 })
  expect(node.raft.commitIndex).toBe(2)
})

test('Figure 2: a follower responds only when the entries are durable', () => {
  const node = new TestNode({ term: 1 })
  node.append({ entries: entriesOf(1, [1, 1]) })
  const first = node.take()
  expect(first.messages).toEqual([])
  expect(first.durableMessages).toEqual([expect.objectContaining({ success: true, matchIndex: 2 })])
  // More entries arrive while the disk is busy. Each response covers only the entries that existed when it was created.
  node.append({ prevLogIndex: 2, prevLogTerm: 1, entries: entriesOf(3, [1]) })
  expect(node.take().durableMessages).toEqual([expect.objectContaining({ success: true, matchIndex: 3 })])
})

test('a follower responds to heartbeats without waiting for the disk, but confirms only durable entries', () => {
  const node = new TestNode({ term: 1 })
  node.append({ entries: entriesOf(1, [1]) })
  node.sent()
  node.append({ prevLogIndex: 1, prevLogTerm: 1, entries: entriesOf(2, [1]) })
  node.append({ prevLogIndex: 2, prevLogTerm: 1, readRound: 7 })
  const { messages } = node.take()
  expect(messages).toEqual([expect.objectContaining({ success: true, matchIndex: 1, readRound: 7 })])
  node.persist()
  node.append({ prevLogIndex: 2, prevLogTerm: 1 })
  expect(node.take().messages).toEqual([expect.objectContaining({ success: true, matchIndex: 2 })])
})

test('until its term is durable, a member responds to heartbeats immediately, but confirms its log only after a disk write', () => {
  const node = new TestNode({ terms: [1] })
  node.append({ term: 2, prevLogIndex: 1, prevLogTerm: 1 })
  const { messages, durableMessages } = node.take()
  expect(messages).toEqual([expect.objectContaining({ success: false, matchIndex: 0, term: 2 })])
  expect(durableMessages).toEqual([expect.objectContaining({ success: true, matchIndex: 1, term: 2 })])
})

test('a report about an entry that has since been replaced is ignored', () => {
  const node = new TestNode({ term: 1 })
  node.append({ entries: entriesOf(1, [1]) })
  node.append({ from: '3', term: 2, entries: entriesOf(1, [2]) })
  node.append({ from: '2', term: 3, entries: entriesOf(1, [1, 3]) })
  node.take()
  // This is the first write of 1@1. The second one is durable only after the next two writes.
  node.raft.persisted(1, 1)
  node.append({ from: '2', term: 3, prevLogIndex: 2, prevLogTerm: 3 })
  expect(node.take().messages).toEqual([expect.objectContaining({ success: false, matchIndex: 0 })])
  node.raft.persisted(2, 3)
  node.append({ from: '2', term: 3, prevLogIndex: 2, prevLogTerm: 3 })
  expect(node.take().messages).toEqual([expect.objectContaining({ matchIndex: 2 })])
})

test('entries that replace truncated ones do not count as durable until they are written', () => {
  const node = new TestNode({ term: 1 })
  node.append({ entries: entriesOf(1, [1, 1, 1, 1]) })
  node.sent()
  node.append({ from: '3', term: 2, prevLogIndex: 1, prevLogTerm: 1, entries: entriesOf(2, [2, 2, 2]) })
  node.take()
  node.raft.persisted(2, 2)
  node.append({ from: '3', term: 2, prevLogIndex: 4, prevLogTerm: 2 })
  expect(node.take().messages).toEqual([expect.objectContaining({ matchIndex: 2 })])
})

test('thesis §10.2.1: a leader sends entries before its own disk is done, and counts itself only afterwards', () => {
  const node = new TestNode({ voters: ['1', '2', '3'] })
  node.lead()
  node.answer({ from: '3', matchIndex: 1 })
  node.sent()
  node.propose('a')
  expect(node.take().messages.map((message) => message.type)).toEqual(['AppendEntries', 'AppendEntries'])
  node.answer({ from: '2', matchIndex: 2 })
  expect(node.raft.commitIndex).toBe(1)
  node.persist()
  expect(node.raft.commitIndex).toBe(2)
})

test('thesis §10.2.1: an entry may be committed before it is durable on the leader', () => {
  const node = new TestNode()
  node.lead()
  node.propose('a')
  node.take()
  for (const from of ['2', '3']) node.answer({ from, matchIndex: 2 })
  expect(node.raft.commitIndex).toBe(2)
})

test('a sole voter sends nothing to its learner until its term is durable', () => {
  const node = new TestNode({ voters: ['1'], learners: ['2'] })
  node.raft.campaign()
  expect(node.raft.role).toBe('leader')
  const { messages, durableMessages } = node.take()
  expect(messages).toEqual([])
  expect(durableMessages.map((message) => message.type)).toEqual(['AppendEntries'])
  node.persist()
  node.propose('a')
  node.answer({ matchIndex: 1 })
  expect(node.take().messages.map((message) => message.type)).toEqual(['AppendEntries'])
})

test('§5.4.2: entries of earlier terms are not committed by counting, but together with one of the current term', () => {
  const node = new TestNode({ terms: [1, 2] })
  node.becomeLeader()
  node.sent()
  for (const from of ['2', '3']) node.answer({ from, matchIndex: 2 })
  expect(node.raft.commitIndex).toBe(0)
  node.answer({ from: '2', matchIndex: 3 })
  expect(node.raft.commitIndex).toBe(3)
})

test('§8: each leader starts its term with a no-op', () => {
  const node = new TestNode({ terms: [1] })
  node.becomeLeader()
  expect(node.log.all().at(-1)).toEqual({ index: 2, term: 2, kind: 'noop', data: new Uint8Array(0) })
  expect(node.raft.status().committedInTerm).toBe(false)
  node.sent()
  node.answer({ matchIndex: 2 })
  expect(node.raft.status().committedInTerm).toBe(true)
})

test('§5.3: nextIndex starts after the leader’s last entry and moves back after each rejection until the logs match', () => {
  const node = new TestNode({ terms: [1, 1, 2, 2] })
  node.becomeLeader()
  expect(node.sentOf('AppendEntries')[0]).toMatchObject({ to: '2', prevLogIndex: 4, prevLogTerm: 2 })
  node.answer({ success: false, matchIndex: 4, hintIndex: 2, hintTerm: 1 })
  const [retry] = node.sentOf('AppendEntries')
  expect(retry).toMatchObject({ to: '2', prevLogIndex: 2, prevLogTerm: 1 })
  expect(retry?.entries.map((entry) => entry.term)).toEqual([2, 2, 3])
  node.answer({ matchIndex: 5 })
  expect(node.raft.status().peers.get('2')).toMatchObject({ state: 'replicate', matchIndex: 5, nextIndex: 6 })
})

describe('§5.3: after a rejection, the leader skips a whole term in one round (logs of Figure 7)', () => {
  const leaderTerms = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6]
  test.each([
    { name: 'a', terms: [1, 1, 1, 4, 4, 5, 5, 6, 6], hint: [9, 6], next: 9 },
    { name: 'b', terms: [1, 1, 1, 4], hint: [4, 4], next: 4 },
    { name: 'e', terms: [1, 1, 1, 4, 4, 4, 4], hint: [7, 4], next: 5 },
    { name: 'f', terms: [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3], hint: [10, 3], next: 3 },
  ])('follower $name', ({ terms, hint: [hintIndex = 0, hintTerm = 0], next }) => {
    const follower = new TestNode({ id: '2', terms })
    follower.append({ from: '1', term: 8, prevLogIndex: 10, prevLogTerm: 6 })
    const [refusal] = follower.sentOf('AppendEntriesResponse')
    expect(refusal).toMatchObject({ success: false, matchIndex: 10, hintIndex, hintTerm })
    const leader = new TestNode({ terms: leaderTerms, term: 7 })
    leader.becomeLeader()
    leader.sent()
    leader.answer({ success: false, matchIndex: 10, hintIndex, hintTerm })
    expect(leader.sentOf('AppendEntries')[0]).toMatchObject({ to: '2', prevLogIndex: next })
  })
})

test('§5.3: a leader never overwrites or deletes entries in its own log', () => {
  const node = new TestNode({ terms: [1, 2, 2] })
  node.lead()
  const before = node.log.all()
  for (const hintIndex of [0, 1, 2]) node.answer({ success: false, matchIndex: 3, hintIndex, hintTerm: 1 })
  node.propose('a')
  node.sent()
  expect(node.log.all().slice(0, before.length)).toEqual(before)
})

test('§5.5: requests are idempotent: a follower acknowledges entries that it already has', () => {
  const node = new TestNode({ term: 1 })
  for (let i = 0; i < 3; i++) node.append({ entries: entriesOf(1, [1, 1]), leaderCommit: 1 })
  expect(node.terms).toEqual([1, 1])
  expect(node.raft.commitIndex).toBe(1)
  expect(node.sentOf('AppendEntriesResponse').map((message) => message.matchIndex)).toEqual([2, 2, 2])
})

test('§5.4.3: a follower that has committed more than a message covers acknowledges all of it', () => {
  const node = new TestNode({ terms: [1, 1, 1], commitIndex: 3 })
  node.append({ prevLogIndex: 0, prevLogTerm: 0 })
  const confirmed = node.sentOf('AppendEntriesResponse').filter(({ success }) => success)
  expect(confirmed).toEqual([expect.objectContaining({ matchIndex: 3 })])
})

test("§5.4.3: a member that has committed more than the leader's log contains does not count, and the leader continues", () => {
  const node = new TestNode()
  node.becomeLeader()
  node.sent()
  node.answer({ matchIndex: 9 })
  expect([node.raft.role, node.raft.commitIndex]).toEqual(['leader', 0])
  expect(node.raft.status().peers.get('2')?.matchIndex).toBe(0)
  // The leader sends it the entries, so that it can detect the conflict.
  expect(node.sentOf('AppendEntries')).toContainEqual(
    expect.objectContaining({ to: '2', entries: [expect.objectContaining({ index: 1 })] }),
  )
  node.answer({ from: '3', matchIndex: 1 })
  expect(node.raft.commitIndex).toBe(1)
})

test.each([
  { name: 'a gap', entries: entriesOf(2, [1]) },
  { name: 'a decreasing term', entries: entriesOf(1, [2, 1]) },
  { name: 'a term beyond the leader’s', entries: entriesOf(1, [3]) },
])('a message with $name makes the process exit', ({ entries }) => {
  const node = new TestNode({ term: 2 })
  expect(() => node.append({ entries })).toThrow()
})

test('responses from a node that is not a member change nothing', () => {
  const node = new TestNode()
  node.lead()
  node.answer({ from: '9', matchIndex: 1 })
  expect(node.raft.status().peers.has('9')).toBe(false)
  expect(node.raft.hasEffects()).toBe(false)
})

test('messages for another incarnation of this node are ignored', () => {
  const node = new TestNode()
  node.requestVote({ to: '1/old', term: 7 })
  node.requestVote({ from: '1', term: 7 })
  expect(node.raft.term).toBe(0)
})
