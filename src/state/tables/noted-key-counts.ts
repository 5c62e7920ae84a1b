// Keeps the number of keys of each section across restarts. They are notes of this node: no snapshot, backup or hash includes them.
//
//   mark     applied index | content sum | epoch | firstTenantId
//   section  epoch | keyCount | ttlCount | expirySumMs
//
// Every batch writes the mark. If it does not match, an earlier release or a salvage has changed the state, and a new epoch begins.
import { keyCountKey } from '../../storage/keyspace.ts'
import type { StoreSnapshot, WriteOp } from '../../storage/ordered-store.ts'
import { decodeRecord, encodeRecord } from '../../storage/record.ts'
import type { TenantId } from '../commands/commands.ts'
import type { AppliedPoint } from '../meta-records.ts'
import { NO_KEYS, combined, isEmpty, tenantIdOfSection } from './key-counts.ts'
import type { KeyCounts, Section, Tally } from './key-counts.ts'

type Source = Pick<StoreSnapshot, 'get'>

const MARK_KEY = keyCountKey(null)

export class NotedKeyCounts {
  /** The applied index at which it began. */
  readonly #epoch: number
  /** This tenant and later ones were created in the epoch, so a section without a note is empty. */
  readonly firstTenantId: TenantId

  constructor(store: Source, { contentSum, index, nextTenantId }: AppliedPoint) {
    const [markedIndex, markedSum, epoch, firstTenantId] = readNote(store, MARK_KEY) ?? []
    const fits = markedIndex === BigInt(index) && markedSum === BigInt(contentSum)
    const nextNewId = index === 0 ? 0 : nextTenantId
    this.#epoch = fits ? Number(epoch ?? index) : index
    this.firstTenantId = fits ? Number(firstTenantId ?? nextNewId) : nextNewId
  }

  /** The notes for a new store that has reached `point`. `tallies` has all sections with keys. */
  static opsOfAll(tallies: ReadonlyMap<Section, Tally>, { contentSum, index }: AppliedPoint): WriteOp[] {
    const notes = Array.from(tallies, ([section, tally]) => tallyOp(section, index, tally))
    return [noteOp(MARK_KEY, [index, contentSum, index, 0]), ...notes]
  }

  /** Keeps the notes valid at a later point. */
  markOp({ contentSum, index }: AppliedPoint): WriteOp {
    return noteOp(MARK_KEY, [index, contentSum, this.#epoch, this.firstTenantId])
  }

  /** Undefined if the section has to be counted. */
  get(store: Source, section: Section): Tally | undefined {
    const note = readNote(store, keyCountKey(section))
    if (note === null) return undefined
    const [epoch, keyCount, ttlCount, expirySumMs = 0n] = note
    if (Number(epoch) === this.#epoch) return { keyCount: Number(keyCount), ttlCount: Number(ttlCount), expirySumMs }
    return this.#isNew(section) ? NO_KEYS : undefined
  }

  /** The notes to write with the batch that ends at `point`. Call this before its changes are committed. */
  opsFor(store: Source, counts: KeyCounts, point: AppliedPoint): WriteOp[] {
    const tallies = counts.takeCounted()
    for (const [section, change] of counts.stagedChanges()) {
      const noted = tallies.has(section) ? undefined : this.get(store, section)
      if (noted !== undefined) tallies.set(section, combined(noted, change, 1))
    }
    const ops = [this.markOp(point)]
    for (const [section, tally] of tallies) {
      if (isEmpty(tally) && this.#isNew(section)) ops.push({ type: 'del', key: keyCountKey(section) })
      else ops.push(tallyOp(section, this.#epoch, tally))
    }
    return ops
  }

  #isNew(section: Section): boolean {
    return tenantIdOfSection(section) >= this.firstTenantId
  }
}

const tallyOp = (section: Section, epoch: number, tally: Tally): WriteOp =>
  noteOp(keyCountKey(section), [epoch, tally.keyCount, tally.ttlCount, tally.expirySumMs])

/** As text, because a sum of times can exceed 64 bits. */
function noteOp(key: Buffer, numbers: readonly (number | bigint)[]): WriteOp {
  return { type: 'put', key, value: encodeRecord(key, 0, 0, Buffer.from(numbers.join(' '), 'latin1')) }
}

/** Null if it is damaged. The keys can be counted again, so that is no reason to stop. */
function readNote(store: Source, key: Buffer): bigint[] | null {
  const record = store.get(key)
  try {
    return record === undefined ? [] : decodeRecord(key, record).payload.toString('latin1').split(' ').map(BigInt)
  } catch {
    return null
  }
}
