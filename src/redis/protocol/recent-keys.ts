// Remembers the stored keys and the IDs of recent names, because scripts use the same few again and again.
import type { Space } from '../../contract/limits.ts'
import { placeId } from '../../state/claims.ts'
import type { Database } from '../../state/database-keys.ts'
import { keyOf } from './arguments.ts'

const COUNT_MAX = 128
const NAME_BYTES_MAX = 256

interface Known {
  readonly space: Space
  /** Of its database, if it has been asked for by its name. */
  readonly number: number | null
  readonly key: Buffer
  readonly id: string
}

export class RecentKeys {
  #byName: Map<string, Known> | undefined
  #last: Known | undefined

  /** See keyOf(). `name` has one character for each byte. */
  keyOf(name: string, database: Database): Buffer {
    const { number, space } = database
    let known = this.#byName?.get(name)
    if (known?.number !== number || known.space !== space) {
      const key = keyOf(Buffer.from(name, 'latin1'), database)
      known = { space, number, key, id: placeId(space, key) }
      // A command that uses only one key needs no map.
      if (this.#last !== undefined && (this.#byName?.size ?? COUNT_MAX) >= COUNT_MAX) this.#byName = new Map()
      if (name.length <= NAME_BYTES_MAX) this.#byName?.set(name, known)
    }
    this.#last = known
    return known.key
  }

  /** See placeId(). */
  idOf(space: Space, key: Buffer): string {
    if (this.#last?.key !== key || this.#last.space !== space)
      this.#last = { space, number: null, key, id: placeId(space, key) }
    return this.#last.id
  }
}
