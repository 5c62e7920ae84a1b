// Receives a snapshot. Stores the chunks next to the current state, verifies the complete snapshot, and offers it to the Raft core, which
// decides whether it is newer than this node's data.
import { must } from '../../base/assert.ts'
import { messageOf } from '../../base/errors.ts'
import type { TransferStatus } from '../../contract/replica-status.ts'
import type { MemberId, SnapshotMeta } from '../../raft/types.ts'
import { nodeIdOf } from '../identity/address-book.ts'
import type { IncomingSnapshot } from '../ports.ts'
import type { PeerMessageOf } from '../peer-messages.ts'
import type { ReplicaDeps } from '../replica-options.ts'

/** Maximum number of chunks waiting to be written. A sender that respects its window never reaches it. */
const CHUNKS_QUEUED_MAX = 16

export interface SnapshotReceiverDeps extends Pick<
  ReplicaDeps,
  'clock' | 'diskRoom' | 'logger' | 'observer' | 'state'
> {
  /** Sends an acknowledgment to the sender of the chunk. */
  readonly send: (to: MemberId, ack: PeerMessageOf<'SnapshotChunkAck'>) => void
  /** Passes InstallSnapshot to the Raft core. If it accepts the snapshot, takeStaged() is called before this returns. */
  readonly offer: (from: MemberId, term: number, meta: SnapshotMeta) => void
}

interface Transfer {
  readonly from: MemberId
  readonly id: number
  readonly meta: SnapshotMeta
  /** Number of received chunks, and of those that have been written. */
  receivedCount: number
  handledCount: number
  sizeBytes: number
  /** Monotonic time. */
  readonly beganAtMs: number
}

export class SnapshotReceiver {
  readonly #deps: SnapshotReceiverDeps
  /** The latest transfer. Kept after it has ended, to acknowledge chunks that are sent again because the acknowledgment was lost. */
  #transfer: Transfer | null = null
  #staged: IncomingSnapshot | null = null
  /** Chunks are processed one at a time. */
  #tail: Promise<void> = Promise.resolve()
  #queuedCount = 0
  #isInstalling = false
  #lackedRoom = false
  #isStopped = false

  constructor(deps: SnapshotReceiverDeps) {
    this.#deps = deps
  }

  onChunk(from: MemberId, chunk: PeerMessageOf<'SnapshotChunk'>): void {
    const transfer = this.#transferOf(from, chunk)
    if (transfer === null || this.#queuedCount >= CHUNKS_QUEUED_MAX) {
      this.#answer(from, chunk, false)
    } else if (chunk.sequence < transfer.handledCount) {
      this.#answer(from, chunk, true)
    } else if (chunk.sequence === transfer.receivedCount) {
      transfer.receivedCount++
      this.#queuedCount++
      this.#tail = this.#tail.then(() => this.#handleSafely(transfer, chunk))
    }
    // Ignore all other chunks. They are either being processed, or follow a lost one. The sender resends unacknowledged chunks.
  }

  /** A snapshot has been offered but not taken. */
  get isStaged(): boolean {
    return this.#staged !== null
  }

  /** The log already continues after the snapshot, but the state does not contain it yet. */
  get isInstalling(): boolean {
    return this.#isInstalling
  }

  get progress(): TransferStatus['progress'] {
    if (this.#transfer === null || (this.#staged === null && !this.#isInstalling)) return []
    return [{ direction: 'from', node: nodeIdOf(this.#transfer.from), sizeBytes: this.#transfer.sizeBytes }]
  }

  /** Why this node cannot receive a snapshot, or null. The disk looks fine after each attempt, because what has arrived is deleted. */
  get problem(): string | null {
    return this.#lackedRoom ? 'the disk has no room for a new copy of the data next to the old one' : null
  }

  /** Call this when the node has applied entries. It then needs no snapshot. */
  onApplied(): void {
    this.#lackedRoom = false
  }

  /** Returns the offered snapshot for installation. The receiver accepts no new one until installed() is called. */
  takeStaged(): IncomingSnapshot {
    const incoming = must(this.#staged, 'an accepted snapshot is staged')
    this.#staged = null
    this.#isInstalling = true
    return incoming
  }

  /** Call this when the snapshot has been installed, so that the next transfer can start. Returns the size and duration of this one. */
  installed(): { readonly sizeBytes: number; readonly durationMs: number } {
    this.#isInstalling = false
    const { beganAtMs, sizeBytes } = must(this.#transfer, 'an installed snapshot has a transfer')
    return { sizeBytes, durationMs: this.#deps.clock.monotonicMs() - beganAtMs }
  }

  /** Discards any staged snapshot. Resolves when nothing is being written anymore. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#tail
    await this.#discard()
  }

  /** The transfer that a chunk belongs to. The first chunk of a new transfer replaces the previous one. */
  #transferOf(from: MemberId, chunk: PeerMessageOf<'SnapshotChunk'>): Transfer | null {
    if (this.#isStopped) return null
    const { meta, sequence, transferId: id } = chunk
    if (this.#transfer?.from === from && this.#transfer.id === id) return this.#transfer
    if (meta === null || sequence !== 0 || this.#isInstalling) return null
    this.#transfer = {
      from,
      id,
      meta,
      receivedCount: 0,
      handledCount: 0,
      sizeBytes: 0,
      beganAtMs: this.#deps.clock.monotonicMs(),
    }
    return this.#transfer
  }

  #answer(to: MemberId, chunk: PeerMessageOf<'SnapshotChunk'>, ok: boolean): void {
    const { transferId, sequence } = chunk
    this.#deps.send(to, { type: 'SnapshotChunkAck', transferId, sequence, ok })
  }

  async #handleSafely(transfer: Transfer, chunk: PeerMessageOf<'SnapshotChunk'>): Promise<void> {
    let ok = false
    try {
      ok = await this.#handle(transfer, chunk)
    } catch (error) {
      const { clock, logger, observer } = this.#deps
      logger.warn({ from: transfer.from, transferId: transfer.id, reason: messageOf(error) }, 'discarded a snapshot')
      const durationMs = clock.monotonicMs() - transfer.beganAtMs
      observer.onSnapshot({ direction: 'installed', ok: false, sizeBytes: transfer.sizeBytes, durationMs })
      await this.#discard()
    }
    if (ok) transfer.handledCount++
    // The chunks after a failed one are useless. Only a new transfer can succeed.
    else if (this.#transfer === transfer) this.#transfer = null
    this.#queuedCount--
    this.#answer(transfer.from, chunk, ok)
  }

  async #handle(transfer: Transfer, chunk: PeerMessageOf<'SnapshotChunk'>): Promise<boolean> {
    if (this.#isStopped || this.#transfer !== transfer) return false
    // Leave the remaining space for the current state.
    if (this.#deps.diskRoom.room === 'full') {
      this.#lackedRoom = true
      throw new Error('the disk is full')
    }
    if (chunk.sequence === 0) {
      await this.#discard()
      this.#staged = await this.#deps.state.beginInstall()
    }
    if (this.#staged === null) return false
    transfer.sizeBytes += chunk.data.length
    if (chunk.data.length > 0) await this.#staged.write(chunk.data)
    if (!chunk.last) return true
    await this.#staged.verify()
    this.#deps.offer(transfer.from, chunk.term, transfer.meta)
    // The core has rejected it, because it contains nothing new for this node.
    await this.#discard()
    return true
  }

  async #discard(): Promise<void> {
    const staged = this.#staged
    this.#staged = null
    if (staged !== null) await staged.abort()
  }
}
