// Membership changes according to chapter 4 of the thesis: only one vote changes at a time, and a change takes effect as soon as it is
// appended and is reverted if it is truncated.
import * as fc from 'fast-check'
import {
  changedMembership,
  decodeMembership,
  encodeMembership,
  findMember,
  votersOf,
} from '../../src/raft/membership.ts'
import { Cluster } from './cluster-fixture.ts'
import { TEST_RAFT_OPTIONS } from './cluster-node.ts'
import {
  addLearner as learner,
  entriesOf,
  membershipEntry as entryOf,
  membershipOf,
  TestNode,
  textOf,
} from './node-fixture.ts'
import type { Member, Membership } from '../../src/raft/types.ts'

describe('applying a change to a membership', () => {
  const membership = membershipOf(['1', '2'], ['3'])

  test('each type of change has the expected effect', () => {
    expect(changedMembership(membership, learner('0'))).toEqual(membershipOf(['1', '2'], ['0', '3']))
    expect(changedMembership(membership, { type: 'promote', id: '3' })).toEqual(membershipOf(['1', '2', '3']))
    expect(changedMembership(membership, { type: 'remove', id: '1' })).toEqual(membershipOf(['2'], ['3']))
    const demoted = changedMembership(membership, { type: 'demote', id: '2' }) as Membership
    expect(findMember(demoted, '2')).toEqual({ id: '2', role: 'learner', raftAddress: '2:7000', demoted: true })
    expect(changedMembership(demoted, { type: 'promote', id: '2' })).toEqual(membership)
    const moved = changedMembership(membership, { type: 'set_address', id: '2', raftAddress: 'x:1' }) as Membership
    expect(findMember(moved, '2')).toEqual({ id: '2', role: 'voter', raftAddress: 'x:1' })
  })

  test.each([
    { change: learner('1'), reason: 'already' },
    { change: { type: 'promote', id: '1' }, reason: 'already' },
    { change: { type: 'set_address', id: '1', raftAddress: '1:7000' }, reason: 'already' },
    { change: { type: 'promote', id: '9' }, reason: 'unknown_member' },
    { change: { type: 'demote', id: '9' }, reason: 'unknown_member' },
    { change: { type: 'remove', id: '9' }, reason: 'unknown_member' },
  ] as const)('$change is refused: $reason', ({ change, reason }) => {
    expect(changedMembership(membership, change)).toBe(reason)
  })

  test.each(['demote', 'remove'] as const)('the last voter cannot be removed or demoted (%s)', (type) => {
    expect(changedMembership(membershipOf(['1'], ['2']), { type, id: '1' })).toBe('last_voter')
    expect(changedMembership(membershipOf(['1'], ['2']), { type: 'remove', id: '2' })).toEqual(membershipOf(['1']))
  })

  test('any change affects at most one vote (§4.1, Figure 4.3)', () => {
    const changes = fc.oneof(
      fc.constantFrom('promote', 'demote', 'remove').chain((type) => fc.record({ type: fc.constant(type), id: ids })),
      ids.map(learner),
    )
    fc.assert(
      fc.property(memberships, changes, (before, change) => {
        const after = changedMembership(before, change)
        if (typeof after === 'string') return
        const [voters, others] = [votersOf(before), votersOf(after)]
        const added = others.filter((id) => !voters.includes(id))
        const removed = voters.filter((id) => !others.includes(id))
        expect(added.length + removed.length).toBeLessThanOrEqual(1)
      }),
    )
  })
})

const ids = fc.constantFrom('a', 'b', 'c', 'd', 'e')
const memberships: fc.Arbitrary<Membership> = fc
  .uniqueArray(fc.record({ id: ids, kind: fc.constantFrom('voter', 'learner', 'demoted'), address: fc.string() }), {
    selector: (member) => member.id,
  })
  .map((members) => ({
    members: members
      .map(({ id, kind, address }): Member => {
        const member = { id, raftAddress: address }
        if (kind === 'voter') return { ...member, role: 'voter' }
        return kind === 'demoted' ? { ...member, role: 'learner', demoted: true } : { ...member, role: 'learner' }
      })
      .sort((a, b) => (a.id < b.id ? -1 : 1)),
  }))

