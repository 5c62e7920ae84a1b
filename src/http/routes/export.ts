// The route that exports a tenant.
import { delay } from '../../base/clock.ts'
import { EXPORT_CONTENT_TYPE } from '../../contract/export-format.ts'
import { EXPORT } from '../../contract/export-route.ts'
import { SPACES } from '../../contract/grant.ts'
import { DATABASE_COUNT, EXPORT_NAMES_MAX } from '../../contract/limits.ts'
import { rateLimited } from '../../services/admission/rate-tokens.ts'
import type { AskedPart } from '../../services/backup/export-scopes.ts'
import { nameOf } from '../../state/database-keys.ts'
import { streamHeaders } from '../answers.ts'
import { fileHeadersOf } from '../blobs/served-headers.ts'
import type { Handlers, HttpDeps, RequestContext } from '../context.ts'
import { consistencyOf, rangeField } from '../field-types.ts'
import { requireKnownFields } from '../honored-fields.ts'
import { keyScopeOf } from '../key-scope.ts'
import { callerOf } from '../middleware/authenticate.ts'
import { invalidField, readFields, valuesOf } from '../request-fields.ts'
import type { Fields } from '../request-fields.ts'
import { abortSignalOf } from '../route-handler.ts'

const LINE_FEED = 0x0a

export const exportHandlers = (deps: HttpDeps): Handlers => ({ [EXPORT.name]: (ctx) => sendExport(ctx, deps) })

function askedPartOf(ctx: RequestContext): AskedPart {
  const fields = readFields(ctx)
  if (fields.source === 'body') requireKnownFields(fields, EXPORT)
  consistencyOf(ctx, fields)
  const scope = keyScopeOf(fields, { ...EXPORT, space: 'value' })
  const each = <Value>(name: string, parse: (one: Fields) => Value): Value[] | undefined => {
    const values = valuesOf(ctx, fields, name)
    if (values !== undefined && values.length > EXPORT_NAMES_MAX)
      throw invalidField(fields, name, `must have at most ${EXPORT_NAMES_MAX} elements`)
    if (values?.some((one) => typeof one !== 'string'))
      throw invalidField(fields, name, 'must be text, or a list of it')
    return values?.map((value) => parse({ ...fields, get: () => value }))
  }
  const prefixes = each('prefix', (one) => scope.prefix(one))
  const keys = each('key', (one) => nameOf(scope.key(one)))
  const named = each('spaces', (one) => SPACES.find((space) => space === one.get('spaces')))
  if (named?.length === 0 || named?.includes(undefined))
    throw invalidField(fields, 'spaces', `must have one or more of ${SPACES.join(', ')}`)
  const db = rangeField(fields, 'db', [0, DATABASE_COUNT - 1]) ?? null
  const spaces = SPACES.filter((space) => named?.includes(space) ?? (db === null || space !== 'blob'))
  if (prefixes === undefined && keys === undefined) return { spaces, db, prefixes: [Buffer.alloc(0)], keys: [] }
  if (!prefixes?.length && !keys?.length)
    throw invalidField(fields, keys ? 'key' : 'prefix', 'must not be an empty list')
  return { spaces, db, prefixes: prefixes ?? [], keys: keys ?? [] }
}

/** answerErrors() ends an export that fails after it has begun. ConnectionGuard disconnects an idle reader. */
async function sendExport(ctx: RequestContext, { clock, readRows, services }: HttpDeps): Promise<void> {
  const { req, res, state } = ctx
  const asked = askedPartOf(ctx)
  const sendHead = () => res.writeHead(200, streamHeaders(ctx, EXPORT_CONTENT_TYPE))
  if (req.method === 'HEAD') return void sendHead().end()
  let isInLine = false
  const sending = services.exports.run(callerOf(ctx), asked, {
    signal: abortSignalOf(res),
    readRows,
    fileHeadersOf,
    async send(chunk, signal) {
      signal.throwIfAborted()
      if (!res.headersSent) sendHead()
      if (chunk.length > 0) isInLine = chunk.at(-1) !== LINE_FEED
      if (res.write(chunk)) return
      const drained = Promise.withResolvers<void>()
      const onAbort = (): void => drained.reject(signal.reason)
      res.once('drain', drained.resolve)
      signal.addEventListener('abort', onAbort)
      await drained.promise.finally(() => signal.removeEventListener('abort', onAbort))
    },
    pay: (signal) =>
      state.ticket.takeRateTokens('data', 1, async (denial) => {
        if (denial.limit === 0) throw rateLimited(denial)
        await delay(clock, denial.retryAfterMs, signal)
      }),
  })
  await sending.finally(() => isInLine && res.write('\n'))
  res.end()
}
