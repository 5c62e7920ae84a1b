// Describes the headers of requests and responses. They are not in the route table, because the client would have to ship them.
import { BLOBS, CONDITIONAL_BLOB_ROUTES, FILE_SIZE_HEADER } from '../blob-routes.ts'
import { DETAIL_HEADERS } from '../errors.ts'
import type { ErrorCode } from '../errors.ts'
import { EVENTS } from '../event-routes.ts'
import { COLLECTIONS, TRAFFIC } from '../insight-routes.ts'
import { CACHE, VALUES } from '../key-value-routes.ts'
import { CONSOLE } from '../node-routes.ts'
import {
  GENERATION_HEADER,
  NEXT_OFFSET_HEADER,
  REVISION_HEADER,
  TRUNCATED_HEADER,
  takesIdempotencyKey,
} from '../route.ts'
import type { Route } from '../route.ts'
import { TRANSACTIONS } from '../transaction-routes.ts'

/** What each header means, by its name. */
type Meanings = Readonly<Record<string, string>>

/** Every response can have these. */
export const GENERAL_HEADERS: Meanings = {
  'X-Request-Id': 'The ID of the request.',
  'X-Insi-Node': 'The node that responded.',
  'X-Insi-Term': 'The Raft term of that node.',
  'X-Insi-Applied-Index': 'The last log entry that the node has applied.',
  'X-Insi-Read': 'On reads: `linearizable` or `local`.',
  'X-Insi-Warning': 'Why the result may be a surprise, if there is a reason.',
  [GENERATION_HEADER]: 'If the request has this header: the generation of the tenant.',
  'Server-Timing': 'With `X-Insi-Explain`: how long each part of the request took.',
  'Cache-Control': '`no-store`, except for files.',
}

const DOWNLOAD_HEADERS: Meanings = {
  ETag: 'The SHA-256 of the file, in quotes.',
  'Last-Modified': 'When the file was uploaded.',
  'Accept-Ranges': '`bytes`.',
  [FILE_SIZE_HEADER]: 'The size of the whole file in bytes, even if a proxy compresses it.',
  'Content-Range': 'After a `Range` request: the part that was sent, and the size of the file.',
  'Content-Disposition': 'Whether browsers show or save the file, and its name.',
  'Content-Encoding': '`gzip` or `br`, if the file was uploaded with it.',
  'Content-Language': 'The language that the file was uploaded with.',
  Expires: 'The `Expires` header that the file was uploaded with.',
}

const UPLOAD_HEADERS: Meanings = {
  'X-Blob-Already-Exists': '`true` if the upload needs `overwrite`.',
  'X-Blob-Tombstone-Exists': 'Always `false`.',
}

export const RESPONSE_HEADERS: Meanings = {
  ...GENERAL_HEADERS,
  [REVISION_HEADER.name]: 'The revision of the write. After `REVISION_MISMATCH`, the current one of the key.',
  [EVENTS.publish.header.name]: 'The ID of the published event.',
  'X-Insi-Since': 'The position after which the stream starts.',
  [NEXT_OFFSET_HEADER]: 'Only if more keys remain: the `offset` of the next page. `after` is faster.',
  [TRUNCATED_HEADER]: '`true` if an `activity` list may have more rows than were sent.',
  ...DOWNLOAD_HEADERS,
  ...UPLOAD_HEADERS,
  'Set-Cookie': 'The session of the console.',
  'Retry-After': 'On a 429, and on a 503 that you can retry: how many seconds to wait.',
  'X-RateLimit-Limit': 'On a 429: the allowed requests per second.',
  'X-RateLimit-Burst': 'On a 429: how many requests are allowed at once.',
  'X-Current-Disk-Usage': 'After `DISK_LIMIT_EXCEEDED`: the usage in bytes.',
  'X-Disk-Usage-Limit': 'After `DISK_LIMIT_EXCEEDED`: the quota in bytes.',
  'X-Current-Memory-Usage': 'After `MEMORY_LIMIT_EXCEEDED`: the usage in bytes.',
  'X-Memory-Usage-Limit': 'After `MEMORY_LIMIT_EXCEEDED`: the quota in bytes.',
  'X-Current-Events': 'After `EVENTS_LIMIT_EXCEEDED`: how many events were published.',
  'X-Events-Limit': 'After `EVENTS_LIMIT_EXCEEDED`: the daily quota.',
  'WWW-Authenticate': 'On a 401: `Bearer`.',
  Allow: 'On a 405: the methods of the route.',
  'Sec-WebSocket-Version': 'After `UPGRADE_REQUIRED`: the supported version.',
}

