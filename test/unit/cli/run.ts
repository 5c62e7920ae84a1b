// Runs insic commands within the test process and captures their output.
import { StringDecoder } from 'node:string_decoder'
import { systemClock } from '../../../src/base/clock.ts'
import { runCli } from '../../../src/cli/main.ts'

export interface Ran {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

/** The start of all diagnostics from `run`. The clock does not advance. */
export const TIME = 'time=2023-11-14T22:13:20.000Z'

const decoded = (text: string | Uint8Array): string => (typeof text === 'string' ? text : Buffer.from(text).toString())

const firstLineOf = (stdin: unknown): string | undefined =>
  typeof stdin === 'string' || stdin instanceof Uint8Array ? decoded(stdin).split('\n')[0] : undefined

/** Runs `words` with only these environment variables. */
export async function run(
  words: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  options: {
    /** That of another release. */
    readonly program?: typeof runCli
    readonly isColored?: boolean
    readonly interruption?: AbortSignal
    /** Content of stdin. */
    readonly stdin?: string | Uint8Array | AsyncIterable<string>
    /** Stdin and stdout are a terminal. */
    readonly isTerminal?: boolean
    /** Stdout is a terminal with this width. */
    readonly columns?: number
    /** Called with all of stdout so far. */
    readonly onStdout?: (stdout: string) => void
    /** Stderr is a terminal with this listener. */
    readonly watch?: (stderr: string) => void
  } = {},
): Promise<Ran> {
  let stdout = ''
  let stderr = ''
  // A write can end within a character.
  const decoder = new StringDecoder()
  const code = await (options.program ?? runCli)(words, {
    stdout: {
      write: (text) => {
        stdout += decoder.write(text)
        options.onStdout?.(stdout)
      },
      isTTY: options.isColored ?? options.isTerminal ?? options.columns !== undefined,
      ...(options.columns === undefined ? {} : { columns: options.columns }),
    },
    stderr: {
      write: (text) => {
        stderr += decoded(text)
        options.watch?.(stderr)
      },
      isTTY: options.watch !== undefined,
    },
    input: {
      isTerminal: options.isTerminal ?? false,
      chunks: async function* () {
        const { stdin = '' } = options
        for await (const chunk of typeof stdin === 'string' || stdin instanceof Uint8Array ? [stdin] : stdin)
          yield Buffer.from(chunk)
      },
      readLine: async () => firstLineOf(options.stdin),
      readHiddenLine: async () => firstLineOf(options.stdin),
    },
    isColored: options.isColored ?? false,
    environment,
    interruption: () => options.interruption ?? new AbortController().signal,
    clock: { ...systemClock, nowMs: () => 1_700_000_000_000 },
  })
  return { code, stdout: stdout + decoder.end(), stderr }
}
