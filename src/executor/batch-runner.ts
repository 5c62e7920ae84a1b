// Takes one batch through its attempts, and says how it has ended for each request. An ordinary batch becomes one command: "if these keys
// are unchanged, store these changes and these receipts". A large job locks the keys instead.
import { assert, must } from '../base/assert.ts'
import { InsiError } from '../base/errors.ts'
import { kept } from '../base/kept-bytes.ts'
import { RecentMap } from '../base/recent-map.ts'
import { insiError } from '../contract/errors.ts'
import { BOTH_SPACES } from '../contract/limits.ts'
import type { Space } from '../contract/limits.ts'
import type { RedisDeps } from '../redis/nodes/deps.ts'
import { RedisError, TooSlow } from '../redis/protocol/errors.ts'
import type { Caller } from '../services/requests/caller.ts'
import { KeyedSemaphore } from '../services/requests/keyed-semaphore.ts'
import type { OpenCommit } from '../services/values/large-commits.ts'
import { HalfApplied } from '../state/tables/lock-table.ts'
import { Attempt } from './attempt.ts'
import type { AttemptDeps } from './attempt.ts'
import { BatchClaim, NeedsBothSpaces } from './batch-claim.ts'
import type { ClaimDeps } from './batch-claim.ts'
import { batchLimitsOf } from './batch-limits.ts'
import { outcomeFormat } from './formats.ts'
import type { BatchLimits, Outcome } from './formats.ts'
import { IdempotentJobs } from './idempotent-jobs.ts'
import { poolOf } from './pending-request.ts'
import type { Batch, Pending } from './pending-request.ts'
import { nameOfRequest } from './receipts.ts'
import type { Receipts, ReceiptsDeps } from './receipts.ts'
import type { Ending, RequestState } from './request-state.ts'

export const JOBS_PER_BATCH_MAX = 512
/** Keys can also expire under a claim. */
const ATTEMPTS_MAX = 100
const TENANTS_MAX = 10_000
const ONE_AT_A_TIME = { runningMax: 1, waitingMax: Number.POSITIVE_INFINITY }
const NO_LARGE_COMMIT =
  'The command needs a large commit, so it cannot have an Idempotency-Key. Nothing was changed. Split it'
const NOT_RUN: Ending = { type: 'not-run' }

export type RunnerDeps = AttemptDeps & ReceiptsDeps & Pick<RedisDeps, 'clock'>

export interface BatchResult {
  readonly endings: ReadonlyMap<Pending, Ending>
  /** Resolves when the sender has fetched a large reply, which takes up memory until then. */
  readonly delivered: Promise<unknown> | undefined
  /** What the commands of an ordinary batch have reported, in all attempts. */
  readonly runningMs: number
  /** How long the commit of an ordinary batch has taken. 0 without one. */
  readonly commitMs: number
}

/** A batch while it runs. */
interface Run {
  readonly batch: Batch
  readonly state: RequestState
  /** Null if it does not run for the leader. */
  readonly claim: BatchClaim | null
  /** Of the requests whose ending differs from that of the batch. */
  readonly endings: Map<Pending, Ending>
  delivered?: Promise<unknown>
  runningMs: number
  commitMs: number
}

export class BatchRunner {
  readonly #deps: RunnerDeps & ClaimDeps
  readonly #receipts: Receipts
  readonly #isTurnTaken: (one: Pending) => boolean
  readonly #owners = { value: new KeyedSemaphore(ONE_AT_A_TIME), cache: new KeyedSemaphore(ONE_AT_A_TIME) }

  constructor(deps: RunnerDeps, receipts: Receipts, isTurnTaken: (one: Pending) => boolean) {
    this.#deps = { ...deps, freeUntilMs: new RecentMap(TENANTS_MAX), ownedIds: new Set() }
    this.#receipts = receipts
    this.#isTurnTaken = isTurnTaken
  }

