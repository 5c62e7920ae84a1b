// The changes made by applying entries. Subscribers, watchers and open streams are notified of them.
import { DATA_KEY_OFFSET, PREFIXES, tenantIdOfKey } from '../storage/keyspace.ts'
import { isHeadOfPieces, ownExpiryOf, summaryOf } from './collection-records.ts'
import type { CollectionSummary } from './collection-records.ts'
import type { BlobRecord } from './commands/blob-codec.ts'
import type { Space, TenantId } from './commands/commands.ts'
import type { RecordSource } from './string-pieces.ts'
import { StringVersion } from './string-versions.ts'
import type { StringVersions } from './string-versions.ts'
import type { AuditRecord } from './tables/audit-table.ts'

export type Change =
  | {
      readonly type: 'event'
      readonly tenantId: TenantId
      readonly eventId: number
      readonly topic: string
      /** JSON text. */
      readonly data: Uint8Array
      readonly timeMs: number
    }
  | {
      readonly type: 'write'
      readonly tenantId: TenantId
      readonly space: Space
      readonly key: Buffer
      /** Log index of the write. Keys written together have the same revision. */
      readonly revision: number
      /** 0 if there was no record. A copy of the cache can skip the writes between that and `revision`. */
      readonly replacedRevision?: number
      /** Null if the key was deleted, expired or evicted. Empty for a collection, and with `version`. */
      readonly value: Uint8Array | null
      readonly expiresAtMs: number
      readonly collection?: CollectionSummary
      /** Reads the value of a string in pieces. */
      readonly version?: StringVersion
    }
  | {
      readonly type: 'blob'
      readonly tenantId: TenantId
      /** Empty for root. */
      readonly scopeUuid: string
      readonly key: Buffer
      readonly revision: number
      /** Null if the blob was deleted or moved away. */
      readonly blob: BlobRecord | null
      readonly contentId: Uint8Array | null
      /** The content that was deleted or replaced. Null if the blob was moved away. */
      readonly previousId: Uint8Array | null
    }
  /** For keyspace notifications. See key-events.ts. */
  | {
      readonly type: 'notice'
      readonly tenantId: TenantId
      readonly space: Space
      readonly key: Buffer
      readonly event: string
    }
  /** The writes of the tenant in this batch include a part of a large command, whose other parts have other revisions. */
  | { readonly type: 'split'; readonly tenantId: TenantId }
  /** All subscription slots of the tenant were revoked. */
  | { readonly type: 'shake'; readonly tenantId: TenantId; readonly epoch: number }
  /** One key was deleted, or the whole tenant with all of its keys. `keyUuid` is null if the tenant stays, but is revoked. */
  | {
      readonly type: 'key-deleted'
      readonly tenantId: TenantId
      readonly keyUuid: string | null
      readonly isWholeTenant: boolean
    }
  /** A restored tenant became visible. If it replaced another one, all of that tenant's keys now belong to it. */
  | { readonly type: 'entity-restored'; readonly tenantId: TenantId; readonly replacedId: TenantId | null }
  /** The audit log has a new record. It is incomplete while the deletion it describes is still in progress. */
  | { readonly type: 'audit'; readonly record: AuditRecord; readonly isComplete: boolean }
  /** The state was replaced by a snapshot. Changes up to `index` that have not been reported yet never will be. */
  | { readonly type: 'installed'; readonly index: number }

export type WriteChange = Extract<Change, { readonly type: 'write' }>

const NO_BYTES = Buffer.alloc(0)

/** `record` is null if the key is gone. */
export function writeChangeOf(
  storeKey: Buffer,
  revision: number,
  record: { readonly payload: Uint8Array; readonly expiresAtMs: number; readonly isCollection: boolean } | null,
  replacedRevision = 0,
): WriteChange {
  const change: WriteChange = {
    type: 'write',
    tenantId: tenantIdOfKey(storeKey),
    space: storeKey[0] === PREFIXES.cache ? 'cache' : 'value',
    key: storeKey.subarray(DATA_KEY_OFFSET),
    revision,
    replacedRevision,
    value: record?.payload ?? null,
    expiresAtMs: record?.expiresAtMs ?? 0,
  }
  if (record?.isCollection !== true) return change
  const head = record.payload as Buffer
  return isHeadOfPieces(head)
    ? { ...change, value: NO_BYTES, version: new StringVersion(storeKey, head, revision) }
    : { ...change, value: NO_BYTES, expiresAtMs: ownExpiryOf(record), collection: summaryOf(head) }
}

/** A piece of a string has been replaced or removed. This comes before the write of its head, and listeners do not get it. */
interface PieceChange {
  readonly type: 'piece'
  readonly storeKey: Buffer
  readonly before: Buffer
}

export interface ChangeListener {
  /** Called in log order after each batch, when readers can see its changes. Also called if there are no changes. Must not throw. */
  onApplied(changes: readonly Change[]): void
}

/** Collects the changes of a batch for the listener. */
export class ChangeCollector {
  readonly #listener: ChangeListener | null
  #changes: (Change | PieceChange)[] = []
  #hasPieces = false

  constructor(listener: ChangeListener | null) {
    this.#listener = listener
  }

  /** True if there is a listener. */
  get isHeard(): boolean {
    return this.#listener !== null
  }

  add(change: Change | PieceChange): void {
    if (this.#listener === null) return
    this.#changes.push(change)
    this.#hasPieces ||= change.type === 'piece' || (change.type === 'write' && change.version !== undefined)
  }

  get count(): number {
    return this.#changes.length
  }

  /** Drops all changes after the first `count`. */
  truncate(count: number): void {
    this.#changes.length = count
  }

  /** Call this after the last change, before anybody can read the batch in `store`. */
  keepVersions(versions: StringVersions, store: RecordSource): void {
    if (!this.#hasPieces) return
    for (const change of this.#changes) {
      if (change.type === 'piece') versions.onReplaced(change.storeKey, change.before)
      else if (change.type === 'write' && change.version !== undefined) versions.onWritten(change.version, store)
    }
    this.#changes = this.#changes.filter(({ type }) => type !== 'piece')
  }

  /** Notifies the listener. Call this when readers can see the batch. */
  tell(): void {
    this.#listener?.onApplied(this.#changes as Change[])
  }
}
