// A limited number of token buckets. Each fills at its rate up to its burst. A request takes one token, or several if it does several
// things. A rejected request takes none, so that clients that ask too often still get their full rate.

/** Sums of fractions can end up slightly below a whole number. */
const TOLERANCE = 1e-9

const MS_PER_SECOND = 1_000

interface Bucket {
  rate: number
  burst: number
  level: number
  updatedMs: number
}

export interface BucketsOptions {
  readonly entriesMax: number
  /** Initial level of a new bucket: full, or as if it had been empty at the time of the last restart or cleanup. */
  readonly unknown: 'full' | 'empty'
  /** A bucket that has not been used for this long is treated as full. */
  readonly idleMsMax: number
}

export interface Granted {
  readonly granted: number
  /** 0 if all tokens were granted, otherwise the time in milliseconds until the next token is available. */
  readonly waitMs: number
}

/** How long a bucket needs for that many tokens. */
export function fillMsOf(tokens: number, rate: number): number {
  return (tokens / rate) * MS_PER_SECOND
}

export class TokenBuckets<K> {
  readonly #options: BucketsOptions
  readonly #buckets = new Map<K, Bucket>()
  /** In the worst case, new buckets were empty at this time. */
  #emptyAtMs = Number.NEGATIVE_INFINITY

  constructor(options: BucketsOptions) {
    this.#options = options
  }

  get size(): number {
    return this.#buckets.size
  }

  /** Drops all buckets. With `unknown: 'empty'`, all buckets are treated as empty at `sinceMs`. */
  restart(sinceMs: number): void {
    this.#buckets.clear()
    this.#emptyAtMs = sinceMs
  }

  /**
   * Takes `count` tokens and returns 0 if there are `needed`. The rest is owed: later requests wait until the bucket has made up for it.
   * Otherwise takes none and returns the time in milliseconds until there would be enough, even if `burst` is too small for that.
   * `rate` is in tokens per second.
   */
  take(key: K, rate: number, burst: number, nowMs: number, count = 1, needed = count): number {
    const bucket = this.#filled(key, rate, burst, nowMs)
    if (bucket.level < needed - TOLERANCE) return fillMsOf(needed - bucket.level, rate)
    bucket.level -= count
    return 0
  }

  /** Takes as many of `wanted` tokens as there are, with the `overdraft` that may be owed. */
  grant(key: K, rate: number, burst: number, nowMs: number, wanted: number, overdraft = 0): Granted {
    const bucket = this.#filled(key, rate, burst, nowMs)
    const granted = Math.min(wanted, Math.max(0, Math.floor(bucket.level + overdraft + TOLERANCE)))
    bucket.level -= granted
    return { granted, waitMs: granted < wanted ? fillMsOf(1 - bucket.level - overdraft, rate) : 0 }
  }

  #filled(key: K, rate: number, burst: number, nowMs: number): Bucket {
    const bucket = this.#buckets.get(key)
    if (bucket === undefined) return this.#create(key, rate, burst, nowMs)
    const elapsedMs = nowMs - bucket.updatedMs
    if (elapsedMs >= this.#options.idleMsMax) bucket.level = burst
    // Apply a changed rate retroactively, so that it takes effect immediately.
    const level = Math.min(burst, bucket.level + (elapsedMs * rate) / MS_PER_SECOND)
    // After the burst has been lowered, many times as many tokens may be owed. Making up for all of them could take minutes.
    bucket.level = burst < bucket.burst ? Math.max(-burst, level) : level
    bucket.updatedMs = nowMs
    bucket.rate = rate
    bucket.burst = burst
    return bucket
  }

  #create(key: K, rate: number, burst: number, nowMs: number): Bucket {
    if (this.#buckets.size >= this.#options.entriesMax) this.#makeRoom(nowMs)
    const filled = this.#options.unknown === 'full' ? burst : ((nowMs - this.#emptyAtMs) * rate) / MS_PER_SECOND
    const bucket: Bucket = { rate, burst, level: Math.min(burst, filled), updatedMs: nowMs }
    this.#buckets.set(key, bucket)
    return bucket
  }

  /** Drops the buckets that are full again. If that is not enough, also drops the older half of the rest. */
  #makeRoom(nowMs: number): void {
    const { entriesMax, idleMsMax } = this.#options
    for (const [key, { level, rate, burst, updatedMs }] of this.#buckets) {
      const elapsedMs = nowMs - updatedMs
      if (elapsedMs >= idleMsMax || level + (elapsedMs * rate) / MS_PER_SECOND >= burst) this.#buckets.delete(key)
    }
    let excess = this.#buckets.size - Math.floor(entriesMax / 2)
    if (excess <= 0) return
    this.#emptyAtMs = nowMs
    for (const key of this.#buckets.keys()) {
      this.#buckets.delete(key)
      excess -= 1
      if (excess === 0) return
    }
  }
}
