// Runs an insic command. Loads only the code that the command needs, so that it takes barely longer than its request.
import { must } from '../base/assert.ts'
import { systemClock } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { ClientError } from '../client/errors.ts'
import type { HttpClient } from '../client/transport/http.ts'
import { expandHome } from '../config/file-path.ts'
import type { CliProcess } from './cli-process.ts'
import { CommandFailure, StartFailure, UsageFailure, invalidArgument, nameOf, requireRoot, EXIT } from './command.ts'
import type { CliCommand, CommandContext, Run } from './command.ts'
import {
  HELP_WORDS,
  parseCommandWords,
  requireCount,
  GLOBAL_FLAGS,
  globalOptionsOf,
  parseGlobalFlags,
} from './command-line.ts'
import type { CommandWords, GlobalOptions } from './command-line.ts'
import { COMMANDS, OLDER_GROUP, findCommand } from './commands.ts'
import { OFFERS_COMMAND, offersFor } from './completion.ts'
import { Connector } from './connector.ts'
import { applyContext } from './contexts.ts'
import { applyDefaultAddress } from './default-address.ts'
import { errorJson, errorText } from './error-text.ts'
import { FlagFailure } from './flags.ts'
import type { FlagValues } from './flags.ts'
import { Output } from './output.ts'
import type { Format } from './output.ts'

const WRONG_SECRET_HINT = 'the instance secret belongs to another cluster'
const CONTEXT_KEY_HINT = 'the API key of the context is not valid for its cluster'
const UNKNOWN_KEY_HINT = 'INSI_API_KEY is not a valid key of this cluster'
const REFUSED_TOKEN_HINT = 'the token in INSI_TOKEN_FILE was refused. See docs/SERVICE-ACCOUNTS.md'

/**
 * Runs one command and returns the exit code. `words` does not include the name of the program. `action` replaces what the command does.
 * Rejects only if insic has a bug.
 */
export async function runCli(words: readonly string[], process: CliProcess, action?: Run): Promise<number> {
  const { stdout, stderr, isColored, clock = systemClock } = process
  const output = new Output({ stdout, stderr, isColored, clock })
  if (words[0] === OFFERS_COMMAND) {
    stdout.write(offersFor({ flags: GLOBAL_FLAGS, commands: COMMANDS, older: OLDER_GROUP.commands }, words.slice(1)))
    return EXIT.success
  }
  if (words[0] === '--version') return runCli(['version'], process)
  let globals: ReturnType<typeof parseGlobalFlags>
  try {
    globals = parseGlobalFlags(words)
  } catch (error) {
    if (!(error instanceof FlagFailure)) throw error
    output.hidePasswordsOf(words)
    if (output.isTerminal) output.explain(error.message, 'For all flags, run insic --help')
    else {
      output.complain(error.message)
      output.complain((await import('./usage.ts')).flagList('insic', GLOBAL_FLAGS))
      output.explain(error.message)
    }
    return EXIT.invalidFlag
  }
  if (globals.isHelp) {
    output.print((await import('./usage.ts')).shortHelp())
    return EXIT.success
  }
  if (globals.rest.length === 0 && process.terminal !== undefined) {
    const { Shell } = await import('./shell/shell.ts')
    await new Shell(words, { ...process, terminal: undefined }, runCli, process.terminal).start()
    return EXIT.success
  }
  if (globals.rest.length === 0) {
    output.complain((await import('./usage.ts')).usageText())
    output.explain('no command was given.')
    return EXIT.failure
  }
  const found = findCommand(globals.rest)
  if (found.type === 'group' && HELP_WORDS.includes(globals.rest[found.path.length] ?? '')) {
    output.print((await import('./usage.ts')).usageText(found.path))
    return EXIT.success
  }
  if (found.type !== 'command') {
    const { complainUnknown } = await import('./usage.ts')
    output.hidePasswordsOf(words)
    complainUnknown(globals.rest, found, { output, format: globals.options.format })
    return EXIT.failure
  }
  const command = action === undefined ? found.command : { ...found.command, load: () => Promise.resolve(action) }
  return new Call(command, globals.values, process, output).run(found.rest)
}

/** Expands `~`, which the shell does not do in `--file=~/a`, and which nothing else does in the interactive shell. */
function withPaths(
  { args: expected, flags: specs = [] }: CliCommand,
  { args, flags }: CommandWords,
  output: Output,
): Pick<CommandWords, 'args' | 'flags'> {
  const expandedPath = (written: string): string => {
    output.hidePasswordsOf([written])
    try {
      return expandHome(written)
    } catch (error) {
      throw invalidArgument(messageOf(error))
    }
  }
  const paths = specs.flatMap(({ name, placeholder }) => {
    const value = flags[name]
    return placeholder === 'path' && typeof value === 'string' ? [[name, expandedPath(value)]] : []
  })
  return {
    args: args.map((word, at) => (expected[at]?.content === 'path' ? expandedPath(word) : word)),
    flags: { ...flags, ...Object.fromEntries(paths) },
  }
}

