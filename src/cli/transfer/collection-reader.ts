// Reads collections page by page with Redis commands, from the source of an import or from its copy in Insi.
import { setImmediate } from 'node:timers/promises'
import { EXPIRES_AT_MS_MAX } from '../../base/expiry.ts'
import { isErrorReply } from '../../client/errors.ts'
import type { CollectionType } from '../../contract/collection-types.ts'
import type { ExportSection } from '../../contract/export-format.ts'
import { chunksOf, runsOf, sizeOf } from './collection-parts.ts'
import type { Part, Row, Word } from './collection-parts.ts'
import type { LeftOut } from './left-out.ts'

/** Collections are read at the same time as long as they have this size together. */
const TOGETHER_BYTES_MAX = 1024 * 1024
const TOGETHER_KEYS_MAX = 250
/** The number of members in a page adapts to their size. */
const PAGE_BYTES = 2 * 1024 * 1024
const PAGE_ROWS_FIRST = 128
const PAGE_ROWS_MAX = 4096
/** Hashes up to this size keep the order of their fields. */
const ORDERED_FIELDS_MAX = 512
/** What PTTL returns for a missing key, and HPEXPIRETIME for a missing field. */
const MISSING = -2

/** How often a small hash is read without a script, if it loses fields before their TTLs are read. */
const HASH_READS_MAX = 3

/** Returns the fields and values of a small hash, and the times of the fields. Nothing for a larger one. */
const WHOLE_HASH = `local key = KEYS[1]
if redis.call('HLEN', key) > ${ORDERED_FIELDS_MAX} then return {} end
local words, fields = redis.call('HGETALL', key), {}
for at = 1, #words, 2 do fields[#fields + 1] = words[at] end
if #fields == 0 then return {} end
local times = redis.call('HPEXPIRETIME', key, 'FIELDS', #fields, unpack(fields))
for at, ms in ipairs(times) do times[at] = math.min(ms, ${EXPIRES_AT_MS_MAX}) end
return {words, times}`

class MembersMoved extends Error {}

export type SourceReply = Word | number | null | Error | readonly SourceReply[]

export interface Source {
  /** Returns a reply or an error for each command. */
  readonly ask: (commands: readonly Row[]) => Promise<readonly SourceReply[]>
  readonly leftOut: LeftOut
  /** The time of the server that the keys are copied to. */
  readonly nowMs: () => number
  readonly warn?: (text: string) => void
}

export interface CollectionKey {
  readonly key: Buffer
  readonly type: CollectionType
}

/** The last part has the reply to PTTL, and the time of that request. */
type ReadPart = Part & { readonly ttlMs?: number; readonly readMs?: number }
type Page = readonly [section: ExportSection, rows: readonly Row[], hasMore?: boolean]
type Ask = <Reply extends SourceReply>(...command: Row) => Promise<Reply>

/** Yields the parts of each key, in order. If a key cannot be read to its end, its last part is missing. */
export async function* readCollections(
  source: Source,
  keys: readonly CollectionKey[],
): AsyncGenerator<readonly [CollectionKey, AsyncIterable<ReadPart> | Iterable<ReadPart>], undefined> {
  const ask = pipelined(source)
  const weightMin = TOGETHER_BYTES_MAX / TOGETHER_KEYS_MAX
  for (const some of runsOf(keys, TOGETHER_BYTES_MAX, ({ key }) => Math.max(key.length, weightMin / 4))) {
    const sizes = await source.ask(some.map(({ key }) => ['MEMORY', 'USAGE', key]))
    const sized = some.map((one, at) => ({ one, size: typeof sizes[at] === 'number' ? sizes[at] : Infinity }))
    for (const run of runsOf(sized, TOGETHER_BYTES_MAX, ({ one, size }) => Math.max(size, one.key.length, weightMin))) {
      yield* await Promise.all(
        run.map(async ({ one, size }) => {
          const parts = partsOf(source, ask, one, size)
          return [one, run.length === 1 ? parts : await collected(parts)] as const
        }),
      )
    }
  }
}

