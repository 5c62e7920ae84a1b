// The command line of insid. Parses the arguments and runs the requested command.
import { existsSync } from 'node:fs'
import path from 'node:path'
import { CommanderError, InvalidArgumentError, Option } from 'commander'
import type { Command } from 'commander'
import { parseTypedDurationMs } from '../../base/amounts.ts'
import { formatAddress, parseAddress } from '../../base/address.ts'
import { systemClock } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import { TIME_EXAMPLES, parseTime } from '../../base/time-text.ts'
import { OFFERS_COMMAND, SHELLS, completionScript, offersFor } from '../../cli/completion.ts'
import type { CompletedProgram, ShellName } from '../../cli/completion.ts'
import { flag, BOOLEANS } from '../../cli/flags.ts'
import type { FlagSpec } from '../../cli/flags.ts'
import { processEnvironment } from '../../config/environment.ts'
import { ConfigError } from '../../config/faults.ts'
import { CONFIG_PATH_DEFAULT, OWN_CONFIG_PATH, findConfig, expandHome } from '../../config/file-path.ts'
import type { LoadedConfig } from '../../config/load.ts'
import type { Setting } from '../../config/overrides.ts'
import { withOwnSecret } from '../../config/own-secret.ts'
import { GENERATED_SECRET } from '../../config/secret-strength.ts'
import { nearestName } from '../../config/spelling.ts'
import { createProgram, hidePasswordsInErrors, ignoreClosedOutput, endBySignals } from '../program.ts'
import { commandNames, insidProcess } from './commands.ts'
import { probe, report, targetOf } from './healthcheck.ts'
import { ensureOwnConfig, writeNewConfig } from './new-config.ts'
import type { StoppedNode } from './stopped-node.ts'

// This file becomes a bundle with its own copy of these modules, and run.ts needs their state.
export { exit } from '../hangup.ts'
export { shareLookups } from '../share-lookups.ts'

/** Without a configuration, a node accepts connections only from this machine. */
const OWN_HOST_DEFAULT = '127.0.0.1'

interface Flags {
  readonly config: string
  readonly as?: string
  readonly host?: boolean
  readonly init?: string
  readonly newCfg?: string
  readonly check?: boolean
  readonly set?: readonly Setting[]
  readonly home?: Setting
  readonly logLevel?: Setting
  readonly logFormat?: Setting
  readonly supervised?: boolean
  readonly ready?: boolean
  readonly confirm?: string
  readonly cluster?: string
  readonly at?: number | 'latest'
  readonly before?: number
  readonly maxAge?: number
  readonly directory?: string
  readonly json?: boolean
  readonly id?: boolean
}

const SOURCE = 'a backup file, a directory or s3://BUCKET/PREFIX/ (uses the newest backup), or - for stdin'
const CLUSTER = 'the first characters of a cluster ID, if the directory has backups of several clusters'
const TEMPORARY = 'where to create the temporary directory'

const EXAMPLES = `
Examples:
  insid                                       run a single node, and create a configuration if there is none
  insid --host                                run all nodes in cluster.yaml on this machine
  insid --host --config my.yaml               run all nodes in another file
  insid --as node1 --config my.yaml           run a single node
  insid --new-cfg my.yaml                     create a configuration for three nodes
  insid --check --config my.yaml              report all errors in a configuration
  insid --host --set raft.electionTimeout=1s  override an option
  insid healthcheck --as node1 --ready        exit with 0 if the node is ready
  insid recover-alone --as node1              show what node1 could recover without the other nodes
  insid repair --as node0                     show what can be recovered from node0's damaged data
  insid restore --as node0 /backups/          create a new cluster from the newest backup
  insid verify-backup /backups/ --max-age 26h test the newest backup, for example from cron

Redis clients connect to the redisBinding of a node. See docs/REDIS.md.
On Kubernetes, install the Helm chart, which runs insid for you. See docs/KUBERNETES.md.
See docs/reference/CONFIG.md for all options and their environment variables. Flags also work with a single dash: -config my.yaml.
`

