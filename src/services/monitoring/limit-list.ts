// Every limit that refuses or disconnects a client: its name, its size, how to raise it, and which errors report it. refusals.ts puts that
// into errors, the log and the problems of the node, and `npm run generate` into docs/reference/LIMITS.md.
//
// To add a limit, add an entry. Pass its key to the LimitError or RedisError, or to Refusals.note() if it closes a connection. A limit with
// its own error code only needs `isCauseOf`. test/tidy/limit-errors.test.ts finds the errors that name no limit.
import type { ErrorDetails } from '../../base/errors.ts'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import type { Config } from '../../config/config.ts'
import { ERRORS, isErrorCode } from '../../contract/errors.ts'
import type { ErrorCode, Fault } from '../../contract/errors.ts'
import { KEYS_BEFORE_QUOTA_MAX, SPARE_KEYS } from '../../contract/key-quota.ts'
import * as FIXED from '../../contract/limits.ts'
import type { Refusal } from '../../contract/report-route.ts'
import { READ_WAITERS_MAX } from '../../peers/replicator.ts'
import { ALIASES_PER_TENANT_MAX, keyQuotaOf } from '../../state/apply/api-keys.ts'
import type { TenantLimits } from '../../state/commands/commands.ts'
import { HEAP_BYTES_PER_CONNECTION, HEAP_SHARES } from '../admission/memory/client-memory.ts'
import type { ClientMemory } from '../admission/memory/client-memory.ts'
import { WATCH_RING_BYTES_MAX, WATCH_RING_REVISIONS_MAX } from '../streams/changes/change-window.ts'

export type RefusalReason = Refusal['reason']

/** An error. Its text never decides which limit caused it. */
export interface Failure {
  readonly code: string
  readonly text: string
  readonly limit?: string | undefined
  readonly details?: ErrorDetails | undefined
}

/** What the sizes depend on. */
export interface LimitFacts {
  readonly config: Config
  readonly memory: ClientMemory
  readonly commandBytesMax: number
  readonly cacheBytesMax: number
  readonly nodeBytesMax: number
  /** Those of the tenant. */
  readonly quotas: TenantLimits
}

export type Remedy =
  /** The flag of insic, and the name in cluster.yaml and in the chart. */
  | { readonly flag: string; readonly quota: string }
  | { readonly option: string }
  | 'more memory'
  | 'more files'
  | 'more nodes'
  | 'larger disks'
  | 'another key'
  | 'confirmed upgrade'
  | 'none'

export interface Limit {
  readonly reason: RefusalReason
  /** Follows "has reached the" or "would exceed the". */
  readonly name: string
  /** A size that the error states takes precedence. */
  readonly size: (facts: LimitFacts) => string
  readonly remedy: Remedy
  /** What a client sees past the limit, for the page. */
  readonly effect: string
  /** If this has shrunk, the cause is the memory of the node. */
  readonly budget?: keyof ClientMemory
  /** It refuses all tenants alike, so it counts against the service level. Other limits only refuse a tenant that has used its share. */
  readonly isOfCluster?: true
  /** Clients retry or resume by themselves, so it is only a problem if it is reached again after a minute. */
  readonly isPassing?: boolean
  /** For errors that do not name their limit. */
  readonly isCauseOf?: (failure: Failure, quotas: TenantLimits) => boolean
}

const UNITS = ['bytes', 'KiB', 'MiB', 'GiB', 'TiB']

export function bytes(sizeBytes: number | null): string {
  if (sizeBytes === null || sizeBytes === Infinity) return 'unlimited'
  const unit = Math.max(0, Math.min(UNITS.length - 1, Math.floor(Math.log2(sizeBytes) / 10)))
  const amount = sizeBytes / 1024 ** unit
  return `${amount < 100 ? Number(amount.toFixed(2)) : Math.floor(amount)} ${UNITS[unit]}`
}

export const count = (amount: number | null, unit = ''): string =>
  amount === null ? 'unlimited' : String(amount).replaceAll(/\B(?=(\d{3})+$)/g, ',') + unit
const seconds = (durationMs: number): string => `${durationMs / 1000} s`

