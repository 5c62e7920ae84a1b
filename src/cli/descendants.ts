// Finds the processes that a command has started. This needs /proc, so it finds none on other systems than Linux.
import { readFileSync, readdirSync } from 'node:fs'

export function processIds(): number[] {
  try {
    return readdirSync('/proc').map(Number).filter(Number.isInteger)
  } catch {
    return []
  }
}

export function statusOf(pid: number) {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'latin1')
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
    const [state, parent, group, session] = fields
    return {
      isZombie: state === 'Z',
      parent: Number(parent),
      group: Number(group),
      session,
      startTime: fields[19],
      flags: Number(fields[6]),
    }
  } catch {
    return undefined
  }
}

function hasVariable(pid: number, name: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/environ`).includes(`${name}=`)
  } catch {
    return false
  }
}

/** Remembers descendants. Once their parent has ended, only the environment variable `mark` links them to the command, if they keep it. */
export class Descendants {
  readonly #root: number
  readonly #mark: string
  readonly #session = statusOf(process.pid)?.session
  /** They tell a process from a later one with the same ID. */
  readonly #startTimes = new Map<number, string | undefined>()
  #seen = new Set<number>()

  constructor(root: number, mark: string) {
    this.#mark = mark
    this.#root = root
    this.#startTimes.set(root, statusOf(root)?.startTime)
  }

  /** Those that are running, except for daemons, which have their own session. */
  find(): number[] {
    const known = this.#startTimes
    const pids = processIds()
    const added = pids.filter((pid) => !this.#seen.has(pid)).map((pid) => ({ pid, ...statusOf(pid) }))
    this.#seen = new Set(pids)
    for (const { pid, session, startTime } of added) {
      if (session !== this.#session) continue
      if (hasVariable(pid, this.#mark)) known.set(pid, startTime)
      // The environment is empty for a moment while a program starts, so look again next time.
      else this.#seen.delete(pid)
    }
    // This also visits the entries that it adds.
    for (const [pid, startTime] of known) {
      const now = statusOf(pid)
      if (!now || now.isZombie || now.startTime !== startTime || now.session !== this.#session) known.delete(pid)
      else for (const one of added) if (one.parent === pid) known.set(one.pid, one.startTime)
    }
    return [...known.keys()].filter((pid) => pid !== this.#root)
  }
}
