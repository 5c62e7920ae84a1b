// Runs scripts in threads. Each tenant can use one thread at a time, so that an endless script does not block other tenants.
import { Worker } from 'node:worker_threads'
import type { Clock } from '../../base/clock.ts'
import { WAITING_REQUESTS_PER_ENTITY_MAX } from '../../contract/limits.ts'
import { Turns } from '../../services/fairness/turns.ts'
import type { EntityId } from '../../state/commands/commands.ts'
import { RedisError } from '../errors.ts'
import type { ScriptAnswer, ScriptJob } from './script-messages.ts'

const THREADS_MAX = 3
/** A script is ended after this time, even if it takes few steps. */
const SCRIPTS_MS_MAX = 5_000
/** Work for the threads is not divided by entity. */
const ALL = 0

export class ScriptThreads {
  readonly #clock: Clock
  readonly #msMax: number
  readonly #tenants = new Turns({ runningMax: 1, waitingMax: WAITING_REQUESTS_PER_ENTITY_MAX })
  readonly #threads = new Turns({ runningMax: THREADS_MAX, waitingMax: Number.POSITIVE_INFINITY })
  readonly #idle: Worker[] = []
  #isClosed = false

  constructor(clock: Clock, msMax = SCRIPTS_MS_MAX) {
    this.#clock = clock
    this.#msMax = msMax
  }

  /** Rejects with a RedisError if the job takes too long. */
  run(entityId: EntityId, job: ScriptJob): Promise<ScriptAnswer> {
    return this.#tenants.run(entityId, () => this.#threads.run(ALL, () => this.#runNow(entityId, job)))
  }

  close(): void {
    this.#isClosed = true
    for (const thread of this.#idle.splice(0)) void thread.terminate()
  }

  async #runNow(entityId: EntityId, job: ScriptJob): Promise<ScriptAnswer> {
    const thread = this.#idle.pop() ?? (await this.#start())
    const { promise, reject, resolve } = Promise.withResolvers<ScriptAnswer>()
    const late = this.#clock.after(this.#msMax, () =>
      reject(new RedisError(`ERR the script takes too long. The limit is ${this.#msMax} ms`)),
    )
    thread.once('message', resolve).once('error', reject)
    try {
      thread.postMessage({ entityId, job })
      const answer = await promise
      thread.off('error', reject)
      if (this.#isClosed) void thread.terminate()
      else this.#idle.push(thread)
      return answer
    } catch (error) {
      void thread.terminate()
      throw error
    } finally {
      late.cancel()
    }
  }

  /** Resolves when the thread can run scripts. */
  async #start(): Promise<Worker> {
    // Bundles contain the program.
    const thread = new Worker(new URL('./script-thread.ts', import.meta.url), { name: 'scripts' })
    thread.unref()
    await new Promise((resolve, reject) => thread.once('message', resolve).on('error', reject))
    // It may run out of memory at any time.
    thread.once('exit', () => {
      const at = this.#idle.indexOf(thread)
      if (at !== -1) this.#idle.splice(at, 1)
    })
    return thread
  }
}
