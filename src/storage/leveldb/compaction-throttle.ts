// Slows down writes while LevelDB is behind with its compactions. Left alone, it lets twelve tables accumulate in the first level, and then
// stops all writes for seconds. On a disk without much free space, writes wait much earlier, so that each compaction fits into the reserved
// space (../disk-space.ts).
import { delay, systemClock } from '../../base/clock.ts'
import { FIRST_LEVEL_TABLES_MIN, diskSpaceOf, diskThresholds, firstLevelBytesMax } from '../disk-space.ts'
import type { WriteOp } from '../ordered-store.ts'
import { levelSizes } from './level-figures.ts'

const POLL_INTERVAL_MS = 10
const PROBE_INTERVAL_MS = 1_000
/** LevelDB compacts the second level when it exceeds 10 MiB. Up to three times as much is merged with the first level. */
const SECOND_LEVEL_BYTES_MAX = 30 * 1024 * 1024

/** Writes are slowed down long before the node is short of space, because the first large compaction may still be in progress. */
const SLOW_FACTOR = 4

/** From this many tables in the first level, each MiB waits. Every further table doubles the wait. */
const BRAKING_TABLES_MIN = 8
const BRAKE_MS_PER_MIB = 30
const BRAKE_MS_MAX = 1_000

export class CompactionThrottle {
  readonly #directory: string
  readonly #bufferBytes: number
  readonly #stats: () => string
  readonly #probe: () => Promise<void>
  #uncheckedBytes = 0

  /** `stats` returns the property leveldb.stats. `probe` rejects if the database has failed, because compactions then never end. */
  constructor(directory: string, bufferBytes: number, stats: () => string, probe: () => Promise<void>) {
    this.#directory = directory
    this.#bufferBytes = bufferBytes
    this.#stats = stats
    this.#probe = probe
  }

  /** Whether everything can be compacted without needing more space than is reserved. */
  get isSettled(): boolean {
    const [, second] = levelSizes(this.#stats())
    return !this.#isFirstLevelBehind && (second?.sizeBytes ?? 0) <= SECOND_LEVEL_BYTES_MAX
  }

  /** LevelDB does not compact fewer tables than its minimum by itself, however large they are, so waiting for it would never end. */
  get #isFirstLevelBehind(): boolean {
    const [first = { sizeBytes: 0, tableCount: 0 }] = levelSizes(this.#stats())
    return first.tableCount >= FIRST_LEVEL_TABLES_MIN && first.sizeBytes > firstLevelBytesMax(this.#bufferBytes)
  }

  /** Resolves when `ops` can be written. */
  async beforeWrite(ops: readonly WriteOp[]): Promise<void> {
    for (const op of ops) this.#uncheckedBytes += op.key.length + (op.type === 'put' ? op.value.length : 0)
    if (this.#uncheckedBytes < this.#bufferBytes / 8) return
    const sizeMiB = this.#uncheckedBytes / 2 ** 20
    this.#uncheckedBytes = 0
    for (let waitedMs = 0; waitedMs < this.#brakeMs(sizeMiB); waitedMs += POLL_INTERVAL_MS)
      await delay(systemClock, POLL_INTERVAL_MS)
    for (let waitedMs = 0; await this.#mustWait(); waitedMs += POLL_INTERVAL_MS) {
      if (waitedMs % PROBE_INTERVAL_MS === 0) await this.#probe()
      await delay(systemClock, POLL_INTERVAL_MS)
    }
  }

  #brakeMs(sizeMiB: number): number {
    const extraCount = (levelSizes(this.#stats())[0]?.tableCount ?? 0) - BRAKING_TABLES_MIN
    return extraCount < 0 ? 0 : Math.min(BRAKE_MS_MAX, sizeMiB * BRAKE_MS_PER_MIB * 2 ** extraCount)
  }

  async #mustWait(): Promise<boolean> {
    if (!this.#isFirstLevelBehind) return false
    const space = await diskSpaceOf(this.#directory)
    return space !== null && space.freeBytes < SLOW_FACTOR * diskThresholds(space.sizeBytes).shortBytes
  }
}
