// What the reconciler concludes about machines and disks from the objects of Kubernetes.
import type { V1Pod } from '../../../../src/reconciler/kubernetes.ts'
import { sharedMachineOf } from '../../../../src/reconciler/machines/diagnosis.ts'
import { homeOf, podView } from '../../../../src/reconciler/machines/kube-views.ts'
import { member, pod, set } from '../samples.ts'

const unscheduled = (message: string) => [{ type: 'PodScheduled', status: 'False', message }]
const unready = (containers: string, reason?: string) => [
  { type: 'Ready', status: 'False', reason },
  { type: 'ContainersReady', status: containers },
]

test.each([
  ['unreachable', unready('True')],
  [undefined, unready('False', 'ContainersNotReady')],
  [undefined, unready('True', 'ReadinessGatesNotReady')],
  ['disk_elsewhere', unscheduled('1 node(s) were unschedulable, 2 node(s) had volume node affinity conflict.')],
  ['disk_elsewhere', unscheduled("3 node(s) didn't match PersistentVolume's node affinity.")],
  ['no_room', unscheduled('0/3 nodes are available: 3 Insufficient memory.')],
  ['no_claim', unscheduled('0/3 nodes are available: persistentvolumeclaim "data-insi-0" not found.')],
  [undefined, unscheduled('0/3 nodes are available: persistentvolumeclaim "backups" not found.')],
])('the trouble is %s with %j', (trouble, conditions) => {
  const metadata = { name: 'insi-0', ownerReferences: [{ kind: 'StatefulSet', name: 'insi' }] }
  expect(podView('insi', { metadata, status: { conditions } } as V1Pod)).toMatchObject([{ trouble }])
})

const HOST = 'kubernetes.io/hostname'
const term = (key: string, operator: string, ...values: string[]) => ({ matchExpressions: [{ key, operator, values }] })

test.each([
  ['a', [term(HOST, 'In', 'a')]],
  ['a', [term('topology.topolvm.io/node', 'In', 'a')]],
  [undefined, [term('topology.kubernetes.io/zone', 'In', 'a')]],
  [undefined, [term(HOST, 'In', 'a', 'b')]],
  [undefined, [term(HOST, 'In', 'a'), term(HOST, 'In', 'b')]],
  [undefined, [term(HOST, 'NotIn', 'a')]],
  ['a', [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: ['a'] }] }]],
  [undefined, [{ matchFields: [{ key: 'metadata.name', operator: 'NotIn', values: ['a'] }] }]],
  [undefined, []],
])('the only machine of a volume is %s with %j', (machine, nodeSelectorTerms) => {
  expect(homeOf({ spec: { nodeAffinity: { required: { nodeSelectorTerms } } } })?.machine).toBe(machine)
})

test.each([
  ['a', false],
  ['abc', false],
  ['aba', true],
  ['aabc', true],
  ['aabbc', false],
  ['abaca', true],
])('voters on the machines %s share one: %s', (letters, isShared) => {
  const pods = letters.split('').map((machine, ordinal) => pod(ordinal, { machine }))
  const raft = {
    clusterId: 'c',
    leader: 'insi-0',
    isSettled: true,
    members: pods.map(({ ordinal }) => member(ordinal)),
  }
  const advice = sharedMachineOf({ pods, raft, set: set(pods.length), takenAtMs: 0, markedClusterId: 'c' })
  expect(advice).toEqual(isShared ? expect.stringContaining('kubectl cordon a') : null)
})
