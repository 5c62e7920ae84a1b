// The exact number of working voters at which the leader allows a change, or lets a node stop.
import { systemClock } from '../../../../src/base/clock.ts'
import type { ClusterMember, ClusterView } from '../../../../src/contract/cluster-view.ts'
import { planStep } from '../../../../src/replication/membership/cluster-plan.ts'
import type { IdentifiedStep } from '../../../../src/replication/membership/cluster-plan.ts'
import { quorumOf } from '../../../../src/replication/membership/cluster-view.ts'
import { Departure, LeavePermits } from '../../../../src/replication/membership/leaving.ts'
import { QUORUMS, range } from '../../../support/quorum-sizes.ts'

const idsOf = (first: number, last: number): string[] => range(first, last).map((at) => `node${at}`)

function member(nodeId: string, storing: boolean, role: ClusterMember['role'] = 'voter'): ClusterMember {
  const unused = { incarnation: '', demoted: false, raftAddress: '', lagEntries: 0, diskRoom: null, problem: null }
  return { ...unused, memberId: nodeId, nodeId, role, isLeader: nodeId === 'node1', active: storing, storing }
}

/** node1 leads, and the first `working` voters store entries. */
function viewOf(voters: number, working: number, ...others: ClusterMember[]): ClusterView {
  const members = [...idsOf(1, voters).map((id, at) => member(id, at < working)), ...others]
  const unused = { clusterId: 'c', term: 1, commitIndex: 1, membershipIndex: 1 }
  return { ...unused, leader: 'node1', settled: true, members, quorum: quorumOf(members) }
}

const remove = (force = false): IdentifiedStep => ({ type: 'remove', nodeId: 'extra', incarnation: null, force })
const isAllowed = (...args: Parameters<typeof planStep>): boolean => planStep(...args).verdict === 'allowed'

describe.each(QUORUMS)('$voters voters with a quorum of $quorum', ({ quorum, voters }) => {
  const where = (holds: (count: number) => unknown): number[] => range(0, voters).filter(holds)
  const withQuorum = range(quorum, voters)

  test('the view has their margin', () => {
    expect(viewOf(voters, quorum).quorum).toEqual({ voters, size: quorum, active: quorum, margin: 0 })
  })

  test.each([true, false])('one more is removed only if they have a quorum (it works: %s)', (storing) => {
    const viewWith = (working: number) => viewOf(voters, working, member('extra', storing))
    expect(where((working) => isAllowed(viewWith(working), remove(true)))).toEqual(withQuorum)
  })

  test('one more is removed only if a quorum of them is not about to stop', () => {
    const view = viewOf(voters, voters, member('extra', true))
    // If the quorum is about to be lost anyway, a removal must not make that worse.
    const alsoAllowed = voters % 2 === 1 ? range(0, quorum - 1) : []
    const allowed = where((staying) => isAllowed(view, remove(true), () => false, idsOf(staying + 1, voters)))
    expect(allowed).toEqual([...alsoAllowed, ...withQuorum])
  })

  test('one more is removed only if a quorum of them has all files', () => {
    const view = viewOf(voters, voters, member('extra', true))
    const allowed = where((complete) => isAllowed(view, remove(), (id) => !idsOf(1, complete).includes(id)))
    expect(allowed).toEqual(withQuorum)
  })

  test('the last of them is promoted only if they have a quorum with it', () => {
    const step = { type: 'promote', nodeId: 'extra', incarnation: null } as const
    const planWith = (working: number) =>
      planStep(viewOf(voters - 1, working - 1, member('extra', true, 'learner')), step)
    expect(range(1, voters).filter((working) => planWith(working).verdict === 'allowed')).toEqual(withQuorum)
    expect(planWith(voters).warnings).toHaveLength([2, 4, 6].includes(voters) ? 1 : 0)
  })

  test('one of them may stop only if a quorum stays', async () => {
    const others = range(0, voters - 1)
    const viewWith = (staying: number) => viewOf(voters - 1, staying, member('extra', true))
    const fromLeader = others.map((staying) => new LeavePermits(systemClock).ask(viewWith(staying), 'extra', 0))
    // The node checks that again, whatever the leader says.
    const fromNode = await Promise.all(
      others.map((staying) =>
        new Departure({
          clock: systemClock,
          permits: new LeavePermits(systemClock),
          view: async () => viewWith(staying),
          askLeader: async () => ({ granted: true, possible: true, reason: '' }),
          markOf: async () => 'stays',
          transfer: async () => undefined,
        }).ask('extra', 0),
      ),
    )
    expect(others.filter((staying) => fromLeader[staying]?.granted)).toEqual(range(quorum, voters - 1))
    expect(others.filter((staying) => fromNode[staying]?.granted)).toEqual(range(quorum, voters - 1))
    expect(fromLeader[0]?.possible).toBe(voters >= 3)
  })
})

test('without voters, the margin is unknown', () => {
  expect(quorumOf([]).margin).toBeNull()
})

test.each([
  [3, 3, true],
  [4, 3, true],
  [5, 5, true],
  [5, 4, false],
  [6, 4, true],
  [7, 6, true],
  [7, 5, false],
])('of %i voters with %i working, one that works is removed without force: %s', (voters, working, expected) => {
  expect(isAllowed(viewOf(voters - 1, working - 1, member('extra', true)), remove())).toBe(expected)
})
