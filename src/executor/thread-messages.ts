// How a node and its threads exchange bytes.
import type { MessagePort } from 'node:worker_threads'
import type { StoreAddress } from '../state/thread-reader.ts'

export interface ThreadData {
  /** Each has its own threads, because otherwise a writer would have to wait for a new one. */
  readonly kind: 'writer' | 'reader' | 'large'
  readonly answers: MessagePort
  /**
   * The first number becomes 1 when an answer has been sent. The second says how many KiB the batch has read and changed. The third is the
   * index of the request that is running.
   */
  readonly signal: Int32Array
  /** Undefined if the thread has to ask for values too. */
  readonly store: StoreAddress | undefined
}

/** The effects of a batch, or a question. */
export interface ThreadMessage {
  readonly isDone: boolean
  /** The processor time that the batch has taken, once it is done. */
  readonly processorMs?: number
  /** Asks whether the node has this much memory left. The answer is one byte, which is 1 if so. */
  readonly wantedBytes?: number
  readonly data: Uint8Array
}

const COPIED_BYTES_MAX = 256 * 1024

/** What to send and to transfer. A small buffer shares its memory with others. A large one must have its own, and is empty afterward. */
export const movable = (bytes: Buffer): [Uint8Array, ArrayBuffer[]] =>
  bytes.length <= COPIED_BYTES_MAX ? [new Uint8Array(bytes), []] : [bytes, [bytes.buffer as ArrayBuffer]]
