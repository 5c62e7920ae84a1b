// The routes for blobs, included in the table in routes.ts.
import { AFTER_KEY, KEY, PREFIX, RANGE, VALUES, WATCHED, group } from './key-value-routes.ts'
import {
  BINARY_CONTENT_TYPE,
  COUNT,
  OFFSET,
  REVISION_HEADER,
  STREAM_ANSWER,
  optionalField,
  requiredField,
  route,
} from './route.ts'
import type { Route } from './route.ts'
import { count, listOf, memberOf, nullable, object, optional, string, time } from './shape.ts'

/** A proxy that compresses a download removes its `Content-Length`. */
export const FILE_SIZE_HEADER = 'X-Blob-Size'

const OVERWRITE = optionalField('overwrite', 'boolean', 'If true, replace an existing file.')
const UPLOAD = requiredField(
  'upload',
  'name',
  'Identifies the upload: 1 to 128 characters that you choose, such as a UUID.',
)
const HEADERS = [
  optionalField(
    'content_disposition',
    'text',
    'The `Content-Disposition` of downloads. See [Headers of files](../FILES.md#headers-of-files).',
  ),
  optionalField('cache_control', 'text', 'The `Cache-Control` of downloads.'),
  optionalField('content_language', 'text', 'The `Content-Language` of downloads.'),
] as const
const CONTENT_TYPE = optionalField(
  'content_type',
  'text',
  'The media type, which is stored as it is. Default: the `Content-Type` of the upload, or one that fits the key or the content.',
)
const TARGET = { ...requiredField('target', 'key', 'The new key.'), needs: ['write'] } as const
const RECEIVED = object({ receivedBytes: count(16_777_216) })

/** The errors of every request that turns a file into a blob. */
const COMMIT_ERRORS = [
  'BLOB_EXISTS',
  'BLOB_CHANGED',
  'BLOB_JUST_DELETED',
  'DISK_LIMIT_EXCEEDED',
  'DISK_FULL',
  'UPLOAD_EXPIRED',
] as const

/** Like the frame of a watch on values. */
export const BLOB_WATCH_FRAME = object({
  revision: count(12),
  changes: listOf(
    object({
      key: string('<key>'),
      /** Null if the file was deleted. The other fields are absent in this case. */
      size: nullable(count(2048)),
      type: optional(string('image/png')),
      uploadedAt: optional(time),
    }),
  ),
})

