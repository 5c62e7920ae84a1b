// The table of all commands.
import { isArityMet, word } from '../protocol/arguments.ts'
import { wrongCount } from '../protocol/errors.ts'
import { BIT_COMMANDS } from './bits.ts'
import { planned } from './command.ts'
import type { Command, Commands, TableEntry } from './command.ts'
import { CONNECTION_COMMANDS } from './connections.ts'
import { GEO_COMMANDS } from './geo/commands.ts'
import { HASH_TTL_COMMANDS } from './hash-ttls.ts'
import { HASH_COMMANDS } from './hashes.ts'
import { HYPERLOGLOG_COMMANDS } from './hyperloglog/commands.ts'
import { KEY_LIST_COMMANDS } from './key-lists.ts'
import { KEY_COMMANDS } from './keys.ts'
import { LIST_COMMANDS } from './lists.ts'
import { fail } from './options.ts'
import { PUBSUB_COMMANDS } from './pubsub.ts'
import { SCRIPT_COMMANDS } from './scripts.ts'
import { CONFIG } from './server/config.ts'
import { describing } from './server/descriptions.ts'
import { SENTINEL } from './server/sentinel.ts'
import { SERVER_COMMANDS } from './server/server.ts'
import { SET_COMMANDS } from './sets.ts'
import { SORT_COMMANDS } from './sort.ts'
import { SORTED_SET_COMMANDS } from './sorted-sets.ts'
import { XINFO } from './streams/descriptions.ts'
import { STREAM_COMMANDS } from './streams/entry-commands.ts'
import { STREAM_GROUP_COMMANDS } from './streams/group-commands.ts'
import { STREAM_READ_COMMANDS } from './streams/read-commands.ts'
import { STRING_COMMANDS } from './strings.ts'
import { TRANSACTION_COMMANDS } from './transactions.ts'

const table = new Map<string, TableEntry>()
export const COMMANDS: ReadonlyMap<string, TableEntry> = table

/** With the names that Redis has for them. */
const GROUPS: Readonly<Record<string, Commands>> = {
  string: STRING_COMMANDS,
  bitmap: BIT_COMMANDS,
  hash: { ...HASH_COMMANDS, ...HASH_TTL_COMMANDS },
  list: LIST_COMMANDS,
  set: SET_COMMANDS,
  'sorted-set': SORTED_SET_COMMANDS,
  stream: { ...STREAM_COMMANDS, ...STREAM_READ_COMMANDS, ...STREAM_GROUP_COMMANDS, XINFO },
  hyperloglog: HYPERLOGLOG_COMMANDS,
  geo: GEO_COMMANDS,
  generic: { ...KEY_COMMANDS, ...SORT_COMMANDS, ...KEY_LIST_COMMANDS },
  transactions: TRANSACTION_COMMANDS,
  scripting: SCRIPT_COMMANDS,
  pubsub: PUBSUB_COMMANDS,
  connection: CONNECTION_COMMANDS,
  server: { ...SERVER_COMMANDS, CONFIG, SENTINEL, COMMAND: describing(COMMANDS, lookUp) },
}
for (const [group, commands] of Object.entries(GROUPS))
  for (const [name, one] of Object.entries(commands)) table.set(name, entryOf(one, group, name))

function entryOf(one: Command, group: string, name: string, fullName = name): TableEntry {
  const subcommands = one.subcommands && { ...one.subcommands, HELP: helpOf(name, Object.keys(one.subcommands)) }
  const children = Object.entries(subcommands ?? {}).map(
    ([own, child]) => [own, entryOf(child, group, name, `${name}|${own}`)] as const,
  )
  return {
    ...one,
    name,
    group,
    fullName: fullName.toLowerCase(),
    children: children.length > 0 ? new Map(children) : null,
  }
}

function helpOf(name: string, subcommands: readonly string[]): Command {
  const lines = [`${name} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`, ...subcommands, 'HELP']
  return planned(2, null, () => ({
    operations: [],
    reply: (out) => {
      out.array(lines.length)
      for (const line of lines) out.status(line)
    },
  }))
}

/** Finds the command or its subcommand. Throws if it is unknown, or has the wrong number of arguments. */
export function lookUp(args: readonly Buffer[]): TableEntry {
  let entry = COMMANDS.get(word(args[0])) ?? fail(unknownCommand(args))
  const { children } = entry
  if (children !== null && args[1] !== undefined)
    entry =
      children.get(word(args[1])) ??
      fail(`ERR unknown subcommand ${quoted(args[1])}. Use ${[...children.keys()].join(', ')}`)
  return isArityMet(entry.arity, args) ? entry : fail(wrongCount(entry.fullName))
}

const quoted = (text: Buffer | undefined): string => `'${text?.toString('utf8', 0, 32) ?? ''}'`

/** `redis-cli --hotkeys` asks for the frequency of every key, which Insi only estimates for the hottest. */
const adviceFor = (name: Buffer | undefined, first: Buffer | undefined): string =>
  word(name) === 'OBJECT' && word(first) === 'FREQ' ? 'use insic activity hot-keys' : 'see docs/REDIS.md'

const unknownCommand = ([name, ...args]: readonly Buffer[]): string =>
  `ERR unknown command ${quoted(name)}, with args beginning with: ${args.slice(0, 3).map(quoted).join(' ')} (${adviceFor(name, args[0])})`
