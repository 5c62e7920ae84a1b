// A snapshot that is being received. It is written next to the current state and verified before replacing it.
import { assert, must } from '../../base/assert.ts'
import { InsiError } from '../../base/errors.ts'
import { INDEXES_PER_MS } from '../../contract/backup-stream.ts'
import { snapshotCorrupt } from '../../contract/frames.ts'
import type { SnapshotMeta } from '../../raft/types.ts'
import { STORE_PREFIX } from '../../storage/keyspace.ts'
import type { OrderedStore, StoreEntry, WriteOp } from '../../storage/ordered-store.ts'
import { recordChecksum } from '../../storage/record.ts'
import { restoredAuditEntry } from '../apply/audit.ts'
import { addToTallies } from '../key-totals.ts'
import { StateConversion } from '../legacy/outdated-state.ts'
import {
  APPLIED_KEY,
  INSTALLED_KEY,
  LOST_EVENTS_KEY,
  decodeAppliedPoint,
  decodeLostEvents,
  encodeAppliedPoint,
  encodeInstalled,
  encodeLostEvents,
  firstEventIdAfterRestore,
  isOutdated,
  withRestore,
} from '../meta-records.ts'
import { ContentAudit, addToSum } from '../state-hash.ts'
import type { Section, Tally } from '../tables/key-counts.ts'
import { NotedKeyCounts } from '../tables/noted-key-counts.ts'
import { FrameDecoder } from './snapshot-format.ts'
import type { SnapshotFrame } from './snapshot-format.ts'

/** The final steps, implemented by the state machine. */
export interface InstallOutcome {
  /** Makes the received store the current one. */
  commit(onProgress?: () => void): Promise<void>
  /** Discards the received store. */
  abort(): Promise<void>
}

type Frame<Type extends SnapshotFrame['type']> = Extract<SnapshotFrame, { type: Type }>

export class InstallingSnapshot {
  readonly #store: OrderedStore
  readonly #outcome: InstallOutcome
  readonly #frames = new FrameDecoder()
  readonly #audit = new ContentAudit()
  /** Null if the store keeps no notes. */
  readonly #tallies: Map<Section, Tally> | null
  #conversion: StateConversion | null = null
  #header: Frame<'header'> | null = null
  #trailer: Frame<'trailer'> | null = null
  #recordCount = 0
  #isVerified = false

  constructor(store: OrderedStore, outcome: InstallOutcome, keepsNotes = true) {
    this.#tallies = keepsNotes ? new Map() : null
    this.#store = store
    this.#outcome = outcome
  }

