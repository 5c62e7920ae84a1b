// Membership changes on the leader (thesis §4): when a change can be proposed, and the automatic promotion of learners. For the effect of a
// change on the membership, see membership.ts. For its effect on the leader's bookkeeping, see leadership.ts.
import type { Core } from './core.ts'
import { appendAsLeader } from './replicate.ts'
import type { Leadership } from './leadership.ts'
import { changedMembership, encodeMembership, findMember, votersOf } from './membership.ts'
import type { Progress } from './progress.ts'
import { highestOnMajority } from './quorum.ts'
import type { Membership, MembershipChange, MembershipResult } from './types.ts'

/** Number of consecutive heartbeat rounds in which a learner must be close to the leader's log before it is promoted (thesis §4.2.1). */
const CAUGHT_UP_ROUNDS_MIN = 2

/**
 * Appends the configuration that results from `change`. It takes effect immediately (thesis §4.1). Temporary reasons for a rejection are
 * checked before permanent ones, so a caller that retries on `pending` sees the others later.
 */
export function proposeMembership(core: Core, change: MembershipChange): MembershipResult {
  const lead = core.leadership
  if (lead === null) return { ok: false, reason: 'not_leader' }
  if (lead.transfer !== null) return { ok: false, reason: 'transferring' }
  if (!isChangeAllowed(core, lead)) return { ok: false, reason: 'pending' }
  const membership = changedMembership(core.memberships.current, change)
  if (typeof membership === 'string') return { ok: false, reason: membership }
  if (change.type === 'promote' && !isCaughtUp(core, lead.peers.get(change.id))) {
    return { ok: false, reason: 'not_caught_up' }
  }
  const takesVote = votersOf(membership).length < core.voters.length
  if (takesVote && !isQuorumProved(core, lead, membership)) return { ok: false, reason: 'quorum_unproved' }
  const index = appendAsLeader(core, lead, 'membership', [encodeMembership(membership)])
  return { ok: true, index, term: core.term }
}

/**
 * Promotes a learner that has kept up for long enough. Called once per heartbeat round. A single check would not be sufficient, because a
 * learner that falls behind again would become a voter that the cluster has to wait for.
 */
export function promoteCaughtUpLearner(core: Core, lead: Leadership): void {
  let candidate: Progress | undefined
  for (const peer of lead.peerList) {
    const isKeepingUp = !peer.isVoter && isCaughtUp(core, peer)
    peer.caughtUpRounds = isKeepingUp ? peer.caughtUpRounds + 1 : 0
    // A learner that was demoted on purpose is not promoted automatically.
    const isReady = peer.caughtUpRounds >= CAUGHT_UP_ROUNDS_MIN
    if (isReady && findMember(core.memberships.current, peer.id)?.demoted !== true) candidate ??= peer
  }
  // If another change is pending, this is rejected and retried in the next round.
  if (candidate !== undefined) proposeMembership(core, { type: 'promote', id: candidate.id })
}

/**
 * Only one change is allowed at a time, even if the leader changes. The latest configuration in the log and an entry of the current term
 * must both be committed. Without the second condition, two leaders could each have a majority of a different configuration (Ongaro's
 * correction of July 2015 to thesis §4.1).
 */
function isChangeAllowed(core: Core, lead: Leadership): boolean {
  return core.memberships.currentIndex <= core.commitIndex && core.commitIndex >= lead.termStartIndex
}

/** The cluster must not have to wait for the log of a new voter (thesis §4.2.1). */
function isCaughtUp(core: Core, peer: Progress | undefined): boolean {
  if (peer === undefined || peer.state !== 'replicate') return false
  if (core.promotable !== null && !core.promotable.has(peer.id)) return false
  if (!peer.isStoring(core.nowTick, core.options.electionTicks)) return false
  return core.log.lastIndex - peer.matchIndex <= core.options.promotionLagEntriesMax
}

/**
 * Whether a majority of the remaining voters stores entries and is almost up to date, based on what is durable. If a voter were removed
 * while another one is unavailable, the cluster might no longer be able to commit anything, including the removal.
 */
function isQuorumProved(core: Core, lead: Leadership, membership: Membership): boolean {
  // Under load, followers are always slightly behind. Entries in flight do not make a removal dangerous. But a new leader needs time
  // to notice a voter that is stuck, so each must have stored an entry of this term.
  const enough = Math.max(core.commitIndex - core.options.promotionLagEntriesMax, lead.termStartIndex)
  const proofs = votersOf(membership).map((id) => {
    if (id === core.id) return core.durableIndex >= enough ? 1 : 0
    const peer = lead.peers.get(id)
    if (peer === undefined || !peer.isStoring(core.nowTick, core.options.electionTicks)) return 0
    return peer.matchIndex >= enough ? 1 : 0
  })
  return highestOnMajority(proofs) === 1
}
