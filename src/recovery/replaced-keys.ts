// Decides which API keys of a restored tenant were deleted or replaced after the recovery target. Has no side effects.
import { KEYS_BEFORE_QUOTA_MAX } from '../contract/key-quota.ts'

export interface KnownKey {
  readonly keyUuid: string
  /** Of its token, in base64. */
  readonly digest: string
  readonly createdAtMs: number
  /** 0 if it does not expire. */
  readonly expiresAtMs: number
}

export interface Keys {
  readonly own: KnownKey
  readonly others: readonly KnownKey[]
}

export interface KeyChanges {
  readonly deleted: readonly string[]
  /** Additional keys that were rotated, and how long they remain valid. */
  readonly expiring?: readonly { readonly keyUuid: string; readonly overlapMs: number }[]
  /** The key that replaces the tenant's own key, and how long both are valid. */
  readonly rotation?: Pick<KnownKey, 'digest' | 'keyUuid'> & { readonly overlapMs: number }
}

/**
 * `later` has the keys of the same tenant in the cluster that is being replaced. The two timelines have the same history up to `forkMs`.
 * That cluster has never had a key from after the fork, so the absence of such a key does not mean that it was revoked. It is still
 * deleted if the target is a time (`isToTime`), because its own timeline may have revoked it after that time.
 */
export function keyChanges(
  restored: Keys,
  later: Keys,
  forkMs: number,
  nowMs: number,
  isToTime = false,
  hasQuota = false,
): KeyChanges {
  const expiries = new Map([later.own, ...later.others].map((key) => [key.keyUuid, key.expiresAtMs || Infinity]))
  const expiryOf = ({ keyUuid }: KnownKey): number => expiries.get(keyUuid) ?? 0
  const isShared = ({ createdAtMs }: KnownKey): boolean => createdAtMs <= forkMs
  // A rotation with an overlap only shortens the life of the old key.
  const revoked = restored.others.filter(
    (key) => (isToTime || isShared(key)) && expiryOf(key) < (key.expiresAtMs || Infinity),
  )
  const hasRoom = hasQuota || restored.others.length < KEYS_BEFORE_QUOTA_MAX
  const isValid = (key: KnownKey): boolean => hasRoom && expiryOf(key) > nowMs
  const deleted = revoked.filter((key) => !isValid(key)).map(({ keyUuid }) => keyUuid)
  const expiring = revoked.filter(isValid).map((key) => ({ keyUuid: key.keyUuid, overlapMs: expiryOf(key) - nowMs }))
  // If only the restored timeline has rotated the key since the fork, the other one is the revoked key.
  const isNewer = (isShared(restored.own) || !isShared(later.own)) && later.own.keyUuid !== restored.own.keyUuid
  if (!isNewer) return { deleted, expiring }
  return {
    deleted,
    expiring,
    rotation: { ...later.own, overlapMs: hasRoom ? Math.max(0, expiryOf(restored.own) - nowMs) : 0 },
  }
}
