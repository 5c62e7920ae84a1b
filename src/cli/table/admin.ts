// The commands for tenants, their quotas and their API keys, and for operator keys.
import { PERMISSIONS, ROLES, SPACES } from '../../contract/grant.ts'
import { KEY_ID_CHARS } from '../../contract/limits.ts'
import { commandsOf, parameter } from '../command.ts'
import { flag } from '../flags.ts'

const NAME = parameter('<name>', '1 to 128 characters. Names do not have to be unique.')
const KEY = parameter('<key>', `The API key or its ID, which is its first ${KEY_ID_CHARS} characters.`, {
  content: 'private',
})
const TENANT = parameter('<tenant>', 'Its name, its API key, or the ID of that key.', { content: 'private' })
const ALIAS = parameter('<alias>', `The alias or its ID, which is its first ${KEY_ID_CHARS} characters.`, {
  content: 'private',
})

const limitFlag = (usage: string, meaning: string) =>
  // -1 keeps the current limit.
  flag(usage, meaning, { type: 'integer', defaultText: '-1', isSize: usage.endsWith('<size>') })

const LIMIT_FLAGS = [
  limitFlag('--disk <size>', 'Maximum size of keys, values and files, such as 2GiB.'),
  limitFlag('--mem <size>', 'Maximum size of cache keys and values.'),
  limitFlag('--events <n>', 'Maximum events per 24 hours.'),
  limitFlag('--subs <n>', 'Maximum open subscriptions across all nodes.'),
  limitFlag('--api-keys <n>', 'Maximum number of API keys, up to 100000.'),
  limitFlag('--rps-data <n>', 'Maximum requests per second for values and cache.'),
  limitFlag('--rps-event <n>', 'Maximum requests per second for events.'),
]

const CACHE_DATABASES = flag(
  '--cache-databases <list>',
  'The databases in which Redis clients use the cache, separated by commas, or none.',
)

const BACKUP = parameter(
  '<backup>',
  'A file, a directory with backups (uses the newest), s3://BUCKET/PREFIX/, or - for standard input.',
  { content: 'path' },
)
const BACKUP_CLUSTER = flag('--cluster <id>', 'Cluster ID, if there are backups of several clusters.')

const YES = flag('--yes', 'Do not ask for confirmation.')
const OVERLAP_FLAGS = [
  flag('--overlap <duration>', 'How long the old API key remains valid.', { defaultText: '24h' }),
  flag('--now', 'Revoke the old API key immediately.'),
]
const LIST = { isList: true } as const
const KEY_ONLY = flag('--key-only', 'Print only the API key, for scripts.')
const NO_KEYS = flag('--no-keys', 'Print no API keys, so that the output can go into a log or a ticket.')

