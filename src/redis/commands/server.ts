// The commands that describe the server. To a client, the server is its own tenant, so they reveal nothing about others. Any
// API key can send them, and sees only what its permissions allow.
import { LIMIT_ROUTES } from '../../contract/entity-routes.ts'
import { REDIS_PATTERN_EFFORT_MAX } from '../../contract/limits.ts'
import type { Route } from '../../contract/route.ts'
import { patternsOf, requireAccess } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/caller.ts'
import { DATABASE_COUNT } from '../../state/database-keys.ts'
import { databasesOf, permittedKeyCount, storedKeysIn } from '../cluster/stored-keys.ts'
import { integerOf, word } from '../protocol/arguments.ts'
import { RedisError, wrongCount } from '../protocol/errors.ts'
import { globOf } from '../protocol/glob.ts'
import { COMPATIBLE_VERSION } from '../protocol/version.ts'
import type { RedisConnection, SessionCommand } from '../session/connection.ts'
import { routesOf, writeTime } from './plan.ts'
import { DATA_COMMANDS } from './strings.ts'

const MS_PER_SECOND = 1_000

/** Those that are undefined are left out. */
type Facts = Readonly<Record<string, number | string | undefined>>

const ACCEPT: SessionCommand = { arity: 1, needs: 'nothing', run: ({ out }) => out.status('OK') }

export const SERVER_COMMANDS: Readonly<Record<string, SessionCommand>> = {
  INFO: { arity: -1, needs: 'nothing', run: info },
  CONFIG: { arity: -2, needs: 'nothing', run: config },
  COMMAND: { arity: -1, needs: 'nothing', run: describeCommands },
  // Every node serves reads and writes.
  READONLY: ACCEPT,
  READWRITE: ACCEPT,
  ROLE: {
    arity: 1,
    needs: 'nothing',
    run: ({ out }) => {
      out.array(3)
      out.bytes('master')
      out.integer(0)
      out.array(0)
    },
  },
  // A majority already has every acknowledged write. How large that is, is not the tenant's business.
  WAIT: {
    arity: 3,
    needs: 'nothing',
    run: ({ deps, out }, [, replicaCount, timeout]) => {
      integerOf(replicaCount)
      if (integerOf(timeout) < 0) throw new RedisError('ERR timeout is negative')
      out.integer(deps.replicator.channel.voters.count > 1 ? 1 : 0)
    },
  },
  TIME: {
    arity: 1,
    needs: 'nothing',
    run: ({ deps, out }) => writeTime(out, deps.services.clock.nowMs()),
  },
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
function memoryOf({ context: { space }, deps }: RedisConnection, caller: Caller): Facts {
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
    const route = routesOf(database.space).count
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
  Cluster: () => ({ cluster_enabled: 0 }),
  Keyspace: keyspaceOf,
}

async function info(connection: RedisConnection, [, ...names]: readonly Buffer[]): Promise<void> {
  const caller = await connection.authenticated()
  const wanted = new Set(names.map(word))
  const isAll = wanted.size === 0 || ['ALL', 'DEFAULT', 'EVERYTHING'].some((name) => wanted.has(name))
  const sections: string[] = []
  for (const [name, factsOf] of Object.entries(SECTIONS)) {
    if (!isAll && !wanted.has(name.toUpperCase())) continue
    const facts = Object.entries(await factsOf(connection, caller))
    const lines = facts.map(([fact, value]) => (value === undefined ? '' : `${fact}:${value}\r\n`))
    sections.push(`# ${name}\r\n${lines.join('')}`)
  }
  connection.out.bytes(sections.join('\r\n'))
}

async function config(connection: RedisConnection, [, kind, ...patterns]: readonly Buffer[]): Promise<void> {
  if (word(kind) !== 'GET') throw new RedisError('ERR the configuration cannot be changed with this protocol')
  if (patterns.length === 0) throw new RedisError(wrongCount('config|get'))
  const { maxmemory, maxmemory_policy: policy } = memoryOf(connection, await connection.authenticated())
  const matchers = patterns.map((pattern) => globOf(pattern.toString().toLowerCase()))
  const effort = { left: REDIS_PATTERN_EFFORT_MAX }
  const found = Object.entries({ databases: DATABASE_COUNT, maxmemory, 'maxmemory-policy': policy }).filter(
    ([name, value]) => value !== undefined && matchers.some((matches) => matches(name, effort)),
  )
  connection.out.map(found.length)
  for (const text of found.flat()) connection.out.bytes(String(text))
}

/** The positions of the first and the last key, and the step between keys. Other data commands begin with their only key. */
const KEY_POSITIONS = new Map(
  (
    [
      ['DEL EXISTS MGET TOUCH UNLINK WATCH', [1, -1, 1]],
      ['MSET MSETNX', [1, -1, 2]],
      ['COPY RENAME RENAMENX', [1, 2, 1]],
      ['MEMORY PUBLISH', [0, 0, 0]],
    ] as const
  ).flatMap(([names, positions]) => names.split(' ').map((name) => [name, positions] as const)),
)
/** Categories, tips, specifications of keys, and subcommands. */
const EMPTY_LIST_COUNT = 4

function describeCommands({ deps, out }: RedisConnection, [, kind, ...names]: readonly Buffer[]): void {
  const all = new Map(Object.entries({ ...DATA_COMMANDS, ...deps.sessionCommands }))
  if (word(kind) === 'COUNT') return out.integer(all.size)
  const wanted = word(kind) !== 'INFO' ? [] : names.length > 0 ? names.map(word) : [...all.keys()]
  out.array(wanted.length)
  for (const name of wanted) {
    const command = all.get(name)
    if (command === undefined) {
      out.null()
      continue
    }
    const isData = 'route' in command
    const positions = KEY_POSITIONS.get(name) ?? (isData ? [1, 1, 1] : [0, 0, 0])
    out.array(3 + positions.length + EMPTY_LIST_COUNT)
    out.bytes(name.toLowerCase())
    out.integer(command.arity)
    out.array(isData ? 1 : 0)
    if (isData) out.status(command.route('value', []).kind === 'read' ? 'readonly' : 'write')
    for (const position of positions) out.integer(position)
    for (let count = 0; count < EMPTY_LIST_COUNT; count += 1) out.array(0)
  }
}
