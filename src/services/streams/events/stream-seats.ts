// The seats that a node has for subscriptions and watches.
import { LimitError } from '../../../base/errors.ts'
import type { TenantId } from '../../../state/commands/commands.ts'
import type { NoCapacityLeft } from '../../admission/connections/connection-capacity.ts'

export interface StreamSeatsOptions {
  /** For all tenants together. */
  readonly countMax: () => number
  /** Says which limit that is. */
  readonly refusal: (countMax: number) => NoCapacityLeft
  /** Ends one stream of the tenant and releases its seat before returning. Returns false if the tenant has no open stream yet. */
  readonly endOne: (tenantId: TenantId) => boolean
  readonly onEnded: (tenantId: TenantId, cause: NoCapacityLeft) => void
}

/** With a smaller difference, the tenant that loses a seat could immediately take it back, and the two would alternate forever. */
const SEATS_AHEAD_MIN = 2

/**
 * Distributes the seats fairly between tenants. While there are free seats, a tenant can take any number of them. When all are taken,
 * a tenant with less than its fair share takes a seat from the tenant that has the most.
 */
export class StreamSeats {
  readonly #options: StreamSeatsOptions
  readonly #counts = new Map<TenantId, number>()
  /** Number of seats in use. */
  count = 0

  constructor(options: StreamSeatsOptions) {
    this.#options = options
  }

  /** Throws TOO_MANY_CONNECTIONS if the tenant could not get a seat now. Does not end any stream. */
  check(tenantId: TenantId): void {
    if (this.count >= this.#options.countMax() && this.#giverFor(tenantId) === undefined) throw this.#refusal()
  }

  /**
   * Takes a seat, and may end a stream of another tenant to do so. Call this only if nothing else can reject the new stream. Throws
   * TOO_MANY_CONNECTIONS.
   */
  take(tenantId: TenantId): void {
    const { countMax, endOne, onEnded, refusal } = this.#options
    if (this.count >= countMax()) {
      const giver = this.#giverFor(tenantId)
      if (giver === undefined || !endOne(giver)) throw this.#refusal()
      onEnded(giver, refusal(countMax()))
    }
    this.count += 1
    this.#counts.set(tenantId, this.#countOf(tenantId) + 1)
  }

  release(tenantId: TenantId): void {
    this.count -= 1
    const left = this.#countOf(tenantId) - 1
    if (left === 0) this.#counts.delete(tenantId)
    else this.#counts.set(tenantId, left)
  }

  #refusal(): Error {
    const { code, limit, text } = this.#options.refusal(this.#options.countMax())
    return new LimitError(limit, code, `Too many connections: ${text}`)
  }

  /** The tenant with the most seats, if it is far enough ahead of `tenantId`. */
  #giverFor(tenantId: TenantId): TenantId | undefined {
    let giver: TenantId | undefined
    let most = this.#countOf(tenantId) + SEATS_AHEAD_MIN - 1
    for (const [holder, count] of this.#counts) {
      if (count <= most) continue
      giver = holder
      most = count
    }
    return giver
  }

  #countOf(tenantId: TenantId): number {
    return this.#counts.get(tenantId) ?? 0
  }
}
