// The routes that show administrators the tenants, the load and the audit log, and tenants their own activity. Included in routes.ts.
import { QUEUE_TYPES } from './collection-types.ts'
import { ROLES } from './grant.ts'
import {
  ACTIVITY_COLLECTIONS_MAX,
  ACTIVITY_GROUPS_MAX,
  ACTIVITY_NAME_BYTES_MAX,
  ACTIVITY_ROWS_MAX,
  ITERATE_LIMIT_DEFAULT,
  SLOW_COMMANDS_MAX,
} from './limits.ts'
import { COUNT, OFFSET, optionalField, requiredField, route } from './route.ts'
import type { OutputOf } from './route.ts'
import {
  anything,
  count,
  integer,
  listOf,
  mapOf,
  named,
  nullable,
  nullableList,
  object,
  boolean,
  optional,
  choice,
  quantity,
  string,
  time,
} from './shape.ts'
import type { ValueOf } from './shape.ts'
import { RECORDED_ACCOUNT, ROOT, STORAGE_LIMITS, TENANT_REFERENCE, USAGE, VIEWER } from './tenant-routes.ts'

const TOKEN = string('insi_…')
export const TENANT = object({
  token: named('root_api_key', TOKEN),
  name: string('myapp'),
  aliases: listOf(TOKEN),
  scopeUuid: named('data_scope_uuid', string('<uuid>')),
  keyUuid: string('<uuid>'),
  /** `restoring`: it cannot be used yet. */
  status: choice('active', 'deleting', 'restoring'),
  /** `root`, or the name of an admin's operator key. */
  createdBy: string('root'),
  /** True if the chart, the configuration or admin/api/ensure has declared it. */
  declared: optional(boolean()),
  /** What admin/api/ensure has stored, or else empty. Only for declared tenants. */
  owner: optional(string('')),
  /** What admin/api/ensure has stored, if anything. */
  serviceAccounts: optional(listOf(RECORDED_ACCOUNT)),
  accountNamespaces: optional(listOf(string('shop'))),
  movedFrom: optional(string('shop')),
  /** Only for declared tenants. Nodes of 0.8.0 leave it out, like the three fields above. */
  unlisted: optional(boolean()),
  /** Whether the configuration of this node sets any of its limits. Only for declared tenants. */
  hasConfiguredLimits: optional(boolean()),
  /** The databases that are caches for Redis clients. Only for declared tenants. */
  cacheDatabases: optional(listOf(count(1))),
  /** True if its keys do not work. */
  revoked: optional(boolean()),
  /** While the tenant is being deleted, this is the usage of the remaining data. */
  usage: object({ usage: USAGE, limits: named('max_limits', object(STORAGE_LIMITS)) }),
})
export type EntityInsight = ValueOf<typeof TENANT>

/** Operations per second across the whole cluster, by kind. */
export const OPERATION_RATES = object({
  values: named('op_vs', quantity),
  cache: named('op_cache', quantity),
  events: named('op_events', quantity),
  subscribers: named('op_subscribers', quantity),
  blobs: named('op_blobs', quantity),
  system: named('op_system', quantity),
})
export type OperationRates = ValueOf<typeof OPERATION_RATES>

