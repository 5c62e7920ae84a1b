// The commands for a tenant's data: values, the cache, transactions and locks. The cache has the same commands as values except `bump`.
import { commandsOf, failureText, parameter } from '../command.ts'
import type { CliCommand, CommandDefinition, Run } from '../command.ts'
import { flag } from '../flags.ts'

const KEY = parameter('<key>', 'The key: 1 byte to 32 KiB of text.', { content: 'key' })
const FROM_FILE = 'Use - to read it from stdin.'
const VALUE = parameter('<value>', `The value. May be empty. ${FROM_FILE}`, { orFlag: 'file', content: 'private' })
const PREFIX = parameter('<prefix>', "The prefix of the keys. Use '*' for all keys.", { content: 'key' })

const ttlFlag = (byDefault: string) =>
  flag('--ttl <duration>', `Expire after this time, for example 30m. Default: ${byDefault}.`)
const TTL = ttlFlag('never')
const CACHE_TTL = ttlFlag('the default cache TTL')
const KEEP_TTL = flag('--keep-ttl', 'If the key exists, keep its expiration. Not with --ttl.')
const SOURCE = flag('--file <path>', 'Read the new value from this file instead, unchanged.')
const TARGET = flag(
  '--file <path>',
  'Write the value to this file, unchanged. Use - for stdout, without a trailing newline.',
)
const BY_REVISION = flag('--by-revision', 'OLD is a revision instead of a value. 0 means that the key must not exist.')

const DB = flag('--db <n>', 'The database, from 0 to 15. Default: 0.', {
  type: 'integer',
})
const CACHE_DB = flag('--db <n>', 'The database. Default: 1. Redis clients only see it if it is a cache.', {
  type: 'integer',
})
const KEY_ENCODING = flag('--key-encoding <name>', 'For keys that are not text: escaped, as in a\\xff, or base64.')
const exportFlags = (spaces: string) => [
  flag('--prefix <text>', 'Only keys with this prefix.'),
  flag(
    '--spaces <list>',
    `The kinds of data, separated by commas: value, cache, \`blob\` (files). Default: ${spaces}.`,
    { isList: true },
  ),
]
/** Nearly all commands have both. */
const SCOPE = [DB, KEY_ENCODING]

/** A command without the parts that are derived from its name. `insic` and `cache` are added to its examples. */
type StoreDefinition = Pick<CliCommand, 'summary' | 'details' | 'args' | 'flags' | 'isPatient' | 'examples'> & {
  readonly failure?: string
  /** Instead of SCOPE. */
  readonly scope?: typeof SCOPE
}

