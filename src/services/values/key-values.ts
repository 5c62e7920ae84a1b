// The operations of the value store and the cache. Blobs share the way in which they list keys.
import { must } from '../../base/assert.ts'
import { expiryText } from '../../base/clock-ahead.ts'
import { InsiError } from '../../base/errors.ts'
import type { Random } from '../../base/random.ts'
import { ERRORS, insiError, isErrorCode } from '../../contract/errors.ts'
import type { ExportSection } from '../../contract/export-format.ts'
import type { StoreRoutes } from '../../contract/key-value-routes.ts'
import { ITERATE_PAGE_BYTES_MAX, PAGES_PER_TENANT_MAX, WAITING_REQUESTS_PER_TENANT_MAX } from '../../contract/limits.ts'
import type { Consistency, OutputOf } from '../../contract/route.ts'
import { shownKey, valueLost } from '../../state/apply/records.ts'
import { VERSION_OF_0_9 } from '../../state/commands/command-codec.ts'
import type { RejectionCode, Space } from '../../state/commands/commands.ts'
import { DATABASE_COUNT, storedPrefixesOf } from '../../state/database-keys.ts'
import type { LongCollection } from '../../contract/insight-routes.ts'
import { WAIT_MS_MAX, waitedMsOf } from '../../state/fetching.ts'
import type { Abortable, GroupsPage, IterateOptions, ListPage, Lists, StoredRecord } from '../../state/state-reader.ts'
import { UNITS } from '../admission/work.ts'
import { requireSize } from '../access/value-sizes.ts'
import type { Parts } from '../parts.ts'
import type { Caller } from '../requests/caller.ts'
import { stepOf } from '../requests/idempotency.ts'
import { KeyedSemaphore } from '../requests/keyed-semaphore.ts'
import type { ParsedOperation, RequestOf } from '../requests/operation-commands.ts'
import { rejectionError } from '../requests/proposer.ts'
import type { AppliedResult } from '../requests/proposer.ts'
import { pickKey } from './random-key.ts'

/** Keys deleted per step of a range deletion, and steps per request. */
export const DELETE_RANGE_KEYS_PER_STEP = 1_000
const DELETE_RANGE_STEPS_MAX = 1_000

/** Size of the keys and values on one page of entries. An entry larger than this is returned on a page by itself. */
const ENTRIES_PAGE_BYTES_MAX = 4 * 1024 * 1024

/** A page of groups covers at most this many keys, or ends after this many bytes. */
const GROUPS_PAGE_KEYS_MAX = 100_000
const GROUPS_PAGE_BYTES_MAX = 32 * 1024 * 1024
/** It also ends when its groups need this much memory. */
const GROUPS_BYTES_MAX = 2 * 1024 * 1024
export const GROUP_BOUNDS = {
  keysMax: GROUPS_PAGE_KEYS_MAX,
  sizeBytesMax: GROUPS_PAGE_BYTES_MAX,
  groupsBytesMax: GROUPS_BYTES_MAX,
}

type KeyValueDeps = Parts<'clock' | 'commandOf' | 'readGate' | 'proposer' | 'reader' | 'replicator'>

/** How much of a long string is read before others get a turn. */
const LONG_STEP_BYTES = 256 * 1024
/** The same if its pages may have to be read from the disk. */
const COLD_STEP_BYTES = 16 * 1024

/** Returns a function that reads a range of a long string. `fetch` returns null if a page is missing. */
export type OpenLongString = (
  head: Buffer,
  fetch: (key: Buffer) => Buffer | null,
) => (start: number, end: number) => Buffer

/** Reads what only the Redis commands can decode. */
export interface HeadReaders {
  readonly openLongString: OpenLongString
  /** Names and values have one character for each byte. */
  readonly firstFields: (...args: [...Parameters<OpenLongString>, count: number, nowMs: number]) => Iterable<Field>
  /** The consumer groups of a stream. `read` gets its key, and those of its pages. */
  readonly readGroups: (key: Buffer, read: (key: Buffer) => StoredRecord | undefined) => ConsumerGroups
  /** All of a collection, as an export lists it. A long string has a row for each of its pieces. */
  readonly readRows: (
    ...args: [...Parameters<OpenLongString>, nowMs: number, clockAheadMs: number]
  ) => Iterable<StoredRow>
}

/** Its words have one character for each byte. */
export type StoredRow = readonly [section: ExportSection, words: readonly string[]]

export type ConsumerGroups = Pick<LongCollection, 'groupCount' | 'groups'>

type Field = readonly [name: string, value: string]

