// Runs a command so that neither it nor its workers outlive this process.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import type { Readable } from 'node:stream'
import { delay, systemClock } from '../base/clock.ts'
import { Descendants, processIds, statusOf } from './descendants.ts'
import { workersAmong } from './lock-workers.ts'
import { markingNohup } from './nohup-mark.ts'

/** As in shells. */
const SIGNAL_EXIT_CODE = 128
const ENDING_SIGNALS = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'] as const
const POLL_MS = 200
/** One Ctrl-C can arrive twice: from the terminal, and from a parent such as npx or timeout. */
const DUPLICATE_MS_MAX = 500
/** Its input ends when this process does, even by SIGKILL. The last line says what is left to kill. */
const WATCHDOG = `end() { for one in $targets; do kill -KILL "$one"; done; exit; }
trap end ALRM; while read line; do targets=$line; done; end`
/** Signals the watchdog $2 after $1 seconds, unless its input ends first. Unlike our timers, it runs while this process is stopped. */
const ALARM =
  'exec 3<&0; sleep $1 & timer=$!; (read line <&3; kill $timer) & wait $timer && kill -ALRM $2; kill $!; wait'
/** A renewal at the last moment needs time to cancel the alarm. Even the shortest lock lasts twice as long after its deadline. */
const ALARM_DELAY_MS = 50
/** Scripts use the descriptors up to 9, and shells those just above. */
const PIPE_DESCRIPTOR = 63

interface Guarding {
  readonly env: NodeJS.ProcessEnv
  readonly isTerminal: boolean
  /** Asks the command to end. */
  readonly interruption: AbortSignal
  readonly kill: AbortSignal
  /** Reports each new monotonic time at which `kill` is due. */
  readonly watchDeadline?: (listener: (atMs: number) => void) => void
  /** Called once if workers outlast the command, with the IDs of those that can be found. */
  readonly onWaiting: (pids: readonly number[]) => void
}

