// What all parts of this directory need from the node: the blobs in its state, and its files with their content.
import { createHash } from 'node:crypto'
import { BLOB_READ_BYTES } from '../../contract/limits.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { StateReader, StoredBlob } from '../../state/state-reader.ts'
import type { CommonParts } from '../parts.ts'

export const CONTENT_ID_BYTES = 16

export interface BlobNode extends CommonParts {
  readonly channel: PeerChannel
  readonly files: BlobStorage
  /** The name of root's data scope. */
  readonly rootPrefix: string
}

/** Implemented by storage/blob-files.ts. */
export interface BlobStorage {
  /** What the previous process passed to keep(). Empty if it did not stop in an orderly way. */
  readonly kept: readonly KeptContent[]
  create(contentId: string): Promise<NewContent>
  /** Continues unfinished content from `kept`. Call its reread() first. */
  resume(contentId: string): Promise<NewContent>
  /** Keeps content that is not finished for the next process. Its owners must have called close(). */
  keep(contents: readonly KeptContent[]): Promise<void>
  /** Undefined if this node does not have the content. */
  open(contentId: string): Promise<Content | undefined>
  /** Writes missing or damaged checksums again, if the content has this hash. Waits for `afterPiece` like sha256Of(). */
  restoreChecksums(
    contentId: string,
    sha256: Uint8Array,
    afterPiece: (sizeBytes: number) => Promise<void>,
  ): Promise<void>
  /** Resolves with true if the content is still visible under a blob's name. */
  remove(contentId: string): Promise<boolean>
  /** All complete content. */
  contentIds(): AsyncIterable<string>
  /** Makes content visible under its blob's name. Resolves with false if the content is missing. */
  show(contentId: string, scope: string, key: Uint8Array): Promise<boolean>
  hide(scope: string, key: Uint8Array): Promise<void>
  /** Removes the names whose content is gone. */
  removeDeadNames(): Promise<void>
}

/** Content that the next process can continue. The rest of the members is for the next process, and must be JSON. */
export interface KeptContent {
  readonly contentId: string
}

export interface Content {
  readonly sizeBytes: number
  /** The bytes [offset, offset + length), or fewer at the end. Null if they are damaged. */
  read(offsetBytes: number, lengthBytes: number): Promise<Buffer | null>
  close(): Promise<void>
}

/** Content that is being written. Its owner must make one call at a time, except for read() and sync(). */
export interface NewContent {
  /** Appends `chunks`. */
  write(chunks: readonly Buffer[]): Promise<void>
  /** Makes everything written so far durable. */
  sync(): Promise<void>
  read(offsetBytes: number, lengthBytes: number): Promise<Buffer>
  /** Makes the content complete and durable. Replaces a damaged copy. */
  finish(): Promise<void>
  /** The bytes that the previous process has written. */
  reread(): AsyncIterable<Buffer>
  /** Makes everything written so far durable, for resume() in the next process. No other calls may follow. */
  close(): Promise<void>
  /** Removes what was written. Call this instead of finish(), or if it has failed. An older copy is kept, even if it is damaged. */
  discard(): Promise<void>
}

/** The text form of a content ID, in file names and messages. */
export function contentNameOf(contentId: Uint8Array): string {
  return Buffer.from(contentId).toString('hex')
}

/** The SHA-256 of `content`, or null if it is damaged. Waits for `afterPiece` after each piece, so that callers can limit the speed. */
export async function sha256Of(
  content: Content,
  afterPiece?: (sizeBytes: number) => Promise<void>,
): Promise<Buffer | null> {
  const hash = createHash('sha256')
  for (let at = 0; at < content.sizeBytes; at += BLOB_READ_BYTES) {
    const piece = await content.read(at, BLOB_READ_BYTES)
    if (piece === null) return null
    hash.update(piece)
    await afterPiece?.(piece.length)
  }
  return hash.digest()
}

const PAGE_COUNT = 200

interface OwnedBlob {
  readonly tenantId: TenantId
  /** Empty for root. */
  readonly scopeUuid: string
  readonly blob: StoredBlob
}

/** Includes blobs of tenants that are being deleted. Blobs that are created or moved in the meantime may be missing. */
export async function* allBlobs(reader: StateReader): AsyncGenerator<OwnedBlob> {
  const root = reader.tenant(ROOT_TENANT_ID)
  const tenants = reader.listTenants(0, Number.POSITIVE_INFINITY)
  for (const { tenantId, scopeUuid } of root === undefined ? tenants : [root, ...tenants]) {
    let after: Uint8Array | undefined = Buffer.alloc(0)
    while (after !== undefined) {
      const page: StoredBlob[] = await reader.blobs(tenantId, after, PAGE_COUNT)
      for (const blob of page) yield { tenantId, scopeUuid, blob }
      after = page.at(-1)?.key
    }
  }
}

/** False if the blob has been replaced, moved or deleted in the meantime. */
export function isCurrent(
  reader: StateReader,
  tenantId: TenantId,
  { contentId, key }: Pick<StoredBlob, 'contentId' | 'key'>,
): boolean {
  const current = reader.blob(tenantId, key)
  return current !== undefined && contentNameOf(current.contentId) === contentNameOf(contentId)
}
