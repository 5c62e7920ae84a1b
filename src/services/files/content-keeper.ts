// Keeps this node's files in sync with the blobs in the state. It follows changes as they are applied, and finds missed ones, for example
// after a crash, by comparing all files with the state.
import { createHash } from 'node:crypto'
import type { Timer } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { insiError } from '../../contract/errors.ts'
import { BLOB_COMMIT_MS_MAX } from '../../contract/limits.ts'
import type { Change } from '../../state/changes.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { StoredBlob } from '../../state/state-reader.ts'
import { allBlobs, isCurrent, contentNameOf } from './blob-storage.ts'
import type { BlobNode } from './blob-storage.ts'
import type { ContentRepair } from './content-repair.ts'

/** How often a node looks for content that it no longer needs to keep, and how often it compares all files with the state. */
const BLOB_UPKEEP_INTERVAL_MS = 2_000
const BLOB_SWEEP_INTERVAL_MS = 24 * 60 * 60 * 1000
const BLOB_SWEEP_RETRY_MS = 10_000
/** How long the key of a deleted blob stays reserved, unless the client asks to overwrite it. Existing clients expect this delay. */
export const BLOB_KEY_RESERVED_MS = 10_000
const RESERVED_BLOB_KEYS_MAX = 10_000
/** Maximum number of content IDs to check for blobs at a time. */
const CANDIDATES_MAX = 100_000
/** Maximum size of changes waiting for the disk. Beyond it, all files are compared later. */
const WAITING_BYTES_MAX = 8 * 1024 * 1024
const CHANGE_BYTES = 256
/** The pause after a search for unclaimed content, as a multiple of the search's duration. */
const REMOVAL_PAUSE_FACTOR = 20
/** Content that has been missing for less than this is probably arriving. */
const ARRIVAL_MS = 5_000
const REMOVAL_DELAY_MS = 60_000

export interface ContentKeeperDeps extends BlobNode {
  readonly repair: ContentRepair
}

export class ContentKeeper {
  readonly #deps: ContentKeeperDeps
  /** Complete content without a blob, and the time until which a command may still need it. */
  readonly #unclaimed = new Map<string, number>()
  /** Monotonic time at which the blobs of these keys were deleted. */
  readonly #deletions = new RecentMap<string, number>(RESERVED_BLOB_KEYS_MAX)
  /** File operations run one at a time. */
  #work: Promise<void> = Promise.resolve()
  #waitingBytes = 0
  #timer: Timer | undefined
  #isUpkeepDue = false
  /** Monotonic time until which missing content counts as recent. Extended while nothing is missing. */
  #completeUntilMs = Number.NEGATIVE_INFINITY
  #isCompared = false
  /** Monotonic time of the next comparison of all files with the state. */
  #sweepAtMs = Number.NEGATIVE_INFINITY
  /** False if this object may have missed new blobs. In that case, nothing may be removed. */
  #isUpToDate = false
  #isStopped = false
  /** With the tenant whose content each of them keeps. Undefined for all. */
  readonly #pins = new Map<() => void, TenantId | undefined>()
  /** Whether pins prevent the removal of any content. */
  #isKeeping = false
  /** Monotonic time of the next removal of unclaimed content. */
  #removeAtMs = Number.NEGATIVE_INFINITY
  /** Old content that the archive of the log may still need, the earliest monotonic time of its removal, and an index after its last use. */
  readonly #delayed = new Map<string, { readonly atMs: number; readonly index: number; readonly tenantId: TenantId }>()
  #delaysUntilMs = Number.NEGATIVE_INFINITY
  /** The last entry that the archiver has stored, and the monotonic time until which it counts as working. */
  #archiver = { through: 0, untilMs: Number.NEGATIVE_INFINITY }

  constructor(deps: ContentKeeperDeps) {
    this.#deps = deps
    deps.repair.onObtained = (tenantId, blob) => this.#showObtained(tenantId, blob)
    deps.repair.onMore = () => {
      this.#isCompared = false
      this.#sweepAtMs = Number.NEGATIVE_INFINITY
    }
  }

