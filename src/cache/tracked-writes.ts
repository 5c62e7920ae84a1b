// Sends a write to the primary until its outcome is known, whatever happens to that primary. See replication/replies.ts.
import { delay } from '../base/clock.ts'
import { InsiError } from '../base/errors.ts'
import { insiError, isErrorCode } from '../contract/errors.ts'
import type { ServiceRequestOf } from '../peers/service-messages.ts'
import type { CommandResult } from '../state/commands/commands.ts'
import type { CacheParts } from './parts.ts'
import { noPrimary, unconfirmedWrite } from './replication/primary.ts'
import { decodeResult, encodeResult } from './replication/replies.ts'

export type TrackedWrite = Omit<ServiceRequestOf<'cache-propose'>, 'type'>
/** Null: the command belongs in the log. `forgotten`: the outcome of an earlier attempt is no longer known. */
export type WriteOutcome = CommandResult | 'forgotten' | null

const SENDER_IDS = 2 ** 47
const RETRY_MS = 20
const ASK_MS = 5_000
/** A write without a response is sent again after this time. */
const REPEAT_MS = 2_000
/** No attempt starts after this time. */
const TRYING_MS_MAX = 5_000

interface TrackedWritesHooks {
  /** Runs the write if this node is the primary. */
  readonly runHere: (write: TrackedWrite) => Promise<WriteOutcome>
  /** All in-sync copies have at least this much. */
  readonly commonIndex: () => number
}

export class TrackedWrites {
  readonly #deps: CacheParts<'clock' | 'replicator'>
  readonly #hooks: TrackedWritesHooks
  readonly #senderId: number
  #sequence = 0
  /** From the last response, because this node's copy can be far behind. */
  #commonIndex = 0
  /** The attempts that wait for a response. */
  readonly #waiting = new Set<{ readonly epoch: number; readonly sinceMs: number; readonly giveUp: () => void }>()

  constructor(deps: CacheParts<'clock' | 'random' | 'replicator'>, hooks: TrackedWritesHooks) {
    this.#deps = deps
    this.#hooks = hooks
    this.#senderId = deps.random.int(SENDER_IDS)
    deps.replicator.channel.respond('cache-propose', async (write) => {
      const answer = { type: 'cache-propose', result: null, errorCode: '', commonIndex: 0 } as const
      try {
        const result = await hooks.runHere({ ...write, command: Buffer.from(write.command) })
        if (result === null || result === 'forgotten') return { ...answer, outcome: result ?? 'log' }
        return { ...answer, outcome: 'applied', result: encodeResult(result), commonIndex: hooks.commonIndex() }
      } catch (error) {
        return { ...answer, outcome: 'failed', errorCode: error instanceof InsiError ? error.code : 'OUTCOME_UNKNOWN' }
      }
    })
  }

  /** Sends those writes again that have gone to an earlier leader, or have had no response for too long. */
  poll(): void {
    const { clock, replicator } = this.#deps
    for (const { epoch, giveUp, sinceMs } of this.#waiting) {
      if (epoch !== replicator.channel.leadershipEpoch || clock.monotonicMs() - sinceMs >= REPEAT_MS) giveUp()
    }
  }

  /** Resolves with null if the command belongs in the log. Uses `untracked` unless `isPossible` says that all members support this. */
  async run(
    command: Uint8Array,
    isPossible: () => boolean,
    untracked: () => Promise<CommandResult | null>,
  ): Promise<CommandResult | null> {
    const { clock, replicator } = this.#deps
    const endMs = clock.monotonicMs() + TRYING_MS_MAX
    /** The attempts that may have been applied. */
    let open: Promise<WriteOutcome>[] = []
    let [sequence, afterIndex] = [0, 0]
    for (;;) {
      const isRepeated = open.length > 0
      if (!isRepeated && !isPossible()) return untracked()
      if (!isRepeated)
        [sequence, afterIndex] = [(this.#sequence += 1), Math.max(this.#commonIndex, this.#hooks.commonIndex())]
      const attempt = this.#attempt({
        senderId: this.#senderId,
        sequence,
        command,
        term: replicator.term,
        isRepeated,
        afterIndex,
      })
      const outcome = await this.#briefly(attempt).catch((error: unknown) => {
        if (codeOf(error) === 'OUTCOME_UNKNOWN') open.push(attempt)
        else if (codeOf(error) !== 'NO_LEADER' && !isRepeated) throw error
      })
      if (outcome !== undefined && outcome !== 'forgotten' && (outcome !== null || !isRepeated)) return outcome
      const isLate = clock.monotonicMs() >= endMs
      if (outcome !== undefined || isLate || !isPossible()) {
        const result = await resultOf(open)
        if (result !== undefined) return result
        if (isLate) throw noPrimary()
        open = []
      }
      await delay(clock, RETRY_MS)
    }
  }

  /** Rejects with OUTCOME_UNKNOWN if it is time for another attempt. */
  #briefly(attempt: Promise<WriteOutcome>): Promise<WriteOutcome> {
    const { clock, replicator } = this.#deps
    // The primary on this node answers in time.
    if (replicator.channel.leadsSinceMs !== null) return attempt
    const { promise, reject, resolve } = Promise.withResolvers<WriteOutcome>()
    const waiting = {
      epoch: replicator.channel.leadershipEpoch,
      sinceMs: clock.monotonicMs(),
      giveUp: () => reject(unconfirmedWrite()),
    }
    this.#waiting.add(waiting)
    attempt.then(resolve, reject)
    return promise.finally(() => this.#waiting.delete(waiting))
  }

  async #attempt(write: TrackedWrite): Promise<WriteOutcome> {
    const { channel } = this.#deps.replicator
    if (channel.leadsSinceMs !== null) return this.#hooks.runHere(write)
    const { leaderAddress, leadershipEpoch } = channel
    if (leaderAddress === null) throw noPrimary()
    const answer = await channel.ask(leaderAddress, { type: 'cache-propose', ...write }, ASK_MS)
    if (answer === null) throw unconfirmedWrite()
    if (answer.outcome === 'forgotten') return 'forgotten'
    if (answer.outcome === 'log') {
      // What an earlier leader says may no longer hold.
      if (channel.leadershipEpoch !== leadershipEpoch) throw noPrimary()
      return null
    }
    if (answer.result === null) throw isErrorCode(answer.errorCode) ? insiError(answer.errorCode) : unconfirmedWrite()
    this.#commonIndex = answer.commonIndex
    return decodeResult(answer.result)
  }
}

const codeOf = (error: unknown): string => (error instanceof InsiError ? error.code : 'OUTCOME_UNKNOWN')

/** Waits for late responses. Undefined if they say that none of the attempts was applied. */
async function resultOf(attempts: readonly Promise<WriteOutcome>[]): Promise<CommandResult | undefined> {
  let isUnknown = false
  for (const attempt of attempts) {
    const outcome = await attempt.catch((error: unknown) => (codeOf(error) === 'OUTCOME_UNKNOWN' ? 'forgotten' : null))
    if (outcome === 'forgotten') isUnknown = true
    else if (outcome !== null) return outcome
  }
  if (isUnknown) throw unconfirmedWrite()
  return undefined
}