const VALUES = {
  get: {
    summary: 'Print the value of a key.',
    args: [KEY],
    flags: [TARGET],
    examples: {
      'get user': 'prints only the value',
      'get avatar --file avatar.png': 'writes the value to a file',
      '--consistency local get user': 'faster, but may return stale data',
    },
  },
  set: {
    summary: 'Create or replace a value.',
    args: [KEY, VALUE],
    flags: [TTL, KEEP_TTL, SOURCE],
    examples: {
      'set user Alice': 'prints OK once a quorum has stored it on disk',
      'set session:abc user:123 --ttl 30m': 'expires in half an hour',
      'set session:abc user:456 --keep-ttl': 'expires at the same time as before',
      'set avatar --file avatar.png': 'stores its content as a value',
      'set config - < config.json': 'stores stdin',
    },
  },
  setnx: {
    summary: 'Create a value only if the key does not exist.',
    args: [KEY, VALUE],
    flags: [TTL, SOURCE],
    failure: 'SetNX failed',
    examples: { 'setnx lock:deploy "$HOSTNAME"': 'exits with 1 if the key already exists' },
  },
  cas: {
    summary: 'Replace a value only if it still equals OLD (compare-and-swap).',
    args: [
      KEY,
      parameter('<old>', 'The expected current value.', { content: 'private' }),
      parameter('<new>', `The new value. ${FROM_FILE}`, { orFlag: 'file', content: 'private' }),
    ],
    flags: [TTL, KEEP_TTL, BY_REVISION, SOURCE],
    failure: 'CAS failed',
    examples: {
      'cas user Alice Bob': 'exits with 1 if the value is not Alice',
      'cas user 812 Bob --by-revision': 'only if it is still at revision 812',
    },
  },
  bump: {
    summary: 'Add to a number. A missing key counts as 0. A decrement that would cross 0 stops there.',
    args: [KEY, parameter('<int>', 'The 64-bit integer to add. May be negative.')],
    flags: [
      flag('--min <int>', 'The lowest result, or none to allow any.'),
      flag('--ttl <duration>', 'The TTL, if this creates the key. Default: no expiration.'),
    ],
    examples: {
      'bump visits 1': 'adds one; on a terminal, prints the new number',
      'bump visits -10': 'subtracts ten, but stops at 0',
      'bump balance -10 --min none': 'can go below 0',
      'bump logins:alice 1 --ttl 1m': 'counts for a minute, and then starts over',
      '-o json bump visits 1': 'prints the new number in scripts, too',
    },
  },
  delete: {
    summary: 'Delete a key. Succeeds even if it does not exist.',
    args: [KEY],
    examples: { 'delete user': 'prints OK' },
  },
  'iterate prefix': {
    summary: 'List keys in byte order, one per line.',
    details:
      'Tabs, line breaks and backslashes in keys are escaped as \\t, \\n, \\r and \\\\. With -o json, prints one line per page. The last one has "more" if the limit has left out keys.',
    args: [
      PREFIX,
      parameter('[offset]', 'How many to skip (default 0).'),
      parameter('[limit]', 'Maximum number of keys (default: all).'),
    ],
    examples: {
      'iterate prefix user:': 'all of them',
      'iterate prefix user: 0 100': 'the first 100',
    },
  },
  getdel: {
    summary: 'Print the value of a key and delete it in one step.',
    args: [KEY],
    examples: { 'getdel job:1': 'only one caller gets the value; exits with 1 if it is gone' },
  },
  ttl: {
    summary: "Print a key's remaining TTL.",
    details:
      'Prints "never" if the key does not expire. With -o json, also shows the expiration time and the revision.',
    args: [KEY],
    examples: { 'ttl session:abc': '29m3s', 'ttl session:abc -o json': 'ttl_ms, expires_at, revision' },
  },
  expire: {
    summary: "Set or change a key's TTL.",
    args: [KEY, parameter('<duration>', 'The time until it expires, such as 500ms, 30s, 15m or 1h30m.')],
    examples: { 'expire session:abc 30m': 'expires in half an hour' },
  },
  persist: {
    summary: 'Remove the expiration from a key.',
    args: [KEY],
    examples: { 'persist session:abc': 'prints OK' },
  },
  'iterate entries': {
    summary: 'List keys in byte order, each followed by a tab and its value.',
    details:
      'Tabs, line breaks and backslashes in keys and values are escaped as \\t, \\n, \\r and \\\\. With -o json, prints one line per page, and each entry has its revision and expiration. A page also includes "next", for --after, and "as_of", for watch --since.',
    args: [PREFIX],
    flags: [
      flag('--after <key>', 'Start after this key, usually the last one of the previous page.'),
      flag('--limit <n>', 'Maximum number of entries. By default, all are listed.', { type: 'integer' }),
      flag('--reverse', 'List in reverse order.'),
      flag('--all', 'List all entries, in pages of the size in --limit.'),
    ],
    examples: {
      'iterate entries user:': 'all of them',
      'iterate entries user: --after user:42 --limit 10': 'the next ten after user:42',
      "iterate entries '*' --reverse": 'everything in reverse order',
    },
  },
  count: {
    summary: 'Count the keys with a prefix.',
    args: [PREFIX],
    examples: { 'count user:': 'prints a number' },
  },
  databases: {
    summary: 'List the numbers of the databases that have keys.',
    args: [parameter('[prefix]', 'Only keys with this prefix.', { content: 'key' })],
    scope: [KEY_ENCODING],
    examples: { databases: 'prints one number per line' },
  },
  groups: {
    summary: 'Show what uses the space.',
    details:
      'Prints a line for each group of keys, largest first: the number of keys, their size, and the group. A group is the part of a key up to the first : or / after the prefix.',
    args: [parameter('[prefix]', 'Only keys with this prefix.', { content: 'key' })],
    examples: { groups: 'all keys', 'groups user:': 'the groups within user:' },
  },
  'delete-range': {
    summary: 'Delete all keys with a prefix.',
    details:
      'Asks for confirmation in a terminal. Scripts must pass --yes. Keys are deleted 1000 at a time, so if it fails, some may already be gone.',
    args: [parameter('<prefix>', "The prefix of the keys. '*' deletes all keys.", { content: 'key' })],
    flags: [
      flag('--yes', 'Do not ask for confirmation.'),
      flag('--all', "Confirm that all keys are deleted. Required if the prefix is '*' and --yes is set."),
    ],
    isPatient: true,
    examples: {
      'delete-range session:': 'shows how many keys match and asks',
      'delete-range session: --yes': 'prints "Deleted 12 keys."',
    },
  },
  watch: {
    summary: 'Print changes to keys as they happen.',
    details:
      'Runs until you press Ctrl-C. Each line shows the revision, the operation (set or delete), the key and the value. Expired and evicted keys appear as deletes. If the connection is lost, it reconnects and continues where it left off. If changes were missed, a message on stderr says so. With -o json, each line contains all changes made in one revision. Fails if the changes after the --since revision are no longer available.',
    args: [PREFIX],
    flags: [
      flag(
        '--since <revision>',
        'Resume after this revision, for example the as_of value from iterate entries. By default, only new changes are printed.',
        { type: 'integer' },
      ),
    ],
    examples: {
      'watch user:': 'only new changes',
      'watch user: --since 812': 'includes everything after revision 812',
      'watch user: -o json': 'for scripts',
    },
  },
  export: {
    summary: 'Save the tenant as it is at one moment: its values, cache and files.',
    details:
      'The export contains everything that the API key can read, including collections and expirations. Others can continue to write. The file is created or replaced only when the export is complete, which its last line proves. A new file is readable only by you. If the export fails, the exit code is 1. See docs/IMPORT.md.',
    args: [
      parameter('[file]', 'The file to create or replace. Writes to stdout if omitted or -.', { content: 'path' }),
    ],
    flags: exportFlags('all'),
    scope: [flag('--db <n>', 'Only this database, and no files. Default: all.', { type: 'integer' }), KEY_ENCODING],
    isPatient: true,
    examples: {
      'export app.ndjson': 'everything that the API key can read',
      'export --prefix user: | gzip > users.ndjson.gz': 'compressed',
    },
  },
  import: {
    summary: 'Import an export, or the keys of another database.',
    details:
      'The keys and files of an export return to their original places. An export that is incomplete or was changed is refused. Any other file contains JSON objects with key and value, and optionally encoding (base64), db, key_encoding, ttl_ms or expires_at. Or it is CSV, with these names in its first line. It can be compressed with gzip. Existing keys are replaced. If a key repeats, its last entry wins, and a warning says so. If the import fails, the error says how to continue. To copy a Redis or Valkey server, write its address instead of a file: redis://[user:password@]host[:port][/db], or rediss:// for TLS. The password can also be in REDISCLI_AUTH. insic import copies all databases unless you choose one in the address. With --db or insic cache import, only one is copied. Keys that were left out or evicted are listed, and the exit code is then 1. See docs/IMPORT.md for Redis, CSV and etcd.',
    args: [
      parameter('[file]', 'The file, or the address of a Redis server. Reads stdin if omitted or -.', {
        content: 'path',
      }),
      parameter('[prefix...]', 'Import only keys with these prefixes. Only for Redis.'),
    ],
    flags: [
      flag('--skip <n>', 'Skip this many lines.', { type: 'integer', isCount: true, defaultText: '0' }),
      flag('--key-column <name>', 'For CSV: the column with the keys. Unknown columns are then ignored.'),
      flag('--value-column <name>', 'For CSV: the column with the values.'),
      flag('--compare', 'For an export or Redis: change nothing, and list what differs.'),
      flag(
        '--extra <action>',
        'For an export or Redis: keep or delete what only Insi has. By default, --compare and an import from Redis list it, and exit with 1.',
      ),
    ],
    scope: [
      flag('--db <n>', 'The database for entries that do not name one, or for an export of one database.', {
        type: 'integer',
      }),
    ],
    isPatient: true,
    examples: {
      'import app.ndjson': 'prints how many entries were imported',
      'import app.ndjson --extra delete': 'also deletes what the export does not have',
      'import redis://localhost user: team:': 'copies keys with these prefixes from Redis',
    },
  },
} satisfies Readonly<Record<string, StoreDefinition>>

