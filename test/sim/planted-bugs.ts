// Known bugs that a test can add to the program, to prove that the simulation finds them.
import { Leadership } from '../../src/raft/leadership.ts'
import type { Entry, HardState, LogIndex, SnapshotMeta, Term } from '../../src/raft/types.ts'
import type { DurableLog } from '../../src/replication/ports.ts'
import { Forwarder } from '../../src/replication/proposals/forwarding.ts'
import { noLeader, PendingProposals } from '../../src/replication/proposals/pending-proposals.ts'
import { Fitness } from '../../src/replication/replica/fitness.ts'
import { ReadBarriers } from '../../src/replication/replica/reads.ts'
import { StateMachine } from '../../src/state/state-machine.ts'
import { PLANTED_CACHE_BUGS } from './planted-cache-bugs.ts'
import { PLANTED_REDIS_BUGS } from './planted-redis-bugs.ts'
import { PLANTED_SERVICE_BUGS } from './planted-service-bugs.ts'
import { PLANTED_STORE_BUGS } from './planted-store-bugs.ts'
import { replaceMethod } from './replace-method.ts'
import type { PlantedBug } from './world/sim-world.ts'

/** The leader commits entries as soon as it has stored them itself. */
const COMMIT_WITHOUT_MAJORITY: PlantedBug = {
  name: 'commit without majority',
  seed: 3,
  activate: () => replaceMethod(Leadership.prototype, 'quorumMatchIndex', () => (durableIndex) => durableIndex),
}

const READ_WITHOUT_CONFIRMATION: PlantedBug = {
  name: 'read without confirmation',
  seed: 1,
  activate: () => replaceMethod(ReadBarriers.prototype, 'barrier', () => () => Promise.resolve()),
}

const UNKNOWN_REPORTED_AS_FAILED: PlantedBug = {
  name: 'unknown outcome reported as a failure',
  seed: 21,
  activate: () =>
    replaceMethod(PendingProposals.prototype, 'reject', (original) => {
      return function rejectAsFailed(this: PendingProposals, proposal, error) {
        original.call(this, proposal, error.code === 'OUTCOME_UNKNOWN' ? noLeader() : error)
      }
    }),
}

/** Forwarded writes are sent again after the connection broke, although they may have arrived. */
const UNKNOWN_TRIED_AGAIN: PlantedBug = {
  name: 'write with an unknown outcome retried',
  seed: 26,
  activate: () =>
    replaceMethod(PendingProposals.prototype, 'reject', (original) => {
      return function retryInstead(this: PendingProposals, proposal, error) {
        if (proposal.state === 'sent' && error.code === 'OUTCOME_UNKNOWN') this.putBack([proposal])
        else original.call(this, proposal, error)
      }
    }),
}

/** A follower concludes that its writes were never logged, and sends them again. */
const OWN_WRITES_OVERLOOKED: PlantedBug = {
  name: 'own writes overlooked in the log',
  seed: 14,
  activate: () =>
    replaceMethod(Forwarder.prototype, 'onApplied', (original) => {
      return function withoutNotes(this: Forwarder, entries) {
        original.call(
          this,
          entries.map((entry) => ({ ...entry, kind: 'command' })),
        )
      }
    }),
}

const CUT_BEFORE_SYNC: PlantedBug = {
  name: 'log truncated before the state is synced',
  seed: 6,
  activate: () =>
    replaceMethod(StateMachine.prototype, 'sync', () => {
      return function pretendToSync(this: StateMachine) {
        return Promise.resolve(this.appliedIndex)
      }
    }),
}

/** A leader with a hanging disk does not step down. */
const KEPT_LEADERSHIP: PlantedBug = {
  name: 'leadership kept while the disk hangs',
  seed: 63,
  activate: () => replaceMethod(Fitness.prototype, 'tick', () => () => undefined),
}

/** Delegates all calls to the real log. Planted bugs override flush(). */
class PassingLog implements DurableLog {
  protected readonly inner: DurableLog

  constructor(inner: DurableLog) {
    this.inner = inner
  }

  get firstIndex(): LogIndex {
    return this.inner.firstIndex
  }

