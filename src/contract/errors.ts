// The catalog of all errors: the meaning and HTTP status of each code, whose fault it is, whether a retry can help, and what the caller can do.
// docs/reference/API-REFERENCE.md has the same list, and a test keeps the two in sync.
import { InsiError } from '../base/errors.ts'
import type { ErrorDetails } from '../base/errors.ts'
import {
  IDEMPOTENCY_AHEAD_MS_MAX,
  IDEMPOTENCY_WINDOW_MS,
  READ_BYTES_PER_REQUEST_MAX,
  STORED_BYTES_PER_REQUEST_MAX,
} from './limits.ts'

export interface ErrorEntry {
  /** HTTP status of the response. Codes that never reach a caller have 500. */
  readonly status: number
  /** Repeating the request is safe and may succeed. */
  readonly retryable: boolean
  /** The message unless the code that throws the error supplies one. */
  readonly meaning: string
  /** What the caller can do about it. */
  readonly hint: string
}

/** Who is to blame for an error. `none` is for ordinary answers, such as that a key does not exist. */
export type Fault = 'client' | 'cluster' | 'none'

type CatalogEntry = ErrorEntry & { readonly fault: Fault }

function entry(status: number, meaning: string, hint: string, retryable = false): CatalogEntry {
  return { status, retryable, meaning, hint, fault: status >= 500 ? 'cluster' : 'client' }
}

/** For codes whose status suggests another fault. */
const blaming = (fault: Fault, ...rest: Parameters<typeof entry>): CatalogEntry => ({ ...entry(...rest), fault })

const RETRY = true
const REPORT_HINT = "Look for the request ID in the node's logs."

