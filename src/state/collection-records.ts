// What the state knows about hashes, lists, sets, sorted sets and streams. The record of a collection's key is its head. Large collections
// also have pages, which are records of the same space under keys that no database has. See docs/architecture/collections.md for the rest.
//
//   head       type u8 | memberCount u48 | hasPages u8 | id 12 and pagesBytes u48, with hasPages | the content | the times, with TIMED
//   times      ownMs u48 | firstMs u48 | lastMs u48
//   page key   0xfe | 0xff | id 12 | number u48
//
// When a head is removed, an expired record under `0xfe | 0xff | id` takes its place. The pages are removed together with that record.
//
// A hash whose fields have TTLs has TIMED in its type. Its record expires with the key's own TTL, or with its last field if that is earlier.
import { must } from '../base/assert.ts'
import { kept } from '../base/kept-bytes.ts'
import { HEAD_TYPES, QUEUE_TYPES } from '../contract/collection-types.ts'
import type { HeadType } from '../contract/collection-types.ts'
import { DATA_KEY_OFFSET } from '../storage/keyspace.ts'
import type { RecordContent } from '../storage/record.ts'
import { MARK } from './database-keys.ts'

export const COLLECTION_ID_BYTES = 12
const NUMBER_BYTES = 6
export const PAGE_MARK = Buffer.of(MARK, 0xff)
const PAGES_KEY_BYTES = PAGE_MARK.length + COLLECTION_ID_BYTES
export const PAGE_KEY_BYTES = PAGES_KEY_BYTES + NUMBER_BYTES
/** See string-pieces.ts. */
export const PIECE_KEY_BYTES = PAGES_KEY_BYTES + 2
const HAS_PAGES_OFFSET = 1 + NUMBER_BYTES
const ID_OFFSET = HAS_PAGES_OFFSET + 1
const PAGES_BYTES_OFFSET = ID_OFFSET + COLLECTION_ID_BYTES
const TIMED = 0x80
const TIMES_BYTES = 3 * NUMBER_BYTES

/** The first byte of a page that only says which pages have the pieces of a node. */
export const PIECES_MARK = 2

/** When the fields of a hash expire. `lastMs` is 0 if one never does. */
export interface FieldTimes {
  readonly firstMs: number
  readonly lastMs: number
}

export interface Head {
  readonly type: HeadType
  /** For a string: its length. */
  readonly memberCount: number
  /** Null if the collection has never had pages. */
  readonly id: Buffer | null
  /** What its pages count toward the quota. */
  readonly pagesBytes: number
  readonly content: Buffer
  /** Null unless a field has a TTL. */
  readonly fieldTimes: FieldTimes | null
}

/** What readers get instead of a value. `sizeBytes` includes the pages. */
export interface CollectionSummary {
  readonly type: HeadType
  readonly memberCount: number
  readonly sizeBytes: number
  /** Only in lists: `memberCount` includes fields that have expired. */
  readonly hasExpiredFields?: true
}

export function encodeHead({ content, fieldTimes, id, memberCount, pagesBytes, type }: Head): Buffer {
  const start = Buffer.allocUnsafe(id === null ? ID_OFFSET : PAGES_BYTES_OFFSET + NUMBER_BYTES)
  start[0] = HEAD_TYPES.indexOf(type) | (fieldTimes === null ? 0 : TIMED)
  start.writeUIntBE(memberCount, 1, NUMBER_BYTES)
  start[HAS_PAGES_OFFSET] = Number(id !== null)
  if (id !== null) {
    start.set(id, ID_OFFSET)
    start.writeUIntBE(pagesBytes, PAGES_BYTES_OFFSET, NUMBER_BYTES)
  }
  if (fieldTimes === null) return Buffer.concat([start, content])
  // The state fills in the key's own TTL.
  const times = Buffer.alloc(TIMES_BYTES)
  times.writeUIntBE(fieldTimes.firstMs, NUMBER_BYTES, NUMBER_BYTES)
  times.writeUIntBE(fieldTimes.lastMs, 2 * NUMBER_BYTES, NUMBER_BYTES)
  return Buffer.concat([start, content, times])
}

