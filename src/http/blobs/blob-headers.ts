// The HTTP headers of blobs: the media type of an upload, and the type, conditions and range of a download. If the file is compressed, the
// type has the parameter `content-encoding`, so that everything that stores or copies a blob keeps both together.
import type { IncomingHttpHeaders } from 'node:http'
import { mediaTypeOf } from '../../base/media-type.ts'
import type { StoredBlob } from '../../state/state-reader.ts'
import { requireNoEncoding } from '../middleware/body.ts'

const CONTENT_TYPE_CHARS_MAX = 255
/** Sent by clients that cannot determine a file's type. */
const UNKNOWN_TYPE = /^(application\/(octet-stream|x-www-form-urlencoded).*|)$/i
/** One media type with parameters (RFC 9110 §8.3.1). Browsers would use the last of several, and other characters break the response. */
const MEDIA_TYPE =
  /^[\w!#$%&'*+.^`|~-]+\/[\w!#$%&'*+.^`|~-]+([ \t]*;[ \t]*[\w!#$%&'*+.^`|~-]+=("[ !#-[\]-~]*"|[\w!#$%&'*+.^`|~-]+))*$/
/** The encodings that all browsers support. */
const ENCODING = /^(gzip|br)$/i
const ENCODED = /; content-encoding=(gzip|br)$/

export const isMediaType = (text: string): boolean => text.length <= CONTENT_TYPE_CHARS_MAX && MEDIA_TYPE.test(text)

/** The media type that the client sent, or that of the first name with a known extension. Empty if only the content can tell. */
export function typeOf(header = '', ...names: readonly string[]): string {
  const isKnown = isMediaType(header) && !UNKNOWN_TYPE.test(header)
  return isKnown ? header : (names.map(mediaTypeOf).find((type) => type !== '') ?? '')
}

/** Like typeOf(), for a file that is the body of a request. Throws UNSUPPORTED_MEDIA_TYPE if browsers could not decode it. */
export function typeOfBody(headers: IncomingHttpHeaders, key: string): string {
  const type = typeOf(headers['content-type'], key)
  const encoding = headers['content-encoding'] ?? ''
  if (ENCODING.test(encoding))
    return `${type || 'application/octet-stream'}; content-encoding=${encoding.toLowerCase()}`
  requireNoEncoding(headers)
  return type
}

/** The type to store for a copy. It has the bytes of the original, so it is compressed in the same way. */
export function typeOfCopy(originalType: string, newType = originalType): string {
  const [encodingParameter = ''] = ENCODED.exec(originalType) ?? []
  return newType.replace(ENCODED, '') + encodingParameter
}

/** The policy keeps a file from running scripts in the API's origin. */
export function contentHeaders({ contentType }: Pick<StoredBlob, 'contentType'>): string[] {
  const encoding = ENCODED.exec(contentType)?.[1]
  return [
    'Content-Type',
    contentType.replace(ENCODED, ''),
    ...(encoding === undefined ? [] : ['Content-Encoding', encoding]),
    'Content-Security-Policy',
    "default-src 'none'; style-src 'unsafe-inline'; sandbox",
  ]
}

interface FileFacts {
  /** Including the quotes. */
  readonly etag: string
  readonly sizeBytes: number
  readonly modifiedMs: number
}

/** The part of the file that the response contains. `end` is exclusive. */
interface FileAnswer {
  readonly status: 200 | 206 | 304 | 412 | 416
  readonly start: number
  readonly end: number
}

const NOTHING = { start: 0, end: 0 } as const

const MS_PER_SECOND = 1_000
/** More than any client sends. */
const ETAGS_MAX = 1_000
const RANGE = /^bytes=(\d*)-(\d*)$/

/** Evaluates the conditions and ranges of a request for a file (RFC 9110 §13 and §14). */
export function fileAnswer(headers: IncomingHttpHeaders, facts: FileFacts): FileAnswer {
  const whole = { status: 200, start: 0, end: facts.sizeBytes } as const
  const { 'if-match': ifMatch, 'if-none-match': ifNoneMatch } = headers
  // Dates in headers have no milliseconds.
  const modifiedMs = Math.floor(facts.modifiedMs / MS_PER_SECOND) * MS_PER_SECOND
  if (ifMatch !== undefined ? !matches(ifMatch, facts.etag) : modifiedMs > dateOf(headers['if-unmodified-since'])) {
    return { status: 412, ...NOTHING }
  }
  if (ifNoneMatch !== undefined ? matches(ifNoneMatch, facts.etag) : modifiedMs <= dateOf(headers['if-modified-since']))
    return { status: 304, ...NOTHING }
  const ifRange = headers['if-range']
  if (ifRange !== undefined && ifRange !== facts.etag) return whole
  return rangeOf(headers.range, facts.sizeBytes) ?? whole
}

/** A proxy that compresses a file marks its ETag as weak. It is still the hash of the content. */
export const strongEtag = (text: string): string => text.trim().replace(/^W\//, '')

/** Whether a list of ETags contains `etag`. `*` matches every file. */
function matches(list: string, etag: string): boolean {
  return list.split(',', ETAGS_MAX).some((one) => ['*', etag].includes(strongEtag(one)))
}

/** Multiple ranges and other units are ignored, which the standard allows. */
function rangeOf(range: string | undefined, sizeBytes: number): FileAnswer | undefined {
  const [, first = '', last = ''] = RANGE.exec(range ?? '') ?? []
  if (first === '' && last === '') return undefined
  const start = first === '' ? Math.max(0, sizeBytes - Number(last)) : Number(first)
  const end = first === '' || last === '' ? sizeBytes : Math.min(sizeBytes, Number(last) + 1)
  if (first !== '' && last !== '' && Number(last) < start) return undefined
  return start >= sizeBytes ? { status: 416, ...NOTHING } : { status: 206, start, end }
}

/** NaN if the date is missing or invalid, so that any comparison with it is false and the condition is ignored. */
function dateOf(header = ''): number {
  return Date.parse(header)
}
