// Sends replies as fast as the client reads them. Some clients read nothing until they have written their whole pipeline. Waiting for those
// would block both sides, so their replies are held in memory.
import type { Socket } from 'node:net'
import type { Timer } from '../../base/clock.ts'
import { SMALL_RESPONSE_BYTES_MAX, WAITING_MS_MAX } from '../../contract/limits.ts'
import { CATCH_UP_CHECKS } from '../../services/admission/memory/byte-budget.ts'
import type { LimitKey } from '../../services/monitoring/limit-list.ts'
import type { RedisDeps } from '../nodes/deps.ts'
import type { ConnectionMemory } from './connection-memory.ts'
import type { ReplyWriter } from '../protocol/reply-writer.ts'

/** Writes that can wait for a client that does not read. Each needs memory, even if it is tiny. */
const WAITING_WRITES_MAX = 16
/** Writes that are held count as at least this much, for the same reason. */
const HELD_WRITE_BYTES_MIN = 16 * 1024
const CATCH_UP_POLL_MS = 100

type SenderDeps = Pick<RedisDeps, 'clock' | 'config' | 'services'>

export class ReplySender {
  readonly #socket: Socket
  readonly #memory: ConnectionMemory
  readonly #deps: SenderDeps
  readonly #note: (limit: LimitKey) => void
  #waitingWriteCount = 0
  #isWaiting = false
  #wake = (): void => {}

  constructor(socket: Socket, memory: ConnectionMemory, deps: SenderDeps, note: (limit: LimitKey) => void) {
    this.#note = note
    this.#socket = socket
    this.#memory = memory
    this.#deps = deps
    const wake = (): void => this.#wake()
    socket.on('pause', wake).on('close', wake)
    socket.on('timeout', () => this.#close(this.#isWaiting && socket.isPaused() ? 'unreadMemory' : 'unreadTime'))
  }

  #close(limit: LimitKey): void {
    if (!this.#socket.destroyed) this.#note(limit)
    this.#socket.destroy()
  }

  get isHolding(): boolean {
    return this.#memory.heldReplies.sizeBytes > 0
  }

  /** Whether more replies should be added before these are sent. */
  isTooSmall({ sizeBytes }: ReplyWriter): boolean {
    return this.isHolding && sizeBytes < HELD_WRITE_BYTES_MIN
  }

  /** What `writeMore` writes to the socket leaves together with the replies. Returns a promise if further commands have to wait. */
  send(out: ReplyWriter, writeMore?: () => void): Promise<void> | undefined {
    const { sizeBytes } = out
    if (writeMore !== undefined) this.#socket.cork()
    const hasRoom = out.sendTo(this.#socket)
    if (writeMore !== undefined) {
      writeMore()
      this.#socket.uncork()
    }
    this.#waitingWriteCount = this.#socket.writableLength === 0 ? 0 : this.#waitingWriteCount + 1
    return hasRoom && this.#waitingWriteCount <= WAITING_WRITES_MAX ? undefined : this.#waitOrHold(sizeBytes)
  }

  /** Closes the connection if there is no memory for the replies, or if the client does not read them in time. */
  async #waitOrHold(sizeBytes: number): Promise<void> {
    const socket = this.#socket
    const { heldReplies, replies } = this.#memory
    const fits = sizeBytes <= SMALL_RESPONSE_BYTES_MAX || replies.add(sizeBytes)
    if (!fits && !replies.wouldUsuallyFit(sizeBytes)) return this.#close('unreadMemory')
    const catchUp = fits ? null : this.#holdBriefly(sizeBytes)
    const { clock, config } = this.#deps
    const { answerTimeoutMs } = config.limits
    // It can take long to read what is held, so only a pause counts then.
    const late = this.isHolding ? null : clock.after(answerTimeoutMs, () => this.#close('unreadTime'), { unref: true })
    const countedBytes = Math.max(sizeBytes, HELD_WRITE_BYTES_MIN)
    const write = { isSent: false, isHeld: false }
    // Its callback comes after those of all earlier writes.
    socket.write('', () => {
      late?.cancel()
      write.isSent = true
      if (write.isHeld) heldReplies.release(Math.max(0, heldReplies.sizeBytes - countedBytes))
      else this.#waitingWriteCount = 0
      if (!this.isHolding && !this.#isWaiting) socket.setTimeout(0)
      this.#wake()
    })
    this.#isWaiting = true
    while (!write.isSent && !socket.destroyed) {
      // The node has stopped reading, so the client may be unable to finish writing.
      if (socket.isPaused()) {
        write.isHeld = this.#memory.holdReplies(countedBytes)
        if (write.isHeld) break
        // This timer starts again whenever the client reads something.
        socket.setTimeout(WAITING_MS_MAX)
      }
      await new Promise<void>((resolve) => (this.#wake = resolve))
    }
    this.#isWaiting = false
    late?.cancel()
    socket.setTimeout(this.isHolding ? answerTimeoutMs : 0)
    catchUp?.cancel()
    replies.release()
  }

  /** The reply has been built, so a client that reads it frees the memory almost as soon as closing would. */
  #holdBriefly(sizeBytes: number): Timer {
    const { clock, services } = this.#deps
    const [{ replies }, { unread }] = [this.#memory, services.memory]
    const lastCheck = unread.checkCount + CATCH_UP_CHECKS
    replies.force(sizeBytes)
    const check = (): void => {
      if (unread.checkCount >= lastCheck && replies.isOver) this.#close('unreadMemory')
    }
    return clock.every(CATCH_UP_POLL_MS, check, { unref: true })
  }
}
