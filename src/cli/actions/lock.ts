// lock: runs a command for as long as a lock is held.
import { systemClock } from '../../base/clock.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import { InsiClient } from '../../client/client.ts'
import { Lock } from '../../client/lock.ts'
import { durationFlag, textFlag } from '../arguments.ts'
import { CommandFailure, UsageFailure, argument } from '../command.ts'
import type { CommandContext } from '../command.ts'
import { runGuarded } from '../guarded-command.ts'
import { processText } from '../lock-workers.ts'

const WAIT_SHOWN_AFTER_MS = 1_000

function startError(command: string, error: NodeJS.ErrnoException): string {
  if (error.code === 'ENOENT') return `The command '${command}' was not found.`
  if (error.code === 'EACCES') return `'${command}' cannot be run. Is it an executable file?`
  return error.message
}

function waitingText(pids: readonly number[]): string {
  const names = pids.length === 0 ? '' : `: ${pids.map(processText).join(', ')}`
  return `Waiting for background processes${names}. Press Ctrl-C twice to kill them. To leave a service running, start it with setsid COMMAND >FILE 2>&1 &`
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
    const code = await runGuarded(command, args, {
      env: { ...context.environment, INSI_LOCK_TOKEN: String(held.token) },
      isTerminal: context.input.isTerminal,
      interruption,
      // Another client may already have the lock.
      kill: held.signal,
      watchDeadline: (listener) => Lock.watchDeadline(held, listener),
      onWaiting: (pids) => output.complain(waitingText(pids)),
    }).catch((error: NodeJS.ErrnoException) => {
      throw new CommandFailure([`Error: ${startError(command, error)}`], { cause: error })
    })
    if (held.signal.aborted)
      throw new CommandFailure([`Error: ${messageOf(held.signal.reason)}. The command was ended.`])
    context.exitWith(code)
  } finally {
    // If this fails, the lock expires.
    await held.release().catch(() => undefined)
  }
}
