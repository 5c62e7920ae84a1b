// The content of the status ConfigMap.
import { Evidence } from '../../../src/reconciler/evidence.ts'
import { plan } from '../../../src/reconciler/plan.ts'
import type { PodView, RaftMember, Snapshot } from '../../../src/reconciler/snapshot.ts'
import { statusData, uncheckedStatusData } from '../../../src/reconciler/status.ts'
import { member, pod, set } from './samples.ts'

const OPTIONS = { settleMs: 30_000, inviteMs: 5_000 }
const MORNING = '2026-01-01T08:00:00.000Z'
const NOON = '2026-01-01T12:00:00.000Z'

function statusOf(
  members: readonly RaftMember[] | null,
  replicas = 3,
  previous = {},
  now = MORNING,
  denied: string[] = [],
  reports = {},
) {
  const snapshot: Snapshot = {
    takenAtMs: 0,
    set: set(replicas),
    pods: [0, 1, 2].map((ordinal) => pod(ordinal)),
    raft: members === null ? null : { clusterId: 'c', leader: 'insi-0', isSettled: true, members },
    markedClusterId: 'c',
  }
  return statusData(snapshot, plan(snapshot, Evidence.none, OPTIONS), { denied, previous, now, ...reports })
}

test('a replacement that waits is Progressing, with its reason', () => {
  const reports = { isReplacing: true, replacement: 'waiting for insi-1' }
  const status = statusOf([member(0), member(1), member(2)], 3, {}, MORNING, [], reports)
  expect(status).toMatchObject({ Progressing: 'True', 'conditions.json': expect.stringContaining(reports.replacement) })
})

test('a healthy cluster is only Available', () => {
  const status = statusOf([member(2), member(0), member(1)])
  expect(status).toMatchObject({
    Available: 'True',
    Progressing: 'False',
    Degraded: 'False',
    QuorumAtRisk: 'False',
    leader: 'insi-0',
    voters: 'insi-0,insi-1,insi-2',
    settledReplicas: '3',
    state: 'idle',
  })
})

test('a slow node is named in the reason, and changes nothing else', () => {
  const healthy = statusOf([member(0), member(1), member(2)])
  expect(statusOf([member(0), member(1), member(2, { slow: 'disk' })])).toEqual({
    ...healthy,
    reason: `${healthy['reason']}. insi-2 is much slower than the other nodes because of its disk. See docs/runbooks/InsiPeerSlow.md`,
  })
})

test.each([
  ['an unavailable voter', [member(0), member(1), member(2, { active: false })], 3, ['True', 'False', 'True', 'True']],
  ['a learner', [member(0), member(1), member(2, { role: 'learner' as const })], 3, ['True', 'True', 'True', 'True']],
  [
    'a leader that has lost its quorum, but has not noticed yet',
    [member(0), member(1, { active: false }), member(2, { active: false })],
    3,
    ['False', 'False', 'True', 'True'],
  ],
  ['no leader', null, 3, ['False', 'Unknown', 'True', 'True']],
  ['zero replicas', null, 0, ['False', 'Unknown', 'False', 'False']],
])('with %s', (_, members, replicas, expected) => {
  const { Available, Degraded, Progressing, QuorumAtRisk } = statusOf(members, replicas)
  expect([Available, Progressing, Degraded, QuorumAtRisk]).toEqual(expected)
})

