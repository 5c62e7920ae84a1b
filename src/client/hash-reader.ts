// Reads the hashes of a store as objects, with Redis commands.
import { delay } from '../base/clock.ts'
import { STANDARD_DATABASE } from '../contract/limits.ts'
import type { Space } from '../contract/limits.ts'
import { bytesOf, bytesOfKey } from './bytes.ts'
import { ClientError, isErrorReply, isTooLargeForProxy } from './errors.ts'
import { TOTAL_TIMEOUT_MS_DEFAULT } from './options.ts'
import type { ReadOptions } from './options.ts'
import { runRedis } from './redis.ts'
import type { RedisReply } from './redis.ts'
import type { HttpClient } from './transport/http.ts'
import { retryAdvice } from './transport/retry.ts'

export const HASHES_PER_REQUEST = 100
const RETRY_DELAY_MS = 250

interface HashKey {
  readonly key: string
  readonly keyEncoding?: string | undefined
}

export type HashOptions = ReadOptions & { readonly reconnectForMs?: number | undefined }

/** `changed`: the key no longer holds a hash. `hidden`: Redis commands do not reach this database. */
export type ReadHash = Record<string, unknown> | 'changed' | 'hidden'

export class HashReader {
  readonly #http: HttpClient
  readonly #space: Space
  readonly #db: number
  readonly #keyEncoding: string | undefined

  constructor(
    http: HttpClient,
    space: Space,
    scope: { readonly db?: number | null | undefined; readonly keyEncoding?: string | null | undefined },
  ) {
    this.#http = http
    this.#space = space
    this.#db = scope.db ?? STANDARD_DATABASE[space]
    this.#keyEncoding = scope.keyEncoding ?? undefined
  }

  /** Reads each hash at one point in time. VALUE_TOO_LARGE if one does not fit into a response. */
  async read(keys: readonly HashKey[], options: HashOptions): Promise<ReadHash[]> {
    const { clock } = this.#http
    const { reconnectForMs, signal, waitForReady } = options
    const endMs =
      clock.monotonicMs() + (reconnectForMs ?? (waitForReady === true ? Infinity : TOTAL_TIMEOUT_MS_DEFAULT))
    // The client does not know that these commands only read, so it does not repeat them.
    while (keys.length <= HASHES_PER_REQUEST) {
      try {
        return await this.#ask(keys, options)
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        if (isTooLargeForProxy(error) && keys.length > 1) break
        if (isErrorReply(error, 'tooLarge')) {
          if (keys.length > 1) break
          throw new ClientError(
            'VALUE_TOO_LARGE',
            'a hash is too large for one response. Read it with HSCAN',
            {},
            error,
          )
        }
        const isTemporary = isErrorReply(error, 'tryAgain') || retryAdvice(error, { isRepeatable: true }) !== 'never'
        // Otherwise, the client has already tried for long enough.
        const isPatient = reconnectForMs !== undefined || waitForReady === true || error.code !== 'UNREACHABLE'
        if (!isTemporary || !isPatient || clock.monotonicMs() >= endMs) throw error
        await delay(clock, RETRY_DELAY_MS, signal)
      }
    }
    const half = Math.ceil(keys.length / 2)
    return [...(await this.read(keys.slice(0, half), options)), ...(await this.read(keys.slice(half), options))]
  }

  async #ask(keys: readonly HashKey[], { signal, timeoutMs }: ReadOptions): Promise<ReadHash[]> {
    if (keys.length === 0) return []
    const commands = keys.map(({ key, keyEncoding = this.#keyEncoding }) => {
      if (keyEncoding === undefined) return ['HGETALL', key]
      return ['HGETALL', keyEncoding === 'escaped' ? bytesOfKey(key) : bytesOf({ value: key, encoding: 'base64' })]
    })
    const options = { db: this.#db, signal, timeoutMs }
    const [info, ...replies] = await runRedis(this.#http, [['CLIENT', 'INFO'], ...commands], options)
    if (info instanceof Error) throw info
    // The other store can have a hash with the same key.
    if (!String(info).includes(` store=${this.#space}`)) return keys.map(() => 'hidden')
    return replies.map((reply) => {
      if (reply instanceof Error && !isErrorReply(reply, 'wrongType')) throw reply
      return Array.isArray(reply) && reply.length > 0 ? objectOf(reply) : 'changed'
    })
  }
}

/** Unlike an assignment, `fromEntries` also keeps a field named `__proto__`. */
function objectOf(reply: readonly RedisReply[]): Record<string, unknown> {
  return Object.fromEntries(reply.flatMap((name, at) => (at % 2 === 0 ? [[nameOf(name), reply[at + 1]]] : [])))
}

const nameOf = (name: RedisReply): string =>
  name instanceof Uint8Array
    ? Array.from(name, (byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('')
    : String(name)
