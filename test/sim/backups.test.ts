// Backups that need something from other nodes: their files, or a pause between large commits.
import { delay } from '../../src/base/clock.ts'
import { messageOf } from '../../src/base/errors.ts'
import { must } from '../../src/base/assert.ts'
import type { Services } from '../../src/services/services.ts'
import { ROOT_CALLER } from '../support/nodes/root-caller.ts'
import { PlainCluster } from './plain-cluster.ts'

const KEY = Buffer.from('report')

async function* content(): AsyncGenerator<Buffer> {
  yield Buffer.from('numbers')
}

const upload = ({ blobs }: Services): Promise<number> =>
  blobs.upload(ROOT_CALLER, async (one) => {
    await one.receive(content())
    return one.commit({ key: KEY, contentType: '', expected: 'nothing' })
  })

/** Makes a whole backup. `meanwhile` runs after it has begun. */
async function backUp({ backups }: Services, meanwhile: () => Promise<unknown>): Promise<void> {
  const backup = await backups.begin(ROOT_CALLER, 'linearizable')
  try {
    await meanwhile()
    for await (const chunk of backup.chunks()) expect(chunk.length).toBeGreaterThan(0)
  } finally {
    await backup.end()
  }
}

test('a backup fails instead of leaving out a file that was deleted before the node had copied it', async () => {
  const cluster = new PlainCluster(1, 3)
  await cluster.formed()
  const servicesOf = (node: number): Services => must(cluster.nodes[node]?.services, 'the node is running')
  const contents = cluster.nodes.map(({ disk }) => disk.blobFiles.contents)
  const untilEach = async (fileCount: number): Promise<void> => {
    while (contents.some(({ size }) => size !== fileCount)) await delay(cluster.clock, 10)
  }
  const run = async (): Promise<void> => {
    // The network loses messages.
    await upload(servicesOf(0)).catch(() => upload(servicesOf(0)))
    await untilEach(1)
    // A node that has yet to check the new file would copy it again.
    await delay(cluster.clock, 10_000)
    contents[2]?.clear()
    await backUp(servicesOf(2), async () => {
      await servicesOf(0).blobs.delete(ROOT_CALLER, KEY, 'anything')
      await untilEach(0)
    })
  }
  let outcome = ''
  run().then(
    () => (outcome = 'complete'),
    (error: unknown) => (outcome = messageOf(error)),
  )
  await cluster.until('the backup ends', () => outcome !== '')
  expect(outcome).toContain('A file was deleted before this node had copied it')
})

test('a backup on a follower holds back the large commits of the leader, but only while it asks', async () => {
  const cluster = new PlainCluster(1, 3, {
    faults: { dropRate: 0, disconnectRate: 0, latencyMsMax: 5 },
  })
  await cluster.formed()
  const commitsOf = (role: string) => must(cluster.pick(role).services, 'it runs').largeCommits
  expect(commitsOf('leader').isHeldBack).toBe(false)

  void commitsOf('follower').makeWayFor(ROOT_CALLER.tenantId)
  await cluster.until('the leader holds them back', () => commitsOf('leader').isHeldBack)
  await cluster.until('they can begin again', () => !commitsOf('leader').isHeldBack)
})
