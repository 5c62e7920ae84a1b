// The frames that carry state to a peer or into a backup. Each has a length and a checksum.
//
//   frame    type u8 | payloadSize u32 | crc32 u32 over type, size and payload | payload
//
// For the frame types, see backup-stream.ts (the first frame of a backup), archive/formats/log-page.ts, and
// state/snapshots/snapshot-format.ts (all others).
import { crc32 } from 'node:zlib'
import { InsiError } from '../base/errors.ts'

const FRAME_HEAD_SIZE_BYTES = 9
/** A frame holds about one chunk, but always at least one whole record. */
const FRAME_PAYLOAD_SIZE_BYTES_MAX = 256 * 1024 * 1024

/** Frame types. */
export const FRAME_TYPES = { header: 1, records: 2, trailer: 3, manifest: 4, content: 5, piece: 6, logPage: 7 } as const

/** A frame with a valid checksum. `bytes` is the whole frame and shares its memory with `payload`. */
export interface Frame {
  readonly typeCode: number
  readonly checksum: number
  readonly payload: Buffer
  readonly bytes: Buffer
}

export function encodeFrame(
  typeCode: number,
  payload: Uint8Array,
): { readonly bytes: Buffer; readonly checksum: number } {
  const bytes = Buffer.allocUnsafe(FRAME_HEAD_SIZE_BYTES + payload.length)
  bytes[0] = typeCode
  bytes.writeUInt32BE(payload.length, 1)
  bytes.set(payload, FRAME_HEAD_SIZE_BYTES)
  const checksum = frameChecksum(bytes)
  bytes.writeUInt32BE(checksum, 5)
  return { bytes, checksum }
}

/** Splits a stream into frames. Chunks can end anywhere. Throws InsiError SNAPSHOT_CORRUPT. */
export class FrameReader {
  #chunks: Buffer[] = []
  #sizeBytes = 0
  /** Size of the next frame, or of its head until the head has arrived. */
  #nextSizeBytes = FRAME_HEAD_SIZE_BYTES
  #isHeadRead = false

  /** Bytes received so far of an incomplete frame. */
  get pendingSizeBytes(): number {
    return this.#sizeBytes
  }

  /** The frames that `chunk` completes. Read all of them before the next call. */
  *push(chunk: Uint8Array): Generator<Frame> {
    this.#chunks.push(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength))
    this.#sizeBytes += chunk.length
    while (this.#sizeBytes >= this.#nextSizeBytes) {
      const pending = this.#joined()
      if (this.#isHeadRead) {
        const bytes = pending.subarray(0, this.#nextSizeBytes)
        const frame = checked(bytes)
        this.#sizeBytes -= bytes.length
        this.#chunks = this.#sizeBytes === 0 ? [] : [pending.subarray(bytes.length)]
        this.#isHeadRead = false
        this.#nextSizeBytes = FRAME_HEAD_SIZE_BYTES
        yield frame
      } else {
        const payloadSizeBytes = pending.readUInt32BE(1)
        if (payloadSizeBytes > FRAME_PAYLOAD_SIZE_BYTES_MAX) throw snapshotCorrupt('a frame is too large')
        this.#isHeadRead = true
        this.#nextSizeBytes = FRAME_HEAD_SIZE_BYTES + payloadSizeBytes
      }
    }
  }

  #joined(): Buffer {
    const [first] = this.#chunks
    if (first !== undefined && this.#chunks.length === 1) return first
    const all = Buffer.concat(this.#chunks, this.#sizeBytes)
    this.#chunks = [all]
    return all
  }
}

export function snapshotCorrupt(reason: string): InsiError {
  return new InsiError('SNAPSHOT_CORRUPT', `The snapshot or backup cannot be used: ${reason}.`)
}

function checked(bytes: Buffer): Frame {
  const checksum = bytes.readUInt32BE(5)
  if (checksum !== frameChecksum(bytes)) throw snapshotCorrupt('a frame has the wrong checksum')
  return { typeCode: bytes.readUInt8(0), checksum, payload: bytes.subarray(FRAME_HEAD_SIZE_BYTES), bytes }
}

function frameChecksum(bytes: Buffer): number {
  return crc32(bytes.subarray(FRAME_HEAD_SIZE_BYTES), crc32(bytes.subarray(0, 5)))
}
