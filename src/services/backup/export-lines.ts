// Turns the pinned keys of a tenant into the entries of an export (contract/export-format.ts). All text has one character for each byte.
// JSON only escapes ASCII, so the bytes of other characters pass unchanged.
import { isUtf8 } from 'node:buffer'
import { shownTime } from '../../base/clock-ahead.ts'
import { InsiError } from '../../base/errors.ts'
import { isExpired } from '../../base/expiry.ts'
import { latin1Of } from '../../base/latin1.ts'
import { isTextKey } from '../../contract/encoded-key.ts'
import { insiError } from '../../contract/errors.ts'
import { EXPORT_PART_BYTES_MAX } from '../../contract/export-format.ts'
import type { ExportSection, FileHeaders } from '../../contract/export-format.ts'
import type { GrantSpace } from '../../contract/grant.ts'
import { shownKey, valueLost } from '../../state/apply/records.ts'
import { decodeHead, isHeadOfPieces, ownExpiryOf } from '../../state/collection-records.ts'
import { blobPayload } from '../../state/commands/blob-codec.ts'
import type { Space, TenantId } from '../../state/commands/commands.ts'
import { nameOf, storedKeyOf, storedPrefixesOf } from '../../state/database-keys.ts'
import type { PinnedKeys, PinnedRecord } from '../../state/snapshots/pinned-keys.ts'
import type { BlobService } from '../files/blobs.ts'
import { SourceFailed } from '../files/content-exchange.ts'
import { mayQuote } from '../requests/caller.ts'
import type { HeadReaders, StoredRow } from '../values/key-values.ts'
import { numbersOf } from './export-scopes.ts'
import type { Scope } from './export-scopes.ts'

/** An import sends the rows of a line with one command, which can only change so many pages. */
const [PART_ROWS_MAX, PART_BYTES_MAX] = [256, 256 * 1024]
const WORD_OVERHEAD_BYTES = 50
/** A longer member is encoded in steps. A multiple of 3, so that pieces of base64 can be joined. */
const STEP_BYTES = 192 * 1024
const NOT_ASCII = /[\x80-\xff]/

export interface ExportReaders extends Pick<HeadReaders, 'readRows'> {
  /** Takes the stored headers of a file. */
  readonly fileHeadersOf: (stored: string) => FileHeaders
}

interface LinesDeps extends ExportReaders {
  readonly blobs: Pick<BlobService, 'contentOf'>
  readonly tenantId: TenantId
  /** What has expired by then is left out. */
  readonly timeMs: number
  /** An export has the times of the wall clock, because another cluster may read it. */
  readonly clockAheadMs: number
  /** Counts the keys. */
  readonly counts: { entries: number; files: number }
}

export const jsonOf = (value: unknown): string => latin1Of(Buffer.from(JSON.stringify(value)))

/**
 * Yields text after each short step of work, even if it has none. It can end within a line. Throws VALUE_LOST or BLOB_UNAVAILABLE, and
 * like PinnedKeys.
 */
export async function* linesOf(deps: LinesDeps, pinned: PinnedKeys, scope: Scope): AsyncGenerator<string, void> {
  const { space } = scope
  const [prefixes = [], keys = []] = [scope.prefixes, scope.keys].map((all) =>
    all.map((one) => Buffer.from(one, 'latin1')),
  )
  if (space === 'blob') {
    for await (const batch of recordsIn(pinned, space, prefixes, keys))
      for (const one of batch) yield* fileLines(deps, one)
    return
  }
  for (const number of numbersOf(scope)) {
    const database = { space, number }
    const place = `,"db":${number}${space === 'cache' ? ',"space":"cache"' : ''}`
    const storedPrefixes = prefixes.flatMap((prefix) => storedPrefixesOf(database, prefix))
    const storedKeys = keys.map((key) => storedKeyOf(database, key))
    for await (const batch of recordsIn(pinned, space, storedPrefixes, storedKeys)) {
      let text = ''
      for (const one of batch) {
        const { record, storedKey } = one
        if (isExpired(record.expiresAtMs, deps.timeMs)) continue
        if (record.isLost) throw valueLost(storedKey)
        deps.counts.entries += 1
        const expiresAtMs = shownTime(ownExpiryOf(record), deps.clockAheadMs)
        const start = keyText(nameOf(storedKey)) + place
        const end = expiresAtMs === 0 ? '}\n' : `,"expires_at":"${new Date(expiresAtMs).toISOString()}"}\n`
        if (!record.isCollection && record.payload.length <= EXPORT_PART_BYTES_MAX) {
          text += start + valueText(record.payload) + end
        } else {
          if (text !== '') yield text
          text = ''
          yield* linesInParts(deps, pinned, space, one, { start, end })
        }
      }
      yield text
    }
  }
}

