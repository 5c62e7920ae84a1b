// How a node and its threads exchange bytes.
import type { MessagePort } from 'node:worker_threads'
import type { StoreAddress } from '../../state/thread-reader.ts'

export interface ThreadData {
  readonly answers: MessagePort
  /** Becomes 1 when an answer has been sent. */
  readonly signal: Int32Array
  /** Undefined if the thread has to ask for values too. */
  readonly store: StoreAddress | undefined
}

/** The effects of a batch, or a question. */
export interface ThreadMessage {
  readonly isDone: boolean
  readonly data: Uint8Array
}

/** A message would contain all the memory that a buffer shares with others. */
export const copyOf = (bytes: Buffer): Uint8Array => new Uint8Array(bytes)

export const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