  /** Whether this node has the content of all blobs, except for recent ones and those that no node has anymore. */
  get hasAllContent(): boolean {
    const { clock, repair } = this.#deps
    if (this.#isCompared && repair.availableCount === 0) this.#completeUntilMs = clock.monotonicMs() + ARRIVAL_MS
    return clock.monotonicMs() < this.#completeUntilMs
  }

  start(): void {
    this.#upkeep()
    this.#timer = this.#deps.clock.every(BLOB_UPKEEP_INTERVAL_MS, () => this.#upkeep(), { unref: true })
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    await this.#work
  }

  onApplied(changes: readonly Change[]): void {
    for (const change of changes) {
      if (change.type === 'installed') this.#missedChanges()
      if (change.type !== 'blob') continue
      const place = placeOf(change.tenantId, change.key)
      if (change.contentId === null) {
        if (change.previousId !== null) this.#deletions.set(place, this.#deps.clock.monotonicMs())
      } else {
        this.#deletions.delete(place)
        this.#unclaimed.delete(contentNameOf(change.contentId))
        this.#delayed.delete(contentNameOf(change.contentId))
      }
      if (this.#waitingBytes >= WAITING_BYTES_MAX) this.#missedChanges()
      else this.#follow(change)
    }
  }

  /** True if this process saw the key's blob being deleted a moment ago. */
  isReserved(tenantId: TenantId, key: Uint8Array): boolean {
    const deletedAtMs = this.#deletions.get(placeOf(tenantId, key))
    return deletedAtMs !== undefined && this.#deps.clock.monotonicMs() < deletedAtMs + BLOB_KEY_RESERVED_MS
  }

  /** Keeps content that has no blob yet until the state's time is after `untilMs`. */
  hold(contentId: string, untilMs: number): void {
    this.#unclaimed.set(contentId, untilMs)
  }

  /** Whether the content has no blob yet, as far as this node knows. */
  isUnclaimed(contentId: string): boolean {
    return this.#unclaimed.has(contentId)
  }

  /** Changes when a hold ends, unless the content is now a blob. */
  release(contentId: string, untilMs: number): void {
    if (this.#unclaimed.has(contentId)) this.#unclaimed.set(contentId, untilMs)
  }

  /** Removes content that no command will need. */
  drop(contentId: string): void {
    if (this.#unclaimed.delete(contentId)) this.#do(async () => void (await this.#deps.files.remove(contentId)))
  }

  /**
   * Keeps the content of deleted and replaced blobs, of one tenant or of all, until the returned function is called. If disk space runs
   * low, `onShort` is called and should make sure that the content is released soon.
   */
  pin(onShort: () => void, tenantId?: TenantId): () => void {
    // Each call needs its own entry, even with the same function.
    const pin = (): void => onShort()
    this.#pins.set(pin, tenantId)
    return () => void this.#pins.delete(pin)
  }

  /** For the next minute, the content of deleted and replaced blobs is kept for a minute, unless disk space runs low. */
  delayRemovals(): void {
    this.#delaysUntilMs = Math.max(this.#delaysUntilMs, this.#deps.clock.monotonicMs() + REMOVAL_DELAY_MS)
  }

  /** For `durationMs`, removals are delayed, and also wait until the archiver has stored the log up to them. */
  awaitArchiver(through: number, durationMs: number): void {
    this.#delaysUntilMs = this.#deps.clock.monotonicMs() + durationMs
    this.#archiver = { through, untilMs: this.#delaysUntilMs }
  }

  /** The content that no blob has and that waits for its removal. `on the disk` first compares all files with the state. */
  unused(which: 'known' | 'on the disk'): Promise<Set<string>> {
    const found = this.#work.then(async () => {
      if (this.#isStopped) throw insiError('NODE_STOPPING')
      if (which === 'on the disk') {
        await this.#sweep()
        if (!this.#isUpToDate) throw insiError('MEMBER_NOT_READY', 'its files changed faster than it could check them')
      }
      const ending = [...this.#unclaimed].flatMap(([contentId, untilMs]) => (untilMs < Infinity ? contentId : []))
      return new Set([...this.#delayed.keys(), ...ending])
    })
    this.#do(async () => void (await found))
    return found
  }

  #missedChanges(): void {
    this.#isUpToDate = false
    this.#isCompared = false
    this.#completeUntilMs = Number.NEGATIVE_INFINITY
    this.#sweepAtMs = Number.NEGATIVE_INFINITY
  }

  #follow({ contentId, tenantId, key, previousId, scopeUuid }: Extract<Change, { type: 'blob' }>): void {
    const { files, repair } = this.#deps
    const sizeBytes = key.length + CHANGE_BYTES
    this.#waitingBytes += sizeBytes
    this.#do(async () => {
      this.#waitingBytes -= sizeBytes
      repair.forget(tenantId, key)
      if (contentId === null || !(await this.#show(contentId, scopeUuid, key))) {
        await files.hide(this.#scopeOf(scopeUuid), key)
        if (contentId !== null) repair.want(tenantId, key)
      }
      if (previousId === null || (contentId !== null && contentNameOf(previousId) === contentNameOf(contentId))) return
      await this.#removeOld(previousId, tenantId)
    })
  }

  /** Removes the content of a deleted or replaced blob, unless a backup or an export may still need it. */
  async #removeOld(contentId: Uint8Array, tenantId: TenantId): Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs()
    if (nowMs < this.#delaysUntilMs && this.#delayed.size < CANDIDATES_MAX)
      this.#delayed.set(contentNameOf(contentId), {
        atMs: nowMs + REMOVAL_DELAY_MS,
        index: this.#deps.reader.appliedIndex,
        tenantId,
      })
    else await this.#removeUnlessPinned(contentNameOf(contentId), tenantId)
  }

  async #removeUnlessPinned(contentId: string, tenantId: TenantId): Promise<void> {
    if (this.#pins.values().some((owner) => (owner ?? tenantId) === tenantId)) {
      this.#unclaimed.set(contentId, 0)
      this.#isKeeping = true
    } else await this.#deps.files.remove(contentId)
  }

  /** The blob may have changed while its content was being copied. */
  #showObtained(tenantId: TenantId, blob: StoredBlob): void {
    const { clock, reader } = this.#deps
    this.#do(async () => {
      // If it was moved, its content is still in use. Only a search of all blobs can tell.
      if (!isCurrent(reader, tenantId, blob)) {
        const delayMs = this.#delaysUntilMs - clock.monotonicMs()
        this.hold(contentNameOf(blob.contentId), delayMs > 0 ? clock.nowMs() + Math.max(delayMs, REMOVAL_DELAY_MS) : 0)
      } else await this.#show(blob.contentId, reader.tenant(tenantId)?.scopeUuid ?? '', blob.key)
    })
  }

  #upkeep(): void {
    if (this.#isUpkeepDue) return
    this.#isUpkeepDue = true
    this.#do(async () => {
      this.#isUpkeepDue = false
      const { clock, replicator } = this.#deps
      for (const [contentId, { atMs, index, tenantId }] of this.#delayed) {
        const { through, untilMs } = this.#archiver
        const dueMs = index > through ? Math.max(atMs, untilMs) : atMs
        if (clock.monotonicMs() < dueMs && replicator.status().diskRoom === 'ample') break
        this.#delayed.delete(contentId)
        await this.#removeUnlessPinned(contentId, tenantId)
      }
      this.#isKeeping &&= this.#pins.size > 0
      if (this.#isKeeping && replicator.status().diskRoom !== 'ample')
        for (const onShort of this.#pins.keys()) onShort()
      if (clock.monotonicMs() >= this.#sweepAtMs) await this.#sweep()
      await this.#removeUnclaimed()
    })
  }

  /** Removes expired content. Commands that still need it are rejected. */
  async #removeUnclaimed(): Promise<void> {
    const { clock, files, proposer, reader, replicator } = this.#deps
    const startedMs = clock.monotonicMs()
    const nowMs = clock.nowMs()
    if (this.#pins.size > 0) {
      this.#isKeeping ||= [...this.#unclaimed.values()].some((untilMs) => untilMs < nowMs)
      return
    }
    if (startedMs < this.#removeAtMs) return
    const due = [...this.#unclaimed].filter(([, untilMs]) => untilMs < nowMs)
    if (due.length === 0) return
    if (due.some(([, untilMs]) => reader.timeMs <= untilMs)) await proposer.writeBarrier()
    // Check all blobs again, because removing a blob's content would be worse than keeping too much.
    for await (const { blob } of allBlobs(this.#deps.reader)) this.#unclaimed.delete(contentNameOf(blob.contentId))
    const endedMs = clock.monotonicMs()
    this.#removeAtMs = endedMs + REMOVAL_PAUSE_FACTOR * (endedMs - startedMs)
    // The search misses a blob that is moved in the meantime. After this, onApplied() has seen it.
    await replicator.readBarrier()
    let hasDeadNames = false
    for (const [contentId, untilMs] of due) {
      if (!this.#isUpToDate || this.#isStopped) return
      if (this.#unclaimed.get(contentId) !== untilMs || reader.timeMs <= untilMs) continue
      this.#unclaimed.delete(contentId)
      hasDeadNames = (await files.remove(contentId)) || hasDeadNames
    }
    if (hasDeadNames) await files.removeDeadNames()
  }

  async #sweep(): Promise<void> {
    const { clock, files, repair, replicator } = this.#deps
    // After this, the state has all blobs whose uploads have ended, and the node has the cluster's time.
    await replicator.readBarrier()
    this.#sweepAtMs = clock.monotonicMs() + BLOB_SWEEP_RETRY_MS
    this.#isUpToDate = true
    let candidates: string[] = []
    for await (const contentId of files.contentIds()) {
      if (!this.#unclaimed.has(contentId) && !this.#delayed.has(contentId)) candidates.push(contentId)
      if (candidates.length < CANDIDATES_MAX) continue
      await this.#findUnclaimed(candidates)
      candidates = []
    }
    await this.#findUnclaimed(candidates)
    for await (const { blob, tenantId, scopeUuid } of allBlobs(this.#deps.reader)) {
      if (!(await this.#show(blob.contentId, scopeUuid, blob.key))) repair.want(tenantId, blob.key)
    }
    await files.removeDeadNames()
    if (!this.#isUpToDate) return
    this.#isCompared = true
    this.#sweepAtMs = clock.monotonicMs() + BLOB_SWEEP_INTERVAL_MS
  }

  /** Content counts as unclaimed until its blob is found, so that blobs created in the meantime are not missed. */
  async #findUnclaimed(contentIds: readonly string[]): Promise<void> {
    // Not infinity, which hold() uses for an upload that has just ended.
    const unknownMs = Number.MAX_VALUE
    for (const contentId of contentIds) if (!this.#unclaimed.has(contentId)) this.#unclaimed.set(contentId, unknownMs)
    let isComplete = false
    try {
      for await (const { blob } of allBlobs(this.#deps.reader)) this.#unclaimed.delete(contentNameOf(blob.contentId))
      isComplete = this.#isUpToDate && !this.#isStopped
    } finally {
      const untilMs = this.#deps.clock.nowMs() + BLOB_COMMIT_MS_MAX
      for (const contentId of contentIds) {
        if (this.#unclaimed.get(contentId) !== unknownMs) continue
        if (isComplete) this.#unclaimed.set(contentId, untilMs)
        else this.#unclaimed.delete(contentId)
      }
    }
  }

  /** Resolves with false if this node does not have the content. The names are only for people and tools, so errors are not fatal. */
  async #show(contentId: Uint8Array, scopeUuid: string, key: Uint8Array): Promise<boolean> {
    const { files, log } = this.#deps
    try {
      return await files.show(contentNameOf(contentId), this.#scopeOf(scopeUuid), key)
    } catch (error) {
      log.warn({ reason: messageOf(error) }, "could not create a blob's named file")
      return true
    }
  }

  #scopeOf(scopeUuid: string): string {
    return scopeUuid === '' ? this.#deps.rootPrefix : scopeUuid
  }

  #do(work: () => Promise<void>): void {
    this.#work = this.#work.then(async () => {
      if (this.#isStopped) return
      try {
        await work()
      } catch (error) {
        this.#deps.log.info({ reason: messageOf(error) }, 'could not update blob files, will retry later')
      }
    })
  }
}

/** A hash, because many long keys would need too much memory. */
function placeOf(tenantId: TenantId, key: Uint8Array): string {
  return `${tenantId} ${createHash('sha256').update(key).digest('base64')}`
}
