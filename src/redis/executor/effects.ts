// Turns what a batch has changed into records.
import { pageKeyOf } from '../../state/collection-records.ts'
import type { Space } from '../../state/commands/commands.ts'
import { encodeState } from '../trees/collection.ts'
import type { CollectionState, PageStore } from '../trees/collection.ts'
import type { Effects, Place } from './formats.ts'

export interface Content {
  /** Empty for a collection that has changed. */
  readonly payload: Buffer
  readonly expiresAtMs: number
  readonly collection?: CollectionState
}

export interface Change extends Place {
  /** Undefined if the key is deleted. */
  readonly content: Content | undefined
  /** What is stored. Undefined if there is nothing, or if the batch has not read it. */
  readonly before: Content | undefined
}

type Records = Pick<Effects, 'addedBytes' | 'changes'>

export function recordsOf(all: readonly Change[], pagesOf: (space: Space) => PageStore, newId: () => Buffer): Records {
  const changes: Effects['changes'][number][] = []
  const addedBytes = { value: 0, cache: 0 }
  // A collection can move to another key.
  const liveIds = new Set(all.map(({ content }) => content?.collection?.id))
  const plain = { expiresAtMs: 0, isCollection: false, keepsPages: false }
  for (const { before, content, key, space } of all) {
    const encoded = content?.collection && encodeState(content.collection, pagesOf(space), newId)
    const value = encoded?.head ?? content?.payload ?? null
    const { id: oldId, pagesBytes = 0 } = before?.collection ?? {}
    const keepsPages = Buffer.isBuffer(oldId) && liveIds.has(oldId)
    changes.push({
      space,
      key,
      isDeleted: content === undefined,
      value: value === before?.payload ? null : value,
      expiresAtMs: content?.expiresAtMs ?? 0,
      isCollection: encoded !== undefined,
      keepsPages,
    })
    addedBytes[space] += (value === null ? 0 : key.length + value.length) + (encoded?.addedBytes ?? 0)
    if (before !== undefined) addedBytes[space] -= key.length + before.payload.length
    // The old pages are only removed later, so it has to be a clear gain, like that of a trim.
    if (!keepsPages) addedBytes[space] -= pagesBytes / 2
    for (const [number, page] of encoded?.pages ?? [])
      changes.push({
        space,
        key: pageKeyOf(encoded?.id as Buffer, number),
        isDeleted: page === null,
        value: page,
        ...plain,
      })
  }
  return { changes, addedBytes }
}
