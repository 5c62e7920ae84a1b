// Requests that wait for a large commit continue as soon as its lock has ended. The clock only moves where a test says so.
import { BOTH_SPACES, LARGE_COMMAND_WAIT_MS_MAX, WAITING_MS_MAX } from '../../../../src/contract/limits.ts'
import type { Space } from '../../../../src/contract/limits.ts'
import { ledBy } from '../../../support/nodes/leadership.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'

async function lockedNode(space: Space) {
  const node = await serviceNode()
  const { locks, proposer } = node.services
  const commit = { timeMs: 1, tenantId: 0, id: 1, space }
  await proposer.apply({ type: 'commit.lock', ...commit, name: '', isMixed: false })
  expect(locks.isLocked(0, [space])).toBe(true)
  const unlock = () => proposer.apply({ type: 'commit.end', ...commit, isDecided: false })
  return { ...node, unlock, wait: locks.untilFree(0, [space]) }
}

test.each(BOTH_SPACES)('the end of a lock in the space "%s" ends the wait', async (space) => {
  const { unlock, wait } = await lockedNode(space)
  await unlock()
  await expect(wait).resolves.toBeUndefined()
})

test('a snapshot without the lock ends the wait', async () => {
  const { state, wait } = await lockedNode('value')
  const source = await lockedNode('value')
  await source.unlock()
  const [snapshot, incoming] = [await source.state.openSnapshot(), await state.beginInstall()]
  for await (const chunk of snapshot.chunks(1_000)) await incoming.write(chunk)
  await incoming.verify()
  await incoming.commit({ index: source.state.appliedIndex, term: 1, membership: { members: [] } })
  await snapshot.close()
  await expect(wait).resolves.toBeUndefined()
})

test.each([
  { code: 'NO_LEADER', leader: 'none', limitMs: WAITING_MS_MAX },
  { code: 'OVERLOADED', leader: 'self', limitMs: LARGE_COMMAND_WAIT_MS_MAX },
])('a wait fails with $code after $limitMs ms', async ({ code, leader, limitMs }) => {
  const { clock, replicator, wait } = await lockedNode('value')
  replicator.channel = { ...replicator.channel, leadership: ledBy(leader) }
  clock.advance(limitMs + 1_000)
  await expect(wait).rejects.toMatchObject({ code })
})
