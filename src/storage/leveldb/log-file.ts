// Reads the format that LevelDB uses for its manifest and its write-ahead logs: records in blocks of 32 KiB.
//
//   masked CRC-32C of what follows the length | length u16 | type u8 (1 whole, 2 first, 3 middle, 4 last piece) | content
//
// LevelDB silently ignores a record that extends beyond the end of the file, because it looks like an unfinished write. Here, this counts
// as damage if the record is complete and only its length is wrong.
import { open, readFile, readdir } from 'node:fs/promises'
import path from 'node:path'
import { NodeDisk } from '../node-disk.ts'
import { DamagedFile, maskedChecksum, repairBytes } from './table-file.ts'

const BLOCK_SIZE_BYTES = 32 * 1024
/** Small enough not to delay other work. */
const PART_SIZE_BYTES = 2 * BLOCK_SIZE_BYTES
const HEADER_SIZE_BYTES = 7
const WHOLE = 1
const LAST = 4

interface LogContent {
  readonly records: readonly Buffer[]
  /** Offset after the last of them. */
  readonly endAt: number
  /** Offset of the first damaged record, or null. An unfinished record does not count as damaged. */
  readonly damagedAt: number | null
  /** Offset of its damaged piece, or null. */
  readonly damagedPieceAt: number | null
}

/** A write-ahead log of which only the first `soundBytes` can be used. */
export interface DamagedLog {
  readonly name: string
  readonly soundBytes: number
  /** Null if the log is only useless because of an earlier one. */
  readonly fault: string | null
}

/**
 * The write-ahead logs in `directory` from the first damaged or missing record on. The usable rest is the state at some point after its last
 * sync. The replica's log still has all entries since then. `logNumber` is that of the oldest log that is still needed.
 */
export async function damagedLogs(directory: string, logNumber: number): Promise<DamagedLog[]> {
  const damaged: DamagedLog[] = []
  let next: bigint | null = null
  for (const name of await logsFrom(directory, logNumber)) {
    if (damaged.length > 0) {
      damaged.push({ name, soundBytes: 0, fault: null })
      continue
    }
    const { damagedAt, records } = readLogFile(await readFile(path.join(directory, name)))
    const [first] = records
    // A power failure can remove the end of a log and keep the next one.
    if (first !== undefined && next !== null && numberOf(first) !== next) {
      damaged.push({ name, soundBytes: 0, fault: 'the records before it are missing' })
    } else if (damagedAt !== null) {
      const fault = `the checksum of its record at ${damagedAt} does not match`
      damaged.push({ name, soundBytes: damagedAt, fault })
    }
    next = numberAfter(records.at(-1))
  }
  return damaged
}

/**
 * Corrects single-bit errors in the write-ahead logs. Only necessary if the replica's log may be damaged too. Otherwise, replaying it is
 * safer. Replaces the files, because a copy may share them with the original.
 */
export async function correctLogs(directory: string, logNumber: number): Promise<void> {
  for (const name of await logsFrom(directory, logNumber)) {
    const file = await readFile(path.join(directory, name))
    const { damagedAt } = readLogFile(file)
    if (damagedAt === null) continue
    repairLogFile(file)
    if (readLogFile(file).damagedAt !== damagedAt) await new NodeDisk(directory).writeFileAtomic(name, file)
  }
}

/** The names of the write-ahead logs from `logNumber` on, oldest first. */
async function logsFrom(directory: string, logNumber: number): Promise<string[]> {
  const numberIn = (name: string): number => Number.parseInt(name, 10)
  const names = (await readdir(directory)).filter((name) => name.endsWith('.log') && numberIn(name) >= logNumber)
  return names.toSorted((one, other) => numberIn(one) - numberIn(other))
}

/** LevelDB numbers all operations. A record starts with the number of its first one (u64) and their count (u32). */
function numberOf(record: Buffer): bigint {
  return record.readBigUInt64LE(0)
}

/** A log is never empty when the next one is started, so nothing can follow one that has lost all its records. */
function numberAfter(record: Buffer | undefined): bigint {
  return record === undefined ? -1n : numberOf(record) + BigInt(record.readUInt32LE(8))
}

