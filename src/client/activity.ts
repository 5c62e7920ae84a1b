// Shows what a tenant's application does, on all nodes together. Every call needs an API key that may read everything.
import { COLLECTIONS, TRAFFIC } from '../contract/insight-routes.ts'
import type { OutputOf } from '../contract/route.ts'
import { checked } from './options.ts'
import type { CallOptions } from './options.ts'
import { Resource } from './transport/http.ts'

export interface ActivityOptions extends CallOptions {
  /** How many rows to return. */
  readonly limit?: number | undefined
}

export class Activity extends Resource {
  /** The longest lists, sorted sets and streams, with their growth and their consumer groups. */
  async collections(options: ActivityOptions = {}): Promise<OutputOf<typeof COLLECTIONS>> {
    const { limit, ...call } = checked(options, 'limit')
    return this.http.ask(COLLECTIONS, { limit }, call)
  }

  /** The connected clients, most recently active first, and how many there are. */
  async clients(options: ActivityOptions = {}): Promise<OutputOf<typeof TRAFFIC.clients>> {
    const { limit, ...call } = checked(options, 'limit')
    return this.http.ask(TRAFFIC.clients, { limit }, call)
  }

  /** The latest commands and requests that took at least 100 ms, slowest first. */
  async slow(options: ActivityOptions = {}): Promise<OutputOf<typeof TRAFFIC.slow>> {
    const { limit, ...call } = checked(options, 'limit')
    return this.http.ask(TRAFFIC.slow, { limit }, call)
  }

  /** The keys that were used most within the last minute, hottest first. */
  async hotKeys(options: ActivityOptions = {}): Promise<OutputOf<typeof TRAFFIC.hotKeys>> {
    const { limit, ...call } = checked(options, 'limit')
    return this.http.ask(TRAFFIC.hotKeys, { limit }, call)
  }
}
