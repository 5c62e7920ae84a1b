// Counts content while it arrives, so that a tenant cannot fill the disks with uploads that will be rejected. The state machine checks the
// quota again when an upload is complete.
import { insiError } from '../../contract/errors.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { BlobNode } from './blob-storage.ts'

export interface UploadQuotaDeps extends BlobNode {
  /** The content of all uploads that are in progress on this node. */
  readonly arriving: Set<ArrivingContent>
}

/** Counts the content of one upload. */
export class ArrivingContent {
  readonly #deps: UploadQuotaDeps
  readonly #tenantId: TenantId
  /** In latin1. Empty while it is not known, because a file can arrive before its key. */
  #key = ''
  #countedBytes = 0

  constructor(deps: UploadQuotaDeps, tenantId: TenantId) {
    this.#deps = deps
    this.#tenantId = tenantId
  }

  /** Call this when the key is known. From then on, the size of the blob that will be replaced is deducted. */
  setKey(key: Buffer): void {
    this.#key = key.toString('latin1')
  }

  /**
   * Call this if the size is known in advance. Throws like reach(). Only what arrives counts, so that a client cannot reserve the whole quota
   * without sending anything.
   */
  expect(sizeBytes: number): void {
    this.#requireDiskRoom()
    this.#check(sizeBytes)
  }

  /** Call this whenever the content turns out to have at least `sizeBytes`. Throws DISK_LIMIT_EXCEEDED or DISK_FULL. */
  reach(sizeBytes: number): void {
    // The disk can fill up during an upload, even if its size was known and counted at the start.
    this.#requireDiskRoom()
    if (sizeBytes <= this.#countedBytes) return
    this.#check(sizeBytes)
    this.#countedBytes = sizeBytes
    this.#deps.arriving.add(this)
  }

  /** Counts what has arrived before this process started. */
  resume(sizeBytes: number): void {
    this.#countedBytes = sizeBytes
    this.#deps.arriving.add(this)
  }

  end(): void {
    this.#countedBytes = 0
    this.#deps.arriving.delete(this)
  }

  #requireDiskRoom(): void {
    const { areDisksFull, diskRoom } = this.#deps.replicator.status()
    if (areDisksFull || diskRoom !== 'ample') throw insiError('DISK_FULL')
  }

  /** Throws DISK_LIMIT_EXCEEDED {current, limit} if there is no room for `sizeBytes` of this content. */
  #check(sizeBytes: number): void {
    const { clock, reader } = this.#deps
    const tenantId = this.#tenantId
    const limit = reader.tenant(tenantId)?.limits.diskBytes ?? null
    if (limit === null) return
    const current = reader.usage(tenantId).diskBytes
    const arriving = this.#arrivingWith(sizeBytes)
    // This is usually enough, and reading the blobs that are being replaced takes longer.
    if (current + sumOf(arriving.values()) <= limit) return
    const addedFor = (key: string): number => {
      const replaced = reader.blob(tenantId, Buffer.from(key, 'latin1'))
      return Math.max(0, (arriving.get(key) ?? 0) - (replaced?.sizeBytes ?? 0))
    }
    // As in the state machine, a tenant above its limit can still replace content with less.
    if (addedFor(this.#key) === 0) return
    const addedBytes = sumOf([...arriving.keys()].map(addedFor))
    if (current + addedBytes <= limit) return
    // Expired data is removed before it can cause a rejection. All of the tenant's data may have expired.
    if (addedBytes <= limit && reader.expiredTenants(clock.nowMs()).includes(tenantId)) return
    const others = [...this.#deps.arriving].filter((other) => other !== this && other.#tenantId === tenantId)
    const otherBytes = sumOf(others.map((other) => other.#countedBytes))
    const reason = otherBytes === 0 ? '' : `. Unfinished uploads take ${otherBytes} bytes. Finish or cancel them`
    throw insiError('DISK_LIMIT_EXCEEDED', `Disk usage limit exceeded${reason}`, {
      current,
      limit,
      unfinishedBytes: otherBytes,
    })
  }

  /** How much is arriving for each key of the tenant. Uploads to the same key can only replace its blob once. */
  #arrivingWith(sizeBytes: number): Map<string, number> {
    const arriving = new Map([[this.#key, sizeBytes]])
    for (const other of this.#deps.arriving) {
      if (other === this || other.#tenantId !== this.#tenantId) continue
      arriving.set(other.#key, (arriving.get(other.#key) ?? 0) + other.#countedBytes)
    }
    return arriving
  }
}

function sumOf(sizes: Iterable<number>): number {
  let sum = 0
  for (const size of sizes) sum += size
  return sum
}
