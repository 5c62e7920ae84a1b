// The planner's brake against the StatefulSet controllers of two versions of Kubernetes, with values that fail and further faults.
import * as fc from 'fast-check'
import { Evidence } from '../../../src/reconciler/evidence.ts'
import { plan } from '../../../src/reconciler/plan.ts'
import { statusData } from '../../../src/reconciler/status.ts'
import { runCount } from '../../support/run-count.ts'
import { CONTROLLERS, SYMPTOMS } from './simulated-rollout.ts'
import type { Symptom } from './simulated-rollout.ts'
import { SimulatedSet } from './simulated-set.ts'

const [OLD, BAD, CORRECTED] = [0, 1, 2]

class World extends SimulatedSet {
  hasBrake = true
  status: Record<string, string> = {}
  evidence = Evidence.none
  /** Called after each step. */
  check = (): void => undefined
  override crashes = (_: number, revision: number): boolean => revision === BAD

  run(stepCount: number, isDone = () => false): void {
    for (let step = 0; step < stepCount && !isDone(); step++) {
      this.step()
      this.check()
      if (this.hasReconciler) this.#pass()
    }
  }

  settle(): void {
    this.run(300, () => this.isConverged() && this.brake === undefined)
    if (!this.isConverged() || this.brake)
      throw new Error(`nothing heals: ${this.status['reason']}: ${this.describe()}`)
  }

  /** The numbers of the pods with this revision. */
  having(wanted: number): number[] {
    const ordinals = this.snapshot(0).pods.flatMap(({ ordinal, revision }) => (revision === `${wanted}` ? ordinal : []))
    return ordinals.toSorted((a, b) => a - b)
  }

  #pass(): void {
    const snapshot = this.snapshot(0)
    const planned = plan(snapshot, this.evidence, { settleMs: 30_000, inviteMs: 5_000 })
    this.evidence = planned.evidence
    this.status = statusData(snapshot, planned, { denied: [], previous: {}, now: '' })
    if (this.hasBrake) this.brake = planned.brake
    if (planned.action !== null) this.perform(planned.action)
    if (planned.repair !== undefined) this.repair(planned.repair)
  }
}

function worldWith(settings: Partial<World>): World {
  const world = Object.assign(new World(), settings)
  world.settle()
  return world
}

const FAULTS = {
  crash: (world: World, ordinal: number) => world.crash(ordinal),
  freeze: (world: World, ordinal: number) => world.freeze(ordinal, 25_000),
  delete: (world: World, ordinal: number) => world.evict(ordinal),
  kill: (world: World, ordinal: number) => world.kill(ordinal),
  loseReconciler: (world: World) => void Object.assign(world, { hasReconciler: false, evidence: Evidence.none }),
  regainReconciler: (world: World) => void (world.hasReconciler = true),
}
const faults = fc.array(
  fc.tuple(
    fc.constantFrom(...(Object.keys(FAULTS) as (keyof typeof FAULTS)[])),
    fc.nat(4),
    fc.constantFrom(0, 1, 3, 30),
  ),
  { maxLength: 6 },
)
const rollout = fc.record({
  controller: fc.constantFrom(...CONTROLLERS),
  replicas: fc.constantFrom(3, 5),
  startMs: fc.constantFrom(0, 10_000),
})

function simulate(settings: Partial<World>, numRuns: number) {
  const property = fc.property(
    rollout,
    fc.constantFrom(...(Object.keys(SYMPTOMS) as Symptom[])),
    fc.option(fc.nat(4)),
    faults,
    fc.constantFrom(OLD, CORRECTED),
    (chosen, symptom, downOrdinal, later, cure) => {
      const world = worldWith({ ...chosen, symptom, ...settings })
      // A pod that is down gets the new values first, so the one that fails need not be the highest.
      if (downOrdinal !== null) world.kill(downOrdinal)
      world.revision = BAD
      world.run(60, () => world.status['RolloutStopped'] === 'True')
      const [spared, failing] = [world.having(OLD), world.having(BAD)]
      expect([world.status['RolloutStopped'], world.status['Degraded']]).toEqual(['True', 'True'])
      world.check = () => {
        const reached = world.having(BAD).filter((ordinal) => spared.includes(ordinal))
        if (reached.length > 0) throw new Error(`the bad values have spread to ${reached.join()}`)
      }
      for (const [fault, ordinal, stepCount] of later) {
        // Then nothing shows that the values were to blame. A test below has this case.
        const losesEvidence = symptom === 'no room' && failing.includes(ordinal) && ordinal < Math.max(...spared)
        if (!losesEvidence) FAULTS[fault](world, ordinal)
        world.run(stepCount)
      }
      Object.assign(world, { hasReconciler: true, revision: cure }).settle()
      world.run(1)
      expect(world.status['RolloutStopped']).toBe('False')
    },
  )
  return fc.check(property, { numRuns })
}

