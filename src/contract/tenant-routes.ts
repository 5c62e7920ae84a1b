// The routes for tenants: their keys and aliases, usage and limits. Included in the table in routes.ts.
import { TENANT_ACCOUNTS_MAX } from './limits.ts'
import { optionalField, requiredField, route } from './route.ts'
import type { OutputOf } from './route.ts'
import {
  absentOrNull,
  always,
  count,
  boolean,
  integer,
  listOf,
  named,
  nullable,
  nullableList,
  object,
  choice,
  optional,
  string,
  time,
} from './shape.ts'
import type { Shape, ValueOf } from './shape.ts'

export const TENANT_ROUTE = { listener: 'public', auth: 'any', keyLimiter: 'none', addressLimiter: 'system' } as const
export const ROOT = { ...TENANT_ROUTE, listener: 'private', auth: 'root' } as const
export const ADMIN = { ...ROOT, role: 'admin' } as const
export const VIEWER = { ...ROOT, role: 'viewer' } as const

export const USAGE = object({
  diskBytes: named('bytes_on_disk', count()),
  memoryBytes: named('bytes_in_memory', count()),
  /** Events published in the current 24-hour window. */
  events: named('events_emitted', count()),
  /** Open subscriptions on all nodes. */
  subscribers: count(),
  /** Includes aliases, but neither the tenant's own key nor replaced ones. */
  apiKeys: optional(count()),
})
const storageLimits = <Of extends Shape>(limit: Of) => ({
  diskBytes: named('bytes_on_disk', limit),
  memoryBytes: named('bytes_in_memory', limit),
  eventsPerDay: named('events_emitted', limit),
  subscribers: limit,
  apiKeys: limit,
})
const allLimits = <Of extends Shape>(limit: Of) => ({
  ...storageLimits(limit),
  dataRequestsPerSecond: named('rate_per_second_data_limit', limit),
  eventRequestsPerSecond: named('rate_per_second_event_limit', limit),
})
/** Null means unlimited. */
const LIMIT = absentOrNull(integer())
export const STORAGE_LIMITS = storageLimits(LIMIT)
const LIMITS = object(allLimits(LIMIT))
export type Limits = ValueOf<typeof LIMITS>
/** Limits that are absent do not change. Null means unlimited. */
export const LIMIT_CHANGES = object(allLimits(optional(nullable(integer()))))

export const USAGE_AND_LIMITS_MEMBERS = { usage: USAGE, limits: named('max_limits', LIMITS) } as const
export const USAGE_AND_LIMITS = object(USAGE_AND_LIMITS_MEMBERS)
export type UsageAndLimits = ValueOf<typeof USAGE_AND_LIMITS>

const LIMIT_EFFECTS = [
  ['diskBytes', 'diskBytes', 'bytes on disk', 'Writes that add data are refused'],
  ['memoryBytes', 'memoryBytes', 'bytes of cache', 'The next write to the cache evicts entries, or is refused'],
  ['eventsPerDay', 'events', 'events today', 'New events are refused'],
  ['subscribers', 'subscribers', 'subscribers', 'New subscribers are refused'],
  ['apiKeys', 'apiKeys', 'API keys', 'New API keys are refused'],
] as const

/** A warning for each of the limits that is below the usage. */
export function limitWarnings(
  limits: ValueOf<typeof LIMIT_CHANGES>,
  usage: UsageAndLimits['usage'] | undefined,
): string[] {
  return LIMIT_EFFECTS.flatMap(([limitName, usageName, what, effect]) => {
    const [limit, used] = [limits[limitName] ?? Infinity, usage?.[usageName] ?? 0]
    return used > Math.max(limit, 0) ? `The limit of ${limit} is below the usage of ${used} ${what}. ${effect}.` : []
  })
}

export const TENANT_REFERENCE =
  'The name of the tenant, its key UUID, its data scope UUID, its API key, or the ID of that key.'
const TOKEN = string('insi_…')
const DONE = always('status', 'ok')

