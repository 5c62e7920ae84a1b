// Checks that the recovery check finds known bugs, and runs it in two hard scenarios. seeds.test.ts runs it in random ones.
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

test.each(RECOVERY_BUGS)(
  'the recovery check finds the planted bug: $name',
  async ({ activate, scenario, seed = 1 }) => {
    const check = async () => (await checkRecovery({ seed, scenario: { ...USUAL, ...scenario } })).violation?.message
    expect(await check()).toBeUndefined()
    const undo = activate()
    expect(await check().finally(undo)).toMatch(/^no recovery/)
  },
)

const TIGHT: Partial<Scenario> = { timeoutMs: 250, slowness: 10, bottleneck: 'disks and threads' }

test.each<[string, number, Partial<Scenario>]>([
  ['large batches make commits look slow', 294, { trouble: 'twice the capacity', work: 'scripts' }],
  [
    'clients give up behind each other, and no write is in the way for long',
    325,
    { trouble: 'a stall of 1 s', work: 'transactions', keys: 'one key', role: 'follower' },
  ],
])('a cluster recovers although %s', async (_, seed, scenario) => {
  expect((await checkRecovery({ seed, scenario: { ...USUAL, ...TIGHT, ...scenario } })).violation).toBeNull()
})
