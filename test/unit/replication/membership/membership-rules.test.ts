// The rules for bootstrapping and joining, and for how a leader handles join requests.
import type { Member, MemberId, RaftStatus } from '../../../../src/raft/types.ts'
import { AddressBook, nodeIdOf } from '../../../../src/replication/identity/address-book.ts'
import type { MeetingPlace } from '../../../../src/replication/identity/peer-memory.ts'
import { decideStart } from '../../../../src/replication/membership/bootstrap.ts'
import type { PeerAnswer } from '../../../../src/replication/membership/bootstrap.ts'
import type { ConfiguredPeer } from '../../../../src/replication/replica-options.ts'
import { planJoin } from '../../../../src/replication/replica/membership-keeper.ts'

function answer(nodeId: string, clusterId: string | null, leaderAddress?: string): PeerAnswer {
  const leader = leaderAddress === undefined ? null : { memberId: 'x/1', raftAddress: leaderAddress }
  return {
    raftAddress: `${nodeId}:7000`,
    response: { type: 'identity', nodeId, clusterId, leader },
  }
}

describe('a node without a cluster', () => {
  const PEERS = ['a', 'b'].map((nodeId) => ({ nodeId, raftAddress: `${nodeId}:7000` }))
  const OWN = { path: '/data/a.cluster-id', write: () => Promise.resolve() }
  const KEPT = { path: '/etc/insi/cluster-id', write: null }
  const EMPTY = { mayBootstrap: true, peers: PEERS, marker: OWN, markedClusterId: null }
  const WAIT = { type: 'wait', reason: expect.any(String) }

  test('bootstraps a new cluster only as the default leader and only if all configured nodes confirm that they do not belong to one', () => {
    expect(decideStart([answer('a', null), answer('b', null)], EMPTY)).toEqual({ type: 'bootstrap' })
    expect(decideStart([], { ...EMPTY, peers: [] })).toEqual({ type: 'bootstrap' })
    const five = [...PEERS, ...['c', 'd'].map((nodeId) => ({ nodeId, raftAddress: `${nodeId}:7000` }))]
    const decision = decideStart(
      ['a', 'b', 'c'].map((nodeId) => answer(nodeId, null)),
      { ...EMPTY, peers: five },
    )
    expect(decision).toEqual({ ...WAIT, reason: expect.stringContaining(': d did not respond. Start all nodes, or') })
  })

  test('never treats a missing response as a confirmation, and lists the nodes that did not respond', () => {
    const decision = decideStart([], EMPTY)
    expect(decision).toEqual({ ...WAIT, reason: expect.stringContaining('a, b did not respond') })
    expect(decideStart([], { ...EMPTY, peers: PEERS.slice(1) })).toEqual(WAIT)
  })

  test('only counts responses from the node that is configured at an address', () => {
    const stranger = { ...answer('z', null), raftAddress: 'a:7000' }
    expect(decideStart([stranger, answer('b', null)], EMPTY)).toEqual(WAIT)
  })

  test('never bootstraps unless it is the default leader', () => {
    const others = { ...EMPTY, mayBootstrap: false }
    expect(decideStart([answer('a', null), answer('b', null)], others)).toEqual(WAIT)
  })

  test('joins as soon as one peer belongs to a cluster, and asks its leader first', () => {
    const answers = [answer('a', null), answer('b', 'c1', 'leader:7000')]
    const join = { type: 'join', clusterId: 'c1', raftAddresses: ['leader:7000', 'b:7000'] }
    expect(decideStart(answers, EMPTY)).toEqual(join)
    expect(decideStart(answers, { ...EMPTY, markedClusterId: 'c1' })).toEqual(join)
  })

  test('does not join if there are two clusters', () => {
    const decision = decideStart([answer('a', 'c2'), answer('b', 'c1')], EMPTY)
    expect(decision).toEqual({ ...WAIT, reason: expect.stringContaining('different clusters: c1 and c2') })
  })

  test('never bootstraps if there is an identity marker, and says which file to delete if the data is lost', () => {
    for (const marker of [OWN, KEPT]) {
      const marked = { ...EMPTY, marker, markedClusterId: 'c1' }
      const decision = decideStart([answer('a', null), answer('b', null)], marked)
      expect(decision).toEqual({ ...WAIT, reason: expect.stringContaining(`remove ${marker.path}`) })
      expect(decideStart([], { ...marked, peers: [] })).toEqual(WAIT)
    }
  })

  test('can join a cluster other than the one in its own marker, but not if the marker is managed externally', () => {
    const marked = { ...EMPTY, markedClusterId: 'c1' }
    expect(decideStart([answer('a', 'c2')], marked)).toMatchObject({ type: 'join', clusterId: 'c2' })
    const foreign = decideStart([answer('a', 'c2')], { ...marked, marker: KEPT })
    expect(foreign).toEqual({ ...WAIT, reason: expect.stringContaining('the identity marker contains c1') })
  })
})

