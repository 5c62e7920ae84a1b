// A table with one small row per entity. Rows are kept in memory and written once per batch, however often they change.
import { must } from '../../base/assert.ts'
import type { Field } from '../../base/binary-fields.ts'
import { ByteReader } from '../../base/byte-codec.ts'
import { entityIdOfKey } from '../../storage/keyspace.ts'
import { decodeRecord, encodeRecord, recordChecksum } from '../../storage/record.ts'
import { ROOT_ENTITY_ID } from '../commands/commands.ts'
import type { EntityId } from '../commands/commands.ts'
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
  readonly #keyOf: (entityId: EntityId) => Buffer
  readonly #format: PayloadFormat<Row>
  /** The row of an entity for which set() has never been called. */
  readonly #empty: Row
  readonly #rows = new StagedMap<EntityId, StoredRow<Row>>()

  constructor(keyOf: (entityId: EntityId) => Buffer, row: Field<Row>) {
    this.#keyOf = keyOf
    this.#format = payloadOf('a row', row)
    this.#empty = row.read(new ByteReader(ZEROS))
  }

  /** The first byte of the keys of all rows. */
  get prefix(): number {
    return must(this.#keyOf(ROOT_ENTITY_ID)[0], 'a key has a prefix')
  }

  /** Loads a row from the store on startup. Throws InsiError RECORD_CORRUPT. */
  load(key: Buffer, value: Buffer): void {
    const { revision, payload } = decodeRecord(key, value)
    const row = this.#format.decode(payload)
    this.#rows.set(entityIdOfKey(key), { row, revision, checksum: recordChecksum(value) })
    this.#rows.commit()
  }

  unload(key: Buffer): void {
    this.#rows.delete(entityIdOfKey(key))
    this.#rows.commit()
  }

  /** The row as seen by the transaction. */
  get(entityId: EntityId): Row {
    return this.#rows.get(entityId)?.row ?? this.#empty
  }

  /** The row as seen by readers. */
  committed(entityId: EntityId): Row {
    return this.#rows.getCommitted(entityId)?.row ?? this.#empty
  }

  /** All rows as seen by readers. */
  *committedRows(): Generator<Row> {
    for (const { row } of this.#rows.committedValues()) yield row
  }

  /** The IDs of the entities with a row, in ascending order, as seen by the transaction. */
  entityIds(): EntityId[] {
    const entityIds = new Set<EntityId>()
    for (const [entityId] of this.#rows.committedEntries()) entityIds.add(entityId)
    for (const entityId of this.#rows.staged().keys()) entityIds.add(entityId)
    return [...entityIds].filter((entityId) => this.#rows.get(entityId) !== undefined).sort((a, b) => a - b)
  }

  /** The row is stored later by write(), so callers must add their changes to the rolling hash themselves. */
  set(tx: EntryWrites, entityId: EntityId, row: Row): void {
    if (tx.writes.isTentative) tx.writes.onRollback(this.#rows.undoOf(entityId))
    this.#rows.set(entityId, { row, revision: tx.index, checksum: this.#rows.get(entityId)?.checksum })
  }

  /** Removes the row of a deleted entity. */
  remove(tx: EntryWrites, entityId: EntityId): void {
    const checksum = this.#rows.get(entityId)?.checksum
    this.#rows.delete(entityId)
    // Replicas use different batches, so only some may have stored the row. Its removal must not affect the rolling hash.
    tx.writes.deleteOncePerBatch(this.#keyOf(entityId), checksum)
  }

  /** Adds all changed rows to the batch. */
  write(writes: PendingWrites): void {
    for (const [entityId, stored] of this.#rows.staged()) {
      if (stored === undefined) continue
      const { revision, row } = stored
      const key = this.#keyOf(entityId)
      const record = encodeRecord(key, revision, 0, this.#format.encode(row))
      writes.putOncePerBatch(key, record, stored.checksum)
      this.#rows.set(entityId, { row, revision, checksum: recordChecksum(record) })
    }
  }

  commit(): void {
    this.#rows.commit()
  }
}
