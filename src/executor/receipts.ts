// Makes sure that a job runs only once, however often its request is repeated. The commit of a batch stores a receipt with the replies to
// each request, so that the next leader can answer it again. Batches that only read have no commit, so this leader also remembers answers.
import { kept } from '../base/kept-bytes.ts'
import { latin1Of } from '../base/latin1.ts'
import { RecentMap } from '../base/recent-map.ts'
import { insiError } from '../contract/errors.ts'
import { IDEMPOTENCY_WINDOW_MS } from '../contract/limits.ts'
import type { Parcels } from '../peers/parcels.ts'
import type { RedisDeps } from '../redis/nodes/deps.ts'
import type { StoreOperation } from '../services/requests/operation-commands.ts'
import type { Thresholds } from './batch-limits.ts'
import { EMPTY_OUTCOME, failedOutcome, outcomeFormat, outcomesFormat } from './formats.ts'
import type { JobsAnswer, JobsRequest } from './pending-request.ts'
import type { Ending } from './request-state.ts'

/** The ID of a job stream begins with its creation time, like an idempotency key. */
export const JOB_STREAM_TIME_BYTES = 6

/** For all outcomes of a batch, which share a message with its changes. One that does not fit is lost with the leader. */
const RECEIPTS_BYTES_MAX = 3 * 1024 * 1024
/** The latest answers take up at most 16 MiB. */
const ANSWER_PAGES_MAX = 4_096
const REPEATED_JOB_STREAMS_MAX = 10_000
const PAGE_BYTES = 4_096
/** What a buffer needs in the heap. */
const VIEW_BYTES = 112
/** Longer than a sender takes to repeat its request. */
const PARCEL_IDLE_MS_MAX = 5_000
const NO_BYTES = Buffer.alloc(0)
const UNKNOWN = failedOutcome(insiError('OUTCOME_UNKNOWN'))

type Result = JobsAnswer | 'forgotten'

interface LatestAnswer {
  readonly sequence: number
  /** In a later one, another leader may have run the request again. */
  readonly term: number
  /** Null if the request has failed. */
  readonly answer: Promise<Result> | null
  readonly sizeBytes: number
}

export interface ReceiptsDeps extends Pick<RedisDeps, 'reader' | 'replicator' | 'services'> {
  readonly parcels: Parcels
  readonly thresholds: Thresholds
}

export const nameOfRequest = ({ jobStreamId, sequence }: JobsRequest): string =>
  `${Buffer.from(jobStreamId).toString('hex')} ${sequence}`

