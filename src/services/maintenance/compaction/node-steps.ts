// The steps that remove deleted data from the files of one node. Each yields what it does or waits for, and only continues when it is asked
// to. See docs/architecture/erasure.md.
import { delay } from '../../../base/clock.ts'
import type { InsiError } from '../../../base/errors.ts'
import type { CacheGroup } from '../../../cache/cache-group.ts'
import type { CacheState } from '../../../cache/cache-state.ts'
import { insiError } from '../../../contract/errors.ts'
import { IDEMPOTENCY_AHEAD_MS_MAX, IDEMPOTENCY_WINDOW_MS } from '../../../contract/limits.ts'
import type { TenantId } from '../../../state/commands/commands.ts'
import { ExpiryRounds } from '../../../state/expiry-rounds.ts'
import type { StateMachine } from '../../../state/state-machine.ts'
import type { BlobService } from '../../files/blobs.ts'
import type { CommonParts } from '../../parts.ts'
import type { EventRetention } from '../../streams/events/retention.ts'
import type { Scrubber } from '../scrubber.ts'

const POLL_MS = 200
/** A compaction fails if the archive gets no further for so long. */
const ARCHIVE_STALL_MS = 60_000
/** The expired fields of a damaged hash are never removed. */
const FIELDS_WAIT_MS_MAX = 600_000
const MIB = 2 ** 20
/** Shorter waits are not reported. */
const QUIET_POLLS = 10
const WAITS = {
  replies: 'waiting a few minutes for the replies that are kept for retries',
  followers: 'waiting for a node or the archiver that still needs the log',
  reads: 'waiting for a long read, such as a backup',
  writes: 'waiting until the database has caught up with the writes',
}

export interface DataDirectory {
  /** Null if the file system does not report its size. */
  roomToRewrite(tablesBytes: number): Promise<{ readonly freeBytes: number; readonly neededBytes: number } | null>
  /** Describes the files that may have deleted data, and that a compaction does not touch. */
  leftovers(): Promise<string[]>
}

export interface StepsDeps extends CommonParts {
  readonly blobs: Pick<BlobService, 'unusedContent'>
  readonly cacheGroup: Pick<CacheGroup, 'isLeading' | 'readBarrier'>
  readonly cacheState: Pick<CacheState, 'machine'>
  readonly logFeed: { readonly archivedIndex: number | null; forgetArchive(): void; keepAfter(index: number): void }
  /** Absent if the node has no real files. */
  readonly dataDirectory?: DataDirectory
  readonly retention: EventRetention
  readonly scrubber: Pick<Scrubber, 'hurry'>
  readonly snapshots: Pick<StateMachine, 'loaded'>
}

/** The last entry that is archived. Infinity if the cluster has no archive. */
export type ArchivedIndex = () => Promise<number>

export class NodeSteps {
  readonly #deps: StepsDeps
  /** Null if the archive may get a gap. */
  readonly #archivedIndex: ArchivedIndex | null
  readonly #beganMs: number
  /** When all earlier results have expired. That of GETDEL or LPOP has the deleted value. */
  readonly #forgottenMs: number

  /** The state must have all writes that were acknowledged before the compaction began. */
  constructor(deps: StepsDeps, archivedIndex: ArchivedIndex | null) {
    this.#deps = deps
    this.#archivedIndex = archivedIndex
    this.#beganMs = deps.clock.nowMs()
    this.#forgottenMs = this.#beganMs + IDEMPOTENCY_AHEAD_MS_MAX + IDEMPOTENCY_WINDOW_MS
  }

