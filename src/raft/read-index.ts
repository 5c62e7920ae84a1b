// Linearizable reads without writing to the log (thesis §6.4). The leader remembers its commit index, confirms with a round of heartbeats
// that it is still the leader, and responds. The node that asked can read once it has applied all entries up to this index.
//
//   read 1 --> |                                    response to read 1
//              round 1 ----> voters ----> majority -|
//   read 2 ---------> waits                         round 2 ----> ...
//
// The order is important. A read joins a round that starts after the read has arrived, the index is taken at the start of the round, and
// only responses to this round or a later one count. This ensures that no later leader can have committed anything before the read started.
//
// A member's question needs no round if that member and the leader are a majority of the voters, as two of three are. The question proves
// what a response to a round would prove, without any clock:
//
//   1. The member was in the leader's term when it asked, which was after the read had started. The leader is still in it when it answers.
//      Terms only grow, and a vote is durable before it counts. So neither had voted in a later term when the read started.
//   2. The first leader of a later term has all entries that this one has committed, including one of this term. Only one membership change
//      can be uncommitted, so its configuration is this leader's latest or the one before. Their majorities overlap (thesis §4.1), so it
//      needs the vote of one of the two. It had therefore not been elected when the read started.
//   3. This leader has committed an entry in the current term, so its commit index includes all writes from before the read.
//
// Only the leader's latest configuration decides who counts. A question proves nothing about reads that started after it was sent, so it
// confirms no other read. A repeated one only repeats its own answer.
import { assert } from '../base/assert.ts'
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
  const lead = core.leadership
  if (lead === null) core.answerRead(read, null)
  else if (isConfirmedByQuestion(core, lead, message)) core.answerRead(read, core.commitIndex)
  else addRead(core, lead, read)
}

/** The three conditions at the top of this file. */
function isConfirmedByQuestion(core: Core, lead: Leadership, { from, term }: ReadIndexRequest): boolean {
  assert(term <= core.term, 'a question from a later term ends the leadership')
  return term === core.term && lead.isMajorityWith(from) && core.commitIndex >= lead.termStartIndex
}

/** Handles the leader's response. If it is too late, the read has already been answered with null. */
export function handleReadIndexResponse(core: Core, { readIndex, requestId: wireId, term }: ReadIndexResponse): void {
  assert(term === core.term, 'only a response of the current term counts')
  const requestId = core.forwardedReads.take(wireId)
  if (requestId === undefined) return
  // The index is committed, so the read does not have to wait for a message that says so. If the entry there comes from this leader, the
  // logs are equal up to it (§5.3, Log Matching). Otherwise, the commit index arrives with the missing entries.
  if (readIndex !== null && readIndex > core.commitIndex && core.log.termAt(readIndex) === term)
    core.commitIndex = readIndex
  core.outbox.answerRead(requestId, readIndex)
}

/**
 * Starts a round if one is due (see LeaderReads.isRoundDue). Returns whether to send messages to the voters. Until a leader has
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

/** Answers the reads of all rounds that a majority has responded to. */
export function confirmReads(core: Core, lead: Leadership): void {
  const { reads } = lead
  if (!reads.isRoundInFlight) return
  for (const round of reads.takeConfirmed(lead.quorumReadRound())) {
    for (const read of round.reads) core.answerRead(read, round.readIndex)
  }
}

function addRead(core: Core, lead: Leadership, read: WaitingRead): void {
  if (!lead.reads.add(read)) core.answerRead(read, null)
}
