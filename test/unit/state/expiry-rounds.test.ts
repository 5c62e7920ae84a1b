// How fast expired records are removed.
import type { Command } from '../../../src/state/commands/commands.ts'
import { accepted } from '../../../src/state/commands/commands.ts'
import { ExpiryRounds } from '../../../src/state/expiry-rounds.ts'
import { ROOT_CALLER } from '../../support/nodes/root-caller.ts'
import { serviceNode } from '../../support/nodes/service-node.ts'

test.each([
  { addedCount: 0, countMax: 128, pauses: true },
  { addedCount: 300, countMax: 728, pauses: true },
  { addedCount: 1_000, countMax: 2_000, pauses: false },
])(
  'after $addedCount writes with a TTL, a round removes $countMax records',
  async ({ addedCount, countMax, pauses }) => {
    const { clock, services, state } = await serviceNode()
    const keys = Array.from({ length: addedCount }, (_, number) => Buffer.from(`k${number}`))
    await Promise.all(keys.map((key) => services.values.set(ROOT_CALLER, { key, value: key, ttlMs: 5_000 })))
    const commands: Command[] = []
    const round = new ExpiryRounds(clock, state).run([0], async (command) => {
      commands.push(command)
      clock.advance(5)
      return accepted(1, { done: false, removedCount: countMax })
    })
    const nextTurn = new Promise((resolve) => void setImmediate(resolve, true))
    expect(await Promise.race([round.then(() => false), nextTurn])).toBe(pauses)
    clock.advance(5)
    expect([await round, commands]).toMatchObject([false, [{ countMax }]])
  },
)