export const PING = route('node', TENANT_ROUTE, {
  name: 'ping',
  role: 'viewer',
  needs: [],
  path: '/ping',
  output: object({
    entity: string('root'),
    leader: string('127.0.0.1:7000'),
    badgeId: named('node-badge-id', string('<uuid>')),
    status: choice('ok'),
    uptime: string('2m53.8s'),
  }),
  meaning:
    'Checks that an API key is valid and shows which node answered. All values are strings. `leader` is empty if there is no leader, and in responses to [API keys with permissions](../API.md#api-keys-with-permissions).',
})

export const ALIASES = {
  add: route('write', TENANT_ROUTE, {
    name: 'alias.set',
    path: '/alias/set',
    reveals: 'keys',
    methods: ['GET', 'POST'],
    audited: true,
    output: object({ alias: TOKEN }),
    errors: ['ALIAS_OF_ROOT', 'ALIAS_OF_ALIAS', 'ALIAS_LIMIT_REACHED'],
    meaning: 'Creates another API key for the caller. It shares the same data and limits.',
  }),
  delete: route('write', TENANT_ROUTE, {
    name: 'alias.delete',
    path: '/alias/delete',
    audited: true,
    fields: [requiredField('alias', 'token', 'The alias to delete, or its ID.')],
    output: DONE,
    errors: ['ALIAS_DELETE_BY_ALIAS', 'ALIAS_NOT_OWNED', 'ALIAS_NOT_FOUND'],
    meaning: "Deletes one of the caller's aliases.",
  }),
  list: route('read', TENANT_ROUTE, {
    name: 'alias.list',
    path: '/alias/list',
    reveals: 'keys',
    output: object({ aliases: nullableList(TOKEN) }),
    meaning:
      "Lists the caller's aliases. When called with an alias, lists all aliases of its parent key. A key that was replaced sees none that outlast it. `aliases` is null if there are none.",
  }),
} as const

export const LIMIT_ROUTES = {
  get: route('read', VIEWER, {
    name: 'admin.limits.get',
    path: '/admin/limits/get',
    fields: [requiredField('api_key', 'token', `${TENANT_REFERENCE} Or the root key.`)],
    output: USAGE_AND_LIMITS,
    errors: ['INVALID_TARGET_KEY', 'API_KEY_NOT_FOUND', 'ENTITY_AMBIGUOUS'],
    meaning: 'Returns the usage and limits of any key.',
  }),
  set: route('write', ADMIN, {
    name: 'admin.limits.set',
    path: '/admin/limits/set',
    audited: true,
    fields: [
      requiredField('api_key', 'token', `${TENANT_REFERENCE} Or the root key.`),
      {
        name: 'limits',
        type: 'limits',
        shape: LIMIT_CHANGES,
        required: true,
        meaning: 'The limits to change. null removes a limit, and limits that are left out keep their values.',
      },
    ],
    output: DONE,
    errors: ['INVALID_TARGET_KEY', 'API_KEY_NOT_FOUND', 'ENTITY_AMBIGUOUS', 'INVALID_LIMITS'],
    meaning: 'Changes the limits of a tenant. The new limits take effect immediately.',
  }),
} as const

const SETTINGS = object({
  cacheDatabases: listOf(count(1)),
  flushProtection: optional(boolean()),
})
export type Settings = ValueOf<typeof SETTINGS>
const STRICT_TOKENS = optionalField(
  'strict_tokens',
  'switch',
  'Has no effect, and can only be true. Tokens are always strict.',
)
const CACHE_DATABASES = 'The databases, from 0 to 15, in which Redis clients use the cache. All others are durable.'

export const SETTING_ROUTES = {
  get: route('read', TENANT_ROUTE, {
    name: 'settings.get',
    needs: ['manage'],
    path: '/settings',
    output: SETTINGS,
    meaning:
      "Returns the settings of the caller's tenant. `flush_protection` is absent unless the operator has turned it on.",
  }),
  set: route('write', TENANT_ROUTE, {
    name: 'settings.set',
    needs: ['manage'],
    path: '/settings/set',
    audited: true,
    fields: [optionalField('cache_databases', 'databases', CACHE_DATABASES), STRICT_TOKENS],
    output: DONE,
    errors: ['DATABASE_NOT_EMPTY'],
    meaning:
      "Changes the settings of the caller's tenant. An API key that is limited to some keys cannot do that. You can only switch a database between cache and durable while Redis clients see no keys in it.",
  }),
} as const

