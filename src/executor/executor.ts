// Runs the scripts and transactions of each tenant in order, on the leader. This file decides which requests run next. A request is only in
// its queue while it can run, so it holds up no others during a cooldown or while it waits for its turn.
//
//   request --> receipts.ts: answered before? --> pause or turn --> queue --> batch-runner.ts --> request-state.ts --> answer
//                                                       ^                                              |
//                                                       +------------------- again --------------------+
import { must } from '../base/assert.ts'
import { kept, keptTogether } from '../base/kept-bytes.ts'
import { latin1Of } from '../base/latin1.ts'
import { insiError } from '../contract/errors.ts'
import { codeOf } from '../peers/leader-requests.ts'
import { LoadedScripts } from '../redis/nodes/loaded-scripts.ts'
import { Shortage } from '../redis/protocol/errors.ts'
import { ReturningJobStreams } from './returning-job-streams.ts'
import { MISSING_TEXT, withAllTexts } from './sending/script-texts.ts'
import { BatchRunner, JOBS_PER_BATCH_MAX } from './batch-runner.ts'
import type { RunnerDeps } from './batch-runner.ts'
import { reportOfQueue, reportOfStopped, reportsFormat } from './command-reports.ts'
import { SEED_COUNT, workFormat } from './formats.ts'
import type { Work } from './formats.ts'
import { LargeTurns } from './large-turns.ts'
import { canShare, poolOf, sharesBatchWith } from './pending-request.ts'
import type { Batch, JobsAnswer, JobsRequest, Pending } from './pending-request.ts'
import { Receipts } from './receipts.ts'
import { firstState, isBrief, nextStep } from './request-state.ts'
import type { Ending, RequestState } from './request-state.ts'
import { SignedTokenThrottle } from './signed-token-throttle.ts'

/** A batch takes no more requests after this, because those that it cannot run are copied to its thread in vain. */
const FULL_JOBS_BYTES = 4 * 1024 * 1024

interface Queued {
  readonly one: Pending
  /** Its turn when it joined the queue. */
  readonly turn: RequestState['turn']
  readonly leave: () => void
}

export type ExecutorDeps = RunnerDeps

export class Executor {
  readonly #deps: ExecutorDeps
  readonly #receipts: Receipts
  readonly #runner: BatchRunner
  readonly #turns: LargeTurns
  readonly #throttle: SignedTokenThrottle
  /** By tenant and pool. Only contains those that have or expect requests. */
  readonly #queues = new Map<string, { readonly queue: Queued[]; readonly jobStreams: ReturningJobStreams }>()

  constructor(deps: ExecutorDeps) {
    this.#deps = deps
    this.#turns = new LargeTurns(deps.services)
    this.#receipts = new Receipts(deps)
    this.#runner = new BatchRunner(deps, this.#receipts, (one) => !this.#turns.isFree(one) || this.#isHeldBack(one))
    this.#throttle = new SignedTokenThrottle(deps.clock)
    const texts = new LoadedScripts()
    deps.replicator.channel.respond('jobs', async (request, address) => {
      const failed = { type: 'jobs', outcomes: [], isAlone: false, reports: null, keepsTexts: false } as const
      try {
        const work = withAllTexts(workOf(request), request.tenantId, texts)
        if (work === null) return { ...failed, errorCode: MISSING_TEXT }
        const answer = await this.run(request, address, work)
        if (answer === 'forgotten') return { ...failed, errorCode: answer }
        return { type: 'jobs', ...answer, errorCode: '', keepsTexts: work.textHashes !== null }
      } catch (error) {
        return { ...failed, errorCode: codeOf(error) }
      }
    })
  }

