// How long uploads in several requests are kept.
import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import { must } from '../../../../src/base/assert.ts'
import { IDEMPOTENCY_WINDOW_MS, BLOB_SILENCE_MS_MAX, BLOB_TRANSFER_BYTES } from '../../../../src/contract/limits.ts'
import { contentNameOf } from '../../../../src/services/files/blob-storage.ts'
import { STAGED_UPLOAD_MS_MAX } from '../../../../src/services/files/staged-uploads.ts'
import type { FilePart } from '../../../../src/services/files/staged-uploads.ts'
import { encodeCommand } from '../../../../src/state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../../../src/state/commands/commands.ts'
import { MemoryBlobFiles } from '../../../support/memory/memory-blob-files.ts'
import { ROOT_CALLER } from '../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import { setLimits } from '../../state/state-fixtures.ts'

async function* bytes(length: number): AsyncGenerator<Buffer> {
  yield Buffer.alloc(length)
}

test('an interrupted upload is removed if its client does not return in time', async () => {
  const { clock, services } = await serviceNode({ blobFiles: new MemoryBlobFiles() })
  const target = { key: Buffer.from('a'), expected: 'nothing' } as const
  const append = (offset: number): Promise<number> =>
    services.blobs.append(ROOT_CALLER, {
      upload: 'a',
      offset,
      size: 10,
      contentType: '',
      target,
      chunks: bytes(3),
      interrupt: () => {},
    })
  expect(await append(0)).toBe(3)
  clock.advance(STAGED_UPLOAD_MS_MAX - 1)
  expect(await append(3)).toBe(6)
  clock.advance(STAGED_UPLOAD_MS_MAX - 1)
  expect(await services.blobs.staged.receivedBytes(ROOT_CALLER, 'a', target.key)).toBe(6)
  clock.advance(1)
  expect(await services.blobs.staged.receivedBytes(ROOT_CALLER, 'a', target.key)).toBe(0)
})

test('an upload counts toward the quota even after it could not become a blob', async () => {
  const { replicator, services } = await serviceNode()
  await replicator.propose(encodeCommand(setLimits(ROOT_TENANT_ID, { diskBytes: 10 })))
  const append = (upload: string, size: number): Promise<number> => {
    const target = { key: Buffer.from(upload), expected: 'nothing' } as const
    const part = { upload, offset: 0, size, contentType: '', target, chunks: bytes(size), interrupt: () => {} }
    return services.blobs.append(ROOT_CALLER, part)
  }
  const commit = (upload: string): Promise<number> =>
    services.blobs.staged.commit(ROOT_CALLER, upload, { key: Buffer.from(upload), expected: 'nothing' })
  await append('b', 8)
  await services.blobs.upload(ROOT_CALLER, async (file) => {
    await file.receive(bytes(1))
    return file.commit({ key: Buffer.from('b'), contentType: '', expected: 'nothing' })
  })
  await expect(commit('b')).rejects.toThrow(expect.objectContaining({ code: 'BLOB_EXISTS' }))
  await expect(append('c', 8)).rejects.toThrow(expect.objectContaining({ code: 'DISK_LIMIT_EXCEEDED' }))
})

test('interrupted uploads make room for new ones, starting with the API key that has the most', async () => {
  const { clock, services } = await serviceNode({ blobFiles: new MemoryBlobFiles() })
  const page = { ...ROOT_CALLER, presentedKeyUuid: 'page' }
  const begin = (caller: typeof ROOT_CALLER, upload: string): Promise<number> => {
    clock.advance(1)
    const target = { key: Buffer.from(upload), expected: 'nothing' } as const
    const part = { upload, offset: 0, size: 2, contentType: '', target, chunks: bytes(1), interrupt: () => {} }
    return services.blobs.append(caller, part)
  }
  expect(await begin(ROOT_CALLER, 'own')).toBe(1)
  const countMax = Math.floor(services.memory.transfers.accountBytesMax / BLOB_TRANSFER_BYTES)
  for (let at = 1; at < countMax; at += 1) expect(await begin(page, `page${at - 1}`)).toBe(1)
  await expect(begin(page, 'early')).rejects.toMatchObject({ code: 'OVERLOADED' })
  clock.advance(BLOB_SILENCE_MS_MAX)
  expect(await begin(page, 'late')).toBe(1)
  const received = (caller: typeof ROOT_CALLER, upload: string): Promise<number> =>
    services.blobs.staged.receivedBytes(caller, upload, Buffer.from(upload))
  expect([await received(ROOT_CALLER, 'own'), await received(page, 'page0'), await received(page, 'page1')]).toEqual([
    1, 0, 1,
  ])
})

