// The commands for values and the cache. They share all except `bump`, and only the wording differs.
import { must } from '../../base/assert.ts'
import { durationText } from '../../base/time-text.ts'
import { InsiError } from '../../base/errors.ts'
import { isInt64 } from '../../base/int64.ts'
import { bytesOf, valueFields } from '../../client/bytes.ts'
import type { Value } from '../../client/bytes.ts'
import { keyPages } from '../../client/key-pages.ts'
import type { ReadPage } from '../../client/key-pages.ts'
import { KeyValueStore, requireKey } from '../../client/key-values.ts'
import type { KeyGroup } from '../../client/key-values.ts'
import type { ReplaceOptions, StoredEntry } from '../../client/stored-entry.ts'
import type { ChangeStream, FrameOf, KeyChange, WatchFrame, WatchOptions } from '../../client/watch.ts'
import { encodeValue } from '../../contract/encoded-value.ts'
import { VALUES, CACHE } from '../../contract/key-value-routes.ts'
import type { StoreRoutes } from '../../contract/key-value-routes.ts'
import { ITERATE_LIMIT_MAX } from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import { programNameOf } from '../../contract/route.ts'
import type { Route } from '../../contract/route.ts'
import { durationFlag, parseDuration, textFlag, integerFlag, pageOf, scopeFlags } from '../arguments.ts'
import { CommandFailure, argument, confirm, invalidArgument, succeed } from '../command.ts'
import type { CommandContext, Run } from '../command.ts'
import { STDIO, valueArgument } from '../file-input.ts'
import { writeInPlace } from '../file-output.ts'
import { OK_LINE, orRemark, timeText } from '../output.ts'
import { row } from '../row.ts'
import { tokenWaitText } from '../token-wait.ts'

const SPACE_TIMEOUT_MS = 2_000
/** Counting reads all keys with the prefix. The user can interrupt it while waiting for the prompt. */
const COUNT_TIMEOUT_MS = 24 * 3_600_000

interface StoreTexts {
  readonly missing: (key: string) => string
  readonly exists: (key: string) => string
  readonly mismatch: (key: string) => string
  /** Also print a log line if the key exists. */
  readonly logsConflicts: boolean
}

type StoreCommand = (context: CommandContext, store: KeyValueStore) => Promise<void>

/** Commands that do more than send their arguments, keyed by their names in table/key-values.ts. */
const SPECIAL_COMMANDS: Readonly<Record<string, StoreCommand>> = {
  get: async (context, store) => printValue(context, await store.getBytes(argument(context, 0))),
  async cas(context, store) {
    const old = argument(context, 1)
    const newValue = await valueArgument(context, 2)
    const isByRevision = context.flags['by-revision'] === true
    const change = isByRevision ? { revision: parseRevision(old), newValue } : { oldValue: old, newValue }
    await store.cas(argument(context, 0), change, ttlFlags(context))
    succeed(context)
  },
  async ttl(context, store) {
    const key = argument(context, 0)
    const { ttlMs, expiresAt, revision } = found(await store.getEntry(key))
    const json = { key, ttl_ms: ttlMs, expires_at: expiresAt, revision }
    context.result([ttlMs === null ? 'never' : durationText(ttlMs)], json)
  },
  async expire(context, store) {
    await store.expire(argument(context, 0), parseDuration(argument(context, 1)))
    succeed(context)
  },
  async persist(context, store) {
    await store.expire(argument(context, 0), null)
    succeed(context)
  },
  async 'iterate prefix'(context, store) {
    const prefix = argument(context, 0)
    if (prefix === '') throw new InsiError('INVALID_ARGUMENT', "prefix cannot be empty: '*' lists all keys")
    await printKeys(context, (page) => store.iterate(prefix, page))
  },
  'iterate entries': printEntries,
  'delete-range': deleteKeys,
  async databases(context, store) {
    const databases = await store.databases(context.args[0] ?? '')
    context.result(databases.map(String), { databases })
  },
  groups: printGroups,
  watch: (context, store) => watchKeys(context, store, printChanges),
  export: async (context) => (await import('../transfer/export.ts')).exportEntries(context),
  import: async (context) => (await import('../transfer/import.ts')).importEntries(context),
}

