// Writes invalidations to a connection. If a tracker on another node falls silent, its client has to forget everything.
import { RecentMap } from '../../base/recent-map.ts'
import { SESSION_CHECK_INTERVAL_MS } from '../../contract/limits.ts'
import type { RedisDeps } from '../nodes/deps.ts'
import type { ReplyWriter } from '../protocol/reply-writer.ts'
import { INVALIDATIONS_CHANNEL } from '../protocol/server-channels.ts'
import type { Invalidation } from './tracker.ts'

const SILENCE_MS_MAX = 3 * SESSION_CHECK_INTERVAL_MS
/** The tokens with which trackers have begun to redirect to one connection. A tracker whose token is forgotten is told so. */
const SENDERS_MAX = 64

interface Receiver {
  readonly restrictedId: string | null
  readonly deps: Pick<RedisDeps, 'clock'>
  readonly isSubscriber: boolean
  sendMessage(write: (out: ReplyWriter) => boolean): void
}

export class Invalidations {
  /** Whether a tracker has ever been allowed to write here. */
  isUsed = false
  readonly #connection: Receiver
  /** By the ID of each tracker on another node. */
  #heardMs: Map<number, number> | undefined
  #senders: RecentMap<string, true> | undefined

  constructor(connection: Receiver) {
    this.#connection = connection
  }

  /** Whether a tracker may send invalidations here. Renewing a token changes this connection's `restrictedId`, so earlier ones stay valid. */
  admits(restrictedId: string): boolean {
    if (restrictedId !== this.#connection.restrictedId) return this.#senders?.get(restrictedId) === true
    this.#senders ??= new RecentMap(SENDERS_MAX)
    this.#senders.set(restrictedId, true)
    return true
  }

  write(names: Invalidation, remoteId?: number): void {
    const { deps, isSubscriber } = this.#connection
    this.isUsed = true
    if (remoteId !== undefined) (this.#heardMs ??= new Map()).set(remoteId, deps.clock.monotonicMs())
    if (names?.length === 0) return
    this.#connection.sendMessage((out) => {
      if (out.version === 2 && !isSubscriber) return false
      const head = isSubscriber ? ['message', INVALIDATIONS_CHANNEL] : ['invalidate']
      out.push(head.length + 1)
      for (const text of head) out.text(text)
      if (names === null) out.null()
      else out.array(names.length)
      for (const name of names ?? []) out.text(name)
      return false
    })
  }

  /** Call this regularly. */
  check(): void {
    for (const [id, heardMs] of this.#heardMs ?? []) {
      if (this.#connection.deps.clock.monotonicMs() - heardMs < SILENCE_MS_MAX) continue
      this.#heardMs?.delete(id)
      this.write(null)
    }
  }
}