export function decodeHead(payload: Buffer): Head {
  const type = must(HEAD_TYPES[(payload[0] ?? 0) & ~TIMED], 'a head has a type')
  const memberCount = payload.readUIntBE(1, NUMBER_BYTES)
  const fieldTimes = isTimed(payload) ? timesOf(payload) : null
  const end = payload.length - (fieldTimes === null ? 0 : TIMES_BYTES)
  if (payload[HAS_PAGES_OFFSET] === 0)
    return { type, memberCount, id: null, pagesBytes: 0, content: payload.subarray(ID_OFFSET, end), fieldTimes }
  const id = payload.subarray(ID_OFFSET, PAGES_BYTES_OFFSET)
  const pagesBytes = payload.readUIntBE(PAGES_BYTES_OFFSET, NUMBER_BYTES)
  const content = payload.subarray(PAGES_BYTES_OFFSET + NUMBER_BYTES, end)
  return { type, memberCount, id, pagesBytes, content, fieldTimes }
}

/** Whether a head is that of a hash whose fields have TTLs. */
export const isTimed = (head: Uint8Array): boolean => (head[0] ?? 0) >= TIMED

const timeAt = (head: Uint8Array, at: number): number =>
  Buffer.from(head.buffer, head.byteOffset, head.length).readUIntBE(
    head.length - TIMES_BYTES + at * NUMBER_BYTES,
    NUMBER_BYTES,
  )

const timesOf = (head: Uint8Array): FieldTimes => ({ firstMs: timeAt(head, 1), lastMs: timeAt(head, 2) })

interface Expiring {
  readonly payload: Uint8Array
  readonly expiresAtMs: number
  readonly isCollection: boolean
}

/** What is stored for a key whose own TTL ends at `expiresAtMs`. */
export function storedContentOf(content: Expiring): Expiring {
  const { expiresAtMs, isCollection } = content
  if (!isCollection || !isTimed(content.payload)) return content
  const payload = Buffer.from(content.payload)
  payload.writeUIntBE(expiresAtMs, payload.length - TIMES_BYTES, NUMBER_BYTES)
  const { lastMs } = timesOf(payload)
  return { payload, isCollection, expiresAtMs: Math.min(expiresAtMs || lastMs, lastMs || expiresAtMs) }
}

/** When the own TTL of a stored key ends, which is the one that clients see. */
export const ownExpiryOf = ({ expiresAtMs, isCollection, payload }: Expiring): number =>
  isCollection && isTimed(payload) ? timeAt(payload, 0) : expiresAtMs

/** When the first field of a stored hash has to be removed. 0 if none expires before the whole record does. */
export function fieldsDueMsOf(record: Expiring | undefined): number {
  if (record?.isCollection !== true || !isTimed(record.payload)) return 0
  const { firstMs } = timesOf(record.payload)
  return firstMs < (record.expiresAtMs || Infinity) ? firstMs : 0
}

export function summaryOf(payload: Buffer): CollectionSummary {
  const { memberCount, pagesBytes, type } = decodeHead(payload)
  return { type, memberCount, sizeBytes: (isHeadOfPieces(payload) ? 0 : payload.length) + pagesBytes }
}

const STRING_CODE = HEAD_TYPES.indexOf('string')

type Payload = Pick<Expiring, 'isCollection' | 'payload'>

export const isHeadOfPieces = (head: Uint8Array): boolean =>
  head[0] === STRING_CODE && head.length === PAGES_BYTES_OFFSET + NUMBER_BYTES

/** Whether a record is the head of a string that is stored in pieces. See string-pieces.ts. */
export const isInPieces = (record: Payload | undefined): boolean =>
  record?.isCollection === true && isHeadOfPieces(record.payload)

export const isLongString = (record: Payload | undefined): boolean =>
  record?.isCollection === true && record.payload[0] === STRING_CODE && !isHeadOfPieces(record.payload)

