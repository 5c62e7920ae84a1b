// A sorted set has two trees. The first has the keys `score | member`, and the second has the members with their scores. A score is stored
// as 8 bytes that have the same order as the numbers.
import type { Collection } from '../../collections/collection.ts'
import type { Tree } from '../../collections/tree.ts'
import type { Call } from './call.ts'

const SCORE_BYTES = 8
const SIGN_BIT = 0x80
const scratch = Buffer.alloc(SCORE_BYTES)

export type Scored = readonly [member: string, score: number]

/** A bound of a range of scores or members. */
export interface Bound<Value> {
  readonly value: Value
  readonly isIncluded: boolean
}

function encodeScore(score: number): string {
  // Adding 0 turns -0 into 0.
  scratch.writeDoubleBE(score + 0)
  flip(score < 0)
  return scratch.toString('latin1')
}

export function decodeScore(text: string): number {
  scratch.write(text, 0, SCORE_BYTES, 'latin1')
  flip(text.charCodeAt(0) < SIGN_BIT)
  return scratch.readDoubleBE()
}

function flip(isNegative: boolean): void {
  if (isNegative) for (let at = 0; at < SCORE_BYTES; at += 1) scratch[at] = ~(scratch[at] ?? 0)
  else scratch[0] = (scratch[0] ?? 0) ^ SIGN_BIT
}

export class SortedSet {
  readonly #collection: Collection

  constructor(collection: Collection) {
    this.#collection = collection
  }

  static open(call: Call, key = ''): SortedSet {
    return new SortedSet(call.open(key, 'zset'))
  }

  get count(): number {
    return this.#byScore.count
  }

  get byMember(): Tree {
    return this.#collection.tree(1)
  }

  get #byScore(): Tree {
    return this.#collection.members
  }

  scoreOf(member: string): number | undefined {
    const score = this.byMember.get(member)
    return score === undefined ? undefined : decodeScore(score)
  }

  rankOf([member, score]: Scored): number {
    return this.#byScore.rankOf(encodeScore(score) + member)
  }

  set(member: string, score: number): void {
    const text = encodeScore(score)
    const previous = this.byMember.set(member, text)
    if (previous === text) return
    if (previous !== undefined) this.#byScore.delete(previous + member)
    this.#byScore.set(text + member, '')
  }

  delete(member: string): boolean {
    const score = this.byMember.delete(member)
    if (score !== undefined) this.#byScore.delete(score + member)
    return score !== undefined
  }

  *range(start = 0, end = this.count, isReversed = false): Generator<Scored> {
    for (const [key] of this.#byScore.range(start, end, isReversed)) yield [key.slice(SCORE_BYTES), decodeScore(key)]
  }

  deleteRange(start: number, end: number): void {
    if (this.#collection.isFasterToRefill(this.count, this.count - (end - start))) {
      const kept = [...this.range(0, start), ...this.range(end)]
      this.#collection.clear()
      for (const one of kept) this.set(...one)
      return
    }
    for (const [member] of this.range(start, end)) this.byMember.delete(member)
    this.#byScore.deleteRange(start, end)
  }

  /** The rank at which a range of scores begins or ends. */
  rankOfScore({ isIncluded, value }: Bound<number>, isEnd: boolean): number {
    const score = encodeScore(value)
    return isIncluded === isEnd ? this.#byScore.rankAfter(score) : this.#byScore.rankOf(score)
  }

  /** The same for a range of members, if all have the same score. A number stands for an end of the set. */
  rankOfMember({ isIncluded, value }: Bound<string | number>, isEnd: boolean): number {
    if (typeof value === 'number') return value < 0 ? 0 : this.count
    return this.byMember.rankOf(isIncluded === isEnd ? `${value}\0` : value)
  }
}