  /** Never rejects. */
  run(batch: Batch): Promise<BatchResult> {
    const state = must(batch[0].state, 'it has no answer yet')
    assert(batch.length === 1 || (state.shares === 'batch' && state.size === 'ordinary'), 'it may share a batch')
    return this.#asOwner(batch, state, state.spaces)
  }

  /** Waits for the spaces one after the other, always in the same order. */
  async #asOwner(batch: Batch, state: RequestState, [space, ...others]: readonly Space[]): Promise<BatchResult> {
    const [{ isLocal, request }] = batch
    if (space !== undefined) return this.#owners[space].run(request.tenantId, () => this.#asOwner(batch, state, others))
    const claim = isLocal ? null : new BatchClaim(this.#deps, request.tenantId, request.term, state.spaces)
    const run: Run = { batch, state, claim, endings: new Map(), runningMs: 0, commitMs: 0 }
    const ending = await this.#attempts(run).catch((error: unknown) => this.#endingAfter(run, error))
    claim?.end()
    for (const one of batch) if (!run.endings.has(one)) run.endings.set(one, ending)
    return { endings: run.endings, delivered: run.delivered, runningMs: run.runningMs, commitMs: run.commitMs }
  }

  /** A thread cannot be paused, so whatever it finds out halfway arrives as an error. */
  async #endingAfter({ batch, claim, endings }: Run, error: unknown): Promise<Ending> {
    const failed = (reason: unknown): Ending => ({
      type: 'failed',
      error: reason,
      isShared: batch.length - endings.size > 1,
    })
    if (error instanceof NeedsBothSpaces) return { type: 'needs-both-spaces' }
    // The next batch leaves out the keys that are gone, so the others keep sharing a commit.
    if (isAboutKey(error) && batch.some((one) => !endings.has(one) && this.#refusalOf(one) !== null)) return NOT_RUN
    if (error instanceof HalfApplied)
      return this.#deps.services.locks
        .untilFree(batch[0].request.tenantId, BOTH_SPACES)
        .then(() => ({ type: 'half-applied' }), failed)
    // A script that has run out of time may only have been paused with its node.
    if (claim?.isWanted() === false && error instanceof RedisError) return failed(insiError('NO_LEADER'))
    const requestAt = error instanceof TooSlow ? error.requestAt : undefined
    const slow = requestAt === undefined ? undefined : batch.filter((one) => !endings.has(one))[requestAt]
    if (slow === undefined) return failed(error)
    endings.set(slow, { type: 'failed', error, isShared: false })
    return NOT_RUN
  }

  async #attempts(run: Run): Promise<Ending> {
    const { batch, claim, endings, state } = run
    const [first] = batch
    const { tenantId, space } = first.request
    const { keyReads, locks } = this.#deps.services
    if (claim?.isWanted() === false) throw insiError('NO_LEADER')
    if (batch.some((one) => one.request.isRepeated)) await claim?.settle(space)
    // A receipt only counts once its commit has been applied.
    if (locks.isLocked(tenantId, [space])) await locks.untilFree(tenantId, [space])
    let jobCountMax = state.shares === 'nothing' ? 1 : JOBS_PER_BATCH_MAX
    for (let count = 1; count <= ATTEMPTS_MAX; count += 1) {
      // This node may not have applied the creation of a key yet.
      const isKeyInDoubt = batch.some((one) => !endings.has(one) && this.#refusalOf(one) !== null)
      if (isKeyInDoubt) await this.#deps.replicator.readBarrier()
      const open = this.#stillOpen(run, isKeyInDoubt)
      if (open[0] === undefined) return NOT_RUN
      const isIdempotent = claim !== null && open.some(({ idempotencies }) => idempotencies !== null)
      if (state.size !== 'ordinary' && isIdempotent && first.idempotencies?.[0])
        return { type: 'refused', error: insiError('IDEMPOTENCY_KEY_UNSUPPORTED', NO_LARGE_COMMIT) }
      if (state.size !== 'ordinary')
        return state.turn === 'held' ? this.#runLarge(run) : { type: 'no-turn', isTaken: this.#isTurnTaken(first) }
      const attempt = new Attempt(this.#deps, callerOf(open), claim)
      const idempotent = isIdempotent ? new IdempotentJobs(this.#deps, open, jobCountMax) : null
      const effects = await attempt.run(open, {
        jobCountMax: idempotent?.recalled.length ?? jobCountMax,
        recalled: idempotent?.recalled,
        pool: poolOf(first),
        batchLimits: this.#batchLimitsOf(run),
        canLock: true,
        time: first.time,
      })
      for (const [at, one] of open.entries()) one.reports = effects.reports[at]
      for (const reports of effects.reports) for (const { runningMs } of reports) run.runningMs += runningMs
      if (effects.hasNoRoom) {
        endings.set(open[0], { type: 'no-room' })
        return NOT_RUN
      }
      const ran = effects.outcomes.flatMap((outcomes, at) => {
        const one = must(open[at], 'it has run')
        return outcomes.length === 0 ? [] : { one, request: one.request, outcomes, changed: effects.changed[at] ?? [] }
      })
      const stored = ran.map(({ one, outcomes, request }) => ({
        request,
        outcomes: outcomes.map((outcome, at) => storedOf(one, at, outcome)),
      }))
      const receiptsOf = (isOnlyCache: boolean) => (claim === null ? [] : this.#receipts.ofBatch(stored, isOnlyCache))
      const results = idempotent?.resultsOf(
        effects.outcomes.flat(),
        stored.flatMap(({ outcomes }) => outcomes),
      )
      const ranMs = this.#deps.clock.monotonicMs()
      if (await attempt.commit(effects, open, receiptsOf, results)) {
        run.commitMs = this.#deps.clock.monotonicMs() - ranMs
        keyReads.addOfJobs(tenantId, effects.tally)
        for (const { changed, one, outcomes } of ran)
          endings.set(one, {
            type: 'committed',
            outcomes: outcomes.map((outcome, at) => withChanged(outcome, attempt.revision, changed[at])),
          })
        return NOT_RUN
      }
      await claim?.claim(effects.reads)
      // Fewer keys are less likely to expire.
      if (count > 1) jobCountMax = Math.ceil(ran.reduce((sum, { outcomes }) => sum + outcomes.length, 0) / 2)
    }
    throw insiError('OVERLOADED', `The keys have changed or expired ${ATTEMPTS_MAX} times while the script ran`)
  }

  /** Ends the requests that must not run: those with an earlier attempt, and those whose token or API key has ended while they waited. */
  #stillOpen({ batch, claim, endings }: Run, checksKeys: boolean): readonly Pending[] {
    const nowMs = this.#deps.services.clock.nowMs()
    return batch.filter((one) => {
      if (endings.has(one)) return false
      const isExpired = one.tokenEndsAtMs !== 0 && one.tokenEndsAtMs <= nowMs
      const error = isExpired ? insiError('AUTHENTICATION_FAILED') : checksKeys ? this.#refusalOf(one) : null
      const ending = (claim && this.#receipts.recall(one.request)) ?? (error && ({ type: 'refused', error } as const))
      if (ending !== null) endings.set(one, ending)
      return ending === null
    })
  }

  /** Null unless its API key is gone, as far as this node knows. */
  #refusalOf({ request: { keyUuid, tenantId } }: Pending): InsiError | null {
    const { clock, readGate } = this.#deps.services
    return keyUuid === null ? null : readGate.refusalOfKey(tenantId, keyUuid, clock.nowMs())
  }

  /** Runs only the first job of the request. */
  async #runLarge(run: Run): Promise<Ending> {
    const { parcels, services, thresholds } = this.#deps
    const { batch, claim } = run
    const [one] = batch
    const { address, parcelId, request } = one
    if (claim?.isWanted() === false) throw insiError('NO_LEADER')
    const jobs = parcelId === 0 ? one.jobs : await parcels.fetch(address, parcelId)
    // The sender then tries again, if it still waits.
    if (jobs === null) throw insiError('NO_LEADER')
    const attempt = (lock: OpenCommit | null) => this.#attemptLarge(run, { ...one, jobs }, lock)
    const outcome = await (claim === null || one.isReader
      ? attempt(null)
      : services.largeCommits.locking(
          { caller: callerOf(batch), name: nameOfRequest(request), spaces: claim.spaces, isWanted: claim.isWanted },
          attempt,
        ))
    if (!Buffer.isBuffer(outcome)) return outcome
    if (claim === null || outcome.length <= thresholds.replyBytesMax) return { type: 'committed', outcomes: [outcome] }
    const { ended, outcomes } = this.#receipts.offer(request, [outcome])
    run.delivered = ended
    return { type: 'committed', outcomes }
  }

  /** Resolves with the outcome if it has been committed. With a lock, the only conflict is a receipt of an earlier attempt. */
  async #attemptLarge(run: Run, one: Pending, lock: OpenCommit | null): Promise<Buffer | Ending> {
    const pool = run.state.size === 'huge' ? 'huge' : 'large'
    const batchLimits = this.#batchLimitsOf(run)
    const attempt = new Attempt(this.#deps, callerOf([one]), run.claim, lock)
    const effects = await attempt.run([one], { jobCountMax: 1, pool, batchLimits, canLock: false, time: one.time })
    run.batch[0].reports = effects.reports[0]
    if (effects.hasNoRoom && pool === 'large') return { type: 'no-room' }
    const outcome = kept(must(effects.outcomes[0]?.[0], 'it has run'))
    this.#deps.services.keyReads.addOfJobs(one.request.tenantId, effects.tally)
    const isCommitted = await (lock === null
      ? attempt.commit(effects, [one], () => [])
      : attempt.commitInParts(
          effects,
          one,
          batchLimits,
          this.#receipts.ofLargeJob(one.request, storedOf(one, 0, outcome)),
        ))
    return isCommitted ? outcome : { type: 'conflict' }
  }

  #batchLimitsOf({ batch: [{ isLocal, isReader }], state: { size } }: Run): BatchLimits {
    const { services, thresholds } = this.#deps
    return batchLimitsOf({ size, isLocal, canLock: !isReader }, services.commandBytesMax, thresholds)
  }
}

/** Empty if it is too large to be stored for retries. */
const storedOf = ({ storedBytesMaxes }: Pending, jobAt: number, outcome: Buffer): Buffer =>
  outcome.length <= (storedBytesMaxes?.[jobAt] ?? Infinity) ? outcome : Buffer.alloc(0)

const withChanged = (outcome: Buffer, revision: number, changed: NonNullable<Outcome['changed']> = []): Buffer =>
  changed.length === 0 ? outcome : outcomeFormat.encode({ ...outcomeFormat.decode(outcome), revision, changed })

const isAboutKey = (error: unknown): boolean =>
  error instanceof InsiError && (error.code === 'AUTHENTICATION_FAILED' || error.code === 'ENTITY_RESTORED')

/** Stands for the API keys of all requests. Their senders have checked the tokens, and each job has its own grants. */
function callerOf(requests: readonly Pending[]): Caller {
  const { tenantId } = must(requests[0], 'a batch has a request').request
  const [first, ...otherKeyUuids] = new Set(requests.flatMap(({ request }) => request.keyUuid ?? []))
  const kind = first === undefined ? 'root' : 'alias'
  const keys = {
    keyUuid: first ?? '',
    presentedKeyUuid: first ?? '',
    ...(otherKeyUuids.length > 0 && { otherKeyUuids }),
  }
  return { kind, tenantId, ...keys, scope: '', grants: [], endsAtMs: null }
}