describe('a leader', () => {
  function statusOf(members: readonly Member[], overrides: Partial<RaftStatus> = {}): RaftStatus {
    return {
      id: 'n0/1',
      role: 'leader',
      term: 2,
      leader: 'n0/1',
      commitIndex: 10,
      clusterCommitIndex: 10,
      lastIndex: 10,
      membership: { members },
      membershipIndex: 5,
      committedInTerm: true,
      committing: true,
      storing: true,
      peers: new Map(),
      ...overrides,
    }
  }
  const voter = (id: MemberId, raftAddress = `${nodeIdOf(id)}:7000`): Member => ({ id, role: 'voter', raftAddress })
  const request = (memberId: MemberId, raftAddress = `${nodeIdOf(memberId)}:7000`) => ({
    type: 'join' as const,
    nodeId: nodeIdOf(memberId),
    memberId,
    raftAddress,
  })
  const peer = (active: boolean): RaftStatus['peers'] extends ReadonlyMap<string, infer P> ? P : never => ({
    matchIndex: 1,
    nextIndex: 2,
    state: 'replicate',
    inflightMessages: 0,
    active,
    storing: active,
  })

  test('adds an unknown node as a learner', () => {
    const plan = planJoin(statusOf([voter('n0/1')]), 'n1/1', request('n1/1'))
    expect(plan).toEqual({
      type: 'change',
      change: { type: 'add_learner', member: { id: 'n1/1', raftAddress: 'n1:7000' } },
    })
  })

  test('accepts a member only when its membership has been committed', () => {
    const members = [voter('n0/1'), voter('n1/1')]
    expect(planJoin(statusOf(members), 'n1/1', request('n1/1'))).toEqual({ type: 'accepted' })
    const open = statusOf(members, { membershipIndex: 11 })
    expect(planJoin(open, 'n1/1', request('n1/1'))).toEqual({ type: 'refused', reason: 'in_progress' })
    const fresh = statusOf(members, { committedInTerm: false })
    expect(planJoin(fresh, 'n1/1', request('n1/1'))).toEqual({ type: 'refused', reason: 'in_progress' })
  })

  test('updates the address of a member that has moved', () => {
    const plan = planJoin(statusOf([voter('n0/1'), voter('n1/1')]), 'n1/1', request('n1/1', 'n1:9000'))
    expect(plan).toEqual({ type: 'change', change: { type: 'set_address', id: 'n1/1', raftAddress: 'n1:9000' } })
  })

  test('a new leader removes no one, because running members may not have responded yet', () => {
    const status = statusOf([voter('n0/1'), voter('n1/1')], { peers: new Map([['n1/1', peer(false)]]) })
    const plan = planJoin(status, 'n1/2', request('n1/2'), true)
    expect(plan).toEqual({ type: 'refused', reason: 'in_progress' })
  })

  test('removes the old incarnation of a node that has lost its disk before adding the new one', () => {
    const status = statusOf([voter('n0/1'), voter('n1/1')], { peers: new Map([['n1/1', peer(false)]]) })
    expect(planJoin(status, 'n1/2', request('n1/2'))).toEqual({
      type: 'change',
      change: { type: 'remove', id: 'n1/1' },
    })
  })

  test("rejects a second running node with the same name, even if it is the leader's own name", () => {
    const status = statusOf([voter('n0/1'), voter('n1/1')], { peers: new Map([['n1/1', peer(true)]]) })
    expect(planJoin(status, 'n1/2', request('n1/2'))).toEqual({ type: 'refused', reason: 'duplicate_node' })
    expect(planJoin(status, 'n0/2', request('n0/2'))).toEqual({ type: 'refused', reason: 'duplicate_node' })
  })

  test('rejects requests on behalf of another node, and leaves the decision to the leader if it is not the leader', () => {
    const status = statusOf([voter('n0/1')])
    expect(planJoin(status, 'n2/1', request('n1/1'))).toEqual({ type: 'refused', reason: 'wrong_identity' })
    const misnamed = { ...request('n1/1'), nodeId: 'n2' }
    expect(planJoin(status, 'n1/1', misnamed)).toEqual({ type: 'refused', reason: 'wrong_identity' })
    const follower = statusOf([voter('n0/1')], { role: 'follower' })
    expect(planJoin(follower, 'n1/1', request('n1/1'))).toEqual({ type: 'refused', reason: 'not_leader' })
  })
})

