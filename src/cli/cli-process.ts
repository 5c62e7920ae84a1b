// The interface between insic and its process.
import type { Clock } from '../base/clock.ts'
import type { Environment } from '../config/overrides.ts'
import type { Sink } from './output.ts'

/** The user's terminal. */
export interface Terminal {
  readonly input: NodeJS.ReadableStream
  readonly output: NodeJS.WritableStream & { readonly columns: number }
  /** Ends the process, even if an abandoned command is still waiting for a response. */
  readonly leave: () => void
}

interface Stdin {
  /** Whether a person is typing. */
  readonly isTerminal: boolean
  /** The whole input, in chunks. Fails when `signal` aborts. */
  chunks(signal?: AbortSignal): AsyncIterable<Buffer>
  /** The next line, or undefined at the end. */
  readLine(): Promise<string | undefined>
  /** The same, but a terminal does not show what is typed. `ask` runs once the input is hidden. */
  readHiddenLine(ask: () => void): Promise<string | undefined>
}

/** The parts of the process that insic uses. */
export interface CliProcess {
  /** Undefined if stdin or stdout is not a terminal. */
  readonly terminal?: Terminal | undefined
  readonly stdout: Sink
  readonly stderr: Sink
  readonly input: Stdin
  readonly isColored: boolean
  readonly environment: Environment
  /** Returns a signal that aborts on Ctrl-C or SIGTERM, or when the user presses `key`. Until this is called, they end the process immediately. */
  readonly interruption: (key?: string) => AbortSignal
  /** Lets the signal that caused the interruption end the process after all, so that a calling script stops, too. */
  readonly endBySignal?: (() => void) | undefined
  readonly clock?: Clock
}