async function* recordsIn(
  pinned: PinnedKeys,
  space: GrantSpace,
  storedPrefixes: readonly Buffer[],
  storedKeys: readonly Buffer[],
): AsyncGenerator<readonly PinnedRecord[], void> {
  for (const prefix of storedPrefixes) {
    yield* pinned.batches(space, prefix)
    yield []
  }
  for (const storedKey of storedKeys) {
    const record = pinned.get(space, storedKey)
    yield record === undefined ? [] : [{ storedKey, record }]
  }
}

/** How each line of a key begins, and how its last one ends. */
interface Frame {
  readonly start: string
  readonly end: string
}

const keyText = (name: Buffer): string =>
  isTextKey(name)
    ? `{"key":${JSON.stringify(name.toString('latin1'))}`
    : `{"key":"${name.toString('base64')}","key_encoding":"base64"`

const valueText = (value: Buffer): string =>
  isUtf8(value)
    ? `,"value":${JSON.stringify(value.toString('latin1'))}`
    : `,"value":"${value.toString('base64')}","encoding":"base64"`

const partText = (number: number, isLast: boolean): string =>
  (number === 0 ? '' : `,"part":${number}`) + (isLast ? '' : ',"more":true')

async function* linesInParts(
  { clockAheadMs, readRows, timeMs }: LinesDeps,
  pinned: PinnedKeys,
  space: Space,
  one: PinnedRecord,
  frame: Frame,
): AsyncGenerator<string, void> {
  const { isCollection, payload } = one.record
  if (!isCollection || isHeadOfPieces(payload)) {
    const value = isCollection ? await pinned.joined(space, one) : payload
    if (value === null) throw valueLost(one.storedKey)
    return yield* stringLines([value], value.length, frame)
  }
  const fetch = (key: Buffer): Buffer | null => {
    const page = pinned.get(space, key)
    return page === undefined || page.isLost ? null : page.payload
  }
  const [{ memberCount, type }, rows] = [decodeHead(payload), readRows(payload, fetch, timeMs, clockAheadMs)]
  try {
    if (type === 'string') yield* stringLines(piecesIn(rows), memberCount, frame)
    else for (const text of collectionLines(rows, { ...frame, start: `${frame.start},"type":"${type}"` })) yield text
  } catch (error) {
    throw error instanceof InsiError && error.code === 'VALUE_LOST' ? valueLost(one.storedKey) : error
  }
}

function* piecesIn(rows: Iterable<StoredRow>): Generator<Buffer, void> {
  for (const [, [piece = '']] of rows) yield Buffer.from(piece, 'latin1')
}

async function* stringLines(
  pieces: Iterable<Buffer>,
  sizeBytes: number,
  { end, start }: Frame,
): AsyncGenerator<string, void> {
  const type = sizeBytes > EXPORT_PART_BYTES_MAX ? `,"type":"string","size":${sizeBytes}` : ''
  for await (const { bytes, isLast, number } of partsOf(pieces))
    yield start + type + partText(number, isLast) + valueText(bytes) + (isLast ? end : '}\n')
}