export class Receipts {
  readonly #deps: ReceiptsDeps
  /** By job stream. A batch that has only read must not run again, because it might write then. */
  readonly #answers = new RecentMap<string, LatestAnswer>(
    ANSWER_PAGES_MAX,
    (_, { sizeBytes }) => 1 + sizeBytes / PAGE_BYTES,
  )
  /** The last sequence that each job stream has sent again. Its first attempt can arrive after large replies have pushed out the answer. */
  readonly #repeated = new RecentMap<string, number>(REPEATED_JOB_STREAMS_MAX)

  constructor(deps: ReceiptsDeps) {
    this.#deps = deps
  }

  /** Calls `run`, unless this leader has already done so for the request. */
  async once(request: JobsRequest, run: () => Promise<Result>): Promise<Result> {
    const { isRepeated, jobStreamId, sequence, term } = request
    const id = latin1Of(jobStreamId)
    const latest = this.#answers.get(id)
    if (latest !== undefined && latest.sequence > sequence) return 'forgotten'
    if (latest?.sequence === sequence && latest.term === term && latest.answer !== null) return latest.answer
    const repeated = latest === undefined ? (this.#repeated.get(id) ?? -1) : -1
    if (repeated > sequence || (repeated === sequence && !isRepeated)) return 'forgotten'
    if (isRepeated) this.#repeated.set(id, sequence)
    const answer = run().then((result) => this.#withStagedReply(request, result))
    this.#answers.set(id, { sequence, term, answer, sizeBytes: 0 })
    const note = (settled: Pick<LatestAnswer, 'answer' | 'sizeBytes'>): void => {
      if (this.#answers.get(id)?.answer === answer) this.#answers.set(id, { sequence, term, ...settled })
    }
    const result = await answer.catch((error: unknown) => {
      note({ answer: null, sizeBytes: 0 })
      throw error
    })
    if (result === 'forgotten') note({ answer: null, sizeBytes: 0 })
    else note({ answer, sizeBytes: result.outcomes.reduce((sum, { length }) => sum + length + VIEW_BYTES, 0) })
    return result
  }

  /** What the state knows about earlier attempts. Null if none has been applied. */
  recall(request: JobsRequest): Ending | null {
    const { tenantId, isRepeated, jobStreamId, sequence, space } = request
    const { reader } = this.#deps
    let isForgotten = false
    for (const state of space === 'cache' ? [reader, reader.cache] : [reader]) {
      const known = state.recall(tenantId, jobStreamId)
      const { epoch = 0, value = NO_BYTES } = typeof known === 'object' && known.result.ok ? known.result : {}
      // The cache may not have sent it to all copies yet, and only a repeated request has waited for that.
      if (epoch === sequence && isRepeated)
        return {
          type: 'committed',
          outcomes: outcomesFormat.decode(value).map((one) => (one.length > 0 ? one : UNKNOWN)),
        }
      isForgotten ||= epoch >= sequence || (isRepeated && known === 'forgotten')
    }
    if (!isForgotten) return null
    const { isDecided, name } = reader.locksIn(space).committed(tenantId)
    const isOwnLock = isDecided && name === nameOfRequest(request)
    return isRepeated && isOwnLock ? { type: 'committed', outcomes: [UNKNOWN] } : { type: 'forgotten' }
  }

  /** For the commit of an ordinary batch. */
  ofBatch(
    ran: readonly { readonly request: JobsRequest; readonly outcomes: readonly Buffer[] }[],
    isOnlyCache: boolean,
  ): StoreOperation[] {
    let leftBytes = this.#hasNextLeader ? RECEIPTS_BYTES_MAX : 0
    const stored = (outcome: Buffer): Buffer => {
      if (outcome.length > leftBytes) return NO_BYTES
      leftBytes -= outcome.length
      return outcome
    }
    return ran.map(({ outcomes, request: { jobStreamId: key, sequence, space } }) => ({
      op: 'receipt',
      space: isOnlyCache ? space : 'value',
      key,
      sequence,
      value: outcomesFormat.encode(outcomes.map(stored)),
    }))
  }

  /** For a large commit. `reply` is what has to be staged instead. */
  ofLargeJob({ jobStreamId: key, sequence }: JobsRequest, outcome: Buffer) {
    const { services, thresholds } = this.#deps
    const stored = this.#hasNextLeader ? outcome : NO_BYTES
    // The receipt of a request that has waited for long is soon forgotten.
    const ageMs = services.clock.nowMs() - Buffer.from(key).readUIntBE(0, JOB_STREAM_TIME_BYTES)
    const fits = stored.length <= thresholds.replyBytesMax && ageMs < IDEMPOTENCY_WINDOW_MS / 4
    const receipt = { key, sequence, value: outcomesFormat.encode([fits ? stored : NO_BYTES]) }
    return { receipt, reply: fits ? NO_BYTES : stored }
  }

  /** Lets the sender fetch an outcome. If it does not, a repeated request looks for the receipt again. */
  offer(request: JobsRequest, pieces: readonly Buffer[]) {
    const { ended, id: parcelId } = this.#deps.parcels.offer(pieces, PARCEL_IDLE_MS_MAX)
    const id = latin1Of(request.jobStreamId)
    void ended.then((hasArrived) => {
      const latest = this.#answers.get(id)
      if (hasArrived) this.#deps.services.largeCommits.forgetReply(nameOfRequest(request))
      else if (latest?.sequence === request.sequence && latest.term === request.term)
        this.#answers.set(id, { ...latest, answer: null })
    })
    return { ended, outcomes: [kept(outcomeFormat.encode({ ...EMPTY_OUTCOME, parcelId }))] }
  }

  get #hasNextLeader(): boolean {
    return this.#deps.replicator.channel.memberCount > 1
  }

  /** The receipt of a large job may have had no room for its reply. */
  async #withStagedReply(request: JobsRequest, result: Result): Promise<Result> {
    if (result === 'forgotten' || !UNKNOWN.equals(result.outcomes[0] ?? NO_BYTES)) return result
    const pieces = await this.#deps.services.largeCommits.replyOf(request.tenantId, nameOfRequest(request))
    return pieces.length === 0 ? result : { ...result, outcomes: this.offer(request, pieces).outcomes }
  }
}
