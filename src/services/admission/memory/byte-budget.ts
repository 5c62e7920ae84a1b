// Limits memory that the tenants of a node share. Each can use at most half of what the others are not using, so there is always room for one
// more.
import type { TenantId } from '../../../state/commands/commands.ts'

/** Null before a client is authenticated. All such clients together count as one tenant. */
export type Owner = { readonly tenantId: TenantId } | null

/** What a tenant holds for a long time has a separate account, so that it never takes the place of the tenant's own requests. */
export type Lifetime = 'brief' | 'lasting'

const accountOf = (owner: Owner, lifetime: Lifetime): number =>
  2 * (owner?.tenantId ?? -1) + Number(lifetime === 'lasting')

const SMALL_SHARE = 1 / 64
/** While a limit has only shrunk, a client has this many checks of the node's memory to catch up. They take a second. */
export const CATCH_UP_CHECKS = 10

export class ByteBudget {
  readonly totalBytesMax: number
  readonly accountBytesMax: number
  readonly #accounts = new Map<number, number>()
  /** Less than `totalBytesMax` while the node is short of memory. */
  allowedBytes: number
  totalBytes = 0
  /** How often the node has measured its memory. Unlike a clock, it does not advance while the node is paused. */
  checkCount = 0

  constructor(totalBytesMax: number, accountBytesMax = totalBytesMax / 2) {
    this.totalBytesMax = this.allowedBytes = totalBytesMax
    this.accountBytesMax = accountBytesMax
  }

  begin(owner: Owner, lifetime: Lifetime = 'brief'): HeldBytes {
    return new HeldBytes(this, owner, lifetime)
  }

  /** Lets it grow only by what the node has left. Tenants that hold very little always get more. */
  allowOnly(freeBytes: number): void {
    this.checkCount += 1
    const moreBytes = Math.max(freeBytes, this.totalBytesMax * SMALL_SHARE)
    this.allowedBytes = Math.min(this.totalBytesMax, this.totalBytes + moreBytes)
  }

  /** Whether a tenant gets less than usual, because the node is short of memory. */
  get hasShrunk(): boolean {
    return this.allowedBytes < Math.min(this.totalBytesMax, 2 * this.accountBytesMax)
  }

  /** Whether this much would fit if nothing else were held. */
  canEverHold(sizeBytes: number): boolean {
    return sizeBytes <= this.accountBytesMax
  }

  hasRoom(account: number, sizeBytes: number, allowedBytes = this.allowedBytes): boolean {
    const ownBytes = this.bytesOf(account) + sizeBytes
    return ownBytes <= this.accountBytesMax && ownBytes <= allowedBytes - this.totalBytes - sizeBytes
  }

  bytesOf(account: number): number {
    return this.#accounts.get(account) ?? 0
  }

  count(account: number, sizeBytes: number): void {
    this.totalBytes += sizeBytes
    const ownBytes = this.bytesOf(account) + sizeBytes
    if (ownBytes > 0) this.#accounts.set(account, ownBytes)
    else this.#accounts.delete(account)
  }
}

/** The memory that one request, connection or group of streams holds. */
export class HeldBytes {
  readonly #budget: ByteBudget
  readonly #lifetime: Lifetime
  #account: number
  sizeBytes = 0

  constructor(budget: ByteBudget, owner: Owner, lifetime: Lifetime) {
    this.#budget = budget
    this.#lifetime = lifetime
    this.#account = accountOf(owner, lifetime)
  }

  /** Whether the tenant holds more than it may at the moment. */
  get isOver(): boolean {
    return !this.#budget.hasRoom(this.#account, 0)
  }

  /** Whether the tenant could not hold twice as much. */
  get isHalfFull(): boolean {
    return !this.#budget.hasRoom(this.#account, this.#budget.bytesOf(this.#account))
  }

  /** Whether the tenant would still be over its limit if this held a third less. Never true if it holds very little. */
  get isFarOver(): boolean {
    const isLittle = this.sizeBytes <= this.#budget.totalBytesMax * SMALL_SHARE
    return !isLittle && !this.#budget.hasRoom(this.#account, -this.sizeBytes / 3)
  }

  /** Whether this much more would fit if the node were not short of memory. */
  wouldUsuallyFit(sizeBytes: number): boolean {
    return this.#budget.hasRoom(this.#account, sizeBytes, this.#budget.totalBytesMax)
  }

  /** Returns false, and adds nothing, if there is no room. */
  add(sizeBytes: number): boolean {
    if (!this.#budget.hasRoom(this.#account, sizeBytes)) return false
    this.force(sizeBytes)
    return true
  }

  /** For memory that is already in use. */
  force(sizeBytes: number): void {
    this.sizeBytes += sizeBytes
    this.#budget.count(this.#account, sizeBytes)
  }

  moveTo(owner: Owner): void {
    const { sizeBytes } = this
    this.release()
    this.#account = accountOf(owner, this.#lifetime)
    this.force(sizeBytes)
  }

  /** Releases everything except `keptBytes`. */
  release(keptBytes = 0): void {
    if (this.sizeBytes > keptBytes) this.force(keptBytes - this.sizeBytes)
  }
}
