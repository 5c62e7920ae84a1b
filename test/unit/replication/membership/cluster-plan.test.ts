import { systemClock } from '../../../../src/base/clock.ts'
import type { ClusterView } from '../../../../src/contract/cluster-view.ts'
import type { Member, PeerStatus } from '../../../../src/raft/types.ts'
import { planStep } from '../../../../src/replication/membership/cluster-plan.ts'
import type { IdentifiedStep } from '../../../../src/replication/membership/cluster-plan.ts'
import { clusterViewOf } from '../../../../src/replication/membership/cluster-view.ts'
import { LeavePermits } from '../../../../src/replication/membership/leaving.ts'
import type { DiskRoom } from '../../../../src/storage/disk-space.ts'

const away = { active: false }
const stuck = { storing: false }
const learner = { role: 'learner' as const }
interface Trait {
  readonly active?: boolean
  readonly storing?: boolean
  readonly role?: 'voter' | 'learner'
  readonly lag?: number
}

/** node0 is the leader. Each other member has the given properties. */
function viewOf(
  others: Readonly<Record<string, Trait>>,
  settled = true,
  rooms: Readonly<Record<string, DiskRoom>> = {},
): ClusterView {
  const members: Member[] = [{ id: 'node0/a', role: 'voter', raftAddress: 'h:1' }]
  const peers = new Map<string, PeerStatus>()
  for (const [nodeId, { active = true, storing = active, role = 'voter', lag = 0 }] of Object.entries(others)) {
    const id = nodeId.includes('/') ? nodeId : `${nodeId}/a`
    members.push({ id, role, raftAddress: 'h:2' })
    const matchIndex = 100 - lag
    peers.set(id, { matchIndex, nextIndex: matchIndex + 1, state: 'replicate', inflightMessages: 0, active, storing })
  }
  return clusterViewOf(
    {
      id: 'node0/a',
      role: 'leader',
      term: 3,
      leader: 'node0/a',
      commitIndex: settled ? 100 : 4,
      clusterCommitIndex: settled ? 100 : 4,
      lastIndex: 100,
      membership: { members },
      membershipIndex: 5,
      committedInTerm: true,
      committing: true,
      storing: true,
      peers,
    },
    'cluster',
    { diskRoomOf: (id) => rooms[id] ?? 'ample' },
  )
}

const remove = (nodeId: string, force = false): IdentifiedStep => ({ type: 'remove', nodeId, incarnation: null, force })
const promote = (nodeId: string): IdentifiedStep => ({ type: 'promote', nodeId, incarnation: null })
const transfer = (target: string | null): IdentifiedStep => ({ type: 'transfer', target })

test('a voter that responds but does not store entries does not count towards the quorum, and its view says why', () => {
  const view = viewOf({ node1: {}, node2: stuck })
  expect(view.quorum).toEqual({ voters: 3, size: 2, active: 2, margin: 0 })
  expect(view.members[2]).toMatchObject({ active: true, storing: false, problem: expect.stringContaining('disk') })
  expect(planStep(view, remove('node1'))).toMatchObject({ verdict: 'refused', code: 'QUORUM_AT_RISK' })
  expect(planStep(view, transfer('node2'))).toMatchObject({ verdict: 'refused', code: 'MEMBER_NOT_READY' })
  expect(planStep(viewOf({ node1: stuck, node2: {} }), transfer(null))).toMatchObject({ memberId: 'node2/a' })
})

test('the leadership goes to a node with enough disk space, because others refuse it', () => {
  const chosen = (rooms: Readonly<Record<string, DiskRoom>>) =>
    planStep(viewOf({ node1: {}, node2: {} }, true, rooms), transfer(null)).memberId
  expect(chosen({ 'node1/a': 'short' })).toBe('node2/a')
  expect(chosen({ 'node1/a': 'short', 'node2/a': 'short' })).toBe('node1/a')
})

test('no member can leave while another voter is not storing entries', () => {
  const permits = new LeavePermits(systemClock)
  expect(permits.ask(viewOf({ node1: {}, node2: stuck }), 'node1/a', 1_000)).toMatchObject({
    granted: false,
    possible: true,
  })
  expect(permits.ask(viewOf({ node1: {}, node2: stuck }), 'node2/a', 1_000)).toMatchObject({ granted: true })
})

test('a member that may have the only copy of a file cannot be removed, unless it is gone or the change is forced', () => {
  const isCopying = (memberId: string): boolean => memberId === 'node2/a'
  const view = viewOf({ node1: {}, node2: {} })
  const reason = expect.stringMatching(/^node2\/a still copies files/) as unknown
  expect(planStep(view, remove('node1'), isCopying)).toMatchObject({ code: 'MEMBER_NOT_READY', reason })
  const withFullDisk = viewOf({ node1: stuck, node2: {} })
  expect(planStep(withFullDisk, remove('node1'), isCopying)).toMatchObject({ code: 'MEMBER_NOT_READY', reason })
  expect(planStep(view, remove('node1', true), isCopying).verdict).toBe('allowed')
  expect(planStep(view, remove('node2'), isCopying).verdict).toBe('allowed')
  expect(planStep(viewOf({ node1: away, node2: {} }), remove('node1'), isCopying).verdict).toBe('allowed')
  const five = viewOf({ node1: {}, node2: {}, node3: {}, node4: {} })
  expect(planStep(five, remove('node1'), isCopying).verdict).toBe('allowed')
})

