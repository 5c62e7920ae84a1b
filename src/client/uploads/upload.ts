// Sends a file in as few requests as the network and the proxies allow.
import { delay } from '../../base/clock.ts'
import { BLOBS } from '../../contract/blob-routes.ts'
import type { InputOf } from '../../contract/route.ts'
import { ClientError, isTooLargeForProxy } from '../errors.ts'
import { BLOB_TIMEOUT_MS_DEFAULT, PATIENCE } from '../options.ts'
import type { CallOptions } from '../options.ts'
import type { HttpClient } from '../transport/http.ts'
import { newIdempotencyKey } from '../transport/idempotency-key.ts'
import { TransportFailure } from '../transport/transport.ts'
import type { FileBody, StreamBody } from '../transport/transport.ts'
import { bytesIn } from './content-bytes.ts'
import { StreamParts, partsOfFile } from './part-sources.ts'
import type { PartSource } from './part-sources.ts'

const KIB = 1024
/** Smaller files are sent in one request, which must arrive within two minutes, even on a slow connection. */
export const RESUMABLE_BYTES_MIN = 1024 * KIB
/** If nothing of a part arrives, the next smaller size is tried. The second one is the default limit of nginx. */
const PART_SIZES_BYTES = [8192 * KIB, 1024 * KIB, 256 * KIB, 64 * KIB]
/** Browsers hide a refusal from another origin, so it looks like a short outage. After this many parts, larger ones are tried again. */
const SMALL_PARTS_MAX = 64
const ATTEMPTS_WITHOUT_PROGRESS_MAX = 8
/** fetch does not report progress, so a file is sent in parts if that is needed. */
const PROGRESS_STEPS = 20
const PROGRESS_BYTES_MIN = 256 * KIB
/** Leaves room for the version of the file. */
const OWN_ID_CHARS_MAX = 100
/** Content that is in memory would otherwise block the application while it is hashed. */
const HASHED_BYTES_PER_TURN = 4 * 1024 * 1024
const CANCEL_MS_MAX = 2_000
/** Once an upload has begun, it waits longer for a busy cluster, because a stream cannot be read again. */
const PATIENT = { [PATIENCE]: 60_000 }
/** How proxies end a request that is too slow or too large. */
const PROXY_LIMIT_STATUSES: readonly (number | undefined)[] = [408, 413, 499]

interface Upload {
  readonly http: HttpClient
  readonly fields: InputOf<typeof BLOBS.set> & { readonly key: string }
  readonly contentType: string
  readonly options: CallOptions
}

type OnProgress = ((receivedBytes: number) => void) | undefined

/** Returns the revision. An upload with the caller's own ID can be continued later. */
export async function uploadFile(
  upload: Upload,
  file: FileBody,
  ownId: string | undefined,
  onProgress: OnProgress,
): Promise<number> {
  const revision = file.size < RESUMABLE_BYTES_MIN ? await sendWhole(upload, file) : undefined
  if (revision !== undefined) return revision
  const id = ownId === undefined ? newIdempotencyKey(upload.http.clock.nowMs()) : await idOfVersion(upload, ownId, file)
  try {
    return await sendParts(upload, id, partsOfFile(file), await askOffset(upload, id, file.size), onProgress)
  } catch (error) {
    if (ownId === undefined) void cancel(upload, id)
    throw error
  }
}

/** The bytes that have already arrived are not sent again. Another file must therefore get another ID, or the two would be mixed. */
async function idOfVersion({ http, options: { signal } }: Upload, ownId: string, file: FileBody): Promise<string> {
  // Web Crypto cannot hash a stream, and pages without HTTPS do not have it.
  const hash: [number, number] = [1, 1]
  const add = (bytes: Uint8Array): void => {
    for (let at = 0; at < bytes.length; at += 1) {
      hash[0] = Math.imul(hash[0] ^ (bytes[at] ?? 0), 0x01000193)
      hash[1] = Math.imul(hash[1] ^ (hash[1] >>> 15) ^ hash[0], 0x2c1b3c6d)
    }
  }
  add(new TextEncoder().encode(JSON.stringify([ownId, file.size])))
  let hashedBytes = 0
  // The first request reports an abort.
  const isAborted = (): boolean => signal?.aborted === true
  for await (const chunk of bytesIn(file.stream())) {
    for (let at = 0; at < chunk.length && !isAborted(); at += HASHED_BYTES_PER_TURN) {
      const slice = chunk.subarray(at, at + HASHED_BYTES_PER_TURN)
      add(slice)
      hashedBytes += slice.length
      if (hashedBytes < HASHED_BYTES_PER_TURN) continue
      hashedBytes = 0
      await delay(http.clock, 0)
    }
    if (isAborted()) break
  }
  const [low, high] = hash
  return `${Array.from(ownId).slice(0, OWN_ID_CHARS_MAX).join('')}-${(low >>> 0).toString(36)}-${(high >>> 0).toString(36)}`
}

