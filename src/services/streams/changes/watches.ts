// Watches on keys with a prefix: manages the watchers of this node and sends them changes.
//
// Watchers do not have their own queues. They all read from the window of recent changes, as fast as their connection allows. A watcher is
// closed if the window has dropped changes that it had not read yet. One that has read everything sleeps until a key with one of its
// prefixes changes.
import { must } from '../../../base/assert.ts'
import { expiryText } from '../../../base/clock-ahead.ts'
import { latin1Of } from '../../../base/latin1.ts'
import { encodeKey, isTextKey } from '../../../contract/encoded-key.ts'
import type { KeyEncoding } from '../../../contract/encoded-key.ts'
import { encodeValue } from '../../../contract/encoded-value.ts'
import { insiError } from '../../../contract/errors.ts'
import { STREAM_ENDS } from '../../../contract/stream-ends.ts'
import type { StreamEnd } from '../../../contract/stream-ends.ts'
import type { Change } from '../../../state/changes.ts'
import type { TenantId } from '../../../state/commands/commands.ts'
import { isMarked, nameOf } from '../../../state/database-keys.ts'
import { NotFetched, withoutWaiting } from '../../../state/fetching.ts'
import type { StateReader } from '../../../state/state-reader.ts'
import { Rounds } from '../../admission/rounds.ts'
import type { Parts } from '../../parts.ts'
import type { Caller } from '../../requests/caller.ts'
import { refusalOfStream } from '../../requests/stream-access.ts'
import { ClueIndex, startClue } from '../events/clue-index.ts'
import { EventFrame } from '../events/frame.ts'
import type { Outlet, Outlets } from '../events/outlets.ts'
import type { EventSink } from '../events/subscriber.ts'
import { KeyStreams } from '../key-streams.ts'
import { ChangeWindow } from './change-window.ts'
import type { RecordedChange, RecordedRevision, WatchedChange, WatchedSpace } from './change-window.ts'
import type { StreamSeats } from '../events/stream-seats.ts'

const SHARED_FRAMES_BYTES_MAX = 16 * 1024 * 1024

interface WatchServiceDeps extends Parts<'clock' | 'reader' | 'readGate' | 'replicator'> {
  readonly outlets: Outlets
  /** Where the watched data is. */
  readonly data: Pick<StateReader, 'appliedIndex'>
  /** Called when a watcher is closed for being too slow. */
  readonly onLimit: (tenantId: TenantId, limit: 'recentChanges') => void
}

export interface WatchRequest {
  readonly space: WatchedSpace
  /** Changes to all keys that start with one of these. */
  readonly prefixes: readonly Buffer[]
  /** Start after this revision. Null means start with the next change. */
  readonly since: number | null
  readonly keyEncoding?: KeyEncoding | null
}

interface Watcher {
  readonly tenantId: TenantId
  readonly keyUuid: string
  readonly space: WatchedSpace
  readonly prefixes: readonly Buffer[]
  readonly keyEncoding: KeyEncoding | null
  readonly outlet: Outlet
  /** The newest revision that has been checked for this watcher. */
  revision: number
  /** The next revision's position in the window. */
  position: number
  /** The last revision whose strings were fetched from the disk for it. */
  fetchedRevision?: number
}

/** The watchers of a tenant. */
interface Audience {
  readonly all: Set<Watcher>
  /** The others sleep. Their revision and position are out of date, but nothing after those is for them. */
  readonly awake: Set<Watcher>
  readonly byPrefix: ClueIndex<Watcher>
}

interface SharedFrame {
  readonly changes: readonly RecordedChange[]
  readonly keyEncoding: KeyEncoding | null
  readonly frame: EventFrame
}

/** Permission to open a connection. Either attach() or cancel() must be called, exactly once. */
export interface WatchReservation {
  attach(sink: EventSink): { close(end: StreamEnd): void; caughtUpTo(): number | null }
  cancel(): void
}

