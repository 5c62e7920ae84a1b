// The commands that describe the server. To a client, the server is its own tenant, so they reveal nothing about others. Any
// API key can send them, and sees only what its permissions allow.
import { LIMIT_ROUTES } from '../../contract/entity-routes.ts'
import type { Route } from '../../contract/route.ts'
import { patternsOf, requireAccess } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/caller.ts'
import { databasesOf, permittedKeyCount, storedKeysIn } from '../cluster/stored-keys.ts'
import { integerOf, word } from '../protocol/arguments.ts'
import { RedisError } from '../protocol/errors.ts'
import type { Replies } from '../protocol/reply-writer.ts'
import { COMPATIBLE_VERSION } from '../protocol/version.ts'
import type { RedisConnection } from '../session/connection.ts'
import { routeOf } from './access.ts'
import { acting, planned, served } from './command.ts'
import type { Commands } from './command.ts'
import { SLOWLOG, commandFacts, errorFacts } from './statistics.ts'

const MS_PER_SECOND = 1_000

/** Those that are undefined are left out. */
type Facts = Readonly<Record<string, number | string | undefined>>

export const SERVER_COMMANDS: Commands = {
  INFO: served(-1, info),

  TIME: planned(1, null, (_, { nowMs }) => ({ operations: [], reply: (out) => writeTime(out, nowMs()) })),
  ROLE: served(1, ({ out }) => {
    out.array(3)
    out.bytes('master')
    out.integer(0)
    out.array(0)
  }),
  // A majority already has every acknowledged write. How large that is, is not the tenant's business.
  WAIT: served(3, ({ deps, out }, [, replicaCount, timeout]) => {
    integerOf(replicaCount)
    if (integerOf(timeout) < 0) throw new RedisError('ERR timeout is negative')
    out.integer(deps.replicator.channel.voters.count > 1 ? 1 : 0)
  }),
  SLOWLOG,
  // Every node serves reads and writes.
  READONLY: acting(1, () => {}),
  READWRITE: acting(1, () => {}),
}

function writeTime(out: Replies, nowMs: number): void {
  out.array(2)
  out.bytes(String(Math.floor(nowMs / MS_PER_SECOND)))
  out.bytes(String((nowMs % MS_PER_SECOND) * MS_PER_SECOND))
}

function mayUse(caller: Caller, route: Route): boolean {
  try {
    requireAccess(caller, route)
    return true
  } catch {
    return false
  }
}

/** Only for callers that can ask for the usage of their tenant over HTTP. */
const usageFor = (caller: Caller, facts: Facts): Facts => (mayUse(caller, LIMIT_ROUTES.own) ? facts : {})

/** Of the selected database. */
export function memoryOf({ database: { space }, deps }: RedisConnection, caller: Caller): Facts {
  const { config, reader, services } = deps
  const kind = space === 'value' ? 'diskBytes' : 'memoryBytes'
  return {
    ...usageFor(caller, {
      used_memory: reader.usage(caller.entityId, services.clock.nowMs())[kind],
      maxmemory: reader.entity(caller.entityId)?.limits[kind] ?? 0,
    }),
    maxmemory_policy: space === 'cache' && config.cache.eviction === 'evict' ? 'allkeys-lru' : 'noeviction',
  }
}

async function keyspaceOf({ deps, tenant }: RedisConnection, caller: Caller): Promise<Facts> {
  const lines = databasesOf(deps, caller).map(async (database) => {
    const route = routeOf('count', database.space)
    // The count is shared by all callers of the tenant.
    const seesAll =
      mayUse(caller, route) &&
      requireAccess(caller, route).grants.every(({ rules }) => patternsOf(rules, 'keyPrefixes') === null)
    const count = seesAll
      ? await tenant.keyCount(deps.clock, database, () =>
          permittedKeyCount(storedKeysIn(deps, caller, database, requireAccess(caller, route))),
        )
      : 0
    return [`db${database.number}`, count === 0 ? undefined : `keys=${count},expires=0,avg_ttl=0`] as const
  })
  return Object.fromEntries(await Promise.all(lines))
}

const SECTIONS: Readonly<Record<string, (connection: RedisConnection, caller: Caller) => Facts | Promise<Facts>>> = {
  Server: ({ deps }) => ({
    redis_version: COMPATIBLE_VERSION,
    redis_mode: 'standalone',
    server_name: 'insi',
    insi_version: deps.version,
    insi_node: deps.nodeId,
    uptime_in_seconds: Math.floor((deps.clock.monotonicMs() - deps.startedMs) / MS_PER_SECOND),
  }),
  Clients: ({ tenant }, caller) => ({
    blocked_clients: 0,
    ...usageFor(caller, {
      connected_clients: tenant.connections.size,
      blocked_clients: [...tenant.connections].filter(({ blocked }) => blocked !== null).length,
    }),
  }),
  Memory: memoryOf,
  // Clients wait while `loading` is 1.
  Persistence: () => ({ loading: 0, rdb_bgsave_in_progress: 0, aof_rewrite_in_progress: 0 }),
  Stats: ({ tenant }, caller) =>
    usageFor(caller, {
      total_connections_received: tenant.connectionCount,
      total_commands_processed: tenant.commandCount,
      keyspace_hits: tenant.hitCount,
      keyspace_misses: tenant.missCount,
    }),
  Replication: ({ deps }) => ({
    role: 'master',
    connected_slaves: 0,
    insi_applied_index: deps.replicator.status().appliedIndex,
  }),
  Commandstats: ({ tenant }, caller) => usageFor(caller, commandFacts(tenant.stats)),
  Errorstats: ({ tenant }, caller) => usageFor(caller, errorFacts(tenant.stats)),
  Cluster: () => ({ cluster_enabled: 0 }),
  Keyspace: keyspaceOf,
}

async function info(connection: RedisConnection, [, ...names]: readonly Buffer[]): Promise<void> {
  const caller = await connection.authenticated()
  const wanted = new Set(names.map(word))
  const isAll = wanted.has('ALL') || wanted.has('EVERYTHING')
  const isDefault = wanted.size === 0 || wanted.has('DEFAULT')
  const sections: string[] = []
  for (const [name, factsOf] of Object.entries(SECTIONS)) {
    if (!isAll && !(isDefault && name !== 'Commandstats') && !wanted.has(name.toUpperCase())) continue
    const facts = Object.entries(await factsOf(connection, caller))
    const lines = facts.map(([fact, value]) => (value === undefined ? '' : `${fact}:${value}\r\n`))
    sections.push(`# ${name}\r\n${lines.join('')}`)
  }
  connection.out.bytes(sections.join('\r\n'))
}
