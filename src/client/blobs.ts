// Blobs: files of any size. They are sent and received as streams.
import { messageOf } from '../base/errors.ts'
import { BLOBS, BLOB_WATCH_FRAME, FILE_SIZE_HEADER } from '../contract/blob-routes.ts'
import { LINK_TOKEN_TYPE, SIGNED_TOKEN } from '../contract/key-shapes.ts'
import type { OutputOf } from '../contract/route.ts'
import { PING } from '../contract/tenant-routes.ts'
import { ClientError, requireArgument, requireKnown, requireWellFormed } from './errors.ts'
import { parseJson } from './exact-json.ts'
import { listKeys, pageOrAll } from './key-pages.ts'
import type { KeysPage } from './key-pages.ts'
import { addUpGroups, orMissing, requireKey } from './key-values.ts'
import type { KeyGroup } from './key-values.ts'
import { linkTokenOf, tokenOf } from './keys.ts'
import { BLOB_TIMEOUT_MS_DEFAULT, checked, withoutAbsent } from './options.ts'
import type { CallOptions, ReadOptions } from './options.ts'
import { claimsIn } from './transport/api-key.ts'
import { Resource } from './transport/http.ts'
import { canRepeat, chunksOf, streamOf } from './transport/transport.ts'
import type { FileBody, StreamBody, Answer } from './transport/transport.ts'
import { blobOf } from './uploads/content-bytes.ts'
import { RESUMABLE_BYTES_MIN, uploadFile, uploadStream } from './uploads/upload.ts'
import { FileWatch } from './watch.ts'
import type { WatchOptions } from './watch.ts'

/** The headers that downloads of a file get. */
interface FileHeaders {
  /** For example, `attachment; filename="Invoice.pdf"`. */
  readonly contentDisposition?: string | undefined
  /** For example, `max-age=3600`. `public` only applies to links. */
  readonly cacheControl?: string | undefined
  readonly contentLanguage?: string | undefined
}

interface MoveOptions extends CallOptions {
  /** Whether to replace an existing blob. Default true. */
  readonly overwrite?: boolean
}

interface CopyOptions extends MoveOptions, FileHeaders {
  /** The media type. Default: that of the original. */
  readonly contentType?: string | undefined
}

type FilesPage = OutputOf<typeof BLOBS.entries>

const HEADERS = ['contentDisposition', 'cacheControl', 'contentLanguage'] as const

export interface UploadOptions extends CallOptions, FileHeaders {
  /** Whether to replace an existing blob. Default true. */
  readonly overwrite?: boolean
  /** The media type. Default: the type of the content, or the one that the server detects. */
  readonly contentType?: string
  /**
   * The size of a stream in bytes, if you know it. A file that exceeds the quota is then rejected early.
   * A stream of another size is not stored. After that many bytes, a second of silence counts as the end.
   */
  readonly size?: number
  /** Identifies a large upload, so that a later call can continue it within 15 minutes if the content is the same. The file is then read twice. Default: a new one. */
  readonly upload?: string
  /** Called with the number of bytes that have arrived, while a `File`, `Blob` or bytes of 1 MiB or more are being uploaded. */
  readonly onProgress?: (receivedBytes: number) => void
}

const UPLOAD_OPTIONS = ['overwrite', 'contentType', 'size', 'upload', 'onProgress', ...HEADERS] as const

/** A file from a browser or a server. Streams can have any size. */
export type FileContent =
  | string
  | ArrayBuffer
  | Uint8Array<ArrayBuffer>
  | Blob
  | ReadableStream<Uint8Array>
  | AsyncIterable<Uint8Array>
  | FileBody
  | StreamBody

/** Copying a larger file may take longer than an idempotency key lasts. */
const REPEATED_COPY_BYTES_MAX = 2 ** 30
/** A token that expires sooner is replaced before it is put in a link. */
const LINK_MS_MIN = 60_000

