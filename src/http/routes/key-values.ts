// The routes of the value store and the cache.
import type { BLOBS } from '../../contract/blob-routes.ts'
import { encodeValue } from '../../contract/encoded-value.ts'
import { insiError } from '../../contract/errors.ts'
import { CACHE, VALUES } from '../../contract/key-value-routes.ts'
import type { StoreRoutes } from '../../contract/key-value-routes.ts'
import { ITERATE_LIMIT_DEFAULT } from '../../contract/limits.ts'
import type { KeyValueService } from '../../services/key-values.ts'
import type { Space } from '../../state/commands/commands.ts'
import { sendJson } from '../answers.ts'
import type { Handlers, HttpDeps, RequestContext } from '../context.ts'
import { booleanField, consistencyOf, keyField, prefixField, uint48Field } from '../field-types.ts'
import { callerOf } from '../middleware/authenticate.ts'
import { PARAMETER_WORDS, eachValue, payloadWords, queryFields, readFields } from '../request-fields.ts'
import { routeHandler } from '../route-handler.ts'
import { checkStream, lastEventId, serveStream } from '../serve-stream.ts'

/** The name of each write in error messages. Fixed for compatibility with the Go client. */
const VALUE_WRITES = {
  set: 'set',
  setnx: 'setnx',
  cas: 'cas',
  getdel: 'getdel',
  expire: 'expire',
  delete: 'unset',
  deleteRange: 'delete range',
}
const CACHE_WRITES: typeof VALUE_WRITES = {
  set: 'set cache',
  setnx: 'set cache nx',
  cas: 'cache cas',
  getdel: 'getdel cache',
  expire: 'expire cache',
  delete: 'delete cache',
  deleteRange: 'delete cache range',
}

const REVISION = /^\d{1,15}$/
/** The heap that a prefix of a watch needs. */
const PREFIX_BYTES = 128

export function dataHandlers(deps: HttpDeps): Handlers {
  const { cache, values } = deps.services
  return {
    ...readHandlers(VALUES, values),
    ...writeHandlers(VALUES, values, VALUE_WRITES),
    ...readHandlers(CACHE, cache),
    ...writeHandlers(CACHE, cache, CACHE_WRITES),
    ...routeHandler(VALUES.bump, (request, { caller }) => values.bump(caller, request), payloadWords('bump')),
    'value.watch': (ctx) => watch(ctx, deps, 'value'),
    'cache.watch': (ctx) => watch(ctx, deps, 'cache'),
  }
}

function readHandlers(routes: StoreRoutes, store: KeyValueService): Handlers {
  return {
    [routes.get.name]: (ctx) => get(ctx, routes, store),
    ...keysHandler(routes.iterate, store),
    ...routeHandler(
      routes.entries,
      async ({ after, limit, prefix, reverse }, { caller, consistency, signal }) => {
        checkCursor(after, prefix)
        const request = { prefix, after, limit: limit ?? ITERATE_LIMIT_DEFAULT, reverse, signal }
        const { asOf, hasMore, records } = await store.entries(caller, request, consistency)
        const entries = records.map(({ expiresAtMs, key, revision, value }) => {
          const { text, encoding } = encodeValue(value)
          return { key: String(key), value: text, encoding, revision, expiresAt: timeOf(expiresAtMs) }
        })
        return { entries, next: hasMore ? (entries.at(-1)?.key ?? null) : null, asOf }
      },
      PARAMETER_WORDS,
    ),
    ...routeHandler(
      routes.groups,
      async ({ after, prefix }, { caller, consistency, signal }) => {
        checkCursor(after, prefix)
        const { groups, next } = await store.groups(caller, { prefix, after, signal }, consistency)
        return { groups, next: next === null ? null : String(next) }
      },
      PARAMETER_WORDS,
    ),
    ...routeHandler(
      routes.count,
      async ({ prefix }, { caller, consistency, signal }) => ({
        count: await store.count(caller, prefix, consistency, signal),
      }),
      PARAMETER_WORDS,
    ),
  }
}

