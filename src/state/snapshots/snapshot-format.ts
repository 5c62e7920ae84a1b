// The snapshot format: a stream of frames (contract/frames.ts) that is sent to a peer or stored in a backup.
//
//   header   "INSISNAP" | version u8 | index u48 | term u48       first
//   records  one or more: key (u32 length) | value (u32 length)   in key order
//   trailer  recordCount u48 | streamHash u32                     last
//
// streamHash combines the checksums of all frames before the trailer. The only version so far is 1.
import { ByteReader, ByteWriter, MalformedBytes } from '../../base/byte-codec.ts'
import { mix } from '../../base/hash-mix.ts'
import { FRAME_TYPES, FrameReader, encodeFrame, snapshotCorrupt } from '../../contract/frames.ts'
import type { Frame } from '../../contract/frames.ts'
import type { StoreEntry } from '../../storage/ordered-store.ts'

const MAGIC = Buffer.from('INSISNAP', 'latin1')
const SNAPSHOT_VERSION = 1

export type SnapshotFrame =
  | { readonly type: 'header'; readonly index: number; readonly term: number }
  | { readonly type: 'records'; readonly records: readonly StoreEntry[] }
  | { readonly type: 'trailer'; readonly recordCount: number; readonly streamHash: number }

/** Encodes frames and collects the data for the trailer. */
export class FrameEncoder {
  #recordCount = 0
  #streamHash = 0

  header(index: number, term: number): Buffer {
    const payload = new ByteWriter(32).raw(MAGIC).uint8(SNAPSHOT_VERSION).uint48(index).uint48(term).finish()
    return this.#frame(FRAME_TYPES.header, payload)
  }

  records(records: readonly StoreEntry[]): Buffer {
    const sizeBytes = records.reduce((sum, { key, value }) => sum + 8 + key.length + value.length, 0)
    const writer = new ByteWriter(sizeBytes)
    for (const { key, value } of records) writer.bytes32(key).bytes32(value)
    this.#recordCount += records.length
    return this.#frame(FRAME_TYPES.records, writer.finish())
  }

  trailer(): Buffer {
    return this.#frame(
      FRAME_TYPES.trailer,
      new ByteWriter(10).uint48(this.#recordCount).uint32(this.#streamHash).finish(),
    )
  }

  #frame(typeCode: number, payload: Buffer): Buffer {
    const { bytes, checksum } = encodeFrame(typeCode, payload)
    this.#streamHash = mix(this.#streamHash, checksum)
    return bytes
  }
}

/** Decodes frames from chunks that can end anywhere. Throws InsiError SNAPSHOT_CORRUPT. */
export class FrameDecoder {
  readonly #reader = new FrameReader()
  #streamHash = 0

  /** Hash of all frames so far. */
  get streamHash(): number {
    return this.#streamHash
  }

  /** Number of bytes received so far for an incomplete frame. */
  get pendingSizeBytes(): number {
    return this.#reader.pendingSizeBytes
  }

  push(chunk: Uint8Array): SnapshotFrame[] {
    return Array.from(this.#reader.push(chunk), (frame) => this.#decode(frame))
  }

  #decode({ typeCode, payload, checksum }: Frame): SnapshotFrame {
    try {
      const frame = decodePayload(typeCode, payload)
      if (frame.type !== 'trailer') this.#streamHash = mix(this.#streamHash, checksum)
      return frame
    } catch (error) {
      if (error instanceof MalformedBytes) throw snapshotCorrupt('a frame has the wrong layout')
      throw error
    }
  }
}

function decodePayload(typeCode: number, payload: Buffer): SnapshotFrame {
  const reader = new ByteReader(payload)
  if (typeCode === FRAME_TYPES.header) {
    if (!reader.raw(MAGIC.length).equals(MAGIC)) throw new MalformedBytes('the magic number is wrong')
    if (reader.uint8() !== SNAPSHOT_VERSION) throw snapshotCorrupt('its version is not supported')
    return { type: 'header', index: reader.uint48(), term: reader.uint48() }
  }
  if (typeCode === FRAME_TYPES.trailer) {
    return { type: 'trailer', recordCount: reader.uint48(), streamHash: reader.uint32() }
  }
  if (typeCode !== FRAME_TYPES.records) throw new MalformedBytes('the frame has an unknown type')
  return { type: 'records', records: [...recordsInFrame(payload)] }
}

/** The records in a frame of type `records`. */
export function* recordsInFrame(payload: Buffer): Generator<StoreEntry> {
  const reader = new ByteReader(payload)
  while (!reader.atEnd) yield { key: reader.bytes32(), value: reader.bytes32() }
}