export class Blobs extends Resource {
  /** Returns the file, or undefined if there is none. Read it with `blob()`, `text()`, `json()`, `stream` or a loop. */
  async get(key: string, options: ReadOptions = {}): Promise<StoredFile | undefined> {
    requireKey(key)
    const found = await orMissing(this.http.open(BLOBS.get, { key }, options))
    if (found === undefined) return undefined
    const { headers } = found
    // A file that is stored compressed can have less content than its size. If a proxy has compressed it, the length is another one.
    const isStoredCompressed =
      headers['content-encoding'] !== undefined && Number(headers['content-length']) === sizeIn(headers)
    return new StoredFile(isStoredCompressed ? found : whole(found, sizeIn(headers)), headers)
  }

  /**
   * Returns a link to a file for `<img>` or a download. It works for `expiresIn` seconds, at most a day. Without that, it works for 60 to
   * 75 minutes, and stays the same for 15 minutes, so that browsers can use their cache. If this
   * client has a token instead of an API key, the link expires with it, and only opens this file. A token that is about
   * to expire is replaced first. AUTHENTICATION_FAILED if it has expired and there is no newer one. With `download`, browsers save the file
   * instead of showing it. `filename` is the name that it gets.
   */
  async url(
    key: string,
    options: { readonly expiresIn?: number; readonly download?: boolean; readonly filename?: string } = {},
  ): Promise<string> {
    requireKey(key)
    requireWellFormed('key', key)
    requireKnown(options, ['expiresIn', 'download', 'filename'])
    const { expiresIn, ...asked } = withoutAbsent(options)
    const { http } = this
    let token = await http.token()
    if (!SIGNED_TOKEN.test(token)) {
      const ttlMs = expiresIn && expiresIn * 1000
      const rights = { permissions: ['read'], spaces: ['blob'], keyPrefixes: [key] } as const
      const kind = { isStable: expiresIn === undefined, typ: LINK_TOKEN_TYPE }
      return http.linkTo(BLOBS.get, { key, ...asked }, await tokenOf(http, { ...rights, ttlMs }, kind))
    }
    // Nodes could not verify a link that is derived from such a token, and the token itself must not be shared.
    const isAccount = String(claimsIn(token).sub).startsWith('system:serviceaccount:')
    requireArgument(!isAccount, 'links need an API key of a tenant, not the token of a ServiceAccount')
    requireArgument(expiresIn === undefined, 'a link with a token expires when the token does')
    const leftMs = (): number => claimsIn(token).exp * 1000 - http.clock.nowMs()
    if (leftMs() < LINK_MS_MIN) token = await http.token(token)
    if (!(leftMs() > 0)) {
      // This computer's clock may be wrong, so the server decides.
      await http.ask(PING, {})
      token = await http.token()
    }
    return http.linkTo(BLOBS.get, { key, ...asked }, await linkTokenOf(token, key))
  }

  /**
   * Uploads a file and returns its revision. If the key exists, replaces the file, or rejects with BLOB_EXISTS if `overwrite` is false. If
   * the connection is lost, a large upload resumes where it was interrupted, on any node.
   */
  async set(key: string, content: FileContent, uploadOptions: UploadOptions = {}): Promise<number> {
    const {
      cacheControl,
      contentDisposition,
      contentLanguage,
      contentType,
      onProgress,
      overwrite = true,
      size,
      upload,
      ...options
    } = checked(uploadOptions, ...UPLOAD_OPTIONS)
    requireKey(key)
    const isFile = typeof content === 'string' || FILE_PROPERTIES.some((name) => name in (Object(content) as object))
    requireArgument(isFile, 'the content must be text, bytes, a file or a stream')
    const type = contentType ?? (content as Partial<Blob>).type
    const fields = { key, overwrite, cacheControl, contentDisposition, contentLanguage }
    const request = { http: this.http, fields, options, contentType: type || BINARY }
    const file = bodyOf(content, size)
    if ('slice' in file) return uploadFile(request, file, upload, onProgress)
    return this.http
      .withStreamSlot(() => uploadStream(request, file), options.signal)
      .catch((error: unknown) => {
        const isOwnBody = typeof (content as Partial<StreamBody>).stream === 'function'
        if (error instanceof ClientError || options.signal?.aborted === true || isOwnBody) throw error
        throw new ClientError('UPLOAD_INCOMPLETE', `the stream failed: ${messageOf(error)}`, {}, error)
      })
  }

