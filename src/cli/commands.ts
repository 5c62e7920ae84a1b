// The table of all commands. Usage, help, docs/reference/CLI.md and the completion scripts are generated from it.
import { underFormerName } from './command.ts'
import type { CliCommand } from './command.ts'
import { ACTIVITY_COMMANDS } from './table/activity.ts'
import { KEY_COMMANDS, OPERATOR_COMMANDS, REPLACED_COMMANDS, TENANT_COMMANDS } from './table/admin.ts'
import { BLOB_COMMANDS } from './table/blobs.ts'
import { CLUSTER_COMMANDS, OBSERVING_COMMANDS } from './table/cluster.ts'
import { EVENT_COMMANDS } from './table/events.ts'
import {
  CACHE_COMMANDS,
  VALUE_COMMANDS,
  LOCK_COMMANDS,
  REDIS_COMMANDS,
  TRANSACTION_COMMANDS,
} from './table/key-values.ts'
import { CONTEXT_COMMANDS, INSIC_COMMANDS } from './table/session.ts'

export interface CommandGroup {
  readonly title: string
  readonly commands: readonly CliCommand[]
}

const TABLE: Readonly<Record<string, readonly CliCommand[]>> = {
  Values: VALUE_COMMANDS,
  Cache: CACHE_COMMANDS,
  Files: BLOB_COMMANDS,
  'Several operations at once': TRANSACTION_COMMANDS,
  'Collections and other Redis commands': REDIS_COMMANDS,
  Locks: LOCK_COMMANDS,
  Events: EVENT_COMMANDS,
  'What your application does': ACTIVITY_COMMANDS,
  'Tenants and quotas': TENANT_COMMANDS,
  'API keys': KEY_COMMANDS,
  Operators: OPERATOR_COMMANDS,
  Cluster: CLUSTER_COMMANDS,
  Monitoring: OBSERVING_COMMANDS,
  Contexts: CONTEXT_COMMANDS,
  'Connection and shell': INSIC_COMMANDS,
}

export const GROUPS: readonly CommandGroup[] = Object.entries(TABLE).map(([title, commands]) => ({ title, commands }))

/** The commands that help lists and shells complete. */
export const COMMANDS: readonly CliCommand[] = GROUPS.flatMap((group) => group.commands)

/** These still work, but only the help of their own group lists them. */
export const OLDER_GROUP: CommandGroup = {
  title: 'Older commands',
  commands: [...REPLACED_COMMANDS, ...COMMANDS.flatMap(underFormerName)],
}

export const ALL_COMMANDS: readonly CliCommand[] = [...COMMANDS, ...OLDER_GROUP.commands]

/** What the user typed: a command with the words after its name, a group of commands, or something unknown. */
export type FoundCommand =
  | { readonly type: 'command'; readonly command: CliCommand; readonly rest: readonly string[] }
  | { readonly type: 'group'; readonly path: readonly string[] }
  | { readonly type: 'unknown' }

/** Finds the command at the start of `words`. If one name begins with another, the longer one comes later in the table. */
export function findCommand(words: readonly string[]): FoundCommand {
  const command = ALL_COMMANDS.findLast((candidate) => startsWith(words, candidate.path))
  if (command !== undefined) return { type: 'command', command, rest: words.slice(command.path.length) }
  let depth = 0
  while (
    depth < words.length &&
    ALL_COMMANDS.some((candidate) => startsWith(candidate.path, words.slice(0, depth + 1)))
  ) {
    depth++
  }
  if (depth === 0) return { type: 'unknown' }
  return { type: 'group', path: words.slice(0, depth) }
}

/** The words that can follow `path` in command names. */
export function wordsAfter(path: readonly string[]): string[] {
  const next = (path.length === 0 ? COMMANDS : ALL_COMMANDS)
    .filter((command) => startsWith(command.path, path))
    .flatMap((command) => command.path[path.length] ?? [])
  return [...new Set(next)]
}

function startsWith(words: readonly string[], beginning: readonly string[]): boolean {
  return beginning.every((word, at) => words[at] === word)
}
