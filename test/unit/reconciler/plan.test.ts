// The decisions of the planner in each situation.
import { Evidence } from '../../../src/reconciler/evidence.ts'
import { plan } from '../../../src/reconciler/plan.ts'
import type { MembershipPlan } from '../../../src/reconciler/plan.ts'
import type { PodView, RaftMember, SetView, Snapshot } from '../../../src/reconciler/snapshot.ts'
import { member, pod, set } from './samples.ts'

const OPTIONS = { settleMs: 30_000, inviteMs: 5_000 }

interface Situation {
  readonly set: SetView | null
  readonly pods?: readonly PodView[]
  readonly members?: readonly RaftMember[] | null
  readonly isSettled?: boolean
  readonly marked?: string | null
}

function snapshotOf(situation: Situation, takenAtMs: number): Snapshot {
  const { isSettled = true, marked = 'c', members = [member(0), member(1), member(2)] } = situation
  return {
    takenAtMs,
    set: situation.set,
    pods: situation.pods ?? [pod(0), pod(1), pod(2)],
    raft: members === null ? null : { clusterId: 'c', leader: 'insi-0', isSettled, members },
    markedClusterId: marked,
  }
}

/** What the passes at these times see and decide. Returns the result of the last one. */
function decide(situation: Situation, times: readonly number[] = [0, 30_000]): MembershipPlan {
  let evidence = Evidence.none
  let last: MembershipPlan | undefined
  for (const time of times) {
    last = plan(snapshotOf(situation, time), evidence, OPTIONS)
    evidence = last.evidence
  }
  if (last === undefined) throw new Error('no pass')
  return last
}

const told = ({ action, state }: MembershipPlan): string => {
  if (action === null) return state
  return action.type === 'add' || action.type === 'transfer'
    ? `${action.type} ${action.nodeId}`
    : `${action.type} ${action.member.nodeId}`
}
const five = [0, 1, 2, 3, 4]
const terminating = (from: number): PodView[] => five.map((at) => pod(at, { isTerminating: at >= from }))
const voters = five.map((at) => member(at))

describe('what the planner does', () => {
  test.each<[string, Situation, string]>([
    ['no StatefulSet', { set: null }, 'frozen'],
    ['a StatefulSet that is being deleted', { set: set(1, { isDeleting: true }) }, 'frozen'],
    ['replicas 0', { set: set(0), pods: [] }, 'frozen'],
    ['paused', { set: set(1, { isPaused: true }), pods: [pod(0)] }, 'frozen'],
    ['no leader', { set: set(1), pods: [pod(0)], members: null }, 'blind'],
    ['a cluster other than the recorded one', { set: set(1), pods: [pod(0)], marked: 'other' }, 'foreign'],
    ['a change in progress', { set: set(1), pods: [pod(0)], isSettled: false }, 'waiting'],
    ['everything as requested', { set: set(3) }, 'idle'],
    ['a new pod that has not joined', { set: set(4), pods: [0, 1, 2, 3].map((at) => pod(at)) }, 'add insi-3'],
    [
      'a pod that is not running yet',
      { set: set(4), pods: [...[0, 1, 2].map((at) => pod(at)), pod(3, { isRunning: false })] },
      'waiting',
    ],
    ['pods that do not exist yet', { set: set(5) }, 'waiting'],
    [
      'a learner that caught up long ago',
      { set: set(3), members: [member(0), member(1), member(2, { role: 'learner' })] },
      'promote insi-2',
    ],
    [
      'a learner that is behind',
      { set: set(3), members: [member(0), member(1), member(2, { role: 'learner', lagEntries: 5_000 })] },
      'waiting',
    ],
    [
      'a deliberately demoted learner',
      { set: set(3), members: [member(0), member(1), member(2, { role: 'learner', demoted: true })] },
      'idle',
    ],
    [
      'a surplus learner',
      { set: set(3), pods: terminating(3), members: [...voters.slice(0, 3), member(3, { role: 'learner' })] },
      'remove insi-3',
    ],
    [
      'a surplus leader',
      {
        set: set(3),
        pods: terminating(3),
        members: voters.map((one) => ({ ...one, isLeader: one.nodeId === 'insi-4' })),
      },
      'transfer insi-0',
    ],
    [
      'a surplus leader and a slow node',
      {
        set: set(3),
        pods: terminating(3),
        members: voters.map((one) => ({
          ...one,
          isLeader: one.nodeId === 'insi-4',
          ...(one.nodeId === 'insi-0' && { slow: 'disk' as const }),
        })),
      },
      'transfer insi-1',
    ],
    ['terminating pods', { set: set(3), pods: terminating(3), members: voters }, 'remove insi-4'],
    [
      'pods that are gone',
      { set: set(3), members: voters.map((one, at) => ({ ...one, active: at < 3 })) },
      'remove insi-4',
    ],
    [
      'surplus pods that Kubernetes has not terminated yet',
      { set: set(3), pods: five.map((at) => pod(at)), members: voters },
      'idle',
    ],
    [
      'a required voter whose pod is gone',
      { set: set(3), pods: [pod(0), pod(1)], members: [member(0), member(1), member(2, { active: false })] },
      'waiting',
    ],
    [
      'a member with an unrelated name',
      { set: set(3), members: [member(0), member(1), member(2), member(9, { nodeId: 'other-9' })] },
      'idle',
    ],
  ])('%s', (_, situation, expected) => {
    expect(told(decide(situation))).toBe(expected)
  })

  test('it names the pods that it is waiting for', () => {
    expect(decide({ set: set(5) }).reason).toBe('not running yet: insi-3, insi-4')
  })

  test('ordinals are compared as numbers, so insi-10 is removed before insi-9', () => {
    const all = Array.from({ length: 11 }, (_, at) => at)
    const situation = {
      set: set(9),
      pods: all.map((at) => pod(at, { isTerminating: at >= 9 })),
      members: all.map((at) => member(at)),
    }
    expect(told(decide(situation))).toBe('remove insi-10')
  })

  test('the first pod can have a number other than 0', () => {
    const situation = {
      set: set(3, { firstOrdinal: 5 }),
      pods: [4, 5, 6, 7].map((at) => pod(at, { isTerminating: at < 5 })),
      members: [4, 5, 6, 7].map((at) => member(at, { isLeader: at === 7 })),
    }
    expect(told(decide(situation))).toBe('remove insi-4')
  })
})

