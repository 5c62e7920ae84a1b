// Sends a file in as few requests as the network and the proxies allow.
import { delay } from '../../base/clock.ts'
import { BLOBS } from '../../contract/blob-routes.ts'
import { PING } from '../../contract/entity-routes.ts'
import type { InputOf } from '../../contract/route.ts'
import { ClientError, isTooLargeForProxy } from '../errors.ts'
import { BLOB_TIMEOUT_MS_DEFAULT } from '../options.ts'
import type { CallOptions } from '../options.ts'
import type { HttpClient } from '../transport/http.ts'
import { newIdempotencyKey } from '../transport/idempotency-key.ts'
import type { FileBody, StreamBody } from '../transport/transport.ts'
import { StreamParts, partsOfFile } from './part-sources.ts'
import type { PartSource } from './part-sources.ts'

const KIB = 1024
/** Smaller files are sent in one request, which must arrive within two minutes, even on a slow connection. */
const RESUMABLE_BYTES_MIN = 1024 * KIB
/** If nothing of a part arrives, the next smaller size is tried. The second one is the default limit of nginx. */
const PART_SIZES_BYTES = [8192 * KIB, 1024 * KIB, 256 * KIB, 64 * KIB]
/** Browsers hide a refusal from another origin, so it looks like a short outage. After this many parts, larger ones are tried again. */
const SMALL_PARTS_MAX = 64
const ATTEMPTS_WITHOUT_PROGRESS_MAX = 8
/** fetch does not report progress, so a file is sent in parts if that is needed. */
const PROGRESS_STEPS = 20
const PROGRESS_BYTES_MIN = 256 * KIB
const CANCEL_MS_MAX = 2_000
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
  const id = ownId ?? newIdempotencyKey(upload.http.clock.nowMs())
  try {
    return revision ?? (await sendParts(upload, id, partsOfFile(file), onProgress))
  } catch (error) {
    if (ownId === undefined) void cancel(upload, id)
    throw error
  }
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
    const { isRepeatable } = source
    const revision = content.size === size ? await sendWhole(upload, { ...content, isRepeatable }) : undefined
    if (revision !== undefined) return revision
    if (http.hasProxy === undefined) await http.ask(PING, {}, options)
    // Without a proxy, a single request is faster. A browser would first read the whole stream.
    if (http.hasProxy === false && !('location' in globalThis) && content.size < size)
      return (await http.ask(BLOBS.set, upload.fields, requestOf(upload, source.whole()))).revision
    id = newIdempotencyKey(http.clock.nowMs())
    return await sendParts(upload, id, source)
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

/** Undefined if the request is too large for a proxy. */
async function sendWhole(upload: Upload, content: StreamBody): Promise<number | undefined> {
  try {
    return (await upload.http.ask(BLOBS.set, upload.fields, requestOf(upload, content))).revision
  } catch (error) {
    if (isTooLargeForProxy(error)) return undefined
    throw error
  }
}

async function sendParts(upload: Upload, id: string, source: PartSource, onProgress?: OnProgress): Promise<number> {
  const { fields, http, options } = upload
  const target = { key: fields.key, overwrite: fields.overwrite, upload: id }
  const askOffset = async (): Promise<number> =>
    (await http.ask(BLOBS.received, { ...target, size: source.size ?? undefined }, options)).receivedBytes
  let bytesMax = onProgress ? Math.max(PROGRESS_BYTES_MIN, Math.ceil((source.size ?? 0) / PROGRESS_STEPS)) : Infinity
  let partBytes = bytesMax
  let offset = await askOffset()
  let [farthestOffset, failedCount] = [offset, 0]
  onProgress?.(offset)
  for (let count = 1; offset !== source.size; count++) {
    const { content, ...place } = await source.partAt(offset, partBytes)
    let failure: ClientError | undefined
    try {
      offset = (await http.ask(BLOBS.append, { ...fields, ...target, ...place }, requestOf(upload, content)))
        .receivedBytes
    } catch (error) {
      if (!isInterruption(error)) throw error
      failure = error
      offset = await askOffset()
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
    else throw failure ?? new ClientError('UPLOAD_EXPIRED', 'the earlier parts of the file were lost. Upload it again')
  }
  return (await http.ask(BLOBS.commit, target, options)).revision
}

const isInterruption = (error: unknown): error is ClientError =>
  error instanceof ClientError &&
  (error.code === 'OUTCOME_UNKNOWN' ||
    (error.code === 'UNEXPECTED_ANSWER' && PROXY_LIMIT_STATUSES.includes(error.facts.status)))

/** Until an unfinished upload expires, it counts toward the quota. */
async function cancel({ fields: { key }, http }: Upload, upload: string): Promise<void> {
  await http.ask(BLOBS.cancel, { key, upload }, { signal: AbortSignal.timeout(CANCEL_MS_MAX) }).catch(() => {})
}
