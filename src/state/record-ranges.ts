// Gives a thread the records around a key of a snapshot, because asking for each one takes ten times as long as using it.
import sortedBtree from 'sorted-btree'
import { bytes, double, list, struct } from '../base/binary-fields.ts'
import { isExpired } from '../base/expiry.ts'
import { latin1Of } from '../base/latin1.ts'
import { dataKey, tenantRange } from '../storage/keyspace.ts'
import { decodeRecord } from '../storage/record.ts'
import type { RecordContent } from '../storage/record.ts'
import { prefixOf } from './apply/records.ts'
import type { Space, TenantId } from './commands/commands.ts'
import { payloadOf } from './commands/fixed-size-fields.ts'
import type { LoadedState } from './loaded-state.ts'

/** On each side of the key. */
const SIDE_COUNT_MAX = 48
const SIDE_BYTES_MAX = 32 * 1024
const RECORD_BYTES = 96
/** A range takes about as long as this many single records. */
const HITS_PER_RANGE_MIN = 4

/** All records whose store keys are from `first` through `last`. */
const rangeFormat = payloadOf(
  'a range',
  struct({ first: bytes, last: bytes, timeMs: double, entries: list(struct({ key: bytes, value: bytes })) }),
)

export async function readAround(
  { applied, store }: LoadedState,
  space: Space,
  tenantId: TenantId,
  key: Uint8Array,
): Promise<Buffer> {
  const [{ end, start }, middle] = [tenantRange(prefixOf(space), tenantId), dataKey(prefixOf(space), tenantId, key)]
  const sides = [
    { start, end: middle, reverse: true },
    { start: middle, end },
  ].map(async (range) => {
    const iterator = store.iterate(range)
    try {
      return await iterator.next(SIDE_COUNT_MAX, SIDE_BYTES_MAX)
    } finally {
      await iterator.close()
    }
  })
  const [before = [], after = []] = await Promise.all(sides)
  const bounds = { first: before.at(-1)?.key ?? start, last: after.at(-1)?.key ?? end }
  return rangeFormat.encode({ ...bounds, timeMs: applied.timeMs, entries: [...before, ...after] })
}

export class RecordRanges {
  readonly #fetch: (space: Space, key: Buffer) => Buffer
  readonly #bytesMax: number
  /** The last store key of each range by its first one. All texts have one character for each byte. */
  readonly #ranges = new sortedBtree.default<string, string>()
  readonly #records = new Map<string, string>()
  readonly #timesMs = { value: 0, cache: 0 }
  #sizeBytes = 0
  #savedCount = 0

  /** `fetch` returns what readAround() does. */
  constructor(fetch: (space: Space, key: Buffer) => Buffer, bytesMax: number) {
    this.#fetch = fetch
    this.#bytesMax = bytesMax
  }

  /** Returns false if the keys are so scattered that single records are faster. */
  load(space: Space, tenantId: TenantId, key: Buffer): boolean {
    const id = latin1Of(dataKey(prefixOf(space), tenantId, key))
    if (id <= (this.#ranges.getPairOrNextLower(id)?.[1] ?? '')) {
      this.#savedCount += 1
      return true
    }
    if (this.#sizeBytes > this.#bytesMax) {
      if (this.#savedCount < 0) return false
      this.#ranges.clear()
      this.#records.clear()
      this.#sizeBytes = this.#savedCount = 0
    }
    const { entries, first, last, timeMs } = rangeFormat.decode(this.#fetch(space, key))
    const [start, end] = [latin1Of(first), latin1Of(last)]
    this.#ranges.deleteRange(start, id, true)
    this.#ranges.set(start, end)
    this.#timesMs[space] = timeMs
    this.#savedCount -= HITS_PER_RANGE_MIN
    for (const one of entries) {
      const { size } = this.#records
      if (this.#records.set(latin1Of(one.key), latin1Of(one.value)).size > size)
        this.#sizeBytes += RECORD_BYTES + one.key.length + one.value.length
    }
    return true
  }

  /** Call this right after load(). Undefined if the key is missing or has expired. Throws if the record is damaged. */
  get(space: Space, tenantId: TenantId, key: Buffer, nowMs: number): RecordContent | undefined {
    const storeKey = dataKey(prefixOf(space), tenantId, key)
    const text = this.#records.get(latin1Of(storeKey))
    const record = text === undefined ? undefined : decodeRecord(storeKey, Buffer.from(text, 'latin1'))
    return record && !isExpired(record.expiresAtMs, Math.max(nowMs, this.#timesMs[space])) ? record : undefined
  }
}
