// Log entries that this release cannot apply.
import { COMMAND_VERSION, encodeCommand } from '../../../src/state/commands/command-codec.ts'
import { StateMachine } from '../../../src/state/state-machine.ts'
import { ReplaceableMemoryStore } from '../../support/memory/replaceable-memory-store.ts'
import { set } from './state-fixtures.ts'

test('invalid data in the log results in COMMAND_UNKNOWN and only changes the applied index', async () => {
  const machine = await StateMachine.open(new ReplaceableMemoryStore())
  const results = await machine.apply([
    { index: 1, term: 1, kind: 'command', data: new Uint8Array() },
    { index: 2, term: 1, kind: 'command', data: Buffer.from('\x01garbage') },
    { index: 3, term: 1, kind: 'noop', data: new Uint8Array() },
    { index: 4, term: 1, kind: 'membership', data: Buffer.from('opaque') },
  ])
  const unknown = { ok: false, code: 'COMMAND_UNKNOWN' }
  expect(results).toEqual([unknown, unknown, undefined, undefined])
  expect(machine.appliedIndex).toBe(4)
})

test('a command from a newer release is not applied, and neither is anything else in its batch', async () => {
  const machine = await StateMachine.open(new ReplaceableMemoryStore())
  const newer = encodeCommand(set('k', 'v'))
  newer[0] = COMMAND_VERSION + 1
  const entries = [encodeCommand(set('k', 'v')), newer].map((data, at) => ({
    index: at + 1,
    term: 1,
    kind: 'command' as const,
    data,
  }))
  await expect(machine.apply(entries)).rejects.toMatchObject({
    code: 'COMMAND_UNKNOWN',
    message: expect.stringContaining(`log entry 2 has a command of version ${COMMAND_VERSION + 1}`),
  })
  expect(machine.appliedIndex).toBe(0)
})
