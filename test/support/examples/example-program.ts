// Runs an example app that does not serve a web page.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import path from 'node:path'

const EXAMPLES = path.resolve(import.meta.dirname, '../../../examples')

export class ExampleProgram implements AsyncDisposable {
  /** Everything it has printed so far. */
  output = ''
  readonly #process: ChildProcess
  readonly #exit: Promise<unknown>

  /** Runs a command in the directory of the examples. `node` is the Node.js that runs the tests. */
  constructor([program, ...words]: readonly [program: string, ...words: string[]], env: NodeJS.ProcessEnv) {
    this.#process = spawn(program === 'node' ? process.execPath : program, words, { cwd: EXAMPLES, env })
    this.#exit = once(this.#process, 'close')
    // ended() and kill() report the error.
    this.#exit.catch(() => undefined)
    for (const stream of [this.#process.stdout, this.#process.stderr]) {
      stream?.on('data', (chunk: Buffer) => (this.output += String(chunk)))
    }
  }

  /** Waits until it ends by itself, and returns what it has printed. */
  async ended(): Promise<string> {
    await this.#exit
    return this.output
  }

  async kill(): Promise<void> {
    this.#process.kill('SIGKILL')
    await this.#exit
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill()
  }
}
