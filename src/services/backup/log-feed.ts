// Gives committed log entries to the program that archives them. Only a node that stops waits for that program.
import { encodePage, isQuietEntry } from '../../archive/formats/log-page.ts'
import type { Hosts, LogEntry } from '../../archive/formats/log-page.ts'
import { delay } from '../../base/clock.ts'
import type { Config } from '../../config/config.ts'
import { insiError } from '../../contract/errors.ts'
import { LOG_WAIT_MS_MAX } from '../../contract/limits.ts'
import { TYPE_CODES, decodeCommand, directTypeCode } from '../../state/commands/command-codec.ts'
import { directOf, isBlobPut } from '../../state/commands/commands.ts'
import type { StateMachine } from '../../state/state-machine.ts'
import { contentNameOf } from '../files/blob-storage.ts'
import type { BlobService } from '../files/blobs.ts'
import { PHASE_MS_MIN } from '../maintenance/stop-phases.ts'
import type { StopPhases } from '../maintenance/stop-phases.ts'
import type { Parts } from '../parts.ts'

const PAGE_ENTRIES_MAX = 4_096
const PAGE_BYTES_MAX = 2 ** 20
/** An archiver asks every node once a second, and at once after a request that has waited. */
const ASKING_MS_MAX = 1_500
const ASKING_AGAIN_MS_MAX = 500
const ARCHIVER_SILENCE_MS = 5_000
/** How long a node keeps what is not archived after the archiver has failed. A successor may need a new machine first. */
const SUCCESSOR_WAIT_MS = 900_000
const STOP_POLL_MS = 20

export interface PageRequest {
  readonly after: number | null
  readonly archivedMs: number | null
  readonly archivedIndex: number | null
  readonly archivedCluster: string | null
  readonly problem: string | null
  /** Only what this node has applied, which needs no leader. */
  readonly isLocal: boolean
}

export interface LogFeedDeps extends Parts<'clock' | 'log' | 'replicator'> {
  readonly backup: Config['backup']
  /** The entries [from, to), as far as they fit. Undefined if the log does not have them. */
  readonly appliedEntries?: (from: number, to: number, sizeBytesMax: number) => readonly LogEntry[] | undefined
  /** Remembers across restarts that an archiver has reported. */
  readonly wasArchived?: { readonly isSet: boolean; set(isSet: boolean): void }
  readonly hosts?: () => Hosts
  readonly snapshots: Pick<StateMachine, 'loaded' | 'spans'>
  readonly blobs: Pick<BlobService, 'awaitArchiver' | 'delayRemovals'>
}

export class LogFeed {
  /** The latest time that can be restored, as reported to this node. 0 without a report. */
  archivedMs = 0
  /** When this node last lacked entries that it was asked for. */
  gapMs = 0
  /** The archiver's last report: the last entry that is stored, why it gets no further, and the monotonic time. */
  archiver: { readonly through: number; readonly problem: string | null; readonly atMs: number } | null = null
  /** The archiver has not seen a base backup that leads to its segments. */
  isBaseUnknown = false
  readonly #deps: LogFeedDeps
  /** Each ends the wait of a request if there is something to tell. */
  readonly #wakers = new Set<() => void>()
  #mayWait = true
  #waitEndedAtMs = Number.NEGATIVE_INFINITY
  #isStopping = false
  #hasToldStop = false

  constructor(deps: LogFeedDeps) {
    this.#deps = deps
  }

