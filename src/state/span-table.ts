// The spans of the entries that this node has applied. They outlast the log, but are not part of the replicated state.
import type { Span } from '../contract/backup-stream.ts'

/** Each election adds two. */
const SPANS_MAX = 1_000

/** `timeMs` is the time of the state after its first entry. */
export type TimedSpan = Span & { readonly timeMs: number }

interface Point {
  readonly index: number
  readonly term: number
  readonly timeMs: number
}

export class SpanTable {
  /** Called when a span has begun. */
  onChange = (): void => {}
  #spans: TimedSpan[] = []
  /** The spans of entries that the state has lost and will apply again. They keep their tags, because a repair can change the hash. */
  #lost: readonly TimedSpan[] = []
  #last: (Omit<TimedSpan, 'through'> & { through: number }) | undefined

  /** Oldest first. */
  get all(): TimedSpan[] {
    return this.#last ? [...this.#spans, { ...this.#last }] : []
  }

  /** The state is at `point`, after a start or a snapshot. It may have lost entries, or have some that `known` lacks. */
  resume({ index, term, timeMs }: Point, known: readonly TimedSpan[] = this.all): void {
    this.#spans = known.filter(({ from }) => from <= index)
    // A state that was discarded may have had wrong hashes.
    this.#lost = index === 0 ? [] : known.filter(({ from, tag }) => from > index && tag !== '')
    const last = this.#spans.pop()
    const goesOn = last?.term === term && (last.tag[0] !== 'e' || last.timeMs === timeMs)
    this.#last = last && { ...last, through: goesOn ? index : Math.min(last.through, index - 1) }
    if (!goesOn) this.#begin({ from: index, through: index, term, timeMs, tag: '' })
  }

  /** Call this after each entry, with the time and the hash of the state. */
  note(index: number, term: number, timeMs: number, hash: number): void {
    const last = this.#last
    if (last === undefined) return
    if (last.term === term && (last.timeMs === timeMs || last.tag[0] !== 'e')) return void (last.through = index)
    const lost = this.#lost.find((span) => span.from === index && span.term === term && span.timeMs === timeMs)
    const tag = lost?.tag ?? `${last.term === term ? 'w' : 'e'}${(hash ^ timeMs) >>> 0}`
    this.#begin({ from: index, through: index, term, timeMs, tag })
  }

  #begin(span: TimedSpan): void {
    if (this.#last) this.#spans = [...this.#spans, this.#last].slice(1 - SPANS_MAX)
    this.#last = span
    this.onChange()
  }
}
