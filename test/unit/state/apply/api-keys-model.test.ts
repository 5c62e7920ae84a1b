// Compares the state machine with the model for random commands on few API keys, in batches of random size.
import * as fc from 'fast-check'
import { encodeCommand } from '../../../../src/state/commands/command-codec.ts'
import type { Command } from '../../../../src/state/commands/commands.ts'
import { firstDifference, linesOfModel, linesOfStore } from '../../../sim/model/state-lines.ts'
import { StateModel } from '../../../sim/model/state-model.ts'
import { StateDriver, createTenant, deleteTenant, purge, setLimits } from '../state-fixtures.ts'
import { keyCommands } from './key-commands.ts'

const tenantId = fc.constantFrom(0, 1, 1, 1, 2)
const keyUuid = fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f', 'g', 'h')
const command = fc.oneof(
  { weight: 30, arbitrary: keyCommands({ timeMs: fc.integer({ min: 990, max: 1030 }), tenantId, keyUuid }) },
  { weight: 2, arbitrary: fc.tuple(tenantId, fc.nat(2)).map(([id, apiKeys]) => setLimits(id, { apiKeys })) },
  { weight: 1, arbitrary: fc.constantFrom(deleteTenant('a'), purge(1, 1), purge(1, 2)) },
)

test('results and records are those of the model', async () => {
  const batches = fc.array(fc.array<Command>(command, { maxLength: 12 }), { minLength: 10, maxLength: 20 })
  await fc.assert(
    fc.asyncProperty(batches, async (all) => {
      const [state, model] = [await StateDriver.open(), new StateModel()]
      for (const batch of [[createTenant('a'), createTenant('b')], ...all]) {
        const first = state.machine.appliedIndex + 1
        const expected = batch.map((one, at) => model.apply(first + at, encodeCommand(one)).result)
        expect(await state.applyAll(...batch)).toEqual(expected)
      }
      expect(firstDifference(await linesOfStore(state.stores.current(), state.reader), linesOfModel(model))).toBeNull()
    }),
  )
})
