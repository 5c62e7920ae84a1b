// Runs a batch once against the state of this node, and finds out whether what it has read still holds. A batch that cannot claim keys reads
// a snapshot instead.
import { must } from '../base/assert.ts'
import { InsiError, asError } from '../base/errors.ts'
import { latin1Of } from '../base/latin1.ts'
import { PEER_MESSAGE_SIZE_BYTES_MAX } from '../base/peer-message-size.ts'
import { insiError } from '../contract/errors.ts'
import { BOTH_SPACES } from '../contract/limits.ts'
import { compareOf, updateOf } from '../redis/commands/plan.ts'
import { isWorkersWrite } from '../redis/commands/queue-libraries.ts'
import type { RedisDeps } from '../redis/nodes/deps.ts'
import type { ClusterQuestions } from '../redis/nodes/questions.ts'
import { keyFor, pageOf, permittedKeyCount, scanPage, storedKeysIn } from '../redis/nodes/stored-keys.ts'
import { OLD_CURSOR, RedisError, Refusal } from '../redis/protocol/errors.ts'
import { COUNT_EFFORT_MAX } from '../redis/protocol/glob.ts'
import { accessOf } from '../services/access/grants.ts'
import type { AuditTrail } from '../services/requests/audit-note.ts'
import type { Caller } from '../services/requests/caller.ts'
import type { StoreOperation } from '../services/requests/operation-commands.ts'
import type { Changes, LargeCommits, OpenCommit } from '../services/values/large-commits.ts'
import { fitsIntoMargin, isQuotaCode } from '../services/values/quota-margin.ts'
import type { Space, TenantId } from '../state/commands/commands.ts'
import { WAIT_MS_MAX, fetchIfCold, waitedMsOf } from '../state/fetching.ts'
import type { Entries, Frozen } from '../state/state-reader.ts'
import { HalfApplied } from '../state/tables/lock-table.ts'
import { NeedsBothSpaces } from './batch-claim.ts'
import type { BatchClaim } from './batch-claim.ts'
import { Flush } from './flush.ts'
import { answerFormat, batchFormat, effectsFormat, questionFormat } from './formats.ts'
import type {
  Answer,
  Batch,
  BatchLimits,
  Effects,
  Engine,
  Found,
  Place,
  Pool,
  Question,
  SignedTokenTime,
  Work,
} from './formats.ts'
import { runInMainThread } from './main-thread.ts'

/** Records that are read at once, which may not be needed after all. */
const READ_BYTES_MAX = 4 * 1024 * 1024
const READ_COUNT_MAX = 2_048
const ID_START_BYTES = 8

export interface AttemptDeps extends Pick<RedisDeps, 'config' | 'random' | 'reader' | 'replicator' | 'services'> {
  readonly engine: Engine
  readonly questions: ClusterQuestions
}

type SeededWork = Work & { readonly seed: number }

interface Allowance {
  readonly jobCountMax: number
  readonly pool: Pool
  readonly batchLimits: BatchLimits
  /** Whether a job without room could run again under a lock. */
  readonly canLock: boolean
  /** Undefined for API keys. */
  readonly time: SignedTokenTime | undefined
  readonly recalled?: Batch['recalled'] | undefined
}

export class Attempt {
  /** Of the changes, once they are stored. 0 if they have several. */
  revision = 0
  readonly #deps: AttemptDeps
  readonly #caller: Caller
  /** Null if the batch does not run for the leader. */
  readonly #leading: BatchClaim | null
  /** Null if it can claim keys. */
  readonly #snapshots: Map<Space, Promise<Frozen>> | null
  /** Null unless a large commit has locked the keys. */
  readonly #lock: OpenCommit | null
  readonly #countEffort = { left: COUNT_EFFORT_MAX }
  readonly #nowMs: number
  readonly #startIndex: number
  /** Null unless a job has flushed. */
  #flush: Flush | null = null
  /** Whether a thread has read values from the store itself. */
  #hasReadStore = false
  /** Why a question could not be answered. */
  #failure: { readonly error: unknown } | null = null

  constructor(deps: AttemptDeps, caller: Caller, leading: BatchClaim | null, lock: OpenCommit | null = null) {
    this.#deps = deps
    this.#caller = caller
    this.#leading = leading
    this.#snapshots = leading === null || leading.spaces.length === 0 || lock !== null ? new Map() : null
    this.#lock = lock
    // In a snapshot, no key expires while the job runs.
    for (const space of lock?.spaces ?? [])
      this.#snapshots?.set(space, Promise.resolve(deps.reader.freeze(space, caller.tenantId)))
    this.#nowMs = deps.services.clock.nowMs()
    this.#startIndex = deps.reader.appliedIndex
  }

