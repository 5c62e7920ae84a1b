// Changes parts of a string, which is stored in pieces from then on. See string-pieces.ts.
import { crc32 } from 'node:zlib'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import { UNLIMITED } from '../../contract/limits.ts'
import type { RecordContent } from '../../storage/record.ts'
import { COLLECTION_ID_BYTES, isInPieces, valueBytesOf } from '../collection-records.ts'
import { rejected } from '../commands/commands.ts'
import type { CommandResult } from '../commands/commands.ts'
import type { Patch } from '../commands/update-codec.ts'
import {
  STRING_PIECE_BYTES,
  cutIntoPieces,
  decodePieces,
  encodePieces,
  pieceCountOf,
  pieceStoreKeyOf,
  pieceStoreKeysOf,
  readPieces,
} from '../string-pieces.ts'
import { quotaRejection } from '../tables/usage.ts'
import type { EntryContext } from './entry-context.ts'
import { cellAt, liveRecord, writeRecord } from './records.ts'
import type { Cell, RecordWrite } from './records.ts'

/** Call this before the string of a cell is read, replaced or removed, and wait for the promise, if any. */
export function fetchPieces(tx: EntryContext, { storeKey, stored }: Cell): Promise<unknown> | undefined {
  if (stored === undefined || !isInPieces(stored)) return undefined
  return tx.writes.readAhead(() => pieceStoreKeysOf(storeKey, stored.payload))
}

/** Like fetchPieces(), before writeParts(). */
export function fetchParts(
  tx: EntryContext,
  { storeKey }: Cell,
  head: Buffer,
  ranges: Patch['ranges'],
): Promise<unknown> | undefined {
  return tx.writes.readAhead(() => {
    const { id } = decodePieces(head)
    const numbers = new Set<number>()
    for (const { offset, value } of ranges)
      if (offset + value.length <= PEER_VALUE_SIZE_BYTES_MAX) cutIntoPieces(offset, value, (one) => numbers.add(one))
    return Array.from(numbers, (number) => pieceStoreKeyOf(storeKey, id, number))
  })
}

/** Like liveRecord(), but a string in pieces is put together. */
export function wholeRecord(tx: EntryContext, cell: Cell): RecordContent | undefined {
  const record = liveRecord(tx, cell)
  if (record === undefined || !isInPieces(record)) return record
  const payload = readPieces(tx.writes, cell.storeKey, record.payload)
  return { ...record, isCollection: false, isLost: payload === null, payload: payload ?? Buffer.alloc(0) }
}

/** Like writeRecord(), for a cell that has a string. */
export function writeParts(
  tx: EntryContext,
  cell: Cell,
  { ranges, sizeBytes }: Pick<Patch, 'ranges' | 'sizeBytes'>,
  write: Pick<RecordWrite, 'evict' | 'expiresAtMs' | 'limits'>,
): CommandResult | undefined {
  const { tenantId, space, storeKey } = cell
  const record = liveRecord(tx, cell)
  if (record === undefined) return rejected('KEY_NOT_FOUND')
  if (record.isCollection && !isInPieces(record)) return rejected('WRONG_TYPE')
  const addedBytes = sizeBytes - valueBytesOf(record)
  const isInside = ranges.every(({ offset, value }) => offset + value.length <= sizeBytes)
  if (!isInside || addedBytes < 0 || sizeBytes > PEER_VALUE_SIZE_BYTES_MAX) return rejected('VALUE_TOO_LARGE')
  const rejection = quotaRejection(write.limits, space, tx.tables.usage.bytesIn(tenantId, space), addedBytes)
  if (rejection !== undefined) return rejection

  const stored = record.isCollection ? decodePieces(record.payload) : { id: newId(tx, storeKey), sizeBytes: 0 }
  const changed = new Map<number, { readonly cell: Cell; readonly value: Buffer }>()
  let isLost = false
  const pieceAt = (number: number): Buffer => {
    const known = changed.get(number)
    if (known !== undefined) return known.value
    const own = cellAt(tx, pieceStoreKeyOf(storeKey, stored.id, number))
    const value = Buffer.alloc(Math.min(STRING_PIECE_BYTES, sizeBytes - number * STRING_PIECE_BYTES))
    own.stored?.payload.copy(value)
    isLost ||= number < pieceCountOf(stored.sizeBytes) && own.stored?.isLost !== false
    changed.set(number, { cell: own, value })
    return value
  }
  const firstGrown = sizeBytes > stored.sizeBytes ? Math.floor(stored.sizeBytes / STRING_PIECE_BYTES) : Infinity
  for (let number = firstGrown; number < pieceCountOf(sizeBytes); number += 1) pieceAt(number)
  for (const { offset, value } of record.isCollection ? ranges : [{ offset: 0, value: record.payload }, ...ranges])
    cutIntoPieces(offset, value, (number, part, position) => pieceAt(number).set(part, position))
  if (isLost) return rejected('VALUE_LOST')

  for (const { cell: own, value } of changed.values())
    writeRecord(tx, own, { limits: UNLIMITED, value, expiresAtMs: 0, evict: false })
  const value = encodePieces({ id: stored.id, sizeBytes })
  return writeRecord(tx, cell, { ...write, limits: UNLIMITED, value, isCollection: true, keepsPages: true })
}

/** A restored string can come from a log with the same indexes, and one entry can use a key for several strings. */
function newId(tx: EntryContext, storeKey: Buffer): Buffer {
  const id = Buffer.alloc(COLLECTION_ID_BYTES)
  id.writeUIntBE(tx.index, 0, 6)
  for (let number = crc32(storeKey); ; number += 1) {
    id.writeUIntBE(number, 6, 6)
    if (tx.writes.get(pieceStoreKeyOf(storeKey, id, 0)) === undefined) return id
  }
}
