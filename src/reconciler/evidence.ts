// The planner's memory between passes.
type EvidenceKind =
  | 'gone'
  | 'absent'
  | 'learner'
  | 'stalled'
  | 'snapshot'
  | 'attempts'
  | 'log'
  | 'files'
  | 'lost'
  | 'stuck'
  | 'dead'
  | 'uncreated'
  | 'failing'

interface Sighting {
  readonly kind: EvidenceKind
  readonly id: string
  readonly sinceMs: number
  readonly highest?: number
  readonly latest?: number
  readonly startCount?: number
}

/**
 * Remembers what earlier passes have seen. Some conditions only count if two observations some time apart agree and none in between
 * disagrees. This information is lost when the process restarts, which only causes a delay.
 */
export class Evidence {
  static readonly none = new Evidence(new Map(), 0)
  readonly #earlier: ReadonlyMap<string, Sighting>
  readonly #nowMs: number
  /** Observations of this pass. Anything that is not seen again is forgotten. */
  readonly #seen = new Map<string, Sighting>()

  private constructor(earlier: ReadonlyMap<string, Sighting>, nowMs: number) {
    this.#earlier = earlier
    this.#nowMs = nowMs
  }

  /** The evidence for the next pass at `nowMs`. */
  next(nowMs: number): Evidence {
    return new Evidence(this.#seen, nowMs)
  }

  /** Records that a condition is currently true. Returns true if an earlier pass has also seen it, at least `settleMs` ago. */
  see(kind: EvidenceKind, id: string, settleMs: number): boolean {
    const key = `${kind} ${id}`
    const sighting = this.#earlier.get(key) ?? { kind, id, sinceMs: this.#nowMs }
    this.#seen.set(key, sighting)
    return this.#earlier.has(key) && this.#nowMs - sighting.sinceMs >= settleMs
  }

  /** Records a measurement. Returns true if there are earlier ones, and it is higher than all of them. */
  isHighest(kind: EvidenceKind, id: string, value: number): boolean {
    const key = `${kind} ${id}`
    const before = this.#earlier.get(key)?.highest ?? value
    this.#seen.set(key, { kind, id, sinceMs: this.#nowMs, highest: Math.max(before, value) })
    return value > before
  }

  /** Records a measurement that rises from 0. Returns how often it has started to do so. */
  countStarts(kind: EvidenceKind, id: string, value: number): number {
    const key = `${kind} ${id}`
    const { latest = 0, startCount: before = 0 } = this.#earlier.get(key) ?? {}
    const isStart = value > 0 && (latest === 0 || value < latest)
    const startCount = before + Number(isStart)
    this.#seen.set(key, { kind, id, sinceMs: this.#nowMs, latest: value, startCount })
    return startCount
  }

  /** IDs of this kind that have been seen for longer than `ageMs`. */
  olderThan(kind: EvidenceKind, ageMs: number): string[] {
    return [...this.#seen.values()]
      .filter((sighting) => sighting.kind === kind && this.#nowMs - sighting.sinceMs > ageMs)
      .map((sighting) => sighting.id)
  }

  /** Whether any condition needs a second observation. */
  get isPending(): boolean {
    return this.#seen.size > 0
  }
}
