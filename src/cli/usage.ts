// Tells users how to use insic: generates usage and help from the command table, and suggests the right command for an unknown one.
import { nearestName } from '../config/spelling.ts'
import { nameOf } from './command.ts'
import type { CliCommand } from './command.ts'
import { argumentsText, GLOBAL_FLAGS } from './command-line.ts'
import { ALL_COMMANDS, GROUPS, COMMANDS, OLDER_GROUP, wordsAfter } from './commands.ts'
import type { FoundCommand } from './commands.ts'
import { describeFlags, flagUsage } from './flags.ts'
import type { FlagSpec } from './flags.ts'
import type { Output, Format } from './output.ts'

export const MODES: Readonly<Record<string, string>> = {
  'Config mode':
    'connects to the nodes in --config, starting with the default leader. With --target, connects to one node only.',
  'Direct mode':
    'connects to the node given by --public (for data) and --private (for administration), or by INSI_PUBLIC_ADDRESS and INSI_PRIVATE_ADDRESS. Set only those that you need.',
  Context:
    'uses the address and API key saved with insic context add. To use --root, save the root key, or set INSI_INSTANCE_SECRET.',
}

export const SHELL =
  'On a terminal, insic without a command opens an interactive shell, which also runs Redis commands.'

const OLDER_COMMANDS_NOTE = 'The commands of the Go version also work. See "Older commands" in docs/reference/CLI.md.'

export const PRECEDENCE =
  'insic uses the first of these that is available: (1) --public, --private, --config or --context, (2) INSI_PUBLIC_ADDRESS or INSI_PRIVATE_ADDRESS, (3) the current context, unless INSI_API_KEY or INSI_TOKEN_FILE is set, (4) the first of cluster.yaml, /etc/insi/cluster.yaml and data/cluster.yaml that exists, (5) INSI_URL, (6) localhost:8080 and localhost:8081. insic rejects --config while the variables in (2) are set. With a file in the current directory, insic sends an API key from the environment to other machines only if --config names the file.'

export const SCHEME_RULE =
  'Addresses can start with http:// or https://. Otherwise, insic uses plain HTTP for loopback addresses with a port (unless INSI_SKIP_VERIFY=true), and TLS for all others. The default port is 443.'

export const VARIABLES: Readonly<Record<string, string>> = {
  INSI_API_KEY: 'Your API key. Not used with --root.',
  INSI_TOKEN_FILE:
    'A file with a token, such as that of a ServiceAccount. insic reads it again before the token expires. Not used with --root or INSI_API_KEY.',
  INSI_URL:
    'The public URL of a node, or of several, separated by commas. Only used without a cluster.yaml or a current context.',
  INSI_PUBLIC_ADDRESS: 'Public address of a node (direct mode).',
  INSI_PRIVATE_ADDRESS: 'Private address of a node (direct mode).',
  INSI_INSTANCE_SECRET:
    'The secret from which the root key is derived. Required for --root in direct mode. In config mode, it overrides the configuration.',
  NODE_EXTRA_CA_CERTS: 'A PEM file with additional certificate authorities to trust.',
  INSI_SKIP_VERIFY: 'Set to true to accept any TLS certificate.',
  HTTP_PROXY:
    'Proxy for plain HTTP in direct mode. HTTPS_PROXY is for TLS. Neither is used for localhost or for hosts listed in NO_PROXY.',
  NO_COLOR: 'Disables colors. They are always off if stdout is not a terminal.',
}

/** Usage lines omit the flags if there are more than this. */
const FLAGS_LISTED_MAX = 4

/** The first line of a command's help. */
export function usageLine(command: CliCommand): string {
  const { flags = [] } = command
  const shown = flags.length > FLAGS_LISTED_MAX ? ['[flags]'] : flags.map((flag) => `[${flagUsage(flag)}]`)
  const flag = command.access === 'root' ? ['--root'] : []
  const words =
    command.flagsAround === 'before' ? [...shown, argumentsText(command)] : [argumentsText(command), ...shown]
  return ['insic', ...flag, '[flags]', nameOf(command), ...words].filter(Boolean).join(' ')
}

