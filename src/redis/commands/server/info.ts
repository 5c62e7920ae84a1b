// INFO. To a client, the server is its own tenant on all nodes. Any API key can send it, and sees only what its permissions allow.
import { machine, totalmem } from 'node:os'
import { isOfTeam, mayList, mayUse, requireAccess } from '../../../services/access/grants.ts'
import type { Caller } from '../../../services/requests/caller.ts'
import { isSharded } from '../../../services/streams/events/binary-topics.ts'
import { databasesOf, permittedKeyCount, storedKeysIn } from '../../nodes/stored-keys.ts'
import { word } from '../../protocol/arguments.ts'
import { COMPATIBLE_VERSION } from '../../protocol/version.ts'
import { clientsOf } from '../../session/all-clients.ts'
import type { Figures } from '../../session/command-stats.ts'
import type { ConnectionDeps, RedisConnection } from '../../session/connection.ts'
import { clientsMaxIn } from '../../session/tenants.ts'
import type { Facts } from '../../session/tenants.ts'
import { routeOf } from '../access.ts'
import { statisticsIn } from './statistics.ts'

const MS_PER_SECOND = 1_000
const SECONDS_PER_DAY = 86_400
/** Many clients send INFO whenever they connect, so a node that hangs must not delay it much. */
const FIGURES_WAIT_MS = 250
/** Finding this out reads several files. */
const SYSTEM_MEMORY_BYTES = Math.min(totalmem(), process.constrainedMemory() || Infinity)

const maySeeStatistics = (caller: Caller): boolean => mayUse(caller, { needs: ['manage'] })
const statisticsFor = (caller: Caller, facts: Facts): Facts => (maySeeStatistics(caller) ? facts : {})

/**
 * The sums of all nodes. One that does not answer keeps its counters, but has no clients. Figures whose names begin with `shared_` count
 * the same things on each node, so the highest is used.
 */
async function figuresOf(connection: RedisConnection): Promise<Figures> {
  const { deps, tenant } = connection
  const { at, here } = clientsOf(connection)
  const others = deps.replicator.channel.otherAddresses().map(async (address) => {
    const answer = await at(address, 'figures', {}, FIGURES_WAIT_MS)
    if (answer !== undefined) tenant.otherFigures.set(address, answer)
    return Object.entries(tenant.otherFigures.get(address) ?? {}).filter(
      ([name]) => answer ?? !/clients|watched|_per_sec$/.test(name),
    )
  })
  const sums = here('figures', {})
  for (const [name, count] of (await Promise.all(others)).flat())
    sums[name] = name.startsWith('shared_') ? Math.max(sums[name] ?? 0, count) : (sums[name] ?? 0) + count
  return sums
}

const only = (pattern: RegExp, figures: Figures): Facts =>
  Object.fromEntries(Object.entries(figures).filter(([name]) => pattern.test(name)))

/** Adds each size once more with a unit. */
function withUnits(sizes: Figures): Facts {
  const facts = Object.entries(sizes).flatMap(([name, sizeBytes]): [string, number | string][] => {
    const power = Math.floor(Math.log2(sizeBytes || 1) / 10)
    return [
      [name, sizeBytes],
      [`${name}_human`, (sizeBytes / 1024 ** power).toFixed(power && 2) + 'BKMGTP'.charAt(power)],
    ]
  })
  return Object.fromEntries(facts)
}

/** Of the selected database. */
export function memoryOf({ database: { space }, deps, tenant }: RedisConnection, caller: Caller): Facts {
  const { config, reader, services } = deps
  const kind = space === 'value' ? 'diskBytes' : 'memoryBytes'
  const usedBytes = reader.usage(caller.tenantId, services.clock.nowMs())[kind]
  tenant.peakBytes[space] = Math.max(tenant.peakBytes[space], usedBytes)
  return {
    ...(isOfTeam(caller) &&
      withUnits({
        used_memory: usedBytes,
        used_memory_rss: usedBytes,
        used_memory_dataset: usedBytes,
        used_memory_peak: tenant.peakBytes[space],
        ...statisticsFor(caller, { total_system_memory: SYSTEM_MEMORY_BYTES }),
        maxmemory: reader.tenant(caller.tenantId)?.limits[kind] ?? 0,
      })),
    maxmemory_policy: space === 'cache' && config.cache.eviction === 'evict' ? 'allkeys-lru' : 'noeviction',
  }
}

async function keyspaceOf({ deps, tenant }: RedisConnection, caller: Caller): Promise<Facts> {
  const lines = databasesOf(deps, caller).map(async (database) => {
    const route = routeOf('count', database.space)
    // The count is shared by all callers of the tenant.
    const seesAll = mayUse(caller, route) && mayList(requireAccess(caller, route), database.number, Buffer.alloc(0))
    const count = async (): Promise<Facts> => {
      const keyCount = await permittedKeyCount(storedKeysIn(deps, caller, database, requireAccess(caller, route)))
      if (keyCount === 0) return {}
      const ttls = await deps.reader.ttls(database, caller.tenantId, deps.services.clock.nowMs())
      const averageMs = Math.round(ttls.sumMs / (ttls.count || 1))
      return {
        [`db${database.number}`]: `keys=${keyCount},expires=${Math.min(keyCount, ttls.count)},avg_ttl=${averageMs}`,
      }
    }
    const isShown = seesAll && !deps.reader.isBeingCounted(database, caller.tenantId)
    return isShown ? tenant.recentCount(deps.clock, database.space + database.number, count) : {}
  })
  return Object.fromEntries((await Promise.all(lines)).flatMap((line) => Object.entries(line)))
}