/** Runs the command in `argv`, which excludes the program and the script. Resolves with the exit code. */
export async function main(argv: readonly string[]): Promise<number> {
  ignoreClosedOutput()
  hidePasswordsInErrors()
  let exitCode = 0
  const program = buildProgram((code) => {
    exitCode = code
  })
  if (argv[0] === OFFERS_COMMAND) {
    process.stdout.write(offersFor(completedProgram(program), argv.slice(1)))
    return 0
  }
  try {
    await program.parseAsync(normalizeFlags(argv, flagTable(program)), { from: 'user' })
    return exitCode
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode
    if (!(error instanceof ConfigError)) throw error
    process.stderr.write(`insid: ${error.message}\n`)
    return 1
  }
}

export function buildProgram(setExitCode: (code: number) => void): Command {
  const description = 'The Insi server: a replicated key-value store for HTTP and Redis clients.'
  const program = createProgram('insid', description, EXAMPLES)
    .usage('[--host | --as NODE] [flags]')
    .showHelpAfterError(true)
    .addOption(
      new Option('--config <path>', 'configuration file')
        .argParser(parsePath)
        .default(findConfig(), CONFIG_PATH_DEFAULT),
    )
    .option('--host', 'run all configured nodes, each in its own process')
    .option('--as <node>', 'run only this node')
    .option(
      '--init <host>',
      'if there is no configuration, create one for a node that listens on this address',
      parseHost,
    )
    .option('--new-cfg <path>', 'create a configuration with a new secret, then exit', parsePath)
    .option('--check', 'check the configuration, then exit')
    .option('--set <name=value>', 'override a configuration option; can be repeated', collectSetting)
    .option('--home <path>', 'data directory; overrides insiHome', settingOf('insiHome', '--home'))
    .option('--log-level <level>', 'debug, info, warn or error', settingOf('logging.level', '--log-level'))
    .option('--log-format <format>', 'auto, json or pretty', settingOf('logging.format', '--log-format'))
    .addOption(new Option('--supervised').hideHelp())
    .action(async (flags: Flags) => setExitCode(await runServer(flags, program)))
  const at = new Option(
    '--at <time>',
    'use the archived log up to its end (latest), or a time such as 2026-11-23T09:15:00Z',
  ).argParser(parsePoint)
  const before = new Option('--before <id>', 'use the archived log, and stop just before this audit record')
    .argParser(parseId)
    .conflicts('at')
  program.hook('preSubcommand', endBySignals)
  /** Runs a command with its own flags and those of insid, and exits with the code that it returns. */
  const exitWith = (run: (flags: Flags, source: string) => Promise<number>) =>
    async function act(this: Command): Promise<void> {
      setExitCode(await run(this.optsWithGlobals(), this.processedArgs[0] as string))
    }
  program
    .command('healthcheck')
    .description('check a node on this machine; exits with 0 if it is alive')
    .option('--ready', 'also check that the node is ready')
    .action(exitWith(runHealthcheck))
  program
    .command('describe-disk')
    .description('print what the disk of a stopped node contains, as input for choose-survivor')
    .option('--id', 'print only the ID of its cluster')
    .action(exitWith(runDescribeDisk))
  program
    .command('choose-survivor')
    .description('choose the node to recover from the output of describe-disk on stdin')
    .argument('<nodes...>', 'all nodes whose disks are not lost')
    .option('--ignore-former', 'continue if the disk of a node that is not a member was not read')
    .action(
      async (nodeIds: string[], { ignoreFormer = false }: { readonly ignoreFormer?: boolean }, command: Command) => {
        const { config } = await loadWith(command.optsWithGlobals(), false)
        setExitCode(await (await import('./survivor.ts')).choose(config, nodeIds, ignoreFormer))
      },
    )
  program
    .command('recover-alone')
    .description('turn a stopped node into a new cluster after disks were lost or restored')
    .option('--confirm <cluster>', 'the ID of the cluster to abandon; without it, nothing is changed')
    .action(exitWith((flags) => runConfirmed('recover-alone', flags)))
  program
    .command('repair')
    .description('show what can be recovered from a damaged database; with --confirm, repair it')
    .option('--confirm <node>', 'the name of the node; without it, nothing is changed')
    .action(exitWith((flags) => runConfirmed('repair', flags)))
  program
    .command('restore')
    .description('restore a backup as a new cluster, into the empty data directory of a stopped node')
    .argument('<source>', SOURCE, parsePath)
    .option('--cluster <id>', CLUSTER)
    .addOption(at)
    .addOption(before)
    .option('--directory <path>', 'has no effect, because a restore needs no temporary files', parsePath)
    .action(exitWith(runRestore))
  program
    .command('replay')
    .description('make a backup of an earlier point in time from the archived log')
    .argument('<source>', 'the directory with the backups, or s3://BUCKET/PREFIX/', parsePath)
    .argument('<file>', 'the backup to write', parsePath)
    .addOption(at)
    .addOption(before)
    .option('--cluster <id>', CLUSTER)
    .option('--directory <path>', TEMPORARY, parsePath)
    .action(async (source: string, file: string, flags: Flags) =>
      setExitCode(await (await import('./restore.ts')).replay(source, file, flags)),
    )
  program
    .command('verify-backup')
    .description('test that a backup can be restored, using a temporary directory')
    .argument('<source>', SOURCE, parsePath)
    .option('--cluster <id>', CLUSTER)
    .option('--max-age <duration>', 'fail if the backup is older than this, for example 26h', parseAge)
    .option('--directory <path>', TEMPORARY, parsePath)
    .option('--json', 'print the result as JSON')
    .action(exitWith(async (flags, source) => (await import('./restore.ts')).verifyBackup(source, flags)))
  program
    .command('completion')
    .description('print a completion script')
    .addArgument(program.createArgument('<shell>', 'the shell').choices(SHELLS))
    .action((shell: ShellName) => {
      process.stdout.write(completionScript('insid', shell))
    })
  return program
}

