// Follows Redis commands. The views of a client share a connection, which is opened again when they come and go.
import { delay } from '../base/clock.ts'
import type { Clock } from '../base/clock.ts'
import { STREAM_FILTERS_MAX } from '../contract/limits.ts'
import { REDIS_LIVE } from '../contract/redis-routes.ts'
import { PURGED_CODE } from '../contract/stream-ends.ts'
import { bytesOf } from './bytes.ts'
import { ClientError, requireArgument, requireKnown } from './errors.ts'
import { ON_RETRY, withoutAbsent } from './options.ts'
import { wordsOf } from './redis.ts'
import type { RedisCommand } from './redis.ts'
import { Connectivity } from './transport/connectivity.ts'
import { HEARTBEATS_ACCEPT, isRenewal, messagesOf } from './transport/event-stream.ts'
import type { HttpClient, OpenBody } from './transport/http.ts'
import { isFinal, isTemporary } from './transport/resuming-stream.ts'
import type { ResumingOptions } from './transport/resuming-stream.ts'
import { ON_NEW_TOKEN } from './views/new-token.ts'
import type { NewTokenListener } from './views/new-token.ts'

/** Many proxies reject a request line of 8 KiB. More views get another connection. */
const QUERY_CHARS_MAX = 7_000
const PARAMETER_CHARS = 12
const POSITION_CHARS = 80
/** A stream with this many unread results leaves the connection until they have been read. */
const UNREAD_MAX = 32
/** A view that has ended stays on its connection for this long, because others often follow. */
const LEAVE_MS = 1_000
/** A new connection is not replaced before its first result, or for this long. Otherwise, views that keep coming would get none. */
const [START_MS_MAX, START_POLL_MS] = [1_000, 20]
/** Other errors in place of a result say nothing about the command. The node sends a result when it can. */
const LASTING_CODES: readonly string[] = ['COMMAND_FAILED', 'PERMISSION_DENIED']

export interface LiveOptions extends Pick<ResumingOptions, 'signal' | 'waitForReady' | 'onConnection'> {
  /** The database. Default 0. */
  readonly db?: number | undefined
  /** Yields the replies as `redis` returns them, instead of objects. */
  readonly raw?: boolean | undefined
}

/** What a followed XREAD yields. */
export interface StreamEntries {
  readonly key: string | Uint8Array
  readonly entries: readonly { readonly id: string; readonly fields: Readonly<Record<string, string | Uint8Array>> }[]
  /** Entries before these were removed, or may have been, before they could be delivered. */
  readonly gap: boolean
}

interface Frame {
  readonly view: number
  readonly result?: unknown
  readonly position?: string
  readonly error?: string
  readonly error_type?: 'COMMAND_FAILED' | 'PERMISSION_DENIED'
}

class View {
  readonly command: string
  readonly options: LiveOptions
  readonly isStream: boolean
  readonly unread: unknown[] = []
  position = ''
  readonly connectivity: Connectivity
  /** If it was denied since its last result: how often the token function had been called by then. */
  deniedAfterCalls: number | undefined
  isPaused = false
  end: { readonly error?: unknown } | undefined
  wake = (): void => {}
  readonly #isHash: boolean
  #last: string | undefined

  constructor(command: RedisCommand, options: LiveOptions, clock: Clock) {
    this.command = JSON.stringify(wordsOf(command))
    this.options = options
    this.connectivity = new Connectivity(clock, (...news) => {
      try {
        if (this.end === undefined) options.onConnection?.(...news)
      } catch (error) {
        this.finish(error)
      }
    })
    this.isStream = /^xread$/i.test(String(command[0]))
    this.#isHash = /^hgetall$/i.test(String(command[0]))
  }

