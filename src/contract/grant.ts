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
