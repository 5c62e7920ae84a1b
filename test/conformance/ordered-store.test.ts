import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { ReplaceableLevelStore } from '../../src/storage/leveldb/replaceable-level-store.ts'
import { ReplaceableMemoryStore } from '../../src/storage/memory-store.ts'
import { WriteBehindStores } from '../../src/storage/write-behind.ts'
import { ReplaceableMemoryStore as SimulatedStore } from '../support/memory/replaceable-memory-store.ts'
import { describeOrderedStore, describeReplaceableStore } from './ordered-store.suite.ts'

const directories: string[] = []
afterAll(() => Promise.all(directories.map((directory) => rm(directory, { recursive: true, force: true }))))

async function openLevel(): Promise<ReplaceableLevelStore> {
  const directory = await mkdtemp(path.join(tmpdir(), 'insi-store-'))
  directories.push(directory)
  return ReplaceableLevelStore.open(directory)
}

describeOrderedStore('memory', async () => new ReplaceableMemoryStore())
describeReplaceableStore('memory', async () => new ReplaceableMemoryStore())
describeOrderedStore('a simulated disk', async () => new SimulatedStore())
describeReplaceableStore('a simulated disk', async () => new SimulatedStore())
describeOrderedStore('LevelDB', openLevel)
describeReplaceableStore('LevelDB', openLevel)
describeOrderedStore('LevelDB, written behind', async () => new WriteBehindStores(await openLevel()))
describeReplaceableStore('LevelDB, written behind', async () => new WriteBehindStores(await openLevel()))