export const ERRORS = {
  // Requests
  INVALID_JSON: entry(400, 'Invalid JSON payload', 'Send one JSON object as the body, or an array for Redis commands.'),
  INVALID_FIELD: entry(400, 'A request field is unknown or invalid', "See the route's fields in the API reference."),
  MISSING_FIELD: entry(400, 'A required field is missing', "See the route's fields in the API reference."),
  INVALID_PARAMETER: entry(400, 'Invalid query parameter', "See the route's fields in the API reference."),
  INVALID_KEY: entry(400, 'Invalid key', 'A key is valid Unicode text of 1 byte to 32 KiB, without NUL characters.'),
  KEY_TOO_LARGE: entry(400, 'Key is too large', 'A key can have at most 32 KiB in UTF-8.'),
  INVALID_VALUE: entry(
    400,
    'Invalid value',
    'A value is valid Unicode text. Send other data as base64 with "encoding":"base64".',
  ),
  VALUE_TOO_LARGE: entry(400, 'Value is too large', 'Split the value, or ask the operator for a higher limit.'),
  INVALID_TOPIC: entry(
    400,
    'Invalid topic',
    'A topic is valid text of up to 1 KiB, without NUL characters. Send other topics as base64 with "topic_encoding":"base64". In a pattern, * matches one word, and > or :* at the end matches all remaining words.',
  ),
  INVALID_NAME: entry(400, 'Invalid name', 'A name has 1 to 128 characters, not counting spaces at either end.'),
  INVALID_LIMITS: entry(400, 'Invalid limits', 'Each limit must be an integer.'),
  NOT_AN_INTEGER: entry(
    400,
    'The existing value is not a valid integer, cannot bump.',
    'Only values that are decimal 64-bit integers can be bumped, or compared with less and greater.',
  ),
  INVALID_INCREMENT: entry(
    400,
    'The value to bump by must be a valid integer.',
    'Send a decimal 64-bit integer as a string, such as "1" or "-5".',
  ),
  INTEGER_OVERFLOW: entry(
    400,
    'The result does not fit into 64 bits. Nothing was changed.',
    'Bump by a smaller number.',
  ),
  TOO_MUCH_STORED_DATA: entry(
    413,
    `The operations before this one already processed ${STORED_BYTES_PER_REQUEST_MAX / 2 ** 20} MiB of stored values or returned ${READ_BYTES_PER_REQUEST_MAX / 2 ** 20} MiB`,
    'Send the rest in another request.',
  ),
  INVALID_IDEMPOTENCY_KEY: entry(
    400,
    'The Idempotency-Key header is not a UUID version 7',
    'Create a UUID version 7 for each write, and send it again only to retry that write.',
  ),
  IDEMPOTENCY_KEY_TOO_NEW: entry(
    400,
    `The Idempotency-Key was created more than ${IDEMPOTENCY_AHEAD_MS_MAX / 1000} seconds in the future. Nothing was changed`,
    "Correct the client's clock. The Date header has the current time.",
  ),
  IDEMPOTENCY_KEY_EXPIRED: entry(
    410,
    `The Idempotency-Key is too old: results are remembered for ${IDEMPOTENCY_WINDOW_MS / 60_000} minutes, and those of the cache are lost with it. Nothing was changed now, but an earlier request with this key may have been applied`,
    "Check whether the write took effect before you send it with a new key. If the key was new and the cache was not lost, correct the client's clock.",
  ),
  REPLY_NOT_REMEMBERED: entry(
    410,
    'An earlier request with this Idempotency-Key has run, but its reply was too large to remember',
    'Do not send the request again with a new key. Read what it has changed.',
  ),
  IDEMPOTENCY_KEY_REUSED: entry(
    422,
    'The Idempotency-Key was already used for a different request. Nothing was changed',
    'Create a new key for each write. A retry must have the same route and body.',
  ),
  IDEMPOTENCY_KEY_UNSUPPORTED: entry(
    400,
    'This route does not support the Idempotency-Key header. Nothing was changed',
    'Send the request without the header.',
  ),
  METHOD_NOT_ALLOWED: entry(405, 'Method not allowed', 'The Allow header lists the methods of this route.'),
  UNSUPPORTED_MEDIA_TYPE: entry(
    415,
    'Unsupported content type',
    'Send uncompressed JSON with Content-Type: application/json.',
  ),
  BODY_TOO_LARGE: entry(413, 'The request body is too large', 'Send less in one request.'),
  HEADERS_TOO_LARGE: entry(431, 'The request line and headers are too large', 'Send long keys in a POST body.'),
  BAD_REQUEST: entry(400, 'Invalid HTTP request', 'Check how the client builds its requests.'),
  REQUEST_TIMEOUT: entry(408, 'The request did not arrive in time', 'Send the request again.', RETRY),
  ROUTE_NOT_FOUND: entry(
    404,
    '404 page not found',
    'Check the path and the port. The public listener serves applications, and the private listener serves administration.',
  ),
  UPGRADE_REQUIRED: entry(
    400,
    'Bad Request',
    'Open a WebSocket (version 13), or send Accept: text/event-stream for server-sent events.',
  ),

  // Authentication and authorization
  AUTHENTICATION_FAILED: entry(
    401,
    'Authentication failed. Invalid or missing API key.',
    'Send the header Authorization: Bearer KEY.',
  ),
  ROOT_REQUIRED: entry(401, 'Unauthorized: this route needs the root key', 'Send the root key of the cluster.'),
  ORIGIN_NOT_ALLOWED: entry(
    403,
    'Forbidden: origin not allowed',
    'Ask the operator to add the origin to allowedOrigins.',
  ),
  ADDRESS_NOT_PERMITTED: entry(403, 'Forbidden', 'Ask the operator to add your address to permittedIPs.'),
  API_KEY_NOT_FOUND: entry(
    404,
    'The specified API key does not exist or has been deleted.',
    'List your API keys with `insic key list`, or the tenants with `insic --root tenant list --no-keys`.',
  ),
  INVALID_TARGET_KEY: entry(
    400,
    'Invalid target key',
    'Send an API key, its ID or, as an operator, the name of an existing tenant.',
  ),
  ENTITY_NOT_FOUND: entry(
    404,
    'The tenant does not exist, or was just replaced by a restore',
    'List the tenants with `insic --root tenant list --no-keys`.',
  ),
  ENTITY_AMBIGUOUS: entry(
    409,
    'Several entities have this name. Nothing was changed',
    'Specify its key UUID. See `insic --root -o json tenant list --no-keys`.',
  ),
  ENTITY_EXISTS: entry(409, 'Another tenant has this name. Nothing was changed', 'Choose another name.'),
  ENTITY_NOT_DECLARED: entry(
    409,
    'An entity with this name was created in another way. Nothing was changed',
    'To take it over, send its ID. Otherwise, use another name.',
  ),
  INVALID_CHOSEN_KEY: entry(400, 'This API key cannot be used', 'Use the output of: openssl rand -hex 32'),
  CHOSEN_KEY_IN_USE: entry(409, 'Another entity has this API key. Nothing was changed', 'Choose another one.'),
  ENTITY_RESTORED: entry(
    503,
    "This entity's data was replaced with a backup while the request was in progress. Nothing was changed",
    'Send the request again.',
    RETRY,
  ),
  GENERATION_CHANGED: entry(
    410,
    'The tenant was restored, or its cache databases were changed',
    'What earlier requests have written may be gone. Start again from the beginning.',
  ),
  IDENTITY_CHANGED: entry(
    410,
    'This page of the console does not belong to whoever is signed in now. Reload the page',
    'The request has changed nothing.',
  ),
  PERMISSION_DENIED: entry(
    403,
    'This API key is not allowed to do that',
    'Use an API key with the required permission, or create one with: insic key add.',
  ),
  FLUSH_PROTECTED: entry(
    403,
    'This tenant is protected against flushing its durable data',
    'Delete keys by name or prefix, or ask the operator to turn off `flushProtection`.',
  ),
  DATABASE_NOT_EMPTY: entry(
    409,
    'Redis clients would no longer see the keys of a database',
    'You can only switch a database between cache and durable while it is empty.',
  ),
  ALIAS_NOT_FOUND: entry(404, 'Alias not found', 'List your aliases with alias/list.'),
  ALIAS_OF_ROOT: entry(400, 'Cannot set alias for root key', 'Use a tenant key.'),
  ALIAS_OF_ALIAS: entry(400, 'Cannot create an alias from an alias key', 'Use the parent key.'),
  ALIAS_LIMIT_REACHED: entry(400, 'Alias limit of 16 reached', 'Delete an alias that is no longer used.'),
  KEY_LIMIT_REACHED: entry(400, 'Limit on API keys reached', 'Delete API keys that are no longer used.'),
  KEY_NAME_TAKEN: entry(409, 'An API key with this name exists', 'Use that key, rotate it, or choose another name.'),
  ALIAS_DELETE_BY_ALIAS: entry(
    403,
    'Forbidden: an alias key cannot be used to delete an alias, use the parent key',
    'Use the parent key.',
  ),
  ALIAS_NOT_OWNED: entry(
    403,
    'Forbidden: you can only delete aliases belonging to the authenticated key',
    'Use the API key that the alias belongs to.',
  ),
  KEY_IS_ALIAS: entry(404, 'api key is an alias, not a root key', 'Use admin/insight/entity_by_alias.'),

  // Data
  KEY_NOT_FOUND: blaming('none', 404, 'key not found', 'The key was never set, was deleted, or has expired.'),
  KEY_EXISTS: blaming('none', 409, 'key already exists', 'Use set to overwrite it, or cas to replace a known value.'),
  VALUE_LOST: blaming(
    'cluster',
    410,
    'The value of this key was damaged on disk and is lost',
    'Write the key again or delete it. The operator may still have the value in a backup.',
  ),
  WRONG_TYPE: entry(
    409,
    'The key holds a hash, list, set, sorted set or stream, not a value',
    'Use Redis commands for this key, or delete it.',
  ),
  COMMAND_FAILED: entry(400, 'A Redis command has failed', 'The message gives the reason.'),
  CAS_MISMATCH: blaming(
    'none',
    409,
    'conflict: value has changed',
    'Read the key again and retry with its current value.',
  ),
  CAS_KEY_MISSING: blaming('none', 412, 'key does not exist', 'Create the key with setnx.'),
  REVISION_MISMATCH: blaming(
    'none',
    409,
    'conflict: the key has a different revision',
    'Read the key again and retry with its current revision.',
  ),
  BLOB_EXISTS: entry(400, 'Blob already exists', 'To replace the file, set overwrite=true.'),
  BLOB_JUST_DELETED: entry(
    400,
    'Blob already exists: it was deleted only a few seconds ago',
    'Wait ten seconds after the deletion, or use the key immediately with overwrite=true.',
  ),
  BLOB_CHANGED: blaming(
    'none',
    412,
    'The blob does not match the expected ETag. Nothing was changed',
    "Read the file's ETag again and retry with it.",
  ),
  BLOB_UNAVAILABLE: entry(
    503,
    "The nodes that have this blob's content cannot be reached",
    'Try again when more nodes are running.',
    RETRY,
  ),
  INVALID_UPLOAD: entry(
    400,
    'Could not parse multipart form',
    'Send a form with the fields `key` and `blob`, or the file as the body and the key in the query.',
  ),
  INVALID_CHECKSUM: entry(
    400,
    'The checksum of the upload is wrong, or cannot be checked. Nothing was stored',
    'Send the content again, with a header such as Content-Digest: sha-256=:BASE64:',
  ),
  UPLOAD_CONFLICT: entry(
    409,
    'An earlier upload with this ID had other content. Its parts were removed, and nothing was stored',
    'Send the file again from offset 0. Use a new upload ID for each file.',
  ),
  UPLOAD_EXPIRED: blaming(
    'client',
    503,
    'The upload was not completed in time, or its tenant was restored meanwhile. Nothing was changed',
    'Send the file again.',
    RETRY,
  ),
  UPLOAD_INCOMPLETE: entry(
    400,
    'A part of the file is missing. Nothing was changed',
    'Send the rest of the file with blob/append, then commit the upload again.',
  ),
  RANGE_NOT_SATISFIABLE: entry(
    416,
    'The requested range is outside the blob',
    'The Content-Range header has the size of the file.',
  ),
  WATCH_TOO_OLD: entry(
    410,
    'Changes since that revision are no longer available',
    'List the entries again, then watch from the as_of revision of that list.',
  ),
  DISK_FULL: entry(
    507,
    "Most of the cluster's disks are almost full, so writes that add data are rejected. Nothing was changed",
    'Delete data, or ask the operator for larger disks. Reads and deletes still work. Writes resume once there is room.',
  ),
  CACHE_FULL: entry(
    507,
    'The memory for cache entries is full, so writes that add some are rejected. Nothing was changed',
    'Delete cache entries, or ask the operator for more memory or for `cache.eviction: evict`. Reads and deletes still work.',
  ),
  DISK_LIMIT_EXCEEDED: entry(400, 'Disk usage limit exceeded', 'Delete values, or ask for a higher limit.'),
  MEMORY_LIMIT_EXCEEDED: entry(400, 'Memory usage limit exceeded', 'Delete cache entries, or ask for a higher limit.'),
  EVENTS_LIMIT_EXCEEDED: entry(
    400,
    // Existing scripts search for `limit reached` or for `limit exceeded`.
    'Daily event limit reached. Please try again tomorrow.',
    'Daily event limit exceeded: publish less, or ask for a higher limit.',
  ),
  SUBSCRIBER_LIMIT_EXCEEDED: blaming(
    'client',
    503,
    'subscriber limit exceeded',
    'Close a subscription, or ask for a higher limit.',
    RETRY,
  ),
  TOO_MANY_CONNECTIONS: blaming('client', 503, 'Too many connections', 'Subscribe on another node.', RETRY),
  RATE_LIMITED: entry(429, 'Too Many Requests', 'Wait as many seconds as the Retry-After header says.', RETRY),

  // Cluster
  NO_LEADER: entry(
    503,
    'Failed to determine cluster leader for forwarding: no current leader',
    'Either an election is in progress, or this node cannot reach most nodes. Nothing was changed. Try again.',
    RETRY,
  ),
  READ_TIMEOUT: entry(
    503,
    'The cluster did not confirm the read in time',
    'Try again. If the node has a leader, you can also read with consistency=local, which may return stale data.',
    RETRY,
  ),
  OVERLOADED: entry(503, 'The node is overloaded', 'Nothing was changed. Retry with exponential backoff.', RETRY),
  BACKUP_UNDER_WAY: blaming(
    'client',
    503,
    'The node is already sending another backup',
    'Wait until it has finished, or use another node.',
    RETRY,
  ),
  BACKUP_UNUSABLE: entry(400, 'The backup cannot be used. Nothing was changed', 'Use another backup.'),
  RESTORE_UNDER_WAY: entry(
    409,
    'Another entity is being restored',
    'Wait until that has finished. If it was interrupted, the cluster cancels it within a minute.',
  ),
  RESTORE_FAILED: entry(
    409,
    'The restore was canceled. If this request was repeated, the first one has failed, or its tenant is gone',
    'Restore it again, with a new Idempotency-Key if you send one.',
  ),
  NODE_STOPPING: entry(503, 'The node is stopping', 'Nothing was changed. Use another node.', RETRY),
  NODE_QUARANTINED: entry(
    503,
    'The node does not serve requests because its data is damaged, or is a copy of a running node',
    "Use another node. The reason is in this node's logs.",
    RETRY,
  ),
  UPGRADE_PENDING: entry(
    503,
    'This feature only works once the upgrade of the cluster is confirmed. Nothing was changed',
    'By default, that happens a day after all nodes were upgraded. Ask the operator to finish and confirm the upgrade (docs/UPGRADING.md), or to remove members that no longer exist.',
    RETRY,
  ),
  OUTCOME_UNKNOWN: entry(
    503,
    'The outcome of the write is unknown. It may have been applied, or may still be applied',
    'Retry with the same Idempotency-Key. If there was none, check first whether the write took effect.',
  ),

  // Membership
  QUORUM_AT_RISK: entry(
    409,
    'This change would cost the cluster its quorum',
    'Bring the unavailable voters back, or remove them first. Use a dry run to see the effect of the change.',
  ),
  CHANGE_PENDING: entry(
    409,
    'Another membership change is in progress',
    'Try again when cluster/status shows that it has finished.',
    RETRY,
  ),
  MEMBER_UNKNOWN: entry(404, 'Member not found', 'See cluster/members for all members and their incarnations.'),
  MEMBER_EXISTS: entry(409, 'The node is already a member', 'Remove its previous incarnation first.'),
  MEMBER_LEADS: entry(409, 'The member is the leader', 'Transfer leadership first with cluster/transfer.'),
  MEMBER_NOT_READY: entry(
    409,
    'The member is not ready for this change',
    'It must be running, reachable at its Raft address, and up to date. See cluster/status.',
  ),
  TRANSFER_FAILED: entry(503, 'Leadership was not transferred in time', 'Nothing was changed. Try again.', RETRY),
  JOIN_FAILED: entry(500, 'Failed to join follower', 'Start the node with the same secret, then try again.'),

  // Internal errors. Callers only see the code and the request ID. The details are in the logs.
  INTERNAL: entry(500, 'Internal Server Error', REPORT_HINT),
  EXPIRED_DATA_LEFT: entry(500, 'Internal Server Error', REPORT_HINT),
  COMMAND_UNKNOWN: entry(500, 'Internal Server Error', 'Run the same release on all nodes.'),
  STORAGE_FAILED: entry(500, 'Internal Server Error', REPORT_HINT),
  STORAGE_CLOSED: entry(503, 'The node is stopping', 'Use another node.', RETRY),
  RECORD_CORRUPT: entry(500, 'Internal Server Error', REPORT_HINT),
  LOG_CORRUPT: entry(500, 'Internal Server Error', REPORT_HINT),
  LOG_CONFLICT: entry(500, 'Internal Server Error', REPORT_HINT),
  IDENTITY_CORRUPT: entry(500, 'Internal Server Error', REPORT_HINT),
  RESTORE_UNFINISHED: entry(500, 'A restore was interrupted', 'Run insid restore again, or empty the data directory.'),
  RESTORE_REFUSED: entry(500, 'The backup cannot be restored into this directory', 'See docs/RESTORE.md.'),
  IDENTITY_MISMATCH: entry(500, 'Internal Server Error', REPORT_HINT),
  STATE_CORRUPT: entry(500, 'Internal Server Error', REPORT_HINT),
  SNAPSHOT_CORRUPT: entry(500, 'Internal Server Error', REPORT_HINT),
  DATA_DIRECTORY_LOCKED: entry(
    500,
    'The data directory is in use',
    'Stop the other process, or use another directory.',
  ),
  LISTEN_FAILED: entry(500, 'Cannot listen on an address', 'Free the port, or change the binding.'),
  TLS_FILES_UNREADABLE: entry(500, 'The TLS files cannot be read', 'Check the paths under tls and their permissions.'),
  PEER_PROTOCOL: entry(500, 'A peer does not speak the protocol of this cluster', 'Run the same release on all nodes.'),
  CONFIG_INVALID: entry(500, 'Invalid configuration', 'Fix the errors listed in the message.'),
} as const satisfies Readonly<Record<string, CatalogEntry>>