  /** Runs a request on the leader, unless an earlier attempt has. `forgotten` if that is no longer known. */
  async run(
    request: JobsRequest,
    address: string | null = null,
    work = workOf(request),
  ): Promise<JobsAnswer | 'forgotten'> {
    if (request.term !== this.#deps.replicator.term) throw insiError('NO_LEADER')
    return this.#receipts.once(request, () => this.#accept(request, work, false, address))
  }

  /** Runs a request that only reads on this node, whether it leads or not. */
  async runHere(request: JobsRequest): Promise<JobsAnswer> {
    return (await this.#accept(request, workOf(request), true, null)) as JobsAnswer
  }

  #accept(
    request: JobsRequest,
    work: Work,
    isLocal: boolean,
    address: string | null,
  ): Promise<JobsAnswer | 'forgotten'> {
    const one: Pending = {
      ...work,
      request,
      isLocal,
      address,
      seed: this.#deps.random.int(SEED_COUNT),
      time: work.isOfSignedToken ? { isBrief: isBrief(work), usedMs: 0 } : undefined,
      done: Promise.withResolvers(),
      state: firstState(work, isLocal || work.isReader ? [] : [request.space]),
      reports: undefined,
      queueRunningMs: 0,
    }
    this.#serve(one).catch((error: unknown) => one.done.reject(error))
    return one.done.promise
  }

  async #serve(one: Pending): Promise<void> {
    const { tenantId, space } = one.request
    const mustPause = (): boolean =>
      this.#throttle.isCoolingDown(one) || (one.state?.turn !== 'none' && this.#isHeldBack(one))
    while (one.state !== null) {
      if (mustPause()) await this.#pauseWhile(mustPause, one)
      else if (one.state.turn === 'none') await this.#inQueue(one, 'none')
      else
        await this.#turns.run(
          one,
          () => this.#deps.services.locks.untilFree(tenantId, [space]),
          async () => (mustPause() ? undefined : this.#inQueue(one, 'held')),
        )
    }
  }

