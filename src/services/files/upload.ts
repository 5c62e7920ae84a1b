// Receives a single upload and turns it into a blob.
import { isUtf8 } from 'node:buffer'
import { createHash } from 'node:crypto'
import { must } from '../../base/assert.ts'
import { InsiError } from '../../base/errors.ts'
import { copyOf } from '../../base/kept-bytes.ts'
import { insiError } from '../../contract/errors.ts'
import { BLOB_CROWDED_BYTES, BLOB_WRITE_BYTES } from '../../contract/limits.ts'
import type { ReadyContent } from '../../peers/service-messages.ts'
import { refusalOf } from '../../state/apply/blobs.ts'
import type { BlobExpectation } from '../../state/commands/blob-codec.ts'
import type { Caller } from '../requests/caller.ts'
import { isRepeated, requiringSame } from '../requests/idempotency.ts'
import { CONTENT_ID_BYTES, contentNameOf } from './blob-storage.ts'
import type { KeptContent } from './blob-storage.ts'
import { ContentCopies } from './content-copies.ts'
import type { ContentExchange } from './content-exchange.ts'
import type { ContentFetcher } from './content-fetcher.ts'
import type { ContentKeeper } from './content-keeper.ts'
import type { ContentRepair } from './content-repair.ts'
import { ContentWriter } from './content-writer.ts'
import type { Transfers } from './transfers.ts'
import { ArrivingContent } from './upload-quota.ts'
import type { UploadQuotaDeps } from './upload-quota.ts'

/** How much of the content to examine for its media type. */
const CONTENT_HEAD_BYTES = 512

/** Among many uploads, other nodes only copy one while it arrives if it brings this much in a second. They would keep asking for the others. */
const FAST_BYTES = 4 * 1024 * 1024

const TEXT = 'text/plain; charset=utf-8'
const BINARY = 'application/octet-stream'
/** The last character may be incomplete. */
const CHARACTER_BYTES_MAX = 4

/** What uploads and downloads need. */
export interface BlobDeps extends UploadQuotaDeps {
  readonly exchange: ContentExchange
  readonly fetcher: ContentFetcher
  readonly keeper: ContentKeeper
  readonly repair: ContentRepair
  readonly transfers: Transfers
}

/** Where to store the content, and on what condition. */
export interface UploadTarget {
  readonly key: Buffer
  /** If empty, it is guessed from the content. */
  readonly contentType: string
  /** How to serve the file. */
  readonly headers?: string
  readonly expected: BlobExpectation
}

/** The state machine rejects it with UPLOAD_EXPIRED. */
export const NO_CONTENT: ReadyContent = {
  contentId: Buffer.alloc(CONTENT_ID_BYTES),
  sha256: Buffer.alloc(32),
  sizeBytes: 0,
  contentType: '',
  deadlineMs: 0,
  headers: '',
}

/** What another process needs to continue an upload. */
export interface KeptUpload extends KeptContent {
  readonly receivedBytes: number
  /** In hex. Null if the content is not complete. */
  readonly sha256: string | null
  /** In base64. */
  readonly head: string
}

/** The part of Upload that a single request needs. */
export type FileUpload = Pick<Upload, 'check' | 'commit' | 'expect' | 'receive'>

export class Upload {
  readonly #deps: BlobDeps
  readonly #caller: Caller
  readonly #arriving: ArrivingContent
  readonly #contentId: Uint8Array
  #writer: ContentWriter | null = null
  #endOffer: () => void = () => {}
  #received: Pick<ReadyContent, 'sha256' | 'sizeBytes'> | null = null
  /** The first bytes. */
  #head: Buffer = Buffer.alloc(0)
  #copies: ContentCopies | null = null
  /** A command may need the content until this time. Null if there is no such command. */
  #neededUntilMs: number | null = null
  #isOver = false
  /** Whether the command that turns the content into a blob was sent. */
  isCommitSent = false

