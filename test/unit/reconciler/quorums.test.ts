// The exact count at which each decision about voters changes. Most tests try every number of working nodes.
import { systemClock } from '../../../src/base/clock.ts'
import { StopDecision } from '../../../src/cli/stop-decision.ts'
import { namesOf } from '../../../src/reconciler/deps.ts'
import type { ReconcilerDeps } from '../../../src/reconciler/deps.ts'
import { Evidence } from '../../../src/reconciler/evidence.ts'
import { cutOffOf } from '../../../src/reconciler/machines/cut-off.ts'
import { causesOf, sharedMachineOf, waitingCountOf } from '../../../src/reconciler/machines/diagnosis.ts'
import { verdictOf } from '../../../src/reconciler/machines/verdict.ts'
import { observe } from '../../../src/reconciler/observe.ts'
import { plan } from '../../../src/reconciler/plan.ts'
import type { MembershipPlan } from '../../../src/reconciler/plan.ts'
import type { PodView, RaftMember, Snapshot } from '../../../src/reconciler/snapshot.ts'
import { statusData } from '../../../src/reconciler/status.ts'
import { QUORUMS, range } from '../../support/quorum-sizes.ts'
import { member, pod, set } from './samples.ts'

const OPTIONS = { settleMs: 30_000, inviteMs: 5_000 }
const DELETED = { isTerminating: true, deletion: { startedAtMs: 0, graceSeconds: 1_800 } }

const podsOf = (count: number, changesAt: (at: number) => Partial<PodView> = () => ({})): PodView[] =>
  range(0, count - 1).map((at) => pod(at, { machine: `m${at}`, hasClaim: true, ...changesAt(at) }))
/** The first `working` of them store entries. */
const votersOf = (count: number, working = count): RaftMember[] =>
  range(0, count - 1).map((at) => member(at, { active: at < working }))

function snapshotOf(replicas: number, pods: PodView[], members: RaftMember[] | null): Snapshot {
  const raft = members && { clusterId: 'c', leader: 'insi-0', isSettled: true, members }
  return { takenAtMs: 0, wallTimeMs: 60_000, set: set(replicas), pods, raft, markedClusterId: 'c' }
}

/** The plan after nothing has changed for five minutes. */
function planOf(snapshot: Snapshot): MembershipPlan {
  const { evidence } = plan(snapshot, Evidence.none, OPTIONS)
  return plan({ ...snapshot, takenAtMs: 300_000 }, evidence, OPTIONS)
}

const statusOf = (snapshot: Snapshot): Record<string, string> =>
  statusData(snapshot, planOf(snapshot), { denied: [], previous: {}, now: '' })