test('a plan contains voters, quorum and margin before and after the change', () => {
  const plan = planStep(viewOf({ node1: {}, node2: away }), remove('node2'))
  expect(plan).toMatchObject({
    memberId: 'node2/a',
    verdict: 'allowed',
    votersBefore: ['node0/a', 'node1/a', 'node2/a'],
    votersAfter: ['node0/a', 'node1/a'],
    quorumBefore: { voters: 3, size: 2, active: 2, margin: 0 },
    quorumAfter: { voters: 2, size: 2, active: 2, margin: 0 },
  })
  expect(plan.warnings).toEqual([
    'A cluster with 2 voters tolerates no more failures than one with 1. Use an odd number',
  ])
})

test.each([
  [
    'remove one of two voters while the other is unavailable',
    { node1: {}, node2: away },
    remove('node1'),
    'QUORUM_AT_RISK',
  ],
  ['remove it with force', { node1: {}, node2: away }, remove('node1', true), 'QUORUM_AT_RISK'],
  ['remove the last voter', {}, remove('node0'), 'QUORUM_AT_RISK'],
  ['remove the leader', { node1: {}, node2: {} }, remove('node0'), 'MEMBER_LEADS'],
  ['remove an unknown node', { node1: {} }, remove('node7'), 'MEMBER_UNKNOWN'],
  ['remove a node with two incarnations', { 'node1/a': away, 'node1/b': learner }, remove('node1'), 'MEMBER_UNKNOWN'],
  [
    'remove the last spare voter of five',
    { node1: {}, node2: {}, node3: {}, node4: away },
    remove('node1'),
    'QUORUM_AT_RISK',
  ],
  ['promote an unavailable learner', { node1: { ...learner, ...away } }, promote('node1'), 'MEMBER_NOT_READY'],
  ['transfer the leadership to a learner', { node1: learner }, transfer('node1'), 'MEMBER_NOT_READY'],
  [
    'transfer the leadership to an unavailable member',
    { node1: away, node2: {} },
    transfer('node1'),
    'MEMBER_NOT_READY',
  ],
  ['transfer the leadership without another voter', { node1: learner }, transfer(null), 'MEMBER_NOT_READY'],
] as const)('a plan is refused if it would %s', (_what, others, step, code) => {
  const plan = planStep(viewOf(others), step)
  expect([plan.verdict, plan.code]).toEqual(['refused', code])
  expect(plan.reason).not.toBe('')
})

test('with force, the last spare voter can be removed as long as there is a majority', () => {
  const view = viewOf({ node1: {}, node2: {}, node3: {}, node4: away })
  expect(planStep(view, remove('node1', true))).toMatchObject({ verdict: 'allowed', quorumAfter: { margin: 0 } })
})

test('a membership change has to wait for the previous one, but a leadership transfer does not', () => {
  const view = viewOf({ node1: {}, node2: {} }, false)
  expect(planStep(view, remove('node1'))).toMatchObject({ verdict: 'refused', code: 'CHANGE_PENDING' })
  expect(planStep(view, transfer('node1')).verdict).toBe('allowed')
})

test('without a target, the up-to-date voter with the lowest number becomes the leader', () => {
  const view = viewOf({ node1: { lag: 5_000 }, node10: {}, node2: {}, node3: away })
  expect(planStep(view, transfer(null)).memberId).toBe('node2/a')
})

test('nothing needs to be done if the change has already been made', () => {
  const view = viewOf({ node1: {} })
  expect(planStep(view, promote('node1')).verdict).toBe('nothing')
  expect(planStep(view, transfer('node0')).verdict).toBe('nothing')
  const add: IdentifiedStep = { type: 'add', nodeId: 'node1', memberId: 'node1/a', raftAddress: 'h:2' }
  expect(planStep(view, add).verdict).toBe('nothing')
  expect(planStep(view, { ...add, memberId: 'node1/b' })).toMatchObject({ verdict: 'refused', code: 'MEMBER_EXISTS' })
})

test('adding a node does not change the quorum yet, but the plan shows the later effect', () => {
  const plan = planStep(viewOf({}), { type: 'add', nodeId: 'node1', memberId: 'node1/a', raftAddress: 'h:2' })
  expect(plan).toMatchObject({ verdict: 'allowed', votersAfter: ['node0/a'], quorumAfter: { size: 1, margin: 0 } })
  expect(plan.warnings[0]).toBe('once it is a voter, there are 2 voters with a quorum of 2')
})

test('not all voters are leaving if one that was released is back', () => {
  const permits = new LeavePermits(systemClock)
  const ask = (memberId: string, node2 = {}) => permits.ask(viewOf({ node1: {}, node2 }), memberId, 600_000)
  ask('node2/a')
  ask('node1/a')
  expect(ask('node0/a', away)).toMatchObject({ allLeave: true })
  expect(ask('node0/a')).toMatchObject({ allLeave: false })
})

test('the lag of a member is unknown if it has been down since the election', () => {
  const view = viewOf({ node1: { ...away, lag: 100 }, node2: { ...away, lag: 7 }, node3: { ...learner, lag: 100 } })
  expect(view.members.map(({ lagEntries }) => lagEntries)).toEqual([0, null, 7, 100])
})
