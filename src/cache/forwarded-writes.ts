// Brings a write to the primary, under a name that lets any primary recognize it if it is sent again. See replication/replies.ts.
import { LeaderRequests, codeOf, errorOf } from '../peers/leader-requests.ts'
import type { Attempt } from '../peers/leader-requests.ts'
import type { ServiceRequestOf } from '../peers/service-messages.ts'
import { stampCommand } from '../state/commands/command-codec.ts'
import type { CommandResult } from '../state/commands/commands.ts'
import type { CacheParts } from './parts.ts'
import { noPrimary, tooManyCacheWrites } from './replication/primary.ts'
import { decodeResult, encodeResult } from './replication/replies.ts'

export type TrackedWrite = Omit<ServiceRequestOf<'cache-propose'>, 'type'>
/** Null: the command belongs in the log. `forgotten`: the outcome of an earlier attempt is no longer known. */
export type WriteOutcome = CommandResult | 'forgotten' | null

const SENDER_IDS = 2 ** 47

interface ForwardedWritesHooks {
  /** Both run the write if this node is the primary. */
  readonly runTracked: (write: TrackedWrite) => Promise<WriteOutcome> | null
  readonly runUntracked: (command: Uint8Array) => Promise<CommandResult | null>
  /** All in-sync copies have at least this much. */
  readonly commonIndex: () => number
  /** See LeaderRequest. */
  readonly isTakingOver: () => boolean
}

export class ForwardedWrites {
  readonly #deps: CacheParts<'clock' | 'proposalTimeoutMs' | 'replicator'>
  readonly #hooks: ForwardedWritesHooks
  readonly #requests: LeaderRequests
  readonly #senderId: number
  #sequence = 0
  /** From the last response, because this node's copy can be far behind. */
  #commonIndex = 0

  constructor(deps: CacheParts<'clock' | 'proposalTimeoutMs' | 'random' | 'replicator'>, hooks: ForwardedWritesHooks) {
    const { channel } = deps.replicator
    this.#deps = deps
    this.#hooks = hooks
    this.#requests = new LeaderRequests(deps.clock, channel)
    this.#senderId = deps.random.int(SENDER_IDS)
    channel.respond('cache-propose', async (write) => {
      const answer = { type: 'cache-propose', result: null, errorCode: '', commonIndex: 0 } as const
      try {
        const result = await hooks.runTracked({ ...write, command: Buffer.from(write.command) })
        if (result === null || result === 'forgotten') return { ...answer, outcome: result ?? 'log' }
        return { ...answer, outcome: 'applied', result: encodeResult(result), commonIndex: hooks.commonIndex() }
      } catch (error) {
        return { ...answer, outcome: 'failed', errorCode: codeOf(error) }
      }
    })
  }

  /** Resolves with null if the command belongs in the log. */
  run(command: Uint8Array): Promise<CommandResult | null> {
    const { clock, proposalTimeoutMs, replicator } = this.#deps
    const { channel } = replicator
    let [sequence, afterIndex, attemptCount] = [0, 0, 0]
    return this.#requests.run<CommandResult | null>({
      totalMs: proposalTimeoutMs,
      canRepeat: () => channel.memberCount > 1,
      isTakingOver: this.#hooks.isTakingOver,
      attempt: async (attempt) => {
        const { address, canRepeat, isRepeated } = attempt
        if (!canRepeat && address === null) return await this.#hooks.runUntracked(command)
        if (!isRepeated) {
          sequence = this.#sequence += 1
          afterIndex = Math.max(this.#commonIndex, this.#hooks.commonIndex())
          // The time is part of the name of a mixed write. See mixed/hold-ids.ts.
          stampCommand(command, Math.floor(clock.nowMs()))
        }
        const write = { senderId: this.#senderId, sequence, command, term: replicator.term, isRepeated, afterIndex }
        const number = (attemptCount += 1)
        const outcome = await (address === null ? this.#hooks.runTracked(write) : this.#ask(address, write, attempt))
        // The rejection of a mixed write can leave no trace, so another primary may have applied a later attempt.
        return number < attemptCount && outcome !== 'forgotten' && outcome?.ok === false ? 'forgotten' : outcome
      },
    })
  }

  async #ask(address: string, write: TrackedWrite, { timeoutMs }: Attempt): Promise<WriteOutcome> {
    const { channel } = this.#deps.replicator
    const epoch = channel.leadership.epoch
    const answer = await channel.ask(address, { type: 'cache-propose', ...write }, timeoutMs)
    if (answer?.outcome === 'forgotten') return 'forgotten'
    // What an earlier leader says may no longer hold.
    if (answer?.outcome === 'log' && channel.leadership.epoch !== epoch) throw noPrimary()
    if (answer?.outcome === 'log') return null
    if (answer?.errorCode === 'OVERLOADED') throw tooManyCacheWrites()
    if (!answer?.result) throw errorOf(answer?.errorCode)
    this.#commonIndex = answer.commonIndex
    return decodeResult(answer.result)
  }
}