export const INSIGHT = {
  entity: route('read', VIEWER, {
    name: 'admin.insight.entity',
    path: '/admin/insight/entity',
    reveals: 'keys',
    fields: [requiredField('root_api_key', 'token', TENANT_REFERENCE)],
    output: object({ entity: TENANT }),
    errors: ['API_KEY_NOT_FOUND', 'KEY_IS_ALIAS', 'ENTITY_AMBIGUOUS'],
    meaning: 'Looks up a tenant. Operator keys get the IDs of its API keys instead of the keys.',
  }),
  entities: route('read', VIEWER, {
    name: 'admin.insight.entities',
    path: '/admin/insight/entities',
    reveals: 'keys',
    fields: [OFFSET, { ...COUNT, meaning: 'Maximum number to return. 0 or absent returns all, at most 10000.' }],
    output: object({ entities: nullableList(TENANT), nextOffset: nullable(count(10_000)) }),
    meaning:
      'Lists all tenants except root, sorted by key UUID. `entities` is null if there are none. `next_offset` is null if there are no more. A ' +
      'deleted tenant stays in the list with the status `deleting` and its remaining usage until all of its data is gone.',
  }),
  entityByAlias: route('read', VIEWER, {
    name: 'admin.insight.entityByAlias',
    path: '/admin/insight/entity_by_alias',
    reveals: 'keys',
    fields: [requiredField('alias', 'token', 'The alias to look up, or its ID.')],
    output: object({ entity: TENANT }),
    errors: ['ALIAS_NOT_FOUND'],
    meaning: 'Looks up the tenant that an alias belongs to.',
  }),
  operations: route('node', VIEWER, {
    name: 'admin.metrics.ops',
    path: '/admin/metrics/ops',
    output: OPERATION_RATES,
    meaning: 'Operations per second across the whole cluster, measured over the last second.',
  }),
} as const

export const LOADED_ACCOUNTS = route('node', ROOT, {
  name: 'admin.serviceAccounts',
  countedAs: 'admin.overview',
  path: '/admin/service-accounts',
  output: object({ nodeId: string('node0'), sha256: nullable(string('9f86d081…')) }),
  meaning: 'The digest of the `service-accounts.json` that this node uses, or null if it uses none.',
})

/** An administrative change, and who made it. */
const AUDIT_RECORD = object({
  /** The log index of the change. */
  id: count(1234),
  time,
  action: string('key.delete'),
  /** Whose keys, limits or data have changed. Null for the cluster. */
  entity: nullable(string('myapp')),
  /** What has changed: the name or ID of a key, a prefix, or a member. */
  target: nullable(string('billing')),
  details: mapOf(anything),
  /** The key that made the request. Null for a command on the node's machine, such as `insid restore`, for a node that joins by itself, and for a declaration in the configuration. */
  by: nullable(
    object({
      kind: choice('root', 'entity', 'alias', 'key'),
      entity: string('myapp'),
      /** Empty for keys without a name: the root key, the tenant's own key and aliases. For a ServiceAccount, its name. */
      key: string('deployment'),
      keyId: nullable(string('insi_AY7qX3…')),
      /** Only for an operator key. */
      role: optional(choice(...ROLES)),
      /** `console` if root has acted for a tenant there. `token` if the request had a token that the key has signed, or that of a ServiceAccount. */
      via: optional(choice('console', 'token')),
    }),
  ),
  address: nullable(string('192.0.2.1')),
  requestId: nullable(string('8f14e45f-1')),
  nodeId: string('node0'),
})
export type AuditEntry = ValueOf<typeof AUDIT_RECORD>

export const AUDIT = route('read', VIEWER, {
  name: 'admin.audit',
  path: '/admin/audit',
  fields: [
    optionalField('entity', 'name', 'Only changes to the tenant with this name.'),
    optionalField('search', 'name', 'Only changes to tenants whose names contain this text, in upper or lower case.'),
    optionalField('action', 'name', 'Only this action, such as `key.delete`, or this kind of action, such as `key`.'),
    optionalField('max_age_ms', 'ttl', 'Only changes made within this many milliseconds.'),
    optionalField('after', 'revision', 'The `next` of the previous page.'),
    COUNT,
  ],
  output: object({ records: listOf(AUDIT_RECORD), next: nullable(count(1234)) }),
  meaning:
    'Lists administrative changes and who made them, newest first. `next` is null on the last page. See [Audit log](API-REFERENCE.md#audit-log).',
})

