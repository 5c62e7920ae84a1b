// Finds the longest lists, sorted sets and streams of each tenant. Every node applies all writes, so it needs no other node for that. It
// reads a tenant's keys once, and again only when so many of the longest have shrunk that forgotten ones may have moved up.
import { delay } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { isExpired } from '../../base/expiry.ts'
import { latin1Of } from '../../base/latin1.ts'
import { isQueueType } from '../../contract/collection-types.ts'
import { WAITING_REQUESTS_PER_TENANT_MAX } from '../../contract/limits.ts'
import type { Consistency } from '../../contract/route.ts'
import type { Change, WriteChange } from '../../state/changes.ts'
import type { Space, TenantId } from '../../state/commands/commands.ts'
import { databaseOfKey, nameOf } from '../../state/database-keys.ts'
import type { Entries } from '../../state/state-reader.ts'
import type { Parts } from '../parts.ts'
import type { Caller } from '../requests/caller.ts'
import { KeyedSemaphore } from '../requests/keyed-semaphore.ts'
import { regularWork } from '../requests/regular-work.ts'
import type { RegularWork } from '../requests/regular-work.ts'
import type { ConsumerGroups, HeadReaders } from '../values/key-values.ts'
import { LengthRanking, NONE, growthOf, keepsGrowing, longestFirst } from './top-lengths.ts'
import type { Ranked } from './top-lengths.ts'

const SPACES = ['value', 'cache'] as const
/** A list ends with the name that brings it to this size. */
const NAMES_BYTES_MAX = 64 * 1024
/** The memory for all rankings, and for an empty one. */
const [HEAP_SHARE, BYTES_MAX] = [0.02, 48 * 1024 * 1024]
const RANKING_BYTES = 1_200

const PAGE_COUNT = 5_000
/** This takes less than 2% of a processor. */
const [BACKGROUND_PAGE_COUNT, BACKGROUND_MS] = [1_000, 400]
const TICKS_PER_SEARCH = 10
/** Smaller tenants are read quickly enough when someone asks. */
const BACKGROUND_BYTES_MIN = 4 * 1024 * 1024
/** If a scan reads more records than this, a request does not wait for another one while it knows the first few. */
const QUICK_SCAN_COUNT_MAX = 200_000
const FIRST_FEW = 10
/** A scrape leaves the rest to the background. */
const SCRAPE_MS_MAX = 500
const SAMPLE_COUNT = 100
const TENANTS_PER_TURN = 10
/** Reading a page of a stream takes about as long as sending this much. */
const RECORD_BYTES = 16 * 1024
const NO_GROUPS = { groupCount: 0, groups: [] }

interface ListOptions extends Pick<HeadReaders, 'readGroups'> {
  readonly limit: number
  readonly consistency: Consistency
  readonly signal: AbortSignal
}

export type MeasuredKey = ReturnType<typeof describe>

interface CollectionList {
  readonly all: readonly (MeasuredKey & ConsumerGroups)[]
  readonly mayHaveMore: boolean
}

interface Tracked {
  readonly tenantId: TenantId
  readonly space: Space
  readonly ranking: LengthRanking
  usedMs: number
  /** Someone has not waited for the end of a scan. */
  isWanted: boolean
  /** How many scans have ended, and how many records the last one has read. */
  scanCount: number
  recordCount: number
  scan: { after: Buffer | null; recordCount: number } | null
  /** The read in progress, and the keys that have been written since it began. */
  page: { readonly done: Promise<void>; readonly written: Set<string> } | null
}

type Deps = Parts<'clock' | 'locks' | 'log' | 'readGate' | 'reader'> & { readonly heapBytes: number }

export class LongestCollections {
  readonly #deps: Deps
  readonly #tracked = { value: new Map<TenantId, Tracked>(), cache: new Map<TenantId, Tracked>() }
  /** A tenant that is not tracked has written no collection since then. */
  readonly #sinceMs: Record<Space, number>
  readonly #stores: Record<Space, unknown>
  readonly #background: RegularWork
  readonly #turns = new KeyedSemaphore({ runningMax: 2, waitingMax: WAITING_REQUESTS_PER_TENANT_MAX })
  #backlog: Tracked[] = []
  #tickCount = 0
  #sizeBytes = 0

