// Tells an application whether a stream is online.
import type { Clock, Timer } from '../../base/clock.ts'
import { ClientError } from '../errors.ts'
import { isTokenFailure } from './api-key.ts'
import { afterCatchingUp } from './transport.ts'

/** A stream whose connection is replaced on purpose counts as online for this long. */
const REPLACEMENT_MS_MAX = 3_000

export type ConnectionListener = (isOnline: boolean, reason?: ClientError) => void

export class Connectivity {
  /** Undefined until it has connected. */
  isOnline: boolean | undefined
  readonly #clock: Clock
  readonly #listener: ConnectionListener
  #replacement: Timer | undefined
  #reportedMessage: string | undefined
  #thrown: Error | undefined

  constructor(clock: Clock, listener: ConnectionListener = () => {}) {
    this.#clock = clock
    this.#listener = listener
  }

  /** Throws what the listener throws. */
  set(isOnline: boolean, reason?: ClientError): void {
    this.stop()
    if (this.#thrown !== undefined) throw this.#thrown
    const hasChanged = isOnline !== (this.isOnline ?? false)
    if (!hasChanged && (reason === undefined || reason.message === this.#reportedMessage)) return
    if (hasChanged) this.isOnline = isOnline
    this.#reportedMessage = reason?.message
    if (reason === undefined) this.#listener(isOnline)
    else this.#listener(isOnline, reason)
  }

  /** An attempt to connect has failed. Only a problem with the token is reported, because it may not go away by itself. */
  readonly onFailure = (error: unknown): void => {
    if (error instanceof ClientError && isTokenFailure(error)) this.set(false, error)
  }

  /** The connection is being replaced, for example for a new token. That only counts as offline if it takes long. */
  beginReplacement(): void {
    if (this.isOnline !== true) return
    this.#replacement ??= afterCatchingUp(this.#clock, REPLACEMENT_MS_MAX, () => {
      try {
        this.set(false)
      } catch (error) {
        this.#thrown = error as Error
      }
    })
  }

  stop(): void {
    this.#replacement?.cancel()
    this.#replacement = undefined
  }
}
