// Watches the cache entries of a tenant. It often moves to another node, and resumes after the last revision that it has heard of.
import { delay } from '../../../src/base/clock.ts'
import { InsiError } from '../../../src/base/errors.ts'
import type { Services } from '../../../src/services/services.ts'
import type { SimNode } from '../world/sim-node.ts'
import type { Tenant } from './tenant.ts'

const STAY_MS_MAX = 1_000
const POLL_MS = 50

interface Frame {
  readonly revision: number
  readonly changes: readonly { readonly key: string; readonly value: string | null }[]
}

export class CacheWatcher {
  readonly #tenant: Tenant
  readonly #onChange: (key: string, value: string | null) => void
  #lossCount = 0
  /** Null if the next watch cannot resume. */
  #revision: number | null = null
  /** Of the newest change. */
  heardRevision = 0
  /** It has missed no change since then. */
  sinceMs = Number.POSITIVE_INFINITY
  /** The last value of each key that has changed since then. */
  readonly heard = new Map<string, string | null>()

  constructor(tenant: Tenant, onChange: (key: string, value: string | null) => void = () => {}) {
    this.#tenant = tenant
    this.#onChange = onChange
    tenant.repeat(1, POLL_MS, (node, services) =>
      this.#watch(node, services, () => delay(tenant.world.clock, tenant.random.int(STAY_MS_MAX))),
    )
  }

  /** Call this after the last write. Resolves when the watcher has heard of all changes. */
  catchUp(): Promise<void> {
    return this.#tenant.succeed(async (node, services) => {
      let isDone = false
      await this.#watch(node, services, async (caughtUpTo) => {
        await delay(this.#tenant.world.clock, POLL_MS)
        isDone = caughtUpTo() !== null
      })
      return isDone || null
    })
  }

  async #watch(node: SimNode, services: Services, stay: (caughtUpTo: () => number | null) => Promise<void>) {
    const tenant = this.#tenant
    const { lossCount } = tenant
    if (lossCount !== this.#lossCount) this.#revision = null
    this.#lossCount = lossCount
    const request = { space: 'cache', prefixes: [Buffer.alloc(0)], since: this.#revision } as const
    const admission = await services.watches.admit(tenant.caller, request).catch((error: unknown) => {
      // After a loss, the revision means nothing.
      const isTooOld = error instanceof InsiError && error.code === 'WATCH_TOO_OLD'
      if (!isTooOld && tenant.lossCount === lossCount) throw error
      this.#revision = null
    })
    if (admission === undefined || node.services !== services) return
    if (request.since !== null) tenant.world.trace.reach('cache watch resumed')
    let isFirst = true
    const watch = admission.attach({
      send: ({ json }, onSent) => {
        const frame = JSON.parse(json.toString()) as Frame
        if (isFirst && request.since === null) this.#begin(frame)
        else if (!isFirst && tenant.lossCount === lossCount) this.#take(frame)
        isFirst = false
        tenant.world.clock.after(1, () => node.services === services && node.run(onSent))
      },
      close: () => {},
    })
    await stay(() => watch.caughtUpTo())
    if (node.services === services) watch.close({ code: 1000, reason: 'left' })
  }

  #begin({ revision }: Frame): void {
    this.#revision = revision
    this.sinceMs = this.#tenant.world.clock.monotonicMs()
    this.heard.clear()
  }

  #take({ changes, revision }: Frame): void {
    if (revision <= (this.#revision ?? 0))
      this.#tenant.world.trace.violate(`a watcher has heard of revision ${revision} after ${this.#revision}`)
    this.#revision = revision
    this.heardRevision = revision
    for (const { key, value } of changes) {
      this.heard.set(key, value)
      this.#onChange(key, value)
    }
  }
}
