// How a client authenticates: with an API key, or with tokens that it renews before they expire.
import type { Clock, Timer } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { ROOT_KEY, SIGNED_TOKEN } from '../../contract/key-shapes.ts'
import { base64Of, fromBase64Url } from '../bytes.ts'
import { ClientError, requireArgument } from '../errors.ts'
import { TIMEOUT_MS_DEFAULT } from '../options.ts'
import type { ApiKey } from '../options.ts'

/** Printable ASCII, which headers allow. Only chosen keys contain anything else. */
const PRINTABLE = /^[\x21-\x7e]+$/
/** The next token is requested in the last third of a token's life, but no earlier than this before its end. */
const RENEWAL_LEAD_MS_MAX = 120_000
const RENEWAL_PAUSE_MS_MIN = 1_000
/** A token is not sent in the last tenth of its life, or for this long before its end, because it could expire on the way. */
const MARGIN_MS_MAX = 5_000

/** The Authorization header for a key. The server takes `session:` for the beginning of a request of the console. */
export function authorizationOf(apiKey: string): string {
  const isPlain = PRINTABLE.test(apiKey) && !/^session:(?!insi_)/.test(apiKey)
  // The line break at the end of a file is never part of a key.
  return isPlain ? apiKey : `Basic ${base64Of(`:${apiKey.replace(/\r?\n$/, '')}`)}`
}

export interface Credential {
  readonly text: string
  /** Which call of the token function has returned it, counted from 1. An API key has 0. */
  readonly call: number
}

interface Token extends Credential {
  /** In the server's time. NaN if the token does not say. */
  readonly expiresAtMs: number
  readonly receivedAt: { readonly monotonicMs: number; readonly wallMs: number }
}

/** Has no timer for renewals, because background tabs delay those. Requests and the messages of streams trigger them. */
export class ApiKeySource {
  /** How often the token function has been called. */
  callCount = 0
  readonly #apiKey: ApiKey
  readonly #clock: Clock
  readonly #closing = new AbortController()
  #token: Token | undefined
  /** The newest call of the function, while it runs. */
  #pending: Promise<Token> | undefined
  #calledAtMs = 0
  #serverAheadMs = 0
  /** Tokens from earlier calls have been replaced, and may belong to another user. */
  #oldestCall = 0
  readonly #replacementListeners = new Set<() => void>()
  readonly #newTokenListeners = new Set<() => void>()

  constructor(apiKey: ApiKey, clock: Clock) {
    // JavaScript callers may pass undefined.
    const isChosen = typeof apiKey === 'string' && !/^\s*($|insi_)/.test(apiKey) && !ROOT_KEY.test(apiKey.trim())
    if (typeof apiKey !== 'function' && !isChosen) requirePrintable(apiKey)
    this.#apiKey = apiKey
    this.#clock = clock
  }

  get hasTokens(): boolean {
    return typeof this.#apiKey === 'function'
  }

