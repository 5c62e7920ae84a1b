// Takes the jobs of this node's clients to the executor. The jobs of an API key in one space form a job stream, which has one request at a time.
// Jobs that arrive in the meantime share the next one. The key's signed tokens have another job stream, and a job that has to wait gets its own.
import { must } from '../../base/assert.ts'
import { BytesMap } from '../../base/bytes-map.ts'
import { LimitError, asError } from '../../base/errors.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { insiError } from '../../contract/errors.ts'
import { JOBS_PER_STREAM_MAX, LARGE_COMMAND_WAIT_MS_MAX } from '../../contract/limits.ts'
import { LeaderRequests, errorOf } from '../../peers/leader-requests.ts'
import type { Attempt } from '../../peers/leader-requests.ts'
import { databasesOf } from '../../redis/nodes/stored-keys.ts'
import { Shortage } from '../../redis/protocol/errors.ts'
import { mayOnlyAppend, mayWriteKeys } from '../../services/access/grants.ts'
import { storedReplyBytesMaxOf } from '../../services/access/value-sizes.ts'
import { usesSignedToken } from '../../services/requests/caller.ts'
import { KeyedSemaphore } from '../../services/requests/keyed-semaphore.ts'
import { whenGathered } from '../../services/values/gathering.ts'
import { IDEMPOTENCY_KEY_BYTES } from '../../state/commands/command-codec.ts'
import type { Space } from '../../state/commands/commands.ts'
import { MISSING_TEXT, SentTexts } from './script-texts.ts'
import { WHOLE_QUEUE, reportsFormat } from '../command-reports.ts'
import { Executor } from '../executor.ts'
import type { ExecutorDeps } from '../executor.ts'
import { UNWANTED, encodeJobs, errorOfFailure, outcomeFormat, workFormat } from '../formats.ts'
import type { Job, Outcome, Place, Submitted, Work } from '../formats.ts'
import { upgradeRefusal } from '../idempotent-jobs.ts'
import type { JobsAnswer, JobsRequest } from '../pending-request.ts'
import { JOB_STREAM_TIME_BYTES } from '../receipts.ts'

const JOBS_PER_REQUEST_MAX = 256
/** Larger requests would delay everything else that the nodes send to each other. */
const FULL_BYTES = 1024 * 1024
const ARGUMENT_OVERHEAD_BYTES = 16
const HINTS_MAX = 2_048
const HINT_BYTES_MAX = 512
export const ANSWER_MS_MAX = 60_000
/** How often the leader is asked for a reply that has not arrived completely. */
const FETCHES_MAX = 5
/** Receipts are forgotten by the age of their job stream's ID, so a job stream soon gets a new one. */
const JOB_STREAM_ID_MS_MIN = 1_000
/** Each ID leaves its last receipt in the tenant's room for results, so one with large replies is used for longer. */
const JOB_STREAM_ID_MS_MAX = 8_000
const RECEIPT_BYTES_PER_MS = 30
const JOB_STREAMS_MAX = 10_000
/** Looking for late jobs visits all that wait, so it is not done for each request. */
const LATE_CHECK_MS = 50
/** There will soon be another leader. */
const LEADER_ENDS: ReadonlySet<string | undefined> = new Set(['NODE_STOPPING', 'NODE_QUARANTINED'])
/** Earlier jobs of the same client may have run. */
const WAITED_TOO_LONG = new LimitError(
  'waitingRequests',
  'OUTCOME_UNKNOWN',
  'This tenant has too many requests in progress. Commands may have taken effect',
)
const notBrief = (): Shortage =>
  new Shortage(
    'ERR the script takes too long, or is too large. Without the permission "write", "append" can only run brief scripts. Nothing was changed',
    { limit: 'briefScript' },
  )

interface Waiting extends Submitted {
  readonly done: PromiseWithResolvers<Outcome>
  readonly sinceMs: number
  isAlone: boolean
  /** Why later attempts of its request must not run it. */
  withdrawal?: Error
}

