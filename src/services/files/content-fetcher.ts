// Copies content from other nodes to this node's disk.
import { messageOf } from '../../base/errors.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { sha256Of } from './blob-storage.ts'
import type { BlobNode } from './blob-storage.ts'
import type { ContentExchange } from './content-exchange.ts'
import { ContentWriter } from './content-writer.ts'

export interface ContentFetcherDeps extends BlobNode {
  readonly exchange: ContentExchange
}

/** Hashes of recent content, so that it is not read again each time another node asks about it. */
const HASHES_MAX = 1_000

interface Fetch {
  readonly sha256: Promise<Buffer | null>
  receivedBytes: number
}

export class ContentFetcher {
  readonly #deps: ContentFetcherDeps
  readonly #underWay = new Map<string, Fetch>()
  readonly #hashes = new RecentMap<string, Buffer>(HASHES_MAX)
  /** Content that is being read for its hash. That can take minutes, and other nodes ask again every few seconds. */
  readonly #hashing = new Map<string, Promise<Buffer | null>>()

  constructor(deps: ContentFetcherDeps) {
    this.#deps = deps
  }

  /** How much of the content has arrived so far. */
  receivedBytes(contentId: string): number {
    return this.#underWay.get(contentId)?.receivedBytes ?? 0
  }

  /**
   * Resolves with the SHA-256 of the content when it is complete and durable, or with null if none of the nodes has it or if it is not the
   * expected one.
   */
  fetch(contentId: string, addresses: readonly string[], expected?: Uint8Array): Promise<Buffer | null> {
    const known = this.#underWay.get(contentId)
    if (known !== undefined) return known.sha256
    const sha256 = this.#copy(contentId, addresses, expected).finally(() => this.#underWay.delete(contentId))
    this.#underWay.set(contentId, { sha256, receivedBytes: 0 })
    return sha256
  }

  /** The SHA-256 of this node's copy, or null if it has no intact one. */
  storedSha256(contentId: string): Promise<Buffer | null> {
    const known = this.#hashing.get(contentId)
    if (known !== undefined) return known
    const sha256 = this.#hashStored(contentId).finally(() => this.#hashing.delete(contentId))
    this.#hashing.set(contentId, sha256)
    return sha256
  }

  async #hashStored(contentId: string): Promise<Buffer | null> {
    const content = await this.#deps.files.open(contentId)
    if (content === undefined) return null
    try {
      const sha256 = this.#hashes.get(contentId) ?? (await sha256Of(content))
      if (sha256 !== null) this.#hashes.set(contentId, sha256)
      return sha256
    } finally {
      await content.close()
    }
  }

  async #copy(contentId: string, addresses: readonly string[], expected?: Uint8Array): Promise<Buffer | null> {
    const { exchange, files, log, replicator } = this.#deps
    if (addresses.length === 0) return null
    let writer: ContentWriter | undefined
    try {
      writer = new ContentWriter(await files.create(contentId))
      for await (const piece of exchange.read(contentId, addresses)) {
        // Leave the rest of the disk for the log and for deletes.
        if (replicator.status().diskRoom !== 'ample') throw new Error('the disk is almost full')
        await writer.add(piece)
        const fetch = this.#underWay.get(contentId)
        if (fetch !== undefined) fetch.receivedBytes = writer.sizeBytes
      }
      const sha256 = await writer.finish(expected)
      this.#hashes.set(contentId, sha256)
      return sha256
    } catch (error) {
      log.info({ contentId, reason: messageOf(error) }, 'could not copy the content of a blob from another node')
      await writer?.discard().catch(() => {})
      // All of it arrived, but it was damaged. Another node may have a better copy.
      return writer?.isWhole === true ? this.#copy(contentId, addresses.slice(1), expected) : null
    }
  }
}
