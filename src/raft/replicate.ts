// How a leader appends entries, and everything that it sends (§5.3): entries, heartbeats, commit indexes and requests to send a snapshot.
// Messages are created when the owner takes the effects, so that they include everything proposed and received by then.
//
// There are no separate timers for retries. Lost messages are detected at the next heartbeat, because the response shows the actual state
// of the member's log:
//
//   lost entries           the heartbeat is rejected, and probing starts again from the last match
//   lost acknowledgment   the response to the heartbeat includes it
//   lost commit index      every message contains the latest one
//   lost round of reads    every message contains the latest one
import type { Core } from './core.ts'
import type { Leadership } from './leadership.ts'
import type { Progress } from './progress.ts'
import { isReadRoundDue, maybeStartReadRound } from './read-index.ts'
import type { Entry, LogIndex, MemberId, Message, Term, EntryKind, ProposeResult } from './types.ts'
import { ENTRY_OVERHEAD_BYTES } from './leadership.ts'

const NO_ENTRIES: readonly Entry[] = []

/**
 * Sends members what they need: the entries that fit into their windows, the announced commit index, and a new round of reads if necessary.
 */
export function sendPending(core: Core, lead: Leadership): void {
  const isRoundStarted = maybeStartReadRound(core, lead)
  if (!lead.appendDue && !isRoundStarted) return
  lead.appendDue = false
  for (const peer of lead.peerList) {
    const isEmptySent = sendEntries(core, lead, peer)
    // Messages with entries also include the round, but their responses have to wait for the disk. An empty message gets an immediate
    // response.
    if (isRoundStarted && peer.isVoter && !isEmptySent) sendEmpty(core, lead, peer)
  }
  lead.dropBatch()
}

/** Whether sendPending() would send anything. May return false if only a snapshot is needed, because the next heartbeat will request it. */
export function hasPending(core: Core, lead: Leadership): boolean {
  if (isReadRoundDue(core, lead)) return true
  return (
    lead.appendDue &&
    lead.peerList.some((peer) => peer.canSend && (hasEntries(core, peer) || lacks(peer, lead.announcedIndex)))
  )
}

/** Whether announcing the commit index would send anything. */
export function hasUnsentCommit(core: Core, lead: Leadership): boolean {
  return lead.peerList.some((peer) => peer.canSend && lacks(peer, core.commitIndex))
}

/** Sends heartbeats to all members, including paused ones (§5.2). Their responses end the pauses. */
export function sendHeartbeats(core: Core, lead: Leadership): void {
  for (const peer of lead.peerList) sendEmpty(core, lead, peer)
}

/** Sends entries until `peer` has all of them or its window is full. Returns whether an empty message was sent. */
function sendEntries(core: Core, lead: Leadership, peer: Progress): boolean {
  // The next entries have been removed from the log. Messages in flight cannot change this, and if they are lost, there will be no response
  // at all.
  if (peer.state === 'replicate' && peer.nextIndex < core.log.firstIndex) requestSnapshot(core, peer)
  while (peer.canSend) {
    if (!hasEntries(core, peer)) {
      if (!lacks(peer, lead.announcedIndex)) return false
      sendEmpty(core, lead, peer)
      return true
    }
    if (!sendBatch(core, lead, peer)) return false
  }
  return false
}

function hasEntries(core: Core, peer: Progress): boolean {
  return peer.nextIndex <= core.log.lastIndex
}

/** Members that are being probed receive the commit index with the probes and heartbeats, so they do not need an additional message. */
function lacks(peer: Progress, commitIndex: LogIndex): boolean {
  return peer.state === 'replicate' && peer.commitSent < commitIndex
}

/** Sends a message with entries. Returns false if the entries have been removed from the log. */
function sendBatch(core: Core, lead: Leadership, peer: Progress): boolean {
  const prevLogTerm = core.log.termAt(peer.nextIndex - 1)
  const batch = prevLogTerm === undefined ? undefined : lead.batchFrom(core.log, peer.nextIndex)
  if (prevLogTerm === undefined || batch === undefined) {
    requestSnapshot(core, peer)
    return false
  }
  const lastIndex = peer.nextIndex - 1 + batch.entries.length
  sendAppend(core, lead, peer, { prevLogIndex: peer.nextIndex - 1, prevLogTerm, entries: batch.entries })
  peer.sent(lastIndex, batch.sizeBytes, core.nowTick)
  return true
}

