// Random commands for the audit log.
import * as fc from 'fast-check'
import type { Command, DirectCommand } from '../../../../src/state/commands/commands.ts'

interface Parts {
  /** The commands to audit. */
  readonly command: fc.Arbitrary<DirectCommand>
  readonly timeMs: fc.Arbitrary<number>
  readonly tenantId: fc.Arbitrary<number>
  readonly startMs: number
}

export function auditCommands({ command, tenantId, startMs, timeMs }: Parts): fc.Arbitrary<Command> {
  const note = fc.constantFrom('a', 'b').map((text) => Buffer.from(text))
  const type = <const Type extends string>(name: Type): fc.Arbitrary<Type> => fc.constant(name)
  const beforeMs = fc.integer({ min: startMs, max: startMs + 500 })
  return fc.oneof(
    fc
      .record({ type: type('audited'), command, tenantId, note, continues: fc.nat({ max: 100 }) })
      .map((one) => ({ ...one, timeMs: one.command.timeMs })),
    fc.record({ type: type('audit.note'), timeMs, tenantId, note }),
    fc.record({ type: type('audit.sweep'), timeMs, beforeMs, countMax: fc.integer({ min: 1, max: 5 }) }),
  )
}