  constructor(deps: Deps) {
    this.#deps = deps
    this.#sinceMs = { value: deps.clock.nowMs(), cache: deps.clock.nowMs() }
    this.#stores = { value: deps.reader.storeOf('value'), cache: deps.reader.storeOf('cache') }
    this.#background = regularWork(deps.clock, BACKGROUND_MS, () => this.#scanInBackground())
  }

  start(): void {
    this.#background.start()
  }

  stop(): Promise<void> {
    return this.#background.stop()
  }

  /** Longest first. */
  list(caller: Caller, options: ListOptions): Promise<CollectionList> {
    return this.#turns.run(caller.tenantId, () => this.#list(caller, options))
  }

  async #list(caller: Caller, options: ListOptions): Promise<CollectionList> {
    const { clock, locks, readGate } = this.#deps
    const { consistency, limit, readGroups, signal } = options
    const { tenantId } = caller
    await readGate.enter(caller, consistency, SPACES)
    const lastScans = new Map<Tracked, number>()
    let found
    for (;;) {
      signal.throwIfAborted()
      await locks.untilFree(tenantId, SPACES)
      found = this.#find(tenantId, limit, lastScans)
      const { doubted, sureCount } = found
      if (doubted === null) break
      if (doubted.recordCount > QUICK_SCAN_COUNT_MAX && sureCount >= FIRST_FEW) {
        doubted.isWanted = true
        found.rows.length = sureCount
        break
      }
      await this.#readPage(doubted, PAGE_COUNT)
    }
    readGate.requireAccess(caller)
    const all = []
    for (const one of found.rows.map((row) => describe(row, clock.nowMs()))) {
      const { space, storedKey } = one
      const groupsIn = (entries: Entries): ConsumerGroups =>
        readGroups(storedKey, (key) => {
          const record = entries.get(space, tenantId, key, clock.nowMs(), true)
          readGate.count(caller, Math.max(RECORD_BYTES, record?.value.length ?? 0))
          return record
        })
      const isStream = one.type === 'stream'
      all.push({
        ...one,
        ...(isStream ? await readGate.read(caller, 'local', [space], groupsIn, [storedKey]) : NO_GROUPS),
      })
    }
    return { all, mayHaveMore: found.mayHaveMore }
  }

  /** For a scrape, which cannot wait long. The lengths are right, but collections can be missing until a scan has ended. */
  async sample(tenantIds: readonly TenantId[], sureCountMin: number): Promise<MeasuredKey[][]> {
    const { clock } = this.#deps
    const endMs = clock.monotonicMs() + SCRAPE_MS_MAX
    const all = []
    for (const tenantId of tenantIds) {
      const lastScans = new Map<Tracked, number>()
      for (;;) {
        const { doubted } = this.#find(tenantId, sureCountMin, lastScans)
        if (doubted === null) break
        doubted.isWanted = true
        if (clock.monotonicMs() >= endMs || !(await this.#tryPage(doubted, PAGE_COUNT))) break
      }
      all.push(this.#find(tenantId, SAMPLE_COUNT, lastScans).rows.map((row) => describe(row, clock.nowMs())))
      if (all.length % TENANTS_PER_TURN === 0) await delay(clock, 0)
    }
    return all
  }

  /** `source` is the state machine: that of the log, or the cache in memory. */
  onApplied(source: Space, changes: readonly Change[]): void {
    this.#forgetReplaced()
    const cacheSource = this.#deps.reader.isCacheInMemory ? 'cache' : 'value'
    for (const change of changes) {
      if (change.type === 'write') {
        if (change.space === 'value' || source === cacheSource) this.#onWrite(change)
      } else if (change.type === 'entity-restored') {
        this.#dropTenant(change.tenantId)
        if (change.replacedId !== null) this.#dropTenant(change.replacedId)
      } else if (change.type === 'key-deleted' && change.isWholeTenant) this.#dropTenant(change.tenantId)
    }
  }

  /** Readers see a snapshot before its installation is reported. */
  #forgetReplaced(): void {
    for (const space of SPACES) {
      const store = this.#deps.reader.storeOf(space)
      if (store === this.#stores[space]) continue
      this.#stores[space] = store
      this.#sinceMs[space] = this.#deps.clock.nowMs()
      for (const one of this.#tracked[space].values()) this.#drop(one)
    }
  }

  #onWrite({ collection, tenantId, expiresAtMs, key, replacedRevision, space }: WriteChange): void {
    const isNew = replacedRevision === 0
    const length =
      collection !== undefined && isQueueType(collection.type)
        ? { type: collection.type, members: collection.memberCount, expiresAtMs }
        : null
    if (length === null && isNew) return
    const tracked = length === null ? this.#tracked[space].get(tenantId) : this.#track(tenantId, space)
    if (tracked === undefined) return
    const { page, ranking } = tracked
    if (length === null && page === null && !ranking.mayHave(key)) return
    const [name, beforeBytes] = [latin1Of(key), ranking.sizeBytes]
    page?.written.add(name)
    // The time of the write, because a node that catches up applies those of minutes in a second.
    ranking.onWrite(name, length, isNew, this.#deps.reader.timeIn(space))
    this.#count(ranking.sizeBytes - beforeBytes)
  }

  /** `doubted` has to be scanned before more than `sureCount` rows are certain. `lastScans` limits how often that happens. */
  #find(tenantId: TenantId, limit: number, lastScans: Map<Tracked, number>) {
    const { clock } = this.#deps
    this.#forgetReplaced()
    const both = SPACES.map((space) => this.#track(tenantId, space))
    const nowMs = clock.nowMs()
    const sorted = both
      .flatMap(({ ranking, space }) => ranking.at(nowMs).map((ranked) => ({ ranked, space })))
      .sort((one, other) => longestFirst(one.ranked, other.ranked))
    let namesBytes = 0
    const lastAt = sorted.findIndex(
      ({ ranked }, at) => (namesBytes += ranked.name.length) >= NAMES_BYTES_MAX || at + 1 === limit,
    )
    const rows = lastAt === -1 ? sorted : sorted.slice(0, lastAt + 1)
    const shortest = rows[lastAt]?.ranked.members ?? NONE
    let doubted: Tracked | null = null
    for (const one of both) {
      one.usedMs = clock.monotonicMs()
      // Collections can shrink faster than they are scanned. One whole scan has seen each of them after the request began.
      if (!lastScans.has(one)) lastScans.set(one, one.scanCount + (one.scan === null ? 1 : 2))
      const isOpen = one.scanCount < (lastScans.get(one) ?? 0)
      if (isOpen && one.ranking.missingMax > (doubted?.ranking.missingMax ?? shortest)) doubted = one
    }
    const missingMax = doubted?.ranking.missingMax ?? NONE
    const mayHaveMore = rows.length < sorted.length || both.some(({ ranking }) => ranking.missingMax !== NONE)
    return { rows, doubted, mayHaveMore, sureCount: rows.filter(({ ranked }) => ranked.members >= missingMax).length }
  }

  /** Continues the scan, or begins one. Each page has its own iterator, so that a slow scan keeps no old files. */
  #readPage(tracked: Tracked, countMax: number): Promise<void> {
    if (tracked.page !== null) return tracked.page.done
    const { clock, reader } = this.#deps
    const { tenantId, ranking, space } = tracked
    if (tracked.scan === null) ranking.beginScan()
    const scan = (tracked.scan ??= { after: null, recordCount: 0 })
    const written = new Set<string>()
    const read = async (): Promise<void> => {
      const { heads, next, recordCount } = await reader.queueHeads({ space, tenantId, after: scan.after, countMax })
      if (!this.#isTracked(tracked)) return
      const [beforeBytes, nowMs] = [ranking.sizeBytes, clock.nowMs()]
      for (const head of heads) {
        const name = latin1Of(head.key)
        if (!written.has(name) && !isExpired(head.expiresAtMs, nowMs)) ranking.onScanned(name, head, nowMs)
      }
      scan.after = next
      scan.recordCount += recordCount
      if (next === null) {
        ranking.endScan()
        tracked.scan = null
        tracked.isWanted = false
        tracked.scanCount += 1
        tracked.recordCount = scan.recordCount
      }
      this.#count(ranking.sizeBytes - beforeBytes)
    }
    const done = read().finally(() => {
      tracked.page = null
    })
    tracked.page = { done, written }
    return done
  }

  async #tryPage(tracked: Tracked, countMax: number): Promise<boolean> {
    try {
      await this.#readPage(tracked, countMax)
      return true
    } catch (error) {
      this.#deps.log.debug({ error: messageOf(error) }, 'could not read the lengths of collections')
      return false
    }
  }

  /** Reads large tenants that use collections before anyone asks. */
  #scanInBackground(): Promise<unknown> | undefined {
    const isDue = (one: Tracked): boolean => {
      if (!this.#isTracked(one)) return false
      if (one.isWanted || one.scanCount > 0) return one.isWanted
      const { diskBytes, memoryBytes } = this.#deps.reader.usage(one.tenantId)
      return (one.space === 'value' ? diskBytes : memoryBytes) >= BACKGROUND_BYTES_MIN
    }
    this.#tickCount += 1
    if (this.#tickCount % TICKS_PER_SEARCH === 0) {
      this.#backlog = [...new Set([...this.#backlog, ...this.#allTracked()])].filter(isDue)
    }
    const next = this.#backlog.shift()
    if (next === undefined || !isDue(next)) return undefined
    return this.#tryPage(next, BACKGROUND_PAGE_COUNT).then((isRead) => isRead && this.#backlog.push(next))
  }

  #track(tenantId: TenantId, space: Space): Tracked {
    const known = this.#tracked[space].get(tenantId)
    if (known !== undefined) return known
    const ranking = new LengthRanking(this.#sinceMs[space])
    const unscanned = { isWanted: false, scanCount: 0, recordCount: 0, scan: null, page: null }
    const tracked = { tenantId, space, ranking, usedMs: Number.MIN_SAFE_INTEGER, ...unscanned }
    this.#tracked[space].set(tenantId, tracked)
    this.#sizeBytes += RANKING_BYTES
    return tracked
  }

  /** Above the limit, it drops the largest rankings that have not been asked for, and then those that were asked for longest ago. */
  #count(addedBytes: number): void {
    this.#sizeBytes += addedBytes
    const bytesMax = Math.min(BYTES_MAX, this.#deps.heapBytes * HEAP_SHARE)
    if (this.#sizeBytes <= bytesMax) return
    const all = this.#allTracked()
    all.sort((one, other) => one.usedMs - other.usedMs || other.ranking.sizeBytes - one.ranking.sizeBytes)
    // The last two can be those of a request, which would never end without them.
    for (const one of all.slice(0, -SPACES.length)) {
      if (this.#sizeBytes <= (bytesMax * 3) / 4) return
      this.#drop(one)
      this.#sinceMs[one.space] = this.#deps.clock.nowMs()
    }
  }

  #allTracked(): Tracked[] {
    return [...this.#tracked.value.values(), ...this.#tracked.cache.values()]
  }

  #isTracked(one: Tracked): boolean {
    return this.#tracked[one.space].get(one.tenantId) === one
  }

  #dropTenant(tenantId: TenantId): void {
    for (const one of SPACES.flatMap((space) => this.#tracked[space].get(tenantId) ?? [])) this.#drop(one)
  }

  #drop({ tenantId, ranking, space }: Tracked): void {
    this.#tracked[space].delete(tenantId)
    this.#sizeBytes -= RANKING_BYTES + ranking.sizeBytes
  }
}

function describe({ ranked, space }: { readonly ranked: Ranked; readonly space: Space }, nowMs: number) {
  const storedKey = Buffer.from(ranked.name, 'latin1')
  const { isConsumed, members, type } = ranked
  const db = databaseOfKey(space, storedKey).number
  const growthPerMinute = growthOf(ranked, nowMs)
  const isGrowing = keepsGrowing(ranked, nowMs)
  return { storedKey, name: nameOf(storedKey), space, db, type, members, growthPerMinute, isGrowing, isConsumed }
}
