// How a program ends. SIGHUP ends it, except under nohup, but a node first stops cleanly.
import { existsSync, fstatSync, readSync, statSync } from 'node:fs'

const STDIN = 0
const SHELL = '/bin/sh'
let hasHungUp = false

/** Node.js undoes nohup when it starts. */
export function respectNohup(): void {
  if (isUnderNohup()) process.on('SIGHUP', () => {})
}

/** Resolves on a SIGHUP that would have ended the process. End it with exit() afterward. */
export function hangup(): Promise<string> {
  return new Promise((resolve) => {
    // The signal does not end the first process of a container.
    if (process.pid === 1 || isUnderNohup()) return
    process.on('SIGHUP', () => {
      hasHungUp = true
      resolve('SIGHUP')
    })
  })
}

/** After a hangup, the process ends by that signal, so that a supervisor restarts it. Node.js would also abort on a closed terminal. */
export function exit(code: number): never {
  if (hasHungUp) process.once('exit', () => process.removeAllListeners('SIGHUP').kill(process.pid, 'SIGHUP'))
  else process.once('exit', abandonLookups)
  process.exit(code)
}

export const isLookingUp = (): boolean => process.getActiveResourcesInfo().includes('GetAddrInfoReqWrap')

/** Node.js would wait for every name lookup, and cannot cancel one. Replacing the program ends their threads, and keeps the exit code. */
function abandonLookups(code: number): void {
  if (!isLookingUp() || !existsSync(SHELL)) return
  // This skips the cleanup of Node.js, and the next program may use the same pipes.
  for (const stream of [process.stdin, process.stdout, process.stderr]) {
    const handle = Reflect.get(stream, '_handle') as { setBlocking?(isBlocking: boolean): void } | null | undefined
    handle?.setBlocking?.(true)
  }
  process.execve?.(SHELL, [SHELL, '-c', `exit ${code}`], {})
}

/** GNU nohup replaces the input from a terminal with a /dev/null that is only open for writing. */
function isUnderNohup(): boolean {
  try {
    const input = fstatSync(STDIN)
    if (input.isCharacterDevice() && input.rdev === statSync('/dev/null').rdev) readSync(STDIN, Buffer.alloc(1))
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EBADF'
  }
}