  /** `kept`: what keep() returned in the previous process. Pass it to resume() as well. */
  constructor(deps: BlobDeps, caller: Caller, kept: KeptUpload | null = null) {
    this.#deps = deps
    this.#caller = caller
    this.#arriving = new ArrivingContent(deps, caller.tenantId)
    this.#contentId = kept === null ? deps.random.bytes(CONTENT_ID_BYTES) : Buffer.from(kept.contentId, 'hex')
    if (kept === null) return
    this.#head = Buffer.from(kept.head, 'base64')
    this.#arriving.resume(kept.receivedBytes)
    if (kept.sha256 !== null) deps.keeper.hold(this.contentName, Number.POSITIVE_INFINITY)
  }

  /** Reads what the previous process has received. Rejects if it is damaged. */
  async resume({ receivedBytes: sizeBytes, sha256 }: KeptUpload): Promise<void> {
    const { fetcher, files } = this.#deps
    if (sha256 === null) {
      const writer = new ContentWriter(await files.resume(this.contentName))
      this.#open(writer)
      await writer.resume()
      return
    }
    const stored = await fetcher.storedSha256(this.contentName)
    this.#received = { sha256: stored ?? Buffer.alloc(0), sizeBytes }
    if (stored?.toString('hex') !== sha256) throw new Error('the content is damaged')
  }

