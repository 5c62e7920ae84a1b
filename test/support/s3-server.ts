// An S3 server with one in-memory bucket. It supports what backups need: single and multipart uploads, downloads, deletes, and listings
// with several pages. It checks the access key, but not the signatures.
import { createHash } from 'node:crypto'
import { createServer } from 'node:http'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'

const KEYS_A_PAGE = 2

export class S3Server {
  readonly objects = new Map<string, Buffer>()
  /** Parts of incomplete multipart uploads, by upload ID. */
  readonly uploads = new Map<string, Map<number, Buffer>>()
  /** Reject this part of a multipart upload and all later ones. null: accept all parts. */
  refusedFromPart: number | null = null
  refusedParts = 0
  /** How these parts are rejected. */
  refusal: Answer = { status: 403, body: '', code: 'AccessDenied' }
  /** Never answer this many parts. */
  stalledParts = 0
  /** Like storage that only supports path style: ignore a bucket in the host name. */
  ignoresHost = false
  /** Like a bucket with Object Lock: reject content without a checksum. */
  isLocked = false
  /** Like Alibaba Cloud: reject requests that have the bucket in the path instead of the host. */
  needsVirtualHost = false
  /** Break the connection of this many downloads in the middle. */
  brokenDownloads = 0
  /** The keys of all downloads that were requested. */
  readonly downloads: string[] = []
  /** Never answer a download. */
  stallsDownloads = false
  /** What to do with `If-None-Match`. Older storage rejects or ignores it. */
  conditions: 'obey' | 'reject' | 'ignore' = 'obey'
  /** Like some older storage: say that a listing has more pages, but not where they begin. */
  omitsToken = false
  /** Reject this many requests for a later page of a listing. */
  refusedPages = 0
  /** The answer to a request for old versions. */
  versions: Answer = { status: 501, body: '', code: 'NotImplemented' }
  /** Its later pages, by their key marker. */
  readonly laterVersions = new Map<string | null, Answer>()
  readonly #bucket: string
  readonly #accessKeyId: string
  readonly #server: Server
  #uploadCount = 0

