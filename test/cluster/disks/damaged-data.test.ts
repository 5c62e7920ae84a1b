// Nodes whose data is damaged or outdated repair or replace themselves, on real processes and without intervention.
import { cp, open, readdir, rename, rm, stat } from 'node:fs/promises'
import path from 'node:path'
import { must } from '../../../src/base/assert.ts'
import { ROOT_TENANT_ID } from '../../../src/state/commands/commands.ts'
import { usageKey } from '../../../src/storage/keyspace.ts'
import { ReplaceableLevelStore } from '../../../src/storage/leveldb/replaceable-level-store.ts'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { story } from '../../support/story.ts'

const step = story()

const KEYS = Array.from({ length: 50 }, (_, number) => `key-${number}`)

let cluster: ProcessCluster
beforeAll(async () => {
  // Logs that are truncated early, so that a lost state cannot always be rebuilt from them.
  const extraYaml = 'raft:\n  logEntriesMax: 200\n  logRetainedEntries: 10\n'
  cluster = await ProcessCluster.create({ nodeCount: 3, extraYaml })
  cluster.startAll()
  await cluster.ready()
  for (const key of KEYS) expect((await cluster.set('node0', key, key)).status).toBe(200)
})
afterAll(() => cluster.destroy())

const otherThan = (nodeId: string): string =>
  must(
    cluster.nodeIds.find((candidate) => candidate !== nodeId),
    'there are others',
  )

const exists = (file: string): Promise<boolean> =>
  stat(file).then(
    () => true,
    () => false,
  )

/** As another node sees it, because this one may be restarting. */
async function memberIdOf(nodeId: string): Promise<string> {
  const answer = await cluster.call(otherThan(nodeId), '/db/api/v1/cluster/members', { private: true })
  const { members } = answer.json() as { members: readonly { node_id: string; member_id: string }[] }
  return must(
    members.find((member) => member.node_id === nodeId),
    `${nodeId} is a member: ${answer.text}`,
  ).member_id
}

/** The node that was damaged longest ago comes first: a node that is damaged repeatedly gives up. */
const candidates: string[] = ['node0', 'node1', 'node2']

async function aFollower(): Promise<string> {
  const leader = await cluster.leader()
  const node = must(
    candidates.find((nodeId) => nodeId !== leader),
    'there are followers',
  )
  candidates.push(...candidates.splice(candidates.indexOf(node), 1))
  return node
}

/** Overwrites some bytes in the middle of a file. */
async function garble(file: string): Promise<void> {
  const { size } = await stat(file)
  const handle = await open(file, 'r+')
  await handle.write(Buffer.alloc(64, 0xa5), 0, 64, Math.floor(Math.min(size, 4096) / 2))
  await handle.close()
}

/** The node has recovered, and its vote counts: with a third one dead, the two remaining nodes are needed for every write. */
async function expectWhole(nodeId: string): Promise<void> {
  await cluster.ready([nodeId])
  const setAside = cluster.dataOf(nodeId, 'set-aside')
  await eventually('what was set aside is deleted', async () => ((await exists(setAside)) ? undefined : true))
  // A node is ready before it has applied the newest entries, but a linearizable read waits for them.
  await cluster.get(nodeId, 'key-0')
  for (const key of KEYS) expect(await cluster.get(nodeId, key, '&consistency=local')).toBe(key)
  const other = otherThan(nodeId)
  await cluster.kill(other)
  expect((await cluster.set(nodeId, 'after', nodeId)).status).toBe(200)
  for (const key of KEYS) expect(await cluster.get(nodeId, key)).toBe(key)
  cluster.start(other)
  await cluster.ready()
}

/** The node serves requests as its former member until it learns that it has been replaced. */
async function becomesNewMember(nodeId: string, formerId: string): Promise<void> {
  await eventually(`${nodeId} is a new member`, async () =>
    (await memberIdOf(nodeId)) === formerId ? undefined : true,
  )
  await expectWhole(nodeId)
}

