// Reads all of a stored collection or long string without a command, for an export. Memory does not grow with its size.
import { shownTime } from '../../base/clock-ahead.ts'
import { EXPIRES_AT_MS_MAX } from '../../base/expiry.ts'
import { Collection, decodeState } from '../../collections/collection.ts'
import type { PageStore } from '../../collections/collection.ts'
import { unpack } from '../../collections/nodes.ts'
import { OverlayPages } from '../../collections/overlay-pages.ts'
import type { HeadReaders, StoredRow } from '../../services/values/key-values.ts'
import { numberText } from '../lua/libraries/wide-numbers.ts'
import { Hash } from './hash.ts'
import { SortedSet } from './sorted-set.ts'
import { Group, groupsOf } from './streams/group.ts'
import { Stream, textOfId, textOfKey } from './streams/stream.ts'

/** The pages that have been read are forgotten when they have this size. */
const KEPT_BYTES_MAX = 256 * 1024

export const readRows: HeadReaders['readRows'] = function* (head, fetch, nowMs, clockAheadMs) {
  const state = decodeState(head)
  const collection = new Collection(state, true, forgetfulPages(fetch))
  const call = { open: () => collection, notify: () => 0, nowMs }
  switch (state.type) {
    case 'hash': {
      const hash = new Hash(call)
      for (const [field, value] of hash.first(Infinity)) {
        const expiresAtMs = shownTime(Math.min(hash.expiryOf(field), EXPIRES_AT_MS_MAX), clockAheadMs)
        yield ['members', expiresAtMs === 0 ? [field, value] : [field, value, String(expiresAtMs)]]
      }
      return
    }
    case 'list':
    case 'string':
      for (const [, item] of collection.members.range()) yield ['members', [item]]
      return
    case 'set':
      for (const [member] of collection.members.range()) yield ['members', [member]]
      return
    case 'zset':
      for (const [member, score] of new SortedSet(collection).range()) yield ['members', [member, numberText(score)]]
      return
    case 'stream':
      yield* rowsOfStream(new Stream(call), clockAheadMs)
  }
}

function* rowsOfStream(stream: Stream, clockAheadMs: number): Generator<StoredRow, void> {
  for (const [key, packed] of stream.entries.range()) yield ['members', [textOfKey(key), ...unpack(packed)]]
  const { addedCount, deletedId, lastId } = stream.details
  yield ['ids', [textOfId(lastId), String(addedCount), textOfId(deletedId)]]
  for (const [name] of groupsOf(stream).range()) {
    const group = new Group(stream, name)
    yield ['groups', [name, textOfId(group.position.lastId), String(group.position.readCount)]]
    for (const consumer of group.consumerNames()) yield ['consumers', [name, consumer]]
    for (const { consumer, deliveredMs, deliveryCount, key } of group.pending({}))
      yield [
        'pending',
        [name, consumer, textOfKey(key), String(shownTime(deliveredMs, clockAheadMs)), String(deliveryCount)],
      ]
  }
}

/** Only for reading. */
function forgetfulPages(fetch: (key: Buffer) => Buffer | null): PageStore {
  let keptBytes = 0
  const source = {
    fetch(key: Buffer): Buffer | null {
      const page = fetch(key)
      keptBytes += page?.length ?? 0
      return page
    },
    count() {},
    visit() {},
  }
  let pages = new OverlayPages(source)
  return {
    ...source,
    read(id, page) {
      if (keptBytes > KEPT_BYTES_MAX && pages.cached(id, page) === undefined)
        [pages, keptBytes] = [new OverlayPages(source), 0]
      return pages.read(id, page)
    },
    cached: (id, page) => pages.cached(id, page),
    sizeBytesOf: (id, page) => pages.sizeBytesOf(id, page),
    piecesOf: (id, page) => pages.piecesOf(id, page),
  }
}