  async run(requests: readonly SeededWork[], allowance: Allowance): Promise<Effects> {
    const { batchLimits } = allowance
    const { reader } = this.#deps
    const { tenantId } = this.#caller
    const splitRevisionIn = (space: Space): number => reader.locksIn(space).committed(tenantId).splitRevision
    const before = { value: splitRevisionIn('value'), cache: splitRevisionIn('cache') }
    try {
      const effects = await this.#run(requests, allowance)
      // An earlier leader's commit can write a head before its pages, which its revision then does not guard.
      for (const space of this.#snapshots === null ? BOTH_SPACES : []) {
        const isTorn =
          reader.locksIn(space).phaseOf(tenantId) === 'applying' || splitRevisionIn(space) !== before[space]
        if (isTorn && effects.reads.some((one) => one.space === space)) throw new HalfApplied()
      }
      if (effects.flushed.length === 0) return effects
      const flush = (this.#flush = new Flush(reader, tenantId, effects, this.#nowMs))
      const removals = batchLimits.isLarge ? [] : await flush.removals(batchLimits)
      // Only a large commit changes both spaces with an entry that can also have an audit record.
      const needsLock = flush.spaces.size > 1 && requests[0]?.auditOrigin !== '' && allowance.canLock
      if (removals === null || needsLock) return { ...effects, hasNoRoom: true }
      return { ...effects, changes: [...removals, ...effects.changes] }
    } finally {
      for (const snapshot of this.#snapshots?.values() ?? []) snapshot.then((one) => one.close()).catch(() => {})
    }
  }

  async #run(requests: readonly SeededWork[], allowance: Allowance): Promise<Effects> {
    const { batchLimits, jobCountMax, time } = allowance
    const { config, random, reader, replicator } = this.#deps
    const batch: Batch = {
      tenantId: this.#caller.tenantId,
      nowMs: this.#nowMs,
      clockAheadMs: replicator.clockAheadMs,
      valueBytesMax: config.limits.redisValueSizeBytesMax,
      cacheTtlMs: config.cache.standardTtlMs,
      notifyBits: this.#deps.reader.tenant(this.#caller.tenantId)?.notifyBits ?? 0,
      isProtected: this.#deps.reader.tenant(this.#caller.tenantId)?.isProtected === true,
      hasReplicas: this.#deps.replicator.channel.voters.count > 1,
      jobCountMax,
      isBrief: time?.isBrief === true,
      batchLimits,
      events: config.events,
      idStart: Buffer.from(random.bytes(ID_START_BYTES)),
      isFrozen: this.#snapshots !== null && this.#lock?.spaces.includes('value') !== true,
      records: [],
      requests,
      recalled: allowance.recalled ?? null,
    }
    const find = (place: Place): Found | undefined => this.#findAtOnce(place)
    const pause = (): Promise<void> => new Promise((resolve) => replicator.channel.schedule(resolve))
    const fetched = fetchIfCold(reader, batch.tenantId, () => requests.flatMap(({ hints }) => hints))
    if (fetched !== undefined) await fetched
    const { coldReads } = reader
    // Only threads measure the time of signed tokens.
    const effects =
      this.#snapshots === null && time === undefined ? await runInMainThread(batch, { coldReads, find, pause }) : null
    return effects ?? this.#runInThread(batch, requests, allowance)
  }

  #findAtOnce(place: Place): Found | undefined {
    const { reader, services } = this.#deps
    if (place.space === 'cache' && !services.cacheGroup.isLeading) return undefined
    try {
      return foundAt(reader, this.#caller.tenantId, place, this.#nowMs)
    } catch {
      // It has to fail the batch, not a command. That happens when a thread asks for the record.
      return undefined
    }
  }

  async #runInThread(batch: Batch, requests: readonly Work[], { pool, time }: Allowance): Promise<Effects> {
    const { engine, questions, reader } = this.#deps
    this.#hasReadStore = engine.readsValues === true && !batch.isFrozen
    // If the write has failed, this node stops, and the next leader runs the batch.
    if (this.#hasReadStore) await reader.written()?.catch(() => Promise.reject(insiError('NO_LEADER')))
    // A head from this thread could be newer than the pages that the other one finds.
    const isNeeded = ({ space }: Place): boolean => space === 'cache' || !this.#hasReadStore
    const records = await this.#fetch(requests.flatMap(({ hints }) => hints.filter(isNeeded)))
    const answer = async (question: Buffer): Promise<Buffer> => {
      try {
        return answerFormat.encode(await this.#answer(questionFormat.decode(question)))
      } catch (error) {
        if (error instanceof RedisError)
          return answerFormat.encode({ type: 'error', text: error.message, limit: error.limit ?? null })
        this.#failure = { error }
        return answerFormat.encode({ type: 'end' })
      }
    }
    const effects = await engine
      .run(batchFormat.encode({ ...batch, records }), answer, pool, time, batch.tenantId)
      .catch(asError)
    // Not earlier, because nodes on the same machine would slow down the start of this thread.
    if (engine.prepare !== undefined && pool.endsWith('-writers')) {
      engine.prepare()
      questions.announceThreads()
    }
    if (this.#failure !== null) throw this.#failure.error
    if (effects instanceof Error) throw effects
    return effectsFormat.decode(effects)
  }

  /**
   * Stores the changes, and `receipts` with them. The `results` of idempotency keys are stored even without changes. Resolves with false, and
   * has changed nothing, if other writers were faster.
   */
  async commit(
    effects: Effects,
    requests: readonly Work[],
    receipts: (isOnlyCache: boolean) => StoreOperation[],
    results: readonly StoreOperation[] = [],
  ): Promise<boolean> {
    const { changes, events, notices, reads, staged } = effects
    const { services } = this.#deps
    const { tenantId } = this.#caller
    const spaces = new Set([...reads, ...changes].map(({ space }) => space))
    const isWanted = this.#leading?.isWanted
    if (this.#snapshots === null) for (const space of spaces) this.#leading?.require(space)
    if (staged.some(({ parts }) => parts.length > 0) || (staged.length > 0 && this.#snapshots?.size === 2))
      throw new Refusal(
        'ERR a command of this size needs the permission to write if it publishes, or if it reads both values and the cache',
      )
    // Only a commit shows that values and cache entries were not read in the middle of a write of both.
    if (changes.length + events.length + notices.length + results.length === 0 && spaces.size < 2) {
      if (this.#snapshots !== null) return true
      const isSame = ({ key, revision, space }: Effects['reads'][number], entries: Entries): boolean =>
        (entries.get(space, tenantId, key, services.clock.nowMs(), true)?.revision ?? 0) === revision
      const holds = await services.transactions.read(this.#caller, reads, (_, entries) =>
        reads.every((one) => isSame(one, entries)),
      )
      // Lists are only true while the claim is.
      if (isWanted?.() === false) throw insiError('NO_LEADER')
      return holds
    }
    if (this.#hasConflict(reads)) return false
    const more = [
      ...notices.map((notice) => ({ op: 'notice', ...notice }) as const),
      ...events.map((event) => ({ op: 'publish', ...event }) as const),
      ...results,
      ...receipts(events.length + results.length === 0 && !spaces.has('value')),
    ]
    const store = (isFree: (space: Space) => boolean): Promise<boolean> => {
      const operations = changes.map((one): StoreOperation => {
        const { expiresAtMs, isCollection, key, keepsPages, patch, space, value } = one
        if (patch !== null) return { op: 'patch', space, key, ...patch, expiresAtMs, isFree: isFree(space) }
        if (one.isDeleted || value !== null)
          return { op: 'put', space, key, value, expiresAtMs, isCollection, keepsPages, isFree: isFree(space) }
        return updateOf(key, { space, valueBytesMax: 0 }, { expiry: { type: 'at', ms: expiresAtMs } })
      })
      return this.#audited(requests, !spaces.has('cache'), async (caller) => {
        const revision = await services.transactions.commit(
          caller,
          [...operations, ...more],
          reads.map(compareOf),
          isWanted,
        )
        this.revision = revision ?? 0
        // The next batch will probably wait for this. The replica handles a failure.
        if (this.#hasReadStore) this.#deps.reader.written()?.catch(() => {})
        return revision !== null
      })
    }
    return this.#withinQuota(effects, requests, store)
  }

  /** The same for a large job. `reply` is what does not fit into the receipt. */
  async commitInParts(
    effects: Effects,
    request: Work,
    batchLimits: BatchLimits,
    { receipt, reply }: { readonly receipt: Parameters<LargeCommits['decide']>[2]; readonly reply: Buffer },
  ): Promise<boolean> {
    const { largeCommits } = this.#deps.services
    const lock = must(this.#lock, 'it has a lock')
    const changed = effects.staged.filter(({ parts }) => parts.length > 0)
    if (changed.some(({ space }) => !lock.spaces.includes(space))) throw new NeedsBothSpaces()
    const all: Changes[] = []
    for (const one of effects.staged.filter(({ space }) => lock.spaces.includes(space))) {
      const removalCount = await largeCommits.stageRemovals(
        lock,
        one.space,
        this.#flush?.partsIn(one.space, batchLimits) ?? [],
      )
      const addedBytes = Math.max(0, Math.ceil(this.#withoutFlushed(effects.addedBytes)[one.space]))
      all.push({
        ...one,
        addedBytes,
        removalCount,
        isSplit: one.isSplit || (removalCount > 0 && removalCount + one.parts.length > 1),
      })
    }
    if (all.every(({ parts, removalCount }) => parts.length + removalCount === 0)) return true
    await this.#withinQuota(effects, [request], (isFree) => largeCommits.decide(lock, all, null, isFree))
    await largeCommits.stage(lock, all, reply)
    return this.#withinQuota(effects, [request], (isFree) =>
      this.#audited([request], lock.spaces[0] === 'value', (decider) =>
        largeCommits.decide(lock, all, receipt, isFree, decider),
      ),
    )
  }

  /**
   * Calls `commit` with a caller that writes the audit record of a flush in the same log entry. Without `isInLog`, there is no such entry,
   * so the record follows.
   */
  async #audited(
    [request]: readonly Work[],
    isInLog: boolean,
    commit: (caller: Caller) => Promise<boolean>,
  ): Promise<boolean> {
    const prefixes = this.#flush?.prefixes ?? []
    if (!request?.auditOrigin || prefixes.length === 0) return commit(this.#caller)
    const origin = JSON.parse(request.auditOrigin) as AuditTrail['origin']
    const { noteOthers, trail } = this.#deps.services.audit.ofFlush(this.#caller.tenantId, origin, prefixes)
    if (!(await commit(isInLog ? { ...this.#caller, audit: trail } : this.#caller))) return false
    await noteOthers(isInLog)
    return true
  }

  /** Whether this node has already applied a write that would make the commit fail. Only checks what is cheap to read. */
  #hasConflict(reads: Effects['reads']): boolean {
    const { reader } = this.#deps
    const isUnclaimed = this.#snapshots === null && this.#leading?.hasClaimed === false
    if (!isUnclaimed || reader.appliedIndex === this.#startIndex || reader.coldReads?.isCold === true) return false
    const values = reads.slice(0, READ_COUNT_MAX).filter(({ space }) => space === 'value')
    return this.#recordsOf(reader, values).some(({ revision }, at) => revision !== values[at]?.revision)
  }

  #withoutFlushed({ cache, value }: Effects['addedBytes']): Effects['addedBytes'] {
    const freedBytes = this.#flush?.freedBytes ?? { value: 0, cache: 0 }
    return { value: value - freedBytes.value, cache: cache - freedBytes.cache }
  }

  /** Calls `store` again if workers may exceed the quota. */
  #withinQuota(
    { changes, otherCount, workerCount, ...effects }: Effects,
    requests: readonly Work[],
    store: (isFree: (space: Space) => boolean) => Promise<boolean>,
  ): Promise<boolean> {
    const { reader, services } = this.#deps
    const { tenantId } = this.#caller
    const addedBytes = this.#withoutFlushed(effects.addedBytes)
    // Otherwise, a producer could use the room that a worker frees above the quota, until the margin is gone.
    const isOneKind = otherCount === 0 || workerCount + otherCount === 1
    return store((space) => isOneKind && addedBytes[space] <= 0).catch((error: unknown) => {
      const [space, other] = (['value', 'cache'] as const).filter((one) => addedBytes[one] > 0)
      const isAtQuota = error instanceof InsiError && isQuotaCode(error.code)
      if (!isAtQuota || !isOneKind || space === undefined || other !== undefined) throw error
      const sent = Buffer.concat(requests.map(({ jobs }) => jobs.subarray(-PEER_MESSAGE_SIZE_BYTES_MAX)))
      const find = (where: Space, key: Buffer) => reader.get(where, tenantId, key, services.clock.nowMs(), true)
      const isWork = otherCount === 0 || isWorkersWrite(changes, { sent: latin1Of(sent), find })
      if (isWork && fitsIntoMargin(reader, tenantId, space, addedBytes[space])) return store(() => true)
      throw error
    })
  }

  async #answer(question: Question): Promise<Answer> {
    if (question.type === 'records') return { type: 'records', records: await this.#fetch(question.places) }
    const { tenantId } = this.#caller
    const { questions, services } = this.#deps
    if (question.type === 'around') {
      const snapshot = await must(this.#snapshotOf(question.space), 'it reads a snapshot')
      return { type: 'around', range: await snapshot.around(tenantId, question.key) }
    }
    if (question.type === 'receivers')
      return { type: 'receivers', count: services.events.hub.countFor(tenantId, question.topic, this.#countEffort) }
    if (question.type === 'cursor')
      return { type: 'cursor', cursor: questions.remember({ tenantId, space: question.space, after: question.key }) }
    if (question.type === 'member') {
      const bookmark = await questions.bookmarkOf(question.cursor)
      if (bookmark?.tenantId !== tenantId) throw new RedisError(OLD_CURSOR)
      return { type: 'member', key: bookmark.after }
    }
    const { database, grants } = question
    const snapshot = await this.#snapshotOf(database.space)
    if (snapshot === undefined) await this.#leading?.claimAll(database.space)
    const lists = storedKeysIn(this.#deps, this.#caller, database, accessOf({ grants }), snapshot)
    if (question.type === 'key')
      return { type: 'key', key: (await keyFor(lists, question.offset, this.#deps.random)) ?? null }
    if (question.type === 'count') return { type: 'count', count: await permittedKeyCount(lists) }
    const { after, cursor } = question
    const page = await (cursor === null ? pageOf(lists, question) : scanPage(lists, { ...question, cursor }))
    return { type: 'page', after, cursor: 0, appliedIndex: this.#deps.reader.appliedIndex, ...page }
  }

  #snapshotOf(space: Space): Promise<Frozen> | undefined {
    if (this.#snapshots?.has(space) === false) {
      if (this.#lock !== null) throw new NeedsBothSpaces()
      this.#snapshots.set(space, this.#deps.services.readGate.freeze(this.#caller, 'linearizable', space))
    }
    return this.#snapshots?.get(space)
  }

  /** The leader needs no read barrier, because the commit shows whether the records were outdated. */
  async #fetch(all: readonly Place[]): Promise<Found[]> {
    const { reader, services } = this.#deps
    const places = all.slice(0, READ_COUNT_MAX)
    const [first] = places
    if (first === undefined) return []
    const fetched = fetchIfCold(reader, this.#caller.tenantId, () => places)
    if (fetched !== undefined) await fetched
    const snapshot = this.#snapshotOf(first.space)
    if (snapshot !== undefined)
      return this.#recordsOf(
        await snapshot,
        places.filter(({ space }) => space === first.space),
      )
    if (services.cacheGroup.isLeading || places.every(({ space }) => space === 'value'))
      return this.#recordsOf(reader, places)
    return services.transactions.read(this.#caller, places, (_, entries) => this.#recordsOf(entries, places))
  }

  #recordsOf(entries: Entries, places: readonly Place[]): Found[] {
    const records: Found[] = []
    const { coldReads } = this.#deps.reader
    const beforeMs = waitedMsOf(coldReads)
    let sizeBytes = 0
    for (const place of places) {
      const found = foundAt(entries, this.#caller.tenantId, place, this.#nowMs)
      records.push(found)
      sizeBytes += found.value?.length ?? 0
      if (sizeBytes > READ_BYTES_MAX || waitedMsOf(coldReads) - beforeMs > WAIT_MS_MAX) break
    }
    return records
  }
}

export function foundAt(entries: Entries, tenantId: TenantId, { key, space }: Place, nowMs: number): Found {
  try {
    const {
      collection,
      expiresAtMs = 0,
      revision = 0,
      value = null,
    } = entries.get(space, tenantId, key, nowMs, true) ?? {}
    return { space, key, revision, value, expiresAtMs, isLost: false, isCollection: collection !== undefined }
  } catch (error) {
    if (!(error instanceof InsiError) || error.code !== 'VALUE_LOST') throw error
    return { space, key, revision: 0, value: null, expiresAtMs: 0, isLost: true, isCollection: false }
  }
}
