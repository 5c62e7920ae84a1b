// The blob routes. They never hold a whole file in memory.
import { pipeline } from 'node:stream/promises'
import { InsiError } from '../../base/errors.ts'
import { BLOBS, FILE_SIZE_HEADER } from '../../contract/blob-routes.ts'
import { insiError } from '../../contract/errors.ts'
import { ITERATE_LIMIT_DEFAULT } from '../../contract/limits.ts'
import { REVISION_HEADER } from '../../contract/route.ts'
import { requireAccess, requireKeys, requireUpload } from '../../services/access/grants.ts'
import type { KnownFile } from '../../services/access/grants.ts'
import { SourceFailed } from '../../services/files/content-exchange.ts'
import { idOfClient } from '../../services/files/staged-uploads.ts'
import type { FileUpload, UploadTarget } from '../../services/files/upload.ts'
import type { Caller } from '../../services/requests/caller.ts'
import { fileHeaders, sendEmpty, sendJson } from '../answers.ts'
import {
  contentHeaders,
  fileAnswer,
  isMediaType,
  strongEtag,
  typeOf,
  typeOfBody,
  typeOfCopy,
} from '../blobs/blob-headers.ts'
import { ContentCheck, checksumsIn, mismatch, unchecked } from '../blobs/checksums.ts'
import { cacheHeaders, headersToKeep, presentationHeaders } from '../blobs/served-headers.ts'
import { readForm } from '../blobs/upload-form.ts'
import { allowSlowDownload } from '../connection-guard.ts'
import type { Handlers, HttpDeps, RequestContext } from '../context.ts'
import { booleanField, consistencyOf, keyBytes, keyField, textField } from '../field-types.ts'
import { requireKnownFields } from '../honored-fields.ts'
import { parseInput } from '../input.ts'
import { authenticateAgain, callerOf } from '../middleware/authenticate.ts'
import { requireNoEncoding } from '../middleware/body.ts'
import { whileReceiving } from '../receiving.ts'
import {
  PARAMETER_WORDS,
  REQUEST_WORDS,
  bodyFields,
  invalidField,
  payloadWords,
  queryFields,
  queryText,
  readFields,
} from '../request-fields.ts'
import type { Fields } from '../request-fields.ts'
import { routeHandler, writerOf } from '../route-handler.ts'
import { checkCursor, keysHandler } from './key-lists.ts'
import { checkRange } from './key-values.ts'

const OK = 200
const ACCEPTED = 202
const FORM = /^multipart\/form-data/i
/** How much larger a form can be than its file. */
const FORM_OVERHEAD_BYTES = 128 * 1024
const EXISTS_HEADER = 'X-Blob-Already-Exists'
const EXISTS_CODES: ReadonlySet<string> = new Set(['BLOB_EXISTS', 'BLOB_JUST_DELETED'])

