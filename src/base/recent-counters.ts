// Counters that only grow. Their values at the start of this period and of the one before show what is recent.

export class RecentCounters {
  readonly #length: number
  readonly #periodMs: number
  readonly #values: Float64Array
  #endMs: number

  constructor(length: number, periodMs: number, nowMs: number) {
    this.#length = length
    this.#periodMs = periodMs
    this.#values = new Float64Array(3 * length)
    this.#endMs = nowMs + periodMs
  }

  add(at: number, amount: number): void {
    this.#values[at] = (this.#values[at] ?? 0) + amount
  }

  turnTo(nowMs: number): void {
    if (nowMs < this.#endMs) return
    const isNext = nowMs < this.#endMs + this.#periodMs
    this.#values.copyWithin(this.#length, 0)
    if (!isNext) this.#values.copyWithin(this.#length, 0)
    this.#endMs = (isNext ? this.#endMs : nowMs) + this.#periodMs
  }

  totals(): number[] {
    return Array.from(this.#values.subarray(0, this.#length))
  }

  /** The growth of `count` counters together. */
  recent(nowMs: number, first: number, count = 1): number {
    this.turnTo(nowMs)
    let growth = 0
    for (let at = first; at < first + count; at += 1)
      growth += (this.#values[at] ?? 0) - (this.#values[2 * this.#length + at] ?? 0)
    return growth
  }

  perSecond(nowMs: number, at: number): number {
    return (this.recent(nowMs, at) * 1_000) / (nowMs - this.#endMs + 2 * this.#periodMs)
  }
}
