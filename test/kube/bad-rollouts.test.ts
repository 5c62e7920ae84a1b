// Values that fail reach only one pod on a real Kubernetes cluster, whatever happens to the others, and new values end the stall.
import { eventually } from '../support/eventually.ts'
import { story } from '../support/story.ts'
import { CHART, given, helm, requireCluster, run } from './support/cluster-tools.ts'
import { reported } from './support/git-release.ts'
import { BALLAST, COMMON_VALUES, DEADLINE, Release, pods } from './support/release.ts'

const step = story()

requireCluster()

/** The wait for the quorum would hide a deletion for half an hour. */
const VALUES = ['pod.quorumWaitSeconds=5', 'pod.terminationGracePeriodSeconds=30', 'pod.preStopSleepSeconds=0']
const WRONG_IMAGE = [...VALUES, 'image.tag=misspelled']
const HELM_4 = given('INSI_HELM_4', 'the path of Helm 4')
const release = new Release()
const place = `--namespace=${release.namespace}`

/** Helm does not wait for `minReadySeconds`. A pod that lacks them would be replaced before the last one. */
const allAvailable = (): Promise<string> =>
  release.kubectl('wait', 'statefulset/insi', '--for=jsonpath={.status.availableReplicas}=3', DEADLINE)

beforeAll(() => release.create(...VALUES).then(allAvailable))
afterAll(() => release.remove())

const revisionOf = (pod: string): Promise<string> =>
  release.field(`pod/${pod}`, '.metadata.labels.controller-revision-hash')
const ofSet = (field: string): Promise<string> => release.field('statefulset/insi', field)
const becomes = (pod: string, condition: string): Promise<string> =>
  release.kubectl('wait', `pod/${pod}`, `--for=condition=${condition}`, DEADLINE)
/** Reaches every process in the container but the first, which only passes on signals. */
const signal = (pod: string, name: string): Promise<string> =>
  release.kubectl('exec', pod, '--', 'sh', '-c', `kill -${name} -1`)

async function crash(pod: string): Promise<void> {
  const restarts = (): Promise<string> => release.field(`pod/${pod}`, '.status.containerStatuses[0].restartCount')
  const before = await restarts()
  // The shell can die with its container.
  await signal(pod, 'KILL').catch(() => undefined)
  await eventually(`${pod} has restarted`, async () => (await restarts()) !== before || undefined)
}

async function recreate(pod: string): Promise<void> {
  const [before] = await release.uidsOf([pod])
  await release.kubectl('delete', 'pod', pod, '--now', '--wait=false')
  await eventually(`${pod} is new`, async () => (await release.uidsOf([pod]))[0] !== before || undefined)
}

/** Waits for the brake, causes the faults, and expects that `spared` serve with their old values afterward. */
async function expectStop(cause: RegExp, spared: readonly string[], faults: () => Promise<void>): Promise<void> {
  const old = await ofSet('.status.currentRevision')
  expect(await reported(release, 'RolloutStopped', /True/)).toMatchObject({ reason: expect.stringMatching(cause) })
  expect(await release.reconcilerSeries('insi_reconciler_rollout_stopped')).toBe(1)
  await faults()
  const writer = await release.startLoad(spared)
  await writer.stop()
  await release.expectKept(writer, spared)
  for (const pod of spared) await becomes(pod, 'Ready')
  expect(await Promise.all(spared.map(revisionOf))).toEqual(spared.map(() => old))
  await reported(release, 'RolloutStopped', /True/)
}

/** Call this as soon as Helm has returned, which must have waited for all pods. */
async function expectRolledOut(): Promise<void> {
  const revision = await ofSet('.status.updateRevision')
  expect(await Promise.all(pods(3).map(revisionOf))).toEqual([revision, revision, revision])
  await release.settled(3)
  await reported(release, 'RolloutStopped', /False/)
  expect(await ofSet('.spec.updateStrategy.rollingUpdate.partition')).toBe('0')
  const managers = await release.kubectl('get', 'statefulset/insi', '--show-managed-fields', '--output=yaml')
  expect(managers).not.toMatch(/manager: insi-reconciler|insi.io\/brake/)
  await allAvailable()
}

