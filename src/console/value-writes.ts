// Writes and deletes a value so that it expires exactly when it should, and offers to undo that.
import { bytesOf, valueFields } from '../client/bytes.ts'
import type { Value } from '../client/bytes.ts'
import type { StoredValue } from '../client/stored-entry.ts'
import { closeKey, open } from './address.ts'
import { clusterNowMs } from './cluster-time.ts'
import { scopeOf, spaceOf, storeOf } from './databases.tsx'
import type { Place } from './databases.tsx'
import { unless } from './session.ts'
import type { Identity } from './session.ts'
import { announce, offerUndo } from './undo.tsx'

interface Write {
  readonly value: Value
  /** The one that the key must have. 0 if it must not exist. */
  readonly revision: number
  /** Null means never, and undefined keeps the expiration. */
  readonly ttlMs: number | null | undefined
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
  async write(write: Write): Promise<number> {
    if (write.ttlMs !== undefined) return this.#send(write)
    const revision = await this.#send(write).catch(unless('UPGRADE_PENDING'))
    // Until an upgrade is confirmed, the cluster cannot keep an expiration.
    return revision ?? this.#send({ ...write, ttlMs: await this.#leftMs() })
  }

  async #send({ revision, ttlMs, value }: Write): Promise<number> {
    const target = { ...scopeOf(this.#place), space: spaceOf(this.#place.page), key: this.#key } as const
    const written = { ...target, ttlMs: typeof ttlMs === 'number' ? Math.max(1, ttlMs) : undefined }
    const write =
      revision === 0
        ? ({ op: 'setnx', ...written, ...valueFields({ value }) } as const)
        : ({
            op: 'cas',
            ...written,
            ...valueFields({ newValue: value }),
            revision,
            keepTtl: ttlMs === undefined,
          } as const)
    // Otherwise, a cache entry without a TTL would get the default one.
    const persist = ttlMs === null && target.space === 'cache' ? [{ op: 'expire', ...target, ttlMs } as const] : []
    return (await this.#identity.insi.transactions.txn({ then: [write, ...persist] })).revision
  }

  /** Replaces the value that the user has seen, and returns the new revision. */
  async replace(seen: StoredValue, value: string, ttlMs: Write['ttlMs']): Promise<number> {
    const endMs = ttlMs === undefined ? undefined : endOf(await this.#leftMs())
    const revision = await this.write({ value, revision: seen.revision, ttlMs })
    this.#offerUndo('Saved', bytesOf(seen), revision, endMs)
    return revision
  }

  /** Undo restores what the key had at that moment, which can be newer than what the page shows. */
  async delete(): Promise<void> {
    const endMs = endOf(await this.#leftMs())
    const value = await this.#store.getdelBytes(this.#key)
    closeKey(this.#place.page, this.#key)
    if (value !== undefined) this.#offerUndo('Deleted', value, 0, endMs)
  }

  async #leftMs(): Promise<number | null> {
    return (await this.#store.getEntry(this.#key))?.ttlMs ?? null
  }

  #offerUndo(done: string, value: Value, revision: number, endMs: number | null | undefined): void {
    const key = this.#key
    offerUndo(this.#identity, `${done} ${key}.`, `${this.#place.page}${this.#place.db} ${key}`, async () => {
      const address = location.hash
      // The response has the cluster's time, and the computer may have slept since the last one.
      await this.#store.getEntry(key)
      const ttlMs = typeof endMs === 'number' ? endMs - clusterNowMs() : endMs
      if (typeof ttlMs === 'number' && ttlMs <= 0)
        return announce(this.#identity, `Nothing was undone, because ${key} would have expired by now.`)
      await this.write({ value, revision, ttlMs })
      announce(this.#identity, `Restored ${key}.`)
      if (revision === 0 && location.hash === address) open({ ...this.#place, key })
    })
  }
}

const endOf = (ttlMs: number | null): number | null => (ttlMs === null ? null : clusterNowMs() + ttlMs)
