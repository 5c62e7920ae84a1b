// Reads values in another thread than that of the state machine.
import { isExpired } from '../base/expiry.ts'
import { PREFIXES, dataKey } from '../storage/keyspace.ts'
import { openShared } from '../storage/leveldb/shared-level.ts'
import type { OrderedStore, StoreAddress } from '../storage/ordered-store.ts'
import { decodeRecord } from '../storage/record.ts'
import type { RecordContent } from '../storage/record.ts'
import type { TenantId } from './commands/commands.ts'

export type { SharedStore, StoreAddress } from '../storage/ordered-store.ts'

/** Undefined if the key is missing or has expired. Throws if the record is damaged. */
export type ReadValue = (tenantId: TenantId, key: Uint8Array, nowMs: number) => RecordContent | undefined

export async function openThreadReader(address: StoreAddress): Promise<ReadValue> {
  return valueReaderOf(await openShared(address))
}

export function valueReaderOf(store: Pick<OrderedStore, 'get'>): ReadValue {
  return (tenantId, key, nowMs) => {
    const storeKey = dataKey(PREFIXES.value, tenantId, key)
    const bytes = store.get(storeKey)
    const record = bytes && decodeRecord(storeKey, bytes)
    return record === undefined || isExpired(record.expiresAtMs, nowMs) ? undefined : record
  }
}
