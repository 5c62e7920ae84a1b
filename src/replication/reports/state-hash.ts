// Detects replicas that have diverged. Since replicas are deterministic, this can only be caused by a bug or by damage that no checksum has
// detected. The leader itself can be affected.
//
//   member --its hash at a checkpoint--> leader: compares the hashes of all voters at that index
//   leader --hash of a majority--------> members: members with a different hash have diverged, including the leader itself
//
// Each checkpoint includes all earlier ones, so a lost message or a change of leader only delays the detection until the next checkpoint.
import type { Log } from '../../base/log.ts'
import { majorityOf } from '../../raft/quorum.ts'
import type { LogIndex, MemberId } from '../../raft/types.ts'
import type { ReplicatedState, ClusterMembers } from '../ports.ts'
import type { PeerMessageOf } from '../peer-messages.ts'
import type { ReplicaOptions } from '../replica-options.ts'

/** Maximum number of checkpoints that are tracked: majority hashes this node has not reached yet, and reports collected by the leader. */
const CHECKPOINTS_MAX = 8

export interface StateHashDeps extends ClusterMembers<PeerMessageOf<'StateHash'>> {
  readonly state: Pick<ReplicatedState, 'appliedIndex' | 'hashAt'>
  readonly logger: Log
  readonly options: Pick<ReplicaOptions, 'stateHashIntervalEntries'>
  /** Called if the state differs from that of most members. The node must then stop serving requests. */
  readonly onDivergence: (reason: string) => void
}

export class StateHashes {
  readonly #deps: StateHashDeps
  /** Majority hash by checkpoint. */
  readonly #expected = new Map<LogIndex, number>()
  /** Reported hashes by checkpoint and member. */
  readonly #reports = new Map<LogIndex, Map<MemberId, number>>()
  #newestCheckpoint: LogIndex

  constructor(deps: StateHashDeps) {
    this.#deps = deps
    this.#newestCheckpoint = this.#checkpointAt(deps.state.appliedIndex)
  }

  /** Call this when entries have been applied. Reports new checkpoints and compares them with known majority hashes. */
  onApplied(): void {
    const { options, state } = this.#deps
    const intervalEntries = options.stateHashIntervalEntries
    const checkpoint = this.#checkpointAt(state.appliedIndex)
    if (checkpoint === this.#newestCheckpoint) return
    let passed = Math.max(this.#newestCheckpoint, checkpoint - CHECKPOINTS_MAX * intervalEntries) + intervalEntries
    this.#newestCheckpoint = checkpoint
    for (; passed <= checkpoint; passed += intervalEntries) {
      const hash = state.hashAt(passed)
      const expected = this.#expected.get(passed)
      if (expected !== undefined) this.#compare(passed, expected)
      if (hash !== undefined) this.#report({ type: 'StateHash', index: passed, hash })
    }
    for (const index of this.#expected.keys()) if (index <= checkpoint) this.#expected.delete(index)
  }

  /** Handles a member's report or the leader's majority hash. Ignores messages from anyone else, which are outdated. */
  onStateHash(from: MemberId, message: PeerMessageOf<'StateHash'>): void {
    const leader = this.#deps.leader()
    if (leader === this.#deps.self) this.#count(from, message)
    else if (leader === from) this.#onVerdict(message)
  }

  #report(message: PeerMessageOf<'StateHash'>): void {
    const { self, send } = this.#deps
    const leader = this.#deps.leader()
    if (leader === self) this.#count(self, message)
    else if (leader !== null) send(leader, message)
  }

  #count(from: MemberId, { index, hash }: PeerMessageOf<'StateHash'>): void {
    const { broadcast, logger } = this.#deps
    const voters = this.#deps.voters().map(({ id }) => id)
    const reports = this.#reports.get(index) ?? new Map<MemberId, number>()
    this.#reports.set(index, reports)
    if (this.#reports.size > CHECKPOINTS_MAX) this.#reports.delete(Math.min(...this.#reports.keys()))
    const before = this.#verdict(reports, voters)
    reports.set(from, hash)
    const verdict = this.#verdict(reports, voters)
    if (verdict === undefined) {
      if (new Set(reports.values()).size > 1) {
        logger.error(
          { index },
          'members have different states, and too few respond to determine which one is right. Start the others',
        )
      }
      return
    }
    const isNews = before === undefined || hash !== verdict
    if (!isNews) return
    const message: PeerMessageOf<'StateHash'> = { type: 'StateHash', index, hash: verdict }
    broadcast(message)
    this.#onVerdict(message)
  }

  /**
   * The hash that a majority of the voters has. If there are only two voters and they differ, the leader's hash, because it is impossible
   * to tell which one is right and clients have seen the leader's state. Undefined until it is known.
   */
  #verdict(reports: ReadonlyMap<MemberId, number>, voters: readonly MemberId[]): number | undefined {
    const counts = new Map<number, number>()
    for (const voter of voters) {
      const hash = reports.get(voter)
      if (hash !== undefined) counts.set(hash, (counts.get(hash) ?? 0) + 1)
    }
    const size = majorityOf(voters.length)
    for (const [hash, count] of counts) if (count >= size) return hash
    return voters.length === 2 && counts.size === 2 ? reports.get(this.#deps.self) : undefined
  }

  #onVerdict({ index, hash }: PeerMessageOf<'StateHash'>): void {
    if (index <= this.#deps.state.appliedIndex) {
      this.#compare(index, hash)
      return
    }
    this.#expected.set(index, hash)
    if (this.#expected.size > CHECKPOINTS_MAX) this.#expected.delete(Math.min(...this.#expected.keys()))
  }

  #checkpointAt(index: LogIndex): LogIndex {
    return index - (index % this.#deps.options.stateHashIntervalEntries)
  }

  #compare(index: LogIndex, majority: number): void {
    const own = this.#deps.state.hashAt(index)
    if (own === undefined || own === majority) return
    this.#deps.onDivergence(`its state at index ${index} has the hash ${own}, but most members have ${majority}`)
  }
}
