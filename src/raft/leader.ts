// A leader's work: its first entry, its ticks, and other members' responses (§5.2, §5.3). Responses can be delayed, repeated or reordered.
// An old response must never undo what a newer one has established.
import { assert } from '../base/assert.ts'
import { promoteCaughtUpLearner } from './change-membership.ts'
import { maybeCommit } from './commit.ts'
import type { Core } from './core.ts'
import { appendAsLeader, sendHeartbeats } from './replicate.ts'
import { Leadership } from './leadership.ts'
import { lastIndexWithTermAtMost } from './log-search.ts'
import type { Progress } from './progress.ts'
import { confirmReads } from './read-index.ts'
import { expireTransfer, maybeSendTimeoutNow } from './transfer.ts'
import type { AppendEntriesResponse, InstallSnapshotResponse, LogIndex, MemberId } from './types.ts'

/**
 * A delivered snapshot is considered lost after this many election timeouts without a response. This is generous, because replacing the
 * whole state takes a while, and resending the snapshot is harmless but expensive.
 */
const SNAPSHOT_ANSWER_ELECTION_TIMEOUTS = 10

/**
 * The leader appends a no-op after this many election timeouts without a new entry. This tests every member's disk even in an idle cluster,
 * before anyone relies on it.
 */
const IDLE_ELECTION_TIMEOUTS = 10

const EMPTY = new Uint8Array(0)

/** Becomes the leader. The no-op commits the entries of earlier terms, which cannot be committed by counting replicas (§5.4.2, §8). */
export function becomeLeader(core: Core): void {
  assert(core.role === 'candidate', `a ${core.role} cannot become the leader`)
  const lead = new Leadership(core.options, core.memberships.current, core.log.lastIndex, core.nowTick)
  core.leadership = lead
  core.role = 'leader'
  core.votes.clear()
  core.setLeader(core.id)
  // Sent with the next effects. This also tells everyone who the leader is (§5.2).
  const index = appendAsLeader(core, lead, 'noop', [EMPTY])
  assert(index === lead.termStartIndex, 'the no-op is the first entry of the term')
}

/** Handles a tick. Everything except expiring a transfer happens once per heartbeat interval. */
export function tickLeader(core: Core, lead: Leadership): void {
  expireTransfer(core, lead)
  lead.heartbeatElapsedTicks++
  if (lead.heartbeatElapsedTicks < core.options.heartbeatTicks) return
  lead.heartbeatElapsedTicks = 0
  if (!mayStayLeader(core, lead)) {
    // CheckQuorum: clients must not wait for a leader that cannot commit, and must not read from it (thesis §6.2).
    core.becomeFollower(core.term, null)
    return
  }
  noteDurableProgress(core, lead)
  promoteCaughtUpLearner(core, lead)
  // After a membership change, a round of reads may no longer need some of the voters it was waiting for.
  confirmReads(core, lead)
  for (const peer of lead.peerList) expireSnapshot(core, peer)
  sendHeartbeats(core, lead)
  // The message may have been lost, or the target was not ready to start an election when it arrived.
  maybeSendTimeoutNow(core, lead)
  lead.appendDue = true
}

/** Records which members keep storing entries, and makes sure that there is something to store. */
function noteDurableProgress(core: Core, lead: Leadership): void {
  const { lastIndex } = core.log
  lead.ownProgress.note(core.durableIndex, lastIndex, core.nowTick)
  for (const peer of lead.peerList) peer.durableProgress.note(peer.matchIndex, lastIndex, core.nowTick)
  if (lastIndex !== lead.idleIndex) {
    lead.idleIndex = lastIndex
    lead.idleSinceTick = core.nowTick
  }
  const isIdle = core.nowTick - lead.idleSinceTick >= IDLE_ELECTION_TIMEOUTS * core.options.electionTicks
  // An uncommitted entry has the same effect, and the log must not grow during a transfer.
  if (isIdle && core.commitIndex === lastIndex && lead.transfer === null) appendAsLeader(core, lead, 'noop', [EMPTY])
}

/** A new leader has one election timeout to get responses. After that, a majority must have responded within the last one. */
function mayStayLeader(core: Core, lead: Leadership): boolean {
  if (core.nowTick - lead.startedAtTick < core.options.electionTicks) return true
  return lead.isQuorumActive(core.nowTick - core.patienceTicks)
}

