// Finds a single tenant and its data in the records of a backup, which are sorted by key (storage/keyspace.ts).
import { InsiError } from '../../base/errors.ts'
import { isExpired } from '../../base/expiry.ts'
import type { BackupManifest } from '../../contract/backup-stream.ts'
import { insiError } from '../../contract/errors.ts'
import { DATA_KEY_OFFSET, PREFIXES, byPrefix, tenantIdOfKey } from '../../storage/keyspace.ts'
import type { StoreEntry } from '../../storage/ordered-store.ts'
import { decodeRecord } from '../../storage/record.ts'
import { chargedBytesOf, isPage, ownExpiryOf } from '../collection-records.ts'
import type { KeptPages } from '../collection-records.ts'
import { COMMAND_VERSION } from '../commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../commands/commands.ts'
import type { Space, TenantId } from '../commands/commands.ts'
import { tenantPayload } from '../tables/tenant-table.ts'
import type { TenantRecord } from '../tables/tenant-table.ts'

export type BackupRecord = StoreEntry

/** Error messages show at most this many names. */
const NAMES_SHOWN_MAX = 50

export interface TenantDatum {
  readonly space: Space | 'blob'
  readonly key: Buffer
  readonly value: Buffer
  readonly expiresAtMs: number
  readonly isLost: boolean
  readonly isCollection: boolean
  readonly isPage: boolean
  /** What it counts toward the quota. */
  readonly chargedBytes: number
}

/** What the restore of one tenant takes from a backup. Everything else is derived from that, or stays as it is in the cluster. */
const RESTORED_AS = byPrefix<TenantDatum['space'] | null>({
  value: 'value',
  cache: 'cache',
  blob: 'blob',
  meta: null,
  entity: null,
  apiKey: null,
  usage: null,
  eventWindow: null,
  subscribers: null,
  lostValues: null,
  keySecret: null,
  resultMemory: null,
  endedSessions: null,
  expiry: null,
  fieldExpiry: null,
  eviction: null,
  event: null,
  result: null,
  audit: null,
  hold: null,
  lock: null,
  staged: null,
})

/** Throws InsiError RESTORE_REFUSED if the backup is from a newer release whose records this one may not be able to read. */
export function assertReadable({ commandVersion, insiVersion }: BackupManifest): void {
  if (commandVersion <= COMMAND_VERSION) return
  throw new InsiError(
    'RESTORE_REFUSED',
    `the backup was made by release ${insiVersion} and has records of version ${commandVersion}, but this release only supports ` +
      `versions up to ${COMMAND_VERSION}. Use release ${insiVersion} or a newer one`,
  )
}

/** The value, cache entry, page or blob in a record. Null if it is something else, has expired, or belongs to another tenant. */
export function datumOf(
  { key, value }: BackupRecord,
  tenantId: TenantId,
  pages: KeptPages,
  nowMs: number,
): TenantDatum | null {
  const space = RESTORED_AS.get(key[0]) ?? null
  if (space === null || tenantIdOfKey(key) !== tenantId) return null
  const record = decodeRecord(key, value)
  const { expiresAtMs, isCollection, isLost, payload } = record
  if (isExpired(expiresAtMs, nowMs) || !pages.keeps(key, record)) return null
  return {
    space,
    key: key.subarray(DATA_KEY_OFFSET),
    value: payload,
    expiresAtMs: ownExpiryOf(record),
    isLost,
    isCollection,
    isPage: isPage(key),
    chargedBytes: chargedBytesOf(key, record),
  }
}

/** Collects the tenants of a backup. */
export class TenantFinder {
  readonly #tenants: TenantRecord[] = []

  get tenants(): readonly TenantRecord[] {
    return this.#tenants
  }

  /** Returns the records after the last tenant. Null if there may be more tenants. */
  search(records: Iterable<BackupRecord>): BackupRecord[] | null {
    const others: BackupRecord[] = []
    for (const record of records) {
      const [prefix = 0] = record.key
      if (prefix > PREFIXES.entity) others.push(record)
      if (prefix !== PREFIXES.entity) continue
      const tenantId = tenantIdOfKey(record.key)
      const tenant = tenantPayload.decode(decodeRecord(record.key, record.value).payload)
      if (tenantId !== ROOT_TENANT_ID && tenant.status === 'active') this.#tenants.push({ tenantId, ...tenant })
    }
    return others.length > 0 ? others : null
  }

  /** Returns a function that finds the one of the `live` tenants that a tenant of the backup has become. Another one can have got its name. */
  liveFormsIn(live: readonly TenantRecord[]): (source: TenantRecord) => TenantRecord | undefined {
    const originOf = ({ createdAtMs, name }: TenantRecord): string => `${createdAtMs} ${name}`
    const twins = Map.groupBy(this.#tenants, originOf)
    // A rotation changes the key, a restore the scope, and a declaration can change the name.
    const byKey = Map.groupBy(live, ({ keyUuid }) => keyUuid)
    const byScope = Map.groupBy(live, ({ scopeUuid }) => scopeUuid)
    const byOrigin = Map.groupBy(live, originOf)
    return (source) => {
      const twin = twins.get(originOf(source))?.length === 1 ? byOrigin.get(originOf(source)) : undefined
      return (byKey.get(source.keyUuid) ?? byScope.get(source.scopeUuid) ?? twin)?.[0]
    }
  }

  /** Finds a tenant by its name or key UUID, also the one that it has among the `live` ones. Throws ENTITY_NOT_FOUND or ENTITY_AMBIGUOUS. */
  found(wanted: string, live: readonly TenantRecord[]): TenantRecord {
    const meantBy = this.liveFormsIn(live.filter(({ keyUuid }) => keyUuid === wanted))
    const [tenant, ...others] = this.#tenants.filter(
      (one) => one.name === wanted || one.keyUuid === wanted || meantBy(one) !== undefined,
    )
    if (tenant !== undefined && others.length === 0) return tenant
    if (tenant !== undefined) {
      const uuids = [tenant, ...others].map(({ keyUuid }) => keyUuid)
      throw insiError(
        'ENTITY_AMBIGUOUS',
        `The backup has several tenants named '${wanted}'. Specify one by its key UUID: ${shown(uuids)}`,
      )
    }
    const names = this.#tenants.map(({ name }) => name)
    const known = names.length === 0 ? 'It has none' : `It has: ${shown(names.toSorted())}`
    throw insiError('ENTITY_NOT_FOUND', `The backup has no tenant '${wanted}'. ${known}`)
  }
}

function shown(names: readonly string[]): string {
  const list = names.slice(0, NAMES_SHOWN_MAX).join(', ')
  return names.length > NAMES_SHOWN_MAX ? `${list}, and ${names.length - NAMES_SHOWN_MAX} more` : list
}
