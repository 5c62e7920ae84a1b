// The longest lists, sorted sets and streams of a tenant in one space, and how they have grown. Writes keep it current. It forgets the
// shorter ones and only remembers how long they can be, so it knows when a scan has to find them again.
import type { QueueHead } from '../../state/record-lists.ts'

const MINUTE_MS = 60_000
/** Growth is noted in steps of this length, and is unknown before one has passed. */
const STEP_MS = 5_000
/** The steps between the first and the last rise. A single burst can fall into two steps that follow each other. */
const GROWING_STEPS_MIN = 2
/** What is kept when the shorter ones are forgotten, which happens at twice as much. */
const KEPT_COUNT = 256
const KEPT_BYTES = 256 * 1024
/** The memory for a collection besides its name. */
const ENTRY_BYTES = 400
const FILTER_BITS = 4_096
const HASHED_BYTES_MAX = 24
/** Shorter than any collection. */
export const NONE = -1

export interface Ranked {
  /** The stored key, with one character for each byte. */
  readonly name: string
  type: QueueHead['type']
  /** NONE after it was deleted. A queue that runs empty is deleted, and keeps its history if it comes back soon. */
  members: number
  expiresAtMs: number
  /** All changes after this time are known. */
  readonly sinceMs: number
  /** For each recent step with a change: its number, and then the length before it. */
  readonly before: number[]
  /** It has shrunk twice, between a step and a minute apart. A cleanup now and then does not count. */
  isConsumed: boolean
  /** The first of these two times. */
  shrunkMs: number
}

type Length = Omit<QueueHead, 'key'>

export const longestFirst = (one: Ranked, other: Ranked): number =>
  other.members - one.members || (one.name < other.name ? -1 : 1)

export class LengthRanking {
  sizeBytes = 0
  readonly #all = new Map<string, Ranked>()
  /** Has the bit of each name that is here. */
  readonly #filter = new Uint8Array(FILTER_BITS / 8)
  readonly #sinceMs: number
  /** The longest that has been forgotten since the latest scan began. */
  #forgotten = NONE
  #everForgotten = NONE
  /** How long those can be that the scan has not reached yet. */
  #unscanned = Number.POSITIVE_INFINITY

  /** It must get all writes after `sinceMs`. */
  constructor(sinceMs: number) {
    this.#sinceMs = sinceMs
  }

  /** No collection that is missing here is longer. */
  get missingMax(): number {
    return Math.max(this.#forgotten, this.#unscanned)
  }

  /** Those that exist at `nowMs`, in any order. */
  at(nowMs: number): Ranked[] {
    return [...this.#all.values()].filter((one) => one.members !== NONE && (one.expiresAtMs || Infinity) > nowMs)
  }

  /** Much faster than turning the key into a name, which every write of a string would otherwise pay for. */
  mayHave(key: Uint8Array): boolean {
    const bit = bitOf(key)
    return ((this.#filter[bit >> 3] ?? 0) & (1 << (bit & 7))) !== 0
  }

  /** `length` is null if the key is gone or has another type. */
  onWrite(name: string, length: Length | null, isNew: boolean, timeMs: number): void {
    const known = this.#all.get(name)
    const step = Math.floor(timeMs / STEP_MS)
    if (known !== undefined) {
      const { before } = known
      if (step > (before.at(-2) ?? NONE)) {
        while ((before[0] ?? step) < step - MINUTE_MS / STEP_MS) before.splice(0, 2)
        before.push(step, Math.max(0, known.members))
      }
      if ((length?.members ?? NONE) < known.members) {
        if (timeMs - known.shrunkMs > MINUTE_MS) known.shrunkMs = timeMs
        else if (timeMs - known.shrunkMs >= STEP_MS) known.isConsumed = true
      }
      known.members = length?.members ?? NONE
      known.type = length?.type ?? known.type
      known.expiresAtMs = length?.expiresAtMs ?? 0
    } else if (length !== null) this.#add(name, length, isNew ? 0 : timeMs, isNew ? [step, 0] : [])
  }

  beginScan(): void {
    this.#unscanned = this.missingMax
    this.#forgotten = NONE
  }

  /** The key must not have been written since it was read. */
  onScanned(name: string, length: Length, nowMs: number): void {
    // A write would have added one that is too long to be forgotten.
    if (!this.#all.has(name)) this.#add(name, length, length.members > this.#everForgotten ? this.#sinceMs : nowMs, [])
  }

  endScan(): void {
    this.#unscanned = NONE
  }

  #add(name: string, { expiresAtMs, members, type }: Length, sinceMs: number, before: number[]): void {
    if (members <= this.#forgotten) return
    this.#keep({ name, type, members, expiresAtMs, sinceMs, before, isConsumed: false, shrunkMs: 0 })
    if (this.#all.size < 2 * KEPT_COUNT && this.sizeBytes < 2 * KEPT_BYTES) return
    const sorted = [...this.#all.values()].sort(longestFirst)
    this.#all.clear()
    this.#filter.fill(0)
    this.sizeBytes = 0
    for (const one of sorted) {
      if (this.#all.size === KEPT_COUNT || this.sizeBytes >= KEPT_BYTES) {
        this.#forgotten = Math.max(this.#forgotten, one.members)
        this.#everForgotten = Math.max(this.#everForgotten, one.members)
        return
      }
      this.#keep(one)
    }
  }

  #keep(one: Ranked): void {
    const bit = bitOf(one.name)
    this.#filter[bit >> 3] = (this.#filter[bit >> 3] ?? 0) | (1 << (bit & 7))
    this.#all.set(one.name, one)
    this.sizeBytes += ENTRY_BYTES + one.name.length
  }
}

function bitOf(key: string | Uint8Array): number {
  let hash = key.length
  for (let at = Math.max(0, key.length - HASHED_BYTES_MAX); at < key.length; at += 1)
    hash = (31 * hash + (typeof key === 'string' ? key.charCodeAt(at) : (key[at] ?? 0))) & (FILTER_BITS - 1)
  return hash
}

/** How much the length has changed in the last minute. Extrapolated if less of it is known, and null if hardly anything is. */
export function growthOf({ before, members, sinceMs }: Ranked, nowMs: number): number | null {
  const knownMs = Math.min(MINUTE_MS, nowMs - sinceMs)
  if (knownMs < STEP_MS) return null
  const firstStep = Math.round((nowMs - MINUTE_MS) / STEP_MS)
  const at = before.findIndex((step, index) => index % 2 === 0 && step >= firstStep)
  return at === -1 ? 0 : Math.round(((members - (before[at + 1] ?? 0)) * MINUTE_MS) / knownMs)
}

/** Whether it grew over several steps of the last minute, and has not paused for longer than it grew. A single burst does not count. */
export function keepsGrowing(ranked: Ranked, nowMs: number): boolean {
  const { before, members } = ranked
  const nowStep = Math.floor(nowMs / STEP_MS)
  const risingSteps = before.filter((step, at) => {
    const isRecentStep = at % 2 === 0 && step >= nowStep - MINUTE_MS / STEP_MS
    return isRecentStep && (before[at + 3] ?? members) > (before[at + 1] ?? 0)
  })
  const lastStep = risingSteps.at(-1) ?? nowStep
  const spanSteps = lastStep - (risingSteps[0] ?? nowStep)
  return spanSteps >= GROWING_STEPS_MIN && nowStep - lastStep <= spanSteps && (growthOf(ranked, nowMs) ?? 0) > 0
}