export const BLOBS = {
  set: route('write', group('blob', 'write'), {
    name: 'blob.set',
    path: '/blob/set',
    methods: ['POST', 'PUT'],
    upload: true,
    fields: [
      { ...KEY, required: false, meaning: 'The key, 1 byte to 32 KiB. A form can send it as a field instead.' },
      OVERWRITE,
      CONTENT_TYPE,
      ...HEADERS,
    ],
    header: REVISION_HEADER,
    errors: ['INVALID_UPLOAD', 'INVALID_CHECKSUM', ...COMMIT_ERRORS],
    meaning: 'Uploads a file. See [Files](../FILES.md#store-files).',
  }),
  get: route('read', group('blob', 'read'), {
    name: 'blob.get',
    path: '/blob/get',
    fields: [
      KEY,
      optionalField('download', 'boolean', 'If true, browsers save the file instead of showing it.'),
      optionalField('filename', 'text', 'The name under which browsers save the file.'),
    ],
    linkable: true,
    answer: 'the file',
    produces: BINARY_CONTENT_TYPE,
    errors: ['KEY_NOT_FOUND', 'RANGE_NOT_SATISFIABLE', 'BLOB_UNAVAILABLE'],
    meaning: 'Downloads a file. `HEAD`, ranges and conditional requests work as they do for any static file.',
  }),
  append: route('write', group('blob', 'write'), {
    name: 'blob.append',
    path: '/blob/append',
    methods: ['POST', 'PUT'],
    upload: true,
    unreplicated: true,
    repeatable: true,
    fields: [
      UPLOAD,
      KEY,
      requiredField('offset', 'size', 'Where in the file the body starts.'),
      requiredField('size', 'size', 'The size of the whole file.'),
      OVERWRITE,
      CONTENT_TYPE,
      ...HEADERS,
    ],
    output: RECEIVED,
    errors: ['INVALID_UPLOAD', 'INVALID_CHECKSUM', 'UPLOAD_CONFLICT', ...COMMIT_ERRORS],
    meaning:
      'Uploads a part of a file. Continue at `received_bytes`, because a part that starts later is not stored. See [Resumable uploads](../FILES.md#resumable-uploads).',
  }),
  received: route('read', group('blob', 'write'), {
    name: 'blob.received',
    path: '/blob/received',
    fields: [
      KEY,
      UPLOAD,
      optionalField(
        'size',
        'size',
        'The size of the whole file. If present, the request fails if the file could not be stored.',
      ),
      OVERWRITE,
    ],
    output: RECEIVED,
    errors: ['BLOB_EXISTS', 'BLOB_JUST_DELETED', 'DISK_LIMIT_EXCEEDED', 'DISK_FULL'],
    meaning:
      'Returns how much of an upload has arrived, or 0 if there is none. Ends a request that is still sending a part.',
  }),
  commit: route('write', group('blob', 'write'), {
    name: 'blob.commit',
    path: '/blob/commit',
    fields: [KEY, UPLOAD, OVERWRITE],
    header: REVISION_HEADER,
    errors: ['UPLOAD_INCOMPLETE', 'INVALID_CHECKSUM', 'UPLOAD_CONFLICT', ...COMMIT_ERRORS],
    meaning: 'Stores a complete upload as the file of a key.',
  }),
  uploads: route('read', group('blob', 'write'), {
    name: 'blob.uploads',
    path: '/blob/uploads',
    fields: [PREFIX],
    output: memberOf(
      'uploads',
      listOf(
        object({
          key: string('film'),
          upload: string('7d1f'),
          receivedBytes: count(16_777_216),
          size: count(20_000_000),
        }),
      ),
    ),
    meaning: 'Lists unfinished uploads that consist of several requests, in the order of their keys.',
  }),
  cancel: route('write', group('blob', 'write'), {
    name: 'blob.cancel',
    path: '/blob/cancel',
    unreplicated: true,
    repeatable: true,
    fields: [KEY, { ...UPLOAD, required: false }],
    errors: ['KEY_NOT_FOUND'],
    meaning:
      'Removes the unfinished uploads to a key, or only one of them. A client that is still sending starts again.',
  }),
  copy: route('write', group('blob', 'write'), {
    name: 'blob.copy',
    path: '/blob/copy',
    needs: ['read', 'write'],
    countedAs: 'blob.set',
    fields: [
      { ...KEY, needs: ['read'] },
      TARGET,
      OVERWRITE,
      optionalField('content_type', 'text', 'The media type of the copy. Default: that of the original.'),
      ...HEADERS,
    ],
    header: REVISION_HEADER,
    errors: ['KEY_NOT_FOUND', 'BLOB_UNAVAILABLE', ...COMMIT_ERRORS],
    meaning: 'Copies a file with its type and its headers. See [Move and copy files](../FILES.md#move-and-copy-files).',
  }),
  move: route('write', group('blob', 'write'), {
    name: 'blob.move',
    path: '/blob/move',
    needs: ['read', 'write'],
    countedAs: 'blob.commit',
    fields: [KEY, TARGET, OVERWRITE],
    header: REVISION_HEADER,
    errors: ['KEY_NOT_FOUND', 'BLOB_EXISTS', 'BLOB_CHANGED', 'DISK_LIMIT_EXCEEDED', 'DISK_FULL'],
    meaning: 'Gives a file another key, in one step. See [Move and copy files](../FILES.md#move-and-copy-files).',
  }),
  delete: route('write', group('blob', 'write'), {
    name: 'blob.delete',
    path: '/blob/delete',
    fields: [KEY],
    status: 202,
    header: REVISION_HEADER,
    errors: ['KEY_NOT_FOUND'],
    meaning:
      'Deletes a file. It is gone immediately, and every node frees its space within seconds, or a few minutes if the log is archived.',
  }),
  deleteRange: route('write', group('blob', 'write'), {
    name: 'blob.deleteRange',
    path: '/blob/delete/range',
    unaudited: 'It deletes files one by one, so its records would displace those about API keys.',
    fields: RANGE,
    output: VALUES.deleteRange.output,
    errors: ['FLUSH_PROTECTED'],
    header: REVISION_HEADER,
    meaning:
      'Deletes all files with a prefix, one by one. Files that are uploaded in the meantime are kept, unless they replace a file with the same content. It stops after 10,000 files. If `done` is false, call it again.',
  }),
  iterate: route('read', group('blob', 'read'), {
    name: 'blob.iterate',
    path: '/blob/iterate/prefix',
    fields: [PREFIX, AFTER_KEY, OFFSET, COUNT],
    output: memberOf('data', listOf(string('<key>'))),
    meaning: 'Lists file keys in byte order. Paging works as in `iterate/prefix`.',
  }),
  entries: route('read', group('blob', 'read'), {
    name: 'blob.entries',
    path: '/blob/iterate/entries',
    fields: [PREFIX, AFTER_KEY, COUNT],
    output: object({
      blobs: listOf(object({ key: string('<key>'), size: count(2048), type: string('image/png'), uploadedAt: time })),
      next: nullable(string('<key>')),
    }),
    meaning:
      'Lists files with their size, media type and upload time, in byte order. A page ends early at 4 MiB of keys. `next` is null on the last page.',
  }),
  groups: route('read', group('blob', 'read'), {
    name: 'blob.groups',
    path: '/blob/iterate/groups',
    fields: [PREFIX, AFTER_KEY],
    output: VALUES.groups.output,
    meaning: 'Shows which files use the space, as for values. `bytes` covers only their content.',
  }),
  watch: route('node', group('blob', 'read'), {
    name: 'blob.watch',
    path: '/blob/watch',
    methods: ['GET'],
    stream: true,
    fields: WATCHED,
    answer: STREAM_ANSWER,
    errors: ['WATCH_TOO_OLD', 'UPGRADE_REQUIRED', 'ORIGIN_NOT_ALLOWED', 'TOO_MANY_CONNECTIONS'],
    meaning:
      'Streams uploads and deletions of files, without their content. See [Watch keys](../EVENTS.md#watch-keys).',
  }),
} as const

/** The writes that honor If-Match and If-None-Match. */
export const CONDITIONAL_BLOB_ROUTES: readonly Route[] = [
  BLOBS.set,
  BLOBS.append,
  BLOBS.commit,
  BLOBS.copy,
  BLOBS.move,
  BLOBS.delete,
]
