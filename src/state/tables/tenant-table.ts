// Tenants and their keys, in memory and as records.
import { must } from '../../base/assert.ts'
import { added, boolean, choice, struct } from '../../base/binary-fields.ts'
import type { ValueOf } from '../../base/binary-fields.ts'
import { isExpired } from '../../base/expiry.ts'
import { kept } from '../../base/kept-bytes.ts'
import type { Rule } from '../../contract/grant.ts'
import { UNLIMITED } from '../../contract/limits.ts'
import { authKey, tenantIdOfKey, tenantKey } from '../../storage/keyspace.ts'
import { decodeRecord, encodeRecord } from '../../storage/record.ts'
import { ROOT_TENANT_ID } from '../commands/commands.ts'
import type { TenantId } from '../commands/commands.ts'
import { countedList, payloadOf, shortText, uint16, uint32, uint48 } from '../commands/fixed-size-fields.ts'
import { allLimits } from '../commands/tenant-codec.ts'
import { DEFAULT_CACHE_BITS } from '../database-keys.ts'
import { hasFeature } from '../formats.ts'
import type { EntryWrites } from '../pending-writes.ts'
import { KeyIndex } from './key-index.ts'
import type { KeyCounts, KeySearch } from './key-index.ts'
import { keyPayload, ownerIdField, ownerIdOf } from './key-record.ts'
import type { KeyKind, KeyRecord, Owned } from './key-record.ts'
import { SortedView, StagedMap, TextIndex, compareTexts } from './staged-map.ts'

export { isReplaced, keyPayload } from './key-record.ts'
export type { KeyKind, KeyRecord } from './key-record.ts'

const tenantFields = struct({
  name: shortText,
  keyUuid: shortText,
  scopeUuid: shortText,
  /** `restoring`: data from a backup is being written to it, and it cannot be used yet. */
  status: choice(['active', 'deleting', 'restoring']),
  /** During a restore, the time of the latest progress. */
  createdAtMs: uint48,
  limits: allLimits,
  /** UUIDs of the tenant's keys in addition to `keyUuid`, sorted, for 0.8.0. Empty if it was written in the format `commandsOf09`. */
  otherKeyUuids: countedList(uint16, shortText),
  /** The databases in which Redis clients use the cache. See bitsOfDatabases(). */
  cacheBits: added(uint16, DEFAULT_CACHE_BITS),
  /** Whether its durable data is protected against flushing. */
  isProtected: added(boolean, false),
  /** The keyspace notifications that Redis clients have turned on. */
  notifyBits: added(uint32, 0),
  /** Has no effect. It is kept for a rollback, because earlier releases accept tokens without permissions unless it is set. */
  hasStrictTokens: added(boolean, false),
  ownerId: ownerIdField,
})
export const tenantPayload = payloadOf('an entity record', tenantFields)

export interface TenantRecord extends Omit<ValueOf<typeof tenantFields>, 'otherKeyUuids' | 'ownerId'>, Owned {}

// Keys of the kind `tenant` have no name, or one of these. They are stored, so they must not change.
/** The own key of a declared tenant. */
export const DECLARED_KEY_NAME = 'declared'
export const CHOSEN_KEY_NAME = 'chosen'
/** A chosen key that only works while no other machine can connect. */
export const GUESSABLE_KEY_NAME = 'chosen, guessable'

/** Whether an operator has chosen the text of the key. Only its digest identifies it. */
export function isChosen({ kind, name }: KeyRecord): boolean {
  return kind === 'entity' && (name === CHOSEN_KEY_NAME || name === GUESSABLE_KEY_NAME)
}

/** Whether it is a chosen key that has not been replaced. A replaced one expires. */
export const isCurrentChosen = (key: KeyRecord): boolean => isChosen(key) && key.expiresAtMs === 0

/**
 * A tenant is revoked while root has a key with this text in place of a UUID, and with the tenant's name. No token can refer to that key.
 * The text stays the same when the tenant's keys are rotated or its data is restored.
 */
export const revocationOf = ({ createdAtMs, name }: TenantRecord): string => `revoked ${createdAtMs} ${name}`

export const DEFAULT_SETTINGS = {
  cacheBits: DEFAULT_CACHE_BITS,
  isProtected: false,
  notifyBits: 0,
  hasStrictTokens: false,
}

