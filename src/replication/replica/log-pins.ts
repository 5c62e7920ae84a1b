// Tracks who is receiving a copy of the state and needs the log after it: members that get a snapshot, and the archiver while it stores a
// base. log-cut.ts keeps these entries while the disk has room, because the receiver would otherwise need another copy. The same
// goes for entries that are not archived yet.
import type { LogIndex, MemberId, PeerStatus } from '../../raft/types.ts'
import { nodeIdOf } from '../identity/address-book.ts'

/** How long the log is kept after a copy has been sent, if its receiver makes no progress. It can install the copy or restart in this time. */
const PIN_STALL_MS = 120_000

export const ARCHIVER = Symbol('archiver')
type Receiver = MemberId | typeof ARCHIVER

interface Pin {
  readonly receiver: Receiver
  /** The receiver needs the entries after this one. */
  after: LogIndex
  /** The sender ends a copy that makes no progress, so this needs no time limit. */
  isSending: boolean
  /** The receiver takes entries from the log. */
  isFollowing: boolean
  progressMs: number
}

/** Call this when a copy has been sent, or has failed. */
export type EndOfCopy = (isDelivered: boolean) => void

export class LogPins {
  readonly #nowMs: () => number
  readonly #pins = new Set<Pin>()
  /** Receivers whose entries were removed for lack of room and that have not caught up since, and when they last had a pin. */
  readonly #overtaken = new Map<Receiver, number>()
  #unarchived = { after: 0, untilMs: Number.NEGATIVE_INFINITY }

  constructor(monotonicMs: () => number) {
    this.#nowMs = monotonicMs
  }

  get isIdle(): boolean {
    return this.#pins.size === 0 && this.#overtaken.size === 0
  }

  /** Why a receiver cannot catch up, or null. */
  get problem(): string | null {
    const names = [...this.#overtaken.keys()].map((one) => (one === ARCHIVER ? 'the archiver' : nodeIdOf(one)))
    if (names.length === 0) return null
    return `the disk has no room for the writes that arrive while the data is copied to ${names.join(' and ')}, so the copy has to be repeated`
  }

  begin(receiver: Receiver, after: LogIndex): EndOfCopy {
    // The archiver reads the log while it stores a base.
    const pin: Pin = { receiver, after, isSending: true, isFollowing: receiver === ARCHIVER, progressMs: 0 }
    this.#pins.add(pin)
    return (isDelivered) => {
      if (!isDelivered) return void this.#pins.delete(pin)
      for (const other of this.#pins) if (other.receiver === receiver && other !== pin) this.#pins.delete(other)
      pin.isSending = false
      pin.progressMs = this.#nowMs()
    }
  }

  /** Keeps the entries after this one for `durationMs`, or until the next call. */
  awaitArchiver(after: LogIndex, durationMs: number): void {
    this.#unarchived = { after, untilMs: this.#nowMs() + durationMs }
  }

  get #needs(): Pick<Pin, 'after' | 'receiver'>[] {
    const { after, untilMs } = this.#unarchived
    return this.#nowMs() < untilMs ? [...this.#pins, { after, receiver: ARCHIVER }] : [...this.#pins]
  }

  /** Call this when `receiver` has the log up to `index`, and continues from there. */
  advance(receiver: Receiver, index: LogIndex): void {
    for (const pin of this.#pins) {
      if (pin.receiver !== receiver || index < pin.after) continue
      if (index > pin.after) pin.progressMs = this.#nowMs()
      pin.after = index
      pin.isFollowing = true
    }
  }

  /** Ends the pins that are no longer needed. `isLogShort`: the log is within its usual limits. */
  review(peers: ReadonlyMap<MemberId, PeerStatus>, baseIndex: LogIndex, isLogShort: boolean): void {
    const nowMs = this.#nowMs()
    for (const [member, peer] of peers) if (peer.state === 'replicate') this.advance(member, peer.matchIndex)
    for (const pin of this.#pins) {
      const { after, isFollowing, isSending, progressMs, receiver } = pin
      if (this.#overtaken.has(receiver)) this.#overtaken.set(receiver, nowMs)
      if (isSending) continue
      const hasItsEntries = isFollowing && after >= baseIndex
      const hasCaughtUp = hasItsEntries && isLogShort
      const isGone = receiver !== ARCHIVER && !peers.has(receiver)
      if (hasItsEntries || isGone) this.#overtaken.delete(receiver)
      if (hasCaughtUp || isGone || nowMs - progressMs > PIN_STALL_MS) this.#pins.delete(pin)
    }
    for (const [receiver, seenMs] of this.#overtaken)
      if (nowMs - seenMs > PIN_STALL_MS) this.#overtaken.delete(receiver)
  }

  /** The lowest index after which entries are needed, or Infinity. It is too late for receivers that need some before `baseIndex`. */
  lowestIndex(baseIndex: LogIndex): LogIndex {
    return Math.min(...this.#needs.flatMap(({ after }) => (after >= baseIndex ? after : [])))
  }

  /** Call this when the log is truncated up to `index` for lack of room. */
  overtake(index: LogIndex): void {
    for (const { after, receiver } of this.#needs) if (after < index) this.#overtaken.set(receiver, this.#nowMs())
  }
}