/** Creates a configuration for a single node if there is none, and insid was started without arguments or with --init. */
async function withOwnNode(flags: Flags, isConfigGiven: boolean): Promise<Flags> {
  const isWanted = flags.init !== undefined || flags.host !== true
  const isConfigured = isConfigGiven || (flags.config !== OWN_CONFIG_PATH && existsSync(flags.config))
  if (!isWanted || isConfigured || flags.as !== undefined || flags.check === true) return flags
  await ensureOwnConfig(flags.init ?? OWN_HOST_DEFAULT)
  return { ...flags, config: OWN_CONFIG_PATH, host: true }
}

/** Without --host and --as, there is nothing to choose if the configuration has only one node. */
async function withOnlyNode(flags: Flags): Promise<Flags> {
  if (flags.host === true || flags.as !== undefined || flags.check === true) return flags
  // Nodes on several machines can have the same ports, which is an error on one machine.
  const { config } = await loadWith(flags, true).catch(() => loadWith(flags, false))
  return { ...flags, host: Object.keys(config.nodes).length === 1 }
}

async function runServer(given: Flags, program: Command): Promise<number> {
  if (given.newCfg !== undefined || given.check === true) endBySignals()
  if (given.newCfg !== undefined) return writeNewConfig(given.newCfg, commandNames().insid)
  const flags = await withOnlyNode(await withOwnNode(given, program.getOptionValueSource('config') !== 'default'))
  const isHost = flags.host === true
  if (flags.check !== true && isHost === (flags.as !== undefined)) {
    program.error(
      `insid: choose which nodes to run: ${isHost ? 'only one of' : 'either'} --host ${isHost ? 'and' : 'or'} --as NODE`,
    )
  }
  const load = (): Promise<LoadedConfig> => loadWith(flags, isHost)
  const checked = await load()
  const ids = Object.keys(checked.config.nodes)
  const unknown = flags.as !== undefined && !ids.includes(flags.as)
  if (unknown) return unknownNode(flags.as ?? '', ids, flags.config)
  if (flags.check === true) return reportValid(checked, flags.config)
  const loaded = await withOwnSecret(checked)
  const { insid, insic } = commandNames()
  const home = path.resolve(loaded.config.insiHome)
  // insic looks for a generated secret in the data directory.
  const needsHome = flags.home !== undefined && checked.config.instanceSecret === GENERATED_SECRET
  const banner = {
    home,
    insicCommand:
      (needsHome ? `INSI_HOME=${shellQuoted(home)} ` : '') +
      (flags.config === findConfig() ? insic : `${insic} --config ${flags.config}`),
    skipVerify: loaded.config.tls === null && loaded.config.serverMustUseTls,
    hasChosenKey: loaded.config.entities.some(({ apiKey }) => apiKey !== null),
    hasConsole: loaded.config.console !== 'none',
  }
  const nodeId = flags.as ?? (ids.length === 1 ? ids[0] : undefined)
  if (nodeId === undefined) {
    const { runEveryNode } = await import('./run-every-node.ts')
    return runEveryNode({
      loaded,
      banner,
      commandOf: (id, format) => [...insidProcess(), ...childWords(flags, id, format)],
      insidCommand: `${insid} --config ${flags.config}`,
    })
  }
  const { runNode } = await import('./run-node.ts')
  const isSupervised = flags.supervised === true && process.send !== undefined
  return runNode({ loaded, nodeId, configPath: flags.config, isSupervised, banner, reload: load })
}