interface JobStream {
  /** Null for a request that runs on this node. */
  readonly name: string | null
  readonly space: Space
  /** Its jobs step aside instead of waiting. */
  readonly isShared: boolean
  /** When it has last looked for late jobs. */
  checkedMs?: number
}

interface JobStreamId {
  readonly id: Buffer
  readonly sinceMs: number
  /** Of the largest answer to a request with this ID. */
  replyBytes: number
}

type LeaderAnswer = JobsAnswer & Pick<Attempt, 'address'>

export class JobSender {
  readonly #deps: ExecutorDeps
  readonly #executor: Executor
  readonly #requests: LeaderRequests
  /** Only contains the job streams that have jobs. */
  readonly #jobStreams = new Map<string, Waiting[]>()
  readonly #jobStreamIds = new RecentMap<string, JobStreamId>(JOB_STREAMS_MAX)
  readonly #slowTurns = new KeyedSemaphore<string>({ runningMax: 1, waitingMax: Infinity })
  readonly #texts = new SentTexts()
  #sequence = 0
  #sideJobStreamCount = 0

  constructor(deps: ExecutorDeps) {
    this.#deps = deps
    this.#executor = new Executor(deps)
    this.#requests = new LeaderRequests(deps.clock, deps.replicator.channel)
  }

  /** Jobs that a connection submits together keep their order. Rejects if it has failed as a whole. */
  run(submitted: Submitted): Promise<Outcome> {
    const sinceMs = this.#deps.clock.monotonicMs()
    const waiting = { ...submitted, done: Promise.withResolvers<Outcome>(), sinceMs, isAlone: false }
    submitted.onSent?.(waiting.done.promise)
    if (submitted.auditOrigin === undefined) this.#join([waiting])
    else void this.#runAside(this.#spaceOf(submitted), [waiting])
    return waiting.done.promise
  }

