// Checks and repairs LevelDB table files. Each block has a checksum, but LevelDB itself does not verify them when reading.
//
//   block | block | ... | filter | metaindex | index | footer (48 bytes)
//   block   content | type u8 (0 plain, 1 Snappy) | masked CRC-32C of content and type
//   footer  handle of the metaindex | handle of the index | zeros | magic number
//   handle  offset varint | size varint of the content
//
// The index lists the data blocks, and the metaindex lists the filter. Together they cover the whole file without gaps.
import { crc32c } from '@node-rs/crc32'
import { uncompressSync } from 'snappy'
import { ByteReader, MalformedBytes } from '../../base/byte-codec.ts'
import { findFlippedBit, flipBit } from '../../base/flipped-bit.ts'

const FOOTER_SIZE_BYTES = 48
const HANDLES_SIZE_BYTES = 40
const MAGIC = Buffer.from('57fb808b247547db', 'hex')
const TRAILER_SIZE_BYTES = 5
const TYPE_SNAPPY = 1
/** LevelDB skips a block of this type when it repairs a database. */
const TYPE_UNKNOWN = 0xff
/** Each key ends with its sequence number and type, as one number. */
const KEY_TAG_BYTES = 8
/** Blocks are about 4 KiB each. */
const BLOCKS_A_STEP = 64
const MASK_DELTA = 0xa282ead8
/** Of the CRC-32C. */
const POLYNOMIAL = 0x82f63b78

interface BlockHandle {
  readonly offset: number
  /** Size without the trailer. */
  readonly sizeBytes: number
}

/** Thrown if a LevelDB file is damaged. The message completes "the file is damaged: …". */
export class DamagedFile extends MalformedBytes {
  /** The block with the wrong checksum, if that is the problem. */
  readonly block: BlockHandle | undefined

  constructor(message: string, block?: BlockHandle) {
    super(message)
    this.block = block
  }
}

/** Throws MalformedBytes, usually a DamagedFile, unless `file` is a complete table and all checksums match. */
export function checkTable(file: Buffer): void {
  for (const _step of checkSteps(file));
}

/** Like checkTable(), but in steps that take less than a millisecond, so that other work is not blocked. */
export function* checkSteps(file: Buffer): Generator<void> {
  const footerOffset = file.length - FOOTER_SIZE_BYTES
  if (footerOffset < 0 || !file.subarray(-MAGIC.length).equals(MAGIC)) throw new DamagedFile('its end is not a footer')
  const { metaindex, index, padding } = readFooter(file)
  if (padding.some((byte) => byte !== 0)) throw new DamagedFile('its footer is malformed')
  for (const handle of [metaindex, index]) checkBlock(file, handle)
  const blocks = [...handlesIn(file, metaindex), ...handlesIn(file, index)]
  for (const [at, handle] of blocks.entries()) {
    checkBlock(file, handle)
    if (at % BLOCKS_A_STEP === 0) yield
  }
  assertGapless([...blocks, metaindex, index], footerOffset)
}

/**
 * The CRC-32C of `bytes` in the format in which LevelDB stores it. It is masked, because a CRC over data that contains CRCs would be weak.
 */
export function maskedChecksum(bytes: Uint8Array): number {
  const checksum = crc32c(bytes)
  return (((checksum >>> 15) | (checksum << 17)) + MASK_DELTA) >>> 0
}

/** Reverses the masking of a checksum. */
function unmasked(masked: number): number {
  const rotated = (masked - MASK_DELTA) >>> 0
  return ((rotated >>> 17) | (rotated << 15)) >>> 0
}

function readFooter(file: Buffer) {
  const footerOffset = file.length - FOOTER_SIZE_BYTES
  const footer = new ByteReader(file.subarray(footerOffset, footerOffset + HANDLES_SIZE_BYTES))
  return { metaindex: readHandle(footer), index: readHandle(footer), padding: footer.rest() }
}

function readHandle(reader: ByteReader): BlockHandle {
  return { offset: reader.varint(), sizeBytes: reader.varint() }
}

function checkBlock(file: Buffer, handle: BlockHandle): void {
  const { offset, sizeBytes } = handle
  const checksumOffset = offset + sizeBytes + 1
  if (checksumOffset + 4 > file.length) throw new DamagedFile(`the block at ${offset} is outside the file`)
  if (file.readUInt32LE(checksumOffset) !== maskedChecksum(file.subarray(offset, checksumOffset))) {
    throw new DamagedFile(`the checksum of the block at ${offset} does not match`, handle)
  }
}

function readBlock(file: Buffer, { offset, sizeBytes }: BlockHandle): Buffer {
  const end = offset + sizeBytes
  const content = file.subarray(offset, end)
  if (file.readUInt8(end) > TYPE_SNAPPY) throw new DamagedFile('a block has an unknown type')
  return file[end] === TYPE_SNAPPY ? (uncompressSync(content, { asBuffer: true }) as Buffer) : content
}

function handlesIn(file: Buffer, block: BlockHandle): BlockHandle[] {
  return entriesIn(readBlock(file, block)).map(({ value }) => readHandle(new ByteReader(value)))
}

interface BlockEntry {
  /** Number of bytes that the key has in common with the previous one. */
  readonly sharedBytes: number
  readonly restOfKey: Buffer
  readonly value: Buffer
}

