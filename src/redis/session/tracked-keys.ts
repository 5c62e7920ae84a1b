// Which clients of a tenant have read each key since it last changed. As in Redis, the same name in another database counts too.
import type { HeldBytes } from '../../services/fairness/byte-budget.ts'
import type { Services } from '../../services/services.ts'
import type { KeyListener } from '../../services/streams/key-feed.ts'
import type { EntityId } from '../../state/commands/commands.ts'

const NAME_BYTES = 256
const READER_BYTES = 48
/** When there is no room, clients have to forget this many of the oldest keys. */
const DROPPED_COUNT = 256

export interface KeyReader extends Pick<KeyListener, 'onMissed'> {
  readonly id: number
  invalidate(name: string): void
  send(): void
}

export class TrackedKeys {
  readonly #services: Services
  readonly #entityId: EntityId
  readonly #held: HeldBytes
  readonly #readers = new Map<number, KeyReader>()
  /** IDs can outlast their clients. */
  readonly #ids = new Map<string, Set<number>>()
  #endFeed: (() => void) | undefined

  constructor(services: Services, entityId: EntityId) {
    this.#services = services
    this.#entityId = entityId
    this.#held = services.memory.keys.begin({ entityId }, 'lasting')
  }

  /** Returns a function that ends it. */
  join(reader: KeyReader): () => void {
    this.#readers.set(reader.id, reader)
    this.#endFeed ??= this.#services.keyWrites.listen(this.#entityId, {
      onChanges: (changes) => this.#drop(changes.map(({ name }) => name)),
      onMissed: (space) => this.#readers.forEach((one) => one.onMissed(space)),
    })
    return () => {
      if (!this.#readers.delete(reader.id) || this.#readers.size > 0) return
      this.#endFeed?.()
      this.#endFeed = undefined
      this.#ids.clear()
      this.#held.release()
    }
  }

  add(name: string, { id }: KeyReader): void {
    const ids = this.#ids.get(name) ?? new Set()
    if (ids.has(id)) return
    this.#held.force(READER_BYTES + (ids.size === 0 ? NAME_BYTES + name.length : 0))
    this.#ids.set(name, ids.add(id))
    if (this.#held.isOver) this.#drop(this.#ids.keys().take(DROPPED_COUNT))
  }

  #drop(names: Iterable<string>): void {
    const told = new Set<KeyReader | undefined>()
    for (const name of names) {
      const ids = this.#ids.get(name)
      if (ids === undefined) continue
      this.#ids.delete(name)
      this.#held.force(-NAME_BYTES - name.length - ids.size * READER_BYTES)
      for (const id of ids) {
        const reader = this.#readers.get(id)
        reader?.invalidate(name)
        told.add(reader)
      }
    }
    for (const reader of told) reader?.send()
  }
}
