// Finds damaged content on this node, and copies it and missing content from other nodes. Content can be missing because this node was down,
// got a new disk, or was too slow during an upload.
import { hash } from 'node:crypto'
import { delay } from '../../base/clock.ts'
import type { Timer } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { kept } from '../../base/kept-bytes.ts'
import { BLOB_FETCH_RETRY_MS, SCRUB_FIRST_PAUSE_MS_MAX, SCRUB_PAUSE_MS } from '../../contract/limits.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { StoredBlob } from '../../state/state-reader.ts'
import { allBlobs, isCurrent, contentNameOf, sha256Of } from './blob-storage.ts'
import type { BlobNode } from './blob-storage.ts'
import type { ContentFetcher } from './content-fetcher.ts'

/** Missing files that a node copies from others at a time. */
const BLOB_FETCHES_MAX = 4
/** Blobs beyond this limit are found again later. */
const WANTED_MAX = 10_000
/** After this many attempts, the delay between them stays at a minute. */
const ATTEMPTS_MAX = 5
/** After this many failures, probably no running node has the content. */
const FAILURES_MIN = 4
const BLOB_SCRUB_BYTES_PER_SECOND = 8 * 1024 * 1024
const MS_PER_SECOND = 1_000

export interface ContentRepairDeps extends BlobNode {
  readonly fetcher: ContentFetcher
}

interface Wanted {
  readonly tenantId: TenantId
  readonly key: Buffer
  readonly attempts: number
}

export class ContentRepair {
  readonly #deps: ContentRepairDeps
  readonly #wanted = new Map<string, Wanted>()
  #runningCount = 0
  /** Blobs waiting for their next attempt. */
  readonly #delayed = new Map<string, { readonly timer: Timer; readonly attempts: number }>()
  #isStopped = false
  /** Called when content has arrived. */
  onObtained: (tenantId: TenantId, blob: StoredBlob) => void = () => {}
  /** Called if some blobs did not fit and there is room for them now. */
  onMore: () => void = () => {}
  #hasMore = false

  constructor(deps: ContentRepairDeps) {
    this.#deps = deps
  }

  /** Number of blobs whose content is known to be missing on this node. */
  get missingCount(): number {
    return this.#wanted.size + this.#runningCount + this.#delayed.size
  }

  /** The number of missing blobs that another node probably has. If several attempts find no copy, there may be none left. */
  get availableCount(): number {
    const failed = [...this.#delayed.values()].filter(({ attempts }) => attempts >= FAILURES_MIN)
    return this.missingCount - failed.length
  }

  stop(): void {
    this.#isStopped = true
    this.#wanted.clear()
  }

  /** Requests the blob's missing or damaged content. */
  want(tenantId: TenantId, key: Buffer, attempts = 0): void {
    const name = nameIn(tenantId, key)
    this.#endDelay(name)
    if (this.#wanted.size >= WANTED_MAX && !this.#wanted.has(name)) this.#hasMore = true
    else this.#wanted.set(name, { tenantId, key: kept(key), attempts })
    this.#next()
  }

  /** The blob has been deleted or replaced. */
  forget(tenantId: TenantId, key: Buffer): void {
    this.#endDelay(nameIn(tenantId, key))
  }

  #endDelay(name: string): void {
    this.#delayed.get(name)?.timer.cancel()
    this.#delayed.delete(name)
  }

  #next(): void {
    while (this.#runningCount < BLOB_FETCHES_MAX && !this.#isStopped) {
      const [name, wanted] = this.#wanted.entries().next().value ?? []
      if (name === undefined || wanted === undefined) break
      this.#wanted.delete(name)
      this.#runningCount += 1
      void this.#obtain(wanted).finally(() => {
        this.#runningCount -= 1
        this.#next()
      })
    }
    if (this.#wanted.size + this.#runningCount > 0 || !this.#hasMore || this.#isStopped) return
    this.#hasMore = false
    this.onMore()
  }

  async #obtain({ attempts, tenantId, key }: Wanted): Promise<void> {
    const { channel, clock, fetcher, reader, replicator } = this.#deps
    const blob = reader.blob(tenantId, key)
    if (blob === undefined) return
    const sha256 = await fetcher.fetch(contentNameOf(blob.contentId), channel.otherAddresses(), blob.sha256)
    // The state may be closed by now.
    if (this.#isStopped) return
    const name = nameIn(tenantId, key)
    // Every failed download requests the content again.
    this.#endDelay(name)
    if (sha256?.equals(blob.sha256) === true) {
      this.onObtained(tenantId, blob)
      return
    }
    if (reader.blob(tenantId, key) === undefined) return
    // While this node's disk is almost full, it copies nothing. The other nodes may still have the content.
    const isRefused = replicator.status().diskRoom !== 'ample'
    const delayMs = BLOB_FETCH_RETRY_MS * 2 ** (isRefused ? ATTEMPTS_MAX : Math.min(attempts, ATTEMPTS_MAX))
    const timer = clock.after(delayMs, () => this.want(tenantId, key, isRefused ? attempts : attempts + 1), {
      unref: true,
    })
    this.#delayed.set(name, { timer, attempts })
  }
}

/** A hash, because thousands of long keys would fill the heap. */
function nameIn(tenantId: TenantId, key: Buffer): string {
  return `${tenantId} ${hash('sha256', key, 'base64')}`
}

/** Checks the SHA-256 of all content regularly, slowly enough not to disturb requests, until `signal` aborts. Then rejects. */
export async function keepScrubbing(deps: BlobNode, repair: ContentRepair, signal: AbortSignal): Promise<never> {
  const { clock, log, random } = deps
  await delay(clock, random.int(SCRUB_FIRST_PAUSE_MS_MAX), signal)
  for (;;) {
    await scrubContent(deps, repair, signal).catch((error: unknown) => {
      if (!signal.aborted) log.warn({ reason: messageOf(error) }, 'could not check blob content, will retry later')
    })
    await delay(clock, SCRUB_PAUSE_MS, signal)
  }
}

/** Checks all content once, and restores lost checksums. */
export async function scrubContent(
  deps: BlobNode,
  repair: Pick<ContentRepair, 'want'>,
  signal: AbortSignal,
): Promise<void> {
  const { clock, files, log, reader } = deps
  const pause = (readBytes: number) => delay(clock, (MS_PER_SECOND * readBytes) / BLOB_SCRUB_BYTES_PER_SECOND, signal)
  for await (const { blob, tenantId } of allBlobs(reader)) {
    await files.restoreChecksums(contentNameOf(blob.contentId), blob.sha256, pause)
    // The blob may have been replaced while its content was being read.
    if ((await isIntact(deps, blob, pause)) || !isCurrent(reader, tenantId, blob)) continue
    log.error({ contentId: contentNameOf(blob.contentId) }, "a blob's content is damaged or missing on this node")
    repair.want(tenantId, blob.key)
  }
}

async function isIntact(
  { files }: BlobNode,
  { contentId, sha256, sizeBytes }: StoredBlob,
  pause: (readBytes: number) => Promise<void>,
): Promise<boolean> {
  const content = await files.open(contentNameOf(contentId))
  if (content === undefined) return false
  try {
    if (content.sizeBytes !== sizeBytes) return false
    const found = await sha256Of(content, pause)
    return found?.equals(sha256) === true
  } finally {
    await content.close()
  }
}