  /**
   * Resolves with the key or the token. Rejects with UNREACHABLE if the function fails, so that the request is retried, or with the abort
   * reason of the signal.
   */
  async get(signal?: AbortSignal): Promise<Credential> {
    if (typeof this.#apiKey === 'string') return { text: this.#apiKey, call: 0 }
    this.renewIfDue()
    const token = this.#token
    if (token !== undefined && !this.#endsWithin(token, 1 / 10, MARGIN_MS_MAX)) return token
    return untilAborted(() => this.#pending ?? this.#ask(), signal)
  }

  /** Like `get`, but the token is from a later call of the function than `callCount`. If that fails, the current one stays in use. */
  async newerThan(callCount: number, signal?: AbortSignal): Promise<Credential> {
    if (!this.hasTokens) return this.get()
    if (this.#token !== undefined && this.#token.call > callCount) return this.#token
    return untilAborted(() => (this.callCount > callCount ? this.#pending : undefined) ?? this.#ask(), signal)
  }

  /** Gets a new token, and ends the use of all earlier ones. */
  async replace(signal?: AbortSignal): Promise<void> {
    const { call } = await this.newerThan(this.callCount, signal)
    this.#oldestCall = Math.max(this.#oldestCall, call)
    for (const listener of [...this.#replacementListeners, ...this.#newTokenListeners]) listener()
  }

  /** Reports replacements and renewals. Tokens that were requested after a denial do not count, or denied views would keep restarting each other. */
  onNewToken(listener: () => void, signal: AbortSignal): void {
    if (signal.aborted || this.#newTokenListeners.has(listener)) return
    this.#newTokenListeners.add(listener)
    signal.addEventListener('abort', () => this.#newTokenListeners.delete(listener))
  }

  isReplaced({ call }: Credential): boolean {
    return call < this.#oldestCall
  }

  /** Calls back at once if it has already been replaced. */
  whenReplaced(credential: Credential, callback: () => void): Timer {
    const listener = (): void => (this.isReplaced(credential) ? callback() : undefined)
    this.#replacementListeners.add(listener)
    listener()
    return { cancel: () => void this.#replacementListeners.delete(listener) }
  }

  /** Gets the next token in the background, if the current one expires soon. */
  renewIfDue(): void {
    const token = this.#token
    if (token === undefined || this.#pending !== undefined) return
    if (!this.#endsWithin(token, 1 / 3, RENEWAL_LEAD_MS_MAX)) return
    // The function may fail, or keep returning the same token.
    const pauseMs = Math.max(RENEWAL_PAUSE_MS_MIN, this.#leftMs(token) / 4)
    // A failure is reported when a token is needed.
    if (this.#clock.monotonicMs() - this.#calledAtMs >= pauseMs) this.#renew(token).catch(() => {})
  }

  async #renew(token: Token): Promise<void> {
    if ((await this.#ask()).text !== token.text) for (const listener of this.#newTokenListeners) listener()
  }

  /** Stops using a token that is no longer valid. */
  discard(text: string): void {
    if (this.#token?.text === text) this.#token = undefined
  }

  /** The server's clock decides when a token expires, and this computer's can be wrong. */
  learnServerTime(serverMs: number): void {
    if (!Number.isNaN(serverMs)) this.#serverAheadMs = serverMs - this.#clock.nowMs()
  }

  /** Requests that are waiting for a token fail with CLIENT_CLOSED. */
  close(): void {
    this.#closing.abort(new ClientError('CLIENT_CLOSED', 'the client is closed'))
  }

  #leftMs({ expiresAtMs }: Token): number {
    return expiresAtMs - this.#clock.nowMs() - this.#serverAheadMs
  }

  /** Whether only this share of its life is left, and at most `msMax`. */
  #endsWithin(token: Token, share: number, msMax: number): boolean {
    const { monotonicMs, wallMs } = token.receivedAt
    // Monotonic time can stop while the computer sleeps.
    const ageMs = Math.max(this.#clock.monotonicMs() - monotonicMs, this.#clock.nowMs() - wallMs)
    const leftMs = this.#leftMs(token)
    const lifeMs = ageMs + leftMs
    // If it seems to have expired before it arrived, a clock is wrong. The server then decides.
    return lifeMs > 0 && leftMs <= Math.min(share * lifeMs, msMax)
  }

  #ask(): Promise<Token> {
    const clock = this.#clock
    this.callCount += 1
    const call = this.callCount
    this.#calledAtMs = clock.monotonicMs()
    const slow = new AbortController()
    const timer = clock.after(TIMEOUT_MS_DEFAULT, () =>
      slow.abort(new Error(`no answer within ${TIMEOUT_MS_DEFAULT} ms`)),
    )
    const stop = AbortSignal.any([this.#closing.signal, slow.signal])
    const receive = (text: string): Token => {
      const receivedAt = { monotonicMs: clock.monotonicMs(), wallMs: clock.nowMs() }
      const token = { text, call, expiresAtMs: expiryOf(text), receivedAt }
      if (call > (this.#token?.call ?? this.#oldestCall)) this.#token = token
      return token
    }
    this.#pending = untilAborted(() => askFor(this.#apiKey as Exclude<ApiKey, string>), stop)
      .then(receive, (error: unknown) => {
        this.#closing.signal.throwIfAborted()
        throw new ClientError('UNREACHABLE', `could not get a token: ${messageOf(error)}`, {}, error)
      })
      .finally(() => {
        timer.cancel()
        if (call === this.callCount) this.#pending = undefined
      })
    return this.#pending
  }
}

/** Whether the token function has failed, or its token was refused. */
export function isTokenFailure({ code, facts }: ClientError): boolean {
  return code === 'AUTHENTICATION_FAILED' || (code === 'UNREACHABLE' && facts.url === undefined)
}

/** Stops waiting when the signal aborts. The work continues, because others may need it. */
async function untilAborted<Value>(work: () => Promise<Value>, signal: AbortSignal | undefined): Promise<Value> {
  signal?.throwIfAborted()
  const aborted = Promise.withResolvers<never>()
  const onAbort = (): void => aborted.reject(signal?.reason)
  signal?.addEventListener('abort', onAbort)
  return Promise.race([work(), aborted.promise]).finally(() => signal?.removeEventListener('abort', onAbort))
}

/** Also rejects if the function throws before it returns a promise. The errors do not repeat the text, because it may contain a token. */
async function askFor(getToken: Exclude<ApiKey, string>): Promise<string> {
  const token = await getToken()
  if (/^\s*<.*>\s*$/s.test(token)) throw new Error('the function returned HTML instead of a token')
  if (/^\s*(\{\s*".*\}|".*")\s*$/s.test(token)) throw new Error('the function returned JSON instead of a token')
  requirePrintable(token)
  return token
}

function expiryOf(token: string): number {
  try {
    return SIGNED_TOKEN.test(token) ? claimsIn(token).exp * 1000 : Number.NaN
  } catch {
    return Number.NaN
  }
}

/** The claims of a signed token, without verifying it. */
export function claimsIn(token: string): { readonly exp: number; readonly sub?: unknown } {
  const [, claims = ''] = token.split('.')
  return JSON.parse(fromBase64Url(claims)) as ReturnType<typeof claimsIn>
}

function requirePrintable(apiKey: unknown): void {
  requireArgument(
    typeof apiKey === 'string' && PRINTABLE.test(apiKey),
    'the API key is missing, or contains spaces or control characters',
  )
}
