// Fixed limits that several files share, by name. Limits that a deployment can change are in the configuration, and their defaults are here.

/** The limits of an unlimited tenant. */
export const UNLIMITED = {
  diskBytes: null,
  memoryBytes: null,
  eventsPerDay: null,
  subscribers: null,
  dataRequestsPerSecond: null,
  eventRequestsPerSecond: null,
} as const

/** Maximum length of keys and key prefixes, in UTF-8 bytes. */
export const KEY_BYTES_MAX = 32 * 1024

/** Default maximum length of values, in UTF-8 bytes. */
export const VALUE_BYTES_MAX_DEFAULT = 1024 * 1024

/** The same for Redis clients, and the most that an operator can allow. */
export const LONG_VALUE_BYTES_MAX_DEFAULT = 32 * 1024 * 1024
export const LONG_VALUE_BYTES_MAX = 256 * 1024 * 1024

/** How long a request waits for large commands, including its own. */
export const LARGE_COMMAND_WAIT_MS_MAX = 10 * 60_000

/** A command with more arguments, or a transaction with more commands, is only planned in a thread. A job with more keys is large. */
export const BRIEF_KEYS_MAX = 4_096

/** The most bytes that one byte of text can take up in JSON (`\u0001`). */
const JSON_ESCAPE_FACTOR = 6

/** Allowance for member names, numbers, tokens and unknown members of a body. */
const BODY_OVERHEAD_BYTES = 8 * 1024

/** Limit for the request line and headers together. A percent-encoded key of maximum length takes 96 KiB. */
export const HEADER_BYTES_MAX = 128 * 1024

/** Limits for request bodies that a node holds in memory before it processes them: in total, and per tenant. */
export const ARRIVING_BYTES_MAX = 128 * 1024 * 1024
export const ARRIVING_BYTES_PER_TENANT_MAX = 64 * 1024 * 1024

/** Requests of one tenant that can wait for their turn, and for how long. */
export const WAITING_REQUESTS_PER_TENANT_MAX = 15_000
export const WAITING_MS_MAX = 5_000

/**
 * Limits for responses that a node holds in memory because their clients have not read them yet: in total, and per tenant. Small responses do
 * not count.
 */
export const UNREAD_BYTES_MAX = 256 * 1024 * 1024
export const UNREAD_BYTES_PER_TENANT_MAX = 64 * 1024 * 1024
export const SMALL_RESPONSE_BYTES_MAX = 64 * 1024

/** HTTP requests in progress on one connection. */
export const PIPELINED_REQUESTS_MAX = 100

/** How long a client can take to send its whole request. */
export const REQUEST_TIMEOUT_MS = 60_000

/** A connection is closed if the client does not read its response for this long. */
export const ANSWER_TIMEOUT_MS = 60_000

/** Concurrent connections per listener. That leaves room for others beside a tenant with 10,000 clients. */
export const CONNECTIONS_MAX = 15_000
/** Requests that can wait for the same thing: one for each connection of the two listeners for tenants. */
export const WAITING_CLIENTS_MAX = 2 * CONNECTIONS_MAX
/** Connections that can wait to be accepted. Linux allows at most net.core.somaxconn. */
export const LISTEN_BACKLOG = 65_535

/** Default and maximum page size when listing keys. */
export const ITERATE_LIMIT_DEFAULT = 100
export const ITERATE_LIMIT_MAX = 10_000
/** How many of the longest collections are listed, and how many consumer groups of each. */
export const ACTIVITY_COLLECTIONS_MAX = 100
export const ACTIVITY_GROUPS_MAX = 100

/** A page of keys ends with the key that makes it reach this size. */
export const ITERATE_PAGE_BYTES_MAX = 4 * 1024 * 1024

/** Largest offset when listing keys. It is limited because skipping keys takes time. */
export const ITERATE_OFFSET_MAX = 1_000_000_000

/** Longest name of an API key, in characters after trimming. */
export const NAME_CHARS_MAX = 128

