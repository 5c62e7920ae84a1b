// import: stores entries from an export, another program or a Redis server, in batches. Memory usage does not depend on their number.
import { bytesOf } from '../../client/bytes.ts'
import { SettingsClient } from '../../client/entities.ts'
import { ClientError } from '../../client/errors.ts'
import type { KeyValueStore } from '../../client/key-values.ts'
import { Transactions } from '../../client/transactions.ts'
import { BATCH_COMMANDS_MAX, STANDARD_DATABASE } from '../../contract/limits.ts'
import { integerFlag, textFlag } from '../arguments.ts'
import { CommandFailure, UsageFailure, EXIT, nameOf } from '../command.ts'
import type { CommandContext } from '../command.ts'
import { errorText } from '../error-text.ts'
import { STDIO, readText } from '../file-input.ts'
import { entriesText, showingProgress } from '../output.ts'
import { RedisFile, entriesIn } from './import-file.ts'
import type { ImportedEntry } from './import-file.ts'
import { LeftOut, entriesInRedis } from './import-redis.ts'

/** Length of the keys and values in a batch. Well below the limits of the API, because a character can take six bytes of JSON. */
const BATCH_CHARS_MAX = 1024 * 1024

/** The HTTP status or code of errors that a single entry can cause. */
const ENTRY_ERRORS: ReadonlySet<number | string> = new Set([400, 403, 413, 'INVALID_ARGUMENT'])

interface Batch {
  readonly entries: readonly ImportedEntry[]
  /** To continue after this batch, skip this many lines. Undefined if it is the last one. */
  readonly skip?: number
}

export async function importEntries(context: CommandContext, store: KeyValueStore): Promise<void> {
  const { output } = context
  const [path = STDIO, ...prefixes] = context.args
  const isAddress = /^\w+:\/\//.test(path)
  if (prefixes.length > 0 && !isAddress) throw new UsageFailure('import: takes one file, and prefixes only for Redis')
  if (isAddress) await warnIfHidden(context)
  const leftOut = new LeftOut()
  let { signal } = new AbortController()
  const interruption = (): AbortSignal => (signal = context.interruption())
  let skip = Number(context.flags.skip)
  const columns = { key: textFlag(context, 'key-column'), value: textFlag(context, 'value-column') }
  let count = 0
  const work = async (): Promise<void> => {
    const entries = isAddress
      ? entriesInRedis(context, interruption(), leftOut)
      : entriesIn(readText(context, path, 'JSON', interruption), skip, columns)
    for await (const batch of batchesOf(entries)) {
      count += await send(context, store, batch.entries, signal)
      skip = batch.skip ?? skip
    }
  }
  try {
    await showingProgress(output, () => entriesText(count), work)
  } catch (error) {
    if (error instanceof RedisFile)
      throw new CommandFailure(error.advice(nameOf(context.command), path), { code: 'INVALID_ARGUMENT' })
    const lines = [
      // Errors about the file already start with it.
      `Error: ${signal.aborted ? 'interrupted' : errorText(error).replace(/^Error: /, '')}`,
      `Imported ${entriesText(count)}. To continue, run the same command ${isAddress ? 'again' : `with --skip ${skip}`}`,
    ]
    throw new CommandFailure(lines, signal.aborted ? {} : { cause: error })
  }
  const lines = [{ text: `Imported ${entriesText(count)}.`, color: 'bright-green' } as const, ...leftOut.lines()]
  context.result(lines, { entries: count, ...(leftOut.isEmpty ? {} : { left_out: leftOut }) })
  if (!leftOut.isEmpty) context.exitWith(EXIT.failure)
}

/** Each database has values and a cache, but Redis clients see only one of them. */
async function warnIfHidden(context: CommandContext): Promise<void> {
  const isCache = context.command.path[0] === 'cache'
  const db = integerFlag(context, 'db') ?? STANDARD_DATABASE[isCache ? 'cache' : 'value']
  // A restricted key cannot read the settings, and an older server has none.
  const settings = await new SettingsClient(context.http()).get().catch(() => null)
  if ((settings?.cacheDatabases ?? [STANDARD_DATABASE.cache]).includes(db) === isCache) return
  const [kind, command] = isCache ? ['durable', 'import'] : ['a cache', 'cache import']
  const text = `Warning: Redis clients will not see these keys, because their database ${db} is ${kind}${settings === null ? ' by default' : ''}. Use "insic ${command}", or change it with "insic settings set".`
  context.output.complain({ text, color: 'yellow' })
}

/** Returns how many entries were stored. Storing one twice is harmless, so an interrupted import can repeat a whole batch. */
async function send(
  context: CommandContext,
  store: KeyValueStore,
  entries: readonly ImportedEntry[],
  signal: AbortSignal,
): Promise<number> {
  const [first, ...others] = entries
  if (first === undefined) return 0
  try {
    const { key, keyEncoding, db = integerFlag(context, 'db'), value, encoding, ttlMs } = first
    // A value can be too large for a batch. But older nodes would ignore the database and the encoding, which they reject in a batch.
    if (others.length > 0 || (isSmall(first) && (db ?? keyEncoding) !== undefined))
      await sendBatch(context, entries, signal)
    else
      await store.in({ db, keyEncoding }).set(key, encoding === undefined ? value : bytesOf(first), { signal, ttlMs })
    return entries.length
  } catch (error) {
    if (!(error instanceof ClientError) || !ENTRY_ERRORS.has(error.facts.status ?? error.code)) throw error
    if (others.length === 0) {
      if (first.leaveOut !== undefined && (error.code === 'VALUE_TOO_LARGE' || error.facts.status === 413)) {
        first.leaveOut()
        return 0
      }
      error.message = `${first.place}: ${error.message}`
      throw error
    }
    // The response does not always say which entry is invalid.
    const half = Math.ceil(entries.length / 2)
    const count = await send(context, store, entries.slice(0, half), signal)
    return count + (await send(context, store, entries.slice(half), signal))
  }
}

const isSmall = ({ key, value }: ImportedEntry): boolean => key.length + value.length <= BATCH_CHARS_MAX

async function sendBatch(
  context: CommandContext,
  entries: readonly ImportedEntry[],
  signal: AbortSignal,
): Promise<void> {
  const space = context.command.path[0] === 'cache' ? 'cache' : 'value'
  const operations = entries.map(
    ({ key, keyEncoding, db = integerFlag(context, 'db'), value, encoding, ttlMs }) =>
      ({ op: 'set', space, db, key, keyEncoding, value, encoding, ttlMs }) as const,
  )
  const results = await new Transactions(context.http()).batch(operations, { signal })
  const at = results.findIndex(({ ok }) => !ok)
  if (at !== -1) throw new Error(`${entries[at]?.place} was rejected: ${results[at]?.message}`)
}

async function* batchesOf(all: AsyncIterable<ImportedEntry>): AsyncGenerator<Batch, void> {
  let entries: ImportedEntry[] = []
  let size = 0
  for await (const entry of all) {
    const entrySize = entry.key.length + entry.value.length
    if (entries.length === BATCH_COMMANDS_MAX || (entries.length > 0 && size + entrySize > BATCH_CHARS_MAX)) {
      yield { entries, skip: entry.linesBefore }
      entries = []
      size = 0
    }
    entries.push(entry)
    size += entrySize
  }
  yield { entries }
}