const SUCCESS_HEADERS: readonly (readonly [readonly Route[], readonly string[]])[] = [
  [[VALUES.iterate, CACHE.iterate, BLOBS.iterate], [NEXT_OFFSET_HEADER]],
  [[COLLECTIONS, ...Object.values(TRAFFIC)], [TRUNCATED_HEADER]],
  [[TRANSACTIONS.txn], [REVISION_HEADER.name]],
  [[EVENTS.subscribe], ['X-Insi-Since']],
  [[BLOBS.get], Object.keys(DOWNLOAD_HEADERS)],
  [[BLOBS.set], Object.keys(UPLOAD_HEADERS)],
  [Object.values(CONSOLE), ['Set-Cookie']],
]

export const successHeadersOf = (route: Route): string[] => [
  ...(route.header === undefined ? [] : [route.header.name]),
  ...SUCCESS_HEADERS.flatMap(([routes, names]) => (routes.includes(route) ? names : [])),
  ...Object.keys(GENERAL_HEADERS),
]

const STATUS_HEADERS: Readonly<Record<number, readonly string[]>> = {
  401: ['WWW-Authenticate'],
  416: ['Content-Range'],
  503: ['Retry-After'],
}

/** Leaves out the general headers, which would make the document several times as large. */
export const errorHeadersOf = (route: Route, status: number, codes: readonly ErrorCode[]): string[] => [
  ...(STATUS_HEADERS[status] ?? []),
  ...codes.flatMap((code) => Object.values(DETAIL_HEADERS[code] ?? {})),
  ...(route === BLOBS.set ? Object.keys(UPLOAD_HEADERS) : []),
]

export const requestHeadersOf = (route: Route): Meanings => ({
  ...(takesIdempotencyKey(route) && {
    'Idempotency-Key':
      'A new UUID version 7 for each write. If you repeat the request with the same key, it is applied only once.',
  }),
  ...(route.stream === true && {
    'Last-Event-ID': 'For an event stream: the last `id` that has arrived. It replaces `since`.',
    'Sec-WebSocket-Protocol': 'For a WebSocket: `insi.v1`, and optionally `insi.bearer.KEY` with the API key.',
  }),
  ...(CONDITIONAL_BLOB_ROUTES.includes(route) && {
    'If-Match': 'Only change the file if it has this ETag. `*` matches any existing file.',
    'If-None-Match': '`*` to never change an existing file.',
  }),
  ...((route === BLOBS.set || route === BLOBS.append) && {
    'Content-Encoding': '`gzip` or `br` if the file is compressed. It is stored and served that way.',
    Expires: 'The `Expires` of downloads.',
  }),
  ...(route === BLOBS.get && {
    Range: 'One range, such as `bytes=0-99`.',
    'If-Range': 'Ignore `Range` unless the file has this ETag.',
    'If-Match': 'Respond with 412 unless the file has one of these ETags.',
    'If-None-Match': 'Respond with 304 if the file has one of these ETags.',
    'If-Modified-Since': 'Respond with 304 unless the file is newer.',
    'If-Unmodified-Since': 'Respond with 412 if the file is newer.',
  }),
})

/**
 * Operations do not refer to these. The first parameter of an operation would change the signature of its function in generated Go clients,
 * and a header with the name of a field would rename that field.
 */
export const SHARED_PARAMETERS: Readonly<Record<'header' | 'query', Meanings>> = {
  header: {
    'X-Request-Id': 'For any operation: its ID in the response and the logs.',
    'X-Insi-Explain': 'For any operation: `1` adds `Server-Timing` to the response.',
    [GENERATION_HEADER]: 'For any operation: the generation that the tenant must have, or `*` for any.',
    'Upstash-Encoding': 'For Redis commands: `base64` encodes the strings in the replies.',
    'Upstash-Response-Format': 'For Redis commands: `json` or `resp2`.',
    'Content-Digest': 'For uploads: a checksum of the body, such as `sha-256=:BASE64:`.',
    'Repr-Digest': 'For uploads: the same as `Content-Digest`. For `blob/commit`: the SHA-256 of the file.',
    'Content-MD5': 'For uploads: the MD5 of the body.',
    'Content-Disposition': 'For uploads: the same as `content_disposition`.',
    'Cache-Control': 'For uploads: the same as `cache_control`.',
    'Content-Language': 'For uploads: the same as `content_language`.',
  },
  query: {
    explain: 'For any operation: the same as `X-Insi-Explain`.',
    token: 'For streams and downloads: replaces `Authorization`. Downloads accept only signed tokens.',
    _token: 'For Redis commands: replaces `Authorization`.',
    verbose: 'For `/readyz`: list each check.',
    rollout: 'For `/readyz`: also succeed while the node makes way for the next pod.',
  },
}