/** How often the secret of new API keys can be replaced. */
export const SECRET_RENEWALS_MAX = 100
export const OPERATOR_KEYS_MAX = 500
/**
 * Key prefixes, topics and media types that a key can be restricted to: the number of each, and their total size. Every node holds them in
 * memory, and checks them for each operation in a request.
 */
export const GRANT_PATTERNS_MAX = 32
export const GRANT_PATTERNS_BYTES_MAX = 2 * 1024
export const GRANT_RULES_MAX = 16
/** A key's last use is recorded only to the hour, so that using a key rarely causes a write. */
export const KEY_USE_RESOLUTION_MS = 60 * 60 * 1000
/** How long a rotated key remains valid by default, and at most. */
export const KEY_OVERLAP_MS_DEFAULT = 24 * 60 * 60 * 1000
export const KEY_OVERLAP_MS_MAX = 90 * 24 * 60 * 60 * 1000
/** Maximum rate limit of a single API key, in requests per second. */
export const KEY_RATE_MAX = 1_000_000

/** Comparisons per txn, and operations per branch. */
export const TXN_OPERATIONS_MAX = 128

/** Operations per batch. */
export const BATCH_COMMANDS_MAX = 1024

/** Operations in one commit, for protocols that allow larger transactions than HTTP, and comparisons before them. */
export const GUARDED_COMMANDS_MAX = 32_768

/** Total size of the keys, values and events in one batch or txn, so that it fits into one message between nodes. */
export const OPERATIONS_BYTES_MAX = 4 * 1024 * 1024

/** Number of values in one JSON body or Redis command over HTTP, including nested ones. */
export const JSON_VALUES_MAX = 50_000
/** A list of Redis commands is parsed in steps, so it can have more. Upstash's client merges up to 1,000 calls into one. */
export const PIPELINE_VALUES_MAX = 250_000

/** Largest JSON body of a batch or txn, unless a single value of maximum length needs more. */
export const OPERATIONS_BODY_BYTES_MAX = 8 * 1024 * 1024
/** The replies to the Redis commands of one HTTP request. Some, such as that of XINFO STREAM, cannot have fewer than two members. */
export const redisRepliesBytesMax = (valueBytesMax: number): number =>
  Math.max(32 * 1024 * 1024, 2 * valueBytesMax + OPERATIONS_BODY_BYTES_MAX)
/** Their body has room for one value in base64. */
export const redisBodyBytesMax = (valueBytesMax: number): number =>
  OPERATIONS_BODY_BYTES_MAX + 4 * Math.ceil(valueBytesMax / 3)

/**
 * Limit for the stored data that one request's operations can read and write. A small request can name a thousand large records, and every
 * replica has to process it, possibly again after a restart.
 */
export const STORED_BYTES_PER_REQUEST_MAX = 64 * 1024 * 1024

/**
 * A request that has read this much with `get` operations cannot read more. All results are held in memory and sent as one response, and a
 * small request can read the same large value a thousand times.
 */
export const READ_BYTES_PER_REQUEST_MAX = 4 * 1024 * 1024

/**
 * How long a request's result is remembered after its idempotency key was created, and how far ahead a client's clock can be. All nodes
 * must use the same values, so changing one requires a new command type.
 */
export const IDEMPOTENCY_WINDOW_MS = 2 * 60 * 1000
export const IDEMPOTENCY_AHEAD_MS_MAX = 60 * 1000
/** A result that copies more than this from stored values is not remembered, because that would make a small request expensive. */
export const IDEMPOTENCY_COPIED_BYTES_MAX = 64 * 1024

/** Longest TTL: a thousand years. */
export const TTL_MS_MAX = 1_000 * 365 * 24 * 60 * 60 * 1000

/** Requests to list or count keys that a node processes at a time for one tenant. */
export const PAGES_PER_TENANT_MAX = 2

/** Length of an API key's ID, which is the beginning of the key. */
export const KEY_ID_CHARS = 29

