// Remembers the scripts that clients have sent, by their SHA-1 hash, and forgets those that were not used for longest. Clients then send them
// again.
import { hash as digest } from 'node:crypto'
import { kept } from '../../base/kept-bytes.ts'
import type { TenantId } from '../../state/commands/commands.ts'

const BYTES_MAX = 16 * 1024 * 1024
const BYTES_PER_TENANT_MAX = 2 * 1024 * 1024
const OVERHEAD_BYTES = 256
/** Tenants with more than this cannot push the others out of the reserved room. */
const FEW_BYTES_MAX = 128 * 1024
/** It is only a part, because idle tenants would otherwise fill the table over time. */
const RESERVED_BYTES = BYTES_MAX / 4

/** In the order of their last use. */
interface OwnScripts {
  readonly texts: Map<string, Buffer>
  sizeBytes: number
}

const hasFew = ({ sizeBytes }: OwnScripts): boolean => sizeBytes > 0 && sizeBytes <= FEW_BYTES_MAX

export class LoadedScripts {
  /** In the order of their last use. */
  readonly #tenants = new Map<TenantId, OwnScripts>()
  #sizeBytes = 0

  /** Returns the hash. Adds nothing if `others` have the script. */
  add(tenantId: TenantId, text: Buffer, others?: LoadedScripts): string {
    const hash = digest('sha1', text)
    if ((this.get(tenantId, hash) ?? others?.get(tenantId, hash)) !== undefined) return hash
    const own = this.#tenants.get(tenantId) ?? { texts: new Map<string, Buffer>(), sizeBytes: 0 }
    this.#use(tenantId, own)
    own.texts.set(hash, kept(text))
    this.#count(own, text.length + OVERHEAD_BYTES)
    for (const oldest of own.texts.keys()) {
      if (own.sizeBytes <= BYTES_PER_TENANT_MAX || oldest === hash) break
      this.delete(tenantId, oldest)
    }
    if (this.#sizeBytes > BYTES_MAX) this.#makeRoomFor(tenantId)
    return hash
  }

  /** Whether adding the script pushes out no other one, and leaves half of the tenant's room free. */
  hasSpareRoom(tenantId: TenantId, text: Buffer): boolean {
    const sizeBytes = text.length + OVERHEAD_BYTES
    const ownBytes = this.usageOf(tenantId).sizeBytes + sizeBytes
    return ownBytes <= BYTES_PER_TENANT_MAX / 2 && this.#sizeBytes + sizeBytes <= BYTES_MAX
  }

  get(tenantId: TenantId, hash: string): Buffer | undefined {
    const own = this.#tenants.get(tenantId)
    const text = own?.texts.get(hash)
    if (own === undefined || text === undefined) return undefined
    this.#use(tenantId, own)
    own.texts.delete(hash)
    own.texts.set(hash, text)
    return text
  }

  delete(tenantId: TenantId, hash: string): void {
    const own = this.#tenants.get(tenantId)
    const sizeBytes = (own?.texts.get(hash)?.length ?? 0) + OVERHEAD_BYTES
    if (own?.texts.delete(hash)) this.#count(own, -sizeBytes)
  }

  usageOf(tenantId: TenantId): { readonly count: number; readonly sizeBytes: number } {
    const own = this.#tenants.get(tenantId)
    return { count: own?.texts.size ?? 0, sizeBytes: own?.sizeBytes ?? 0 }
  }

  forget(tenantId: TenantId): void {
    this.#sizeBytes -= this.#tenants.get(tenantId)?.sizeBytes ?? 0
    this.#tenants.delete(tenantId)
  }

  #makeRoomFor(tenantId: TenantId): void {
    let fewBytes = 0
    for (const own of this.#tenants.values()) if (hasFew(own)) fewBytes += own.sizeBytes
    for (const [oldest, own] of this.#tenants) {
      if (this.#sizeBytes <= BYTES_MAX || oldest === tenantId) break
      if (hasFew(own)) {
        if (fewBytes <= RESERVED_BYTES) continue
        fewBytes -= own.sizeBytes
      }
      this.forget(oldest)
    }
  }

  #use(tenantId: TenantId, own: OwnScripts): void {
    this.#tenants.delete(tenantId)
    this.#tenants.set(tenantId, own)
  }

  #count(own: OwnScripts, changeBytes: number): void {
    own.sizeBytes += changeBytes
    this.#sizeBytes += changeBytes
  }
}
