// Decides when and how far to truncate the log. The state is synced first, because the effects of the removed entries are then stored
// nowhere else.
import { messageOf } from '../../base/errors.ts'
import type { LogIndex, Membership, PeerStatus } from '../../raft/types.ts'
import { must } from '../../base/assert.ts'
import type { ReplicaDeps, ReplicaOptions } from '../replica-options.ts'
import { isNoSpace } from '../../storage/shortage.ts'
import type { LogPins } from './log-pins.ts'
import type { ReplicaLog } from './replica-log.ts'

/**
 * If followers are behind, entries are kept until the log exceeds its limits by this factor. Beyond that, sending a snapshot is cheaper.
 */
const HELD_BACK_FACTOR = 4

/** While the disk is almost full, the limit for the log is reduced to this share, to leave space for the state. */
const SHORT_OF_ROOM_FACTOR = 1 / 8

/**
 * The log is kept for a transfer while the disk has room for this many compactions. The disk is almost full below two, so a transfer ends
 * before it can make the cluster reject writes.
 */
const PIN_COMPACTIONS_MIN = 3

const RETRY_MS = 1_000

type LogCutLimits = Pick<ReplicaOptions, 'logEntriesMax' | 'logSizeBytesMax' | 'logRetainedEntries'>

export interface LogShape {
  readonly baseIndex: LogIndex
  readonly lastIndex: LogIndex
  readonly appliedIndex: LogIndex
  readonly sizeBytes: number
  /** Size of the log after the last truncation, which only removes whole segments. 0 before the first one, or if it was a step or waited for a transfer. */
  readonly sizeBytesAfterCut: number
  /** Lowest index after which an active follower still needs entries. Infinity if there is none. */
  readonly neededAfter: LogIndex
  /** The same for those who are receiving a copy of the state, or are catching up after one. See log-pins.ts. */
  readonly pinnedAfter: LogIndex
  /** The disk has room for the log to grow without a limit. */
  readonly hasRoom: boolean
}

/** The index up to which the log should be truncated, or null. Has no side effects. */
export function planCut(shape: LogShape, limits: LogCutLimits): LogIndex | null {
  const { baseIndex, lastIndex, sizeBytes, sizeBytesAfterCut, neededAfter, pinnedAfter, hasRoom } = shape
  const { logEntriesMax, logSizeBytesMax } = limits
  const entryCount = lastIndex - baseIndex
  // Data that could not be removed last time must not trigger another truncation immediately.
  const sizeBytesTrigger = Math.max(logSizeBytesMax, sizeBytesAfterCut + logSizeBytesMax / 4)
  if (entryCount <= logEntriesMax && sizeBytes <= sizeBytesTrigger) return null
  const isTooLarge = entryCount > HELD_BACK_FACTOR * logEntriesMax || sizeBytes > HELD_BACK_FACTOR * logSizeBytesMax
  const forFollowers = isTooLarge ? Number.POSITIVE_INFINITY : neededAfter
  const forTransfers = isTooLarge && !hasRoom ? Number.POSITIVE_INFINITY : pinnedAfter
  const usualCount = usualCountOf(shape, limits)
  // Each truncation syncs the state, which is not worth it for the few entries that a receiver has just stored.
  if (forTransfers < wantedIndexOf(shape, limits) && forTransfers - baseIndex < usualCount / 4) return null
  const target = Math.min(wantedIndexOf(shape, limits), forFollowers, forTransfers, stepEndOf(shape, limits))
  return target > baseIndex ? target : null
}

/** Like planCut(), for an operator who wants the entries up to `index` removed. It never takes any from those who need them. */
export function planCutThrough(index: LogIndex, shape: LogShape, limits: LogCutLimits): LogIndex | null {
  const isUnneeded = index <= Math.min(shape.appliedIndex, shape.neededAfter, shape.pinnedAfter)
  return isUnneeded && index > shape.baseIndex ? Math.min(index, stepEndOf(shape, limits)) : null
}

/** Writes wait while segments are deleted, so a long log is truncated in steps. */
function stepEndOf(shape: LogShape, limits: LogCutLimits): LogIndex {
  return shape.baseIndex + HELD_BACK_FACTOR * usualCountOf(shape, limits)
}

function usualCountOf(shape: LogShape, { logEntriesMax, logSizeBytesMax }: LogCutLimits): number {
  return Math.min(logEntriesMax, Math.ceil(logSizeBytesMax / averageSizeBytesOf(shape)))
}

function averageSizeBytesOf({ baseIndex, lastIndex, sizeBytes }: LogShape): number {
  return Math.max(1, sizeBytes / Math.max(1, lastIndex - baseIndex))
}

/** Where the log would be truncated if no one needed it. If the entries are large, it keeps as many as fit into half of the limit. */
function wantedIndexOf(shape: LogShape, { logRetainedEntries, logSizeBytesMax }: LogCutLimits): LogIndex {
  return shape.appliedIndex - Math.min(logRetainedEntries, Math.floor(logSizeBytesMax / 2 / averageSizeBytesOf(shape)))
}