/** Their handlers also call requireEverything() or requireMonitor(). They work while a tenant is at its rate limit. */
const ACTIVITY = {
  listener: 'public',
  auth: 'any',
  keyLimiter: 'none',
  addressLimiter: 'system',
  needs: ['read'],
} as const
const FOR_READERS = 'Needs an API key or a ServiceAccount that may read everything. Signed tokens are refused.'
const ROWS = {
  ...COUNT,
  meaning: `Maximum number to return. Default ${ITERATE_LIMIT_DEFAULT} (also for 0), at most ${ACTIVITY_ROWS_MAX}.`,
}
/** The nodes that did not answer in time, or whose release is too old. */
const SILENT_NODES = listOf(string('node2'))
const KEY_SPACE = choice('value', 'cache')
/** Present if the key is not text. */
const KEY_ENCODING = optional(choice('base64'))

const LONG_COLLECTION = object({
  key: string('bull:emails:wait'),
  keyEncoding: KEY_ENCODING,
  space: KEY_SPACE,
  db: count(),
  type: choice(...QUEUE_TYPES),
  members: count(1200),
  /** How much `members` has changed in the last minute. Null in the first seconds in which the node knows the key. */
  growthPerMinute: nullable(integer(300)),
  /** It keeps growing, unlike one that was filled once. */
  isGrowing: named('growing', boolean()),
  /** The node has seen it shrink repeatedly, as a queue with workers does. */
  isConsumed: named('consumed', boolean()),
  /** The consumer groups of a stream, as in XINFO GROUPS. Bytes of a name that are not text are escaped. */
  groups: listOf(object({ name: string('workers'), lag: count(), pending: count(), consumers: count() })),
  /** Includes the groups that are not listed. */
  groupCount: count(1),
})
export type LongCollection = ValueOf<typeof LONG_COLLECTION>

export const COLLECTIONS = route('read', ACTIVITY, {
  name: 'activity.collections',
  countedAs: 'limits',
  path: '/activity/collections',
  fields: [{ ...COUNT, meaning: `Maximum number to return. Default and at most ${ACTIVITY_COLLECTIONS_MAX}.` }],
  output: object({ collections: listOf(LONG_COLLECTION) }),
  meaning:
    "Lists the tenant's longest lists, sorted sets and streams in all databases, longest first. `growth_per_minute` is the change in the " +
    'last minute. It can be null for five seconds after the node has started or first seen the key. ' +
    '`growing` is true if it keeps growing, and false if it was filled only once. ' +
    '`consumed` is true once the node has seen it shrink repeatedly. A stream has the first ' +
    `${ACTIVITY_GROUPS_MAX} of its \`group_count\` consumer groups, as in \`XINFO GROUPS\`. The list ends early after 64 KiB of keys, and ` +
    `while the node searches a very large tenant for the shorter ones. ${FOR_READERS}`,
})

const CONNECTED_CLIENT = object({
  node: string('node0'),
  /** Unique on its node. For a Redis connection, it is the CLIENT ID. */
  id: count(7),
  protocol: choice('redis', 'http', 'websocket'),
  address: string('192.0.2.1:50312'),
  /** From CLIENT SETNAME, or empty. */
  name: string('worker'),
  /** Only for a ServiceAccount. */
  account: optional(string('system:serviceaccount:shop:api')),
  /** From CLIENT SETINFO or the User-Agent, or empty. */
  library: string('ioredis 5.4.1'),
  db: nullable(count()),
  ageSeconds: count(3600),
  /** Since the client last sent something. */
  idleSeconds: count(2),
  /** For a stream over HTTP, the name of its route. */
  lastCommand: string('BZPOPMIN'),
  state: choice('ready', 'blocked', 'subscribed', 'watching', 'transaction', 'monitoring'),
})
export type ConnectedClient = ValueOf<typeof CONNECTED_CLIENT>