/** A preview reads no more pages of a hash after this many bytes. */
const PREVIEW_HASH_BYTES_MAX = 256 * 1024
/** What a field counts toward the size of a page, besides its text. */
const FIELD_BYTES = 32
/** How much of the hashes is read before others get a turn. */
const FIELDS_STEP_BYTES = 16 * 1024
const HASH_TOO_LONG = new Error('the rest of the hash is left out')

export interface FieldsRequest extends Abortable {
  readonly records: ListPage['records']
  readonly count: number
  readonly read: HeadReaders['firstFields']
}

export interface LongRequest extends Abortable {
  readonly key: Buffer
  readonly open: OpenLongString
  /** Receives the length of the string, and returns how much of it to read. */
  readonly admit: (sizeBytes: number) => number
}

/** Without a TTL, the space's default TTL applies. */
type Write<Op extends 'set' | 'setnx' | 'cas'> = Omit<RequestOf<Op>, 'keepTtl' | 'ttlMs'> & Partial<RequestOf<Op>>

export interface ListRequest extends Abortable {
  readonly prefix: Buffer
  /** The page starts after this key. The key must have the prefix. */
  readonly after: Buffer | null
  readonly offset: number
  readonly limit: number
}

export interface KeyPage {
  readonly keys: readonly Buffer[]
  /** Offset of the next page if this one ended early because of its size, otherwise null. */
  readonly nextOffset: number | null
}

export interface EntriesRequest extends Abortable {
  readonly prefix: Buffer
  /** The page starts after this key, or before it with `reverse`. The key must have the prefix. */
  readonly after: Buffer | null
  readonly limit: number
  readonly reverse: boolean
}

export interface FoundEntries extends ListPage {
  /** The page contains every write up to this index. */
  readonly asOf: number
}

export type KeyValueService = ReturnType<typeof createKeyValues>

