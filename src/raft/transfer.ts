// Leadership transfer (thesis §3.10): stop accepting proposals, let the target catch up, and tell it to start an election. This is safe,
// because the target still has to win an ordinary election. If it does not start one, this leader continues.
import type { Core } from './core.ts'
import type { Leadership } from './leadership.ts'
import type { Progress } from './progress.ts'
import { sendTimeoutNow } from './replicate.ts'
import type { MemberId } from './types.ts'

/**
 * A voter that is at most this far behind is as good a target as any other. This is about one batch of proposals, which will have arrived
 * by the time the current ones are complete.
 */
const TARGET_LAG_ENTRIES_MAX = 1_024

/** Starts a transfer and cancels one to a different member. Returns false if there is no suitable member. */
export function startTransfer(core: Core, target: MemberId | undefined, electionsMax: number): boolean {
  const lead = core.leadership
  if (lead === null) return false
  if (target === undefined && lead.transfer !== null) return true
  const peer = target === undefined ? bestTarget(core, lead) : lead.peers.get(target)
  // A learner cannot win. A member that cannot store its vote would only block proposals for an election timeout.
  if (peer === undefined || !peer.isVoter || !peer.isStoring(core.nowTick, core.options.electionTicks)) return false
  // Repeating the request does not extend the transfer.
  if (lead.transfer?.target === peer.id) return true
  // From now on, the log does not grow, so that the target can reach its end.
  lead.transfer = { target: peer.id, endsAtTick: core.nowTick + electionsMax * core.options.electionTicks }
  lead.appendDue = true
  maybeSendTimeoutNow(core, lead)
  return true
}

/** Tells the target to start an election once it has the leader's whole log. No one with a longer log can then reject it (§5.4.1). */
export function maybeSendTimeoutNow(core: Core, lead: Leadership): void {
  if (lead.transfer === null) return
  const peer = lead.peers.get(lead.transfer.target)
  if (peer?.matchIndex === core.log.lastIndex) sendTimeoutNow(core, lead, peer.id)
}

/** Accepts proposals again if the target has not taken over in time (thesis §3.10). */
export function expireTransfer(core: Core, lead: Leadership): void {
  if (lead.transfer === null) return
  if (core.nowTick < lead.transfer.endsAtTick) return
  lead.failedTargets.add(lead.transfer.target)
  lead.transfer = null
}

/**
 * Chooses the target: the first by name among the voters that store entries and are close to the end of the log, or else the closest one.
 * Rolling restarts (for example of a StatefulSet) go from the last node to the first, so the leadership moves least often if it goes to the
 * node that restarts last. Avoided members come later. Those that have failed to take over are tried last, so that each gets its turn.
 */
function bestTarget(core: Core, lead: Leadership): Progress | undefined {
  const isNear = (peer: Progress): boolean => core.log.lastIndex - peer.matchIndex <= TARGET_LAG_ENTRIES_MAX
  const isBetter = (peer: Progress, best: Progress): boolean => {
    if (lead.failedTargets.has(peer.id) !== lead.failedTargets.has(best.id)) return lead.failedTargets.has(best.id)
    if (core.avoided.includes(peer.id) !== core.avoided.includes(best.id)) return core.avoided.includes(best.id)
    if (isNear(peer) && isNear(best)) return isBefore(peer.id, best.id)
    return peer.matchIndex > best.matchIndex
  }
  let best: Progress | undefined
  for (const peer of lead.voterPeers) {
    if (!peer.isStoring(core.nowTick, core.options.electionTicks)) continue
    if (best === undefined || isBetter(peer, best)) best = peer
  }
  // All members have been tried, so start over.
  if (best !== undefined && lead.failedTargets.has(best.id)) lead.failedTargets.clear()
  return best
}

/** Compares names that end in numbers, so that node-2 comes before node-10. */
function isBefore(id: MemberId, other: MemberId): boolean {
  return id.length === other.length ? id < other : id.length < other.length
}
