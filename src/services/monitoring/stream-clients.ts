// The subscribers, watches and live views that are connected to this node over HTTP.
import type { TenantId } from '../../state/commands/commands.ts'

export interface StreamClient {
  /** The name of its route. */
  readonly route: string
  readonly isSocket: boolean
  readonly address: string
  readonly userAgent: string
  readonly account: string | undefined
  /** In monotonic time. */
  readonly startedMs: number
}

export class StreamClients {
  /** With their IDs. */
  readonly #tenants = new Map<TenantId, Map<StreamClient, number>>()
  #lastId = 0

  add(tenantId: TenantId, client: StreamClient): void {
    const own = this.#tenants.get(tenantId) ?? new Map<StreamClient, number>()
    this.#tenants.set(tenantId, own.set(client, (this.#lastId += 1)))
  }

  delete(tenantId: TenantId, client: StreamClient): void {
    const own = this.#tenants.get(tenantId)
    if (own?.delete(client) === true && own.size === 0) this.#tenants.delete(tenantId)
  }

  /** The oldest first. */
  of(tenantId: TenantId): (readonly [client: StreamClient, id: number])[] {
    return [...(this.#tenants.get(tenantId) ?? [])]
  }
}
