// What the parts of a member share: access to each other.
import type { Raft } from '../../raft/raft.ts'
import type { MemberId } from '../../raft/types.ts'
import type { AddressBook } from '../identity/address-book.ts'
import type { CommandVersions } from '../membership/command-versions.ts'
import type { PeerMessage } from '../peer-messages.ts'
import type { PendingProposals } from '../proposals/pending-proposals.ts'
import type { ReplicaDeps } from '../replica-options.ts'
import type { Fitness } from './fitness.ts'
import type { LeadershipTracker } from './leadership-tracker.ts'
import type { ReadBarriers } from './reads.ts'
import type { ReplicaLog } from './replica-log.ts'

export interface MemberDeps extends ReplicaDeps {
  readonly clusterId: string
  readonly proposals: PendingProposals
  readonly reads: ReadBarriers
  readonly addresses: AddressBook
  readonly leadership: LeadershipTracker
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
  /** Sends a message to a member. Returns false if it was dropped. */
  readonly send: (to: MemberId, message: PeerMessage) => boolean
  /** Schedules a turn of the Raft core. */
  readonly requestTurn: () => void
}
