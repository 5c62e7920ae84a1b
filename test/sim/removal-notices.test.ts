// A leader that was paused while it removed a member still believes in the removal when it resumes, and tells the member. If the others have
// elected a new leader without the removal, the member must stay useful.
import { must } from '../../src/base/assert.ts'
import { ReplicaMember } from '../../src/replication/replica/member.ts'
import { PlainCluster } from './plain-cluster.ts'
import { replaceMethod } from './replace-method.ts'
import type { SimNode } from './world/sim-node.ts'

const LEADER_MS = 3_000
const FORMER_LEADER = { nodeId: 'n9', memberId: 'n9/1', raftAddress: 'n9:7000' }

const members: ReplicaMember[] = []
const undo = replaceMethod(ReplicaMember.prototype, 'start', (original) => {
  return function noted(this: ReplicaMember) {
    members.push(this)
    original.call(this)
  }
})
afterAll(undo)

function notifyOfRemoval(node: SimNode): void {
  const member = must(
    members.findLast(({ raft }) => raft.status().id === node.memberId),
    'the node is a member',
  )
  member.onMessage(FORMER_LEADER, { type: 'RemovedNotice' })
}

const rolesOf = (nodes: readonly SimNode[]): ReadonlySet<unknown> => new Set(nodes.map(({ role }) => role))

test('a candidate still leads if it wins after all', async () => {
  const cluster = new PlainCluster(1, 3)
  await cluster.formed()
  const former = cluster.pick('leader')
  former.crash()
  await cluster.until('a node is a candidate', () => cluster.nodes.some(({ role }) => role === 'candidate'))
  notifyOfRemoval(cluster.pick('candidate'))
  await cluster.clock.run(LEADER_MS)
  expect(rolesOf(cluster.nodes.filter((node) => node !== former))).toEqual(new Set(['follower', 'leader']))
})

test('a follower still votes if the leader fails', async () => {
  const cluster = new PlainCluster(1, 3)
  await cluster.formed()
  const former = cluster.pick('leader')
  const others = cluster.nodes.filter((node) => node !== former)
  former.pause()
  notifyOfRemoval(must(others[0], 'there are two followers'))
  await cluster.clock.run(LEADER_MS)
  expect(rolesOf(others)).toEqual(new Set(['follower', 'leader']))
})