/** Longest possible signed token. */
export const SIGNED_TOKEN_CHARS_MAX = 4 * 1024
/** How far in the future a signed token can expire. */
export const SIGNED_TOKEN_LIFETIME_MS_MAX = 24 * 60 * 60 * 1000

/** How long a browser remains signed in to the console. */
export const CONSOLE_SESSION_LIFETIME_MS = 12 * 60 * 60 * 1000
/** How often a node checks whether the users of open streams have signed out, or their ServiceAccounts have been removed. */
export const SESSION_CHECK_INTERVAL_MS = 1_000

/**
 * A node accepts keys based on its own state for the duration of the lease. The lease starts whenever the node confirms that it has
 * seen all acknowledged deletions, and is renewed in the background from AUTHORIZATION_RENEW_MS on. If not every member confirms
 * a deletion, it is acknowledged after REVOCATION_WAIT_MS, which exceeds the lease by 20%, because chrony can slow one clock
 * down by 8.3% while it speeds another one up.
 */
export const AUTHORIZATION_LEASE_MS = 2_000
export const AUTHORIZATION_RENEW_MS = 1_000
export const REVOCATION_WAIT_MS = 2_400

/** The same for the leases with which nodes read their own copies of the cache. */
export const CACHE_LEASE_MS = 250
export const CACHE_LEASE_WAIT_MS = 300

/** Log lines per second for requests that failed with a 5xx. */
export const FAILURE_LINES_PER_SECOND_MAX = 100

/** How long a node keeps its load history, and the length of each interval in it. */
export const LOAD_KEPT_MS = 60 * 60 * 1000
export const LOAD_STEP_MS = 10_000

/** The time between removals of expired records. Watchers learn about an expiration within a second, unless thousands expire together. */
export const EXPIRY_POLL_INTERVAL_MS = 250

/** Exports in progress on a node. */
export const EXPORTS_MAX = 8
export const EXPORTS_PER_TENANT_MAX = 2
/** The prefixes and keys that a request for an export names. Each counts once for every scope in the first line, which repeats them. */
export const EXPORT_NAMES_MAX = 10_000
export const EXPORT_NAMES_BYTES_MAX = 512 * 1024
export const EXPORT_BODY_BYTES_MAX = 1024 * 1024

/** Tenants that the purge driver or an insight page reads at a time. */
export const TENANTS_PER_PAGE_MAX = 10_000

/** Largest JSON body of a request with `valueCount` values of at most `valueBytesMax` bytes. */
export function bodyBytesMax(valueCount: number, valueBytesMax: number): number {
  return (KEY_BYTES_MAX + valueCount * valueBytesMax) * JSON_ESCAPE_FACTOR + BODY_OVERHEAD_BYTES
}

/** The ServiceAccounts of one tenant. */
export const TENANT_ACCOUNTS_MAX = 1_000

/** How long `join` waits for a node to become a voter. */
export const JOIN_TIMEOUT_MS = 8_000

/** How long a restore of a tenant can go without a sign of progress before the cluster cancels it, and how often the node sends one. */
export const RESTORE_SILENCE_MS_MAX = 30_000
export const RESTORE_SIGN_INTERVAL_MS = 5_000

/** An oversized body is still read and discarded up to this size, so that the client receives the response. */
export const BODY_DISCARD_BYTES_MAX = 32 * 1024 * 1024

/** Longest topic in UTF-8 bytes. */
export const TOPIC_BYTES_MAX = 1024

/** Levels of arrays and objects in the data of an event. Parsers are often recursive, and some fail at 1,000. */
export const EVENT_LEVELS_MAX = 500

/** Unsent bytes that a subscriber's connection can hold. The rest waits in the subscriber's queue. */
export const SUBSCRIBER_IN_FLIGHT_BYTES_MAX = 64 * 1024

