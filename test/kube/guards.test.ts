// The scripts that delete disks, and the status of a reconciler that has stopped. Starts with the previous release.
import path from 'node:path'
import { eventually } from '../support/eventually.ts'
import { CHART, previousImage, requireCluster, run } from './support/cluster-tools.ts'
import { DEADLINE, Release, imageValues, pods, report } from './support/release.ts'
import { story } from '../support/story.ts'

const step = story()

requireCluster()

const release = new Release()

beforeAll(() => release.create(...imageValues(previousImage())))
afterAll(() => release.remove())

const script = (name: string, ...words: string[]): Promise<string> =>
  run(path.resolve(CHART, '../../k8s', name), ['--namespace', release.namespace, ...words])
const diskOf = (pod: string): Promise<string> => release.field(`pvc/data-${pod}`, '.metadata.uid')

async function expectReplaced(pod: string): Promise<void> {
  const writer = await release.startLoad(pods(3))
  await writer.stop()
  const before = await diskOf(pod)
  expect(await script('replace-disk.sh', pod)).toContain(`${pod} has a new disk`)
  expect(await diskOf(pod)).not.toBe(before)
  await release.settled(3)
  await release.expectKept(writer, pods(3))
}

step('the disk of a follower of the previous release is replaced', async () => {
  await release.settled(3)
  await expectReplaced((await release.leader('insi-0')) === 'insi-2' ? 'insi-1' : 'insi-2')
})

step('the disk of the leader is replaced', async () => {
  await release.upgrade()
  await release.rolledOut()
  await release.settled(3)
  await expectReplaced((await release.status())['leader'] ?? '')
})

step('a healthy disk is not deleted while another node is down', async () => {
  await release.kubectl('create', 'quota', 'no-new-pods', '--hard=pods=0')
  await release.kubectl('delete', 'pod', 'insi-2')
  await eventually('it is missed', async () => (await release.status())['QuorumAtRisk'] === 'True' || undefined)
  for (const pod of pods(2)) {
    await expect(script('replace-disk.sh', pod)).rejects.toThrow('Nothing was deleted')
    expect(await release.field(`pvc/data-${pod}`, '.metadata.deletionTimestamp')).toBe('')
  }
  await release.kubectl('delete', 'quota', 'no-new-pods')
})

step('the status says that it is unchecked while the reconciler is stopped', async () => {
  await release.scale(5)
  await release.settled(5)
  await release.kubectl('scale', 'deployment/insi-reconciler', '--replicas=0')
  await release.kubectl('wait', '--for=delete', 'pod', '-l', 'app.kubernetes.io/component=reconciler', DEADLINE)
  const status = await release.status()
  await release.kubectl('scale', 'deployment/insi-reconciler', '--replicas=1')
  await release.settled(5)
  expect(status).toMatchObject({ state: 'unchecked', Available: 'Unknown', settledReplicas: '' })
  expect(Date.parse(status['checkedAt'] ?? '')).not.toBeNaN()
})

step('after scaling from five nodes to three, the kept disks are neither survivors nor obstacles', async () => {
  await release.scale(3)
  await release.settled(3)
  const writer = await release.startLoad(pods(3))
  await writer.stop()
  await release.expectKept(writer, ['insi-1'])
  const { clusterId = '' } = await release.status()
  await expect(script('recover.sh')).rejects.toThrow('still has a leader')
  await release.loseDisks(['insi-0', 'insi-2'])
  const recovered = await script('recover.sh', '--confirm', clusterId)
  report(recovered)
  for (const line of ['insi-3: not a member', 'insi-4: not a member', 'continue with the data of insi-1']) {
    expect(recovered).toContain(line)
  }
  await release.scale(5)
  await release.settled(5)
  await release.expectKept(writer, pods(5))
})