  async write(chunk: Uint8Array): Promise<void> {
    for (const frame of this.#frames.push(chunk)) {
      if (this.#trailer !== null) throw snapshotCorrupt('it has data after its end')
      if ((frame.type === 'header') !== (this.#header === null)) throw snapshotCorrupt('its frames are out of order')
      if (frame.type === 'header') this.#header = frame
      else if (frame.type === 'trailer') this.#trailer = frame
      else await this.#writeRecords(frame.records)
    }
  }

  /**
   * Writes all chunks and verifies them. The caller then commits or aborts. On an error, aborts and throws InsiError SNAPSHOT_CORRUPT or the
   * error thrown by `chunks`.
   */
  async receive(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    try {
      for await (const chunk of chunks) await this.write(chunk)
      await this.verify()
    } catch (error) {
      await this.abort()
      throw error
    }
  }

  /** Throws InsiError SNAPSHOT_CORRUPT unless the content is complete and valid. */
  async verify(): Promise<void> {
    if (this.#header === null || this.#trailer === null || this.#frames.pendingSizeBytes > 0) {
      throw snapshotCorrupt('it is incomplete')
    }
    const { recordCount, streamHash } = this.#trailer
    if (recordCount !== this.#recordCount || streamHash !== this.#frames.streamHash) {
      throw snapshotCorrupt('frames are missing')
    }
    const record = this.#store.get(APPLIED_KEY)
    if (record === undefined) throw snapshotCorrupt('the record of its applied index is missing')
    const applied = decodeAppliedPoint(record)
    if (applied.index !== this.#header.index || applied.term !== this.#header.term) {
      throw snapshotCorrupt('its header and its content cover different entries')
    }
    if (applied.contentSum !== this.#audit.sum) throw snapshotCorrupt('records are missing')
    if (this.#conversion !== null) await this.#store.batch([put(this.#conversion.finish())], { sync: false })
    if (this.#tallies !== null)
      await this.#store.batch(NotedKeyCounts.opsOfAll(this.#tallies, appliedPointIn(this.#store)), { sync: false })
    this.#isVerified = true
  }

  /** Replaces the current state with the verified snapshot. `meta` has the index it covers and the membership at that point. */
  async commit(meta: SnapshotMeta, onProgress?: () => void): Promise<void> {
    this.#assertVerified()
    if (meta.index !== this.#header?.index || meta.term !== this.#header.term) {
      throw snapshotCorrupt('it covers different entries than announced')
    }
    await this.#commit([installedRecord(meta)], onProgress)
  }

  /** Replaces an outdated state with its own verified snapshot. `origin` is its record of the snapshot it was installed from, if any. */
  async commitConverted(origin: Buffer | undefined): Promise<void> {
    this.#assertVerified()
    await this.#commit(origin === undefined ? [] : [put({ key: INSTALLED_KEY, value: origin })])
  }

  /**
   * Like commit(), but for a new cluster restored at `nowMs`, whose log continues after `meta.index`. Also notes that events published by
   * the original cluster after the snapshot may be lost. `auditNote` describes the restore in the audit log.
   */
  async commitRestored(meta: SnapshotMeta, nowMs: number, auditNote: Uint8Array): Promise<void> {
    this.#assertVerified()
    const { index, term } = must(this.#header, 'a verified snapshot has a header')
    assert(meta.index >= index && meta.term >= term, 'the index and the term never decrease')
    await this.#commit(restoredRecords(this.#store, meta, nowMs, auditNote))
  }

  #assertVerified(): void {
    assert(this.#isVerified, 'only a verified snapshot is installed')
  }

  async #commit(ops: readonly WriteOp[], onProgress?: () => void): Promise<void> {
    await this.#store.batch(ops, { sync: true })
    onProgress?.()
    await this.#outcome.commit(onProgress)
  }

  abort(): Promise<void> {
    return this.#outcome.abort()
  }

  #auditRecord(record: StoreEntry): void {
    try {
      this.#audit.add(record)
    } catch (error) {
      // RECORD_CORRUPT would mean that this node's own state is damaged.
      if (error instanceof InsiError) throw snapshotCorrupt('a record is damaged')
      throw error
    }
  }

  async #writeRecords(records: readonly StoreEntry[]): Promise<void> {
    for (const record of records) {
      if (record.key.length === 0 || record.key[0] === STORE_PREFIX) throw snapshotCorrupt('a key is out of range')
      this.#auditRecord(record)
    }
    this.#recordCount += records.length
    const converted = records.map((record) => this.#converted(record))
    if (this.#tallies !== null) for (const record of converted) addToTallies(this.#tallies, record)
    await this.#store.batch(converted.map(put), { sync: false })
  }

  /** The applied point is always the first record. */
  #converted(record: StoreEntry): StoreEntry {
    if (record.key.equals(APPLIED_KEY) && isOutdated(record.value)) {
      this.#conversion = new StateConversion(decodeAppliedPoint(record.value))
    }
    return this.#conversion?.convert(record) ?? record
  }
}

function put({ key, value }: StoreEntry): WriteOp {
  return { type: 'put', key, value }
}

const appliedPointIn = (store: OrderedStore) =>
  decodeAppliedPoint(must(store.get(APPLIED_KEY), 'a state has an applied point'))

function installedRecord(meta: SnapshotMeta): WriteOp {
  return { type: 'put', key: INSTALLED_KEY, value: encodeInstalled(meta) }
}

/** What has to change in `store` for its state to continue after `meta.index` in a new cluster. See commitRestored(). */
export function restoredRecords(
  store: OrderedStore,
  meta: SnapshotMeta,
  nowMs: number,
  auditNote: Uint8Array,
): WriteOp[] {
  const applied = appliedPointIn(store)
  // The index is ahead of the clock if an earlier cluster was, so event IDs follow it.
  const indexMs = Math.floor(meta.index / INDEXES_PER_MS)
  const nextEventId = firstEventIdAfterRestore(applied.nextEventId, Math.max(nowMs, applied.timeMs, indexMs))
  const audit = restoredAuditEntry(meta.index, Math.max(nowMs, applied.timeMs), auditNote)
  const contentSum = addToSum(applied.contentSum, recordChecksum(audit.value))
  const point = { ...applied, index: meta.index, term: meta.term, nextEventId, contentSum }
  const lost = { after: applied.nextEventId - 1, through: nextEventId - 1, nextTenantId: applied.nextTenantId }
  const losses = withRestore(decodeLostEvents(store.get(LOST_EVENTS_KEY)), lost)
  return [
    { type: 'put', key: APPLIED_KEY, value: encodeAppliedPoint(point) },
    new NotedKeyCounts(store, applied).markOp(point),
    { type: 'put', key: LOST_EVENTS_KEY, value: encodeLostEvents(losses, meta.index) },
    { type: 'put', ...audit },
    installedRecord(meta),
  ]
}