describe('encoding', () => {
  test('decoding returns the encoded membership, and the order of the members does not matter', () => {
    fc.assert(
      fc.property(memberships, (membership) => {
        const bytes = encodeMembership(membership)
        expect(decodeMembership(bytes)).toEqual(membership)
        expect(encodeMembership({ members: [...membership.members].reverse() })).toEqual(bytes)
      }),
    )
  })

  test.each([
    ['no version', new Uint8Array(0)],
    ['an unknown version', Uint8Array.of(9)],
    ['invalid JSON', Uint8Array.of(1, 0x7b)],
    ['an object instead of an array', textOf('\u0001{}')],
    ['a number as id', textOf('\u0001[[1,"voter","x"]]')],
    ['an unknown role', textOf('\u0001[["1","king","x"]]')],
  ])('%s is not a valid membership', (_name, bytes) => {
    expect(() => decodeMembership(bytes)).toThrow()
  })
})

describe('§4.1 on a leader', () => {
  test('a change is rejected until an entry of the current term is committed (bug fix from 2015)', () => {
    const node = new TestNode({ terms: [1], commitIndex: 1 })
    expect(node.raft.proposeMembership(learner('4'))).toEqual({ ok: false, reason: 'not_leader' })
    node.becomeLeader()
    expect(node.raft.proposeMembership(learner('4'))).toEqual({ ok: false, reason: 'pending' })
    node.sent()
    node.answer({ matchIndex: 2 })
    expect(node.raft.proposeMembership(learner('4'))).toEqual({ ok: true, index: 3, term: 2 })
  })

  test('a configuration takes effect as soon as it is appended, and only one change runs at a time', () => {
    const node = new TestNode()
    node.lead()
    node.raft.proposeMembership(learner('4'))
    expect(node.raft.status().membership).toEqual(membershipOf(['1', '2', '3'], ['4']))
    expect(node.raft.status().membershipIndex).toBe(2)
    expect(node.sentOf('AppendEntries').map((message) => message.to)).toEqual(['2', '4'])
    expect(node.raft.proposeMembership(learner('5'))).toEqual({ ok: false, reason: 'pending' })
    node.answer({ matchIndex: 2 })
    expect(node.raft.proposeMembership(learner('5')).ok).toBe(true)
  })

  test('an uncommitted change by an earlier leader counts too', () => {
    const node = new TestNode({ term: 1 })
    node.append({ entries: [entryOf(1, 1, membershipOf(['1', '2', '3'], ['4']))] })
    node.sent()
    node.tick(10)
    node.becomeLeader()
    node.sent()
    expect(node.raft.proposeMembership(learner('5'))).toEqual({ ok: false, reason: 'pending' })
    node.answer({ matchIndex: 2 })
    expect(node.raft.proposeMembership(learner('5')).ok).toBe(true)
  })

  test('a change needs a quorum of the new configuration', () => {
    const node = new TestNode({ voters: ['1', '2', '3'], learners: ['4'], options: { promotionLagEntriesMax: 9 } })
    node.lead()
    for (const from of ['2', '3', '4']) node.answer({ from, matchIndex: 1 })
    expect(node.raft.proposeMembership({ type: 'promote', id: '4' }).ok).toBe(true)
    node.sent()
    node.answer({ from: '2', matchIndex: 2 })
    expect(node.raft.commitIndex).toBe(1)
    node.answer({ from: '4', matchIndex: 2 })
    expect(node.raft.commitIndex).toBe(2)
  })

  test('a learner that is behind, silent or unknown to the leader is not promoted', () => {
    const node = new TestNode({ learners: ['4'], options: { promotionLagEntriesMax: 1 } })
    node.lead()
    const promote = { type: 'promote', id: '4' } as const
    expect(node.raft.proposeMembership(promote)).toEqual({ ok: false, reason: 'not_caught_up' })
    node.answer({ from: '4', matchIndex: 1 })
    node.propose('a', 'b')
    expect(node.raft.proposeMembership(promote)).toEqual({ ok: false, reason: 'not_caught_up' })
    node.sent()
    node.answer({ from: '4', matchIndex: 2 })
    expect(node.raft.proposeMembership(promote).ok).toBe(true)
  })

  test.each(['remove', 'demote'] as const)('%s is rejected if the remaining members could not commit it', (type) => {
    const node = new TestNode()
    node.lead(['2'])
    // Node 3 has never responded, so without node 2, nothing could be committed anymore.
    expect(node.raft.proposeMembership({ type, id: '2' })).toEqual({ ok: false, reason: 'quorum_unproved' })
    expect(node.raft.proposeMembership({ type, id: '3' }).ok).toBe(true)
  })

  test('a new leader does not rely on a voter that responds but has not stored any of its entries', () => {
    const node = new TestNode()
    node.lead(['2'])
    node.answer({ from: '3', matchIndex: 0 })
    expect(node.raft.proposeMembership({ type: 'demote', id: '2' })).toEqual({ ok: false, reason: 'quorum_unproved' })
    node.answer({ from: '3', matchIndex: 1 })
    expect(node.raft.proposeMembership({ type: 'demote', id: '2' }).ok).toBe(true)
  })

  test.each([
    [1, false],
    [2, true],
  ])('whether a leader counts itself with two entries that are not durable, if %i may be missing', (lagMax, isOk) => {
    const node = new TestNode({ options: { promotionLagEntriesMax: lagMax } })
    node.lead(['2', '3'])
    node.propose('a', 'b')
    node.take()
    for (const from of ['2', '3']) node.answer({ from, matchIndex: 3 })
    expect(node.raft.proposeMembership({ type: 'remove', id: '3' }).ok).toBe(isOk)
  })

  test('a learner can be removed although the quorum is not proved', () => {
    const node = new TestNode({ learners: ['4'] })
    node.lead(['2'])
    node.propose('a')
    node.sent()
    // Node 2 responds, but no longer stores entries.
    for (let tick = 0; tick < 11 * TEST_RAFT_OPTIONS.electionTicks; tick++) {
      node.tick()
      node.answer({ from: '2', matchIndex: 1 })
    }
    expect(node.raft.proposeMembership({ type: 'remove', id: '3' })).toEqual({ ok: false, reason: 'quorum_unproved' })
    expect(node.raft.proposeMembership({ type: 'remove', id: '4' }).ok).toBe(true)
  })
})

