// Linearizable reads without writing to the log (thesis §6.4). The leader remembers its commit index, confirms with a round of heartbeats
// that it is still the leader, and responds. The node that asked can read once it has applied all entries up to this index.
//
//   read 1 --> |                                    response to read 1
//              round 1 ----> voters ----> majority -|
//   read 2 ---------> waits                         round 2 ----> ...
//
// The order is important. A read joins a round that starts after the read has arrived, the index is taken at the start of the round, and
// only responses to this round or a later one count. This ensures that no later leader can have committed anything before the read started.
import type { Core } from './core.ts'
import type { Leadership } from './leadership.ts'
import type { WaitingRead } from './read-queue.ts'
import type { ReadIndexRequest, ReadIndexResponse } from './types.ts'

/** Requests a read for this node. The result is a ReadState, which is null if no one can confirm it. */
export function requestRead(core: Core, requestId: number): void {
  const lead = core.leadership
  if (lead !== null) {
    addRead(core, lead, { from: null, requestId })
    return
  }
  // A follower asks the leader for confirmation and then reads its own state (thesis §6.4, last paragraphs).
  const wireId = core.leader === null ? null : core.forwardedReads.add(requestId)
  if (core.leader === null || wireId === null) {
    core.outbox.answerRead(requestId, null)
    return
  }
  core.outbox.send({ type: 'ReadIndexRequest', from: core.id, to: core.leader, term: core.term, requestId: wireId })
}

/** Handles a request from another member. The response is also valid for a sender with an earlier term. */
export function handleReadIndexRequest(core: Core, message: ReadIndexRequest): void {
  const read: WaitingRead = { from: message.from, requestId: message.requestId }
  if (core.leadership === null) core.answerRead(read, null)
  else addRead(core, core.leadership, read)
}

/** Handles the leader's response. If it is too late, the read has already been answered with null. */
export function handleReadIndexResponse(core: Core, message: ReadIndexResponse): void {
  const requestId = core.forwardedReads.take(message.requestId)
  if (requestId !== undefined) core.outbox.answerRead(requestId, message.readIndex)
}

/**
 * Starts a round if there are waiting reads and no round is in progress. Returns whether to send messages to the voters. Until a leader has
 * committed an entry of its own term, it does not know which earlier entries are committed (thesis §6.4, step 1), so reads have to wait.
 */
export function maybeStartReadRound(core: Core, lead: Leadership): boolean {
  if (!isReadRoundDue(core, lead)) return false
  lead.reads.startRound(core.commitIndex)
  // A learner may be waiting for it, and gets no message of the round.
  lead.announce(core.commitIndex)
  // A single voter is a quorum by itself.
  confirmReads(core, lead)
  return lead.reads.isRoundInFlight
}

/** Whether maybeStartReadRound() would start a round. */
export function isReadRoundDue(core: Core, lead: Leadership): boolean {
  return lead.reads.isRoundDue && core.commitIndex >= lead.termStartIndex
}

/** Answers the reads of the current round when a majority has responded to it. */
export function confirmReads(core: Core, lead: Leadership): void {
  const { reads } = lead
  if (!reads.isRoundInFlight || lead.quorumReadRound() < reads.round) return
  for (const read of reads.takeConfirmed()) core.answerRead(read, reads.roundReadIndex)
}

function addRead(core: Core, lead: Leadership, read: WaitingRead): void {
  if (!lead.reads.add(read)) core.answerRead(read, null)
}
