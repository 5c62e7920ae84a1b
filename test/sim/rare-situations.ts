// Rare situations that `npm run sim` must reach when it simulates many clusters. Otherwise, it would not test what it is supposed to.
import { TYPE_CODES, decodeCommand } from '../../src/state/commands/command-codec.ts'
import { operationsIn } from '../../src/state/commands/commands.ts'
import type { Command, CommandResult } from '../../src/state/commands/commands.ts'
import type { StateMachine } from '../../src/state/state-machine.ts'
import type { SimTrace } from './world/sim-trace.ts'

/** Notes the types of the commands that a state machine accepts, and of those inside them. */
export function noteAppliedTypes(machine: StateMachine, trace: SimTrace): void {
  const note = (command: Command | undefined, result: CommandResult | undefined): void => {
    if (command === undefined || result?.ok !== true) return
    trace.reach(`${command.type} applied`)
    if ('command' in command) return note(command.command, result)
    const parts = command.type === 'txn' && result.succeeded === false ? command.else : operationsIn(command)
    result.results?.forEach((partResult, at) => note(parts?.[at], partResult))
  }
  const apply = machine.apply.bind(machine)
  machine.apply = async (entries, ...more) => {
    const results = await apply(entries, ...more)
    for (const [at, { data }] of entries.entries()) {
      if (results[at]?.ok === true) note(decodeCommand(data), results[at])
    }
    return results
  }
}

/** Only old logs have these. test/formats has samples. */
const NO_LONGER_WRITTEN = ['field-ttls.allow', 'string-pieces.allow']

export const APPLIED_TYPES = Object.keys(TYPE_CODES)
  .filter((type) => !NO_LONGER_WRITTEN.includes(type))
  .map((type) => `${type} applied`)

export const RARE_SITUATIONS = [
  ...APPLIED_TYPES,
  'cache lost',
  'cache entry evicted',
  'cache watch resumed',
  'cache read with a lease',
  'backup made',
  'notice heard',
  'invalidation heard',
  'gap in a trimmed stream',
  'gap in a replaced stream',
  'election won',
  'node found slow',
  'log cut',
  'snapshot sent ok',
  'snapshot installed ok',
  'disk failed',
  'disk lost',
  'state rotted',
  'write while another disk hangs',
  'proposal applied',
  'operation DISK_FULL',
  'operation UPGRADE_PENDING',
  'proposal outcome_unknown',
  'proposal no_leader',
  'proposal overloaded',
  'records expired',
  'TTL kept',
  'less is true',
  'less is false',
  'greater is true',
  'greater is false',
  'record moved',
  'record copied',
  'update refused by a condition',
  'update expired at once',
  'entity purged',
  'restore create',
  'restore replace',
  'restore discard',
  'txn KEY_EXISTS',
  'guarded KEY_EXISTS',
  'kv.cas-revision REVISION_MISMATCH',
  'kv.set DISK_LIMIT_EXCEEDED',
  'event.publish EVENTS_LIMIT_EXCEEDED',
  'key.act ENTITY_NOT_FOUND',
  'events resumed',
  'events gap',
  'writes resumed',
  'stream WATCH_TOO_OLD',
  'stream SUBSCRIBER_LIMIT_EXCEEDED',
  'stream ended 4401',
  'key accepted from local state',
  'key refused',
  'key rotated',
  'key NO_LEADER',
]
