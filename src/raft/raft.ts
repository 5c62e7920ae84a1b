// The public interface of the Raft core. See types.ts for the terminology. The core performs no I/O and has no timers, promises, dates or
// random numbers of its own. This file has the public class and the rules about terms that apply to all roles (§5.1). The other rules are
// in files named after them:
//
//   election ── leader ── commit ── replicate ── read-index       rules: functions over Core
//      |          |         |
//   follower   transfer   change-membership
//      |          |         |
//      +──────────+── core ─+── leadership ── progress            state
//                       |
//            membership, quorum, log-search                       pure functions
import { assert, unreachable } from '../base/assert.ts'
import { proposeMembership } from './change-membership.ts'
import { maybeCommit } from './commit.ts'
import { Core } from './core.ts'
import {
  campaign,
  handleDisconnect,
  handleRequestVote,
  handleRequestVoteResponse,
  handleTimeoutNow,
  respondVote,
  tickElection,
} from './election.ts'
import { handleAppendEntries, handleInstallSnapshot, handleReceiving, refuseStaleLeader } from './follower.ts'
import { proposeCommands, hasPending, hasUnsentCommit, sendPending } from './replicate.ts'
import {
  handleAppendEntriesResponse,
  handleInstallSnapshotResponse,
  handleSnapshotFinished,
  tickLeader,
} from './leader.ts'
import { handleReadIndexRequest, handleReadIndexResponse, requestRead } from './read-index.ts'
import { startTransfer } from './transfer.ts'
import type {
  Effects,
  LogIndex,
  MemberId,
  MembershipChange,
  MembershipResult,
  Membership,
  Message,
  PeerStatus,
  ProposeResult,
  RaftInitialState,
  RaftLog,
  RaftOptions,
  RaftStatus,
  Role,
  Term,
} from './types.ts'

/**
 * A member's Raft state machine. It is single-threaded: the owner calls one method at a time. After one or more calls, the owner takes the
 * effects with takeEffects(), carries them out, and reports back with persisted() and snapshotFinished().
 *
 * The owner must guarantee the following. Otherwise, none of the safety properties hold:
 *
 *   1. Log changes and hard states become durable in the order in which they were made. A crash can only lose the latest ones.
 *   2. A message in `durableMessages` is only sent when all changes before that takeEffects() are durable.
 *   3. An entry is only applied when it is committed and durable, and no pending log change affects its index, not even one that writes
 *      the same entry again. Otherwise a crash could leave a state that is ahead of its log.
 *   4. `installSnapshot` replaces the state before anything later is applied, and becomes durable together with the reset of the log.
 *   5. A member ID belongs to a single data directory. After a restart, the directory still contains everything that was promised, or the
 *      ID is never used again.
 *
 * Messages can be lost, repeated, delayed and reordered, but peers must not lie. If an invariant is broken, an AssertionError is thrown,
 * and the instance must not be used anymore.
 */
export class Raft {
  readonly #core: Core

  /** The current content of `log` must already be durable. After a crash, the log must be synced before it is used. */
  constructor(options: RaftOptions, initial: RaftInitialState, log: RaftLog) {
    this.#core = new Core(options, initial, log)
  }

  /**
   * Advances the logical time by one tick. If the process was paused, the owner should not make up for all missed ticks at once. If not
   * `mayCampaign`, this member starts no elections, but still leads and votes.
   */
  tick(mayCampaign = true, patienceTicks = 0): void {
    const core = this.#core
    core.patienceTicks = patienceTicks
    core.nowTick++
    core.noteCommits()
    if (core.leadership !== null) tickLeader(core, core.leadership)
    else tickElection(core, mayCampaign)
  }

  /**
   * Handles a message from a peer. Votes and responses from non-members do not count, but their requests are answered, because they may
   * know a newer configuration (thesis §4.2).
   */
  step(message: Message): void {
    const core = this.#core
    // The message is for a different incarnation of this node, or was sent by this node itself.
    if (message.to !== core.id || message.from === core.id) return
    if (message.term > core.term) {
      if (!acceptLaterTerm(core, message)) return
    } else if (message.term < core.term) {
      handleEarlierTerm(core, message)
      return
    }
    handleMessage(core, message)
  }