function entriesIn(block: Buffer): BlockEntry[] {
  const restartCount = block.readUInt32LE(block.length - 4)
  const end = block.length - 4 * (restartCount + 1)
  // Reading begins at the first restart point.
  if (end < 0 || restartCount === 0 || block.readUInt32LE(end) !== 0) throw new DamagedFile('a block is malformed')
  const reader = new ByteReader(block.subarray(0, end))
  const entries: BlockEntry[] = []
  while (!reader.atEnd) {
    const sharedBytes = reader.varint()
    const keySizeBytes = reader.varint()
    const valueSizeBytes = reader.varint()
    entries.push({ sharedBytes, restOfKey: reader.raw(keySizeBytes), value: reader.raw(valueSizeBytes) })
  }
  return entries
}

function assertGapless(handles: readonly BlockHandle[], endOffset: number): void {
  let offset = 0
  for (const handle of handles.toSorted((left, right) => left.offset - right.offset)) {
    if (handle.offset !== offset) throw new DamagedFile(`the bytes at ${offset} do not belong to any block`)
    offset += handle.sizeBytes + TRAILER_SIZE_BYTES
  }
  if (offset !== endOffset) throw new DamagedFile(`the bytes at ${offset} do not belong to any block`)
}

// A damaged table is only repaired if this is possible without guessing. If a single bit in a block has changed, the checksum shows which one.

/** Corrects single-bit errors in `file`, at most one per block. Returns whether all checksums match afterward. */
export function repairTable(file: Buffer): boolean {
  for (;;) {
    const damage = damageOf(file)
    if (damage === null) return true
    if (damage.block === undefined || !repairBlock(file, damage.block)) return repairFooter(file)
  }
}

/**
 * LevelDB ends the process if it meets a key that is too short or out of order. This marks such blocks of `file`, so that it skips them.
 * The other blocks remain, even if some of their values are wrong. Returns how many were marked, or null if the index is unusable.
 */
export function hideUnreadableBlocks(file: Buffer): number | null {
  const index = indexOf(file)
  if (index === null) return null
  let hiddenCount = 0
  for (const [at, handle] of index.handles.entries()) {
    // The index has a key for each block, which is not before any of its keys, and before all keys of the next block.
    const [before, limit] = [index.keys[at - 1], index.keys[at]]
    const keys = sortedKeysIn(file, handle) ?? []
    if (keys.length > 0 && isBefore(before, keys[0]) && !isBefore(limit, keys.at(-1))) continue
    file[handle.offset + handle.sizeBytes] = TYPE_UNKNOWN
    hiddenCount += 1
  }
  return hiddenCount
}

function indexOf(file: Buffer): { readonly keys: Buffer[]; readonly handles: BlockHandle[] } | null {
  try {
    const { index } = readFooter(file)
    const keys = sortedKeysIn(file, index)
    return keys === null ? null : { keys, handles: handlesIn(file, index) }
  } catch {
    return null
  }
}

/** Null unless the block can be decoded, and its keys are valid and in order. */
function sortedKeysIn(file: Buffer, handle: BlockHandle): Buffer[] | null {
  const keys: Buffer[] = []
  try {
    for (const { restOfKey, sharedBytes } of entriesIn(readBlock(file, handle))) {
      const previous = keys.at(-1)
      const key = Buffer.concat([previous?.subarray(0, sharedBytes) ?? Buffer.alloc(0), restOfKey])
      if (key.length !== sharedBytes + restOfKey.length || key.length < KEY_TAG_BYTES) return null
      if (!isBefore(previous, key)) return null
      keys.push(key)
    }
    return keys
  } catch {
    return null
  }
}

/** The order of LevelDB: by name, and the newest version first. True if one is missing. */
function isBefore(left: Buffer | undefined, right: Buffer | undefined): boolean {
  if (left === undefined || right === undefined) return true
  const order = left.subarray(0, -KEY_TAG_BYTES).compare(right.subarray(0, -KEY_TAG_BYTES))
  const tagOf = (key: Buffer): bigint => key.readBigUInt64LE(key.length - KEY_TAG_BYTES)
  return order === 0 ? tagOf(left) > tagOf(right) : order < 0
}

function damageOf(file: Buffer): DamagedFile | null {
  try {
    checkTable(file)
    return null
  } catch (error) {
    return error instanceof DamagedFile ? error : new DamagedFile('it is malformed')
  }
}

/** The footer has no checksum, but the rest of the file only matches it if all its bits are correct. */
function repairFooter(file: Buffer): boolean {
  for (let bit = (file.length - FOOTER_SIZE_BYTES) * 8; bit < file.length * 8; bit += 1) {
    flipBit(file, bit)
    if (damageOf(file) === null) return true
    flipBit(file, bit)
  }
  return false
}

function repairBlock(file: Buffer, { offset, sizeBytes }: BlockHandle): boolean {
  const end = offset + sizeBytes + 1
  return repairBytes(file, offset, end, end)
}

/**
 * Corrects a single flipped bit, either between `start` and `end` or in the masked checksum of these bytes at `checksumAt`. Returns false
 * if the damage is something else.
 */
export function repairBytes(file: Buffer, start: number, end: number, checksumAt: number): boolean {
  const checksum = maskedChecksum(file.subarray(start, end))
  const changedBits = (checksum ^ file.readUInt32LE(checksumAt)) >>> 0
  if ((changedBits & (changedBits - 1)) === 0) {
    file.writeUInt32LE(checksum, checksumAt)
    return true
  }
  const difference = (crc32c(file.subarray(start, end)) ^ unmasked(file.readUInt32LE(checksumAt))) >>> 0
  const bit = findFlippedBit(difference, { polynomial: POLYNOMIAL, start, end })
  if (bit === undefined) return false
  flipBit(file, bit)
  return true
}
