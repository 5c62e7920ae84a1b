// Which clients of a tenant have read each key since it last changed. As in Redis, the same name in another database counts too.
import type { HeldBytes } from '../../services/admission/memory/byte-budget.ts'
import type { Services } from '../../services/services.ts'
import type { KeyChange, KeyListener } from '../../services/streams/changes/key-feed.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { OwnWrites } from './own-writes.ts'

const NAME_BYTES = 256
const READER_BYTES = 80
/** When there is no room, clients have to forget this many of the oldest keys. */
const DROPPED_COUNT = 256

export interface KeyReader extends Pick<KeyListener, 'onMissed'> {
  readonly ownWrites: OwnWrites | undefined
  maySee(change: KeyChange): boolean
  invalidate(name: string): void
  /** There is no room for the names that it has not sent yet. */
  onOverflow(): void
  send(): void
}

export class TrackedKeys {
  readonly #services: Services
  readonly #tenantId: TenantId
  readonly #held: HeldBytes
  readonly #namesOf = new Map<KeyReader, Set<string>>()
  readonly #readersOf = new Map<string, Set<KeyReader>>()
  #endFeed: (() => void) | undefined

  constructor(services: Services, tenantId: TenantId) {
    this.#services = services
    this.#tenantId = tenantId
    this.#held = services.memory.keys.begin({ tenantId }, 'lasting')
  }

  /** Returns a function that ends it. */
  join(reader: KeyReader): () => void {
    this.#namesOf.set(reader, new Set())
    this.#endFeed ??= this.#services.keyWrites.listen(this.#tenantId, {
      onChanges: (changes) => this.#drop(changes),
      onMissed: (space) => this.#namesOf.keys().forEach((one) => one.onMissed(space)),
    })
    return () => {
      this.takeAll(reader)
      if (!this.#namesOf.delete(reader) || this.#namesOf.size > 0) return
      this.#endFeed?.()
      this.#endFeed = undefined
    }
  }

  add(name: string, reader: KeyReader): void {
    const names = this.#namesOf.get(reader)
    if (names?.has(name) !== false) return
    const readers = this.#readersOf.get(name) ?? new Set()
    this.#held.force(READER_BYTES + (readers.size === 0 ? NAME_BYTES + name.length : 0))
    names.add(name)
    this.#readersOf.set(name, readers.add(reader))
    if (this.#held.isOver) this.#drop(this.#readersOf.keys().take(DROPPED_COUNT))
    if (this.#held.isOver && this.#readersOf.size === 0) reader.onOverflow()
  }

  /** Stops tracking a key for a client. Returns whether it was tracked. */
  take(name: string, reader: KeyReader): boolean {
    if (this.#namesOf.get(reader)?.has(name) !== true) return false
    this.#remove(name, reader)
    return true
  }

  /** Stops tracking the keys that a client has read, and returns their names. */
  takeAll(reader: KeyReader): readonly string[] {
    const names = [...(this.#namesOf.get(reader) ?? [])]
    for (const name of names) this.#remove(name, reader)
    return names
  }

  #remove(name: string, reader: KeyReader): void {
    const readers = this.#readersOf.get(name)
    this.#namesOf.get(reader)?.delete(name)
    readers?.delete(reader)
    const isLast = readers?.size === 0 && this.#readersOf.delete(name)
    this.#held.force(-READER_BYTES - (isLast ? NAME_BYTES + name.length : 0))
  }

  #drop(all: Iterable<KeyChange | string>): void {
    const told = new Set<KeyReader>()
    for (const one of all) {
      const name = typeof one === 'string' ? one : one.name
      for (const reader of this.#readersOf.get(name) ?? []) {
        if (typeof one !== 'string' && !reader.maySee(one)) continue
        // The key stays tracked, because the client may keep what it has written.
        if (typeof one !== 'string' && reader.ownWrites?.takes(one) === true) continue
        this.#remove(name, reader)
        reader.invalidate(name)
        told.add(reader)
      }
    }
    for (const reader of told) reader.send()
  }
}