async function* fileLines(deps: LinesDeps, { record, storedKey: key }: PinnedRecord): AsyncGenerator<string, void> {
  const blob = { ...blobPayload.decode(record.payload), tenantId: deps.tenantId, key }
  const start = jsonOf({
    key: String(key),
    type: 'file',
    content_type: blob.contentType || undefined,
    ...deps.fileHeadersOf(blob.headers),
    size: blob.sizeBytes,
    sha256: Buffer.from(blob.sha256).toString('hex'),
  }).slice(0, -1)
  deps.counts.files += 1
  try {
    for await (const { bytes, isLast, number } of partsOf(deps.blobs.contentOf(blob)))
      yield `${start}${partText(number, isLast)},"content":"${bytes.toString('base64')}"}\n`
  } catch (error) {
    if (!(error instanceof SourceFailed)) throw error
    const name = shownKey(key)
    throw insiError('BLOB_UNAVAILABLE', `No node can read the file${mayQuote(name) ? ` '${name}'` : ''}`)
  }
}

/** Cuts bytes into parts of the same size, except for the last one. There is at least one. */
async function* partsOf(
  pieces: AsyncIterable<Buffer> | Iterable<Buffer>,
): AsyncGenerator<{ readonly bytes: Buffer; readonly number: number; readonly isLast: boolean }, void> {
  let [waiting, waitingBytes, number]: [Buffer[], number, number] = [[], 0, 0]
  for await (const piece of pieces) {
    waiting.push(piece)
    waitingBytes += piece.length
    if (waitingBytes <= EXPORT_PART_BYTES_MAX) continue
    let rest = Buffer.concat(waiting)
    for (; rest.length > EXPORT_PART_BYTES_MAX; rest = rest.subarray(EXPORT_PART_BYTES_MAX), number += 1)
      yield { bytes: rest.subarray(0, EXPORT_PART_BYTES_MAX), number, isLast: false }
    ;[waiting, waitingBytes] = [[rest], rest.length]
  }
  yield { bytes: Buffer.concat(waiting), number, isLast: true }
}

function* collectionLines(all: Iterable<StoredRow>, { end, start }: Frame): Generator<string, void> {
  let [number, sizeBytes] = [0, 0]
  let section: ExportSection = 'members'
  let rows: (readonly string[])[] = []
  function* line(isLast: boolean): Generator<string, void> {
    const before = `${start}${partText(number, isLast)},"${section}":[`
    const after = `]${isLast ? end : '}\n'}`
    if (sizeBytes <= PART_BYTES_MAX) yield before + rows.map((row) => `[${row.map(wordText).join()}]`).join() + after
    else {
      for (const [at, word] of (rows[0] ?? []).entries()) {
        yield at === 0 ? `${before}[` : ','
        yield* longWordText(word)
      }
      yield `]${after}`
    }
    ;[rows, sizeBytes, number] = [[], 0, number + 1]
  }
  for (const [next, row] of all) {
    const rowBytes = row.reduce((sum, word) => sum + word.length + WORD_OVERHEAD_BYTES, 0)
    const isFull = next !== section || rows.length === PART_ROWS_MAX || sizeBytes + rowBytes > PART_BYTES_MAX
    if (isFull && rows.length > 0) yield* line(false)
    section = next
    sizeBytes += rowBytes
    rows.push(row)
  }
  yield* line(true)
}

function wordText(word: string): string {
  const bytes = NOT_ASCII.test(word) ? Buffer.from(word, 'latin1') : undefined
  return bytes === undefined || isUtf8(bytes) ? JSON.stringify(word) : `{"base64":"${bytes.toString('base64')}"}`
}

function* longWordText(word: string): Generator<string, void> {
  const isText = !NOT_ASCII.test(word) || isUtf8(Buffer.from(word, 'latin1'))
  yield isText ? '"' : '{"base64":"'
  for (let at = 0; at < word.length; at += STEP_BYTES) {
    const step = word.slice(at, at + STEP_BYTES)
    yield isText ? JSON.stringify(step).slice(1, -1) : Buffer.from(step, 'latin1').toString('base64')
  }
  yield isText ? '"' : '"}'
}