/** The lowest index that any active follower is known to have. Excludes followers that are receiving a snapshot. */
export function lowestMatchIndex(peers: Iterable<PeerStatus>): LogIndex {
  let lowest = Number.POSITIVE_INFINITY
  for (const peer of peers) {
    if (peer.active && peer.state !== 'snapshot' && peer.matchIndex < lowest) lowest = peer.matchIndex
  }
  return lowest
}

export interface LogCutterDeps extends Pick<ReplicaDeps, 'clock' | 'diskRoom' | 'logger' | 'observer' | 'state'> {
  readonly log: ReplicaLog
  readonly options: LogCutLimits
  readonly membershipAt: (index: LogIndex) => Membership
  readonly neededAfter: () => LogIndex
  readonly pins: LogPins
  /** Runs a task while no entries are being applied. */
  readonly runBetweenBatches: (task: () => Promise<void>) => void
}

export class LogCutter {
  readonly #deps: LogCutterDeps
  #sizeBytesAfterCut = 0
  #isCutting = false
  /** Monotonic time of the next attempt after the state could not be synced. */
  #retryAtMs = Number.NEGATIVE_INFINITY

  constructor(deps: LogCutterDeps) {
    this.#deps = deps
  }

  /** Whether the log is within its limits. */
  get isLogShort(): boolean {
    const { log } = this.#deps
    const limits = this.#limits
    return log.lastIndex - log.base.index <= limits.logEntriesMax && log.sizeBytes <= limits.logSizeBytesMax
  }

  /** Truncates the log if necessary. Called after each applied batch and at regular intervals. */
  cutIfDue(appliedIndex: LogIndex): void {
    if (!this.isLogShort) this.#begin(appliedIndex, planCut)
  }

  cutThrough(index: LogIndex): void {
    this.#begin(this.#deps.state.appliedIndex, (shape, limits) => planCutThrough(index, shape, limits))
  }

  #begin(appliedIndex: LogIndex, plan: typeof planCut): void {
    const { clock, logger, runBetweenBatches, state } = this.#deps
    const limits = this.#limits
    if (this.#isCutting || clock.monotonicMs() < this.#retryAtMs || plan(this.#shape(appliedIndex), limits) === null)
      return
    this.#isCutting = true
    const startedMs = clock.monotonicMs()
    // This can take 100 ms, during which entries are still applied.
    const synced = state.sync()
    const cut = (): void =>
      runBetweenBatches(async () => {
        await this.#cut(await synced, startedMs, plan)
        this.#isCutting = false
      })
    void synced.then(cut, (error: unknown) => {
      // A database that ran out of space no longer works. On a full disk, no write would notice that, and only a restart frees the space.
      if (isNoSpace(error)) runBetweenBatches(async () => void (await synced))
      logger.warn({ reason: messageOf(error) }, 'could not sync the state, so the log is not truncated yet')
      this.#retryAtMs = clock.monotonicMs() + RETRY_MS
      this.#isCutting = false
    })
  }

  get #limits(): LogCutLimits {
    const { diskRoom, options } = this.#deps
    if (diskRoom.room === 'ample') return options
    return { ...options, logSizeBytesMax: options.logSizeBytesMax * SHORT_OF_ROOM_FACTOR }
  }

  #shape(appliedIndex: LogIndex): LogShape {
    const { diskRoom, pins, log, neededAfter } = this.#deps
    const { base, lastIndex, sizeBytes } = log
    // On a full disk, the log cannot grow until something has been removed.
    const sizeBytesAfterCut = diskRoom.room === 'full' ? 0 : this.#sizeBytesAfterCut
    return {
      baseIndex: base.index,
      lastIndex,
      appliedIndex,
      sizeBytes,
      sizeBytesAfterCut,
      neededAfter: neededAfter(),
      pinnedAfter: pins.lowestIndex(base.index),
      hasRoom: diskRoom.room === 'ample' && diskRoom.hasFree(PIN_COMPACTIONS_MIN),
    }
  }

  async #cut(syncedIndex: LogIndex, startedMs: number, plan: typeof planCut): Promise<void> {
    const { clock, pins, log, logger, membershipAt, observer } = this.#deps
    // If the disk was slow, the log may have grown a lot in the meantime, or a snapshot may have replaced it.
    const shape = this.#shape(Math.min(syncedIndex, log.durableIndex))
    const target = plan(shape, this.#limits)
    if (target === null) return
    const isForFollower = target === shape.neededAfter && target < shape.pinnedAfter
    const isComplete = isForFollower || target === wantedIndexOf(shape, this.#limits)
    if (target > shape.pinnedAfter) {
      pins.overtake(target)
      logger.warn({ reason: pins.problem }, 'a transfer cannot finish. Enlarge the disk, or write less')
    }
    const entryCount = target - log.base.index
    const term = must(log.termAt(target), `the log has no term at ${target}`)
    await log.cutTo({ index: target, term, membership: membershipAt(target) })
    this.#sizeBytesAfterCut = isComplete ? log.sizeBytes : 0
    const durationMs = clock.monotonicMs() - startedMs
    observer.onLogCut({ entryCount, durationMs })
    logger.info({ index: target, entryCount, durationMs }, 'truncated the log')
  }
}
