// Membership tasks in addition to replication. The leader admits new nodes and notifies removed ones. Every member keeps its own address up
// to date, and stops starting elections after being told that it has been removed.
import { findMember, votersOf } from '../../raft/membership.ts'
import { joinRequest } from './joining.ts'
import type { PeerRequestOf, PeerResponseTo } from '../peer-messages.ts'
import type { PeerIdentity } from '../ports.ts'
import type { MemberParts } from './member-parts.ts'
import type { Member, MemberId, MembershipChange, RaftStatus } from '../../raft/types.ts'
import { nodeIdOf } from '../identity/address-book.ts'
import type { ClusterTime } from '../reports/cluster-time.ts'

/** How often this node checks its own address in the membership and introduces itself to its peers. */
const ADDRESS_CHECK_INTERVAL_MS = 1_000
/** Minimum time between two notices to removed nodes. */
const REMOVED_NOTICE_INTERVAL_MS = 500
/**
 * How long a node refrains from starting elections after being told that it has been removed. This is limited, because the notice may come
 * from a deposed leader with an outdated membership, and the node's vote may be needed.
 */
const REMOVED_QUIET_MS = 10_000
/** A member without a known address gets this many checks to connect before a warning. */
const UNLISTED_CHECKS_MAX = 10

export class MembershipKeeper {
  readonly #parts: MemberParts
  readonly #time: ClusterTime
  #nextAddressCheckMs = 0
  #nextRemovedNoticeMs = 0
  #quietUntilMs = 0
  /** A node that is still joining is not in its own log either. */
  #wasListed = false
  /** For how many checks each member has had no known address. */
  #unlisted = new Map<MemberId, number>()
  #reportedTo: readonly Member[] = []

  constructor(parts: MemberParts, time: ClusterTime) {
    this.#parts = parts
    this.#time = time
  }