/** Keys and values are UTF-8. The HTTP layer has already checked their length. Writes resolve with their result, including the new revision. */
export function createKeyValues(
  { clock, commandOf, proposer, reader, readGate, replicator, shares }: KeyValueDeps & Parts<'shares'>,
  space: Space,
) {
  /** Each page being read takes up several MiB, and reading many keys delays other requests. */
  const pages = new KeyedSemaphore({ runningMax: PAGES_PER_TENANT_MAX, waitingMax: WAITING_REQUESTS_PER_TENANT_MAX })

  /** Calls `read` when it is the tenant's turn. */
  function inTurn<Result>(
    caller: Caller,
    consistency: Consistency,
    read: (lists: Lists, nowMs: number) => Promise<Result>,
  ): Promise<Result> {
    // The barrier comes later, because the tenant's data could be replaced while the request waits for its turn.
    return pages.run(caller.tenantId, () =>
      readGate.list(caller, consistency, space, async (lists) => {
        const startMs = clock.monotonicMs()
        const result = await read(lists, clock.nowMs())
        shares.add(caller.tenantId, (clock.monotonicMs() - startMs) * UNITS.runningMs)
        return result
      }),
    )
  }

  function removeSome(caller: Caller, prefix: Buffer): Promise<AppliedResult> {
    return proposer.applyFor(caller, {
      type: 'kv.delete-range',
      timeMs: clock.nowMs(),
      space,
      tenantId: caller.tenantId,
      prefix,
      countMax: DELETE_RANGE_KEYS_PER_STEP,
    })
  }

  async function run(
    caller: Caller,
    operation: Exclude<ParsedOperation, { readonly op: 'publish' }>,
  ): Promise<AppliedResult> {
    const result = await proposer.submitFor(caller, commandOf(caller, operation))
    if (result.ok) return result
    if (result.code === 'KEY_EXISTS') throw insiError('KEY_EXISTS', rejectionText(result.code, operation))
    throw rejectionError(result.code, result.details)
  }

  /** Until all members support `kv.decrement`, 0 is also the floor of a negative number. */
  async function decrement(caller: Caller, { key, ttlMs, value: delta }: RequestOf<'bump'>): Promise<AppliedResult> {
    const bump = { op: 'bump', space, key, value: delta, min: 0n, ttlMs } as const
    if (replicator.channel.commandVersion >= VERSION_OF_0_9) {
      requireSize(caller, bump)
      const target = { timeMs: clock.nowMs(), space, tenantId: caller.tenantId, key }
      try {
        return await proposer.applyFor(caller, { type: 'kv.decrement', ...target, ttlMs: ttlMs ?? 0, delta })
      } catch (error) {
        if (!(error instanceof InsiError && error.code === 'UPGRADE_PENDING')) throw error
      }
    }
    return run(caller, bump)
  }

  return {
    /** For a key of any type. Undefined if it does not exist. */
    revisionOf(caller: Caller, key: Buffer): Promise<number | undefined> {
      return readGate.read(
        caller,
        'linearizable',
        [space],
        (entries) => entries.get(space, caller.tenantId, key, clock.nowMs())?.revision,
        [key],
      )
    },

    /** The value with its revision and expiration. Undefined if the key does not exist. A long string needs getLong(). */
    get(caller: Caller, { key }: RequestOf<'get'>, consistency: Consistency): Promise<StoredRecord | undefined> {
      return readGate.read(
        caller,
        consistency,
        [space],
        (entries) => {
          const record = entries.get(space, caller.tenantId, key, clock.nowMs())
          readGate.keyReads.count(caller.tenantId, space, record !== undefined)
          if (record === undefined) return undefined
          requireString(record)
          readGate.count(caller, record.value.length)
          return record
        },
        [key],
      )
    },

    /** Like get(), but reads a long string from a snapshot, in steps. */
    async getLong(
      caller: Caller,
      { admit, key, open, signal }: LongRequest,
      consistency: Consistency,
    ): Promise<StoredRecord> {
      const frozen = await readGate.freeze(caller, consistency, space)
      try {
        const nowMs = clock.nowMs()
        const record = frozen.get(space, caller.tenantId, key, nowMs)
        requireString(record)
        if (record.collection === undefined) return record
        const read = open(record.value, (page) => frozen.get(space, caller.tenantId, page, nowMs)?.value ?? null)
        const value = Buffer.allocUnsafe(admit(record.collection.memberCount))
        for (let at = 0; at < value.length;) {
          await new Promise<void>((resolve) => replicator.channel.schedule(resolve))
          signal?.throwIfAborted()
          const end = Math.min(
            value.length,
            at + (at === 0 || reader.coldReads?.isCold ? COLD_STEP_BYTES : LONG_STEP_BYTES),
          )
          value.set(read(at, end), at)
          at = end
        }
        return { ...record, value }
      } catch (error) {
        // The error would name a page.
        throw error instanceof InsiError && error.code === 'VALUE_LOST' ? valueLost(key) : error
      } finally {
        await frozen.close()
      }
    },

    /** Keys in byte order, without the scope prefix. */
    async list(caller: Caller, request: ListRequest, consistency: Consistency): Promise<KeyPage> {
      const owner = { space, tenantId: caller.tenantId }
      return inTurn(caller, consistency, (lists, nowMs) => readKeyPage(lists, owner, request, nowMs))
    },

    /** Keys with their values, revisions and expirations. */
    async entries(caller: Caller, request: EntriesRequest, consistency: Consistency): Promise<FoundEntries> {
      const bounds = { space, tenantId: caller.tenantId, sizeBytesMax: ENTRIES_PAGE_BYTES_MAX }
      return inTurn(caller, consistency, (lists, nowMs) => lists.list({ ...bounds, ...request }, nowMs))
    },

    /**
     * The first fields of each listed hash. Null for other records, and for a hash that has gone or that this node does not have yet. Ends
     * early once it has read as much as fits into a page.
     */
    firstFields(caller: Caller, { count, read, records, signal }: FieldsRequest): Promise<(Field[] | null)[]> {
      return pages.run(caller.tenantId, async () => {
        const frozen = await readGate.freeze(caller, 'local', space)
        const nowMs = clock.nowMs()
        let [readBytes, pausedAtBytes] = [0, 0]
        const get = (key: Buffer): StoredRecord | undefined => {
          const record = frozen.get(space, caller.tenantId, key, nowMs)
          readBytes += record?.value.length ?? 0
          return record
        }
        const fieldsOf = (key: Buffer, revision: number): Field[] | null => {
          const endBytes = readBytes + PREVIEW_HASH_BYTES_MAX
          const fetch = (page: Buffer): Buffer | null => {
            if (readBytes > endBytes) throw HASH_TOO_LONG
            return get(page)?.value ?? null
          }
          const fields: Field[] = []
          try {
            const head = get(key)
            if (head?.collection?.type !== 'hash' || head.revision < revision) return null
            for (const field of read(head.value, fetch, count, nowMs)) {
              fields.push(field)
              readBytes += FIELD_BYTES
            }
          } catch (error) {
            // A damaged page must not hide the other keys.
            if (error !== HASH_TOO_LONG && !(error instanceof InsiError && error.code === 'VALUE_LOST')) throw error
          }
          return fields
        }
        try {
          const found = []
          let pausedAtMs = waitedMsOf(reader.coldReads)
          for (const { collection, key, revision } of records) {
            found.push(collection?.type === 'hash' ? fieldsOf(key, revision) : null)
            if (readBytes > ENTRIES_PAGE_BYTES_MAX) break
            const waitedMs = waitedMsOf(reader.coldReads)
            if (readBytes - pausedAtBytes < FIELDS_STEP_BYTES && waitedMs - pausedAtMs < WAIT_MS_MAX) continue
            pausedAtMs = waitedMs
            pausedAtBytes = readBytes
            await new Promise<void>((resolve) => replicator.channel.schedule(resolve))
            signal?.throwIfAborted()
          }
          return found
        } finally {
          await frozen.close()
        }
      })
    },

    /** Number of keys with the prefix. */
    async count(caller: Caller, prefix: Buffer, consistency: Consistency, signal?: AbortSignal): Promise<number> {
      return inTurn(caller, consistency, (lists, nowMs) => lists.count(space, caller.tenantId, prefix, nowMs, signal))
    },

    /** A random key with the prefix. See pickKey(). */
    async pick(caller: Caller, prefix: Buffer, count: number, random: Random): Promise<Buffer | undefined> {
      const keySet = { space, tenantId: caller.tenantId, prefix, count }
      return inTurn(caller, 'linearizable', (lists, nowMs) => pickKey(lists, keySet, random, nowMs))
    },

    /** The numbers of the databases in which a name begins with `prefix`. */
    async databases(caller: Caller, prefix: Buffer, consistency: Consistency): Promise<number[]> {
      const first = { space, tenantId: caller.tenantId, offset: 0, limit: 1 }
      return inTurn(caller, consistency, async (lists, nowMs) => {
        const numbers = new Set<number>()
        for (let number = 0; number < DATABASE_COUNT; number += 1) {
          for (const stored of storedPrefixesOf({ space, number }, prefix)) {
            if ((await lists.listKeys({ ...first, prefix: stored }, nowMs)).length > 0) numbers.add(number)
          }
        }
        return [...numbers]
      })
    },

    /** What the keys with the prefix use, by group. */
    async groups(
      caller: Caller,
      request: Pick<ListRequest, 'after' | 'prefix' | 'signal'>,
      consistency: Consistency,
    ): Promise<GroupsPage> {
      const owner = { space, tenantId: caller.tenantId }
      return inTurn(caller, consistency, (lists, nowMs) =>
        lists.groups({ ...owner, ...GROUP_BOUNDS, ...request }, nowMs),
      )
    },

    /** Remaining TTL of a record in milliseconds. Null if it never expires. */
    ttlMsOf({ expiresAtMs }: StoredRecord): number | null {
      return expiresAtMs === 0 ? null : Math.max(0, expiresAtMs - clock.nowMs())
    },

    expiryText: (expiresAtMs: number) => expiryText(expiresAtMs, replicator.clockAheadMs),

    set(caller: Caller, request: Write<'set'>): Promise<AppliedResult> {
      return run(caller, { op: 'set', space, ttlMs: null, keepTtl: false, ...request })
    },

    /** Rejects with KEY_EXISTS. */
    setnx(caller: Caller, request: Write<'setnx'>): Promise<AppliedResult> {
      return run(caller, { op: 'setnx', space, ttlMs: null, ...request })
    },

    /** Rejects with CAS_MISMATCH, CAS_KEY_MISSING or, if a revision is expected, REVISION_MISMATCH {current}. */
    cas(caller: Caller, request: Write<'cas'>): Promise<AppliedResult> {
      return run(caller, { op: 'cas', space, ttlMs: null, keepTtl: false, ...request })
    },

    /** Resolves with the new number as text and its revision. Rejects with NOT_AN_INTEGER or INTEGER_OVERFLOW. */
    async bump(
      caller: Caller,
      request: RequestOf<'bump'>,
    ): Promise<{ data: string; revision: number; isFloored: boolean | undefined }> {
      const { isFloored, revision, value } = await (stopsAtZero(request)
        ? decrement(caller, request)
        : run(caller, { op: 'bump', space, ...request }))
      return { data: String(must(value, 'a bump returns the new number')), revision, isFloored }
    },

    /** Sets or removes the TTL of a key. Rejects with KEY_NOT_FOUND. */
    expire(caller: Caller, request: RequestOf<'expire'>): Promise<AppliedResult> {
      return run(caller, { op: 'expire', space, ...request })
    },

    /** Deletes a key and resolves with the value that it had. Rejects with KEY_NOT_FOUND. */
    async getdel(caller: Caller, request: RequestOf<'delete'>): Promise<{ value: Buffer; revision: number }> {
      const then = (['get', 'delete'] as const).map((op) => commandOf(caller, { op, space, ...request }))
      // Not a batch, which would delete the key even if its value cannot be read.
      const whole = { timeMs: clock.nowMs(), tenantId: caller.tenantId }
      const result = await proposer.submitFor(caller, { type: 'txn', ...whole, compare: [], then, else: [] })
      if (!result.ok)
        throw result.code === 'VALUE_TOO_LARGE' ? insiError(result.code, ONLY_GET) : rejectionError(result.code)
      const read = result.results?.[0]
      readGate.keyReads.count(caller.tenantId, space, read?.ok === true && read.value !== undefined)
      if (read?.ok !== true || read.value === undefined) throw insiError('KEY_NOT_FOUND')
      return { value: read.value, revision: result.revision }
    },

    /** Succeeds even if the key does not exist. */
    delete(caller: Caller, request: RequestOf<'delete'>): Promise<AppliedResult> {
      return run(caller, { op: 'delete', space, ...request })
    },

    /**
     * Removes the keys with one of the prefixes in atomic steps of limited size. If a step fails, the previous steps are not undone. If the request is
     * repeated, it continues after the steps that were already applied.
     */
    async deleteRange(caller: Caller, ...prefixes: Buffer[]): Promise<OutputOf<StoreRoutes['deleteRange']>> {
      let removed = 0
      let firstRevision = 0
      let revision = 0
      for (let step = 0; step < DELETE_RANGE_STEPS_MAX; step += 1) {
        const { audit } = caller
        // All steps share one audit record.
        const requester =
          audit === undefined ? caller : { ...caller, audit: audit.continuing(removed === 0 ? 0 : firstRevision) }
        let result: AppliedResult
        try {
          result = await removeSome(stepOf(requester, step), must(prefixes[0], 'a prefix is left'))
        } catch (error) {
          // Earlier steps have already removed keys, so only an error in the first step can say that nothing was changed.
          if (removed > 0 && isCertainlyUnchanged(error)) return { revision, removed, done: false }
          throw error
        }
        revision = result.revision
        if (removed === 0) firstRevision = revision
        removed += result.removedCount ?? 0
        if (result.done === true) prefixes.shift()
        if (prefixes.length === 0) return { revision, removed, done: true }
      }
      return { revision, removed, done: false }
    },
  }
}

