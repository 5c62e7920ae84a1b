// Runs insic: passes its arguments, streams and signals to src/cli.
import { isUtf8 } from 'node:buffer'
import { readFileSync } from 'node:fs'
import { addAbortSignal } from 'node:stream'
import type { Terminal } from '../../cli/cli-process.ts'
import { runCli } from '../../cli/main.ts'
import { mayColor, processEnvironment } from '../../config/environment.ts'
import { exit, isLookingUp, respectNohup } from '../hangup.ts'
import { shareLookups } from '../share-lookups.ts'

/** Resolves with the exit code. */
export async function runInsic(words: readonly string[]): Promise<number> {
  const environment = processEnvironment()
  watchOutput()
  if (words.some((word) => word.includes('\uFFFD')) && !hasTextArguments()) {
    process.stderr.write(
      'Error: an argument is not UTF-8. Pass such a value on stdin, and such a key with --key-encoding.\n',
    )
    return 1
  }
  shareLookups()
  const code = await runCli(words, {
    terminal: terminal(),
    stdout: process.stdout,
    stderr: process.stderr,
    input: {
      get isTerminal() {
        return process.stdin.isTTY
      },
      chunks: (signal) => (signal === undefined ? process.stdin : addAbortSignal(signal, process.stdin)),
      readLine: () => readLine(),
      readHiddenLine: (ask) => readLine(ask),
    },
    isColored: mayColor(environment, process.stdout),
    environment,
    interruption,
    endBySignal: () => caught && process.kill(process.pid, caught),
  })
  // A lookup that is no longer needed would delay the exit, and with it the stop of a pod.
  if (isLookingUp()) process.stdout.write('', () => process.stderr.write('', () => exit(code)))
  return code
}

/** Node.js replaces invalid bytes in arguments with U+FFFD. Only Linux shows whether it has done that. */
function hasTextArguments(): boolean {
  try {
    return isUtf8(readFileSync('/proc/self/cmdline'))
  } catch {
    return false
  }
}

function terminal(): Terminal | undefined {
  const { stdout: output } = process
  // Checks stdin last, because accessing it opens it, which takes a while.
  if (!output.isTTY || !process.stdin.isTTY) return undefined
  return { input: process.stdin, output, leave: () => process.exit() }
}

const CTRL_C = '\u0003'
let caught: NodeJS.Signals | undefined

function interruption(key?: string): AbortSignal {
  const controller = new AbortController()
  const { stdin } = process
  if (key !== undefined && stdin.isTTY) {
    // Otherwise, the terminal would wait for Enter. In this mode, Ctrl-C is a key as well.
    stdin.setRawMode(true)
    stdin.on('data', (typed) => [key, CTRL_C].some((one) => String(typed).includes(one)) && controller.abort())
    controller.signal.addEventListener('abort', () => stdin.setRawMode(false).destroy())
  }
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => {
      caught = signal
      controller.abort()
    })
  }
  respectNohup()
  return controller.signal
}

async function readLine(askHidden?: () => void): Promise<string | undefined> {
  const { createInterface } = await import('node:readline')
  // With `terminal`, readline echoes the input instead of the terminal. Without an output, nothing is shown.
  const lines = createInterface({ input: process.stdin, terminal: askHidden !== undefined && process.stdin.isTTY })
  askHidden?.()
  try {
    for await (const line of lines) return line
    return undefined
  } finally {
    lines.close()
    process.stdin.destroy()
  }
}

/** Handles output that cannot be written, so that the exit code tells scripts what the command did. */
function watchOutput(): void {
  const { stderr, stdout } = process
  stdout.on('error', (error: NodeJS.ErrnoException) => {
    // A command that pipes a stream into stdout handles the error itself.
    if (stdout.listenerCount('error') > 1) return
    if (error.code !== 'EPIPE') {
      stderr.write(`Error: cannot write the output: ${error.message}\n`)
      process.exit(1)
    }
    // It is not an error if the reader stops early, as `head` does. A command that is about to end still sets its exit code.
    setImmediate(() => process.exit())
  })
  // There is nowhere to report this, and the command's result does not depend on it.
  stderr.on('error', () => {})
}
