// Elects one of several reconcilers with a Lease. Only the holder makes changes. Safety does not depend on this: if two were active at the
// same time, Raft would still make one change at a time, and each change names the incarnation that it applies to.
import { delay } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import type { ReconcilerDeps } from './deps.ts'
import { RepeatedFailure } from './repeated-failure.ts'
import type { LeaseView } from './kube.ts'

const DURATION_SECONDS = 15
/** A holder that has not been able to renew its lease for this long stops making changes, well before another one can take over. */
const RENEW_DEADLINE_MS = 10_000
const RETRY_MS = 2_000
const MS_PER_SECOND = 1_000

/** When a version of the Lease was first seen, according to the local clock. The clocks of other machines are not trusted. */
interface LeaseSighting {
  readonly version: string
  readonly seenAtMs: number
}

/** Whether `self` can take or renew the lease now. */
export function mayHold(lease: LeaseView, sighting: LeaseSighting, self: string, nowMs: number): boolean {
  if (lease.holder === null || lease.holder === self) return true
  const durationMs = Math.max(lease.durationSeconds, 1) * MS_PER_SECOND
  return nowMs - sighting.seenAtMs > durationMs
}

type ElectionDeps = Pick<ReconcilerDeps, 'kube' | 'names' | 'self' | 'clock' | 'random' | 'log'>

export class Election {
  readonly #deps: ElectionDeps
  #sighting: LeaseSighting | null = null
  #renewedAtMs = Number.NEGATIVE_INFINITY
  #answeredAtMs = Number.NEGATIVE_INFINITY
  #wasHolder = false
  readonly #unreachable: RepeatedFailure

  constructor(deps: ElectionDeps) {
    this.#deps = deps
    this.#unreachable = new RepeatedFailure(deps, 'cannot reach the lease')
  }

  /** True while this process may make changes. */
  get isHolder(): boolean {
    return this.#deps.clock.monotonicMs() - this.#renewedAtMs < RENEW_DEADLINE_MS
  }

  /** Milliseconds since the last response from Kubernetes. */
  get silenceMs(): number {
    return this.#deps.clock.monotonicMs() - this.#answeredAtMs
  }

  /** Takes part in the election until the signal aborts, and then releases the lease. `onGained` is called each time it is acquired. */
  async run(signal: AbortSignal, onGained: () => void): Promise<void> {
    const { clock, log, random } = this.#deps
    while (!signal.aborted) {
      await this.#unreachable.note(this.#tryToHold())
      const { isHolder } = this
      if (isHolder !== this.#wasHolder) log.info({ isHolder }, isHolder ? 'acquired the lease' : 'lost the lease')
      if (isHolder && !this.#wasHolder) onGained()
      this.#wasHolder = isHolder
      await delay(clock, RETRY_MS + random.int(RETRY_MS / 10), signal).catch(() => undefined)
    }
    await this.#release().catch((error: unknown) =>
      log.warn({ reason: messageOf(error) }, 'could not release the lease'),
    )
  }

  async #tryToHold(): Promise<void> {
    const { clock, kube, names, self } = this.#deps
    const lease = await kube.readLease(names.lease)
    this.#answeredAtMs = clock.monotonicMs()
    if (this.#sighting?.version !== lease.version) {
      this.#sighting = { version: lease.version, seenAtMs: clock.monotonicMs() }
    }
    if (!mayHold(lease, this.#sighting, self, clock.monotonicMs())) return
    const askedAtMs = clock.monotonicMs()
    const isNew = lease.holder !== self
    const now = new Date(clock.nowMs())
    const next = {
      version: lease.version,
      holder: self,
      durationSeconds: DURATION_SECONDS,
      transitions: lease.transitions + (isNew ? 1 : 0),
      acquiredAt: isNew ? now : lease.acquiredAt,
    }
    if (await kube.applyLease(names.lease, next, now)) this.#renewedAtMs = askedAtMs
  }

  /** Allows the next holder to take over without waiting. */
  async #release(): Promise<void> {
    const { clock, kube, names, self } = this.#deps
    this.#renewedAtMs = Number.NEGATIVE_INFINITY
    const lease = await kube.readLease(names.lease)
    if (lease.holder !== self) return
    const free = { ...lease, holder: null, durationSeconds: 1 }
    await kube.applyLease(names.lease, free, new Date(clock.nowMs()))
  }
}
