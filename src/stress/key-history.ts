// Checks that the operations on one key are linearizable. The revisions in the responses order the writes, so that each response can be
// checked when it arrives, and only the states that an operation in progress may still see have to be remembered.
import { RealTimeOrder } from '../check/real-time-order.ts'
import type { Floor } from '../check/real-time-order.ts'
import { violation } from './guarantees.ts'
import type { RecordedOperation, Violation } from './guarantees.ts'

/**
 * A write without a response may still be applied for this long, for example by a node that was paused. It must be longer than any pause,
 * plus the time for which a node keeps a write.
 */
export const LATE_MS = 60_000

export interface KeyCall {
  readonly operation: RecordedOperation
  /** `swap` replaces the state with the revision `floor.rank`. */
  readonly type: 'read' | 'set' | 'delete' | 'swap'
  readonly floor: Floor<RecordedOperation>
}

/** A state of the key, from its revision until the next one. `writerId` is null if the key was missing. */
interface State {
  readonly writerId: number | null
  readonly call: KeyCall
}

/** What a read returned. `writerId` is null if fwit-t did not write the value. Redis clients do not see revisions. */
export interface ReadResult {
  readonly writerId: number | null
  readonly revision?: number
}

export class KeyHistory {
  readonly #order = new RealTimeOrder<RecordedOperation>()
  readonly #states = new Map<number, State>()
  readonly #inProgress = new Set<KeyCall>()
  /** Writes that may have been applied, but whose revision is unknown: those in progress, and those with an unknown outcome. */
  readonly #open = new Map<number, KeyCall>()
  /** The key was missing at this revision, or at a later one if the revision of the deletion is unknown. */
  #missingAt = 0
  readonly #mayVanish: boolean

  /** `mayVanish`: the key can disappear without a deletion, as in a cache. It must not come back then. */
  constructor(mayVanish = false) {
    this.#mayVanish = mayVanish
  }

  /** The ID of the write whose value the key had last. Null if the key was missing, and undefined if neither is certain. */
  get writerId(): number | null | undefined {
    const { rank } = this.#order.floor
    return rank === 0 || rank === this.#missingAt ? null : this.#states.get(rank)?.writerId
  }

  get revision(): number {
    return this.#order.floor.rank
  }

