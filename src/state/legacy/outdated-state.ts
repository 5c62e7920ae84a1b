// Converts the records of a state whose applied point has version 1. Such a state is copied once, when it is opened or received.
//
//   API key        had only tenantId, kind and tokenDigest
//   usage          had no blobRecordBytes
//   expiry index   expiresAtMs u48 | store key of the value or cache entry
import { PREFIXES, expiryKey, tenantIdOfKey } from '../../storage/keyspace.ts'
import type { StoreEntry } from '../../storage/ordered-store.ts'
import { decodeRecord, encodeRecord } from '../../storage/record.ts'
import type { TenantId } from '../commands/commands.ts'
import { APPLIED_KEY, encodeAppliedPoint } from '../meta-records.ts'
import type { AppliedPoint } from '../meta-records.ts'
import { ContentAudit, OUTDATED_STATE_HASH } from '../state-hash.ts'
import { keyPayload, tenantPayload } from '../tables/tenant-table.ts'

/** Position and size of blobRecordBytes in the payload of a usage record. */
const BLOB_BYTES_OFFSET = 13
const BLOB_BYTES_SIZE = 6
/** An empty name, no grant and four times. More bytes would be read as the values of added fields. */
const NO_FIELDS = Buffer.alloc(2 + 1 + 4 * 6)
const EXPIRY_STORE_KEY_OFFSET = 7

export class StateConversion {
  readonly #applied: AppliedPoint
  readonly #audit = new ContentAudit()
  /** API keys had no creation time. The closest is that of their tenant. */
  readonly #createdAtMs = new Map<TenantId, number>()

  /** `applied` is the applied point of the state. */
  constructor(applied: AppliedPoint) {
    this.#applied = applied
  }

  /** Call this for all records in the order of their keys. */
  convert(record: StoreEntry): StoreEntry {
    const converted = this.#converted(record)
    this.#audit.add(converted)
    return converted
  }

  /** The new applied point. Call this after all records have been converted. */
  finish(): StoreEntry {
    const point = { ...this.#applied, contentSum: this.#audit.sum, stateHash: OUTDATED_STATE_HASH }
    return { key: APPLIED_KEY, value: encodeAppliedPoint(point) }
  }

  #converted({ key, value }: StoreEntry): StoreEntry {
    switch (key[0]) {
      case PREFIXES.entity:
        this.#createdAtMs.set(tenantIdOfKey(key), tenantPayload.decode(decodeRecord(key, value).payload).createdAtMs)
        return { key, value }
      case PREFIXES.apiKey:
        return withPayload(key, value, (payload) => {
          const apiKey = keyPayload.decode(Buffer.concat([payload, NO_FIELDS]))
          return keyPayload.encode({ ...apiKey, createdAtMs: this.#createdAtMs.get(apiKey.tenantId) ?? 0 })
        })
      case PREFIXES.usage:
        return withPayload(key, value, (payload) =>
          Buffer.concat([
            payload.subarray(0, BLOB_BYTES_OFFSET),
            Buffer.alloc(BLOB_BYTES_SIZE),
            payload.subarray(BLOB_BYTES_OFFSET),
          ]),
        )
      case PREFIXES.expiry:
        return { key: expiryKey(key.readUIntBE(1, 6), key.subarray(EXPIRY_STORE_KEY_OFFSET)), value }
      default:
        return { key, value }
    }
  }
}

function withPayload(key: Buffer, value: Buffer, change: (payload: Buffer) => Buffer): StoreEntry {
  const { expiresAtMs, payload, revision } = decodeRecord(key, value)
  return { key, value: encodeRecord(key, revision, expiresAtMs, change(payload)) }
}
