// Runs the jobs of a batch one after the other, each with the changes of those before it. It needs nothing else from the node than answers
// to its questions, so it can run in a thread.
import { seededInt } from '../../base/hash-mix.ts'
import { placeId } from '../../cache/claims.ts'
import type { ReadValue } from '../../state/thread-reader.ts'
import { scriptMemory } from '../lua/lua-stack.ts'
import type { Lua } from '../lua/lua.ts'
import { NoRoom } from '../protocol/errors.ts'
import {
  SEED_COUNT,
  answerFormat,
  batchFormat,
  decodeJobs,
  effectsFormat,
  failedOutcome,
  questionFormat,
} from './formats.ts'
import type { Effects, Seen } from './formats.ts'
import { JobRun } from './job-run.ts'
import { Ended, Overlay } from './overlay.ts'
import { RecordFinder } from './record-finder.ts'

/** No more jobs are added after this, because a batch has the same time limit as a single script. */
const FULL_STEPS = 5_000_000
/** The same, so that the reply of the next job still fits into the receipts. */
const FULL_REPLY_BYTES = 256 * 1024
/** What a brief job may do, which takes about 10 ms. A batch takes no more jobs after as much. */
const BRIEF_STEPS = 600_000
const [VISIT_STEPS, COMMAND_STEPS] = [10, 600]
const EFFECTS_BYTES = 1024
/** A batch asks for memory each time it has read, changed or copied this much. */
const UNASKED_BYTES_MAX = 1024 * 1024

/** Takes and returns what formats.ts has encoded. `readValue` is much faster than a question. */
export function runBatch(...args: Parameters<typeof effectsOf>): Buffer {
  const [effects, onProgress] = [effectsOf(...args), args[4]]
  const pieces = [...effects.outcomes, ...effects.staged.map(({ parts }) => parts)].flat()
  const sizeBytes = pieces.reduce((sum, { length }) => sum + length, 0)
  onProgress?.(null)
  return effectsFormat.encode(effects, EFFECTS_BYTES + Math.ceil(1.01 * sizeBytes))
}

function effectsOf(
  lua: Lua,
  encoded: Buffer,
  ask: (question: Buffer) => Buffer,
  readValue?: ReadValue,
  /** Gets null when the overlay is no longer needed. */
  onProgress?: (sizeBytes: number | null) => void,
  /** Throws a Refusal unless the node has this much memory left. */
  requireMemory?: (sizeBytes: number) => void,
): Effects {
  const batch = batchFormat.decode(encoded)
  lua.use(batch.entityId)
  lua.replyBytesMax = batch.ceiling.replyBytesMax
  scriptMemory.bytesMax = batch.ceiling.memoryBytesMax
  const overlay: Overlay = new Overlay(
    batch,
    (question) => answerFormat.decode(ask(questionFormat.encode(question))),
    new RecordFinder(batch, (space, key) => overlay.ask({ type: 'around', space, key }).range, readValue),
  )
  overlay.onProgress = onProgress
  let askedAtBytes = 0
  overlay.onNeed = (sizeBytes, wantedBytes) => {
    if (sizeBytes - askedAtBytes < UNASKED_BYTES_MAX) return
    askedAtBytes = sizeBytes
    requireMemory?.(wantedBytes)
  }
  const brief = { stepCount: 0, countMax: 0 }
  const spend = (stepCount: number): void => {
    if ((brief.stepCount += stepCount) > brief.countMax) throw new NoRoom()
  }
  lua.onSteps = batch.isBrief ? spend : undefined
  if (batch.isBrief) {
    overlay.onVisit = (count) => spend(count * VISIT_STEPS)
    overlay.onCommand = () => spend(COMMAND_STEPS)
  }
  const outcomes: Buffer[][] = []
  const changedKeys: Seen[][][] = []
  /** By the ID of a key, how many jobs have changed it. */
  const jobCounts = batch.requests.some((one) => one.wantsChanged) ? new Map<string, number>() : null
  let hasNoRoom = false
  let [jobCount, replyBytes] = [0, 0]
  const counts = { workerCount: 0, otherCount: 0 }
  const startStepCount = lua.stepCount
  const isFull = (): boolean =>
    jobCount >= batch.jobCountMax ||
    overlay.isFull ||
    brief.stepCount > BRIEF_STEPS ||
    replyBytes > FULL_REPLY_BYTES ||
    lua.stepCount - startStepCount > FULL_STEPS
  all: for (const { auditOrigin, jobs, seed, spaces, wantsChanged } of batch.requests) {
    const own: Buffer[] = []
    const ownKeys: Seen[][] = []
    outcomes.push(own)
    changedKeys.push(ownKeys)
    for (const job of decodeJobs(jobs)) {
      const undo = overlay.mark()
      brief.countMax = brief.stepCount + BRIEF_STEPS
      let outcome: Buffer
      let keys: Seen[] = []
      let isCut = false
      try {
        const { storeCount } = overlay
        const run = new JobRun({
          batch,
          job,
          lua,
          overlay,
          spaces,
          isAudited: auditOrigin !== '',
          seed: seededInt(seed, own.length, SEED_COUNT),
        })
        outcome = run.run()
        // A flush has its own batch, so that a restore can stop between it and the jobs before it.
        if (overlay.hasFlushed && jobCount > 0) {
          undo(false)
          break all
        }
        if (wantsChanged) keys = overlay.changedByJob()
        if (jobCounts) for (const id of overlay.changedIds) jobCounts.set(id, (jobCounts.get(id) ?? 0) + 1)
        if (overlay.storeCount > storeCount) counts[run.isWorker ? 'workerCount' : 'otherCount'] += 1
      } catch (error) {
        isCut = error instanceof NoRoom || error instanceof Ended
        undo(!isCut)
        // It will be the first job of the next batch.
        if (isCut && (jobCount > 0 || error instanceof Ended)) break all
        hasNoRoom = isCut
        outcome = failedOutcome(error)
      }
      own.push(outcome)
      if (wantsChanged) ownKeys.push(keys)
      jobCount += 1
      replyBytes += outcome.length
      // The others must not overtake a job that runs again as a large one.
      if (isCut || isFull()) break all
    }
  }
  brief.countMax = Infinity
  lua.onSteps = overlay.onNeed = undefined
  const counted = (one: Seen) => ({ ...one, jobCount: jobCounts?.get(placeId(one.space, one.key)) ?? 0 })
  const changed = changedKeys.map((jobs) => jobs.map((keys) => keys.map(counted)))
  return { outcomes, changed, hasNoRoom, ...counts, ...overlay.effects(batch.events) }
}