  /** Whether its large job would take a lock while a backup is waiting. */
  #isHeldBack({ isLocal, isReader }: Pending): boolean {
    return !isLocal && !isReader && this.#deps.services.largeCommits.isHeldBack
  }

  /** Rejects with NO_LEADER if the request needs a leadership that ends first. */
  async #pauseWhile(mustPause: () => boolean, { isLocal, request }: Pending): Promise<void> {
    const { replicator } = this.#deps
    const isDeposed = (): boolean =>
      !isLocal && (replicator.term !== request.term || replicator.channel.leadership.leader !== 'self')
    await replicator.channel.waits.until(() => isDeposed() || !mustPause())
    if (isDeposed()) throw insiError('NO_LEADER')
  }

  /** Resolves when it has left the queue. */
  #inQueue(one: Pending, turn: RequestState['turn']): Promise<void> {
    if (turn === 'held') one.state = { ...must(one.state, 'it has no answer yet'), turn }
    const id = `${one.request.tenantId} ${poolOf(one)}`
    const { jobStreams, queue } = this.#queues.get(id) ?? {}
    return new Promise((leave) => {
      if (queue === undefined) void this.#runQueue(id, [{ one, turn, leave }])
      // Other tenants may be waiting for its turn.
      else queue[turn === 'held' ? 'unshift' : 'push']({ one, turn, leave })
      jobStreams?.onQueued(one)
    })
  }

  async #runQueue(id: string, queue: Queued[]): Promise<void> {
    const jobStreams = new ReturningJobStreams(this.#deps.clock, queue, this.#sharesBatch)
    this.#queues.set(id, { queue, jobStreams })
    for (let next = queue[0]; next !== undefined;) {
      const first: Pending = next.one
      const { batch, isFull } = this.#batchOf(first, queue)
      const commitMs = await this.#runBatch(batch, queue)
      for (const queued of queue.splice(0)) {
        if (queued.one.state?.turn === queued.turn && !this.#throttle.isCoolingDown(queued.one)) queue.push(queued)
        else queued.leave()
      }
      const returned = jobStreams.after(batch, commitMs, isFull)
      if (returned !== undefined) await returned
      // However many tokens are waiting, an API key waits for only one of their batches.
      next = (first.isOfSignedToken ? queue.find(({ one }) => !one.isOfSignedToken) : undefined) ?? queue[0]
    }
    this.#queues.delete(id)
  }

  readonly #sharesBatch = (first: Pending, one: Pending): boolean =>
    sharesBatchWith(first, one, this.#deps.replicator.channel.commandVersion)

  /** `isFull`: a request that could have joined has to wait. */
  #batchOf(first: Pending, queue: readonly Queued[]): { readonly batch: Batch; readonly isFull: boolean } {
    const batch: [Pending, ...Pending[]] = [first]
    if (queue.length === 1 || !canShare(first)) return { batch, isFull: false }
    const jobStreamIds = new Set([latin1Of(first.request.jobStreamId)])
    let [jobCount, sizeBytes] = [first.jobCount, first.jobs.length]
    for (const { one } of queue) {
      // With very many job streams, a repeated request can wait beside its first attempt. It must find the receipt of that.
      const id = latin1Of(one.request.jobStreamId)
      if (jobStreamIds.has(id) || !this.#sharesBatch(first, one)) continue
      if (jobCount >= JOBS_PER_BATCH_MAX || sizeBytes >= FULL_JOBS_BYTES) return { batch, isFull: true }
      batch.push(one)
      jobStreamIds.add(id)
      jobCount += one.jobCount
      sizeBytes += one.jobs.length
    }
    return { batch, isFull: false }
  }

  /** Signed tokens pay for their time in a thread. A large job also delays its tenant while it commits. Resolves with `commitMs`. */
  async #runBatch(batch: Batch, queue: readonly Queued[]): Promise<number> {
    const [first] = batch
    const { state, time } = first
    const { clock } = this.#deps
    const startMs = clock.monotonicMs()
    const startUsedMs = time?.usedMs ?? 0
    const { commitMs, delivered, endings, runningMs } = await this.#runner.run(batch)
    const durationMs = clock.monotonicMs() - startMs
    const isLarge = state?.turn === 'held'
    if (time !== undefined) this.#throttle.charge(first, isLarge ? durationMs : time.usedMs - startUsedMs)
    const waitedMs = isLarge || endings.values().some(wasStopped) ? durationMs : runningMs
    for (const { one } of queue) one.queueRunningMs += waitedMs
    for (const [one, ending] of endings) {
      if (wasStopped(ending)) one.reports = [reportOfStopped(durationMs)]
      advance(one, ending)
    }
    if (delivered !== undefined) await delivered
    return commitMs
  }
}

const workOf = ({ work }: JobsRequest): Work =>
  workFormat.decode(Buffer.from(work.buffer, work.byteOffset, work.length))

function advance(one: Pending, ending: Ending): void {
  const state = must(one.state, 'a request gets one answer')
  const step = nextStep(one, state, ending)
  one.state = step.type === 'again' ? step.state : null
  // The answer is remembered for retries. Its outcomes share a buffer with all changes of their batch.
  if (step.type === 'answer')
    one.done.resolve({
      outcomes: keptTogether(step.outcomes),
      isAlone: state.shares === 'nothing',
      reports: reportsOf(one),
    })
  else if (step.type === 'forget') one.done.resolve('forgotten')
  else if (step.type === 'reject') one.done.reject(step.error)
  // It has failed together with other jobs, which may have used the time.
  else if (one.time !== undefined && ending.type === 'failed' && step.state.size === state.size) one.time.usedMs = 0
}

const wasStopped = (ending: Ending): boolean => ending.type === 'failed' && ending.error instanceof Shortage

function reportsOf({ queueRunningMs, reports = [] }: Pending): Buffer | null {
  const all = queueRunningMs > 0 ? [...reports, reportOfQueue(queueRunningMs)] : reports
  return all.length > 0 ? kept(reportsFormat.encode(all)) : null
}
