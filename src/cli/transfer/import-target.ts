// The tenant that `import` writes to, as it was when the import began. Once it is restored or gets other caches, every request fails.
import { buffer } from 'node:stream/consumers'
import { systemClock } from '../../base/clock.ts'
import { InsiClient } from '../../client/client.ts'
import { ClientError } from '../../client/errors.ts'
import { runOneRedis } from '../../client/redis.ts'
import type { HttpClient } from '../../client/transport/http.ts'
import { GENERATION_HEADER } from '../../contract/route.ts'
import { PING } from '../../contract/tenant-routes.ts'
import { RedisDatabases } from '../actions/redis-databases.ts'
import type { ImportedEntry } from './import-entry.ts'

export class Target {
  readonly http: HttpClient
  readonly insi: InsiClient
  readonly databases: RedisDatabases
  readonly signal: AbortSignal
  /** The server's time when the monotonic clock was 0. */
  readonly #startMs: number

  static async open(http: HttpClient, signal: AbortSignal): Promise<Target> {
    const answer = await http.withHeaders({ [GENERATION_HEADER]: '*' }).open(PING, {}, { signal })
    await buffer(answer)
    const generation = String(answer.headers[GENERATION_HEADER.toLowerCase()])
    // A sample is late by the time that its request took to arrive, so the earliest one is the best.
    const startMs = Math.min(await startMsOf(http, signal), await startMsOf(http, signal))
    return new Target(http.withHeaders({ [GENERATION_HEADER]: generation }), startMs, signal)
  }

  private constructor(http: HttpClient, startMs: number, signal: AbortSignal) {
    this.http = http
    this.insi = new InsiClient(http)
    this.databases = new RedisDatabases(http)
    this.signal = signal
    this.#startMs = startMs
  }

  /** The server's time. This computer's clock may be wrong. */
  readonly nowMs = (): number => Math.ceil(this.#startMs + systemClock.monotonicMs())

  readonly hasExpired = ({ expiresMs }: Pick<ImportedEntry, 'expiresMs'>): boolean =>
    expiresMs !== undefined && expiresMs <= this.nowMs()

  /** The TTL to send now. An entry can wait a long time for its batch. */
  ttlOf({ expiresMs, ttlMs }: ImportedEntry): number | undefined {
    return expiresMs === undefined ? ttlMs : Math.max(1, expiresMs - this.nowMs())
  }

  /** Rejects with GENERATION_CHANGED, like any other request. */
  async requireUnchanged(signal = this.signal): Promise<void> {
    await this.http.ask(PING, {}, { signal })
  }
}

/** The Date header has no milliseconds, and is not converted like expiration times if the cluster's time is ahead. */
async function startMsOf(http: HttpClient, signal: AbortSignal): Promise<number> {
  const sentMs = systemClock.monotonicMs()
  const [seconds, microseconds] = (await runOneRedis(http, ['TIME'], { signal })) as [string, string]
  return Number(seconds) * 1_000 + Number(microseconds) / 1_000 - sentMs
}

export const isChange = (error: unknown): boolean => error instanceof ClientError && error.code === 'GENERATION_CHANGED'
