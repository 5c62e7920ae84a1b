// Recognizes API keys that have been replaced, and keeps them away from their successors during the overlap.
import { HintedError } from '../../base/errors.ts'
import { expiryOf } from '../../base/expiry.ts'
import type { KeyRecord, StateReader } from '../../state/state-reader.ts'
import type { Caller } from '../core/caller.ts'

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

/** A key that can manage others must end early even if it expires during the overlap, so that isReplaced() recognizes it. */
export function overlapFor(key: KeyRecord, overlapMs: number, nowMs: number): number {
  if (isPlaceholder(key)) return 0
  if (!canManage(key) || key.expiresAtMs === 0 || isReplaced(key)) return overlapMs
  const leftMs = Math.max(0, key.expiresAtMs - nowMs)
  return Math.min(overlapMs, Math.floor(Math.max(leftMs - EARLY_END_MS, leftMs / 2)))
}

/** A replaced key can only change the keys that existed before its rotation. Call this after a read barrier. Throws PERMISSION_DENIED. */
export function requireNotSuccessor(reader: StateReader, caller: Caller, target: KeyRecord): void {
  const own = reader.key(caller.presentedKeyUuid)
  if (own === undefined || own.keyUuid === target.keyUuid || !isReplaced(own)) return
  const { keyUuid = '', otherKeyUuids = [] } = reader.entity(own.entityId) ?? {}
  // A successor has the same name, and a rotation of all keys begins with the tenant's own.
  const rotationsMs = [keyUuid, ...otherKeyUuids]
    .flatMap((one) => reader.key(one) ?? [])
    .filter(({ createdAtMs, kind, name }) => createdAtMs > own.createdAtMs && (kind === 'entity' || name === own.name))
    .filter(({ kind }) => kind !== 'alias')
    .map(({ createdAtMs }) => createdAtMs)
  if (target.createdAtMs < (rotationsMs.length === 0 ? own.createdAtMs : Math.min(...rotationsMs))) return
  throw refusal('change newer keys')
}
