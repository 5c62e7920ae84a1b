// Decides what SIGHUP means. Node.js undoes nohup, so only the standard streams show whether a program should end with its terminal.
import { closeSync, fstatSync, openSync } from 'node:fs'
import { isatty } from 'node:tty'

const [STDIN, STDOUT, STDERR] = [0, 1, 2]
const stops: (() => void)[] = []
let isWatching = false

/** Calls `stop` on SIGHUP if the program belongs to a terminal. A service, or a program under nohup, keeps running. */
export function onHangup(stop: () => void): void {
  watchHangup()
  stops.push(stop)
}

/** Until a program calls onHangup(), it ends with its terminal at once. */
export function watchHangup(): void {
  if (isWatching) return
  isWatching = true
  // On other systems than Linux, nohup does not replace the input.
  const terminals = [STDIN, STDOUT, STDERR].filter((one) => isatty(one))
  const isShown = terminals.some((one) => one !== STDIN || process.platform === 'linux')
  const isAttached = isShown || ([STDOUT, STDERR].some(isPiped) && hasControllingTerminal())
  process.on('SIGHUP', () => {
    if (!isAttached) return
    // Node.js aborts if it cannot restore the settings of a terminal.
    process.once('exit', () => closeLost(terminals))
    for (const stop of stops) stop()
    if (stops.length === 0) process.removeAllListeners('SIGHUP').kill(process.pid, 'SIGHUP')
  })
}

function isPiped(descriptor: number): boolean {
  const stats = fstatSync(descriptor)
  return stats.isFIFO() || stats.isSocket()
}

function hasControllingTerminal(): boolean {
  try {
    closeSync(openSync('/dev/tty', 'r'))
    return true
  } catch {
    return false
  }
}

function closeLost(terminals: readonly number[]): void {
  for (const descriptor of terminals) {
    try {
      if (!isatty(descriptor)) closeSync(descriptor)
    } catch {
      // An earlier signal has closed it.
    }
  }
}