/** Resolves with the exit code of the command, once its workers have ended too. Rejects if it cannot be started. */
export async function runGuarded(
  command: string,
  args: readonly string[],
  { env, interruption, isTerminal, kill, onWaiting, watchDeadline }: Guarding,
): Promise<number> {
  // A process group has everything that a script starts. But it could not ask for passwords, so in a terminal, we look for
  // descendants instead. A pipe that they inherit shows whether we have missed one.
  const hasGroup = !isTerminal && process.platform !== 'win32'
  const watchdog = startShell(WATCHDOG)
  let alarm: ChildProcess | undefined
  watchDeadline?.((atMs) => {
    alarm?.stdin?.destroy()
    const seconds = (Math.max(0, atMs - systemClock.monotonicMs()) + ALARM_DELAY_MS) / 1000
    if (watchdog.stdin.writable) alarm = startShell(ALARM, seconds.toFixed(3), String(watchdog.pid))
  })
  let findTargets = (): number[] => []
  let [isAsked, isKilled, hasExited] = [false, false, false]
  let sigintAtMs: number | undefined
  const guard = (): number[] => {
    const targets = findTargets()
    watchdog.stdin.write(`${targets.join(' ')}\n`)
    return targets
  }
  const ask = (): void => {
    // In a terminal, the command can first end its workers in its own way.
    if (!isAsked) for (const target of guard().slice(0, hasExited ? undefined : 1)) send(target, 'SIGTERM')
    isAsked = true
  }
  const killAll = (): void => {
    isKilled = true
    for (const target of guard()) send(target, 'SIGKILL')
    // If we may not kill the command, the next signal ends this process.
    for (const signal of ENDING_SIGNALS) process.off(signal, onSignal)
  }
  const onSignal = (signal: NodeJS.Signals): void => {
    const isSecond = sigintAtMs !== undefined && systemClock.monotonicMs() - sigintAtMs > DUPLICATE_MS_MAX
    if (signal === 'SIGQUIT' || (signal === 'SIGINT' && isSecond)) killAll()
    else ask()
    if (signal === 'SIGINT') sigintAtMs ??= systemClock.monotonicMs()
  }
  const suspend = (): void => {
    // Ctrl-Z would stop this process, but not the group.
    if (hasGroup) return
    // The watchdog must know the newest workers before we stop.
    guard()
    process.off('SIGTSTP', suspend)
    send(process.pid, 'SIGTSTP')
    process.on('SIGTSTP', suspend)
  }
  kill.addEventListener('abort', killAll)
  interruption.addEventListener('abort', ask)
  for (const signal of ENDING_SIGNALS) process.on(signal, onSignal)
  process.on('SIGTSTP', suspend)
  const polling = hasGroup ? undefined : setInterval(guard, POLL_MS)
  try {
    const unused = Array.from({ length: PIPE_DESCRIPTOR - 3 }, () => 'ignore' as const)
    // Each lock has its own name, because the command can take another lock.
    const mark = `_INSIC_LOCK_${process.pid}_${Math.floor(systemClock.nowMs())}`
    const child = spawn(command, args, {
      stdio: hasGroup ? 'inherit' : [0, 1, 2, ...unused, 'pipe'],
      env: { ...markingNohup(env), ...(!hasGroup && { [mark]: '1' }) },
      detached: hasGroup,
    })
    const pipe = (child.stdio.at(PIPE_DESCRIPTOR) as Readable | undefined)?.on('error', ignore).resume()
    const { pid } = child
    if (pid === undefined) throw ((await once(child, 'error')) as [Error])[0]
    const descendants = new Descendants(pid, mark)
    findTargets = () => (hasGroup ? [-pid] : [pid, ...descendants.find()])
    guard()
    const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals]
    hasExited = true
    if (!hasGroup) {
      // Another process can get the command's ID now.
      findTargets = () => descendants.find()
      if (isAsked) for (const target of guard()) send(target, 'SIGTERM')
    }
    /** Null if there are none. Empty if there are some, but they cannot be found. */
    const findWorkers = (): number[] | null => {
      if (isKilled) return null
      const pids = hasGroup ? membersOf(pid) : guard()
      if (pids === undefined) return []
      // Services only stay if nothing was interrupted.
      const workers = isAsked ? pids : workersAmong(pids)
      return workers.length > 0 || (isAsked && pipe?.closed === false) ? workers : null
    }
    for (let round = 0; ; round += 1) {
      // The second search finds a process whose parent has ended during the first.
      const workers = findWorkers() ?? findWorkers()
      if (workers === null) break
      if (round === 1) {
        // The next Ctrl-C is a response to this message.
        if (sigintAtMs !== undefined) sigintAtMs = -Infinity
        onWaiting(workers)
      }
      await delay(systemClock, POLL_MS)
    }
    pipe?.destroy()
    // If the alarm has killed the command, let the overdue timer abort `kill` first.
    await delay(systemClock, 1)
    return code ?? SIGNAL_EXIT_CODE + constants.signals[signal]
  } finally {
    clearInterval(polling)
    alarm?.stdin?.destroy()
    watchdog.stdin.end('\n')
    kill.removeEventListener('abort', killAll)
    interruption.removeEventListener('abort', ask)
    for (const signal of ENDING_SIGNALS) process.off(signal, onSignal)
    process.off('SIGTSTP', suspend)
  }
}

/** The terminal's signals do not reach it. */
function startShell(script: string, ...args: string[]) {
  const shell = spawn('/bin/sh', ['-c', script, 'sh', ...args], { stdio: ['pipe', 'ignore', 'ignore'], detached: true })
  for (const emitter of [shell, shell.stdin]) emitter.on('error', ignore)
  return shell
}

function ignore(): void {}

/** Returns whether the target exists. */
function send(target: number | undefined, signal: NodeJS.Signals | 0): boolean {
  try {
    return target !== undefined && process.kill(target, signal)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/** The running processes of a group. Undefined if it has some, but they cannot be found. */
function membersOf(group: number): number[] | undefined {
  if (!send(-group, 0)) return []
  const members = processIds()
    .map((pid) => ({ pid, ...statusOf(pid) }))
    .filter((one) => one.group === group)
  // In a container without an init process, workers that have ended stay in their group as zombies.
  return members.length === 0 ? undefined : members.filter(({ isZombie }) => !isZombie).map(({ pid }) => pid)
}
