// Sends a write to the primary until its outcome is known, whatever happens to that primary. See replication/replies.ts.
import { delay } from '../base/clock.ts'
import { InsiError } from '../base/errors.ts'
import { insiError, isErrorCode } from '../contract/errors.ts'
import type { ServiceRequestOf, ServiceResponseTo } from '../peers/service-messages.ts'
import type { CommandResult } from '../state/commands/commands.ts'
import type { CacheParts } from './parts.ts'
import { noPrimary, unconfirmedWrite } from './replication/primary.ts'
import { decodeResult, encodeResult } from './replication/replies.ts'

export type TrackedWrite = Omit<ServiceRequestOf<'cache-propose'>, 'type'>
/** Null: the command belongs in the log. `forgotten`: nobody can say anymore whether an earlier attempt has been applied. */
export type WriteOutcome = CommandResult | 'forgotten' | null

const SENDER_IDS = 2 ** 47
const RETRY_MS = 20
const ASK_MS = 5_000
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
  /** The requests that wait for a response, with the leadership in which they were sent. */
  readonly #asking = new Map<(answer: null) => void, number>()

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

  /** Stops waiting for earlier leaders. */
  poll(): void {
    const { leadershipEpoch } = this.#deps.replicator.channel
    for (const [giveUp, epoch] of this.#asking) if (epoch !== leadershipEpoch) giveUp(null)
  }

  /** Resolves with null if the command belongs in the log. `isPossible` says whether the leader still supports such writes. */
  async run(command: Uint8Array, isPossible: () => boolean): Promise<CommandResult | null> {
    const { clock, replicator } = this.#deps
    const endMs = clock.monotonicMs() + TRYING_MS_MAX
    const name = { senderId: this.#senderId, sequence: (this.#sequence += 1) }
    let [isRepeated, afterIndex] = [false, 0]
    do {
      if (!isRepeated) afterIndex = Math.max(this.#commonIndex, this.#hooks.commonIndex())
      let outcome: WriteOutcome
      try {
        outcome = await this.#attempt({ ...name, command, term: replicator.term, isRepeated, afterIndex })
      } catch (error) {
        const code = error instanceof InsiError ? error.code : ''
        if (code !== 'NO_LEADER' && code !== 'OUTCOME_UNKNOWN' && !isRepeated) throw error
        isRepeated ||= code === 'OUTCOME_UNKNOWN'
        await delay(clock, RETRY_MS)
        continue
      }
      if (outcome === 'forgotten' || (outcome === null && isRepeated)) throw unconfirmedWrite()
      return outcome
    } while (clock.monotonicMs() < endMs && isPossible())
    throw isRepeated ? unconfirmedWrite() : noPrimary()
  }

  async #attempt(write: TrackedWrite): Promise<WriteOutcome> {
    const { channel } = this.#deps.replicator
    if (channel.leadsSinceMs !== null) return this.#hooks.runHere(write)
    const { leaderAddress, leadershipEpoch } = channel
    if (leaderAddress === null) throw noPrimary()
    const { promise, resolve } = Promise.withResolvers<ServiceResponseTo<'cache-propose'> | null>()
    this.#asking.set(resolve, leadershipEpoch)
    void channel.ask(leaderAddress, { type: 'cache-propose', ...write }, ASK_MS).then(resolve)
    const answer = await promise
    this.#asking.delete(resolve)
    if (answer === null) throw unconfirmedWrite()
    if (answer.outcome === 'forgotten') return 'forgotten'
    if (answer.outcome === 'log') {
      // What an earlier leader says may no longer hold.
      if (channel.leadershipEpoch !== leadershipEpoch) throw noPrimary()
      return null
    }
    if (answer.result === null) throw isErrorCode(answer.errorCode) ? insiError(answer.errorCode) : unconfirmedWrite()
    this.#commonIndex = Math.max(this.#commonIndex, answer.commonIndex)
    return decodeResult(answer.result)
  }
}
