// Which content a node keeps, and when it removes the rest.
import { BLOB_COMMIT_MS_MAX } from '../../../../src/contract/limits.ts'
import { contentNameOf } from '../../../../src/services/files/blob-storage.ts'
import { BLOB_KEY_RESERVED_MS, ContentKeeper } from '../../../../src/services/files/content-keeper.ts'
import type { ContentKeeperDeps } from '../../../../src/services/files/content-keeper.ts'
import type { StoredBlob } from '../../../../src/state/state-reader.ts'
import { ROOT_CALLER as ROOT } from '../../../support/nodes/root-caller.ts'
import { MemoryBlobFiles } from '../../../support/memory/memory-blob-files.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../support/nodes/service-node.ts'

async function* contentOf(text: string): AsyncGenerator<Buffer> {
  yield Buffer.from(text)
}

const put = (
  node: ServiceNode,
  key: string,
  text: string,
  expected: 'anything' | 'nothing' = 'anything',
): Promise<number> =>
  node.services.blobs.upload(ROOT, async (upload) => {
    await upload.receive(contentOf(text))
    return await upload.commit({ key: Buffer.from(key), contentType: '', expected })
  })

/** Lets the keeper do what is due after `delayMs`. */
async function pass(node: ServiceNode, delayMs: number): Promise<void> {
  node.clock.advance(delayMs)
  for (let turn = 0; turn < 50; turn += 1) await new Promise((resolve) => setImmediate(resolve))
}

let files: MemoryBlobFiles
let node: ServiceNode
beforeEach(async () => {
  files = new MemoryBlobFiles()
  node = await serviceNode({ blobFiles: files })
})
afterEach(() => node.services.upkeep.stop())

test('content without a blob is removed after a restart, but not before a command could still need it', async () => {
  await put(node, 'a', 'kept')
  files.contents.set('orphan', Buffer.from('left by a crash'))
  files.names.set('root gone', 'orphan')
  node.services.upkeep.start()
  await pass(node, 0)
  await pass(node, BLOB_COMMIT_MS_MAX - 1)
  expect(files.contents.size).toBe(2)
  await pass(node, 5_000)
  expect([...files.contents.values()].map(String)).toEqual(['kept'])
  expect([...files.names.keys()]).toEqual(['root a'])
})

test('nothing is removed while the node may not know all blobs', async () => {
  await put(node, 'a', 'kept')
  node.replicator.refuseWith('NO_LEADER')
  files.contents.set('orphan', Buffer.from('maybe not'))
  node.services.upkeep.start()
  await pass(node, 10 * BLOB_COMMIT_MS_MAX)
  await pass(node, 10 * BLOB_COMMIT_MS_MAX)
  expect(files.contents.size).toBe(2)
})

test('an upload that is rejected leaves no content', async () => {
  await put(node, 'a', 'first')
  await expect(put(node, 'a', 'second', 'nothing')).rejects.toMatchObject({ code: 'BLOB_EXISTS' })
  await pass(node, 0)
  expect([...files.contents.values()].map(String)).toEqual(['first'])
})

test('an upload whose outcome is unknown keeps its content until the command can no longer succeed', async () => {
  node.services.upkeep.start()
  await pass(node, 0)
  node.replicator.refuseWith('OUTCOME_UNKNOWN')
  await expect(put(node, 'a', 'maybe')).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  node.replicator.refuseWith(null)
  await pass(node, BLOB_COMMIT_MS_MAX - 1)
  expect(files.contents.size).toBe(1)
  await pass(node, 5_000)
  expect(files.contents.size).toBe(0)
})

test('the key of a deleted blob is free again after a while', async () => {
  await put(node, 'a', 'first')
  await node.services.blobs.delete(ROOT, Buffer.from('a'), 'anything')
  node.clock.advance(BLOB_KEY_RESERVED_MS - 1)
  await expect(put(node, 'a', 'second', 'nothing')).rejects.toMatchObject({ code: 'BLOB_JUST_DELETED' })
  node.clock.advance(1)
  await put(node, 'a', 'third', 'nothing')
  expect([...files.contents.values()].map(String)).toEqual(['third'])
})

