// The members according to the applied entries.
import { AppliedMembership } from '../../../../src/replication/membership/applied-membership.ts'
import { membershipEntry, membershipOf, TestNode } from '../../../raft/node-fixture.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

test('a configuration can still be applied after the core has accepted a snapshot that replaces the log', () => {
  const node = new TestNode({ term: 1 })
  const log = { base: { index: 0, term: 0, membership: membershipOf(['1', '2', '3']) } }
  const state = { appliedIndex: 0 }
  const applied = new AppliedMembership(node.raft, { clock: new VirtualClock(), log, state })
  const entries = [membershipEntry(1, 1, membershipOf(['1', '2', '3'], ['4']))]
  node.append({ entries, leaderCommit: 1 })
  const snapshot = { index: 9, term: 1, membership: membershipOf(['1', '2']) }
  node.receive({ type: 'InstallSnapshot', from: '2', to: '1', term: 1, snapshot })
  state.appliedIndex = 1
  applied.onApplied(entries, 0)
  expect(applied.current()?.members).toEqual(['1', '2', '3', '4'])
})