async function collected(parts: AsyncIterable<ReadPart>): Promise<ReadPart[]> {
  const all: ReadPart[] = []
  for await (const part of parts) all.push(part)
  return all
}

/** Sends the commands of all keys that are being read in one request. */
function pipelined(source: Source): Ask {
  let waiting: Row[] = []
  let replies: Promise<readonly SourceReply[]>
  const send = async (): Promise<readonly SourceReply[]> => {
    await setImmediate()
    const commands = waiting
    waiting = []
    return source.ask(commands)
  }
  return async <Reply>(...command: Row) => {
    const at = waiting.push(command) - 1
    if (at === 0) replies = send()
    const reply = (await replies)[at]
    if (reply instanceof Error) throw reply
    return reply as Reply
  }
}

async function* partsOf(
  source: Source,
  ask: Ask,
  { key, type }: CollectionKey,
  size: number,
): AsyncGenerator<ReadPart, void> {
  const pages = pagesOf(source, ask, { key, type }, size)
  let part: Part | undefined
  try {
    for await (const [section, page] of pages) {
      for (const rows of chunksOf(page)) {
        if (part !== undefined) yield part
        part = { type, number: (part?.number ?? -1) + 1, isLast: false, section, rows }
      }
    }
    const readMs = source.nowMs()
    const ttlMs = await ask<number>('PTTL', key)
    if (ttlMs !== MISSING && part !== undefined) yield { ...part, isLast: true, ttlMs, readMs }
    else if (ttlMs !== MISSING || (part?.number ?? 0) > 0) source.leftOut.add('changed_while_reading', key)
  } catch (error) {
    const hasChanged = error instanceof MembersMoved || isErrorReply(error, 'wrongType', 'noGroup', 'noKey')
    if (!hasChanged && !isErrorReply(error, 'tooLarge')) throw error
    source.leftOut.add(hasChanged ? 'changed_while_reading' : 'value_too_large', key)
  }
}

function pagesOf(source: Source, ask: Ask, { key, type }: CollectionKey, size: number): AsyncGenerator<Page, void> {
  if (type === 'hash') return hashPages(source, ask, key, size)
  return type === 'stream'
    ? streamPages(source, ask, key)
    : type === 'list'
      ? listPages(ask, key)
      : scan(ask, key, type)
}

/** The commands that each source does not know, or does not allow. */
const refusals = new WeakMap<Source, Map<Word, 'unknown' | 'forbidden'>>()

/** Undefined if the source refuses the command. */
async function askIfPossible<Reply extends SourceReply>(
  source: Source,
  ask: Ask,
  name: string,
  ...args: Row
): Promise<Reply | undefined> {
  const refused = refusals.get(source) ?? new Map<Word, 'unknown' | 'forbidden'>()
  refusals.set(source, refused)
  if (refused.has(name)) return undefined
  return ask<Reply>(name, ...args).catch((error: unknown) => {
    if (!isErrorReply(error, 'unknownCommand', 'forbidden', 'forbiddenInScript')) throw error
    if (name === 'HTTL' && !refused.has(name))
      source.warn?.('This user may not run HPEXPIRETIME, so fields of hashes are copied without their TTLs.')
    refused.set(name, isErrorReply(error, 'unknownCommand') ? 'unknown' : 'forbidden')
    return undefined
  })
}

