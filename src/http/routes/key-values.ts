// The routes of the value store and the cache, and all watches.
import { isUtf8 } from 'node:buffer'
import { keptTogether } from '../../base/kept-bytes.ts'
import { BLOBS } from '../../contract/blob-routes.ts'
import { encodeValue } from '../../contract/encoded-value.ts'
import { insiError } from '../../contract/errors.ts'
import { CACHE, VALUES } from '../../contract/key-value-routes.ts'
import type { StoreRoutes } from '../../contract/key-value-routes.ts'
import type { Route } from '../../contract/route.ts'
import type { Caller } from '../../services/requests/caller.ts'
import { stopsAtZero } from '../../services/values/key-values.ts'
import type { KeyValueService, OpenLongString } from '../../services/values/key-values.ts'
import type { StoredRecord } from '../../state/state-reader.ts'
import { holdUntilRead, sendJson } from '../answers.ts'
import type { Handlers, HttpDeps, RequestContext } from '../context.ts'
import { booleanField, consistencyOf, isBase64, uint48Field, valueField } from '../field-types.ts'
import { requireKnownFields } from '../honored-fields.ts'
import { PLAIN, keyScopeOf } from '../key-scope.ts'
import { LONG_TEXT, sendLongJson } from '../long-answers.ts'
import { callerOf } from '../middleware/authenticate.ts'
import { requireRights } from '../middleware/authorize.ts'
import { sendKeyNotFound } from '../middleware/errors.ts'
import { eachValue, payloadWords, queryFields, readFields } from '../request-fields.ts'
import type { Fields } from '../request-fields.ts'
import { abortSignalOf, routeHandler } from '../route-handler.ts'
import { checkStream, lastEventId, serveStream } from '../serve-stream.ts'
import { listHandlers } from './key-lists.ts'
import { warnOfDatabase, warnOfFloor } from './warnings.ts'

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
const PREFIX_BYTES = 400

export function dataHandlers(deps: HttpDeps): Handlers {
  const { cache, values } = deps.services
  return {
    ...listHandlers(VALUES, values, deps),
    [VALUES.get.name]: (ctx) => get(ctx, VALUES, values, deps.openLongString),
    ...writeHandlers(deps, VALUES, values, VALUE_WRITES),
    ...listHandlers(CACHE, cache, deps),
    [CACHE.get.name]: (ctx) => get(ctx, CACHE, cache, deps.openLongString),
    ...writeHandlers(deps, CACHE, cache, CACHE_WRITES),
    ...routeHandler(
      VALUES.bump,
      async (request, { caller, ctx }) => {
        const sum = await values.bump(caller, request)
        warnOfFloor(ctx, stopsAtZero(request) ? 0n : request.min, sum.data, sum.isFloored)
        return sum
      },
      payloadWords('bump'),
    ),
    'value.watch': (ctx) => watch(ctx, deps, VALUES.watch),
    'cache.watch': (ctx) => watch(ctx, deps, CACHE.watch),
    'blob.watch': (ctx) => watch(ctx, deps, BLOBS.watch),
  }
}

/** By far the most frequent request. It does not use `routeHandler`, which makes it 7% faster. */
async function get(
  ctx: RequestContext,
  { get: route }: StoreRoutes,
  store: KeyValueService,
  open: OpenLongString,
): Promise<void> {
  const fields = readFields(ctx)
  if (fields.source === 'body') requireKnownFields(fields, route)
  const scope = keyScopeOf(fields, route)
  const key = scope.key(fields)
  if (scope !== PLAIN[scope.database.space]) warnOfDatabase(ctx, route.space, fields.get('db'))
  const meta = booleanField(fields, 'meta')
  const consistency = consistencyOf(ctx, fields)
  const record = await store.get(callerOf(ctx), (ctx.state.input = { key }), consistency)
  if (record === undefined) return sendKeyNotFound(ctx)
  if (record.collection !== undefined) {
    const admit = (sizeBytes: number): number => (holdUntilRead(ctx, sizeBytes), sizeBytes)
    const long = await store.getLong(callerOf(ctx), { key, open, admit, signal: abortSignalOf(ctx.res) }, consistency)
    const isBinary = !isUtf8(long.value)
    const output = {
      data: LONG_TEXT,
      encoding: isBinary ? 'base64' : undefined,
      ...(meta && metaOf(store, long)),
    } as const
    return sendLongJson(ctx, route.output.toWire(output), [{ bytes: long.value, isBase64: isBinary }])
  }
  const { text: data, encoding } = encodeValue(record.value)
  if (!meta && encoding === undefined) {
    sendJson(ctx, `{"data":${JSON.stringify(data)}}`)
    return
  }
  sendJson(ctx, JSON.stringify(route.output.toWire({ data, encoding, ...(meta && metaOf(store, record)) })))
}

