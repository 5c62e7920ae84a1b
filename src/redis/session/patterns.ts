// The patterns that a connection has subscribed to. A channel is only compared with those whose clue it has.
import { latin1OfTopic } from '../../services/streams/events/binary-topics.ts'
import { ClueIndex, cluesOf } from '../../services/streams/events/clue-index.ts'
import type { Clue } from '../../services/streams/events/clue-index.ts'
import { channelGlobOf, literalsOf, spend } from '../protocol/glob.ts'
import type { Effort } from '../protocol/glob.ts'

/** If fewer patterns share a clue, it is not worth looking for a rarer one. */
const CROWD_COUNT = 4
/** Trying a pattern takes about as long as comparing this many characters. */
const PATTERN_EFFORT = 8

interface Pattern {
  readonly name: string
  readonly clue: Clue
  /** Older ones have lower numbers. */
  readonly number: number
  readonly matches: (latin1: string, effort: Effort) => boolean
}

export class Patterns {
  /** The names have the form of topics. */
  readonly byName = new Map<string, Pattern>()
  #index: ClueIndex<Pattern> | undefined
  #addedCount = 0

  /** `othersWith` says how many connections use a clue. Returns the pattern's clue, unless this connection already uses it. */
  add(name: string, othersWith: (clue: Clue) => number): Clue | undefined {
    const index = (this.#index ??= new ClueIndex())
    const latin1 = latin1OfTopic(name)
    let [clue, leastCount] = ['', Number.POSITIVE_INFINITY]
    for (const one of cluesOf(literalsOf(latin1))) {
      const count = index.countOf(one) + othersWith(one)
      if (count < leastCount) [clue, leastCount] = [one, count]
      if (count < CROWD_COUNT) break
    }
    const pattern = { name, clue, number: (this.#addedCount += 1), matches: channelGlobOf(latin1) }
    this.byName.set(name, pattern)
    index.add(clue, pattern)
    return index.countOf(clue) === 1 ? clue : undefined
  }

  /** Returns the pattern's clue, if this connection no longer uses it. */
  delete(name: string): Clue | undefined {
    const pattern = this.byName.get(name)
    if (pattern === undefined) return undefined
    this.byName.delete(name)
    this.#index?.delete(pattern.clue, pattern)
    return this.#index?.countOf(pattern.clue) === 0 ? pattern.clue : undefined
  }

  clear(): void {
    this.byName.clear()
    this.#index = undefined
  }

  /** The names of those that match, the oldest first. Null if `effort` is not enough. */
  matching(topic: string, effort: Effort): readonly string[] | null {
    if (this.#index === undefined) return []
    const latin1 = latin1OfTopic(topic)
    const candidates = this.#index.find(latin1)
    try {
      spend(effort, this.#index.lastCost + PATTERN_EFFORT * candidates.length)
      const found = candidates.filter(({ matches }) => matches(latin1, effort))
      return found.toSorted((one, other) => one.number - other.number).map(({ name }) => name)
    } catch {
      return null
    }
  }
}