/** A running command. */
class Call {
  readonly #command: CliCommand
  readonly #globalValues: FlagValues
  #globals: GlobalOptions
  readonly #process: CliProcess
  readonly #output: Output
  readonly #clients: HttpClient[] = []
  #connector: Connector | undefined
  #exitCode: number = EXIT.success

  constructor(command: CliCommand, globals: FlagValues, process: CliProcess, output: Output) {
    this.#command = command
    this.#globalValues = globals
    this.#globals = globalOptionsOf(globals)
    this.#process = process
    this.#output = output
  }

  get #format(): Format {
    return this.#globals.format
  }

  async run(words: readonly string[]): Promise<number> {
    try {
      const parsed = parseCommandWords(this.#command, words)
      if (parsed.isHelp) {
        this.#output.print((await import('./usage.ts')).commandHelp(this.#command))
        return EXIT.success
      }
      this.#globals = globalOptionsOf({ ...this.#globalValues, ...parsed.globals })
      requireCount(this.#command, parsed)
      const loading = this.#command.load()
      const { args, flags } = withPaths(this.#command, parsed, this.#output)
      const context = await this.#context(args, flags, parsed.givenFlags)
      const run = await loading
      // Programs parse stderr after a failure with JSON output.
      if (this.#format !== 'json') this.#warnOfUnusedUrl()
      await run(context)
      if (this.#format === 'json') this.#warnOfUnusedUrl()
      return this.#exitCode
    } catch (error) {
      const { INSI_PRIVATE_ADDRESS, INSI_PUBLIC_ADDRESS, INSI_URL } = this.#process.environment
      this.#output.hidePasswordsOf([
        INSI_PRIVATE_ADDRESS,
        INSI_PUBLIC_ADDRESS,
        INSI_URL,
        ...Object.values(this.#globals),
      ])
      if (error instanceof FlagFailure) this.#output.hidePasswordsOf(words)
      await this.#complain(error)
      return error instanceof FlagFailure ? EXIT.invalidFlag : EXIT.failure
    } finally {
      for (const client of this.#clients) client.close()
    }
  }

  async #context(
    args: readonly string[],
    flags: CommandContext['flags'],
    givenFlags: readonly string[] = [],
  ): Promise<CommandContext> {
    const { access } = this.#command
    const connector = access === 'nothing' ? undefined : await this.#connect()
    this.#connector = connector
    const isClientNeeded = connector !== undefined && access !== 'configuration'
    const http = isClientNeeded ? this.#keep(await connector.client(access)) : undefined
    const isRoot = this.#globals.isRoot || connector?.isOperator === true
    if (access === 'root') requireRoot(isRoot, this.#command.rootName ?? nameOf(this.#command))
    const connected = (): Connector => must(connector, `${nameOf(this.#command)} has no connection`)
    return {
      command: this.#command,
      args,
      flags,
      givenFlags,
      format: this.#format,
      output: this.#output,
      input: this.#process.input,
      environment: this.#process.environment,
      help,
      result: (lines, json) => {
        if (this.#format === 'json') this.#output.print(JSON.stringify(json))
        else for (const line of lines) this.#output.print(line)
      },
      inform: (message, fields) => {
        if (this.#format === 'table') this.#output.log('INFO', message, fields)
      },
      isRoot,
      http: () => must(http, `${nameOf(this.#command)} has no client`),
      httpWithKey: async (apiKey) => this.#keep(await connected().clientWithKey(apiKey)),
      nodeClient: async (nodeId, options) =>
        this.#keep(await connected().clientOfNode(nodeId, nameOf(this.#command), options)),
      raftAddressOf: async (nodeId) => connected().raftAddressOf(nodeId),
      countNodes: async () => connected().countNodes(),
      exitWith: (code) => {
        this.#exitCode = code
      },
      rootKey: async () => connected().rootKey(),
      interruption: this.#process.interruption,
      endBySignal: this.#process.endBySignal,
    }
  }

  async #connect(): Promise<Connector> {
    const environment = await applyContext(this.#globals, this.#process.environment)
    const showPhases = (serverTiming: string): void => this.#output.printPhases(phasesOf(serverTiming))
    return new Connector(this.#globals, applyDefaultAddress(this.#globals, environment, this.#command.access), {
      isPatient: this.#command.isPatient === true,
      hasContext: environment !== this.#process.environment,
      onServerTiming: this.#globals.isExplained ? showPhases : undefined,
    })
  }

  #warnOfUnusedUrl(): void {
    const hint = this.#clients.length === 0 ? undefined : this.#connector?.unusedUrlHint()
    if (hint !== undefined) this.#output.warn(`${hint}.`)
  }

  #keep(client: HttpClient): HttpClient {
    this.#clients.push(client)
    return client
  }

  async #complain(error: unknown): Promise<void> {
    if (this.#format === 'json') this.#complainInJson(error)
    else if (error instanceof FlagFailure || error instanceof UsageFailure) await this.#complainWithUsage(error)
    else this.#complainInLines(error)
  }

  async #complainWithUsage(error: FlagFailure | UsageFailure): Promise<void> {
    const [output, command] = [this.#output, this.#command]
    const { commandHelp, flagList, usageLine } = await import('./usage.ts')
    if (output.isTerminal) {
      const more = `For details and examples, run insic ${nameOf(command)} --help`
      output.explain(error.message, this.#hintFor(error), `Usage: ${usageLine(command)}`, more)
      return
    }
    if (error instanceof FlagFailure) output.complain(error.message)
    else output.log('ERROR', error.message, error.fields)
    const hasFlagList =
      error instanceof FlagFailure || (command.flags !== undefined && command.flagsAround === undefined)
    output.complain(hasFlagList ? flagList(nameOf(command), command.flags) : commandHelp(command))
    output.explain(error.message, this.#hintFor(error))
  }

  #complainInJson(error: unknown): void {
    const reported = error instanceof CommandFailure && error.cause !== undefined ? error.cause : error
    const body =
      reported instanceof StartFailure
        ? { error_type: 'NOT_CONFIGURED', message: `${reported.message}: ${reported.detail}`, hint: reported.hint }
        : errorJson(reported)
    // The lines after the error say what to do.
    const advice = error instanceof CommandFailure ? error.lines.slice(1) : []
    const hint = advice.length > 0 ? advice.join(' ') : this.#hintFor(reported)
    this.#output.complain(JSON.stringify(hint === undefined ? body : { ...body, hint }))
  }

  #complainInLines(error: unknown): void {
    const output = this.#output
    if (error instanceof StartFailure) {
      if (!output.isTerminal) output.log('ERROR', error.message, { error: error.detail, hint: error.hint })
      output.explain(error.explanation, error.hint)
    } else if (output.isTerminal && !(error instanceof CommandFailure)) {
      output.explain(
        this.#isTenantUnknown(error) ? 'no tenant has this name or key' : errorText(error),
        this.#hintFor(error),
      )
    } else if (error instanceof CommandFailure) {
      if (error.log !== undefined) {
        const cause = error.cause === undefined ? undefined : errorText(error.cause)
        output.log(error.log.level, error.log.message, { error: cause, hint: this.#hintFor(error.cause) })
      }
      for (const line of error.lines) output.complain({ text: line, color: 'red' })
      for (const line of error.outputLines) output.print({ text: line, color: 'red' })
    } else {
      const text = errorText(error)
      const requestId = error instanceof ClientError ? error.facts.requestId : undefined
      output.log('ERROR', this.#command.failure, { error: text, hint: this.#hintFor(error), request_id: requestId })
      output.complain({ text: `Error: ${text}`, color: 'red' })
    }
  }

  /** The API's messages only speak of keys. */
  #isTenantUnknown(error: unknown): boolean {
    if (this.#command.path[0] !== 'tenant' || !(error instanceof ClientError)) return false
    return (
      error.code === 'API_KEY_NOT_FOUND' || (error.code === 'INVALID_TARGET_KEY' && this.#command.path[1] !== 'delete')
    )
  }

  #keyHint(): string | undefined {
    const { access } = this.#command
    if (access === 'configuration') return undefined
    if (this.#connector?.isOperator === true)
      return 'the operator key was revoked, has expired, or belongs to another cluster'
    if (this.#connector?.hasContext === true) return CONTEXT_KEY_HINT
    if (this.#globals.isRoot || access === 'implied-root') return WRONG_SECRET_HINT
    return this.#connector?.unusedUrlHint() ?? (this.#connector?.hasTokenFile ? REFUSED_TOKEN_HINT : UNKNOWN_KEY_HINT)
  }

  #hintFor(error: unknown): string | undefined {
    if (error instanceof UsageFailure) return error.fields.hint
    if (!(error instanceof ClientError)) return undefined
    // The API's hint is about the Authorization header, which insic always sends.
    if (error.code === 'AUTHENTICATION_FAILED') return this.#keyHint()
    if (error.code === 'PERMISSION_DENIED' && this.#connector?.isOperator === true) return undefined
    if (
      ['API_KEY_NOT_FOUND', 'ENTITY_AMBIGUOUS', 'INVALID_TARGET_KEY'].includes(error.code) &&
      this.#output.isTerminal
    ) {
      const [group = '', name] = this.#command.path
      if (['operator', 'tenant'].includes(group) && name !== 'restore')
        return `To see all names, run insic --root ${group} list`
    }
    if (error.facts.status !== undefined) return error.facts.hint?.replace('overwrite=true', '--overwrite')
    return error.facts.url === undefined ? undefined : this.#connector?.addressHint(error.message)
  }
}

async function help(words: readonly string[]): Promise<string | undefined> {
  const found = findCommand(words)
  if (words.length > 0 && found.type === 'unknown') return undefined
  const { commandHelp, usageText } = await import('./usage.ts')
  return found.type === 'command' ? commandHelp(found.command) : usageText(found.type === 'group' ? found.path : [])
}

/** Converts `name;dur=1.5, …` to the fields of a log line. */
function phasesOf(serverTiming: string): Record<string, string> {
  const phases = serverTiming.split(', ').map((metric) => metric.split(';dur='))
  return Object.fromEntries(phases) as Record<string, string>
}
