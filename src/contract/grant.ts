// What an API key may do. A tenant's own key and its aliases may do everything. All other keys have a grant.
import { GRANT_PATTERNS_BYTES_MAX, GRANT_PATTERNS_MAX } from './limits.ts'

/** Nodes send and store them by their position. */
export const PERMISSIONS = ['read', 'write', 'publish', 'subscribe', 'manage', 'append'] as const
/**
 * `read`: get, list, count and watch keys. `write`: change them. `publish` and `subscribe`: events. `manage`: create, list, rotate and
 * delete the tenant's other keys, close its subscriptions, and see its settings. `append`: only add entries to streams. `write` includes it.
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
  /** Only values, members, entries and events up to this size. Without `maxUploadBytes`, it also applies to uploads. */
  readonly maxValueBytes?: number
}

export const hasPermission = ({ permissions }: Pick<Rule, 'permissions'>, permission: Permission): boolean =>
  permissions.includes(permission) || (permission === 'append' && permissions.includes('write'))

/** Whether 0.8.0 cannot enforce a rule. */
export const isOf09 = ({ maxValueBytes, permissions }: Rule): boolean =>
  maxValueBytes !== undefined || permissions.includes('append')

/** A rule in a request for a new API key. Without permissions, they follow from its scopes. */
export type AskedRule = Omit<Rule, 'maxValueBytes' | 'permissions'> & {
  readonly permissions: Rule['permissions'] | null
  readonly maxValueBytes?: number | null
}

export const ANY_UPLOAD = { maxUploadBytes: null, uploadTypes: null } as const

/** Whether there is only one rule, with nothing but prefixes and topics. Such rules have a shorter format. */
export function isSimple([first, second]: readonly Rule[]): boolean {
  if (first === undefined || second !== undefined || first.maxValueBytes !== undefined) return false
  return (
    first.maxUploadBytes === null && first.uploadTypes === null && first.topicNames === undefined && !isNarrow(first)
  )
}

/** Whether a rule names keys or a database. */
export const isNarrow = ({ db, keys }: Pick<Rule, 'db' | 'keys'>): boolean => keys !== undefined || db !== undefined

/** The permissions that each scope of a rule restricts. */
export const PERMISSIONS_OF_SCOPE = {
  keyPrefixes: ['read', 'write', 'append'],
  topics: ['publish', 'subscribe'],
} as const satisfies Record<string, readonly Permission[]>
export type Scope = keyof typeof PERMISSIONS_OF_SCOPE

/** A permission that the rule has for all keys or all topics, because it does not name any. */
export function permissionWithoutScope(rule: Pick<Rule, 'permissions' | Scope>, scope: Scope): Permission | undefined {
  return rule[scope] === null ? PERMISSIONS_OF_SCOPE[scope].find((one) => rule.permissions.includes(one)) : undefined
}

/** Whether a grant can have these prefixes, topics or types. */
export function arePatternsSmall(texts: readonly string[]): boolean {
  return (
    texts.length <= GRANT_PATTERNS_MAX && new TextEncoder().encode(texts.join('')).length <= GRANT_PATTERNS_BYTES_MAX
  )
}

/** The limits for patterns apply to all rules together. */
export const areRulesSmall = (rules: readonly AskedRule[]): boolean =>
  (['keyPrefixes', 'keys', 'topics', 'topicNames', 'uploadTypes'] as const).every((name) =>
    arePatternsSmall(rules.flatMap((rule) => rule[name] ?? [])),
  )

/** Whether a rule can list this media type: `image/png` or `image/*`. */
export const isUploadType = (text: string): boolean => /^[a-z\d][\w!#$&^.+-]*\/(\*|[a-z\d][\w!#$&^.+-]*)$/i.test(text)

export interface Grant {
  /** Something is allowed if one of these allows it. */
  readonly rules: readonly Rule[]
  /** This key's own rate limit. Null if only the tenant's limits apply. */
  readonly requestsPerSecond: number | null
}

/** The roles of operator keys. An admin may do everything that a viewer may do. */
export const ROLES = ['viewer', 'admin'] as const
export type Role = (typeof ROLES)[number]
