// Backups as objects under a prefix in an S3 bucket. An object exists only after its upload has been completed.
import { PassThrough, Readable } from 'node:stream'
import type { Writable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { ArchiveError, BATCH_NAMES_MAX, FOLDERS_MAX, byAge, parseBackupName } from '../archive.ts'
import type { Archive, StoredBackup } from '../archive.ts'
import { currentClient } from './s3-client.ts'
import type { CurrentClient } from './s3-client.ts'
import { isNotImplemented, reasonOf, statusOf } from './s3-errors.ts'
import { listAll, listPages } from './s3-listing.ts'
import type { Page, PageRequest } from './s3-listing.ts'
import type * as Library from './s3-sdk.ts'

/** Responses that arrive together are parsed without a pause, so more would stall a node. */
const BATCHES_AT_ONCE = 8

/**
 * Minimum size of a part. Up to four parts are held in memory at a time. Larger backups need larger parts from the start, because some
 * storage (Cloudflare R2) requires that all parts have the same size.
 */
const PART_BYTES_MIN = 16 * 2 ** 20
const PARTS_MAX = 10_000
/** The size of a backup is only known roughly in advance. */
const MARGIN_FACTOR = 1.25
const PARTS_UNDER_WAY = 2

export interface S3Place {
  readonly bucket: string
  /** Empty, or ends with a slash. */
  readonly prefix: string
}

export class S3Archive implements Archive {
  readonly #sdk: typeof Library
  readonly #client: CurrentClient
  readonly #place: S3Place

  private constructor(sdk: typeof Library, client: CurrentClient, place: S3Place) {
    this.#sdk = sdk
    this.#client = client
    this.#place = place
  }

  /** Loads the library without sending any requests. */
  static async open(place: S3Place): Promise<S3Archive> {
    const sdk = await import('./s3-sdk.ts')
    const archive = new S3Archive(sdk, currentClient(sdk), place)
    await archive.#wrapErrors('cannot be read', archive.#client)
    return archive
  }

  async write<Result>(
    name: string,
    fill: (target: Writable) => Promise<Result>,
    estimateBytes: () => Promise<number>,
  ): Promise<Result> {
    const partBytes = Math.ceil((MARGIN_FACTOR * (await estimateBytes())) / PARTS_MAX)
    const client = await this.#wrapErrors('cannot be written to', this.#client)
    const stream = new PassThrough()
    // The library destroys its source when an upload fails. If that were the writer's stream, the writer would not learn the reason.
    const body = new PassThrough()
    // The upload must not complete before `fill` has succeeded, because it may replace another writer's object.
    stream.pipe(body, { end: false })
    // The writer and the upload report their errors themselves.
    stream.on('error', () => {})
    const upload = new this.#sdk.Upload({
      client,
      params: { ...this.#object(name), Body: body, ContentType: 'application/octet-stream' },
      partSize: Math.max(PART_BYTES_MIN, partBytes),
      queueSize: PARTS_UNDER_WAY,
    })
    const done = upload.done().then(checkStored)
    // Otherwise the writer would wait forever for its data to be accepted.
    done.catch((error: unknown) => stream.destroy(this.#failure('cannot be written to', error)))
    try {
      const result = await fill(stream)
      await finished(stream)
      body.end()
      await this.#wrapErrors('cannot be written to', () => done)
      return result
    } catch (error) {
      // The library's own abort does not wait until the parts have been removed. Ending its source with an error does.
      stream.destroy()
      body.destroy()
      await done.catch(() => {})
      throw error
    }
  }

  create(name: string, text: string): Promise<void> {
    const put = async (condition: { readonly IfNoneMatch?: string }): Promise<void> => {
      // Some storage ignores the condition.
      if ((await this.names(name)).includes(name)) return
      const command = new this.#sdk.PutObjectCommand({ ...this.#object(name), Body: Buffer.from(text), ...condition })
      const client = await this.#client()
      checkStored(await client.send(command))
    }
    return this.#wrapErrors('cannot be written to', async () => {
      try {
        await put({ IfNoneMatch: '*' })
      } catch (error) {
        if (isNotImplemented(error)) await put({})
        else if (!TAKEN.has(statusOf(error))) throw error
      }
    })
  }

  async read(name: string, signal?: AbortSignal): Promise<Readable> {
    const { body, etag } = await this.#get(name, signal)
    return Readable.from(this.#bytesOf(name, body, etag, signal), { objectMode: false })
  }

  /** Continues after a lost connection, because reading a large backup can take hours. Gives up if that does not help. */
  async *#bytesOf(
    name: string,
    first: Readable,
    etag: string | undefined,
    signal?: AbortSignal,
  ): AsyncGenerator<Buffer> {
    let body = first
    let readBytes = 0
    for (let lostAtBytes = -1; ;) {
      // A reader that stops early throws its error at the yield.
      let isAtReader = false
      try {
        for await (const chunk of body as AsyncIterable<Buffer>) {
          readBytes += chunk.length
          isAtReader = true
          yield chunk
          isAtReader = false
        }
        return
      } catch (error) {
        if (isAtReader) throw error
        if (readBytes === lostAtBytes) throw this.#failure('cannot be read', error)
        lostAtBytes = readBytes
      }
      const rest = await this.#get(name, signal, { Range: `bytes=${readBytes}-`, IfMatch: etag })
      body = rest.body
    }
  }

  #get(
    name: string,
    abortSignal?: AbortSignal,
    rest: { readonly Range?: string; readonly IfMatch?: string | undefined } = {},
  ) {
    return this.#wrapErrors('cannot be read', async () => {
      const command = new this.#sdk.GetObjectCommand({ ...this.#object(name), ...rest })
      const client = await this.#client()
      const { Body, ETag } = await client.send(command, abortSignal && { abortSignal })
      if (!(Body instanceof Readable)) throw new ArchiveError('the response has no content')
      return { body: Body, etag: ETag }
    })
  }

  async list(): Promise<readonly StoredBackup[]> {
    const found = [...(await this.#sizes(''))].flatMap(([name, sizeBytes]) => {
      const named = parseBackupName(name)
      return named === null ? [] : { ...named, sizeBytes }
    })
    return found.toSorted(byAge)
  }

  async names(start = ''): Promise<readonly string[]> {
    return [...(await this.#sizes(start)).keys()]
  }

  async *scan(start: string) {
    const { prefix } = this.#place
    let token: string | undefined
    do {
      const request = { prefix: prefix + start, token }
      const page = await this.#wrapErrors('cannot be read', () => this.#page(request, BATCH_NAMES_MAX))
      token = page.token
      yield { names: page.objects.map(([key]) => key.slice(prefix.length)), isLast: token === undefined }
    } while (token !== undefined)
  }

  async *scanAll(start: string) {
    const { prefix } = this.#place
    const read = (request: PageRequest) => {
      const attempt = () => this.#page(request, BATCH_NAMES_MAX)
      // One failure among thousands of pages must not restart the listing.
      return this.#wrapErrors('cannot be read', () => attempt().catch(attempt))
    }
    for await (const objects of listPages(prefix + start, read, BATCHES_AT_ONCE))
      yield { names: objects.map(([key]) => key.slice(prefix.length)) }
  }

  folders(): Promise<readonly string[]> {
    const { prefix } = this.#place
    return this.#wrapErrors('cannot be read', async () => {
      const found: string[] = []
      let token: string | undefined
      do {
        const page = await this.#page({ prefix, token })
        found.push(...page.folders.map((folder) => folder.slice(prefix.length, -1)))
        token = page.token
      } while (token !== undefined && found.length < FOLDERS_MAX)
      return found.slice(0, FOLDERS_MAX)
    })
  }

  async hiddenNames(pattern = /./): Promise<readonly string[] | null> {
    const { bucket, prefix } = this.#place
    try {
      const client = await this.#client()
      let deleted: string[] = []
      for (let from = {}; ;) {
        const page = await client.send(
          new this.#sdk.ListObjectVersionsCommand({ Bucket: bucket, Prefix: prefix, ...from }),
        )
        const { DeleteMarkers = [], IsTruncated, NextKeyMarker, NextVersionIdMarker, Versions = [] } = page
        // The versions of an object can continue on the next page.
        deleted = [...deleted.slice(-1), ...DeleteMarkers.flatMap(({ IsLatest, Key = '' }) => (IsLatest ? Key : []))]
        const stored = new Set(Versions.map(({ Key }) => Key))
        const hidden = deleted
          .filter((key) => stored.has(key))
          .map((key) => key.slice(prefix.length))
          .filter((name) => pattern.test(name))
        if (hidden.length > 0 || IsTruncated !== true) return hidden
        if (!NextKeyMarker)
          throw new Error('the listing of old versions is incomplete, and does not say where it continues')
        from = { KeyMarker: NextKeyMarker, VersionIdMarker: NextVersionIdMarker }
      }
    } catch (error) {
      if (isNotImplemented(error)) return []
      if ((error as Error).name === 'AccessDenied') return null
      throw this.#failure('cannot be read', error)
    }
  }

  folder(name: string): Archive {
    return new S3Archive(this.#sdk, this.#client, { ...this.#place, prefix: `${this.#place.prefix}${name}/` })
  }

  async #sizes(start: string): Promise<Map<string, number>> {
    const { prefix } = this.#place
    const found = await this.#wrapErrors('cannot be read', () => listAll(prefix + start, (page) => this.#page(page)))
    return new Map([...found].map(([key, sizeBytes]) => [key.slice(prefix.length), sizeBytes]))
  }

  async #page(
    { after, prefix, token }: PageRequest,
    countMax?: number,
  ): Promise<Page & { readonly folders: readonly string[] }> {
    // Some storage rejects a request that has both.
    const where = { Prefix: prefix, ...(token === undefined ? { StartAfter: after } : { ContinuationToken: token }) }
    const command = new this.#sdk.ListObjectsV2Command({
      Bucket: this.#place.bucket,
      Delimiter: '/',
      MaxKeys: countMax,
      ...where,
    })
    const client = await this.#client()
    const { CommonPrefixes = [], Contents = [], IsTruncated, Name, NextContinuationToken } = await client.send(command)
    // Storage that ignores the bucket in the host name lists its buckets instead, and would store backups in the wrong one.
    if (IsTruncated === undefined && Name === undefined)
      throw new Error('the response does not list the bucket. Check AWS_ENDPOINT_URL_S3 and AWS_S3_ADDRESSING_STYLE')
    if (IsTruncated === true && !NextContinuationToken)
      throw new Error(
        'the listing is incomplete, and the storage does not say where it continues. It must support ListObjectsV2',
      )
    return {
      objects: Contents.map(({ Key = '', Size = 0 }) => [Key, Size]),
      folders: CommonPrefixes.map(({ Prefix = '' }) => Prefix),
      token: NextContinuationToken || undefined,
    }
  }

  remove(name: string): Promise<void> {
    return this.#wrapErrors('cannot be written to', async () => {
      const client = await this.#client()
      await client.send(new this.#sdk.DeleteObjectCommand(this.#object(name))).catch((error: unknown) => {
        // Google Cloud Storage reports an object that is already gone.
        if ((error as Error).name !== 'NoSuchKey') throw error
      })
    })
  }

  #object(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#place.bucket, Key: this.#place.prefix + name }
  }

  async #wrapErrors<Result>(problem: string, work: () => Promise<Result>): Promise<Result> {
    try {
      return await work()
    } catch (error) {
      throw this.#failure(problem, error)
    }
  }

  #failure(problem: string, error: unknown): ArchiveError {
    if (error instanceof ArchiveError) return error
    const { bucket, prefix } = this.#place
    return new ArchiveError(`s3://${bucket}/${prefix} ${problem}: ${reasonOf(error)}`, { cause: error })
  }
}

/** A proxy or a login page may have answered. */
function checkStored({ ETag }: { readonly ETag?: string | undefined }): void {
  if (ETag === undefined) throw new Error('the answer is not from S3 storage. Check AWS_ENDPOINT_URL_S3')
}

/** The answers to a conditional write if the object exists, or is being written. */
const TAKEN = new Set([412, 409])