/** What everyone needs. */
const FIRST_COMMANDS: Readonly<Record<string, string>> = {
  'get <key>': 'Print a value.',
  'set <key> <value>': 'Store a value.',
  'delete <key>': 'Delete a value.',
  'iterate prefix <prefix>': "List keys. '*' lists all.",
  'watch <prefix>': 'Print changes live.',
  'publish <topic> <data>': 'Publish an event.',
  'subscribe <topic>': 'Print events live.',
  'file upload <key> <file>': 'Store a file.',
  'tenant ensure <name>': 'Create a tenant.',
  '--root top': 'Show nodes and their load.',
}

/** The first help that people see. It fits on one screen. */
export function shortHelp(): string {
  const lines = (entries: Readonly<Record<string, string>>): string[] =>
    Object.entries(entries).map(([words, meaning]) => `  ${`insic ${words}`.padEnd(30)}  ${meaning}`)
  return [
    'Usage: insic [flags] <command> [args...]',
    '',
    ...lines(FIRST_COMMANDS),
    '',
    ...lines({
      help: 'List commands and flags.',
      '<command> --help': 'Explain a command.',
      '-o json <command>': 'Print JSON, for scripts.',
    }),
    '',
    'insic uses the API key in INSI_API_KEY, or the root key',
    'with --root. On a terminal, insic alone opens a shell.',
  ].join('\n')
}

/** Help for insic, or for the commands in the group `path`. */
export function usageText(path: readonly string[] = []): string {
  const groups = [...GROUPS, ...(path.length === 0 ? [] : [OLDER_GROUP])]
    .map((group) => ({
      ...group,
      commands: group.commands.filter((command) => path.every((word, at) => command.path[at] === word)),
    }))
    .filter((group) => group.commands.length > 0)
  const lines = ['Usage: insic [flags] <command> [args...]', '']
  if (path.length === 0) {
    lines.push(
      'Connection modes:',
      ...Object.entries(MODES).map(([name, meaning]) => `  ${name}: ${meaning}`),
      `  ${PRECEDENCE}`,
      `  ${SCHEME_RULE}`,
      '',
    )
    lines.push(
      'Environment:',
      ...Object.entries(VARIABLES).map(([name, meaning]) => `  ${name.padEnd(22)}${meaning}`),
      '',
    )
    lines.push('Flags (before or after the command):', ...describeFlags(GLOBAL_FLAGS), '')
  }
  for (const group of groups) {
    lines.push(`${group.title}:`)
    for (const command of group.commands) {
      lines.push(`  ${`${nameOf(command)} ${argumentsText(command)}`.trim().padEnd(48)} ${command.summary}`)
    }
    lines.push('')
  }
  if (path.length === 0) lines.push(OLDER_COMMANDS_NOTE)
  lines.push('Run insic <command> --help for details and examples. Add -o json to any command for JSON output.', SHELL)
  return lines.join('\n')
}

/** Help for one command. */
export function commandHelp(command: CliCommand): string {
  const lines = [`Usage: ${usageLine(command)}`, '', command.summary]
  if (command.details !== undefined) lines.push('', command.details)
  if (command.args.length > 0) {
    const width = Math.max(...command.args.map(({ name }) => name.length))
    lines.push('', 'Arguments:', ...command.args.map(({ name, meaning }) => `  ${name.padEnd(width)} ${meaning}`))
  }
  if (command.flags !== undefined) lines.push('', 'Flags:', ...describeFlags(command.flags))
  lines.push(
    '',
    'Examples:',
    ...Object.entries(command.examples).map(([line, meaning]) => `  ${line}\n      ${meaning}`),
  )
  return lines.join('\n')
}

/** The list of flags of insic or a command, for errors. */
export function flagList(name: string, flags: readonly FlagSpec[] = []): string {
  return [`Usage of ${name}:`, ...describeFlags(flags)].join('\n')
}

