// Runs a batch once against the state of this node, and finds out whether what it has read still holds. A batch that cannot claim keys reads
// a snapshot instead.
import { InsiError, asError } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import { accessOf } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/caller.ts'
import { isQuotaCode } from '../../services/fairness/quota-margin.ts'
import type { StoreOperation } from '../../services/operation-commands.ts'
import type { EntityId, Space } from '../../state/commands/commands.ts'
import type { Entries, Frozen } from '../../state/state-reader.ts'
import type { RedisDeps } from '../cluster/deps.ts'
import type { ClusterQuestions } from '../cluster/questions.ts'
import { pageOf, permittedKeyCount, scanPage, storedKeysIn } from '../cluster/stored-keys.ts'
import { compareOf, updateOf } from '../commands/plan.ts'
import { OLD_CURSOR, RedisError, Refusal } from '../protocol/errors.ts'
import { COUNT_EFFORT_MAX } from '../protocol/glob.ts'
import type { BatchClaim } from './batch-claim.ts'
import { answerFormat, batchFormat, effectsFormat, questionFormat } from './formats.ts'
import type { Answer, Effects, Engine, Found, Place, Question, Work } from './formats.ts'

/** Records that are read at once, which may not be needed after all. */
const READ_BYTES_MAX = 4 * 1024 * 1024
const READ_COUNT_MAX = 2_048
/** The replies of a job on the leader have to fit into a message between nodes. */
const REPLY_BYTES_MAX = 4 * 1024 * 1024
const LOCAL_REPLY_BYTES_MAX = 64 * 1024 * 1024
const ID_START_BYTES = 8

export interface AttemptDeps extends Pick<RedisDeps, 'config' | 'random' | 'reader' | 'services'> {
  readonly engine: Engine
  readonly questions: ClusterQuestions
}

type SeededWork = Work & { readonly seed: number }

export class Attempt {
  readonly #deps: AttemptDeps
  readonly #caller: Caller
  /** Null if the batch does not run for the leader. */
  readonly #leading: BatchClaim | null
  /** Null if it can claim keys. */
  readonly #snapshots: Map<Space, Promise<Frozen>> | null
  readonly #countEffort = { left: COUNT_EFFORT_MAX }
  #hasListedSnapshot = false
  readonly #nowMs: number
  /** Why a question could not be answered. */
  #failure: { readonly error: unknown } | null = null

  constructor(deps: AttemptDeps, caller: Caller, leading: BatchClaim | null) {
    this.#deps = deps
    this.#caller = caller
    this.#leading = leading
    this.#snapshots = leading === null || leading.spaces.length === 0 ? new Map() : null
    this.#nowMs = deps.services.clock.nowMs()
  }