/** Returns a function that looks up a command. Commands that are not listed above call the route with the same name. */
function storeCommands(routes: StoreRoutes, texts: StoreTexts): (name: string) => Run {
  const routesByName: Readonly<Record<string, Route>> = routes
  return (name) => async (context) => {
    const routeName = programNameOf(name.replaceAll('-', '_'))
    const command = SPECIAL_COMMANDS[name] ?? operation(must(routesByName[routeName], `${name} is in the contract`))
    // These two explain it themselves.
    if (name !== 'import' && name !== 'export') await warnIfHidden(context, routes === CACHE ? 'cache' : 'value')
    try {
      await command(context, new KeyValueStore(context.http(), routes, scopeFlags(context)))
    } catch (error) {
      throw error instanceof InsiError ? explained(error, context, texts) : error
    }
  }
}

/** Scripts read stdout and stderr of these commands together, and compare them exactly. */
const mayWarn = ({ command, output }: CommandContext): boolean =>
  output.isWatched || !command.path.some((word) => ['get', 'iterate', 'cache'].includes(word))

/** Warns if --db has another meaning for Redis clients. */
async function warnIfHidden(context: CommandContext, space: Space): Promise<void> {
  const db = integerFlag(context, 'db')
  if (db === undefined || !mayWarn(context)) return
  const { RedisDatabases } = await import('./redis-databases.ts')
  // The command itself reports errors.
  const actual = await new RedisDatabases(context.http())
    .spaceOf(db, AbortSignal.timeout(SPACE_TIMEOUT_MS))
    .catch(() => undefined)
  if (actual === undefined || actual === space) return
  const [what, advice] = actual === 'cache' ? ['a cache', 'Use insic cache'] : ['durable', 'Leave out "cache"']
  context.output.warn(
    `Database ${db} is ${what}, so Redis clients cannot see the keys of this command. ${advice} to share keys with them.`,
  )
}

function ttlFlags(context: CommandContext): ReplaceOptions {
  const ttlMs = durationFlag(context, 'ttl')
  if (context.flags['keep-ttl'] !== true) return { ttlMs }
  if (ttlMs !== undefined) throw invalidArgument('--keep-ttl cannot be combined with --ttl')
  return { keepTtl: true }
}

/** Calls `route` with the TTL and the arguments, each in the field with the same name. Prints the value or number in the response, or OK. */
function operation(route: Route): Run {
  return async (context) => {
    const values: Record<string, Value> = {}
    const others: Record<string, string | undefined> = {}
    for (const [at, { name }] of context.command.args.entries()) {
      const type = route.fields.find((field) => field.name === name)?.type
      if (type === 'value') values[programNameOf(name)] = await valueArgument(context, at)
      else others[programNameOf(name)] = context.args[at]
      if (type === 'key') requireKey(argument(context, at))
    }
    const input = { ...others, ...valueFields(values), ...scopeFlags(context), ...ttlFlags(context) }
    const output = await context.http().ask(route, input)
    if (route.output === undefined) return succeed(context)
    const json = route.output.toWire(output) as { data: string | number; encoding?: 'base64' }
    if (typeof json.data === 'string')
      return printValue(context, bytesOf({ value: json.data, encoding: json.encoding }))
    context.result(Object.values(json).map(String), json)
  }
}

function found<Result>(result: Result | undefined): Result {
  if (result === undefined) throw new InsiError('KEY_NOT_FOUND', 'key not found')
  return result
}

/** Prints a value, or writes it to the file in --file. */
async function printValue(context: CommandContext, bytes: Uint8Array | undefined): Promise<void> {
  const { buffer, byteLength, byteOffset } = found(bytes)
  const value = Buffer.from(buffer, byteOffset, byteLength)
  const { output, format } = context
  const file = textFlag(context, 'file')
  const { text, encoding } = encodeValue(value)
  if (file !== undefined && file !== STDIO) {
    await writeInPlace(file, [value])
    succeed(context)
  } else if (format === 'json') output.print(JSON.stringify({ key: argument(context, 0), value: text, encoding }))
  else if (file === STDIO) output.write(value)
  else if (output.isTerminal) output.print(encoding === undefined ? text : row({ value: text, encoding }))
  else output.write(Buffer.concat([value, Buffer.from('\n')]))
}

