// The routes that list and count keys. A standard database stores its text apart from its other keys, so a request can need two lists.
import type { BLOBS } from '../../contract/blob-routes.ts'
import { encodeValue } from '../../contract/encoded-value.ts'
import { insiError } from '../../contract/errors.ts'
import type { StoreRoutes } from '../../contract/key-value-routes.ts'
import { ITERATE_LIMIT_DEFAULT } from '../../contract/limits.ts'
import { NEXT_OFFSET_HEADER } from '../../contract/route.ts'
import { mayList, requireAccess } from '../../services/access/grants.ts'
import type { HeadReaders, KeyValueService } from '../../services/values/key-values.ts'
import { TEXT_END_BYTE, isMarked, nameOf, storedKeyOf } from '../../state/database-keys.ts'
import type { GroupsPage } from '../../state/state-reader.ts'
import type { Handlers } from '../context.ts'
import { keyScopeOf } from '../key-scope.ts'
import type { KeyScope } from '../key-scope.ts'
import { PARAMETER_WORDS, invalidField } from '../request-fields.ts'
import { routeHandler } from '../route-handler.ts'

export function listHandlers(routes: StoreRoutes, store: KeyValueService, readers: HeadReaders): Handlers {
  const { firstFields: read, openLongString: open } = readers
  return {
    ...keysHandler(routes.iterate, store),
    ...routeHandler(
      routes.entries,
      async (request, { caller, consistency, fields, signal }) => {
        const { after, limit: wanted, prefix, previewBytes, previewFields: count, reverse } = request
        const [scope, limit] = [keyScopeOf(fields, routes.entries), wanted ?? ITERATE_LIMIT_DEFAULT]
        const pages = []
        for (const range of rangesOf(scope, prefix, after)) {
          pages.push(await store.entries(caller, { ...range, limit, reverse, signal }, consistency))
        }
        const { hasMore, records: listed } = merged(pages, limit, reverse)
        const hashes = count === null ? null : await store.firstFields(caller, { records: listed, count, read, signal })
        const records = listed.slice(0, hashes?.length)
        const beginnings = new Map<Buffer, Buffer>()
        for (const { collection, key, revision } of records) {
          if (previewBytes === null || collection?.type !== 'string') continue
          const admit = (sizeBytes: number): number => Math.min(sizeBytes, previewBytes + 1)
          // A key that has changed since it was listed has no preview.
          const found = await store
            .getLong(caller, { key, open, admit, signal }, 'local')
            .catch(() => signal.throwIfAborted())
          if (found?.revision === revision) beginnings.set(key, found.value)
        }
        const entries = records.map(({ collection, expiresAtMs, key, revision, value }, at) => {
          const { text, encoding } = encodeValue(
            previewBytes === null ? value : beginningOf(beginnings.get(key) ?? value, previewBytes),
          )
          return {
            key: scope.shown(key),
            value: text,
            encoding,
            type: collection?.type,
            revision,
            expiresAt: store.expiryText(expiresAtMs),
            fields: hashes?.[at]?.map(([name, one]) => ({
              name: textOf(name, previewBytes),
              value: textOf(one, previewBytes),
            })),
            ...(collection?.type === 'string'
              ? { sizeBytes: collection.memberCount }
              : previewBytes !== null && {
                  sizeBytes: collection?.sizeBytes ?? value.length,
                  members: collection?.hasExpiredFields ? undefined : collection?.memberCount,
                }),
          }
        })
        const next = hasMore || records.length < listed.length ? (entries.at(-1)?.key ?? null) : null
        return { entries, next, asOf: Math.min(...pages.map(({ asOf }) => asOf)) }
      },
      PARAMETER_WORDS,
    ),
    ...routeHandler(
      routes.groups,
      async ({ after, prefix }, { caller, consistency, fields, signal }) => {
        const scope = keyScopeOf(fields, routes.groups)
        checkCursor(after, prefix)
        const groups = new Map<string, GroupsPage['groups'][number]>()
        let next: Buffer | null = null
        // Text comes first, and the cursor says which part the previous page ended in.
        for (const stored of scope.storedPrefixes(prefix)) {
          const isInside = after !== null && isMarked(after) === isMarked(stored)
          if (next !== null || (after !== null && !isInside && isMarked(after))) continue
          const page = await store.groups(
            caller,
            { prefix: stored, after: isInside ? after : null, signal },
            consistency,
          )
          for (const { bytes, group: text, keys } of page.groups) {
            const name = Buffer.from(text, isMarked(stored) ? 'latin1' : 'utf8')
            const group = text === '' ? '' : scope.shown(storedKeyOf(scope.database, name))
            const before = groups.get(group) ?? { keys: 0, bytes: 0 }
            groups.set(group, { group, keys: before.keys + keys, bytes: before.bytes + bytes })
          }
          next = page.next
        }
        return { groups: [...groups.values()], next: next === null ? null : scope.shown(next) }
      },
      PARAMETER_WORDS,
    ),
    ...routeHandler(
      routes.count,
      async ({ prefix }, { caller, consistency, fields, signal }) => {
        let count = 0
        for (const stored of keyScopeOf(fields, routes.count).storedPrefixes(prefix)) {
          count += await store.count(caller, stored, consistency, signal)
        }
        return { count }
      },
      PARAMETER_WORDS,
    ),
    ...routeHandler(
      routes.databases,
      async ({ prefix }, { caller, consistency }) => {
        const access = requireAccess(caller, routes.databases)
        const all = await store.databases(caller, prefix, consistency)
        return { databases: all.filter((db) => mayList(access, db, prefix)) }
      },
      PARAMETER_WORDS,
    ),
  }
}