/** Whether a bump by itself has a floor without asking for one. The Go client expects that. */
export const stopsAtZero = ({ min, value }: RequestOf<'bump'>): boolean => min === null && value < 0n

function requireString(record: StoredRecord | undefined): asserts record is StoredRecord {
  if (record === undefined) throw insiError('KEY_NOT_FOUND')
  const type = record.collection?.type ?? 'string'
  if (type !== 'string') throw insiError('WRONG_TYPE', `The key holds a ${type}, not a value`)
}

/** Over HTTP, values that are too large to write are rejected before they become operations. */
const ONLY_GET = 'The stored value is too large for this operation. Read it with a separate get request'

/** Says why an operation was rejected. */
export function rejectionText(code: RejectionCode, operation?: ParsedOperation): string {
  if (code === 'VALUE_TOO_LARGE') return ONLY_GET
  const isKeyNamed = code === 'KEY_EXISTS' && operation !== undefined && 'key' in operation
  return isKeyNamed ? `key '${shownKey(operation.key)}' already exists` : ERRORS[code].meaning
}

/** True if the error means that the step has not been and will not be applied. */
export function isCertainlyUnchanged(error: unknown): boolean {
  if (!(error instanceof InsiError) || !isErrorCode(error.code)) return false
  return error.code !== 'OUTCOME_UNKNOWN' && ERRORS[error.code].status !== 500
}

/** The keys of values, cache entries or blobs in byte order, without the scope prefix. */
export async function readKeyPage(
  lists: Lists,
  owner: Pick<IterateOptions, 'space' | 'tenantId'>,
  request: ListRequest,
  nowMs: number,
): Promise<KeyPage> {
  const keys = await lists.listKeys({ ...owner, ...request, sizeBytesMax: ITERATE_PAGE_BYTES_MAX }, nowMs)
  const sizeBytes = keys.reduce((sum, key) => sum + key.length, 0)
  const isCut = sizeBytes >= ITERATE_PAGE_BYTES_MAX && keys.length < request.limit
  return { keys, nextOffset: isCut ? request.offset + keys.length : null }
}