  /**
   * Appends one entry per command if this node is the leader, or rejects all commands. `index` is the last entry's. The log takes ownership
   * of the arrays. An accepted command is not committed yet. If the leader changes, it may be lost or still be committed later. A `note` is
   * appended before them, as the data of a no-op.
   */
  propose(commands: readonly Uint8Array[], note: Uint8Array | null = null): ProposeResult {
    assert(commands.length > 0 || note !== null, 'a proposal holds at least one command or a note')
    return proposeCommands(this.#core, commands, note)
  }

  /** Appends a membership change if this node is the leader. It takes effect immediately and is complete when its index is committed. */
  proposeMembership(change: MembershipChange): MembershipResult {
    return proposeMembership(this.#core, change)
  }

  /**
   * Requests an index for a linearizable read. Results in exactly one ReadState with the same ID. On a follower, it arrives within about
   * 20 election timeouts. On a leader, it arrives by the time the leadership is lost. If LEADER_READS_MAX or FORWARDED_READS_MAX reads are
   * already waiting, the result is immediately null.
   */
  readIndex(requestId: number): void {
    requestRead(this.#core, requestId)
  }

  /**
   * Sets whether the owner wants this member to lead. If not, it ignores TimeoutNow, and only starts an election if no one else has been
   * elected for several election timeouts. A current leader keeps leading until the owner transfers the leadership.
   */
  setFit(isFit: boolean): void {
    this.#core.isFit = isFit
  }

  /** Sets the voters that should let others lead. A transfer without a target prefers the others, and they start elections later. */
  setAvoided(members: readonly MemberId[]): void {
    this.#core.avoided = members
  }

  get isTransferring(): boolean {
    return (this.#core.leadership?.transfer ?? null) !== null
  }

  /** Whether this member's latest election was a transfer. */
  get wasChosen(): boolean {
    return this.#core.isTransferCampaign
  }

  /** Sets which learners the leader can promote, or null for all. The others may lack something that is not in the log. */
  setPromotable(members: ReadonlySet<MemberId> | null): void {
    this.#core.promotable = members
  }

  /**
   * Starts transferring the leadership to `target` or to the best voter, and gives up after `electionsMax` election timeouts. Returns
   * false if this is not possible.
   */
  transferLeadership(target?: MemberId, electionsMax = 1): boolean {
    return startTransfer(this.#core, target, electionsMax)
  }

  /** Immediately starts an election with a PreVote. A single voter has won when this returns (first start of a one-node cluster, tests). */
  campaign(): void {
    campaign(this.#core, 'preVote')
  }

  /** Call this every now and then while a message from `member` takes long to arrive, because its heartbeats then have to wait. */
  receiving(member: MemberId): void {
    handleReceiving(this.#core, member)
  }

  /** Call this when the connection to `member` has broken. If it was the leader, a new one is elected sooner. */
  disconnected(member: MemberId): void {
    handleDisconnect(this.#core, member)
  }

  /** Whether a member has not been sent the commit index. It gets it with the next message, or after announceCommit(). */
  get hasUnsentCommit(): boolean {
    const core = this.#core
    return core.leadership !== null && hasUnsentCommit(core, core.leadership)
  }

  announceCommit(): void {
    this.#core.leadership?.announce(this.#core.commitIndex)
  }

  /** Call this when the log is durable up to `index`. `term` is the term of that entry, in case it has been replaced in the meantime. */
  persisted(index: LogIndex, term: Term): void {
    const core = this.#core
    const isNews = core.noteDurable(index, term)
    const lead = core.leadership
    if (lead === null) return
    if (core.isTermDurable) lead.holdsMessages = false
    // The leader only counts its own copy now, not when it appended the entry (thesis §10.2.1).
    if (isNews) maybeCommit(core, lead)
  }

  /** Call this after trying to send `member` a snapshot. If `ok`, InstallSnapshot was delivered, and its response is pending. */
  snapshotFinished(member: MemberId, ok: boolean): void {
    const core = this.#core
    if (core.leadership !== null) handleSnapshotFinished(core, core.leadership, member, ok)
  }

  /** True if takeEffects() would return anything. */
  hasEffects(): boolean {
    const { outbox, leadership } = this.#core
    return !outbox.isEmpty || (leadership !== null && hasPending(this.#core, leadership))
  }

  /**
   * The effects since the last call. AppendEntries messages are created here, so the longer the owner waits, the more entries share a
   * message. A hard state replaces earlier ones.
   */
  takeEffects(): Effects {
    const core = this.#core
    if (core.leadership !== null) sendPending(core, core.leadership)
    return core.outbox.take()
  }

  /** Entries up to this index can be applied once they are also durable on this node. */
  get commitIndex(): LogIndex {
    return this.#core.commitIndex
  }

  /** A leader can only answer reads when status().committedInTerm is true. readIndex() takes care of this. */
  get role(): Role {
    return this.#core.role
  }

  /** The current term. It may not be durable yet. */
  get term(): Term {
    return this.#core.term
  }

  /** The leader of the current term, as far as this node knows. */
  get leader(): MemberId | null {
    return this.#core.leader
  }

  /** The membership in effect now. */
  get membership(): Membership {
    return this.#core.memberships.current
  }

  /** The status for operators and metrics. Call this sparingly, because it creates a map. */
  status(): RaftStatus {
    const core = this.#core
    const lead = core.leadership
    const peers = new Map<MemberId, PeerStatus>()
    for (const peer of lead?.peerList ?? []) peers.set(peer.id, peer.status(core.nowTick, core.options.electionTicks))
    return {
      id: core.id,
      role: core.role,
      term: core.term,
      leader: core.leader,
      commitIndex: core.commitIndex,
      clusterCommitIndex: core.clusterCommitIndex,
      committing: core.hasCommits,
      lastIndex: core.log.lastIndex,
      membership: core.memberships.current,
      membershipIndex: core.memberships.currentIndex,
      committedInTerm: lead !== null && core.commitIndex >= lead.termStartIndex,
      storing: lead?.ownProgress.isStuck(core.nowTick, core.options.electionTicks) !== true,
      peers,
    }
  }

  /** The membership in effect at `index`, which must not be before the base of the log. */
  membershipAt(index: LogIndex): Membership {
    return this.#core.memberships.at(index)
  }
}

/** Adopts a later term (§5.1), unless the message must not change it. Returns whether to handle the message. */
function acceptLaterTerm(core: Core, message: Message): boolean {
  if (message.type === 'RequestVote') {
    // A leader that asks for votes has stepped down, even if its other messages still show that it is alive.
    if (message.from === core.leader) core.setLeader(null)
    // Removed or disconnected members must not depose a leader that the others still hear from (thesis §4.2.3, §9.6).
    if (core.hasLiveLeader && !message.leadershipTransfer) return false
    if (message.preVote) return true
  } else if (message.type === 'RequestVoteResponse' && message.preVote && message.voteGranted) {
    // The response contains the requested term, which has not started yet.
    return true
  }
  const isFromLeader = message.type === 'AppendEntries' || message.type === 'InstallSnapshot'
  core.becomeFollower(message.term, isFromLeader ? message.from : null)
  return true
}

/** A message from an earlier term changes nothing, but its sender learns the current term and can catch up (§5.1). */
function handleEarlierTerm(core: Core, message: Message): void {
  switch (message.type) {
    case 'AppendEntries':
    case 'InstallSnapshot':
      // With PreVote and CheckQuorum, a node whose term is ahead could get stuck. It cannot follow a leader with an earlier term, and
      // everyone who hears from that leader ignores its vote requests. The leader must therefore learn the later term.
      refuseStaleLeader(core, message.from)
      break
    case 'RequestVote':
      respondVote(core, message, false)
      break
    case 'ReadIndexRequest':
      handleReadIndexRequest(core, message)
      break
    case 'RequestVoteResponse':
    case 'AppendEntriesResponse':
    case 'InstallSnapshotResponse':
    case 'ReadIndexResponse':
    case 'TimeoutNow':
      break
    default:
      unreachable(message)
  }
}

/** Handles a message of the current term, or a PreVote for a later one. */
function handleMessage(core: Core, message: Message): void {
  const lead = core.leadership
  switch (message.type) {
    case 'RequestVote':
      handleRequestVote(core, message)
      break
    case 'RequestVoteResponse':
      handleRequestVoteResponse(core, message)
      break
    case 'AppendEntries':
      if (followLeader(core, message.from)) handleAppendEntries(core, message)
      break
    case 'InstallSnapshot':
      if (followLeader(core, message.from)) handleInstallSnapshot(core, message)
      break
    case 'AppendEntriesResponse':
      if (lead !== null) handleAppendEntriesResponse(core, lead, message)
      break
    case 'InstallSnapshotResponse':
      if (lead !== null) handleInstallSnapshotResponse(core, lead, message)
      break
    case 'TimeoutNow':
      handleTimeoutNow(core)
      break
    case 'ReadIndexRequest':
      handleReadIndexRequest(core, message)
      break
    case 'ReadIndexResponse':
      handleReadIndexResponse(core, message)
      break
    default:
      unreachable(message)
  }
}

/**
 * The sender has won the current term (§5.2), so candidates give up. If another leader already exists in this term, a voter has forgotten
 * its vote, and neither leader may commit anything else in it. Deposes both by starting the next term, and returns false.
 */
function followLeader(core: Core, leader: MemberId): boolean {
  if (core.leader === leader) return true
  if (core.leader !== null) {
    core.becomeFollower(core.term + 1, null)
    refuseStaleLeader(core, leader)
    return false
  }
  core.becomeFollower(core.term, leader)
  return true
}
