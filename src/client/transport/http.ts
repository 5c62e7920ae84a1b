// Sends requests to the API. Chooses the endpoint, follows allowed redirects, retries what is safe to retry, and turns every failure
// into a ClientError. All resources of the client call `ask`.
import { delay, systemClock } from '../../base/clock.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import { LARGE_COMMAND_WAIT_MS_MAX } from '../../contract/limits.ts'
import { takesIdempotencyKey } from '../../contract/route.ts'
import type { InputOf, OutputOf, Route } from '../../contract/route.ts'
import { UnexpectedShape } from '../../contract/shape.ts'
import { ClientError, requireKnown } from '../errors.ts'
import {
  CLIENT_OPTIONS,
  FIRST_ROUNDS_MAX,
  HAS_SOFT_LIMITS,
  ON_RETRY,
  PATIENCE,
  REDIRECTS_MAX,
  RETRY_DEFAULT,
  STREAM_TIMEOUT_MS_DEFAULT,
  TIMEOUT_MS_DEFAULT,
  TOTAL_TIMEOUT_MS_DEFAULT,
  checked,
  withoutAbsent,
} from '../options.ts'
import type { ApiKey, CallOptions, ClientOptions, ReadOptions, RetryOptions, RetryPolicy } from '../options.ts'
import { errorOfAnswer, factsOf, parseSuccess, printableUrl } from './answer.ts'
import type { AskedFor } from './answer.ts'
import { ApiKeySource, authorizationOf } from './api-key.ts'
import type { Credential } from './api-key.ts'
import { CallQueue, operationOf } from './call-queue.ts'
import type { SharedResults } from './call-queue.ts'
import { EndpointList, endpointUrl } from './endpoints.ts'
import type { ParsedEndpoint } from './endpoints.ts'
import { FetchTransport } from './fetch-transport.ts'
import { OUTCOME_STATUSES, ServerTime, asOneWrite } from './idempotency-key.ts'
import type { Pipeline, PipelinePart } from './pipelines.ts'
import { buildRequest, fieldsOf } from './request.ts'
import type { RequestFields } from './request.ts'
import { isNodeSpecific, isTemporary, pauseBeforeRound, retryAdvice, quickRandom } from './retry.ts'
import type { RetryAdvice } from './retry.ts'
import { SILENCE_MAX_MS, TransportFailure, afterCatchingUp, canRepeat, endingOnSilence } from './transport.ts'
import type { Answer, StreamBody, Transport } from './transport.ts'

const EXPLAIN_HEADER = 'x-insi-explain'
/** A node is tried last after it has not opened a stream for this long, even if the caller no longer needs that stream. */
const SLOW_OPENING_MS = 500
const HEARTBEAT_DELAY_MS_MAX = 1_000
/** The Date header is rounded down to this. */
const DATE_STEP_MS = 1_000

/** The body of a response that is still arriving. */
export interface OpenBody extends AsyncIterable<Uint8Array>, Pick<Answer, 'headers'> {
  /** @internal */
  readonly credential: Credential
  /** @internal How often the token function had been called when the request was sent. */
  readonly callCount: number
  /** @internal */
  readonly tokens: ApiKeySource
  /** @internal The reader sets this while the node has promised to send something that often. */
  heartbeatMs: number | undefined
}

