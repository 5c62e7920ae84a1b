// The frames on a peer connection. Each has a length (4 bytes, excluding itself), a kind (1 byte) and a body.
import { InsiError } from '../../base/errors.ts'

export const FRAME_HEADER_SIZE_BYTES = 5
const LENGTH_SIZE_BYTES = 4

/**
 * For `hello`, see handshake.ts. For `message`, see peer-codec.ts. After a `goodbye`, the sender sends nothing more. Its body contains the
 * reason.
 */
const KINDS = ['hello', 'message', 'ping', 'pong', 'goodbye'] as const
export type FrameKind = (typeof KINDS)[number]

const KIND_CODE_BASE = 1
const NOTHING = Buffer.alloc(0)

/** Writes the header to the first FRAME_HEADER_SIZE_BYTES of `frame`. The rest must be the body. */
export function writeFrameHeader(frame: Buffer, kind: FrameKind): void {
  frame.writeUInt32BE(frame.length - LENGTH_SIZE_BYTES, 0)
  frame[LENGTH_SIZE_BYTES] = KINDS.indexOf(kind) + KIND_CODE_BASE
}

/** Creates a frame with a copy of `body`. */
export function encodePeerFrame(kind: FrameKind, body: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(FRAME_HEADER_SIZE_BYTES + body.length)
  frame.set(body, FRAME_HEADER_SIZE_BYTES)
  writeFrameHeader(frame, kind)
  return frame
}

/** Called for every frame. If `owned` is false, the body is only valid during the call. */
export type OnFrame = (kind: FrameKind, body: Buffer, owned: boolean) => void

/** Splits a stream of chunks into frames. Copies each byte at most once, unless two chunks share the length of a frame. */
export class FrameParser {
  readonly #onFrame: OnFrame
  #sizeBytesMax: number
  /** The last bytes received, if they are only a part of the next frame's length. */
  #rest = NOTHING
  /** A frame that is spread over several chunks. */
  #partial: Buffer | null = null
  #partialFilled = 0

  constructor(sizeBytesMax: number, onFrame: OnFrame) {
    this.#sizeBytesMax = sizeBytesMax
    this.#onFrame = onFrame
  }

  /** True if only a part of the next frame has been received. */
  get isInFrame(): boolean {
    return this.#partial !== null
  }

  /** Changes the size limit for all following frames. */
  allow(sizeBytesMax: number): void {
    this.#sizeBytesMax = sizeBytesMax
  }

  /** Processes the next chunk. Throws InsiError PEER_PROTOCOL if a frame is too large, empty or of an unknown kind. */
  push(chunk: Buffer): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk])
    let position = 0
    while (position < bytes.length) {
      if (this.#partial !== null) position = this.#fillPartial(this.#partial, bytes, position)
      else if (bytes.length - position >= LENGTH_SIZE_BYTES) position = this.#begin(bytes, position)
      else break
    }
    this.#rest = position < bytes.length ? Buffer.from(bytes.subarray(position)) : NOTHING
  }

  /** Reads the length of the next frame, and the frame itself if `bytes` contains all of it. */
  #begin(bytes: Buffer, from: number): number {
    const sizeBytes = bytes.readUInt32BE(from)
    const position = from + LENGTH_SIZE_BYTES
    if (sizeBytes === 0 || sizeBytes > this.#sizeBytesMax) {
      throw new InsiError('PEER_PROTOCOL', `a frame has ${sizeBytes} bytes. The limit is ${this.#sizeBytesMax} bytes`)
    }
    if (bytes.length - position >= sizeBytes) {
      this.#emit(bytes.subarray(position, position + sizeBytes), false)
      return position + sizeBytes
    }
    this.#partial = Buffer.allocUnsafeSlow(sizeBytes)
    this.#partialFilled = 0
    return position
  }

  #fillPartial(partial: Buffer, chunk: Buffer, from: number): number {
    const copied = chunk.copy(partial, this.#partialFilled, from)
    this.#partialFilled += copied
    if (this.#partialFilled === partial.length) {
      this.#partial = null
      this.#emit(partial, true)
    }
    return from + copied
  }

  #emit(frame: Buffer, owned: boolean): void {
    const kind = KINDS[(frame[0] ?? 0) - KIND_CODE_BASE]
    if (kind === undefined) throw new InsiError('PEER_PROTOCOL', `a frame has the unknown kind ${frame[0]}`)
    this.#onFrame(kind, frame.subarray(1), owned)
  }
}
