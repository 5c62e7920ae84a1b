// The client for one API key. All its resources share the same connections.
import { CACHE } from '../contract/key-value-routes.ts'
import type { OutputOf } from '../contract/route.ts'
import { PING } from '../contract/tenant-routes.ts'
import { Activity } from './activity.ts'
import { Blobs } from './blobs.ts'
import { requireArgument } from './errors.ts'
import type { ClientError } from './errors.ts'
import { Events } from './events.ts'
import { readExport } from './export.ts'
import type { ExportOptions } from './export.ts'
import { KeyValueStore } from './key-values.ts'
import { Keys } from './keys.ts'
import { LiveCommands } from './live-commands.ts'
import type { LiveOptions } from './live-commands.ts'
import { acquireLock } from './lock.ts'
import type { Lock, LockOptions } from './lock.ts'
import { checked } from './options.ts'
import type { ApiKey, CallOptions, ClientOptions, EndpointOptions } from './options.ts'
import { runOneRedis, runRedis } from './redis.ts'
import type { RedisCommand, RedisOptions, RedisReply } from './redis.ts'
import { Aliases, Entities, LimitsClient, SettingsClient } from './tenants.ts'
import { Transactions } from './transactions.ts'
import { HttpClient } from './transport/http.ts'
import { Values } from './values.ts'
import type { LiveResult, ReplyTo } from './views/result-types.ts'

/**
 * `entity` is the tenant's name, `root`, or `alias_for_…` for an alias. `leader` is the leader's Raft address, or empty if there is none.
 * `badgeId` identifies the node that responded.
 */
export type PingAnswer = OutputOf<typeof PING>

export class InsiClient {
  readonly values: Values
  readonly cache: KeyValueStore
  readonly blobs: Blobs
  /** `batch` and `txn`, for values, the cache and events. */
  readonly transactions: Transactions
  readonly events: Events
  /** What the tenant's application does. */
  readonly activity: Activity
  readonly aliases: Aliases
  readonly limits: LimitsClient
  readonly settings: SettingsClient
  /** The tenant's API keys, each with its own permissions. */
  readonly keys: Keys
  /** Requires the root key. */
  readonly entities: Entities
  readonly #http: HttpClient
  readonly #live: LiveCommands

  /** Connects on the first call. Throws INVALID_ARGUMENT for invalid options. */
  constructor(options: ClientOptions | HttpClient) {
    const http = options instanceof HttpClient ? options : new HttpClient(options)
    this.#http = http
    this.#live = new LiveCommands(http)
    this.values = new Values(http)
    this.cache = new KeyValueStore(http, CACHE)
    this.blobs = new Blobs(http)
    this.transactions = new Transactions(http)
    this.events = new Events(http)
    this.activity = new Activity(http)
    this.aliases = new Aliases(http)
    this.limits = new LimitsClient(http)
    this.settings = new SettingsClient(http)
    this.keys = new Keys(http)
    this.entities = new Entities(http)
  }

  /** Checks the API key and returns which node responded. AUTHENTICATION_FAILED if the key is not valid. */
  async ping(options: CallOptions = {}): Promise<PingAnswer> {
    return this.#http.ask(PING, {}, options)
  }

  /**
   * Waits for a lock that one client holds at a time, and renews it until you release it: `await using lock = await insi.lock('report')`. The
   * lock is a value with the key `name`. After `waitMs`, KEY_EXISTS if another client still holds it, or OUTCOME_UNKNOWN if the cluster does
   * not respond.
   */
  async lock(name: string, options: LockOptions = {}): Promise<Lock> {
    const { transactions, values } = this
    const http = this.#http
    return acquireLock({ transactions, values, http, clock: http.clock }, name, options)
  }