const error = (code: ErrorCode) => (failure: Failure) => failure.code === code

const rateOf =
  (rateClass: string, quota: 'dataRequestsPerSecond' | 'eventRequestsPerSecond') =>
  ({ code, details, limit }: Failure, quotas: TenantLimits): boolean =>
    code === 'RATE_LIMITED'
      ? details?.['rateClass'] === rateClass && details['limit'] === quotas[quota]
      : quotas[quota] === 0 && limit === 'zeroRate'

/** If an error does not name its limit, the first entry that recognizes it is its cause. */
export const LIMITS = {
  disk: {
    reason: 'disk',
    name: 'disk quota',
    size: ({ quotas }) => bytes(quotas.diskBytes),
    remedy: { flag: '--disk BYTES', quota: 'disk' },
    effect: '`DISK_LIMIT_EXCEEDED`, or `OOM`',
    isCauseOf: error('DISK_LIMIT_EXCEEDED'),
  },
  memory: {
    reason: 'memory',
    name: 'memory quota for its cache',
    size: ({ quotas }) => bytes(quotas.memoryBytes),
    remedy: { flag: '--mem BYTES', quota: 'memory' },
    effect: 'Entries are evicted. With `cache.eviction: refuse`, `MEMORY_LIMIT_EXCEEDED`, or `OOM`',
    isCauseOf: error('MEMORY_LIMIT_EXCEEDED'),
  },
  events: {
    reason: 'events',
    name: 'quota of events',
    size: ({ quotas }) => count(quotas.eventsPerDay, ' a day'),
    remedy: { flag: '--events COUNT', quota: 'eventsPerDay' },
    effect: '`EVENTS_LIMIT_EXCEEDED`',
    isCauseOf: error('EVENTS_LIMIT_EXCEEDED'),
  },
  subscribers: {
    reason: 'subscribers',
    name: 'quota of subscribers',
    size: ({ quotas }) => count(quotas.subscribers),
    remedy: { flag: '--subs COUNT', quota: 'subscribers' },
    effect: '`SUBSCRIBER_LIMIT_EXCEEDED`',
    isCauseOf: error('SUBSCRIBER_LIMIT_EXCEEDED'),
  },
  apiKeys: {
    reason: 'keys',
    name: 'quota of API keys',
    size: ({ quotas }) => count(keyQuotaOf(quotas)),
    remedy: { flag: '--api-keys COUNT', quota: 'apiKeys' },
    effect: '`KEY_LIMIT_REACHED`',
    isCauseOf: ({ code, details }) => code === 'KEY_LIMIT_REACHED' && details?.['limit'] !== undefined,
  },
  dataRate: {
    reason: 'rate',
    isPassing: true,
    name: 'rate limit for values and the cache',
    size: ({ quotas }) => count(quotas.dataRequestsPerSecond, ' a second'),
    remedy: { flag: '--rps-data COUNT', quota: 'dataRequestsPerSecond' },
    effect: '`RATE_LIMITED`. Redis commands wait',
    isCauseOf: rateOf('data', 'dataRequestsPerSecond'),
  },
  eventRate: {
    reason: 'rate',
    isPassing: true,
    name: 'rate limit for events',
    size: ({ quotas }) => count(quotas.eventRequestsPerSecond, ' a second'),
    remedy: { flag: '--rps-event COUNT', quota: 'eventRequestsPerSecond' },
    effect: '`RATE_LIMITED`. Redis commands wait',
    isCauseOf: rateOf('events', 'eventRequestsPerSecond'),
  },
  keyRate: {
    reason: 'rate',
    isPassing: true,
    name: 'rate limit of an API key',
    size: () => 'unlimited',
    remedy: 'another key',
    effect: '`RATE_LIMITED`. Redis commands wait',
    isCauseOf: ({ code, details }) => code === 'RATE_LIMITED' && details?.['rateClass'] !== undefined,
  },
  addressRate: {
    reason: 'rate',
    isPassing: true,
    name: 'rate limit of a client address',
    size: () => 'unlimited, except for administration',
    remedy: { option: 'rateLimiters' },
    effect: '`RATE_LIMITED`. Redis commands wait',
    isCauseOf: error('RATE_LIMITED'),
  },

  key: {
    reason: 'size',
    name: 'size limit for a key',
    size: () => bytes(FIXED.KEY_BYTES_MAX),
    remedy: 'none',
    effect: '`KEY_TOO_LARGE`',
    isCauseOf: error('KEY_TOO_LARGE'),
  },
  ruleValue: {
    reason: 'size',
    name: 'size limit of an API key or token',
    size: () => 'its `max_value_bytes`',
    remedy: 'another key',
    effect: '`VALUE_TOO_LARGE`, or `ERR Value is too large`',
  },
  redisValue: {
    reason: 'size',
    name: 'size limit for a Redis value, member or field',
    size: ({ config }) => bytes(config.limits.redisValueSizeBytesMax),
    remedy: { option: 'limits.valueSizeMax' },
    effect: '`ERR Value is too large`',
  },
  value: {
    reason: 'size',
    name: 'size limit for a value or event over HTTP',
    size: ({ config }) => bytes(config.limits.valueSizeBytesMax),
    remedy: { option: 'limits.valueSizeMax' },
    effect: `\`VALUE_TOO_LARGE\`. It is never more than ${bytes(PEER_VALUE_SIZE_BYTES_MAX)}`,
  },
  message: {
    reason: 'size',
    name: 'size limit for a published Redis message',
    size: () => bytes(PEER_VALUE_SIZE_BYTES_MAX),
    remedy: 'none',
    effect: '`ERR The message is too large`. Celery publishes its results',
  },
  body: {
    reason: 'size',
    name: 'size limit for a request body',
    size: ({ config }) => `up to ${bytes(config.limits.bodySizeBytesMax)}, depending on the route`,
    remedy: { option: 'limits.bodySizeMax' },
    effect: '`BODY_TOO_LARGE`. It also grows with `limits.valueSizeMax`',
    isCauseOf: error('BODY_TOO_LARGE'),
  },
  jsonValues: {
    reason: 'size',
    name: 'limit on the values in a JSON body',
    size: () =>
      `${count(FIXED.JSON_VALUES_MAX)}, or ${count(FIXED.PIPELINE_VALUES_MAX)} in a list of Redis commands with at most ${count(FIXED.JSON_VALUES_MAX)} each`,
    remedy: 'none',
    effect: '`BODY_TOO_LARGE`',
  },
  operations: {
    reason: 'size',
    name: 'size limit for the operations of a batch or txn',
    size: () => bytes(FIXED.OPERATIONS_BYTES_MAX),
    remedy: 'none',
    effect: '`BODY_TOO_LARGE`',
  },
  storedData: {
    reason: 'size',
    name: 'limit on the stored data of a batch or txn',
    size: () =>
      `${bytes(FIXED.STORED_BYTES_PER_REQUEST_MAX)}, of which it returns ${bytes(FIXED.READ_BYTES_PER_REQUEST_MAX)}`,
    remedy: 'none',
    effect: '`TOO_MUCH_STORED_DATA`',
    isCauseOf: error('TOO_MUCH_STORED_DATA'),
  },
  commandMemory: {
    reason: 'size',
    name: 'memory limit for a Redis command, script or transaction',
    size: ({ commandBytesMax }) => bytes(commandBytesMax),
    remedy: { option: 'limits.commandMemory' },
    effect: '`ERR the command needs too much memory`',
  },
  commandTime: {
    reason: 'time',
    name: 'time limit for a Redis command, script or transaction',
    size: ({ config }) => seconds(config.limits.commandTimeMs),
    remedy: { option: 'limits.commandTime' },
    effect: '`ERR the command or script takes too long`',
  },
  briefScript: {
    reason: 'time',
    name: 'time limit for a script of an API key or token that only appends',
    size: () => 'about 10 ms',
    remedy: 'none',
    effect: '`ERR the script takes too long, or is too large`',
  },
  foundKeys: {
    reason: 'size',
    name: 'limit on the results of KEYS',
    size: () => count(FIXED.REDIS_KEYS_MAX),
    remedy: 'none',
    effect: 'An error. Use `SCAN`',
  },
  serverArguments: {
    reason: 'size',
    name: 'limit on the arguments of a command about the server or the connection',
    size: () => `${count(FIXED.BRIEF_KEYS_MAX)}, with ${bytes(FIXED.SERVED_BYTES_MAX)} in total`,
    remedy: 'none',
    effect: 'An error',
  },

  subscriptions: {
    reason: 'size',
    name: 'limit on the channels or patterns of a Redis connection',
    size: () => count(FIXED.REDIS_SUBSCRIPTIONS_MAX, ' of each'),
    remedy: 'none',
    effect: 'An error. Use more connections',
  },
  awaitedKeys: {
    reason: 'size',
    name: 'limit on the keys that a blocking command waits for',
    size: () => count(FIXED.REDIS_AWAITED_KEYS_MAX),
    remedy: 'none',
    effect: 'An error. Use more connections',
  },
  patternEffort: {
    reason: 'time',
    name: 'limit on comparing the patterns of a Redis connection with a channel',
    size: () => count(FIXED.REDIS_EVENT_EFFORT_MAX, ' steps'),
    remedy: 'none',
    effect: 'The connection is closed. This takes long patterns that almost match, or 25,000 with the same text',
  },
  watchedKeys: {
    reason: 'size',
    name: 'limit on the keys that a Redis connection watches',
    size: () => count(FIXED.GUARDED_COMMANDS_MAX),
    remedy: 'none',
    effect: 'An error',
  },
  trackedPrefixes: {
    reason: 'size',
    name: 'limit on the prefixes that a Redis connection tracks',
    size: () => `${FIXED.TRACKED_PREFIXES_MAX}, with ${bytes(FIXED.TRACKED_PREFIXES_BYTES_MAX)} in total`,
    remedy: 'none',
    effect: 'An error. Use shorter prefixes',
  },
  transactionReplies: {
    reason: 'size',
    name: 'size limit for the replies about the server or the connection in a transaction',
    size: () => bytes(FIXED.OWN_REPLY_BYTES_MAX),
    remedy: 'none',
    effect: 'The remaining commands of that kind fail. The others run',
  },
  repliesOverHttp: {
    reason: 'size',
    name: 'size limit for the Redis replies to an HTTP request',
    size: ({ config }) =>
      `${bytes(FIXED.redisRepliesBytesMax(config.limits.redisValueSizeBytesMax))}, or ${bytes(FIXED.redisRepliesBytesMax(0))} of short strings`,
    remedy: { option: 'limits.valueSizeMax' },
    effect: '`OUTCOME_UNKNOWN`',
  },
  randomMembers: {
    reason: 'size',
    name: 'limit on repeated random members',
    size: () => count(FIXED.RANDOM_COUNT_MAX),
    remedy: 'none',
    effect: '`ERR value is out of range`',
  },
  subsequence: {
    reason: 'size',
    name: 'limit on the product of the lengths in LCS',
    size: () => count(FIXED.LCS_PAIRS_MAX),
    remedy: 'none',
    effect: 'An error',
  },
  polygon: {
    reason: 'size',
    name: 'limit on the vertices of a polygon',
    size: () => count(FIXED.POLYGON_CORNERS_MAX),
    remedy: 'none',
    effect: 'An error',
  },
  keyPatternEffort: {
    reason: 'time',
    name: 'limit on comparing a pattern with a page of keys or members',
    size: () => count(FIXED.REDIS_PATTERN_EFFORT_MAX, ' steps'),
    remedy: 'none',
    effect: 'An error. Use a simpler pattern',
  },
  topic: {
    reason: 'size',
    name: 'size limit for a topic or channel',
    size: () => bytes(FIXED.TOPIC_BYTES_MAX),
    remedy: 'none',
    effect: '`INVALID_TOPIC`',
  },
  replacedKeys: {
    reason: 'size',
    name: 'limit on replaced API keys that still overlap',
    size: () => `${count(SPARE_KEYS)}, and two for each current key`,
    remedy: 'none',
    effect: '`KEY_LIMIT_REACHED`. Rotate without an overlap',
  },
  keysBeforeUpgrade: {
    reason: 'size',
    name: 'limit on API keys until an upgrade from 0.8.0 is confirmed',
    size: () => count(KEYS_BEFORE_QUOTA_MAX),
    remedy: 'confirmed upgrade',
    effect: '`KEY_LIMIT_REACHED`. It also counts replaced keys',
    isCauseOf: error('KEY_LIMIT_REACHED'),
  },
  operatorKeys: {
    reason: 'size',
    name: 'limit on operator keys',
    size: () => count(FIXED.OPERATOR_KEYS_MAX),
    remedy: 'none',
    effect: '`KEY_LIMIT_REACHED`',
  },
  secretRenewals: {
    reason: 'size',
    name: 'limit on renewals of the secret for API keys',
    size: () => count(FIXED.SECRET_RENEWALS_MAX),
    remedy: 'none',
    effect: '`KEY_LIMIT_REACHED`',
  },
  aliases: {
    reason: 'size',
    name: 'limit on the aliases of a tenant',
    size: () => count(ALIASES_PER_TENANT_MAX),
    remedy: 'none',
    effect: '`ALIAS_LIMIT_REACHED`. Use API keys',
    isCauseOf: error('ALIAS_LIMIT_REACHED'),
  },

  headers: {
    reason: 'protocol',
    name: 'size limit for the request line and headers',
    size: () => bytes(FIXED.HEADER_BYTES_MAX),
    remedy: 'none',
    effect: '`HEADERS_TOO_LARGE`',
    isCauseOf: error('HEADERS_TOO_LARGE'),
  },
  loginCommand: {
    reason: 'protocol',
    name: 'size limit for a Redis command before the login',
    size: () => bytes(FIXED.REDIS_LOGIN_BYTES_MAX),
    remedy: 'none',
    effect: 'An error',
  },
  inlineCommand: {
    reason: 'protocol',
    name: 'size limit for a Redis command that is sent as a line of text',
    size: () => bytes(FIXED.REDIS_LINE_BYTES_MAX),
    remedy: 'none',
    effect: 'An error, and the connection is closed',
  },
  headersTime: {
    reason: 'protocol',
    name: 'time limit for sending the headers, or for the Redis login',
    size: ({ config }) => seconds(config.limits.headersTimeoutMs),
    remedy: { option: 'limits.headersTimeout' },
    effect: '`REQUEST_TIMEOUT`, or the connection is closed',
  },
  requestTime: {
    reason: 'protocol',
    name: 'time limit for sending a request',
    size: ({ config }) => seconds(config.limits.requestTimeoutMs),
    remedy: { option: 'limits.requestTimeout' },
    effect: '`REQUEST_TIMEOUT`. It does not apply to uploads',
  },
  uploadSilence: {
    reason: 'protocol',
    name: 'time limit for a pause in an upload',
    size: () => seconds(FIXED.BLOB_SILENCE_MS_MAX),
    remedy: 'none',
    effect: 'The connection is closed',
  },

  connections: {
    reason: 'capacity',
    name: 'limit on the connections of a listener',
    size: ({ config }) => count(config.limits.connectionsMax),
    remedy: { option: 'limits.connectionsMax' },
    effect:
      '`ERR max number of clients reached`, `TOO_MANY_CONNECTIONS`, or the connection is closed. See [Clients](#clients)',
  },
  openFiles: {
    reason: 'capacity',
    name: 'limit on the connections that the open files allow',
    size: () => 'about seven eighths of `ulimit -n`, for all listeners',
    remedy: 'more files',
    effect: 'The same',
  },
  connectionHeap: {
    reason: 'capacity',
    name: 'limit on the connections that the heap allows',
    size: () => `one for each ${bytes(HEAP_BYTES_PER_CONNECTION)}, on each listener`,
    remedy: 'more memory',
    effect: 'The same',
  },
  streams: {
    reason: 'capacity',
    name: 'limit on the subscribers of a node',
    size: ({ config }) => count(config.sessions.maxConnections),
    remedy: { option: 'sessions.maxConnections' },
    effect: '`TOO_MANY_CONNECTIONS`',
    isCauseOf: error('TOO_MANY_CONNECTIONS'),
  },
  unreadMessages: {
    reason: 'capacity',
    name: 'limit on the unread messages of a Redis client',
    size: () => bytes(FIXED.UNSENT_MESSAGES_BYTES_MAX),
    remedy: 'none',
    effect: 'The connection is closed, as in Redis. Read faster, or use a stream',
  },
  monitors: {
    reason: 'capacity',
    name: 'limit on the clients that run MONITOR',
    size: () => `${FIXED.MONITORS_PER_TENANT_MAX} for a tenant and ${FIXED.MONITORS_MAX} in all, on each node`,
    remedy: 'none',
    effect: '`ERR too many clients are running MONITOR`. Those of a tenant share 2 MiB of lines a second',
  },
  messageMemory: {
    reason: 'capacity',
    budget: 'messages',
    name: 'memory limit for the unread messages of all Redis clients',
    size: ({ memory }) => bytes(memory.messages.totalBytesMax),
    remedy: 'more nodes',
    effect: 'Of the tenant that holds the most, the client that is furthest behind is disconnected',
  },
  unsentEvents: {
    reason: 'capacity',
    isPassing: true,
    name: 'limit on the events that wait for a subscriber over HTTP',
    size: ({ config }) => count(config.sessions.eventChannelSize),
    remedy: { option: 'sessions.eventChannelSize' },
    effect: 'It is disconnected, and can resume',
  },
  unsentEventBytes: {
    reason: 'capacity',
    isPassing: true,
    name: 'size limit for the events that wait for a subscriber over HTTP',
    size: () => bytes(FIXED.SUBSCRIBER_QUEUE_BYTES_MAX),
    remedy: 'none',
    effect: 'It is disconnected, and can resume',
  },
  allUnsentEvents: {
    reason: 'capacity',
    isPassing: true,
    name: 'size limit for what waits for all its subscribers, watches and live views over HTTP',
    size: () => bytes(FIXED.SUBSCRIBERS_UNSENT_BYTES_PER_TENANT_MAX),
    remedy: 'more nodes',
    effect: 'The slowest one is disconnected, and can resume',
  },
  streamMemory: {
    reason: 'capacity',
    isPassing: true,
    budget: 'streams',
    name: 'memory limit for unsent events, changes and results',
    size: ({ memory }) => bytes(memory.streams.accountBytesMax),
    remedy: 'more memory',
    effect: 'The slowest stream is disconnected, and can resume',
  },
  liveResult: {
    reason: 'size',
    name: 'size limit for the result of a live view',
    size: () => bytes(FIXED.LIVE_RESULT_BYTES_MAX),
    remedy: 'none',
    effect: 'That view gets an error',
  },
  liveCommands: {
    reason: 'size',
    name: 'limit on the live views of a connection',
    size: () => count(FIXED.STREAM_FILTERS_MAX.command),
    remedy: 'none',
    effect: '`INVALID_PARAMETER`. The client opens another connection',
  },
  liveArguments: {
    reason: 'size',
    name: 'limit on the arguments of a live view',
    size: () => count(FIXED.LIVE_ARGUMENTS_MAX),
    remedy: 'none',
    effect: 'That view gets an error',
  },
  recentChanges: {
    reason: 'capacity',
    isPassing: true,
    name: 'limit on the changes that a watch can be behind',
    size: () => `${count(WATCH_RING_REVISIONS_MAX)} writes or ${bytes(WATCH_RING_BYTES_MAX)}`,
    remedy: 'none',
    effect: 'The watch ends with 4410, and its client lists the keys again',
  },
  transfers: {
    reason: 'capacity',
    budget: 'transfers',
    name: 'limit on uploads, and on downloads',
    size: ({ memory }) =>
      count(Math.floor(memory.transfers.accountBytesMax / FIXED.BLOB_TRANSFER_BYTES), ' on each node'),
    remedy: 'more nodes',
    effect: '`OVERLOADED`. It is lower with a smaller heap or `ulimit -n`',
  },
  exports: {
    reason: 'capacity',
    name: 'limit on the exports in progress on a node',
    size: () =>
      `${count(FIXED.EXPORTS_PER_TENANT_MAX)} for each tenant and ${count(FIXED.EXPORTS_MAX)} in total. Tokens, and API keys that cannot read all keys, get half of each`,
    remedy: 'more nodes',
    effect: '`OVERLOADED`',
  },
  exportNames: {
    reason: 'size',
    name: 'limit on the prefixes and keys that an export names',
    size: () =>
      `${count(FIXED.EXPORT_NAMES_MAX)} with ${bytes(FIXED.EXPORT_NAMES_BYTES_MAX)} together. Each counts once for every item of "covers"`,
    remedy: 'none',
    effect: '`INVALID_PARAMETER`',
  },
  unreadTime: {
    reason: 'capacity',
    name: 'time limit for reading a response',
    size: ({ config }) => seconds(config.limits.answerTimeoutMs),
    remedy: { option: 'limits.answerTimeout' },
    effect: 'The connection is closed',
  },
  downloadTime: {
    reason: 'capacity',
    name: 'time limit for a download without progress',
    size: ({ config }) => seconds(Math.max(FIXED.DOWNLOAD_STALL_MS_MAX, config.limits.answerTimeoutMs)),
    remedy: 'none',
    effect: 'The connection is closed',
  },
  pipeline: {
    reason: 'capacity',
    name: 'limit on the HTTP requests in progress on a connection',
    size: () => count(FIXED.PIPELINED_REQUESTS_MAX),
    remedy: 'none',
    effect: '`OVERLOADED`, and the connection is closed',
  },
  pendingWrites: {
    reason: 'capacity',
    isOfCluster: true,
    name: 'limit on the writes that wait on a node',
    size: ({ config }) => count(config.limits.pendingProposalsMax),
    remedy: { option: 'limits.pendingProposalsMax' },
    effect: '`OVERLOADED`',
  },
  pendingCacheWrites: {
    reason: 'capacity',
    isOfCluster: true,
    name: 'size limit for the writes that wait for the cache',
    size: () => bytes(FIXED.CACHE_OPEN_BYTES_MAX),
    remedy: 'none',
    effect: '`OVERLOADED`',
  },
  pendingReads: {
    reason: 'capacity',
    isOfCluster: true,
    name: 'limit on the reads that wait for the leader',
    size: () => count(READ_WAITERS_MAX),
    remedy: 'more nodes',
    effect: '`OVERLOADED`',
  },
  pendingCommands: {
    reason: 'capacity',
    name: 'limit on the Redis commands of an API key that wait on a node',
    size: () => count(FIXED.JOBS_PER_STREAM_MAX),
    remedy: 'more nodes',
    effect: '`OVERLOADED`',
  },
  subscriptionWait: {
    reason: 'capacity',
    name: 'time limit for starting a subscription',
    size: () => seconds(FIXED.SLOT_WAIT_MS_MAX),
    remedy: 'more nodes',
    effect: '`OVERLOADED`',
  },
  claimWait: {
    reason: 'capacity',
    name: 'time limit for a write that waits for scripts',
    size: () => seconds(FIXED.CLAIM_WAIT_MS_MAX),
    remedy: 'none',
    effect: '`OVERLOADED`',
  },
  waitingRequests: {
    reason: 'capacity',
    name: 'limit on the requests and lists that wait for their turn',
    size: () =>
      `${seconds(FIXED.WAITING_MS_MAX)} for an HTTP request, and less for any request whose client has left. At most ${count(FIXED.WAITING_REQUESTS_PER_TENANT_MAX)} lists`,
    remedy: 'none',
    effect: '`OVERLOADED`',
  },
  nodeMemory: {
    reason: 'capacity',
    isOfCluster: true,
    name: 'memory of the node',
    size: ({ nodeBytesMax }) => bytes(nodeBytesMax),
    remedy: 'more memory',
    effect: 'Large Redis commands wait, or fail. The other limits on memory shrink',
  },
  requestMemory: {
    reason: 'capacity',
    budget: 'requests',
    name: 'memory limit for requests and connections',
    size: ({ memory }) => bytes(memory.requests.accountBytesMax),
    remedy: 'more memory',
    effect: `\`OVERLOADED\`. A Redis command first waits for ${seconds(FIXED.WAITING_MS_MAX)}`,
  },
  waitingMemory: {
    reason: 'capacity',
    name: 'memory limit for pipelined HTTP requests and incomplete headers',
    size: () => `1/${1 / HEAP_SHARES.pipelined} and 1/${1 / HEAP_SHARES.unfinishedHeaders} of the heap, at most`,
    remedy: 'more memory',
    effect: 'Connections are closed, starting with the largest. A flood can briefly use three times as much',
  },
  arrivingMemory: {
    reason: 'capacity',
    budget: 'arriving',
    name: 'memory limit for requests that are arriving',
    size: ({ memory }) => bytes(memory.arriving.accountBytesMax),
    remedy: { option: 'limits.commandMemory' },
    effect: `\`OVERLOADED\`. A Redis connection waits for ${seconds(FIXED.WAITING_MS_MAX)}, and is then closed`,
  },
  unreadMemory: {
    reason: 'capacity',
    budget: 'unread',
    name: 'memory limit for unread responses',
    size: ({ memory }) => bytes(memory.unread.accountBytesMax),
    remedy: { option: 'limits.commandMemory' },
    effect: '`OVERLOADED` for a read, and `OUTCOME_UNKNOWN` for a write. A Redis connection is closed',
  },
  cache: {
    reason: 'capacity',
    isOfCluster: true,
    name: 'memory limit for the cache of all tenants',
    size: ({ cacheBytesMax }) => bytes(cacheBytesMax),
    remedy: 'more memory',
    effect: 'Entries are evicted. With `cache.eviction: refuse`, `CACHE_FULL`, or `OOM`',
    isCauseOf: error('CACHE_FULL'),
  },
  disks: {
    reason: 'capacity',
    isOfCluster: true,
    name: 'capacity of the disks',
    size: () => 'their size, except for a reserve',
    remedy: 'larger disks',
    effect: '`DISK_FULL`, or `OOM`',
    isCauseOf: error('DISK_FULL'),
  },
} as const satisfies Readonly<Record<string, Limit>>