/** The size of a record's payload, or the length of its string if that is stored in pieces. */
export const valueBytesOf = (record: Payload): number =>
  isInPieces(record) ? Buffer.from(record.payload).readUIntBE(1, NUMBER_BYTES) : record.payload.length

/** What a record counts toward the quota. The head of a string counts for its pieces. */
export const chargedBytesOf = (storeKey: Uint8Array, record: Payload): number =>
  isPiece(storeKey) ? 0 : storeKey.length - DATA_KEY_OFFSET + valueBytesOf(record)

/** What commands find instead of a value. */
export const foundHead = ({ memberCount, sizeBytes, type }: CollectionSummary, expiresAtMs: number) =>
  type === 'string' ? { sizeBytes: memberCount, expiresAtMs } : { sizeBytes, expiresAtMs, type }

/** Why a command cannot get the value of a head. */
export const refusalOfHead = ({ type }: CollectionSummary) => (type === 'string' ? 'VALUE_TOO_LARGE' : 'WRONG_TYPE')

const QUEUE_CODES = new Set(QUEUE_TYPES.map((type) => HEAD_TYPES.indexOf(type)))

/** Applications keep jobs in such keys, and cannot compute those again. */
export function mayBeQueue(record: Expiring): boolean {
  return record.isCollection && record.expiresAtMs === 0 && QUEUE_CODES.has(record.payload[0] ?? 0)
}

export function pageKeyOf(id: Buffer, number: number): Buffer {
  const key = Buffer.allocUnsafe(PAGE_KEY_BYTES)
  key.set(PAGE_MARK)
  key.set(id, PAGE_MARK.length)
  key.writeUIntBE(number, PAGES_KEY_BYTES, NUMBER_BYTES)
  return key
}

/** The store key that the store keys of a head's pages begin with. Null unless the record is a head with pages. */
export function pagesKeyOf(storeKey: Buffer, record: RecordContent | undefined): Buffer | null {
  const id = record?.isCollection === true ? decodeHead(record.payload).id : null
  return id && Buffer.concat([storeKey.subarray(0, DATA_KEY_OFFSET), PAGE_MARK, id])
}

/** Whether a store key is that of a page, of a piece, or of the record that marks pages as removed. */
export const isPage = (storeKey: Uint8Array): boolean =>
  storeKey[DATA_KEY_OFFSET] === PAGE_MARK[0] && storeKey[DATA_KEY_OFFSET + 1] === PAGE_MARK[1]

export const isPiece = (storeKey: Uint8Array): boolean =>
  storeKey.length === DATA_KEY_OFFSET + PIECE_KEY_BYTES && isPage(storeKey)

export const isPageKey = (key: Uint8Array): boolean => key[0] === PAGE_MARK[0] && key[1] === PAGE_MARK[1]

export const isRemovedPages = (storeKey: Uint8Array): boolean =>
  isPage(storeKey) && storeKey.length === DATA_KEY_OFFSET + PAGES_KEY_BYTES

/** For copies that leave out some records. It relies on the order of the store, where pages come after all heads. */
export class KeptPages {
  readonly #heads = new Map<string, Buffer>()

  /** Call this for each record that is copied. */
  note(storeKey: Buffer, record: RecordContent): void {
    const pagesKey = pagesKeyOf(storeKey, record)
    if (pagesKey !== null) this.#heads.set(pagesKey.toString('latin1'), kept(storeKey))
  }

  /** The store key of a page's head. Undefined if that has been left out. */
  headOf(storeKey: Buffer): Buffer | undefined {
    if (storeKey.length !== DATA_KEY_OFFSET + PAGE_KEY_BYTES && !isPiece(storeKey)) return undefined
    return this.#heads.get(storeKey.toString('latin1', 0, DATA_KEY_OFFSET + PAGES_KEY_BYTES))
  }

  /** Notes a record, and returns false if it is a page that nothing refers to. */
  keeps(storeKey: Buffer, record: RecordContent): boolean {
    this.note(storeKey, record)
    return !isPage(storeKey) || this.headOf(storeKey) !== undefined
  }
}