export function blobHandlers(deps: HttpDeps): Handlers {
  const { blobs } = deps.services
  return {
    [BLOBS.set.name]: (ctx) => upload(ctx, deps),
    [BLOBS.append.name]: (ctx) => append(ctx, deps),
    ...routeHandler(BLOBS.received, async ({ key, overwrite, size, upload: id }, { caller }) => {
      requireUpload(caller, { key, sizeBytes: size ?? 0 })
      const receivedBytes = await blobs.staged.receivedBytes(caller, id, key)
      if (size !== null)
        await blobs.staged.check(caller, id, { key, expected: overwrite ? 'anything' : 'nothing' }, size)
      return { receivedBytes }
    }),
    [BLOBS.commit.name]: async (ctx) => {
      const caller = writerOf(ctx, BLOBS.commit)
      const fields = bodyFields(ctx, REQUEST_WORDS)
      const { key, overwrite, upload: id } = parseInput(fields, BLOBS.commit)
      const target = { key, expected: expectedOf(ctx, key, overwrite) }
      const checkHash = fileCheckOf(ctx)
      const revision = await withConditions(ctx, () => blobs.staged.commit(caller, id, target, checkHash))
      sendEmpty(ctx, OK, [REVISION_HEADER.name, String(revision)])
    },
    ...placing(BLOBS.copy, (caller, key, place, fields) => {
      const newType = mediaTypeField(fields, 'content_type')
      return blobs.copy(caller, key, place, (original) => ({
        contentType: typeOfCopy(original.contentType, newType),
        headers: headersToKeep((name) => textField(fields, name), {}, original.headers),
      }))
    }),
    ...placing(BLOBS.move, (caller, key, place) => blobs.move(caller, key, place)),
    ...routeHandler(BLOBS.uploads, async ({ prefix }, { caller }) => {
      const uploads = await blobs.staged.unfinished(caller.tenantId, prefix)
      return uploads.map((one) => {
        const { key, receivedBytes, sizeBytes: size } = one
        return { key: Buffer.from(key).toString(), upload: idOfClient(one), receivedBytes, size }
      })
    }),
    ...routeHandler(BLOBS.cancel, ({ key, upload }, { caller }) => blobs.staged.cancel(caller.tenantId, key, upload)),
    [BLOBS.get.name]: (ctx) => download(ctx, deps),
    [BLOBS.delete.name]: async (ctx) => {
      const caller = writerOf(ctx, BLOBS.delete)
      const fields = bodyFields(ctx, payloadWords('blob delete'))
      const { key } = parseInput(fields, BLOBS.delete)
      const expected = expectedOf(ctx, key, true)
      if (expected === 'nothing') throw insiError('BLOB_CHANGED')
      const revision = await blobs.delete(caller, key, expected)
      sendEmpty(ctx, ACCEPTED, [REVISION_HEADER.name, String(revision)])
    },
    ...routeHandler(BLOBS.deleteRange, ({ all, prefix }, { caller }) => {
      checkRange(prefix, all)
      if (prefix.length === 0) deps.services.settings.requireFlushable(caller, 'blob')
      return blobs.deleteRange(caller, prefix)
    }),
    ...keysHandler(BLOBS.iterate, blobs),
    ...routeHandler(BLOBS.entries, async ({ after, limit, prefix }, { caller, consistency, signal }) => {
      checkCursor(after, prefix)
      const request = { prefix, after, offset: 0, limit: limit ?? ITERATE_LIMIT_DEFAULT, signal }
      const page = await blobs.entries(caller, request, consistency)
      const listed = page.blobs.map(({ contentType: type, key, sizeBytes: size, uploadedAtMs }) => {
        return { key: String(key), size, type, uploadedAt: new Date(uploadedAtMs).toISOString() }
      })
      return { blobs: listed, next: page.next?.toString() ?? null }
    }),
    ...routeHandler(BLOBS.groups, async ({ after, prefix }, { caller, consistency, signal }) => {
      checkCursor(after, prefix)
      const { groups, next } = await blobs.groups(caller, { prefix, after, signal }, consistency)
      return { groups, next: next?.toString() ?? null }
    }),
  }
}

/** By the standards, the checksums of a commit are those of its JSON. The others are meant for the file. */
function fileCheckOf({ req, state }: RequestContext): (sha256: Uint8Array) => void {
  const checksums = new ContentCheck(checksumsIn(req.headers)).add(state.body).wrong()
  const other = checksums.find(({ algorithm }) => algorithm !== 'sha256')
  if (other !== undefined) throw unchecked(other.header, 'A commit can only check the SHA-256 of the file')
  return (sha256) => {
    const wrong = checksums.find(({ value }) => !value.equals(sha256))
    if (wrong !== undefined) throw mismatch(wrong)
  }
}

/** The body of an upload. It throws at its end if a checksum is wrong. */
function bodyOf({ req }: RequestContext): { readonly chunks: AsyncIterable<Buffer>; readonly isChecked: boolean } {
  const checksums = checksumsIn(req.headers)
  // The connection is still needed for the response if the file is rejected.
  const chunks = req.iterator({ destroyOnReturn: false })
  const isChecked = checksums.length > 0
  return { chunks: isChecked ? new ContentCheck(checksums).passed(chunks) : chunks, isChecked }
}

type Place = Pick<UploadTarget, 'expected' | 'key'>

