// The client's options, with their default values.
import type { Clock } from '../base/clock.ts'
import type { Random } from '../base/random.ts'
import type { Consistency } from '../contract/route.ts'
import { requireArgument, requireKnown } from './errors.ts'
import type { ClientError } from './errors.ts'
import { tokenFile } from './token-file.ts'
import type { Transport } from './transport/transport.ts'

/** One node. URLs are `http://host:port` or `https://host:port`, with or without the prefix `/db/api/v1`. */
export interface EndpointOptions {
  /** The listener for tenants. */
  readonly publicUrl: string
  /** The listener for administration. Default: `publicUrl`. */
  readonly privateUrl?: string
}

/**
 * How failed calls are retried. A write is applied only once, however often it is sent: all attempts have the same idempotency key. Only
 * membership changes have none, and are not repeated if they may have taken effect. Each round tries the endpoints one after the other
 * without a pause. The pause between rounds doubles from `backoffMinMs` to `backoffMaxMs`, with jitter.
 */
export interface RetryPolicy {
  /**
   * Maximum number of rounds. By default 10, and 4 until a node has responded for the first time. A write that may have taken effect is
   * repeated until `totalTimeoutMs` if necessary, to learn its outcome. 1 disables retries, but a large upload still resumes.
   */
  readonly roundsMax: number
  readonly backoffMinMs: number
  readonly backoffMaxMs: number
  /** If the server asks to wait longer than this, the call fails immediately. */
  readonly retryAfterMaxMs: number
}

/** An API key, or a function that gets a token, for example from the app's server. It is called again before the token expires. */
export type ApiKey = string | (() => string | Promise<string>)

export interface ClientOptions {
  /** At least one. The first is used until it fails. */
  readonly endpoints: readonly EndpointOptions[]
  /** A tenant, alias or root key, or a function that gets a token. */
  readonly apiKey: ApiKey
  /** Timeout of one HTTP request. Default 10,000, and 7,000 to open a watch, a subscription or a live view. */
  readonly timeoutMs?: number
  /** How long after its start a call can still be retried. Default 30,000, and up to a minute for the parts of a large upload. */
  readonly totalTimeoutMs?: number
  readonly retry?: Partial<RetryPolicy>
  /**
   * Whether calls made at the same time can share a request. Then, calls on the same key also take effect in the order in which they were
   * made. Default true.
   */
  readonly batching?: boolean
  /** Whether to follow redirects. Only redirects to configured endpoints are followed. Default true. */
  readonly followRedirects?: boolean
  /** Consistency of reads, unless a call overrides it. Default `linearizable`. */
  readonly consistency?: Consistency | undefined
  /** Called with the Server-Timing header of each response, which shows how long each phase of the request took. */
  readonly onServerTiming?: ((serverTiming: string) => void) | undefined
  /** How to send requests. Default: with fetch. */
  readonly transport?: Transport
  readonly clock?: Clock
  readonly random?: Pick<Random, 'int'>
}

export const CLIENT_OPTIONS: readonly (keyof ClientOptions)[] = [
  'endpoints',
  'apiKey',
  'timeoutMs',
  'totalTimeoutMs',
  'retry',
  'batching',
  'followRedirects',
  'consistency',
  'onServerTiming',
  'transport',
  'clock',
  'random',
]

/** Options of a single call. */
export interface CallOptions {
  readonly signal?: AbortSignal | undefined
  readonly timeoutMs?: number | undefined
}

/** Options of a single read. */
export interface ReadOptions extends CallOptions {
  /** Whether to retry until a node is ready, instead of giving up after a while. Default false. */
  readonly waitForReady?: boolean
  readonly consistency?: Consistency
}

/** An option that only the client itself passes. It is called after each round of attempts that will be repeated. */
export const ON_RETRY = Symbol('onRetry')
/** An internal option: how long to wait for a rate limit, an election or an overload, unless the application has set limits. */
export const PATIENCE = Symbol('patience')
/** An internal option of a client: its limits for retries are not the user's choice, so PATIENCE can exceed them. */
export const HAS_SOFT_LIMITS = Symbol('hasSoftLimits')
export interface RetryOptions {
  readonly [PATIENCE]?: number
  readonly [ON_RETRY]?: (error: ClientError) => void
}