/** Does not end inside a UTF-8 character, so that text stays text. */
function beginningOf(value: Buffer, sizeBytesMax: number): Buffer {
  let end = sizeBytesMax
  while (end > Math.max(0, sizeBytesMax - 3) && ((value[end] ?? 0) & 0xc0) === 0x80) end -= 1
  return value.subarray(0, end)
}

/** `bytes` has one character for each byte. Those that are not UTF-8 become U+FFFD. */
function textOf(bytes: string, sizeBytesMax: number | null): string {
  const end = sizeBytesMax ?? bytes.length
  return beginningOf(Buffer.from(bytes.slice(0, end + 1), 'latin1'), end).toString()
}

/** Lists keys without their values. */
export function keysHandler(
  route: StoreRoutes['iterate'] | typeof BLOBS.iterate,
  store: Pick<KeyValueService, 'list'>,
): Handlers {
  return routeHandler(
    route,
    async ({ after, limit: wanted, offset: skipped, prefix }, { caller, consistency, fields, headers, signal }) => {
      const [scope, limit, offset] = [keyScopeOf(fields, route), wanted ?? ITERATE_LIMIT_DEFAULT, skipped ?? 0]
      if (offset > 0 && scope.encoding !== null) {
        throw invalidField(fields, 'offset', 'cannot be combined with key_encoding. Use after')
      }
      const pages = []
      for (const range of rangesOf(scope, prefix, after)) {
        // The additional key shows whether there is another page.
        const { keys, nextOffset } = await store.list(
          caller,
          { ...range, offset, limit: limit + 1, signal },
          consistency,
        )
        pages.push({
          records: keys.slice(0, limit).map((key) => ({ key })),
          hasMore: nextOffset !== null || keys.length > limit,
        })
      }
      const { hasMore, records } = merged(pages, limit, false)
      if (hasMore) headers.push(NEXT_OFFSET_HEADER, String(offset + records.length))
      return records.map(({ key }) => scope.shown(key))
    },
    PARAMETER_WORDS,
  )
}

/** Each stored prefix, with the position that the key `after` would have there. */
function rangesOf(scope: KeyScope, prefix: Buffer, after: Buffer | null) {
  checkCursor(after, prefix)
  const rest = after && nameOf(after).subarray(prefix.length)
  return scope.storedPrefixes(prefix).map((stored) => {
    const isAfterText = stored.length === 0 && (rest?.[0] ?? 0) >= TEXT_END_BYTE
    // This is after all text as well, and still in its range.
    const cursor = isAfterText ? Buffer.of(TEXT_END_BYTE - 1, 0xff) : rest && Buffer.concat([stored, rest])
    return { prefix: stored, after: cursor }
  })
}

export function checkCursor(after: Buffer | null, prefix: Buffer): void {
  if (after === null || nameOf(after).subarray(0, prefix.length).equals(prefix)) return
  throw insiError('INVALID_PARAMETER', 'Invalid after parameter: must begin with the prefix')
}

interface Page<Item> {
  readonly records: readonly Item[]
  readonly hasMore: boolean
}

/** One page in the order of the names. It ends where the first incomplete page ends, because that one may continue before the others do. */
function merged<Item extends { readonly key: Buffer }>(
  pages: readonly Page<Item>[],
  limit: number,
  reverse: boolean,
): Page<Item> {
  if (pages.length === 1 && pages[0] !== undefined) return pages[0]
  const all = pages.flatMap(({ records }) => records)
  all.sort((one, other) => nameOf(one.key).compare(nameOf(other.key)) * (reverse ? -1 : 1))
  const ends = pages.flatMap(({ hasMore, records }) => (hasMore ? all.indexOf(records.at(-1) as Item) + 1 : []))
  return { records: all.slice(0, Math.min(limit, ...ends)), hasMore: ends.length > 0 || all.length > limit }
}
