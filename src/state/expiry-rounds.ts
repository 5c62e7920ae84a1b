// Decides how fast a leader removes expired records. Requests wait behind each round, so a backlog is removed in small rounds with pauses.
// Rounds grow with the number of new records that have a TTL, so that the removal keeps up with clients.
import { delay } from '../base/clock.ts'
import type { Clock } from '../base/clock.ts'
import type { Command, CommandResult, TenantId } from './commands/commands.ts'
import type { StateMachine } from './state-machine.ts'

/** Shared between all tenants that have expired records. */
const RECORDS_PER_ROUND_MIN = 128
const RECORDS_PER_ROUND_MAX = 2_000
const RECORDS_PER_COMMAND_MIN = 16
const COMMANDS_AT_ONCE_MAX = 100
const PAUSE_MS_MAX = 10

export class ExpiryRounds {
  readonly #clock: Clock
  readonly #state: Pick<StateMachine, 'loaded'>
  #addedCount = 0

  constructor(clock: Clock, state: Pick<StateMachine, 'loaded'>) {
    this.#clock = clock
    this.#state = state
  }

  /** Removes a few records of each tenant, so that one tenant's backlog does not delay the others. Resolves with true if that was all for now. */
  async run(tenantIds: readonly TenantId[], submit: (command: Command) => Promise<CommandResult>): Promise<boolean> {
    const clock = this.#clock
    const startMs = clock.monotonicMs()
    const count = Math.min(RECORDS_PER_ROUND_MAX, RECORDS_PER_ROUND_MIN + 2 * this.#takeAdded())
    const countMax = Math.max(RECORDS_PER_COMMAND_MIN, Math.floor(count / tenantIds.length))
    let isDone = true
    for (let from = 0; from < tenantIds.length; from += COMMANDS_AT_ONCE_MAX) {
      const sweeps = tenantIds
        .slice(from, from + COMMANDS_AT_ONCE_MAX)
        .map((tenantId) => submit({ type: 'expiry.sweep', timeMs: clock.nowMs(), tenantId, countMax }))
      for (const one of await Promise.all(sweeps)) isDone &&= !one.ok || one.done === true || one.removedCount === 0
    }
    const pauseMs = Math.min(PAUSE_MS_MAX, clock.monotonicMs() - startMs)
    if (!isDone && count < RECORDS_PER_ROUND_MAX && pauseMs > 0) await delay(clock, pauseMs)
    return isDone
  }

  /** Since the last round. The counters restart when the state is loaded again. */
  #takeAdded(): number {
    const { expiry, resultExpiry } = this.#state.loaded.tables
    const before = this.#addedCount
    this.#addedCount = expiry.addedCount + resultExpiry.addedCount
    return Math.max(0, this.#addedCount - before)
  }
}
