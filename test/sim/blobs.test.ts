// Uploads, moves and copies blobs while nodes crash, pause and lose their disks. In the end, every acknowledged blob is intact on every node, and nothing
// else is left.
import { must } from '../../src/base/assert.ts'
import { delay } from '../../src/base/clock.ts'
import { contentNameOf } from '../../src/services/files/blob-storage.ts'
import { ROOT_TENANT_ID } from '../../src/state/commands/commands.ts'
import { ROOT_CALLER } from '../support/nodes/root-caller.ts'
import { PlainCluster } from './plain-cluster.ts'
import type { SimNode } from './world/sim-node.ts'
import type { Services } from '../../src/services/services.ts'
import { SimRandom } from './world/sim-random.ts'
import { runCount } from '../support/run-count.ts'

/** With the last ones, clients give up on uploads long after the faults have ended. */
const SEEDS = [...Array.from({ length: runCount(10) }, (_, at) => at + 1), 41, 53, 77]
const UPLOAD_INTERVAL_MS = 300
const FAULT_INTERVAL_MS = 2_500
const DOWN_MS_MAX = 4_000
const FAULTY_MS = 25_000
const PIECES_MAX = 6
const PIECE_BYTES_MAX = 60_000
const ATTEMPTS_MAX = 30
/** Comparing all content takes too long to do it after every event. */
const LOOK_INTERVAL_MS = 500
const LOOKS_MAX = 120

class BlobRun {
  readonly cluster: PlainCluster
  /** The content of each acknowledged blob. */
  readonly acknowledged = new Map<string, Buffer>()
  /** Blobs that were acknowledged although a majority did not have them. */
  readonly tooEarly: string[] = []
  readonly #losesDisks: boolean
  readonly #random: SimRandom
  #count = 0

  constructor(seed: number) {
    this.cluster = new PlainCluster(seed, 3)
    this.#random = new SimRandom(seed * 7919)
    this.#losesDisks = seed % 2 === 0
  }

  upload(): void {
    const node = this.#random.pick(this.cluster.nodes)
    if (node.services === null) return
    const key = Buffer.from(`b${this.#count++}`)
    const pieces = Array.from({ length: 1 + this.#random.int(PIECES_MAX) }, () =>
      Buffer.from(this.#random.bytes(1 + this.#random.int(PIECE_BYTES_MAX))),
    )
    const content = Buffer.concat(pieces)
    const sent = this.#random.int(2) === 0 ? this.#atOnce(node.services, key, pieces) : this.#inParts(key, content)
    sent.then(
      () => {
        this.acknowledged.set(String(key), content)
        void this.#place(key, content).catch(() => {})
        const isStored = ({ disk }: SimNode): boolean =>
          [...disk.blobFiles.contents.values()].some((one) => one.length === content.length && one.equals(content))
        // A node can lose its disk after it has confirmed an upload.
        if (!this.#losesDisks && this.cluster.nodes.filter(isStored).length < 2) this.tooEarly.push(String(key))
      },
      () => {},
    )
  }

  /** Other nodes may still be copying the content. The new key comes first, so that a search of all blobs can miss both. */
  async #place(key: Buffer, content: Buffer): Promise<void> {
    const blobs = this.#random.pick(this.cluster.nodes).services?.blobs
    const operation = this.#random.pick(['move', 'copy', null, null] as const)
    if (blobs === undefined || operation === null) return
    const target = `a${String(key)}`
    if (operation === 'move') this.acknowledged.delete(String(key))
    await blobs[operation](ROOT_CALLER, key, { key: Buffer.from(target), expected: 'nothing' })
    this.acknowledged.set(target, content)
  }

  #atOnce(services: Services, key: Buffer, pieces: readonly Buffer[]): Promise<number> {
    return services.blobs.upload(ROOT_CALLER, async (upload) => {
      await upload.receive(this.#arriving(pieces))
      return upload.commit({ key, contentType: '', expected: 'nothing' })
    })
  }

  /** Clients that are still sending start again, so this has to be repeated. */
  cancelUnfinished(): void {
    for (const { services } of this.cluster.nodes) {
      const { staged } = must(services, 'the node is running').blobs
      const cancel = async (): Promise<void> => {
        const uploads = await staged.unfinished(ROOT_TENANT_ID)
        await Promise.all(uploads.map(({ key }) => staged.cancel(ROOT_TENANT_ID, Buffer.from(key), null)))
      }
      // Another node may have been faster.
      cancel().catch(() => {})
    }
  }

  /** Sends each part to a random node. The connection may be lost. */
  async #inParts(key: Buffer, content: Buffer): Promise<number> {
    const upload = String(key)
    const target = { key, expected: 'nothing' } as const
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
      const blobs = this.#random.pick(this.cluster.nodes).services?.blobs
      if (blobs === undefined) {
        await delay(this.cluster.clock, this.#random.int(FAULT_INTERVAL_MS))
        continue
      }
      const offset = await blobs.staged.receivedBytes(ROOT_CALLER, upload, key)
      if (offset === content.length) return blobs.staged.commit(ROOT_CALLER, upload, target)
      const length = 1 + this.#random.int(2 * PIECE_BYTES_MAX)
      const chunks = this.#arriving([content.subarray(offset, offset + length)])
      const part = { upload, offset, size: content.length, contentType: '', target, chunks, interrupt: () => {} }
      await blobs
        .append(ROOT_CALLER, { ...part, lengthBytes: Math.min(length, content.length - offset) })
        .catch(() => {})
    }
    throw new Error('there were too many faults')
  }

  async *#arriving(pieces: readonly Buffer[]): AsyncGenerator<Buffer> {
    const pauseMs = this.#random.int(100)
    for (const piece of pieces) {
      await delay(this.cluster.clock, pauseMs)
      // The upload takes ownership of the buffers that it receives.
      yield Buffer.from(piece)
    }
  }

