// Adds the commands of a connection to the metrics, the load of the node, its slow requests and its log.
import { LineBudget } from '../../base/log.ts'
import { RequestTrace, runTraced } from '../../base/request-trace.ts'
import { FAILURE_LINES_PER_SECOND_MAX } from '../../contract/limits.ts'
import { SLOW_REQUEST_MS_MIN } from '../../services/observe/request-history.ts'
import { isServerError } from '../protocol/errors.ts'
import type { RedisConnection } from '../session/connection.ts'
import type { Request } from './request.ts'

export class Meter {
  readonly #connection: RedisConnection
  readonly #failures = new LineBudget(FAILURE_LINES_PER_SECOND_MAX)
  #groupCount = 0
  #startedMs = 0
  #admittedMs = 0
  #durationMs = 0
  #wasSlow = false
  #trace: RequestTrace | null = null
  /** The first of the commands with the same rules that have just succeeded together. They are noted as one. */
  #succeeded: Request | null = null
  #succeededCount = 0

  constructor(connection: RedisConnection) {
    this.#connection = connection
  }

  /** Call this before a command, or before several that run together. */
  begin(): void {
    this.#groupCount += 1
    this.#trace = null
    this.#connection.hasWaited = false
    this.restart()
  }

  restart(): void {
    this.#startedMs = this.#admittedMs = this.#connection.deps.clock.monotonicMs()
  }

  /** Call this if the commands had to wait for their rate limits. */
  onAdmitted(): void {
    this.#admittedMs = this.#connection.deps.clock.monotonicMs()
  }

  /** Following a command into the services is slow, so only those after a slow one get all their phases. */
  traced<Result>(work: () => Promise<Result>): Promise<Result> {
    if (!this.#wasSlow) return work()
    this.#trace = new RequestTrace(this.#connection.deps.clock, 'limiter', this.#startedMs)
    this.#trace.enter('run')
    return runTraced(this.#trace, work)
  }

  /** Call end() after the last command. An error that is already encoded has no `failure`. */
  count(request: Request, isFailed: boolean, failure?: unknown): void {
    const { clock, log, metrics } = this.#connection.deps
    const { name } = request.command
    if (failure !== undefined || request.rules !== this.#succeeded?.rules) this.end()
    this.#durationMs = clock.monotonicMs() - this.#startedMs
    metrics.onCommand(name, isFailed ? 'error' : 'ok', this.#durationMs, this.#connection.hasWaited)
    if (failure === undefined || !isServerError(failure)) {
      this.#succeeded ??= request
      this.#succeededCount += 1
      return
    }
    metrics.onServerError()
    const skipped = this.#failures.take(clock.monotonicMs())
    if (skipped !== null)
      log.warn({ requestId: this.#requestIdOf(name), command: name, err: failure, skipped }, 'command failed')
    this.#note(request, true, 1)
  }

  end(): void {
    if (this.#succeeded !== null) this.#note(this.#succeeded, false, this.#succeededCount)
    this.#succeeded = null
    this.#succeededCount = 0
  }

  #note({ command, rules }: Request, isError: boolean, count: number): void {
    if (rules === null) return
    const { caller, deps } = this.#connection
    const [durationMs, limiter] = [this.#durationMs, this.#admittedMs - this.#startedMs]
    this.#wasSlow = durationMs >= SLOW_REQUEST_MS_MIN
    const trace = this.#wasSlow
      ? (this.#trace ?? { phasesMs: () => ({ limiter, [rules.kind]: durationMs - limiter }) })
      : null
    const requestId = this.#wasSlow ? this.#requestIdOf(command.name) : ''
    deps.services.admission.done(
      rules,
      { status: isError ? 500 : 200, requestId, durationMs, caller, trace },
      isError,
      count,
    )
  }

  #requestIdOf(name: string): string {
    return `redis-${this.#connection.id}-${this.#groupCount}-${name}`
  }
}