  take({ error, error_type: code = 'COMMAND_FAILED', position = '', result }: Frame): void {
    if (error !== undefined) {
      const failure = new ClientError(code, error)
      return LASTING_CODES.includes(code) ? this.finish(failure) : this.connectivity.set(false, failure)
    }
    this.connectivity.set(true)
    this.deniedAfterCalls = undefined
    this.position = position
    if (!this.isStream) {
      // A new connection begins with the current result, which is usually the same. JSON would turn both infinities into null.
      const text = JSON.stringify(result, (_, one: unknown) => (one === Infinity || one === -Infinity ? one > 0 : one))
      if (text === this.#last) return
      this.#last = text
      this.unread.length = 0
    }
    this.unread.push(decoded(result, this.#isHash))
    this.wake()
  }

  finish(error?: unknown): void {
    this.end ??= { error }
    this.connectivity.stop()
    this.wake()
  }
}

/** A hash can have a field with the name base64. */
function decoded(json: unknown, isHash: boolean): unknown {
  if (Array.isArray(json)) return json.map((one) => decoded(one, false))
  if (typeof json !== 'object' || json === null) return json
  if (!isHash && 'base64' in json) return bytesOf({ value: json.base64 as string, encoding: 'base64' })
  return Object.fromEntries(
    Object.entries(json).map(([name, one]) => [name, decoded(one, !isHash && name === 'fields')]),
  )
}

interface Connection {
  readonly views: readonly View[]
  readonly closing: AbortController
  keptUntilMs: number
  /** There is a newer token, which one of its views needs. */
  isOutdated?: boolean
}

export class LiveCommands {
  readonly #http: HttpClient
  readonly #views = new Set<View>()
  #connections: Connection[] = []
  /** By their delays. */
  readonly #planned = new Set<number>()

  constructor(http: HttpClient) {
    this.#http = http
  }

  follow<Result>(command: RedisCommand, options: LiveOptions & NewTokenListener): AsyncGenerator<Result, void> {
    requireArgument(Array.isArray(command) && command.length > 0, "command must be an array, such as ['GET', 'a']")
    requireKnown(options, ['db', 'raw', 'signal', 'waitForReady', 'onConnection'])
    if (options[ON_NEW_TOKEN] && options.signal) this.#http.onNewToken(options[ON_NEW_TOKEN], options.signal)
    const view = new View(command, withoutAbsent(options), this.#http.clock)
    const results = this.#results(view) as AsyncGenerator<Result, void>
    const leave = results.return.bind(results)
    // Otherwise, this would first wait for the next result, which may never arrive.
    results.return = (value) => {
      view.finish()
      return leave(value)
    }
    return results
  }

  async *#results(view: View): AsyncGenerator<unknown, void> {
    const { signal } = view.options
    const leave = (): void => {
      view.finish()
      view.unread.length = 0
      this.#views.delete(view)
      if (this.#views.size === 0) this.#regroup()
      else this.#plan(LEAVE_MS)
    }
    if (signal?.aborted === true) return
    signal?.addEventListener('abort', leave)
    this.#views.add(view)
    this.#plan(0)
    try {
      while (view.unread.length > 0 || view.end === undefined) {
        if (view.unread.length > 0) yield view.unread.shift()
        else {
          if (view.isPaused) this.#plan(0)
          view.isPaused = false
          await new Promise<void>((resolve) => (view.wake = resolve))
        }
      }
      if (view.end.error !== undefined) throw view.end.error as Error
    } finally {
      signal?.removeEventListener('abort', leave)
      leave()
    }
  }

  /** Views that begin together cause one request. */
  #plan(delayMs: number): void {
    if (this.#planned.has(delayMs)) return
    this.#planned.add(delayMs)
    const { clock } = this.#http
    const regroup = (): void => {
      this.#planned.delete(delayMs)
      if (this.#connections.some((one) => one.keptUntilMs > clock.monotonicMs())) this.#plan(START_POLL_MS)
      else this.#regroup()
    }
    clock.after(delayMs, regroup, { unref: delayMs === LEAVE_MS })
  }

  /** Replaces the connections whose views have changed. */
  #regroup(): void {
    const groups: { readonly views: View[]; readonly kind: string; chars: number }[] = []
    for (const view of this.#views) {
      if (view.end !== undefined || view.isPaused) continue
      const kind = `${view.options.db ?? 0} ${view.options.raw ?? false}`
      const chars = encodeURIComponent(view.command).length + PARAMETER_CHARS + (view.isStream ? POSITION_CHARS : 0)
      const group = groups.find(
        (one) =>
          one.kind === kind && one.chars + chars <= QUERY_CHARS_MAX && one.views.length < STREAM_FILTERS_MAX.command,
      )
      if (group === undefined) groups.push({ views: [view], kind, chars })
      else {
        group.views.push(view)
        group.chars += chars
      }
    }
    const [before, keptUntilMs] = [this.#connections, this.#http.clock.monotonicMs() + START_MS_MAX]
    this.#connections = groups.map(({ views }) => {
      const isSame = (one: Connection): boolean =>
        one.isOutdated !== true &&
        one.views.length === views.length &&
        one.views.every((view, at) => view === views[at])
      return before.find(isSame) ?? { views, closing: new AbortController(), keptUntilMs }
    })
    for (const one of before) if (!this.#connections.includes(one)) one.closing.abort()
    for (const one of this.#connections) if (!before.includes(one)) void this.#keepOpen(one)
  }

  async #keepOpen(connection: Connection): Promise<void> {
    const { closing, views } = connection
    const [http, { signal }] = [this.#http, closing]
    for (const view of views) view.connectivity.beginReplacement()
    for (let attempts = 1; views.some(({ end }) => end === undefined); attempts += 1) {
      let retryAfterMs: number | undefined
      try {
        const ending = await this.#receive(connection)
        if (ending !== 'at once') attempts = 1
        if (ending === 'for a renewal') {
          for (const view of views) view.connectivity.beginReplacement()
          continue
        }
      } catch (error) {
        if (signal.aborted) return
        retryAfterMs = (error as Partial<ClientError>).facts?.retryAfterMs
        // The connection that this one replaces may still count as a subscriber.
        const isJoining =
          (error as Partial<ClientError>).code === 'SUBSCRIBER_LIMIT_EXCEEDED' &&
          views.some(({ connectivity }) => connectivity.isOnline !== undefined)
        for (const view of views) {
          const mayRetry =
            view.connectivity.isOnline === undefined && !isJoining
              ? view.options.waitForReady === true && !isFinal(error)
              : !isFinal(error) || isTemporary(http, error)
          if (mayRetry) view.connectivity.onFailure(error)
          else view.finish(error)
        }
      }
      if (signal.aborted) return
      for (const view of views) view.connectivity.set(false)
      await delay(http.clock, http.pauseMs(attempts, retryAfterMs), signal).catch(() => {})
    }
  }

  /** Resolves when the connection has ended, and says how. */
  async #receive(connection: Connection): Promise<'at once' | 'after results' | 'for a renewal'> {
    const [{ views }, { signal }] = [connection, connection.closing]
    signal.throwIfAborted()
    const { db, raw } = views[0]?.options ?? {}
    const since = views.some(({ position }) => position) ? views.map(({ position }) => position).join() : undefined
    const input = { command: views.map(({ command }) => command), db, raw, since }
    const onRetry = (error: ClientError): void => views.forEach((view) => view.connectivity.onFailure(error))
    const body = await this.#http.open(REDIS_LIVE, input, { signal, accept: HEARTBEATS_ACCEPT, [ON_RETRY]: onRetry })
    const messages = messagesOf(body, { shape: { fromWire: (json) => json as Frame } })
    for (const view of views) view.connectivity.set(true)
    for (let hasReceived = false; ;) {
      const { done, value } = await messages.next()
      // The next connection continues after what has been taken so far.
      signal.throwIfAborted()
      if (done === true) {
        // Someone has deliberately closed the tenant's subscriptions.
        if (value.code === PURGED_CODE) for (const view of views) view.finish()
        if (isRenewal(this.#http, value)) return 'for a renewal'
        return hasReceived ? 'after results' : 'at once'
      }
      const view = views[value.frame?.view ?? -1]
      if (view === undefined || view.end !== undefined) continue
      hasReceived = true
      connection.keptUntilMs = 0
      const frame = value.frame as Frame
      if (frame.error_type === 'PERMISSION_DENIED') void this.#retryDenied(view, frame, connection, body)
      else view.take(frame)
      if (view.unread.length < UNREAD_MAX) continue
      view.isPaused = true
      this.#regroup()
    }
  }

  /** Asks for a new token once, because it may allow more. */
  async #retryDenied(view: View, denial: Frame, connection: Connection, body: OpenBody): Promise<void> {
    const { callCount, credential, tokens } = body
    view.deniedAfterCalls ??= callCount
    if (credential.call > view.deniedAfterCalls) return view.take(denial)
    const newer = await tokens.newerThan(view.deniedAfterCalls).catch(() => credential)
    if (newer.text === credential.text) return view.take(denial)
    connection.isOutdated = true
    this.#plan(0)
  }
}
