// The headers that say how to serve a file: which of them an upload keeps, and what a download makes of them. They are parsed and written
// again, so nothing that a client has sent reaches a response as it is. Invalid values are refused.
import { isUtf8 } from 'node:buffer'
import type { IncomingHttpHeaders } from 'node:http'
import { decodeExtended, encodeExtended, parse } from 'content-disposition'
import { insiError } from '../../contract/errors.ts'
import type { FileHeaders } from '../../contract/export-format.ts'
import type { StoredBlob } from '../../state/state-reader.ts'

/** A blob has this as JSON. */
interface Served {
  readonly disposition?: { readonly isInline: boolean; readonly name: string } | undefined
  readonly caching?: readonly string[] | undefined
  readonly language?: string | undefined
  readonly expires?: string | undefined
}

const NAME_CHARS_MAX = 255
const HEADER_CHARS_MAX = 4096
/** Everything that cannot contain scripts. */
const SHOWN_TYPE = /^(text\/(?!html|xml|xsl)|application\/(json|pdf)\b|audio\/|video\/|image\/(?!svg))/i
/** Paths, control characters, and those that make a name look as if it had another extension. */
const NOT_IN_NAME = /[/\\\p{Cc}\p{Bidi_Control}]/gu
/** Browsers disagree about quotes and percent signs in a quoted name. */
const PLAIN_NAME = /^[ !#$&-~]+$/
const DIRECTIVE =
  /^(public|private|no-store|no-cache|no-transform|immutable|(must|proxy)-revalidate|(max-age|s-maxage|stale-while-revalidate|stale-if-error)=\d{1,10})$/
/** What browsers and proxies say about the request itself. */
const ABOUT_REQUEST = /^((no-cache|max-age=0)[\s,]*)+$|max-stale|min-fresh|only-if-cached/i
/** Valid in a header, but not about how to serve the file. Proxies and libraries add their own directives (RFC 9111 §5.2.3). */
const OTHER_DIRECTIVE = /^(?!max-age|s-maxage)([\w-]+(=[^\s;]+)?)?$/
const LANGUAGES = /^(?=.{1,100}$)[a-z]{1,8}(-[a-z\d]{1,8})*( *, *[a-z]{1,8}(-[a-z\d]{1,8})*)*$/i

type IsValid = (text: string, isHeader: boolean) => boolean

const FIELDS: readonly (readonly [name: string, isValid: IsValid, example: string])[] = [
  [
    'content_disposition',
    (text, isHeader) => dispositionOf(text) !== undefined || (isHeader && /^form-data\b/i.test(text)),
    'attachment; filename="a.pdf"',
  ],
  [
    'cache_control',
    (text, isHeader) =>
      text
        .toLowerCase()
        .split(',')
        .map((one) => one.trim())
        .every((one) => DIRECTIVE.test(one) || (isHeader && OTHER_DIRECTIVE.test(one))),
    'public, max-age=60',
  ],
  ['content_language', (text) => LANGUAGES.test(text), 'en-US'],
]

/** What to store for an upload. `field` returns a field of the request, which counts before its header. Empty if there is nothing. */
export function headersToKeep(
  field: (name: string) => string | undefined,
  headers: IncomingHttpHeaders,
  before = '',
): string {
  for (const [name, isValid, example] of FIELDS) {
    const header = name.replace('_', '-')
    const isHeader = field(name) === undefined
    const text = String(field(name) ?? headers[header] ?? '').trim()
    if (text !== '' && (text.length > HEADER_CHARS_MAX || !isValid(text, isHeader)))
      throw insiError(
        'INVALID_PARAMETER',
        `Invalid ${isHeader ? header : name}: must be a value of that header, such as ${example}`,
      )
  }
  const given = (name: string, header?: string): string | undefined => (field(name) ?? header)?.trim()
  const { 'cache-control': ownCaching = '', expires = '' } = headers
  const disposition = given('content_disposition', textOf(headers['content-disposition']))
  const caching = given('cache_control', ownCaching === '' || ABOUT_REQUEST.test(ownCaching) ? undefined : ownCaching)
  const language = given('content_language', headers['content-language'])
  const expiresMs = expires.endsWith(' GMT') ? Date.parse(expires) : Number.NaN
  const served: Served = {
    ...servedOf(before),
    ...(disposition !== undefined && { disposition: dispositionOf(disposition) }),
    ...(caching !== undefined && { caching: directivesOf(caching) }),
    ...(language !== undefined && { language: LANGUAGES.test(language) ? language : undefined }),
    ...(!Number.isNaN(expiresMs) && { expires: new Date(expiresMs).toUTCString() }),
  }
  const json = JSON.stringify(served)
  return json === '{}' ? '' : json
}

const servedOf = (json: string): Served => (json === '' ? {} : (JSON.parse(json) as Served))

/** The values with which an upload stores the same headers again. */
export function fileHeadersOf(stored: string): FileHeaders {
  const { caching, disposition, expires, language } = servedOf(stored)
  const name = disposition?.name ? `; ${nameParameter(disposition.name)}` : ''
  return {
    content_disposition: disposition && (disposition.isInline ? 'inline' : 'attachment') + name,
    cache_control: caching?.join(', '),
    content_language: language,
    expires,
  }
}

const nameParameter = (name: string): string =>
  PLAIN_NAME.test(name) ? `filename="${name}"` : `filename*=${encodeExtended(name)}`

/** curl sends UTF-8, and browsers send Latin-1. */
function textOf(header: string | undefined): string | undefined {
  const bytes = Buffer.from(header ?? '', 'latin1')
  return header !== undefined && isUtf8(bytes) ? String(bytes) : header
}

/** RFC 6266. */
function dispositionOf(header: string): Served['disposition'] {
  const { parameters, type } = parse(header, { extended: false })
  if (type !== 'inline' && type !== 'attachment') return undefined
  const name = decodeExtended(parameters['filename*'] ?? '') || (parameters['filename'] ?? '')
  return { isInline: type === 'inline', name: safeName(name) }
}

/** The end has the extension. */
const safeName = (name: string): string => name.slice(-NAME_CHARS_MAX).toWellFormed().replaceAll(NOT_IN_NAME, '_')

function directivesOf(header: string): string[] | undefined {
  const all = header.split(',').map((one) => one.trim().toLowerCase())
  const byName = new Map(all.filter((one) => DIRECTIVE.test(one)).map((one) => [one.split('=')[0], one]))
  return byName.size === 0 ? undefined : [...byName.values()]
}

/** Browsers show only harmless types. They save everything else, so that a file cannot run scripts in the API's origin. */
export function presentationHeaders(
  { contentType, headers, key }: Pick<StoredBlob, 'contentType' | 'headers' | 'key'>,
  asked: { readonly isDownload: boolean; readonly name: string },
): string[] {
  const { disposition, language } = servedOf(headers)
  const isInline = SHOWN_TYPE.test(contentType) && !asked.isDownload && disposition?.isInline !== false
  const chosen = safeName(asked.name) || (disposition?.name ?? '')
  const name = chosen ? nameParameter(chosen) : `filename*=${encodeExtended(String(key).split('/').at(-1) ?? '')}`
  return [
    'Content-Disposition',
    `${isInline ? 'inline' : 'attachment'}; ${name}`,
    ...(language === undefined ? [] : ['Content-Language', language]),
  ]
}

/**
 * A shared cache tells requests apart by their URL. It may therefore keep a file only if the URL has the token, and only for the
 * `linkMs` that the token has left. That is null if the key is in a header.
 */
export function cacheHeaders(headers: string, linkMs: number | null): string[] {
  const { caching, expires } = servedOf(headers)
  if (caching === undefined && expires === undefined) return ['Cache-Control', 'private, no-cache']
  const directives = caching ?? []
  const secondsOf = (name: string): string | undefined =>
    directives.find((one) => one.startsWith(`${name}=`))?.slice(name.length + 1)
  const others = directives.filter((one) => !/^(public|private|s-maxage)/.test(one))
  const isPublic = linkMs !== null && directives.includes('public') && !directives.includes('private')
  const linkSeconds = Math.max(0, Math.floor((linkMs ?? 0) / 1000))
  const sharedSeconds = Math.min(Number(secondsOf('s-maxage') ?? secondsOf('max-age') ?? 0), linkSeconds)
  // CDNs serve a stale file for this long after `s-maxage`.
  const shortened = (one: string): string =>
    one.replace(/(?<=^stale-.*=)\d+/, (seconds) => String(Math.min(Number(seconds), linkSeconds - sharedSeconds)))
  const sent = isPublic ? ['public', ...others.map(shortened), `s-maxage=${sharedSeconds}`] : ['private', ...others]
  // In a browser, too, the same URL is another file for another API key.
  const vary = ['Vary', linkMs === null ? 'Authorization, Cookie, Origin' : 'Authorization, Origin']
  return ['Cache-Control', sent.join(', '), ...vary, ...(expires === undefined ? [] : ['Expires', expires])]
}