test('content that no node has is counted as missing only once, until its blob is deleted', async () => {
  const { blobs } = node.services
  await put(node, 'a', 'lost')
  files.contents.clear()
  const blob = await blobs.find(ROOT, Buffer.from('a'), 'linearizable')
  for (let count = 0; count < 10; count += 1) {
    await expect(blobs.read(ROOT, blob, { start: 0, end: 4 }, async () => {})).rejects.toThrow()
    await pass(node, 0)
  }
  expect(blobs.missingCount).toBe(1)
  await blobs.delete(ROOT, Buffer.from('a'), 'anything')
  await pass(node, 0)
  expect(blobs.missingCount).toBe(0)
})

test('a backup that keeps replaced content is told when the disk gets too full', async () => {
  let toldCount = 0
  const release = node.services.blobs.keepContent(() => (toldCount += 1))
  node.services.upkeep.start()
  await pass(node, 0)
  expect(toldCount).toBe(0)
  await put(node, 'a', 'old')
  node.replicator.changeStatus({ diskRoom: 'short' })
  await pass(node, 5_000)
  expect(toldCount).toBe(0)
  node.replicator.changeStatus({})
  await put(node, 'a', 'new')
  node.replicator.changeStatus({ diskRoom: 'short' })
  await pass(node, 5_000)
  expect(toldCount).toBeGreaterThan(0)
  release()
})

test.each([
  ['deleted', []],
  ['moved', ['copied']],
])('content that was %s while this node was copying it stays as long as it is needed', async (what, left) => {
  const blob = { contentId: Buffer.alloc(16), key: Buffer.from('a') } as unknown as StoredBlob
  const blobs: StoredBlob[] = []
  const repair = {} as ContentKeeperDeps['repair']
  const reader = {
    timeMs: 1,
    blob: () => undefined,
    tenant: () => ROOT,
    listTenants: () => [],
    blobs: async (_tenantId: number, after: Buffer) => (after.length === 0 ? blobs : []),
  }
  const { clock, replicator } = node
  const keeper = new ContentKeeper({ clock, files, repair, reader, replicator } as unknown as ContentKeeperDeps)
  keeper.start()
  await pass(node, 0)
  const release = keeper.pin(() => {})
  if (what === 'moved') blobs.push({ ...blob, key: Buffer.from('b') })
  files.contents.set(contentNameOf(blob.contentId), Buffer.from('copied'))
  repair.onObtained(ROOT.tenantId, blob)
  // A backup can still read it.
  for (const expected of [['copied'], left]) {
    await pass(node, 5_000)
    expect([...files.contents.values()].map(String)).toEqual(expected)
    release()
  }
  await keeper.stop()
})

test('a damaged file without checksums does not get into a backup', async () => {
  await put(node, 'a', 'text')
  const [content] = files.contents.values()
  content?.write('T')
  const blob = await node.services.blobs.find(ROOT, Buffer.from('a'), 'linearizable')
  const read = (async () => {
    for await (const _piece of node.services.blobs.contentOf({ ...blob, tenantId: ROOT.tenantId }));
  })()
  await expect(read).rejects.toMatchObject({ name: 'SourceFailed' })
})

test.each<[string, () => void]>([
  ['has stored the deletion', () => node.services.blobs.awaitArchiver(Number.MAX_SAFE_INTEGER, 60_000)],
  ['is silent', () => node.clock.advance(60_000)],
  ['would fill the disk', () => node.replicator.changeStatus({ diskRoom: 'short' })],
])('deleted content waits for a slow archiver until it %s', async (_, end) => {
  const { blobs, upkeep } = node.services
  const lagBehind = async (): Promise<void> => {
    for (let step = 0; step < 6; step += 1) {
      blobs.awaitArchiver(0, 60_000)
      await pass(node, 30_000)
    }
  }
  upkeep.start()
  await put(node, 'a', 'text')
  await lagBehind()
  await blobs.delete(ROOT, Buffer.from('a'), 'anything')
  await lagBehind()
  expect(files.contents.size).toBe(1)
  end()
  await pass(node, 5_000)
  expect(files.contents.size).toBe(0)
})