  /** Gives a file another key, in one step, and returns the revision. KEY_NOT_FOUND, or BLOB_EXISTS if `overwrite` is false. */
  async move(key: string, target: string, options: MoveOptions = {}): Promise<number> {
    for (const one of [key, target]) requireKey(one)
    const { overwrite = true, ...others } = checked(options, 'overwrite')
    return (await this.http.ask(BLOBS.move, { key, target, overwrite }, others)).revision
  }

  /** Like `move`, but keeps the original. The copy has the same type and headers, except for those in `options`. */
  async copy(key: string, target: string, options: CopyOptions = {}): Promise<number> {
    for (const one of [key, target]) requireKey(one)
    const {
      cacheControl,
      contentDisposition,
      contentLanguage,
      contentType,
      overwrite = true,
      ...others
    } = checked(options, 'overwrite', 'contentType', ...HEADERS)
    const [file] = (await this.entries(`${key}*`, { ...others, limit: 1 })).blobs
    const isSlow = file?.key === key && file.size > REPEATED_COPY_BYTES_MAX
    const route = isSlow ? { ...BLOBS.copy, unreplicated: true as const } : BLOBS.copy
    const input = { key, target, overwrite, contentType, cacheControl, contentDisposition, contentLanguage }
    return (await this.http.ask(route, input, { timeoutMs: BLOB_TIMEOUT_MS_DEFAULT, ...others })).revision
  }

  /** Returns the revision of the deletion. KEY_NOT_FOUND. */
  async delete(key: string, options: CallOptions = {}): Promise<number> {
    requireKey(key)
    return (await this.http.ask(BLOBS.delete, { key }, options)).revision
  }

  /** Deletes all files with a prefix. To delete all files, use the prefix `*` and set `all`. If `done` is false, call it again. */
  async deleteRange(
    prefix: string,
    options: CallOptions & { readonly all?: boolean } = {},
  ): Promise<OutputOf<typeof BLOBS.deleteRange>> {
    requireArgument(prefix !== '', 'prefix cannot be empty')
    const { all, ...others } = checked(options, 'all')
    return this.http.ask(BLOBS.deleteRange, { prefix, all }, others)
  }

  /** Lists all keys with a prefix in byte order, or the first `limit`. An empty prefix matches all keys. */
  async keys(prefix: string, page: KeysPage = {}): Promise<readonly string[]> {
    return listKeys(
      ({ after, limit, offset, ...options }) => this.http.ask(BLOBS.iterate, { prefix, after, offset, limit }, options),
      page,
    )
  }

  /**
   * Lists files with their size, type and upload time. In a `for await` loop, it yields all of them, or the first `limit`. With `await`, it
   * returns one page of `limit` files, 100 by default. For the next one, set `after` to `next`.
   */
  entries(
    prefix: string,
    page: Omit<KeysPage, 'offset'> = {},
  ): AsyncIterable<FilesPage['blobs'][number]> & Promise<FilesPage> {
    const read = async (one: typeof page): Promise<FilesPage> => {
      const { after, limit, ...options } = checked(one, 'after', 'limit')
      return this.http.ask(BLOBS.entries, { prefix, after, limit }, options)
    }
    return pageOrAll(read, page, ({ blobs }) => blobs)
  }

  /** Watches uploads and deletions of files with a prefix, like the `watch` of values. To start with the existing files, list them afterward. */
  async watch(prefix: string | readonly string[], options: WatchOptions = {}): Promise<FileWatch> {
    return new FileWatch(this.http, BLOBS.watch, BLOB_WATCH_FRAME, { prefix }, options).open(options)
  }

