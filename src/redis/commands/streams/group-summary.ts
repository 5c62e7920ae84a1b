// Reads the consumer groups of a stored stream without a command, for the list of the longest collections.
import { InsiError } from '../../../base/errors.ts'
import { escapeBytes } from '../../../base/escaped-bytes.ts'
import { Collection, decodeState } from '../../../collections/collection.ts'
import { OverlayPages } from '../../../collections/overlay-pages.ts'
import { ACTIVITY_GROUPS_MAX } from '../../../contract/limits.ts'
import type { ConsumerGroups, HeadReaders } from '../../../services/values/key-values.ts'
import { Group, groupsOf } from './group.ts'
import { Stream } from './stream.ts'

/** They are read in the main thread. */
const READ_BYTES_MAX = 4 * 1024 * 1024
const NAME_BYTES_MAX = 256

export const readGroups: HeadReaders['readGroups'] = (key, read) => {
  const summary = { groupCount: 0, groups: [] as ConsumerGroups['groups'][number][] }
  let readBytes = 0
  const fetch = (pageKey: Buffer): Buffer | null => {
    const page = readBytes > READ_BYTES_MAX ? undefined : read(pageKey)?.value
    readBytes += page?.length ?? 0
    return page ?? null
  }
  try {
    const head = read(key)
    if (head?.collection?.type !== 'stream') return summary
    const collection = new Collection(
      decodeState(head.value),
      true,
      new OverlayPages({ fetch, count() {}, visit() {} }),
    )
    const stream = new Stream({ open: () => collection, notify: () => 0 })
    summary.groupCount = groupsOf(stream).count
    for (const [name] of groupsOf(stream).range(0, ACTIVITY_GROUPS_MAX)) {
      const group = new Group(stream, name)
      const shown = escapeBytes(Buffer.from(name.slice(0, NAME_BYTES_MAX), 'latin1'))
      summary.groups.push({
        name: shown,
        lag: group.lag,
        pending: group.pendingCount(),
        consumers: group.consumerCount,
      })
    }
  } catch (error) {
    // A page is damaged, or too much has been read. `groupCount` shows that groups are missing.
    if (!(error instanceof InsiError) || error.code !== 'VALUE_LOST') throw error
  }
  return summary
}