  /**
   * Runs a Redis command, and returns its reply. Rejects with COMMAND_FAILED and the error of Redis. With a list of commands, returns a
   * reply or an error for each. Commands that may write are not repeated if their outcome is unknown.
   */
  redis<Name extends string, const Args extends RedisCommand>(
    command: readonly [Name, ...Args],
    options?: RedisOptions & { readonly as?: undefined },
  ): Promise<ReplyTo<Name, Args>>
  // All overloads have the same type parameters. Otherwise, a function that is assigned to this type gets no types for its parameters.
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- See above.
  redis<_Name extends string, const _Args extends RedisCommand>(
    command: RedisCommand,
    options?: RedisOptions,
  ): Promise<RedisReply>
  // `ReturnType<typeof insi.redis<'LLEN', ['a']>>` uses the last overload.
  redis<Name extends string, const Args extends RedisCommand>(
    commands: readonly RedisCommand[],
    options?: RedisOptions,
  ): Promise<string extends Name ? (RedisReply | ClientError)[] : NoInfer<ReplyTo<Name, Args>>>
  async redis(commands: RedisCommand | readonly RedisCommand[], options: RedisOptions = {}): Promise<unknown> {
    requireArgument(typeof commands === 'object', "a command must be an array, such as redis(['HGETALL', 'user:1'])")
    if (commands.every((one) => Array.isArray(one))) return runRedis(this.#http, commands, options)
    return runOneRedis(this.#http, commands as RedisCommand, options)
  }

  /**
   * Follows a Redis command that only reads: `for await (const user of insi.live(['HGETALL', 'user:1']))`. Yields the result at once, and again
   * when it has changed. A slow loop skips results. XREAD yields StreamEntries, with every entry once. Throws COMMAND_FAILED with the error of
   * Redis, or PERMISSION_DENIED.
   */
  live<const Name = unknown, const Args extends RedisCommand = never, Result = LiveResult<Name & string, Args>>(
    command: readonly [Name & string, ...Args],
    options?: LiveOptions & { readonly raw?: false | undefined },
  ): AsyncGenerator<Result, void>
  // As with `redis`, the type parameters must be the same. If there are several, the first is the name of the command.
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- See above.
  live<Result = unknown, const Rest extends RedisCommand = never, Named = LiveResult<Result & string, Rest>>(
    command: RedisCommand,
    options?: LiveOptions,
  ): AsyncGenerator<[Rest] extends [never] ? Result : Named, void>
  live(command: RedisCommand, options: LiveOptions = {}): AsyncGenerator<unknown, void> {
    return this.#live.follow(command, options)
  }

  /**
   * Yields the bytes of a file for `insic import`, with the values, the cache and the files at one moment. Throws unless it is complete, so
   * only keep the file after the loop has ended.
   */
  async *export(options: ExportOptions = {}): AsyncGenerator<Uint8Array, void> {
    yield* readExport(this.#http, options)
  }

  /**
   * Calls the token function now, for example after the user or their rights have changed. Later requests use the new token. Open streams
   * continue with it, or fail with PERMISSION_DENIED. If the function fails, rejects with UNREACHABLE and keeps the current token.
   * Does nothing with an API key.
   */
  async refreshToken(options: Pick<CallOptions, 'signal'> = {}): Promise<void> {
    await this.#http.refreshToken(checked(options).signal)
  }

  /** Creates a client for another API key that uses the same connections. Closing one client closes both. */
  withKey(apiKey: string): InsiClient {
    return new InsiClient(this.#http.withKey(apiKey))
  }

  /** Closes all connections. Calls, subscriptions and watches in progress fail with CLIENT_CLOSED. */
  close(): void {
    this.#http.close()
  }
}

/** Where to connect: a URL, or the URLs of a node's two listeners. */
export type Target = string | EndpointOptions

/**
 * Creates a client for one node, or for several nodes of the same cluster. Connects on the first call.
 * In a web page, use a function that gets a token: `connect(url, async () => (await fetch('/token')).text())`.
 * Administration also needs the private listener: `connect({ publicUrl, privateUrl }, rootKey)`.
 */
export function connect(
  target: Target | readonly Target[],
  apiKey: ApiKey,
  options: Omit<ClientOptions, 'endpoints' | 'apiKey'> = {},
): InsiClient {
  const endpoints = [target].flat().map((one) => (typeof one === 'string' ? { publicUrl: one } : one))
  return new InsiClient({ ...options, endpoints, apiKey })
}