  /** At most one node is down or incomplete at a time, because a blob is only on a majority at first. */
  disturb(): void {
    const { clock, nodes } = this.cluster
    if (nodes.some((node) => !node.isRunning || node.isPaused) || !this.isCopied()) return
    const node = this.#random.pick(nodes)
    const downMs = this.#random.int(DOWN_MS_MAX)
    const fault = this.#random.pick(['crash', 'kill', 'pause', this.#losesDisks ? 'wipe' : 'crash'] as const)
    node[fault]()
    clock.after(downMs, () => {
      if (fault === 'pause') node.resume()
      else node.start()
    })
  }

  async untilCopied(): Promise<void> {
    for (let look = 0; look < LOOKS_MAX && !this.isCopied(); look += 1) await this.cluster.clock.run(LOOK_INTERVAL_MS)
    expect(this.isCopied()).toBe(true)
  }

  /** Whether every running node has the content of all acknowledged blobs. */
  isCopied(): boolean {
    return this.cluster.nodes.every((node) => [...this.acknowledged].every(([key, content]) => has(node, key, content)))
  }
}

function has(node: SimNode, key: string, content: Buffer): boolean {
  const blob = node.state?.inner.reader.blob(ROOT_TENANT_ID, Buffer.from(key))
  return blob !== undefined && node.disk.blobFiles.contents.get(contentNameOf(blob.contentId))?.equals(content) === true
}

/** Whether a node stores only the content of blobs that are in its state. */
async function isTidy(node: SimNode): Promise<boolean> {
  const blobs = (await node.state?.inner.reader.blobs(ROOT_TENANT_ID, Buffer.alloc(0), 10_000)) ?? []
  return node.disk.blobFiles.contents.size === blobs.length
}

test.each(SEEDS)('seed %i', async (seed) => {
  const run = new BlobRun(seed)
  const { cluster } = run
  await cluster.formed()
  const uploads = cluster.clock.every(UPLOAD_INTERVAL_MS, () => run.upload())
  const faults = cluster.clock.every(FAULT_INTERVAL_MS, () => run.disturb())
  await cluster.clock.run(FAULTY_MS)
  uploads.cancel()
  faults.cancel()
  expect(cluster.trace.violation).toBeNull()
  expect(run.acknowledged.size).toBeGreaterThan(20)
  expect(run.tooEarly).toEqual([])
  await run.untilCopied()
  const areTidy = async (): Promise<boolean[]> => {
    let isListed = false
    const listing = Promise.all(cluster.nodes.map(isTidy)).finally(() => (isListed = true))
    // A cold disk only answers while the clock runs.
    await cluster.until('the blobs are listed', () => isListed)
    return listing
  }
  // Content without a blob is removed after a while. Waiting until unfinished uploads expire would take too long.
  for (let look = 0; look < 10 && (await areTidy()).includes(false); look += 1) {
    run.cancelUnfinished()
    await cluster.clock.run(20_000)
  }
  expect(await areTidy()).toEqual([true, true, true])
  expect(run.isCopied()).toBe(true)
})