/** Returns the revision. */
export async function uploadStream(upload: Upload, body: StreamBody): Promise<number> {
  const { http, options } = upload
  const source = new StreamParts(body, http.clock, {
    ...options,
    timeoutMs: options.timeoutMs ?? BLOB_TIMEOUT_MS_DEFAULT,
  })
  let id: string | undefined
  try {
    const { content, size } = await source.partAt(0, RESUMABLE_BYTES_MIN - 1)
    const revision = content.size === size ? await sendWhole(upload, content) : undefined
    if (revision !== undefined) return revision
    id = newIdempotencyKey(http.clock.nowMs())
    return await sendParts(upload, id, source, 0)
  } catch (error) {
    if (id !== undefined) await cancel(upload, id)
    throw error
  } finally {
    source.close()
  }
}

const requestOf = ({ contentType, options }: Upload, content: StreamBody) => ({
  timeoutMs: BLOB_TIMEOUT_MS_DEFAULT,
  ...options,
  contentType,
  content,
})

/** Undefined if the request is too large for a proxy, or too slow for its idempotency key. */
async function sendWhole(upload: Upload, content: StreamBody): Promise<number | undefined> {
  try {
    return (await upload.http.ask(BLOBS.set, upload.fields, requestOf(upload, content))).revision
  } catch (error) {
    if (isTooLargeForProxy(error) || (error instanceof ClientError && error.code === 'IDEMPOTENCY_KEY_EXPIRED'))
      return undefined
    throw error
  }
}

/** Rejects if a file of this size could not be stored. */
async function askOffset(
  { fields: { key, overwrite }, http, options }: Upload,
  upload: string,
  size: number,
): Promise<number> {
  return (await http.ask(BLOBS.received, { key, overwrite, upload, size }, options)).receivedBytes
}

async function sendParts(
  upload: Upload,
  id: string,
  source: PartSource,
  firstOffset: number,
  onProgress?: OnProgress,
): Promise<number> {
  const { fields, http, options } = upload
  const begun = { ...upload, options: { ...options, ...PATIENT } }
  const target = { key: fields.key, overwrite: fields.overwrite, upload: id }
  let bytesMax = onProgress ? Math.max(PROGRESS_BYTES_MIN, Math.ceil((source.size ?? 0) / PROGRESS_STEPS)) : Infinity
  let partBytes = bytesMax
  let offset = firstOffset
  let [farthestOffset, failedCount] = [offset, 0]
  onProgress?.(offset)
  for (let count = 1; offset !== source.size; count++) {
    const { content, ...place } = await source.partAt(offset, partBytes)
    let failure: ClientError | undefined
    const request = requestOf(farthestOffset === 0 ? upload : begun, content)
    try {
      offset = (await http.ask(BLOBS.append, { ...fields, ...target, ...place }, request)).receivedBytes
    } catch (error) {
      if (!isInterruption(error)) throw error
      failure = error
      offset = await askOffset(begun, id, place.size)
    }
    if (offset > farthestOffset) [farthestOffset, failedCount] = [offset, 0]
    if (offset > place.offset) {
      onProgress?.(offset)
      if (count % SMALL_PARTS_MAX === 0)
        partBytes = Math.min(bytesMax, PART_SIZES_BYTES.findLast((bytes) => bytes > partBytes) ?? partBytes)
      continue
    }
    const smaller = failure && PART_SIZES_BYTES.find((bytes) => bytes < content.size)
    partBytes = smaller ?? partBytes
    if (isTooLargeForProxy(failure)) {
      if (smaller === undefined) throw failure as ClientError
      bytesMax = smaller
    } else if (++failedCount < ATTEMPTS_WITHOUT_PROGRESS_MAX)
      await delay(http.clock, http.pauseMs(failedCount, undefined), options.signal)
    else throw notStored(failure)
  }
  return (await http.ask(BLOBS.commit, target, begun.options)).revision
}

/**
 * The error for a part that has failed. The upload's outcome is certain even if the part's is not, because only the commit changes the
 * file.
 */
function notStored(failure: ClientError | undefined): ClientError {
  if (failure === undefined)
    return new ClientError('UPLOAD_EXPIRED', 'the earlier parts of the file were lost. Upload it again')
  if (failure.code !== 'OUTCOME_UNKNOWN') return failure
  const { message } = failure.cause instanceof TransportFailure ? failure.cause : failure
  return new ClientError('UPLOAD_INCOMPLETE', `the file was not stored: ${message}`, failure.facts, failure)
}

const isInterruption = (error: unknown): error is ClientError =>
  error instanceof ClientError &&
  (error.code === 'OUTCOME_UNKNOWN' ||
    (error.code === 'UNEXPECTED_ANSWER' && PROXY_LIMIT_STATUSES.includes(error.facts.status)))

/** Until an unfinished upload expires, it counts toward the quota. */
async function cancel({ fields: { key }, http }: Upload, upload: string): Promise<void> {
  const options = { ...PATIENT, signal: AbortSignal.timeout(CANCEL_MS_MAX) }
  await http.ask(BLOBS.cancel, { key, upload }, options).catch(() => {})
}
