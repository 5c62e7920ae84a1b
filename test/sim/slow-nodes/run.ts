// One simulated run in which a node gets slow while clients check all that they read and write. It must be found, and only it.
import { SLOW_CAUSES } from '../../../src/contract/cluster-view.ts'
import { cacheEntries } from '../clients/cache-entries.ts'
import { Tenant } from '../clients/tenant.ts'
import { ScenarioCluster, statusOf } from '../replicas/scenario-cluster.ts'
import { SimRandom } from '../world/sim-random.ts'
import { QUICK_JUDGMENT, slowDown } from '../world/sim-slowness.ts'

/** Besides the handover, the sequel can cause an election, whose winner can pass the leadership on. */
const LEADER_CHANGES_MAX = 4
const SEQUEL_MS = 1_200

/** Rejects if a check fails. */
export async function runWithSlowNode(seed: number): Promise<void> {
  const random = new SimRandom(seed)
  const cluster = new ScenarioCluster(random.chance(0.25) ? 5 : 3, QUICK_JUDGMENT, seed)
  const { clock, nodes, trace, world } = cluster
  const slow = random.pick((await cluster.settled()).slice(0, 2))
  const tenant = new Tenant(world, nodes, random.fork())
  await cluster.finish(tenant.create())
  await clock.run(500)
  for (const node of nodes) node.onCacheLost = () => trace.violate('the cache is lost')
  const electionCount = (): number => trace.reached.get('election won') ?? 0
  const countBefore = electionCount()

  const cause = random.pick(SLOW_CAUSES)
  const delayMs = random.between(160, cause === 'processor' ? 260 : 500)
  let end = slowDown(world, slow, cause, delayMs)
  const writes = clock.every(150, () => cluster.write())
  // Clients make a run expensive, and nothing is decided before there are ten samples.
  await clock.run(8 * delayMs)
  const check = cacheEntries(tenant)
  const others = nodes.filter((node) => node !== slow)
  await cluster.until(`the ${cause} of ${slow.nodeId} is found slow, and another node leads`, () =>
    others.some((node) => {
      const { role, slowNode } = statusOf(node)
      if (slowNode !== undefined && slowNode.nodeId !== slow.nodeId) trace.violate(`${slowNode.nodeId} is blamed`)
      return role === 'leader' && slowNode?.cause === cause
    }),
  )
  const leader = others.find(({ role }) => role === 'leader') ?? slow
  await clock.run(random.int(SEQUEL_MS))

  const sequel = random.pick(['kill', 'stop', 'kill any', 'heal', 'follow'])
  if (sequel === 'kill') leader.kill()
  else if (sequel === 'stop') await cluster.stop(leader)
  else if (sequel === 'kill any') random.pick(nodes).kill()
  else end()
  if (sequel === 'follow') end = slowDown(world, leader, cause, delayMs)
  await clock.run(sequel === 'follow' ? 16 * delayMs : SEQUEL_MS)
  end()
  writes.cancel()
  const stopped = tenant.stop()
  await cluster.start(...nodes)
  await cluster.finish(stopped.then(check))
  const changeCount = electionCount() - countBefore
  if (changeCount > LEADER_CHANGES_MAX) throw new Error(`the leader has changed ${changeCount} times`)
}
