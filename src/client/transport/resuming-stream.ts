// A stream that reconnects when the connection is lost, and continues after the last frame that was read.
import { delay } from '../../base/clock.ts'
import { PURGED_CODE } from '../../contract/stream-ends.ts'
import type { StreamEnd } from '../../contract/stream-ends.ts'
import { ClientError } from '../errors.ts'
import { ON_RETRY, withoutAbsent } from '../options.ts'
import { Connectivity } from './connectivity.ts'
import { CLOSED_BY_CLIENT, HEARTBEATS_ACCEPT, STREAM_ACCEPT, isRenewal, openStream } from './event-stream.ts'
import type { Connection, StreamSource } from './event-stream.ts'
import type { HttpClient } from './http.ts'
import { isNodeSpecific, retryAdvice } from './retry.ts'

export interface ResumingOptions {
  /** Closes the stream without an error. */
  readonly signal?: AbortSignal
  /** How long to try to reconnect before the stream fails. Default: no limit. With 0, it never reconnects. */
  readonly reconnectForMs?: number
  /** Whether to wait at the start until a node is ready, instead of giving up after a while. Default false. */
  readonly waitForReady?: boolean
  /**
   * Called with true when the stream has connected, and with false when it starts to reconnect. While it cannot get a valid token, or if its
   * first connection keeps failing, it is also called with false and the reason.
   */
  readonly onConnection?: (isOnline: boolean, reason?: ClientError) => void
}

export const STREAM_OPTIONS = ['since', 'signal', 'reconnectForMs', 'waitForReady', 'onConnection']

/** A stream can be read only once, and continues until `close` is called, its signal aborts, or an error occurs. */
export abstract class ResumingStream<Frame> implements AsyncIterable<Frame> {
  readonly #ending = Promise.withResolvers<StreamEnd>()
  /** Resolves when the stream has ended for good, with the reason its last connection ended. The code is 1006 if it was lost. */
  readonly ended: Promise<StreamEnd> = this.#ending.promise
  protected readonly http: HttpClient
  protected readonly closing = new AbortController()
  /** The position of the last frame that was read, or where the stream began. */
  protected position = 0
  readonly #source: StreamSource<Frame>
  readonly #reconnectForMs: number
  readonly #connectivity: Connectivity
  #connection: Connection<Frame> | undefined
  /** Failed attempts to connect since the last frame arrived. The pauses grow with them. */
  #attempts = 0

  constructor(http: HttpClient, source: StreamSource<Frame>, options: ResumingOptions) {
    const { onConnection, reconnectForMs = Infinity, signal } = withoutAbsent(options)
    this.http = http
    this.#source = source
    this.#reconnectForMs = reconnectForMs
    this.#connectivity = new Connectivity(http.clock, onConnection)
    if (signal?.aborted === true) this.close()
    // The listener is removed with the stream, because the caller may use the same signal for many streams.
    signal?.addEventListener('abort', () => this.close(), { once: true, signal: this.closing.signal })
  }

  /** Connects to a node that accepts the stream. The stream starts after `since`, or with the next frame if `since` is absent. */
  protected connect(since: number | undefined): Promise<Connection<Frame>> {
    // A stream that cannot reconnect is better off waiting for a node that hangs for a moment.
    const accept = this.#reconnectForMs === 0 ? STREAM_ACCEPT : HEARTBEATS_ACCEPT
    const options = { signal: this.closing.signal, accept, [ON_RETRY]: this.#connectivity.onFailure }
    return openStream(this.#source, since, options)
  }

  /** Reconnects and continues after the last position. If this returns a frame, that frame is delivered first. */
  protected async resume(): Promise<{ readonly connection: Connection<Frame>; readonly first?: Frame }> {
    return { connection: await this.connect(this.position) }
  }

  /** Connects for the first time. Rejects with the server's error, such as SUBSCRIBER_LIMIT_EXCEEDED, or with UNREACHABLE. */
  async open(options: ResumingOptions & { readonly since?: number | undefined }): Promise<this> {
    const { signal, since, waitForReady } = withoutAbsent(options)
    signal?.throwIfAborted()
    while (this.#connection === undefined) {
      try {
        this.#connection = await this.connect(since)
      } catch (error) {
        if (waitForReady !== true || isFinal(error)) {
          this.close()
          throw error
        }
        await this.#pause(error)
      }
    }
    this.position = this.#connection.beginsAfter
    this.#connectivity.set(true)
    return this
  }

  close(): void {
    this.closing.abort()
    this.#connectivity.stop()
    this.#ending.resolve(CLOSED_BY_CLIENT)
  }

  [Symbol.asyncIterator](): AsyncGenerator<Frame, void> {
    const frames = this.#frames()
    const leave = frames.return.bind(frames)
    // Otherwise, this would first wait for the next frame, which may never arrive.
    frames.return = (value) => {
      this.close()
      return leave(value)
    }
    return frames
  }

  async *#frames(): AsyncGenerator<Frame, void> {
    try {
      while (this.#connection !== undefined) {
        const { done, value } = await this.#connection.messages.next()
        let frame: Frame | undefined
        if (done === true) {
          // A purge means that someone deliberately closed the tenant's subscriptions.
          if (this.#reconnectForMs === 0 || value.code === PURGED_CODE) return this.#ending.resolve(value)
          this.closing.signal.throwIfAborted()
          frame = await this.#reconnect(value)
          this.#connectivity.set(true)
        } else {
          this.#attempts = 0
          this.position = value.position ?? this.position
          frame = value.frame
        }
        if (frame !== undefined) yield frame
      }
    } catch (error) {
      if (!this.closing.signal.aborted) throw error
    } finally {
      this.close()
    }
  }

  async #reconnect(ending: StreamEnd): Promise<Frame | undefined> {
    const { clock } = this.http
    const deadlineMs = clock.monotonicMs() + this.#reconnectForMs
    if (isRenewal(this.http, ending)) this.#connectivity.beginReplacement()
    else {
      this.#connectivity.set(false)
      await this.#pause()
    }
    for (;;) {
      try {
        const { connection, first } = await this.resume()
        this.#connection = connection
        return first
      } catch (error) {
        if ((isFinal(error) && !isTemporary(this.http, error)) || clock.monotonicMs() >= deadlineMs) {
          this.#ending.resolve(ending)
          throw error
        }
        await this.#pause(error)
      }
    }
  }

  /** Waits before the next attempt, at least as long as the server asked for. */
  #pause(error?: unknown): Promise<void> {
    const { http, closing } = this
    this.#connectivity.onFailure(error)
    const pauseMs = http.pauseMs(++this.#attempts, (error as ClientError | undefined)?.facts.retryAfterMs)
    return delay(http.clock, pauseMs, closing.signal)
  }
}

/** A proxy may give any answer while no node is ready, so only Insi's own answers are final. */
export function isFinal(error: unknown): boolean {
  if (!(error instanceof ClientError)) return true
  const { isApiAnswer, status } = error.facts
  return (isApiAnswer === true || status === undefined) && retryAdvice(error, { isRepeatable: true }) === 'never'
}

/**
 * Whether a stream that was accepted before may be accepted again without a change to the application. For example, the lost connection's
 * slot becomes free after a few seconds, the computer returns to a permitted network, or a function returns a newer token.
 */
export function isTemporary(http: HttpClient, error: unknown): boolean {
  if (!(error instanceof ClientError)) return false
  return isNodeSpecific(error) || (error.code === 'AUTHENTICATION_FAILED' && typeof http.apiKey === 'function')
}
