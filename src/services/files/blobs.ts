// Blobs are files of any size that are stored under a key. The state has their metadata, and every node has their content in files.
import { createHash } from 'node:crypto'
import { peek } from '../../base/peek.ts'
import { insiError } from '../../contract/errors.ts'
import {
  BLOB_CROWDED_BYTES,
  BLOB_READ_BYTES,
  PAGES_PER_TENANT_MAX,
  WAITING_REQUESTS_PER_TENANT_MAX,
} from '../../contract/limits.ts'
import type { Consistency } from '../../contract/route.ts'
import type { Change } from '../../state/changes.ts'
import type { BlobExpectation } from '../../state/commands/blob-codec.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import { readFetched } from '../../state/fetching.ts'
import type { GroupsPage, StoredBlob } from '../../state/state-reader.ts'
import { requireUpload } from '../access/grants.ts'
import type { Parts } from '../parts.ts'
import type { Caller } from '../requests/caller.ts'
import { KeyedSemaphore } from '../requests/keyed-semaphore.ts'
import { rejectionError } from '../requests/proposer.ts'
import { GROUP_BOUNDS, isCertainlyUnchanged, readKeyPage } from '../values/key-values.ts'
import type { KeyPage, ListRequest } from '../values/key-values.ts'
import { allBlobs, isCurrent, contentNameOf } from './blob-storage.ts'
import type { BlobNode } from './blob-storage.ts'
import { answerHolds } from './content-copies.ts'
import { ContentExchange, SourceFailed } from './content-exchange.ts'
import { ContentFetcher } from './content-fetcher.ts'
import { ContentKeeper } from './content-keeper.ts'
import { ContentRepair, keepScrubbing } from './content-repair.ts'
import { StagedUploads } from './staged-uploads.ts'
import type { FilePart } from './staged-uploads.ts'
import { Transfers } from './transfers.ts'
import { isRepeatedUpload, NO_CONTENT, putBlob, repeatedUpload, Upload } from './upload.ts'
import type { BlobDeps, FileUpload, UploadTarget } from './upload.ts'

/** Files that a range deletion deletes at the same time, and steps per request. */
const DELETE_RANGE_FILES_PER_STEP = 100
const DELETE_RANGE_STEPS_MAX = 100

/** A blob's content and its owner. */
type OwnedContent = Pick<StoredBlob, 'contentId' | 'key' | 'sizeBytes'> & { readonly tenantId: TenantId }

/** What can differ between a blob and its copy. */
type Presentation = Pick<StoredBlob, 'contentType' | 'headers'>