export const TENANT_COMMANDS = commandsOf('root', {
  'tenant ensure': {
    formerName: 'admin ensure-key',
    summary: 'Create a tenant unless it exists, set its quotas, and print its API key.',
    details:
      'Running it again changes nothing and prints the same API key. Quotas that you leave out do not change. To take over a tenant that was created in another way, add --id. Uses the root key from the configuration. In direct mode, set INSI_INSTANCE_SECRET, or set INSI_API_KEY to the root key.',
    args: [parameter('<name>', 'The name of the tenant: 1 to 128 characters.')],
    access: 'implied-root',
    failure: 'Declaring the tenant failed',
    flags: [
      ...LIMIT_FLAGS,
      CACHE_DATABASES,
      flag('--flush-protection <state>', 'Refuse to flush its durable databases: on or off.'),
      flag(
        '--key-file <path>',
        'File with an API key of your choice, or - for standard input. Revokes the previous one.',
      ),
      flag('--overlap <duration>', 'Keep the previous chosen API key valid for this long. Needs --key-file.'),
      flag('--revoke-key', 'Revoke the API key that was chosen.'),
      flag('--id <uuid>', 'Key UUID of an existing tenant, to take it over or to rename it.'),
      KEY_ONLY,
      NO_KEYS,
    ],
    flagsAround: true,
    examples: {
      'export INSI_API_KEY=$(insic tenant ensure myapp --key-only)': 'the same API key every time',
      'insic tenant ensure shop --disk 2GiB --key-file shop.key': 'with a quota and an API key of your choice',
    },
    load: async () => (await import('../actions/keys.ts')).ensureTenant,
  },
  'tenant list': {
    formerName: 'admin insight entities',
    summary: 'List tenants with their usage.',
    details:
      'Scripts get all details and API keys, sorted by key UUID. With --no-keys, they get the same table as a terminal.',
    args: [
      parameter('[offset]', 'How many to skip (default 0).'),
      parameter('[limit]', 'Maximum number to show (default: all).'),
    ],
    flags: [NO_KEYS],
    flagsAround: true,
    failure: 'Getting entities failed',
    examples: { 'insic --root tenant list --no-keys': 'a table, sorted by name' },
    load: async () => (await import('../actions/insight.ts')).tenants,
  },
  'tenant show': {
    formerName: 'admin insight entity',
    summary: 'Show a tenant with its quotas and usage.',
    details: 'Scripts also get its API keys, unless you add --no-keys.',
    args: [TENANT],
    flags: [KEY_ONLY, NO_KEYS],
    flagsAround: true,
    failure: 'Getting the tenant failed',
    examples: { 'insic --root tenant show shop --no-keys': 'its name, quotas and usage' },
    load: async () => (await import('../actions/insight.ts')).tenant,
  },
  'tenant limits': {
    formerName: 'api limits',
    summary: 'Show the quotas and usage of your tenant or, with --root, of any tenant.',
    args: [
      parameter('[tenant]', 'Its name, its API key, or the ID of that key (needs --root). Defaults to your own.', {
        content: 'private',
      }),
    ],
    flags: [flag('--report', 'Ask all nodes how much of each quota is left, and why requests were refused.')],
    access: 'key',
    failure: 'Getting limits failed',
    examples: {
      'insic tenant limits --report': 'works with every API key and ServiceAccount',
      'insic tenant limits': 'your own',
      'insic --root tenant limits shop': "another tenant's",
    },
    load: async () => (await import('../actions/insight.ts')).showLimits,
  },
  'tenant set-limits': {
    formerName: 'api set-limits',
    summary: 'Change the quotas of a tenant. They take effect immediately.',
    details: 'Quotas that you leave out, or set to -1, do not change.',
    args: [TENANT],
    flags: LIMIT_FLAGS,
    failure: 'Setting limits failed',
    examples: {
      'insic --root tenant set-limits shop --disk 1GiB --rps-data 500': 'other quotas stay the same',
    },
    load: async () => (await import('../actions/insight.ts')).setLimits,
  },
  'tenant rotate': {
    summary: 'Replace all generated API keys of a tenant, and print the new ones.',
    details: "On Kubernetes, the tenant's Secret follows within 30 seconds.",
    args: [TENANT],
    flags: [...OVERLAP_FLAGS, NO_KEYS],
    flagsAround: true,
    examples: {
      'insic --root tenant rotate shop --overlap 1h': 'its applications have an hour to switch',
      'insic --root tenant rotate shop --now': 'after a leak',
    },
    load: async () => (await import('../actions/tenant-access.ts')).rotateTenant,
  },
  'tenant restore': {
    formerName: 'entity restore',
    summary: 'Restore a single tenant from a backup of the cluster, without downtime.',
    details:
      'By default, replaces the data of the tenant. Its API keys, aliases and quotas stay valid. With --as, creates a new tenant instead and prints its API key. If anything fails, nothing changes.',
    args: [
      parameter('<tenant>', 'The name of the tenant in the backup or, if several have this name, its key UUID.'),
      BACKUP,
    ],
    flags: [
      flag('--as <name>', 'Restore it as a new tenant with this name, which must be unused.'),
      flag('--at <time>', 'Restore the end of the archived log (latest), or a time such as 2026-11-23T09:15:00Z.'),
      flag('--before <id>', 'Restore the moment before this record of the audit log, from the archived log.'),
      flag('--into <tenant>', 'Name or key UUID of the tenant to replace, if it differs from the one in the backup.'),
      BACKUP_CLUSTER,
      YES,
    ],
    flagsAround: true,
    failure: 'Restoring the tenant failed',
    examples: {
      'insic --root tenant restore shop /var/backups/insi/ --as shop-yesterday':
        'to look something up, or to copy some keys back',
      'insic --root tenant restore shop s3://backups/insi/': 'asks, then replaces the data of shop',
      'insic --root tenant restore shop s3://backups/insi/ --before 1234': 'undoes a flush',
    },
    load: async () => (await import('../actions/log-archive.ts')).restoreEntity,
  },
  'tenant in-backup': {
    summary: 'List the tenants in a backup of the cluster.',
    args: [BACKUP],
    flags: [BACKUP_CLUSTER],
    flagsAround: true,
    examples: { 'insic --root tenant in-backup /var/backups/insi/': 'with the key UUIDs that tenant restore accepts' },
    load: async () => (await import('../actions/backup.ts')).tenantsInBackup,
  },
  'tenant delete': {
    formerName: 'api delete',
    summary: 'Delete a tenant and all its data.',
    details:
      'With a name or UUID, asks first on a terminal, and scripts need --yes. With an API key or its ID, never asks. With an alias instead of the tenant, deletes only that alias. A replaced API key is refused.',
    args: [TENANT],
    flags: [YES],
    flagsAround: true,
    failure: 'API key deletion failed',
    examples: { 'insic --root tenant delete shop': 'all its API keys stop working on every node' },
    load: async () => (await import('../actions/tenant-access.ts')).deleteTenant,
  },
  'settings get': {
    summary: 'Show the settings of your tenant.',
    access: 'key',
    failure: 'Getting the settings failed',
    examples: { 'insic settings get': 'shows which Redis databases are caches' },
    load: async () => (await import('../actions/keys.ts')).showSettings,
  },
  'settings set': {
    summary: 'Choose which Redis databases are caches.',
    details:
      'All other databases are durable. You can only switch a database between cache and durable while Redis clients see no keys in it.',
    access: 'key',
    flags: [CACHE_DATABASES],
    failure: 'Changing the settings failed',
    examples: { 'insic settings set --cache-databases 1': 'database 1 is a cache from now on' },
    load: async () => (await import('../actions/keys.ts')).changeSettings,
  },
})

