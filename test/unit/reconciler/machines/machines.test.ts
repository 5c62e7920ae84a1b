// The planner, the gate and the status while machines die, return, are drained and are deleted, during rollouts and scaling.
import * as fc from 'fast-check'
import { Evidence } from '../../../../src/reconciler/evidence.ts'
import { plan } from '../../../../src/reconciler/plan.ts'
import { statusData } from '../../../../src/reconciler/status.ts'
import { runCount } from '../../../support/run-count.ts'
import { CONTROLLERS } from '../simulated-rollout.ts'
import { SimulatedSet } from '../simulated-set.ts'

class World extends SimulatedSet {
  status: Record<string, string> = {}
  repairs = true
  #evidence = Evidence.none

  run(stepCount: number, isDone = () => false): void {
    for (let step = 0; step < stepCount && !isDone(); step++) {
      this.step()
      if (this.hasReconciler) this.#pass()
      else this.#evidence = Evidence.none
      if (this.violations.length > 0) throw new Error(`${this.violations.join()}: ${this.describe()}`)
    }
  }

  settle(): void {
    this.hasReconciler = true
    this.run(300, () => this.isConverged())
    if (!this.isConverged()) throw new Error(`nothing heals: ${this.status['reason']}: ${this.describe()}`)
  }

  #pass(): void {
    const snapshot = this.snapshot(0)
    const planned = plan(snapshot, this.#evidence, { settleMs: 30_000, inviteMs: 5_000 })
    this.#evidence = planned.evidence
    this.status = statusData(snapshot, planned, { denied: [], previous: {}, now: '' })
    if (!this.isComplete() && this.status['Degraded'] !== 'True') this.violations.push('the status is green')
    for (const { name, trouble } of snapshot.pods)
      if (trouble && !new RegExp(`(of|for) ${name} .*(kubectl|k8s/|docs/)`).test(this.status['reason'] ?? ''))
        this.violations.push(`the status has no advice for ${name}`)
    this.brake = planned.brake
    if (planned.action !== null) this.perform(planned.action)
    if (planned.repair !== undefined && (this.repairs || planned.repair.claimUid === undefined))
      this.repair(planned.repair)
  }
}

const CHANGES = {
  upgrade: (world: World) => void (world.revision += 1),
  rollBack: (world: World) => void (world.revision -= 1),
  grow: (world: World) => void (world.replicas = 5),
  shrink: (world: World) => void (world.replicas = 3),
  loseReconciler: (world: World) => void (world.hasReconciler = false),
  regainReconciler: (world: World) => void (world.hasReconciler = true),
}
const stepCounts = fc.constantFrom(0, 1, 2, 5, 40)
const changes = fc.array(fc.tuple(fc.constantFrom(...(Object.keys(CHANGES) as (keyof typeof CHANGES)[])), stepCounts), {
  maxLength: 4,
})
const incident = fc.record({
  before: changes,
  ordinal: fc.nat(4),
  fault: fc.constantFrom('turnOff', 'drain', 'drainDead'),
  during: changes,
  returns: fc.boolean(),
  after: changes,
})

function simulate(settings: Partial<World>, numRuns: number) {
  const property = fc.property(
    fc.constantFrom('local', 'network'),
    fc.constantFrom(...CONTROLLERS),
    fc.array(incident, { maxLength: 3 }),
    (volumes, controller, incidents) => {
      const world = Object.assign(new World(volumes), { controller }, settings)
      for (const { after, before, during, fault, ordinal, returns } of incidents) {
        const make = (list: typeof before): void => {
          for (const [change, stepCount] of list) {
            CHANGES[change](world)
            world.run(stepCount)
          }
        }
        // An earlier loss of the reconciler would be a second failure.
        make(before.filter(([change]) => change !== 'loseReconciler'))
        const machine = world.machineOf(ordinal)
        if (machine === undefined) continue
        world[fault](machine)
        make(during)
        if (!returns) world.deleteMachine(machine)
        world.addMachine(returns ? machine : undefined)
        make(after)
        world.settle()
      }
    },
  )
  return fc.check(property, { numRuns })
}

test('while one machine is lost, nothing costs the quorum or a last copy, the status is true, and everything heals', () => {
  const { counterexample, errorInstance } = simulate({}, runCount(3_000))
  expect([errorInstance, JSON.stringify(counterexample)]).toEqual([null, 'null'])
})