  begin(operation: RecordedOperation, type: KeyCall['type']): KeyCall {
    const call = { operation, type, floor: this.#order.floor }
    this.#inProgress.add(call)
    if (type !== 'read') this.#open.set(operation.id, call)
    return call
  }

  /** The write was acknowledged. */
  wrote(call: KeyCall, revision: number): Violation | null {
    const { floor, operation } = call
    const seen = this.#states.get(revision)
    const isOpen = this.#open.delete(operation.id)
    const isInOrder = this.#order.end(operation, revision, { floor, isWrite: true })
    this.#states.set(revision, { writerId: call.type === 'delete' ? null : operation.id, call })
    const lost = this.#findLostUpdate()
    this.#end(call)
    if (!isInOrder) {
      const message = `A write got revision ${revision}, but the key already had revision ${floor.rank}`
      return violation('writes', message, floor.by, operation)
    }
    if (seen === undefined && !isOpen) {
      return violation('writes', 'A read returned this write with a different revision than its response', operation)
    }
    if (seen !== undefined && seen.call !== call) {
      return violation('writes', `Two writes have revision ${revision}`, seen.call.operation, operation)
    }
    return lost
  }

  /**
   * The write was acknowledged without its revision, which is higher than all that were known when it started. The next read with a revision
   * shows the exact one.
   */
  acknowledged(call: KeyCall): Violation | null {
    const { floor, operation, type } = call
    const revision = floor.rank + 1
    if (type === 'delete') {
      // No read returns the revision of a deletion, so the lowest one is as good, unless another write may have come first.
      if (this.#open.size === 1 && this.#order.floor.rank === floor.rank) return this.wrote(call, revision)
    } else this.#order.end(operation, revision, { floor, isWrite: true })
    this.#end(call)
    return null
  }

  /** The write was rejected, which means that it changed nothing. */
  rejected(call: KeyCall): void {
    this.#open.delete(call.operation.id)
    this.#end(call)
  }

  /** A swap was rejected because the key had another revision. */
  mismatched(call: KeyCall): Violation | null {
    this.#open.delete(call.operation.id)
    const isChanged = this.#open.size > 0 || this.#order.floor.rank > call.floor.rank
    this.#end(call)
    if (isChanged) return null
    const message = 'A compare-and-swap was rejected, although the key had not changed'
    return violation('writes', message, call.floor.by, call.operation)
  }

  /** There was no response. A write may have been applied, and may still be. */
  unknown(call: KeyCall): void {
    this.#end(call)
  }

  /** A read returned `found`, or undefined if the key did not exist. A deletion that found nothing to delete is such a read, too. */
  saw(call: KeyCall, found: ReadResult | undefined): Violation | null {
    this.#open.delete(call.operation.id)
    const revision = found?.revision ?? this.#revisionOf(found?.writerId)
    let anomaly: Violation | null
    if (found === undefined) anomaly = this.#sawNothing(call)
    else if (revision === undefined) anomaly = this.#sawOpen(call, found)
    else anomaly = this.#sawValue(call, { ...found, revision })
    this.#end(call)
    if (found === undefined || revision !== undefined) this.#forgetOpen(call)
    return anomaly
  }

  #revisionOf(writerId: number | null | undefined): number | undefined {
    return [...this.#states].find(([, state]) => state.writerId !== null && state.writerId === writerId)?.[0]
  }

  /** The read returned no revision, and no other read has returned this value with one. */
  #sawOpen({ floor, operation }: KeyCall, { writerId }: ReadResult): Violation | null {
    const writer = writerId === null ? undefined : this.#open.get(writerId)
    if (writer === undefined) {
      const message = 'A read returned a value that had been replaced before it started, or that was never written'
      return violation('reads', message, floor.by, operation)
    }
    this.#order.end(operation, writer.floor.rank + 1, { floor, isWrite: false })
    return null
  }

  #sawValue({ floor, operation }: KeyCall, { revision, writerId }: Required<ReadResult>): Violation | null {
    const writer = writerId === null ? undefined : this.#open.get(writerId)
    const state = this.#states.get(revision)
    if (!this.#order.end(operation, revision, { floor, isWrite: false })) {
      const message = `A read returned revision ${revision}, but it must be at least ${floor.rank}`
      return violation('reads', message, state?.call.operation, floor.by, operation)
    }
    if (state !== undefined) {
      if (state.writerId === writerId) return null
      return violation(
        'reads',
        `Revision ${revision} does not have the value that was written`,
        state.call.operation,
        operation,
      )
    }
    if (writer === undefined) {
      const message =
        'A read returned a value that was never written, or whose write was rejected or has a different revision'
      return violation('reads', message, floor.by, operation)
    }
    this.#open.delete(writer.operation.id)
    this.#states.set(revision, { writerId, call: writer })
    return this.#findLostUpdate()
  }

  /** The key can only be missing if it was deleted, or never written, or if it may vanish. */
  #sawNothing({ floor, operation }: KeyCall): Violation | null {
    const deletions = [...this.#states]
      .filter(([revision, { writerId }]) => revision >= floor.rank && writerId === null)
      .map(([revision]) => revision)
    if (this.#missingAt >= floor.rank) deletions.push(this.#missingAt)
    const isExplained = this.#mayVanish || [...this.#open.values()].some(({ type }) => type === 'delete')
    if (deletions.length === 0 && isExplained) {
      this.#missingAt = floor.rank + 1
      deletions.push(this.#missingAt)
    }
    if (deletions.length === 0) {
      return violation('reads', 'A read did not find a key that exists', floor.by, operation)
    }
    this.#order.end(operation, Math.min(...deletions), { floor, isWrite: false })
    return null
  }

  /** A swap must directly follow the state that it replaced. */
  #findLostUpdate(): Violation | null {
    for (const [revision, { call }] of this.#states) {
      if (call.type !== 'swap') continue
      const { floor, operation } = call
      const between = [...this.#states].find(([other]) => other > floor.rank && other < revision)?.[1]
      if (between === undefined) continue
      const message = 'A compare-and-swap succeeded, although the key had changed in the meantime'
      return violation('writes', message, floor.by, between.call.operation, operation)
    }
    return null
  }

  #end(call: KeyCall): void {
    this.#inProgress.delete(call)
    let oldest = this.#order.floor.rank
    for (const { floor } of this.#inProgress) oldest = Math.min(oldest, floor.rank)
    for (const revision of this.#states.keys()) if (revision < oldest) this.#states.delete(revision)
  }

  /** Forgets writes with an unknown outcome that a later read did not return. They were not applied, or have been overwritten. */
  #forgetOpen({ operation }: KeyCall): void {
    if (this.#inProgress.size > 0) return
    for (const [id, { operation: write }] of this.#open) {
      if ((write.endedMs ?? Number.POSITIVE_INFINITY) + LATE_MS < operation.startedMs) this.#open.delete(id)
    }
  }
}
