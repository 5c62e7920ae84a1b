// What a power failure must not undo: on real files, content becomes durable before its name, and the name before anyone relies on it.
import fs from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { DirectoryArchive } from '../../src/archive/directory-archive.ts'
import { withOwnSecret } from '../../src/config/own-secret.ts'
import { BlobFiles } from '../../src/storage/blob-files.ts'
import { ChunkFile } from '../../src/storage/chunk-file.ts'
import { lockDirectory } from '../../src/storage/directory-lock.ts'
import { ReplaceableLevelStore, removeLeftovers } from '../../src/storage/leveldb/replaceable-level-store.ts'
import { NodeDisk } from '../../src/storage/node-disk.ts'
import { endSetAside, setAside } from '../../src/storage/set-aside.ts'
import { replaceMethod } from '../sim/replace-method.ts'
import { eventually } from '../support/eventually.ts'
import { parse, singleNodeFile } from '../unit/config/cluster-file.ts'

let root: string
let calls: string[]
let undo: readonly (() => void)[]

beforeEach(async () => {
  root = await mkdtemp(path.join(tmpdir(), 'insi-sync-'))
  calls = []
  // A sync is noted when it has ended, so that one which is not awaited comes too late.
  const syncs = (['fdatasync', 'fsync'] as const).map((name) =>
    replaceMethod(fs, name, (original) => {
      return ((descriptor, callback) =>
        original(descriptor, (error) => {
          calls.push('sync the content')
          callback(error)
        })) as typeof original
    }),
  )
  const namings = (['rename', 'link'] as const).map((name) =>
    replaceMethod(fs.promises, name, (original) => (from, to) => {
      calls.push(name)
      return original(from, to)
    }),
  )
  const write = replaceMethod(fs.promises, 'writeFile', (original) => async (file, content, options) => {
    await original(file, content, options)
    if (typeof options === 'object' && options?.flush === true) calls.push('sync the content')
  })
  const open = replaceMethod(fs.promises, 'open', (original) => async (file, flags, mode) => {
    const handle = await original(file, flags, mode)
    const what = (await handle.stat()).isFile() ? 'the content' : path.relative(root, String(file)) || 'the root'
    for (const name of ['sync', 'datasync'] as const) {
      replaceMethod(handle, name, (sync) => async () => {
        await sync.call(handle)
        calls.push(`sync ${what}`)
      })
    }
    return handle
  })
  undo = [...syncs, ...namings, write, open]
  syncBuiltinESMExports()
})
afterEach(async () => {
  for (const restore of undo) restore()
  syncBuiltinESMExports()
  await rm(root, { recursive: true })
})

test('a file is replaced with durable content, and the new name is durable', async () => {
  await new NodeDisk(root).writeFileAtomic('f', Buffer.from('1'))
  expect(calls).toEqual(['sync the content', 'rename', 'sync the root'])
})

test('the names of new directories are durable in their parents', async () => {
  await new NodeDisk(root).makeDirectory('a/b')
  expect(calls).toEqual(['sync a', 'sync the root'])
})

test('the name of a new data directory is durable before anything is stored in it', async () => {
  await (await lockDirectory(path.join(root, 'node0'), 'me')).release()
  expect(calls).toEqual(['sync the root', 'sync node0'])
})

test('an uploaded file and its checksums are durable when it is finished', async () => {
  const content = await (await BlobFiles.open(root)).create('id')
  await content.write([Buffer.from('1')])
  await content.finish()
  expect(calls.splice(0, 3)).toEqual(['sync the root', 'sync the content', 'rename'])
  expect(calls.toSorted()).toEqual(['sync blob-content', 'sync blob-sums', 'sync the content'])
})

test('the name and the checksums of an uploaded file are synced at the same time', async () => {
  const content = await (await BlobFiles.open(root)).create('id')
  const disk = Promise.withResolvers<void>()
  let waitingCount = 0
  const restore = replaceMethod(fs.promises, 'open', (original) => async (file, flags, mode) => {
    const handle = await original(file, flags, mode)
    replaceMethod(handle, 'sync', (sync) => async () => {
      waitingCount += 1
      await disk.promise
      await sync.call(handle)
    })
    return handle
  })
  syncBuiltinESMExports()
  const finished = content.finish()
  try {
    await eventually('three syncs wait', () => waitingCount === 3 || undefined)
  } finally {
    restore()
    disk.resolve()
    await finished
  }
})

test('a backup is durable when it is written', async () => {
  await new DirectoryArchive(root).write('backup', (target) => pipeline(['1'], target))
  expect(calls).toEqual(['sync the content', 'rename', 'sync the root'])
})

test('a new backup location is durable', async () => {
  await new DirectoryArchive(path.join(root, 'a')).create('claim', '1')
  expect(calls).toEqual(['sync the root', 'sync the content', 'link', 'sync a'])
})

test('a claim on a backup location is durable when it is created', async () => {
  await new DirectoryArchive(root).create('claim', '1')
  expect(calls).toEqual(['sync the content', 'link', 'sync the root'])
})

test('an unfinished upload and the list that keeps it for the next process are durable', async () => {
  const files = await BlobFiles.open(root)
  await (await files.create('id')).close()
  await files.keep([{ contentId: 'id' }])
  expect(calls).toEqual(['sync the root', 'sync the content', 'sync the content', 'sync blob-content'])
})

test('a file that is read once is complete, and does not come back after its removal', async () => {
  const file = new ChunkFile(path.join(root, 'f'))
  await file.write(Readable.from([Buffer.from('1')]))
  await file.remove()
  expect(calls).toEqual(['sync the content', 'rename', 'sync the root'])
})

test('a generated instance secret is durable before it is used', async () => {
  await withOwnSecret(parse(singleNodeFile(`insiHome: ${root}`, 'instanceSecret: generated')))
  expect(calls).toEqual(['sync the content', 'link', 'sync the root'])
})

test('damaged data is durable in each place that it is moved to', async () => {
  await fs.promises.writeFile(path.join(root, 'f'), '1')
  await setAside(root, ['f'])
  await endSetAside(root, true, 0)
  expect(calls).toEqual(['rename', 'sync set-aside', 'sync the root', 'rename', 'sync the root'])
})

test('a new store is durable before it becomes the current one, and the next start makes that choice durable', async () => {
  const stores = await ReplaceableLevelStore.open(root)
  const store = await stores.beginReplacement()
  replaceMethod(store, 'batch', (original) => async (ops, options) => {
    await original.call(store, ops, options)
    if (options.sync) calls.push('sync the store')
  })
  calls = []
  await stores.commitReplacement()
  await stores.close()
  expect(calls.splice(0)).toEqual(['sync the store', 'sync the content', 'rename', 'sync the root'])
  await removeLeftovers(root)
  expect(calls).toEqual(['sync the root'])
})

test.each([
  ['is created again if it has no data', '', 'opened'],
  ['is not given up if it has data', 'data', 'STATE_CORRUPT'],
])('a first store whose manifest was not synced %s', async (_, log, outcome) => {
  const first = path.join(root, 'generation-000001')
  fs.mkdirSync(first)
  const files = { CURRENT: 'MANIFEST-000001\n', 'MANIFEST-000001': '', '000003.log': log }
  for (const [name, content] of Object.entries(files)) fs.writeFileSync(path.join(first, name), content)
  const opening = ReplaceableLevelStore.open(root).then((stores) => stores.close())
  expect(
    await opening.then(
      () => 'opened',
      ({ code }: { code: string }) => code,
    ),
  ).toBe(outcome)
})