step(
  'a wrong image stays on one pod through a crash, a deletion and repeated syncs, until it is corrected',
  async () => {
    await release.beginUpgrade(...WRONG_IMAGE)
    await expectStop(/insi-2 could not pull its image/, ['insi-0', 'insi-1'], async () => {
      const uids = await release.uidsOf(['insi-0', 'insi-1'])
      const manifests = await helm('get', 'manifest', 'insi', place)
      const generation = await ofSet('.metadata.generation')
      await release.beginUpgrade(...WRONG_IMAGE)
      for (const flags of [[], ['--server-side', '--force-conflicts']])
        await run('kubectl', ['apply', place, ...flags, '--filename=-'], manifests)
      expect(await ofSet('.metadata.generation')).toBe(generation)
      await expect(release.kubectl('rollout', 'status', 'statefulset/insi', '--timeout=1s')).rejects.toThrow(
        'timed out',
      )
      await crash('insi-1')
      await becomes('insi-1', 'Ready')
      expect(await release.uidsOf(['insi-0', 'insi-1'])).toEqual(uids)
      await recreate('insi-0')
    })
    await release.upgrade(...VALUES, 'config.logging.level=debug')
    await expectRolledOut()
  },
)

step(
  'an option that crashes nodes stays on one pod through a freeze and its own deletion, until a rollback',
  async () => {
    // Each option is valid by itself, but heartbeats must be more frequent than elections.
    await release.beginUpgrade(...VALUES, 'config.raft.heartbeat=2s')
    await expectStop(/insi-2 has crashed/, ['insi-0', 'insi-1'], async () => {
      await recreate('insi-2')
      await signal('insi-1', 'STOP')
      for (const pod of ['insi-1', 'insi-0']) await becomes(pod, 'Ready=false')
      await signal('insi-1', 'CONT')
    })
    await release.rollBack()
    await expectRolledOut()
  },
)

step('too little memory stays on one pod while a node and the reconciler are killed, also with Helm 4', async () => {
  const values = [...COMMON_VALUES, ...VALUES, ...BALLAST, 'resources.limits.memory=224Mi']
  const flags = [place, '--server-side=true', '--force-conflicts']
  await run(HELM_4, ['upgrade', 'insi', CHART, ...flags, ...values.map((value) => `--set=${value}`)])
  await expectStop(/insi-2 ran out of memory/, ['insi-0', 'insi-1'], async () => {
    await release.killReconciler()
    await crash('insi-0')
  })
  await run(HELM_4, ['rollback', 'insi', ...flags])
  await release.rolledOut()
  await expectRolledOut()
})

step('a pod that hangs stops the rollout too', async () => {
  const hang = 'pod.env[0].value=--import=data:text/javascript\\,await%20new%20Promise(()=>setInterval(Object\\,1e6))'
  await release.beginUpgrade(...VALUES, 'pod.env[0].name=NODE_OPTIONS', hang)
  await expectStop(/insi-2 has not started in time/, ['insi-0', 'insi-1'], () => crash('insi-1'))
  await release.rollBack()
  await expectRolledOut()
})

step(
  'if the lowest pod fails first, the others keep their values, even after it has got its old ones back',
  async () => {
    await signal('insi-0', 'STOP')
    await becomes('insi-0', 'Ready=false')
    await release.beginUpgrade(...WRONG_IMAGE)
    await release.kubectl('delete', 'pod', 'insi-0', '--now', '--wait=false')
    await expectStop(/insi-0 could not pull its image/, pods(3), async () => {
      await crash('insi-1')
      await recreate('insi-0')
      await reported(release, 'reason', /rollout restart/)
    })
    await release.rollBack()
    await expectRolledOut()
  },
)
