// A table with one small row per tenant. Rows are kept in memory and written once per batch, however often they change.
import { must } from '../../base/assert.ts'
import type { Field } from '../../base/binary-fields.ts'
import { ByteReader } from '../../base/byte-codec.ts'
import { tenantIdOfKey } from '../../storage/keyspace.ts'
import { decodeRecord, encodeRecord, recordChecksum } from '../../storage/record.ts'
import { ROOT_TENANT_ID } from '../commands/commands.ts'
import type { TenantId } from '../commands/commands.ts'
import { payloadOf } from '../commands/fixed-size-fields.ts'
import type { PayloadFormat } from '../commands/fixed-size-fields.ts'
import type { EntryWrites, PendingWrites } from '../pending-writes.ts'
import { StagedMap } from './staged-map.ts'

/** Decodes to a row with only zeros and empty lists. At least as long as any such row. */
const ZEROS = Buffer.alloc(64)

interface StoredRow<Row> {
  readonly row: Row
  /** Index of the log entry that last changed the row. */
  readonly revision: number
  /** Checksum of the stored record. Undefined if the row has not been stored yet. */
  readonly checksum: number | undefined
}

export class RowTable<Row> {
  readonly #keyOf: (tenantId: TenantId) => Buffer
  readonly #format: PayloadFormat<Row>
  /** The row of a tenant for which set() has never been called. */
  readonly #empty: Row
  readonly #rows = new StagedMap<TenantId, StoredRow<Row>>()

  constructor(keyOf: (tenantId: TenantId) => Buffer, row: Field<Row>) {
    this.#keyOf = keyOf
    this.#format = payloadOf('a row', row)
    this.#empty = row.read(new ByteReader(ZEROS))
  }

  /** The first byte of the keys of all rows. */
  get prefix(): number {
    return must(this.#keyOf(ROOT_TENANT_ID)[0], 'a key has a prefix')
  }

  /** Loads a row from the store on startup. Throws InsiError RECORD_CORRUPT. */
  load(key: Buffer, value: Buffer): void {
    const { revision, payload } = decodeRecord(key, value)
    const row = this.#format.decode(payload)
    this.#rows.set(tenantIdOfKey(key), { row, revision, checksum: recordChecksum(value) })
    this.#rows.commit()
  }

  unload(key: Buffer): void {
    this.#rows.delete(tenantIdOfKey(key))
    this.#rows.commit()
  }

  /** The row as seen by the transaction. */
  get(tenantId: TenantId): Row {
    return this.#rows.get(tenantId)?.row ?? this.#empty
  }

  /** The row as seen by readers. */
  committed(tenantId: TenantId): Row {
    return this.#rows.getCommitted(tenantId)?.row ?? this.#empty
  }

  /** All rows as seen by readers. */
  *committedRows(): Generator<Row> {
    for (const { row } of this.#rows.committedValues()) yield row
  }

  /** The IDs of the tenants with a row, in ascending order, as seen by the transaction. */
  tenantIds(): TenantId[] {
    const tenantIds = new Set<TenantId>()
    for (const [tenantId] of this.#rows.committedEntries()) tenantIds.add(tenantId)
    for (const tenantId of this.#rows.staged().keys()) tenantIds.add(tenantId)
    return [...tenantIds].filter((tenantId) => this.#rows.get(tenantId) !== undefined).sort((a, b) => a - b)
  }

  /** The row is stored later by write(), so callers must add their changes to the rolling hash themselves. */
  set(tx: EntryWrites, tenantId: TenantId, row: Row): void {
    if (tx.writes.isTentative) tx.writes.onRollback(this.#rows.undoOf(tenantId))
    this.#rows.set(tenantId, { row, revision: tx.index, checksum: this.#rows.get(tenantId)?.checksum })
  }

  /** Removes the row of a deleted tenant. */
  remove(tx: EntryWrites, tenantId: TenantId): void {
    const checksum = this.#rows.get(tenantId)?.checksum
    this.#rows.delete(tenantId)
    // Replicas use different batches, so only some may have stored the row. Its removal must not affect the rolling hash.
    tx.writes.deleteOncePerBatch(this.#keyOf(tenantId), checksum)
  }

  /** Adds all changed rows to the batch. */
  write(writes: PendingWrites): void {
    for (const [tenantId, stored] of this.#rows.staged()) {
      if (stored === undefined) continue
      const { revision, row } = stored
      const key = this.#keyOf(tenantId)
      const record = encodeRecord(key, revision, 0, this.#format.encode(row))
      writes.putOncePerBatch(key, record, stored.checksum)
      this.#rows.set(tenantId, { row, revision, checksum: recordChecksum(record) })
    }
  }

  commit(): void {
    this.#rows.commit()
  }
}
