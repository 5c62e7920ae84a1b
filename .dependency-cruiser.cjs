// The layers. Direction: bin -> node -> {http, dispatch -> executor -> redis} -> services -> cache -> {state, replication} ->
// {raft, storage} -> base.
// `npm run lint` checks these rules.
const only = (name, from, allowed, comment) => ({
  name,
  comment,
  severity: 'error',
  from: { path: `^src/${from}/` },
  to: { path: '^src/', pathNot: [`^src/${from}/`, ...allowed.map((room) => `^src/${room}`)] },
})
const onlyRoomUses = (name, rooms, modules, comment) => ({
  name,
  comment,
  severity: 'error',
  from: { path: '^src/', pathNot: rooms },
  to: { path: modules },
})

/** What redis/ and the layers above it can import. */
const BELOW_REDIS = [
  'base/',
  'contract/',
  'config/',
  'services/',
  'metrics/',
  'peers/',
  'tls/',
  'state/fetching.ts',
  'state/key-events.ts',
  'state/state-reader.ts',
  'state/collection-records.ts',
  'state/string-pieces.ts',
  'state/thread-reader.ts',
  'state/record-ranges.ts',
  'state/tables/lock-table.ts',
  'state/commands/',
  'state/apply/updated.ts',
  'state/database-keys.ts',
  'state/claims.ts',
  'collections/',
]

/** Each can import those before it. */
const REDIS_FOLDERS = ['protocol', 'lua', 'nodes', 'session', 'commands']

const SERVICE_FOLDERS = [
  'requests',
  'admission',
  'parts.ts',
  'streams',
  'access',
  'values',
  'files',
  'maintenance',
  'monitoring',
  'tenants',
  'backup',
]

const STREAM_FOLDERS = ['key-streams.ts', 'events', 'changes']

const oneWay = (room, folders) =>
  folders.map((folder, at) => ({
    name: `${room}-${folder}-layer`,
    severity: 'error',
    comment: `Imports in ${room}/ go one way: ${folders.toReversed().join(' -> ')}.`,
    from: { path: `^src/${room}/${folder}(/|$)` },
    to: { path: `^src/${room}/`, pathNot: `^src/${room}/(${folders.slice(0, at + 1).join('|')})(/|$)` },
  }))

