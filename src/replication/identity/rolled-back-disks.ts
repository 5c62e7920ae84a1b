// Detects members that come back with less data than they have acknowledged, because their disk was rolled back or has lost writes. Their
// votes must not count, because a majority that includes them could be missing committed entries. They are notified and rejoin as new
// members.
//
// Every node detects a disk that is older than the latest run it has seen (PeerMemory). The leader also detects a disk that is missing
// entries that the member has acknowledged to this leader. docs/architecture/failures.md lists the cases that cannot be detected.
import { messageOf } from '../../base/errors.ts'
import type { LogIndex, MemberId, RaftStatus, Term } from '../../raft/types.ts'
import type { MemberRuns, PeerIdentity } from '../ports.ts'
import type { ReplicaDeps } from '../replica-options.ts'
import type { AddressBook } from './address-book.ts'

const RUN_ID_LENGTH = 8
/** Maximum number of messages waiting for their sender's run to be recorded. */
const MESSAGES_WAITING_MAX = 256
/** Minimum time between two notices, regardless of the recipient. */
const NOTICE_INTERVAL_MS = 200

/** Why a member that has received an OutdatedNotice must not use its data anymore. */
export const OUTDATED =
  'its disk has older data than the other members have seen from this node, for example because a volume snapshot was restored'

export const QUARANTINE_REMEDY =
  'restart the node to repair it. If this does not help, delete its data directory, and it will rejoin as a new member'

/** Records a new run of this node. This must happen before its peers learn about the run. */
export async function recordRun({ formats, identity, log, logger, random }: ReplicaDeps): Promise<void> {
  const index = log.lastIndex
  const logEnd = { term: log.hardState.term, index, lastTerm: log.termAt(index) ?? 0 }
  try {
    await identity.beginRun(random.uuid().slice(0, RUN_ID_LENGTH), logEnd, formats?.record)
  } catch (error) {
    // A node must be able to start with a full disk. It then continues its previous run.
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
    logger.warn({ reason: messageOf(error) }, 'could not record on disk that this node has started')
  }
}

export interface ReturningDeps extends Pick<ReplicaDeps, 'clock' | 'identity' | 'log' | 'logger' | 'transport'> {
  readonly addresses: AddressBook
  /** Undefined if this node is not a member itself. */
  readonly raft: () => RaftStatus | undefined
}

export class ReturningMembers {
  readonly #deps: ReturningDeps
  /** Runs that are missing entries they have acknowledged to this node. */
  readonly #refused = new Map<MemberId, string>()
  #nextNoticeMs = 0
  #waitingCount = 0

  constructor(deps: ReturningDeps) {
    this.#deps = deps
  }

  /** Calls `deliver` if messages from `from` can be accepted, either immediately or as soon as its run has been recorded. */
  whenCounted(from: PeerIdentity, deliver: () => void): void {
    const { memberId, runs } = from
    const { addresses, identity, logger } = this.#deps
    const verdict = runs === undefined ? 'known' : identity.peers.judge(memberId, runs)
    if (runs === undefined || verdict === 'known') deliver()
    else if (verdict === 'outdated' || this.#lacksPromises(memberId, runs)) this.#tell(from, runs)
    // If the disk hangs, messages are dropped. Raft resends them.
    else if (this.#waitingCount < MESSAGES_WAITING_MAX) {
      this.#waitingCount++
      void identity.peers.remember(identity.clusterId, memberId, runs, logger, addresses.placeOf(from)).then(() => {
        this.#waitingCount--
        deliver()
      })
    }
  }

  #lacksPromises(member: MemberId, runs: MemberRuns): boolean {
    const run = runs.ids.at(-1) ?? ''
    if (this.#refused.get(member) === run) return true
    const { log, raft: raftOf } = this.#deps
    const raft = raftOf()
    const matchIndex = raft?.role === 'leader' ? (raft.peers.get(member)?.matchIndex ?? 0) : 0
    const matchTerm = log.termAt(matchIndex) ?? 0
    if (raft === undefined || !isBehind(runs.logEnd, { term: raft.term, matchIndex, matchTerm })) return false
    this.#refused.set(member, run)
    return true
  }

  #tell({ memberId, raftAddress }: PeerIdentity, runs: MemberRuns): void {
    const { clock, logger, transport } = this.#deps
    const nowMs = clock.monotonicMs()
    if (nowMs < this.#nextNoticeMs) return
    this.#nextNoticeMs = nowMs + NOTICE_INTERVAL_MS
    logger.warn(
      { member: memberId, run: runs.number },
      'a member came back with older data than before, so its votes do not count',
    )
    // A different run at the same address ignores the notice.
    transport.send(raftAddress, { type: 'OutdatedNotice', run: runs.ids.at(-1) ?? '' })
  }
}

/**
 * Whether a log that ended at `logEnd` when its member started is missing entries that the member has acknowledged to the leader of `term`.
 * These are all entries up to `matchIndex`, which has the term `matchTerm`. Has no side effects.
 */
export function isBehind(
  logEnd: MemberRuns['logEnd'],
  leader: { readonly term: Term; readonly matchIndex: LogIndex; readonly matchTerm: Term },
): boolean {
  const { matchIndex, matchTerm, term } = leader
  // A leader that has been replaced without noticing does not know which entries its successor has removed from the member's log.
  if (matchIndex === 0 || logEnd.term > term) return false
  // A member that has acknowledged an entry in a term has stored the term durably, and only a later leader can change the log up to that
  // entry.
  return logEnd.term < term || logEnd.index < matchIndex || logEnd.lastTerm < matchTerm
}
