// Elections (§5.2, §5.4.1) with a preceding PreVote (thesis §9.6): requesting, granting and counting votes.
//
//                 timeout                  PreVotes of                votes of a
//     follower ------------> preCandidate --a majority--> candidate --majority--> leader
//        ^  ^                    |   ^                       |  |                    |
//        |  |    rejected by a   |   |        timeout        |  |                    |
//        |  +------majority------+   +-----------------------+  |                    |
//        +---- a leader is heard, or a later term (core.ts) ----+--------------------+
//                                                                  or no quorum is heard (leader.ts)
//
// TimeoutNow turns a follower into a candidate directly. A learner never changes its role by itself.
import { assert } from '../base/assert.ts'
import type { Core } from './core.ts'
import { becomeLeader } from './leader.ts'
import { lastTermOf } from './log-search.ts'
import { voteResult } from './quorum.ts'
import type { MemberId, RequestVote, RequestVoteResponse } from './types.ts'

/** An unfit member lets others go first for this many election timeouts. If no one has won by then, only its log may be complete enough. */
const YIELDED_TIMEOUTS_MAX = 5

/** A response to a forwarded read counts for at least this many election timeouts, because it can be delayed by large messages. */
const READ_ANSWER_ELECTION_TIMEOUTS = 10

/** `preVote` checks whether an election could be won, without disturbing anyone. `transfer` was requested by the leader. */
export type Campaign = 'preVote' | 'vote' | 'transfer'

/**
 * Starts an election if this node can lead. See Core.isPromotable. A PreVote does not start a new term or use up this node's vote. A single
 * voter wins both steps immediately.
 */
export function campaign(core: Core, kind: Campaign): void {
  if (core.leadership !== null || !core.isPromotable) return
  // The node has given up on the old leader, so it can vote for others and must not redirect anyone to that leader.
  core.setLeader(null)
  core.resetElectionTimer()
  core.votes.clear()
  // Does not count while this node's vote is being removed, because it is then no longer a voter.
  core.votes.set(core.id, true)
  if (kind === 'preVote') {
    core.role = 'preCandidate'
  } else {
    core.role = 'candidate'
    core.enterTerm(core.term + 1)
    core.voteFor(core.id)
  }
  core.isTransferCampaign = kind === 'transfer'
  requestVotes(core)
  maybeFinish(core)
}

/** Handles the leader's request to start an election (thesis §3.10). */
export function handleTimeoutNow(core: Core): void {
  if (core.isFit) campaign(core, 'transfer')
}

/**
 * The connection to `member` has broken. If it is the leader, its process has probably ended, so there is no need to wait for the whole
 * timeout. If others still hear from it, the PreVote fails and nothing changes. The voters start one after another to avoid a split vote.
 */
export function handleDisconnect(core: Core, member: MemberId): void {
  if (core.leader !== member || core.leadership !== null) return
  core.setLeader(null)
  core.resetElectionTimer()
  const rank = core.voters.filter((voter) => voter !== member).indexOf(core.id)
  if (rank !== -1)
    core.electionTimeoutTicks = Math.min(core.electionTimeoutTicks, 1 + rank * core.options.heartbeatTicks)
}

/** Handles a tick on a non-leader (§5.2). */
export function tickElection(core: Core, mayCampaign: boolean): void {
  core.electionElapsedTicks++
  // The response was lost. The owner has asked again long before.
  if (core.nowTick % (READ_ANSWER_ELECTION_TIMEOUTS * core.options.electionTicks) === 0) {
    for (const requestId of core.forwardedReads.takeExpired()) core.outbox.answerRead(requestId, null)
  }
  // After a broken connection, this puts an avoided voter behind all others.
  const yieldedTicks = core.avoided.includes(core.id) ? core.voters.length * core.options.heartbeatTicks : 0
  if (
    core.electionElapsedTicks >=
    core.electionTimeoutTicks + yieldedTicks + (core.leader === null ? 0 : core.patienceTicks)
  ) {
    // Keep the leader that told the owner not to campaign. It no longer keeps this node from voting.
    if (!mayCampaign) return
    if (core.isPromotable && !yieldsTimeout(core)) {
      campaign(core, 'preVote')
    } else {
      // This node cannot win or should let others win, so it waits for a new leader.
      core.becomeFollower(core.term, null)
      core.resetElectionTimer()
    }
    return
  }
  const isRetryDue = core.electionElapsedTicks % core.options.heartbeatTicks === 0
  // Repeat the requests, because they may have been lost, or the receiver may still have trusted the old leader (§5.1, "retry RPCs").
  if (isRetryDue && (core.role === 'preCandidate' || core.role === 'candidate')) requestVotes(core)
}