/** Returns the options of a call. Throws INVALID_ARGUMENT if one is neither a ReadOption nor among the `own` options of the method. */
export function checked<Options extends object>(
  options: Options,
  ...own: readonly (keyof Options & string)[]
): Options {
  requireKnown(options, [...own, 'signal', 'timeoutMs', 'waitForReady', 'consistency'])
  return withoutAbsent(options)
}

/** An option that is null or undefined counts as not given. */
export function withoutAbsent<Options extends object>(options: Options): Options {
  let given = options
  for (const name in options) {
    if (options[name] !== null && options[name] !== undefined) continue
    if (given === options) given = { ...options }
    delete given[name]
  }
  return given
}

/** Options of a read that returns a list. */
export interface PageOptions extends ReadOptions {
  readonly offset?: number | undefined
  readonly limit?: number | undefined
}

export const TIMEOUT_MS_DEFAULT = 10_000
/** A page should not wait long for a frozen node. */
export const STREAM_TIMEOUT_MS_DEFAULT = 7_000
/** For file uploads. */
export const BLOB_TIMEOUT_MS_DEFAULT = 30 * 60_000
export const CONNECT_TIMEOUT_MS_DEFAULT = 3_000
export const TOTAL_TIMEOUT_MS_DEFAULT = 30_000
/** @internal A larger call is sent alone, so that small ones do not wait for it. */
export const OPERATION_CHARS_MAX = 16 * 1024

export const RETRY_DEFAULT: RetryPolicy = {
  // About 11 s, so that a single node can restart unnoticed.
  roundsMax: 10,
  backoffMinMs: 100,
  backoffMaxMs: 2_000,
  retryAfterMaxMs: 5_000,
}

/** Browsers allow six connections per server. */
const isBrowser = 'location' in globalThis

/** Requests of a client that can be in progress, and therefore its connections, without streams. Further calls wait. */
export const REQUESTS_MAX = isBrowser ? 4 : 24
export const UPLOADS_MAX = isBrowser ? 2 : 8

/** Default for `roundsMax` until a node has responded. Takes less than a second. */
export const FIRST_ROUNDS_MAX = 4

/** Maximum number of connections of a NodeTransport to one origin. Several clients can share it. */
export const SOCKETS_PER_ORIGIN_MAX = 128

/** Maximum size of a response body. */
export const ANSWER_BYTES_MAX = 256 * 1024 * 1024

/** Maximum length of a URL. Requests with more data send it in the body. */
export const URL_CHARS_MAX = 4_096

/** Maximum number of redirects that one call follows. */
export const REDIRECTS_MAX = 5

/** After a failure, an endpoint is tried last for this long. */
export const ENDPOINT_COOLDOWN_MS = 5_000

/**
 * Example: `new InsiClient(optionsFromEnvironment(process.env))`. Reads INSI_URL (comma-separated URLs, each used for both
 * listeners) and INSI_API_KEY, or else the path in INSI_TOKEN_FILE. Throws INVALID_ARGUMENT if the URLs or both others are missing.
 */
export function optionsFromEnvironment(environment: Readonly<Record<string, string | undefined>>): ClientOptions {
  // The former name comes first, because INSI_URL may be set for another program.
  const urls = (environment.INSI_ENDPOINTS_LIST || environment.INSI_URL || '')
    .split(',')
    .flatMap((text) => text.trim() || [])
  requireArgument(urls.length > 0, 'INSI_URL is not set')
  const { INSI_API_KEY: key, INSI_TOKEN_FILE: file = '' } = environment
  requireArgument(Boolean(key || file), 'INSI_API_KEY is not set')
  const apiKey = key || tokenFile(file)
  return { endpoints: urls.map((publicUrl) => ({ publicUrl })), apiKey }
}