const { bump: _onlyForValues, get, set, delete: remove, setnx, cas, 'iterate prefix': iterate, ...others } = VALUES

const CACHE = {
  get: {
    ...get,
    summary: 'Print a cache entry.',
    examples: { 'get session:abc': 'prints only the value' },
  },
  set: {
    ...set,
    summary: 'Create or replace a cache entry. It expires after the default TTL or --ttl.',
    flags: [CACHE_TTL, KEEP_TTL, SOURCE],
    examples: {
      'set session:abc user:123': 'prints OK',
      'set session:abc user:123 --ttl 30m': 'expires in half an hour',
    },
  },
  delete: {
    ...remove,
    summary: 'Delete a cache entry. Succeeds even if it does not exist.',
    examples: { 'delete session:abc': 'prints OK' },
  },
  setnx: {
    ...setnx,
    summary: 'Create a cache entry only if the key does not exist.',
    flags: [CACHE_TTL, SOURCE],
    failure: 'Cache setnx failed',
    examples: { 'setnx lease:job1 worker7': 'exits with 1 if the key already exists' },
  },
  cas: {
    ...cas,
    summary: 'Replace a cache entry only if it still equals OLD (compare-and-swap).',
    flags: [CACHE_TTL, KEEP_TTL, BY_REVISION, SOURCE],
    failure: 'Cache cas failed',
    examples: { 'cas lease:job1 worker7 worker8': 'exits with 1 if the entry is not worker7' },
  },
  'iterate prefix': {
    ...iterate,
    summary: 'List cache keys in byte order, one per line.',
    examples: { 'iterate prefix session:': 'the first 100' },
  },
  ...others,
  export: { ...others.export, summary: 'Save the cache as it is at one moment.', flags: exportFlags('cache') },
}