  /** Returns what it has left. */
  async *run(): AsyncGenerator<string, string[]> {
    const keptEvents = yield* this.#removeEvents()
    yield* this.#finishDeletions()
    yield* this.#truncateLog()
    yield* this.#removeContent()
    yield* this.#rewriteTables()
    yield* this.#finishCacheDeletions()
    return [...keptEvents, ...((await this.#deps.dataDirectory?.leftovers()) ?? [])]
  }

  /** Returns what it has left. */
  async *#removeEvents(): AsyncGenerator<string, string[]> {
    const { retention } = this.#deps
    const text = 'removing expired events'
    const throughMs = retention.expiredThroughMs
    for (let due; (due = retention.dueTenants(throughMs)).length > 0;) {
      if (!retention.canSweep) return ['expired events, until the upgrade can no longer be rolled back']
      const isDone = await retention.sweep(due).catch(ignorePassing)
      yield* isDone === false ? [text] : this.#wait(text)
    }
    return []
  }

  /** Waits for the records that outlive a deletion. */
  async *#finishDeletions(): AsyncGenerator<string> {
    const { clock, reader, snapshots } = this.#deps
    const tables = () => snapshots.loaded.tables
    const tenantsThatAre = (wanted: string) => reader.listTenants(0, Infinity).filter(({ status }) => status === wanted)
    // The hidden copy can have deleted data. When the restore ends, it is either deleted or in use.
    for (const { tenantId, name } of tenantsThatAre('restoring'))
      while (reader.tenant(tenantId)?.status === 'restoring') yield* this.#wait(`waiting for the restore of ${name}`)
    for (const { tenantId } of tenantsThatAre('deleting'))
      while (reader.tenant(tenantId) !== undefined) yield* this.#wait('removing the data of deleted tenants')
    for (const tenantId of tables().locks.tenantIds()) {
      const lock = () => tables().locks.committed(tenantId)
      const { id } = lock()
      while (lock().id === id && lock().next < lock().count) yield* this.#wait('waiting for a large command')
    }
    const expired = 'removing expired keys and deleted collections'
    for (const endMs = clock.monotonicMs() + FIELDS_WAIT_MS_MAX; ; yield* this.#wait(expired)) {
      const [tenantId] = reader.tenantsWithExpiredFields(this.#beganMs)
      if (tenantId === undefined) break
      if (clock.monotonicMs() < endMs) continue
      const tenant = reader.tenant(tenantId)?.name ?? 'root'
      throw insiError('MEMBER_NOT_READY', `a hash of ${tenant} still has expired fields. If it is damaged, delete it`)
    }
    yield* this.#sweep(expired, () => tables().expiry.dueTenants(this.#beganMs))
    // The pages of a collection expire when its head is removed.
    const sweptMs = clock.nowMs()
    yield* this.#sweep(expired, () => tables().expiry.dueTenants(sweptMs))
    while (tables().resultExpiry.dueTenants(this.#forgottenMs).length > 0) {
      const nowMs = clock.nowMs()
      yield* this.#sweep(WAITS.replies, () => tables().resultExpiry.dueTenants(nowMs))
      yield* this.#wait(WAITS.replies)
    }
  }

  /** The cache is in memory, but a node that stops writes it to a file. The primary removes these records from all copies. */
  async *#finishCacheDeletions(): AsyncGenerator<string> {
    const { cacheGroup, cacheState, clock, replicator } = this.#deps
    // A new leader has to become the primary first.
    if (replicator.channel.leadership.leader === 'self') await cacheGroup.readBarrier()
    const nowMs = clock.nowMs()
    const departed = new Set(cacheState.machine.reader.departedTenants)
    while (cacheGroup.isLeading) {
      const { expiry, fieldExpiry, resultExpiry } = cacheState.machine.loaded.tables
      const hasExpired = [expiry, fieldExpiry].some((index) => index.dueTenants(nowMs).length > 0)
      const hasDeparted = cacheState.machine.reader.departedTenants.some((one) => departed.has(one))
      if (hasExpired || hasDeparted) yield* this.#wait('removing deleted data from the cache')
      else if (resultExpiry.dueTenants(this.#forgottenMs).length > 0) yield* this.#wait(WAITS.replies)
      else return
    }
  }

  /** The leader does this too. But this node may only have an estimate of the next expiration, which takes a sweep to correct. */
  async *#sweep(text: string, due: () => readonly TenantId[]): AsyncGenerator<string> {
    const { clock, proposer, snapshots } = this.#deps
    const rounds = new ExpiryRounds(clock, snapshots)
    while (due().length > 0) {
      await rounds.run(due(), (command) => proposer.submit(command)).catch(ignorePassing)
      yield* this.#wait(text)
    }
  }

  async *#truncateLog(): AsyncGenerator<string> {
    const { proposer, replicator } = this.#deps
    const segments = replicator.endLogSegment?.()
    for (let count = 0; segments?.isRemoved() === false; count += 1) {
      // Segments only begin and are only removed when the log is written.
      if (count % QUIET_POLLS === 0) await proposer.writeBarrier().catch(ignorePassing)
      yield* this.#wait(count > 2 * QUIET_POLLS ? WAITS.followers : 'truncating the log')
      const lastIndex = segments.lastIndex()
      yield* this.#awaitArchive(lastIndex)
      replicator.truncateLogThrough?.(lastIndex)
    }
  }

  async *#awaitArchive(index: number): AsyncGenerator<string> {
    const { clock, logFeed } = this.#deps
    if (this.#archivedIndex === null) return logFeed.forgetArchive()
    for (let last = { index: -1, atMs: 0 }; ; yield* this.#wait('waiting until the log is archived')) {
      const archived = { index: await this.#archivedIndex(), atMs: clock.monotonicMs() }
      if (archived.index === Infinity) return
      if (archived.index >= index) return logFeed.keepAfter(archived.index)
      if (archived.index > last.index) last = archived
      if (archived.atMs - last.atMs < ARCHIVE_STALL_MS) continue
      const advice = 'Start the archiver. If you no longer need the archive, add --ignore-archive'
      throw insiError('MEMBER_NOT_READY', `its log is not archived. ${advice}`)
    }
  }

  async *#removeContent(): AsyncGenerator<string> {
    const { blobs, reader } = this.#deps
    const text = 'waiting until no backup or archive needs the deleted files'
    yield 'looking for deleted files'
    let unused = await blobs.unusedContent('on the disk')
    while (unused.size > 0) {
      yield* this.#awaitArchive(reader.appliedIndex)
      do yield* this.#wait(text)
      while (!unused.isDisjointFrom(await blobs.unusedContent('known')))
      // A removal can fail.
      unused = unused.intersection(await blobs.unusedContent('on the disk'))
    }
  }

  async *#rewriteTables(): AsyncGenerator<string> {
    const { clock, scrubber, snapshots } = this.#deps
    let waitCount = 0
    let startedMs = clock.monotonicMs()
    for await (const { share, waitsFor } of snapshots.loaded.store.rewrite?.() ?? []) {
      const text = `rewriting the database, ${10 * Math.floor(10 * share)}%`
      scrubber.hurry()
      waitCount = waitsFor === undefined ? 0 : waitCount + 1
      if (waitsFor === undefined) {
        // Leaves half of the time to clients.
        await delay(clock, clock.monotonicMs() - startedMs)
        yield text
        await requireRoom(this.#deps)
      } else yield* this.#wait(waitCount > QUIET_POLLS ? WAITS[waitsFor] : text)
      startedMs = clock.monotonicMs()
    }
  }

  async *#wait(text: string): AsyncGenerator<string> {
    yield text
    await delay(this.#deps.clock, POLL_MS)
  }
}

/** Rejects with DISK_FULL if rewriting tables could take the room that writes need. */
export async function requireRoom({ dataDirectory, snapshots }: StepsDeps): Promise<void> {
  const room = await dataDirectory?.roomToRewrite(snapshots.loaded.store.figures()?.tablesSizeBytes ?? 0)
  if (!room || room.freeBytes >= room.neededBytes) return
  const [free, needed] = [Math.floor(room.freeBytes / MIB), Math.ceil(room.neededBytes / MIB)]
  throw insiError('DISK_FULL', `its disk has ${free} MiB free, and needs ${needed} MiB`)
}

/** For proposals that are repeated until they have had their effect. */
function ignorePassing(error: InsiError): void {
  if (error.code !== 'OUTCOME_UNKNOWN' && error.code !== 'OVERLOADED') throw error
}