export class WatchService {
  readonly #deps: WatchServiceDeps
  readonly #window: ChangeWindow
  /** The frames of each revision, shared by all watchers that receive the same changes at the same time. */
  readonly #frames = new Map<RecordedRevision, SharedFrame[]>()
  #framesBytes = 0
  readonly #byKey = new KeyStreams<Watcher>()
  readonly #audiences = new Map<TenantId, Audience>()
  /** Watchers that have not yet been checked for the newest changes. */
  readonly #due = new Set<Watcher>()
  readonly #rounds: Rounds<TenantId>
  readonly #seats: StreamSeats
  /** All changes up to this revision are in the window. */
  #seenIndex: number
  /**
   * Tenants whose data was replaced without a new revision, as in the cache. Positions from before and after that are the same, so they all
   * end with the next revision. The removal of the replaced entries is one.
   */
  readonly #replaced = new Set<TenantId>()
  #isStopping = false
  /** Number of watchers. */
  count = 0

  constructor(deps: WatchServiceDeps, seats: StreamSeats) {
    this.#deps = deps
    this.#seats = seats
    this.#rounds = new Rounds(deps.clock)
    this.#seenIndex = deps.data.appliedIndex
    this.#window = new ChangeWindow(this.#seenIndex)
  }

  readonly peakLengthOf: ChangeWindow['peakLengthOf'] = (...place) => this.#window.peakLengthOf(...place)

  /** Ends the tenant's oldest watcher, because another tenant needs its seat. Returns false if there is none. */
  endOldest(tenantId: TenantId): boolean {
    const [oldest] = this.#audiences.get(tenantId)?.all ?? []
    oldest?.outlet.close(STREAM_ENDS.seatNeeded)
    return oldest !== undefined
  }

  /**
   * Reserves a seat for a watcher. Rejects with WATCH_TOO_OLD if the changes since `since` are no longer available on this node, with
   * INVALID_PARAMETER if `since` is newer than the newest write, with TOO_MANY_CONNECTIONS or NODE_STOPPING, or with any error that a
   * read can return.
   */
  async admit(caller: Caller, request: WatchRequest): Promise<WatchReservation> {
    if (this.#isStopping) throw insiError('NODE_STOPPING')
    const { tenantId } = caller
    this.#seats.check(tenantId)
    const revision = await this.#startOf(caller, request)
    this.#seats.take(tenantId)
    return {
      attach: (sink) => this.#attach(caller, request, revision, sink),
      cancel: () => this.#seats.release(tenantId),
    }
  }

  onApplied(changes: readonly Change[]): void {
    const touched = new Set<Audience>()
    const split = new Set<TenantId>()
    if (this.#replaced.size > 0 && this.#deps.data.appliedIndex > this.#seenIndex) {
      for (const tenantId of this.#replaced) split.add(tenantId)
      this.#replaced.clear()
    }
    for (const change of changes) {
      if (change.type === 'write' || change.type === 'blob') {
        const audience = this.#audiences.get(change.tenantId)
        if (audience !== undefined) {
          touched.add(audience)
          this.#rouse(audience, change)
        }
        this.#window.add(change.type === 'write' ? change : watchedBlob(change))
      } else if (change.type === 'key-deleted') this.#onKeyDeleted(change)
      else if (change.type === 'entity-restored') this.#onRestored(change)
      else if (change.type === 'split') split.add(change.tenantId)
      else if (change.type === 'installed') this.#onInstalled(change.index)
    }
    this.#seenIndex = this.#deps.data.appliedIndex
    for (const tenantId of split) {
      this.#window.beginAfter(tenantId, this.#seenIndex)
      this.#close(tenantId, STREAM_ENDS.changesLost)
    }
    for (const { awake } of touched) this.#wake(awake).run()
    this.#window.trim()
  }

  /** Call this before the change is added to the window. */
  #rouse(
    { all, awake, byPrefix }: Audience,
    { tenantId, key, revision }: Pick<WatchedChange, 'tenantId' | 'key' | 'revision'>,
  ): void {
    if (awake.size === all.size) return
    // The newest revision may be the one of this change.
    const position = (this.#window.revisions(tenantId)?.endPosition ?? 0) - 1
    for (const watcher of byPrefix.find(latin1Of(key))) {
      if (awake.has(watcher)) continue
      awake.add(watcher)
      watcher.position = position
      watcher.revision = Math.max(watcher.revision, revision - 1)
    }
  }

  /** These watchers get their changes when the rounds run. */
  #wake(watchers: Iterable<Watcher>): Rounds<TenantId> {
    for (const watcher of watchers) {
      if (this.#due.has(watcher)) continue
      this.#due.add(watcher)
      this.#rounds.add(watcher.tenantId, () => {
        const hasMore = this.#step(watcher)
        if (!hasMore) this.#due.delete(watcher)
        // Watchers that are still waiting for their turn need the same frames again.
        if (this.#due.size === 0 || this.#framesBytes >= SHARED_FRAMES_BYTES_MAX) this.#forgetFrames()
        return !hasMore
      })
    }
    return this.#rounds
  }

  /** The changes of the cache continue elsewhere. */
  loseCache(): void {
    this.#closeAll(STREAM_ENDS.changesLost, ({ space }) => space === 'cache')
  }

  /** Rejects new watchers and closes the existing ones. */
  stop(): void {
    this.#isStopping = true
    this.#closeAll(STREAM_ENDS.stopping)
  }

  /** The revision after which the watch starts. */
  async #startOf(caller: Caller, { since, space }: WatchRequest): Promise<number> {
    const { tenantId } = caller
    await this.#deps.readGate.enter(caller, 'linearizable', [space === 'blob' ? 'value' : space])
    this.#window.watch(tenantId)
    const { appliedIndex } = this.#deps.data
    const revision = since ?? appliedIndex
    // Otherwise the watcher would silently miss all changes up to that revision.
    if (revision > appliedIndex) {
      throw insiError('INVALID_PARAMETER', `Invalid since parameter: the newest revision is ${appliedIndex}`, {
        since: revision,
      })
    }
    const oldest = this.#window.since(tenantId)
    if (revision >= oldest) return revision
    const message = `Changes since revision ${revision} are no longer available, only those since revision ${oldest}`
    throw insiError('WATCH_TOO_OLD', message, { oldest, since: revision })
  }

