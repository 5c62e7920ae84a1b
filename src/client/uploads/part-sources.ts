// Cuts files and streams into the parts of an upload.
import type { Clock } from '../../base/clock.ts'
import { ClientError } from '../errors.ts'
import type { FileBody, StreamBody } from '../transport/transport.ts'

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
      const shortened = { size: bytesMax, stream: () => rangeOf(slice.stream(), 0, bytesMax) }
      return { offset, size, content: slice.size > bytesMax ? shortened : slice }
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
  new Error(
    `The file changed while it was being sent: it has ${readBytes < size ? `only ${readBytes}` : `more than ${size}`} bytes`,
  )

type Reader = AsyncIterator<Uint8Array | string>

const END_WAIT_MS_MAX = 1_000

/** Reads from a stream that has reached its size. It does not have to end: a socket, for example, can stay open. */
function nextOrEnd(reader: Reader, clock: Clock): ReturnType<Reader['next']> {
  const { promise, resolve } = Promise.withResolvers<IteratorReturnResult<undefined>>()
  const timer = clock.after(END_WAIT_MS_MAX, () => resolve({ done: true, value: undefined }))
  return Promise.race([reader.next(), promise]).finally(() => timer.cancel())
}

/** Does not wait, because a read may still be in progress. */
function release(reader: Reader | undefined): void {
  Promise.resolve(reader?.return?.()).catch(() => {})
}

/** A node stores a file as soon as it has `size` bytes, so the last chunk has to wait for the end of the stream. */
async function* exactly(reader: Reader, size: number, clock: Clock): AsyncGenerator<Uint8Array> {
  let last: Uint8Array | undefined
  let readBytes = 0
  try {
    while (readBytes <= size) {
      const next = await (readBytes === size ? nextOrEnd(reader, clock) : reader.next())
      if (next.done === true) break
      const chunk = typeof next.value === 'string' ? new TextEncoder().encode(next.value) : next.value
      readBytes += chunk.length
      if (readBytes < size) yield chunk
      else last ??= new Uint8Array(chunk)
    }
  } finally {
    release(reader)
  }
  if (readBytes !== size) throw changed(size, readBytes)
  if (last !== undefined) yield last
}

const STREAM_PART_BYTES_MAX = 8 * 1024 * 1024
/** A slow stream has smaller parts, because nodes remove idle uploads. */
const GATHERING_MS_MAX = 10_000

const readTwice = (): Error =>
  new ClientError('INVALID_ARGUMENT', 'the stream cannot be read again. Check whether the file exists')

/** Keeps the bytes of a stream until a node has them, so that they can be sent again. */
export class StreamParts implements PartSource {
  size: number | null
  readonly #body: StreamBody
  readonly #clock: Clock
  readonly #limits: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined }
  #reader: Reader | undefined
  #chunks: Uint8Array[] = []
  /** Where the chunks are in the stream. */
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

  get isRepeatable(): boolean {
    return this.#body.isRepeatable ?? this.#body.size !== null
  }

  async partAt(wantedOffset: number, bytesMax: number): Promise<Part> {
    if (wantedOffset < this.#start && this.isRepeatable) this.close()
    const offset = Math.max(wantedOffset, this.#start)
    const wantedEnd = offset + Math.min(bytesMax, STREAM_PART_BYTES_MAX)
    const reader = (this.#reader ??= this.#body.stream()[Symbol.asyncIterator]())
    const readTo = (end: number): Promise<void> =>
      (this.#reading = this.#reading.then(() => this.#gather(reader, offset, end)))
    await this.#inTime(() => readTo(wantedEnd))
    this.#lateMs = this.#clock.monotonicMs() + GATHERING_MS_MAX
    // The last byte completes the file, so it has to wait for the end of the stream.
    const end = Math.min(wantedEnd, this.#hasEnded ? this.#end : this.#end - 1)
    const [chunks, start] = [[...this.#chunks], this.#start]
    /** Reads the next part while this one is sent. */
    async function* stream(): AsyncGenerator<Uint8Array> {
      let aheadEnd = end
      for await (const chunk of rangeOf(chunks, offset - start, end - start)) {
        yield chunk
        aheadEnd += chunk.length
        readTo(aheadEnd).catch(() => {})
      }
    }
    return { offset, content: { size: end - offset, stream }, size: this.size ?? this.#end }
  }

  /** The whole stream for a single request. Call this after partAt(0), and only if no part has been sent. */
  whole(): StreamBody {
    const [body, chunks, reader] = [this.#body, this.#chunks, this.#reader as AsyncIterator<Uint8Array>]
    const [clock, isRepeatable] = [this.#clock, this.isRepeatable]
    let isUsed = false
    async function* stream(): AsyncGenerator<Uint8Array> {
      const all = isUsed ? again() : first()
      yield* body.size === null ? all : exactly(all[Symbol.asyncIterator](), body.size, clock)
    }
    async function* first(): AsyncGenerator<Uint8Array> {
      yield* chunks
      if (isUsed) throw readTwice()
      isUsed = true
      yield* { [Symbol.asyncIterator]: () => reader }
    }
    function again(): AsyncIterable<Uint8Array> {
      if (!isRepeatable) throw readTwice()
      return body.stream()
    }
    return { size: this.#body.size, isRepeatable, stream }
  }

  close(): void {
    if (!this.#hasEnded) release(this.#reader)
    this.#reader = undefined
    this.#reading = Promise.resolve()
    this.#chunks = []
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
      } else {
        // The stream may use its buffer again.
        const chunk = typeof next.value === 'string' ? new TextEncoder().encode(next.value) : new Uint8Array(next.value)
        this.#chunks.push(chunk)
        this.#end += chunk.length
      }
      if (this.size !== null && (this.#hasEnded ? this.#end !== this.size : this.#end > this.size))
        throw changed(this.size, this.#end)
    }
  }

  #dropBefore(offset: number): void {
    let count = 0
    for (const { length } of this.#chunks) {
      if (this.#start + length > offset) break
      this.#start += length
      count += 1
    }
    if (count > 0) this.#chunks.splice(0, count)
  }

  /** A stream can stay silent forever. */
  async #inTime(work: () => Promise<void>): Promise<void> {
    const { signal, timeoutMs } = this.#limits
    signal?.throwIfAborted()
    const { promise, reject } = Promise.withResolvers<void>()
    const onAbort = (): void => reject(signal?.reason)
    const onTimeout = (): void =>
      reject(new ClientError('OUTCOME_UNKNOWN', `the stream did not continue within ${timeoutMs} ms`))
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
