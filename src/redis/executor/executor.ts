// Runs the scripts and transactions of each entity in order, on the leader. Those that wait share a batch, which becomes one command: "if
// these keys are unchanged, store these changes and these receipts". A receipt has the replies to a request, so that the next leader can
// answer it again.
import { must } from '../../base/assert.ts'
import { delay } from '../../base/clock.ts'
import { InsiError } from '../../base/errors.ts'
import { latin1Of } from '../../base/latin1.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { insiError } from '../../contract/errors.ts'
import { BOTH_SPACES, IDEMPOTENCY_WINDOW_MS } from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import { codeOf } from '../../peers/leader-requests.ts'
import type { Parcels } from '../../peers/parcels.ts'
import type { ServiceRequestOf } from '../../peers/service-messages.ts'
import type { Caller } from '../../services/core/caller.ts'
import { Turns } from '../../services/fairness/turns.ts'
import type { OpenCommit } from '../../services/keys/large-commits.ts'
import type { StoreOperation } from '../../services/core/operation-commands.ts'
import { LARGE_COMMITS_VERSION, SINCE } from '../../state/commands/command-codec.ts'
import { HalfApplied } from '../../state/tables/lock-table.ts'
import type { Lock } from '../../state/tables/lock-table.ts'
import type { RedisDeps } from '../cluster/deps.ts'
import { RedisError, isUnavailable } from '../protocol/errors.ts'
import { Attempt } from './attempt.ts'
import type { AttemptDeps } from './attempt.ts'
import { BatchClaim, NeedsBothSpaces } from './batch-claim.ts'
import {
  EMPTY_OUTCOME,
  FIRST_LARGE_POOL,
  FIRST_READER_POOL,
  SEED_COUNT,
  failedOutcome,
  outcomeFormat,
  outcomesFormat,
  workFormat,
} from './formats.ts'
import type { Room, TokenTime, Work } from './formats.ts'
import { LargeTurns } from './large-turns.ts'
import { ENTRY_ROOM, THRESHOLDS, roomOf } from './room.ts'
import type { JobSize } from './room.ts'
import { TokenPace } from './token-pace.ts'

export const EXECUTOR_VERSION = must(SINCE['kv.receipt'], 'receipts are not part of the first version')

/** The ID of a lane begins with its creation time, like an idempotency key. */
export const LANE_TIME_BYTES = 6

const JOBS_PER_BATCH_MAX = 512
/** Each signed token has its own requests. */
const REQUESTS_PER_BATCH_MAX = 128
const WORK_BYTES_PER_BATCH_MAX = 8 * 1024 * 1024
const PAUSE_POLL_MS = 100
/** Keys can also expire under a claim. */
const ATTEMPTS_MAX = 100
/** For all outcomes of a batch, which share a message with its changes. One that does not fit is lost with the leader. */
const RECEIPTS_BYTES_MAX = 3 * 1024 * 1024
const ENTITIES_MAX = 10_000
/** The latest answers take up at most 16 MiB. */
const ANSWER_PAGES_MAX = 4_096
const PAGE_BYTES = 4_096
/** Longer than a sender takes to repeat its request. */
const PARCEL_IDLE_MS_MAX = 5_000
const ONE_AT_A_TIME = { runningMax: 1, waitingMax: Number.POSITIVE_INFINITY }

export type JobsRequest = Omit<ServiceRequestOf<'jobs'>, 'type'>

export interface JobsAnswer {
  /** Those of the first jobs. The others have not run. */
  readonly outcomes: readonly Uint8Array[]
  /** The others should be sent one by one, because one of them has made a batch fail. */
  readonly isAlone: boolean
}

interface Waiting extends Work {
  readonly request: JobsRequest
  /** It has no receipt, and does not need the leader. */
  readonly isLocal: boolean
  /** Of its sender. Null for this node. */
  readonly address: string | null
  readonly seed: number
  readonly done: PromiseWithResolvers<JobsAnswer | 'forgotten'>
  /** Those in which no other batch of the entity may run meanwhile. Without any, it reads a snapshot. */
  ownSpaces: readonly Space[]
  /** It shares no batch. With `isAlone`, its jobs do not either. */
  isApart: boolean
  isAlone: boolean
  /** Of its first job. */
  size: JobSize
  /** A job that is not ordinary needs a turn, and waits for it outside of the queue. */
  turn: 'none' | 'wanted' | 'held'
  /** Only for a signed token. */
  readonly time: TokenTime | undefined
  isAnswered: boolean
}

