// Sends a snapshot of the state to a member that needs entries that are no longer in the leader's log.
//
//   leader                                   member
//     | SnapshotChunk 0 (meta) ------------->  |  creates a new state next to the current one
//     | SnapshotChunk 1 … ------------------>  |  several can be in flight
//     | <------------------- SnapshotChunkAck |  written
//     | SnapshotChunk n (last) ------------->  |  verified, passed to the member's Raft core
//     | <------------------- SnapshotChunkAck |
//
// A transfer continues after a lost connection, because chunks are sent again. A member that has restarted rejects them. If a transfer
// fails, it starts over when the core requests it again.
import type { Clock } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import type { TransferStatus } from '../../contract/replica-status.ts'
import type { LogIndex, MemberId, Membership, PeerStatus, SnapshotMeta, Term } from '../../raft/types.ts'
import { nodeIdOf } from '../identity/address-book.ts'
import type { OutgoingSnapshot } from '../ports.ts'
import type { PeerMessage, PeerMessageOf } from '../peer-messages.ts'
import type { ReplicaDeps } from '../replica-options.ts'

/** Maximum number of concurrent transfers. Other members have to wait. */
const TRANSFERS_MAX = 2
/**
 * A transfer fails after a time without a response. It waits as long as it has been running, within these limits, so that one pause of a
 * disk does not waste hours of work. The last chunk gets the longest time, because the member then verifies everything.
 */
const CHUNK_TIMEOUT_MS_MIN = 10_000
const CHUNK_TIMEOUT_MS_MAX = 120_000
/**
 * Delay before the core learns about a failed transfer, because it then requests another one immediately. A member with a full disk would
 * otherwise reject many per second.
 */
const RETRY_PAUSE_MS = 2_000

/** Maximum number of unacknowledged chunks. */
const UNANSWERED_CHUNKS_MAX = 4
/** All unacknowledged chunks are sent again after this time without a response. */
const RESEND_MS = 2_000
/** Delay before retrying chunks that the transport did not accept because its queue was full. */
const NO_ROOM_PAUSE_MS = 50

const NO_DATA = new Uint8Array(0)

type EndPin = (isDelivered: boolean) => void

export interface SnapshotSenderDeps extends Pick<ReplicaDeps, 'clock' | 'logger' | 'observer' | 'state'> {
  readonly chunkSizeBytes: number
  readonly firstTransferId: number
  /** Sends a message to a member. Returns false if it was dropped. */
  readonly send: (to: MemberId, message: PeerMessage) => boolean
  /** The current term if this node is the leader, otherwise null. */
  readonly leaderTerm: () => Term | null
  readonly membershipAt: (index: LogIndex) => Membership
  readonly onFinished: (member: MemberId, ok: boolean) => void
  /** Keeps the entries after `index` for the member. */
  readonly keepLog: (member: MemberId, index: LogIndex) => EndPin
}

interface Transfer {
  readonly member: MemberId
  readonly id: number
  readonly term: Term
  readonly window: SnapshotWindow
  /** Null until the snapshot has been opened. */
  endPin: EndPin | null
  sizeBytes: number
}

export class SnapshotSender {
  readonly #deps: SnapshotSenderDeps
  readonly #transfers = new Map<MemberId, Transfer>()
  readonly #running = new Set<Promise<void>>()
  /** The ID of the latest transfer that was delivered to each member. */
  readonly #deliveredIds = new Map<MemberId, number>()
  /** Members that have asked for a snapshot themselves. They need it although their log is complete. */
  readonly #asking = new Set<MemberId>()
  #waiting: MemberId[] = []
  #nextTransferId: number
  #isStopped = false

  constructor(deps: SnapshotSenderDeps) {
    this.#deps = deps
    this.#nextTransferId = deps.firstTransferId
  }

