// Lets a name lookup outlast the attempt to connect that has started it. The next attempt joins it or gets its answer, so no deadline has to
// be longer than a lookup. Each name then also takes only one thread of libuv's pool, which gives lookups at most half of its threads.
import type { LookupFunction } from 'node:net'
import type { Clock } from './clock.ts'
import type { Log, LogFields } from './log.ts'
import { RecentMap } from './recent-map.ts'

/** A faster answer is not kept, so a changed address is used at once. */
const SLOW_MS = 1_000
/** Longer than the pauses between attempts. */
const KEPT_MS = 60_000
const LOG_INTERVAL_MS = 60_000
const NAMES_MAX = 1_024

type Done = Parameters<LookupFunction>[2]

export class NameLookups {
  readonly #resolve: LookupFunction
  readonly #clock: Clock
  readonly #log: Pick<Log, 'warn'> | undefined
  /** By name and options. */
  readonly #running = new Map<string, { readonly host: string; readonly waiting: Done[] }>()
  readonly #slowAnswers = new RecentMap<string, { readonly answer: Parameters<Done>; readonly atMs: number }>(NAMES_MAX)
  readonly #loggedMs = new RecentMap<string, number>(NAMES_MAX)

  constructor(resolve: LookupFunction, clock: Clock, log?: Pick<Log, 'warn'>) {
    this.#resolve = resolve
    this.#clock = clock
    this.#log = log
  }

  readonly lookup: LookupFunction = (host, options, done) => {
    const id = JSON.stringify([host, options])
    const kept = this.#slowAnswers.get(id)
    const ageMs = this.#clock.monotonicMs() - (kept?.atMs ?? -Infinity)
    // Even with a kept answer, because the address may have changed.
    if (ageMs >= SLOW_MS && !this.#running.has(id)) this.#start(id, host, options)
    if (kept !== undefined && ageMs < KEPT_MS) this.#clock.after(0, () => done(...kept.answer))
    else this.#running.get(id)?.waiting.push(done)
  }

  isAwaited(host: string): boolean {
    return [...this.#running.values()].some((one) => one.host === host && one.waiting.length > 0)
  }

  #start(id: string, host: string, options: Parameters<LookupFunction>[1]): void {
    const startMs = this.#clock.monotonicMs()
    const waiting: Done[] = []
    const finish: Done = (...answer) => {
      const [error] = answer
      const atMs = this.#clock.monotonicMs()
      const durationMs = Math.round(atMs - startMs)
      timer.cancel()
      this.#running.delete(id)
      if (!error && durationMs >= SLOW_MS) this.#slowAnswers.set(id, { answer, atMs })
      else this.#slowAnswers.delete(id)
      if (error) this.#warn(host, { error: error.code, durationMs }, 'a DNS lookup has failed')
      for (const done of waiting) done(...answer)
    }
    // A replacement for dns.lookup() may answer synchronously.
    this.#resolve(host, options, (...answer) => queueMicrotask(() => finish(...answer)))
    this.#running.set(id, { host, waiting })
    const onSlow = (): void => this.#warn(host, { waitedMs: SLOW_MS }, 'a DNS lookup is slow')
    const timer = this.#clock.after(SLOW_MS, onSlow, { unref: true })
  }

  #warn(host: string, fields: LogFields, message: string): void {
    const [id, nowMs] = [`${host} ${message}`, this.#clock.monotonicMs()]
    if (nowMs - (this.#loggedMs.get(id) ?? -Infinity) < LOG_INTERVAL_MS) return
    this.#loggedMs.set(id, nowMs)
    this.#log?.warn({ host, ...fields }, message)
  }
}