  get lastIndex(): LogIndex {
    return this.inner.lastIndex
  }

  get hardState(): HardState {
    return this.inner.hardState
  }

  get base(): SnapshotMeta {
    return this.inner.base
  }

  get durable(): { readonly index: LogIndex; readonly term: Term } {
    return this.inner.durable
  }

  get sizeBytes(): number {
    return this.inner.sizeBytes
  }

  termAt(index: LogIndex): Term | undefined {
    return this.inner.termAt(index)
  }

  entries(from: LogIndex, to: LogIndex, sizeBytesMax: number): Entry[] | undefined {
    return this.inner.entries(from, to, sizeBytesMax)
  }

  append(entries: readonly Entry[]): void {
    this.inner.append(entries)
  }

  truncateFrom(from: LogIndex): void {
    this.inner.truncateFrom(from)
  }

  resetTo(meta: SnapshotMeta): void {
    this.inner.resetTo(meta)
  }

  flush(hardState: HardState | null): Promise<{ index: LogIndex; term: Term }> {
    return this.inner.flush(hardState)
  }

  endSegment() {
    return this.inner.endSegment()
  }

  cutTo(base: SnapshotMeta): Promise<void> {
    return this.inner.cutTo(base)
  }

  close(): Promise<void> {
    return this.inner.close()
  }
}

/** Reports writes as durable before the disk has stored them. */
class HastyLog extends PassingLog {
  override async flush(hardState: HardState | null): Promise<{ index: LogIndex; term: Term }> {
    // This fails if the process dies or stops, which does not matter here.
    this.inner.flush(hardState).catch(() => undefined)
    return { index: this.lastIndex, term: this.termAt(this.lastIndex) ?? 0 }
  }
}

const ACK_BEFORE_FSYNC: PlantedBug = { name: 'acknowledge before fsync', seed: 10, wrapLog: (log) => new HastyLog(log) }

/** Stores entries, but not the term and the vote. */
class ForgetfulLog extends PassingLog {
  override flush(): Promise<{ index: LogIndex; term: Term }> {
    return this.inner.flush(null)
  }
}

const VOTE_NOT_PERSISTED: PlantedBug = { name: 'vote not persisted', seed: 30, wrapLog: (log) => new ForgetfulLog(log) }

/** Tells the client that a write was rejected because of full disks, but logs it anyway. */
const REFUSED_BUT_LOGGED: PlantedBug = {
  name: 'write rejected because of full disks, but logged',
  seed: 37,
  activate: () => {
    const refused = new Set<string>()
    const nameOf = (command: Uint8Array): string => Buffer.from(command).toString('base64')
    const undoRefusal = replaceMethod(StateMachine.prototype, 'refuseForRoom', (original) => {
      return function letPass(this: StateMachine, command, refusal) {
        if (original.call(this, command, refusal) !== undefined) refused.add(nameOf(command))
        return undefined
      }
    })
    const undoAnswer = replaceMethod(PendingProposals.prototype, 'resolve', (original) => {
      return function answerRefusal(this: PendingProposals, proposal, result) {
        const isRefused = refused.has(nameOf(proposal.command))
        original.call(this, proposal, isRefused ? { ok: false, code: 'DISK_FULL' } : result)
      }
    })
    return () => {
      undoRefusal()
      undoAnswer()
    }
  },
}

export const PLANTED_BUGS: readonly PlantedBug[] = [
  REFUSED_BUT_LOGGED,
  COMMIT_WITHOUT_MAJORITY,
  ACK_BEFORE_FSYNC,
  VOTE_NOT_PERSISTED,
  READ_WITHOUT_CONFIRMATION,
  UNKNOWN_REPORTED_AS_FAILED,
  UNKNOWN_TRIED_AGAIN,
  OWN_WRITES_OVERLOOKED,
  CUT_BEFORE_SYNC,
  KEPT_LEADERSHIP,
  ...PLANTED_SERVICE_BUGS,
  ...PLANTED_STORE_BUGS,
  ...PLANTED_REDIS_BUGS,
  ...PLANTED_CACHE_BUGS,
]
