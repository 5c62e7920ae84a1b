// Recognizes API keys that have been replaced, keeps them away from their successors during the overlap, and ends them with those.
import { isDeepStrictEqual } from 'node:util'
import { HintedError, messageOf } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import type { CommandResult } from '../../state/commands/commands.ts'
import type { KeyRecord, StateReader } from '../../state/state-reader.ts'
import { isReplaced } from '../../state/tables/tenant-table.ts'
import type { Caller } from '../requests/caller.ts'
import { isRepeated, stepOf } from '../requests/idempotency.ts'
import type { Requester } from '../requests/idempotency.ts'

/** Longer than a command takes to reach the leader. */
const EARLY_END_MS = 5_000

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
export function requireNotSuccessor(reader: StateReader, caller: Caller, targets: readonly KeyRecord[]): void {
  if (targets.some(successorTestOf(reader, caller.presentedKeyUuid))) throw refusal('change newer keys')
}

/** A replaced key can only change the keys that existed before its rotation. */
function successorTestOf(reader: StateReader, ownKeyUuid: string): (target: KeyRecord) => boolean {
  const own = reader.key(ownKeyUuid)
  if (own === undefined || !isReplaced(own)) return () => false
  const { createdAtMs, name, tenantId } = own
  // A successor has the same name, and a rotation of all keys begins with the tenant's own.
  const rotationsMs = [
    reader.key(reader.tenant(tenantId)?.keyUuid ?? ''),
    ...reader.keysOfKind(tenantId, 'entity'),
    reader.keysNamed(tenantId, name, own).find((key) => key.createdAtMs > createdAtMs),
  ].flatMap((key) => (key !== undefined && key.createdAtMs > createdAtMs ? key.createdAtMs : []))
  const rotatedAtMs = rotationsMs.length === 0 ? createdAtMs : Math.min(...rotationsMs)
  return (target) => target.keyUuid !== ownKeyUuid && target.createdAtMs >= rotatedAtMs
}

/** The replaced keys that end with `key`. A key does not record its successor, but has the same kind, name and rights. */
function endingWith(reader: StateReader, { grant, kind, name, tenantId }: KeyRecord): KeyRecord[] {
  return (kind === 'key' ? reader.keysNamed(tenantId, name) : reader.keysOfKind(tenantId, kind))
    .filter((other) => isReplaced(other) && other.name === name && isDeepStrictEqual(other.grant, grant))
    .toArray()
}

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
  const isSuccessor = successorTestOf(reader, presentedKeyUuid)
  const replaced = endingWith(reader, key).filter(
    (other) => other.keyUuid !== keyUuid && other.keyUuid !== presentedKeyUuid && !isSuccessor(other),
  )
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
