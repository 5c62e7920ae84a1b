// Writes all tables of a database again, so that no file keeps a record that was deleted or replaced before.
//
// LevelDB only drops a record when it merges it with a newer one, and compactRange() alone does not ensure that:
//
// - It leaves a table of the deepest level alone unless one above overlaps it. Such a table can have both a record and its deletion.
// - It chooses the deepest level when it begins. An automatic compaction can then move a record further down, out of reach.
// - An open read keeps old records in the new tables, and old tables on the disk.
import { readdir } from 'node:fs/promises'
import { syncDirectory } from '../../base/files.ts'
import { STORE_PREFIX } from '../keyspace.ts'
import type { RewriteProgress } from '../ordered-store.ts'
import { partsOfTables } from './compacted-parts.ts'
import type { Part } from './compacted-parts.ts'
import { Manifest } from './manifest.ts'
import type { Table } from './manifest.ts'

export interface RewrittenLevel {
  readonly directory: string
  /** The snapshots and iterators that are open. */
  readonly reads: Pick<ReadonlySet<unknown>, 'has' | 'keys'>
  /** See CompactionThrottle. */
  isSettled(): boolean
  /** Writes a key again as it is, or deletes it again. */
  touch(key: Buffer): Promise<void>
  /** Moves all writes into tables, and removes the files that are no longer used. Rejects if the database has failed. */
  flush(): Promise<void>
  compactRange(start: Buffer, end: Buffer): Promise<void>
}

export async function* rewriteTables(level: RewrittenLevel): AsyncGenerator<RewriteProgress> {
  const manifest = await Manifest.open(level.directory)
  await level.flush()
  yield* awaitReads(level, 0)
  const parts = partsOfTables([...(await manifest.read()).tables.values()])
  for (const [at, part] of parts.entries()) {
    const share = at / parts.length
    do {
      yield { share }
      while (!level.isSettled()) yield { share, waitsFor: 'writes' }
    } while (!(await rewritePart(level, manifest, part)))
    // They keep the replaced tables, so continuing could double the size of the database.
    yield* awaitReads(level, share)
  }
  for (let unused = await tablesOnDisk(level); ; yield { share: 1, waitsFor: 'reads' }) {
    await level.flush()
    const { tables } = await manifest.read()
    unused = unused.intersection(await tablesOnDisk(level)).difference(tables)
    if (unused.size === 0) break
  }
  await syncDirectory(level.directory)
}

/** Resolves with false if it has to be repeated. */
async function rewritePart(level: RewrittenLevel, manifest: Manifest, { end, start }: Part): Promise<boolean> {
  const overlapping = async (): Promise<Table[]> =>
    [...(await manifest.read()).tables.values()].filter(
      ({ largestKey, smallestKey }) => largestKey.compare(start) >= 0 && smallestKey.compare(end) <= 0,
    )
  const depthOf = (tables: readonly Table[]): number => Math.max(1, ...tables.map((table) => table.level))
  const before = await overlapping()
  const touched = new Set<number>()
  for (const { largestKey, number } of before) {
    const key = largestKey.compare(end) < 0 ? largestKey : end
    if (key[0] === STORE_PREFIX) continue
    await level.touch(key)
    touched.add(number)
  }
  await level.flush()
  await level.compactRange(start, end)
  const after = await overlapping()
  return depthOf(after) <= depthOf(before) && !after.some(({ number }) => touched.has(number))
}

/** Waits for the reads that are open now, but not for later ones. */
function* awaitReads({ reads }: RewrittenLevel, share: number): Generator<RewriteProgress> {
  for (const read of new Set(reads.keys())) while (reads.has(read)) yield { share, waitsFor: 'reads' }
}

async function tablesOnDisk({ directory }: RewrittenLevel): Promise<Set<number>> {
  const names = await readdir(directory)
  return new Set(names.filter((name) => name.endsWith('.ldb')).map((name) => Number.parseInt(name, 10)))
}
