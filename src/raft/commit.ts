// The commit rule (§5.3, §5.4.2), and what the leader does after a commit.
//
//   index     1   2   3   4   5   6         term 3 starts at index 5 (its no-op)
//   term      1   1   2   2   3   3
//   on a majority ............^             commitIndex becomes 5. If only 4 were on a majority, it would not change
import type { Core } from './core.ts'
import type { Leadership } from './leadership.ts'
import { sendPending, sendTimeoutNow } from './replicate.ts'

/**
 * Advances the commit index as far as a majority of the current configuration allows, even if that configuration is not committed itself
 * (thesis §4.1). May end the leadership. See finishOwnRemoval().
 */
export function maybeCommit(core: Core, lead: Leadership): void {
  const index = lead.quorumMatchIndex(core.durableIndex)
  // §5.4.2: the leader only counts replicas for entries of its own term. Earlier entries are committed together with them. An earlier entry
  // could still be overwritten even if it is on a majority (Figure 8).
  if (index < lead.termStartIndex || index <= core.commitIndex) return
  const isChangeDone = core.commitIndex < core.memberships.currentIndex && index >= core.memberships.currentIndex
  core.commitIndex = index
  lead.uncommitted.committed(index)
  if (isChangeDone) finishChange(core, lead)
}

/** Called when the latest configuration has been committed. Removed members receive one more message and are then forgotten. */
function finishChange(core: Core, lead: Leadership): void {
  lead.announce(core.commitIndex)
  sendPending(core, lead)
  lead.dropLeaving()
  if (!lead.selfIsVoter) finishOwnRemoval(core, lead)
}

/**
 * The leader steps down once the configuration that removes its vote has been committed, not earlier (thesis §4.2.2). It tells a member
 * that has the whole log to start an election immediately, which saves the cluster an election timeout.
 */
function finishOwnRemoval(core: Core, lead: Leadership): void {
  // No log is longer, so no voter can reject this member (§5.4.1).
  const successor = lead.voterPeers.find((peer) => peer.matchIndex === core.log.lastIndex)
  if (successor !== undefined) sendTimeoutNow(core, lead, successor.id)
  core.becomeFollower(core.term, null)
}
