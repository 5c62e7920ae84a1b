// Divides a database into the key ranges that are compacted one at a time, and finds those in which much has been deleted.
//
// LevelDB does not know how much of a table has been deleted. But a table ends with whichever record fills it, so its largest key is a fair
// sample of its bytes. If that key no longer exists, the table counts as deleted. This takes one read per table, and works after a restart.
import type { Level } from 'level'
import { TABLE_SIZE_BYTES } from '../disk-space.ts'
import { tablesIn } from './level-figures.ts'
import type { TableEnd } from './level-figures.ts'

/** Smaller than all keys. No table overlaps it, so compacting this range only flushes the memtable. */
export const BEFORE_ALL_KEYS = Buffer.alloc(0)
const AFTER_ALL_KEYS = Buffer.of(0xff)
/**
 * If a few new records are spread over all keys, LevelDB would merge them with the whole database at once, and need as much free space as it
 * uses. So it only gets about this much at a time.
 */
const PART_BYTES = 8 * TABLE_SIZE_BYTES
/** With less, a compaction writes too much for what it frees. */
const DELETED_SHARE_MIN = 1 / 4
const SAMPLE = { limit: 1_000, highWaterMarkBytes: 64 * 1024, fillCache: false }

export type SizedLevel = Level<Buffer, Buffer> & { approximateSize(start: Buffer, end: Buffer): Promise<number> }

export interface Part {
  readonly start: Buffer
  readonly end: Buffer
  /** The tables of all levels that end in this range. */
  readonly tables: readonly TableEnd[]
}

/** The parts cover all keys. `text` is the property leveldb.sstables. */
export const partsOf = (text: string): Part[] => partsOfTables(tablesIn(text))

export function partsOfTables(all: readonly TableEnd[]): Part[] {
  const parts: Part[] = []
  let start: Buffer = BEFORE_ALL_KEYS
  let tables: TableEnd[] = []
  for (const table of all.toSorted((a, b) => Buffer.compare(a.largestKey, b.largestKey))) {
    tables.push(table)
    if (sizeOf(tables) < PART_BYTES) continue
    parts.push({ start, end: table.largestKey, tables })
    start = table.largestKey
    tables = []
  }
  return [...parts, { start, end: AFTER_ALL_KEYS, tables }]
}

export async function hasMuchDeleted({ tables }: Part, exists: (key: Buffer) => Promise<boolean>): Promise<boolean> {
  const deleted: TableEnd[] = []
  for (const table of tables) if (!(await exists(table.largestKey))) deleted.push(table)
  return sizeOf(deleted) > DELETED_SHARE_MIN * sizeOf(tables)
}

/** Deleted keys can come back with smaller values. A few records in a row then take up far more of the tables than they need. */
export async function hasShrunk({ end, tables: [first] }: Part, db: SizedLevel): Promise<boolean> {
  if (first === undefined) return false
  const iterator = db.iterator({ gt: first.largestKey, lte: end, ...SAMPLE })
  let records
  try {
    records = await iterator.nextv(SAMPLE.limit)
  } finally {
    await iterator.close()
  }
  // The range ends before the last record, which is the only one that can be large.
  const [lastKey] = records.at(-1) ?? []
  if (lastKey === undefined || db.status !== 'open') return false
  return (await db.approximateSize(first.largestKey, lastKey)) > DELETED_SHARE_MIN * PART_BYTES
}

const sizeOf = (tables: readonly TableEnd[]): number => tables.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
