// How a client authenticates: with an API key, or with tokens that expire.
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { ROOT_KEY } from '../../contract/key-shapes.ts'
import { base64Of } from '../bytes.ts'
import { ClientError, requireArgument } from '../errors.ts'
import { TIMEOUT_MS_DEFAULT } from '../options.ts'
import type { ApiKey } from '../options.ts'

/** Printable ASCII, which headers allow. Only chosen keys contain anything else. */
const PRINTABLE = /^[\x21-\x7e]+$/

/** The Authorization header for a key. The server takes `session:` for the beginning of a request of the console. */
export function authorizationOf(apiKey: string): string {
  const isPlain = PRINTABLE.test(apiKey) && !/^session:(?!insi_)/.test(apiKey)
  // The line break at the end of a file is never part of a key.
  return isPlain ? apiKey : `Basic ${base64Of(`:${apiKey.replace(/\r?\n$/, '')}`)}`
}

export class ApiKeySource {
  readonly #apiKey: ApiKey
  readonly #clock: Clock
  readonly #closing = new AbortController()
  /** Shared by all requests until the server rejects it. */
  #token: Promise<string> | undefined
  /** The value that `#token` resolved to. */
  #latest: string | undefined

  constructor(apiKey: ApiKey, clock: Clock) {
    // JavaScript callers may pass undefined.
    const isChosen = typeof apiKey === 'string' && !/^\s*($|insi_)/.test(apiKey) && !ROOT_KEY.test(apiKey.trim())
    if (typeof apiKey !== 'function' && !isChosen) requirePrintable(apiKey)
    this.#apiKey = apiKey
    this.#clock = clock
  }

  /**
   * Resolves with the key or the token. Rejects with UNREACHABLE if the function fails, so that the request is retried, or with the abort
   * reason of the signal.
   */
  async get(signal?: AbortSignal): Promise<string> {
    if (typeof this.#apiKey === 'string') return this.#apiKey
    if (this.#latest !== undefined) return this.#latest
    const settled = new AbortController()
    const stop = AbortSignal.any([this.#closing.signal, ...(signal === undefined ? [] : [signal])])
    stop.throwIfAborted()
    const token = (this.#token ??= askFor(this.#apiKey))
    const timeout = delay(this.#clock, TIMEOUT_MS_DEFAULT, AbortSignal.any([stop, settled.signal])).then(() => {
      throw new Error(`no answer within ${TIMEOUT_MS_DEFAULT} ms`)
    })
    try {
      const latest = await Promise.race([token, timeout])
      if (this.#token === token) this.#latest = latest
      return latest
    } catch (error) {
      stop.throwIfAborted()
      if (this.#token === token) this.#token = undefined
      throw new ClientError('UNREACHABLE', `could not get a token: ${messageOf(error)}`, {}, error)
    } finally {
      settled.abort()
    }
  }

  /** Discards a token that the server has rejected. Returns whether a new one can be requested. */
  renew(refused: string): boolean {
    // Otherwise, another request has already done this.
    if (this.#latest === refused) this.#token = this.#latest = undefined
    return typeof this.#apiKey !== 'string'
  }

  /** Requests that are waiting for a token fail with CLIENT_CLOSED. */
  close(): void {
    this.#closing.abort(new ClientError('CLIENT_CLOSED', 'the client is closed'))
  }
}

/** Also rejects if the function throws before it returns a promise. */
async function askFor(getToken: Exclude<ApiKey, string>): Promise<string> {
  const token = await getToken()
  // It may be a proxy's error page.
  requirePrintable(token)
  return token
}

function requirePrintable(apiKey: unknown): void {
  requireArgument(
    typeof apiKey === 'string' && PRINTABLE.test(apiKey),
    'the API key is missing, or contains spaces or control characters',
  )
}