step('with a corrupted log the node becomes a new member', async () => {
  const node = await aFollower()
  const before = await memberIdOf(node)
  await cluster.end(node, 'SIGTERM')
  const log = cluster.dataOf(node, 'log')
  await garble(path.join(log, must((await readdir(log))[0], 'the log has a segment')))
  cluster.start(node)
  await becomesNewMember(node, before)
  expect(cluster.output(node)).toContain('rejoin its cluster as a new member')
})

step('without its identity the node becomes a new member', async () => {
  const node = await aFollower()
  const before = await memberIdOf(node)
  await cluster.end(node, 'SIGTERM')
  await rm(cluster.dataOf(node, 'identity.json'))
  cluster.start(node)
  await becomesNewMember(node, before)
})

step.each(['deleted', 'garbled'])(
  'a state that was %s is rebuilt, and the node remains the same member',
  async (how) => {
    const node = await aFollower()
    const before = await memberIdOf(node)
    await cluster.end(node, 'SIGTERM')
    const state = cluster.dataOf(node, 'state')
    if (how === 'deleted') await rm(state, { recursive: true })
    else await garble(path.join(state, 'CURRENT'))
    cluster.start(node)
    await expectWhole(node)
    expect(await memberIdOf(node)).toBe(before)
  },
)

step(
  'a state that was lost after the log was truncated comes from the leader, and the node remains the same member',
  async () => {
    const node = await aFollower()
    const before = await memberIdOf(node)
    for (let at = 0; at < 300; at++) expect((await cluster.set(node, `filler-${at}`, 'x')).status).toBe(200)
    await cluster.end(node, 'SIGTERM')
    await rm(cluster.dataOf(node, 'state'), { recursive: true })
    cluster.start(node)
    await expectWhole(node)
    expect(await memberIdOf(node)).toBe(before)
    expect(cluster.output(node)).toMatch(/the state of this member is missing.*[^]*installed a snapshot/)
  },
)

step('a damaged record that cannot be reconstructed reliably comes from the other nodes', async () => {
  const node = await aFollower()
  await cluster.end(node, 'SIGTERM')
  const stores = await ReplaceableLevelStore.open(cluster.dataOf(node, 'state'))
  const key = usageKey(ROOT_TENANT_ID)
  const value = Buffer.from(must(stores.current().get(key), 'root has stored values'))
  value[value.length - 1] = must(value.at(-1), 'the record is not empty') ^ 1
  await stores.current().batch([{ type: 'put', key, value }], { sync: true })
  await stores.close()
  cluster.start(node)
  await expectWhole(node)
  expect(cluster.output(node)).toContain('It was set aside and will be rebuilt')
})

/** Replaces the node's current disk with a copy that was made before `during` ran. */
async function goBack(node: string, during: () => Promise<void>): Promise<void> {
  const [directory, copy] = [cluster.dataOf(node), `${cluster.dataOf(node)}.copy`]
  await cp(directory, copy, { recursive: true })
  await during()
  await cluster.end(node, 'SIGTERM')
  await rm(directory, { recursive: true })
  await rename(copy, directory)
  cluster.start(node)
}

step('a follower that returns with the disk of an earlier start is replaced, and its vote counts again', async () => {
  const node = await aFollower()
  const before = await memberIdOf(node)
  await cluster.end(node, 'SIGTERM')
  await goBack(node, async () => {
    cluster.start(node)
    await cluster.ready()
    for (const key of KEYS) expect((await cluster.set(node, `later-${key}`, key)).status).toBe(200)
  })
  await becomesNewMember(node, before)
  for (const key of KEYS) expect(await cluster.get(node, `later-${key}`)).toBe(key)
})

step(
  'a follower that returns with a copy of its running disk is replaced by the leader that it had responded to',
  async () => {
    const node = await aFollower()
    const before = await memberIdOf(node)
    const running = must(cluster.process(node), 'it runs')
    // A volume snapshot shows a single point in time.
    running.kill('SIGSTOP')
    await goBack(node, async () => {
      running.kill('SIGCONT')
      for (const key of KEYS) expect((await cluster.set(node, `snapshot-${key}`, key)).status).toBe(200)
    })
    await becomesNewMember(node, before)
    for (const key of KEYS) expect(await cluster.get(node, `snapshot-${key}`)).toBe(key)
  },
)