/** Lists keys without their values. */
export function keysHandler(
  route: StoreRoutes['iterate'] | typeof BLOBS.iterate,
  store: Pick<KeyValueService, 'list'>,
): Handlers {
  return routeHandler(
    route,
    async ({ after, limit, offset, prefix }, { caller, consistency, headers, signal }) => {
      checkCursor(after, prefix)
      const request = { prefix, after, offset: offset ?? 0, limit: limit ?? ITERATE_LIMIT_DEFAULT, signal }
      const { keys, nextOffset } = await store.list(caller, request, consistency)
      if (nextOffset !== null) headers.push('X-Insi-Next-Offset', String(nextOffset))
      return keys.map(String)
    },
    PARAMETER_WORDS,
  )
}

function checkCursor(after: Buffer | null, prefix: Buffer): void {
  if (after === null || after.subarray(0, prefix.length).equals(prefix)) return
  throw insiError('INVALID_PARAMETER', 'Invalid after parameter: must begin with the prefix')
}

/** By far the most frequent request. It does not use `routeHandler`, which makes it 7% faster. */
async function get(ctx: RequestContext, { get: route }: StoreRoutes, store: KeyValueService): Promise<void> {
  const fields = readFields(ctx)
  const key = keyField(fields)
  const meta = booleanField(fields, 'meta')
  const record = await store.get(callerOf(ctx), { key }, consistencyOf(ctx, fields))
  const { text: data, encoding } = encodeValue(record.value)
  if (!meta && encoding === undefined) {
    sendJson(ctx, `{"data":${JSON.stringify(data)}}`)
    return
  }
  const { expiresAtMs, revision } = record
  const more = meta ? { revision, expiresAt: timeOf(expiresAtMs), ttlMs: store.ttlMsOf(record) } : {}
  sendJson(ctx, JSON.stringify(route.output.toWire({ data, encoding, ...more })))
}

function writeHandlers(routes: StoreRoutes, store: KeyValueService, names: typeof VALUE_WRITES): Handlers {
  return {
    ...routeHandler(routes.set, (request, { caller }) => store.set(caller, request), payloadWords(names.set)),
    ...routeHandler(routes.setnx, (request, { caller }) => store.setnx(caller, request), payloadWords(names.setnx)),
    ...routeHandler(routes.cas, (request, { caller }) => store.cas(caller, request), payloadWords(names.cas)),
    ...routeHandler(
      routes.getdel,
      async (request, { caller }) => {
        const { revision, value } = await store.getdel(caller, request)
        const { text, encoding } = encodeValue(value)
        return { data: text, encoding, revision }
      },
      payloadWords(names.getdel),
    ),
    ...routeHandler(routes.expire, (request, { caller }) => store.expire(caller, request), payloadWords(names.expire)),
    ...routeHandler(routes.delete, (request, { caller }) => store.delete(caller, request), payloadWords(names.delete)),
    ...routeHandler(
      routes.deleteRange,
      async ({ all, prefix }, { caller }) => {
        if (prefix.length === 0 && !all) {
          throw insiError('MISSING_FIELD', 'This would delete all keys. If you want that, also send "all": true')
        }
        return store.deleteRange(caller, prefix)
      },
      payloadWords(names.deleteRange),
    ),
  }
}

/** RFC 3339, or null if the key never expires. */
function timeOf(expiresAtMs: number): string | null {
  return expiresAtMs === 0 ? null : new Date(expiresAtMs).toISOString()
}

/** Watches keys, over a WebSocket or an event stream. */
function watch(ctx: RequestContext, deps: HttpDeps, space: Space): Promise<void> {
  checkStream(ctx, deps)
  const since = sinceOf(ctx)
  return serveStream(ctx, deps, () => {
    const request = { space, prefixes: eachValue(ctx, 'prefix', prefixField), since }
    const filtersBytes = request.prefixes.length * PREFIX_BYTES
    return { filtersBytes, admit: () => deps.services.watches.admit(callerOf(ctx), request) }
  })
}

/** The revision after which to start: the Last-Event-ID header that browsers send when they reconnect to an event stream, or `since`. */
function sinceOf(ctx: RequestContext): number | null {
  const header = lastEventId(ctx)
  if (header === undefined) {
    return uint48Field(queryFields(ctx.req), 'since') ?? null
  }
  if (REVISION.test(header)) return Number(header)
  throw insiError('INVALID_PARAMETER', 'Invalid Last-Event-ID header: must be a revision')
}