function yieldsTimeout(core: Core): boolean {
  if (core.isFit || core.yieldedTimeouts >= YIELDED_TIMEOUTS_MAX) return false
  core.yieldedTimeouts++
  return true
}

/**
 * Handles a vote request for the current term, or a PreVote for the current or a later term. The sender does not have to be a known member.
 * A configuration that has not arrived here yet may have added it or made it a voter (thesis §4.2.3).
 */
export function handleRequestVote(core: Core, message: RequestVote): void {
  // The first candidate to ask gets the term's vote, and gets it again if it repeats the request, because the response may have been lost
  // (§5.2).
  const isVoteFree = core.votedFor === message.from || (core.votedFor === null && core.leader === null)
  // A PreVote is about a future term in which no votes have been cast. It is not binding, so several can be granted.
  const mayVote = isVoteFree || (message.preVote && message.term > core.term)
  const isGranted = mayVote && isLogUpToDate(core, message)
  if (isGranted && !message.preVote) {
    core.voteFor(message.from)
    // The timer is only reset if the vote is granted. Otherwise a candidate that cannot win could delay one that can (Figure 2).
    core.resetElectionTimer()
  }
  respondVote(core, message, isGranted)
}

/** Counts a response in the current election. Ignores responses from earlier ones. */
export function handleRequestVoteResponse(core: Core, message: RequestVoteResponse): void {
  if (core.role !== (message.preVote ? 'preCandidate' : 'candidate')) return
  // A granted PreVote repeats the request's term, which may be outdated.
  if (message.preVote && message.voteGranted && message.term !== core.term + 1) return
  // Only the first response counts, even if the request was repeated.
  if (!core.votes.has(message.from)) core.votes.set(message.from, message.voteGranted)
  maybeFinish(core)
}

/** Whether a candidate's log is at least as complete as this one. Compares the last term, then the length (§5.4.1). */
function isLogUpToDate(core: Core, { lastLogIndex, lastLogTerm }: RequestVote): boolean {
  const ownLastTerm = lastTermOf(core.log)
  return lastLogTerm > ownLastTerm || (lastLogTerm === ownLastTerm && lastLogIndex >= core.log.lastIndex)
}

/** Ends the election when its outcome can no longer change. */
function maybeFinish(core: Core): void {
  const result = voteResult(core.voters, core.votes)
  if (result === 'pending') return
  // Once a majority has refused, there is no point in waiting for the others. The next timeout starts a new attempt.
  if (result === 'lost') core.becomeFollower(core.term, null)
  else if (core.role === 'preCandidate') campaign(core, 'vote')
  else becomeLeader(core)
}

/** Sends a request to all voters that have not responded. */
function requestVotes(core: Core): void {
  const preVote = core.role === 'preCandidate'
  const leadershipTransfer = core.isTransferCampaign
  assert(preVote || core.votedFor === core.id, 'a candidate votes for itself')
  const lastLogIndex = core.log.lastIndex
  const lastLogTerm = lastTermOf(core.log)
  const term = preVote ? core.term + 1 : core.term
  for (const to of core.voters) {
    if (core.votes.has(to)) continue
    const type = 'RequestVote'
    const request = { type, from: core.id, to, term, preVote, lastLogIndex, lastLogTerm, leadershipTransfer } as const
    // A candidate has voted for itself. This vote must be durable before anyone acts on the request.
    if (preVote) core.outbox.send(request)
    else core.outbox.sendWhenDurable(request)
  }
}

/**
 * Responds to a request, also to one from an earlier term, so that the sender learns the current one (§5.1). A vote must be durable before it
 * counts. Otherwise a node could vote twice in the same term (§5.2, thesis §3.8).
 */
export function respondVote(core: Core, { from: to, term, preVote }: RequestVote, voteGranted: boolean): void {
  const isPreVoteGranted = preVote && voteGranted
  const response = {
    type: 'RequestVoteResponse',
    from: core.id,
    to,
    // A granted PreVote contains the requested term, so that the receiver does not adopt a term that has not started.
    term: isPreVoteGranted ? term : core.term,
    preVote,
    voteGranted,
  } as const
  if (isPreVoteGranted) core.outbox.send(response)
  else core.outbox.sendWhenDurable(response)
}
