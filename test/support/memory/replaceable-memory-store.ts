// A ReplaceableStore in memory for tests and the simulation. It represents the node's disk and survives a simulated crash.
import { assert } from '../../../src/base/assert.ts'
import { MemoryStore } from './memory-store.ts'
import type { ReplaceableStore } from '../../../src/storage/ordered-store.ts'

export class ReplaceableMemoryStore implements ReplaceableStore {
  #current: MemoryStore
  #replacement: MemoryStore | null = null

  constructor(current: MemoryStore = new MemoryStore()) {
    this.#current = current
  }

  current(): MemoryStore {
    return this.#current
  }

  async beginReplacement(): Promise<MemoryStore> {
    await this.abortReplacement()
    this.#replacement = new MemoryStore()
    return this.#replacement
  }

  async commitReplacement(): Promise<void> {
    assert(this.#replacement !== null, 'a replacement has been started')
    await this.#replacement.batch([], { sync: true })
    const old = this.#current
    this.#current = this.#replacement
    this.#replacement = null
    await old.close()
  }

  async abortReplacement(): Promise<void> {
    await this.#replacement?.close()
    this.#replacement = null
  }

  async close(): Promise<void> {
    await this.abortReplacement()
    await this.#current.close()
  }

  /** Returns what a restart would find. See MemoryStore.crash(). Closes this object and its stores. */
  crash(keepUnsyncedPrefix: number): ReplaceableMemoryStore {
    this.#replacement?.crash(0)
    return new ReplaceableMemoryStore(this.#current.crash(keepUnsyncedPrefix))
  }
}