/** Rewords an error about a key for the value store or the cache. */
function explained(error: InsiError, context: CommandContext, texts: StoreTexts): Error {
  const [key = '', old = ''] = context.args
  switch (error.code) {
    case 'KEY_NOT_FOUND':
      return new CommandFailure([texts.missing(key)], { cause: new InsiError('KEY_NOT_FOUND', 'key not found') })
    case 'KEY_EXISTS': {
      const log = texts.logsConflicts ? ({ level: 'WARN', message: 'Key already exists' } as const) : undefined
      return new CommandFailure([texts.exists(key)], { cause: error, log })
    }
    case 'CAS_MISMATCH':
    case 'CAS_KEY_MISSING':
    case 'REVISION_MISMATCH': {
      const isByRevision = context.flags['by-revision'] === true
      return new CommandFailure([isByRevision ? revisionText(key, old) : texts.mismatch(key)], { cause: error })
    }
    default:
      return error
  }
}

function revisionText(key: string, revision: string): string {
  return revision === '0'
    ? `Conflict: Key '${key}' exists.`
    : `Conflict: Key '${key}' does not have the revision ${revision} anymore.`
}

const commandOfValues = storeCommands(VALUES, {
  missing: (key) => `Error: Key '${key}' not found.`,
  exists: (key) => `Conflict: Key '${key}' already exists.`,
  mismatch: (key) =>
    `Conflict: Compare-and-swap failed for key '${key}'. The current value does not match the expected old value.`,
  logsConflicts: true,
})

/** Returns the function that runs a command of the cache. */
export const cacheCommand = storeCommands(CACHE, {
  missing: (key) => `Error: Key '${key}' not found in cache.`,
  exists: (key) => `Conflict: Key '${key}' already exists in cache.`,
  mismatch: (key) => `Precondition Failed: Cache compare-and-swap failed for key '${key}'.`,
  logsConflicts: false,
})

/** Returns the function that runs a command of the value store. */
export const valueCommand = (name: string): Run => (name === 'bump' ? bump : commandOfValues(name))

async function bump(context: CommandContext): Promise<void> {
  const key = argument(context, 0)
  await warnIfHidden(context, 'value')
  const value = String(parseIncrement(argument(context, 1)))
  const min = parseFloor(textFlag(context, 'min'))
  requireKey(key)
  const input = { ...scopeFlags(context), key, value, min, ttlMs: durationFlag(context, 'ttl') }
  const { data, warning } = await context.http().ask(VALUES.bump, input)
  // Scripts expect OK.
  context.result([context.output.isTerminal ? data : OK_LINE], { key, value: data, warning })
  if (warning !== undefined && context.format === 'table')
    context.output.warn(`The result stops at ${data}. To allow lower results, use --min none.`)
}

function parseFloor(text: string | undefined): number | null | undefined {
  if (text === undefined) return undefined
  if (text === 'none') return null
  if (/^[+-]?\d{1,15}$/.test(text)) return Number(text)
  throw invalidArgument(`Invalid --min '${text}': use an integer with up to 15 digits, or none`)
}

function parseRevision(text: string): number {
  const value = /^\d+$/.test(text) ? Number(text) : Number.NaN
  if (Number.isSafeInteger(value)) return value
  throw invalidArgument(`Invalid revision '${text}': not a whole number`)
}

function parseIncrement(text: string): bigint {
  const value = /^[+-]?\d+$/.test(text) ? BigInt(text) : undefined
  if (value !== undefined && isInt64(value)) return value
  const reason = value === undefined ? 'not a decimal integer' : 'it does not fit into 64 bits'
  throw new CommandFailure([`Error: Value must be an integer: ${reason}`], {
    code: 'INVALID_ARGUMENT',
    log: { level: 'ERROR', message: 'Invalid value for bump' },
  })
}

