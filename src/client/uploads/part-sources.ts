// Cuts files and streams into the parts of an upload.
import type { Clock } from '../../base/clock.ts'
import { ClientError } from '../errors.ts'
import { canRepeat } from '../transport/transport.ts'
import type { FileBody, StreamBody } from '../transport/transport.ts'
import { bytesIn } from './content-bytes.ts'

interface Part {
  readonly offset: number
  readonly content: StreamBody & { readonly size: number }
  /** The size of the file. For a stream that has not ended, what is known so far, which is more than the end of this part. */
  readonly size: number
}

export interface PartSource {
  /** Null while it is not known. */
  readonly size: number | null
  /** The part starts later than `offset` if the bytes there cannot be read again. */
  partAt(offset: number, bytesMax: number): Part | Promise<Part>
}

export function partsOfFile(file: FileBody): PartSource {
  const { size } = file
  return {
    size,
    partAt(offset, bytesMax) {
      const slice = file.slice(offset, Math.min(size, offset + bytesMax))
      if (slice instanceof Blob) return { offset, size, content: slice }
      async function* stream(): AsyncGenerator<Uint8Array> {
        for await (const chunk of rangeOf(bytesIn(slice.stream()), 0, bytesMax)) yield chunk.slice()
      }
      return { offset, size, content: { size: Math.min(slice.size, bytesMax), stream } }
    },
  }
}

async function* rangeOf(
  chunks: AsyncIterable<Uint8Array> | readonly Uint8Array[],
  start: number,
  end: number,
): AsyncGenerator<Uint8Array> {
  let at = 0
  for await (const chunk of chunks) {
    if (at + chunk.length > start) yield chunk.subarray(Math.max(0, start - at), end - at)
    at += chunk.length
    if (at >= end) return
  }
}

const changed = (size: number, readBytes: number): Error =>
  new ClientError(
    'INVALID_ARGUMENT',
    `The file changed while it was being sent: it has ${readBytes < size ? `only ${readBytes}` : `more than ${size}`} bytes`,
  )

type Reader = AsyncIterator<Uint8Array>

const END_WAIT_MS_MAX = 1_000

/** Reads from a stream that has reached its size. It does not have to end: a socket, for example, can stay open. */
function nextOrEnd(reader: Reader, clock: Clock): ReturnType<Reader['next']> {
  const { promise, resolve } = Promise.withResolvers<IteratorReturnResult<undefined>>()
  const timer = clock.after(END_WAIT_MS_MAX, () => resolve({ done: true, value: undefined }))
  return Promise.race([reader.next(), promise]).finally(() => timer.cancel())
}

const STREAM_PART_BYTES_MAX = 8 * 1024 * 1024
/** A slow stream has smaller parts, because nodes remove idle uploads. */
const GATHERING_MS_MAX = 10_000
/** Chunks are copied into blocks of up to this size, which are faster to send. */
const BLOCK_BYTES_MAX = 1024 * 1024

/** Keeps the bytes of a stream until a node has them, so that they can be sent again. */
export class StreamParts implements PartSource {
  size: number | null
  readonly #body: StreamBody
  readonly #clock: Clock
  readonly #limits: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined }
  #source: AsyncIterator<unknown> | undefined
  #reader: Reader | undefined
  #blocks: Uint8Array[] = []
  /** The unused end of the last block. */
  #room = new Uint8Array()
  /** Where the blocks are in the stream. */
  #start = 0
  #end = 0
  #hasEnded = false
  /** Only one read at a time. After an error, all later ones reject. */
  #reading = Promise.resolve()
  /** From this monotonic time on, the next part is sent even if it is not full. */
  #lateMs: number

  constructor(
    body: StreamBody,
    clock: Clock,
    limits: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
  ) {
    this.size = body.size
    this.#body = body
    this.#clock = clock
    this.#limits = limits
    this.#lateMs = clock.monotonicMs() + GATHERING_MS_MAX
  }