  /** Adds jobs to the job streams of their callers. */
  #join(jobs: readonly Waiting[]): void {
    for (const one of jobs) {
      const { caller } = one
      const space = this.#spaceOf(one)
      // A signed token can have fewer permissions than its key.
      const name = `${space} ${caller.tenantId} ${caller.presentedKeyUuid} ${usesSignedToken(caller)} ${mayWriteKeys(caller)}`
      const queue = this.#jobStreams.get(name)
      if (queue === undefined) void this.#runJobStream({ name, space, isShared: true }, [one])
      else if (queue.length < JOBS_PER_STREAM_MAX) queue.push(one)
      else one.done.reject(new LimitError('pendingCommands', 'OVERLOADED', 'Too many commands are waiting'))
    }
  }

  #spaceOf({ caller, idempotency, job }: Submitted): Space {
    if (idempotency !== undefined) return 'value'
    return this.#deps.reader.databaseOf(caller.tenantId, job.number).space
  }

  /** Runs a job that changes nothing on this node. */
  async runHere(submitted: Submitted): Promise<Outcome> {
    const space = this.#spaceOf(submitted)
    const run = (isShared: boolean) =>
      this.#withRequest({ name: null, space, isShared }, [submitted], async (request) => {
        const answer = await this.#executor.runHere(request)
        handOutReports(answer, [submitted])
        return answer
      })
    const [brief] = usesSignedToken(submitted.caller) ? (await run(true)).outcomes : []
    const encoded =
      brief ??
      (
        await this.#inSlowTurn(submitted, 'here', () => {
          if (submitted.isWanted?.() === false) return Promise.reject(UNWANTED)
          return run(false)
        })
      ).outcomes[0]
    const outcome = outcomeOf(must(encoded, 'the first job has run'))
    if (outcome instanceof Error) throw outcome
    return outcome
  }

  async #runJobStream(jobStream: JobStream & { readonly name: string }, queue: Waiting[]): Promise<void> {
    this.#jobStreams.set(jobStream.name, queue)
    while (queue.length > 0) {
      // Other connections may have sent jobs at the same time.
      await new Promise<void>((resolve) =>
        whenGathered(this.#deps.clock, this.#deps.replicator.channel, queue, resolve),
      )
      if (await this.#sendNext(jobStream, queue)) continue
      if (queue[0] !== undefined && mustBeBrief(queue[0])) {
        queue.shift()?.done.reject(notBrief())
        continue
      }
      // The first job has to wait, and only the rest of its connection has to wait with it.
      const all = queue.splice(0)
      const isOwn = (one: Waiting): boolean => one.connectionId === all[0]?.connectionId
      for (const one of all) if (!isOwn(one)) queue.push(one)
      void this.#runAside(jobStream.space, all.filter(isOwn))
    }
    this.#jobStreams.delete(jobStream.name)
  }

  /** Gives the jobs of a connection a job stream that no others join. */
  async #runAside(space: Space, queue: Waiting[]): Promise<void> {
    this.#sideJobStreamCount += 1
    const jobStream = { name: `side ${this.#sideJobStreamCount}`, space, isShared: false }
    for (let [first] = queue; first !== undefined; [first] = queue) {
      await this.#inSlowTurn(first, 'leader', () => this.#sendNext(jobStream, queue))
      // The next jobs may be brief again.
      if (isBriefAtFirst(first)) return this.#join(queue)
    }
  }

  /** The slow jobs of a tenant's tokens wait here instead of on the leader, so that tokens take turns, and clients can give up. */
  #inSlowTurn<Result>(
    { afterLongWait, caller, client }: Submitted,
    destination: 'here' | 'leader',
    work: () => Promise<Result>,
  ): Promise<Result> {
    const { tenantId, tokenId } = caller
    if (!usesSignedToken(caller)) return work()
    // The turns and cooldowns of tokens are not measured.
    if (client !== undefined) client.tenantRunningMs = Infinity
    const [own, shared] = [`${destination} ${tokenId}`, `${destination} ${tenantId} ${mayWriteKeys(caller)}`]
    const mustWait = !this.#slowTurns.isFree(own) || !this.#slowTurns.isFree(shared)
    return this.#slowTurns.run(own, () =>
      this.#slowTurns.run(shared, () => {
        if (mustWait) afterLongWait?.()
        return work()
      }),
    )
  }

  /** Takes the first jobs from the queue, and answers them. Resolves with false if the first one has to step aside. Never rejects. */
  async #sendNext(jobStream: JobStream, queue: Waiting[]): Promise<boolean> {
    this.#closeLateClients(jobStream, queue)
    // If a slow job of a token shared its request, it would get its time again to find out which job is to blame.
    const isSlow = !jobStream.isShared && queue[0] !== undefined && isBriefAtFirst(queue[0])
    const taken = queue.splice(0, isSlow ? 1 : countWithRoom(queue)).filter((one) => this.#isWanted(one))
    if (taken.length === 0) return true
    const outcomes = await this.#outcomesOf(jobStream, taken, queue).catch((error: unknown) =>
      taken.map(() => asError(error)),
    )
    for (const [at, outcome] of outcomes.entries()) {
      if (outcome instanceof Error) taken[at]?.done.reject(outcome)
      else if (taken[at]?.withdrawal !== undefined && outcome.replies?.length === 0)
        taken[at].done.reject(taken[at].withdrawal)
      else taken[at]?.done.resolve(outcome)
    }
    queue.unshift(...taken.slice(outcomes.length))
    return outcomes.length > 0
  }

  /** During a stall, the tenant's queues let several windows of jobs through. They wait here, and must not delay newer ones. */
  #closeLateClients(jobStream: JobStream, queue: readonly Waiting[]): void {
    const { clock, services } = this.#deps
    const [first, nowMs] = [must(queue[0], 'a job waits'), clock.monotonicMs()]
    if (nowMs - (jobStream.checkedMs ?? first.sinceMs) < LATE_CHECK_MS) return
    jobStream.checkedMs = nowMs
    const all = []
    for (const [at, { client, connectionId, isWanted, sinceMs }] of queue.entries())
      if (client !== undefined && connectionId !== queue[at - 1]?.connectionId && isWanted?.() !== false)
        all.push({ client: client.ticket, sinceMs })
    for (const { client } of services.admission.deadlines.lateJobsOf(first.caller.tenantId, all, nowMs))
      client.onLate?.(WAITED_TOO_LONG)
  }

  /** Rejects the job otherwise. */
  #isWanted({ caller, done, isOutdated, isWanted }: Waiting): boolean {
    const nowMs = this.#deps.clock.monotonicMs()
    const isExpired = (caller.endsAtMs ?? Number.POSITIVE_INFINITY) <= nowMs
    if (isOutdated?.() === true || isWanted?.() === false) done.reject(UNWANTED)
    else if (isExpired || caller.account?.hasEnded === true) done.reject(insiError('AUTHENTICATION_FAILED'))
    else return true
    return false
  }

  /** Those of the first jobs. */
  async #outcomesOf(
    jobStream: JobStream,
    taken: readonly Waiting[],
    behind: readonly Waiting[],
  ): Promise<readonly (Outcome | Error)[]> {
    const { isAlone, outcomes, sizeBytes } = await this.#withRequest(jobStream, taken, (request) =>
      this.#fetchAnswer(request, taken, behind),
    )
    for (const one of taken) one.isAlone ||= isAlone
    const known = this.#jobStreamIds.get(jobStream.name ?? '')
    if (known !== undefined) known.replyBytes = Math.max(known.replyBytes, sizeBytes)
    return outcomes
  }

  async #fetchAnswer(
    request: JobsRequest,
    taken: readonly Waiting[],
    behind: readonly Waiting[],
  ): Promise<{ readonly isAlone: boolean; readonly outcomes: (Outcome | Error)[]; readonly sizeBytes: number }> {
    const { parcels } = this.#deps
    for (let count = 1; count <= FETCHES_MAX; count += 1) {
      const answer = await (count === 1
        ? this.#askLeader(request, taken)
        : this.#askLeader({ ...request, isRepeated: true }, taken).catch(() => null))
      if (answer === null) break
      handOutReports(answer, taken, behind)
      const outcomes = answer.outcomes.map(outcomeOf)
      const sizeBytes = answer.outcomes.reduce((sum, { length }) => sum + length, 0)
      const [first] = outcomes
      if (first === undefined || first instanceof Error || first.parcelId === 0)
        return { ...answer, outcomes, sizeBytes }
      const fetched = await parcels.fetch(answer.address, first.parcelId)
      if (fetched === null) continue
      parcels.confirm(answer.address, first.parcelId)
      return { ...answer, outcomes: [outcomeOf(fetched)], sizeBytes }
    }
    throw insiError('OUTCOME_UNKNOWN')
  }

  #askLeader(first: JobsRequest, taken: readonly Waiting[]): Promise<LeaderAnswer> {
    let attemptCount = 0
    const attempt = async (one: Attempt): Promise<LeaderAnswer | 'forgotten'> => {
      const count = (attemptCount += 1)
      for (const job of taken) {
        const reason = job.isOutdated?.() === true ? UNWANTED : job.idempotency && upgradeRefusal(this.#deps)
        if (reason) job.withdrawal = reason
      }
      const isWhole = taken.every(({ withdrawal }) => withdrawal === undefined)
      const jobs = taken.map(({ job, withdrawal }) =>
        withdrawal === undefined ? job : { ...job, watched: [], commands: [] },
      )
      const answer = await this.#attempt(isWhole ? first : await withoutWithdrawn(first, jobs), jobs, one)
      // If it has only read, a later attempt may have written since.
      return count === attemptCount && answer !== 'forgotten' ? { ...answer, address: one.address } : 'forgotten'
    }
    return this.#requests.run<LeaderAnswer>({
      totalMs: LARGE_COMMAND_WAIT_MS_MAX,
      canRepeat: () => true,
      attempt,
    })
  }

  async #attempt(
    first: JobsRequest,
    jobs: readonly Job[],
    { address, isRepeated, timeoutMs }: Attempt,
  ): Promise<JobsAnswer | 'forgotten'> {
    const { replicator } = this.#deps
    const request = { ...first, term: replicator.term, isRepeated: isRepeated || first.isRepeated }
    if (address === null) return this.#executor.run(request)
    const answer = await this.#texts.send({ type: 'jobs', ...request }, jobs, (sent) =>
      replicator.channel.ask(address, sent, Math.min(timeoutMs, ANSWER_MS_MAX)),
    )
    // Nothing has run, and the next attempt has all texts.
    if (answer?.errorCode === MISSING_TEXT) throw insiError('NO_LEADER')
    if (answer?.errorCode === 'forgotten') return 'forgotten'
    if (answer?.errorCode === '') return answer
    throw errorOf(LEADER_ENDS.has(answer?.errorCode) ? 'NO_LEADER' : answer?.errorCode)
  }

  async #withRequest<Result>(
    jobStream: JobStream,
    all: readonly Submitted[],
    send: (request: JobsRequest) => Promise<Result>,
  ): Promise<Result> {
    const { parcels, replicator, services } = this.#deps
    const { channel } = replicator
    const pieces = await encodeJobs(
      all.map(({ job }) => job),
      () => new Promise((resolve) => channel.schedule(resolve)),
    )
    const parcelBytes = pieces.reduce((sum, { length }) => sum + length, 0)
    if (parcelBytes <= this.#deps.thresholds.workBytesMax)
      return send(this.#requestOf(jobStream, all, { jobs: Buffer.concat(pieces), parcelId: 0, parcelBytes: 0 }))
    const { id } = parcels.offer(pieces, LARGE_COMMAND_WAIT_MS_MAX)
    const request = this.#requestOf(jobStream, all, { jobs: Buffer.alloc(0), parcelId: id, parcelBytes })
    return services.locks.excusing(request.tenantId, send(request)).finally(() => parcels.confirm(null, id))
  }

  #requestOf(
    jobStream: JobStream,
    all: readonly Submitted[],
    content: Pick<Work, 'jobs' | 'parcelBytes' | 'parcelId'>,
  ): JobsRequest {
    const { auditOrigin = '', caller } = must(all[0], 'a request has a job')
    const { endsAtMs, tenantId, kind, presentedKeyUuid } = caller
    const { clock, services } = this.#deps
    const work = workFormat.encode({
      spaces: databasesOf(this.#deps, caller).map((one) => one.space),
      hints: hintsOf(all),
      jobCount: all.length,
      // What only compiles or reads would otherwise hold up the writers.
      isReader: !mayWriteKeys(caller, jobStream.name === null ? 'write' : 'append'),
      auditOrigin,
      canStepAside: jobStream.isShared,
      isOfSignedToken: usesSignedToken(caller) || all.some(mustBeBrief),
      tokenEndsAtMs:
        endsAtMs === null || jobStream.isShared
          ? 0
          : Math.ceil(services.clock.nowMs() + endsAtMs - clock.monotonicMs()),
      wantsChanged: all.some(({ onSent }) => onSent !== undefined),
      wantsReports: true,
      wantsCalls: services.traffic.feeds.isWanted(tenantId),
      textHashes: null,
      idempotencies: all.some((one) => one.idempotency) ? all.map((one) => one.idempotency ?? null) : null,
      storedBytesMaxes: all.some(({ caller: { grants } }) => grants.length > 0) ? all.map(storedBytesMaxOf) : null,
      ...content,
    })
    this.#sequence += 1
    const name = { jobStreamId: this.#idOf(jobStream.name ?? ''), sequence: this.#sequence, term: 0, isRepeated: false }
    return { ...name, tenantId, keyUuid: kind === 'root' ? null : presentedKeyUuid, space: jobStream.space, work }
  }

  #idOf(jobStream: string): Buffer {
    const { clock, random, services } = this.#deps
    const known = this.#jobStreamIds.get(jobStream)
    if (known !== undefined && clock.monotonicMs() - known.sinceMs < lifeMsOf(known)) return known.id
    const id = Buffer.alloc(IDEMPOTENCY_KEY_BYTES, random.bytes(IDEMPOTENCY_KEY_BYTES))
    id.writeUIntBE(Math.floor(services.clock.nowMs()), 0, JOB_STREAM_TIME_BYTES)
    this.#jobStreamIds.set(jobStream, { id, sinceMs: clock.monotonicMs(), replyBytes: 0 })
    return id
  }
}

const lifeMsOf = ({ replyBytes }: JobStreamId): number =>
  Math.min(JOB_STREAM_ID_MS_MAX, Math.max(JOB_STREAM_ID_MS_MIN, replyBytes / RECEIPT_BYTES_PER_MS))

/** Each place only once. */
function hintsOf(all: readonly Submitted[]): Place[] {
  const hints: Place[] = []
  const seen = { value: new BytesMap<true>(), cache: new BytesMap<true>() }
  for (const one of all)
    for (const hint of one.hints) {
      if (hints.length === HINTS_MAX) return hints
      if (hint.key.length <= HINT_BYTES_MAX && seen[hint.space].set(hint.key, true) === undefined) hints.push(hint)
    }
  return hints
}

/** The writers of a tenant wait for each other, so a slow script of one device would hold up all others. */
const mustBeBrief = ({ caller, job }: Submitted): boolean =>
  mayOnlyAppend(caller) && job.commands.some(({ text }) => text !== null)

const isBriefAtFirst = ({ caller }: Submitted): boolean => usesSignedToken(caller) || mayOnlyAppend(caller)

function storedBytesMaxOf({ caller, job }: Submitted): number | null {
  const bytesMax = storedReplyBytesMaxOf(caller) * Math.max(1, job.commands.length)
  return Number.isSafeInteger(bytesMax) ? bytesMax : null
}

/** Empty jobs take their places, so that the receipt of an earlier attempt still fits the request. */
async function withoutWithdrawn(request: JobsRequest, all: readonly Job[]): Promise<JobsRequest> {
  const jobs = Buffer.concat(await encodeJobs(all, () => Promise.resolve()))
  const whole = workFormat.decode(Buffer.from(request.work))
  const left = whole.idempotencies?.map((one, at) => (all[at]?.commands.length === 0 ? null : one))
  const idempotencies = left?.some(Boolean) === true ? left : null
  // A flush and a job in a parcel have their own request.
  const work = { ...whole, jobs, idempotencies, auditOrigin: '', parcelId: 0, parcelBytes: 0 }
  return { ...request, work: workFormat.encode(work) }
}

/** A job without an outcome runs again, and gets new reports then. The jobs `behind` have waited for this answer. */
function handOutReports(
  { outcomes, reports }: JobsAnswer,
  jobs: readonly Submitted[],
  behind: readonly Submitted[] = [],
): void {
  if (reports === null) return
  for (const report of reportsFormat.decode(Buffer.from(reports))) {
    const command = jobs[report.jobAt]?.job.commands[report.commandAt]
    if (command !== undefined && report.jobAt < outcomes.length) command.report = report
    if (report.jobAt !== WHOLE_QUEUE) continue
    for (const client of new Set([...jobs, ...behind].map((one) => one.client)))
      if (client !== undefined) client.tenantRunningMs += report.runningMs
  }
}

function outcomeOf(encoded: Uint8Array): Outcome | Error {
  const outcome = outcomeFormat.decode(Buffer.from(encoded.buffer, encoded.byteOffset, encoded.length))
  return outcome.failure === null ? outcome : errorOfFailure(outcome.failure, outcome.replies)
}

/** How many of the jobs, from the first, share a request. */
function countWithRoom(queue: readonly Waiting[]): number {
  if (queue[0]?.isAlone === true) return 1
  const texts = new Set<Buffer | null>([null])
  let sizeBytes = 0
  const end = queue.findIndex(({ job }, at) => {
    for (const { key } of job.watched) sizeBytes += key.length + ARGUMENT_OVERHEAD_BYTES
    for (const { args, text } of job.commands) {
      for (const { length } of args) sizeBytes += length + ARGUMENT_OVERHEAD_BYTES
      if (!texts.has(text)) sizeBytes += text?.length ?? 0
      texts.add(text)
      if (sizeBytes > FULL_BYTES) break
    }
    return at > 0 && (sizeBytes > FULL_BYTES || at >= JOBS_PER_REQUEST_MAX)
  })
  return end === -1 ? queue.length : end
}