/** Sends requests with one API key. Clients with different keys can share connections (see `withKey`). */
export class HttpClient {
  readonly #options: ClientOptions
  readonly #apiKey: ApiKeySource
  readonly #clock: Clock
  readonly #policy: RetryPolicy
  readonly #endpoints: EndpointList
  readonly #transport: Transport
  readonly #serverTime: ServerTime
  #headers: Readonly<Record<string, string>> = {}
  readonly #queue = new CallQueue({
    enter: (route) => this.#enter(route),
    leave: (route) => this.#leave(route),
    share: (route, operations, options) => this.#share(route, operations, options),
    pipe: (route, commands, calls, signal) => this.#pipe(route, commands, calls, signal),
  })
  /** The routes whose rate limit was reached, until they can be used again. */
  readonly #pauses = new Map<Route, Promise<void>>()

  constructor(given: ClientOptions, endpoints?: EndpointList) {
    // The newest functions that the client needs. Without this check, the first call would fail with a message that does not help.
    if (!('parse' in URL && 'withResolvers' in Promise)) {
      throw new Error('insi-client needs Node.js 22.1 or newer, or a browser from September 2024')
    }
    requireKnown(given, CLIENT_OPTIONS)
    const options = withoutAbsent(given)
    requireKnown(options.retry ?? {}, Object.keys(RETRY_DEFAULT))
    this.#options = options
    this.#clock = options.clock ?? systemClock
    this.#apiKey = new ApiKeySource(options.apiKey, this.#clock)
    this.#policy = { ...RETRY_DEFAULT, ...withoutAbsent(options.retry ?? {}) }
    this.#endpoints = endpoints ?? new EndpointList(options.endpoints, this.#clock)
    this.#transport = options.transport ?? new FetchTransport(this.#clock)
    this.#serverTime = new ServerTime(this.#clock)
  }

  /** Creates a client with another API key for the same endpoints and connections. Closing one client closes both. */
  withKey(apiKey: string): HttpClient {
    return new HttpClient({ ...this.#options, apiKey, transport: this.#transport }, this.#endpoints)
  }

  /** @internal Creates a client that adds these headers to each request. It shares the connections, as with `withKey`. */
  withHeaders(headers: Readonly<Record<string, string>>): HttpClient {
    const client = new HttpClient({ ...this.#options, transport: this.#transport }, this.#endpoints)
    client.#headers = { ...this.#headers, ...headers }
    return client
  }

  get apiKey(): ApiKey {
    return this.#options.apiKey
  }

  get clock(): Clock {
    return this.#clock
  }

  /** @internal How long after its start a call can still be retried. */
  get totalTimeoutMs(): number {
    return this.#options.totalTimeoutMs ?? TOTAL_TIMEOUT_MS_DEFAULT
  }

  /**
   * Sends a request to `route` and returns its output. If `isConclusive` returns false for an output, the client also asks the other
   * endpoints, and returns that output only if none has a better one. A write is repeated even if its outcome is unknown, but applied only
   * once. Rejects with a ClientError, or with the signal's abort reason. In that case, a write may have taken effect. Calls made at the same
   * time can share a request. A read of a key that does not exist can then return undefined instead of rejecting with KEY_NOT_FOUND.
   */
  async ask<Of extends Route>(
    route: Of,
    input: InputOf<Of>,
    given: SendOptions = {},
    isConclusive?: (output: OutputOf<Of>) => boolean,
  ): Promise<OutputOf<Of>> {
    const options = route.upload === true || route.commands === true ? withoutAbsent(given) : checked(given)
    const fields = fieldsOf(route, input)
    const { batching = true, consistency } = this.#options
    // Local reads can be stale, but also work while writes have to wait for a leader.
    const isLocal = route.kind === 'read' && (options.consistency ?? consistency) === 'local'
    return this.#queue.add({
      ...(batching && !isLocal ? (options.part ?? operationOf(route, fields, options.waitForReady !== true)) : {}),
      route,
      options,
      send: (signal) => this.#ask(route, fields, { ...options, signal }, isConclusive as (output: unknown) => boolean),
    }) as Promise<OutputOf<Of>>
  }

  /** @internal Like `ask`, with the fields as JSON, which is sent as it is. */
  askVerbatim(route: Route, body: string): Promise<unknown> {
    return this.#queue.add({ route, options: {}, send: (signal) => this.#ask(route, {}, { body, signal }) })
  }

  /** Sends a batch. `operations` is JSON. */
  #share(route: Route, operations: string, options: CallOptions): Promise<SharedResults> {
    return this.#ask(route, {}, { ...options, content: `{"operations":[${operations}]}` }) as Promise<SharedResults>
  }

  /** Sends the Redis commands of several calls. `commands` is JSON. */
  #pipe(
    route: Pipeline,
    commands: string,
    calls: readonly { readonly options: SendOptions }[],
    signal: AbortSignal,
  ): Promise<unknown[]> {
    const body = `[${[...route.opening.map((one) => JSON.stringify(one)), commands].join()}]`
    const onAnswer = (request: Authorized): void => calls.forEach(({ options }) => options.onAnswer?.(request))
    return this.#ask(route, {}, { body, isRead: route.onlyReads, onAnswer, signal }) as Promise<unknown[]>
  }

  async #ask(
    route: Route,
    fields: RequestFields,
    options: SendOptions,
    isConclusive?: (output: unknown) => boolean,
  ): Promise<unknown> {
    const isBatch = typeof options.content === 'string'
    const send = async (endpoint: ParsedEndpoint, idempotencyKey?: string): Promise<unknown> => {
      const { answer, asked } = await this.#send(endpoint, route, fields, { ...options, idempotencyKey })
      const output = outputOf(route, answer, asked)
      return isBatch ? { ...(output as object), facts: factsOf(answer, asked) } : output
    }
    const hasKey = takesIdempotencyKey(route) && canResend(options.content) && options.isIdempotent !== false
    const isRepeatable = hasKey || route.kind !== 'write'
    // A batch or Redis transaction that has run has status 200. Any other status says nothing about an earlier attempt.
    const outcomes = isBatch || route.commands === true ? [] : OUTCOME_STATUSES
    const attempt = hasKey ? asOneWrite(this.#serverTime, send, outcomes) : send
    return this.#repeat(route, isRepeatable, options, attempt, isConclusive)
  }

  /** Returns the response body as a stream. Read it in a loop. Leaving the loop closes the stream. Rejects like `ask`. */
  async open<Of extends Route>(
    route: Of,
    input: InputOf<Of>,
    given: ReadOptions & RetryOptions & { readonly accept?: string } = {},
  ): Promise<OpenBody> {
    const options = given.accept === undefined ? checked(given) : withoutAbsent(given)
    const fields = fieldsOf(route, input)
    const clock = this.#clock
    // A backup can wait for a large command.
    const firstSilenceMsMax = route.name === 'cluster.backup' ? LARGE_COMMAND_WAIT_MS_MAX : SILENCE_MAX_MS
    const timeoutMs =
      options.timeoutMs ?? this.#options.timeoutMs ?? (route.stream === true ? STREAM_TIMEOUT_MS_DEFAULT : undefined)
    const silence = new AbortController()
    const signal = options.signal === undefined ? silence.signal : AbortSignal.any([options.signal, silence.signal])
    const send = async (endpoint: ParsedEndpoint): Promise<OpenBody> => {
      const startedMs = clock.monotonicMs()
      const sent = this.#send(endpoint, route, fields, { ...options, timeoutMs, signal, isStream: true })
      const { answer, asked, callCount, credential } = await sent.catch((error: unknown) => {
        if (signal.aborted && clock.monotonicMs() - startedMs >= SLOW_OPENING_MS) this.#endpoints.failed(endpoint)
        throw error
      })
      const giveUp = (afterMs: number) => (): void => {
        this.#endpoints.failed(endpoint)
        silence.abort(new TransportFailure('timeout', `the node has not sent anything for ${afterMs / 1000} s`))
      }
      const silenceTimer = (isFirst: boolean): Timer => {
        const silenceMsMax = isFirst ? firstSilenceMsMax : SILENCE_MAX_MS
        if (body.heartbeatMs === undefined) return clock.after(silenceMsMax, giveUp(silenceMsMax))
        const twoMissedMs = 2 * body.heartbeatMs + HEARTBEAT_DELAY_MS_MAX
        return afterCatchingUp(clock, twoMissedMs, giveUp(twoMissedMs))
      }
      const wait = (isFirst: boolean): Timer => {
        const timers = [silenceTimer(isFirst)]
        if (route.stream === true) timers.push(this.#apiKey.whenReplaced(credential, () => silence.abort()))
        return { cancel: () => timers.forEach((timer) => timer.cancel()) }
      }
      // A stream that succeeded has a body.
      const source = answer.body as AsyncIterable<Uint8Array>
      const chunks = endingOnSilence(source, wait, (failure) => errorOfFailure(failure, asked))
      const facts = { headers: answer.headers, callCount, credential, tokens: this.#apiKey, heartbeatMs: undefined }
      const body: OpenBody = Object.assign(chunks, facts)
      return body
    }
    const call = { route, options, send: () => this.#repeat(route, true, options, send) }
    return this.#queue.add(call) as ReturnType<typeof call.send>
  }

  /** A URL that works without a header, for a route that accepts a signed token in the query. */
  linkTo<Of extends Route>(route: Of, input: InputOf<Of>, token: string): string {
    const url = endpointUrl(this.#endpoints.inOrder()[0], route)
    for (const [name, value] of Object.entries({ ...input, token }))
      if (value !== undefined) url.searchParams.set(name, value)
    return url.href
  }

  /** The API key, or the current token. If that is `outdated`, gets a new one if possible. */
  async token(outdated = ''): Promise<string> {
    this.#apiKey.discard(outdated)
    return (await this.#apiKey.get()).text
  }

  /** @internal Gets a new token, if the client has a function for that. Streams continue with it. */
  async refreshToken(signal?: AbortSignal): Promise<void> {
    await this.#apiKey.replace(signal)
  }

  /** @internal */
  onNewToken(listener: () => void, signal: AbortSignal): void {
    this.#apiKey.onNewToken(listener, signal)
  }

  /** @internal Gets a newer token than the one that was denied, if there is one. Requests that were denied together share it. */
  async tokenAfter({ callCount, credential }: Authorized, signal?: AbortSignal): Promise<Credential | undefined> {
    const newer = await this.#apiKey.newerThan(callCount, signal).catch(() => credential)
    return newer.text === credential.text ? undefined : newer
  }

  /** @internal Starts the upload of a stream when few others are in progress. */
  async withStreamSlot(upload: () => Promise<number>, signal: AbortSignal | undefined): Promise<number> {
    signal?.throwIfAborted()
    const slots = this.#endpoints.streamSlots
    const { promise, reject, resolve } = Promise.withResolvers<number>()
    const onAbort = (): void => reject(signal?.reason)
    signal?.addEventListener('abort', onAbort)
    void slots
      .take()
      // From here on, the upload handles the signal, so that it can first remove its parts.
      .then(() => signal?.removeEventListener('abort', onAbort))
      .then(upload)
      .then(resolve, reject)
      .finally(() => slots.release())
    return promise
  }

  /** Waits until the rate limit allows requests to `route`, and until a connection is free. */
  async #enter(route: Route): Promise<void> {
    const slots = this.#endpoints.slotsFor(route)
    for (;;) {
      await this.#pauses.get(route)
      await slots.take()
      if (!this.#pauses.has(route)) return
      slots.release()
    }
  }

  /** Frees the connection after #enter. */
  #leave(route: Route): void {
    this.#endpoints.slotsFor(route).release()
  }

  /** Requires a free connection (see #enter), and frees it. `isRepeatable`: see retryAdvice(). */
  async #repeat<Value>(
    route: Route,
    isRepeatable: boolean,
    options: ReadOptions & RetryOptions,
    send: (endpoint: ParsedEndpoint) => Promise<Value>,
    isConclusive: (value: Value) => boolean = () => true,
  ): Promise<Value> {
    const { signal, waitForReady = false } = options
    const totalTimeoutMs = waitForReady ? Infinity : this.totalTimeoutMs
    let deadlineMs = this.#clock.monotonicMs() + totalTimeoutMs
    const patientUntilMs = this.#clock.monotonicMs() + Math.min(options[PATIENCE] ?? 0, this.#patienceMsMax)
    for (let round = 1; ; round++) {
      const outcome = await this.#round(isRepeatable, send, isConclusive, deadlineMs).finally(() => this.#leave(route))
      if ('value' in outcome) return outcome.value
      const { error, advice } = outcome
      const { retryAfterMs = 0 } = error.facts
      const pauseMs = this.pauseMs(round, error.facts.retryAfterMs)
      const isTooLong =
        (round >= this.#roundsMax && !this.#mustSettle(error)) ||
        retryAfterMs > this.#policy.retryAfterMaxMs ||
        this.#clock.monotonicMs() + pauseMs >= deadlineMs
      const mayWait = waitForReady || (isTemporary(error) && this.#clock.monotonicMs() + pauseMs < patientUntilMs)
      // A node that is joining only causes this for a moment, but an upgrade for a day.
      const isHeldBack = error.code === 'UPGRADE_PENDING' && round > 1
      if (advice === 'never' || isHeldBack || (isTooLong && !mayWait)) throw error
      options[ON_RETRY]?.(error)
      if (error.code === 'RATE_LIMITED' && !isTooLong) {
        // The limit applies to all calls, so further ones would only be rejected, too.
        round -= 1
        this.#pauses.set(
          route,
          delay(this.#clock, pauseMs).then(() => void this.#pauses.delete(route)),
        )
      }
      await delay(this.#clock, pauseMs, signal)
      const waitingSinceMs = this.#clock.monotonicMs()
      await this.#enter(route)
      deadlineMs += this.#clock.monotonicMs() - waitingSinceMs
    }
  }

  /** Patience ends at the application's own timeout. An application that has asked for fewer retries gets none. */
  get #patienceMsMax(): number {
    if (HAS_SOFT_LIMITS in this.#options) return Infinity
    const { retryAfterMaxMs, roundsMax } = this.#policy
    if (roundsMax < RETRY_DEFAULT.roundsMax || retryAfterMaxMs < RETRY_DEFAULT.retryAfterMaxMs) return 0
    return this.#options.totalTimeoutMs ?? Infinity
  }

  /** Until a node has responded, a wrong address is more likely than a restart. */
  get #roundsMax(): number {
    const roundsMax = this.#endpoints.hasResponded ? RETRY_DEFAULT.roundsMax : FIRST_ROUNDS_MAX
    return this.#options.retry?.roundsMax ?? roundsMax
  }

  /** Callers can do little about an unknown outcome, so this keeps retrying, even while the only node restarts. */
  #mustSettle({ code, facts: { status = 503 } }: ClientError): boolean {
    return code === 'OUTCOME_UNKNOWN' && status >= 500 && this.#roundsMax > 1
  }

  /** How long to wait before retry number `round` (starting at 1). At least as long as the server asked for. */
  pauseMs(round: number, retryAfterMs: number | undefined): number {
    return pauseBeforeRound(round, this.#policy, { retryAfterMs, random: this.#options.random ?? quickRandom })
  }

  /** Closes all connections, including those of clients created with `withKey`. Calls in progress fail. */
  close(): void {
    this.#apiKey.close()
    this.#transport.close()
  }

  async #round<Value>(
    isRepeatable: boolean,
    send: (endpoint: ParsedEndpoint) => Promise<Value>,
    isConclusive: (value: Value) => boolean,
    deadlineMs: number,
  ): Promise<RoundOutcome<Value>> {
    let outcome: { error: ClientError; advice: RetryAdvice } | undefined
    let inconclusive: { value: Value } | undefined
    for (const endpoint of this.#endpoints.inOrder()) {
      if ((inconclusive ?? outcome) !== undefined && this.#clock.monotonicMs() >= deadlineMs) break
      try {
        const value = await send(endpoint)
        if (isConclusive(value)) {
          this.#endpoints.succeeded(endpoint)
          return { value }
        }
        this.#endpoints.failed(endpoint)
        inconclusive ??= { value }
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        const advice = retryAdvice(error, { isRepeatable })
        const hasAnswered = error.facts.status !== undefined
        if (hasAnswered && advice !== 'elsewhere' && !isNodeSpecific(error)) this.#endpoints.succeeded(endpoint)
        // Without a URL, nothing was sent, for example because there was no token.
        else if (error.facts.url !== undefined) this.#endpoints.failed(endpoint)
        if (advice !== 'elsewhere') return inconclusive ?? { error, advice }
        // A response from a node says more than a failed connection to another, unless a write may have taken effect there.
        const isUnknown = error.code === 'OUTCOME_UNKNOWN'
        if (isUnknown || hasAnswered || outcome?.error.facts.status === undefined) outcome = { error, advice }
      }
    }
    // There is at least one endpoint.
    return (inconclusive ?? outcome) as RoundOutcome<Value>
  }

  async #send(
    endpoint: ParsedEndpoint,
    route: Route,
    fields: RequestFields,
    options: StreamOptions,
  ): Promise<Exchanged & { readonly asked: AskedFor }> {
    const request = buildRequest(endpoint, route, fields, options.consistency ?? this.#options.consistency)
    let url = request.url
    for (let count = 1; ; count++) {
      const asked: AskedFor = { method: request.method, url, isRead: options.isRead ?? route.kind !== 'write' }
      const exchanged = await this.#exchangeAuthorized(asked, options.content ?? options.body ?? request.body, options)
      options.onAnswer?.(exchanged)
      const { answer } = exchanged
      if (answer.status >= 200 && answer.status < 300) return { ...exchanged, asked }
      // A redirect has status 0 in browsers.
      if (answer.status >= 400) {
        // A write may have failed because this computer's clock is wrong.
        this.#serverTime.learn(String(answer.headers.date))
        throw errorOfAnswer(answer, asked)
      }
      url = this.#redirectTarget(answer, asked)
      if (count === REDIRECTS_MAX) {
        throw redirectRefused(`stopped after ${REDIRECTS_MAX} redirects, last URL: ${printableUrl(url)}`, answer, asked)
      }
    }
  }

  /** If the server refuses a token, or its rights are not enough, repeats the request once with a new one. */
  async #exchangeAuthorized(
    asked: AskedFor,
    body: string | StreamBody | undefined,
    options: StreamOptions,
  ): Promise<Exchanged> {
    const tokens = this.#apiKey
    const { signal } = options
    const exchange = (credential: Credential) => this.#exchange(asked, body, options, credential)
    const first = await exchange(await tokens.get(signal))
    const { answer, credential } = first
    if (!tokens.hasTokens) return first
    if (answer.status === 401) {
      tokens.discard(credential.text)
      return canResend(body) ? exchange(await tokens.get(signal)) : first
    }
    if (answer.status !== 403 || errorOfAnswer(answer, asked).code !== 'PERMISSION_DENIED') return first
    // Without a new token, the 403 is the answer.
    const newer = await this.tokenAfter(first, signal)
    return newer !== undefined && canResend(body) ? exchange(newer) : first
  }

  async #exchange(
    asked: AskedFor,
    body: string | StreamBody | undefined,
    options: StreamOptions,
    credential: Credential,
  ): Promise<Exchanged> {
    const timeoutMs = options.timeoutMs ?? this.#options.timeoutMs ?? TIMEOUT_MS_DEFAULT
    const { onServerTiming } = this.#options
    const { callCount } = this.#apiKey
    try {
      const answer = await this.#transport.exchange({
        method: asked.method,
        url: asked.url,
        headers: {
          ...this.#headers,
          authorization: authorizationOf(credential.text),
          accept: options.accept ?? 'application/json',
          'content-type': options.contentType ?? 'application/json',
          ...(options.idempotencyKey === undefined ? {} : { 'idempotency-key': options.idempotencyKey }),
          ...(onServerTiming === undefined ? {} : { [EXPLAIN_HEADER]: '1' }),
        },
        body,
        timeoutMs,
        extendsTimeout: options.extendsTimeout === true,
        signal: options.signal,
        isStream: options.isStream === true,
      })
      this.#endpoints.hasResponded = true
      if (this.#apiKey.hasTokens) this.#apiKey.learnServerTime(Date.parse(String(answer.headers.date)) + DATE_STEP_MS)
      const serverTiming = answer.headers['server-timing']
      if (serverTiming !== undefined) onServerTiming?.(String(serverTiming))
      return { answer, credential, callCount }
    } catch (error) {
      throw errorOfFailure(error, asked)
    }
  }

  #redirectTarget(answer: Answer, asked: AskedFor): URL {
    if (this.#options.followRedirects === false) {
      const message = `request redirected with status ${answer.status} but redirects are disabled in direct connection mode`
      throw redirectRefused(message, answer, asked)
    }
    const { location } = answer.headers
    const target = location === undefined ? null : URL.parse(String(location), asked.url)
    if (target === null) throw redirectRefused(`redirect without a valid Location`, answer, asked)
    if (!this.#endpoints.includes(target)) {
      const message = `redirected to ${target.origin}, which is not an endpoint. No API key was sent`
      throw redirectRefused(message, answer, asked)
    }
    return target
  }
}

interface SendOptions extends ReadOptions, RetryOptions {
  /** The body of an upload. */
  readonly content?: string | StreamBody
  readonly contentType?: string
  /** JSON that is sent in place of fields. */
  readonly body?: string
  /** @internal Whether this request changes nothing, although others on its route do. */
  readonly isRead?: boolean
  /** @internal False to send no idempotency key, although the route accepts one. */
  readonly isIdempotent?: boolean
  /** @internal The commands in `body`, if they can share a request. */
  readonly part?: PipelinePart | undefined
  /** See Exchange. */
  readonly extendsTimeout?: boolean
  /** @internal */
  readonly onAnswer?: (request: Authorized) => void
}

interface StreamOptions extends SendOptions {
  readonly isStream?: boolean
  readonly idempotencyKey?: string | undefined
  readonly accept?: string
}

/** @internal */
export type Authorized = Pick<OpenBody, 'credential' | 'callCount'>

interface Exchanged extends Authorized {
  readonly answer: Answer
}

/** A pipe can take any amount of time, and its content cannot be sent again. */
function canResend(body: string | StreamBody | undefined): boolean {
  return typeof body !== 'object' || canRepeat(body)
}

type RoundOutcome<Value> = { readonly value: Value } | { readonly error: ClientError; readonly advice: RetryAdvice }

/** The response's JSON, plus the number from a header if the route has one. */
function outputOf({ header, output }: Route, answer: Answer, asked: AskedFor): unknown {
  const json = parseSuccess(answer, asked)
  try {
    const value = output?.fromWire(json)
    if (header === undefined) return value
    return { ...(value as object | undefined), [header.member]: Number(answer.headers[header.name.toLowerCase()]) }
  } catch (error) {
    if (!(error instanceof UnexpectedShape)) throw error
    const message = `the response does not match the API: ${error.message}`
    throw new ClientError('UNEXPECTED_ANSWER', message, factsOf(answer, asked), error)
  }
}

function redirectRefused(message: string, answer: Answer, asked: AskedFor): ClientError {
  return new ClientError('REDIRECT_REFUSED', message, factsOf(answer, asked))
}

/** The error for a request without a complete response. Returns anything but a TransportFailure unchanged, such as an abort reason. */
function errorOfFailure(failure: unknown, asked: AskedFor): unknown {
  if (!(failure instanceof TransportFailure)) return failure
  const facts = { method: asked.method, url: printableUrl(asked.url) }
  const message = `http request ${facts.method} ${facts.url} failed: ${failure.message}`
  if (failure.kind === 'closed') return new ClientError('CLIENT_CLOSED', message, facts, failure)
  if (failure.kind === 'refused') return new ClientError('UNREACHABLE', message, facts, failure)
  if (!asked.isRead) {
    return new ClientError('OUTCOME_UNKNOWN', `${message}. The write may have taken effect`, facts, failure)
  }
  if (failure.kind === 'too-large') return new ClientError('UNEXPECTED_ANSWER', message, facts, failure)
  return new ClientError(failure.kind === 'timeout' ? 'TIMED_OUT' : 'CONNECTION_LOST', message, facts, failure)
}

/** A part of the API, such as blobs or events. */
export abstract class Resource {
  protected readonly http: HttpClient

  constructor(http: HttpClient) {
    this.http = http
  }
}