  #attach(caller: Caller, { keyEncoding = null, prefixes, space }: WatchRequest, revision: number, sink: EventSink) {
    const { tenantId, presentedKeyUuid: keyUuid } = caller
    const audience = this.#audiences.get(tenantId) ?? {
      all: new Set(),
      awake: new Set(),
      byPrefix: new ClueIndex(),
    }
    this.#audiences.set(tenantId, audience)
    const outlet = this.#deps.outlets.open(tenantId, sink, {
      onRoom: () => this.#isBehind(watcher) && this.#wake([watcher]).run(),
      onEnd: () => this.#remove(watcher, audience),
    })
    const watcher: Watcher = { tenantId, keyUuid, space, prefixes, keyEncoding, outlet, revision, position: 0 }
    audience.all.add(watcher)
    this.#byKey.add(keyUuid, watcher)
    audience.awake.add(watcher)
    for (const prefix of prefixes) audience.byPrefix.add(startClue(latin1Of(prefix)), watcher)
    this.count += 1
    // Tell the client where the watch starts before there are any changes.
    outlet.send(frameOf(revision, [], null, 0))
    const end = this.#isStopping ? STREAM_ENDS.stopping : refusalOfStream(this.#deps.reader, caller)
    if (end === null) this.#wake([watcher]).run()
    else outlet.close(end)
    return { close: (end: StreamEnd) => outlet.close(end), caughtUpTo: () => this.#caughtUpTo(watcher) }
  }

  /** The newest revision up to which a watcher has received all changes. Null if some are still waiting. */
  #caughtUpTo(watcher: Watcher): number | null {
    if (!watcher.outlet.isOpen || this.#isBehind(watcher) || watcher.outlet.sizeBytes > 0) return null
    watcher.revision = Math.max(watcher.revision, this.#seenIndex)
    return watcher.revision
  }

  #isBehind(watcher: Watcher): boolean {
    return this.#isAwake(watcher) && watcher.position < (this.#window.revisions(watcher.tenantId)?.endPosition ?? 0)
  }

  #isAwake(watcher: Watcher): boolean {
    return this.#audiences.get(watcher.tenantId)?.awake.has(watcher) === true
  }

  /** Sends one revision. Returns whether the watcher needs another step. If it has to wait for its outlet or the disk, that wakes it. */
  #step(watcher: Watcher): boolean {
    const { tenantId, outlet, prefixes, space } = watcher
    if (!this.#isAwake(watcher)) return false
    if (this.#window.since(tenantId) > watcher.revision) {
      this.#deps.onLimit(tenantId, 'recentChanges')
      outlet.close(STREAM_ENDS.changesLost)
      return false
    }
    const revisions = this.#window.revisions(tenantId)
    watcher.position = Math.max(watcher.position, revisions?.firstPosition ?? 0)
    while ((revisions?.at(watcher.position)?.revision ?? Infinity) <= watcher.revision) watcher.position += 1
    const recorded = revisions?.at(watcher.position)
    if (recorded !== undefined) {
      if (!outlet.hasRoom) return false
      const wanted = recorded.changes.filter(
        (change) => change.space === space && prefixes.some((prefix) => change.hasPrefix(prefix)),
      )
      if (wanted.length > 0 && outlet.mustWait(recorded.sizeBytes)) return false
      const frame = wanted.length > 0 ? this.#frameFor(watcher, recorded, wanted) : undefined
      if (frame === 'fetching') return false
      watcher.position += 1
      watcher.revision = recorded.revision
      if (frame === 'lost') outlet.close(STREAM_ENDS.changesLost)
      else if (frame !== undefined) outlet.send(frame)
    }
    if (this.#isBehind(watcher)) return true
    this.#audiences.get(tenantId)?.awake.delete(watcher)
    return false
  }

  #forgetFrames(): void {
    this.#frames.clear()
    this.#framesBytes = 0
  }

  /** The frame cannot be created if the pieces of a string are damaged, or if a snapshot is replacing them. */
  #frameFor(watcher: Watcher, recorded: RecordedRevision, changes: readonly RecordedChange[]) {
    const create = (): EventFrame => this.#sharedFrame(recorded, changes, watcher)
    if (changes.every(({ version }) => version === undefined)) return create()
    try {
      return watcher.fetchedRevision === recorded.revision ? create() : withoutWaiting(create, undefined)
    } catch (error) {
      if (!(error instanceof NotFetched)) return 'lost'
      void this.#fetch(watcher, recorded.revision, changes)
      return 'fetching'
    }
  }

  async #fetch(watcher: Watcher, revision: number, changes: readonly RecordedChange[]): Promise<void> {
    const coldReads = must(this.#deps.reader.coldReads, 'only a cold store asks for a fetch')
    await Promise.all(changes.flatMap(({ version }) => version?.fetch(coldReads, watcher.tenantId) ?? []))
    watcher.fetchedRevision = Math.max(watcher.fetchedRevision ?? 0, revision)
    // The others that have waited for it can then share its frame.
    this.#wake([watcher]).runLater()
  }

  #sharedFrame(recorded: RecordedRevision, changes: readonly RecordedChange[], { keyEncoding }: Watcher): EventFrame {
    const frames = this.#frames.get(recorded) ?? []
    const known = frames.find(
      (shared) =>
        shared.keyEncoding === keyEncoding &&
        shared.changes.length === changes.length &&
        shared.changes.every((one, at) => one === changes[at]),
    )
    if (known !== undefined) return known.frame
    const frame = frameOf(recorded.revision, changes, keyEncoding, this.#deps.replicator.clockAheadMs)
    this.#framesBytes += frame.json.length
    this.#frames.set(recorded, [...frames, { changes, keyEncoding, frame }])
    return frame
  }

  #onKeyDeleted({ tenantId, isWholeTenant, keyUuid }: Extract<Change, { readonly type: 'key-deleted' }>): void {
    if (isWholeTenant || keyUuid === null) this.#close(tenantId, STREAM_ENDS.keyDeleted)
    else for (const { outlet } of this.#byKey.of(keyUuid)) outlet.close(STREAM_ENDS.keyDeleted)
    if (isWholeTenant) this.#window.forget(tenantId)
  }

  /** The window has no changes to the restored data, and must not offer changes to the old data. */
  #onRestored({ tenantId, replacedId }: Extract<Change, { readonly type: 'entity-restored' }>): void {
    this.#window.beginAfter(tenantId, this.#deps.data.appliedIndex)
    if (replacedId === null) return
    if (this.#deps.data.appliedIndex === this.#seenIndex) this.#replaced.add(tenantId)
    this.#close(replacedId, STREAM_ENDS.changesLost)
    this.#window.forget(replacedId)
  }

  #onInstalled(index: number): void {
    this.#window.clear(index)
    this.#closeAll(STREAM_ENDS.changesLost)
  }

  #closeAll(end: StreamEnd, isMeant?: (watcher: Watcher) => boolean): void {
    for (const tenantId of this.#audiences.keys()) this.#close(tenantId, end, isMeant)
  }

  #close(tenantId: TenantId, end: StreamEnd, isMeant: (watcher: Watcher) => boolean = () => true): void {
    for (const watcher of this.#audiences.get(tenantId)?.all ?? []) if (isMeant(watcher)) watcher.outlet.close(end)
  }

  #remove(watcher: Watcher, { all, awake, byPrefix }: Audience): void {
    all.delete(watcher)
    this.#byKey.delete(watcher.keyUuid, watcher)
    awake.delete(watcher)
    for (const prefix of watcher.prefixes) byPrefix.delete(startClue(latin1Of(prefix)), watcher)
    this.count -= 1
    if (all.size === 0) this.#audiences.delete(watcher.tenantId)
    this.#seats.release(watcher.tenantId)
  }
}

