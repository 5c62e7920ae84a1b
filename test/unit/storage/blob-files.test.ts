// Damage to the content of a blob on the disk.
import { randomBytes } from 'node:crypto'
import fs, { mkdir, mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { must } from '../../../src/base/assert.ts'
import { BLOCK_BYTES } from '../../../src/storage/block-sums.ts'
import { BlobFiles } from '../../../src/storage/blob-files.ts'
import { replaceMethod } from '../../sim/replace-method.ts'

const ID = 'c0ffee'
const content = randomBytes(2 * BLOCK_BYTES + 100)

let root: string
let files: BlobFiles
beforeEach(async () => {
  root = await mkdtemp(path.join(tmpdir(), 'insi-blobs-'))
  files = await BlobFiles.open(root)
  await store()
})
afterEach(() => rm(root, { recursive: true, force: true }))

async function store(id = ID): Promise<void> {
  const file = await files.create(id)
  // The blocks do not depend on how the content arrives.
  for (let at = 0; at < content.length; at += 100_000) await file.write([content.subarray(at, at + 100_000)])
  await file.finish()
}

async function flipByte(name: string, at: number): Promise<void> {
  const file = path.join(root, name, ID)
  const bytes = await readFile(file)
  bytes[at] = (bytes[at] ?? 0) ^ 1
  await writeFile(file, bytes)
}

async function read(offset: number, length: number): Promise<Buffer | null | undefined> {
  const open = await files.open(ID)
  try {
    return await open?.read(offset, length)
  } finally {
    await open?.close()
  }
}

test('any part can be read', async () => {
  for (const [offset, length] of [
    [0, content.length],
    [1, 1],
    [BLOCK_BYTES - 1, 2],
    [2 * BLOCK_BYTES, 1_000],
    [content.length, 1],
  ] as const) {
    expect((await read(offset, length))?.equals(content.subarray(offset, offset + length))).toBe(true)
  }
})

test('a damaged part is never returned, and the copy is kept until it is replaced', async () => {
  await flipByte('blob-content', BLOCK_BYTES + 5)
  expect((await read(0, 100))?.equals(content.subarray(0, 100))).toBe(true)
  expect(await read(BLOCK_BYTES + 1_000, 1)).toBeNull()
  const failed = await files.create(ID)
  await failed.discard()
  expect(await readdir(path.join(root, 'blob-content'))).toEqual([ID])
  await store()
  expect((await read(BLOCK_BYTES, 100))?.equals(content.subarray(BLOCK_BYTES, BLOCK_BYTES + 100))).toBe(true)
})

test('damaged checksums do not make intact content unreadable', async () => {
  await flipByte('blob-sums', 3)
  expect((await read(0, content.length))?.equals(content)).toBe(true)
})

test('removing content leaves nothing', async () => {
  await files.remove(ID)
  expect(await Promise.all(['blob-content', 'blob-sums'].map((name) => readdir(path.join(root, name))))).toEqual([
    [],
    [],
  ])
})

test('content whose name cannot be synced leaves nothing', async () => {
  const file = await files.create('other')
  const restore = replaceMethod(fs, 'open', (original) => (name, ...rest) => {
    return name === path.join(root, 'blob-content') ? Promise.reject(new Error('EMFILE')) : original(name, ...rest)
  })
  await expect(file.finish().finally(restore)).rejects.toThrow('EMFILE')
  await file.discard()
  for (const name of ['blob-content', 'blob-sums']) expect(await readdir(path.join(root, name))).toEqual([ID])
})

test('a name refers to the new content, even if inode numbers are too large for a JavaScript number', async () => {
  const restore = replaceMethod(fs, 'stat', (original) => {
    return (async (file, options) => {
      const stats = await original(file, { bigint: true })
      const ino = stats.ino + 2n ** 63n
      return Object.assign(stats, { ino: options?.bigint === true ? ino : Number(ino) })
    }) as typeof original
  })
  try {
    await files.show(ID, 'scope', Buffer.from('key'))
    const replacement = 'facade'
    await store(replacement)
    await files.show(replacement, 'scope', Buffer.from('key'))
    expect(await files.remove(ID)).toBe(false)
  } finally {
    restore()
  }
})

test('a name whose content exists is not removed', async () => {
  await files.show(ID, 'scope', Buffer.from('key'))
  await files.removeDeadNames()
  expect(await readdir(path.join(root, 'blobs', 'scope'))).toHaveLength(1)
})

test('files that others have added do not keep dead names from being removed', async () => {
  const scope = path.join(root, 'blobs', 'scope')
  await files.show(ID, 'scope', Buffer.from('key'))
  await writeFile(path.join(root, 'blobs', '.DS_Store'), '')
  await files.remove(ID)
  await files.removeDeadNames()
  await expect(readdir(scope)).rejects.toMatchObject({ code: 'ENOENT' })
  expect(await readdir(path.join(root, 'blobs'))).toEqual(['.DS_Store'])
})

test('a directory among the names is kept, even if the file system counts only one link to it', async () => {
  await files.show(ID, 'scope', Buffer.from('key'))
  await mkdir(path.join(root, 'blobs', 'scope', '@eaDir'))
  // As on Btrfs.
  const restore = replaceMethod(fs, 'stat', (original) => {
    return (async (file) => {
      const stats = await original(file)
      return stats.isDirectory() ? Object.assign(stats, { nlink: 1 }) : stats
    }) as typeof original
  })
  try {
    await files.remove(ID)
    await files.removeDeadNames()
    expect(await readdir(path.join(root, 'blobs', 'scope'))).toEqual(['@eaDir'])
  } finally {
    restore()
  }
})

test('content that was kept is continued, and everything else that is unfinished is removed', async () => {
  const [kept, lost] = [await files.create('abc'), await files.create('lost')]
  for (const file of [kept, lost]) await file.write([content.subarray(0, 300_000)])
  await kept.close()
  await lost.close()
  await files.keep([{ contentId: 'abc' }])

  files = await BlobFiles.open(root)
  expect(files.kept).toEqual([{ contentId: 'abc' }])
  expect((await readdir(path.join(root, 'blob-content'))).toSorted()).toEqual(['abc.part', ID])
  const resumed = await files.resume('abc')
  const pieces: Buffer[] = []
  for await (const piece of resumed.reread()) pieces.push(piece)
  expect(Buffer.concat(pieces).equals(content.subarray(0, 300_000))).toBe(true)
  await resumed.write([content.subarray(300_000)])
  await resumed.finish()
  const open = must(await files.open('abc'), 'it is complete')
  // Its checksums cover both parts.
  expect((await open.read(0, content.length))?.equals(content)).toBe(true)
  await open.close()
  expect((await BlobFiles.open(root)).kept).toEqual([])
})
