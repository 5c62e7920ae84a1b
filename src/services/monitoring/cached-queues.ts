// Warns about tenants that keep a queue in a cache, where its jobs can be evicted or lost.
import { RecentMap } from '../../base/recent-map.ts'
import type { NodeProblems } from '../../contract/node-routes.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { Parts } from '../parts.ts'

const QUEUES_MAX = 1_000
const SHOWN_MAX = 20
/** A warning ends this long after the last command of a worker. */
const REMEMBERED_MS = 24 * 60 * 60 * 1_000
const CURE =
  'Move the queue to a durable database such as 0. Or make its database durable with `insic settings set --cache-databases` or `cacheDatabases`.'

interface Seen {
  readonly tenantId: TenantId
  readonly number: number
  readonly sinceMs: number
  lastMs: number
}

export class CachedQueues {
  readonly #deps: Parts<'clock' | 'log' | 'reader'>
  readonly #seen = new RecentMap<string, Seen>(QUEUES_MAX)

  constructor(deps: Parts<'clock' | 'log' | 'reader'>) {
    this.#deps = deps
  }

  /** Call this when a worker asks for a job in a database that is a cache. */
  note(tenantId: TenantId, number: number): void {
    const [id, nowMs] = [`${tenantId} ${number}`, this.#deps.clock.nowMs()]
    const known = this.#seen.get(id)
    if (known !== undefined && this.#isCurrent(known)) known.lastMs = nowMs
    else {
      this.#seen.set(id, { tenantId, number, sinceMs: nowMs, lastMs: nowMs })
      const tenant = this.#deps.reader.tenant(tenantId)?.name
      this.#deps.log.warn(
        { entity: tenant, database: number, hint: CURE },
        'a queue is in a cache, which can lose its jobs',
      )
    }
  }

  problems(): NodeProblems['problems'] {
    const current = this.#seen.entries().filter(([, one]) => this.#isCurrent(one))
    return Array.from(current.take(SHOWN_MAX), ([, { tenantId, number, sinceMs }]) => ({
      check: 'queues',
      text: `${this.#deps.reader.tenant(tenantId)?.name ?? ''} has a queue in database ${number}, which is a cache and can lose its jobs`,
      since: new Date(sinceMs).toISOString(),
      runbook: '',
      cure: CURE,
    }))
  }

  #isCurrent({ tenantId, lastMs, number }: Seen): boolean {
    const { clock, reader } = this.#deps
    const isCache =
      reader.tenant(tenantId)?.status === 'active' && reader.databaseOf(tenantId, number).space === 'cache'
    return isCache && clock.nowMs() - lastMs < REMEMBERED_MS
  }
}
