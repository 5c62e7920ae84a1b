// Runs the jobs of a batch one after the other, each with the changes of those before it.
import { seededInt } from '../base/hash-mix.ts'
import type { Lua } from '../redis/lua/lua.ts'
import { NoRoom } from '../redis/protocol/errors.ts'
import { placeId } from '../state/claims.ts'
import type { Reporter } from './command-reports.ts'
import { SEED_COUNT, decodeJobs, failedOutcome } from './formats.ts'
import type { Batch, Effects, Job, Seen } from './formats.ts'
import { JobRun } from './job-run.ts'
import { Ended } from './overlay.ts'
import type { Overlay } from './overlay.ts'

/** No more jobs are added after this, so that the reply of the next job still fits into the receipts. */
export const FULL_REPLY_BYTES = 256 * 1024

export class BatchJobs {
  readonly #batch: Batch
  readonly #overlay: Overlay
  readonly #lua: Lua | null
  readonly #reporter: Reporter | null
  readonly #outcomes: Buffer[][] = []
  readonly #changedKeys: Seen[][][] = []
  /** By the ID of a key, how many jobs have changed it. */
  readonly #jobCounts: Map<string, number> | null
  readonly #counts = { workerCount: 0, otherCount: 0 }
  #hasNoRoom = false

  /** `lua` can be null if no job has a script. */
  constructor(batch: Batch, overlay: Overlay, lua: Lua | null, reporter: Reporter | null) {
    this.#batch = batch
    this.#overlay = overlay
    this.#lua = lua
    this.#reporter = reporter
    this.#jobCounts = batch.requests.some((one) => one.wantsChanged) ? new Map() : null
  }

  /** The index of the request whose job was yielded last. */
  get requestAt(): number {
    return this.#outcomes.length - 1
  }

  /** Yields each job before it runs, until the batch is full. The caller can stop before any but the first. */
  *run(): Generator<Job, void> {
    const batch = this.#batch
    const overlay = this.#overlay
    const jobCounts = this.#jobCounts
    let jobCount = 0
    let replyBytes = 0
    for (const { auditOrigin, jobs, seed, spaces, wantsCalls, wantsChanged } of batch.requests) {
      const own: Buffer[] = []
      const ownKeys: Seen[][] = []
      this.#outcomes.push(own)
      this.#changedKeys.push(ownKeys)
      this.#reporter?.onRequest(wantsCalls)
      for (const job of decodeJobs(jobs)) {
        yield job
        const undo = overlay.mark()
        let outcome: Buffer
        let keys: Seen[] = []
        try {
          const { storeCount } = overlay
          const recalled = batch.recalled?.[jobCount] ?? null
          const run = new JobRun({
            batch,
            job,
            jobAt: own.length,
            lua: this.#lua,
            reporter: this.#reporter,
            overlay,
            spaces,
            isAudited: auditOrigin !== '',
            isIdempotent: recalled !== null,
            seed: seededInt(seed, own.length, SEED_COUNT),
          })
          outcome = recalled?.outcome ?? run.run()
          // A flush has its own batch, so that a restore can stop between it and the jobs before it.
          if (overlay.hasFlushed && jobCount > 0) return undo(false)
          if (wantsChanged) keys = overlay.changedByJob()
          if (jobCounts) for (const id of overlay.changedIds) jobCounts.set(id, (jobCounts.get(id) ?? 0) + 1)
          if (overlay.storeCount > storeCount) this.#counts[run.isWorker ? 'workerCount' : 'otherCount'] += 1
        } catch (error) {
          const isCut = error instanceof NoRoom || error instanceof Ended
          undo(!isCut)
          // It will be the first job of the next batch.
          if (isCut && (jobCount > 0 || error instanceof Ended)) return
          this.#hasNoRoom = isCut
          outcome = failedOutcome(error)
        }
        own.push(outcome)
        if (wantsChanged) ownKeys.push(keys)
        jobCount += 1
        replyBytes += outcome.length
        // The others must not overtake a job that runs again as a large one.
        if (this.#hasNoRoom || jobCount >= batch.jobCountMax || overlay.isFull || replyBytes > FULL_REPLY_BYTES) return
      }
    }
  }

  /** Of the jobs that have run. */
  effects(): Effects {
    const counted = (one: Seen) => ({ ...one, jobCount: this.#jobCounts?.get(placeId(one.space, one.key)) ?? 0 })
    return {
      outcomes: this.#outcomes,
      changed: this.#changedKeys.map((jobs) => jobs.map((keys) => keys.map(counted))),
      reports: this.#reporter?.reports ?? [],
      hasNoRoom: this.#hasNoRoom,
      ...this.#counts,
      ...this.#overlay.effects(this.#batch.events),
    }
  }
}
