// Checks that the recovery check finds known bugs. seeds.test.ts runs the check itself.
import { RECOVERY_BUGS } from './planted-bugs.ts'
import { checkRecovery } from './recovery.ts'
import type { Scenario } from './recovery.ts'

const USUAL: Scenario = {
  trouble: 'a stall of 4 s',
  timeoutMs: 1_000,
  work: 'values',
  keys: 'many keys',
  doors: ['redis'],
  role: 'leader',
  syncMs: 10,
  slowness: 30,
  bottleneck: 'event loop',
  awaitsLogin: true,
}

test.each(RECOVERY_BUGS)('the recovery check finds the planted bug: $name', async ({ activate, scenario }) => {
  const check = async () => (await checkRecovery({ seed: 1, scenario: { ...USUAL, ...scenario } })).violation?.message
  expect(await check()).toBeUndefined()
  const undo = activate()
  expect(await check().finally(undo)).toMatch(/^no recovery/)
})
