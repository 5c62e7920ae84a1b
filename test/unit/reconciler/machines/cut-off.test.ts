// One node is down, and both other pods are terminating.
import type { V1Pod } from '../../../../src/reconciler/kubernetes.ts'
import { causesOf } from '../../../../src/reconciler/machines/diagnosis.ts'
import { podView } from '../../../../src/reconciler/machines/kube-views.ts'
import { verdictOf } from '../../../../src/reconciler/machines/verdict.ts'
import type { PodView, Snapshot } from '../../../../src/reconciler/snapshot.ts'
import { member, pod, set } from '../samples.ts'

const NOW_MS = 60_000
const DEAD = { trouble: 'unreachable' } as const
const EVICTED = { isEvicted: true }
const deleted = (startedAtMs: number) => ({ isTerminating: true, deletion: { startedAtMs, graceSeconds: 1_800 } })
const pending = (cordonCount: number) => ({ machine: undefined, cordonCount })

/** Null leaves a pod out. */
type Changes = readonly (Partial<PodView> | null)[]

function outcomeOf(changes: Changes): { restarting: string[]; status: string } {
  const pods = [{ isReady: false }, deleted(0), deleted(0)].flatMap((usual, at) =>
    changes[at] === null ? [] : pod(at, { machine: `m${at}`, hasClaim: true, ...usual, ...changes[at] }),
  )
  const members = [member(0, { active: false }), member(1), member(2)]
  const raft = { clusterId: 'c', leader: 'insi-1', isSettled: true, members }
  const snapshot: Snapshot = { takenAtMs: 0, wallTimeMs: NOW_MS, set: set(3), pods, raft, markedClusterId: 'c' }
  return {
    restarting: pods.map(({ name }) => name).filter((name) => verdictOf(snapshot, name).goesFirst),
    status: causesOf(snapshot)
      .map(({ text }) => text)
      .join('. '),
  }
}

test.each<[string, string, Changes]>([
  ['insi-1', 'a machine is dead', [DEAD]],
  ['insi-1', 'one machine is drained', [pending(1)]],
  ['insi-1', 'a node runs but is not ready', [{ hasStarted: true }]],
  ['insi-1', 'a node crashes with other values', [{ revision: 'bad' }]],
  ['insi-2', 'only its machine has the image', [DEAD, { revision: 'old' }]],
])('%s restarts if %s', (name, _, changes) => {
  expect(outcomeOf(changes)).toEqual({ restarting: [name], status: expect.stringContaining(`${name} restarts now`) })
})

test.each<[string, Changes]>([
  ['insi-1 is being evicted', [DEAD, EVICTED, EVICTED]],
  ['insi-2 is being evicted', [DEAD, {}, EVICTED]],
  ['their machines may be cordoned', [pending(2)]],
  ['their machines may be cordoned', [pending(1), { machine: 'm2' }]],
  ['insi-0 may take its machine', [{ ...pending(0), trouble: 'no_room' }]],
  ['Kubernetes has not created insi-0', [null]],
  ['insi-0 has not started', []],
  ['insi-0 has not started', [{ hasStarted: true, changedAtMs: NOW_MS }]],
  ['no running node has tried the new values', [DEAD, { revision: 'old' }, { revision: 'old' }]],
  ['a restart erases the data', [DEAD, { hasClaim: false }]],
  ['insi-2 stops first', [DEAD, {}, { isHurried: true }]],
])('none restarts, and the status says that %s', (why, changes) => {
  const status = expect.stringMatching(`Gateways are cut off.*${why}.*delete pod POD --now`) as unknown
  expect(outcomeOf(changes)).toEqual({ restarting: [], status })
})

test.each<[string, Changes]>([
  ['gateways still have a pod', [DEAD, { isTerminating: false, deletion: undefined }]],
  ['a pod has just been deleted', [DEAD, deleted(NOW_MS - 1_000)]],
  ['one is already restarting', [DEAD, { isReady: false }]],
])('none restarts if %s', (_, changes) => {
  expect(outcomeOf(changes)).toEqual({ restarting: [], status: expect.not.stringContaining('Gateways') })
})

test('a pod shows its eviction, its claim and the cordons', () => {
  const message =
    '0/14 nodes are available: 2 node(s) had volume node affinity conflict, 12 node(s) were unschedulable.'
  const conditions = [
    { type: 'DisruptionTarget', status: 'True' },
    { type: 'PodScheduled', status: 'False', message },
  ]
  const metadata = { name: 'insi-0', ownerReferences: [{ kind: 'StatefulSet', name: 'insi' }] }
  const spec = { volumes: [{ name: 'data', persistentVolumeClaim: {} }] }
  expect(
    [{ metadata, spec, status: { conditions } }, { metadata }].flatMap((one) => podView('insi', one as V1Pod)),
  ).toMatchObject([
    { isEvicted: true, hasClaim: true, cordonCount: 12 },
    { isEvicted: false, hasClaim: false, cordonCount: 0 },
  ])
})