/** Maximum number of requests per `delete-range`. Each deletes up to a million keys or 10,000 files. */
const RANGE_REQUESTS_MAX = 1_000

/** Encoded keys are printed unchanged, so that they can be used as arguments. */
function keyText(context: CommandContext, key: string): string {
  return context.flags['key-encoding'] === undefined ? row(key) : key
}

/** Prints keys page by page, and says if a limit has cut off the list. `remark` takes the place of an empty list. */
export async function printKeys(context: CommandContext, list: ReadPage, remark?: string): Promise<void> {
  const { format, output } = context
  const { limit = 0, offset = 0 } = pageOf(context.args.slice(1))
  let count = 0
  for await (const keys of keyPages(list, { limit, offset })) {
    count += keys.length
    const isAsked = limit > 0 && count >= limit && (format === 'json' || mayWarn(context))
    const hasMore = isAsked && (await list({ after: keys.at(-1), limit: 1 })).length > 0
    const lines = keys.map((key) => keyText(context, key))
    context.result(remark === undefined ? lines : orRemark(lines, remark), { keys, more: hasMore || undefined })
    if (hasMore && format === 'table')
      output.warn(`There are more keys. To see them, use the offset ${offset + count}, or leave out the limit.`)
    await output.drained()
  }
}

/** Prints entries page by page. With --all, --limit is only the size of a page. */
async function printEntries(context: CommandContext, store: KeyValueStore): Promise<void> {
  const { reverse, all } = context.flags
  const given = integerFlag(context, 'limit') ?? 0
  const limit = given > 0 ? given : Infinity
  let after = textFlag(context, 'after')
  for (let rest = limit; ;) {
    const page = { after, limit: Math.min(rest, ITERATE_LIMIT_MAX), ...(reverse === true ? { reverse } : {}) }
    const { entries, next, asOf } = await store.entries(argument(context, 0), page)
    const { keyEncoding } = scopeFlags(context)
    const lines = entries.map((entry) => `${keyText(context, entry.key)}\t${valueText(entry)}`)
    context.result(lines, { entries: entries.map((entry) => entryToWire(entry, keyEncoding)), next, as_of: asOf })
    if (next === null) return
    if (all !== true) rest -= entries.length
    if (rest <= 0) return context.inform('There are more keys', { after: next })
    after = next
    await context.output.drained()
  }
}

/** Deletes the keys with a prefix after the user has confirmed it, with --yes or on the terminal. */
export async function deleteKeys(
  context: CommandContext,
  store: Pick<KeyValueStore, 'count' | 'deleteRange'>,
): Promise<void> {
  const prefix = argument(context, 0)
  if (prefix === '') throw invalidArgument("prefix cannot be empty: '*' deletes all keys")
  const { all: isAllConfirmed, yes: isConfirmed } = context.flags
  // In a script, an empty variable can turn any prefix into this one.
  if (prefix === '*' && isConfirmed === true && isAllConfirmed !== true) {
    throw invalidArgument("to delete all keys, add --all: '*' --yes --all")
  }
  if (isConfirmed !== true) await confirmDeletion(context, await store.count(prefix, { timeoutMs: COUNT_TIMEOUT_MS }))
  let removed = 0
  for (let requests = 1; ; requests++) {
    const step = await store.deleteRange(prefix, prefix === '*' ? { all: true } : {})
    removed += step.removed
    if (step.done) break
    if (requests === RANGE_REQUESTS_MAX)
      throw new CommandFailure([`Error: ${removed} keys were deleted, but more are left. Run the command again.`])
  }
  const text = `Deleted ${removed} ${removed === 1 ? 'key' : 'keys'}.`
  context.result([{ text, color: 'bright-green' }], { removed })
}

