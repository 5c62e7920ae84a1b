// Volumes that return to a snapshot in the model. The cluster keeps its ID and uses its indexes again, until the operator recovers it.
import { firstIndexAfter } from '../../../src/contract/backup-stream.ts'
import { Cluster } from './cluster.ts'
import type { Program } from './cluster.ts'
import { Violation } from './ledger.ts'
import { TICK_MS } from './world.ts'
import type { World } from './world.ts'

const CURE = 'recover-alone'

/** Resolves with the cluster that runs afterwards. */
export async function playSnapshots(world: World, old: Cluster): Promise<Cluster> {
  if (world.isTroubled || world.hasRivalLines || world.running.length > 1) return old
  world.forgetStalled()
  world.restartPrograms(old)
  world.stallChance = 0
  old.elect()
  await work(world, old)
  await backUp(world, old)
  if (old.problem !== undefined || world.isTroubled) return old
  const copy = old.snapshot()
  // If the nodes were stopped for the snapshot, both histories go on with the same term.
  if (world.chance(50)) old.elect()
  await work(world, old)
  if (!old.values.archiveLog || world.chance(50)) await backUp(world, old)
  if (world.chance(50)) await world.run(old, null, (program) => old.stopNode(program, 'node0', old.index))
  old.isRunning = false

  world.undoneId = old.id
  await runUndone(world, copy)
  world.undoneId = undefined
  world.restartPrograms(old)
  // The operator may put the newest volumes back instead.
  const next = world.chance(25) ? old : recover(world, copy, copy.writesThrough(copy.index))
  next.isRunning = true
  next.elect()
  await world.pass(4 * TICK_MS)
  await backUp(world, next)
  if (next.problem !== undefined) throw new Violation('bad advice', next.problem)
  return next
}

async function work(world: World, cluster: Cluster): Promise<void> {
  for (let count = world.random.int(5); count >= 0; count--) world.write(cluster)
  await world.pass(TICK_MS)
}

function backUp(world: World, cluster: Cluster): Promise<boolean> {
  world.skip(1_000)
  return world.run(cluster, null, (program) => cluster.backUp(program, 1))
}

async function runUndone(world: World, cluster: Cluster): Promise<void> {
  const { id, values } = cluster
  const data = (): string => JSON.stringify([...world.storage.objects].filter(([path]) => !path.includes('history/')))
  const before = data()
  const tellers = [
    (program: Program) => cluster.backUp(program, 1),
    async (program: Program) => void (cluster.problem = (await cluster.look(program)) ?? undefined),
    ...(values.archiveLog ? [(program: Program) => cluster.archive(program)] : []),
  ]
  for (let round = 0; round < 3; round++) {
    if (round === 0 || world.chance(30)) cluster.elect()
    for (let count = world.random.int(12); count > 0; count--) world.write(cluster)
    if (world.chance(40)) cluster.truncatedThrough = cluster.index
    if (round > 0 && world.chance(30)) cluster.forgetSpans()
    if (world.chance(30)) await world.run(cluster, null, (program) => cluster.stopNode(program, 'node1', cluster.index))
    world.restartPrograms(cluster)
    cluster.problem = undefined as string | undefined
    await world.run(cluster, null, async (program) => world.pick(tellers)?.(program))
    await world.run(cluster, null, (program) => program.release.prune(program.archive, id, 1))
    if (data() !== before) throw new Violation('joined histories', `${id} has changed the stored data`)
    if (!cluster.problem?.includes(CURE)) throw new Violation('not told', `${id} went back in time`)
  }
  const founder = world.founder(values)
  for (let count = 0; count < 2; count++, world.skip(4 * TICK_MS)) await founder.step()
  if (!founder.reason.includes(CURE)) throw new Violation('not told', `a restore of ${id} says: ${founder.reason}`)
}

/** insid recover-alone. */
function recover(world: World, { beginning, clock, id, index, values }: Cluster, writes: number[]): Cluster {
  const firstIndex = firstIndexAfter(index, clock.nowMs())
  const origin = {
    fromClusterId: id,
    timeMs: clock.nowMs(),
    isRecovery: true,
    firstIndex,
    askedMs: null,
    began: { through: index, timeMs: clock.nowMs() },
    chosen: null,
    seen: {},
  }
  const origins = [origin, ...beginning.origins]
  const next = new Cluster({ id: world.random.uuid().slice(0, 8), index: firstIndex, writes, origins }, values, clock)
  const { ledger, storage } = world
  ledger.giveUp(values.location, ledger.lacking(values.location, values.owner, storage.sequence, writes))
  world.clusters.set(next.id, next)
  world.trace.push(`  ${id} is recovered as ${next.id}`)
  return next
}