  /**
   * The next entries after `wanted`. If this node does not have them, the page is empty and begins at the end of the log. With `onWaited`,
   * it first waits for them.
   */
  async page(request: PageRequest, onWaited?: (waitedMs: number) => void): Promise<Buffer> {
    const { after: wanted, isLocal } = request
    const { backup, blobs, replicator, snapshots } = this.#deps
    this.#takeReport(request)
    if (onWaited && !this.#hasNews(request)) onWaited(await this.#waitForNews(request))
    // The same clock as in the entries. That of this machine may be wrong.
    const askedMs = replicator.clusterTimeMs ?? 0
    const { clockAheadMs } = replicator
    if (!isLocal) {
      blobs.delayRemovals()
      await replicator.readBarrier()
    }
    const { clusterId, isCopy = false, quarantined } = replicator.status()
    if (clusterId === null || quarantined !== null || isCopy) throw insiError('NO_LEADER')
    const { index, stateHash } = snapshots.loaded.applied
    const first = (wanted ?? index) + 1
    const entries =
      first > index
        ? []
        : (this.#deps.appliedEntries?.(first, Math.min(index + 1, first + PAGE_ENTRIES_MAX), PAGE_BYTES_MAX) ?? [])
    const after = entries.length > 0 ? first - 1 : index
    const through = after + entries.length
    // After a restore, the archiver first asks for the entries of the previous cluster.
    if (after >= first && !isLocal && clusterId.startsWith(request.archivedCluster ?? ''))
      this.gapMs = replicator.wallTimeMs ?? askedMs
    const isCurrent = through === index && !isLocal
    const end = {
      timeMs: isCurrent ? askedMs : timeBeforeLast(entries),
      excessMs: isCurrent && askedMs > 0 ? clockAheadMs : undefined,
      stateHash: through === index ? stateHash : null,
      spans: snapshots.spans.all.filter((span) => span.through >= Math.min(wanted ?? 0, index)),
    }
    const { location, restore, restoreCluster } = backup
    const archivedThrough = this.archiver?.through ?? 0
    const node = isLocal ? { restore, restoreCluster, hasLocation: location !== null, archivedThrough } : undefined
    const ending = this.#isStopping ? 'stopping' : undefined
    this.#hasToldStop ||= isLocal && this.#isStopping
    const isFirst = request.archivedCluster === null || !clusterId.startsWith(request.archivedCluster)
    const hosts = isLocal || isFirst ? this.#deps.hosts?.() : undefined
    const files = entries.flatMap(filesOf)
    return encodePage({ clusterId, after, through, ...end, ending, node, hosts, files }, entries)
  }

  /** Call this whenever entries or a snapshot have been applied. */
  onApplied(): void {
    for (const wake of this.#wakers) wake()
  }

  /** The archiver gets an idle leader's empty entries from a single node, so they are no news in a local request. */
  #hasNews({ after, archivedCluster, isLocal }: PageRequest): boolean {
    const { appliedEntries, replicator, snapshots } = this.#deps
    if (!this.#mayWait || after === null || !replicator.status().clusterId?.startsWith(archivedCluster ?? ''))
      return true
    const { index } = snapshots.loaded.applied
    if (!isLocal || index <= after) return index !== after
    const entries = appliedEntries?.(after + 1, Math.min(index, after + PAGE_ENTRIES_MAX) + 1, PAGE_BYTES_MAX)
    return entries?.length !== index - after || !entries.every(isQuietEntry)
  }

  /** Resolves with the duration of the wait. */
  async #waitForNews(request: PageRequest): Promise<number> {
    const { clock } = this.#deps
    const startedMs = clock.monotonicMs()
    const { promise, resolve } = Promise.withResolvers<void>()
    const wake = (): void => void (this.#hasNews(request) && resolve())
    const timer = clock.after(LOG_WAIT_MS_MAX, resolve)
    this.#wakers.add(wake)
    await promise
    this.#wakers.delete(wake)
    timer.cancel()
    this.#waitEndedAtMs = clock.monotonicMs()
    return this.#waitEndedAtMs - startedMs
  }

  #takeReport({ archivedCluster, archivedIndex, archivedMs, problem }: PageRequest): void {
    const { clock, replicator } = this.#deps
    // After a restore, the archiver first reports about the previous cluster.
    if (archivedMs === null || replicator.status().clusterId?.startsWith(archivedCluster ?? '') !== true) return
    this.#deps.wasArchived?.set(true)
    // An archiver that has not asked the location yet knows nothing.
    if (archivedIndex === null && problem === null) return void (this.archivedMs ||= 1)
    const wallMs = archivedMs > replicator.clockAheadMs ? archivedMs - replicator.clockAheadMs : archivedMs
    // A time in the future would hide that the archiver has stopped.
    this.archivedMs = Math.min(wallMs, replicator.wallTimeMs ?? Infinity)
    const through = Math.max(archivedIndex ?? 0, this.archiver?.through ?? 0)
    this.isBaseUnknown = archivedIndex === 0
    this.archiver = { through, problem, atMs: clock.monotonicMs() }
    if (problem === null) this.keepAfter(through)
  }

  /** The last entry that is known to be archived. Null if this node knows of no archive. */
  get archivedIndex(): number | null {
    const { backup, wasArchived } = this.#deps
    return backup.archiveLog || (wasArchived?.isSet ?? this.archiver !== null) ? (this.archiver?.through ?? 0) : null
  }

  /** Keeps the entries and files after `through` for the archiver. */
  keepAfter(through: number, durationMs = SUCCESSOR_WAIT_MS): void {
    for (const keeper of [this.#deps.blobs, this.#deps.replicator]) keeper.awaitArchiver?.(through, durationMs)
  }

  /** Keeps nothing for the archiver until it reports again. */
  forgetArchive(): void {
    this.#deps.wasArchived?.set(false)
    this.keepAfter(0, 0)
  }

  /**
   * Call this when the node takes no more writes. If an archiver is storing the log, waits a moment for it. Resolves with true if it has
   * certainly stored every write that this node has acknowledged.
   */
  async handOver(phases: StopPhases, canUseLocation: boolean): Promise<boolean> {
    const { clock, log, replicator, snapshots } = this.#deps
    const startedMs = clock.monotonicMs()
    // The requests that wait are answered after this turn, so they say that the node stops.
    this.#mayWait = false
    this.onApplied()
    if (!this.archiver?.through || startedMs - this.archiver.atMs > ARCHIVER_SILENCE_MS) return false
    this.#isStopping = true
    const endMs = startedMs + phases.storingMs
    // The leader can acknowledge a write before this node has applied it.
    const hasAll = await phases.within(PHASE_MS_MIN, replicator.readBarrier()).catch(() => false)
    const { index } = snapshots.loaded.applied
    const isStored = (): boolean => (this.archiver?.through ?? 0) >= index
    const isGone = (): boolean =>
      clock.monotonicMs() >
      Math.max((this.archiver?.atMs ?? 0) + ASKING_MS_MAX, this.#waitEndedAtMs + ASKING_AGAIN_MS_MAX)
    // The node then needs the remaining time to store the writes itself.
    const takesOver = (): boolean => isGone() && canUseLocation && phases.drainingMs === 0
    while (!(isStored() && (this.#hasToldStop || isGone())) && !takesOver() && clock.monotonicMs() < endMs)
      await delay(clock, STOP_POLL_MS)
    if (!isStored() && !canUseLocation) log.warn({}, 'the node stops before the archiver has stored its last writes')
    return hasAll && isStored()
  }
}

export function timeBeforeLast(entries: readonly LogEntry[]): number {
  const last = entries.findLast(({ kind }) => kind === 'command')
  return ((last && decodeCommand(last.data)?.timeMs) ?? 1) - 1
}

const PUT_CODES: ReadonlySet<number> = new Set([TYPE_CODES['blob.put'], TYPE_CODES['blob.put-headers']])

export function filesOf({ data, index, kind }: LogEntry) {
  const command = kind === 'command' && PUT_CODES.has(directTypeCode(data)) && decodeCommand(data)
  const put = command && directOf(command)
  return put && isBlobPut(put) ? { index, contentId: contentNameOf(put.contentId), sizeBytes: put.sizeBytes } : []
}
