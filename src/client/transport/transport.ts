// How the client sends a single HTTP request. The package for applications uses fetch, and our own programs use node:http.
import type { Clock, Timer } from '../../base/clock.ts'

/** A body that is sent while it is being read. `size` is null if it is not known in advance. */
export interface StreamBody {
  readonly size: number | null
  /** Whether it can be read again from the start. Default: only if its size is known. */
  readonly isRepeatable?: boolean
  stream(): AsyncIterable<Uint8Array>
}

export const canRepeat = ({ isRepeatable, size }: StreamBody): boolean => isRepeatable ?? typeof size === 'number'

/** A file to send. Every Blob qualifies. */
export interface FileBody extends StreamBody {
  readonly size: number
  /** The content from `startBytes` on. It can ignore `endBytes`. */
  slice(startBytes: number, endBytes?: number): FileBody
}

/** Works in every browser, unlike ReadableStream.from. */
export function streamOf(source: AsyncIterable<Uint8Array>): ReadableStream<Uint8Array<ArrayBuffer>> {
  const chunks = source[Symbol.asyncIterator]()
  return new ReadableStream({
    pull: async (unread) => {
      const { done, value } = await chunks.next()
      if (done === true) unread.close()
      else unread.enqueue(value as Uint8Array<ArrayBuffer>)
    },
    cancel: async () => {
      await chunks.return?.()
    },
  })
}

/** Not every browser can iterate over a stream. */
export async function* chunksOf(stream: ReadableStream<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  const reader = stream.getReader()
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value
  } finally {
    // Rejects if the connection is already lost.
    reader.cancel().catch(() => {})
  }
}

export interface Exchange {
  readonly method: string
  readonly url: URL
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | StreamBody | undefined
  readonly timeoutMs: number
  /** Restarts `timeoutMs` whenever a part of the body has been sent. fetch does not report that, so it then has no timeout. */
  readonly extendsTimeout?: boolean
  readonly signal: AbortSignal | undefined
  /** Return the body of a successful response as a stream. `timeoutMs` then only applies until the headers arrive. */
  readonly isStream?: boolean
}

export interface Answer {
  readonly status: number
  /** By name, in lowercase. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>>
  readonly text: string
  /** The body of a stream, in place of `text`. Leaving the loop that reads it closes the connection. */
  readonly body?: AsyncIterable<Uint8Array>
}

export interface Transport {
  /** Resolves with the response, whatever its status. Rejects with a TransportFailure, or with the signal's abort reason. */
  exchange(exchange: Exchange): Promise<Answer>
  /** Closes all connections. Requests in progress fail. */
  close(): void
}

/** `refused`: there was no connection, so nothing was sent. In all other cases, the server may have received the request. */
export type FailureKind = 'refused' | 'timeout' | 'lost' | 'too-large' | 'closed'

/** There was no complete response. Internal: http.ts turns it into a ClientError. */
export class TransportFailure extends Error {
  readonly kind: FailureKind

  constructor(kind: FailureKind, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.kind = kind
  }
}

/** If a host name has several addresses and none can be reached, the message is empty, and the causes are in `errors`. */
export function describeFailure({ errors = [], message }: Error & { readonly errors?: readonly Error[] }): string {
  if (message === '') return errors.map((error) => error.message).join('; ')
  // Node.js 22 repeats the address of a proxy with its password.
  return message.replace(/(?<!rediss?:)\/\/.*@/s, '//')
}

/** A working node sends something much more often. */
export const SILENCE_MAX_MS = 60_000
const CATCH_UP_MS = 1_000

/**
 * A timer for something that should have arrived by then. It waits for the last second separately. If the program was busy or suspended,
 * it can then first read what has arrived in the meantime. More steps would be slow, because background tabs delay chains of timers.
 */
export function afterCatchingUp(clock: Clock, delayMs: number, callback: () => void): Timer {
  let timer = clock.after(delayMs - CATCH_UP_MS, () => (timer = clock.after(CATCH_UP_MS, callback)))
  return { cancel: () => timer.cancel() }
}

/**
 * Detects a connection that has gone silent without closing, so that its reader gets an error instead of waiting forever.
 * Yields the bytes of `source`. While the reader is waiting, a timer from `wait` runs, which must end `source`. The time that the reader
 * spends on its own work does not count. Throws the errors of `source` as `errorOf` returns them.
 */
export async function* endingOnSilence(
  source: AsyncIterable<Uint8Array>,
  wait: (isFirst: boolean) => Timer,
  errorOf: (failure: unknown) => unknown,
): AsyncGenerator<Uint8Array, void> {
  let timer = wait(true)
  try {
    for await (const chunk of source) {
      timer.cancel()
      yield chunk
      timer = wait(false)
    }
  } catch (error) {
    throw errorOf(error)
  } finally {
    timer.cancel()
  }
}