/** Size of the events that can wait for one subscriber over HTTP. Their number is limited by the configuration. */
export const SUBSCRIBER_QUEUE_BYTES_MAX = 4 * 1024 * 1024
/** The same for all of a tenant's subscribers on a node. An event that several of them wait for counts once. */
export const SUBSCRIBERS_UNSENT_BYTES_PER_TENANT_MAX = 64 * 1024 * 1024

/** Of one stream over HTTP. Each change is compared with all prefixes of the watches that it wakes. */
export const STREAM_FILTERS_MAX = { topic: 1_000, prefix: 256, command: 256 }

/** The replies that a live view can have, its arguments, and the shortest time between two reads. */
export const LIVE_RESULT_BYTES_MAX = 4 * 1024 * 1024
export const LIVE_ARGUMENTS_MAX = 1_024
export const LIVE_INTERVAL_MS = 50

/** How long a client has to answer a close frame. */
export const SOCKET_CLOSE_TIMEOUT_MS = 2_000

/** How often a node compares its subscribers with the slots recorded for it in the replicated state. */
export const SLOT_CHECK_INTERVAL_MS = 2_000

/** Largest revision. Log indexes have 48 bits. */
export const REVISION_MAX = 2 ** 48 - 1

/**
 * The background check for damaged data. The first check starts at a random time within SCRUB_FIRST_PAUSE_MS_MAX, and the next one
 * SCRUB_PAUSE_MS after the previous one has finished.
 */
export const SCRUB_FIRST_PAUSE_MS_MAX = 30 * 60_000
export const SCRUB_PAUSE_MS = 4 * 3_600_000

/** Commands of one Redis connection that are processed together. */
export const REDIS_COMMANDS_AT_ONCE_MAX = 1_000
export const REDIS_READS_AT_ONCE_MAX = 256

/** Keys that KEYS returns. */
export const REDIS_KEYS_MAX = 1_000_000

/** The arguments of a Redis command about the server or the connection. */
export const SERVED_BYTES_MAX = 1024 * 1024

/** How far a Redis client can fall behind its messages, as in Redis. */
export const UNSENT_MESSAGES_BYTES_MAX = 32 * 1024 * 1024

/** Channels, patterns and sharded channels of a Redis connection, each. */
export const REDIS_SUBSCRIPTIONS_MAX = 100_000

/** Keys that a blocking command can wait for. */
export const REDIS_AWAITED_KEYS_MAX = 10_000

/** Characters that are compared again while the patterns of a connection are matched with an event. */
export const REDIS_EVENT_EFFORT_MAX = 200_000

/** Characters that are compared again while a Redis pattern is matched with a page of keys. */
export const REDIS_PATTERN_EFFORT_MAX = 5_000_000

/** Prefixes that a Redis connection tracks, and their total size. */
export const TRACKED_PREFIXES_MAX = 256
export const TRACKED_PREFIXES_BYTES_MAX = 4 * 1024

/** Vertices of a polygon in GEOSEARCH. */
export const POLYGON_CORNERS_MAX = 100_000

/** Random members that a command returns if they can be repeated. */
export const RANDOM_COUNT_MAX = 1_000_000

/** The product of the two lengths in LCS. Time and memory grow with it. */
export const LCS_PAIRS_MAX = 4_096 ** 2

/** Replies to the commands of a transaction that the connection runs itself. */
export const OWN_REPLY_BYTES_MAX = 4 * 1024 * 1024

/** Waiting jobs of an API key. Each connection can add a whole pipeline, whose memory it counts itself. */
export const JOBS_PER_STREAM_MAX = 250_000

/** Size of a Redis command before the login. */
export const REDIS_LOGIN_BYTES_MAX = 16 * 1024

/** Length of a Redis command that is sent as a line of text. */
export const REDIS_LINE_BYTES_MAX = 64 * 1024

/** Writes to the cache that wait on its primary. */
export const CACHE_OPEN_BYTES_MAX = 64 * 1024 * 1024

