// Which keys and databases an identity may read or write.
import type { GrantSpace } from '../contract/grant.ts'
import type { TENANT_KEYS } from '../contract/key-routes.ts'
import { DATABASE_COUNT } from '../contract/limits.ts'
import type { OutputOf } from '../contract/route.ts'

export type Rights = OutputOf<typeof TENANT_KEYS.own>

/** The keys that an identity may use. */
export interface Reach {
  /** None begins with another. `['']` means all keys. */
  readonly prefixes: readonly string[]
  /** Single keys outside the prefixes. Only tokens have them. */
  readonly keys: readonly string[]
}

/** Null or absent means no restriction. */
type ShownRule = {
  readonly [Name in 'permissions' | 'spaces' | 'keyPrefixes' | 'keys']?: readonly string[] | null | undefined
} & {
  readonly db?: number | undefined
}

/** `db` is the number of a database. Without one, all of them count. */
export function reachOf(rights: Rights, permission: 'read' | 'write', space: GrantSpace, db?: number): Reach {
  const all: readonly ShownRule[] = rights.allow ?? [rights]
  const rules = all.filter(
    (rule) =>
      rule.permissions?.includes(permission) !== false &&
      rule.spaces?.includes(space) !== false &&
      (db === undefined || (rule.db ?? db) === db),
  )
  const named = [...new Set(rules.flatMap(({ keyPrefixes }) => keyPrefixes ?? ['']))].toSorted()
  const prefixes = named.filter((one) => !named.some((other) => other !== one && one.startsWith(other)))
  const keys = [...new Set(rules.flatMap((rule) => rule.keys ?? []))].toSorted()
  return { prefixes, keys: keys.filter((key) => !prefixes.some((prefix) => key.startsWith(prefix))) }
}

export const isEmpty = ({ keys, prefixes }: Reach): boolean => keys.length + prefixes.length === 0

/** Whether it has all keys with the prefix. */
export const hasPrefix = ({ prefixes }: Reach, prefix: string): boolean =>
  prefixes.some((one) => prefix.startsWith(one))
export const hasKey = (reach: Reach, key: string): boolean => hasPrefix(reach, key) || reach.keys.includes(key)

/** The part that begins with `prefix`. */
export function reachUnder(reach: Reach, prefix: string): Reach {
  if (hasPrefix(reach, prefix)) return { prefixes: [prefix], keys: [] }
  const isUnder = (name: string): boolean => name.startsWith(prefix)
  return { prefixes: reach.prefixes.filter(isUnder), keys: reach.keys.filter(isUnder) }
}

/** The numbers of the databases in which it may read or write anything. */
export function databasesOf(rights: Rights, space: GrantSpace): number[] {
  return Array.from({ length: DATABASE_COUNT }, (_, db) => db).filter(
    (db) => !isEmpty(reachOf(rights, 'read', space, db)) || !isEmpty(reachOf(rights, 'write', space, db)),
  )
}

/** Whether it may read or write any of this kind of data. */
export function mayUse(rights: Rights, space: GrantSpace): boolean {
  return !isEmpty(reachOf(rights, 'read', space)) || !isEmpty(reachOf(rights, 'write', space))
}

/** Whether it may list any of this kind of data. */
export function mayList(rights: Rights, space: GrantSpace): boolean {
  return reachOf(rights, 'read', space).prefixes.length > 0
}