  async partAt(wantedOffset: number, bytesMax: number): Promise<Part> {
    if (wantedOffset < this.#start && canRepeat(this.#body)) this.close()
    const offset = Math.max(wantedOffset, this.#start)
    const wantedEnd = offset + Math.min(bytesMax, STREAM_PART_BYTES_MAX)
    const source = (this.#source ??= iteratorOf(this.#body.stream()))
    const reader = (this.#reader ??= bytesIn({ [Symbol.asyncIterator]: () => ({ next: () => source.next() }) }))
    const readTo = (end: number): Promise<void> =>
      (this.#reading = this.#reading.then(() => this.#gather(reader, offset, end)))
    // A part that is already here does not wait for the reading ahead, unless it would complete the file.
    if (wantedEnd >= Math.min(this.#end, this.size ?? Infinity)) await this.#inTime(() => readTo(wantedEnd))
    this.#lateMs = this.#clock.monotonicMs() + GATHERING_MS_MAX
    // The last byte completes the file, so it has to wait for the end of the stream.
    const end = Math.min(wantedEnd, this.#hasEnded ? this.#end : this.#end - 1)
    const [blocks, start] = [[...this.#blocks], this.#start]
    /** Reads the next part while this one is sent. */
    async function* stream(): AsyncGenerator<Uint8Array> {
      let aheadEnd = end
      for await (const chunk of rangeOf(blocks, offset - start, end - start)) {
        yield chunk
        aheadEnd += chunk.length
        readTo(aheadEnd).catch(() => {})
      }
    }
    return { offset, content: { size: end - offset, stream }, size: this.size ?? this.#end }
  }

  close(): void {
    // A read may still be in progress, and the reader would pass this call on only after it.
    Promise.resolve(this.#hasEnded ? undefined : this.#source)
      .then((source) => source?.return?.())
      .catch(() => {})
    this.#source = this.#reader = undefined
    this.#reading = Promise.resolve()
    this.#blocks = []
    this.#room = new Uint8Array()
    this.#start = this.#end = 0
    this.#hasEnded = false
  }

  async #gather(reader: Reader, offset: number, end: number): Promise<void> {
    while (this.#reader === reader) {
      this.#dropBefore(offset)
      if (this.#hasEnded || this.#end > (this.#clock.monotonicMs() < this.#lateMs ? end : offset + 1)) return
      // With a size of 0, a stream that is slow to begin would look complete.
      const isFull = this.#end > 0 && this.#end === this.size
      const next = await (isFull ? nextOrEnd(reader, this.#clock) : reader.next())
      if (this.#reader !== reader) return
      if (next.done === true) {
        this.#hasEnded = true
        this.size ??= this.#end
      } else this.#keep(next.value)
      if (this.size !== null && (this.#hasEnded ? this.#end !== this.size : this.#end > this.size))
        throw changed(this.size, this.#end)
    }
  }

  #keep(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      if (this.#room.length === 0) {
        this.#room = new Uint8Array(Math.min(BLOCK_BYTES_MAX, this.#end + chunk.length))
        this.#blocks.push(this.#room)
      }
      const piece = chunk.subarray(at, at + this.#room.length)
      this.#room.set(piece)
      this.#room = this.#room.subarray(piece.length)
      at += piece.length
    }
    this.#end += chunk.length
  }

  #dropBefore(offset: number): void {
    while (this.#start + (this.#blocks[0]?.length ?? Infinity) <= Math.min(offset, this.#end))
      this.#start += this.#blocks.shift()?.length ?? 0
  }

  /** A stream can stay silent forever. */
  async #inTime(work: () => Promise<void>): Promise<void> {
    const { signal, timeoutMs } = this.#limits
    signal?.throwIfAborted()
    const { promise, reject } = Promise.withResolvers<void>()
    const onAbort = (): void => reject(signal?.reason)
    const onTimeout = (): void =>
      reject(new ClientError('TIMED_OUT', `the stream did not continue within ${timeoutMs} ms`))
    const timer = this.#clock.after(timeoutMs, onTimeout)
    signal?.addEventListener('abort', onAbort)
    try {
      await Promise.race([work(), promise])
    } finally {
      timer.cancel()
      signal?.removeEventListener('abort', onAbort)
    }
  }
}

/** JavaScript programs can also return an array of chunks. */
function iteratorOf<Chunk>(chunks: AsyncIterable<Chunk>): AsyncIterator<Chunk> {
  async function* each(): AsyncGenerator<Chunk> {
    yield* chunks
  }
  return chunks[Symbol.asyncIterator]?.() ?? each()
}
