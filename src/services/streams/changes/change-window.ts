// Recent changes of all tenants in log order, as applied by this node. Watchers read from here. Changes are recorded even for
// tenants without watchers, so that a watcher can switch to this node and resume.
//
// There are two separate budgets, so that unwatched changes do not displace those that are being watched:
//
//   watched     tenants that have been watched on this node  WATCH_RING_REVISIONS_MAX, WATCH_RING_BYTES_MAX
//   unwatched   all others                                    WATCH_UNWATCHED_REVISIONS_MAX, WATCH_UNWATCHED_BYTES_MAX
import { must } from '../../../base/assert.ts'
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { bufferOf } from '../../../base/bytes-map.ts'
import { Fifo } from '../../../base/fifo.ts'
import { Slabs, kept } from '../../../base/kept-bytes.ts'
import type { HeadType } from '../../../contract/collection-types.ts'
import type { WriteChange } from '../../../state/changes.ts'
import type { Space, TenantId } from '../../../state/commands/commands.ts'
import { isMarked } from '../../../state/database-keys.ts'
import type { StringVersion } from '../../../state/string-versions.ts'

/** Number of other tenants for which the node remembers only the time of their last change. */
export const WATCH_FORGOTTEN_TENANTS_MAX = 10_000

/**
 * Recent changes that a node keeps so that watches can resume: those of tenants whose keys were watched on this node, and those of all
 * other tenants.
 */
export const WATCH_RING_REVISIONS_MAX = 10_000
export const WATCH_RING_BYTES_MAX = 16 * 1024 * 1024
export const WATCH_UNWATCHED_REVISIONS_MAX = 10_000
export const WATCH_UNWATCHED_BYTES_MAX = 8 * 1024 * 1024

/** Approximate size of a change in addition to its key and value. */
const CHANGE_OVERHEAD_BYTES = 256
const SHORT_PREFIX_BYTES = 64
/** A revision with fewer changes is not worth packing. */
const PACKED_CHANGES_MIN = 8

export type WatchedSpace = Space | 'blob'

/** The value of a blob is its metadata, as JSON. */
export type WatchedChange = Omit<WriteChange, 'space' | 'type'> & { readonly space: WatchedSpace }

/** Uses one buffer for the key and the value to save memory. */
export class RecordedChange {
  readonly space: WatchedSpace
  readonly expiresAtMs: number
  readonly type: HeadType | undefined
  readonly memberCount: number
  /** Has the value of a string in pieces. */
  readonly version: StringVersion | undefined
  readonly #bytes: Buffer
  readonly #keyBytes: number
  readonly #hasValue: boolean

  constructor(
    { space, key, value, expiresAtMs, collection, version }: Omit<WatchedChange, 'tenantId' | 'revision'>,
    slabs: Slabs,
  ) {
    this.version = version
    this.type = collection?.type
    this.memberCount = collection?.memberCount ?? 0
    this.space = space
    this.expiresAtMs = expiresAtMs
    this.#keyBytes = key.length
    this.#hasValue = value !== null
    // Copy the data, because the change may share memory with a much larger buffer.
    this.#bytes = slabs.allocate(key.length + (value?.length ?? 0))
    this.#bytes.set(key, 0)
    if (value !== null) this.#bytes.set(value, key.length)
  }

  /** 0 unless it is a long string. */
  get longBytes(): number {
    return this.type === 'string' ? this.memberCount : 0
  }

  get key(): Buffer {
    return this.#bytes.subarray(0, this.#keyBytes)
  }