interface Queued {
  readonly one: Waiting
  /** With which it has joined the queue. */
  readonly turn: Waiting['turn']
  readonly leave: () => void
}

interface LatestAnswer {
  readonly sequence: number
  /** In a later one, another leader may have run the request again. */
  readonly term: number
  /** Null if the request has failed. */
  readonly answer: Promise<JobsAnswer | 'forgotten'> | null
  readonly sizeBytes: number
}

export type ExecutorDeps = AttemptDeps &
  Pick<RedisDeps, 'clock' | 'random' | 'replicator'> & { readonly parcels: Parcels }

export class Executor {
  readonly #deps: ExecutorDeps & { readonly freeUntilMs: RecentMap<string, number> }
  /** By entity and pool. Only contains those that have requests. */
  readonly #queues = new Map<string, Queued[]>()
  readonly #owners = { value: new Turns(ONE_AT_A_TIME), cache: new Turns(ONE_AT_A_TIME) }
  readonly #turns = new LargeTurns()
  readonly #pace: TokenPace
  /** By lane. Batches that only read leave no receipt, but must not run again, because they might write then. */
  readonly #answers = new RecentMap<string, LatestAnswer>(
    ANSWER_PAGES_MAX,
    (_, { sizeBytes }) => 1 + sizeBytes / PAGE_BYTES,
  )

  constructor(deps: ExecutorDeps) {
    this.#deps = { ...deps, freeUntilMs: new RecentMap(ENTITIES_MAX) }
    this.#pace = new TokenPace(deps.clock)
    deps.replicator.channel.respond('jobs', async (request, address) => {
      const failed = { type: 'jobs', outcomes: [], isAlone: false } as const
      try {
        const answer = await this.run(request, address)
        return answer === 'forgotten' ? { ...failed, errorCode: answer } : { type: 'jobs', ...answer, errorCode: '' }
      } catch (error) {
        return { ...failed, errorCode: codeOf(error) }
      }
    })
  }

  /** Runs a request on the leader, unless an earlier attempt has. `forgotten` if that is no longer known. */
  async run(request: JobsRequest, address: string | null = null): Promise<JobsAnswer | 'forgotten'> {
    if (this.#deps.replicator.channel.commandVersion < EXECUTOR_VERSION) throw insiError('UPGRADE_PENDING')
    const { laneId, sequence, term } = request
    if (term !== this.#deps.replicator.term) throw insiError('NO_LEADER')
    const id = latin1Of(laneId)
    const latest = this.#answers.get(id)
    if (latest !== undefined && latest.sequence > sequence) return 'forgotten'
    if (latest?.sequence === sequence && latest.term === term && latest.answer !== null) return latest.answer
    const answer = this.#enqueue(request, false, address).then((result) => this.#withStagedReply(request, result))
    this.#answers.set(id, { sequence, term, answer, sizeBytes: 0 })
    const note = (settled: Pick<LatestAnswer, 'answer' | 'sizeBytes'>): void => {
      if (this.#answers.get(id)?.answer === answer) this.#answers.set(id, { sequence, term, ...settled })
    }
    const result = await answer.catch((error: unknown) => {
      note({ answer: null, sizeBytes: 0 })
      throw error
    })
    if (result === 'forgotten') note({ answer: null, sizeBytes: 0 })
    else note({ answer, sizeBytes: result.outcomes.reduce((sum, { length }) => sum + length, 0) })
    return result
  }

  /** Runs a request that only reads on this node, whether it leads or not. */
  async runHere(request: JobsRequest): Promise<JobsAnswer> {
    return (await this.#enqueue(request, true, null)) as JobsAnswer
  }

  #enqueue(request: JobsRequest, isLocal: boolean, address: string | null): Promise<JobsAnswer | 'forgotten'> {
    const work = workFormat.decode(Buffer.from(request.work.buffer, request.work.byteOffset, request.work.length))
    const done = Promise.withResolvers<JobsAnswer | 'forgotten'>()
    const waiting: Waiting = {
      ...work,
      request,
      isLocal,
      address,
      seed: this.#deps.random.int(SEED_COUNT),
      done,
      ownSpaces: isLocal || work.isReader ? [] : [request.space],
      isApart: work.auditOrigin !== '',
      size: 'ordinary',
      turn: 'none',
      time: work.tokenId === '' ? undefined : { usedMs: 0 },
      isAlone: false,
      isAnswered: false,
    }
    if (work.parcelId !== 0) grow(waiting)
    this.#serve(waiting).catch((error: unknown) => done.reject(error))
    return done.promise
  }

  /** A request is only in its queue while it can run, so it holds up no others while it rests or waits for its turn. */
  async #serve(one: Waiting): Promise<void> {
    const { clock, replicator, services } = this.#deps
    const { entityId, space, term } = one.request
    while (!one.isAnswered) {
      if (one.turn === 'none' ? this.#pace.isResting(one) : this.#mustPause(one)) {
        await delay(clock, PAUSE_POLL_MS)
        if (!one.isLocal && (replicator.term !== term || replicator.channel.leadsSinceMs === null))
          throw insiError('NO_LEADER')
      } else if (one.turn === 'none') await this.#inQueue(one, 'none')
      else
        await this.#turns.run(
          applicantOf(one),
          () => services.locks.untilFree(entityId, [space]),
          async () => (this.#mustPause(one) ? undefined : this.#inQueue(one, 'held')),
        )
    }
  }

  #mustPause(one: Waiting): boolean {
    const wouldLock = one.size !== 'ordinary' && one.ownSpaces.length > 0
    return this.#pace.isResting(one) || (wouldLock && this.#deps.services.largeCommits.isHeldBack)
  }

  /** Resolves when it has left the queue. */
  #inQueue(one: Waiting, turn: Waiting['turn']): Promise<void> {
    one.turn = turn
    const id = `${one.request.entityId} ${poolOf(one)}`
    const queue = this.#queues.get(id)
    return new Promise((leave) => {
      if (queue === undefined) void this.#runQueue(id, [{ one, turn, leave }])
      // Other entities may be waiting for its turn.
      else queue[turn === 'held' ? 'unshift' : 'push']({ one, turn, leave })
    })
  }

  async #runQueue(id: string, queue: Queued[]): Promise<void> {
    this.#queues.set(id, queue)
    const mayStay = ({ one, turn }: Queued): boolean =>
      !one.isAnswered && one.turn === turn && !this.#pace.isResting(one)
    for (let next = queue[0]; next !== undefined;) {
      const first: Waiting = next.one
      await this.#runPaced(this.#batchOf(first, queue))
      for (const queued of queue.splice(0)) {
        if (mayStay(queued)) queue.push(queued)
        else queued.leave()
      }
      // However many tokens are waiting, an API key waits for only one of their batches.
      next = (first.tokenId === '' ? undefined : queue.find(({ one }) => one.tokenId === '')) ?? queue[0]
    }
    this.#queues.delete(id)
  }

  /** A commit is checked against one API key. */
  #batchOf(first: Waiting, queue: readonly Queued[]): [Waiting, ...Waiting[]] {
    const batch: [Waiting, ...Waiting[]] = [first]
    const canShare = (one: Waiting): boolean => !one.isApart && !this.#pace.isSuspect(one)
    let sizeBytes = first.jobs.length
    for (const { one } of canShare(first) ? queue : []) {
      if (batch.length === REQUESTS_PER_BATCH_MAX || sizeBytes >= WORK_BYTES_PER_BATCH_MAX) break
      if (one === first || !canShare(one) || kindOf(one) !== kindOf(first)) continue
      batch.push(one)
      sizeBytes += one.jobs.length
    }
    return batch
  }

  /** Charges signed tokens for their time in a thread. A large job also delays its entity while it commits. */
  async #runPaced(batch: readonly [Waiting, ...Waiting[]]): Promise<void> {
    const [first] = batch
    const { size, time, turn } = first
    const { clock } = this.#deps
    const [startMs, usedMs] = [clock.monotonicMs(), time?.usedMs ?? 0]
    const failed = await this.#runAsOwner(first, batch, first.ownSpaces)
    if (time !== undefined && (size === 'ordinary' || turn === 'held'))
      this.#pace.charge(batch, size, size === 'ordinary' ? time.usedMs - usedMs : clock.monotonicMs() - startMs)
    if (failed !== null)
      this.#fail(
        batch.filter(({ isAnswered }) => !isAnswered),
        failed.error,
      )
  }

  /** Waits for the spaces one after the other. Resolves with the error of the requests that it has left unanswered. */
  async #runAsOwner(
    first: Waiting,
    batch: readonly Waiting[],
    [space, ...others]: readonly Space[],
  ): Promise<{ readonly error: unknown } | null> {
    const { entityId, term } = first.request
    if (space !== undefined) return this.#owners[space].run(entityId, () => this.#runAsOwner(first, batch, others))
    const claim = first.isLocal ? null : new BatchClaim(this.#deps, entityId, term, first.ownSpaces)
    try {
      await this.#runBatch(first, batch, claim)
    } catch (error) {
      if (error instanceof NeedsBothSpaces) for (const one of batch) one.ownSpaces = ['value', 'cache']
      else if (error instanceof HalfApplied)
        return await this.#deps.services.locks.untilFree(entityId, BOTH_SPACES).then(
          () => null,
          (reason: unknown) => ({ error: reason }),
        )
      // A script that has run out of time may only have been paused with its node.
      else return { error: claim?.isWanted() === false && error instanceof RedisError ? insiError('NO_LEADER') : error }
    } finally {
      claim?.end()
    }
    return null
  }

  /** Only the job that is to blame fails, for example the one that exceeds a quota. To find it, each request runs alone, then each job. */
  #fail(batch: readonly Waiting[], error: unknown): void {
    for (const one of batch) {
      if (isUnavailable(error)) {
        one.isAnswered = true
        one.done.reject(error)
      } else if (one.isAlone || one.size !== 'ordinary' || (batch.length === 1 && one.jobCount === 1)) {
        if (one.size !== 'ordinary' || !isTooLargeForEntry(error)) answer(one, [failedOutcome(error)])
        else grow(one)
      } else {
        ;[one.isApart, one.isAlone] = [true, batch.length === 1]
        // Others may have used the time.
        if (one.time !== undefined) one.time.usedMs = 0
      }
    }
  }

  async #runBatch(first: Waiting, all: readonly Waiting[], claim: BatchClaim | null): Promise<void> {
    const { isAlone, request } = first
    if (claim?.isWanted() === false) throw insiError('NO_LEADER')
    if (all.some((one) => one.request.isRepeated)) await claim?.settle(request.space)
    const { locks } = this.#deps.services
    // A receipt only counts once its commit has been applied.
    if (locks.isLocked(request.entityId, [request.space])) await locks.untilFree(request.entityId, [request.space])
    let jobCountMax = isAlone ? 1 : JOBS_PER_BATCH_MAX
    for (let count = 1; count <= ATTEMPTS_MAX; count += 1) {
      const batch =
        claim === null ? all : all.filter((one) => !one.isAnswered && !this.#recall(one) && !this.#expire(one))
      if (batch.length === 0) return
      if (first.size !== 'ordinary')
        return first.turn === 'held' ? this.#runLarge(first, claim) : this.#askForTurn(first)
      const attempt = new Attempt(this.#deps, callerOf(request), claim)
      const effects = await attempt.run(batch, {
        jobCountMax,
        pool: poolOf(first),
        room: this.#roomOf(first),
        time: first.time,
      })
      if (effects.hasNoRoom) return grow(must(batch[0], 'it has run'))
      const ran = effects.outcomes.flatMap((outcomes, at) =>
        outcomes.length === 0 ? [] : { one: must(batch[at], 'it has run'), outcomes },
      )
      const receiptsOf = (isOnlyCache: boolean): StoreOperation[] =>
        claim === null ? [] : this.#receiptsOf(ran, isOnlyCache)
      if (await attempt.commit(effects, batch, receiptsOf)) {
        this.#deps.services.keyReads.add(request.entityId, effects.tally)
        for (const { one, outcomes } of ran) answer(one, outcomes)
        return
      }
      await claim?.claim(effects.reads)
      // Fewer keys are less likely to expire.
      if (count > 1) jobCountMax = Math.ceil(ran.reduce((sum, { outcomes }) => sum + outcomes.length, 0) / 2)
    }
    throw insiError('OVERLOADED', `The keys have changed or expired ${ATTEMPTS_MAX} times while the script ran`)
  }

  /** Only call this if no earlier attempt has been applied, because the sender repeats a job that steps aside. */
  #askForTurn(one: Waiting): void {
    if (one.canStepAside && (!this.#turns.isFree(applicantOf(one)) || this.#mustPause(one))) answer(one, [])
    else one.turn = 'wanted'
  }

  /** Refuses the first job of a token that has expired while it waited. Returns whether it has. */
  #expire(one: Waiting): boolean {
    if (one.tokenId !== '' && one.tokenEndsAtMs <= this.#deps.services.clock.nowMs())
      answer(one, [failedOutcome(insiError('AUTHENTICATION_FAILED'))])
    return one.isAnswered
  }

  get #hasLargeCommits(): boolean {
    return this.#deps.replicator.channel.commandVersion >= LARGE_COMMITS_VERSION
  }

  #roomOf({ size, isLocal, isReader }: Waiting): Room {
    const { services } = this.#deps
    return roomOf({ size, isLocal, canLock: !isReader && this.#hasLargeCommits }, services.commandBytesMax)
  }

  /** Runs the first job of a request. Leaves it unanswered if it is huge, or if there is a receipt after all. */
  async #runLarge(one: Waiting, claim: BatchClaim | null): Promise<void> {
    const { parcels, replicator, services } = this.#deps
    const { address, parcelId, request } = one
    if (claim?.isWanted() === false) throw insiError('NO_LEADER')
    if (claim !== null && !this.#hasLargeCommits) return answer(one, [failedOutcome(insiError('UPGRADE_PENDING'))])
    const jobs = parcelId === 0 ? one.jobs : await parcels.fetch(address, parcelId)
    // The sender then tries again, if it still waits.
    if (jobs === null) throw insiError('NO_LEADER')
    const [caller, work] = [callerOf(request), { ...one, jobs }]
    const [pool, room] = [FIRST_LARGE_POOL + Number(one.size === 'huge'), this.#roomOf(one)]
    const run = async (lock: OpenCommit | null): Promise<Buffer | null> => {
      const attempt = new Attempt(this.#deps, caller, claim, lock)
      const effects = await attempt.run([work], { jobCountMax: 1, pool, room, time: one.time })
      if (effects.hasNoRoom && one.size === 'large') return (grow(one), null)
      const outcome = must(effects.outcomes[0]?.[0], 'it has run')
      services.keyReads.add(request.entityId, effects.tally)
      if (lock === null) return (await attempt.commit(effects, [work], () => [])) ? outcome : null
      const kept = replicator.channel.memberCount > 1 ? outcome : NO_BYTES
      // The receipt of a request that has waited for long is soon forgotten.
      const ageMs = services.clock.nowMs() - Buffer.from(request.laneId).readUIntBE(0, LANE_TIME_BYTES)
      const fits = kept.length <= THRESHOLDS.replyBytesMax && ageMs < IDEMPOTENCY_WINDOW_MS / 4
      const receipt = {
        key: request.laneId,
        sequence: request.sequence,
        value: outcomesFormat.encode([fits ? kept : NO_BYTES]),
      }
      return (await attempt.commitInParts(effects, work, receipt, fits ? NO_BYTES : kept, room)) ? outcome : null
    }
    const outcome = await (claim === null || one.isReader
      ? run(null)
      : services.largeCommits.locking(
          { caller, name: nameOfRequest(request), spaces: claim.spaces, isWanted: claim.isWanted },
          run,
        ))
    if (outcome === null) return
    if (claim === null || outcome.length <= THRESHOLDS.replyBytesMax) return answer(one, [outcome])
    const { ended, outcomes } = this.#offer(request, [outcome])
    answer(one, outcomes)
    await ended
  }

  /** The receipt of a large job may have had no room for its reply. */
  async #withStagedReply(request: JobsRequest, result: JobsAnswer | 'forgotten'): Promise<JobsAnswer | 'forgotten'> {
    if (result === 'forgotten' || result.outcomes[0] !== UNKNOWN) return result
    const pieces = await this.#deps.services.largeCommits.replyOf(request.entityId, nameOfRequest(request))
    return pieces.length === 0 ? result : { ...result, outcomes: this.#offer(request, pieces).outcomes }
  }

  /** Lets the sender fetch an outcome. If it does not, a repeated request looks for the receipt again. */
  #offer(request: JobsRequest, pieces: readonly Buffer[]) {
    const { ended, id: parcelId } = this.#deps.parcels.offer(pieces, PARCEL_IDLE_MS_MAX)
    const id = latin1Of(request.laneId)
    void ended.then((hasArrived) => {
      const latest = this.#answers.get(id)
      if (hasArrived) this.#deps.services.largeCommits.forgetReply(nameOfRequest(request))
      else if (latest?.sequence === request.sequence && latest.term === request.term)
        this.#answers.set(id, { ...latest, answer: null })
    })
    return { ended, outcomes: [outcomeFormat.encode({ ...EMPTY_OUTCOME, parcelId })] }
  }

  #receiptsOf(
    ran: readonly { readonly one: Waiting; readonly outcomes: readonly Buffer[] }[],
    isOnlyCache: boolean,
  ): StoreOperation[] {
    // A single node has no next leader.
    let leftBytes = this.#deps.replicator.channel.memberCount > 1 ? RECEIPTS_BYTES_MAX : 0
    const kept = (outcome: Buffer): Buffer => {
      if (outcome.length > leftBytes) return NO_BYTES
      leftBytes -= outcome.length
      return outcome
    }
    return ran.map(({ one, outcomes }) => {
      const { laneId: key, sequence, space } = one.request
      return {
        op: 'receipt',
        space: isOnlyCache ? space : 'value',
        key,
        sequence,
        value: outcomesFormat.encode(outcomes.map(kept)),
      }
    })
  }

  /** Answers a request whose earlier attempt has been applied, or may have been. Returns whether it has. */
  #recall(one: Waiting): boolean {
    const { entityId, isRepeated, laneId, sequence, space } = one.request
    const { reader } = this.#deps
    let isForgotten = false
    for (const state of space === 'cache' ? [reader, reader.cache] : [reader]) {
      const known = state.recall(entityId, laneId)
      const { epoch = 0, value = NO_BYTES } = typeof known === 'object' && known.result.ok ? known.result : {}
      isForgotten ||= epoch > sequence || (isRepeated && known === 'forgotten')
      if (epoch !== sequence) continue
      // The cache may not have sent it to all copies yet, and a repeated request has waited for that.
      if (!isRepeated) isForgotten = true
      else
        answer(
          one,
          outcomesFormat.decode(value).map((kept) => (kept.length > 0 ? kept : UNKNOWN)),
        )
    }
    const isOwn = ({ isDecided, name }: Lock): boolean => isDecided && name === nameOfRequest(one.request)
    if (isForgotten && isRepeated && !one.isAnswered && isOwn(reader.locksIn(space).committed(entityId)))
      answer(one, [UNKNOWN])
    if (isForgotten && !one.isAnswered) {
      one.isAnswered = true
      one.done.resolve('forgotten')
    }
    return one.isAnswered
  }
}

