// Backups as objects under a prefix in an S3 bucket. An object exists only after its upload has been completed.
import { createHash, getFips } from 'node:crypto'
import { PassThrough, Readable } from 'node:stream'
import type { Writable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { messageOf } from '../base/errors.ts'
import { refreshBackupEnvironment } from '../config/backup-environment.ts'
import { ANSWER_TIMEOUT_MS } from '../contract/limits.ts'
import { ArchiveError, FOLDERS_MAX, byAge, parseBackupName } from './archive.ts'
import type { Archive, StoredBackup } from './archive.ts'
import { listAll } from './s3-listing.ts'
import type { Page, PageRequest } from './s3-listing.ts'
import type * as Library from './s3-sdk.ts'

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

type CurrentClient = () => Promise<Library.S3Client>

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

  async read(name: string): Promise<Readable> {
    const { body, etag } = await this.#get(name)
    return Readable.from(this.#bytesOf(name, body, etag), { objectMode: false })
  }

  /** Continues after a lost connection, because reading a large backup can take hours. Gives up if that does not help. */
  async *#bytesOf(name: string, first: Readable, etag: string | undefined): AsyncGenerator<Buffer> {
    let body = first
    let readBytes = 0
    for (let lostAtBytes = -1; ;) {
      try {
        for await (const chunk of body as AsyncIterable<Buffer>) {
          readBytes += chunk.length
          yield chunk
        }
        return
      } catch (error) {
        if (readBytes === lostAtBytes) throw this.#failure('cannot be read', error)
        lostAtBytes = readBytes
      }
      const rest = await this.#get(name, { Range: `bytes=${readBytes}-`, IfMatch: etag })
      body = rest.body
    }
  }

  #get(name: string, rest: { readonly Range?: string; readonly IfMatch?: string | undefined } = {}) {
    return this.#wrapErrors('cannot be read', async () => {
      const command = new this.#sdk.GetObjectCommand({ ...this.#object(name), ...rest })
      const client = await this.#client()
      const { Body, ETag } = await client.send(command)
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

  async hiddenNames(): Promise<readonly string[] | null> {
    const { bucket, prefix } = this.#place
    try {
      const command = new this.#sdk.ListObjectVersionsCommand({ Bucket: bucket, Prefix: prefix })
      const client = await this.#client()
      const { DeleteMarkers = [], Versions = [] } = await client.send(command)
      const stored = new Set(Versions.map(({ Key }) => Key))
      const hidden = DeleteMarkers.filter(({ IsLatest, Key }) => IsLatest === true && stored.has(Key))
      return hidden.map(({ Key = '' }) => Key.slice(prefix.length))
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

  async #page({ after, prefix, token }: PageRequest): Promise<Page & { readonly folders: readonly string[] }> {
    // Some storage rejects a request that has both.
    const where = { Prefix: prefix, ...(token === undefined ? { StartAfter: after } : { ContinuationToken: token }) }
    const command = new this.#sdk.ListObjectsV2Command({ Bucket: this.#place.bucket, Delimiter: '/', ...where })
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

const statusOf = (error: unknown): number =>
  (error as Partial<Library.S3ServiceException>).$metadata?.httpStatusCode ?? 0

const isNotImplemented = (error: unknown): boolean =>
  statusOf(error) === 501 || (error as Error).name === 'NotImplemented'

/** The answers to a conditional write if the object exists, or is being written. */
const TAKEN = new Set([412, 409])
const DENIED = new Set(['AccessDenied', 'Forbidden', 'InvalidAccessKeyId', 'SignatureDoesNotMatch', 'ExpiredToken'])
const UNREACHABLE = new Set(['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'EHOSTUNREACH', 'ETIMEDOUT', 'ECONNRESET'])

function reasonOf(error: unknown): string {
  const { Code, name } = error as Partial<Library.S3ServiceException> & { readonly Code?: string }
  const kind = name ?? ''
  if (kind === 'CredentialsProviderError') {
    return 'there are no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE'
  }
  // Messages about a key or a signature can repeat the credentials.
  if (DENIED.has(kind)) return `access is denied (${kind})${kind === 'AccessDenied' ? `: ${messageOf(error)}` : ''}`
  if (isPathStyleRejected(error)) {
    return 'the storage requires the bucket in the host name. Set AWS_S3_ADDRESSING_STYLE=virtual'
  }
  if (kind === 'NoSuchBucket') return 'the bucket does not exist'
  if (kind === 'NoSuchKey') return 'the backup does not exist'
  if (messageOf(error) === 'Region is missing')
    return 'set AWS_REGION. If the storage has no regions, use any value, for example us-east-1'
  if (/^Invalid URL$|not a valid URI/.test(messageOf(error)))
    return 'AWS_ENDPOINT_URL_S3 must start with https:// or http://'
  const status = statusOf(error)
  // A proxy's error page has no code.
  if (status >= 300)
    return Code === undefined ? `the storage responded with HTTP ${status}` : `${messageOf(error)} (HTTP ${status})`
  // The library wraps the system's error.
  const code = /\bE[A-Z_]+\b/.exec(messageOf(error))?.[0] ?? ''
  if (kind === 'TimeoutError' || UNREACHABLE.has(code)) {
    return `the storage does not respond (${code || kind}). Check AWS_ENDPOINT_URL_S3`
  }
  return messageOf(error)
}

const STYLES = ['auto', 'path', 'virtual']
const CONNECT_TIMEOUT_MS = 5_000
/** The maximum time without data in either direction. */
const SILENCE_TIMEOUT_MS = 60_000
/** The same for a part. A node cancels a backup that is not read for a while, so a part has to be sent again sooner. */
const PART_SILENCE_TIMEOUT_MS = ANSWER_TIMEOUT_MS / 3

/**
 * How some storage rejects path style, in the code or the message of an error: Alibaba Cloud OSS (SecondLevelDomainForbidden), Tencent
 * Cloud COS (PathStyleDomainForbidden, https://cloud.tencent.com/document/faq/436/102489) and Huawei Cloud OBS ("Virtual host domain is
 * required while accessing a specific bucket").
 */
const PATH_STYLE_REJECTED =
  /SecondLevelDomainForbidden|PathStyleDomainForbidden|virtual.hosted style|virtual.styled domain|virtual host domain/i

/** A client remembers its credentials, region and endpoint, so it is replaced when their files change. */
function currentClient(sdk: typeof Library): CurrentClient {
  let last: { readonly variables: object; readonly client: Promise<Library.S3Client> } | undefined
  return () => {
    const variables = refreshBackupEnvironment()
    if (last?.variables !== variables) last = { variables, client: createS3Client(sdk) }
    return last.client
  }
}

/**
 * Creates a client with settings that AWS and all other S3 implementations accept. Credentials, region and endpoint come from the usual
 * places for S3 tools: AWS_ACCESS_KEY_ID, AWS_REGION, AWS_ENDPOINT_URL_S3, ~/.aws and so on.
 */
async function createS3Client(sdk: typeof Library): Promise<Library.S3Client> {
  const style = await addressingStyle(sdk)
  const client = new sdk.S3Client({
    requestHandler: requestHandler(sdk),
    forcePathStyle: style !== 'virtual',
    // Many other implementations do not support the newer checksums that AWS prefers. OpenSSL has no MD5 in FIPS mode.
    requestChecksumCalculation: getFips() === 0 ? 'WHEN_REQUIRED' : 'WHEN_SUPPORTED',
    responseChecksumValidation: 'WHEN_REQUIRED',
  })
  if (getFips() === 0) addMd5(client)
  if (style === 'auto') detectVirtualHosts(client)
  return client
}

function requestHandler(sdk: typeof Library): Pick<Library.NodeHttpHandler, 'handle'> {
  const within = (socketTimeout: number) =>
    new sdk.NodeHttpHandler({ connectionTimeout: CONNECT_TIMEOUT_MS, socketTimeout })
  const [forParts, forOthers] = [within(PART_SILENCE_TIMEOUT_MS), within(SILENCE_TIMEOUT_MS)]
  return {
    handle: (request, options) => ('partNumber' in request.query ? forParts : forOthers).handle(request, options),
  }
}

function isPathStyleRejected(error: unknown): boolean {
  return PATH_STYLE_REJECTED.test(String(error))
}

/** The setting `addressing_style` of the AWS CLI: https://docs.aws.amazon.com/cli/latest/topic/s3-config.html#addressing-style */
async function addressingStyle(sdk: typeof Library): Promise<string> {
  const style = await sdk.loadConfig({
    environmentVariableSelector: (environment) => environment['AWS_S3_ADDRESSING_STYLE'] || undefined,
    configFileSelector: (profile) => profile['s3.addressing_style'],
    default: 'auto',
  })()
  if (STYLES.includes(style)) return style
  throw new ArchiveError(`AWS_S3_ADDRESSING_STYLE or addressing_style must be auto, path or virtual, not ${style}`)
}

/**
 * A bucket with Object Lock rejects objects and parts without a checksum, and all implementations support this one:
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObject.html
 */
function addMd5(client: Library.S3Client): void {
  client.middlewareStack.add(
    (next) => (call) => {
      const { Body } = call.input as { readonly Body?: unknown }
      if (!(Body instanceof Uint8Array)) return next(call)
      const ContentMD5 = createHash('md5').update(Body).digest('base64')
      return next({ ...call, input: { ...call.input, ContentMD5 } })
    },
    { step: 'initialize' },
  )
}

/** Changes from `https://storage/BUCKET/` to `https://BUCKET.storage/` if the storage requires it, and repeats the request. */
function detectVirtualHosts(client: Library.S3Client): void {
  client.middlewareStack.add(
    (next) => async (call) => {
      const isPathStyle = client.config.forcePathStyle
      try {
        return await next(call)
      } catch (error) {
        if (!isPathStyle || !isPathStyleRejected(error)) throw error
        client.config.forcePathStyle = false
        return next(call)
      }
    },
    { step: 'initialize' },
  )
}
