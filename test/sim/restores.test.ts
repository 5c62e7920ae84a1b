// Runs the code that decides about backup locations through random disasters. See "Test restores" in test/README.md.
import { HAS_ALL_CASES } from '../support/run-count.ts'
import { runScenario } from './restores/disasters.ts'
import type { Fault, Scenario } from './restores/disasters.ts'
import type { Rule } from './restores/ledger.ts'
import { CURRENT } from './restores/release.ts'
import type { Release } from './restores/release.ts'

const FIRST_SEED = Number(process.env['FIRST_SEED'] ?? 1)
const SEED_COUNT = Number(process.env['SEEDS'] ?? (HAS_ALL_CASES ? 3_000 : 100))

async function firstViolation(seedCount: number, scenario: Omit<Scenario, 'seed'>, rule?: Rule) {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + seedCount; seed++) {
    const violation = await runScenario({ ...scenario, seed })
    if (violation !== null && violation.rule === (rule ?? violation.rule)) return violation
  }
  return null
}

test(`no rule is broken in ${SEED_COUNT} seeds`, async () =>
  expect((await firstViolation(SEED_COUNT, { also: ['volume snapshots'] }))?.message).toBeUndefined())

test('a backup whose name is later than its data is not reported as complete', async () => {
  expect(await runScenario({ seed: 2_959 })).toBeNull()
})

test('a late upload beside an empty start causes only a wait', async () => {
  expect(await runScenario({ seed: 3_040 })).toBeNull()
})

const ALWAYS_WRITES: Partial<Release> = {
  writer: (deps) => ({ ...CURRENT.writer(deps), mayWrite: async () => true }),
}

test.each<[string, Partial<Release>, Fault, Rule]>([
  ['a writer does not ask whether it may write', ALWAYS_WRITES, 'second owner', 'two owners'],
  ['nodes store nothing when they stop', { stop: async () => {} }, 'late hook', 'lost write'],
  [
    'a cluster starts empty instead of waiting',
    {
      founder(deps) {
        const next = CURRENT.founder(deps)
        return () => next().then((step) => (step.type === 'wait' ? { type: 'empty' } : step))
      },
    },
    'hidden versions',
    'lost write',
  ],
])('the model notices if %s', async (_, planted, fault, rule) => {
  const release = { ...CURRENT, ...planted }
  expect((await firstViolation(200, { release, faults: [fault] }, rule))?.rule).toBe(rule)
})