export const OPERATOR_COMMANDS = commandsOf('root', {
  'operator add': {
    summary: 'Create a key for someone who looks after the cluster.',
    details: 'With this key in INSI_API_KEY or in a context, commands need no --root. See docs/reference/OPERATORS.md.',
    args: [parameter('<name>', 'Who uses the key. The audit log shows it.')],
    flags: [
      flag(
        '--role <role>',
        'A viewer has read-only access. An admin also creates tenants, changes quotas and manages nodes.',
        {
          choices: ROLES,
          defaultText: 'viewer',
        },
      ),
      flag('--ttl <duration>', 'The key expires after this time, such as 90d. By default, it never expires.'),
      KEY_ONLY,
    ],
    flagsAround: true,
    examples: { 'insic --root operator add ann --role admin --ttl 90d': 'prints the key, only this once' },
    load: async () => (await import('../actions/operators.ts')).addOperator,
  },
  'operator list': {
    summary: 'List the operator keys with their roles and last use.',
    examples: { 'insic --root operator list': 'shows names, never keys' },
    load: async () => (await import('../actions/operators.ts')).listOperators,
  },
  'operator revoke': {
    summary: 'Revoke an operator key on all nodes.',
    args: [parameter('<name>', 'Its name, its ID, or the key.', { content: 'private' })],
    examples: { 'insic --root operator revoke ann': 'also ends its console sessions' },
    load: async () => (await import('../actions/operators.ts')).revokeOperator,
  },
})

