// The committed log of the cluster, built from the entries that nodes apply. Checks that all nodes apply the same entries with the same
// results and states, and that these match the model of a sequential store.
import { crc32 } from 'node:zlib'
import { must } from '../../../src/base/assert.ts'
import type { Entry, LogIndex, SnapshotMeta, Term } from '../../../src/raft/types.ts'
import type { StateReader } from '../../../src/state/state-reader.ts'
import type { OrderedStore } from '../../../src/storage/ordered-store.ts'
import { CommittedHistory } from './committed-history.ts'
import type { SimTrace } from '../world/sim-trace.ts'
import { stableText } from '../stable-text.ts'
import { firstDifference, linesOfModel, linesOfStore } from '../model/state-lines.ts'

/** Compare the entire state of a node with the model once every this many entries. */
const COMPARE_INTERVAL = 24

export interface CommittedEntry {
  readonly term: Term
  readonly kind: Entry['kind']
  readonly data: Buffer
  /** Null if no node has reported the result yet. */
  resultText: string | null
}

export class CommittedLog {
  readonly #trace: SimTrace
  /** Position 0 is index 1. */
  readonly entries: CommittedEntry[] = []
  readonly history = new CommittedHistory()
  /** Index → the applied record in the state at that index, which contains the hash of the state. */
  readonly #states = new Map<LogIndex, string>()
  readonly #leaders = new Map<Term, string>()
  #highestLeaderTerm: Term = 0
  #comparedIndex: LogIndex = 0

  constructor(trace: SimTrace) {
    this.#trace = trace
  }

  get lastIndex(): LogIndex {
    return this.entries.length
  }

  at(index: LogIndex): CommittedEntry {
    return must(this.entries[index - 1], `nothing was committed at ${index}`)
  }

  /** Call this when a node has applied entries. */
  applied(nodeId: string, entries: readonly Entry[], results: readonly unknown[]): void {
    entries.forEach((entry, position) => {
      const resultText = JSON.stringify(results[position]) ?? ''
      if (entry.index > this.entries.length + 1) {
        this.#trace.violate(`${nodeId} applied ${entry.index}, but no node has applied ${this.entries.length + 1}`)
      } else if (entry.index === this.entries.length + 1) {
        this.#add(entry, resultText)
        this.#compareAnswer(nodeId, entry.index, results[position])
      } else {
        this.#compare(nodeId, entry, resultText)
        const known = this.at(entry.index)
        if (known.resultText !== null) return
        known.resultText = resultText
        this.#compareAnswer(nodeId, entry.index, results[position])
      }
    })
  }

  /** Call this when a restarted node has already applied entries that it did not report before it crashed. */
  recovered(entries: readonly Entry[]): void {
    for (const entry of entries) if (entry.index === this.lastIndex + 1) this.#add(entry, null)
  }

  /** Returns whether to compare the state of a node at `index` with the model. */
  isComparisonDue(index: LogIndex): boolean {
    return index === this.lastIndex && index >= this.#comparedIndex + COMPARE_INTERVAL
  }

  /** Compares the entire state of a node with the model. Does nothing if the node has not applied all committed entries. */
  async compareState(nodeId: string, index: LogIndex, store: OrderedStore, reader: StateReader): Promise<void> {
    if (index !== this.lastIndex) return
    this.#comparedIndex = index
    const difference = firstDifference(await linesOfStore(store, reader), linesOfModel(this.history.model))
    if (difference !== null) this.#trace.violate(`the state of ${nodeId} at ${index}: ${difference}`)
  }

  /** Checks that all nodes have the same applied record (hash, content sum and time) at the same index. */
  state(nodeId: string, index: LogIndex, appliedRecord: Uint8Array): void {
    const text = Buffer.from(appliedRecord).toString('latin1')
    const known = this.#states.get(index)
    if (known === undefined) this.#states.set(index, text)
    else if (known !== text) this.#trace.violate(`the state of ${nodeId} at ${index} differs from another node's`)
  }

  installed(nodeId: string, meta: SnapshotMeta): void {
    if (meta.index > this.lastIndex || this.at(meta.index).term !== meta.term) {
      this.#trace.violate(
        `${nodeId} installed a snapshot of ${meta.index} in term ${meta.term}, which was not committed`,
      )
    }
  }

  /** Call this when a node becomes the leader. Checks that it is the only one in its term, and that it has all committed entries. */
  leads(
    nodeId: string,
    term: Term,
    log: { readonly firstIndex: LogIndex; termAt(index: LogIndex): Term | undefined },
  ): void {
    const other = this.#leaders.get(term)
    if (other !== undefined && other !== nodeId) this.#trace.violate(`${other} and ${nodeId} lead term ${term}`)
    this.#leaders.set(term, nodeId)
    if (term <= this.#highestLeaderTerm) return
    this.#highestLeaderTerm = term
    // Leader completeness (§5.4.3).
    for (let index = log.firstIndex; index <= this.lastIndex; index++) {
      if (log.termAt(index) === this.at(index).term) continue
      this.#trace.violate(`${nodeId} leads term ${term} without the committed entry ${index}`)
      return
    }
  }

  #add({ term, kind, data: bytes }: Entry, resultText: string | null): void {
    const data = Buffer.from(bytes)
    this.entries.push({ term, kind, data, resultText })
    const { result, command, situations } = this.history.add(kind === 'command' ? data : null)
    for (const situation of situations) this.#trace.reach(situation)
    if (result?.ok === false) this.#trace.reach(`${command?.type ?? 'command'} ${result.code}`)
  }

  #compareAnswer(nodeId: string, index: LogIndex, answer: unknown): void {
    const { result, command } = this.history.at(index)
    const [actual, expected] = [stableText(answer), stableText(result)]
    if (actual === expected) return
    const what = command?.type ?? this.at(index).kind
    this.#trace.violate(
      `${nodeId} returned ${actual} at ${index} (${what}), but a sequential store returns ${expected}`,
    )
  }

  #compare(nodeId: string, entry: Entry, resultText: string): void {
    const known = this.at(entry.index)
    const isSame = known.term === entry.term && known.kind === entry.kind && known.data.equals(entry.data)
    if (!isSame) {
      const [one, other] = [known.data, entry.data].map((data) => crc32(data).toString(16))
      this.#trace.violate(
        `${nodeId} applied a different entry at ${entry.index}: term ${entry.term} ${other}, not term ${known.term} ${one}`,
      )
    } else if (known.resultText !== null && known.resultText !== resultText) {
      this.#trace.violate(
        `${nodeId} returned ${resultText} at ${entry.index}, but another node returned ${known.resultText}`,
      )
    }
  }
}
