// The interactive shell: reads commands with history, completion and hints, and runs them like separate calls to insic.
import { isUtf8 } from 'node:buffer'
import { createInterface } from 'node:readline'
import type { Interface } from 'node:readline'
import { wordsOf } from '../../base/shell-quoted.ts'
import type { CliProcess, Terminal } from '../cli-process.ts'
import { CommandFailure, nameOf } from '../command.ts'
import type { Run } from '../command.ts'
import { parseGlobalFlags } from '../command-line.ts'
import { GROUPS } from '../commands.ts'
import { findContext } from '../contexts.ts'
import { parseVerbatim } from '../../client/exact-json.ts'
import { COLOR_END, COLOR_CODES } from '../output.ts'
import type { Sink } from '../output.ts'
import { History } from './history.ts'
import { RedisSession } from './redis-session.ts'
import { completionsOf, hintFor } from './typed-command.ts'

const LEAVING: readonly string[] = ['exit', 'quit']
const SAVE_CURSOR = '\u001B7'
const RESTORE_CURSOR = '\u001B8'
const CLEAR_TO_END = '\u001B[K'
const GRAY = '\u001B[90m'

type RunCommand = (words: readonly string[], process: CliProcess, action?: Run) => Promise<number>

/** The command whose action is replaced by that of a Redis command. */
const REDIS_WORDS = ['redis', 'PING']
const SILENT = { write: () => true }

export class Shell {
  readonly #flags: readonly string[]
  readonly #process: CliProcess
  readonly #run: RunCommand
  readonly #terminal: Terminal
  readonly #history: History
  #lines!: Interface
  #redis!: RedisSession
  #contextName: string | undefined
  /** The running command. */
  #running: Running | undefined

  /** `flags` are the global flags of all commands. */
  constructor(flags: readonly string[], process: CliProcess, run: RunCommand, terminal: Terminal) {
    this.#flags = flags
    this.#process = process
    this.#run = run
    this.#terminal = terminal
    this.#history = new History(process.environment)
  }

  /** Runs until the user leaves. */
  async start(): Promise<void> {
    const { input, output } = this.#terminal
    this.#lines = createInterface({
      input,
      output,
      history: await this.#history.read(),
      removeHistoryDuplicates: true,
      completer: (line: string, done: (error: null, result: [string[], string]) => void) => {
        void completionsOf(
          line,
          (words) => this.#ask(words),
          () => this.#redis.names(),
        ).then((result) => done(null, result))
      },
    })
    output.write('Type help for a list of commands, and exit or Ctrl-D to leave.\n')
    this.#showHints()
    this.#lines.on('SIGINT', () => this.#interrupt())
    // Created before the first prompt, so that no pasted lines are missed.
    const lines = this.#lines[Symbol.asyncIterator]()
    await this.#prompt()
    for await (const line of lines) {
      const words = wordsOf(line)
      const only = words?.length === 1 ? (words[0] ?? '').toLowerCase() : ''
      if (LEAVING.includes(only)) break
      await this.#history.add(line)
      if (only === 'help') output.write(overview())
      else await this.#execute((process) => this.#runLine(line, words, process))
      await this.#prompt()
    }
    this.#lines.close()
    this.#terminal.leave()
  }

  async #prompt(): Promise<void> {
    const { options } = parseGlobalFlags(this.#flags)
    // The next command reports a damaged file.
    const context = await findContext(options, this.#process.environment).catch(() => undefined)
    const name = context?.name ?? ''
    if (name !== this.#contextName) {
      const process = { ...this.#process, stdout: SILENT, stderr: SILENT }
      this.#redis = new RedisSession((action) => this.#run([...this.#flags, ...REDIS_WORDS], process, action))
    }
    this.#contextName = name
    this.#lines.setPrompt(`${name || 'insi'}${this.#redis.state}> `)
    this.#lines.prompt()
  }

  async #runLine(line: string, words: readonly string[] | undefined, process: CliProcess): Promise<unknown> {
    const running = this.#running
    const isSubscription = words?.[0] === 'SUBSCRIBE' && !this.#redis.state.includes('TX')
    const action = isSubscription ? undefined : await this.#redis.actionFor(line)
    if (running?.isAbandoned === true || words?.length === 0) return undefined
    if (action !== undefined) return this.#run([...this.#flags, ...REDIS_WORDS], process, action)
    if (words === undefined) return this.#terminal.output.write('Error: a quote is not closed.\n')
    const own = isSubscription ? words.with(0, 'subscribe') : words.slice(words[0] === 'insic' ? 1 : 0)
    return this.#run([...this.#flags, ...this.#redis.placed(own)], process)
  }

  /** Resolves when the command ends. If it cannot be interrupted, Ctrl-C abandons it, and the rest of its output is dropped. */
  async #execute(run: (process: CliProcess) => Promise<unknown>): Promise<void> {
    const running = new Running()
    this.#running = running
    const { isColored } = this.#process
    const sinkFor = (sink: Sink, convert: (text: string | Uint8Array) => string | Uint8Array): Sink => ({
      isTTY: sink.isTTY === true,
      write: (text) => running.isAbandoned || sink.write(convert(text)),
    })
    const process: CliProcess = {
      ...this.#process,
      stdout: sinkFor(this.#process.stdout, (output) => {
        const isText = typeof output === 'string' || isUtf8(output)
        return isText ? highlighted(output.toString(), isColored) : output
      }),
      stderr: sinkFor(this.#process.stderr, (text) => text),
      interruption: () => running.signal(),
      input: {
        isTerminal: true,
        chunks: () => {
          throw new CommandFailure(['Error: a value cannot be typed here. Use a file.'])
        },
        readLine: () => new Promise((resolve) => this.#lines.question('', resolve)),
        readHiddenLine: () => {
          throw new CommandFailure(['Error: a key cannot be typed here. Run this command outside the shell.'])
        },
      },
    }
    await Promise.race([run(process), running.abandoned])
    this.#running = undefined
  }

  /** Runs a command for completion. */
  async #ask(words: readonly string[]): Promise<unknown> {
    let text = ''
    const stdout = { write: (part: string | Uint8Array) => (text += String(part)) }
    const code = await this.#run([...this.#flags, '-o', 'json', ...this.#redis.placed(words)], {
      ...this.#process,
      stdout,
      stderr: SILENT,
    })
    return code === 0 ? JSON.parse(text) : undefined
  }

  #interrupt(): void {
    if (this.#running !== undefined) {
      this.#running.interrupt()
      return
    }
    // As in sh, Ctrl-C discards the line.
    this.#terminal.output.write('^C\n')
    this.#lines.write(null, { ctrl: true, name: 'e' })
    this.#lines.write(null, { ctrl: true, name: 'u' })
    this.#lines.prompt()
  }

  /** Shows the missing arguments after the cursor. */
  #showHints(): void {
    const { input, output } = this.#terminal
    if (!this.#process.isColored) return
    const isAtEnd = (): boolean => this.#running === undefined && this.#lines.cursor === this.#lines.line.length
    // Clears the hint before readline handles the key, so that none of it is left behind.
    input.prependListener('keypress', () => {
      if (isAtEnd()) output.write(CLEAR_TO_END)
    })
    input.on('keypress', () => {
      const { line } = this.#lines
      const roomChars = output.columns - this.#lines.getCursorPos().cols - 1
      const hint = isAtEnd() ? hintFor(line, roomChars) : ''
      if (hint === '') return
      output.write(SAVE_CURSOR + GRAY + hint + COLOR_END + RESTORE_CURSOR)
    })
  }
}