/** How long a write waits for keys that scripts have claimed. */
export const CLAIM_WAIT_MS_MAX = 10_000

/** How long the archiver's request waits for a new entry. */
export const LOG_WAIT_MS_MAX = 3_000

/** How long a subscription waits for its turn. */
export const SLOT_WAIT_MS_MAX = 15_000

/** The memory that is counted for an upload or download. */
export const BLOB_TRANSFER_BYTES = 96 * 1024

/** Content is written and read in pieces of this size. */
export const BLOB_WRITE_BYTES = 256 * 1024
export const BLOB_READ_BYTES = 256 * 1024
/** The same while there are many transfers. */
export const BLOB_CROWDED_BYTES = 64 * 1024

/** How long a node waits for a piece of content from another one. */
export const BLOB_PIECE_TIMEOUT_MS = 5_000

/** How long a node waits for content that is still arriving before it responds that it has none. */
export const BLOB_POLL_MS = 500

/** How long a node waits after it has failed to copy a missing file. */
export const BLOB_FETCH_RETRY_MS = 2_000

/** A transfer ends if nothing arrives for this long. */
export const BLOB_SILENCE_MS_MAX = 60_000
/** A download ends after this long without progress. That only shows in steps of the send buffer, which takes a slow link minutes to drain. */
export const DOWNLOAD_STALL_MS_MAX = 30 * 60_000

/** How long nodes keep content that does not belong to a blob yet. A command that needs it must be applied by then. */
export const BLOB_COMMIT_MS_MAX = 60_000

/** Longest API key that an operator can choose. */
export const CHOSEN_KEY_BYTES_MAX = 512

/** The values and the cache each have this many databases, numbered from 0. */
export const DATABASE_COUNT = 16
/** What HTTP requests use unless they name a database. */
export const STANDARD_DATABASE = { value: 0, cache: 1 } as const
export type Space = keyof typeof STANDARD_DATABASE
export const BOTH_SPACES: readonly Space[] = ['value', 'cache']

/** Rows in a list of a tenant's activity, and how much it has of the name of a key or a client. */
export const ACTIVITY_ROWS_MAX = 1_000
export const ACTIVITY_NAME_BYTES_MAX = 512
/** A tenant's latency covers the current period and the one before. */
export const LATENCY_PERIOD_MS = 120_000
/** The upper bounds of its buckets. Nodes add up each other's buckets, so all releases need the same ones. */
export const LATENCY_BUCKETS_MS = [0.5, 1, 2.5, 5, 10, 20, 40, 70, 125, 250, 500, 1_000, 2_000, 4_000] as const
/** A command or request is slow if it takes this long. */
export const SLOW_REQUEST_MS_MIN = 100
/** Slow commands that a node remembers for each tenant. */
export const SLOW_COMMANDS_MAX = 128
/** Groups of them in a tenant's report. */
export const REPORTED_SLOW_GROUPS_MAX = 10
/** A slow command that ran for this long counts as a cause of the delay. The others mainly waited. */
export const CAUSE_RUNNING_MS_MIN = 50
/** A node begins each kind of report for a tenant at most this often. They do not count toward its rate limit. */
export const ACTIVITY_INTERVAL_MS = 100
/** The rates of a tenant cover one to two such periods. That shows a flood within seconds, and gives a steady number. */
export const RATE_PERIOD_MS = 5_000
/** How long a node counts a tenant's refusals, and how many causes it remembers for all tenants together. */
export const REFUSALS_KEPT_MS = 60 * 60 * 1000
export const REFUSAL_CAUSES_MAX = 10_000
/** Connections to one node that run MONITOR, and how much it shows of an argument. */
export const MONITORS_MAX = 128
export const MONITORS_PER_TENANT_MAX = 8
export const MONITOR_ARGUMENT_BYTES_MAX = 1024
/** What all monitors of a tenant together get from one node. */
export const MONITOR_BYTES_PER_SECOND_MAX = 2 * 1024 * 1024