export type ErrorCode = keyof typeof ERRORS

/** True if the catalog contains `code`. */
export function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(ERRORS, code)
}

/** An operational error from the catalog. `message` defaults to the meaning of the code. `details` are shown to the caller. */
export function insiError(code: ErrorCode, message?: string, details?: ErrorDetails): InsiError {
  const { fault, meaning } = ERRORS[code]
  const create = (): InsiError => new InsiError(code, message ?? meaning, details === undefined ? {} : { details })
  return fault === 'none' ? withoutStack(create) : create()
}

/** The stack of an ordinary answer is never shown, and would cost almost as much as a read. */
function withoutStack(create: () => InsiError): InsiError {
  const settings = Error as { stackTraceLimit?: unknown }
  const { stackTraceLimit } = settings
  settings.stackTraceLimit = 0
  try {
    return create()
  } finally {
    settings.stackTraceLimit = stackTraceLimit
  }
}

/** Headers for the details of an error. Maps the name of the detail to the name of the header. */
export const DETAIL_HEADERS: Partial<Record<ErrorCode, Readonly<Record<string, string>>>> = {
  DISK_LIMIT_EXCEEDED: { current: 'X-Current-Disk-Usage', limit: 'X-Disk-Usage-Limit' },
  MEMORY_LIMIT_EXCEEDED: { current: 'X-Current-Memory-Usage', limit: 'X-Memory-Usage-Limit' },
  EVENTS_LIMIT_EXCEEDED: { current: 'X-Current-Events', limit: 'X-Events-Limit' },
  UPGRADE_REQUIRED: { version: 'Sec-WebSocket-Version' },
  REVISION_MISMATCH: { current: 'X-Insi-Revision' },
  METHOD_NOT_ALLOWED: { allow: 'Allow' },
  RATE_LIMITED: { retryAfterSeconds: 'Retry-After', limit: 'X-RateLimit-Limit', burst: 'X-RateLimit-Burst' },
}
