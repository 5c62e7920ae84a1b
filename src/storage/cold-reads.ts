// Keeps the main thread from waiting for the disk. It is not known in advance whether a lookup will find its blocks in memory, so each one
// is timed. After a few slow ones, the store counts as cold for a while, and records are fetched in other threads before they are read.
//
//   warm ──── slow lookups ────► cold ──── some time has passed ────► warm, but the next slow lookup is enough
import { Fifo } from '../base/fifo.ts'
import { latin1Of } from '../base/latin1.ts'

/** Work that has waited for this long lets the node do something else. */
export const WAIT_MS_MAX = 5

/** A lookup in memory takes less than this, plus the time to copy its value. */
const WARM_MS = 0.05
const COPIED_BYTES_PER_MS = 256 * 1024
/** The store is cold when lookups have taken this much longer. Faster ones make up for it. */
const DEBT_MS_MAX = 2
/** A busy machine interrupts a lookup now and then, so a single one only counts for this much, unless it takes very long. */
const LOOKUP_DEBT_MS_MAX = 1
const VERY_LONG_MS = 20
/** The lookups that find out whether the store is still cold take this share of the time. */
const PROBING_SHARE = 1 / 50
const COLD_MS = { min: 250, max: 5_000 }

/** Half of libuv's pool, which also writes the log. */
const THREADS_MAX = 8
const KEYS_PER_STEP = 4
/** Of the records that readAhead() fetches. */
const AHEAD_BYTES_MAX = 8 * 1024 * 1024

/** The read would probably wait for the disk. Fetch the keys, and repeat it. */
export class NotFetched extends Error {
  readonly storeKeys: Uint8Array[]
  /** The keys include all pieces of a string. */
  isWholeString = false

  constructor(storeKey: Uint8Array) {
    super('the record has not been fetched')
    this.storeKeys = [storeKey]
  }
}

const NO_KEYS: ReadonlySet<string> = new Set()
/** Null outside of withoutWaiting(). */
let fetchedKeys: ReadonlySet<string> | null = null

/** Calls `work`, in which a cold store throws NotFetched instead of looking up any key but those in `fetched`. */
export function withoutWaiting<Argument, Result>(
  work: (argument: Argument) => Result,
  argument: Argument,
  fetched = NO_KEYS,
): Result {
  const outer = fetchedKeys
  fetchedKeys = fetched
  try {
    return work(argument)
  } finally {
    fetchedKeys = outer
  }
}

export interface ColdStore {
  readonly monotonicMs: () => number
  /** Whether the store has a copy of the record, and needs no lookup. */
  readonly isKept: (storeKey: Uint8Array) => boolean
  /** Reads records in another thread, so that the next lookup finds them in memory. Resolves with their size. */
  readonly load: (storeKeys: readonly Uint8Array[]) => Promise<number>
}

export class ColdReads {
  /** How long lookups have held up this thread while the store was cold. Only differences have a meaning. */
  waitedMs = 0
  fetchedCount = 0
  readonly #store: ColdStore
  #debtMs = 0
  /** 0 while the store is warm. */
  #coldUntilMs = 0
  #threadCount = 0
  /** The steps that wait for a thread. Their owners take turns in the order of this map. */
  readonly #waiting = new Map<number, Fifo<() => void>>()

  constructor(store: ColdStore) {
    this.#store = store
  }

  get isCold(): boolean {
    if (this.#coldUntilMs !== 0 && this.#store.monotonicMs() >= this.#coldUntilMs) this.#coldUntilMs = 0
    return this.#coldUntilMs !== 0
  }

  /** The store makes every lookup through this. */
  lookUp(storeKey: Uint8Array, read: (storeKey: Uint8Array) => Buffer | undefined): Buffer | undefined {
    if (fetchedKeys !== null && this.isCold && !fetchedKeys.has(latin1Of(storeKey))) throw new NotFetched(storeKey)
    const startMs = this.#store.monotonicMs()
    const value = read(storeKey)
    const endMs = this.#store.monotonicMs()
    const extraMs = endMs - startMs - WARM_MS - (value?.length ?? 0) / COPIED_BYTES_PER_MS
    this.#debtMs = within(this.#debtMs + Math.min(extraMs, LOOKUP_DEBT_MS_MAX), { min: 0, max: DEBT_MS_MAX })
    if (extraMs > 0 && (this.#debtMs === DEBT_MS_MAX || extraMs >= VERY_LONG_MS))
      this.#coldUntilMs = endMs + within(extraMs / PROBING_SHARE, COLD_MS)
    if (extraMs > 0 && this.#coldUntilMs !== 0) this.waitedMs += extraMs
    return value
  }

  /**
   * Brings records into memory, until it has read about `sizeBytesMax`. Resolves with the keys that it has dealt with, which include the
   * first. Never rejects: the lookup that follows gets the same error.
   */
  async fetch(
    storeKeys: readonly Uint8Array[],
    owner: number,
    sizeBytesMax: number,
    onStep?: () => void,
  ): Promise<Uint8Array[]> {
    const missing = storeKeys.filter((storeKey) => !this.#store.isKept(storeKey))
    let begunCount = 0
    let sizeBytes = 0
    const loadInSteps = async (): Promise<void> => {
      while (begunCount < missing.length && sizeBytes < sizeBytesMax) {
        const step = missing.slice(begunCount, (begunCount += KEYS_PER_STEP))
        await this.#takeThread(owner)
        const loadedBytes = await this.#store.load(step).catch(() => 0)
        sizeBytes += loadedBytes
        this.fetchedCount += step.length
        this.#passThread()
        onStep?.()
      }
    }
    const jobStreamCount = Math.min(THREADS_MAX, Math.ceil(missing.length / KEYS_PER_STEP))
    await Promise.all(Array.from({ length: jobStreamCount }, loadInSteps))
    const left = new Set(missing.slice(begunCount))
    return storeKeys.filter((storeKey) => !left.has(storeKey))
  }

  #takeThread(owner: number): Promise<void> | undefined {
    if (this.#threadCount < THREADS_MAX) return void (this.#threadCount += 1)
    const steps = this.#waiting.get(owner) ?? new Fifo()
    this.#waiting.set(owner, steps)
    return new Promise((resolve) => steps.push(resolve))
  }

  #passThread(): void {
    const [next] = this.#waiting
    if (next === undefined) return void (this.#threadCount -= 1)
    const [owner, steps] = next
    steps.shift()?.()
    this.#waiting.delete(owner)
    if (steps.length > 0) this.#waiting.set(owner, steps)
  }
}

/**
 * Call this before reading many records without a pause, and wait for the promise, if any. It looks them up for as long as the store is warm,
 * and fetches the rest.
 */
export function readAhead(
  store: { readonly coldReads?: ColdReads | undefined; get(storeKey: Uint8Array): unknown },
  storeKeys: readonly Uint8Array[],
  owner: number,
  onStep?: () => void,
): Promise<unknown> | undefined {
  const { coldReads } = store
  if (coldReads === undefined || storeKeys.length <= KEYS_PER_STEP) return undefined
  for (const [at, storeKey] of storeKeys.entries()) {
    if (coldReads.isCold) return coldReads.fetch(storeKeys.slice(at), owner, AHEAD_BYTES_MAX, onStep)
    store.get(storeKey)
  }
  return undefined
}

export const waitedMsOf = (coldReads: ColdReads | undefined): number => coldReads?.waitedMs ?? 0

const within = (value: number, { max, min }: { readonly min: number; readonly max: number }): number =>
  Math.min(max, Math.max(min, value))
