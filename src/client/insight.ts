// Shows administrators the tenants, the load and who changed what. Every call requires the root key.
import { INSIGHT, AUDIT } from '../contract/insight-routes.ts'
import type { EntityInsight, OperationRates } from '../contract/insight-routes.ts'
import type { InputOf, OutputOf } from '../contract/route.ts'
import { requireKnown } from './errors.ts'
import { checked } from './options.ts'
import type { PageOptions, ReadOptions } from './options.ts'
import { Resource } from './transport/http.ts'

/** One page of tenants. `nextOffset` is the offset of the next page, or null on the last one. */
export type TenantPage = OutputOf<typeof INSIGHT.entities>

/** Newest first. `next` is the `after` of the next page, or null on the last one. */
export type AuditPage = OutputOf<typeof AUDIT>

export class Insight extends Resource {
  /** Looks up a tenant by its API key. API_KEY_NOT_FOUND, KEY_IS_ALIAS. */
  async entity(key: string, options: ReadOptions = {}): Promise<EntityInsight> {
    return (await this.http.ask(INSIGHT.entity, { rootApiKey: key }, options)).entity
  }

  /** Lists the tenants except root, sorted by key UUID. `limit` is 10,000 by default, which is also the maximum. */
  async entities(page: PageOptions = {}): Promise<TenantPage> {
    const { limit, offset, ...options } = checked(page, 'limit', 'offset')
    return this.http.ask(INSIGHT.entities, { limit, offset }, options)
  }

  /** Looks up the tenant that an alias belongs to. ALIAS_NOT_FOUND. */
  async entityByAlias(alias: string, options: ReadOptions = {}): Promise<EntityInsight> {
    return (await this.http.ask(INSIGHT.entityByAlias, { alias }, options)).entity
  }

  /** Reads the audit log. `action` can also be a kind of action, such as `key`. */
  async audit(filter: InputOf<typeof AUDIT> = {}, options: ReadOptions = {}): Promise<AuditPage> {
    requireKnown(filter, ['entity', 'search', 'action', 'maxAgeMs', 'after', 'limit'])
    return this.http.ask(AUDIT, filter, options)
  }

  async operationRates(options: ReadOptions = {}): Promise<OperationRates> {
    return this.http.ask(INSIGHT.operations, {}, options)
  }
}
