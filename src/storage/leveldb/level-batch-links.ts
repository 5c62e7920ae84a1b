// Links between the batches of a LevelStore, used to detect a missing batch.
//
// After a power failure, or if a log is damaged, LevelDB drops everything it cannot read and continues. It may lose the unsynced end of an
// older log file, or records in the middle of one, but keep later batches. Each batch therefore writes its number into slot `number mod
// LINK_SLOT_COUNT` of a ring:
//
//     slot     0       1      ...   6      7      ...  16383
//     number   32768   32769  ...   32774  16391  ...  32767        newest = 32774
//                                   ^ newest ^ oldest = newest - LINK_SLOT_COUNT + 1
//
// If the batches [a, b] are lost, slot (b mod LINK_SLOT_COUNT) has an older number than expected, unless the ring has wrapped since b.
// The number of batches that are not in tables yet must therefore always be less than LINK_SLOT_COUNT. LevelStore flushes in time.
import { InsiError } from '../../base/errors.ts'
import { assert } from '../../base/assert.ts'
import { STORE_PREFIX } from '../keyspace.ts'

export const LINK_SLOT_COUNT = 16 * 1024

const LINK_KIND = 0x01
const PROBE_KIND = 0x02
const LINK_VERSION = 1
const LINK_SIZE_BYTES = 7

export interface Link {
  readonly key: Buffer
  readonly value: Buffer
}

export class BatchLinks {
  /** The key range of the links, in the format of the level packages. */
  static readonly range = { gte: Buffer.of(STORE_PREFIX, LINK_KIND), lt: Buffer.of(STORE_PREFIX, LINK_KIND + 1) }

  #newest: number
  #flushed: number

  private constructor(newest: number) {
    this.#newest = newest
    // It is not known how much the last process had flushed, so assume the worst case.
    this.#flushed = Math.max(0, newest - LINK_SLOT_COUNT / 2)
  }

  /** Checks the links when a store is opened. Throws InsiError STATE_CORRUPT if a batch is missing. */
  static read(entries: readonly (readonly [key: Buffer, value: Buffer])[]): BatchLinks {
    let newest = 0
    const slots = new Map<number, number>()
    for (const [key, value] of entries) {
      if (key.length !== 4 || value.length !== LINK_SIZE_BYTES || value[0] !== LINK_VERSION) throw missing(newest)
      const number = value.readUIntBE(1, 6)
      slots.set(key.readUInt16BE(2), number)
      newest = Math.max(newest, number)
    }
    for (let number = newest; number > Math.max(0, newest - LINK_SLOT_COUNT); number -= 1) {
      if (slots.get(number % LINK_SLOT_COUNT) !== number) throw missing(number)
    }
    return new BatchLinks(newest)
  }

  /** A dummy entry. If it can be written, the database is still working. */
  static probe(): Link {
    return { key: Buffer.of(STORE_PREFIX, PROBE_KIND), value: Buffer.alloc(0) }
  }

  /** Number of the latest batch. */
  get newest(): number {
    return this.#newest
  }

  /** Whether a flush should be started. */
  get flushDue(): boolean {
    return this.#newest - this.#flushed >= LINK_SLOT_COUNT * (3 / 4)
  }

  /** Whether another batch without a flush could hide a loss. */
  get exhausted(): boolean {
    return this.#newest - this.#flushed >= LINK_SLOT_COUNT - 1
  }

  /** The link for the next batch. */
  next(): Link {
    assert(!this.exhausted, 'the ring of links would overtake itself')
    this.#newest += 1
    const key = Buffer.allocUnsafe(4)
    key[0] = STORE_PREFIX
    key[1] = LINK_KIND
    key.writeUInt16BE(this.#newest % LINK_SLOT_COUNT, 2)
    const value = Buffer.allocUnsafe(LINK_SIZE_BYTES)
    value[0] = LINK_VERSION
    value.writeUIntBE(this.#newest, 1, 6)
    return { key, value }
  }

  /** Call this when all batches up to `number` are in tables. */
  flushedTo(number: number): void {
    this.#flushed = Math.max(this.#flushed, number)
  }
}

function missing(number: number): InsiError {
  return new InsiError('STATE_CORRUPT', 'The database has lost a batch, but still has later ones.', {
    details: { batch: number },
  })
}