export const KEY_COMMANDS = commandsOf('key', {
  'key add': {
    summary: 'Add an API key to your tenant, for example for a service or a device.',
    details: 'For a web page, sign a token instead. See docs/TOKENS.md. Flags with a list can be repeated.',
    args: [parameter('<name>', 'What the API key is for.')],
    failure: 'Creating a key failed',
    flags: [
      flag(
        '--allow <list>',
        `Permissions, separated by commas: ${PERMISSIONS.join(', ')}. By default, publish and subscribe with --topics, and read and write with --prefixes or with neither.`,
        LIST,
      ),
      flag(
        '--spaces <list>',
        `Allow only these kinds of data, separated by commas: ${SPACES.join(', ').replace('blob', '`blob` (files)')}.`,
        LIST,
      ),
      flag('--prefixes <prefix>', 'Allow only keys that start with this. Repeat the flag for several.', LIST),
      flag('--topics <pattern>', 'Allow only this topic or pattern. Repeat the flag for several.', LIST),
      flag('--max-value <size>', 'Allow only values, stream entries, events and files up to this size, such as 1KiB.'),
      flag('--max-upload <size>', 'Allow only uploads up to this size, such as 5MB.'),
      flag('--upload-types <list>', 'Allow only uploads of these types, such as image/*, separated by commas.', LIST),
      flag('--rules <json>', 'Instead of the flags above: a list of rules, as in `allow` of keys/create.', LIST),
      flag('--rps <number>', 'Allow at most this many requests per second.', { type: 'integer' }),
      flag('--ttl <duration>', 'The API key expires after this time, such as 720h. By default, it never expires.'),
      flag('--if-absent', 'Fail if an API key with this name exists.'),
      KEY_ONLY,
    ],
    flagsAround: true,
    examples: {
      'insic key add page --allow read --spaces value --prefixes todo:':
        'can only read values whose keys start with todo:',
      'insic key add m1 --allow append --prefixes m1: --max-value 1KiB':
        'can only add small entries to its own streams',
      "insic key add chat --topics 'chat.*'": 'can only publish and subscribe to chat topics',
      [`insic key add ann --rules '[{"permissions":["read"]},{"permissions":["write"],"key_prefixes":["ann/"]}]'`]:
        'can read everything, but only write keys that start with ann/',
    },
    load: async () => (await import('../actions/keys.ts')).addKey,
  },
  'key list': {
    summary: "List your tenant's API keys with their permissions and last use.",
    flags: [
      flag('--search <text>', 'Only API keys whose name contains this text, or whose ID starts with it.'),
      flag('--limit <n>', 'Maximum number to show. By default, all are shown.', { type: 'integer' }),
      flag('--after <position>', 'Continue a list that --limit has ended, at the position that it printed.'),
    ],
    failure: 'Listing keys failed',
    examples: {
      'insic key list': 'shows the beginning of each API key, never all of it',
      'insic key list --search meter --limit 20': 'the oldest twenty with meter in their name',
    },
    load: async () => (await import('../actions/keys.ts')).listApiKeys,
  },
  'key rotate': {
    summary: 'Replace an API key with a new one that has the same permissions.',
    details: 'API keys and aliases that were created with it stay valid. After a leak, use insic --root tenant rotate.',
    args: [KEY],
    failure: 'Rotating the key failed',
    flags: [...OVERLAP_FLAGS, KEY_ONLY],
    flagsAround: true,
    examples: {
      'insic key rotate insi_...': 'both work for a day',
      'insic key rotate $INSI_API_KEY --now': 'the old one stops at once',
    },
    load: async () => (await import('../actions/keys.ts')).rotateKey,
  },
  'key delete': {
    summary: 'Revoke an API key on all nodes.',
    details:
      'With a name, revokes all API keys with that name that you may change. Otherwise, replaced API keys with the same name and rights end too, but its successor stays.',
    args: [
      parameter('<key>', `Its name, the API key, or its ID, which is its first ${KEY_ID_CHARS} characters.`, {
        content: 'private',
      }),
    ],
    failure: 'Deleting the key failed',
    examples: {
      'insic key delete insi_...': 'its open streams are closed, too',
      'insic key delete meter-17': 'locks out a stolen device',
    },
    load: async () => (await import('../actions/keys.ts')).deleteKey,
  },
  'key renew-secret': {
    summary: 'Replace the secret from which new API keys are derived, after a leak.',
    details: 'Existing keys keep working. Console sessions end. See docs/FAILURES.md.',
    access: 'root',
    examples: { 'insic --root key renew-secret': 'then replace the keys of each tenant' },
    load: async () => (await import('../actions/keys.ts')).renewSecret,
  },
  'key verify': {
    formerName: 'api verify',
    summary: 'Check whether an API key is valid.',
    details: 'To look up an ID, insic needs the instance secret.',
    args: [KEY],
    access: 'configuration',
    failure: 'API key verification failed',
    examples: { 'insic key verify insi_...': 'does not need INSI_API_KEY' },
    load: async () => (await import('../actions/keys.ts')).verifyKey,
  },
})