describe('settledReplicas names the number of replicas once nothing is left to do', () => {
  const settled = (
    replicas: number,
    voters: readonly number[],
    pods: readonly PodView[],
    more: readonly RaftMember[] = [],
  ) => {
    const members = [...voters.map((ordinal) => member(ordinal)), ...more]
    const raft = members.length === 0 ? null : { clusterId: 'c', leader: 'insi-0', isSettled: true, members }
    const snapshot: Snapshot = { takenAtMs: 0, set: set(replicas), pods, raft, markedClusterId: 'c' }
    const context = { denied: [], previous: {}, now: MORNING }
    return statusData(snapshot, plan(snapshot, Evidence.none, OPTIONS), context)['settledReplicas']
  }

  test.each([
    ['after scaling up', 2, [0, 1], [pod(0), pod(1)], '2'],
    ['after scaling to zero', 0, [], [], '0'],
    ['before the new pod exists', 2, [0], [pod(0)], ''],
    ['before the new pod is ready', 2, [0, 1], [pod(0), pod(1, { isReady: false })], ''],
    ['before the new pod is a member', 2, [0], [pod(0), pod(1)], ''],
    ['before the removed pod is gone', 1, [0], [pod(0), pod(1, { isTerminating: true })], ''],
    ['before the vote of a pod that is gone is removed', 1, [0, 1], [pod(0)], ''],
    ['before the last pod has stopped', 0, [], [pod(0)], ''],
  ])('%s', (_, replicas, voters, pods, expected) => {
    expect(settled(replicas, voters, pods)).toBe(expected)
  })

  test('before a learner is a voter', () => {
    expect(settled(2, [0], [pod(0), pod(1)], [member(1, { role: 'learner' })])).toBe('')
  })
})

test('the data does not change while the situation remains the same, and only changed conditions have a new time', () => {
  const healthy = [member(0), member(1), member(2)]
  const first = statusOf(healthy)
  expect(statusOf(healthy, 3, first, NOON)).toEqual(first)
  const later = statusOf([member(0), member(1), member(2, { active: false })], 3, first, NOON)
  const times = (JSON.parse(later['conditions.json'] ?? '') as { type: string; lastTransitionTime: string }[]).map(
    ({ lastTransitionTime, type }) => [type, lastTransitionTime],
  )
  expect(Object.fromEntries(times)).toEqual({
    Available: MORNING,
    SharedMachine: MORNING,
    RolloutStopped: MORNING,
    Progressing: MORNING,
    Degraded: NOON,
    QuorumAtRisk: NOON,
    RBACDenied: MORNING,
    Protected: MORNING,
  })
  expect(statusOf(healthy, 3, { 'conditions.json': 'no JSON' })).toEqual(first)
})

test('missing permissions have their own condition, even if nothing else is known', () => {
  const healthy = [member(0), member(1), member(2)]
  const allowed = statusOf(healthy)
  expect(allowed['RBACDenied']).toBe('False')
  const denied = statusOf(healthy, 3, allowed, NOON, ['list pods'])
  expect([denied['RBACDenied'], denied['Available']]).toEqual(['True', 'True'])
  expect(denied['conditions.json']).toContain('the Role does not allow: list pods')
  const blind = uncheckedStatusData('no pods', { denied: ['list pods'], previous: allowed, now: NOON })
  expect(blind['RBACDenied']).toBe('True')
  expect(blind['conditions.json']).toContain('the Role does not allow: list pods')
  expect(uncheckedStatusData('no pods', { denied: ['list pods'], previous: {}, now: NOON })).toMatchObject({
    RBACDenied: 'True',
  })
})

test('an unchecked status keeps nothing but the cluster ID', () => {
  const previous = statusOf([member(0), member(1), member(2)])
  const unchecked = uncheckedStatusData('it has stopped', { denied: [], previous, now: NOON })
  expect(Object.keys(unchecked).toSorted()).toEqual(Object.keys(previous).toSorted())
  const kept = Object.keys(previous).filter((key) => previous[key] !== '' && previous[key] === unchecked[key])
  expect(kept).toEqual(['RBACDenied', 'Protected', 'clusterId', 'lastClusterId'])
  expect(unchecked).toMatchObject({ state: 'unchecked', reason: 'it has stopped', Available: 'Unknown' })
})

test('the reason says that the membership matches only if it does', () => {
  const reasonOf = (members: readonly RaftMember[], replicas: number) => statusOf(members, replicas)['reason']
  expect(reasonOf([member(0), member(1), member(2)], 3)).toBe('the membership matches the StatefulSet')
  expect(reasonOf([member(0), member(1), member(2)], 2)).toContain('insi-2 is no longer needed')
  expect(reasonOf([member(0), member(1), member(2, { role: 'learner', demoted: true })], 3)).toBe('insi-2 was demoted')
})
