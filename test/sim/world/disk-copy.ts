// Copies simulated disks, like volume snapshots, to test nodes that return with an old copy of their disk.
import { wholeRange } from '../../../src/storage/keyspace.ts'
import { batchesOf } from '../../../src/storage/ordered-store.ts'
import { MemoryStore } from '../../support/memory/memory-store.ts'
import { ReplaceableMemoryStore } from '../../support/memory/replaceable-memory-store.ts'
import type { SimFileSystem } from './sim-file-system.ts'

/** The files (by path) and the database of a disk. */
export interface DiskCopy {
  readonly files: ReadonlyMap<string, Buffer>
  readonly store: MemoryStore
}

export const EMPTY_DISK: DiskCopy = {
  files: new Map(),
  // A getter, so that each disk gets its own database.
  get store() {
    return new MemoryStore()
  },
}

export async function copyDisk(files: SimFileSystem, stores: ReplaceableMemoryStore): Promise<DiskCopy> {
  const store = new MemoryStore()
  for await (const entries of batchesOf(stores.current(), wholeRange())) {
    const ops = entries.map(({ key, value }) => ({ type: 'put' as const, key, value }))
    await store.batch(ops, { sync: true })
  }
  return { files: files.snapshot(), store }
}

/** Writes a copy to an empty disk, and returns the database. */
export function putDisk(copy: DiskCopy, files: SimFileSystem): ReplaceableMemoryStore {
  for (const [path, content] of copy.files) files.put(path, content)
  return new ReplaceableMemoryStore(copy.store)
}