const NO_BYTES = Buffer.alloc(0)
const UNKNOWN = failedOutcome(insiError('OUTCOME_UNKNOWN'))

function answer(one: Waiting, outcomes: readonly Uint8Array[]): void {
  one.isAnswered = true
  one.done.resolve({ outcomes, isAlone: one.isAlone })
}

/** Without a lock, a large job would have hardly more room than an ordinary one. */
function grow(one: Waiting): void {
  const isLarge = one.size === 'ordinary' && one.ownSpaces.length > 0 && one.parcelBytes < ENTRY_ROOM.memoryBytesMax / 2
  one.size = isLarge ? 'large' : 'huge'
  one.turn = 'none'
  one.isApart = true
}

const applicantOf = ({ isReader, request, size }: Waiting) => ({ entityId: request.entityId, isReader, size })

const nameOfRequest = ({ laneId, sequence }: JobsRequest): string =>
  `${Buffer.from(laneId).toString('hex')} ${sequence}`

const isTooLargeForEntry = (error: unknown): boolean =>
  error instanceof InsiError && (error.code === 'BODY_TOO_LARGE' || error.code === 'TOO_MUCH_STORED_DATA')

/** Values and the cache do not wait for each other, and callers that may write do not wait for the others. */
const poolOf = ({ isReader, request }: Waiting): number =>
  Number(request.space === 'cache') + FIRST_READER_POOL * Number(isReader)

const kindOf = ({ isLocal, request, tokenId }: Waiting): string =>
  `${isLocal} ${request.term} ${request.keyUuid} ${tokenId === ''}`

/** The sender has checked the token. Each job has its own grants. */
function callerOf({ entityId, keyUuid }: JobsRequest): Caller {
  const presentedKeyUuid = keyUuid ?? ''
  const kind = keyUuid === null ? 'root' : 'alias'
  return { kind, entityId, keyUuid: presentedKeyUuid, presentedKeyUuid, scope: '', grants: [], endsAtMs: null }
}
