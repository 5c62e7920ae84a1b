// Recognizes API keys that have been replaced, keeps them away from their successors during the overlap, and ends them with those.
import { isDeepStrictEqual } from 'node:util'
import { HintedError, messageOf } from '../../base/errors.ts'
import { expiryOf } from '../../base/expiry.ts'
import { insiError } from '../../contract/errors.ts'
import type { CommandResult } from '../../state/commands/commands.ts'
import type { KeyRecord, StateReader } from '../../state/state-reader.ts'
import type { Caller } from '../requests/caller.ts'
import { isRepeated, stepOf } from '../requests/idempotency.ts'
import type { Requester } from '../requests/idempotency.ts'

/** Longer than a command takes to reach the leader. */
const EARLY_END_MS = 5_000

/** The only trace of a rotation is that the key ends early. */
export const isReplaced = ({ createdAtMs, expiresAtMs, ttlMs }: KeyRecord): boolean =>
  expiresAtMs !== expiryOf(ttlMs, createdAtMs)

/** Marks an alias that only exists between two steps of a rotation. Nobody is told its token. */
export const PLACEHOLDER_DIGEST = Buffer.alloc(32)
export const isPlaceholder = ({ kind, tokenDigest }: KeyRecord): boolean =>
  kind === 'alias' && PLACEHOLDER_DIGEST.equals(tokenDigest)

const canManage = ({ grant }: Pick<KeyRecord, 'grant'>): boolean =>
  grant?.rules.some(({ permissions }) => permissions.includes('manage')) === true

const refusal = (what: string): Error =>
  new HintedError(
    'PERMISSION_DENIED',
    `This API key has been replaced, so it cannot ${what}`,
    'Use the key that has replaced it.',
  )

/** The new key would do what a replaced one must not. Call this after a read barrier. Throws PERMISSION_DENIED. */
export function requireMayCreate(reader: StateReader, caller: Caller, created: Pick<KeyRecord, 'grant'>): void {
  const own = reader.key(caller.presentedKeyUuid)
  if (own !== undefined && isReplaced(own) && canManage(created)) throw refusal('create a key that manages others')
}

/** A key must end early even if it expires during the overlap, so that isReplaced() recognizes it. */
export function overlapFor(key: KeyRecord, overlapMs: number, nowMs: number): number {
  if (isPlaceholder(key)) return 0
  if (key.expiresAtMs === 0 || isReplaced(key)) return overlapMs
  const leftMs = Math.max(0, key.expiresAtMs - nowMs)
  return Math.min(overlapMs, Math.floor(Math.max(leftMs - EARLY_END_MS, leftMs / 2)))
}

/** Call this after a read barrier. Throws PERMISSION_DENIED. */
export function requireNotSuccessor(reader: StateReader, caller: Caller, target: KeyRecord): void {
  if (isSuccessor(reader, caller.presentedKeyUuid, target)) throw refusal('change newer keys')
}

/** A replaced key can only change the keys that existed before its rotation. */
function isSuccessor(reader: StateReader, ownKeyUuid: string, target: KeyRecord): boolean {
  const own = reader.key(ownKeyUuid)
  if (own === undefined || own.keyUuid === target.keyUuid || !isReplaced(own)) return false
  const { keyUuid = '', otherKeyUuids = [] } = reader.tenant(own.tenantId) ?? {}
  // A successor has the same name, and a rotation of all keys begins with the tenant's own.
  const rotationsMs = [keyUuid, ...otherKeyUuids]
    .flatMap((one) => reader.key(one) ?? [])
    .filter(({ createdAtMs, kind, name }) => createdAtMs > own.createdAtMs && (kind === 'entity' || name === own.name))
    .filter(({ kind }) => kind !== 'alias')
    .map(({ createdAtMs }) => createdAtMs)
  return target.createdAtMs >= (rotationsMs.length === 0 ? own.createdAtMs : Math.min(...rotationsMs))
}

/** Whether deleting `deleted` also ends `other`. A key does not record its successor, but has the same name and rights. */
export const endsWith = (deleted: KeyRecord, other: KeyRecord): boolean =>
  isReplaced(other) &&
  other.kind === deleted.kind &&
  other.name === deleted.name &&
  isDeepStrictEqual(other.grant, deleted.grant)

/**
 * Deletes a key, and the replaced keys that end with it. The key comes last, so that a retry after an interruption still finds the others.
 * Resolves with the result of its deletion. Call this after a read barrier.
 */
export async function deleteWithReplaced<Of extends Requester & { readonly presentedKeyUuid?: string }>(
  reader: StateReader,
  requester: Of,
  keyUuid: string,
  remove: (requester: Of, keyUuid: string) => Promise<CommandResult>,
): Promise<CommandResult> {
  const key = isRepeated(requester, reader) ? undefined : reader.key(keyUuid)
  if (key === undefined) return remove(requester, keyUuid)
  const { presentedKeyUuid = '' } = requester
  const replaced = (reader.tenant(key.tenantId)?.otherKeyUuids ?? [])
    .filter((one) => one !== keyUuid && one !== presentedKeyUuid)
    .flatMap((one) => reader.key(one) ?? [])
    .filter((other) => endsWith(key, other) && !isSuccessor(reader, presentedKeyUuid, other))
  let hasDeleted = false
  try {
    for (const other of replaced) {
      const result = await remove(stepOf(requester, other.keyUuid), other.keyUuid)
      // Its overlap may have ended meanwhile.
      if (!result.ok && result.code !== 'API_KEY_NOT_FOUND') return result
      hasDeleted ||= result.ok
    }
    return await remove(requester, keyUuid)
  } catch (error) {
    if (!hasDeleted) throw error
    throw insiError(
      'OUTCOME_UNKNOWN',
      `Only the replaced API keys may have been deleted (${messageOf(error)}). Try again`,
    )
  }
}