/** Root is unlimited until its limits are set. Its key is in the configuration, not in the state. */
const ROOT: TenantRecord = {
  tenantId: ROOT_TENANT_ID,
  name: 'root',
  keyUuid: '',
  scopeUuid: '',
  status: 'active',
  limits: UNLIMITED,
  createdAtMs: 0,
  ...DEFAULT_SETTINGS,
}

type FormattedWrites = EntryWrites & { readonly format: number }

export class TenantTable {
  readonly #tenants = new StagedMap<TenantId, TenantRecord>()
  readonly #keys = new StagedMap<string, KeyRecord>()
  /** The IDs of the tenants that have an `ownerId`, by that. */
  readonly #tenantIds = new StagedMap<TenantId, TenantId>()
  readonly #index = new KeyIndex(this.#keys)
  /** All tenants except root. */
  readonly #byKeyUuid = new SortedView(this.#tenants, {
    includes: (tenant) => tenant.tenantId !== ROOT_TENANT_ID,
    compare: (one, other) => compareTexts(one.keyUuid, other.keyUuid),
  })
  /** Keys that expire. */
  readonly #byExpiry = new SortedView(this.#keys, {
    includes: (key) => key.expiresAtMs !== 0,
    compare: (one, other) => one.expiresAtMs - other.expiresAtMs || compareTexts(one.keyUuid, other.keyUuid),
  })
  readonly #byName = new TextIndex(this.#tenants, ({ tenantId, name, status }) =>
    tenantId !== ROOT_TENANT_ID && status === 'active' ? name : undefined,
  )
  readonly #byScope = new TextIndex(this.#tenants, ({ tenantId, scopeUuid, status }) =>
    tenantId !== ROOT_TENANT_ID && status === 'active' ? scopeUuid : undefined,
  )
  readonly #restoring = new TextIndex(this.#tenants, ({ status }) => (status === 'restoring' ? status : undefined))
  readonly #byDigest = new TextIndex(this.#keys, (key) => (isChosen(key) ? hexOf(key.tokenDigest) : undefined))

  constructor() {
    this.#tenants.set(ROOT_TENANT_ID, ROOT)
    this.#tenants.commit()
  }

  /** Loads a record from the store on startup, and returns the keys that it lists. Throws InsiError RECORD_CORRUPT. */
  loadTenant(key: Buffer, value: Buffer): readonly string[] {
    const tenantId = tenantIdOfKey(key)
    const { otherKeyUuids, ...tenant } = tenantPayload.decode(decodeRecord(key, value).payload)
    this.#setTenant({ tenantId, ...tenant })
    this.commit()
    return otherKeyUuids
  }

  loadKey(key: Buffer, value: Buffer): void {
    const keyUuid = key.subarray(1).toString('utf8')
    const record = keyPayload.decode(decodeRecord(key, value).payload)
    this.#setKey({ keyUuid, ...record })
    this.commit()
  }

  /** The tenant as seen by the transaction. */
  tenant(tenantId: TenantId): TenantRecord | undefined {
    return this.#tenants.get(tenantId)
  }

  /** Whether a tenant is being restored, as seen by the transaction. */
  get isRestoring(): boolean {
    return this.#restoring.find('restoring').length > 0
  }

  /** The same as seen by readers. */
  get hasCommittedRestore(): boolean {
    return !this.#restoring.isEmpty
  }

  /** The tenant, or undefined if it is being deleted or restored. */
  activeTenant(tenantId: TenantId): TenantRecord | undefined {
    const tenant = this.#tenants.get(tenantId)
    return tenant?.status === 'active' ? tenant : undefined
  }

  key(keyUuid: string): KeyRecord | undefined {
    const key = this.#keys.get(keyUuid)
    return key && withTenantId(key, this.#tenantIds.get(ownerIdOf(key)))
  }

  /** Without the tenant's own key. Change no key while you iterate. */
  otherKeys({ keyUuid, tenantId }: TenantRecord): IteratorObject<KeyRecord> {
    return this.#find({ tenantId }).filter((key) => key.keyUuid !== keyUuid)
  }

  /** Those of one kind. */
  keysOfKind(tenantId: TenantId, kind: KeyKind): IteratorObject<KeyRecord> {
    return this.#find({ tenantId, kind }).filter((key) => key.keyUuid !== this.tenant(tenantId)?.keyUuid)
  }

  /** Sorted. 0.8.0 changes keys in this order, and the state's hash depends on it. */
  otherKeyUuids(tenant: TenantRecord): string[] {
    return Array.from(this.otherKeys(tenant), ({ keyUuid }) => keyUuid).sort()
  }

  /** Only keys with a grant. */
  keysNamed(tenantId: TenantId, name: string): IteratorObject<KeyRecord> {
    return this.#find({ tenantId, kind: 'key', name })
  }

  #find(search: KeySearch & { readonly after?: undefined }): IteratorObject<KeyRecord> {
    const { tenantId } = search
    return this.#index
      .find({ ...search, ownerId: this.tenant(tenantId)?.ownerId })
      .map((key) => withTenantId(key, tenantId))
  }

  /** Without the tenant's own key. */
  keyCounts(tenant: TenantRecord): KeyCounts {
    return withoutOwn(this.#index.counts(tenant), this.#keys.get(tenant.keyUuid))
  }

  /** The active tenants with this name. */
  tenantsNamed(name: string): TenantRecord[] {
    return this.#byName.find(name)
  }

  /** A tenant that is being deleted can still have the same one. */
  chosenKey(digest: Uint8Array): KeyRecord | undefined {
    return this.#byDigest
      .find(hexOf(digest))
      .flatMap(({ keyUuid }) => this.key(keyUuid) ?? [])
      .find(({ tenantId }) => this.activeTenant(tenantId) !== undefined)
  }

  /** Call this after the changes to its keys. */
  putTenant(tx: FormattedWrites, tenant: TenantRecord): void {
    const key = tenantKey(tenant.tenantId)
    const otherKeyUuids = hasFeature(tx, 'commandsOf09') ? [] : this.otherKeyUuids(tenant)
    const payload = tenantPayload.encode({ ...tenant, otherKeyUuids, ownerId: tenant.ownerId })
    tx.writes.put(key, encodeRecord(key, tx.index, 0, payload), tx.writes.get(key))
    this.#setTenant(tenant)
  }

  #setTenant(tenant: TenantRecord): void {
    this.#tenants.set(tenant.tenantId, tenant)
    if (tenant.ownerId !== undefined) this.#tenantIds.set(tenant.ownerId, tenant.tenantId)
  }

  /** Call this after keys were added or deleted. A stored list is never outdated, because a salvage would bring deleted keys back. */
  updateKeyList(tx: FormattedWrites, tenant: TenantRecord): void {
    const key = tenantKey(tenant.tenantId)
    const isListed = (record: Buffer | undefined): boolean =>
      record !== undefined && tenantPayload.decode(decodeRecord(key, record).payload).otherKeyUuids.length > 0
    if (!hasFeature(tx, 'commandsOf09') || isListed(tx.writes.get(key))) this.putTenant(tx, tenant)
  }

  deleteTenant(tx: EntryWrites, tenantId: TenantId): void {
    const key = tenantKey(tenantId)
    tx.writes.delete(key, must(tx.writes.get(key), 'the entity is stored'))
    this.#tenantIds.delete(this.tenant(tenantId)?.ownerId ?? tenantId)
    this.#tenants.delete(tenantId)
  }

  putKey(tx: EntryWrites, given: KeyRecord): void {
    const key = authKey(given.keyUuid)
    const record = { ...given, ownerId: this.tenant(given.tenantId)?.ownerId }
    tx.writes.put(key, encodeRecord(key, tx.index, 0, keyPayload.encode(record)), tx.writes.get(key))
    this.#setKey(record)
  }

  #setKey(record: KeyRecord): void {
    this.#index.count(this.#keys.get(record.keyUuid), -1)
    this.#index.count(record, 1)
    const grant = record.grant && { ...record.grant, rules: record.grant.rules.map(withSharedLists) }
    // A copy, because a slice would keep the whole record in memory.
    this.#keys.set(record.keyUuid, { ...record, tokenDigest: kept(record.tokenDigest), grant })
  }

  deleteKey(tx: EntryWrites, keyUuid: string): void {
    const key = authKey(keyUuid)
    tx.writes.delete(key, must(tx.writes.get(key), 'the key is stored'))
    this.#index.count(this.#keys.get(keyUuid), -1)
    this.#keys.delete(keyUuid)
  }

  commit(): void {
    this.#byKeyUuid.update()
    this.#index.update()
    this.#byExpiry.update()
    this.#byName.update()
    this.#byScope.update()
    this.#byDigest.update()
    this.#restoring.update()
    this.#tenants.commit()
    this.#tenantIds.commit()
    this.#keys.commit()
  }

  /** The tenant as seen by readers. */
  committedTenant(tenantId: TenantId): TenantRecord | undefined {
    return this.#tenants.getCommitted(tenantId)
  }

  /** The key as seen by readers. Undefined while its tenant is being deleted or restored. */
  committedKey(keyUuid: string): KeyRecord | undefined {
    const key = this.#keys.getCommitted(keyUuid)
    if (key === undefined) return undefined
    const tenantId = this.#tenantIds.getCommitted(ownerIdOf(key)) ?? key.tenantId
    return this.#tenants.getCommitted(tenantId)?.status === 'active' ? withTenantId(key, tenantId) : undefined
  }

  /** As seen by readers, without the tenant's own key. None unless the tenant is active. */
  *committedKeys(search: KeySearch): Generator<KeyRecord> {
    const tenant = this.#tenants.getCommitted(search.tenantId)
    if (tenant?.status !== 'active') return
    for (const key of this.#index.findCommitted({ ...search, ownerId: tenant.ownerId }))
      if (key.keyUuid !== tenant.keyUuid) yield withTenantId(key, tenant.tenantId)
  }

  /** The number of those. */
  committedKeyCounts(tenantId: TenantId): KeyCounts {
    const tenant = this.#tenants.getCommitted(tenantId)
    if (tenant?.status !== 'active') return { current: 0, replaced: 0 }
    return withoutOwn(this.#index.committedCounts(tenant), this.#keys.getCommitted(tenant.keyUuid))
  }

  /** As seen by readers. */
  isRevoked(tenantId: TenantId): boolean {
    const { current, replaced } = this.#index.committedCounts(ROOT)
    if (current + replaced === 0) return false
    const tenant = this.#tenants.getCommitted(tenantId)
    return tenant !== undefined && this.#keys.getCommitted(revocationOf(tenant)) !== undefined
  }

  committedTenantsNamed(name: string): TenantRecord[] {
    return this.#byName.findCommitted(name)
  }

  committedTenantOfScope(scopeUuid: string): TenantRecord | undefined {
    return this.#byScope.findCommitted(scopeUuid)[0]
  }

  committedChosenKey(digest: Uint8Array): KeyRecord | undefined {
    return this.#byDigest.findCommitted(hexOf(digest)).flatMap(({ keyUuid }) => this.committedKey(keyUuid) ?? [])[0]
  }

  /** As seen by readers. */
  get hasChosenKeys(): boolean {
    return !this.#byDigest.isEmpty
  }

  /** Committed keys that have expired at `nowMs`, except those of tenants that are being deleted. */
  expiredKeys(nowMs: number, countMax: number): KeyRecord[] {
    const keys: KeyRecord[] = []
    for (const { expiresAtMs, keyUuid } of this.#byExpiry.from()) {
      if (keys.length === countMax || !isExpired(expiresAtMs, nowMs)) break
      const key = this.committedKey(keyUuid)
      if (key !== undefined) keys.push(key)
    }
    return keys
  }

  /** All tenants except root as seen by readers, sorted by key UUID. */
  list(offset: number, limit: number): TenantRecord[] {
    return this.#byKeyUuid.slice(offset, limit)
  }
}

/** There are only a few hundred different lists of permissions and spaces. Separate ones would take a third of a key's memory. */
const sharedLists = new Map<string, readonly string[]>()

function shared<List extends readonly string[]>(list: List): List {
  const text = list.join()
  if (!sharedLists.has(text)) sharedLists.set(text, list)
  return sharedLists.get(text) as List
}

function withSharedLists(rule: Rule): Rule {
  return { ...rule, permissions: shared(rule.permissions), spaces: shared(rule.spaces) }
}

function withTenantId(key: KeyRecord, tenantId = key.tenantId): KeyRecord {
  return key.tenantId === tenantId ? key : { ...key, tenantId }
}

function withoutOwn({ current, replaced }: KeyCounts, own: KeyRecord | undefined): KeyCounts {
  return { current: own === undefined ? current : current - 1, replaced }
}

function hexOf(digest: Uint8Array): string {
  return Buffer.from(digest).toString('hex')
}
