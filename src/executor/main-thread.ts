// Runs short commands in the main thread, which saves the way to another one and back.
import { NoRoom } from '../redis/protocol/errors.ts'
import { WAIT_MS_MAX, waitedMsOf } from '../state/fetching.ts'
import type { ColdReads } from '../state/fetching.ts'
import { BatchJobs } from './batch-jobs.ts'
import { hasScripts } from './formats.ts'
import type { Batch, Effects, Found, Place } from './formats.ts'
import { Overlay } from './overlay.ts'

/** What commands can read and return before the node does something else. This takes a few milliseconds. */
export const BRIEF_BYTES_MAX = 2 * 1024 * 1024
/** Reading and decoding a record, handling an argument, or looking at a member takes about as long as copying this much. */
const RECORD_BYTES = 16 * 1024
export const ARGUMENT_BYTES = 2 * 1024
const MEMBER_BYTES = 128
/** A page that has been split is half full. */
const HALF_PAGE_BYTES = 512
/** A batch takes no more jobs after this many pauses, because its changes are encoded in one go. */
const PAUSES_MAX = 8
/** Of each request. */
const JOBS_BYTES_MAX = 128 * 1024

/** Counts the work of commands. Throws NoRoom once it is too much. */
export class BriefWork {
  leftBytes: number

  constructor(bytesMax = BRIEF_BYTES_MAX) {
    this.leftBytes = bytesMax
  }

  /** Whether so many members very likely fit, if their pages have this size. */
  hasRoomFor(memberCount: number, sizeBytes: number): boolean {
    const pageCount = Math.min(memberCount, sizeBytes / HALF_PAGE_BYTES)
    return memberCount * MEMBER_BYTES + pageCount * RECORD_BYTES + 2 * sizeBytes <= this.leftBytes
  }

  onArguments(count: number): void {
    this.onBytes(count * ARGUMENT_BYTES)
  }

  onMembers(count: number): void {
    this.onBytes(count * MEMBER_BYTES)
  }

  onRecord({ value }: Found): void {
    this.onBytes(RECORD_BYTES + (value?.length ?? 0))
  }

  onBytes(sizeBytes: number): void {
    this.leftBytes -= sizeBytes
    if (this.leftBytes < 0) throw new NoRoom()
  }
}

interface MainThread {
  /** Undefined if this node cannot read the record at once. */
  readonly find: (place: Place) => Found | undefined
  readonly coldReads: ColdReads | undefined
  /** Lets the node do something else. */
  readonly pause: () => Promise<void>
}

/** Resolves with null if the batch needs a thread: it has a script, or its first job is not brief or needs more than records. */
export async function runInMainThread(batch: Batch, { coldReads, find, pause }: MainThread): Promise<Effects | null> {
  if (batch.requests.some(({ jobs }) => jobs.length > JOBS_BYTES_MAX || hasScripts(jobs))) return null
  const work = new BriefWork()
  const overlay = new Overlay(batch, (question) => {
    const place = question.type === 'records' ? question.places[0] : undefined
    const beforeMs = waitedMsOf(coldReads)
    const found = place && find(place)
    if (found === undefined) throw new NoRoom()
    work.onBytes(((waitedMsOf(coldReads) - beforeMs) / WAIT_MS_MAX) * BRIEF_BYTES_MAX)
    work.onRecord(found)
    return { type: 'records', records: [found] }
  })
  let [doneBytes, unpausedBytes, pauseCount] = [0, 0, 0]
  overlay.readsAhead = () => false
  overlay.onVisit = (count) => work.onMembers(count)
  overlay.onCommand = (argumentCount) => work.onArguments(argumentCount)
  overlay.onProgress = (sizeBytes) => {
    work.onBytes(Math.max(0, sizeBytes - doneBytes))
    doneBytes = sizeBytes
  }
  const jobs = new BatchJobs(batch, overlay, null, null)
  for (const _ of jobs.run()) {
    unpausedBytes += BRIEF_BYTES_MAX - work.leftBytes
    work.leftBytes = BRIEF_BYTES_MAX
    if (unpausedBytes < BRIEF_BYTES_MAX) continue
    if ((pauseCount += 1) > PAUSES_MAX) break
    unpausedBytes = 0
    await pause()
  }
  work.leftBytes = Infinity
  const effects = jobs.effects()
  return effects.hasNoRoom ? null : effects
}
