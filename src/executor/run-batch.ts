// Runs a batch with its scripts. It needs nothing else from the node than answers to its questions, so it can run in a thread.
import type { Clock } from '../base/clock.ts'
import { scriptMemory } from '../redis/lua/lua-stack.ts'
import type { Lua } from '../redis/lua/lua.ts'
import { NoRoom } from '../redis/protocol/errors.ts'
import type { ReadValue } from '../state/thread-reader.ts'
import { BatchJobs } from './batch-jobs.ts'
import { Reporter } from './command-reports.ts'
import { answerFormat, batchFormat, effectsFormat, questionFormat } from './formats.ts'
import type { Effects } from './formats.ts'
import { Overlay } from './overlay.ts'
import { RecordFinder } from './record-finder.ts'

/** No more jobs are added after this, because a batch has the same time limit as a single script. */
const FULL_STEPS = 5_000_000
/** What a brief job may do, which takes about 10 ms. A batch takes no more jobs after as much. */
const BRIEF_STEPS = 600_000
const [VISIT_STEPS, COMMAND_STEPS] = [10, 600]
const EFFECTS_BYTES = 1024
/** A batch asks for memory each time it has read, changed or copied this much. */
const UNASKED_BYTES_MAX = 1024 * 1024

/** Takes and returns what formats.ts has encoded. `readValue` is much faster than a question. */
export function runBatch(...args: Parameters<typeof effectsOf>): Buffer {
  const effects = effectsOf(...args)
  const onProgress = args[5]
  const pieces = [...effects.outcomes, ...effects.staged.map(({ parts }) => parts)].flat()
  const sizeBytes = pieces.reduce((sum, { length }) => sum + length, 0)
  onProgress?.(null)
  return effectsFormat.encode(effects, EFFECTS_BYTES + Math.ceil(1.01 * sizeBytes))
}

function effectsOf(
  lua: Lua,
  clock: Clock,
  encoded: Buffer,
  ask: (question: Buffer) => Buffer,
  readValue?: ReadValue,
  /** Gets null when the overlay is no longer needed. */
  onProgress?: (sizeBytes: number | null) => void,
  /** Throws a Refusal unless the node has this much memory left. */
  requireMemory?: (sizeBytes: number) => void,
  /** Before each job, gets the index of its request. */
  onRequest?: (at: number) => void,
): Effects {
  const batch = batchFormat.decode(encoded)
  lua.use(batch.tenantId)
  lua.replyBytesMax = batch.batchLimits.replyBytesMax
  scriptMemory.bytesMax = batch.batchLimits.memoryBytesMax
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
  const jobs = new BatchJobs(batch, overlay, lua, new Reporter(clock))
  const startStepCount = lua.stepCount
  for (const _ of jobs.run()) {
    if (brief.stepCount > BRIEF_STEPS || lua.stepCount - startStepCount > FULL_STEPS) break
    brief.countMax = brief.stepCount + BRIEF_STEPS
    onRequest?.(jobs.requestAt)
  }
  brief.countMax = Infinity
  lua.onSteps = overlay.onNeed = undefined
  return jobs.effects()
}
