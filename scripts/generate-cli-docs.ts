// Renders docs/reference/CLI.md from the command table.
import type { CliCommand } from '../src/cli/command.ts'
import { nameOf, EXIT } from '../src/cli/command.ts'
import { COMMANDS, GROUPS } from '../src/cli/commands.ts'
import { flagWord } from '../src/cli/flags.ts'
import type { FlagSpec } from '../src/cli/flags.ts'
import { GLOBAL_FLAGS } from '../src/cli/command-line.ts'
import { REPLACED_COMMANDS } from '../src/cli/table/admin.ts'
import { MODES, PRECEDENCE, SCHEME_RULE, SHELL, VARIABLES, usageLine } from '../src/cli/usage.ts'
import { code, commonItems, markdownFile, table } from './markdown.ts'
import type { GeneratedFile } from './markdown.ts'

const EXIT_CODES: readonly (readonly [number, string])[] = [
  [EXIT.success, 'Success. This includes empty lists, and subscriptions that the server closed.'],
  [
    EXIT.failure,
    'The operation failed, the command was used incorrectly, `batch` had a rejected operation, or `import` left out keys of a Redis server.',
  ],
  [EXIT.invalidFlag, 'Invalid flag.'],
  [
    EXIT.ranElse,
    '`txn`: a comparison failed, so `else` was run. `cluster status`: a voter is unreachable or cannot store data. `cluster leave-gate`: it timed out.',
  ],
  [EXIT.noQuorum, '`cluster status`: the node that responds reaches no quorum.'],
]

/** The other former names still work, but the manual no longer promises that. */
const GO_NAMES = /^(blob (upload|download|delete|iterate)$|api |admin insight )/

/** An argument or a flag. */
interface Parameter {
  readonly name: string
  readonly meaning: string
}

const lineOf = ({ name, meaning }: Parameter): string => `${code(name)}: ${meaning}`
const CACHE = 'cache'
const isCacheCommand = (command: CliCommand): boolean => command.path[0] === CACHE

/** Returns the current content of docs/reference/CLI.md. */
export function renderCliDocs(): Promise<GeneratedFile> {
  const parts = [
    '# insic',
    'The command-line client of Insi. `insic <command> --help` shows the same information as this page.',
    fenced('insic [flags] <command> [args...]'),
    '## Where it connects',
    list(Object.entries(MODES).map(([name, meaning]) => `**${name}**: ${escape(meaning)}`)),
    escape(PRECEDENCE),
    escape(SCHEME_RULE),
    'In config mode, insic uses TLS if the configuration has `tls` or `serverMustUseTLS`. It [verifies the certificate](CONFIG.md#certificates) unless `clientSkipVerify` is true.',
    table(
      ['Variable', 'Meaning'],
      Object.entries(VARIABLES).map(([name, meaning]) => [code(name), escape(meaning)]),
    ),
    'In config mode, these variables override the configuration, as they do for the server: `INSI_INSTANCE_SECRET`, `INSI_INSTANCE_SECRET_FILE`, `INSI_DEFAULT_LEADER`, `INSI_CLIENT_SKIP_VERIFY`, `INSI_SERVER_MUST_USE_TLS` and `INSI_TLS_CERT`. If the configuration has only one node, variables for its addresses also override it, such as `INSI_PUBLIC_BINDING`.',
    '## Flags',
    'Put these flags before the command, or after its arguments. `redis`, `live` and `lock` accept them only before their arguments. Write `--name value` or `--name=value`. To turn off a boolean flag, write `--name=false`. A value that looks like a flag is refused, unless `--` comes before the arguments: `insic set -- options --verbose`.',
    flagTable(GLOBAL_FLAGS),
    '## Interactive shell',
    SHELL,
    'Type commands without `insic`, and quote arguments as in `sh`. Tab completes commands, flags and keys. The shell shows the missing arguments as you type. Ctrl-C ends `watch` and `subscribe`, and returns to the prompt, which shows the current context.',
    'Redis commands work as in `redis-cli`, with its quoting: `HGETALL user:1`, `SET a "x\\n"`, `SELECT 2`, and `MULTI` with `EXEC`. If both have a command, such as `ttl a`, lower case runs that of insic, and upper case that of Redis. `SELECT` also applies to the commands for values, such as `get` and `count`. `WATCH` and commands that block need a Redis client.',
    'The history is kept in `~/.config/insi/history`. Redis commands, and lines that contain a value or an API key, are not written to it.',
    '## Output',
    'Results are written to stdout, and everything else to stderr. An error has a line that starts with `Error:`, or with `Conflict:` or `Precondition Failed:` if the condition of a write was not met. Unless stdout is a terminal, most are preceded by a log line with more details, such as `time=... level=ERROR msg="..."`. A mistake in the command line also prints the usage.',
    'With `-o json`, each result is one line of JSON. An error is a JSON object on stderr with `error_type`, `message` and, if known, `hint`, `status`, `request_id` and `retry_after_ms`.',
    'insic retries requests after temporary failures. If the configuration lists other nodes, it tries those too. Each write is applied only once, even if insic retries it. `OUTCOME_UNKNOWN` means that the write may have succeeded, but no node could confirm it. If a rate limit is reached, `import`, `export` and `delete-range` wait, and all other commands fail immediately.',
    '## Exit codes',
    table(
      ['Code', 'Meaning'],
      EXIT_CODES.map(([exit, meaning]) => [String(exit), meaning]),
    ),
    '## Commands',
    ...GROUPS.flatMap((group) => [`### ${group.title}`, ...renderGroup(group.commands)]),
    '## Older commands',
    'These names from the Go version work too:',
    table(
      ['Other name', 'Command'],
      COMMANDS.flatMap(({ formerName = '', ...one }) =>
        GO_NAMES.test(formerName) ? [[code(formerName), code(nameOf(one))]] : [],
      ),
    ),
    'The following commands also work, but `insic help` does not list them.',
    ...renderGroup(REPLACED_COMMANDS),
  ]
  return markdownFile('docs/reference/CLI.md', parts.join('\n\n'))
}