describe.each(QUORUMS)('$voters voters with a quorum of $quorum', ({ quorum, voters }) => {
  const where = (holds: (count: number) => unknown): number[] => range(0, voters).filter(holds)
  const statusWith = (working: number) => statusOf(snapshotOf(voters, podsOf(voters), votersOf(voters, working)))
  const withQuorum = range(quorum, voters)
  const isTolerant = voters > quorum

  test.each([true, false])('one more is removed only if they have a quorum (it works: %s)', (active) => {
    const pods = podsOf(voters + 1, (at) => ({ isTerminating: at === voters }))
    const planWith = (working: number) =>
      planOf(snapshotOf(voters, pods, [...votersOf(voters, working), member(voters, { active })]))
    expect(where((working) => planWith(working).action?.type === 'remove')).toEqual(withQuorum)
    expect(planWith(quorum - 1).reason).toContain(
      `${quorum - 1} of ${voters} voters could store entries, but ${quorum}`,
    )
  })

  test('a node is added only if they can commit that', () => {
    const planWith = (working: number) => planOf(snapshotOf(voters + 1, podsOf(voters + 1), votersOf(voters, working)))
    expect(where((working) => planWith(working).action?.type === 'add')).toEqual(withQuorum)
  })

  test('a learner is promoted only if all work', () => {
    const learner = member(voters, { role: 'learner' })
    const planWith = (working: number) =>
      planOf(snapshotOf(voters + 1, podsOf(voters + 1), [...votersOf(voters, working), learner]))
    expect(where((working) => planWith(working).action?.type === 'promote')).toEqual([voters])
  })

  test('the planner is idle only if all work and are ready', () => {
    const readyPods = (count: number) => podsOf(voters, (at) => ({ isReady: at < count }))
    const stateWith = (ready: number) => planOf(snapshotOf(voters, readyPods(ready), votersOf(voters))).state
    expect(where((working) => statusWith(working)['state'] === 'idle')).toEqual([voters])
    expect(where((ready) => stateWith(ready) === 'idle')).toEqual([voters])
  })

  test('the status says whether there is a quorum, and how many voters can fail', () => {
    expect(where((working) => statusWith(working)['Available'] === 'True')).toEqual(withQuorum)
    expect(where((working) => statusWith(working)['Degraded'] === 'False')).toEqual([voters])
    // A single node is meant to have no spare.
    const atRisk = voters === 1 ? [] : range(0, quorum)
    expect(where((working) => statusWith(working)['QuorumAtRisk'] === 'True')).toEqual(atRisk)
    const spare = ['0 more voters', '1 more voter', '2 more voters', '3 more voters'][voters - quorum]
    expect(statusWith(voters)['conditions.json']).toContain(voters === 2 ? 'NoSpareVoter' : `"${spare} can fail`)
    expect(statusWith(0)['conditions.json']).not.toContain('-1 more')
  })

  test('scaling has finished only with exactly that many pods and members', () => {
    const settledWith = (podCount: number, members: RaftMember[] | null) =>
      statusOf(snapshotOf(voters, podsOf(podCount), members))['settledReplicas'] === String(voters)
    const counts = range(0, voters + 1)
    expect(counts.filter((count) => settledWith(count, votersOf(voters)))).toEqual([voters])
    expect(counts.filter((count) => settledWith(voters, votersOf(count)))).toEqual([voters])
    expect(settledWith(voters, [...votersOf(voters), member(0, { memberId: 'insi-0/y' })])).toBe(false)
    expect(settledWith(voters, [...votersOf(voters - 1), member(9, { nodeId: 'other' })])).toBe(false)
    expect(settledWith(voters, null)).toBe(false)
  })

  test('a missing voter or leader is reported', () => {
    const textWith = (members: RaftMember[] | null) =>
      statusOf(snapshotOf(voters, podsOf(voters), members))['conditions.json'] ?? ''
    expect(where((count) => !textWith(votersOf(count)).includes('not voting'))).toEqual([voters])
    expect(textWith(null)).not.toContain('Asleep')
    expect(causesOf(snapshotOf(voters, [], null), ['insi-0'])).toHaveLength(1)
  })

  test('a lost disk is replaced only with a quorum', () => {
    const lost = pod(voters, { isReady: false, lostDisk: { machine: 'gone', claimUid: 'u' }, isRunning: false })
    const planWith = (working: number) =>
      planOf({ ...snapshotOf(voters + 1, [...podsOf(voters), lost], votersOf(voters, working)), hasAllFiles: true })
    expect(where((working) => planWith(working).repair?.event === 'DiskReplaced')).toEqual(withQuorum)
  })

  test('a node on an unreachable machine gets a shorter grace period only if a quorum stays', () => {
    const pods = (staying: number) =>
      podsOf(voters, (at) => (at < staying ? {} : { ...DELETED, trouble: 'unreachable' }))
    const repairWith = (staying: number) => planOf(snapshotOf(voters, pods(staying), votersOf(voters))).repair
    expect(where((staying) => repairWith(staying)?.event === 'GracePeriodShortened')).toEqual(range(quorum, voters - 1))
  })

  test('a deleted pod may wait only if the cluster can tolerate a failure', () => {
    const pods = podsOf(voters, (at) => (at === 0 ? DELETED : {}))
    expect(verdictOf(snapshotOf(voters, pods, null), 'insi-0').mayWait).toBe(isTolerant)
    // Without a reconciler, the pod decides that itself.
    const decision = new StopDecision({ timeoutMs: 0, removalTimeoutMs: 0, quorumWaitMs: 60_000 })
    decision.nodeCount = voters
    const facts = { hasLeader: true, hasQuorum: true, othersStay: true, isReleased: false, allLeave: false }
    const ruling = decision.decide({ ...facts, isHopeless: !isTolerant, isOnlyVoter: voters === 1 }, 1_000)
    expect(ruling).toBe(isTolerant ? 'wait' : 'giveUp')
  })

  test('a deleted pod is reported as waiting if exactly a quorum works', () => {
    const pods = (working: number) => podsOf(voters, (at) => ({ ...(at === 0 && DELETED), isReady: at < working }))
    const seen = (working: number) => snapshotOf(voters, pods(working), votersOf(voters, working))
    const unseen = (working: number) => ({ ...snapshotOf(voters, pods(working), null), unseen: 'no node can be asked' })
    expect(where((working) => waitingCountOf(seen(working)))).toEqual(isTolerant ? [quorum] : [])
    expect(where((working) => waitingCountOf(unseen(working)))).toEqual(isTolerant ? [quorum] : [])
  })

  test('a pod restarts for the gateways only while a quorum serves', () => {
    const pods = (serving: number) =>
      podsOf(voters, (at) => (at < serving ? DELETED : { isReady: false, trouble: 'unreachable' }))
    const firstWith = (serving: number) => cutOffOf(snapshotOf(voters, pods(serving), null))?.first
    expect(where(firstWith)).toEqual(isTolerant ? withQuorum : [])
  })

  test('a shared machine is reported if no quorum runs elsewhere', () => {
    const pods = (elsewhere: number) => podsOf(voters, (at) => (at < elsewhere ? {} : { machine: 'shared' }))
    const textWith = (elsewhere: number) => sharedMachineOf(snapshotOf(voters, pods(elsewhere), votersOf(voters)))
    expect(where(textWith)).toEqual(isTolerant ? range(0, quorum - 1) : [])
  })

  test('the cluster may work unseen if a quorum of ready pods cannot be asked', async () => {
    const unseenWith = async (silent: number, pods = podsOf(voters)) => {
      const errors = new Map(podsOf(silent).map(({ name }) => [name, 'timeout']))
      const kube = {
        readSet: async () => set(voters),
        readConfigMap: async () => null,
        listPods: async () => pods,
      }
      const raft = { view: async () => ({ errors, raft: null }), delayOf: async () => null }
      const deps = { clock: systemClock, kube, names: namesOf('insi'), raft } as unknown as ReconcilerDeps
      return (await observe(deps)).snapshot.unseen
    }
    const texts = await Promise.all(range(0, voters).map((silent) => unseenWith(silent)))
    expect(where((silent) => texts[silent])).toEqual(withQuorum)
    expect(await unseenWith(0, [])).toBeNull()
  })
})

