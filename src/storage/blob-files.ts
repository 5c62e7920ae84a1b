// Stores the content of each blob in a file, which never changes once it is complete:
//
//   blob-content/<content ID>.part         is being written
//   blob-content/kept.part                 which of these the next process continues (JSON). Only exists while the node is stopped
//   blob-content/<content ID>              complete and durable
//   blob-sums/<content ID>                 checksums of its blocks (block-sums.ts). Without them, it is read without checks
//   blobs/<scope>/<SHA-256 of the key>     the same file under the name of its blob (a hard link)
//
// Nodes only read `blob-content`. The names are for people and tools, so they do not have to be durable.
import { createHash } from 'node:crypto'
import fs from 'node:fs/promises'
import path from 'node:path'
import { crc32 } from 'node:zlib'
import { BLOCK_BYTES, BlockSummer, BlockSums } from './block-sums.ts'
import { missingAsUndefined, syncDirectory } from '../base/files.ts'

const CONTENT = 'blob-content'
const SUMS = 'blob-sums'
const NAMES = 'blobs'
export const BLOB_DIRECTORIES: readonly string[] = [CONTENT, SUMS, NAMES]
const UNFINISHED = '.part'
const LINK = '.link'
/** Releases that do not know this file remove it. */
const KEPT = `kept${UNFINISHED}`
/** Disk space charged for a blob's inodes. ext4 has one inode per 16 KiB, so many small files use up the inodes first. */
const INODES_BYTES = 3 * 16 * 1024
/** A reader that asks for less than a block gets pieces of this size. */
const PIECE_BYTES = BLOCK_BYTES / 4
const FILE_MODE = 0o600
const DIRECTORY_MODE = 0o700

interface KeptContent {
  readonly contentId: string
}

export class BlobFiles {
  readonly #root: string
  readonly #onWritten: (sizeBytes: number) => void
  /** What the previous process passed to keep(). */
  readonly kept: readonly KeptContent[]

  private constructor(root: string, onWritten: (sizeBytes: number) => void, kept: readonly KeptContent[]) {
    this.#root = root
    this.#onWritten = onWritten
    this.kept = kept
  }

  /** Removes unfinished files of the previous process, except those that it kept. `onWritten` is called before each write. */
  static async open(root: string, onWritten: (sizeBytes: number) => void = () => {}): Promise<BlobFiles> {
    for (const name of BLOB_DIRECTORIES)
      await fs.mkdir(path.join(root, name), { recursive: true, mode: DIRECTORY_MODE })
    await syncDirectory(root)
    const kept = await readKept(path.join(root, CONTENT, KEPT))
    const keptNames = new Set(kept.map(({ contentId }) => contentId + UNFINISHED))
    for await (const { name } of await fs.opendir(path.join(root, CONTENT))) {
      if (isTemporary(name) && !keptNames.has(name)) await fs.rm(path.join(root, CONTENT, name), { force: true })
    }
    return new BlobFiles(root, onWritten, kept)
  }

