// Makes sure that a majority of the voters has an upload's content on disk before a command needs it. The other nodes copy the content
// while it arrives. A slow node does not delay the others.
import { delay } from '../../base/clock.ts'
import { insiError } from '../../contract/errors.ts'
import { BLOB_COMMIT_MS_MAX, BLOB_FETCH_RETRY_MS, BLOB_PIECE_TIMEOUT_MS, BLOB_POLL_MS } from '../../contract/limits.ts'
import type { BlobNode } from './blob-storage.ts'
import type { ContentFetcher } from './content-fetcher.ts'
import type { ContentKeeper } from './content-keeper.ts'

/** An upload fails if no other node makes progress for this long while too few have its content. */
const BLOB_COPY_SILENCE_MS_MAX = 10_000
/** Minimum time for which the other nodes must still keep the content when a command that needs it is sent. */
const COMMIT_MS_MIN = BLOB_COMMIT_MS_MAX / 2
const RENEW_MS = BLOB_COMMIT_MS_MAX / 4
const LOOK_MS = 250

/** Responds when another node asks this one to keep content. */
export function answerHolds({ channel, clock }: BlobNode, fetcher: ContentFetcher, keeper: ContentKeeper): void {
  channel.respond('blob-hold', async ({ contentId, untilMs }, address) => {
    const hold = (sha256: Buffer | null): Buffer | null => {
      if (sha256 !== null) keeper.hold(contentId, untilMs)
      return sha256
    }
    // If this node cannot open a file now, the other one asks again. An error here would end the process.
    const stored = hold(await fetcher.storedSha256(contentId).catch(() => null))
    // Even if the other node gives up in the meantime, the copy needs a hold when it is complete. Otherwise, it would stay for a day.
    const copied = stored ?? fetcher.fetch(contentId, [address]).then(hold)
    const sha256 = await Promise.race([copied, delay(clock, BLOB_POLL_MS).then(() => null)])
    return { type: 'blob-hold', receivedBytes: fetcher.receivedBytes(contentId), sha256 }
  })
  channel.respond('blob-drop', ({ contentId }) => {
    keeper.drop(contentId)
    return { type: 'blob-drop' }
  })
}

export class ContentCopies {
  readonly #deps: BlobNode
  readonly #contentId: string
  readonly #ended = new AbortController()
  /** What the other nodes have confirmed, by address. */
  readonly #confirmed = new Map<string, { readonly sha256: Uint8Array; readonly untilMs: number }>()
  #progressAtMs = 0
  #confirmation = Promise.withResolvers<void>()

  /** Makes the other nodes start copying. This node must offer the content. */
  constructor(deps: BlobNode, contentId: string) {
    this.#deps = deps
    this.#contentId = contentId
    for (const address of deps.channel.otherAddresses()) void this.#copyTo(address).catch(() => {})
  }

  /**
   * Resolves when a majority of the voters has the content, with the time until which all of them keep it. Rejects with UPLOAD_EXPIRED if
   * too few of them make progress. This node must have the content.
   */
  async complete(sha256: Uint8Array): Promise<number> {
    const { clock } = this.#deps
    this.#progressAtMs = clock.monotonicMs()
    for (;;) {
      const untilMs = this.#majorityUntilMs(sha256)
      if (untilMs !== null) return untilMs
      if (clock.monotonicMs() - this.#progressAtMs >= BLOB_COPY_SILENCE_MS_MAX) {
        throw insiError('UPLOAD_EXPIRED', 'Too few nodes could store the file. Nothing was changed', {
          fault: 'cluster',
        })
      }
      this.#confirmation = Promise.withResolvers()
      await Promise.race([this.#confirmation.promise, delay(clock, LOOK_MS)])
    }
  }

  /** Stops asking the other nodes. If no command needs the content, they remove it. */
  end(isNeeded: boolean): void {
    const { channel } = this.#deps
    this.#ended.abort()
    if (isNeeded) return
    for (const address of channel.otherAddresses()) {
      void channel.ask(address, { type: 'blob-drop', contentId: this.#contentId }, BLOB_PIECE_TIMEOUT_MS)
    }
  }

  #majorityUntilMs(sha256: Uint8Array): number | null {
    const { channel, clock } = this.#deps
    const { addresses, count, isSelfVoter } = channel.voters
    const nowMs = clock.nowMs()
    const copies = addresses.flatMap((address) => {
      const copy = this.#confirmed.get(address)
      return copy !== undefined && Buffer.from(sha256).equals(copy.sha256) ? copy.untilMs : []
    })
    if (isSelfVoter) copies.push(nowMs + BLOB_COMMIT_MS_MAX)
    const untilMs = copies.toSorted((one, other) => other - one)[Math.floor(count / 2)]
    return untilMs !== undefined && untilMs >= nowMs + COMMIT_MS_MIN ? untilMs : null
  }

  async #copyTo(address: string): Promise<void> {
    const { channel, clock } = this.#deps
    const { signal } = this.#ended
    let receivedBytes = 0
    while (!signal.aborted) {
      const untilMs = clock.nowMs() + BLOB_COMMIT_MS_MAX
      const request = { type: 'blob-hold', contentId: this.#contentId, untilMs } as const
      const answer = await channel.ask(address, request, BLOB_POLL_MS + BLOB_PIECE_TIMEOUT_MS)
      const sha256 = answer?.sha256 ?? null
      if (sha256 !== null || (answer?.receivedBytes ?? 0) > receivedBytes) this.#progressAtMs = clock.monotonicMs()
      receivedBytes = answer?.receivedBytes ?? receivedBytes
      if (sha256 !== null) {
        this.#confirmed.set(address, { sha256, untilMs })
        this.#confirmation.resolve()
        await delay(clock, RENEW_MS, signal)
      } else if (answer === null || answer.receivedBytes === 0) await delay(clock, BLOB_FETCH_RETRY_MS / 8, signal)
    }
  }
}