/** The arguments for a child process that runs a single node. They never contain secrets, because load.ts rejects secrets in flags. */
function childWords(flags: Flags, nodeId: string, format: string): string[] {
  const settings = settingsOf(flags).flatMap(({ name, text }) => ['--set', `${name}=${text}`])
  return ['--supervised', '--as', nodeId, '--config', flags.config, ...settings, '--log-format', format]
}

async function runHealthcheck(flags: Flags): Promise<number> {
  return onNode(flags, async ({ loaded, nodeId }) => {
    const target = targetOf(loaded.config, nodeId, flags.ready === true)
    return report(target, await probe(target))
  })
}

async function runDescribeDisk(flags: Flags): Promise<number> {
  return onData(flags, async (node) => (await import('./survivor.ts')).describe(node, flags.id === true))
}

/** Runs a command that changes nothing until it is confirmed. */
async function runConfirmed(name: 'recover-alone' | 'repair', flags: Flags): Promise<number> {
  return onData(flags, async (node) => {
    const command = `${commandNames().insid} ${name} --as ${node.nodeId} --config ${flags.config}`
    const { recover, repair } = await import('./stopped-node.ts')
    const run = name === 'repair' ? repair : recover
    return run(node, { command, confirmed: flags.confirm })
  })
}

async function runRestore(flags: Flags, source: string): Promise<number> {
  return onData(flags, async (node) => {
    const { restore } = await import('./restore.ts')
    // Data without a secret seems to be older than this feature, so the secret must exist first.
    return restore({ ...node, loaded: await withOwnSecret(node.loaded) }, source, flags)
  })
}

/** Like onNode(), for a command that opens the node's data. Even reading it creates files. */
async function onData(flags: Flags, work: (node: StoppedNode) => Promise<number>): Promise<number> {
  const { keepingOwner } = await import('./data-owner.ts')
  return onNode(flags, (node) => keepingOwner(node.loaded.config.insiHome, node.nodeId, () => work(node)))
}

/** Runs `work` for the node selected with --as, or for the only node in the file. */
async function onNode(flags: Flags, work: (node: StoppedNode) => Promise<number>): Promise<number> {
  const loaded = await loadWith(flags, false)
  const ids = Object.keys(loaded.config.nodes)
  const nodeId = flags.as ?? (ids.length === 1 ? ids[0] : undefined)
  if (nodeId === undefined) {
    process.stderr.write(`insid: the configuration has several nodes. Choose one with --as: ${ids.join(', ')}\n`)
    return 1
  }
  if (loaded.config.nodes[nodeId] === undefined) return unknownNode(nodeId, ids, flags.config)
  return work({ loaded, nodeId, configPath: flags.config })
}

function parseHost(text: string): string {
  if (parseAddress(formatAddress({ host: text, port: 0 })) !== undefined) return text
  throw new InvalidArgumentError('Use an address without a port, such as 0.0.0.0.')
}

function parsePath(text: string): string {
  try {
    return expandHome(text)
  } catch (error) {
    throw new InvalidArgumentError(messageOf(error))
  }
}

function parsePoint(text: string): number | 'latest' {
  const point = text === 'latest' ? text : parseTime(text)
  if (point !== null) return point
  throw new InvalidArgumentError(`Use latest, or ${TIME_EXAMPLES}.`)
}

function parseId(text: string): number {
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('Use an ID that insic --root audit shows.')
}

function parseAge(text: string): number {
  const ageMs = parseTypedDurationMs(text)
  if (ageMs === undefined) throw new InvalidArgumentError('Use a duration such as 26h.')
  return ageMs
}

/** Loads the schema only when it is needed, so that help and completion are fast. */
async function loadWith(flags: Flags, oneMachine: boolean): Promise<LoadedConfig> {
  const { loadConfig } = await import('../../config/load.ts')
  const environment = processEnvironment()
  const nodeId = flags.as === undefined ? {} : { nodeId: flags.as }
  // A container that accepts only local connections would be useless. The image starts nodes with --init.
  const confineWeak = flags.supervised === true || (oneMachine && flags.init === undefined)
  const options = { environment, settings: settingsOf(flags), oneMachine, confineWeak, ...nodeId }
  return loadConfig({ path: flags.config, ...options })
}