  constructor(bucket: string, accessKeyId: string) {
    this.#bucket = bucket
    this.#accessKeyId = accessKeyId
    this.#server = createServer((request, response) => {
      void this.#answer(request, response)
    })
  }

  async start(): Promise<string> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve))
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections()
    await new Promise((resolve) => this.#server.close(resolve))
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await buffer(request)
    const url = new URL(request.url ?? '/', 'http://s3')
    const isVirtualHost = !this.ignoresHost && (request.headers.host ?? '').startsWith(`${this.#bucket}.`)
    const path = isVirtualHost ? `/${this.#bucket}${url.pathname}` : url.pathname
    const [, bucket = '', ...rest] = decodeURIComponent(path).split('/')
    const refuse = (status: number, code: string, message: string | Buffer = ''): void => {
      response.writeHead(status, { 'content-type': 'application/xml' })
      response.end(`<Error><Code>${code}</Code><Message>${message.toString() || code}</Message></Error>`)
    }
    if (!(request.headers.authorization ?? '').includes(`Credential=${this.#accessKeyId}/`)) {
      return refuse(403, 'InvalidAccessKeyId')
    }
    if (this.needsVirtualHost && !isVirtualHost) return refuse(403, 'SecondLevelDomainForbidden')
    const md5 = request.headers['content-md5']
    if (this.isLocked && request.method === 'PUT' && md5 === undefined) return refuse(400, 'InvalidRequest')
    if (md5 !== undefined && md5 !== createHash('md5').update(body).digest('base64')) return refuse(400, 'BadDigest')
    // AWS does this.
    if (url.searchParams.has('uploadId') && 'x-amz-server-side-encryption' in request.headers)
      return refuse(400, 'InvalidArgument')
    if (bucket === '') return void response.end('<ListAllMyBucketsResult></ListAllMyBucketsResult>')
    if (url.searchParams.has('partNumber') && this.stalledParts > 0) return void (this.stalledParts -= 1)
    if (bucket !== this.#bucket) return refuse(404, 'NoSuchBucket')
    const key = rest.join('/')
    if (request.headers['if-none-match'] === '*') {
      if (this.conditions === 'reject') return refuse(501, 'NotImplemented')
      if (this.conditions === 'obey' && this.objects.has(key)) return refuse(412, 'PreconditionFailed')
    }
    if (request.method === 'GET' && key !== '') {
      this.downloads.push(key)
      if (this.stallsDownloads) return
    }
    const words = { method: request.method ?? '', key, query: url.searchParams, body }
    const { status, body: content, code } = key === '' ? this.#list(url.searchParams) : this.#object(words)
    if (code !== undefined) return refuse(status, code, content)
    if (request.method === 'GET' && key !== '') return this.#send(Buffer.from(content), request, response)
    response.writeHead(status, { etag: '"e"' })
    response.end(content)
  }

  #send(content: Buffer, { headers }: IncomingMessage, response: ServerResponse): void {
    const start = /^bytes=(\d+)-$/.exec(headers.range ?? '')?.[1]
    const rest = content.subarray(Number(start ?? 0))
    response.writeHead(start === undefined ? 200 : 206, { etag: '"e"', 'content-length': rest.length })
    if (this.brokenDownloads === 0) {
      response.end(rest)
      return
    }
    this.brokenDownloads -= 1
    response.write(rest.subarray(0, rest.length / 2), () => response.destroy())
  }

  #object(words: { method: string; key: string; query: URLSearchParams; body: Buffer }): Answer {
    const { body, key, method, query } = words
    const uploadId = query.get('uploadId')
    if (method === 'POST' && query.has('uploads')) {
      const id = `upload-${this.#uploadCount++}`
      this.uploads.set(id, new Map())
      return xml(`<InitiateMultipartUploadResult><UploadId>${id}</UploadId></InitiateMultipartUploadResult>`)
    }
    if (uploadId !== null) return this.#upload(uploadId, words)
    if (method === 'PUT') {
      this.objects.set(key, body)
      return { status: 200, body: '' }
    }
    const found = this.objects.get(key)
    if (method === 'DELETE') {
      this.objects.delete(key)
      return { status: 204, body: '' }
    }
    return found === undefined ? { status: 404, body: '', code: 'NoSuchKey' } : { status: 200, body: found }
  }

  #upload(id: string, words: { method: string; key: string; query: URLSearchParams; body: Buffer }): Answer {
    const parts = this.uploads.get(id)
    if (parts === undefined) return { status: 404, body: '', code: 'NoSuchUpload' }
    if (words.method === 'PUT') {
      const number = Number(words.query.get('partNumber'))
      if (this.refusedFromPart !== null && number >= this.refusedFromPart) {
        this.refusedParts += 1
        return this.refusal
      }
      parts.set(number, words.body)
      return { status: 200, body: '' }
    }
    this.uploads.delete(id)
    if (words.method === 'DELETE') return { status: 204, body: '' }
    const ordered = [...parts].toSorted(([one], [other]) => one - other).map(([, part]) => part)
    this.objects.set(words.key, Buffer.concat(ordered))
    return xml(`<CompleteMultipartUploadResult><ETag>"e"</ETag></CompleteMultipartUploadResult>`)
  }

  #list(query: URLSearchParams): Answer {
    if (query.has('versions')) return this.laterVersions.get(query.get('key-marker')) ?? this.versions
    // S3Proxy does this.
    if (query.has('continuation-token') && query.has('start-after'))
      return { status: 400, body: '', code: 'InvalidArgument' }
    const prefix = query.get('prefix') ?? ''
    const after = query.get('continuation-token') ?? query.get('start-after') ?? ''
    if (after !== '' && this.refusedPages-- > 0) return this.refusal
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(prefix))
    const entries = new Set(keys.map((key) => prefix + key.slice(prefix.length).replace(/\/.*/, '/')))
    const rest = [...entries].filter((entry) => entry > after).toSorted()
    const page = rest.slice(0, KEYS_A_PAGE)
    const contents = page.map((key) =>
      key.endsWith('/')
        ? `<CommonPrefixes><Prefix>${key}</Prefix></CommonPrefixes>`
        : `<Contents><Key>${key}</Key><Size>${this.objects.get(key)?.length ?? 0}</Size></Contents>`,
    )
    const hasMore = rest.length > page.length
    const next = hasMore && !this.omitsToken ? `<NextContinuationToken>${page.at(-1)}</NextContinuationToken>` : ''
    return xml(`<ListBucketResult>${contents.join('')}${next}<IsTruncated>${hasMore}</IsTruncated></ListBucketResult>`)
  }
}

interface Answer {
  readonly status: number
  readonly body: string | Buffer
  readonly code?: string
}

const xml = (text: string): Answer => ({ status: 200, body: text })