export type LimitKey = keyof typeof LIMITS

declare module '../../base/errors.ts' {
  interface LimitNames extends Record<LimitKey, unknown> {}
}

/** Refusals that have no size to raise. */
const OTHER_REASONS: Readonly<Record<string, RefusalReason>> = {
  FLUSH_PROTECTED: 'flush',
  PERMISSION_DENIED: 'permission',
  VALUE_TOO_LARGE: 'size',
  OVERLOADED: 'capacity',
} satisfies Partial<Record<ErrorCode, RefusalReason>>

/** A later release can send a name that this one does not have. */
const BY_NAME: ReadonlyMap<string | undefined, Limit> = new Map(Object.entries(LIMITS))

const WITH_OWN_CODE = [...BY_NAME.values()].filter(({ isCauseOf }) => isCauseOf !== undefined)

export const limitOf = (failure: Failure, quotas: TenantLimits): Limit | undefined =>
  BY_NAME.get(failure.limit) ?? WITH_OWN_CODE.find(({ isCauseOf }) => isCauseOf?.(failure, quotas))

/** The code decides, unless the error names a limit or blames the cluster in its details. */
export function faultOf({ code, details, limit: name }: Failure, memory: ClientMemory): Fault {
  if (!isErrorCode(code) || details?.['fault'] === 'cluster') return 'cluster'
  const limit = BY_NAME.get(name)
  if (limit === undefined) return ERRORS[code].fault
  return limit.isOfCluster || (limit.budget && memory[limit.budget].hasShrunk) ? 'cluster' : 'client'
}

export const otherReasonOf = ({ code, limit }: Failure): RefusalReason | undefined =>
  limit === 'zeroRate' ? 'rate' : OTHER_REASONS[code]