export const VALUE_COMMANDS = storeCommands('', VALUES, async (name) =>
  (await import('../actions/key-values.ts')).valueCommand(name),
)
export const CACHE_COMMANDS = storeCommands('cache ', CACHE, async (name) =>
  (await import('../actions/key-values.ts')).cacheCommand(name),
)

/** Adds the parts that are derived from the name. `load` returns the function that runs a command. */
function storeCommands(
  prefix: string,
  definitions: Readonly<Record<string, StoreDefinition>>,
  load: (name: string) => Promise<Run>,
): readonly CliCommand[] {
  const entries = Object.entries(definitions).map(([name, { examples, flags = [], scope = SCOPE, ...definition }]) => {
    const lines = Object.entries(examples).map(([line, meaning]) => [`insic ${prefix}${line}`, meaning])
    const entry: CommandDefinition = {
      failure: failureText(`${prefix}${name.replace(/ .*/, '')}`),
      ...definition,
      flags: [...flags, ...scope.map((one) => (one === DB && prefix !== '' ? CACHE_DB : one))],
      flagsAround: true,
      examples: Object.fromEntries(lines) as CliCommand['examples'],
      load: () => load(name),
    }
    return [`${prefix}${name}`, entry] as const
  })
  return commandsOf('key', Object.fromEntries(entries))
}

const FILE = parameter('[file]', 'A JSON file. Reads stdin if omitted or -.', { content: 'path' })

export const TRANSACTION_COMMANDS = commandsOf('key', {
  batch: {
    summary: 'Run several operations in one request. Each one succeeds or fails independently.',
    details:
      'The file contains a list of operations, or an object with an "operations" field. See "Operations" in docs/reference/API-REFERENCE.md. Exits with 1 if any operation was rejected. The others still take effect.',
    args: [FILE],
    examples: {
      'insic batch operations.json': 'prints one line per operation',
      [`echo '[{"op":"set","key":"a","value":"1"}]' | insic batch`]: 'prints OK  set a',
    },
    load: async () => (await import('../actions/transactions.ts')).batch,
  },
  txn: {
    summary: 'Run a transaction: check conditions, then run one of two lists of operations atomically.',
    details:
      'The file contains an object with the fields "compare", "then" and "else". See "Operations" in docs/reference/API-REFERENCE.md. Exits with 0 if all comparisons succeeded and 3 if not. Exits with 1 if an operation was rejected, in which case nothing was changed.',
    args: [FILE],
    examples: {
      'insic txn transfer.json': 'prints which list was run',
      [`echo '{"compare":[{"op":"missing","key":"lock"}],"then":[{"op":"set","key":"lock","value":"me"}]}' | insic txn`]:
        'acquires a lock',
      [`echo '{"compare":[{"op":"greater","key":"visits","value":0}],"then":[{"op":"bump","key":"visits","value":-1}]}' | insic txn`]:
        'subtracts one only if the number is above 0',
    },
    load: async () => (await import('../actions/transactions.ts')).txn,
  },
})

