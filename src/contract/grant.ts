// What an API key may do. An entity's own key and its aliases may do everything. All other keys have a grant.

export const PERMISSIONS = ['read', 'write', 'publish', 'subscribe', 'manage'] as const
/**
 * `read`: get, list, count and watch keys. `write`: change them. `publish` and `subscribe`: events. `manage`: create, list, rotate and
 * delete the entity's other keys, close its subscriptions, and see its usage and limits.
 */
export type Permission = (typeof PERMISSIONS)[number]

/** The kinds of data that have keys. */
export const SPACES = ['value', 'cache', 'blob'] as const
export type GrantSpace = (typeof SPACES)[number]

export interface Grant {
  readonly permissions: readonly Permission[]
  readonly spaces: readonly GrantSpace[]
  /** Only keys that start with one of these strings. Null means all keys. */
  readonly keyPrefixes: readonly string[] | null
  /** Only topics that match one of these topics or patterns. Null means all topics. */
  readonly topics: readonly string[] | null
  /** This key's own rate limit. Null if only the entity's limits apply. */
  readonly requestsPerSecond: number | null
}

/** What Insi calls each restriction, and other names for it in lower case, without separators. */
const RESTRICTION_NAMES: readonly (readonly [name: string, others: RegExp])[] = [
  ['ttl_ms', /^(ttl|expir|lifetime|maxage|valid(for|until)$|(ex|px|exp)(at)?$)/],
  [
    'permissions',
    /^(permi(t|ssion)|perms?$|rights?$|allow(ed|s|list)?$|grants?$|acls?$|can$|den(y|ied)|restrict|(read|write)?only$)/,
  ],
  ['key_prefixes', /^((allowed)?keys$|(allowed)?(key)?(prefix|pattern)|paths$|startswith)/],
  ['spaces', /^(allowed)?(data|key)?spaces?$/],
  ['topics', /^(allowed)?(topic(s|pattern)?|channels)/],
  [
    'limits',
    /^((max|rate|disk|memory|events?)?(limit|quota)s?$|rps$|(requests|rate)per|bytes(on|in)|eventsemitted$|subscribers$)/,
  ],
]

/**
 * What Insi calls the restriction that `name` probably means, such as `permissions` for `allow`. If such a field or claim were ignored, it
 * would allow too much.
 */
export function restrictionNamed(name: string): string | undefined {
  const plain = name.replaceAll(/[\s_-]/g, '').toLowerCase()
  return RESTRICTION_NAMES.find(([, others]) => others.test(plain))?.[0]
}