  /** Sends a snapshot to `member`, after waiting for other transfers if necessary. Calls onFinished() at the end. */
  start(member: MemberId): void {
    const term = this.#deps.leaderTerm()
    if (this.#isStopped || term === null) return
    const running = this.#transfers.get(member)
    if (running !== undefined) {
      // This transfer was started in an earlier term of this node. The core now waits for a new one.
      running.window.fail('it was replaced by a new one')
      this.#wait(member)
    } else if (this.#transfers.size >= TRANSFERS_MAX) {
      this.#wait(member)
    } else {
      const transfer = this.#createTransfer(member, term)
      this.#transfers.set(member, transfer)
      const running = this.#run(transfer).finally(() => this.#running.delete(running))
      this.#running.add(running)
    }
  }

  /** Like start(), but does nothing if a snapshot is already being sent to `member`. */
  startOnce(member: MemberId): void {
    this.#asking.add(member)
    if (!this.#transfers.has(member)) this.start(member)
  }

  onAck(from: MemberId, ack: PeerMessageOf<'SnapshotChunkAck'>): void {
    const transfer = this.#transfers.get(from)
    if (transfer?.id === ack.transferId) transfer.window.onAck(ack)
  }

  /** If a member takes long to install a snapshot, the core requests another one. Ends that one once the member continues with the log. */
  cancelNeedless(peers: ReadonlyMap<MemberId, PeerStatus>): void {
    for (const { member, window } of this.#transfers.values()) {
      if (peers.get(member)?.state === 'replicate' && !this.#asking.has(member)) window.fail('it is no longer needed')
    }
  }

  get progress(): TransferStatus['progress'] {
    return [...this.#transfers.values()].map(({ member, sizeBytes }) => ({
      direction: 'to',
      node: nodeIdOf(member),
      sizeBytes,
    }))
  }

  /** Undefined if no snapshot is being sent to `member`. */
  sentBytesTo(member: MemberId): number | undefined {
    return this.#transfers.get(member)?.sizeBytes
  }

  /** Cancels all transfers. Resolves when none of them is reading the state anymore. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#waiting = []
    for (const transfer of this.#transfers.values()) transfer.window.fail('the node is stopping')
    await Promise.all(this.#running)
  }

  #wait(member: MemberId): void {
    if (!this.#waiting.includes(member)) this.#waiting.push(member)
  }

  /** Never rejects. */
  async #run(transfer: Transfer): Promise<void> {
    const { clock, logger, observer } = this.#deps
    const beganAtMs = clock.monotonicMs()
    const fields = { member: transfer.member, transferId: transfer.id }
    logger.info(fields, 'started sending a snapshot')
    let isSent = false
    try {
      await this.#stream(transfer)
      isSent = true
      this.#deliveredIds.set(transfer.member, transfer.id)
      logger.info({ ...fields, sizeBytes: transfer.sizeBytes }, 'finished sending a snapshot')
    } catch (error) {
      logger.warn({ ...fields, reason: messageOf(error) }, 'failed to send a snapshot')
    }
    this.#transfers.delete(transfer.member)
    this.#asking.delete(transfer.member)
    transfer.endPin?.(isSent)
    const durationMs = clock.monotonicMs() - beganAtMs
    observer.onSnapshot({ direction: 'sent', ok: isSent, sizeBytes: transfer.sizeBytes, durationMs })
    if (isSent) this.#report(transfer, true)
    else clock.after(RETRY_PAUSE_MS, () => this.#report(transfer, false), { unref: true })
    const next = this.#waiting.shift()
    if (next !== undefined) this.start(next)
  }

  /** The core does not need to know about transfers that were replaced or are from an earlier term. */
  #report({ id, member, term }: Transfer, isSent: boolean): void {
    const { leaderTerm, onFinished } = this.#deps
    const isLaterDelivered = (this.#deliveredIds.get(member) ?? id) > id
    const isReplaced = isLaterDelivered || this.#transfers.has(member) || this.#waiting.includes(member)
    if (!this.#isStopped && !isReplaced && leaderTerm() === term) onFinished(member, isSent)
  }

  async #stream(transfer: Transfer): Promise<void> {
    const snapshot = await this.#deps.state.openSnapshot()
    try {
      await this.#streamChunks(transfer, snapshot)
    } finally {
      await snapshot.close()
    }
  }

  async #streamChunks(transfer: Transfer, snapshot: OutgoingSnapshot): Promise<void> {
    const { id: transferId, term, window } = transfer
    const { index } = snapshot
    const meta: SnapshotMeta = { index, term: snapshot.term, membership: this.#deps.membershipAt(index) }
    transfer.endPin = this.#deps.keepLog(transfer.member, index)
    const { clock } = this.#deps
    const beganAtMs = clock.monotonicMs()
    const timeoutMs = (): number =>
      Math.min(CHUNK_TIMEOUT_MS_MAX, Math.max(CHUNK_TIMEOUT_MS_MIN, Math.round(clock.monotonicMs() - beganAtMs)))
    let sequence = 0
    const push = async (data: Uint8Array, last: boolean): Promise<void> => {
      const content = { sequence, meta: sequence === 0 ? meta : null, last, data }
      sequence++
      await window.push({ type: 'SnapshotChunk', transferId, term, ...content }, timeoutMs())
    }
    for await (const data of snapshot.chunks(this.#deps.chunkSizeBytes)) {
      await push(data, false)
      transfer.sizeBytes += data.length
    }
    await window.drain(timeoutMs())
    await push(NO_DATA, true)
    await window.drain(CHUNK_TIMEOUT_MS_MAX)
  }

  #createTransfer(member: MemberId, term: Term): Transfer {
    const { clock, leaderTerm, send } = this.#deps
    const window = new SnapshotWindow(clock, (chunk) => {
      if (leaderTerm() === term) return send(member, chunk)
      window.fail('this node is no longer the leader of the term')
      return false
    })
    return { member, id: this.#nextTransferId++, term, window, endPin: null, sizeBytes: 0 }
  }
}

/**
 * The unacknowledged chunks of a snapshot. Only a few are in flight at a time. They are sent again if they are not acknowledged, because
 * messages between peers can be lost.
 */
class SnapshotWindow {
  readonly #clock: Clock
  readonly #send: (chunk: PeerMessageOf<'SnapshotChunk'>) => boolean
  /** Oldest first. */
  #unanswered: PeerMessageOf<'SnapshotChunk'>[] = []
  #failure: string | null = null
  #hadRoom = true
  #wake = (): void => {}

  /** `send` returns false if the transport dropped the chunk. */
  constructor(clock: Clock, send: (chunk: PeerMessageOf<'SnapshotChunk'>) => boolean) {
    this.#clock = clock
    this.#send = send
  }

  /** Sends a chunk when there is space in the window. Rejects if the transfer has failed or there was no response for `timeoutMs`. */
  async push(chunk: PeerMessageOf<'SnapshotChunk'>, timeoutMs: number): Promise<void> {
    await this.#untilUnanswered(UNANSWERED_CHUNKS_MAX - 1, timeoutMs)
    this.#unanswered.push(chunk)
    if (this.#hadRoom) this.#hadRoom = this.#send(chunk)
  }

  /** Resolves when all chunks have been acknowledged. Rejects like push(). */
  drain(timeoutMs: number): Promise<void> {
    return this.#untilUnanswered(0, timeoutMs)
  }

  onAck(ack: PeerMessageOf<'SnapshotChunkAck'>): void {
    if (!ack.ok) {
      this.fail('the member rejected it')
      return
    }
    // Chunks are written in order, so an acknowledgment also covers all earlier chunks.
    const answeredCount = this.#unanswered.findIndex(({ sequence }) => sequence > ack.sequence)
    const before = this.#unanswered.length
    this.#unanswered = answeredCount === -1 ? [] : this.#unanswered.slice(answeredCount)
    if (this.#unanswered.length < before) this.#wake()
  }

  /** Cancels the transfer. */
  fail(reason: string): void {
    this.#failure ??= reason
    this.#wake()
  }

  async #untilUnanswered(countMax: number, timeoutMs: number): Promise<void> {
    let answeredMs = this.#clock.monotonicMs()
    while (this.#failure === null && this.#unanswered.length > countMax) {
      const countBefore = this.#unanswered.length
      await this.#nextNews(this.#hadRoom ? RESEND_MS : NO_ROOM_PAUSE_MS)
      const nowMs = this.#clock.monotonicMs()
      if (this.#unanswered.length < countBefore) answeredMs = nowMs
      else if (nowMs - answeredMs >= timeoutMs) this.#failure ??= `no response within ${timeoutMs} ms`
      else this.#sendAgain()
    }
    if (this.#failure !== null) throw new Error(this.#failure)
  }

  #sendAgain(): void {
    this.#hadRoom = true
    for (const chunk of this.#unanswered) this.#hadRoom &&= this.#send(chunk)
  }

  async #nextNews(timeoutMs: number): Promise<void> {
    const news = Promise.withResolvers<void>()
    this.#wake = news.resolve
    const timer = this.#clock.after(timeoutMs, this.#wake)
    await news.promise
    timer.cancel()
  }
}