/** Reads the records of a file of any size in small parts. A later call with the same `cursor` continues after them. Throws a DamagedFile. */
export async function* logRecordsIn(file: string, cursor = { offset: 0 }): AsyncGenerator<readonly Buffer[]> {
  const handle = await open(file)
  try {
    let sizeBytes = PART_SIZE_BYTES
    for (let isLast = false; !isLast;) {
      const { offset } = cursor
      const position = offset - (offset % BLOCK_SIZE_BYTES)
      const { buffer, bytesRead } = await handle.read({ buffer: Buffer.allocUnsafe(sizeBytes), position })
      isLast = bytesRead < sizeBytes
      const { damagedAt, endAt, records } = readLogFile(buffer.subarray(0, bytesRead), offset - position)
      if (damagedAt !== null)
        throw new DamagedFile(`the checksum of its record at ${position + damagedAt} does not match`)
      yield records
      // If there was none, the next record is longer than the part.
      sizeBytes = records.length > 0 ? PART_SIZE_BYTES : 2 * sizeBytes
      cursor.offset = position + endAt
    }
  } finally {
    await handle.close()
  }
}

/** The records in `file` from the one at `start` up to the end or the first damaged one. */
function readLogFile(file: Buffer, start = 0): LogContent {
  const records: Buffer[] = []
  const pieces: Buffer[] = []
  let startedAt = start
  let endAt = start
  let offset = start
  while (offset + HEADER_SIZE_BYTES <= file.length) {
    const blockRest = BLOCK_SIZE_BYTES - (offset % BLOCK_SIZE_BYTES)
    if (blockRest < HEADER_SIZE_BYTES) {
      offset += blockRest
      continue
    }
    if (pieces.length === 0) startedAt = offset
    const block = file.subarray(offset, offset + blockRest)
    const end = HEADER_SIZE_BYTES + block.readUInt16LE(4)
    if (end > block.length ? isUnfinished(file, offset, block) : file.subarray(offset).every(isZero)) break
    if (end > block.length || !isSound(block, end))
      return { records, endAt, damagedAt: startedAt, damagedPieceAt: offset }
    pieces.push(block.subarray(HEADER_SIZE_BYTES, end))
    offset += end
    if (block[6] !== WHOLE && block[6] !== LAST) continue
    records.push(Buffer.concat(pieces.splice(0)))
    endAt = offset
  }
  return { records, endAt, damagedAt: null, damagedPieceAt: null }
}

/**
 * Corrects single-bit errors in `file`, at most one per piece of a record. Returns whether all checksums match afterward. Very rarely, an
 * unfinished write looks like a single-bit error.
 */
export function repairLogFile(file: Buffer): boolean {
  for (;;) {
    const { damagedPieceAt } = readLogFile(file)
    if (damagedPieceAt === null) return true
    if (!repairPiece(file, damagedPieceAt)) return false
  }
}

function repairPiece(file: Buffer, offset: number): boolean {
  const block = file.subarray(offset, offset + BLOCK_SIZE_BYTES - (offset % BLOCK_SIZE_BYTES))
  const length = block.readUInt16LE(4)
  // The checksum does not cover the length.
  for (let bit = 0; bit < 16; bit += 1) {
    const end = HEADER_SIZE_BYTES + (length ^ (1 << bit))
    if (end > block.length || !isSound(block, end)) continue
    block.writeUInt16LE(length ^ (1 << bit), 4)
    return true
  }
  const end = HEADER_SIZE_BYTES + length
  return end <= block.length && repairBytes(block, 6, end, 0)
}

/** Whether the record at the start of `block` is incomplete because the file ends before it does. */
function isUnfinished(file: Buffer, offset: number, block: Buffer): boolean {
  if (offset + block.length < file.length) return false
  for (let end = HEADER_SIZE_BYTES; end <= block.length; end += 1) if (isSound(block, end)) return false
  return true
}

/** After a power failure, a file can end with zeros that were never written. */
function isZero(byte: number): boolean {
  return byte === 0
}

function isSound(block: Buffer, end: number): boolean {
  return block.readUInt32LE(0) === maskedChecksum(block.subarray(6, end))
}