function metaOf(store: KeyValueService, record: StoredRecord) {
  return { revision: record.revision, expiresAt: store.expiryText(record.expiresAtMs), ttlMs: store.ttlMsOf(record) }
}

function writeHandlers(
  deps: HttpDeps,
  routes: StoreRoutes,
  store: KeyValueService,
  names: typeof VALUE_WRITES,
): Handlers {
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
    ...routeHandler(
      routes.delete,
      (request, { caller, ctx, fields }) => {
        if (!comparesValue(fields) && uint48Field(fields, 'revision') === undefined)
          return store.delete(caller, request)
        // The outcome reveals something about the value.
        requireRights(ctx, caller, routes.getdel)
        return deleteIf(deps, caller, { key: request.key, space: routes === CACHE ? 'cache' : 'value' }, fields)
      },
      payloadWords(names.delete),
    ),
    ...routeHandler(
      routes.deleteRange,
      async ({ all, prefix }, { caller, fields }) => {
        checkRange(prefix, all)
        if (prefix.length === 0) deps.services.settings.requireFlushable(caller, routes.deleteRange.space ?? 'value')
        return store.deleteRange(caller, ...keyScopeOf(fields, routes.deleteRange).storedPrefixes(prefix))
      },
      payloadWords(names.deleteRange),
    ),
  }
}

/** The Go client sends an empty `value` with every deletion, but no `encoding`. */
function comparesValue(fields: Fields): boolean {
  const value = fields.get('value') ?? null
  return value !== null && (value !== '' || isBase64(fields))
}

/** Deletes a key if it has the value and the revision in `fields`. As without them, a missing key is not an error. */
async function deleteIf(
  { config, services }: HttpDeps,
  caller: Caller,
  place: { readonly key: Buffer; readonly space: 'value' | 'cache' },
  fields: Fields,
): Promise<{ readonly revision: number }> {
  const revision = uint48Field(fields, 'revision') ?? null
  const value = comparesValue(fields) ? valueField(fields, 'value', config.limits.valueSizeBytesMax) : null
  const compare = [
    ...(revision === null ? [] : [{ op: 'revision', ...place, revision } as const]),
    ...(value === null ? [] : [{ op: 'value', ...place, value } as const]),
  ]
  const result = await services.transactions.txn(caller, {
    compare,
    then: [{ op: 'delete', ...place }],
    else: value === null ? [] : [{ op: 'get', ...place }],
  })
  if (result.succeeded || (value !== null && result.results[0]?.value === undefined)) return result
  if (revision === null) throw insiError('CAS_MISMATCH')
  // A txn does not return a key's revision. A key never gets an earlier one back, so it is safe to look afterward.
  const current = await (place.space === 'cache' ? services.cache : services.values).revisionOf(caller, place.key)
  if (current === undefined) return result
  throw current === revision ? insiError('CAS_MISMATCH') : insiError('REVISION_MISMATCH', undefined, { current })
}

/** A prefix can be empty by mistake. */
export function checkRange(prefix: Buffer, all: boolean): void {
  if (prefix.length > 0 || all) return
  throw insiError('MISSING_FIELD', 'This would delete all keys. If you want that, also send "all": true')
}

/** Watches keys, over a WebSocket or an event stream. */
function watch(ctx: RequestContext, deps: HttpDeps, route: Route): Promise<void> {
  checkStream(ctx, deps)
  const since = sinceOf(ctx)
  return serveStream(ctx, deps, () => {
    const scope = keyScopeOf(queryFields(ctx.req), route)
    const prefixes = eachValue(ctx, 'prefix', (fields) => scope.storedPrefixes(scope.prefix(fields))).flat()
    const space = route.space === 'blob' ? route.space : scope.database.space
    const request = { space, prefixes: keptTogether(prefixes), since, keyEncoding: scope.encoding }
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