test('a commit with an old idempotency key does not keep an upload from being replaced', async () => {
  const { clock, services } = await serviceNode({ blobFiles: new MemoryBlobFiles() })
  const target = { key: Buffer.from('a'), expected: 'nothing' } as const
  const part = { upload: 'a', offset: 0, size: 1, contentType: '', target, interrupt: () => {} }
  await services.blobs.append(ROOT_CALLER, { ...part, chunks: bytes(1) })
  const key = Buffer.alloc(16)
  key.writeUIntBE(clock.nowMs() - IDEMPOTENCY_WINDOW_MS, 0, 6)
  const late = { ...ROOT_CALLER, idempotency: { key, fingerprint: Buffer.alloc(32) } }
  const refused = services.blobs.staged.commit(late, 'a', target)
  await expect(refused).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_EXPIRED' })
  expect(await services.blobs.staged.commit(ROOT_CALLER, 'a', target)).toBeGreaterThan(0)
})

test('of two commits at the same time, only one uses the content', async () => {
  const files = new MemoryBlobFiles()
  const { services } = await serviceNode({ blobFiles: files })
  const target = { key: Buffer.from('a'), expected: 'anything' } as const
  const part = { upload: 'a', offset: 0, size: 1, contentType: '', target, interrupt: () => {} }
  await services.blobs.append(ROOT_CALLER, { ...part, chunks: bytes(1) })
  const commits = [1, 2].map(() => services.blobs.staged.commit(ROOT_CALLER, 'a', target))
  const results = await Promise.allSettled(commits)
  expect(results.map(({ status }) => status).toSorted()).toEqual(['fulfilled', 'rejected'])
  for (let turn = 0; turn < 50; turn += 1) await new Promise((resolve) => setImmediate(resolve))
  expect(files.contents.size).toBe(1)
})

test('after a planned restart, uploads continue where they were', async () => {
  const files = new MemoryBlobFiles()
  const before = await serviceNode({ blobFiles: files })
  const part = (key: string, offset: number, text: string): FilePart => ({
    upload: 'a',
    offset,
    size: 6,
    contentType: 'text/html',
    target: { key: Buffer.from(key), expected: 'nothing' },
    chunks: Readable.from([Buffer.from(text)]),
    interrupt: () => {},
  })
  await before.services.blobs.append(ROOT_CALLER, part('half', 0, 'abc'))
  await before.services.blobs.append(ROOT_CALLER, part('whole', 0, 'uvwxyz'))
  await before.services.upkeep.stop()
  await before.services.blobs.staged.keep()

  const { services, state } = await serviceNode({ blobFiles: files, state: before.state, clock: before.clock })
  const { blobs } = services
  expect(await blobs.staged.receivedBytes(ROOT_CALLER, 'a', Buffer.from('half'))).toBe(3)
  await blobs.append(ROOT_CALLER, part('half', 3, 'def'))
  for (const [key, text] of [
    ['half', 'abcdef'],
    ['whole', 'uvwxyz'],
  ] as const) {
    await blobs.staged.commit(ROOT_CALLER, 'a', { key: Buffer.from(key), expected: 'nothing' })
    const blob = must(state.reader.blob(ROOT_TENANT_ID, Buffer.from(key)), 'it is a blob')
    expect(blob).toMatchObject({ contentType: 'text/html', sha256: createHash('sha256').update(text).digest() })
    expect(String(files.contents.get(contentNameOf(blob.contentId)))).toBe(text)
  }
})