/** Other commands do their jobs now. */
export const REPLACED_COMMANDS = commandsOf('root', {
  'admin create-key': {
    summary: 'Create a tenant and print its API key, using the root key from the configuration.',
    details:
      'Each run creates another tenant, with a warning if the name is in use. To get the same one, use tenant ensure.',
    args: [NAME],
    access: 'implied-root',
    failure: 'API key creation failed',
    flags: [KEY_ONLY],
    flagsAround: true,
    examples: {
      'insic admin create-key myapp': 'with ./cluster.yaml',
      'export INSI_API_KEY=$(insic admin create-key myapp --key-only)': 'use the new API key in this shell',
    },
    load: async () => (await import('../actions/keys.ts')).addTenant,
  },
  'api add': {
    summary: 'Create a tenant, like admin create-key.',
    args: [NAME],
    failure: 'API key creation failed',
    examples: {
      'insic --root api add myapp': 'to see the API key again, run insic --root tenant show myapp --key-only',
    },
    load: async () => (await import('../actions/keys.ts')).addTenant,
  },
  'alias add': {
    summary: 'Create another API key for your tenant. It shares the same data and quotas.',
    details: 'key add does the same, and also gives the API key a name and permissions.',
    access: 'key',
    failure: 'Alias creation failed',
    examples: { 'insic alias add': 'prints the new API key' },
    load: async () => (await import('../actions/keys.ts')).addAlias,
  },
  'alias delete': {
    summary: 'Revoke an alias.',
    access: 'key',
    args: [ALIAS],
    failure: 'Alias deletion failed',
    examples: { 'insic alias delete insi_...': 'needs the API key that created it' },
    load: async () => (await import('../actions/keys.ts')).deleteAlias,
  },
  'alias list': {
    summary: 'List the aliases of your tenant.',
    access: 'key',
    failure: 'Listing aliases failed',
    examples: { 'insic alias list': 'prints their API keys' },
    load: async () => (await import('../actions/keys.ts')).listAliases,
  },
  'admin insight entity-by-alias': {
    summary: 'Show the tenant that an alias belongs to.',
    args: [ALIAS],
    rootName: 'admin insight',
    failure: 'Getting the tenant failed',
    examples: { 'insic --root admin insight entity-by-alias insi_...': 'shows the API key of the tenant' },
    load: async () => (await import('../actions/insight.ts')).entityByAlias,
  },
  'admin ops': {
    summary: 'Show operations per second.',
    details: 'top shows them too.',
    failure: 'Getting operations per second failed',
    examples: { 'insic --root admin ops': 'averaged over about one second' },
    load: async () => (await import('../actions/insight.ts')).operations,
  },
})