describe('what it rejects', () => {
  const gone: Situation = { set: set(3), members: [...voters.slice(0, 3), member(3, { active: false })] }

  test('a missing pod counts as gone after only five seconds if another surplus pod is waiting to stop, because the vote of that pod can only be removed afterwards', () => {
    const members = [voters[0], voters[1], member(2, { active: false })].filter((one) => one !== undefined)
    const waiting: Situation = { set: set(1), members, pods: [pod(0), pod(1, { isTerminating: true })] }
    expect(told(decide(waiting, [0, 4_999]))).toBe('refused')
    expect(told(decide(waiting, [0, 5_000]))).toBe('remove insi-2')
  })

  test('a missing pod only counts as gone after two observations at least half a minute apart', () => {
    expect(decide(gone, [0]).refusals).toMatchObject([{ guard: 'first_sight' }])
    expect(told(decide(gone, [0, 29_999]))).toBe('refused')
    expect(told(decide(gone, [0, 10_000, 30_000]))).toBe('remove insi-3')
  })

  test('an observation that disagrees in between starts the count over', () => {
    const there: Situation = { set: set(4), pods: [0, 1, 2, 3].map((at) => pod(at)), members: voters.slice(0, 4) }
    const first = plan(snapshotOf(gone, 0), Evidence.none, OPTIONS)
    const second = plan(snapshotOf(there, 20_000), first.evidence, OPTIONS)
    const third = plan(snapshotOf(gone, 40_000), second.evidence, OPTIONS)
    expect(told(third)).toBe('refused')
    const blind = plan(snapshotOf({ ...gone, members: null }, 50_000), third.evidence, OPTIONS)
    expect(told(plan(snapshotOf(gone, 80_000), blind.evidence, OPTIONS))).toBe('refused')
  })

  test('a removal that would cost the quorum, whatever the StatefulSet says', () => {
    const situation = {
      set: set(1),
      pods: [pod(0), pod(2, { isTerminating: true })],
      members: [member(0), member(1, { active: false }), member(2)],
    }
    const first = decide(situation, [0])
    expect(told(first)).toBe('refused')
    expect(first.refusals).toContainEqual({
      guard: 'quorum',
      reason: 'without insi-2, only 1 of 2 voters could store entries, but 2 are needed',
    })
    // The member that does not respond can be removed once its pod is known to be gone. After that, the other one can be removed too.
    expect(told(decide(situation))).toBe('remove insi-1')
  })

  test('a leader that is no longer needed stays until another voter can take over', () => {
    const situation = {
      set: set(1),
      pods: [pod(0), pod(1, { isTerminating: true })],
      members: [member(0, { isLeader: false, lagEntries: 50_000 }), member(1, { isLeader: true })],
    }
    expect(decide(situation).refusals).toMatchObject([{ guard: 'no_target' }])
  })

  test('a learner that does not become a voter is reported, but does not block removals', () => {
    const stuck = member(1, { role: 'learner', active: false })
    const situation: Situation = {
      set: set(2),
      pods: [pod(0), pod(1), pod(2, { isTerminating: true })],
      members: [member(0), stuck, member(2)],
    }
    expect(decide(situation, [0, 600_001])).toMatchObject({ stuckLearners: ['insi-1/x'], action: { type: 'remove' } })
  })
})

const COPYING = { active: true, copyingFiles: true }

test.each<[string, (pass: number) => Partial<RaftMember>, string[]]>([
  ['receives more and more of a snapshot', (pass) => ({ snapshotBytes: pass }), []],
  ['catches up with the log', (pass) => ({ lagEntries: 1e6 - pass }), []],
  ['starts its snapshot over once', (pass) => ({ snapshotBytes: pass < 20 ? pass : pass - 20 }), []],
  ['copies files after a snapshot', (pass) => ({ ...COPYING, snapshotBytes: pass < 70 ? pass : 0 }), []],
  ['never finishes copying files', () => COPYING, ['insi-2/x']],
  ['receives ever larger snapshots', (pass) => ({ snapshotBytes: (pass % 5) * 1e6 + pass }), ['insi-2/x']],
  ['starts its snapshot over and over', (pass) => ({ snapshotBytes: pass % 3 }), ['insi-2/x']],
  ['falls further behind', (pass) => ({ lagEntries: 1e6 + pass }), ['insi-2/x']],
])('whether a learner is reported that %s, after two hours', (_, changesAt, expected) => {
  let last = decide({ set: set(3) })
  for (let pass = 0; pass < 120; pass++) {
    const members = [member(0), member(1), member(2, { role: 'learner', active: false, ...changesAt(pass) })]
    last = plan(snapshotOf({ set: set(3), members }, pass * 60_000), last.evidence, OPTIONS)
  }
  expect(last.stuckLearners).toEqual(expected)
})
