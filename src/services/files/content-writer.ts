// Writes content to a file as it arrives, and computes its hash. Memory use does not depend on the size. Other nodes can read what has been
// written so far.
import { createHash } from 'node:crypto'
import { kept } from '../../base/kept-bytes.ts'
import { BLOB_WRITE_BYTES } from '../../contract/limits.ts'
import type { NewContent } from './blob-storage.ts'

/** Content is synced while it arrives, so that a large upload does not block the disk at the end. */
const BLOB_SYNC_BYTES = 16 * 1024 * 1024
/** Each chunk needs a few hundred bytes of memory, even if it contains only one. */
const CHUNKS_MAX = 1_000

export class ContentWriter {
  readonly #file: NewContent
  readonly #hash = createHash('sha256')
  #chunks: Buffer[] = []
  #waitingBytes = 0
  #unsyncedBytes = 0
  #written: Promise<void> = Promise.resolve()
  #synced: Promise<void> = Promise.resolve()
  #progress = Promise.withResolvers<void>()
  sizeBytes = 0
  /** Bytes in the file. The rest is still in memory. */
  writtenBytes = 0
  /** Everything has arrived and been written. */
  isWhole = false
  isDiscarded = false

  constructor(file: NewContent) {
    this.#file = file
  }

  /** Call this first if the previous process has written a part of the content. */
  async resume(): Promise<void> {
    for await (const piece of this.#file.reread()) {
      this.#hash.update(piece)
      this.sizeBytes += piece.length
    }
    this.writtenBytes = this.sizeBytes
  }

  /** Lets the next process continue. */
  async close(): Promise<void> {
    await this.writeRest()
    await this.#synced
    await this.#file.close()
  }

  /**
   * Frees the chunk once it is written, so the caller must not use it again. Resolves when there is room for the next one. Rejects if the file
   * cannot be written.
   */
  async add(chunk: Buffer, heldBytesMax = BLOB_WRITE_BYTES): Promise<void> {
    this.#hash.update(chunk)
    this.#chunks.push(kept(chunk))
    this.sizeBytes += chunk.length
    this.#waitingBytes += chunk.length
    if (this.#waitingBytes >= heldBytesMax || this.#chunks.length >= CHUNKS_MAX) await this.#flush()
  }

  /** Resolves when everything added so far is in the file. */
  async writeRest(): Promise<void> {
    await this.#flush()
    await this.#written
  }

  /** Completes the file, makes it durable and resolves with its SHA-256. Rejects if that is not as expected. */
  async finish(expected?: Uint8Array): Promise<Buffer> {
    await this.writeRest()
    this.isWhole = true
    this.#tellProgress()
    const sha256 = this.#hash.digest()
    if (expected !== undefined && !sha256.equals(expected)) throw new Error('the content was damaged in transit')
    await this.#synced
    await this.#file.finish()
    return sha256
  }

  /** Removes the file. */
  async discard(): Promise<void> {
    this.isDiscarded = true
    await Promise.allSettled([this.#written, this.#synced])
    await this.#file.discard()
    this.#tellProgress()
  }

  read(offsetBytes: number, lengthBytes: number): Promise<Buffer> {
    return this.#file.read(offsetBytes, lengthBytes)
  }

  /** Resolves when more has been written, or when no more will follow. */
  get progress(): Promise<void> {
    return this.#progress.promise
  }

  /** Writes one piece while the next one arrives. */
  async #flush(): Promise<void> {
    const chunks = this.#chunks
    const sizeBytes = this.#waitingBytes
    this.#chunks = []
    this.#waitingBytes = 0
    await this.#written
    if (sizeBytes === 0) return
    this.#written = this.#write(chunks, sizeBytes)
    // The next call throws the error.
    this.#written.catch(() => {})
  }

  async #write(chunks: readonly Buffer[], sizeBytes: number): Promise<void> {
    await this.#file.write(chunks)
    chunks.forEach(free)
    this.writtenBytes += sizeBytes
    this.#unsyncedBytes += sizeBytes
    this.#tellProgress()
    if (this.#unsyncedBytes < BLOB_SYNC_BYTES) return
    this.#unsyncedBytes = 0
    await this.#synced
    this.#synced = this.#file.sync()
    this.#synced.catch(() => {})
  }

  #tellProgress(): void {
    this.#progress.resolve()
    this.#progress = Promise.withResolvers()
  }
}

/** Otherwise, up to 64 MiB of chunks would accumulate before V8 collects them. */
function free({ buffer, byteLength }: Buffer): void {
  // A slice shares its buffer with other data.
  if (buffer.byteLength === byteLength && buffer instanceof ArrayBuffer) buffer.transfer(0)
}
