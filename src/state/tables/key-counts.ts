// Keeps the number of keys of each database current. The node adds up all changes since it loaded the state. What was there before is
// counted once, unless noted-key-counts.ts has it. See ../key-totals.ts.
import { RecentMap } from '../../base/recent-map.ts'
import { DATA_KEY_OFFSET, PREFIXES, tenantIdOfKey } from '../../storage/keyspace.ts'
import type { Space, TenantId } from '../commands/commands.ts'
import { DATABASE_COUNT, MARK, TEXT_END_BYTE } from '../database-keys.ts'
import type { EntryWrites } from '../pending-writes.ts'
import { StagedMap } from './staged-map.ts'

export interface Tally {
  readonly keyCount: number
  /** Keys that have a TTL of their own, and the sum of the times at which they expire. */
  readonly ttlCount: number
  readonly expirySumMs: bigint
}

export const NO_KEYS: Tally = { keyCount: 0, ttlCount: 0, expirySumMs: 0n }

/** Adds or subtracts a key whose own TTL ends at `expiresAtMs`. Null changes nothing. */
export function withKey(tally: Tally, expiresAtMs: number | null, sign: 1 | -1): Tally {
  if (expiresAtMs === null) return tally
  const { expirySumMs, keyCount, ttlCount } = tally
  if (expiresAtMs === 0) return { keyCount: keyCount + sign, ttlCount, expirySumMs }
  // A record only stores whole milliseconds.
  const changeMs = BigInt(sign * Math.floor(expiresAtMs))
  return { keyCount: keyCount + sign, ttlCount: ttlCount + sign, expirySumMs: expirySumMs + changeMs }
}

export const combined = (one: Tally, other: Tally, sign: 1 | -1): Tally => ({
  keyCount: one.keyCount + sign * other.keyCount,
  ttlCount: one.ttlCount + sign * other.ttlCount,
  expirySumMs: one.expirySumMs + BigInt(sign) * other.expirySumMs,
})

export const isEmpty = (tally: Tally): boolean =>
  tally.keyCount === 0 && tally.ttlCount === 0 && tally.expirySumMs === 0n

/** Keys are counted by section. In each space, a tenant has one for the marked keys of each database, and one for text. */
export type Section = number
const SECTIONS_PER_SPACE = DATABASE_COUNT + 1
/** How many counted sections are remembered. Any others have to be counted again. */
const COUNTED_SECTIONS_MAX = 100_000

const firstSectionOf = (tenantId: TenantId, isCache: boolean): Section =>
  (2 * tenantId + Number(isCache)) * SECTIONS_PER_SPACE

export const tenantIdOfSection = (section: Section): TenantId => Math.floor(section / (2 * SECTIONS_PER_SPACE))

const sectionsOf = (tenantId: TenantId, space: Space): Section[] =>
  Array.from({ length: SECTIONS_PER_SPACE }, (_, at) => firstSectionOf(tenantId, space === 'cache') + at)

/** Undefined for records that are not keys, such as pages. */
export function sectionOf(storeKey: Buffer): Section | undefined {
  const first = firstSectionOf(tenantIdOfKey(storeKey), storeKey[0] === PREFIXES.cache)
  const mark = storeKey[DATA_KEY_OFFSET] ?? 0
  if (mark < TEXT_END_BYTE) return first + DATABASE_COUNT
  const number = storeKey[DATA_KEY_OFFSET + 1] ?? DATABASE_COUNT
  return mark === MARK && number < DATABASE_COUNT ? first + number : undefined
}

export class KeyCounts {
  /** Whether countMissing() is running, and how many requests are waiting for a count. */
  readonly background = { isRunning: false, waitingCount: 0 }
  readonly #changes = new StagedMap<Section, Tally>()
  readonly #initial = new RecentMap<Section, Promise<Tally>>(COUNTED_SECTIONS_MAX)
  /** The initial tallies that takeCounted() has not returned yet. */
  readonly #counted = new Map<Section, Tally>()

  /** The times are those of the key's own TTL, or null if it has no record. `tx` is null for a change that cannot be rolled back. */
  change(tx: EntryWrites | null, storeKey: Buffer, beforeMs: number | null, afterMs: number | null): void {
    const section = beforeMs === afterMs ? undefined : sectionOf(storeKey)
    if (section === undefined) return
    if (tx?.writes.isTentative === true) tx.writes.onRollback(this.#changes.undoOf(section))
    const tally = withKey(withKey(this.#changes.get(section) ?? NO_KEYS, beforeMs, -1), afterMs, 1)
    if (isEmpty(tally)) this.#changes.delete(section)
    else this.#changes.set(section, tally)
  }

  commit(): void {
    this.#changes.commit()
  }

  /** How the sections have changed since the state was loaded. */
  changesIn(tenantId: TenantId, space: Space, withStaged: boolean): ReadonlyMap<Section, Tally | undefined> {
    const changeOf = (section: Section) =>
      withStaged ? this.#changes.get(section) : this.#changes.getCommitted(section)
    return new Map(sectionsOf(tenantId, space).map((section) => [section, changeOf(section)]))
  }

  /** What a section had when the state was loaded. Unless that is known or being counted, `count` is called at once. */
  initial(section: Section, count: () => Promise<Tally>): Promise<Tally> {
    const known = this.#initial.get(section)
    if (known !== undefined) return known
    const counted = count()
    this.#initial.set(section, counted)
    counted.then(
      (tally) => this.#counted.size < COUNTED_SECTIONS_MAX && this.#counted.set(section, tally),
      () => this.#initial.delete(section),
    )
    return counted
  }

  /** Whether the next call of takeCounted() returns the section. */
  isCounted(section: Section): boolean {
    return this.#counted.has(section)
  }

  /** The sections that have been counted since the last call, with all their changes. */
  takeCounted(): Map<Section, Tally> {
    const tallies = new Map<Section, Tally>()
    for (const [section, initial] of this.#counted)
      tallies.set(section, combined(initial, this.#changes.get(section) ?? NO_KEYS, 1))
    this.#counted.clear()
    return tallies
  }

  /** What has changed since the last commit. */
  *stagedChanges(): Iterable<readonly [Section, Tally]> {
    for (const [section, tally = NO_KEYS] of this.#changes.staged())
      yield [section, combined(tally, this.#changes.getCommitted(section) ?? NO_KEYS, -1)]
  }

  remove(tenantId: TenantId): void {
    for (const space of ['value', 'cache'] as const)
      for (const section of sectionsOf(tenantId, space)) this.#initial.delete(section)
  }
}
