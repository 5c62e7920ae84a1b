// The subscribers, watches and live views that are connected to this node over HTTP.
import type { EntityId } from '../../state/commands/commands.ts'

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
  readonly #tenants = new Map<EntityId, Map<StreamClient, number>>()
  #lastId = 0

  add(entityId: EntityId, client: StreamClient): void {
    const own = this.#tenants.get(entityId) ?? new Map<StreamClient, number>()
    this.#tenants.set(entityId, own.set(client, (this.#lastId += 1)))
  }

  delete(entityId: EntityId, client: StreamClient): void {
    const own = this.#tenants.get(entityId)
    if (own?.delete(client) === true && own.size === 0) this.#tenants.delete(entityId)
  }

  /** The oldest first. */
  of(entityId: EntityId): (readonly [client: StreamClient, id: number])[] {
    return [...(this.#tenants.get(entityId) ?? [])]
  }
}