/** Handles a response to entries or a heartbeat in this term. Any response shows that the member is available and follows this leader. */
export function handleAppendEntriesResponse(core: Core, lead: Leadership, message: AppendEntriesResponse): void {
  const peer = lead.peers.get(message.from)
  // The member has been removed in the meantime, so its log no longer matters.
  if (peer === undefined) return
  peer.heardAtTick = core.nowTick
  if (message.readRound > peer.readRound) {
    // A rejection also confirms the leadership, because the member has responded in this term (thesis §6.4).
    peer.readRound = message.readRound
    confirmReads(core, lead)
  }
  if (message.success) handleMatch(core, lead, peer, message.matchIndex)
  else handleRefusal(core, lead, peer, message)
}

/** The snapshot was installed, or rejected because the member has newer data. In both cases its log matches up to `matchIndex`. */
export function handleInstallSnapshotResponse(core: Core, lead: Leadership, message: InstallSnapshotResponse): void {
  const peer = lead.peers.get(message.from)
  if (peer === undefined) return
  peer.heardAtTick = core.nowTick
  handleMatch(core, lead, peer, message.matchIndex)
  // The snapshot is too old, because the log has been truncated beyond it in the meantime. Probing will show that another one is needed.
  if (peer.state === 'snapshot') peer.becomeProbe(peer.matchIndex + 1)
}

/** Call this after trying to send a snapshot. If that failed, it is retried after the next heartbeat response. */
export function handleSnapshotFinished(core: Core, lead: Leadership, member: MemberId, ok: boolean): void {
  const peer = lead.peers.get(member)
  // Otherwise, the log has already caught up.
  if (peer === undefined || peer.state !== 'snapshot') return
  if (ok) {
    peer.snapshotDeliveredAtTick = core.nowTick
    return
  }
  peer.becomeProbe(peer.matchIndex + 1)
  // Wait for a response, so that a member that cannot accept snapshots at the moment is not sent one after another.
  peer.probePaused = true
}

/** The member's log is durable and equal to this one up to `matchIndex`. May end the leadership through maybeCommit(). */
function handleMatch(core: Core, lead: Leadership, peer: Progress, matchIndex: LogIndex): void {
  const { lastIndex, firstIndex } = core.log
  if (matchIndex > lastIndex) {
    // The member has committed more than this log contains. Leader Completeness (§5.4.3) rules this out, unless disks have lost
    // acknowledged data. In this case, no part of its log can be assumed to match. The member will notice the conflict in the entries that
    // it receives, and stop.
    peer.probePaused = false
    lead.appendDue = true
    return
  }
  const isNews = peer.acknowledge(matchIndex, core.nowTick)
  if (peer.state === 'probe') {
    peer.probePaused = false
    // The match has been found if something new matches, or if everything before the next entry does.
    if (isNews || peer.matchIndex === peer.nextIndex - 1) peer.becomeReplicate()
  } else if (peer.state === 'snapshot' && peer.matchIndex + 1 >= firstIndex) {
    // The log has caught up without the snapshot, or the snapshot was installed and its response was lost.
    peer.becomeReplicate()
  }
  // Even an old response can free space in the window or end a pause.
  lead.appendDue = true
  if (!isNews) return
  if (lead.transfer?.target === peer.id) maybeSendTimeoutNow(core, lead)
  if (peer.isVoter && matchIndex > core.commitIndex) maybeCommit(core, lead)
}

/** The member does not have a matching entry at the index in its response. Probe further back, or ignore the response if it is outdated. */
function handleRefusal(core: Core, lead: Leadership, peer: Progress, message: AppendEntriesResponse): void {
  const { firstIndex, lastIndex } = core.log
  // No entry with a term later than the hint's can match, because the member has none up to that index (§5.3, last paragraphs).
  const probeIndex = lastIndexWithTermAtMost(
    core.log,
    firstIndex - 1,
    Math.min(message.hintIndex, lastIndex),
    message.hintTerm,
  )
  // Only a response to the latest probe ends the pause. Probes can be large, and one response is enough.
  if (peer.refuse(message.matchIndex, probeIndex)) lead.appendDue = true
}

/** Gives up on a delivered snapshot that is not acknowledged. If still needed, it is sent again. */
function expireSnapshot(core: Core, peer: Progress): void {
  if (peer.snapshotDeliveredAtTick === null) return
  const waitedTicks = core.nowTick - peer.snapshotDeliveredAtTick
  if (waitedTicks >= SNAPSHOT_ANSWER_ELECTION_TIMEOUTS * core.options.electionTicks)
    peer.becomeProbe(peer.matchIndex + 1)
}
