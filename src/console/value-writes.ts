// Writes and deletes a value so that it expires exactly when it should, and offers to undo that.
import { bytesOf, valueFields } from '../client/bytes.ts'
import type { Value } from '../client/bytes.ts'
import type { StoredValue } from '../client/stored-entry.ts'
import { closeKey, open } from './address.ts'
import { clusterNowMs } from './cluster-time.ts'
import { scopeOf, spaceOf, storeOf } from './databases.tsx'
import type { Place } from './databases.tsx'
import type { Identity } from './session.ts'
import { announce, offerUndo } from './undo.tsx'

interface Write {
  readonly value: Value
  /** The one that the key must have. 0 if it must not exist. */
  readonly revision: number
  /** Null means never. */
  readonly ttlMs: number | null
}

/** For one key. */
export class ValueWriter {
  readonly #place: Place
  readonly #key: string
  readonly #store: ReturnType<typeof storeOf>
  readonly #identity: Identity

  constructor(identity: Identity, place: Place, key: string) {
    this.#identity = identity
    this.#place = place
    this.#key = key
    this.#store = storeOf(identity, place)
  }

  /** Returns the new revision. */
  async write({ revision, ttlMs, value }: Write): Promise<number> {
    const target = { ...scopeOf(this.#place), space: spaceOf(this.#place.page), key: this.#key } as const
    const written = { ...target, ttlMs: ttlMs === null ? undefined : Math.max(1, ttlMs) }
    const write =
      revision === 0
        ? ({ op: 'setnx', ...written, ...valueFields({ value }) } as const)
        : ({ op: 'cas', ...written, ...valueFields({ newValue: value }), revision } as const)
    // Otherwise, a cache entry without a TTL would get the default one.
    const persist = ttlMs === null && target.space === 'cache' ? [{ op: 'expire', ...target, ttlMs } as const] : []
    return (await this.#identity.insi.transactions.txn({ then: [write, ...persist] })).revision
  }

  /** Replaces the value that the user has seen. Without `ttlMs`, it keeps the TTL that the node says is left. */
  async replace(seen: StoredValue, value: string, ttlMs: number | null | undefined): Promise<void> {
    // If it is no longer the same, the write is refused.
    const { ttlMs: leftMs } = (await this.#store.getEntry(this.#key)) ?? seen
    const endMs = endOf(leftMs)
    const revision = await this.write({ value, revision: seen.revision, ttlMs: ttlMs === undefined ? leftMs : ttlMs })
    this.#offerUndo('Saved', bytesOf(seen), revision, endMs)
  }

  /** Undo restores what the key had at that moment, which can be newer than what the page shows. */
  async delete(): Promise<void> {
    const endMs = endOf((await this.#store.getEntry(this.#key))?.ttlMs ?? null)
    const value = await this.#store.getdelBytes(this.#key)
    closeKey(this.#place.page, this.#key)
    if (value !== undefined) this.#offerUndo('Deleted', value, 0, endMs)
  }

  #offerUndo(done: string, value: Value, revision: number, endMs: number | null): void {
    const key = this.#key
    offerUndo(this.#identity, `${done} ${key}.`, `${this.#place.page}${this.#place.db} ${key}`, async () => {
      const address = location.hash
      // The response has the cluster's time, and the computer may have slept since the last one.
      await this.#store.getEntry(key)
      const ttlMs = endMs === null ? null : endMs - clusterNowMs()
      if (ttlMs !== null && ttlMs <= 0)
        return announce(this.#identity, `Nothing was undone, because ${key} would have expired by now.`)
      await this.write({ value, revision, ttlMs })
      announce(this.#identity, `Restored ${key}.`)
      if (revision === 0 && location.hash === address) open({ ...this.#place, key })
    })
  }
}

const endOf = (ttlMs: number | null): number | null => (ttlMs === null ? null : clusterNowMs() + ttlMs)
