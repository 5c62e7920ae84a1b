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

export interface Rule {
  readonly permissions: readonly Permission[]
  readonly spaces: readonly GrantSpace[]
  /** Only keys that start with one of these strings. Null means all keys. */
  readonly keyPrefixes: readonly string[] | null
  /** Only in tokens. These keys are allowed too, so `keyPrefixes` is never null then. */
  readonly keys?: readonly string[]
  /** Only in tokens. Only values and cache entries in the database with this number. */
  readonly db?: number
  /** Only topics that match one of these topics or patterns. Null means all topics. */
  readonly topics: readonly string[] | null
  /** Only in tokens. Exactly these topics are allowed too, so `topics` is never null then. */
  readonly topicNames?: readonly string[]
  /** Only uploads up to this size. Null means any size. */
  readonly maxUploadBytes: number | null
  /** Only uploads with one of these media types, such as `image/png` or `image/*`. Null means any type. */
  readonly uploadTypes: readonly string[] | null
}

export const ANY_UPLOAD = { maxUploadBytes: null, uploadTypes: null } as const

/** Whether earlier releases can store and check these rules. */
export function isSimple([first, second]: readonly Rule[]): boolean {
  if (first === undefined || second !== undefined) return false
  return (
    first.maxUploadBytes === null && first.uploadTypes === null && first.topicNames === undefined && !isNarrow(first)
  )
}

/** Whether a rule names keys or a database. */
export const isNarrow = ({ db, keys }: Pick<Rule, 'db' | 'keys'>): boolean => keys !== undefined || db !== undefined

export interface Grant {
  /** Something is allowed if one of these allows it. */
  readonly rules: readonly Rule[]
  /** This key's own rate limit. Null if only the entity's limits apply. */
  readonly requestsPerSecond: number | null
}

/** The roles of operator keys. An admin may do everything that a viewer may do. */
export const ROLES = ['viewer', 'admin'] as const
export type Role = (typeof ROLES)[number]