const RESTORED = object({
  name: string('myapp'),
  key: nullable(TOKEN),
  backupCreatedAt: time,
  values: count(),
  cacheEntries: count(),
  files: count(),
  diskBytes: named('bytes_on_disk', count()),
  memoryBytes: named('bytes_in_memory', count()),
  /** Missing from the backup, because they were already damaged when it was made. */
  lostValues: count(),
  lostFiles: count(),
  /** The tenant cannot write until it deletes data or gets higher limits. */
  exceedsLimits: boolean(false),
  /** If the backup is from an unrelated cluster, whose revisions and lock tokens can be higher, or if another tenant has the name. */
  warning: optional(string('Lock tokens and revisions can be lower than before…')),
})
export type RestoredTenant = ValueOf<typeof RESTORED>

export const KEYS = {
  create: route('write', ADMIN, {
    name: 'admin.api.create',
    path: '/admin/api/create',
    reveals: 'keys',
    audited: true,
    fields: [requiredField('key_name', 'name', '1 to 128 characters after trimming. Names do not have to be unique.')],
    output: object({ name: named('key_name', string('<as given>')), key: TOKEN, sameName: optional(count(1)) }),
    errors: ['INVALID_NAME'],
    meaning: 'Creates a tenant and its API key. If other tenants have this name, `same_name` is their number.',
  }),
  delete: route('write', ROOT, {
    name: 'admin.api.delete',
    path: '/admin/api/delete',
    audited: true,
    fields: [
      requiredField(
        'key',
        'token',
        `${TENANT_REFERENCE} With an alias or an API key with permissions, only that key is deleted. A key that the tenant's own has replaced is refused.`,
      ),
    ],
    output: always('success', 'true'),
    errors: ['INVALID_TARGET_KEY', 'API_KEY_NOT_FOUND', 'ENTITY_AMBIGUOUS'],
    meaning: 'Deletes a tenant. Its API keys stop working at once, and its data is removed.',
  }),
} as const

export const RECORDED_ACCOUNT = object({
  namespace: string('shop'),
  name: string('api'),
  permissions: listOf(choice('read', 'write', 'publish', 'subscribe')),
})
export type RecordedAccount = ValueOf<typeof RECORDED_ACCOUNT>

/** Separate from the others, like TENANT_RESTORE. */
export const TENANT_ENSURE = route('write', ADMIN, {
  name: 'admin.api.ensure',
  path: '/admin/api/ensure',
  reveals: 'keys',
  audited: true,
  fields: [
    requiredField('key_name', 'name', 'The name of the tenant: 1 to 128 characters after trimming.'),
    {
      name: 'limits',
      type: 'limits',
      shape: LIMIT_CHANGES,
      required: false,
      meaning: 'null removes a limit. Limits that are left out keep their values, or get the defaults in a new tenant.',
    },
    optionalField(
      'api_key',
      'secret',
      'An API key of your choice, which replaces the previous one. null revokes it. If absent, it stays as it is.',
    ),
    optionalField(
      'cache_databases',
      'databases',
      `${CACHE_DATABASES} If absent, they stay as they are, and a new tenant has none.`,
    ),
    optionalField(
      'flush_protection',
      'switch',
      'Whether to refuse deleting all keys of a durable database, or all files. If absent, it stays as it is.',
    ),
    STRICT_TOKENS,
    optionalField(
      'key_overlap_ms',
      'overlap',
      'How long the API key that `api_key` replaces remains valid, in milliseconds. If absent or 0, all previous ones stop working at once.',
    ),
    optionalField('id', 'name', 'The key UUID of an existing tenant, to take it over or to rename it.'),
    optionalField(
      'revoked',
      'switch',
      'While true, none of the API keys and tokens of the tenant work. If absent, it stays as it is.',
    ),
    optionalField(
      'known_key',
      'secret',
      'The generated API key that the application has. If it is the one that the tenant was created with, it is returned, and can sign tokens even after a restore with another instance secret.',
    ),
    optionalField(
      'owner',
      'member',
      'Up to 512 characters without spaces, which `admin/insight/entities` shows. If absent, it stays as it is.',
    ),
    {
      name: 'service_accounts',
      type: 'accounts',
      shape: listOf(RECORDED_ACCOUNT),
      required: false,
      meaning: `Up to ${TENANT_ACCOUNTS_MAX} objects with \`namespace\`, \`name\` and \`permissions\`, for \`admin/insight/entities\` and the audit log. They give no access. If absent, they stay as they are.`,
    },
    optionalField(
      'account_namespaces',
      'names',
      "The reconciler notes here the namespaces of the tenant's most recent accounts. If absent, they stay as they are.",
    ),
    optionalField(
      'moved_from',
      'member',
      'The reconciler notes here the `movedFrom` that it has already applied, or `-` for none. If absent, it stays as it is.',
    ),
    optionalField(
      'unlisted',
      'switch',
      'The reconciler notes here that the tenant has left the values of the chart. If absent, it stays as it is.',
    ),
  ],
  output: object({
    name: named('key_name', string('myapp')),
    key: TOKEN,
    id: string('<uuid>'),
    outcome: choice('created', 'updated', 'unchanged'),
    /** Present if a limit is below the usage, or if an admin may have an API key of the tenant. */
    warning: optional(string()),
  }),
  errors: [
    'INVALID_NAME',
    'INVALID_LIMITS',
    'INVALID_CHOSEN_KEY',
    'CHOSEN_KEY_IN_USE',
    'KEY_LIMIT_REACHED',
    'ENTITY_NOT_DECLARED',
    'DATABASE_NOT_EMPTY',
    'PERMISSION_DENIED',
    'ENTITY_NOT_FOUND',
    'ENTITY_AMBIGUOUS',
  ],
  meaning:
    'Makes sure that the tenant exists with these limits, and returns its API key: `api_key`, or else the generated one. Repeating the request changes nothing. An admin can only set `limits`, creates a tenant that is not declared, and gets only the ID of the key if the tenant exists. See [Declared tenants](../TENANTS.md#declared-tenants).',
})

