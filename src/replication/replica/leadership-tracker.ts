// Derives the leadership, as services see it, from the Raft core, and announces its changes.
import type { Clock } from '../../base/clock.ts'
import type { Leadership } from '../../peers/replicator.ts'
import type { Raft } from '../../raft/raft.ts'
import type { MemberId } from '../../raft/types.ts'

/** A cluster is bootstrapped in term 1, so the leader of the next term is its first. */
const FIRST_LED_TERM = 2

type RaftView = Pick<Raft, 'leader' | 'role' | 'term'>

interface TrackerDeps {
  readonly clock: Clock
  /** Undefined while the node is joining or does not serve requests. */
  readonly raft: () => RaftView | undefined
  /** Undefined for this node. */
  readonly addressOf: (member: MemberId) => string | undefined
  readonly onChange: () => void
}

export class LeadershipTracker {
  readonly #deps: TrackerDeps
  #current: Leadership
  /** What the core showed when `#current` was derived. */
  #seen: Partial<RaftView> = {}
  #announcedEpoch = 0

  constructor(deps: TrackerDeps) {
    this.#deps = deps
    this.#current = { leader: 'none', address: null, term: 0, epoch: 0, sinceMs: deps.clock.monotonicMs() }
  }

  /** Never lags behind the core, even in the middle of a turn, because leases and commits rely on it. */
  get current(): Leadership {
    const raft = this.#deps.raft()
    const seen = this.#seen
    if (raft?.role !== seen.role || raft?.term !== seen.term || raft?.leader !== seen.leader) this.#derive(raft)
    return this.#current
  }

  /** Call this when the core has changed its role, term or leader. Also call it regularly, because an address can change. */
  refresh(): void {
    const raft = this.#deps.raft()
    if (this.current.address !== this.#addressIn(raft)) this.#derive(raft)
    if (this.#announcedEpoch === this.#current.epoch) return
    this.#announcedEpoch = this.#current.epoch
    this.#deps.onChange()
  }

  #derive(raft: RaftView | undefined): void {
    const before = this.#current
    const [address, term] = [this.#addressIn(raft), raft?.term ?? before.term]
    const who =
      address === null
        ? ({ leader: raft?.role === 'leader' ? 'self' : 'none', address } as const)
        : ({ leader: 'other', address } as const)
    const continues = who.leader === before.leader && (who.leader === 'none' || term === before.term)
    const isFirst = who.leader !== 'none' && term === FIRST_LED_TERM
    const sinceMs = continues ? before.sinceMs : isFirst ? -Infinity : this.#deps.clock.monotonicMs()
    this.#current = { ...who, term, epoch: before.epoch + 1, sinceMs }
    this.#seen = raft === undefined ? {} : { leader: raft.leader, role: raft.role, term }
  }

  #addressIn(raft: RaftView | undefined): string | null {
    return raft === undefined || raft.leader === null ? null : (this.#deps.addressOf(raft.leader) ?? null)
  }
}
