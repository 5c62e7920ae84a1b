// What the listener knows about each tenant: its connections, what they have done, and how many keys it has.
import type { Clock } from '../../base/clock.ts'
import { RecentMap } from '../../base/recent-map.ts'
import type { ListenerCapacity } from '../../services/admission/connections/connection-capacity.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import { CommandStats } from './command-stats.ts'
import type { Figures } from './command-stats.ts'
import type { TrackedKeys } from './tracked-keys.ts'

/** Tenants whose figures are remembered although they have no connections. */
const IDLE_TENANTS_MAX = 10_000
/** This many entries of statistics count as another tenant. */
const STATS_PER_TENANT = 8
const CONNECTIONS_SHARE_MAX = 0.9
/** Many clients send INFO whenever they connect. So if a tenant has more connections than this, they are counted once a second. */
const COUNTED_AT_ONCE_MAX = 200
/** Counting keys or channels can take long, and many clients send INFO whenever they connect. So a count is reused for this many times its duration. */
const COUNT_REUSE_FACTOR = 50
const COUNT_REUSE_MS_MAX = 60_000
const COUNT_WAIT_MS = 100

interface SlowCount {
  facts: Facts
  /** In monotonic time. Infinity while it is being counted. */
  validUntilMs: number
}

/** Fields of INFO. Those that are undefined are left out. */
export type Facts = Readonly<Record<string, number | string | undefined>>

/** How many connections one tenant can have. The rest is for others. */
export const clientsMaxIn = ({ countMax }: ListenerCapacity): number => Math.ceil(CONNECTIONS_SHARE_MAX * countMax)

export class Tenant<Connection> {
  readonly connections = new Map<number, Connection>()
  /** Created for the first client with tracking. */
  trackedKeys: TrackedKeys | undefined
  /** The highest usage that INFO has shown. */
  readonly peakBytes = { value: 0, cache: 0 }
  /** What each other node has last said about the tenant, by its address. */
  readonly otherFigures = new Map<string, Figures>()
  readonly stats = new CommandStats()
  connectionCount = 0
  /** Connections that were refused, and those that were closed because they did not read their messages. */
  rejectedCount = 0
  droppedCount = 0
  commandCount = 0
  /** The commands in progress that get all their phases. */
  tracedCount = 0
  /** When commands that hold each kind of memory last waited in a queue. */
  readonly queuedUntilMs = { arriving: -Infinity, commands: -Infinity }
  commandsPerSecond = 0
  /** At the last sample. */
  sampledCount = 0
  inputBytes = 0
  outputBytes = 0
  inputBytesPerSecond = 0
  outputBytesPerSecond = 0
  sampledInputBytes = 0
  sampledOutputBytes = 0
  hitCount = 0
  missCount = 0
  readonly #counts = new Map<string, SlowCount>()

  /** Of its connections, since the last sample. */
  recentFigures: Figures | undefined

  figuresOfConnections(count: (all: readonly Connection[]) => Figures): Figures {
    if (this.connections.size <= COUNTED_AT_ONCE_MAX) this.recentFigures = undefined
    return (this.recentFigures ??= count([...this.connections.values()]))
  }

  /** A recent result of `count`. If counting takes long or fails, resolves with the previous one. */
  async recentCount(clock: Clock, name: string, count: () => Promise<Facts>): Promise<Facts> {
    const last = this.#counts.get(name) ?? { facts: {}, validUntilMs: Number.NEGATIVE_INFINITY }
    this.#counts.set(name, last)
    const startedMs = clock.monotonicMs()
    if (startedMs < last.validUntilMs) return last.facts
    last.validUntilMs = Number.POSITIVE_INFINITY
    const { promise, resolve } = Promise.withResolvers<void>()
    const late = clock.after(COUNT_WAIT_MS, resolve)
    const recount = async (): Promise<void> => {
      last.facts = await count().catch(() => last.facts)
      const nowMs = clock.monotonicMs()
      last.validUntilMs = nowMs + Math.min(COUNT_REUSE_FACTOR * (nowMs - startedMs), COUNT_REUSE_MS_MAX)
      late.cancel()
    }
    await Promise.race([recount(), promise])
    return last.facts
  }
}

export class Tenants<Connection extends { readonly id: number }> {
  readonly #connected = new Map<TenantId, Tenant<Connection>>()
  readonly #idle = new RecentMap<TenantId, Tenant<Connection>>(
    IDLE_TENANTS_MAX,
    (_, { stats }) => 1 + Math.floor(stats.size / STATS_PER_TENANT),
  )

  /** Connections that were refused before they could say whose they are. */
  rejectedCount = 0

  get(tenantId: TenantId): Tenant<Connection> | undefined {
    return this.#connected.get(tenantId) ?? this.#idle.get(tenantId)
  }

  connectionsOf(tenantId: TenantId): Iterable<Connection> {
    return this.#connected.get(tenantId)?.connections.values() ?? []
  }

  /** Call this once a second. */
  sample(): void {
    for (const one of this.#connected.values()) {
      ;[one.commandsPerSecond, one.sampledCount] = [one.commandCount - one.sampledCount, one.commandCount]
      ;[one.inputBytesPerSecond, one.sampledInputBytes] = [one.inputBytes - one.sampledInputBytes, one.inputBytes]
      ;[one.outputBytesPerSecond, one.sampledOutputBytes] = [one.outputBytes - one.sampledOutputBytes, one.outputBytes]
      one.recentFigures = undefined
    }
  }

  /** Whether the tenant may have another of the listener's connections. */
  hasRoom(tenantId: TenantId, capacity: ListenerCapacity): boolean {
    return (this.#connected.get(tenantId)?.connections.size ?? 0) < clientsMaxIn(capacity)
  }

  countRejected(tenantId: TenantId): void {
    const tenant = this.get(tenantId) ?? new Tenant()
    tenant.rejectedCount += 1
    if (tenant.connections.size === 0) this.#idle.set(tenantId, tenant)
  }

  enter(tenantId: TenantId, connection: Connection): Tenant<Connection> {
    const tenant = this.get(tenantId) ?? new Tenant()
    this.#idle.delete(tenantId)
    this.#connected.set(tenantId, tenant)
    tenant.connections.set(connection.id, connection)
    tenant.connectionCount += 1
    return tenant
  }

  leave(tenantId: TenantId, connection: Connection): void {
    const tenant = this.#connected.get(tenantId)
    if (tenant?.connections.delete(connection.id) !== true || tenant.connections.size > 0) return
    tenant.commandsPerSecond = tenant.inputBytesPerSecond = tenant.outputBytesPerSecond = 0
    ;[tenant.sampledInputBytes, tenant.sampledOutputBytes] = [tenant.inputBytes, tenant.outputBytes]
    this.#connected.delete(tenantId)
    this.#idle.set(tenantId, tenant)
  }
}
