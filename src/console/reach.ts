// Which keys, databases and topics an identity may use.
import { escapeBytes } from '../base/escaped-bytes.ts'
import { SPACES } from '../contract/grant.ts'
import type { GrantSpace, Permission } from '../contract/grant.ts'
import type { TENANT_KEYS } from '../contract/key-routes.ts'
import { DATABASE_COUNT } from '../contract/limits.ts'
import type { OutputOf } from '../contract/route.ts'

export type Rights = OutputOf<typeof TENANT_KEYS.own>

/** The keys that an identity may use. Those of values and the cache are escaped, as everywhere in the console. */
export interface Reach {
  /** None begins with another. `['']` means all keys. */
  readonly prefixes: readonly string[]
  /** Single keys outside the prefixes. Only tokens have them. */
  readonly keys: readonly string[]
}

/** Null or absent means no restriction. */
type ShownRule = {
  readonly [Name in 'permissions' | 'spaces' | 'keyPrefixes' | 'keys' | 'topics' | 'topicNames']?:
    readonly string[] | null | undefined
} & {
  readonly db?: number | undefined
}

function rulesWith(rights: Rights, permission: Permission): readonly ShownRule[] {
  const all: readonly ShownRule[] = rights.allow ?? [rights]
  return all.filter(({ permissions }) => permissions?.includes(permission) !== false)
}

/** The topics and patterns that it may subscribe to. `>` means all. */
export function topicsOf(rights: Rights): string[] {
  const named = rulesWith(rights, 'subscribe').flatMap(({ topicNames, topics }) => [
    ...(topics ?? ['>']),
    ...(topicNames ?? []),
  ])
  return named.includes('>') ? ['>'] : [...new Set(named)]
}

/** `db` is the number of a database. Without one, all of them count. */
export function reachOf(rights: Rights, permission: 'read' | 'write', space: GrantSpace, db?: number): Reach {
  const rules = rulesWith(rights, permission).filter(
    (rule) => rule.spaces?.includes(space) !== false && (db === undefined || (rule.db ?? db) === db),
  )
  const shown = (name: string): string =>
    space === 'blob' || name === '' ? name : escapeBytes(new TextEncoder().encode(name))
  const named = [...new Set(rules.flatMap(({ keyPrefixes }) => keyPrefixes ?? ['']))].map(shown).toSorted()
  const prefixes = named.filter((one) => !named.some((other) => other !== one && one.startsWith(other)))
  const keys = [...new Set(rules.flatMap((rule) => rule.keys ?? []))].map(shown).toSorted()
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

export const mayReadAll = (rights: Rights): boolean =>
  SPACES.every((space) => hasPrefix(reachOf(rights, 'read', space), ''))
