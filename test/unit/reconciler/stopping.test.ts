// Which pods stop, and when, if several are deleted together. A step of the simulation is five seconds.
import { StopDecision, VERDICTS, rulingOf } from '../../../src/cli/stop-decision.ts'
import { causesOf, waitingCountOf } from '../../../src/reconciler/machines/diagnosis.ts'
import { SimulatedSet } from './simulated-set.ts'

class World extends SimulatedSet {
  constructor() {
    super('local')
  }

  /** Returns how many deleted pods still run afterwards. */
  waitingAfter(seconds: number): number {
    for (const endMs = this.nowMs + seconds * 1_000; this.nowMs < endMs;) this.step()
    return this.snapshot(0).pods.filter(({ isReady, isTerminating }) => isReady && isTerminating).length
  }

  /** Returns the machines. */
  drainAll(): string[] {
    const names = [...this.machines.keys()]
    for (const name of names) this.drain(name)
    return names
  }
}

describe.each([true, false])('if the reconciler keeps running: %s', (hasReconciler) => {
  test.each([
    ['a rollback', 0],
    ['a second change', 2],
  ])('after %s of a waiting rollout, one pod restarts only if it is known to come back', (_, revision) => {
    // The later controller deletes no pod that is ready while another is down.
    const world = new World()
    world.controller = '1.34'
    const machine = world.machineOf(0) ?? ''
    world.revision = 1
    world.waitingAfter(10)
    world.turnOff(machine)
    world.hasReconciler = hasReconciler
    expect(world.waitingAfter(120)).toBe(1)
    world.revision = revision
    const waitingCount = hasReconciler && revision === 0 ? 1 : 2
    expect([world.waitingAfter(60), world.waitingAfter(540)]).toEqual([waitingCount, waitingCount])
    expect(world.snapshot(0).pods.filter(({ isReady }) => isReady)).toHaveLength(2)
    world.addMachine(machine)
    expect([world.waitingAfter(120), world.isConverged(), world.violations]).toEqual([0, true, []])
  })

  test('pods that are all deleted keep the quorum until there are machines again', () => {
    const world = new World()
    const machines = world.drainAll()
    world.waitingAfter(20)
    world.hasReconciler = hasReconciler
    expect(world.waitingAfter(600)).toBe(2)
    for (const name of machines) world.addMachine(name)
    expect([world.waitingAfter(120), world.isConverged(), world.violations]).toEqual([0, true, []])
  })

  test('one of two nodes does not wait beyond its timeout', () => {
    const world = Object.assign(new World(), { replicas: 2 })
    for (const member of world.snapshot(0).raft?.members.slice(2) ?? [])
      world.perform({ type: 'remove', member, isLeaving: true })
    world.waitingAfter(20)
    world.hasReconciler = hasReconciler
    world.drain(world.machineOf(1) ?? '')
    expect(world.waitingAfter(hasReconciler ? 5 : 90)).toBe(0)
  })

  test('a cluster that is scaled to zero stops quickly', () => {
    const world = Object.assign(new World(), { hasReconciler, replicas: 0 })
    expect(world.waitingAfter(hasReconciler ? 5 : 90)).toBe(0)
  })
})

test.each([
  ['stopAll', null, false],
  ['wait', { verdict: 'wanted', mayWait: true }, false],
  ['wait', null, true],
] as const)(
  'a node lets the others learn that all stop, then decides %s if the reconciler says %j, and a node is back: %s',
  (ruling, answer, othersStay) => {
    const decision = new StopDecision({ timeoutMs: 75_000, removalTimeoutMs: 75_000, quorumWaitMs: 600_000 })
    const facts = { isReleased: false, hasLeader: true, hasQuorum: true, isHopeless: false, isOnlyVoter: false }
    expect(decision.decide({ ...facts, allLeave: true, othersStay: false }, 10_000)).toBe('wait')
    decision.hear(answer, 14_000)
    // A new leader does not know who has asked to stop.
    expect(decision.decide({ ...facts, allLeave: false, othersStay }, 14_000)).toBe(ruling)
  },
)

test('a node that stays counts for more than the old request that the leader has from it', () => {
  const decision = new StopDecision({ timeoutMs: 75_000, removalTimeoutMs: 75_000, quorumWaitMs: 600_000 })
  const facts = { isReleased: false, hasLeader: true, hasQuorum: true, isHopeless: false, isOnlyVoter: false }
  for (const atMs of [10_000, 20_000])
    expect(decision.decide({ ...facts, allLeave: true, othersStay: true }, atMs)).toBe('wait')
})

test('a node that has just restarted keeps its quorum if the other pods are deleted without a reconciler', () => {
  const world = new World()
  world.revision = 1
  world.waitingAfter(25)
  world.revision = 2
  world.drain(world.machineOf(1) ?? '')
  world.hasReconciler = false
  world.waitingAfter(200)
  expect(world.violations).toEqual([])
})

test('the wait ends just before 30 minutes have passed', () => {
  const world = new World()
  world.turnOff(world.machineOf(0) ?? '')
  world.evict(1)
  expect([world.waitingAfter(29 * 60), world.waitingAfter(55)]).toEqual([1, 0])
})

test('the assertions hold for every combination of facts', () => {
  const names =
    'isReleased hasLeader hasQuorum othersStay allLeave isHopeless isOnlyVoter mayWait goesFirst isRestart'.split(' ')
  const rulings = [...VERDICTS, 'silent', 'uninstalled', 'unmanaged'].flatMap((verdict) =>
    Array.from({ length: 2 ** names.length }, (_, bits) => {
      const facts = Object.fromEntries(names.map((name, at) => [name, ((bits >> at) & 1) === 1]))
      return rulingOf({ ...facts, verdict } as Parameters<typeof rulingOf>[0])
    }),
  )
  expect(new Set(rulings)).toEqual(new Set(['stop', 'stopAll', 'hold', 'wait', 'giveUp']))
})

test('the status says until when a node waits', () => {
  const world = new World()
  world.turnOff(world.machineOf(0) ?? '')
  world.evict(1)
  world.waitingAfter(5)
  const snapshot = world.snapshot(0)
  const pods = snapshot.pods.map((pod) => ({
    ...pod,
    deletion: { startedAtMs: Date.UTC(2026, 0), graceSeconds: 1_800 },
  }))
  expect(waitingCountOf(snapshot)).toBe(1)
  expect(
    causesOf({ ...snapshot, pods })
      .map(({ text }) => text)
      .join(),
  ).toContain('Otherwise, insi-1 stops by 2026-01-01T00:30:00.000Z')
})
