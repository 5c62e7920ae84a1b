// Checks that the recovery check finds known bugs, and runs it in hard scenarios. seeds.test.ts runs it in random ones.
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
  batchMsMax: 1,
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

const HARD: Partial<Scenario> = { trouble: 'twice the capacity', slowness: 20, bottleneck: 'disks and threads' }

test.each<[string, Partial<Scenario>]>([
  ['large batches make commits look slow', { work: 'scripts', batchMsMax: 100 }],
  ['all transactions use one key', { work: 'transactions', keys: 'one key', role: 'follower', syncMs: 40 }],
])('a cluster recovers although %s', async (_, scenario) => {
  expect((await checkRecovery({ seed: 1, scenario: { ...USUAL, ...HARD, ...scenario } })).violation).toBeNull()
})

test('a cluster recovers although the crowd returns just after the listener has caught up', async () => {
  const scenario: Scenario = {
    ...USUAL,
    trouble: 'a stall of 15 s',
    work: 'scripts and values',
    keys: 'one key',
    syncMs: 40,
    slowness: 20,
  }
  expect((await checkRecovery({ seed: 189, scenario })).violation).toBeNull()
})

test.each([
  ['HTTP clients have given up while their login waited for a leader', 2],
  ['most of each timeout passes in the kernel, so that clients seem to have only closed their side', 277],
])('a cluster recovers although %s', async (_, seed) => {
  const scenario: Scenario = {
    ...USUAL,
    ...HARD,
    trouble: 'no leader',
    work: 'scripts',
    keys: 'one key',
    doors: ['http'],
    role: 'follower',
    batchMsMax: 30,
  }
  expect((await checkRecovery({ seed, scenario })).violation).toBeNull()
})