/** A small hash is read at one point in time. Only a script can include the TTLs of its fields in that. */
async function* hashPages(source: Source, ask: Ask, key: Buffer, size: number): AsyncGenerator<Page, void> {
  const reading =
    size > TOGETHER_BYTES_MAX
      ? undefined
      : askIfPossible<[Word[], number[]] | []>(source, ask, 'EVAL_RO', WHOLE_HASH, '1', key)
  // If an error is not only about scripts, the other commands get it too.
  const [words, wholeTimes = []] = (await reading?.catch(() => undefined)) ?? []
  if (words !== undefined)
    return yield [
      'members',
      withTimes(
        runsOf(words, 2, () => 1),
        wholeTimes,
      ),
    ]
  let [isFirstPage, hasTtls] = [true, false]
  reads: for (let count = 1; ; count += 1) {
    for await (const [section, rows, hasMore] of scan(ask, key, 'hash')) {
      const times = await timesOf(source, ask, key, rows)
      hasTtls ||= times.some((ms) => ms >= 0)
      const isWhole = isFirstPage && hasMore === false
      // A field that is gone may have expired, or may belong to this state of the hash.
      if (isWhole && times.includes(MISSING) && count < HASH_READS_MAX) continue reads
      isFirstPage &&= rows.length === 0
      yield [section, isWhole && !hasTtls ? rows : withTimes(rows, times)]
    }
    return
  }
}

/** Adds its time to each field that has a TTL, and leaves out those that are gone. */
const withTimes = (rows: readonly Row[], times: readonly number[]): Row[] =>
  rows.flatMap((row, at) => {
    const ms = times[at] ?? -1
    return ms === MISSING ? [] : [ms < 0 ? row : [...row, String(Math.min(ms, EXPIRES_AT_MS_MAX))]]
  })

/** When the fields expire. A user who may only run HTTL gets times that can be off by a second. */
async function timesOf(source: Source, ask: Ask, key: Buffer, page: readonly Row[]): Promise<number[]> {
  const all: number[] = []
  for (const rows of runsOf(page, PAGE_BYTES / 4, (row) => sizeOf(row.slice(0, 1)))) {
    const args = [key, 'FIELDS', String(rows.length), ...rows.map(([field = '']) => field)]
    let times = await askIfPossible<number[]>(source, ask, 'HPEXPIRETIME', ...args)
    if (refusals.get(source)?.get('HPEXPIRETIME') === 'forbidden') {
      const seconds = await askIfPossible<number[]>(source, ask, 'HTTL', ...args)
      times = seconds?.map((one) => (one < 0 ? one : source.nowMs() + 1_000 * one))
    }
    for (const ms of times ?? []) all.push(ms)
  }
  return all
}

/** Calls `read` until it says that there is no more. After a reply that is too large, it asks for less. */
async function* paged(
  section: ExportSection,
  read: (count: number) => Promise<{ readonly rows: readonly Row[]; readonly hasMore: boolean }>,
): AsyncGenerator<Page, void> {
  for (let count = PAGE_ROWS_FIRST; ;) {
    const page = await read(count).catch((error: unknown) => {
      if (count === 1 || !isErrorReply(error, 'tooLarge')) throw error
    })
    if (page === undefined) count = Math.ceil(count / 16)
    else {
      yield [section, page.rows, page.hasMore]
      if (!page.hasMore) return
      const size = page.rows.reduce((sum, row) => sum + sizeOf(row), 1)
      count = Math.max(1, Math.min(4 * count, PAGE_ROWS_MAX, Math.floor((PAGE_BYTES * page.rows.length) / size)))
    }
  }
}

async function* scan(ask: Ask, key: Buffer, type: 'hash' | 'set' | 'zset'): AsyncGenerator<Page, void> {
  const command = { hash: 'HSCAN', set: 'SSCAN', zset: 'ZSCAN' }[type]
  const width = type === 'set' ? 1 : 2
  let cursor = '0'
  let isByName = false
  try {
    yield* paged('members', async (count) => {
      const [next, words] = await ask<[string, Word[]]>(command, key, cursor, 'COUNT', String(count))
      // A scan of several pages loses the order of the fields.
      isByName =
        type === 'hash' && cursor === '0' && next !== '0' && (await ask<number>('HLEN', key)) <= ORDERED_FIELDS_MAX
      cursor = next
      return isByName ? { rows: [], hasMore: false } : { rows: runsOf(words, width, () => 1), hasMore: next !== '0' }
    })
  } catch (error) {
    if (type !== 'hash' || !isErrorReply(error, 'tooLarge')) throw error
    // A scan can return more than it was asked for. Fields that are read twice do no harm.
    isByName = true
  }
  const left = isByName ? await ask<Word[]>('HKEYS', key) : []
  if (left.length === 0) return
  yield* paged('members', async (count) => {
    const values = await ask<(Word | null)[]>('HMGET', key, ...left.slice(0, count))
    const rows = left.splice(0, count).map((field, at) => [field, values[at]])
    return { rows: rows.filter((row): row is Word[] => row[1] !== null), hasMore: left.length > 0 }
  })
}

