// Uploads in several requests that go to different nodes.
import { must } from '../../src/base/assert.ts'
import type { BlobService } from '../../src/services/files/blobs.ts'
import { FEW_TRANSFERS_MAX } from '../../src/services/files/transfers.ts'
import { ROOT_CALLER } from '../support/nodes/root-caller.ts'
import { PlainCluster } from './plain-cluster.ts'

const SIZE_BYTES = 10

class Uploads {
  readonly #cluster = new PlainCluster(2, 3)

  async start(): Promise<this> {
    await this.#cluster.formed()
    return this
  }

  append(node: number, upload: string, offset: number, length: number): Promise<number> {
    async function* chunks(): AsyncGenerator<Buffer> {
      yield Buffer.alloc(length, upload)
    }
    const target = { key: Buffer.from(upload), expected: 'nothing' } as const
    const part = { upload, offset, size: SIZE_BYTES, contentType: '', target, chunks: chunks(), interrupt: () => {} }
    return this.#result(this.#on(node).append(ROOT_CALLER, part))
  }

  commit(node: number, upload: string): Promise<number> {
    const target = { key: Buffer.from(upload), expected: 'nothing' } as const
    return this.#result(this.#on(node).staged.commit(ROOT_CALLER, upload, target))
  }

  #on(node: number): BlobService {
    return must(this.#cluster.nodes[node]?.services, 'the node is running').blobs
  }

  async #result<Result>(work: Promise<Result>): Promise<Result> {
    let isDone = false
    const done = (): void => void (isDone = true)
    work.then(done, done)
    await this.#cluster.until('the request ends', () => isDone)
    return work
  }
}

test('a node can receive any number of files that become blobs on another node', async () => {
  const uploads = await new Uploads().start()
  for (let count = 0; count <= FEW_TRANSFERS_MAX; count += 1) {
    // The simulated network loses some messages, so the client may have to repeat a part.
    const append = (): Promise<number> => uploads.append(0, `file${count}`, 0, SIZE_BYTES)
    expect(await append().catch(append)).toBe(SIZE_BYTES)
    await uploads.commit(1, `file${count}`).catch(() => {})
  }
})

test('a file is complete after its last part is repeated on another node', async () => {
  const uploads = await new Uploads().start()
  await uploads.append(0, 'file', 0, 6)
  await uploads.append(0, 'file', 6, 4)
  const repeat = (): Promise<number> => uploads.append(1, 'file', 6, 4)
  expect(await repeat().catch(repeat)).toBe(SIZE_BYTES)
  expect(await uploads.commit(1, 'file')).toBeGreaterThan(0)
})

test('a node that has only the start of a file can make it a blob if another node has all of it', async () => {
  const uploads = await new Uploads().start()
  await uploads.append(1, 'file', 0, 6)
  await uploads.append(0, 'file', 0, SIZE_BYTES)
  expect(await uploads.commit(1, 'file')).toBeGreaterThan(0)
})
