// A simulated disk in memory. Operations take a random time, and a power failure loses, keeps or tears writes that were not synced. All
// random choices depend on the seed. A SimDisk survives crashes, and each new process mounts it again.
import type { Clock } from '../../../src/base/clock.ts'
import type { Random } from '../../../src/base/random.ts'
import type { Disk, DiskFile, OpenOptions } from '../../../src/storage/disk.ts'
import type { DiskSpace } from '../../../src/storage/disk-space.ts'
import { MemoryBlobFiles } from '../../support/memory/memory-blob-files.ts'
import { SimFileSystem, type SimInode } from './sim-file-system.ts'

export interface SimDiskOptions {
  readonly clock: Clock
  /** Determines latencies, and which data survives a crash. */
  readonly random: Random
  /** Runs the callback of a completed operation. By default, immediately. */
  readonly schedule?: (callback: () => void) => void
  readonly latencyMsMin?: number
  readonly latencyMsMax?: number
  /** Default: unlimited. */
  readonly sizeBytes?: number
}

export class SimDisk {
  readonly files: SimFileSystem
  /** Content is durable when it is complete. */
  readonly blobFiles = new MemoryBlobFiles()
  /** Free space. A write that does not fit is stored partially and fails with ENOSPC. */
  freeBytes: number
  /** The size that the file system reports. */
  sizeBytes: number
  /** A write of the current process has failed with ENOSPC. */
  hasRunOut = false
  /** How much longer a durable write takes for each byte. */
  msPerByte = 0
  /** Space used by another program. */
  #foreignBytes = 0
  readonly #options: SimDiskOptions
  #process: { alive: boolean } = { alive: false }
  #syncsToFail = 0

  constructor(options: SimDiskOptions) {
    this.#options = options
    this.freeBytes = this.sizeBytes = options.sizeBytes ?? Infinity
    this.files = new SimFileSystem(options.random)
  }

  /** Returns the disk for a new process, until the next crash() or kill(). The previous process must be dead. */
  mount(): Disk {
    this.#process.alive = false
    this.#process = { alive: true }
    this.hasRunOut = false
    return new SimMount(this, this.#process)
  }

  /** Simulates another program that uses all space except `freeBytes`, until clear(). */
  fill(freeBytes: number): void {
    this.#foreignBytes += this.freeBytes - freeBytes
    this.freeBytes = freeBytes
  }

  clear(): void {
    this.freeBytes += this.#foreignBytes
    this.#foreignBytes = 0
  }

  /** Doubles the size. */
  enlarge(): void {
    this.freeBytes += this.sizeBytes
    this.sizeBytes *= 2
  }

  get isFilled(): boolean {
    return this.#foreignBytes !== 0
  }

  get isSyncFailing(): boolean {
    return this.#syncsToFail > 0
  }

  /** Simulates a power failure. The process dies, and unsynced data is randomly lost, kept or torn. */
  crash(): void {
    this.#process.alive = false
    const usedBytes = this.files.usedBytes
    this.files.losePower()
    this.freeBytes += usedBytes - this.files.usedBytes
  }

  /** Simulates kill -9. The process dies, but unsynced data survives in the page cache. */
  kill(): void {
    this.#process.alive = false
  }

  /** Makes the next sync or durable write fail with EIO. Its data remains only in the page cache. */
  failNextSync(): void {
    this.#syncsToFail++
  }

  takeSyncFailure(): boolean {
    if (this.#syncsToFail === 0) return false
    this.#syncsToFail--
    return true
  }

  /** Calls `finish` after a random latency and resolves with its result. Never resolves if the process dies first. */
  after<T>(process: { alive: boolean }, finish: () => T, syncedBytes = 0): Promise<T> {
    const { clock, random, latencyMsMin = 0.05, latencyMsMax = 2 } = this.#options
    const latencyMs = latencyMsMin + ((latencyMsMax - latencyMsMin) * random.int(1001)) / 1000
    const schedule = this.#options.schedule ?? ((callback: () => void): void => callback())
    return new Promise((resolve, reject) => {
      if (!process.alive) return
      const complete = (): void => {
        if (!process.alive) return
        try {
          resolve(finish())
        } catch (error) {
          reject(error)
        }
      }
      clock.after(latencyMs + this.msPerByte * syncedBytes, () => schedule(complete))
    })
  }
}

/** The disk as one process uses it. */
class SimMount implements Disk {
  readonly #disk: SimDisk
  readonly #process: { alive: boolean }

  constructor(disk: SimDisk, process: { alive: boolean }) {
    this.#disk = disk
    this.#process = process
  }

  get #files(): SimFileSystem {
    return this.#disk.files
  }

  makeDirectory(path: string): Promise<void> {
    return this.#after(() => this.#files.makeDirectory(path))
  }

  open(path: string, options: OpenOptions): Promise<DiskFile> {
    return this.#after(() => {
      const inode = this.#files.lookup(path) ?? (options.create ? this.#files.create(path) : undefined)
      if (inode === undefined) throw systemError('ENOENT', `no such file, open '${path}'`)
      return new SimFile(this.#disk, this.#process, inode, options.durableWrites === true)
    })
  }