/** A command that may be interrupted. */
class Running {
  isAbandoned = false
  readonly #controller = new AbortController()
  readonly #abandoning = Promise.withResolvers<void>()
  readonly abandoned = this.#abandoning.promise
  #endsByItself = false

  /** The command ends when the signal aborts. */
  signal(): AbortSignal {
    this.#endsByItself = true
    return this.#controller.signal
  }

  interrupt(): void {
    // If it does not end after the first Ctrl-C, the second one abandons it.
    const mayEnd = this.#endsByItself && !this.#controller.signal.aborted
    // A command that is abandoned now may get the signal later, and must not continue then.
    this.#controller.abort()
    if (mayEnd) return
    this.isAbandoned = true
    this.#abandoning.resolve()
  }
}

/** The names of all commands on one screen. */
function overview(): string {
  const titleChars = Math.max(...GROUPS.map(({ title }) => title.length))
  const groups = GROUPS.map(({ title, commands }) => `${title.padEnd(titleChars)}  ${commands.map(nameOf).join(', ')}`)
  return `${groups.join('\n')}\n\nFor details and examples, type help and a command, such as help set. Redis commands work too.\n`
}

/** Larger values are printed as they are. */
const JSON_CHARS_MAX = 100_000

const JSON_TOKEN = /("(?:\\.|[^"\\])*")(\s*:)?|\b(?:true|false|null)\b|-?\d[\d.eE+-]*/gu

/** An object or array, possibly after other fields on the line. */
const JSON_LINE = /^((?:[^\n]*[\t=])?)([[{].*)\n$/su

/** Colors an object or array at the end of the text, and indents it if there is nothing else. Returns any other text unchanged. */
function highlighted(text: string, isColored: boolean): string {
  const [, before = '', json = ''] = (text.length <= JSON_CHARS_MAX && JSON_LINE.exec(text)) || []
  if (json === '') return text
  let shown: string
  try {
    shown = JSON.stringify(parseVerbatim(json), null, before === '' ? 2 : 0)
  } catch {
    return text
  }
  return `${before}${isColored ? colored(shown) : shown}\n`
}

function colored(json: string): string {
  return json.replaceAll(JSON_TOKEN, (token, string?: string, colon?: string) => {
    if (string === undefined) return COLOR_CODES.yellow + token + COLOR_END
    return COLOR_CODES[colon === undefined ? 'green' : 'cyan'] + string + COLOR_END + (colon ?? '')
  })
}
