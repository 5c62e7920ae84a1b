// Reads the checksums in the headers of a write, and compares them with its content.
import { createHash } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { crc32 } from 'node:zlib'
import { crc32c } from '@node-rs/crc32'
import type { InsiError } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'

interface Hasher {
  update(chunk: Buffer): unknown
  digest(): Buffer
}

function crcHasher(next: (chunk: Buffer, crc: number) => number): Hasher {
  const bytes = Buffer.alloc(4)
  return { update: (chunk) => bytes.writeUInt32BE(next(chunk, bytes.readUInt32BE())), digest: () => bytes }
}

const ALGORITHMS = new Map<string, { readonly sizeBytes: number; readonly begin: () => Hasher }>([
  ['sha256', { sizeBytes: 32, begin: () => createHash('sha256') }],
  ['sha512', { sizeBytes: 64, begin: () => createHash('sha512') }],
  ['sha1', { sizeBytes: 20, begin: () => createHash('sha1') }],
  ['md5', { sizeBytes: 16, begin: () => createHash('md5') }],
  ['crc32', { sizeBytes: 4, begin: () => crcHasher(crc32) }],
  ['crc32c', { sizeBytes: 4, begin: () => crcHasher(crc32c) }],
])

/** The value has algorithms and their checksums, as in `sha-256=:…:, md5=:…:`. */
const LIST_HEADER = /^(x-)?(content-|repr-)?digest$|checksum$|^x-goog-hash$/
/** The name ends with the algorithm, as in Content-MD5 or X-Amz-Checksum-Sha256. */
const SINGLE_HEADER = /(?:content-(?=md\d|sha-?\d|crc)|checksum-(?!algorithm|type|mode))([\w-]{1,32})$/
/** How clients of S3 say that there is no checksum. */
const NO_CHECKSUM = 'UNSIGNED-PAYLOAD'
const SHOWN_CHARS_MAX = 64

interface Checksum {
  readonly header: string
  readonly algorithm: string
  readonly value: Buffer
}

/** Throws INVALID_CHECKSUM if one of them could not be checked. */
export function checksumsIn(headers: IncomingHttpHeaders): readonly Checksum[] {
  const trailers = [headers.trailer, headers['x-amz-trailer']]
    .join()
    .toLowerCase()
    .split(/\s*,\s*/)
  const late = trailers.find(isChecksumHeader)
  if (late !== undefined) throw unchecked(late, 'It must be a header, not a trailer')
  return Object.entries(headers).flatMap(([header, sent]) => {
    const name = SINGLE_HEADER.exec(header)?.[1]
    if (name !== undefined) return String(sent) === NO_CHECKSUM ? [] : [checksumOf(header, name, String(sent))]
    if (!LIST_HEADER.test(header)) return []
    return String(sent)
      .split(',')
      .map((one) => {
        const [, listed = '', text = ''] = /^([\w-]+)[=: ]:?([^:]*):?$/.exec(one.trim()) ?? []
        return checksumOf(header, listed, text)
      })
  })
}

/** For a write that is not an upload. */
export function requireChecksumsOfBody(headers: IncomingHttpHeaders, body: Buffer): void {
  if (!Object.keys(headers).some(isChecksumHeader)) return
  const [wrong] = new ContentCheck(checksumsIn(headers)).add(body).wrong()
  if (wrong !== undefined) throw unchecked(wrong.header, 'This route takes no file, and it is not that of the body')
}

const isChecksumHeader = (name: string): boolean => LIST_HEADER.test(name) || SINGLE_HEADER.test(name)

function checksumOf(header: string, name: string, text: string): Checksum {
  const algorithm = name.toLowerCase().replace('-', '').replace(/^sha$/, 'sha1')
  const { sizeBytes } = ALGORITHMS.get(algorithm) ?? {}
  if (sizeBytes === undefined)
    throw unchecked(header, `Its algorithm must be one of ${[...ALGORITHMS.keys()].join(', ')}`)
  const isHex = text.length === 2 * sizeBytes && /^[\da-f]+$/i.test(text)
  const value = Buffer.from(text, isHex ? 'hex' : 'base64')
  if (value.length === sizeBytes && /^[\w+/-]+={0,2}$/.test(text)) return { header, algorithm, value }
  throw unchecked(header, `It must have ${sizeBytes} bytes, in base64 or hex`)
}

export const unchecked = (header: string, reason: string): InsiError =>
  insiError('INVALID_CHECKSUM', `The checksum in ${header.slice(0, SHOWN_CHARS_MAX)} cannot be checked. ${reason}`)

export const mismatch = ({ header }: Checksum): InsiError =>
  insiError(
    'INVALID_CHECKSUM',
    `The checksum in ${header.slice(0, SHOWN_CHARS_MAX)} does not match the content. Nothing was stored`,
  )

/** Computes the checksums of some content while it arrives. */
export class ContentCheck {
  readonly #checksums: readonly Checksum[]
  readonly #hashers: ReadonlyMap<string, Hasher>

  constructor(checksums: readonly Checksum[]) {
    this.#checksums = checksums
    const used = [...ALGORITHMS].filter(([name]) => checksums.some(({ algorithm }) => algorithm === name))
    this.#hashers = new Map(used.map(([name, { begin }]) => [name, begin()]))
  }

  add(chunk: Buffer): this {
    for (const hasher of this.#hashers.values()) hasher.update(chunk)
    return this
  }

  /** The checksums that the content does not have. Call this once, at its end. */
  wrong(): Checksum[] {
    const digests = new Map([...this.#hashers].map(([name, hasher]) => [name, hasher.digest()]))
    return this.#checksums.filter(({ algorithm, value }) => digests.get(algorithm)?.equals(value) !== true)
  }

  /** Throws INVALID_CHECKSUM after the last chunk, unless all checksums match. */
  async *passed(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      this.add(chunk)
      yield chunk
    }
    const [wrong] = this.wrong()
    if (wrong !== undefined) throw mismatch(wrong)
  }
}