  readFile(path: string): Promise<Buffer | undefined> {
    return this.#after(() => {
      const inode = this.#files.lookup(path)
      return inode === undefined ? undefined : inode.read(0, inode.sizeBytes)
    })
  }

  async writeFileAtomic(path: string, content: Uint8Array): Promise<void> {
    const file = await this.open(`${path}.tmp`, { create: true })
    await file.truncate(0)
    await file.write(0, [content])
    await file.sync()
    await file.close()
    await this.#after(() => {
      this.#disk.freeBytes += this.#files.lookup(path)?.sizeBytes ?? 0
      this.#files.rename(`${path}.tmp`, path)
    })
    await this.syncDirectory(parentOf(path))
  }

  list(path: string): Promise<string[]> {
    return this.#after(() => this.#files.list(path))
  }

  remove(path: string): Promise<void> {
    return this.#after(() => {
      this.#disk.freeBytes += this.#files.lookup(path)?.sizeBytes ?? 0
      this.#files.remove(path)
    })
  }

  syncDirectory(path: string): Promise<void> {
    return this.#after(() => this.#files.syncDirectory(path))
  }

  space(): Promise<DiskSpace> {
    const { freeBytes, sizeBytes } = this.#disk
    return Promise.resolve({ freeBytes, sizeBytes })
  }

  #after<T>(finish: () => T): Promise<T> {
    return this.#disk.after(this.#process, finish)
  }
}

class SimFile implements DiskFile {
  readonly #disk: SimDisk
  readonly #process: { alive: boolean }
  readonly #inode: SimInode
  readonly #durableWrites: boolean
  #open = true

  constructor(disk: SimDisk, process: { alive: boolean }, inode: SimInode, durableWrites: boolean) {
    this.#disk = disk
    this.#process = process
    this.#inode = inode
    this.#durableWrites = durableWrites
  }

  write(offsetBytes: number, chunks: readonly Uint8Array[]): Promise<void> {
    this.#assertOpen()
    if (!this.#process.alive) return new Promise(() => {})
    const bytes = Buffer.concat(chunks)
    const fitting = this.#claimSpace(offsetBytes, bytes.length)
    // The bytes are in the page cache immediately, so any of them may survive a crash during the write.
    this.#inode.write(offsetBytes, bytes.subarray(0, fitting))
    const issuedCount = this.#inode.changeCount
    // On a disk that is scaled down, the zeros that extend the log would be a stall of their own.
    const timed = this.#durableWrites && this.#disk.msPerByte > 0 ? chunks.filter((chunk) => chunk.some(Boolean)) : []
    const timedBytes = timed.reduce((sum, { length }) => sum + length, 0)
    return this.#disk.after(
      this.#process,
      () => {
        if (fitting < bytes.length) {
          this.#disk.hasRunOut = true
          throw systemError('ENOSPC', 'no space left on device, write')
        }
        if (this.#durableWrites) this.#finishSync(issuedCount)
      },
      timedBytes,
    )
  }

  sync(): Promise<void> {
    this.#assertOpen()
    const issuedCount = this.#inode.changeCount
    return this.#disk.after(this.#process, () => this.#finishSync(issuedCount))
  }

  truncate(sizeBytes: number): Promise<void> {
    this.#assertOpen()
    return this.#disk.after(this.#process, () => {
      this.#disk.freeBytes += this.#inode.sizeBytes - sizeBytes
      this.#inode.truncate(sizeBytes)
    })
  }

  readSync(offsetBytes: number, lengthBytes: number): Buffer {
    this.#assertOpen()
    return this.#inode.read(offsetBytes, lengthBytes)
  }

  close(): Promise<void> {
    this.#assertOpen()
    this.#open = false
    return this.#disk.after(this.#process, () => undefined)
  }

  #finishSync(issuedCount: number): void {
    const fails = this.#disk.takeSyncFailure()
    this.#inode.settle(issuedCount, !fails)
    if (fails) throw systemError('EIO', 'i/o error, fdatasync')
  }

  /** Reserves space for a write, and returns how many of its bytes fit on the disk. */
  #claimSpace(offsetBytes: number, lengthBytes: number): number {
    const growthBytes = Math.max(0, offsetBytes + lengthBytes - this.#inode.sizeBytes)
    const missingBytes = Math.max(0, growthBytes - this.#disk.freeBytes)
    this.#disk.freeBytes -= growthBytes - missingBytes
    return Math.max(0, lengthBytes - missingBytes)
  }

  #assertOpen(): void {
    if (!this.#open) throw systemError('EBADF', 'bad file descriptor')
  }
}

function parentOf(path: string): string {
  const slash = path.lastIndexOf('/')
  return slash === -1 ? '' : path.slice(0, slash)
}

function systemError(code: string, message: string): Error {
  return Object.assign(new Error(`${code}: ${message}`), { code })
}
