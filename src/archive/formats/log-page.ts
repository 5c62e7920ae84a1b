// Committed log entries, as a node sends them and as the archive stores them. A page is one frame (contract/frames.ts).
//
//   page   version u8 | size u32 | JSON in UTF-8 | entry …
//   entry  term u48 | kind u8 | size u32 | data
import { must } from '../../base/assert.ts'
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { FRAME_TYPES, FrameReader, encodeFrame, snapshotCorrupt } from '../../contract/frames.ts'
import type { Span } from '../../contract/backup-stream.ts'

const VERSION = 1
/** Larger pages are not worth decoding. */
const QUIET_BYTES_MAX = 4_096
const KINDS = ['command', 'noop', 'membership'] as const

export interface LogEntry {
  readonly index: number
  readonly term: number
  readonly kind: (typeof KINDS)[number]
  readonly data: Uint8Array
}

/** What the configuration asks for. */
export interface RestoreSettings {
  readonly restore: 'latest' | 'never' | number | null
  readonly restoreCluster: string | null
}

/** What the programs that write for a cluster need to know from its nodes. */
interface NodeFacts extends RestoreSettings {
  /** It has backup.location. */
  readonly hasLocation: boolean
  /** The last entry that any archiver has reported to it as stored. */
  readonly archivedThrough: number
}

/** Where a node finds the members of its cluster, including itself. */
export interface Hosts {
  readonly members: readonly (readonly [memberId: string, raftAddress: string])[]
  /** A node that has had no leader yet may be a copy that its cluster is about to reject. */
  readonly hasHadLeader: boolean
}

interface PageHead {
  readonly clusterId: string
  /** The page has the entries with after < index <= through. */
  readonly after: number
  readonly through: number
  /** No later entry was acknowledged before this time. */
  readonly timeMs: number
  /** How far that time is ahead of the wall clocks. Only if it is the present. */
  readonly excessMs?: number | undefined
  /** The hash of the state after the last entry. Null if the node has already applied more. */
  readonly stateHash: number | null
  /** Those of the node, from the entry that the client has. Version 0.5.0 has none. */
  readonly spans?: readonly Span[] | undefined
  /** `stopping`: the node only waits until its entries are stored. */
  readonly ending?: 'stopping' | undefined
  /** Only from a node that was asked for its own entries. */
  readonly node?: NodeFacts | undefined
  /** Only with `node`, and in the first page for an archiver. */
  readonly hosts?: Hosts | undefined
  /** The content of blobs that the entries refer to. */
  readonly files: readonly { readonly index: number; readonly contentId: string; readonly sizeBytes: number }[]
}

export interface LogPage extends PageHead {
  readonly bytes: Buffer
  entries(): LogEntry[]
}

export function encodePage(head: PageHead, entries: readonly LogEntry[]): Buffer {
  const json = Buffer.from(JSON.stringify(head))
  const writer = new ByteWriter(json.length).uint8(VERSION).uint32(json.length).raw(json)
  for (const { data, kind, term } of entries)
    writer.uint48(term).uint8(KINDS.indexOf(kind)).uint32(data.length).raw(data)
  return encodeFrame(FRAME_TYPES.logPage, writer.finish()).bytes
}

/** Throws InsiError SNAPSHOT_CORRUPT. */
export async function readPages(chunks: AsyncIterable<Uint8Array>): Promise<LogPage[]> {
  const frames = new FrameReader()
  const pages: LogPage[] = []
  for await (const chunk of chunks) {
    for (const { bytes, payload, typeCode } of frames.push(chunk)) {
      const reader = new ByteReader(payload)
      if (typeCode !== FRAME_TYPES.logPage || reader.uint8() !== VERSION)
        throw snapshotCorrupt('its log has an unknown format')
      const head = JSON.parse(reader.raw(reader.uint32()).toString()) as PageHead
      const rest = reader.rest()
      pages.push({ ...head, bytes, entries: () => entriesIn(new ByteReader(rest), head) })
    }
  }
  if (frames.pendingSizeBytes > 0 || pages.length === 0) throw snapshotCorrupt('its log is incomplete')
  return pages
}

/** Whether the page changes no data. An idle leader appends an empty entry every few seconds. */
export const isQuiet = (page: LogPage): boolean =>
  page.bytes.length <= QUIET_BYTES_MAX && page.entries().every(isQuietEntry)

export const isQuietEntry = ({ data, kind }: LogEntry): boolean => kind === 'noop' && data.length === 0

function entriesIn(reader: ByteReader, { after, through }: PageHead): LogEntry[] {
  return Array.from({ length: through - after }, (_, at) => ({
    index: after + 1 + at,
    term: reader.uint48(),
    kind: must(KINDS[reader.uint8()], 'the kind of an entry is known'),
    data: reader.raw(reader.uint32()),
  }))
}
