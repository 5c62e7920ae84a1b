// What the parts of a member share: access to each other, and what they know about changes of the leader.
import type { Raft } from '../../raft/raft.ts'
import type { MemberId, Term } from '../../raft/types.ts'
import type { CommandVersions } from '../membership/command-versions.ts'
import type { AddressBook } from '../membership/peers.ts'
import type { PeerMessage } from '../peer-messages.ts'
import type { PendingProposals } from '../proposals/pending-proposals.ts'
import type { ReplicaDeps } from '../replica-options.ts'
import type { Fitness } from './fitness.ts'
import type { ReadBarriers } from './reads.ts'
import type { ReplicaLog } from './replica-log.ts'

export interface MemberDeps extends ReplicaDeps {
  readonly clusterId: string
  readonly proposals: PendingProposals
  readonly reads: ReadBarriers
  readonly addresses: AddressBook
  readonly versions: CommandVersions
  /** Whether this node is still copying blob content. Until it is done, it does not become a voter. */
  readonly isCopying: () => boolean
  /** Called if the state differs from that of most members. The node must then stop serving requests. */
  readonly onDivergence: (reason: string) => void
}

export interface MemberParts extends Omit<MemberDeps, 'log'> {
  readonly log: ReplicaLog
  readonly raft: Raft
  readonly fitness: Fitness
  readonly leaderChanges: LeaderChanges
  /** Sends a message to a member. Returns false if it was dropped. */
  readonly send: (to: MemberId, message: PeerMessage) => boolean
  /** Schedules a turn of the Raft core. */
  readonly requestTurn: () => void
}

/** A cluster is bootstrapped in term 1, so the leader of the next term is its first. */
const FIRST_LED_TERM = 2

/** Leadership changes as seen by this node. Services use this to determine whether information from a leader is still valid. */
export class LeaderChanges {
  #epoch = 0
  #led: { readonly term: Term; readonly sinceMs: number } | null = null

  /** Increases with every change of leader, term or role. */
  get epoch(): number {
    return this.#epoch
  }

  note({ role, term }: Pick<Raft, 'role' | 'term'>, nowMs: number): void {
    this.#epoch += 1
    if (role !== 'leader' || this.#led?.term === term) return
    this.#led = { term, sinceMs: term === FIRST_LED_TERM ? Number.NEGATIVE_INFINITY : nowMs }
  }

  /** Monotonic time at which this node became the leader in `term`, or -Infinity for the first leader of a cluster. Null if unknown. */
  ledSinceMs(term: Term): number | null {
    return this.#led?.term === term ? this.#led.sinceMs : null
  }
}