test('once a pod has failed, outdated pods keep their values through all faults, and corrected values or a rollback get through', () => {
  const { counterexample, errorInstance } = simulate({}, runCount(600))
  expect([errorInstance, JSON.stringify(counterexample)]).toEqual([null, 'null'])
})

test.each(CONTROLLERS)('without the brake, the simulation finds that bad values spread on %s', (controller) => {
  expect(String(simulate({ controller, hasBrake: false }, 300).errorInstance)).toContain('have spread')
})

test.each([
  ['1.34', false, [2]],
  ['1.37', false, [0, 1, 2]],
  ['1.37', true, [2]],
] as const)(
  'on %s with the brake %s, a crash beside a wrong image brings it to %j',
  (controller, hasBrake, reached) => {
    const world = worldWith({ controller, hasBrake, symptom: 'image', waitsForQuorum: false })
    world.revision = BAD
    world.run(5)
    world.crash(1)
    world.run(40)
    expect(world.having(BAD)).toEqual(reached)
  },
)

describe.each(CONTROLLERS)('on %s', (controller) => {
  /** Fails if a tool could report success before all pods have the new values. */
  function rollOut(world: World, revision: number): void {
    world.revision = revision
    world.check = () => {
      if (world.looksRolledOut()) expect(world.having(revision)).toHaveLength(world.replicas)
    }
  }

  test.each([3, 5])('a good rollout of %i pods is never braked', (replicas) => {
    const world = worldWith({ controller, replicas, startMs: 100_000 })
    rollOut(world, CORRECTED)
    world.run(300, () => world.isConverged() || world.brake !== undefined)
    expect([world.isConverged(), world.brake]).toEqual([true, undefined])
  })

  test('tools wait for all pods although each takes ten minutes to start', () => {
    const world = worldWith({ controller })
    world.startMs = 600_000
    rollOut(world, CORRECTED)
    world.run(400, () => world.isConverged())
    expect(world.having(CORRECTED)).toEqual([0, 1, 2])
  })

  test('the rollout continues by itself when the image has been pushed', () => {
    const world = worldWith({ controller, symptom: 'image' })
    world.revision = BAD
    world.run(5)
    expect(world.status['reason']).toMatch(/stopped, because insi-2 could not pull its image.*when insi-2 works/)
    world.crashes = () => false
    expect(() => world.settle()).not.toThrow()
  })

  function withLowestFailing(symptom: Symptom): World {
    const world = worldWith({ controller, symptom })
    world.kill(0)
    world.revision = BAD
    world.run(10, () => world.brake !== undefined)
    expect(world.brake).toMatchObject({ pod: 'insi-0', partition: 3 })
    return world
  }

  test('a failing pod below the partition returns with its old values, and the status says how to try again', () => {
    const world = withLowestFailing('crash')
    world.evict(0)
    world.run(100)
    expect([world.having(OLD), world.isComplete()]).toEqual([[0, 1, 2], true])
    expect(world.status['reason']).toMatch(/insi-0 has crashed.*rollout restart statefulset\/insi/)
  })

  test('if it only had no machine, the rollout is tried again, and stops at one pod', () => {
    const world = withLowestFailing('no room')
    world.evict(0)
    world.run(100)
    expect([world.having(BAD).length, world.status['RolloutStopped']]).toEqual([1, 'True'])
  })
})
