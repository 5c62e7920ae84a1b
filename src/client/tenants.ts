// Creates and deletes tenants and their aliases, and shows and changes their limits.
import { TENANT_ROTATE } from '../contract/key-routes.ts'
import { OWN_LIMITS } from '../contract/report-route.ts'
import type { TenantReport } from '../contract/report-route.ts'
import type { OutputOf, InputOf } from '../contract/route.ts'
import { ALIASES, KEYS, LIMIT_ROUTES, SETTING_ROUTES, TENANT_ENSURE } from '../contract/tenant-routes.ts'
import type { Settings, UsageAndLimits } from '../contract/tenant-routes.ts'
import { ClientError, requireArgument, requireKnown } from './errors.ts'
import type { CallOptions, ReadOptions } from './options.ts'
import { Resource } from './transport/http.ts'

/** The response only starts when each of up to 100,000 API keys has been replaced. */
const ROTATION_TIMEOUT_MS = 10 * 60_000

/** A new tenant. */
export type CreatedEntity = OutputOf<typeof KEYS.create>

/** What a declared tenant has. See `ensure`. */
export type EntityDeclaration = Omit<InputOf<typeof TENANT_ENSURE>, 'keyName'>
export type EnsuredEntity = OutputOf<typeof TENANT_ENSURE>

/** Every call requires the root key. */
export class Entities extends Resource {
  /** Creates a tenant. Names do not have to be unique. INVALID_NAME. */
  async create(name: string, options: CallOptions = {}): Promise<CreatedEntity> {
    requireArgument(name !== '', 'keyName cannot be empty')
    return this.http.ask(KEYS.create, { keyName: name }, options)
  }

  /**
   * Creates the tenant if it is missing, changes what differs, and returns its key. `apiKey` is a key of your choice, and null revokes it.
   * `id` takes over a tenant that was created in another way. ENTITY_NOT_DECLARED, INVALID_CHOSEN_KEY, CHOSEN_KEY_IN_USE.
   */
  async ensure(name: string, declaration: EntityDeclaration = {}, options: CallOptions = {}): Promise<EnsuredEntity> {
    const limits = declaration.limits ?? undefined
    requireKnown(limits ?? {}, LIMIT_NAMES)
    return this.http.ask(
      TENANT_ENSURE,
      { ...declaration, limits, id: declaration.id ?? undefined, keyName: name },
      options,
    )
  }

  /** Replaces all generated API keys of the tenant with this name. The old ones work for `overlapMs`, by default a day. */
  async rotate(
    tenant: string,
    rotation: { readonly overlapMs?: number | undefined } = {},
    options: CallOptions = {},
  ): Promise<OutputOf<typeof TENANT_ROTATE>> {
    requireKnown(rotation, ['overlapMs'])
    return this.http.ask(
      TENANT_ROTATE,
      { ...rotation, tenant },
      { ...options, timeoutMs: options.timeoutMs ?? ROTATION_TIMEOUT_MS },
    )
  }

  /** Deletes a tenant with its aliases and data, or just the alias if `key` is one. API_KEY_NOT_FOUND, and INVALID_TARGET_KEY for a replaced key. */
  async delete(key: string, options: CallOptions = {}): Promise<void> {
    requireArgument(key !== '', 'apiKey cannot be empty')
    await this.http.ask(KEYS.delete, { key }, options)
  }
}

/** Additional API keys of a tenant. They share its data and limits, and each can be deleted separately. */
export class Aliases extends Resource {
  /** Creates an alias and returns its token. ALIAS_OF_ROOT, ALIAS_OF_ALIAS, ALIAS_LIMIT_REACHED. */
  async add(options: CallOptions = {}): Promise<string> {
    return (await this.http.ask(ALIASES.add, {}, options)).alias
  }

  /** Requires the parent key of the alias. ALIAS_NOT_FOUND, ALIAS_NOT_OWNED, ALIAS_DELETE_BY_ALIAS. */
  async delete(alias: string, options: CallOptions = {}): Promise<void> {
    await this.http.ask(ALIASES.delete, { alias }, options)
  }

  /** Lists the aliases of the client's key, or of its parent if the key is itself an alias. */
  async list(options: ReadOptions = {}): Promise<readonly string[]> {
    return (await this.http.ask(ALIASES.list, {}, options)).aliases
  }
}

/** The limits to change. null means unlimited. */
export type LimitChanges = InputOf<typeof LIMIT_ROUTES.set>['limits']

const LIMIT_NAMES: readonly (keyof LimitChanges)[] = [
  'diskBytes',
  'memoryBytes',
  'eventsPerDay',
  'subscribers',
  'apiKeys',
  'dataRequestsPerSecond',
  'eventRequestsPerSecond',
]

export class LimitsClient extends Resource {
  /** Returns the usage and limits of the client's key. A limit of null means unlimited. */
  async own(options: ReadOptions = {}): Promise<UsageAndLimits> {
    return this.http.ask(OWN_LIMITS, {}, options)
  }

  /** The same, with what all nodes together know: how much of the rate limits is used, and why requests were refused. */
  async report(options: ReadOptions = {}): Promise<UsageAndLimits & { readonly report: TenantReport }> {
    const { report, ...own } = await this.http.ask(OWN_LIMITS, { report: true }, options)
    if (report === undefined)
      throw new ClientError('UNEXPECTED_ANSWER', 'The node has sent no report. Ask one that has been upgraded')
    return { ...own, report }
  }

  /** Returns the usage and limits of any key. Requires the root key. API_KEY_NOT_FOUND, INVALID_TARGET_KEY. */
  async of(apiKey: string, options: ReadOptions = {}): Promise<UsageAndLimits> {
    return this.http.ask(LIMIT_ROUTES.get, { apiKey }, options)
  }

  /** Changes the given limits immediately, and keeps all others. Requires the root key. */
  async set(apiKey: string, changes: LimitChanges, options: CallOptions = {}): Promise<void> {
    requireKnown(changes, LIMIT_NAMES)
    await this.http.ask(LIMIT_ROUTES.set, { apiKey, limits: changes }, options)
  }
}

/** Needs the permission `manage`. */
export class SettingsClient extends Resource {
  async get(options: ReadOptions = {}): Promise<Settings> {
    return this.http.ask(SETTING_ROUTES.get, {}, options)
  }

  /**
   * `cacheDatabases` are the databases in which Redis clients use the cache. DATABASE_NOT_EMPTY if they would lose sight of a key.
   * An API key that is limited to some keys cannot change them.
   */
  async set(settings: Partial<Settings> & { readonly strictTokens?: true }, options: CallOptions = {}): Promise<void> {
    await this.http.ask(SETTING_ROUTES.set, settings, options)
  }
}
