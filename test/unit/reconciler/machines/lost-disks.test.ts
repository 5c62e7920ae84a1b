// When the reconciler deletes the claim of a disk that was lost with its machine, and each reason not to. The servers respond over HTTP.
import { must } from '../../../../src/base/assert.ts'
import { planLostDisk } from '../../../../src/reconciler/machines/repairs.ts'
import { Reconciler } from '../../../../src/reconciler/reconciler.ts'
import { OPTIONS, ReconciledRelease } from '../reconciled-release.ts'
import type { Instance } from '../reconciled-release.ts'
import { member, pod, set } from '../samples.ts'

const CLAIM = 'persistentvolumeclaims/data-insi-1'
const RETURN_MS = 300_000
const HOSTNAME = 'kubernetes.io/hostname'
const REPLACEMENT = ['remove', `delete ${CLAIM}`, 'create pods/insi-1']

let release: ReconciledRelease
let instance: Instance
let reconciler: Reconciler

const putClaim = (spec: object, uid = 'old') =>
  release.kube.put('persistentvolumeclaims', 'v1', 'PersistentVolumeClaim', 'data-insi-1', { metadata: { uid }, spec })
const putNode = (name: string, hostname: string) =>
  release.kube.put('nodes', 'v1', 'Node', name, { metadata: { name, labels: { [HOSTNAME]: hostname } } })
/** Each rule is one place where the volume can be. */
function putVolume(...rules: object[]): void {
  const nodeSelectorTerms = rules.map((rule) => ({
    matchExpressions: [{ key: HOSTNAME, operator: 'In', values: ['gone'], ...rule }],
  }))
  release.kube.put('persistentvolumes', 'v1', 'PersistentVolume', 'disk', {
    spec: { nodeAffinity: { required: { nodeSelectorTerms } } },
  })
}

/** Runs a pass after each of these times. Returns the steps of the replacement so far. */
async function stepsAfter(timesMs = [0, RETURN_MS, 0]): Promise<string[]> {
  for (const timeMs of timesMs) {
    release.world.nowMs += timeMs
    await reconciler.pass()
  }
  return release.effects.filter((effect) => REPLACEMENT.includes(effect))
}

beforeEach(async () => {
  release = await ReconciledRelease.start('local')
  release.world.deleteMachine(release.world.machineOf(1) ?? '')
  for (let step = 0; step < 40; step++) release.step(3)
  putClaim({ volumeName: 'disk' })
  putVolume({})
  putNode('other', 'other')
  instance = release.begin()
  reconciler = new Reconciler({ ...instance.deps, replacesLostDisks: true }, OPTIONS)
})
afterEach(async () => {
  instance.close()
  await release.stop()
})

test('once the disk has been lost for five minutes, its member is removed, then its claim, then its pod', async () => {
  expect(await stepsAfter([0, RETURN_MS - 1])).toEqual([])
  expect(await stepsAfter([1, 0])).toEqual(REPLACEMENT)
})

test('the time starts over if the Node was back in between', async () => {
  await stepsAfter([0])
  putNode('gone', 'gone')
  await stepsAfter([1])
  release.kube.objects.delete('nodes/gone')
  expect(await stepsAfter([RETURN_MS, 1])).toEqual([])
})

test('a longer settle time also applies', async () => {
  reconciler = new Reconciler({ ...instance.deps, replacesLostDisks: true }, { ...OPTIONS, settleMs: RETURN_MS + 1 })
  expect(await stepsAfter()).toEqual([])
  expect(await stepsAfter([1, 0])).toEqual(REPLACEMENT)
})

const tellOfFiles = (data: object) => () => release.dataStatus.set('insi-2', data)

test.each<[string, () => unknown]>([
  ['the option is off', () => (reconciler = instance.reconciler)],
  ['a Node has the name of the machine', () => putNode('gone', 'renamed')],
  ['a Node has its label', () => putNode('renamed', 'gone')],
  ['the claim does not exist', () => release.kube.objects.delete(CLAIM)],
  ['the claim has no volume yet', () => putClaim({})],
  ['the volume does not exist', () => release.kube.objects.delete('persistentvolumes/disk')],
  ['the volume can be anywhere', () => putVolume()],
  ['the volume belongs to a zone', () => putVolume({ key: 'topology.kubernetes.io/zone' })],
  ['the volume only avoids the machine', () => putVolume({ operator: 'NotIn' })],
  ['the volume names two machines', () => putVolume({ values: ['gone', 'other'] })],
  ['the volume has a second place', () => putVolume({}, { values: ['other'] })],
  ['the claim may not be read', () => release.kube.denied.add(`get ${CLAIM}`)],
  ['the volume may not be read', () => release.kube.denied.add('get persistentvolumes/disk')],
  ['Nodes may not be listed', () => release.kube.denied.add('list nodes')],
  ['a voter lacks files', tellOfFiles({ hasAllFiles: false })],
  ['a voter does not say whether it has all files', tellOfFiles({ hasAllFiles: undefined })],
  ["another node answers at a voter's address", tellOfFiles({ nodeId: 'insi-0' })],
  ['a voter refuses to answer', () => (release.keyOf = (nodeId) => (nodeId === 'insi-2' ? 'other' : 'root'))],
  ['there is no quorum', () => release.world.deleteMachine(release.world.machineOf(2) ?? '')],
])('nothing is removed if %s', async (_, arrange) => {
  arrange()
  expect(await stepsAfter()).toEqual([])
})

test('a disk also stays if its node still responds, the members are changing, or another node has yet to join', async () => {
  const {
    observed: { snapshot },
    plan,
  } = await reconciler.pass()
  const raft = must(snapshot.raft, 'there is a leader')
  const planWith = (changes: object, replicas = 3) =>
    planLostDisk({ ...snapshot, set: set(replicas), raft: { ...raft, ...changes } }, plan.evidence.next(Infinity), 0)
  expect(planWith({})).toMatchObject({ member: { nodeId: 'insi-1' } })
  expect(planWith({ members: [member(0), member(1), member(2)] })).toEqual({})
  expect(planWith({ isSettled: false })).toEqual({})
  expect(planWith({}, 4).refusal?.reason).toContain('until insi-3 votes')
  expect(planWith({ members: [member(0), member(2, { active: false })] })).toEqual({})
})

test('the pod stays if its claim may not be deleted', async () => {
  release.kube.denied.add(`delete ${CLAIM}`)
  expect(await stepsAfter()).toEqual(['remove'])
})

test('a claim that has taken the place of the lost one stays, and one that is already gone is no error', async () => {
  putClaim({}, 'new')
  await expect(instance.kube.deleteClaim('insi-1', 'old')).rejects.toMatchObject({ status: 409 })
  await instance.kube.deleteClaim('insi-1', 'new')
  expect(release.kube.objects.has(CLAIM)).toBe(false)
  await instance.kube.deleteClaim('insi-1', 'new')
})

test('a pod that has taken the place of the observed one is not evicted', async () => {
  await expect(instance.kube.evict(pod(1, { uid: 'earlier' }))).rejects.toMatchObject({ status: 409 })
})
