// Two checksums, used to detect replicas that have diverged and stores whose content has been damaged.
//
// rolling hash: covers every change in log order. It is the same on all replicas at the same index, however the entries were batched.
// content sum:  covers the current content of the store except the meta records, in any order. A scan of the store must give the same sum.
import { crc32 } from 'node:zlib'
import { PREFIXES, isMarker } from '../storage/keyspace.ts'
import type { StoreEntry } from '../storage/ordered-store.ts'
import { decodeRecord, recordChecksum } from '../storage/record.ts'

/** Number of entries between two checkpoints of the rolling hash. */
export const STATE_HASH_INTERVAL = 256
const CHECKPOINT_COUNT_MAX = 64

/**
 * The rolling hash after an outdated command (see outdated-state.ts). Some replicas have applied it with an earlier release, which calculated
 * the hash in a different way, so the hash starts again with the next command.
 */
export const OUTDATED_STATE_HASH = 0x6f_6c_64_21

/** Adds a checksum to `sum`. The result is an unsigned 32-bit number. */
export function addToSum(sum: number, checksum: number): number {
  return (sum + checksum) >>> 0
}

/** Removes a checksum from `sum`. */
export function takeFromSum(sum: number, checksum: number): number {
  return (sum - checksum) >>> 0
}

/** The checksum of a key without a value, as used in the expiry index. */
export function markerChecksum(key: Uint8Array): number {
  return crc32(key)
}

/** The rolling hash at the latest multiples of STATE_HASH_INTERVAL. */
export class HashCheckpoints {
  readonly #hashes = new Map<number, number>()

  /** `hash` is the rolling hash after the entry at `index`. */
  record(index: number, hash: number): void {
    if (index % STATE_HASH_INTERVAL !== 0) return
    this.#hashes.set(index, hash)
    this.#hashes.delete(index - CHECKPOINT_COUNT_MAX * STATE_HASH_INTERVAL)
  }

  at(index: number): number | undefined {
    return this.#hashes.get(index)
  }
}

/** Computes the content sum of a store, to compare it with the sum that was updated with each write. */
export class ContentAudit {
  #sum = 0

  get sum(): number {
    return this.#sum
  }

  /** Verifies a record and adds it to the sum. Throws InsiError RECORD_CORRUPT. */
  add({ key, value }: StoreEntry): void {
    if (isMarker(key)) {
      this.#sum = addToSum(this.#sum, markerChecksum(key))
      return
    }
    decodeRecord(key, value)
    if (key[0] !== PREFIXES.meta) this.#sum = addToSum(this.#sum, recordChecksum(value))
  }
}
