// The ways in which a thread finds a record without asking the node for just that one.
import type { Space } from '../contract/limits.ts'
import { ownExpiryOf } from '../state/collection-records.ts'
import { RecordRanges } from '../state/record-ranges.ts'
import type { ReadValue } from '../state/thread-reader.ts'
import type { Batch, Found } from './formats.ts'

/** A job that reads a snapshot asks for ranges after this many single keys. */
const SINGLE_COUNT_MAX = 256
/** Of its memory. */
const RANGES_SHARE = 1 / 4

export class RecordFinder {
  readonly #batch: Batch
  readonly #readValue: ReadValue | undefined
  readonly #ranges: RecordRanges | null
  #singleCount = 0

  constructor(batch: Batch, askAround: (space: Space, key: Buffer) => Buffer, readValue?: ReadValue) {
    const { isFrozen, batchLimits } = batch
    this.#batch = batch
    this.#readValue = isFrozen ? undefined : readValue
    this.#ranges =
      isFrozen || batchLimits.isLarge ? new RecordRanges(askAround, RANGES_SHARE * batchLimits.memoryBytesMax) : null
  }

  /** Whether it reads the store of a space itself. */
  serves(space: Space): boolean {
    return space === 'value' && this.#readValue !== undefined
  }

  /** Undefined if the node has to be asked, also if the record is damaged, because the node has to find that out itself. */
  find(space: Space, key: Buffer): Found | undefined {
    const { tenantId, nowMs } = this.#batch
    const isServed = this.serves(space)
    if (
      !isServed &&
      ((this.#singleCount += 1) <= SINGLE_COUNT_MAX || this.#ranges?.load(space, tenantId, key) !== true)
    )
      return undefined
    try {
      const record = isServed ? this.#readValue?.(tenantId, key, nowMs) : this.#ranges?.get(space, tenantId, key, nowMs)
      const { isCollection = false, isLost = false, payload = null, revision = 0 } = record ?? {}
      const expiresAtMs = record === undefined ? 0 : ownExpiryOf(record)
      return isLost ? undefined : { space, key, revision, value: payload, expiresAtMs, isLost, isCollection }
    } catch {
      return undefined
    }
  }
}
