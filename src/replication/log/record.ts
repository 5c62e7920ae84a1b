// The format of a record in the segmented log. Writes and verifies records, and finds the next valid record after a damaged one.
//
//   offset  bytes
//        0      4  CRC32 of everything after it, seeded with the segment's salt
//        4      4  length of the payload
//        8      4  CRC of the previous record, which may be in the previous segment
//       12      4  offset in the segment where its batch starts (a batch is written by a single flush)
//       16      8  index
//       24      8  term
//       32      1  kind
//       33      3  mark of the segment
//       36      …  payload
//
// All numbers are little-endian. Every change to the log is a record, including truncations. The log's state therefore only depends on the
// records so far, and any set of changes becomes durable with a single write. Each segment has its own random salt and mark, so that no one
// can store a payload that looks like a record.
import { crc32 } from 'node:zlib'
import { findFlippedBit, flipBit } from '../../base/flipped-bit.ts'
import type { EntryKind } from '../../raft/types.ts'

export const RECORD_HEADER_BYTES = 36
const MARK_OFFSET = 33
const MARK_BYTES = 3
const TWO_POW_32 = 0x1_0000_0000
const CRC32_POLYNOMIAL = 0xed_b8_83_20
/** In a larger record, other damage would too often look like one flipped bit. */
const CORRECTED_BYTES_MAX = 32 * 1024

/** The kinds of records. The numbers are stored on disk, so they must never be reused. */
export const RecordKind = {
  command: 1,
  noop: 2,
  membership: 3,
  /** Sets the hard state. It consists of the term and the payload, which is the vote in UTF-8 or empty. */
  hardState: 4,
  /** Removes all entries from `index` on. */
  truncate: 5,
  /** Allows entries up to `index` to be removed. The payload is the membership at that point. */
  cut: 6,
  /** Removes all entries. The log continues after `index`. The payload is the membership at that point. */
  reset: 7,
} as const
const KIND_MAX = RecordKind.reset

const ENTRY_KINDS: readonly (EntryKind | undefined)[] = [undefined, 'command', 'noop', 'membership']

/** The kind of entry in a record, or undefined if it is not an entry. */
export function entryKindOf(recordKind: number): EntryKind | undefined {
  return ENTRY_KINDS[recordKind]
}

/** Three bytes that are part of every record in a segment. They are a hash of its salt, and none of them is zero. */
function markOf(salt: number): number {
  const hash = Math.imul(salt ^ (salt >>> 15), 0x2c1b3c6d)
  return ((hash >>> 8) | 0x01_01_01) & 0xff_ff_ff
}

/** The fields that are passed to writeLogRecord(). */
interface RecordFields {
  readonly kind: number
  readonly index: number
  readonly term: number
  readonly payload: Uint8Array
  readonly previousCrc: number
  readonly batchStart: number
}

export interface LogRecord extends RecordFields {
  /** Shares memory with the buffer it was read from. */
  readonly payload: Buffer
  readonly crc: number
  /** Size of header and payload. */
  readonly sizeBytes: number
}

/**
 * Writes a record at `offset` of `block` and returns its CRC. `view` must be a DataView of the same memory. There must be enough space for
 * RECORD_HEADER_BYTES and the payload.
 */
export function writeLogRecord(
  block: Buffer,
  view: DataView,
  offset: number,
  fields: RecordFields,
  salt: number,
): number {
  const { kind, index, term, payload } = fields
  view.setUint32(offset + 4, payload.length, true)
  view.setUint32(offset + 8, fields.previousCrc, true)
  view.setUint32(offset + 12, fields.batchStart, true)
  view.setUint32(offset + 16, index % TWO_POW_32, true)
  view.setUint32(offset + 20, Math.floor(index / TWO_POW_32), true)
  view.setUint32(offset + 24, term % TWO_POW_32, true)
  view.setUint32(offset + 28, Math.floor(term / TWO_POW_32), true)
  view.setUint32(offset + 32, ((markOf(salt) << 8) | kind) >>> 0, true)
  block.set(payload, offset + RECORD_HEADER_BYTES)
  const crc = crc32(block.subarray(offset + 4, offset + RECORD_HEADER_BYTES + payload.length), salt)
  view.setUint32(offset, crc, true)
  return crc
}