function parametersOf({ args, flags = [] }: CliCommand): Parameter[] {
  const withDefault = (flag: FlagSpec): string =>
    flag.defaultText === undefined ? meaningOf(flag) : `${meaningOf(flag)} Default: ${code(flag.defaultText)}.`
  return [
    ...args.map(({ name, meaning }) => ({ name, meaning: escape(meaning) })),
    ...flags.map((flag) => ({ name: flagWord(flag), meaning: withDefault(flag) })),
  ]
}

function renderGroup(commands: readonly CliCommand[]): string[] {
  if (commands.every(isCacheCommand)) return renderCache(commands)
  const common = commonItems(commands.flatMap(parametersOf), lineOf, 2).map(lineOf)
  const introduction = common.length === 0 ? [] : ['Unless a command below says otherwise:', list(common)]
  return [...introduction, ...commands.flatMap((command) => renderCommand(command, common))]
}

/** The commands for the cache are those for values, so this only lists what differs. */
function renderCache(commands: readonly CliCommand[]): string[] {
  const differences = commands.flatMap((command) => {
    const twin = COMMANDS.find((other) => `${CACHE} ${nameOf(other)}` === nameOf(command))
    if (twin === undefined || usageLine(twin) !== usageLine(command).replace(`${CACHE} `, ''))
      throw new Error(`insic ${nameOf(command)} differs from the command for values, so it needs its own section`)
    const ofTwin = parametersOf(twin).map(lineOf)
    return parametersOf(command)
      .map(lineOf)
      .filter((line) => !ofTwin.includes(line))
  })
  return [
    `These commands work like those for [values](#values): ${commands.map((command) => code(nameOf(command))).join(', ')}. These flags differ, except in \`export\` and \`import\`:`,
    list([...new Set(differences)]),
    fenced('insic cache set session:abc user:123 --ttl 30m\ninsic cache get session:abc'),
  ]
}

function renderCommand(command: CliCommand, common: readonly string[]): string[] {
  const parts = [`#### insic ${nameOf(command)}`, escape(command.summary)]
  const parameters = parametersOf(command)
  // The first `[flags]` means the flags that all commands share.
  const usage = usageLine(command).replace(' [flags]', '')
  if (parameters.length > 0) parts.push(code(usage))
  if (command.details !== undefined) parts.push(escape(command.details))
  const own = parameters.filter((parameter) => !common.includes(lineOf(parameter)))
  const unnamed = parameters.filter((parameter) => !own.includes(parameter) && !usage.includes(parameter.name))
  const lines = own.map(lineOf)
  if (unnamed.length > 0) lines.push(`${unnamed.map(({ name }) => code(name)).join(', ')}: See above.`)
  if (lines.length > 0) parts.push(list(lines))
  const examples = Object.entries(command.examples)
  const width = Math.max(...examples.map(([line]) => line.length))
  parts.push(fenced(examples.map(([line, meaning]) => `${line.padEnd(width)}  # ${meaning}`).join('\n')))
  return parts
}

function meaningOf({ choices, meaning }: FlagSpec): string {
  return escape(choices === undefined ? meaning : `${meaning} One of: ${choices.join(', ')}.`)
}

function flagTable(flags: readonly FlagSpec[]): string {
  return table(
    ['Flag', 'Meaning', 'Default'],
    flags.map((flag) => [
      code(flagWord(flag)),
      meaningOf(flag),
      flag.defaultText === undefined ? '' : code(flag.defaultText),
    ]),
  )
}

function fenced(text: string): string {
  return `\`\`\`sh\n${text}\n\`\`\``
}

function list(items: readonly string[]): string {
  return items.map((item) => `- ${item}`).join('\n')
}

function escape(text: string): string {
  return text.replaceAll(/[*<]/g, (mark) => `\\${mark}`)
}
