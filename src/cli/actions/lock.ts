// lock: runs a command for as long as a lock is held.
import { spawn } from 'node:child_process'
import { constants } from 'node:os'
import { systemClock } from '../../base/clock.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import { InsiClient } from '../../client/client.ts'
import { durationFlag, textFlag } from '../arguments.ts'
import { CommandFailure, UsageFailure, argument } from '../command.ts'
import type { CommandContext } from '../command.ts'

/** As in shells. */
const SIGNAL_EXIT_CODE = 128
const WAIT_SHOWN_AFTER_MS = 1_000

function startError(command: string, error: NodeJS.ErrnoException): string {
  if (error.code === 'ENOENT') return `The command '${command}' was not found.`
  if (error.code === 'EACCES') return `'${command}' cannot be run. Is it an executable file?`
  return error.message
}

export async function lock(context: CommandContext): Promise<void> {
  const name = argument(context, 0)
  const [command, ...args] = context.args.slice(context.args[1] === '--' ? 2 : 1)
  if (command === undefined) throw new UsageFailure('lock: the command is missing')
  const interruption = context.interruption()
  const waitMs = textFlag(context, 'wait') === '0s' ? 0 : durationFlag(context, 'wait')
  const limits = { ttlMs: durationFlag(context, 'ttl'), waitMs }
  const { output } = context
  const notice = systemClock.after(WAIT_SHOWN_AFTER_MS, () => output.progress(`Waiting for the lock '${name}' …`))
  const held = await new InsiClient(context.http())
    .lock(name, { ...limits, signal: interruption })
    .catch((error) => {
      if (!(error instanceof InsiError) || error.code !== 'KEY_EXISTS') throw error
      throw new CommandFailure([`Error: ${messageOf(error)}`], { cause: error })
    })
    .finally(() => {
      notice.cancel()
      output.progress('')
    })
  try {
    interruption.throwIfAborted()
    const environment = { ...context.environment, INSI_LOCK_TOKEN: String(held.token) }
    // A separate process group lets us end a script together with everything it has started. But it could not ask for passwords there.
    const detached = !context.input.isTerminal
    const child = spawn(command, args, { stdio: 'inherit', env: environment, detached })
    const end = (signal: 'SIGTERM' | 'SIGKILL'): void => {
      if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return
      if (detached) process.kill(-child.pid, signal)
      else child.kill(signal)
    }
    interruption.addEventListener('abort', () => end('SIGTERM'))
    // Another client may already have the lock.
    held.signal.addEventListener('abort', () => end('SIGKILL'))
    const code = await new Promise<number>((resolve, reject) => {
      child.once('error', (error) =>
        reject(new CommandFailure([`Error: ${startError(command, error)}`], { cause: error })),
      )
      child.once('exit', (exitCode, signal) =>
        resolve(exitCode ?? SIGNAL_EXIT_CODE + (signal === null ? 0 : constants.signals[signal])),
      )
    })
    if (held.signal.aborted)
      throw new CommandFailure([`Error: ${messageOf(held.signal.reason)}. The command was ended.`])
    context.exitWith(code)
  } finally {
    // If this fails, the lock expires.
    await held.release().catch(() => undefined)
  }
}