function settingsOf({ home, logFormat, logLevel, set = [] }: Flags): Setting[] {
  return [...set, home, logLevel, logFormat].filter((setting) => setting !== undefined)
}

/** Parses a dedicated flag for a common option. All others can be set with --set. */
function settingOf(name: string, flag: string): (text: string) => Setting {
  return (text) => ({ name, text, flag })
}

function collectSetting(text: string, earlier: readonly Setting[] = []): Setting[] {
  const at = text.indexOf('=')
  if (at < 1) throw new InvalidArgumentError('Use the format NAME=VALUE, such as raft.electionTimeout=1s.')
  const name = text.slice(0, at)
  return [...earlier, { name, text: text.slice(at + 1), flag: `--set ${name}` }]
}

function unknownNode(nodeId: string, ids: readonly string[], configPath: string): number {
  const nearest = nearestName(nodeId, ids)
  const suggestion = nearest === undefined ? '' : `: did you mean "${nearest}"?`
  process.stderr.write(
    `insid: Node ID not found in configuration file: ${configPath} has ${ids.join(', ')}, but no "${nodeId}"${suggestion}\n`,
  )
  return 1
}

async function reportValid({ config, warnings }: LoadedConfig, configPath: string): Promise<number> {
  const { certificateProblem } = await import('../../tls/certificate.ts')
  const { serviceAccountsProblem } = await import('../../config/service-accounts.ts')
  // A node starts despite these, and systemd would not start it after a failed check.
  const problems = [await certificateProblem(config, systemClock), await serviceAccountsProblem(configPath)]
  for (const warning of [...warnings, ...problems]) if (warning !== null) process.stderr.write(`insid: ${warning}\n`)
  const ids = Object.keys(config.nodes)
  const count = ids.length === 1 ? '1 node' : `${ids.length} nodes`
  process.stdout.write(`${configPath} is valid: ${count} (${ids.join(', ')}), default leader ${config.defaultLeader}\n`)
  return 0
}

/** Flags are accepted before and after the command. */
function completedProgram(program: Command): CompletedProgram {
  const flags = flagsOf(program)
  return {
    flags,
    commands: program.commands.map((command) => ({
      path: [command.name()],
      summary: command.description(),
      args: command.registeredArguments.map(({ argChoices }) =>
        argChoices === undefined ? {} : { choices: argChoices },
      ),
      flags: [...flagsOf(command), ...flags],
    })),
  }
}

function flagsOf(command: Command): FlagSpec[] {
  return command.options.filter(({ hidden }) => !hidden).map(({ description, flags }) => flag(flags, description))
}

/**
 * Converts Go-style flags (`-config x`, `-host=false`) to the style of the argument parser. `flags` are keyed by their names without dashes.
 * Unknown flags are not changed, so that the parser can report them.
 */
export function normalizeFlags(words: readonly string[], flags: ReturnType<typeof flagTable>): string[] {
  const normal: string[] = []
  for (let at = 0; at < words.length; at++) {
    const word = words[at] ?? ''
    if (word === '--') return [...normal, ...words.slice(at)]
    const [, name = '', value] = /^--?([a-z][a-z0-9-]*)(?:=(.*))?$/s.exec(word) ?? []
    const flag = flags.get(name)
    if (flag === undefined) normal.push(word)
    else if (flag.takesValue && value === undefined) {
      normal.push(`--${name}`, ...words.slice(at + 1, at + 2))
      at++
    } else if (flag.takesValue || value === undefined)
      normal.push(value === undefined ? `--${name}` : `--${name}=${value}`)
    else if (!BOOLEANS.has(value)) normal.push(word)
    else if (BOOLEANS.get(value) === true) normal.push(`--${name}`)
  }
  return normal
}

function flagTable(program: Command): Map<string, { takesValue: boolean }> {
  const options = [...program.options, ...program.commands.flatMap((command) => command.options)]
  const table = new Map(options.map((option) => [option.long?.slice(2) ?? '', { takesValue: option.required }]))
  return table.set('help', { takesValue: false })
}