/** The size of the record at `offset` according to its header, or undefined if the header is not valid. */
export function claimedSizeBytes(buffer: Buffer, offset: number, salt: number): number | undefined {
  if (offset + RECORD_HEADER_BYTES > buffer.length) return undefined
  const kind = buffer[offset + 32] ?? 0
  if (kind === 0 || kind > KIND_MAX || buffer.readUIntLE(offset + MARK_OFFSET, MARK_BYTES) !== markOf(salt))
    return undefined
  return RECORD_HEADER_BYTES + buffer.readUInt32LE(offset + 4)
}

/** The record at `offset`, or undefined if there is no valid one. */
export function readRecord(buffer: Buffer, offset: number, salt: number): LogRecord | undefined {
  const sizeBytes = claimedSizeBytes(buffer, offset, salt)
  if (sizeBytes === undefined || offset + sizeBytes > buffer.length) return undefined
  const crc = buffer.readUInt32LE(offset)
  if (crc32(buffer.subarray(offset + 4, offset + sizeBytes), salt) !== crc) return undefined
  return {
    kind: buffer[offset + 32] ?? 0,
    index: readUInt64(buffer, offset + 16),
    term: readUInt64(buffer, offset + 24),
    payload: buffer.subarray(offset + RECORD_HEADER_BYTES, offset + sizeBytes),
    crc,
    previousCrc: buffer.readUInt32LE(offset + 8),
    batchStart: buffer.readUInt32LE(offset + 12),
    sizeBytes,
  }
}

/** If one flipped bit explains why the record at `offset` is not valid, corrects it in `buffer`. Returns whether it has. */
export function correctRecord(buffer: Buffer, offset: number, salt: number): boolean {
  const corrects = (bit: number): boolean => {
    flipBit(buffer, bit)
    const isSmall = (claimedSizeBytes(buffer, offset, salt) ?? Infinity) <= CORRECTED_BYTES_MAX
    if (isSmall && readRecord(buffer, offset, salt) !== undefined) return true
    flipBit(buffer, bit)
    return false
  }
  const start = offset + RECORD_HEADER_BYTES
  if (start > buffer.length) return false
  for (let bit = 8 * offset; bit < 8 * start; bit += 1) if (corrects(bit)) return true
  const end = offset + (claimedSizeBytes(buffer, offset, salt) ?? Infinity)
  if (end > Math.min(buffer.length, offset + CORRECTED_BYTES_MAX)) return false
  const difference = (crc32(buffer.subarray(offset + 4, end), salt) ^ buffer.readUInt32LE(offset)) >>> 0
  const bit = findFlippedBit(difference, { polynomial: CRC32_POLYNOMIAL, start, end })
  return bit !== undefined && corrects(bit)
}

/** The first valid record at or after `from`, at any offset. */
export function findRecord(
  buffer: Buffer,
  from: number,
  salt: number,
): { readonly offset: number; readonly record: LogRecord } | undefined {
  const mark = Buffer.alloc(MARK_BYTES)
  mark.writeUIntLE(markOf(salt), 0, MARK_BYTES)
  let at = buffer.indexOf(mark, from + MARK_OFFSET)
  while (at !== -1) {
    const offset = at - MARK_OFFSET
    const record = readRecord(buffer, offset, salt)
    if (record !== undefined) return { offset, record }
    at = buffer.indexOf(mark, at + 1)
  }
  return undefined
}

export function readUInt64(buffer: Buffer, offset: number): number {
  return buffer.readUInt32LE(offset + 4) * TWO_POW_32 + buffer.readUInt32LE(offset)
}

export function writeUInt64(buffer: Buffer, offset: number, value: number): void {
  buffer.writeUInt32LE(value % TWO_POW_32, offset)
  buffer.writeUInt32LE(Math.floor(value / TWO_POW_32), offset + 4)
}

/** True if all bytes in [from, to) are zero. */
export function isZero(buffer: Buffer, from: number, to: number): boolean {
  for (let at = from; at < to; at++) if (buffer[at] !== 0) return false
  return true
}