function watchedBlob({ blob, tenantId, key, revision }: Extract<Change, { readonly type: 'blob' }>): WatchedChange {
  const metadata =
    blob === null
      ? { size: null }
      : { size: blob.sizeBytes, type: blob.contentType, uploaded_at: new Date(blob.uploadedAtMs) }
  return { space: 'blob', tenantId, key, revision, value: Buffer.from(JSON.stringify(metadata)), expiresAtMs: 0 }
}

/** The changes of one revision can be too large for a string in the heap. */
function frameOf(
  revision: number,
  changes: readonly RecordedChange[],
  keyEncoding: KeyEncoding | null,
  clockAheadMs: number,
): EventFrame {
  const parts = changes.map((change, at) =>
    Buffer.from(`${at === 0 ? '' : ','}${changeJson(change, keyEncoding, clockAheadMs)}`),
  )
  const head = Buffer.from(`{"revision":${revision},"changes":[`)
  return new EventFrame(revision, Buffer.concat([head, ...parts, Buffer.from(']}')]))
}

function changeJson(
  { key, value, expiresAtMs, longBytes, space, type }: RecordedChange,
  keyEncoding: KeyEncoding | null,
  clockAheadMs: number,
): string {
  if (space === 'blob') return `{"key":${JSON.stringify(String(key))},${String(value).slice(1)}`
  const name = nameOf(key)
  const isExact = keyEncoding !== null || !isMarked(key) || isTextKey(name)
  const keyJson = isExact
    ? JSON.stringify(encodeKey(name, keyEncoding))
    : `"${encodeKey(name, 'base64')}","key_encoding":"base64"`
  if (value === null) return `{"key":${keyJson},"value":null}`
  const expiryJson = expiresAtMs === 0 ? 'null' : `"${expiryText(expiresAtMs, clockAheadMs)}"`
  const { text, encoding } = encodeValue(value)
  const typeJson = type === undefined ? '' : `,"type":"${type}"`
  const sizeJson = longBytes === 0 ? '' : `,"size_bytes":${longBytes}`
  const encodingJson = encoding === undefined ? '' : `,"encoding":"${encoding}"`
  return `{"key":${keyJson},"value":${JSON.stringify(text)}${encodingJson}${typeJson}${sizeJson},"expires_at":${expiryJson}}`
}
