// Turns what a batch has changed into records.
import { encodeState } from '../collections/collection.ts'
import type { CollectionState, PageStore } from '../collections/collection.ts'
import type { StringDraft } from '../collections/string-draft.ts'
import { pageKeyOf } from '../state/collection-records.ts'
import type { Space } from '../state/commands/commands.ts'
import type { Effects, Place } from './formats.ts'

export interface Content {
  /** Empty for a collection that has changed, and for a draft. */
  readonly payload: Buffer
  readonly expiresAtMs: number
  readonly collection?: CollectionState
  readonly draft?: StringDraft
}

export interface Change extends Place {
  /** Undefined if the key is deleted. */
  readonly content: Content | undefined
  /** What is stored. Undefined if there is nothing, or if the batch has not read it. */
  readonly before: Before | undefined
  /** The content is a draft, of which only the changes are sent. */
  readonly isPatch: boolean
}

/** What a change needs to know of the record that it replaces. */
export interface Before {
  readonly sizeBytes: number
  readonly id: Buffer | null
  readonly pagesBytes: number
  /** Null if it is written again in any case. */
  readonly payload: Buffer | null
}

export const beforeOf = ({ collection, draft, payload }: Content, keepsPayload: boolean): Before => ({
  sizeBytes: draft?.sizeBytes ?? payload.length,
  id: collection?.id ?? null,
  pagesBytes: collection?.pagesBytes ?? 0,
  payload: keepsPayload && draft === undefined ? payload : null,
})

export type ChangedRecord = Effects['changes'][number]

/** Passes each record to `add`, with the size of what it replaces. Returns how much more room they need. */
export function recordsOf(
  all: readonly Change[],
  pagesOf: (space: Space) => PageStore,
  newId: () => Buffer,
  add: (record: ChangedRecord, beforeBytes: number) => void,
): Effects['addedBytes'] {
  const addedBytes = { value: 0, cache: 0 }
  // A collection can move to another key.
  const liveIds = new Set(all.map(({ content }) => content?.collection?.id))
  const plain = { expiresAtMs: 0, isCollection: false, keepsPages: false, patch: null }
  for (const { before, content, isPatch, key, space } of all) {
    const encoded = content?.collection && encodeState(content.collection, pagesOf(space), newId)
    const patch = (isPatch && content?.draft?.patch()) || null
    const value = patch ? null : (encoded?.head ?? content?.draft?.read() ?? content?.payload ?? null)
    const { id: oldId, pagesBytes = 0, sizeBytes = 0 } = before ?? {}
    const keepsPages = Buffer.isBuffer(oldId) && liveIds.has(oldId)
    add(
      {
        space,
        key,
        isDeleted: content === undefined,
        value: value === before?.payload ? null : value,
        expiresAtMs: content?.expiresAtMs ?? 0,
        isCollection: encoded !== undefined,
        keepsPages,
        patch,
      },
      sizeBytes,
    )
    addedBytes[space] += (value === null ? 0 : key.length + value.length) + (encoded?.addedBytes ?? 0)
    if (patch !== null) addedBytes[space] += key.length + patch.sizeBytes
    if (before !== undefined) addedBytes[space] -= key.length + sizeBytes
    // The old pages are only removed later, so it has to be a clear gain, like that of a trim.
    if (!keepsPages) addedBytes[space] -= pagesBytes / 2
    for (const [number, page] of encoded?.pages ?? []) {
      encoded?.pages.delete(number)
      add(
        {
          space,
          key: pageKeyOf(encoded?.id as Buffer, number),
          isDeleted: page === null,
          value: page === null ? null : Buffer.from(page, 'latin1'),
          ...plain,
        },
        encoded?.removedBytes.get(number) ?? 0,
      )
    }
  }
  return addedBytes
}