/** Separate from the others, because applications do not need it. */
export const TENANT_RESTORE = route('write', ROOT, {
  name: 'admin.entity.restore',
  path: '/admin/entity/restore',
  reveals: 'keys',
  audited: true,
  methods: ['POST', 'PUT'],
  upload: true,
  fields: [
    requiredField('entity', 'name', 'The name of the tenant in the backup. If several have this name, its key UUID.'),
    optionalField(
      'as',
      'name',
      'Restore it as a new tenant with this name, which must be unused. By default, replace the data of the existing tenant.',
    ),
    optionalField(
      'into',
      'name',
      'The name or key UUID of the tenant whose data to replace. By default, the one that was backed up.',
    ),
  ],
  output: RESTORED,
  errors: [
    'BACKUP_UNUSABLE',
    'ENTITY_NOT_FOUND',
    'ENTITY_AMBIGUOUS',
    'ENTITY_EXISTS',
    'DATABASE_NOT_EMPTY',
    'RESTORE_UNDER_WAY',
    'RESTORE_FAILED',
    'DISK_FULL',
  ],
  meaning:
    'Restores a single tenant from a backup of the cluster, which is sent as the body. `key` is the API key if a new tenant was created, and null otherwise. See RESTORE.md.',
})

/** The tenants are within this many bytes at the beginning of a backup. */
export const BACKUP_HEAD_BYTES = 16 * 1024 * 1024

export const BACKUP_TENANTS = route('node', ROOT, {
  name: 'admin.entity.inBackup',
  countedAs: 'admin.entity.restore',
  path: '/admin/entity/in-backup',
  unaudited: 'It only reads the file that it is sent.',
  methods: ['POST', 'PUT'],
  upload: true,
  output: object({
    backupCreatedAt: time,
    tenants: listOf(
      object({
        name: string('myapp'),
        keyUuid: string('<uuid>'),
        keyId: string('insi_AY7qX3…'),
        liveScopeUuid: nullable(string('<uuid>')),
      }),
    ),
  }),
  errors: ['BACKUP_UNUSABLE', 'NO_LEADER'],
  meaning: `Lists the tenants in a backup, which is sent as the body. Its first ${BACKUP_HEAD_BYTES / 2 ** 20} MiB are enough, and the rest is not checked. \`live_scope_uuid\` is the \`data_scope_uuid\` that the tenant has in this cluster, or null if it is not here.`,
})
export type BackupTenants = OutputOf<typeof BACKUP_TENANTS>
