// A primary stops rather than break a rule about holds.
import { openCacheState } from '../../../../src/cache/cache-state.ts'
import { holdPayload } from '../../../../src/cache/mixed/hold.ts'
import { encodeCommand } from '../../../../src/state/commands/command-codec.ts'
import type { Command } from '../../../../src/state/commands/commands.ts'
import { StateMachine } from '../../../../src/state/state-machine.ts'
import { ReplaceableMemoryStore } from '../../../../src/storage/memory-store.ts'

const NONE = Buffer.alloc(0)
const receipt = { tenantId: 0, idempotencyKey: NONE, fingerprint: NONE }
const hold = holdPayload.encode({ keys: [Buffer.from('k')], receipt, ifTrue: NONE, ifFalse: NONE })
const begin = (id: string): Command => ({ type: 'hold.begin', timeMs: 1, id: Buffer.from(id), hold })
const lock: Command = { type: 'commit.lock', timeMs: 1, tenantId: 0, id: 1, space: 'cache', name: '', isMixed: false }

test.each([
  ['no hold begins under a lock', lock, begin('a')],
  ['an entity is only locked while it has no hold', begin('a'), lock],
  ['a hold begins once and ends once', begin('a'), begin('a')],
  ['an entry has at most one hold', begin('a'), begin('b')],
])('%s', async (rule, first, second) => {
  const { machine } = await openCacheState(await StateMachine.open(new ReplaceableMemoryStore()), 1e6)
  const apply = (command: Command, index: number) =>
    machine.apply([{ index, term: 1, kind: 'command', data: encodeCommand(command) }])
  await apply(first, 1)
  await expect(apply(second, 2)).rejects.toThrow(rule)
})