export class BlobService {
  readonly staged: StagedUploads
  readonly #deps: BlobDeps
  readonly #stopping = new AbortController()
  #scrubbing: Promise<void> | undefined
  readonly #pages = new KeyedSemaphore({
    runningMax: PAGES_PER_TENANT_MAX,
    waitingMax: WAITING_REQUESTS_PER_TENANT_MAX,
  })
  /** Many range deletions of one tenant must not fill the queue of writes. */
  readonly #deletions = new KeyedSemaphore({ runningMax: 1, waitingMax: WAITING_REQUESTS_PER_TENANT_MAX })
  /** Content whose blob is being searched for. A search misses a blob that is moved in the meantime. */
  readonly #searches = new Set<{ readonly contentId: Buffer; isFound: boolean }>()

  constructor(node: BlobNode & Parts<'queues' | 'memory'>) {
    const transfers = new Transfers(node.memory.transfers, node.queues)
    const exchange = new ContentExchange(node)
    const fetcher = new ContentFetcher({ ...node, exchange })
    const repair = new ContentRepair({ ...node, fetcher })
    const keeper = new ContentKeeper({ ...node, repair })
    this.#deps = { ...node, arriving: new Set(), exchange, fetcher, keeper, repair, transfers }
    this.staged = new StagedUploads(this.#deps)
    answerHolds(node, fetcher, keeper)
    node.channel.setCopying(() => !keeper.hasAllContent)
  }

  start(): void {
    this.#deps.keeper.start()
    this.#scrubbing = keepScrubbing(this.#deps, this.#deps.repair, this.#stopping.signal).catch(() => {})
  }

  async stop(): Promise<void> {
    const { keeper, repair } = this.#deps
    this.#stopping.abort()
    repair.stop()
    await Promise.all([keeper.stop(), this.#scrubbing])
  }

  onApplied(changes: readonly Change[]): void {
    this.#deps.keeper.onApplied(changes)
    for (const search of this.#searches) {
      search.isFound ||= changes.some(
        (one) =>
          one.type === 'installed' || (one.type === 'blob' && one.contentId && search.contentId.equals(one.contentId)),
      )
    }
  }

  /** Whether this node has the content of all blobs, except for uploads that are still arriving. */
  get hasAllFiles(): boolean {
    return this.#deps.keeper.hasAllContent && this.lostCount === 0
  }

  /** Number of blobs whose content is known to be missing on this node. */
  get missingCount(): number {
    return this.#deps.repair.missingCount
  }

  /** Those among them that no other node has either. */
  get lostCount(): number {
    return this.missingCount - this.#deps.repair.availableCount
  }

  /** Runs `work` with a new upload. If it fails, the upload leaves nothing behind, unless its outcome is unknown. */
  upload<Result>(caller: Caller, work: (upload: Upload) => Promise<Result>): Promise<Result> {
    return this.#deps.transfers.run(caller, 'upload', async () => {
      const upload = new Upload(this.#deps, caller)
      try {
        const result = await work(upload)
        await upload.end()
        return result
      } catch (error) {
        void upload.end()
        throw error
      }
    })
  }

  /** Like upload(), but the request may have been applied before. Also rejects if there is a problem with its idempotency key. */
  async uploadOnce<Result>(caller: Caller, work: (file: FileUpload) => Promise<Result>): Promise<Result> {
    if (caller.idempotency === undefined) return this.upload(caller, work)
    if (await isRepeatedUpload(this.#deps, caller)) {
      return this.#deps.transfers.run(caller, 'upload', () => work(repeatedUpload(this.#deps, caller)))
    }
    return this.upload(caller, async (upload) => {
      try {
        return await work(upload)
      } catch (error) {
        // The conflicting blob may come from an earlier attempt that was applied in the meantime.
        if (!upload.isCommitSent && (await isRepeatedUpload(this.#deps, caller))) throw insiError('OUTCOME_UNKNOWN')
        throw error
      }
    })
  }

  /** See StagedUploads. */
  append(caller: Caller, part: FilePart): Promise<number> {
    return this.#deps.transfers.run(caller, 'upload', () => this.staged.append(caller, part))
  }

  /** The metadata of a blob. Rejects with KEY_NOT_FOUND. */
  async find(caller: Caller, key: Buffer, consistency: Consistency): Promise<StoredBlob> {
    await this.#deps.readGate.enter(caller, consistency)
    const blob = await readFetched(this.#deps.reader, caller.tenantId, (reader) => {
      // Its blobs may have been removed in the meantime.
      if (consistency !== 'local') this.#deps.readGate.requireAccess(caller)
      return reader.blob(caller.tenantId, key)
    })
    if (blob === undefined) throw insiError('KEY_NOT_FOUND')
    return blob
  }

  /**
   * Passes the bytes [start, end) of a blob to `send`. Rejects with BLOB_UNAVAILABLE before calling it. Resolves with false if the blob has
   * been replaced or deleted, and its content was removed in the meantime.
   */
  read(
    caller: Caller,
    blob: StoredBlob,
    { end, start }: { readonly start: number; readonly end: number },
    send: (chunks: AsyncIterable<Buffer>) => Promise<void>,
  ): Promise<boolean> {
    return this.#deps.transfers.run(caller, 'download', async () => {
      const owned = { ...blob, tenantId: caller.tenantId }
      const chunks = await this.#open(owned, start, end)
      if (chunks !== null) await send(this.#whileKeyExists(caller, chunks))
      else if (this.#isCurrent(owned)) throw insiError('BLOB_UNAVAILABLE')
      return chunks !== null
    })
  }

  /** A download can take hours. It must end when its API key or account is removed, but not when the token in its link expires. */
  mayKeepReading({ account, kind, presentedKeyUuid }: Caller): boolean {
    return (
      account?.hasEnded !== true && (kind === 'root' || this.#deps.reader.usableKey(presentedKeyUuid) !== undefined)
    )
  }

  async *#whileKeyExists(caller: Caller, chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      if (!this.mayKeepReading(caller)) throw insiError('AUTHENTICATION_FAILED')
      yield chunk
    }
  }

  /**
   * All bytes. Throws SourceFailed if some of them cannot be read from any node, or BLOB_UNAVAILABLE if others may have a better copy, or had
   * one until the blob was replaced or deleted.
   */
  async *contentOf(blob: OwnedContent & Pick<StoredBlob, 'sha256'>): AsyncGenerator<Buffer> {
    const isAlone = this.#deps.channel.memberCount <= 1
    const hash = createHash('sha256')
    try {
      for await (const chunk of this.#chunksOf(blob, 0, blob.sizeBytes)) {
        hash.update(chunk)
        yield chunk
      }
    } catch (error) {
      if (!(error instanceof SourceFailed) || isAlone || this.#isCurrent(blob)) throw error
      throw insiError('BLOB_UNAVAILABLE', 'A file was deleted before this node had copied it. Try again')
    }
    if (hash.digest().equals(blob.sha256)) return
    // A copy whose checksums are missing is damaged.
    this.#repair(blob)
    if (isAlone) throw new SourceFailed()
    throw insiError('BLOB_UNAVAILABLE', 'A file is damaged on this node and is being replaced. Try again')
  }

  /** Resolves when the first bytes are available. Null if no node has them. */
  async #open(blob: OwnedContent, start: number, end: number): Promise<AsyncIterable<Buffer> | null> {
    try {
      return (await peek(this.#chunksOf(blob, start, end), () => true)).all
    } catch (error) {
      if (error instanceof SourceFailed) return null
      throw error
    }
  }

  /** Reads this node's copy. The other nodes provide what is missing or damaged, and the copy is repaired. */
  async *#chunksOf(blob: OwnedContent, start: number, end: number): AsyncGenerator<Buffer> {
    const { channel, exchange, files, transfers } = this.#deps
    const { isCrowded } = transfers
    const name = contentNameOf(blob.contentId)
    const content = await transfers.read(blob.tenantId, 0, () => files.open(name))
    const isWhole = content?.sizeBytes === blob.sizeBytes
    let isWanted = false
    try {
      for (let at = start; at < end;) {
        const blockBytes = isCrowded() ? BLOB_CROWDED_BYTES : BLOB_READ_BYTES
        const blockEnd = isWhole ? Math.min(end, at - (at % blockBytes) + blockBytes) : end
        await transfers.admit(blob.tenantId, blockEnd - at)
        const block = isWhole
          ? await transfers.read(blob.tenantId, at - start, content.read.bind(content, at, blockEnd - at))
          : null
        if (block === null) {
          if (!isWanted) this.#repair(blob)
          isWanted = true
          yield* exchange.read(name, channel.otherAddresses(), { start: at, end: blockEnd, isCrowded })
        } else yield block
        at = blockEnd
      }
    } finally {
      await content?.close()
    }
  }

  /** The copy of a blob that was replaced or deleted may be gone, which is not a problem. */
  #repair(blob: OwnedContent): void {
    if (this.#isCurrent(blob)) this.#deps.repair.want(blob.tenantId, Buffer.from(blob.key))
  }

  #isCurrent(blob: OwnedContent): boolean {
    return isCurrent(this.#deps.reader, blob.tenantId, blob)
  }

  /** The content with this ID, even if its blob was just deleted. Ends early if it is gone for good. */
  async *contentWithId(name: string, sizeBytes: number): AsyncGenerator<Buffer> {
    const content = { contentId: Buffer.from(name, 'hex'), sizeBytes, tenantId: ROOT_TENANT_ID, key: Buffer.alloc(0) }
    try {
      yield* this.#chunksOf(content, 0, sizeBytes)
    } catch (error) {
      if (!(error instanceof SourceFailed)) throw error
      if (error.isUnsure && (await this.#mayBeInUse(content.contentId))) throw error
    }
  }

  async #mayBeInUse(contentId: Buffer): Promise<boolean> {
    const { reader, replicator } = this.#deps
    await replicator.readBarrier()
    const search = { contentId, isFound: false }
    this.#searches.add(search)
    try {
      for await (const { blob } of allBlobs(reader)) if (contentId.equals(blob.contentId)) return true
      await replicator.readBarrier()
      return search.isFound
    } finally {
      this.#searches.delete(search)
    }
  }

  /** See ContentKeeper.delayRemovals(). */
  delayRemovals(): void {
    this.#deps.keeper.delayRemovals()
  }

  /** See ContentKeeper.awaitArchiver(). */
  awaitArchiver(through: number, durationMs: number): void {
    this.#deps.keeper.awaitArchiver(through, durationMs)
  }

  /** See ContentKeeper.unused(). */
  unusedContent(which: 'known' | 'on the disk'): Promise<Set<string>> {
    return this.#deps.keeper.unused(which)
  }

  /** See ContentKeeper.pin(). */
  keepContent(onShort: () => void, tenantId?: TenantId): () => void {
    return this.#deps.keeper.pin(onShort, tenantId)
  }

  /**
   * Uploads the content of a blob again, because content belongs to only one blob. Rejects like find(), read() and an upload.
   */
  async copy(
    caller: Caller,
    key: Buffer,
    place: Pick<UploadTarget, 'expected' | 'key'>,
    presentationOf: (original: Presentation) => Presentation = (original) => original,
  ): Promise<number> {
    const firstResult = (): Promise<number> => putBlob(this.#deps, caller, { ...place, contentType: '' }, NO_CONTENT)
    if (await isRepeatedUpload(this.#deps, caller)) return firstResult()
    return this.upload(caller, async (upload) => {
      try {
        const blob = await this.find(caller, key, 'linearizable')
        const { contentType, headers } = presentationOf(blob)
        requireUpload(caller, { key: place.key, contentType, sizeBytes: blob.sizeBytes })
        await upload.check(place)
        upload.expect(blob.sizeBytes)
        await upload.receive(this.contentOf({ ...blob, tenantId: caller.tenantId }))
        return await upload.commit({ ...place, contentType, headers }, true)
      } catch (error) {
        // An earlier attempt may have been applied in the meantime.
        if (!upload.isCommitSent && (await isRepeatedUpload(this.#deps, caller))) return firstResult()
        throw error instanceof SourceFailed ? insiError('BLOB_UNAVAILABLE') : error
      }
    })
  }

  /** Rejects with KEY_NOT_FOUND, BLOB_EXISTS or BLOB_CHANGED. */
  async move(caller: Caller, key: Buffer, place: Pick<UploadTarget, 'expected' | 'key'>): Promise<number> {
    const { clock, proposer } = this.#deps
    const { tenantId } = caller
    let contentId: Uint8Array | null = null
    // The rules for uploads apply to the new key, so only the file that was checked may be moved.
    if (caller.grants.length > 0) {
      const isRepeated = await isRepeatedUpload(this.#deps, caller)
      const blob = isRepeated ? undefined : this.#deps.reader.blob(tenantId, key)
      if (blob !== undefined) requireUpload(caller, { ...blob, key: place.key })
      contentId = (blob ?? NO_CONTENT).contentId
    }
    const command = { type: 'blob.move', timeMs: clock.nowMs(), tenantId, key, contentId } as const
    return (await proposer.applyFor(caller, { ...command, target: place.key, expected: place.expected })).revision
  }

  /** Rejects with KEY_NOT_FOUND or BLOB_CHANGED. */
  async delete(caller: Caller, key: Buffer, expected: BlobExpectation): Promise<number> {
    const { clock, proposer } = this.#deps
    const { tenantId } = caller
    const command = { type: 'blob.delete', timeMs: clock.nowMs(), tenantId, key, expected } as const
    return (await proposer.applyFor(caller, command)).revision
  }

  /** Deletes the blobs with the prefix that existed when the request was first applied. If a step fails, the previous ones are not undone. */
  async deleteRange(caller: Caller, prefix: Buffer): Promise<{ removed: number; done: boolean; revision: number }> {
    const { clock, proposer } = this.#deps
    const { tenantId } = caller
    // Only this command, which changes nothing visible, has the idempotency key. A retry gets the same revision, and so keeps newer blobs.
    const start = await proposer.applyFor(caller, {
      type: 'expiry.sweep',
      timeMs: clock.nowMs(),
      tenantId,
      countMax: 1,
    })
    const { idempotency: _, ...sender } = caller
    const outcome = { removed: 0, done: false, revision: start.revision }
    let after: Buffer | null = null
    const deleteSome = async (): Promise<void> => {
      const request = { prefix, after, offset: 0, limit: DELETE_RANGE_FILES_PER_STEP }
      const { blobs, next } = await this.entries(caller, request, 'linearizable')
      const older = blobs.filter(({ revision }) => revision < start.revision)
      const settled = await Promise.allSettled(
        older.map(async ({ key, sha256: expected }) => {
          const command = { type: 'blob.delete', timeMs: clock.nowMs(), tenantId, key, expected } as const
          const result = await proposer.submitFor(sender, command)
          if (result.ok) {
            outcome.removed += 1
            outcome.revision = Math.max(outcome.revision, result.revision)
          } else if (result.code !== 'KEY_NOT_FOUND' && result.code !== 'BLOB_CHANGED')
            throw rejectionError(result.code)
        }),
      )
      const errors = settled.flatMap((one): unknown[] => (one.status === 'rejected' ? [one.reason] : []))
      if (errors.length > 0) throw errors.find((error) => !isCertainlyUnchanged(error)) ?? errors[0]
      after = next
      outcome.done = next === null
    }
    try {
      for (let step = 0; step < DELETE_RANGE_STEPS_MAX && !outcome.done; step += 1)
        await this.#deletions.run(tenantId, deleteSome)
    } catch (error) {
      // Such an error would say that nothing was changed.
      if (outcome.removed === 0 || !isCertainlyUnchanged(error)) throw error
    }
    return outcome
  }

  list(caller: Caller, request: ListRequest, consistency: Consistency): Promise<KeyPage> {
    const { clock, reader } = this.#deps
    return this.#inTurn(caller, consistency, (owner) => readKeyPage(reader, owner, request, clock.nowMs()))
  }

  /** `next` is the last key, if there may be more. */
  entries(
    caller: Caller,
    request: ListRequest,
    consistency: Consistency,
  ): Promise<{ blobs: (StoredBlob & { readonly revision: number })[]; next: Buffer | null }> {
    const { clock, reader } = this.#deps
    return this.#inTurn(caller, consistency, async (owner) => {
      const { keys, nextOffset } = await readKeyPage(reader, owner, request, clock.nowMs())
      const hasMore = nextOffset !== null || keys.length === request.limit
      // A blob can be deleted while the keys are being listed.
      const blobs = await reader.blobsAt(owner.tenantId, keys)
      return { blobs, next: hasMore ? (keys.at(-1) ?? null) : null }
    })
  }

  groups(
    caller: Caller,
    request: Pick<ListRequest, 'after' | 'prefix' | 'signal'>,
    consistency: Consistency,
  ): Promise<GroupsPage> {
    const { clock, reader } = this.#deps
    return this.#inTurn(caller, consistency, (owner) =>
      reader.groups({ ...owner, ...GROUP_BOUNDS, ...request }, clock.nowMs()),
    )
  }

  async #inTurn<Page>(
    caller: Caller,
    consistency: Consistency,
    read: (owner: { space: 'blob'; tenantId: TenantId }) => Promise<Page>,
  ): Promise<Page> {
    const { tenantId } = caller
    return this.#pages.run(tenantId, async () => {
      // Only now, because the tenant's data could be replaced while the request waits for its turn.
      await this.#deps.readGate.enter(caller, consistency)
      return read({ space: 'blob', tenantId })
    })
  }
}
