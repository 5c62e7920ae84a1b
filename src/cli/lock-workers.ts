// Tells the workers that a command has left behind from the services that it has detached on purpose. This needs /proc.
import { readFileSync } from 'node:fs'
import { constants } from 'node:os'
import path from 'node:path'
import { statusOf } from './descendants.ts'
import { NOHUP_MARK } from './nohup-mark.ts'

/** The kernel's PF_FORKNOEXEC: the process is a copy of its parent, such as a subshell. */
const COPY_FLAG = 0x40

/** Those of the processes that are not part of a service. */
export function workersAmong(pids: readonly number[]): number[] {
  const all = pids.map((pid) => ({ pid, flags: 0, ...statusOf(pid) }))
  const copies = new Set(all.filter(({ flags }) => flags & COPY_FLAG).map(({ pid }) => pid))
  const childrenOf = (pid: number): number[] => all.filter(({ parent }) => parent === pid).map((child) => child.pid)
  const services = new Set(pids.filter(hasNohup))
  // This also visits the entries that it adds.
  for (const pid of services) for (const child of childrenOf(pid)) services.add(child)
  // `cd app && nohup ./server &` leaves a subshell that only waits for the service.
  const isService = (pid: number): boolean =>
    services.has(pid) || (copies.has(pid) && childrenOf(pid).length > 0 && childrenOf(pid).every(isService))
  return pids.filter((pid) => !isService(pid))
}

function hasNohup(pid: number): boolean {
  try {
    const mask = /^SigIgn:\s*(\w+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]
    if (((BigInt(`0x${mask}`) >> BigInt(constants.signals.SIGHUP - 1)) & 1n) === 1n) return true
    return readFileSync(`/proc/${pid}/environ`).includes(`${NOHUP_MARK}=`)
  } catch {
    return false
  }
}

/** Such as `sleep (4711)`. It leaves out the arguments, which can contain secrets. */
export function processText(pid: number): string {
  try {
    const [program = ''] = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')
    return `${path.basename(program)} (${pid})`
  } catch {
    return String(pid)
  }
}
