// One tenant fills the small disks of three nodes. The cluster must reject new data, keep doing everything else, even after restarts, and
// accept data again after deletes.
import { randomBytes } from 'node:crypto'
import { rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { LoopDisk } from '../support/nodes/loop-disk.ts'
import { story } from '../support/story.ts'

const step = story()

const DISK_MIB = 640
/** Part of the disk that another program uses from the beginning, so that the test has to write less. */
const OCCUPIED_MIB = 160
const WRITERS = 8

let cluster: ProcessCluster
const disks: LoopDisk[] = []
/** The keys that were written and not deleted again. */
const keys: string[] = []
let token = ''

const call = (nodeId: string, route: string, body: object) =>
  cluster.call(nodeId, `/db/api/v1/${route}`, { body, token })

/** Writes values until the cluster rejects one because of full disks. */
async function fill(prefix: string): Promise<void> {
  let refusal = ''
  const write = async (writer: number): Promise<void> => {
    for (let count = 0; refusal === ''; count += 1) {
      const key = `${prefix}-${writer}-${count}`
      const nodeId = cluster.nodeIds[count % cluster.nodeIds.length] ?? ''
      const answer = await call(nodeId, 'set', { key, value: random() })
      if (answer.status === 200) keys.push(key)
      else if (answer.status === 507) refusal = answer.text
      else throw new Error(`${answer.status} ${answer.text}`)
    }
  }
  await Promise.all(Array.from({ length: WRITERS }, (_, writer) => write(writer)))
  expect(JSON.parse(refusal)).toMatchObject({
    error_type: 'DISK_FULL',
    message: expect.stringMatching(/nothing was changed/i),
    hint: expect.stringContaining('Delete data'),
  })
}

/** A value that cannot be compressed. */
const random = (): string => randomBytes(75_000).toString('base64')

async function expectToServe(): Promise<void> {
  for (const nodeId of cluster.nodeIds) {
    expect((await cluster.call(nodeId, '/readyz', { private: true, token: null })).status).toBe(200)
    expect(cluster.process(nodeId)?.exitCode).toBeNull()
    for (const key of [keys[0], keys.at(-1)]) expect(await call(nodeId, 'get', { key })).toMatchObject({ status: 200 })
  }
}

const takesData = (): Promise<true> =>
  eventually(
    'the cluster accepts data again',
    async () => (await call('node1', 'set', { key: 'again', value: random() })).status === 200 || undefined,
  )

beforeAll(async () => {
  cluster = await ProcessCluster.create({ nodeCount: 3, electionTimeout: '300ms', needsDisk: true })
  for (const nodeId of cluster.nodeIds) {
    const file = path.join(cluster.layout.home, `${nodeId}.disk`)
    disks.push(await LoopDisk.mount(file, cluster.dataOf(nodeId), DISK_MIB))
    await writeFile(cluster.dataOf(nodeId, 'other'), Buffer.alloc(OCCUPIED_MIB << 20, 'x'))
  }
  cluster.startAll()
  await cluster.ready()
  token = await cluster.createKey()
})

afterAll(async () => {
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)))
  for (const disk of disks) await disk.unmount()
  await cluster.destroy()
})

step('when one tenant fills all disks, only new data is rejected, restarts work, and deletes free space', async () => {
  await fill('a')
  await expectToServe()
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)))
  cluster.startAll()
  await cluster.ready()
  await expectToServe()
  await removeSome()
  await takesData()
})

step('nodes start on disks that another program has filled completely, and deletes still work', async () => {
  await fill('b')
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)))
  for (const nodeId of cluster.nodeIds) {
    const rest = writeFile(cluster.dataOf(nodeId, 'foreign'), Buffer.alloc(DISK_MIB << 20, 'x'))
    await expect(rest).rejects.toMatchObject({ code: 'ENOSPC' })
  }
  cluster.startAll()
  await cluster.ready()
  await expectToServe()
  expect((await call('node0', 'set', { key: 'more', value: random() })).status).toBe(507)
  await removeSome()
  for (const nodeId of cluster.nodeIds) await rm(cluster.dataOf(nodeId, 'foreign'))
  await takesData()
  await expectToServe()
})

/** Deletes half of the keys, which must work on full disks. */
async function removeSome(): Promise<void> {
  for (const key of keys.splice(0, Math.ceil(keys.length / 2))) {
    // `call` does not repeat a delete after an election has left its outcome unknown.
    const answer = await eventually('the outcome is known', async () =>
      [await call('node2', 'delete', { key })].find(({ text }) => !text.includes('OUTCOME_UNKNOWN')),
    )
    expect(answer).toMatchObject({ status: 200 })
  }
}