/** Each page begins with the last member of the one before. If that differs, the members have moved. */
function listPages(ask: Ask, key: Buffer): AsyncGenerator<Page, void> {
  let next = 0
  let last: Word | undefined
  return paged('members', async (count) => {
    const words = await ask<Word[]>('LRANGE', key, String(Math.max(0, next - 1)), String(next + count - 1))
    const repeated = last === undefined ? undefined : words.shift()
    if (last !== undefined && (repeated === undefined || !Buffer.from(last).equals(Buffer.from(repeated))))
      throw new MembersMoved()
    next += words.length
    last = words.at(-1)
    return { rows: words.map((word) => [word]), hasMore: words.length === count }
  })
}

async function* streamPages({ nowMs }: Source, ask: Ask, key: Buffer): AsyncGenerator<Page, void> {
  const stream = factsOf(await ask('XINFO', 'STREAM', key))
  const lastId = stream('last-generated-id')
  yield* range('members', async (start, count) => {
    const entries = await ask<[string, Word[]][]>('XRANGE', key, start, lastId, 'COUNT', count)
    return { rows: entries.map((entry) => entry.flat()), lastId: entries.at(-1)?.[0] }
  })
  // Before version 7, Redis does not have these counters.
  yield ['ids', [[lastId, stream('entries-added', stream('length')), stream('max-deleted-entry-id', '0-0')]]]
  for (const group of (await ask<SourceReply[][]>('XINFO', 'GROUPS', key)).map(factsOf)) {
    const name = group('name')
    yield ['groups', [[name, group('last-delivered-id'), group('entries-read', '-1')]]]
    const consumers = await ask<SourceReply[][]>('XINFO', 'CONSUMERS', key, name)
    yield ['consumers', consumers.map((one) => [name, factsOf(one)('name')])]
    yield* range('pending', async (start, count) => {
      const all = await ask<[string, Word, number, number][]>('XPENDING', key, name, start, lastId, count)
      const rows = all.map(([id, owner, idleMs, times]) => [name, owner, id, `${nowMs() - idleMs}`, `${times}`])
      return { rows, lastId: all.at(-1)?.[0] }
    })
  }

  function range(
    section: ExportSection,
    read: (start: string, count: string) => Promise<{ readonly rows: Row[]; readonly lastId: string | undefined }>,
  ): AsyncGenerator<Page, void> {
    let start = '-'
    return paged(section, async (count) => {
      const page = await read(start, String(count))
      start = idAfter(page.lastId ?? '0-0')
      return { rows: page.rows, hasMore: page.rows.length === count && page.lastId !== lastId }
    })
  }
}

/** Before version 6.2, Redis has no exclusive ranges. */
function idAfter(id: string): string {
  const [time = 0n, sequence = 0n] = id.split('-').map(BigInt)
  return sequence === 2n ** 64n - 1n ? `${time + 1n}-0` : `${time}-${sequence + 1n}`
}

/** Looks up the facts in a reply of XINFO or HELLO by name. */
export function factsOf(reply: readonly SourceReply[]): (name: string, otherwise?: Word) => Word {
  return (name, otherwise = '') => {
    const fact = reply.find((_, at) => at % 2 === 1 && reply[at - 1] === name) as Word | number | null | undefined
    return typeof fact === 'number' ? String(fact) : (fact ?? otherwise)
  }
}