  /** Shows which files use the space, like the `groups` of values. */
  groups(prefix: string, options: ReadOptions = {}): AsyncGenerator<readonly KeyGroup[], void> {
    return addUpGroups((after) => this.http.ask(BLOBS.groups, { prefix, after }, options))
  }
}

const BINARY = 'application/octet-stream'
/** All content except text has one of these. */
const FILE_PROPERTIES = ['byteLength', 'getReader', 'stream', Symbol.asyncIterator]

function bodyOf(content: FileContent, givenSize: number | string | null = null): FileBody | StreamBody {
  if (typeof content === 'string') return new Blob([requireWellFormed('the content', content)])
  if (content instanceof Blob) return content
  // JavaScript programs pass on the text of a Content-Length.
  const size = givenSize === null ? null : Number(givenSize)
  // A stream can be read only once.
  if ('getReader' in content) return { size, isRepeatable: false, stream: () => chunksOf(content) }
  if (Symbol.asyncIterator in content) return { size, isRepeatable: false, stream: () => content }
  if (!('stream' in content)) return blobOf(content)
  // A node stores a single request at once, so a small file is first read and checked, like a stream.
  if ('slice' in content && content.size >= RESUMABLE_BYTES_MIN) return content
  return { size: content.size ?? size, isRepeatable: canRepeat(content), stream: () => content.stream() }
}

const sizeIn = (headers: Answer['headers']): number =>
  Number(headers[FILE_SIZE_HEADER.toLowerCase()] ?? headers['content-length'])

/** A proxy can end a cut response like a whole one. */
async function* whole(chunks: AsyncIterable<Uint8Array>, sizeBytes: number): AsyncGenerator<Uint8Array, void> {
  let missingBytes = sizeBytes
  for await (const chunk of chunks) {
    missingBytes -= chunk.length
    yield chunk
  }
  if (missingBytes > 0) throw new ClientError('CONNECTION_LOST', 'The file ended before it was complete')
}

/** A downloaded file. It can be read in several ways, like the Response of fetch(), but only once. */
export class StoredFile implements AsyncIterable<Uint8Array> {
  /** The media type, such as `image/png`. */
  readonly type: string
  /** In bytes. */
  readonly size: number
  /** The headers of the download, with names in lower case. */
  readonly headers: Answer['headers']
  readonly #chunks: AsyncIterable<Uint8Array>
  #stream: ReadableStream<Uint8Array<ArrayBuffer>> | undefined

  constructor(chunks: AsyncIterable<Uint8Array>, headers: Answer['headers']) {
    this.type = String(headers['content-type'] ?? '')
    this.size = sizeIn(headers)
    this.headers = headers
    this.#chunks = chunks
  }

  get stream(): ReadableStream<Uint8Array<ArrayBuffer>> {
    return (this.#stream ??= streamOf(this.#chunks))
  }

  /** For example, for `URL.createObjectURL`. */
  async blob(): Promise<Blob> {
    return new Response(this.stream, { headers: { 'content-type': this.type } }).blob()
  }

  /** NOT_TEXT if the file is not UTF-8. The error's `cause` then contains the bytes. */
  async text(): Promise<string> {
    const bytes = new Uint8Array(await new Response(this.stream).arrayBuffer())
    try {
      return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
    } catch (error) {
      throw error instanceof TypeError ? new ClientError('NOT_TEXT', 'the file is not text', {}, bytes) : error
    }
  }

  /** Integers beyond 2^53 are bigints. INEXACT_NUMBER. */
  async json<Of = unknown>(): Promise<Of> {
    return parseJson((await this.text()).replace(/^\uFEFF/, '')) as Of
  }

  /** Yields the content in pieces. Leaving the loop ends the download. */
  [Symbol.asyncIterator](): AsyncIterator<Uint8Array, void> {
    return this.#chunks[Symbol.asyncIterator]()
  }
}
