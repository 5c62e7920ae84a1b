// What a power failure must not undo: on real files, content becomes durable before its name, and the name before anyone relies on it.
import fs from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { pipeline } from 'node:stream/promises'
import { DirectoryArchive } from '../../src/archive/directory-archive.ts'
import { BlobFiles } from '../../src/storage/blob-files.ts'
import { lockDirectory } from '../../src/storage/directory-lock.ts'
import { NodeDisk } from '../../src/storage/node-disk.ts'
import { replaceMethod } from '../sim/replace-method.ts'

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

test('an uploaded file is durable when it is finished', async () => {
  const content = await (await BlobFiles.open(root)).create('id')
  await content.write([Buffer.from('1')])
  await content.finish()
  expect(calls).toEqual(['sync the root', 'sync the content', 'rename', 'sync blob-content'])
})

test('a backup is durable when it is written', async () => {
  await new DirectoryArchive(root).write('backup', (target) => pipeline(['1'], target))
  expect(calls).toEqual(['sync the content', 'rename', 'sync the root'])
})
