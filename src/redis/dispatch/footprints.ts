// Finds out from the arguments of commands which keys they may write. See services/core/abandoned-writes.ts.
import { FOOTPRINT_NAMES_MAX, Footprint } from '../../services/core/footprint.ts'
import type { AccessName } from '../commands/access.ts'
import { hasFlag, keyNamesOf } from '../commands/command.ts'
import type { TableEntry } from '../commands/command.ts'
import { COMMANDS } from '../commands/table.ts'
import { word } from '../protocol/arguments.ts'

const NO_WRITES: ReadonlySet<AccessName | null> = new Set([null, 'get', 'iterate', 'count', 'subscribe'] as const)
/** More may be split into several commits, or take the way of long strings. */
const [WAY_COMMANDS_MAX, WAY_BYTES_MAX] = [100, 512 * 1024]

const isWrite = ({ access, name, script }: TableEntry): boolean =>
  access === 'script' ? script !== undefined && !name.endsWith('_RO') : !NO_WRITES.has(access)

/** Null if none of the commands writes. */
export function footprintOfCommands(commands: Iterable<readonly Buffer[]>): Footprint | null {
  const footprint = new Footprint()
  /** From the first write on. */
  const steps: string[] = []
  let [count, lastWriteEnd, sizeBytes] = [0, 0, 0]
  for (const args of commands) {
    if ((count += 1) > FOOTPRINT_NAMES_MAX) return footprint.addEverything()
    const named = COMMANDS.get(word(args[0]))
    const command = named?.children?.get(word(args[1])) ?? named
    if (command === undefined || !isWrite(command)) {
      if (steps.length > 0) steps.push(command?.fullName ?? '')
      continue
    }
    if (args.length > FOOTPRINT_NAMES_MAX) return footprint.addEverything()
    addTargets(footprint, command, args)
    lastWriteEnd = steps.push(command.fullName)
    for (const { length } of args) sizeBytes += length
  }
  if (lastWriteEnd === 0) return null
  if (lastWriteEnd <= WAY_COMMANDS_MAX && sizeBytes <= WAY_BYTES_MAX)
    footprint.way = steps.slice(0, lastWriteEnd).join()
  return footprint
}

function addTargets(footprint: Footprint, command: TableEntry, args: readonly Buffer[]): void {
  if (command.access === 'publish') return footprint.addTopic(args[1] ?? Buffer.alloc(0))
  const keys = command.script ? args.slice(3, 3 + Number(word(args[2]))) : keyNamesOf(command, args)
  for (const key of keys) footprint.addKey(key)
  footprint.findsKeys ||= command.script !== undefined || hasFlag(command, 'finds-keys')
  if (keys.length === 0) footprint.addEverything()
}