  /** Lets the next process continue content that is not finished. */
  async keep(contents: readonly KeptContent[]): Promise<void> {
    if (contents.length === 0) return
    await fs.writeFile(path.join(this.#root, CONTENT, KEPT), JSON.stringify(contents), { mode: FILE_MODE, flush: true })
    await syncDirectory(path.join(this.#root, CONTENT))
  }

  async create(contentId: string): Promise<NewContent> {
    this.#onWritten(INODES_BYTES)
    return this.#openNew(contentId, 'wx+')
  }

  /** Continues content that the previous process kept. Call its reread() first. */
  resume(contentId: string): Promise<NewContent> {
    return this.#openNew(contentId, 'a+')
  }

  async #openNew(contentId: string, flags: 'wx+' | 'a+'): Promise<NewContent> {
    const file = this.#contentPath(contentId)
    const handle = await fs.open(file + UNFINISHED, flags, FILE_MODE)
    return new NewContent(handle, file, this.#sumsPath(contentId), this.#onWritten)
  }

  /** Undefined if this node does not have the content. */
  async open(contentId: string): Promise<Content | undefined> {
    const handle = await fs.open(this.#contentPath(contentId), 'r').catch(missingAsUndefined)
    if (handle === undefined) return undefined
    const [{ size }, sums] = await Promise.all([
      handle.stat(),
      fs.readFile(this.#sumsPath(contentId)).catch(() => undefined),
    ])
    return new Content(handle, size, sums === undefined ? null : BlockSums.decode(sums, size))
  }

  async restoreChecksums(
    contentId: string,
    sha256: Uint8Array,
    afterPiece: (sizeBytes: number) => Promise<void>,
  ): Promise<void> {
    const content = await this.open(contentId)
    try {
      if (content === undefined || content.hasChecksums) return
      const [sums, hash] = [new BlockSummer(), createHash('sha256')]
      for (let at = 0; at < content.sizeBytes; at += BLOCK_BYTES) {
        const block = await content.read(at, BLOCK_BYTES)
        if (block === null) return
        sums.add(block)
        hash.update(block)
        await afterPiece(block.length)
      }
      if (!hash.digest().equals(sha256)) return
      await writeSums(this.#sumsPath(contentId), sums)
      // The content may have been removed while it was being read.
      if (!(await hasContent(this.#root, contentId))) await fs.rm(this.#sumsPath(contentId), { force: true })
    } finally {
      await content?.close()
    }
  }

  /** Resolves with whether the content is still linked under a blob's name. */
  async remove(contentId: string): Promise<boolean> {
    const file = this.#contentPath(contentId)
    const stats = await fs.stat(file).catch(missingAsUndefined)
    for (const one of [this.#sumsPath(contentId), file]) await fs.rm(one, { force: true })
    return stats !== undefined && stats.nlink > 1
  }

  /** All complete content. */
  async *contentIds(): AsyncGenerator<string> {
    for await (const { name } of await fs.opendir(path.join(this.#root, CONTENT))) {
      if (!isTemporary(name)) yield name
    }
  }

  /** Makes content visible under its blob's name. Resolves with false if the content is missing. */
  async show(contentId: string, scope: string, key: Uint8Array): Promise<boolean> {
    const [file, name] = [this.#contentPath(contentId), this.#namePath(scope, key)]
    // Some file systems use all 64 bits of an inode number. As JavaScript numbers, those of two files could be equal.
    const statOf = (one: string) => fs.stat(one, { bigint: true }).catch(missingAsUndefined)
    const [wanted, shown] = await Promise.all([file, name].map(statOf))
    if (wanted === undefined) return false
    if (wanted.ino === shown?.ino) return true
    await fs.mkdir(path.dirname(name), { recursive: true, mode: DIRECTORY_MODE })
    // Creating a link cannot replace a file, but renaming one can.
    await fs.rm(file + LINK, { force: true })
    await fs.link(file, file + LINK)
    await fs.rename(file + LINK, name)
    return true
  }

  async hide(scope: string, key: Uint8Array): Promise<void> {
    await fs.rm(this.#namePath(scope, key), { force: true })
  }

  /** Removes names whose content is gone. */
  async removeDeadNames(): Promise<void> {
    for await (const scope of await fs.opendir(path.join(this.#root, NAMES))) {
      // People and tools may have added other files.
      if (!scope.isDirectory()) continue
      const directory = path.join(this.#root, NAMES, scope.name)
      for await (const { name } of await fs.opendir(directory)) {
        const file = path.join(directory, name)
        const stats = await fs.stat(file).catch(missingAsUndefined)
        // On Btrfs, directories have a single link too.
        if (stats?.isFile() === true && stats.nlink === 1) await fs.rm(file, { force: true })
      }
      // Fails if the directory is not empty.
      await fs.rmdir(directory).catch(() => {})
    }
  }

  #contentPath(contentId: string): string {
    return path.join(this.#root, CONTENT, contentId)
  }

  #sumsPath(contentId: string): string {
    return path.join(this.#root, SUMS, contentId)
  }

  #namePath(scope: string, key: Uint8Array): string {
    return path.join(this.#root, NAMES, scope, createHash('sha256').update(key).digest('hex'))
  }
}

/** Unlike BlobFiles.open(), changes nothing in `root`. */
export async function hasContent(root: string, contentId: string): Promise<boolean> {
  return (await fs.stat(path.join(root, CONTENT, contentId)).catch(missingAsUndefined)) !== undefined
}

/** A pattern for the files below `root` that are being written, if there are any. */
export async function unfinishedContent(root: string): Promise<string | undefined> {
  for await (const { name } of await fs.opendir(path.join(root, CONTENT)))
    if (name.endsWith(UNFINISHED)) return path.join(CONTENT, `*${UNFINISHED}`)
  return undefined
}

/** Complete content that is open for reading. It stays readable even if it is removed. */
class Content {
  readonly sizeBytes: number
  readonly #handle: fs.FileHandle
  readonly #sums: BlockSums | null
  /** The checksums of the pieces of the last block that was read in pieces, by their offsets. */
  readonly #pieceSums = new Map<number, number>()

  constructor(handle: fs.FileHandle, sizeBytes: number, sums: BlockSums | null) {
    this.#handle = handle
    this.sizeBytes = sizeBytes
    this.#sums = sums
  }

  get hasChecksums(): boolean {
    return this.#sums !== null
  }

  /** The bytes [offset, offset + length), or fewer at the end. Null if they are damaged. */
  async read(offsetBytes: number, lengthBytes: number): Promise<Buffer | null> {
    const startBytes = offsetBytes - (offsetBytes % PIECE_BYTES)
    if (offsetBytes + lengthBytes > startBytes + PIECE_BYTES || this.sizeBytes <= PIECE_BYTES)
      return this.#readBlocks(offsetBytes, lengthBytes)
    const piece = await this.#readPiece(startBytes)
    return piece?.subarray(offsetBytes - startBytes, offsetBytes - startBytes + lengthBytes) ?? null
  }

  /** Checks a block once for all of its pieces, without keeping it in memory. */
  async #readPiece(startBytes: number): Promise<Buffer | null> {
    const sum = this.#pieceSums.get(startBytes)
    if (sum !== undefined) {
      const piece = await readAll(this.#handle, startBytes, PIECE_BYTES).catch(unreadableAsNull)
      return piece !== null && crc32(piece) === sum ? piece : null
    }
    const blockStart = startBytes - (startBytes % BLOCK_BYTES)
    const block = await this.#readBlocks(blockStart, BLOCK_BYTES)
    if (block === null) return null
    const pieceAt = (at: number): Buffer => block.subarray(at - blockStart, at - blockStart + PIECE_BYTES)
    this.#pieceSums.clear()
    for (let at = startBytes + PIECE_BYTES; at < blockStart + block.length; at += PIECE_BYTES)
      this.#pieceSums.set(at, crc32(pieceAt(at)))
    return Buffer.from(pieceAt(startBytes))
  }

  async #readBlocks(offsetBytes: number, lengthBytes: number): Promise<Buffer | null> {
    const firstBlock = Math.floor(offsetBytes / BLOCK_BYTES)
    const startBytes = firstBlock * BLOCK_BYTES
    const endBytes = Math.min(this.sizeBytes, Math.ceil((offsetBytes + lengthBytes) / BLOCK_BYTES) * BLOCK_BYTES)
    const blocks = await readAll(this.#handle, startBytes, Math.max(0, endBytes - startBytes)).catch(unreadableAsNull)
    if (blocks === null || this.#sums?.matches(firstBlock, blocks) === false) return null
    return blocks.subarray(offsetBytes - startBytes, offsetBytes - startBytes + lengthBytes)
  }

  close(): Promise<void> {
    return this.#handle.close()
  }
}

class NewContent {
  readonly #handle: fs.FileHandle
  readonly #file: string
  readonly #sumsFile: string
  readonly #onWritten: (sizeBytes: number) => void
  readonly #sums = new BlockSummer()
  #isRenamed = false

  constructor(handle: fs.FileHandle, file: string, sumsFile: string, onWritten: (sizeBytes: number) => void) {
    this.#handle = handle
    this.#file = file
    this.#sumsFile = sumsFile
    this.#onWritten = onWritten
  }

  /** Appends `chunks`. */
  async write(chunks: readonly Buffer[]): Promise<void> {
    const sizeBytes = chunks.reduce((sum, { length }) => sum + length, 0)
    this.#onWritten(sizeBytes)
    for (const chunk of chunks) this.#sums.add(chunk)
    const { bytesWritten } = await this.#handle.writev(chunks)
    // After a partial write, writing the rest fails with the cause, if there is one.
    if (bytesWritten < sizeBytes) await this.#handle.writeFile(Buffer.concat(chunks).subarray(bytesWritten))
  }

  /** Makes everything written so far durable. */
  sync(): Promise<void> {
    return this.#handle.datasync()
  }

  /** The bytes that the previous process has written. */
  async *reread(): AsyncGenerator<Buffer> {
    const { size } = await this.#handle.stat()
    for (let at = 0; at < size; at += BLOCK_BYTES) {
      const block = await readAll(this.#handle, at, Math.min(BLOCK_BYTES, size - at))
      this.#sums.add(block)
      yield block
    }
  }

  /** Makes everything written so far durable, for resume() in the next process. */
  async close(): Promise<void> {
    await this.#handle.datasync()
    await this.#handle.close()
  }

  read(offsetBytes: number, lengthBytes: number): Promise<Buffer> {
    return readAll(this.#handle, offsetBytes, lengthBytes)
  }

  /** Makes the content complete and durable. Replaces a damaged copy. */
  async finish(): Promise<void> {
    await this.#handle.datasync()
    await this.#handle.close()
    await fs.rename(this.#file + UNFINISHED, this.#file)
    this.#isRenamed = true
    const sums = writeSums(this.#sumsFile, this.#sums)
    try {
      await syncDirectory(path.dirname(this.#file))
    } finally {
      await sums
    }
  }

  /** Removes what was written. Call this instead of finish(), or after it has failed. Keeps an older copy, even if it is damaged. */
  async discard(): Promise<void> {
    await this.#handle.close().catch(() => {})
    for (const file of this.#isRenamed ? [this.#sumsFile, this.#file] : [this.#file + UNFINISHED])
      await fs.rm(file, { force: true })
  }
}

/** Never rejects, because the content can be read without its checksums until restoreChecksums() succeeds. */
async function writeSums(file: string, sums: BlockSummer): Promise<void> {
  const handle = await fs.open(file, 'w', FILE_MODE).catch(() => undefined)
  if (handle === undefined) return
  // The name may become durable before the bytes, because incomplete checksums count as missing.
  await Promise.allSettled([
    handle.writeFile(sums.encode()).then(() => handle.sync()),
    syncDirectory(path.dirname(file)),
  ])
  await handle.close().catch(() => {})
}

/** Empty if the process ended before the file was complete. */
async function readKept(file: string): Promise<readonly KeptContent[]> {
  const json = await fs.readFile(file, 'utf8').catch(() => '')
  try {
    return JSON.parse(json) as readonly KeptContent[]
  } catch {
    return []
  }
}

function isTemporary(name: string): boolean {
  return name.endsWith(UNFINISHED) || name.endsWith(LINK)
}

async function readAll(handle: fs.FileHandle, offsetBytes: number, lengthBytes: number): Promise<Buffer> {
  const buffer = Buffer.allocUnsafeSlow(lengthBytes)
  let length = 0
  while (length < lengthBytes) {
    const { bytesRead } = await handle.read(buffer, length, lengthBytes - length, offsetBytes + length)
    if (bytesRead === 0) break
    length += bytesRead
  }
  return buffer.subarray(0, length)
}

/** EIO means a bad sector. */
function unreadableAsNull(error: NodeJS.ErrnoException): null {
  if (error.code !== 'EIO') throw error
  return null
}