/** A channel counts once, even if it has subscribers on several nodes. */
async function channelsOf({ deps, tenant }: RedisConnection, { tenantId }: Caller, figures: Figures): Promise<Facts> {
  if (!figures['pubsub_clients'] && !figures['all_clients_subscribed'])
    return { pubsub_channels: 0, pubsub_patterns: 0, pubsubshard_channels: 0 }
  return tenant.recentCount(deps.clock, 'channels', async () => {
    const { channels, patternCount } = await deps.questions.channelCounts(tenantId)
    const shardCount = channels.keys().reduce((sum, topic) => sum + Number(isSharded(topic)), 0)
    return {
      pubsub_channels: channels.size - shardCount,
      pubsub_patterns: patternCount,
      pubsubshard_channels: shardCount,
    }
  })
}

async function statsOf(connection: RedisConnection, caller: Caller, figures: Figures): Promise<Facts> {
  const kbpsOf = (name: string): string => ((figures[name] ?? 0) / 1024).toFixed(2)
  return {
    ...only(/^(total|instantaneous|keyspace|rejected|client)_(?!watched)/, figures),
    instantaneous_input_kbps: kbpsOf('input_bytes_per_sec'),
    instantaneous_output_kbps: kbpsOf('output_bytes_per_sec'),
    expired_keys: (figures['shared_expired_values'] ?? 0) + (figures['expired_cache_entries'] ?? 0),
    evicted_keys: connection.deps.reader.usage(caller.tenantId).evictions,
    ...(await channelsOf(connection, caller, figures)),
    latest_fork_usec: 0,
    total_forks: 0,
  }
}

const uptimeSecondsOf = ({ clock, startedMs }: ConnectionDeps): number =>
  Math.floor((clock.monotonicMs() - startedMs) / MS_PER_SECOND)

/** There are no `figures` for a caller who may not see them. */
type Section = (connection: RedisConnection, caller: Caller, figures: () => Promise<Figures>) => Facts | Promise<Facts>

const SECTIONS: Readonly<Record<string, Section>> = {
  Server: ({ client, deps }) => ({
    redis_version: COMPATIBLE_VERSION,
    redis_mode: 'standalone',
    server_name: 'insi',
    insi_version: deps.version,
    insi_node: deps.nodeId,
    os: `${process.platform} ${machine()}`,
    arch_bits: 64,
    process_id: process.pid,
    tcp_port: client.localAddress.port,
    server_time_usec: Math.floor(deps.services.wallClock.nowMs()) * MS_PER_SECOND,
    uptime_in_seconds: uptimeSecondsOf(deps),
    uptime_in_days: Math.floor(uptimeSecondsOf(deps) / SECONDS_PER_DAY),
  }),
  Clients: async ({ deps }, caller, figures) => ({
    blocked_clients: 0,
    ...only(/^(\w+_clients|clients_\w+|total_watched_keys)$/, await figures()),
    ...statisticsFor(caller, { maxclients: clientsMaxIn(deps.services.capacities.redis) }),
  }),
  Memory: async (connection, caller, figures) => {
    const all = await figures()
    return {
      ...memoryOf(connection, caller),
      ...statisticsFor(caller, {
        used_memory_scripts: all['shared_script_bytes'],
        number_of_cached_scripts: all['shared_script_count'],
        mem_clients_normal: all['mem_clients_normal'],
        // A tenant is charged only for its keys and values.
        mem_fragmentation_ratio: '1.00',
        mem_fragmentation_bytes: 0,
      }),
    }
  },
  // Clients wait while `loading` is 1.
  Persistence: ({ database }) => ({
    loading: 0,
    aof_enabled: Number(database.space === 'value'),
    rdb_bgsave_in_progress: 0,
    rdb_current_bgsave_time_sec: -1,
    rdb_last_bgsave_time_sec: -1,
    aof_rewrite_in_progress: 0,
    aof_last_rewrite_time_sec: -1,
  }),
  Stats: async (connection, caller, figures) =>
    maySeeStatistics(caller) ? statsOf(connection, caller, await figures()) : {},
  Replication: ({ deps }) => ({
    role: 'master',
    connected_slaves: 0,
    insi_applied_index: deps.replicator.status().appliedIndex,
  }),
  Commandstats: async (_connection, _caller, figures) => statisticsIn(await figures(), 'cmdstat_'),
  Errorstats: async (_connection, _caller, figures) => statisticsIn(await figures(), 'errorstat_'),
  Cluster: () => ({ cluster_enabled: 0 }),
  Keyspace: keyspaceOf,
}

export async function info(connection: RedisConnection, [, ...names]: readonly Buffer[]): Promise<void> {
  const caller = await connection.authenticated()
  const wanted = new Set(names.map(word))
  const isAll = wanted.has('ALL') || wanted.has('EVERYTHING')
  const isDefault = wanted.size === 0 || wanted.has('DEFAULT')
  let asked: Promise<Figures> | undefined
  const figures = async (): Promise<Figures> => (maySeeStatistics(caller) ? (asked ??= figuresOf(connection)) : {})
  const sections: string[] = []
  for (const [name, factsOf] of Object.entries(SECTIONS)) {
    if (!isAll && !(isDefault && name !== 'Commandstats') && !wanted.has(name.toUpperCase())) continue
    const facts = Object.entries(await factsOf(connection, caller, figures))
    const lines = facts.map(([fact, value]) => (value === undefined ? '' : `${fact}:${value}\r\n`))
    sections.push(`# ${name}\r\n${lines.join('')}`)
  }
  connection.out.bytes(sections.join('\r\n'))
}