/** What our commands are called in Redis, etcd, NATS and shells. */
const NAMES_ELSEWHERE: Readonly<Record<string, readonly string[]>> = {
  get: ['cat', 'fetch', 'read'],
  set: ['put', 'setex', 'psetex', 'write', 'store'],
  setnx: ['add', 'create'],
  delete: ['del', 'rm', 'remove', 'unlink', 'unset'],
  getdel: ['pop', 'take'],
  bump: ['incr', 'incrby', 'decr', 'decrby', 'inc'],
  'iterate prefix': ['keys', 'ls', 'list', 'scan'],
  'iterate entries': ['mget', 'entries', 'dump'],
  count: ['dbsize', 'exists', 'len'],
  'delete-range': ['flushdb', 'flushall', 'clear'],
  ttl: ['pttl'],
  expire: ['pexpire', 'touch'],
  watch: ['monitor', 'tail'],
  batch: ['mset', 'pipeline'],
  txn: ['multi', 'exec', 'transaction'],
  redis: [
    'hset',
    'hget',
    'hgetall',
    'lpush',
    'rpush',
    'lrange',
    'sadd',
    'smembers',
    'zadd',
    'zrange',
    'xadd',
    'xrange',
    'eval',
    'type',
  ],
  publish: ['pub', 'emit'],
  subscribe: ['sub', 'psubscribe', 'listen'],
  'cluster status': ['info', 'health'],
  'cluster members': ['member', 'nodes'],
  'cluster backup': ['save', 'bgsave', 'snapshot'],
}

/** The command name that the user probably meant by `word` after `path`. */
function suggestionFor(path: readonly string[], word: string): string | undefined {
  const names = (path.length === 0 ? COMMANDS : ALL_COMMANDS).map(nameOf)
  const prefix = path.map((one) => `${one} `).join('')
  const typed = word.toLowerCase()
  const same = Object.entries(NAMES_ELSEWHERE).find(([, others]) => others.includes(typed))?.[0]
  if (same !== undefined && names.includes(prefix + same)) return prefix + same
  // `SET` means set, not cache set.
  const inGroup = [typed, ...names].find(
    (name) => path.length === 0 && names.includes(name) && ` ${name}`.endsWith(` ${typed}`),
  )
  if (inGroup !== undefined) return inGroup
  if (path.at(-1) === 'iterate') return `${prefix}prefix`
  const next = nearestName(typed, path.length === 0 ? names : wordsAfter(path))
  return next === undefined ? undefined : prefix + next
}

/** On a terminal and in JSON, the explanation is short. Other scripts get a log line and the usage before it. */
export function complainUnknown(
  words: readonly string[],
  found: Exclude<FoundCommand, { readonly type: 'command' }>,
  { output, format }: { readonly output: Output; readonly format: Format },
): void {
  const path = found.type === 'group' ? found.path : []
  const given = words[path.length]
  const suggestion = given === undefined ? undefined : suggestionFor(path, given)
  const group = path.join(' ')
  const isType = path.at(-1) === 'iterate'
  const what =
    given === undefined ? `${group} is not a complete command` : `there is no command '${[...path, given].join(' ')}'`
  const meant = ALL_COMMANDS.find((command) => nameOf(command) === suggestion)
  const choice = path.length === 0 ? undefined : `Use ${group} with one of: ${wordsAfter(path).join(', ')}`
  const advice = meant === undefined ? choice : `Did you mean: ${usageLine(meant)}`
  if (format === 'json') {
    output.complain(JSON.stringify({ error_type: 'INVALID_ARGUMENT', message: what, hint: advice }))
    return
  }
  if (output.isTerminal) {
    output.explain(`${what}.`, advice, `For all commands, run insic ${[...path, '--help'].join(' ')}`)
    return
  }
  const hint = suggestion === undefined ? undefined : `did you mean ${suggestion}?`
  if (found.type === 'unknown') output.log('ERROR', 'Unknown command', { command: given, hint })
  else if (given === undefined) output.log('ERROR', `${group}: requires ${isType ? 'a type' : 'a sub-command'}`)
  else output.log('ERROR', `${group}: ${isType ? 'unknown type' : 'unknown sub-command'}`, { given, hint })
  output.complain(path.length === 0 ? briefUsage() : usageText(path))
  output.explain(`${what}.`, advice)
}

/** Scripts expect the usage after an unknown command. Names alone keep the error in sight. */
function briefUsage(): string {
  return [
    'Usage: insic [flags] <command> [args...]',
    `Connection modes: ${Object.keys(MODES).join(', ')}`,
    `Environment: ${Object.keys(VARIABLES).join(', ')}`,
    `Flags: ${GLOBAL_FLAGS.map(flagUsage).join(', ')}`,
    `Commands: ${COMMANDS.map(nameOf).join(', ')}`,
    'Run insic <command> --help for details and examples.',
  ].join('\n')
}
