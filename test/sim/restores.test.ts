// Runs the code that decides about backup locations through random disasters. See "Test restores" in test/README.md.
import { HAS_ALL_CASES, runCount } from '../support/run-count.ts'
import { runScenario } from './restores/disasters.ts'
import type { Fault, Scenario } from './restores/disasters.ts'
import type { Rule } from './restores/ledger.ts'
import { loadPreviousRelease } from './restores/previous-release.ts'
import { CURRENT } from './restores/release.ts'

const FIRST_SEED = Number(process.env['FIRST_SEED'] ?? 1)
const SEED_COUNT = Number(process.env['SEEDS'] ?? (HAS_ALL_CASES ? 3_000 : 100))
const PREVIOUS = await loadPreviousRelease()

async function firstViolation(seedCount: number, scenario: Omit<Scenario, 'seed'>, rule?: Rule) {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + seedCount; seed++) {
    const violation = await runScenario({ ...scenario, seed })
    if (violation !== null && violation.rule === (rule ?? violation.rule)) return violation
  }
  return null
}

test(`no rule is broken in ${SEED_COUNT} seeds`, async () =>
  expect(
    (await firstViolation(SEED_COUNT, { releases: [CURRENT], also: ['volume snapshots'] }))?.message,
  ).toBeUndefined())

test('a backup whose name is later than its data is not reported as complete', async () => {
  expect(await runScenario({ releases: [CURRENT], seed: 2_959 })).toBeNull()
})

test('a late upload beside an empty start causes only a wait', async () => {
  expect(await runScenario({ releases: [CURRENT], seed: 3_040 })).toBeNull()
})

test.each([
  ['version 0.3.0', [PREVIOUS]],
  ['upgrades and rollbacks', [PREVIOUS, CURRENT]],
])('on calm days, no rule is broken by %s', async (_, releases) => {
  expect((await firstViolation(runCount(300), { releases, faults: [] }))?.message).toBeUndefined()
})

test.each<[Fault, Rule]>([
  ['beside a living cluster', 'two clusters'],
  ['missing base', 'lost write'],
  ['missing end', 'lost write'],
  ['short listing', 'lost write'],
  ['late hook', 'lost write'],
  ['new key', 'needless wait'],
  ['unused value', 'lost write'],
  ['hidden versions', 'lost write'],
  ['wrong location', 'lost write'],
  ['second owner', 'two owners'],
  ['comeback', 'not told'],
  ['volume snapshots', 'joined histories'],
])('in version 0.3.0, the model finds the fault with: %s', async (fault, rule) => {
  expect((await firstViolation(200, { releases: [PREVIOUS], faults: [fault] }, rule))?.rule).toBe(rule)
})