describe('the address book', () => {
  const bookOf = (peers: readonly ConfiguredPeer[], place?: MeetingPlace) =>
    new AddressBook('n0/1', { peers, raftAddress: 'self:1' }, { placeOf: () => place })
  const identity = (memberId: MemberId, raftAddress: string) => ({ nodeId: nodeIdOf(memberId), memberId, raftAddress })
  const membership = (raftAddress: string) => ({ members: [{ id: 'n1/1', role: 'voter' as const, raftAddress }] })

  test('prefers the address from the peer itself, then the configuration, then the log', () => {
    const book = bookOf([{ nodeId: 'n1', raftAddress: 'configured:1' }])
    expect(book.addressOf('n1/1')).toBe('configured:1')
    book.setMembership(membership('logged:1'))
    expect(book.addressOf('n1/1')).toBe('configured:1')
    book.heard(identity('n1/1', 'heard:1'))
    expect(book.addressOf('n1/1')).toBe('heard:1')
    expect(book.otherAddressOf('n1/1')).toBeUndefined()
  })

  test.each([
    ['the configuration has replaced the host', { address: 'logged:1', configured: 'logged:1' }, 'self:1', undefined],
    [
      'the configuration was already outdated',
      { address: 'logged:1', configured: 'configured:1' },
      'self:1',
      'logged:1',
    ],
    ['data of 0.6.0 is on another host', undefined, 'original:1', undefined],
    ['data of 0.6.0 is on the same host', undefined, 'self:1', 'logged:1'],
  ])('the second address to try if %s', (_, place, ownAddress, expected) => {
    const book = bookOf([{ nodeId: 'n1', raftAddress: 'configured:1' }], place)
    for (const raftAddress of [ownAddress, 'self:1']) {
      book.setMembership({ members: [{ id: 'n0/1', role: 'voter', raftAddress }, ...membership('logged:1').members] })
      expect(book.otherAddressOf('n1/1')).toBe(expected)
    }
  })

  test.each([
    ['self:1', 'logged:1'],
    ['original:1', undefined],
  ])('calls a member that only the log lists unless this node has moved: from %s', (ownAddress, expected) => {
    const book = bookOf([])
    const self = { id: 'n0/1', role: 'voter' as const, raftAddress: ownAddress }
    book.setMembership({ members: [self, ...membership('logged:1').members] })
    expect(book.addressOf('n1/1')).toBe(expected)
  })

  test('uses a new address from the log even if the peer was last heard from at its old one', () => {
    const book = bookOf([])
    book.setMembership(membership('old:1'))
    book.heard(identity('n1/1', 'old:1'))
    expect(book.setMembership(membership('new:1'))).toEqual(['old:1'])
    expect(book.addressOf('n1/1')).toBe('new:1')
  })

  test('forgets the non-members that it has not heard from for the longest time', () => {
    const book = bookOf([])
    for (let count = 0; count < 100; count++) book.heard(identity(`s${count}/1`, `s${count}:1`))
    expect(book.addressOf('s0/1')).toBeUndefined()
    expect(book.addressOf('s99/1')).toBe('s99:1')
  })
})