/** The handler of a route that puts a blob under another key. Conditions apply to that key. */
function placing(
  route: typeof BLOBS.copy | typeof BLOBS.move,
  work: (caller: Caller, key: Buffer, place: Place, fields: Fields) => Promise<number>,
): Handlers {
  return {
    [route.name]: async (ctx) => {
      const caller = writerOf(ctx, route)
      const fields = bodyFields(ctx, REQUEST_WORDS)
      const { key, overwrite, target } = parseInput(fields, route)
      const place = { key: target, expected: expectedOf(ctx, target, overwrite) }
      const revision = await withConditions(ctx, () => work(caller, key, place, fields))
      sendEmpty(ctx, OK, [REVISION_HEADER.name, String(revision)])
    },
  }
}

/** Undefined if it is absent. */
function mediaTypeField(fields: Fields, name: string): string | undefined {
  const type = textField(fields, name)
  if (type === undefined || isMediaType(type)) return type
  throw invalidField(fields, name, 'must be a media type, such as image/png')
}

function typeOfUpload({ req }: RequestContext, key: string): string {
  const [sent, named] = [typeOfBody(req.headers, key), mediaTypeField(queryFields(req), 'content_type')]
  return req.headers['content-encoding'] === undefined ? (named ?? sent) : typeOfCopy(sent, named)
}

/** Those that the form does not have can be in the query. */
function formFields({ req }: RequestContext, form: ReadonlyMap<string, string>): Fields {
  const query = queryFields(req)
  return { ...query, get: (name) => form.get(name) ?? query.get(name), names: () => [...form.keys()] }
}

/** The headers that an upload asks to keep. */
function headersOf({ req }: RequestContext, form: ReadonlyMap<string, string> = new Map()): string {
  return headersToKeep((name) => form.get(name) ?? queryText(req, name), req.headers)
}

async function upload(ctx: RequestContext, { clock, services }: HttpDeps): Promise<void> {
  const { req, res } = ctx
  const caller = writerOf(ctx, BLOBS.set)
  requireWhole(ctx)
  // Clients use these headers to tell the reasons for a 400 apart.
  res.setHeader(EXISTS_HEADER, 'false')
  res.setHeader('X-Blob-Tombstone-Exists', 'false')
  const receive = FORM.test(req.headers['content-type'] ?? '') ? receiveForm : receiveBody
  try {
    const revision = await withConditions(ctx, () =>
      whileReceiving(req, clock, () => services.blobs.uploadOnce(caller, (one) => receive(ctx, one))),
    )
    res.setHeader(REVISION_HEADER.name, revision)
  } catch (error) {
    if (error instanceof InsiError && EXISTS_CODES.has(error.code)) res.setHeader(EXISTS_HEADER, 'true')
    throw error
  }
  sendEmpty(ctx)
}

async function append(ctx: RequestContext, { clock, services }: HttpDeps): Promise<void> {
  const { req } = ctx
  const caller = writerOf(ctx, BLOBS.append)
  const fields = queryFields(req)
  const { key, offset, overwrite, size, upload: id } = parseInput(fields, BLOBS.append)
  const contentType = typeOfUpload(ctx, String(key))
  requireUpload(caller, { key, contentType, sizeBytes: size })
  const part = {
    upload: id,
    offset,
    size,
    lengthBytes: Number(req.headers['content-length'] ?? size - offset),
    contentType,
    headers: headersOf(ctx),
    target: { key, expected: expectedOf(ctx, key, overwrite) },
    ...bodyOf(ctx),
    interrupt: () => void req.destroy(),
  } as const
  const receivedBytes = await withConditions(ctx, () =>
    whileReceiving(req, clock, () => services.blobs.append(caller, part)),
  )
  // What has arrived is kept, so that the client can continue with a new token.
  await authenticateAgain(ctx, services.authenticator)
  sendJson(ctx, JSON.stringify(BLOBS.append.output.toWire({ receivedBytes })))
}

/** The file is the body, and the key is in the query. */
async function receiveBody(ctx: RequestContext, one: FileUpload): Promise<number> {
  const { req } = ctx
  const text = queryText(req, 'key') ?? ''
  if (text === '') {
    throw insiError(
      'INVALID_UPLOAD',
      "Could not parse multipart form: request Content-Type isn't multipart/form-data, and there is no key in the query",
    )
  }
  const target = { ...targetOf(ctx, text), contentType: typeOfUpload(ctx, text), headers: headersOf(ctx) }
  const sizeBytes = Number(req.headers['content-length'] ?? 0)
  requireUpload(callerOf(ctx), { ...target, sizeBytes })
  await one.check(target)
  one.expect(sizeBytes)
  await one.receive(new GuardedFile(ctx, target).passed(bodyOf(ctx).chunks))
  return one.commit(target)
}