const SLOW_COMMAND = object({
  node: string('node0'),
  /** When it ended. */
  timeMs: count(1_767_323_045_678),
  durationMs: quantity,
  /** The duration without the time spent waiting. 0 for brief commands. */
  runningMs: quantity,
  /** A Redis command, or the name of a route. */
  command: string('EVALSHA'),
  /** The first one, or the prefix of a request. */
  key: nullable(string('bull:emails:wait')),
  keyEncoding: KEY_ENCODING,
  space: nullable(KEY_SPACE),
  db: nullable(count()),
  /** Its SHA-1 hash. */
  script: nullable(string('<sha1>')),
  /** The first line of the comment that it begins with. Only for API keys with the permission `manage`. */
  scriptName: nullable(string('Move next job to be processed')),
  address: string('192.0.2.1'),
  clientName: string('worker'),
})
export type SlowCommand = ValueOf<typeof SLOW_COMMAND>

/** The slow commands with the same script, or else with the same name. */
export const SLOW_GROUP = object({
  count: count(3),
  totalRunningMs: quantity,
  longestRunningMs: quantity,
  /** For other commands, the disk, other nodes or rate limits. */
  longestWaitingMs: quantity,
  /** The one that has run longest, or else the slowest. */
  example: SLOW_COMMAND,
})
export type SlowGroup = ValueOf<typeof SLOW_GROUP>

const HOT_KEY = object({
  key: string('user:7'),
  keyEncoding: KEY_ENCODING,
  space: KEY_SPACE,
  db: count(),
  readsPerSecond: quantity,
  writesPerSecond: quantity,
})
export type HotKey = ValueOf<typeof HOT_KEY>

export const TRAFFIC = {
  clients: route('node', ACTIVITY, {
    name: 'activity.clients',
    countedAs: 'limits',
    path: '/activity/clients',
    fields: [ROWS],
    output: object({ clients: listOf(CONNECTED_CLIENT), count: count(1), silentNodes: SILENT_NODES }),
    meaning:
      "Lists the tenant's Redis connections and streams on all nodes, most recently active first. `count` is the number of all of them. " +
      `\`silent_nodes\` did not answer. ${FOR_READERS}`,
  }),
  slow: route('node', ACTIVITY, {
    name: 'activity.slow',
    countedAs: 'limits',
    path: '/activity/slow',
    fields: [ROWS],
    output: object({ commands: listOf(SLOW_COMMAND), groups: listOf(SLOW_GROUP), silentNodes: SILENT_NODES }),
    meaning:
      `Lists the tenant's Redis commands and HTTP requests that took at least 100 ms, slowest first. ` +
      `Those of the last five minutes come before older ones. Each node remembers ${SLOW_COMMANDS_MAX}. ` +
      '`running_ms` is the part of `duration_ms` in which a command has not waited. `groups` adds them up by script or name, and ' +
      'begins with the cause: the group with the longest run. ' +
      '`key` is the first key or the prefix. `script_name` is the comment that a script begins with, and needs the permission `manage`. ' +
      FOR_READERS,
  }),
  hotKeys: route('node', ACTIVITY, {
    name: 'activity.hotKeys',
    countedAs: 'limits',
    path: '/activity/hot-keys',
    fields: [ROWS],
    output: object({ keys: listOf(HOT_KEY), windowSeconds: count(45), silentNodes: SILENT_NODES }),
    meaning:
      "Lists the tenant's most used keys on all nodes, hottest first. The rates are estimated from samples of the last `window_seconds`. " +
      `Keys are cut off after ${ACTIVITY_NAME_BYTES_MAX} bytes. ${FOR_READERS}`,
  }),
} as const

/** What answers those routes for one tenant. */
export type ActivityReports = {
  readonly [Name in keyof typeof TRAFFIC]: (limit: number) => Promise<OutputOf<(typeof TRAFFIC)[Name]>>
}

export const MONITOR = route('node', ACTIVITY, {
  name: 'activity.monitor',
  countedAs: 'limits',
  path: '/activity/monitor',
  methods: ['GET'],
  answer: 'an event stream. The request needs Accept: text/event-stream',
  produces: 'text/event-stream',
  errors: ['INVALID_PARAMETER', 'COMMAND_FAILED'],
  meaning:
    'Sends `"OK"`, and then a line of Redis\'s `MONITOR` for each command of the tenant on any node. Needs an API key that may read everything.',
})