test.each([
  ['a gate that only waits for a timeout', { waitsForQuorum: false }, 'at the cost of the quorum'],
  ['a reconciler that replaces no disk', { repairs: false }, 'nothing heals'],
])('the simulation finds the fault of %s', (_, settings, fault) => {
  expect(String(simulate(settings, 300).errorInstance)).toContain(fault)
})

test.each([0, 1, 2])('a change cures the crashing node %i without an outage', (crashing) => {
  const world = new World('local')
  world.crashes = (ordinal, revision) => ordinal === crashing && revision === 0
  world.run(20)
  world.revision = 1
  expect(() => world.settle()).not.toThrow()
})

test('a change that crashes nodes reaches only one, and its rollback gets through', () => {
  const world = new World('local')
  world.crashes = (_, revision) => revision === 1
  world.revision = 1
  world.run(60)
  expect(world.status).toMatchObject({
    Available: 'True',
    reason: expect.stringMatching(/^unavailable: insi-2\. .*describe pod insi-2/),
  })
  world.revision = 0
  world.settle()
})

test('a disk with the only copy of a file is kept, in case its machine registers again', () => {
  const world = new World('local')
  const machine = world.machineOf(1) ?? ''
  world.keepOnlyCopyOn(1)
  world.deleteMachine(machine)
  world.run(70)
  expect(world.status['reason']).toContain('until the other nodes confirm that they have all files')
  world.addMachine(machine)
  world.settle()
})

test.each([
  [3, 'False'],
  [5, 'True'],
])(
  'if two of %i machines are deleted, disks are replaced one at a time, and only with a quorum',
  (replicas, Available) => {
    const world = Object.assign(new World('local'), { replicas })
    world.settle()
    world.addMachine()
    for (const ordinal of [0, 1]) world.deleteMachine(world.machineOf(ordinal) ?? '')
    world.run(90)
    expect([world.status['Available'], world.isConverged()]).toEqual([Available, replicas === 5])
  },
)

test('deleted Nodes get five minutes to come back, from when the quorum has returned', () => {
  const world = new World('local')
  const voters = world.voters()
  const machines = [0, 1].map((ordinal) => world.machineOf(ordinal) ?? '')
  for (const machine of machines) {
    world.deleteMachine(machine)
    world.run(50)
  }
  world.addMachine(machines[1])
  world.run(59)
  expect(world.status['reason']).toMatch(/five minutes to come back.*replace-disk.sh .* insi-0/)
  world.addMachine(machines[0])
  world.settle()
  expect(world.voters()).toEqual(voters)
})

test.each([
  ['one dead machine', [0], 0],
  ['two dead machines', [0, 1], 0],
  ['a dead machine that had the reconciler', [0], 24],
])('the drain of %s ends within three minutes, and the pods stay', (_, ordinals, absentSteps) => {
  const world = new World('network')
  for (const ordinal of ordinals) world.drainDead(world.machineOf(ordinal) ?? '')
  Object.assign(world, { hasReconciler: false }).run(absentSteps)
  Object.assign(world, { hasReconciler: true }).run(40)
  const ended = world.snapshot(0).pods.filter(({ deletion }) => deletion !== undefined && deletion.graceSeconds < 180)
  expect(ended.map(({ ordinal }) => ordinal)).toEqual(ordinals)
})

test('a machine that returns without its volume keeps its member, and the status says where to look', () => {
  const world = new World('local')
  world.recreateMachine(world.machineOf(0) ?? '')
  world.run(90)
  expect(world.status['reason']).toMatch(/describe pod insi-0.*FailedMount.*KUBERNETES-MACHINES.md/)
  expect(world.voters()).toHaveLength(3)
})

test('a scale-up ends although two learners in a row lose their machines', () => {
  const world = new World('local')
  for (let count = 0; count < 6; count++) world.addMachine()
  // Nodes with old disks are added one at a time.
  for (const replicas of [7, 3]) Object.assign(world, { replicas }).settle()
  world.replicas = 7
  for (const ordinal of [3, 4]) {
    const isLearner = () =>
      world.snapshot(0).raft?.members.some(({ nodeId, role }) => nodeId === `insi-${ordinal}` && role === 'learner') ===
      true
    world.run(300, isLearner)
    expect(isLearner()).toBe(true)
    world.deleteMachine(world.machineOf(ordinal) ?? '')
  }
  world.settle()
})