module.exports = {
  forbidden: [
    {
      name: 'no-circular',
      severity: 'error',
      comment: 'Break the cycle, even if it consists only of types: move what both files need into a separate one.',
      from: {},
      to: { circular: true },
    },
    only('base-imports-nothing', 'base', [], 'base/ cannot import other code. Pass what it needs as a parameter.'),
    only('check-layer', 'check', [], 'check/ only evaluates what others have recorded. Pass it plain values.'),
    only(
      'stress-layer',
      'stress',
      ['base/', 'check/', 'client/', 'contract/'],
      'stress/ is an ordinary client of the cluster, and talks to nodes only through the API.',
    ),
    only(
      'raft-imports-only-base',
      'raft',
      ['base/'],
      'raft/ does no I/O. Pass it values, and carry out the effects it returns.',
    ),
    only(
      'storage-layer',
      'storage',
      ['base/'],
      'storage/ only stores bytes. Put code that knows about values or entities in state/.',
    ),
    only(
      'state-layer',
      'state',
      ['base/', 'contract/', 'raft/types.ts', 'storage/'],
      'state/ cannot import replication/, services/ or http/.',
    ),
    only(
      'replication-layer',
      'replication',
      ['base/', 'contract/', 'peers/', 'raft/', 'storage/'],
      'replication/ can use the state only through the interfaces in replication/ports.ts.',
    ),
    {
      name: 'replication-knows-only-types-of-the-contract',
      severity: 'error',
      comment: 'replication/ returns what the API shows, but does not depend on it. Import only types.',
      from: { path: '^src/replication/' },
      to: { path: '^src/contract/', dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'replica-joins-the-rooms',
      severity: 'error',
      comment: 'replica/ connects the other directories of replication/. Pass them what they need as a parameter.',
      from: { path: '^src/replication/(identity|log|membership|pace|proposals|reports|snapshots|transport)/' },
      to: { path: '^src/replication/replica/' },
    },
    {
      name: 'recovery-has-one-entry',
      severity: 'error',
      comment: 'Import recovery/recovery.ts, which lists what the other files offer.',
      from: { path: '^src/', pathNot: '^src/recovery/' },
      to: { path: '^src/recovery/', pathNot: '^src/recovery/recovery.ts$' },
    },
    only(
      'contract-layer',
      'contract',
      ['base/'],
      'contract/ is shared by server and clients. Put only data and pure functions there.',
    ),
    only('config-layer', 'config', ['base/', 'contract/'], 'config/ can import only base/ and contract/.'),
    only(
      'services-layer',
      'services',
      [
        'base/',
        'contract/',
        'config/',
        'cache/',
        'peers/',
        'state/',
        'archive/formats/compression.ts',
        'archive/formats/incoming-backup.ts',
        'archive/writing/location-watch.ts',
        'archive/formats/log-page.ts',
        'archive/formats/spans.ts',
        'archive/catalog/origins.ts',
      ],
      'services/ can use replication only through the interface in peers/replicator.ts.',
    ),
    only(
      'metrics-layer',
      'metrics',
      ['base/', 'contract/'],
      'metrics/ only defines metrics. Update them from the code that measures.',
    ),
    only('logging-layer', 'logging', ['base/'], 'logging/ only implements the interface in base/log.ts.'),
    only(
      'http-layer',
      'http',
      [
        'base/',
        'contract/',
        'config/',
        'services/',
        'metrics/',
        'peers/',
        'tls/',
        'state/state-reader.ts',
        'state/commands/commands.ts',
        'state/database-keys.ts',
      ],
      'http/ only parses requests and sends responses. Put the logic in services/.',
    ),
    only(
      'redis-layer',
      'redis',
      BELOW_REDIS,
      'redis/ only speaks the protocol. Put what HTTP needs as well in services/.',
    ),
    only(
      'executor-layer',
      'executor',
      [...BELOW_REDIS, 'redis/(protocol|lua|nodes|commands)/'],
      'executor/ runs the commands of redis/, and knows nothing about connections.',
    ),
    only(
      'dispatch-layer',
      'dispatch',
      [...BELOW_REDIS, 'redis/', 'executor/'],
      'dispatch/ only chooses how a Redis command runs. Put what HTTP needs as well in services/.',
    ),
    only(
      'collections-layer',
      'collections',
      ['base/', 'contract/', 'state/(collection-records|string-pieces|commands/update-codec).ts'],
      'collections/ only turns collections into records, and back.',
    ),
    ...oneWay('redis', REDIS_FOLDERS),
    ...oneWay('services', SERVICE_FOLDERS),
    ...oneWay('services/streams', STREAM_FOLDERS),
    only(
      'cache-layer',
      'cache',
      ['base/', 'contract/', 'peers/', 'raft/types.ts', 'state/', 'storage/'],
      'cache/ is used by services/, and uses replication only through the interface in peers/replicator.ts.',
    ),
    only(
      'peers-layer',
      'peers',
      ['base/', 'contract/'],
      'peers/ only defines what replication offers, what it carries, and how to ask the leader.',
    ),
    only('tls-layer', 'tls', ['base/', 'config/'], 'tls/ only provides certificates. The listeners use them.'),
    only('client-layer', 'client', ['base/', 'contract/'], 'client/ ships to users, so it cannot import server code.'),
    only(
      'testing-layer',
      'testing',
      ['base/', 'client/', 'contract/'],
      'testing/ starts insid as a process, and is an ordinary client of it.',
    ),
    only(
      'console-layer',
      'console',
      ['base/', 'client/', 'contract/'],
      'console/ is an ordinary app. Put what it needs from the server into client/.',
    ),
    only(
      'cli-layer',
      'cli',
      ['base/', 'contract/', 'client/', 'config/', 'archive/'],
      'cli/ uses client/. It cannot import server code.',
    ),
    only(
      'archive-layer',
      'archive',
      ['base/', 'contract/', 'config/backup-(keys|environment|location).ts'],
      'archive/ stores backups and checks that they are complete, without interpreting them.',
    ),
    only(
      'reconciler-layer',
      'reconciler',
      ['base/', 'contract/', 'client/', 'metrics/'],
      'reconciler/ is an ordinary client of the cluster, and talks to nodes only through the API.',
    ),
    onlyRoomUses(
      'only-reconciler-uses-kubernetes',
      ['^src/reconciler/'],
      '(^|/)node_modules/@kubernetes(/|$)',
      'Only reconciler/ talks to Kubernetes.',
    ),
    onlyRoomUses(
      'only-http-uses-koa',
      ['^src/http/'],
      '(^|/)node_modules/(koa|@koa|koa-websocket)(/|$)',
      'Only http/ imports koa.',
    ),
    onlyRoomUses(
      'only-storage-uses-level',
      ['^src/storage/'],
      '(^|/)node_modules/(level|classic-level|abstract-level)(/|$)',
      'Only storage/ imports level.',
    ),
    onlyRoomUses(
      'only-logging-uses-pino',
      ['^src/logging/'],
      '(^|/)node_modules/(pino|pino-pretty)(/|$)',
      'Only logging/ imports pino.',
    ),
    onlyRoomUses(
      'only-metrics-uses-prom-client',
      ['^src/metrics/'],
      '(^|/)node_modules/prom-client(/|$)',
      'Only metrics/ imports prom-client.',
    ),
  ],
  options: {
    parser: 'swc',
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '^(dist|test|scripts|bench)/' },
    tsPreCompilationDeps: true,
    enhancedResolveOptions: {
      extensions: ['.ts', '.tsx', '.js', '.json'],
      exportsFields: ['exports'],
      conditionNames: ['import', 'require', 'node', 'default', 'types'],
    },
  },
}
