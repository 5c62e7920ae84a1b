// Recent leadership and membership changes, as seen by this node since it started.
import type { Clock } from '../../base/clock.ts'

/** Number of elections and membership changes that a node remembers. */
export const HISTORY_ENTRIES_MAX = 100

export interface HistoryEntry {
  readonly timeMs: number
  readonly type: 'leader' | 'no-leader' | 'membership'
  readonly term: number
  /** Readable description. */
  readonly text: string
}

/** Length of a shortened incarnation, enough to tell two of them apart. */
const INCARNATION_CHARS_SHOWN = 8

interface Member {
  readonly id: string
  readonly role: 'voter' | 'learner'
}

export class ClusterHistory {
  readonly #clock: Clock
  /** Newest first. */
  entries: readonly HistoryEntry[] = []
  #leader: string | null = null
  #term = 0
  #members: ReadonlyMap<string, Member['role']> | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call this when the role, term or leader of this node has changed. `leader` is a node ID. */
  onRole({ leader, term }: { readonly leader: string | null; readonly term: number }): void {
    const isNew = leader !== this.#leader || (leader !== null && term !== this.#term)
    const before = this.#leader
    this.#leader = leader
    this.#term = term
    if (!isNew) return
    if (leader !== null) this.#add('leader', `${leader} became the leader`)
    else if (before !== null) this.#add('no-leader', `${before} is no longer the leader`)
  }

  /** Call this when the current membership has changed. The first call sets the initial membership. */
  onMembership(members: readonly Member[]): void {
    const before = this.#members
    this.#members = new Map(members.map(({ id, role }) => [id, role]))
    if (before === null) return
    for (const { id, role } of members) {
      const was = before.get(id)
      if (was === undefined) this.#add('membership', `${shown(id)} was added as a ${role}`)
      else if (was !== role) this.#add('membership', `${shown(id)} became a ${role}`)
    }
    for (const id of before.keys()) if (!this.#members.has(id)) this.#add('membership', `${shown(id)} was removed`)
  }

  #add(type: HistoryEntry['type'], text: string): void {
    const entry = { timeMs: this.#clock.nowMs(), type, term: this.#term, text }
    this.entries = [entry, ...this.entries].slice(0, HISTORY_ENTRIES_MAX)
  }
}

/** Shortens `<node>/<incarnation>` for display. */
function shown(memberId: string): string {
  const slash = memberId.lastIndexOf('/')
  return memberId.slice(0, slash + 1 + INCARNATION_CHARS_SHOWN)
}
