// Logs a recurring failure when it starts, when its reason changes, at regular intervals, and when it ends, instead of every time.
import { messageOf } from '../base/errors.ts'
import type { ReconcilerDeps } from './deps.ts'

const REMINDER_INTERVAL_MS = 60_000
/** If the reason changes more often than this, only the regular reminders are logged. */
const REASONS_MAX = 8
const MS_PER_SECOND = 1_000

export class RepeatedFailure {
  readonly #deps: Pick<ReconcilerDeps, 'clock' | 'log'>
  readonly #what: string
  readonly #reasons = new Set<string>()
  #beganAtMs: number | null = null
  #toldAtMs = 0
  #count = 0

  /** `what` is the first part of the message, for example `cannot reach the lease`. */
  constructor(deps: Pick<ReconcilerDeps, 'clock' | 'log'>, what: string) {
    this.#deps = deps
    this.#what = what
  }

  /** Notes how `attempt` ends. Resolves with undefined if it fails. */
  async note<Result>(attempt: Promise<Result>): Promise<Result | undefined> {
    try {
      const result = await attempt
      this.succeeded()
      return result
    } catch (error) {
      this.failed(messageOf(error))
      return undefined
    }
  }

  failed(reason: string, details: Readonly<Record<string, unknown>> = {}): void {
    const nowMs = this.#deps.clock.monotonicMs()
    this.#beganAtMs ??= nowMs
    this.#count += 1
    const isNew = !this.#reasons.has(reason) && this.#reasons.size < REASONS_MAX
    if (isNew) this.#reasons.add(reason)
    else if (nowMs - this.#toldAtMs < REMINDER_INTERVAL_MS) return
    this.#toldAtMs = nowMs
    this.#deps.log.warn({ ...details, reason, failures: this.#count }, this.#what)
  }

  succeeded(): void {
    if (this.#beganAtMs === null) return
    const forSeconds = Math.round((this.#deps.clock.monotonicMs() - this.#beganAtMs) / MS_PER_SECOND)
    this.#deps.log.info({ what: this.#what, failures: this.#count, forSeconds }, 'recovered from a failure')
    this.#beganAtMs = null
    this.#count = 0
    this.#reasons.clear()
  }
}