async function receiveForm(ctx: RequestContext, one: FileUpload): Promise<number> {
  const { req } = ctx
  requireNoEncoding(req.headers)
  const keyInQuery = queryText(req, 'key') ?? ''
  let type = ''
  let name = ''
  const typeIn = (form: ReadonlyMap<string, string>, key: string): string =>
    mediaTypeField(formFields(ctx, form), 'content_type') ?? typeOf(type, name, key)
  let file: GuardedFile | undefined
  // By the standards, a checksum is that of the whole form. Few clients can compute that, so it can also be that of the file.
  const checksums = checksumsIn(req.headers)
  const [ofForm, ofFile] = [new ContentCheck(checksums), new ContentCheck(checksums)]
  if (checksums.length > 0) req.on('data', (chunk: Buffer) => ofForm.add(chunk))
  const fields = await readForm(req, 'blob', async ({ contentType, fileName, headers, stream }, before) => {
    const ofPart = new ContentCheck(checksumsIn(headers))
    const key = before.get('key') ?? keyInQuery
    if (key !== '') await one.check(targetOf(ctx, key, before))
    one.expect(Number(req.headers['content-length'] ?? 0) - FORM_OVERHEAD_BYTES)
    type = contentType
    name = fileName
    // The key can also follow the file.
    file = new GuardedFile(ctx, key === '' ? {} : { key: keyBytes(key), contentType: typeIn(before, key) })
    await one.receive(ofPart.passed(file.passed(stream, ofFile)))
  })
  const notOfForm = ofForm.wrong()
  const wrong = ofFile.wrong().find((checksum) => notOfForm.includes(checksum))
  if (wrong !== undefined) throw mismatch(wrong)
  const key = fields.get('key') ?? keyInQuery
  const target = {
    ...targetOf(ctx, key, fields),
    contentType: typeIn(fields, key),
    headers: headersOf(ctx, fields),
  }
  requireUpload(callerOf(ctx), { ...target, sizeBytes: file?.sizeBytes ?? 0 })
  return one.commit(target)
}

/** Ends an upload as soon as it is larger than the caller's rules allow. */
class GuardedFile {
  sizeBytes = 0
  readonly #check: (sizeBytes: number) => number
  readonly #bytesMax: number

  constructor(ctx: RequestContext, known: KnownFile) {
    this.#check = (sizeBytes) => requireUpload(callerOf(ctx), { ...known, sizeBytes })
    this.#bytesMax = this.#check(0)
  }