  /** Lets the next process continue the upload. No other calls may follow. */
  async keep(): Promise<KeptUpload> {
    const { contentName: contentId, receivedBytes } = this
    this.#isOver = true
    this.#copies?.end(true)
    this.#endOffer()
    if (this.#received === null) await this.#writer?.close()
    const sha256 = this.#received === null ? null : Buffer.from(this.#received.sha256).toString('hex')
    return { contentId, receivedBytes, sha256, head: this.#head.toString('base64') }
  }

  #open(writer: ContentWriter): void {
    this.#writer = writer
    this.#endOffer = this.#deps.exchange.offer(this.contentName, writer)
  }

  get contentName(): string {
    return contentNameOf(this.#contentId)
  }

  /** Call this if the command was rejected for good. */
  release(): void {
    this.#neededUntilMs = null
  }

  get isComplete(): boolean {
    return this.#received !== null
  }

  /** How much of the content has arrived. */
  get receivedBytes(): number {
    return this.#received?.sizeBytes ?? this.#writer?.sizeBytes ?? 0
  }

  /** Call this if the size is known in advance. Throws DISK_LIMIT_EXCEEDED or DISK_FULL. */
  expect(sizeBytesMin: number): void {
    this.#arriving.expect(sizeBytesMin)
  }

  /** Rejects early with BLOB_EXISTS, BLOB_JUST_DELETED or BLOB_CHANGED if commit() would. */
  async check({ expected, key }: Pick<UploadTarget, 'expected' | 'key'>): Promise<void> {
    await this.#deps.readGate.enter(this.#caller, 'linearizable')
    const refusal = refusalOf(expected, this.#deps.reader.blob(this.#caller.tenantId, key))
    if (refusal !== undefined) throw insiError(refusal)
    this.#rejectIfJustDeleted(expected, key)
    this.#arriving.setKey(key)
  }

  /** Receives the whole content. Rejects with DISK_LIMIT_EXCEEDED or DISK_FULL, or if the SHA-256 does not match. */
  async receive(chunks: AsyncIterable<Buffer>, expectedSha256?: Uint8Array): Promise<void> {
    await this.append(chunks)
    await this.finish(expectedSha256)
  }

  /**
   * Writes a part of the content to disk while it arrives. The caller must not use the chunks again. If this rejects, the upload has failed, and
   * its content is deleted.
   */
  async append(chunks: AsyncIterable<Buffer>): Promise<void> {
    try {
      if (this.#writer === null) this.#open(new ContentWriter(await this.#deps.files.create(this.contentName)))
      const writer = must(this.#writer, 'the file is open')
      const { clock, transfers } = this.#deps
      const [startBytes, startMs] = [writer.sizeBytes, clock.monotonicMs()]
      let checkedBytes = startBytes
      for await (const chunk of chunks) {
        const sizeBytes = writer.sizeBytes + chunk.length
        // Checking the quota can take much longer than writing a small chunk.
        if (sizeBytes - checkedBytes >= BLOB_WRITE_BYTES) {
          this.#arriving.reach(sizeBytes)
          checkedBytes = sizeBytes
        }
        if (this.#head.length < CONTENT_HEAD_BYTES) {
          this.#head = copyOf(Buffer.concat([this.#head, chunk.subarray(0, CONTENT_HEAD_BYTES - this.#head.length)]))
        }
        await transfers.admit(this.#caller.tenantId, chunk.length)
        await writer.add(chunk, transfers.isCrowded() ? BLOB_CROWDED_BYTES / 2 : BLOB_WRITE_BYTES)
        if (this.#copies !== null || writer.writtenBytes === 0) continue
        const isFast = sizeBytes - startBytes >= FAST_BYTES * Math.max(1, (clock.monotonicMs() - startMs) / 1000)
        if (isFast || !transfers.isCrowded()) this.#copies = new ContentCopies(this.#deps, this.contentName)
      }
      if (writer.sizeBytes > checkedBytes) this.#arriving.reach(writer.sizeBytes)
      // Another node may continue the upload and needs everything received so far.
      await writer.writeRest()
    } catch (error) {
      await this.#discard()
      throw error
    }
  }

  /** Bytes that have arrived. Null if they are damaged or gone. */
  async read(offsetBytes: number, lengthBytes: number): Promise<Buffer | null> {
    if (this.#received === null) return (await this.#writer?.read(offsetBytes, lengthBytes)) ?? null
    const content = await this.#deps.files.open(this.contentName)
    try {
      return (await content?.read(offsetBytes, lengthBytes)) ?? null
    } finally {
      await content?.close()
    }
  }

  /** Call this after the last part. */
  async finish(expectedSha256?: Uint8Array): Promise<void> {
    const writer = must(this.#writer, 'something was received')
    const { transfers } = this.#deps
    try {
      if (!transfers.isCrowded()) this.#copies ??= new ContentCopies(this.#deps, this.contentName)
      const sha256 = await transfers.storing.run(this.#caller.tenantId, () => writer.finish(expectedSha256))
      this.#deps.keeper.hold(this.contentName, Number.POSITIVE_INFINITY)
      this.#received = { sha256, sizeBytes: writer.sizeBytes }
      this.#endOffer()
    } catch (error) {
      await this.#discard()
      throw error
    }
  }

  /** Waits until a majority has the complete content, and resolves with the time until which they keep it. Rejects with UPLOAD_EXPIRED. */
  async copied(): Promise<number> {
    if (this.#received === null) throw fileMissing()
    const { sha256 } = this.#received
    return this.#deps.transfers.storing.run(this.#caller.tenantId, async () => {
      // Nothing would tell the other nodes to stop.
      if (this.#isOver) throw insiError('UPLOAD_EXPIRED')
      this.#copies ??= new ContentCopies(this.#deps, this.contentName)
      return this.#copies.complete(sha256)
    })
  }

  /** Like copied(), for a command that will need the content. */
  async ready(): Promise<ReadyContent> {
    const deadlineMs = await this.copied()
    this.#neededUntilMs = deadlineMs
    const received = must(this.#received, 'the content is complete')
    return { contentId: this.#contentId, ...received, contentType: guessedType(this.#head), deadlineMs, headers: '' }
  }

  /** Stores the received content as the blob of a key. Resolves with its revision. `isCopy`: the content is not part of the request. */
  async commit(target: UploadTarget, isCopy = false): Promise<number> {
    this.#rejectIfJustDeleted(target.expected, target.key)
    const content = await this.ready()
    this.isCommitSent = true
    try {
      const caller = isCopy ? this.#caller : withContent(this.#caller, target, content.sha256)
      return await putBlob(this.#deps, caller, target, content)
    } catch (error) {
      if (error instanceof InsiError && error.code !== 'OUTCOME_UNKNOWN') this.release()
      throw error
    }
  }

  #rejectIfJustDeleted(expected: BlobExpectation, key: Buffer): void {
    const isReserved = expected === 'nothing' && this.#deps.keeper.isReserved(this.#caller.tenantId, key)
    if (isReserved) throw insiError('BLOB_JUST_DELETED')
  }

  /** Removes the content unless it is or may become a blob. If it may, it counts toward the quota until it is removed. */
  async end(): Promise<void> {
    const { clock, keeper, replicator } = this.#deps
    const untilMs = this.#neededUntilMs
    this.#isOver = true
    this.#copies?.end(untilMs !== null)
    if (untilMs !== null) {
      keeper.release(this.contentName, untilMs)
      // This node may apply the command a moment after the leader.
      if (keeper.isUnclaimed(this.contentName)) await replicator.readBarrier().catch(() => {})
      if (keeper.isUnclaimed(this.contentName)) {
        clock.after(Math.max(0, untilMs - clock.nowMs()), () => this.#arriving.end(), { unref: true })
        return
      }
    } else if (this.#received !== null) keeper.drop(this.contentName)
    else void this.#discard().catch(() => {})
    this.#arriving.end()
  }

  /** Removes incomplete content. */
  async #discard(): Promise<void> {
    const writer = this.#writer
    this.#writer = null
    await writer?.discard()
    this.#endOffer()
    this.#arriving.end()
  }
}

/**
 * Whether a request's result is still stored. Rejects with IDEMPOTENCY_KEY_EXPIRED if it may have been removed, or with
 * IDEMPOTENCY_KEY_TOO_NEW.
 */
export async function isRepeatedUpload(
  { clock, reader, readGate }: Pick<BlobDeps, 'clock' | 'reader' | 'readGate'>,
  caller: Caller,
): Promise<boolean> {
  await readGate.enter(caller, 'linearizable')
  if (caller.idempotency === undefined) return false
  if (isRepeated(caller, reader)) return true
  const refusal = reader.refusalOfIdempotencyKey(caller.tenantId, caller.idempotency.key, clock.nowMs())
  if (refusal !== undefined) throw insiError(refusal)
  return false
}

/**
 * A repeat of an upload that was already applied. It stores nothing and only checks that the client sends the same file.
 * Its commit() resolves with the result of the first request, or rejects with IDEMPOTENCY_KEY_REUSED if the file is not the same.
 */
export function repeatedUpload(deps: BlobDeps, caller: Caller): FileUpload {
  let sha256: Buffer | null = null
  return {
    expect: () => {},
    check: async () => {},
    receive: async (chunks) => {
      const hash = createHash('sha256')
      for await (const chunk of chunks) hash.update(chunk)
      sha256 = hash.digest()
    },
    commit: async (target) => {
      if (sha256 === null) throw fileMissing()
      return putBlob(deps, withContent(caller, target, sha256), target, NO_CONTENT)
    },
  }
}

/** A form had no file. */
function fileMissing(): InsiError {
  return insiError('INVALID_UPLOAD', "Invalid file upload: 'blob' field missing")
}

/** A retry must have the same content, too. */
function withContent(caller: Caller, { expected, key }: UploadTarget, sha256: Uint8Array): Caller {
  const condition = typeof expected === 'string' ? Buffer.from(expected) : expected
  return requiringSame(caller, Buffer.concat([sha256, condition, key]))
}

/** Stores content as the blob of a key, and resolves with its revision. */
export async function putBlob(
  { clock, proposer }: Pick<BlobDeps, 'clock' | 'proposer'>,
  caller: Caller,
  target: UploadTarget,
  content: ReadyContent,
): Promise<number> {
  const contentType = target.contentType === '' ? content.contentType : target.contentType
  const headers = target.headers ?? content.headers
  const put = { timeMs: clock.nowMs(), tenantId: caller.tenantId, ...target, ...content, contentType, headers }
  return (await proposer.applyFor(caller, { type: headers === '' ? 'blob.put' : 'blob.put-headers', ...put })).revision
}

/** For content that was uploaded without a media type. */
function guessedType(head: Buffer): string {
  const hasControl = head.some((byte) => byte < 0x20 && ![0x09, 0x0a, 0x0c, 0x0d, 0x1b].includes(byte))
  if (hasControl) return BINARY
  const ends =
    head.length < CONTENT_HEAD_BYTES
      ? [head.length]
      : Array.from({ length: CHARACTER_BYTES_MAX }, (_, cut) => head.length - cut)
  return ends.some((end) => isUtf8(head.subarray(0, end))) ? TEXT : BINARY
}