export const REDIS_COMMANDS = commandsOf('key', {
  redis: {
    summary: 'Run a Redis command, for example on a hash or a list.',
    details:
      'Prints the reply, with a line for each item. Exits with 1 if the reply is an error. Commands that wait or subscribe need a Redis client. Binary data is printed as \\xff, but arguments are sent as text, and escapes such as \\xff and \\n are not decoded. To write binary data, use insic import or a Redis client.',
    args: [
      parameter('<command>', 'The name of the command.'),
      parameter('[argument...]', 'Its arguments.', { content: 'private' }),
    ],
    flagsAround: 'before',
    flags: [flag('--db <n>', 'The database, from 0 to 15.', { type: 'integer', defaultText: '0' })],
    examples: {
      'insic redis HSET profile:1 name Alice': 'prints the number of new fields',
      'insic redis --db 2 LRANGE jobs 0 -1': 'prints one element per line',
    },
    load: async () => (await import('../actions/redis.ts')).redis,
  },
  live: {
    summary: 'Print the result of a Redis command at once, and again whenever it changes.',
    details:
      'Prints one line of JSON for each result, until you press Ctrl-C. The command must only read the keys that it names. XREAD prints every entry of a stream once. See docs/LIVE.md.',
    args: [
      parameter('<command>', 'The name of the command.'),
      parameter('[argument...]', 'Its arguments.', { content: 'private' }),
    ],
    flagsAround: 'before',
    flags: [flag('--db <n>', 'The database, from 0 to 15.', { type: 'integer', defaultText: '0' })],
    examples: {
      'insic live ZRANGE board 0 9 REV WITHSCORES': 'prints the top ten whenever they change',
      'insic live XREAD STREAMS orders 0': 'prints all entries of a stream, and then each new one',
    },
    load: async () => (await import('../actions/live.ts')).live,
  },
})

export const LOCK_COMMANDS = commandsOf('key', {
  lock: {
    summary: 'Run a command while holding a lock, which only one client of the cluster can have at a time.',
    details:
      'Waits until the lock is free, and releases it when the command and its child processes have ended. It names those that it waits for. To leave a service running, start it with setsid. On Linux, nohup works too, but only if insic can create a directory in ~/.cache, which it adds to PATH. Exits with the exit code of the command. SIGINT, SIGTERM and SIGHUP reach these processes as SIGTERM. SIGQUIT, or another SIGINT after half a second, kills them. So does killing insic, if /bin/sh exists. If the lock is lost, for example because no node can be reached, kills them and exits with 1. After Ctrl-Z, the lock is not renewed, so they are killed shortly before it expires. In a terminal, insic finds child processes only on Linux, and can miss one that clears its environment. INSI_LOCK_TOKEN contains a number that is higher for each holder.',
    args: [
      parameter('<name>', 'The name of the lock. It is a value with this key.', { content: 'key' }),
      parameter('<command>', 'The command to run.', { content: 'path' }),
      parameter('[argument...]', 'Its arguments.', { content: 'private' }),
    ],
    flagsAround: 'before',
    flags: [
      flag('--ttl <duration>', 'How long the lock stays taken if this computer fails. At least 1s.', {
        defaultText: '30s',
      }),
      flag('--wait <duration>', 'Give up if the lock is not free after this time, or at once with 0s. Default: never.'),
    ],
    examples: {
      'insic lock backup ./backup.sh /data': 'only one machine runs the script at a time',
      'insic lock --wait 0s report ./report.sh': 'exits with 1 if another client has the lock',
    },
    load: async () => (await import('../actions/lock.ts')).lock,
  },
})