  start(): void {
    const { formats, versions } = this.#parts
    formats?.begin(versions.lowestKnownOf(this.#others()))
  }

  /** True if this node was recently told that it is no longer a member. */
  isQuiet(nowMs: number): boolean {
    return nowMs < this.#quietUntilMs
  }

  /** True if this node was told that it is no longer a member, or its log says so, and it has no leader. */
  get isRemoved(): boolean {
    const { identity, raft } = this.#parts
    const isListed = findMember(raft.membership, identity.memberId) !== undefined
    return raft.leader === null && (this.#quietUntilMs > 0 || (this.#wasListed && !isListed))
  }

  tick(nowMs: number): void {
    const isDue = nowMs >= this.#nextAddressCheckMs
    // A new member may become the leader right away.
    if (isDue || this.#parts.raft.membership.members !== this.#reportedTo) this.#reportVersions()
    if (!isDue) return
    this.#nextAddressCheckMs = nowMs + ADDRESS_CHECK_INTERVAL_MS
    this.#wasListed ||= findMember(this.#parts.raft.membership, this.#parts.identity.memberId) !== undefined
    this.#correctOwnAddress()
    this.#introduce()
    this.#warnOfUnlisted()
    this.#keepFormats(nowMs)
  }

  #others(): MemberId[] {
    const { identity, raft } = this.#parts
    return raft.membership.members.map(({ id }) => id).filter((id) => id !== identity.memberId)
  }

  #keepFormats(monotonicMs: number): void {
    const { formats, options, raft, send, versions } = this.#parts
    if (formats === undefined) return
    const others = this.#others()
    formats.tick({ others, monotonicMs, timeMs: this.#time.nowMs, hasOneVoter: votersOf(raft.membership).length === 1 })
    if (Math.min(formats.commandVersion, versions.lowestOf(others)) >= options.commandVersion) return
    for (const to of others) send(to, formats.report)
  }

  /**
   * Followers do not normally communicate with each other, but each of them must know the current run of this node. Otherwise no one would
   * notice if its disk was rolled back while the leader is down. Any message is sufficient, because the connection identifies the sender.
   */
  #introduce(): void {
    for (const to of this.#others()) this.#parts.send(to, { type: 'Introduction' })
  }

  #warnOfUnlisted(): void {
    const { addresses, logger } = this.#parts
    const unlisted = this.#others().filter((id) => addresses.addressOf(id) === undefined)
    this.#unlisted = new Map(unlisted.map((id) => [id, (this.#unlisted.get(id) ?? 0) + 1]))
    for (const [id, checkCount] of this.#unlisted) {
      if (checkCount !== UNLISTED_CHECKS_MAX) continue
      logger.warn(
        { peer: nodeIdOf(id) },
        'a member is missing from cluster.yaml, so an election can fail. Add it and restart, or remove the member',
      )
    }
  }

  #reportVersions(): void {
    const { raft, send, versions } = this.#parts
    this.#reportedTo = raft.membership.members
    const others = this.#others()
    for (const to of others) send(to, versions.reportOn(others, to))
  }

  /** Responds to a node that wants to become a member, or to a member that has moved to a new address. */
  onJoinRequest(from: PeerIdentity, request: PeerRequestOf<'join'>): PeerResponseTo<'join'> {
    const { clock, clusterId, leadership, logger, observer, options, raft, requestTurn } = this.#parts
    const status = raft.status()
    const { leader, sinceMs } = leadership.current
    const isLeaderNew = leader !== 'self' || clock.monotonicMs() - sinceMs < options.electionTimeoutMs
    const plan = planJoin(status, from.memberId, request, isLeaderNew)
    if (plan.type === 'accepted') {
      return { type: 'join', accepted: true, clusterId, membership: status.membership }
    }
    if (plan.type === 'refused') return this.#refusal(plan.reason)
    const { change } = plan
    const result = raft.proposeMembership(change)
    logger.info({ change, result }, 'membership change for a node that asked to join')
    if (result.ok && change.type !== 'set_address') {
      const isRemoval = change.type === 'remove'
      const memberId = isRemoval ? change.id : from.memberId
      observer.onJoin({ type: isRemoval ? 'remove' : 'add', memberId, raftAddress: request.raftAddress })
    }
    requestTurn()
    return this.#refusal(result.ok || result.reason === 'pending' ? 'in_progress' : 'not_ready')
  }

  /** Handles a Raft message from a non-member. The leader notifies the node, so that it stops starting elections. */
  onStrangersMessage(from: PeerIdentity): void {
    const { clock, raft, transport } = this.#parts
    const nowMs = clock.monotonicMs()
    if (raft.role !== 'leader' || nowMs < this.#nextRemovedNoticeMs) return
    if (findMember(raft.membership, from.memberId) !== undefined) return
    this.#nextRemovedNoticeMs = nowMs + REMOVED_NOTICE_INTERVAL_MS
    transport.send(from.raftAddress, { type: 'RemovedNotice' })
  }

  /** A leader sends entries to this node, so it is still a member. */
  onAppendEntries(): void {
    this.#quietUntilMs = 0
  }

  /** Handles a notice from a peer that this node is no longer a member. */
  onRemovedNotice(from: PeerIdentity): void {
    if (this.#parts.raft.role === 'leader') return
    const nowMs = this.#parts.clock.monotonicMs()
    if (!this.isQuiet(nowMs)) {
      this.#parts.logger.error(
        { leader: from.memberId },
        'this node was removed from the cluster. To join again as a new member, move its data directory aside',
      )
    }
    this.#quietUntilMs = nowMs + REMOVED_QUIET_MS
  }

  #correctOwnAddress(): void {
    const { identity, options, raft, requestTurn, send } = this.#parts
    const leader = raft.leader
    if (leader === null) return
    const own = findMember(raft.membership, identity.memberId)
    if (own === undefined || own.raftAddress === options.raftAddress) return
    if (leader === identity.memberId) {
      raft.proposeMembership({ type: 'set_address', id: identity.memberId, raftAddress: options.raftAddress })
      requestTurn()
      return
    }
    // No one waits for the response. The change arrives with the log, and until then the request is repeated.
    send(leader, { type: 'Request', requestId: 0, request: joinRequest(this.#parts) })
  }

  #refusal(reason: JoinRefusal): PeerResponseTo<'join'> {
    const { addresses, raft } = this.#parts
    const leaderAddress = raft.leader === null ? null : (addresses.addressOf(raft.leader) ?? null)
    return { type: 'join', accepted: false, reason, leaderAddress }
  }
}

/** Why a node is not a member. */
type JoinRefusal = 'not_leader' | 'in_progress' | 'duplicate_node' | 'wrong_identity' | 'not_ready'

type JoinPlan =
  | { readonly type: 'accepted' }
  /** The next membership change needed. If more are needed, the node asks again. */
  | { readonly type: 'change'; readonly change: MembershipChange }
  | { readonly type: 'refused'; readonly reason: JoinRefusal }

/**
 * Decides how the leader handles a join request. Has no side effects. Plans one change at a time. `isLeaderNew`: the leader may not have
 * heard from all running members yet.
 */
export function planJoin(
  status: RaftStatus,
  from: MemberId,
  request: PeerRequestOf<'join'>,
  isLeaderNew = false,
): JoinPlan {
  const { memberId, nodeId, raftAddress } = request
  if (from !== memberId || nodeIdOf(memberId) !== nodeId) return { type: 'refused', reason: 'wrong_identity' }
  if (status.role !== 'leader') return { type: 'refused', reason: 'not_leader' }
  const isSettled = status.committedInTerm && status.membershipIndex <= status.commitIndex
  if (!isSettled) return { type: 'refused', reason: 'in_progress' }
  const { members } = status.membership
  const member = members.find((candidate) => candidate.id === memberId)
  if (member !== undefined) {
    if (member.raftAddress === raftAddress) return { type: 'accepted' }
    return { type: 'change', change: { type: 'set_address', id: memberId, raftAddress } }
  }
  const other = members.find((candidate) => nodeIdOf(candidate.id) === nodeId)
  if (other === undefined)
    return { type: 'change', change: { type: 'add_learner', member: { id: memberId, raftAddress } } }
  // Two running nodes with the same name are a configuration error. If the old member is down, assume that its disk is lost and replace it.
  const isAlive = other.id === status.id || status.peers.get(other.id)?.active === true
  if (isAlive) return { type: 'refused', reason: 'duplicate_node' }
  if (isLeaderNew) return { type: 'refused', reason: 'in_progress' }
  return { type: 'change', change: { type: 'remove', id: other.id } }
}