  async *passed(chunks: AsyncIterable<Buffer>, check?: ContentCheck): AsyncIterable<Buffer> {
    for await (const chunk of chunks) {
      this.sizeBytes += chunk.length
      if (this.sizeBytes > this.#bytesMax) this.#check(this.sizeBytes)
      check?.add(chunk)
      yield chunk
    }
  }
}

/** Throws MISSING_FIELD, or PERMISSION_DENIED if the caller cannot write the key. */
function targetOf(
  ctx: RequestContext,
  key: string,
  form: ReadonlyMap<string, string> = new Map(),
): Omit<UploadTarget, 'contentType'> {
  if (key === '') throw insiError('MISSING_FIELD', PARAMETER_WORDS.missing('key'))
  const bytes = keyBytes(key)
  requireUpload(callerOf(ctx), { key: bytes })
  const query = queryFields(ctx.req)
  const fields = formFields(ctx, form)
  requireKnownFields(fields, BLOBS.set)
  for (const { name } of BLOBS.set.fields) {
    if (fields.get(name) !== (query.get(name) ?? form.get(name)))
      throw invalidField(fields, name, 'has different values in the form and in the query')
  }
  const overwrites = booleanField(fields, 'overwrite')
  return { key: bytes, expected: expectedOf(ctx, bytes, overwrites) }
}

/** Rejects a partial upload, because it would replace the whole file (RFC 9110 §14.5). */
function requireWhole({ req }: RequestContext): void {
  if (req.headers['content-range'] === undefined) return
  throw insiError('INVALID_UPLOAD', 'blob/set needs the whole file. To continue an upload, use blob/append')
}

/** Conditions that are not met result in a 412 (RFC 9110 §13.1). */
async function withConditions<Result>({ req }: RequestContext, work: () => Promise<Result>): Promise<Result> {
  try {
    return await work()
  } catch (error) {
    const isUnmet = error instanceof InsiError && error.code === 'BLOB_EXISTS'
    throw isUnmet && req.headers['if-none-match'] !== undefined ? insiError('BLOB_CHANGED') : error
  }
}

/** The blob that a request may replace or delete. Throws for conditions that cannot be checked together with the change. */
function expectedOf(ctx: RequestContext, key: Buffer, overwrites: boolean): UploadTarget['expected'] {
  const { req } = ctx
  const ifNoneMatch = req.headers['if-none-match']
  const header = req.headers['if-match']
  if (ifNoneMatch?.trim() === '*' && header === undefined) return 'nothing'
  if (ifNoneMatch !== undefined) throw insiError('INVALID_PARAMETER', 'If-None-Match must be *, without If-Match')
  if (header === undefined) return overwrites ? 'anything' : 'nothing'
  if (header.trim() === '*') return 'blob'
  const sha256 = /^"([\da-f]{64})"$/.exec(strongEtag(header))?.[1]
  if (sha256 === undefined) throw insiError('BLOB_CHANGED', 'If-Match must be * or one ETag of a file')
  // Otherwise, the caller could guess the content.
  requireKeys(requireAccess(callerOf(ctx), BLOBS.get), key)
  return Buffer.from(sha256, 'hex')
}

async function download(ctx: RequestContext, deps: HttpDeps): Promise<void> {
  const { blobs, clock } = deps.services
  const fields = readFields(ctx)
  if (fields.source === 'body') requireKnownFields(fields, BLOBS.get)
  const key = keyField(fields)
  const asked = { isDownload: booleanField(fields, 'download'), name: textField(fields, 'filename') ?? '' }
  const blob = await blobs.find(callerOf(ctx), key, consistencyOf(ctx, fields))
  const { sizeBytes, uploadedAtMs } = blob
  const etag = `"${Buffer.from(blob.sha256).toString('hex')}"`
  const answer = fileAnswer(ctx.req.headers, { etag, sizeBytes, modifiedMs: uploadedAtMs })
  const headers = [...fileHeaders(ctx), 'ETag', etag, 'Last-Modified', new Date(uploadedAtMs).toUTCString()]
  const { endsAtMs } = callerOf(ctx)
  const isLink = ctx.req.headers.authorization === undefined && endsAtMs !== null
  headers.push('Accept-Ranges', 'bytes', ...cacheHeaders(blob.headers, isLink ? endsAtMs - clock.monotonicMs() : null))
  if (answer.status === 412) throw insiError('BLOB_CHANGED')
  if (answer.status === 416) {
    ctx.res.setHeader('Content-Range', `bytes */${sizeBytes}`)
    throw insiError('RANGE_NOT_SATISFIABLE')
  }
  if (answer.status === 304) {
    ctx.res.writeHead(answer.status, headers).end()
    return
  }
  const { end, start, status } = answer
  headers.push('Content-Length', String(end - start), ...contentHeaders(blob), ...presentationHeaders(blob, asked))
  headers.push(FILE_SIZE_HEADER, String(sizeBytes))
  if (status === 206) headers.push('Content-Range', `bytes ${start}-${end - 1}/${sizeBytes}`)
  if (ctx.req.method === 'HEAD') {
    ctx.res.writeHead(status, headers).end()
    return
  }
  const isSent = await blobs.read(callerOf(ctx), blob, { start, end }, async (chunks) => {
    allowSlowDownload(ctx.res, () => blobs.mayKeepReading(callerOf(ctx)))
    ctx.res.writeHead(status, headers)
    // If the content ends early, breaking the connection is the only way to tell the client.
    await pipeline(chunks, ctx.res).catch((error: unknown) => {
      if (error instanceof SourceFailed) ctx.state.fault = 'cluster'
      ctx.res.destroy()
    })
  })
  if (!isSent) await download(ctx, deps)
}
