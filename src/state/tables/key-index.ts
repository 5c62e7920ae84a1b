// Counts and finds the API keys of each tenant, without visiting those that are not asked for. None of this is stored.
import type { TenantId } from '../commands/commands.ts'
import { isReplaced, ownerIdOf } from './key-record.ts'
import type { KeyKind, KeyRecord, Owned } from './key-record.ts'
import { SortedView, StagedMap, compareTexts } from './staged-map.ts'

/** Both include expired keys until they are deleted. */
export interface KeyCounts {
  readonly current: number
  readonly replaced: number
}

const NO_KEYS: KeyCounts = { current: 0, replaced: 0 }

/** A place in the order from oldest to newest. */
export type KeyCursor = Pick<KeyRecord, 'createdAtMs' | 'keyUuid'>

/** Some keys of a tenant. Keys of one kind are sorted by name, and all others from oldest to newest. */
export type KeySearch = Owned &
  (
    | { readonly kind?: undefined; readonly name?: undefined; readonly after?: KeyCursor | undefined }
    | { readonly kind: KeyKind; readonly name?: undefined; readonly after?: undefined }
    | { readonly kind: KeyKind; readonly name: string; readonly after?: KeyCursor | undefined }
  )

const compareAges = (one: KeyCursor, other: KeyCursor): number =>
  one.createdAtMs - other.createdAtMs || compareTexts(one.keyUuid, other.keyUuid)

/** 0 if the key is among those that are searched for, wherever the search starts. */
const compareTo = (key: KeyRecord, search: KeySearch): number =>
  ownerIdOf(key) - ownerIdOf(search) ||
  compareTexts(key.kind, search.kind ?? key.kind) ||
  compareTexts(key.name, search.name ?? key.name)

const byAge = (one: KeyRecord, other: KeyRecord): number => ownerIdOf(one) - ownerIdOf(other) || compareAges(one, other)
const byName = (one: KeyRecord, other: KeyRecord): number => compareTo(one, other) || compareAges(one, other)

export class KeyIndex {
  readonly #keys: StagedMap<string, KeyRecord>
  readonly #byAge: SortedView<string, KeyRecord>
  readonly #byName: SortedView<string, KeyRecord>
  readonly #counts = new StagedMap<TenantId, KeyCounts>()

  constructor(keys: StagedMap<string, KeyRecord>) {
    this.#keys = keys
    this.#byAge = new SortedView(keys, { includes: () => true, compare: byAge })
    this.#byName = new SortedView(keys, { includes: () => true, compare: byName })
  }

  /** Call this for each record that is added to the map or leaves it. */
  count(key: KeyRecord | undefined, delta: 1 | -1): void {
    if (key === undefined) return
    let { current, replaced } = this.counts(key)
    if (isReplaced(key)) replaced += delta
    else current += delta
    if (current + replaced === 0) this.#counts.delete(ownerIdOf(key))
    else this.#counts.set(ownerIdOf(key), { current, replaced })
  }

  /** As seen by the transaction. */
  counts(owned: Owned): KeyCounts {
    return this.#counts.get(ownerIdOf(owned)) ?? NO_KEYS
  }

  committedCounts(owned: Owned): KeyCounts {
    return this.#counts.getCommitted(ownerIdOf(owned)) ?? NO_KEYS
  }

  /** As seen by the transaction, in an order that does not depend on where its batch has begun. Change no key while you iterate. */
  *find(search: KeySearch & { readonly after?: undefined }): Generator<KeyRecord> {
    const compare = search.kind === undefined ? byAge : byName
    const staged = this.#keys.staged()
    const changed: KeyRecord[] = []
    for (const key of staged.values()) if (key !== undefined && compareTo(key, search) === 0) changed.push(key)
    changed.sort((one, other) => compare(other, one))
    for (const key of this.findCommitted(search)) {
      if (staged.has(key.keyUuid)) continue
      while (compare(changed.at(-1) ?? key, key) < 0) yield* changed.splice(-1)
      yield key
    }
    yield* changed.toReversed()
  }

  /** As seen by readers. Only valid until the next commit. */
  *findCommitted(search: KeySearch): Generator<KeyRecord> {
    const { after, kind } = search
    const isBefore = (key: KeyRecord): boolean =>
      (compareTo(key, search) || (after === undefined ? 1 : compareAges(key, after))) <= 0
    for (const key of (kind === undefined ? this.#byAge : this.#byName).from(isBefore)) {
      if (compareTo(key, search) !== 0) return
      yield key
    }
  }

  /** Call this just before the map's changes are committed. */
  update(): void {
    this.#byAge.update()
    this.#byName.update()
    this.#counts.commit()
  }
}