async function confirmDeletion(context: CommandContext, count: number): Promise<void> {
  if (count === 0) return
  const what = `${count} ${count === 1 ? 'key' : 'keys'}`
  if (!context.input.isTerminal) {
    throw new CommandFailure([`Error: this would delete ${what}. To confirm, add --yes after the prefix.`])
  }
  await confirm(context, `This deletes ${what}.`)
}

/** An entry or a change with the field names of the API. */
function entryToWire(entry: KeyChange & { readonly revision?: number }, ofAll?: string): Record<string, unknown> {
  const { key, keyEncoding, value, encoding, type, sizeBytes, revision, expiresAt } = entry
  return {
    key,
    key_encoding: keyEncoding ?? ofAll,
    value,
    encoding,
    type,
    size_bytes: sizeBytes,
    revision,
    expires_at: expiresAt,
  }
}

const valueText = (entry: Pick<StoredEntry, 'encoding' | 'sizeBytes' | 'type' | 'value'>): string =>
  entry.type === undefined
    ? row(entry)
    : `(${entry.type === 'string' ? `string of ${entry.sizeBytes} bytes` : entry.type})`

export async function printGroups(context: CommandContext, store: Pick<KeyValueStore, 'groups'>): Promise<void> {
  let groups: readonly KeyGroup[] = []
  for await (groups of store.groups(context.args[0] ?? '')) {
    context.output.progress(`${groups.reduce((sum, { keys }) => sum + keys, 0)} keys …`)
  }
  context.output.progress('')
  const rows = groups.map(({ bytes, group, keys }) => [String(keys), String(bytes), keyText(context, group)])
  // Loading it would slow down commands such as get.
  const { tableLines } = await import('../columns.ts')
  context.result(tableLines(['KEYS', 'BYTES', 'GROUP'], rows, context.output.columns), { groups })
}

/** Prints changes until the process is interrupted. The client reconnects automatically. */
export async function watchKeys<Change>(
  context: CommandContext,
  store: { watch(prefix: string, options: WatchOptions): Promise<ChangeStream<Change>> },
  print: (context: CommandContext, frame: FrameOf<Change>) => void,
): Promise<void> {
  const { output, format } = context
  const isForPeople = format === 'table' && output.isTerminal
  const prefix = argument(context, 0)
  const onConnection: WatchOptions['onConnection'] = (_isOnline, reason) => {
    const text = tokenWaitText(reason)
    if (text !== undefined) output.complain(text)
  }
  const options = { signal: context.interruption(), since: integerFlag(context, 'since'), onConnection }
  const watch = await store.watch(prefix, options)
  if (isForPeople) output.print({ text: `Waiting for changes to ${prefix}. Ctrl-C ends this.`, color: 'bright-green' })
  else context.inform('Watching', { since: watch.revision })
  for await (const frame of watch) {
    const fields = frame.gap && { missed_after: frame.gap.missedAfter, missed_through: frame.gap.missedThrough }
    if (fields === undefined) print(context, frame)
    else if (format === 'json') output.complain(JSON.stringify({ gap: fields }))
    else output.log('WARN', 'Some changes were missed. List the keys again', fields)
  }
  if (isForPeople) output.print(`To continue from here, add --since ${watch.revision}`)
  else context.inform('The watch ended. Continue with --since', { since: watch.revision })
}

function printChanges(context: CommandContext, { revision, changes }: WatchFrame): void {
  const { output, format } = context
  if (format === 'json') {
    output.print(JSON.stringify({ revision, changes: changes.map((change) => entryToWire(change)) }))
  } else {
    const time = timeText(new Date(context.http().clock.nowMs()))
    for (const { key, keyEncoding, value, ...more } of changes) {
      const name = keyEncoding === undefined ? keyText(context, key) : row({ value: key, encoding: keyEncoding })
      if (output.isTerminal) {
        output.print(
          value === null
            ? { text: `${time}  ${name} was deleted`, color: 'yellow' }
            : `${time}  ${name} = ${valueText({ value, ...more })}`,
        )
        continue
      }
      const what = value === null ? ['delete', name] : ['set', name, valueText({ value, ...more })]
      output.print([revision, ...what].join('\t'))
    }
  }
}