  /** Each watcher asks this for each change, so it compares short prefixes itself, which takes a tenth of the time of a native call. */
  hasPrefix(prefix: Buffer): boolean {
    if (prefix.length === 0) return !isMarked(this.#bytes)
    if (prefix.length > this.#keyBytes) return false
    const shortBytes = Math.min(prefix.length, SHORT_PREFIX_BYTES)
    for (let at = 0; at < shortBytes; at += 1) if (this.#bytes[at] !== prefix[at]) return false
    const [start, end] = [shortBytes, prefix.length]
    return start === end || this.#bytes.compare(prefix, start, end, start, end) === 0
  }

  /** Null if the key was deleted, expired or evicted. Throws if a version cannot be read. */
  get value(): Buffer | null {
    if (this.version !== undefined) return must(this.version.read(), 'no piece is lost')
    return this.#hasValue ? this.#bytes.subarray(this.#keyBytes) : null
  }

  get isRemoval(): boolean {
    return !this.#hasValue
  }

  get sizeBytes(): number {
    return CHANGE_OVERHEAD_BYTES + this.#bytes.length + (this.version?.sizeBytes ?? 0)
  }
}

/** The changes that one log entry made to one tenant. */
export class RecordedRevision {
  readonly tenantId: TenantId
  readonly revision: number
  sizeBytes = 0
  /** The part of that which later versions of its strings have too, and which therefore takes up no memory. */
  sharedBytes = 0
  #changes: RecordedChange[] = []
  /** While it is set, it replaces the changes. Each key has its length before it. */
  #removed: { readonly space: WatchedSpace; readonly keys: Buffer; readonly slabs: Slabs } | null = null

  constructor(tenantId: TenantId, revision: number) {
    this.tenantId = tenantId
    this.revision = revision
  }

  get changes(): RecordedChange[] {
    if (this.#removed === null) return this.#changes
    const { keys, slabs, space } = this.#removed
    this.#removed = null
    for (const reader = new ByteReader(keys); !reader.atEnd;)
      this.#changes.push(new RecordedChange({ space, key: reader.bytes32(), value: null, expiresAtMs: 0 }, slabs))
    return this.#changes
  }

  get isPacked(): boolean {
    return this.#removed !== null
  }

  /**
   * If it only removes keys, keeps them in one buffer until a watcher asks. Objects that wait in the window are only freed by a full garbage
   * collection, so two for each key would grow the heap by hundreds of MiB when a million keys expire.
   */
  pack(slabs: Slabs): void {
    const space = this.#changes[0]?.space
    if (space === undefined || !this.#changes.every((one) => one.isRemoval && one.space === space)) return
    const writer = new ByteWriter(0)
    for (const { key } of this.#changes) writer.bytes32(key)
    this.#removed = { space, keys: bufferOf(kept(writer.finish(), slabs)), slabs }
    this.#changes = []
  }
}

interface TenantChanges {
  /** All changes after this revision are available. */
  since: number
  readonly revisions: Fifo<RecordedRevision>
  /** The newest version of each string in pieces. It counts in full, because it keeps all pieces if its key is deleted. */
  readonly versions: Map<string, { readonly version: StringVersion; readonly recorded: RecordedRevision }>
  budget: Budget
}

/** Limits the total size of several tenants' changes. Holds their revisions in the order in which they will be dropped. */
class Budget {
  readonly slabs = new Slabs()
  readonly #revisionsMax: number
  readonly #bytesMax: number
  #queue = new Fifo<RecordedRevision>()
  sizeBytes = 0

  constructor(revisionsMax: number, bytesMax: number) {
    this.#revisionsMax = revisionsMax
    this.#bytesMax = bytesMax
  }

  add(recorded: RecordedRevision): void {
    this.#queue.push(recorded)
    this.sizeBytes += recorded.sizeBytes - recorded.sharedBytes
  }

  /** Removes and returns the oldest revision if the budget is exceeded. */
  takeExcess(): RecordedRevision | undefined {
    if (this.#queue.length <= this.#revisionsMax && this.sizeBytes <= this.#bytesMax) return undefined
    const oldest = this.#queue.shift()
    if (oldest !== undefined) this.sizeBytes -= oldest.sizeBytes - oldest.sharedBytes
    return oldest
  }

  /** Removes all revisions of a tenant from the budget. */
  release(tenantId: TenantId): void {
    const queue = this.#queue
    this.clear()
    for (let one = queue.shift(); one !== undefined; one = queue.shift()) if (one.tenantId !== tenantId) this.add(one)
  }

  clear(): void {
    this.#queue = new Fifo()
    this.sizeBytes = 0
  }
}

export class ChangeWindow {
  readonly #watched = new Budget(WATCH_RING_REVISIONS_MAX, WATCH_RING_BYTES_MAX)
  readonly #unwatched = new Budget(WATCH_UNWATCHED_REVISIONS_MAX, WATCH_UNWATCHED_BYTES_MAX)
  readonly #tenants = new Map<TenantId, TenantChanges>()
  /** The last revision of each unwatched tenant whose changes have all been dropped, oldest first. */
  readonly #lastChanges = new Map<TenantId, number>()
  /** The large revisions that were added since the last trim(). */
  readonly #unpacked: (readonly [RecordedRevision, Slabs])[] = []
  /** For all other tenants, every change after this revision is available. */
  #since: number

  /** `since` is the state's revision when recording starts. */
  constructor(since: number) {
    this.#since = since
  }

  /** All changes of the tenant after this revision are available. */
  since(tenantId: TenantId): number {
    return this.#tenants.get(tenantId)?.since ?? this.#lastChanges.get(tenantId) ?? this.#since
  }

  /** The available revisions of a tenant, by position. */
  revisions(tenantId: TenantId): Fifo<RecordedRevision> | undefined {
    return this.#tenants.get(tenantId)?.revisions
  }

  /** The greatest known length of a stream under this key, from the last time that it may have been missing up to `untilRevision`. */
  peakLengthOf(tenantId: TenantId, space: Space, key: Buffer, untilRevision: number): number {
    const revisions = this.revisions(tenantId) ?? new Fifo()
    let length = 0
    for (let position = revisions.endPosition - 1; position >= revisions.firstPosition; position--) {
      const recorded = revisions.at(position)
      if (recorded === undefined || recorded.isPacked) break
      const change = recorded.changes.findLast(
        (one) => one.space === space && one.hasPrefix(key) && one.key.length === key.length,
      )
      if (change === undefined) continue
      if (change.type !== 'stream' || change.memberCount === 0 || change.expiresAtMs !== 0) break
      if (recorded.revision <= untilRevision) length = Math.max(length, change.memberCount)
    }
    return length
  }

  /** Marks the tenant as watched. */
  watch(tenantId: TenantId): void {
    const tenant = this.#tenant(tenantId)
    if (tenant.budget === this.#watched) return
    this.#unwatched.release(tenantId)
    tenant.budget = this.#watched
    const { firstPosition, endPosition } = tenant.revisions
    for (let position = firstPosition; position < endPosition; position++) {
      const recorded = tenant.revisions.at(position)
      if (recorded !== undefined) this.#watched.add(recorded)
    }
  }

  /** Adds a change. The changes of a tenant must be added in log order. */
  add(change: WatchedChange): void {
    const { tenantId, revision, version } = change
    const { budget, revisions, versions } = this.#tenant(tenantId)
    let recorded = revisions.newest()
    if (recorded?.revision !== revision) {
      recorded = new RecordedRevision(tenantId, revision)
      revisions.push(recorded)
      budget.add(recorded)
    }
    const added = new RecordedChange(change, budget.slabs)
    if (recorded.changes.push(added) === PACKED_CHANGES_MIN) this.#unpacked.push([recorded, budget.slabs])
    recorded.sizeBytes += added.sizeBytes
    budget.sizeBytes += added.sizeBytes
    if (version === undefined) return
    const previous = versions.get(version.name)
    versions.set(version.name, { version, recorded })
    if (previous === undefined) return
    const sharedBytes = previous.version.sizeBytes - previous.version.keptBytes
    previous.recorded.sharedBytes += sharedBytes
    budget.sizeBytes -= sharedBytes
  }

  /** Drops the oldest revisions until both budgets are met, and packs the new ones. */
  trim(): void {
    for (const [recorded, slabs] of this.#unpacked.splice(0)) recorded.pack(slabs)
    for (const budget of [this.#watched, this.#unwatched]) {
      for (let one = budget.takeExcess(); one !== undefined; one = budget.takeExcess()) this.#drop(one)
    }
  }

  /** Call this when the tenant has been deleted permanently. */
  forget(tenantId: TenantId): void {
    this.#tenants.get(tenantId)?.budget.release(tenantId)
    this.#tenants.delete(tenantId)
    this.#lastChanges.delete(tenantId)
  }

  /** Forgets the tenant's changes up to this revision. */
  beginAfter(tenantId: TenantId, revision: number): void {
    this.forget(tenantId)
    this.#remember(tenantId, revision)
  }

  /** Drops all changes up to `revision`. */
  clear(revision: number): void {
    this.#tenants.clear()
    this.#lastChanges.clear()
    this.#watched.clear()
    this.#unwatched.clear()
    this.#since = revision
  }

  #tenant(tenantId: TenantId): TenantChanges {
    const known = this.#tenants.get(tenantId)
    if (known !== undefined) return known
    const tenant: TenantChanges = {
      since: this.since(tenantId),
      revisions: new Fifo(),
      versions: new Map(),
      budget: this.#unwatched,
    }
    this.#lastChanges.delete(tenantId)
    this.#tenants.set(tenantId, tenant)
    return tenant
  }

  /** The oldest revision in a budget is also the oldest of its tenant. */
  #drop(recorded: RecordedRevision): void {
    const { tenantId, revision } = recorded
    const tenant = this.#tenants.get(tenantId)
    if (tenant === undefined) return
    for (const { version } of recorded.isPacked ? [] : recorded.changes)
      if (version && tenant.versions.get(version.name)?.version === version) tenant.versions.delete(version.name)
    tenant.revisions.shift()
    tenant.since = revision
    if (tenant.budget === this.#watched || tenant.revisions.length > 0) return
    this.#tenants.delete(tenantId)
    this.#remember(tenantId, revision)
  }

  #remember(tenantId: TenantId, lastChange: number): void {
    this.#lastChanges.set(tenantId, lastChange)
    if (this.#lastChanges.size <= WATCH_FORGOTTEN_TENANTS_MAX) return
    for (const [oldest, revision] of this.#lastChanges) {
      this.#lastChanges.delete(oldest)
      this.#since = Math.max(this.#since, revision)
      return
    }
  }
}
