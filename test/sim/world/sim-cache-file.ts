// The file in which a simulated node keeps its copy of the cache during a planned restart.
import type { SavedCache } from '../../../src/cache/replication/whole-copy.ts'

export class SimCacheFile implements SavedCache {
  readonly path = 'cache'
  #chunks: Buffer[] = []

  async overwriteStart(head: Uint8Array): Promise<void> {
    this.#chunks[0]?.set(head)
  }

  async *read(): AsyncIterable<Buffer> {
    for (const chunk of this.#chunks) yield chunk
  }

  async remove(): Promise<void> {
    this.#chunks = []
  }

  async write(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const written: Buffer[] = []
    for await (const chunk of chunks) written.push(Buffer.from(chunk))
    this.#chunks = written
  }
}
