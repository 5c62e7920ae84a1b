// Counts the keys that `import` stores. A key counts once, however often the input repeats it.
import { entriesText } from '../output.ts'
import { idOfKey } from './import-entry.ts'
import type { PlacedEntry } from './import-entry.ts'
import type { Target } from './import-target.ts'
import { KeyMarks } from './key-marks.ts'

const STORED = 1
/** It was stored, but a later entry for it has expired. */
const EXPIRED = 2

const wasOrWere = (count: number): string => (count === 1 ? 'was' : 'were')

export class Tally {
  keyCount = 0
  /** Keys that existed before the import. */
  replacedCount = 0
  /** Entries that have overwritten an earlier one. */
  repeatedCount = 0
  /** Keys that were deleted because their last entry has expired. */
  deletedCount = 0
  #expiredCount = 0
  #firstRepeat = ''
  readonly #marks: KeyMarks | undefined
  readonly #target: Target

  constructor(target: Target, { mayRepeat }: { readonly mayRepeat: boolean }) {
    this.#target = target
    this.#marks = mayRepeat ? new KeyMarks() : undefined
  }

  /**
   * Counts a batch, in which the entries of each key are in order. `existing` are those whose key existed before the batch. Returns
   * the expired entries whose key must be deleted, because it has the value of an earlier entry.
   */
  count(
    entries: readonly PlacedEntry[],
    stored: ReadonlySet<PlacedEntry>,
    existing: ReadonlySet<PlacedEntry>,
  ): PlacedEntry[] {
    const expired = new Map<string, PlacedEntry>()
    for (const entry of entries) {
      const id = this.#marks === undefined ? '' : idOfKey(entry)
      if (stored.has(entry)) {
        const previous = this.#marks?.set(id, STORED) ?? 0
        if (previous === STORED) this.#repeat(entry)
        else this.keyCount += 1
        if (previous === EXPIRED) this.deletedCount -= 1
        if (previous === 0 && existing.has(entry)) this.replacedCount += 1
        expired.delete(id)
      } else if (this.#target.hasExpired(entry)) {
        this.#expiredCount += 1
        if (this.#marks?.get(id) !== STORED) continue
        this.#marks.set(id, EXPIRED)
        this.#repeat(entry)
        this.keyCount -= 1
        this.deletedCount += 1
        expired.set(id, entry)
      }
    }
    return [...expired.values()]
  }

  /** Corrects the counts if the keys that `count` has returned could not be deleted. */
  keep(expired: readonly PlacedEntry[]): void {
    this.keyCount += expired.length
    this.deletedCount -= expired.length
  }

  /** What the import has done besides adding keys. */
  changeLines(): string[] {
    const { deletedCount, replacedCount } = this
    const keys = deletedCount === 1 ? '1 key' : `${deletedCount} keys`
    return [
      ...(replacedCount === 0 ? [] : [`Replaced ${entriesText(replacedCount)} that already existed.`]),
      ...(deletedCount === 0 ? [] : [`Deleted ${keys} whose last entry had expired.`]),
    ]
  }

  warnings(): string[] {
    const [repeated, expired] = [this.repeatedCount, this.#expiredCount]
    const overwritten = `${entriesText(repeated)} ${wasOrWere(repeated)} overwritten`
    const first = this.#firstRepeat.replace(/: (.*)/s, ' ($1)')
    return [
      ...(repeated === 0
        ? []
        : [`Some keys appear more than once, so ${overwritten}. The first duplicate is on ${first}.`]),
      ...(expired === 0 ? [] : [`${entriesText(expired)} had expired and ${wasOrWere(expired)} not imported.`]),
    ]
  }

  #repeat({ location }: PlacedEntry): void {
    this.repeatedCount += 1
    this.#firstRepeat ||= location
  }
}
