// The stream format of a backup: a manifest that describes its origin, and a snapshot of the state (state/snapshots/snapshot-format.ts). The content of
// all blobs comes just before the snapshot's trailer, when a reader already knows the tenants that they belong to.
// BackupReader checks that a backup is complete without knowing the meaning of its records.
//
//   manifest  "INSIBKUP" | version u8 | JSON in UTF-8          first; versions: 1 (this one)
//   snapshot  header, records …
//   content   contentId 16 | sha256 32 | sizeBytes u48 | tenantId u32 | contentType (u16 length) | key
//                                                                     once per blob, followed by the content in pieces
//   piece     bytes
//   snapshot  trailer                                                 last
import { ByteReader, ByteWriter, MalformedBytes } from '../base/byte-codec.ts'
import { mix } from '../base/hash-mix.ts'
import { insiError } from './errors.ts'
import { FRAME_TYPES, FrameReader, encodeFrame, snapshotCorrupt } from './frames.ts'
import type { Frame } from './frames.ts'

/** A restore or a recovery skips at least so many indexes, so a cluster with a lower one has been through neither. */
export const SKIPPED_INDEXES_MIN = 2 ** 32
/** No cluster appends more entries than this. */
export const INDEXES_PER_MS = 64

/**
 * Clients use log indexes as revisions, so a restored cluster must not reuse any. It begins far above the highest one that is known. The
 * time covers the clusters that nothing is known about.
 */
export const firstIndexAfter = (usedThrough: number, nowMs: number): number =>
  Math.max(usedThrough + SKIPPED_INDEXES_MIN, nowMs * INDEXES_PER_MS)

/** An encrypted backup begins with this. */
export const AGE_MAGIC = 'age-encryption.org/v1\n'

const MAGIC = Buffer.from('INSIBKUP', 'latin1')
const BACKUP_VERSION = 1

/** The applied entries from <= index <= through, which are all of one term. See archive/formats/spans.ts. */
export interface Span {
  readonly from: number
  readonly through: number
  readonly term: number
  /**
   * `e` and a hash of the state after the election, or `w` and a hash after the first write of the term. Empty if the node has not applied
   * that entry itself.
   */
  readonly tag: string
}

function isSpan(value: unknown): value is Span {
  const { from, tag, term, through } = (value ?? {}) as Partial<Span>
  return [from, term, through].every(Number.isSafeInteger) && typeof tag === 'string' && /^([ew]\d{1,10})?$/.test(tag)
}

export interface BackupManifest {
  readonly clusterId: string
  readonly nodeId: string
  /** Release of the node that made the backup. */
  readonly insiVersion: string
  /** Newest version of commands and records that this release writes. An older release may not be able to read them. */
  readonly commandVersion: number
  /** ISO 8601, UTC. */
  readonly createdAt: string
  /** The last log entry included in the backup. */
  readonly index: number
  readonly term: number
  /** The span of that entry. Version 0.5.0 neither writes nor reads it. */
  readonly span?: Span | undefined
  /** Number of values that were already damaged and are not included. Their keys are, and still return VALUE_LOST after a restore. */
  readonly lostValueCount: number
}

/** The content of a blob in a backup. The pieces follow. */
export interface ContentHead {
  readonly contentId: Uint8Array
  readonly sha256: Uint8Array
  readonly sizeBytes: number
  /** The blob that it belongs to. */
  readonly tenantId: number
  readonly contentType: string
  /** If there are any, they follow the type after a zero byte. */
  readonly headers: string
  readonly key: Uint8Array
}

const CONTENT_ID_BYTES = 16
const SHA256_BYTES = 32
const SIZE_BYTES_EXPECTED = 256

export function encodeContentHead(head: ContentHead): Buffer {
  const writer = new ByteWriter(SIZE_BYTES_EXPECTED).raw(head.contentId).raw(head.sha256).uint48(head.sizeBytes)
  const description = head.headers === '' ? head.contentType : `${head.contentType}\0${head.headers}`
  writer.uint32(head.tenantId).text(description).raw(head.key)
  return encodeFrame(FRAME_TYPES.content, writer.finish()).bytes
}

export function encodePiece(piece: Uint8Array): Buffer {
  return encodeFrame(FRAME_TYPES.piece, piece).bytes
}

export function decodeContentHead(payload: Buffer): ContentHead {
  try {
    const reader = new ByteReader(payload)
    const content = { contentId: reader.raw(CONTENT_ID_BYTES), sha256: reader.raw(SHA256_BYTES) }
    const blob = { sizeBytes: reader.uint48(), tenantId: reader.uint32() }
    const [contentType = '', headers = ''] = reader.text().split('\0')
    return { ...content, ...blob, contentType, headers, key: reader.rest() }
  } catch (error) {
    if (error instanceof MalformedBytes) throw snapshotCorrupt('a frame has the wrong layout')
    throw error
  }
}

export function encodeManifest(manifest: BackupManifest): Buffer {
  const json = Buffer.from(
    JSON.stringify({
      cluster_id: manifest.clusterId,
      node_id: manifest.nodeId,
      insi_version: manifest.insiVersion,
      command_version: manifest.commandVersion,
      created_at: manifest.createdAt,
      index: manifest.index,
      term: manifest.term,
      span: manifest.span?.through === manifest.index ? manifest.span : undefined,
      lost_values: manifest.lostValueCount,
    }),
  )
  return encodeFrame(FRAME_TYPES.manifest, Buffer.concat([MAGIC, Buffer.of(BACKUP_VERSION), json])).bytes
}

