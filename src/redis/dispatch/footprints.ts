// Finds out from the arguments of commands which keys they may write. See services/keys/abandoned-writes.ts.
import { FOOTPRINT_NAMES_MAX, Footprint } from '../../services/keys/footprint.ts'
import { topicOfBytes } from '../../services/events/binary-topics.ts'
import type { AccessName } from '../commands/access.ts'
import { hasFlag, keyNamesOf } from '../commands/command.ts'
import type { TableEntry } from '../commands/command.ts'
import { COMMANDS } from '../commands/table.ts'
import { word } from '../protocol/arguments.ts'
import { isGroupable } from './groups.ts'

const NO_WRITES: ReadonlySet<AccessName | null> = new Set([null, 'get', 'iterate', 'count', 'subscribe'] as const)
/** Beyond these limits, the way is unknown: the commands may be split into several commits, or be stored as long strings. */
const [WAY_COMMANDS_MAX, WAY_BYTES_MAX] = [100, 512 * 1024]

const isWrite = ({ access, name, script }: TableEntry): boolean =>
  access === 'script' ? script !== undefined && !name.endsWith('_RO') : !NO_WRITES.has(access)

/** Null if none of the commands writes. */
export function footprintOfCommands(commands: Iterable<readonly Buffer[]>): Footprint | null {
  const footprint = new Footprint()
  /** From the first write on. Null for a command that cannot share a commit. */
  const steps: (TableEntry | null)[] = []
  let [count, lastWriteEnd, sizeBytes] = [0, 0, 0]
  for (const args of commands) {
    if ((count += 1) > FOOTPRINT_NAMES_MAX) return footprint.addEverything()
    const named = COMMANDS.get(word(args[0]))
    const command = named?.children?.get(word(args[1])) ?? named
    const step = command !== undefined && isGroupable(args) ? command : null
    if (command === undefined || !isWrite(command)) {
      if (steps.length > 0) steps.push(step)
      continue
    }
    if (args.length > FOOTPRINT_NAMES_MAX) return footprint.addEverything()
    addTargets(footprint, command, args)
    footprint.commandCount += 1
    lastWriteEnd = steps.push(step)
    for (const { length } of args) sizeBytes += length
  }
  if (lastWriteEnd === 0) return null
  if (lastWriteEnd <= WAY_COMMANDS_MAX && sizeBytes <= WAY_BYTES_MAX)
    footprint.way = wayOf(steps.slice(0, lastWriteEnd))
  return footprint
}

function wayOf(steps: readonly (TableEntry | null)[]): Footprint['way'] {
  if (steps.includes(null)) return null
  if (steps.some((one) => one?.plan === undefined)) return 'job'
  return new Set(steps.map((one) => one?.access === 'publish')).size > 1 ? 'mixed' : 'direct'
}

function addTargets(footprint: Footprint, command: TableEntry, args: readonly Buffer[]): void {
  if (command.access === 'publish') return footprint.addTopic(topicOfBytes(args[1] ?? Buffer.alloc(0)))
  const keys = command.script ? args.slice(3, 3 + Number(word(args[2]))) : keyNamesOf(command, args)
  for (const key of keys) footprint.addKey(key)
  footprint.findsKeys ||= command.script !== undefined || hasFlag(command, 'finds-keys')
  if (keys.length === 0) footprint.addEverything()
}