  async run(requests: readonly SeededWork[], jobCountMax: number, pool: number): Promise<Effects> {
    try {
      return await this.#run(requests, jobCountMax, pool)
    } finally {
      for (const snapshot of this.#snapshots?.values() ?? []) snapshot.then((one) => one.close()).catch(() => {})
    }
  }

  async #run(requests: readonly SeededWork[], jobCountMax: number, pool: number): Promise<Effects> {
    const { config, engine, random } = this.#deps
    const isFrozen = this.#snapshots !== null
    // A head from this thread could be newer than the pages that the other one finds.
    const isNeeded = ({ space }: Place): boolean => isFrozen || space === 'cache' || engine.readsValues !== true
    const records = await this.#fetch(requests.flatMap(({ hints }) => hints.filter(isNeeded)))
    const batch = batchFormat.encode({
      entityId: this.#caller.entityId,
      nowMs: this.#nowMs,
      valueBytesMax: config.limits.valueSizeBytesMax,
      cacheTtlMs: config.cache.standardTtlMs,
      jobCountMax,
      replyBytesMax: this.#leading === null ? LOCAL_REPLY_BYTES_MAX : REPLY_BYTES_MAX,
      idStart: Buffer.from(random.bytes(ID_START_BYTES)),
      isFrozen,
      records,
      requests,
    })
    const answer = async (question: Buffer): Promise<Buffer> => {
      try {
        return answerFormat.encode(await this.#answer(questionFormat.decode(question)))
      } catch (error) {
        if (error instanceof RedisError) return answerFormat.encode({ type: 'error', text: error.message })
        this.#failure = { error }
        return answerFormat.encode({ type: 'end' })
      }
    }
    const effects = await engine.run(batch, answer, pool).catch(asError)
    if (this.#failure !== null) throw this.#failure.error
    if (effects instanceof Error) throw effects
    return effectsFormat.decode(effects)
  }

  /** Stores the changes, and `receipts` with them. Resolves with false, and has changed nothing, if other writers were faster. */
  async commit(
    effects: Effects,
    requests: readonly Work[],
    receipts: (isOnlyCache: boolean) => StoreOperation[],
  ): Promise<boolean> {
    const { addedBytes, changes, events, otherCount, reads, workerCount } = effects
    const { services } = this.#deps
    const { entityId } = this.#caller
    const spaces = new Set([...reads, ...changes].map(({ space }) => space))
    const isWanted = this.#leading?.isWanted
    if (this.#snapshots === null) for (const space of spaces) this.#leading?.require(space)
    if (this.#hasListedSnapshot && changes.length > 0)
      throw new Refusal('ERR this script or transaction is too large to both list and change keys')
    // Only a commit shows that values and cache entries were not read in the middle of a write of both.
    if (changes.length + events.length === 0 && spaces.size < 2) {
      if (this.#snapshots !== null) return true
      const isSame = ({ key, revision, space }: Effects['reads'][number], entries: Entries): boolean =>
        (entries.get(space, entityId, key, services.clock.nowMs())?.revision ?? 0) === revision
      const holds = await services.transactions.read(this.#caller, reads, (_, entries) =>
        reads.every((one) => isSame(one, entries)),
      )
      // Lists are only true while the claim is.
      if (isWanted?.() === false) throw insiError('NO_LEADER')
      return holds
    }
    const more = [
      ...events.map((event) => ({ op: 'publish', ...event }) as const),
      ...receipts(events.length === 0 && !spaces.has('value')),
    ]
    const store = (isFree: (space: Space) => boolean): Promise<boolean> => {
      const operations = changes.map((one): StoreOperation => {
        if (one.isDeleted || one.value !== null) return { op: 'put', ...one, isFree: isFree(one.space) }
        return updateOf(
          one.key,
          { space: one.space, valueBytesMax: 0 },
          { expiry: { type: 'at', ms: one.expiresAtMs } },
        )
      })
      return services.transactions.commit(this.#caller, [...operations, ...more], reads.map(compareOf), isWanted)
    }
    // Otherwise, a producer could use the room that a worker frees above the quota, until the margin is gone.
    const isOneKind = otherCount === 0 || workerCount + otherCount === 1
    return store((space) => isOneKind && addedBytes[space] <= 0).catch((error: unknown) => {
      const [space, other] = (['value', 'cache'] as const).filter((one) => addedBytes[one] > 0)
      const isAtQuota = error instanceof InsiError && isQuotaCode(error.code)
      if (!isAtQuota || !isOneKind || this.#snapshots !== null || space === undefined || other !== undefined)
        throw error
      const sent = Buffer.concat(requests.map(({ jobs }) => jobs))
      const isWork = otherCount === 0 || services.margin.isForJob(entityId, sent, changes)
      if (isWork && services.margin.hasRoom(entityId, space, addedBytes[space])) return store(() => true)
      throw error
    })
  }

  async #answer(question: Question): Promise<Answer> {
    if (question.type === 'records') return { type: 'records', records: await this.#fetch(question.places) }
    const { entityId } = this.#caller
    const { questions, services } = this.#deps
    if (question.type === 'receivers')
      return { type: 'receivers', count: services.events.hub.countFor(entityId, question.topic, this.#countEffort) }
    if (question.type === 'cursor')
      return { type: 'cursor', cursor: questions.remember({ entityId, space: question.space, after: question.key }) }
    if (question.type === 'member') {
      const place = await questions.placeOf(question.cursor)
      if (place?.entityId !== entityId) throw new RedisError(OLD_CURSOR)
      return { type: 'member', key: place.after }
    }
    const { database, grants } = question
    const snapshot = await this.#snapshotOf(database.space)
    if (snapshot === undefined) await this.#leading?.claimAll(database.space)
    else this.#hasListedSnapshot = true
    const lists = storedKeysIn(this.#deps, this.#caller, database, accessOf({ grants }), snapshot)
    if (question.type === 'count') return { type: 'count', count: await permittedKeyCount(lists) }
    const { after, cursor } = question
    if (cursor !== null) return { type: 'page', ...(await scanPage(lists, { ...question, cursor })) }
    return { type: 'page', after, cursor: 0, ...(await pageOf(lists, question)) }
  }

  #snapshotOf(space: Space): Promise<Frozen> | undefined {
    const { reader, services } = this.#deps
    if (this.#snapshots?.has(space) === false)
      this.#snapshots.set(
        space,
        services.readGate.enter(this.#caller, 'linearizable', [space]).then(() => reader.freeze(space)),
      )
    return this.#snapshots?.get(space)
  }

  /** The leader needs no read barrier, because the commit shows whether the records were outdated. */
  async #fetch(all: readonly Place[]): Promise<Found[]> {
    const { reader, services } = this.#deps
    const places = all.slice(0, READ_COUNT_MAX)
    const [first] = places
    if (first === undefined) return []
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
    let sizeBytes = 0
    for (const place of places) {
      const found = foundAt(entries, this.#caller.entityId, place, this.#nowMs)
      records.push(found)
      sizeBytes += found.value?.length ?? 0
      if (sizeBytes > READ_BYTES_MAX) break
    }
    return records
  }
}

export function foundAt(entries: Entries, entityId: EntityId, { key, space }: Place, nowMs: number): Found {
  try {
    const { collection, expiresAtMs = 0, revision = 0, value = null } = entries.get(space, entityId, key, nowMs) ?? {}
    return { space, key, revision, value, expiresAtMs, isLost: false, isCollection: collection !== undefined }
  } catch (error) {
    if (!(error instanceof InsiError) || error.code !== 'VALUE_LOST') throw error
    return { space, key, revision: 0, value: null, expiresAtMs: 0, isLost: true, isCollection: false }
  }
}
