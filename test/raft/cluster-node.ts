// A node for cluster-fixture.ts: a Raft instance with an in-memory log, a simulated disk, and a state machine that records the
// commands that it applies.
import { MemoryLog } from '../support/memory/memory-log.ts'
import { Raft } from '../../src/raft/raft.ts'
import type {
  Entry,
  HardState,
  LogIndex,
  MemberId,
  Message,
  RaftOptions,
  ReadState,
  SnapshotMeta,
  Term,
} from '../../src/raft/types.ts'

export const TEST_RAFT_OPTIONS: Omit<RaftOptions, 'id' | 'randomInt'> = {
  heartbeatTicks: 1,
  electionTicks: 10,
  messageSizeBytesMax: 1024,
  inflightMessagesMax: 8,
  inflightSizeBytesMax: 16 * 1024,
  uncommittedSizeBytesMax: 64 * 1024,
  promotionLagEntriesMax: 2,
}

/** The durable data, which survives a crash. */
export interface Disk {
  readonly hardState: HardState
  readonly base: SnapshotMeta
  readonly entries: readonly Entry[]
  readonly state: State
}

interface State {
  readonly index: LogIndex
  /** The applied commands, in order. */
  readonly commands: readonly string[]
}

export interface Snapshot {
  readonly meta: SnapshotMeta
  readonly state: State
}

/** A pending disk write, and the messages to send when it is durable. */
export interface Write {
  readonly disk: Omit<Disk, 'state'>
  readonly messages: readonly Message[]
  readonly install: Snapshot | null
}

export class ClusterNode {
  readonly id: MemberId
  raft: Raft
  log: MemoryLog
  disk: Disk
  writes: Write[] = []
  /** The latest snapshot that was taken or installed. */
  snapshot: Snapshot | null = null
  /** Received snapshots, by index. Raft has not necessarily accepted them. */
  staged = new Map<LogIndex, Snapshot>()
  readStates: ReadState[] = []
  readonly options: RaftOptions

  constructor(options: RaftOptions, base: SnapshotMeta) {
    this.id = options.id
    this.options = options
    this.disk = {
      hardState: { term: 0, votedFor: null },
      base,
      entries: [],
      state: { index: base.index, commands: [] },
    }
    this.log = new MemoryLog()
    this.raft = this.#boot()
  }

  /**
   * Restarts with a log whose entries have these terms, as if earlier leaders had written them. `term`: the term of the node, which is at
   * least that of the last entry.
   */
  preload(terms: readonly number[], term = terms.at(-1) ?? 0): void {
    const entries = terms.map((entryTerm, i): Entry => {
      const data = new TextEncoder().encode(`x${i + 1}`)
      return { index: i + 1, term: entryTerm, kind: 'command', data }
    })
    this.disk = { ...this.disk, hardState: { term, votedFor: null }, entries }
    this.restart()
  }

  /** Restarts with only the durable data. */
  restart(): void {
    this.writes = []
    this.staged.clear()
    this.raft = this.#boot()
  }

  /** The applied commands. */
  get commands(): readonly string[] {
    return this.disk.state.commands
  }

  #boot(): Raft {
    const { hardState, base, entries, state } = this.disk
    this.log = new MemoryLog(base, entries)
    return new Raft(this.options, { hardState, base, commitIndex: Math.max(base.index, state.index) }, this.log)
  }
}

/** Returns the term of the entry at `index` on a disk, or undefined if there is none. */
export function termOn(disk: Omit<Disk, 'state'>, index: LogIndex): Term | undefined {
  const { base, entries } = disk
  return index === base.index ? base.term : entries[index - base.index - 1]?.term
}