/** Checks a backup while it is being streamed. Every method throws InsiError SNAPSHOT_CORRUPT if the backup is invalid or damaged. */
export class BackupReader {
  readonly #frames = new FrameReader()
  #manifest: BackupManifest | null = null
  #isHeaderRead = false
  #isComplete = false
  /** How much of the current blob's content has not arrived yet. */
  #missingBytes = 0
  #recordCount = 0
  #sizeBytes = 0
  #streamHash = 0

  /** Null until the manifest frame has arrived. */
  get manifest(): BackupManifest | null {
    return this.#manifest
  }

  get recordCount(): number {
    return this.#recordCount
  }

  /** Size of all complete frames so far. */
  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** Returns the frames after the manifest that `chunk` completes. */
  push(chunk: Uint8Array): Frame[] {
    const frames: Frame[] = []
    for (const frame of this.#frames.push(chunk)) {
      this.#sizeBytes += frame.bytes.length
      if (this.#manifest === null) {
        this.#manifest = decodeManifest(frame)
        continue
      }
      if (frame.typeCode === FRAME_TYPES.piece) this.#missingBytes -= frame.payload.length
      else this.#take(frame, this.#manifest)
      frames.push(frame)
    }
    return frames
  }

  /** Call this at the end of the stream. Throws unless the backup is complete. */
  end(): void {
    if (!this.#isComplete || this.#frames.pendingSizeBytes > 0) {
      throw snapshotCorrupt(this.#isComplete ? 'it has data after its end' : 'it is incomplete')
    }
  }

  #take({ typeCode, payload, checksum }: Frame, manifest: BackupManifest): void {
    if (this.#isComplete) throw snapshotCorrupt('it has data after its end')
    if (this.#missingBytes !== 0) throw snapshotCorrupt('the content of a blob is incomplete')
    if (typeCode === FRAME_TYPES.content && this.#isHeaderRead) {
      this.#missingBytes = decodeContentHead(payload).sizeBytes
      return
    }
    if ((typeCode === FRAME_TYPES.header) === this.#isHeaderRead) throw snapshotCorrupt('its frames are out of order')
    if (typeCode === FRAME_TYPES.trailer) {
      this.#isComplete = true
      if (payload.length !== 10) throw snapshotCorrupt('a frame has the wrong layout')
      const isWhole = payload.readUIntBE(0, 6) === this.#recordCount && payload.readUInt32BE(6) === this.#streamHash
      if (!isWhole) throw snapshotCorrupt('frames are missing')
      return
    }
    this.#streamHash = mix(this.#streamHash, checksum)
    if (typeCode === FRAME_TYPES.header) {
      this.#isHeaderRead = true
      if (payload.length !== 21) throw snapshotCorrupt('a frame has the wrong layout')
      const isSame = payload.readUIntBE(9, 6) === manifest.index && payload.readUIntBE(15, 6) === manifest.term
      if (!isSame) throw snapshotCorrupt('its manifest and its content cover different entries')
      return
    }
    if (typeCode !== FRAME_TYPES.records) throw snapshotCorrupt('a frame has the wrong layout')
    this.#recordCount += countRecords(payload)
  }
}

/** Number of records in a frame. Each record is a pair of byte strings, and each string is preceded by its length. */
function countRecords(payload: Buffer): number {
  let stringCount = 0
  let offset = 0
  while (offset < payload.length) {
    if (payload.length - offset < 4) throw snapshotCorrupt('a frame has the wrong layout')
    offset += 4 + payload.readUInt32BE(offset)
    stringCount++
  }
  if (offset !== payload.length || stringCount % 2 !== 0) throw snapshotCorrupt('a frame has the wrong layout')
  return stringCount / 2
}

function decodeManifest({ typeCode, payload }: Frame): BackupManifest {
  if (typeCode !== FRAME_TYPES.manifest || !payload.subarray(0, MAGIC.length).equals(MAGIC)) {
    throw snapshotCorrupt('it is not a backup')
  }
  const version = payload[MAGIC.length]
  if (version !== BACKUP_VERSION) {
    throw insiError(
      'RESTORE_REFUSED',
      `The backup has format version ${version}, but this release only supports version ${BACKUP_VERSION}. Use a newer release.`,
    )
  }
  const found = parse(payload.subarray(MAGIC.length + 1))
  const text = (name: string): string => {
    const value = found[name]
    if (typeof value !== 'string') throw snapshotCorrupt(`its manifest lacks ${name}`)
    return value
  }
  const number = (name: string): number => {
    const value = found[name]
    if (!Number.isSafeInteger(value)) throw snapshotCorrupt(`its manifest lacks ${name}`)
    return value as number
  }
  return {
    clusterId: text('cluster_id'),
    nodeId: text('node_id'),
    insiVersion: text('insi_version'),
    commandVersion: number('command_version'),
    createdAt: text('created_at'),
    index: number('index'),
    ...(isSpan(found['span']) && { span: found['span'] }),
    term: number('term'),
    // Older releases did not record this.
    lostValueCount: found['lost_values'] === undefined ? 0 : number('lost_values'),
  }
}

function parse(json: Buffer): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(json.toString('utf8'))
    if (typeof value === 'object' && value !== null) return value as Readonly<Record<string, unknown>>
  } catch {
    // Not valid JSON, so it is not a manifest either.
  }
  throw snapshotCorrupt('its manifest cannot be read')
}