/**
 * Sends an AppendEntries message without entries. It refers to the entry before the next one, so that a lost message results in a rejection
 * one heartbeat later. If that entry has been removed, the message refers to the start of the log. No member rejects this, and the response
 * shows how much of its log is committed.
 */
function sendEmpty(core: Core, lead: Leadership, peer: Progress): void {
  const prevLogIndex = peer.nextIndex - 1
  const prevLogTerm = core.log.termAt(prevLogIndex)
  const prev = prevLogTerm === undefined ? { prevLogIndex: 0, prevLogTerm: 0 } : { prevLogIndex, prevLogTerm }
  sendAppend(core, lead, peer, { ...prev, entries: NO_ENTRIES })
}

/** The fields of AppendEntries that differ between heartbeats, probes and replication. */
interface Append {
  readonly prevLogIndex: LogIndex
  readonly prevLogTerm: Term
  readonly entries: readonly Entry[]
}

function sendAppend(core: Core, lead: Leadership, peer: Progress, append: Append): void {
  // The member only adopts the commit index as far as this message verifies its log (Figure 2, AppendEntries 5).
  peer.commitSent = Math.max(peer.commitSent, Math.min(core.commitIndex, append.prevLogIndex + append.entries.length))
  sendAsLeader(core, lead, {
    type: 'AppendEntries',
    from: core.id,
    to: peer.id,
    term: core.term,
    prevLogIndex: append.prevLogIndex,
    prevLogTerm: append.prevLogTerm,
    entries: append.entries,
    leaderCommit: core.commitIndex,
    readRound: lead.reads.round,
  })
}

/** The last step of a leadership transfer: lets the target skip its election timeout (thesis §3.10). */
export function sendTimeoutNow(core: Core, lead: Leadership, to: MemberId): void {
  sendAsLeader(core, lead, { type: 'TimeoutNow', from: core.id, to, term: core.term })
}

/** The leader sends messages while its own disk is still syncing (thesis §10.2.1), unless its term is not durable yet. */
function sendAsLeader(core: Core, lead: Leadership, message: Message): void {
  if (lead.holdsMessages) core.outbox.sendWhenDurable(message)
  else core.outbox.send(message)
}

/**
 * Asks the owner to send a snapshot (§7), but only once, because the member stays in the `snapshot` state until it responds or sending has
 * ended. A member that does not respond is probed first, because sending it a snapshot would fail. A member that is being removed does not
 * need one.
 */
function requestSnapshot(core: Core, peer: Progress): void {
  if (peer.isLeaving || !peer.isActive(core.nowTick, core.options.electionTicks)) {
    peer.becomeProbe(peer.nextIndex)
    peer.probePaused = true
    return
  }
  peer.becomeSnapshot()
  core.outbox.streamSnapshot(peer.id)
}

/**
 * Appends one entry of the current term for each item in `payloads`. Returns the index of the last one. The log keeps the arrays. A leader
 * never changes or removes existing entries (§5.3, Leader Append-Only). Nothing is sent until the effects are taken.
 */
export function appendAsLeader(
  core: Core,
  lead: Leadership,
  kind: EntryKind,
  payloads: readonly Uint8Array[],
): LogIndex {
  const { term } = core
  const firstIndex = core.log.lastIndex + 1
  core.append(payloads.map((data, offset) => ({ index: firstIndex + offset, term, kind, data })))
  lead.appendDue = true
  return core.log.lastIndex
}

/**
 * Appends all commands or none. Rejects them during a leadership transfer, so that the target can reach the end of the log (thesis §3.10),
 * and if too much data is uncommitted, so that a leader without a quorum does not fill up its memory and disk.
 */
export function proposeCommands(core: Core, commands: readonly Uint8Array[], note: Uint8Array | null): ProposeResult {
  const lead = core.leadership
  if (lead === null) return { ok: false, reason: 'not_leader' }
  if (lead.transfer !== null) return { ok: false, reason: 'transferring' }
  let sizeBytes = note === null ? 0 : note.length + ENTRY_OVERHEAD_BYTES
  for (const command of commands) sizeBytes += command.length + ENTRY_OVERHEAD_BYTES
  if (!lead.uncommitted.accepts(sizeBytes)) return { ok: false, reason: 'overloaded' }
  let index = note === null ? 0 : appendAsLeader(core, lead, 'noop', [note])
  if (commands.length > 0) index = appendAsLeader(core, lead, 'command', commands)
  lead.uncommitted.add(index, sizeBytes)
  return { ok: true, index, term: core.term }
}
