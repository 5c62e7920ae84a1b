// Lets a name lookup outlast the attempt to connect that has started it. The next attempt joins it or gets its answer, so no deadline has to
// be longer than a lookup. Each name then also takes only one or two threads of libuv's pool, which gives lookups at most half of its threads.
import type { LookupFunction } from 'node:net'
import type { Clock } from './clock.ts'
import type { Log, LogFields } from './log.ts'
import { RecentMap } from './recent-map.ts'

/** Only an answer that takes this long is kept. While DNS is fast, a changed address is therefore used at once. */
const SLOW_MS = 1_000
/** How long a slow answer is kept. This must outlast the pause between two attempts to connect. */
const KEPT_MS = 60_000
/** A kept answer is used if the name server has not given a new one by then. */
const REFRESH_MS = 200
const LOG_INTERVAL_MS = 60_000
const NAMES_MAX = 1_024

type Done = Parameters<LookupFunction>[2]

interface Running {
  readonly host: string
  readonly waiting: Set<Done>
  count: number
  /** When the latest lookup has started, and the latest one that has ended. */
  startedMs: number
  answeredMs: number
}

export class NameLookups {
  readonly #resolve: LookupFunction
  readonly #clock: Clock
  readonly #log: Pick<Log, 'warn'> | undefined
  readonly #runningMax: number
  /** By name and options. */
  readonly #running = new Map<string, Running>()
  readonly #slowAnswers = new RecentMap<string, { readonly answer: Parameters<Done>; readonly atMs: number }>(NAMES_MAX)
  readonly #loggedMs = new RecentMap<string, number>(NAMES_MAX)

  /** `runningMax` is for each name. Another lookup starts if the first is slow, because that one may hang although DNS works again. */
  constructor(resolve: LookupFunction, clock: Clock, log?: Pick<Log, 'warn'>, runningMax = 1) {
    this.#runningMax = runningMax
    this.#resolve = resolve
    this.#clock = clock
    this.#log = log
  }

  readonly lookup: LookupFunction = (host, options, done) => {
    const id = JSON.stringify([host, options])
    const nowMs = this.#clock.monotonicMs()
    const running = this.#running.get(id) ?? {
      host,
      waiting: new Set(),
      count: 0,
      startedMs: -Infinity,
      answeredMs: -Infinity,
    }
    const isDue = running.answeredMs === running.startedMs || nowMs - running.startedMs >= SLOW_MS
    if (isDue && running.count < this.#runningMax) this.#start(id, running, options)
    const waiter: Done = (...answer) => {
      if (running.waiting.delete(waiter)) done(...answer)
    }
    running.waiting.add(waiter)
    const kept = this.#slowAnswers.get(id)
    if (kept !== undefined && nowMs - kept.atMs < KEPT_MS)
      this.#clock.after(REFRESH_MS, () => waiter(...kept.answer), { unref: true })
  }

  isAwaited(host: string): boolean {
    return [...this.#running.values()].some((one) => one.host === host && one.waiting.size > 0)
  }

  #start(id: string, running: Running, options: Parameters<LookupFunction>[1]): void {
    const startMs = this.#clock.monotonicMs()
    const { host, waiting } = running
    const finish: Done = (...answer) => {
      const [error] = answer
      const atMs = this.#clock.monotonicMs()
      const durationMs = Math.round(atMs - startMs)
      timer.cancel()
      running.count -= 1
      if (running.count === 0) this.#running.delete(id)
      if (error) this.#warn(host, { error: error.code, durationMs }, 'a DNS lookup has failed')
      if (startMs < running.answeredMs) return
      running.answeredMs = startMs
      if (!error && durationMs >= SLOW_MS) this.#slowAnswers.set(id, { answer, atMs })
      else if (error?.code !== 'EAI_AGAIN') this.#slowAnswers.delete(id)
      for (const done of Array.from(waiting)) done(...answer)
    }
    // A replacement for dns.lookup() may answer synchronously.
    this.#resolve(host, options, (...answer) => queueMicrotask(() => finish(...answer)))
    running.count += 1
    running.startedMs = startMs
    this.#running.set(id, running)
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
