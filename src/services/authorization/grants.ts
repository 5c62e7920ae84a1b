// Decides what a caller may do, and whether a grant is covered by another.
import { insiError } from '../../contract/errors.ts'
import type { Grant, Permission, GrantSpace } from '../../contract/grant.ts'
import { GRANT_PATTERNS_BYTES_MAX, GRANT_PATTERNS_MAX } from '../../contract/limits.ts'
import type { Input, Route } from '../../contract/route.ts'
import { nameOf } from '../../state/database-keys.ts'
import type { Caller } from '../caller.ts'
import { coversTopics } from '../events/topics.ts'

/** Throws PERMISSION_DENIED if the caller's key does not allow requests of this kind. */
export function requireAccess(
  caller: Pick<Caller, 'grants'>,
  { needs, space }: Pick<Input, 'needs'> & Pick<Route, 'space'>,
): void {
  if (caller.grants.length === 0) return
  if (needs === null) throw insiError('PERMISSION_DENIED', "This needs the entity's own key or an alias")
  for (const permission of needs) requirePermission(caller, permission)
  if (space !== undefined) requireSpace(caller, space)
}

/** Throws PERMISSION_DENIED. */
export function requirePermission({ grants }: Pick<Caller, 'grants'>, permission: Permission): void {
  if (grants.every(({ permissions }) => permissions.includes(permission))) return
  throw insiError('PERMISSION_DENIED', `This API key does not have the permission "${permission}"`)
}

/** Throws PERMISSION_DENIED. */
export function requireSpace({ grants }: Pick<Caller, 'grants'>, space: GrantSpace): void {
  for (const { spaces } of grants) {
    if (spaces.includes(space)) continue
    throw insiError('PERMISSION_DENIED', `This API key can only use the spaces ${listOf(spaces)}`)
  }
}

/** `start` is a stored key, or a stored prefix for access to all keys that start with it. Throws PERMISSION_DENIED. */
export function requireKeys({ grants }: Pick<Caller, 'grants'>, start: Uint8Array): void {
  for (const { keyPrefixes } of grants) {
    if (keyPrefixes === null || keyPrefixes.some((prefix) => startsWith(nameOf(start), prefix))) continue
    throw insiError('PERMISSION_DENIED', `This API key can only use keys that start with ${listOf(keyPrefixes)}`)
  }
}

/** The parts of the keys with `prefix` that the caller may use, as prefixes in order. None is contained in another. */
export function permittedPrefixes({ grants }: Pick<Caller, 'grants'>, prefix: Buffer): readonly Buffer[] {
  let permitted = [prefix]
  for (const { keyPrefixes } of grants) {
    if (keyPrefixes === null) continue
    const allowed = keyPrefixes.map((text) => Buffer.from(text))
    permitted = permitted.flatMap((one) =>
      allowed.flatMap((other) => {
        const [short, long] = one.length < other.length ? [one, other] : [other, one]
        return long.subarray(0, short.length).equals(short) ? [long] : []
      }),
    )
  }
  const sorted = permitted.toSorted((one, other) => one.compare(other))
  return sorted.filter((one, at) => !sorted.slice(0, at).some((other) => one.subarray(0, other.length).equals(other)))
}

/** Whether the caller may receive an event with this topic. */
export function mayReceive({ grants }: Pick<Caller, 'grants'>, topic: string): boolean {
  return grants.every(({ topics }) => topics === null || topics.some((allowed) => coversTopics(allowed, topic)))
}

/** `topic` can be a pattern. Throws PERMISSION_DENIED. */
export function requireTopic({ grants }: Pick<Caller, 'grants'>, topic: string): void {
  for (const { topics } of grants) {
    if (topics === null || topics.some((allowed) => coversTopics(allowed, topic))) continue
    throw insiError('PERMISSION_DENIED', `This API key can only use the topics ${listOf(topics)}`)
  }
}

/** Whether the caller may do everything that `grant` allows. */
export function mayGrant(
  { grants }: Pick<Caller, 'grants'>,
  { keyPrefixes, permissions, requestsPerSecond, spaces, topics }: Grant,
): boolean {
  return grants.every(
    (own) =>
      permissions.every((permission) => own.permissions.includes(permission)) &&
      spaces.every((space) => own.spaces.includes(space)) &&
      isWithin(keyPrefixes, own.keyPrefixes, (prefix, allowed) => prefix.startsWith(allowed)) &&
      isWithin(topics, own.topics, (topic, allowed) => coversTopics(allowed, topic)) &&
      (requestsPerSecond ?? Infinity) <= (own.requestsPerSecond ?? Infinity),
  )
}

/** Whether a grant can have these prefixes or topics. */
export function arePatternsSmall(texts: readonly string[]): boolean {
  const sizeBytes = texts.reduce((sum, text) => sum + Buffer.byteLength(text), 0)
  return texts.length <= GRANT_PATTERNS_MAX && sizeBytes <= GRANT_PATTERNS_BYTES_MAX
}

function isWithin(
  texts: readonly string[] | null,
  allowed: readonly string[] | null,
  covers: (text: string, allowed: string) => boolean,
): boolean {
  return allowed === null || (texts !== null && texts.every((text) => allowed.some((one) => covers(text, one))))
}

function startsWith(bytes: Uint8Array, prefix: string): boolean {
  const start = Buffer.from(prefix)
  return start.equals(bytes.subarray(0, start.length))
}

function listOf(texts: readonly string[]): string {
  return texts.length === 0 ? '(none)' : texts.map((text) => JSON.stringify(text)).join(' or ')
}
