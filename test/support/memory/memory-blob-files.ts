// Blob files in memory, for services that are tested without a disk.
import type { BlobStorage, Content, KeptContent, NewContent } from '../../../src/services/files/blob-storage.ts'

export class MemoryBlobFiles implements BlobStorage {
  readonly contents = new Map<string, Buffer>()
  /** The ID of the content that each name refers to. */
  readonly names = new Map<string, string>()

  kept: readonly KeptContent[] = []
  /** Unfinished content of the previous process. */
  readonly #closed = new Map<string, Buffer>()

  async keep(contents: readonly KeptContent[]): Promise<void> {
    this.kept = contents
  }

  async create(contentId: string): Promise<NewContent> {
    return this.resume(contentId)
  }

  async resume(contentId: string): Promise<NewContent> {
    let bytes: Buffer = this.#closed.get(contentId) ?? Buffer.alloc(0)
    return {
      reread: async function* reread() {
        yield Buffer.from(bytes)
      },
      close: async () => void this.#closed.set(contentId, bytes),
      write: async (chunks) => void (bytes = Buffer.concat([bytes, ...chunks])),
      sync: async () => {},
      read: async (offset, length) => Buffer.from(bytes.subarray(offset, offset + length)),
      finish: async () => void this.contents.set(contentId, bytes),
      discard: async () => void this.contents.delete(contentId),
    }
  }

  async open(contentId: string): Promise<Content | undefined> {
    const bytes = this.contents.get(contentId)
    if (bytes === undefined) return undefined
    return {
      sizeBytes: bytes.length,
      read: async (offset, length) => Buffer.from(bytes.subarray(offset, offset + length)),
      close: async () => {},
    }
  }

  async restoreChecksums(): Promise<void> {}

  async remove(contentId: string): Promise<boolean> {
    this.contents.delete(contentId)
    return [...this.names.values()].includes(contentId)
  }

  async *contentIds(): AsyncGenerator<string> {
    yield* this.contents.keys()
  }

  async show(contentId: string, scope: string, key: Uint8Array): Promise<boolean> {
    if (!this.contents.has(contentId)) return false
    this.names.set(`${scope} ${Buffer.from(key).toString()}`, contentId)
    return true
  }

  async hide(scope: string, key: Uint8Array): Promise<void> {
    this.names.delete(`${scope} ${Buffer.from(key).toString()}`)
  }

  async removeDeadNames(): Promise<void> {
    for (const [name, contentId] of this.names) if (!this.contents.has(contentId)) this.names.delete(name)
  }
}
