// Implements the Disk interface with real files. Everything except readSync() runs in libuv's thread pool and does not block the event
// loop.
import fs from 'node:fs'
import path from 'node:path'
import { promisify } from 'node:util'
import { assert } from '../base/assert.ts'
import { makeDirectory, missingAsUndefined, syncDirectory } from '../base/files.ts'
import type { Disk, DiskFile, OpenOptions } from './disk.ts'
import { diskSpaceOf } from './disk-space.ts'
import type { DiskSpace } from './disk-space.ts'

const FILE_MODE = 0o600

const openFile = promisify(fs.open)
const closeFile = promisify(fs.close)
const truncateFile = promisify(fs.ftruncate)

/**
 * With O_DSYNC, a write is durable when the system call returns. Only on Linux is this as reliable as fdatasync. On macOS, the data may
 * still be in the drive's cache, so other platforms use a write followed by a sync.
 */
const DURABLE_WRITE_FLAG = process.platform === 'linux' ? fs.constants.O_DSYNC : 0

/** The files below `root`. Call makeDirectory('') to create it. */
export class NodeDisk implements Disk {
  readonly #root: string

  constructor(root: string) {
    this.#root = path.resolve(root)
  }

  async makeDirectory(directory: string): Promise<void> {
    await makeDirectory(this.#resolve(directory))
  }

  async open(file: string, options: OpenOptions): Promise<DiskFile> {
    const { O_RDWR, O_CREAT } = fs.constants
    const durableWrites = options.durableWrites === true
    const flags = O_RDWR | (options.create ? O_CREAT : 0) | (durableWrites ? DURABLE_WRITE_FLAG : 0)
    const descriptor = await openFile(this.#resolve(file), flags, FILE_MODE)
    return new NodeDiskFile(descriptor, durableWrites && DURABLE_WRITE_FLAG === 0)
  }

  async readFile(file: string): Promise<Buffer | undefined> {
    return fs.promises.readFile(this.#resolve(file)).catch(missingAsUndefined)
  }

  async writeFileAtomic(file: string, content: Uint8Array): Promise<void> {
    const temporary = await this.open(`${file}.tmp`, { create: true })
    try {
      await temporary.truncate(0)
      await temporary.write(0, [content])
      await temporary.sync()
    } finally {
      await temporary.close()
    }
    const target = this.#resolve(file)
    await fs.promises.rename(`${target}.tmp`, target)
    await syncDirectory(path.dirname(target))
  }

  async list(directory: string): Promise<string[]> {
    const names = await fs.promises.readdir(this.#resolve(directory)).catch(missingAsUndefined)
    return (names ?? []).sort()
  }

  async remove(file: string): Promise<void> {
    await fs.promises.rm(this.#resolve(file), { force: true })
  }

  async syncDirectory(directory: string): Promise<void> {
    await syncDirectory(this.#resolve(directory))
  }

  space(): Promise<DiskSpace | null> {
    return diskSpaceOf(this.#root)
  }

  #resolve(relative: string): string {
    const resolved = path.join(this.#root, relative)
    assert(resolved === this.#root || resolved.startsWith(this.#root + path.sep), `${relative} is outside the disk`)
    return resolved
  }
}

class NodeDiskFile implements DiskFile {
  readonly #descriptor: number
  readonly #syncsWrites: boolean

  /** `syncsWrites`: the platform has no durable writes, so each write is followed by a sync. */
  constructor(descriptor: number, syncsWrites: boolean) {
    this.#descriptor = descriptor
    this.#syncsWrites = syncsWrites
  }

  async write(offsetBytes: number, chunks: readonly Uint8Array[]): Promise<void> {
    const sizeBytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0)
    let rest = chunks
    for (let written = 0; written < sizeBytes;) {
      written += await writeSome(this.#descriptor, rest, offsetBytes + written)
      // After a partial write, try to write the rest. If the cause was ENOSPC or EFBIG, for example, this fails with that error.
      if (written < sizeBytes) rest = [Buffer.concat(chunks).subarray(written)]
    }
    if (this.#syncsWrites) await this.sync()
  }

  sync(): Promise<void> {
    return new Promise((resolve, reject) => {
      fs.fdatasync(this.#descriptor, (error) => (error ? reject(error) : resolve()))
    })
  }

  truncate(sizeBytes: number): Promise<void> {
    return truncateFile(this.#descriptor, sizeBytes)
  }

  readSync(offsetBytes: number, lengthBytes: number): Buffer {
    const buffer = Buffer.allocUnsafe(lengthBytes)
    let length = 0
    while (length < lengthBytes) {
      const read = fs.readSync(this.#descriptor, buffer, length, lengthBytes - length, offsetBytes + length)
      if (read === 0) break
      length += read
    }
    return buffer.subarray(0, length)
  }

  close(): Promise<void> {
    return closeFile(this.#descriptor)
  }
}

function writeSome(descriptor: number, chunks: readonly Uint8Array[], offset: number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.writev(descriptor, chunks, offset, (error, written) => {
      if (error) reject(error)
      else if (written === 0) reject(new Error('the operating system wrote nothing'))
      else resolve(written)
    })
  })
}
