// Which pods let a rollout continue while no node has a cluster.
import type { PodView, Snapshot } from '../../../src/reconciler/snapshot.ts'
import { podsToMakeWay } from '../../../src/reconciler/stalled-rollout.ts'
import { member, pod, set } from './samples.ts'

const OLD = { revision: 'old' }
const NEW = { revision: 'new' }
const ALL = [0, 1, 2]

function chosen(pods: readonly Partial<PodView>[], clusterless: readonly number[], more: Partial<Snapshot> = {}) {
  const snapshot = { takenAtMs: 0, set: set(3, NEW), raft: null, markedClusterId: null, ...more }
  const names = clusterless.map((ordinal) => `insi-${ordinal}`)
  return podsToMakeWay({ ...snapshot, pods: pods.map((one, ordinal) => pod(ordinal, one)) }, names).join()
}

test.each([
  ['the last pod was replaced', [OLD, OLD, NEW], ALL, 'insi-2'],
  ['two were replaced', [OLD, NEW, NEW], ALL, 'insi-1,insi-2'],
  ['the old pods cannot start', [{ ...OLD, isRunning: false }, { ...OLD, obstacle: 'back-off' }, NEW], [2], 'insi-2'],
  ['the last old pod is stopping', [{ ...OLD, isTerminating: true }, NEW, NEW], ALL, ''],
  ['all were replaced', [NEW, NEW, NEW], ALL, ''],
  ['Kubernetes does not wait for the new pod', [NEW, OLD, OLD], ALL, ''],
  ['a node has a cluster, or does not respond', [OLD, OLD, NEW], [1, 2], ''],
])('if %s', (_, pods, clusterless, expected) => {
  expect(chosen(pods, clusterless)).toBe(expected)
})

test('none does with a leader, or while the reconciler is paused', () => {
  const raft = { clusterId: 'c', leader: 'insi-0', isSettled: true, members: [member(0)] }
  expect(chosen([OLD, OLD, NEW], ALL, { raft })).toBe('')
  expect(chosen([OLD, OLD, NEW], ALL, { set: set(3, { ...NEW, isPaused: true }) })).toBe('')
})