describe('§4.1 in the log', () => {
  const three = membershipOf(['1', '2', '3'])
  const withLearner = membershipOf(['1', '2', '3'], ['4'])

  test('a follower adopts a configuration when it is appended and reverts it when it is truncated', () => {
    const node = new TestNode({ term: 1 })
    node.append({ entries: [...entriesOf(1, [1]), entryOf(2, 1, withLearner), ...entriesOf(3, [1])] })
    expect(node.raft.status()).toMatchObject({ membership: withLearner, membershipIndex: 2 })
    node.append({ from: '3', term: 2, prevLogIndex: 1, prevLogTerm: 1, entries: entriesOf(2, [2]) })
    expect(node.raft.status()).toMatchObject({ membership: three, membershipIndex: 0 })
  })

  test('two uncommitted configurations can be truncated at once', () => {
    const node = new TestNode({ term: 1 })
    const second = membershipOf(['1', '2', '3'], ['4', '5'])
    node.append({ entries: [entryOf(1, 1, withLearner), entryOf(2, 1, second)] })
    node.append({ from: '3', term: 2, prevLogIndex: 0, prevLogTerm: 0, entries: entriesOf(1, [2]) })
    expect(node.raft.status().membership).toEqual(three)
  })

  test('the membership at an index is the one in effect there', () => {
    const node = new TestNode({ term: 1 })
    const second = membershipOf(['1', '2'], ['4'])
    node.append({
      entries: [...entriesOf(1, [1]), entryOf(2, 1, withLearner), ...entriesOf(3, [1]), entryOf(4, 1, second)],
    })
    expect([0, 1, 2, 3, 4].map((index) => node.raft.membershipAt(index))).toEqual([
      three,
      three,
      withLearner,
      withLearner,
      second,
    ])
  })

  test('a restarted node knows the configuration immediately', () => {
    const cluster = new Cluster({ voters: ['1', '2', '3'] })
    cluster.elect('1')
    cluster.add('4')
    cluster.raft('1').proposeMembership(learner('4'))
    cluster.tick(5)
    cluster.propose('1', ...Array.from({ length: 40 }, (_, i) => `command ${i}`))
    cluster.stabilize()
    for (const id of ['1', '4']) {
      cluster.restart(id)
      expect(cluster.raft(id).status().membership).toEqual(membershipOf(['1', '2', '3', '4']))
    }
  })

  test('old configurations are removed when the log is truncated', () => {
    const cluster = new Cluster({ voters: ['1'] })
    cluster.elect('1')
    for (let i = 0; i < 50; i++) {
      const raftAddress = `host-${i}:1`
      expect(cluster.raft('1').proposeMembership({ type: 'set_address', id: '1', raftAddress }).ok).toBe(true)
      cluster.stabilize()
      cluster.compact('1')
    }
    // Only the configuration in effect at the base remains from before.
    const { commitIndex } = cluster.raft('1')
    expect(cluster.raft('1').membershipAt(commitIndex).members[0]?.raftAddress).toBe('host-49:1')
    expect(() => cluster.raft('1').membershipAt(1)).toThrow('is no longer known')
  })
})
