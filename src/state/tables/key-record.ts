// The record of an API key, and how it refers to its tenant.
import { added, choice, struct } from '../../base/binary-fields.ts'
import type { Field, ValueOf } from '../../base/binary-fields.ts'
import { expiryOf } from '../../base/expiry.ts'
import type { TenantId } from '../commands/commands.ts'
import { payloadOf, shortBytes, shortText, uint32, uint48 } from '../commands/fixed-size-fields.ts'
import { grantOrNull } from '../commands/tenant-codec.ts'

/** See ownerIdOf(). Absent until a tenant is restored in place in the format `commandsOf09`. */
export const ownerIdField = added(uint32 as Field<TenantId | undefined>, undefined)

/** Unset times are 0. */
const keyFields = struct({
  /** The stored one can be from before a restore in place, except in the tenant's own key. The table returns the current one. */
  tenantId: uint32,
  /** `tenant`: the tenant's own key, one that it has replaced, or a chosen key. `alias`: may do the same, except manage keys. `key`: has a grant. */
  kind: choice(['entity', 'alias', 'key']),
  tokenDigest: shortBytes,
  name: shortText,
  /** Null for all kinds but `key`. */
  grant: grantOrNull,
  createdAtMs: uint48,
  /** Rounded down to a multiple of KEY_USE_RESOLUTION_MS. */
  lastUsedAtMs: uint48,
  expiresAtMs: uint48,
  /** The key's original TTL. 0 means no expiration. A replacement gets the same TTL. */
  ttlMs: uint48,
  ownerId: ownerIdField,
})
export const keyPayload = payloadOf('a key record', keyFields)

/** A key that can authenticate. */
export interface KeyRecord extends Omit<ValueOf<typeof keyFields>, 'ownerId'>, Owned {
  readonly keyUuid: string
}
export type KeyKind = KeyRecord['kind']

/** The only trace of a rotation is that the key ends early. */
export const isReplaced = ({ createdAtMs, expiresAtMs, ttlMs }: KeyRecord): boolean =>
  expiresAtMs !== expiryOf(ttlMs, createdAtMs)

export interface Owned {
  readonly tenantId: TenantId
  readonly ownerId?: TenantId | undefined
}

/** What a tenant and its keys have in common. A restore in place changes the tenant's ID, but not this one. */
export const ownerIdOf = ({ ownerId, tenantId }: Owned): TenantId => ownerId ?? tenantId