test.each([
  [2, 3],
  [3, 2],
])('a shared machine is not reported with %i replicas and %i voters', (replicas, voters) => {
  const pods = podsOf(3, () => ({ machine: 'shared' }))
  expect(sharedMachineOf(snapshotOf(replicas, pods, votersOf(voters)))).toBeNull()
})

test.each([
  [1_000, 'promote', 'transfer'],
  [1_001, undefined, undefined],
])('whether a node that is %i entries behind can vote or lead', (lagEntries, promotion, transfer) => {
  const actionWith = (replicas: number, members: RaftMember[]) =>
    planOf(snapshotOf(replicas, podsOf(2), members)).action?.type
  expect(actionWith(2, [member(0), member(1, { role: 'learner', lagEntries })])).toBe(promotion)
  expect(actionWith(1, [member(0, { isLeader: false, lagEntries }), member(1, { isLeader: true })])).toBe(transfer)
})

test('nothing is missing while the cluster hibernates', () => {
  expect(causesOf(snapshotOf(0, [], null), ['insi-0'])).toEqual([])
})

test('the wanted pods begin at the first ordinal', () => {
  const snapshot = { ...snapshotOf(3, [], []), set: set(3, { firstOrdinal: 2 }) }
  expect(range(0, 6).filter((at) => verdictOf(snapshot, `insi-${at}`).verdict === 'wanted')).toEqual([2, 3, 4])
  expect(planOf(snapshot).reason).toBe('not running yet: insi-2, insi-3, insi-4')
})
