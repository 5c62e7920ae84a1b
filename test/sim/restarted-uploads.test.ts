// Uploads that start again with the same ID, through the same node or others.
import { createHash } from 'node:crypto'
import { must } from '../../src/base/assert.ts'
import type { BlobService } from '../../src/services/files/blobs.ts'
import { ROOT_CALLER } from '../support/nodes/root-caller.ts'
import { PlainCluster } from './plain-cluster.ts'

const TARGET = { key: Buffer.from('film'), expected: 'anything' } as const
const CONFLICT = { code: 'UPLOAD_CONFLICT' }
const hashOf = (text: string): string => createHash('sha256').update(text).digest('hex')

let cluster: PlainCluster
beforeEach(async () => {
  cluster = new PlainCluster(2, 3)
  cluster.network.setFaults({ dropRate: 0, duplicateRate: 0, disconnectRate: 0 })
  await cluster.formed()
})

async function on<Result>(node: number, work: (blobs: BlobService) => Promise<Result>): Promise<Result> {
  const result = work(must(cluster.nodes[node]?.services, 'the node is running').blobs)
  let isDone = false
  const done = (): void => void (isDone = true)
  result.then(done, done)
  await cluster.until('the request ends', () => isDone)
  return result
}

function append(node: number, offset: number, text: string, size = 10): Promise<number> {
  async function* chunks(): AsyncGenerator<Buffer> {
    yield Buffer.from(text)
  }
  const part = { upload: '1', offset, size, lengthBytes: text.length, contentType: '', target: TARGET }
  return on(node, (blobs) => blobs.append(ROOT_CALLER, { ...part, chunks: chunks(), interrupt: () => {} }))
}

const received = (node: number): Promise<number> =>
  on(node, ({ staged }) => staged.receivedBytes(ROOT_CALLER, '1', TARGET.key))

/** Resolves with the hash of the file. */
const commit = (node: number): Promise<string> =>
  on(node, async (blobs) => {
    await blobs.staged.commit(ROOT_CALLER, '1', TARGET)
    return Buffer.from((await blobs.find(ROOT_CALLER, TARGET.key, 'linearizable')).sha256).toString('hex')
  })

describe.each([0, 1])('through node %d', (node) => {
  test('other bytes end the upload, and the next attempt stores the new file', async () => {
    await append(0, 0, 'AAAA')
    await expect(append(node, 0, 'BBBB')).rejects.toMatchObject(CONFLICT)
    expect(await append(0, 4, 'BBBBBB')).toBe(0)
    await expect(commit(0)).rejects.toMatchObject({ code: expect.stringMatching(/^UPLOAD_/) })
    await append(node, 0, 'BBBB')
    await append(0, 4, 'BBBBBB')
    expect(await commit(node)).toBe(hashOf('BBBBBBBBBB'))
  })

  test('a longer first part is compared too', async () => {
    await append(0, 0, 'AAAA')
    await expect(append(node, 0, 'AAABBBBBBB')).rejects.toMatchObject(CONFLICT)
  })

  test.each(['XXXX', 'XXXXXX'])('a client whose first part is the same is not told to skip %s', async (old) => {
    await append(0, 0, `AAAA${old}`)
    expect([await append(node, 0, 'AAAA'), await received(0), await received(2)]).toEqual([4, 4, 4])
    await expect(append(node, 4, 'BB')).rejects.toMatchObject(CONFLICT)
  })

  test('a shorter file does not become the longer one', async () => {
    await append(0, 0, 'AAAAXXXXXX')
    await expect(append(node, 0, 'AAAA', 4)).rejects.toMatchObject(CONFLICT)
  })

  test('a longer file does not become the shorter one', async () => {
    await append(0, 0, 'AAAA', 4)
    expect(await append(node, 0, 'AAAA')).toBe(4)
    await expect(append(0, 4, 'BBBBBB')).rejects.toMatchObject(CONFLICT)
  })

  test('parts of the same file can be repeated and can overlap', async () => {
    await append(0, 0, '012')
    await append(0, 3, '345')
    expect([await append(node, 3, '345'), await append(node, 0, '012')]).toEqual([6, 3])
    expect([await append(node, 6, '6'), await append(node, 5, '56789'), await append(node, 6, '6')]).toEqual([
      7, 10, 10,
    ])
    expect(await commit(node)).toBe(hashOf('0123456789'))
  })
})

test.each([0, 1, 2])('node %d commits no mixture after the first parts went to nodes that were apart', async (node) => {
  await append(2, 0, 'AAAA')
  const away = must(cluster.nodes[2], 'there are three nodes')
  away.pause()
  await cluster.formed(cluster.nodes.slice(0, 2))
  await append(1, 0, 'BBBB')
  away.resume()
  await cluster.formed()
  await append(2, 4, 'BBBBBB')
  await expect(commit(node)).rejects.toMatchObject(CONFLICT)
})
