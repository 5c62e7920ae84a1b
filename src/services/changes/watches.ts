// Watches on keys with a prefix: manages the watchers of this node and sends them changes.
//
// Watchers do not have their own queues. They all read from the window of recent changes, as fast as their connection allows. A watcher is
// closed if the window has dropped changes that it had not read yet. One that has read everything sleeps until a key with one of its
// prefixes changes.
import { latin1Of } from '../../base/latin1.ts'
import { encodeKey, isTextKey } from '../../contract/encoded-key.ts'
import type { KeyEncoding } from '../../contract/encoded-key.ts'
import { encodeValue } from '../../contract/encoded-value.ts'
import { insiError } from '../../contract/errors.ts'
import { SUBSCRIBER_IN_FLIGHT_BYTES_MAX } from '../../contract/limits.ts'
import { STREAM_ENDS } from '../../contract/stream-ends.ts'
import type { StreamEnd } from '../../contract/stream-ends.ts'
import type { Change } from '../../state/changes.ts'
import type { EntityId } from '../../state/commands/commands.ts'
import { isMarked, nameOf } from '../../state/database-keys.ts'
import type { StateReader } from '../../state/state-reader.ts'
import type { Caller } from '../core/caller.ts'
import { ClueIndex, startClue } from '../events/clue-index.ts'
import { EventFrame, FramesInFlight, UnsentFrames } from '../events/frame.ts'
import type { EventSink } from '../events/subscriber.ts'
import type { Parts } from '../core/parts.ts'
import { ChangeWindow } from './change-window.ts'
import type { RecordedChange, RecordedRevision, WatchedChange, WatchedSpace } from './change-window.ts'
import { refusalOfStream } from '../events/stream-access.ts'
import type { StreamSeats } from '../events/stream-seats.ts'

/** Unsent bytes for all watchers of an entity together. One change can be very large, and each watcher can want a different part of it. */
export const WATCH_UNSENT_BYTES_PER_ENTITY_MAX = 16 * 1024 * 1024

/** How long an entity's watchers receive changes before everyone else gets a turn. */
const TURN_MS = 2
const SHARED_FRAMES_BYTES_MAX = 16 * 1024 * 1024

interface WatchServiceDeps extends Parts<'clock' | 'memory' | 'reader' | 'readGate'> {
  /** Where the watched data is. */
  readonly data: Pick<StateReader, 'appliedIndex'>
  /** Called when a watcher is closed for being too slow. */
  readonly onLimit: (entityId: EntityId, limit: 'recentChanges') => void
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
  readonly entityId: EntityId
  readonly keyUuid: string
  readonly space: WatchedSpace
  readonly prefixes: readonly Buffer[]
  readonly keyEncoding: KeyEncoding | null
  readonly sink: EventSink
  /** The newest revision that has been checked for this watcher. */
  revision: number
  /** The next revision's position in the window. */
  position: number
  /** What the connection has not sent yet, oldest first. */
  readonly inFlight: FramesInFlight
  isOpen: boolean
}

/** The watchers of an entity. */
interface Audience {
  readonly all: Set<Watcher>
  /** The others sleep. Their revision and position are out of date, but nothing after those is for them. */
  readonly awake: Set<Watcher>
  readonly byPrefix: ClueIndex<Watcher>
  readonly unsent: UnsentFrames
}

interface SharedFrame {
  readonly changes: readonly RecordedChange[]
  readonly keyEncoding: KeyEncoding | null
  readonly frame: EventFrame
}

/** Permission to open a connection. Either attach() or cancel() must be called, exactly once. */
export interface WatchAdmission {
  attach(sink: EventSink): { close(end: StreamEnd): void; caughtUpTo(): number | null }
  cancel(): void
}

export class WatchService {
  readonly #deps: WatchServiceDeps
  readonly #window: ChangeWindow
  /** The frames of each revision, shared by all watchers that receive the same changes at the same time. */
  readonly #frames = new Map<RecordedRevision, SharedFrame[]>()
  #framesBytes = 0
  readonly #audiences = new Map<EntityId, Audience>()
  /** Watchers that have not yet been checked for the newest changes, by entity. The first has waited the longest. */
  readonly #due = new Map<EntityId, Set<Watcher>>()
  /** Entities with watchers that wait until others have received their changes. */
  readonly #crowded = new Set<EntityId>()
  readonly #seats: StreamSeats
  /** All changes up to this revision are in the window. */
  #seenIndex: number
  #isStopping = false
  /** Number of watchers. */
  count = 0

  constructor(deps: WatchServiceDeps, seats: StreamSeats) {
    this.#deps = deps
    this.#seats = seats
    this.#seenIndex = deps.data.appliedIndex
    this.#window = new ChangeWindow(this.#seenIndex)
  }

  /** Ends the entity's oldest watcher, because another entity needs its seat. Returns false if there is none. */
  endOldest(entityId: EntityId): boolean {
    const [oldest] = this.#audiences.get(entityId)?.all ?? []
    if (oldest !== undefined) this.#close(oldest, STREAM_ENDS.seatNeeded)
    return oldest !== undefined
  }

  /**
   * Reserves a seat for a watcher. Rejects with WATCH_TOO_OLD if the changes since `since` are no longer available on this node, with
   * INVALID_PARAMETER if `since` is newer than the newest write, with TOO_MANY_CONNECTIONS or NODE_STOPPING, or with any error that a
   * read can return.
   */
  async admit(caller: Caller, request: WatchRequest): Promise<WatchAdmission> {
    if (this.#isStopping) throw insiError('NODE_STOPPING')
    const { entityId } = caller
    this.#seats.check(entityId)
    const revision = await this.#startOf(caller, request)
    this.#seats.take(entityId)
    return {
      attach: (sink) => this.#attach(caller, request, revision, sink),
      cancel: () => this.#seats.release(entityId),
    }
  }

  onApplied(changes: readonly Change[]): void {
    const [touched, split] = [new Set<EntityId>(), new Set<EntityId>()]
    for (const change of changes) {
      if (change.type === 'write' || change.type === 'blob') {
        const audience = this.#audiences.get(change.entityId)
        if (audience !== undefined) {
          touched.add(change.entityId)
          this.#rouse(audience, change)
        }
        this.#window.add(change.type === 'write' ? change : watchedBlob(change))
      } else if (change.type === 'key-deleted') this.#onKeyDeleted(change)
      else if (change.type === 'entity-restored') this.#onRestored(change)
      else if (change.type === 'split') split.add(change.entityId)
      else if (change.type === 'installed') this.#onInstalled(change.index)
    }
    this.#seenIndex = this.#deps.data.appliedIndex
    for (const entityId of split) {
      this.#window.beginAfter(entityId, this.#seenIndex)
      for (const watcher of this.#watchersOf(entityId)) this.#close(watcher, STREAM_ENDS.changesLost)
    }
    for (const entityId of touched) this.#wake(entityId, this.#audiences.get(entityId)?.awake ?? [])
    this.#window.trim()
  }

  /** Call this before the change is added to the window. */
  #rouse(
    { all, awake, byPrefix }: Audience,
    { entityId, key, revision }: Pick<WatchedChange, 'entityId' | 'key' | 'revision'>,
  ): void {
    if (awake.size === all.size) return
    // The newest revision may be the one of this change.
    const position = (this.#window.revisions(entityId)?.endPosition ?? 0) - 1
    for (const watcher of byPrefix.find(latin1Of(key))) {
      if (awake.has(watcher)) continue
      awake.add(watcher)
      watcher.position = position
      watcher.revision = Math.max(watcher.revision, revision - 1)
    }
  }

  /** Sends these watchers their changes. An entity with many watchers does not keep everyone else waiting. */
  #wake(entityId: EntityId, watchers: Iterable<Watcher>): void {
    const due = this.#due.get(entityId)
    if (due === undefined) {
      this.#due.set(entityId, new Set(watchers))
      this.#takeTurn(entityId)
    } else for (const watcher of watchers) due.add(watcher)
  }

  #takeTurn(entityId: EntityId): void {
    const { clock } = this.#deps
    const endMs = clock.monotonicMs() + TURN_MS
    const due = this.#due.get(entityId) ?? new Set()
    for (const watcher of due) {
      due.delete(watcher)
      if (!this.#pump(watcher, endMs)) due.add(watcher)
      if (clock.monotonicMs() >= endMs) break
    }
    if (due.size === 0) this.#due.delete(entityId)
    else clock.after(0, () => this.#takeTurn(entityId), { unref: true })
    this.#forgetFrames()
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
    const { entityId } = caller
    await this.#deps.readGate.enter(caller, 'linearizable', [space === 'blob' ? 'value' : space])
    this.#window.watch(entityId)
    const { appliedIndex } = this.#deps.data
    const revision = since ?? appliedIndex
    // Otherwise the watcher would silently miss all changes up to that revision.
    if (revision > appliedIndex) {
      throw insiError('INVALID_PARAMETER', `Invalid since parameter: the newest revision is ${appliedIndex}`)
    }
    const oldest = this.#window.since(entityId)
    if (revision >= oldest) return revision
    const message = `Changes since revision ${revision} are no longer available, only those since revision ${oldest}`
    throw insiError('WATCH_TOO_OLD', message, { oldest })
  }

  #attach(caller: Caller, { keyEncoding = null, prefixes, space }: WatchRequest, revision: number, sink: EventSink) {
    const { entityId, presentedKeyUuid: keyUuid } = caller
    const audience = this.#audiences.get(entityId) ?? {
      all: new Set(),
      awake: new Set(),
      byPrefix: new ClueIndex(),
      unsent: new UnsentFrames(this.#deps.memory.streams.begin(caller, 'lasting')),
    }
    this.#audiences.set(entityId, audience)
    const watcher: Watcher = {
      entityId,
      keyUuid,
      space,
      prefixes,
      keyEncoding,
      sink,
      revision,
      position: 0,
      inFlight: new FramesInFlight(audience.unsent),
      isOpen: true,
    }
    audience.all.add(watcher)
    audience.awake.add(watcher)
    for (const prefix of prefixes) audience.byPrefix.add(startClue(latin1Of(prefix)), watcher)
    this.count += 1
    // Tell the client where the watch starts before there are any changes.
    this.#send(watcher, frameOf(revision, [], null))
    const end = this.#isStopping ? STREAM_ENDS.stopping : refusalOfStream(this.#deps.reader, caller)
    if (end === null) this.#wake(entityId, [watcher])
    else this.#close(watcher, end)
    return {
      close: (end: StreamEnd) => this.#close(watcher, end),
      caughtUpTo: () => this.#caughtUpTo(watcher),
    }
  }

  /** The newest revision up to which a watcher has received all changes. Null if some are still waiting. */
  #caughtUpTo(watcher: Watcher): number | null {
    if (!watcher.isOpen || this.#isBehind(watcher) || watcher.inFlight.sizeBytes > 0) return null
    watcher.revision = Math.max(watcher.revision, this.#seenIndex)
    return watcher.revision
  }

  #isBehind(watcher: Watcher): boolean {
    return this.#isAwake(watcher) && watcher.position < (this.#window.revisions(watcher.entityId)?.endPosition ?? 0)
  }

  #isAwake(watcher: Watcher): boolean {
    return this.#audiences.get(watcher.entityId)?.awake.has(watcher) === true
  }

  /** Returns false if the watcher needs another turn. If it has to wait for its connection, that wakes it. */
  #pump(watcher: Watcher, endMs: number): boolean {
    if (!this.#isAwake(watcher)) return true
    const revisions = this.#window.revisions(watcher.entityId)
    if (this.#window.since(watcher.entityId) > watcher.revision) {
      this.#deps.onLimit(watcher.entityId, 'recentChanges')
      this.#close(watcher, STREAM_ENDS.changesLost)
      return true
    }
    if (revisions === undefined) return true
    watcher.position = Math.max(watcher.position, revisions.firstPosition)
    while (watcher.position < revisions.endPosition && watcher.inFlight.hasRoom) {
      const recorded = revisions.at(watcher.position)
      if (recorded === undefined || recorded.revision <= watcher.revision) {
        watcher.position += 1
        continue
      }
      const { prefixes, space } = watcher
      const wanted = recorded.changes.filter(
        (change) => change.space === space && prefixes.some((prefix) => change.hasPrefix(prefix)),
      )
      // Small changes never wait, so a few stuck clients cannot hold them up for everyone else.
      if (wanted.length > 0 && recorded.sizeBytes > SUBSCRIBER_IN_FLIGHT_BYTES_MAX && this.#isCrowded(watcher))
        return true
      watcher.position += 1
      watcher.revision = recorded.revision
      const frame = wanted.length > 0 ? this.#sharedFrame(recorded, wanted, watcher) : undefined
      if (frame === null) {
        this.#close(watcher, STREAM_ENDS.changesLost)
        return true
      }
      if (frame !== undefined) this.#send(watcher, frame)
      if (this.#deps.clock.monotonicMs() >= endMs) return false
    }
    if (!this.#isBehind(watcher)) this.#audiences.get(watcher.entityId)?.awake.delete(watcher)
    return true
  }

  /** Whether the watchers of an entity have too much unsent data. If so, this watcher continues once there is less. */
  #isCrowded({ entityId }: Watcher): boolean {
    const isCrowded = (this.#audiences.get(entityId)?.unsent.sizeBytes ?? 0) >= WATCH_UNSENT_BYTES_PER_ENTITY_MAX
    if (isCrowded) this.#crowded.add(entityId)
    return isCrowded
  }

  /** Watchers that are still waiting for their turn need the same frames again. */
  #forgetFrames(): void {
    if (this.#due.size > 0 && this.#framesBytes < SHARED_FRAMES_BYTES_MAX) return
    this.#frames.clear()
    this.#framesBytes = 0
  }

  /** Null if the pieces of a string are damaged, or if a snapshot is replacing them. */
  #sharedFrame(
    recorded: RecordedRevision,
    changes: readonly RecordedChange[],
    { keyEncoding }: Watcher,
  ): EventFrame | null {
    const frames = this.#frames.get(recorded) ?? []
    const known = frames.find(
      (shared) =>
        shared.keyEncoding === keyEncoding &&
        shared.changes.length === changes.length &&
        shared.changes.every((one, at) => one === changes[at]),
    )
    if (known !== undefined) return known.frame
    let frame: EventFrame
    try {
      frame = frameOf(recorded.revision, changes, keyEncoding)
    } catch (error) {
      if (changes.some(({ version }) => version !== undefined)) return null
      throw error
    }
    this.#framesBytes += frame.json.length
    this.#frames.set(recorded, [...frames, { changes, keyEncoding, frame }])
    return frame
  }

  #send(watcher: Watcher, frame: EventFrame): void {
    const { entityId, inFlight } = watcher
    this.#audiences.get(entityId)?.unsent.add(frame)
    inFlight.add(frame)
    watcher.sink.send(frame, () => {
      // A closed watcher has nothing in flight anymore.
      if (!watcher.isOpen) return
      inFlight.removeOldest()
      if (this.#isBehind(watcher)) this.#wake(entityId, [watcher])
      this.#wakeCrowded(entityId)
    })
  }

  /** Continues with the watchers that had to wait for others. */
  #wakeCrowded(entityId: EntityId): void {
    const { sizeBytes = 0 } = this.#audiences.get(entityId)?.unsent ?? {}
    if (sizeBytes >= WATCH_UNSENT_BYTES_PER_ENTITY_MAX || !this.#crowded.delete(entityId)) return
    this.#wake(entityId, this.#audiences.get(entityId)?.awake ?? [])
  }

  #onKeyDeleted({ entityId, isWholeEntity, keyUuid }: Extract<Change, { readonly type: 'key-deleted' }>): void {
    for (const watcher of this.#watchersOf(entityId)) {
      if (isWholeEntity || watcher.keyUuid === keyUuid) this.#close(watcher, STREAM_ENDS.keyDeleted)
    }
    if (isWholeEntity) this.#window.forget(entityId)
  }

  /** The window has no changes to the restored data, and must not offer changes to the old data. */
  #onRestored({ entityId, replacedId }: Extract<Change, { readonly type: 'entity-restored' }>): void {
    this.#window.beginAfter(entityId, this.#deps.data.appliedIndex)
    if (replacedId === null) return
    for (const watcher of this.#watchersOf(replacedId)) this.#close(watcher, STREAM_ENDS.changesLost)
    this.#window.forget(replacedId)
  }

  #onInstalled(index: number): void {
    this.#window.clear(index)
    this.#closeAll(STREAM_ENDS.changesLost)
  }

  #closeAll(end: StreamEnd, isClosed: (watcher: Watcher) => boolean = () => true): void {
    // It is safe to delete from a map while iterating over its keys.
    for (const entityId of this.#audiences.keys()) {
      for (const watcher of this.#watchersOf(entityId).filter(isClosed)) this.#close(watcher, end)
    }
  }

  /** Returns a copy, because closing a watcher changes the set. */
  #watchersOf(entityId: EntityId): Watcher[] {
    return [...(this.#audiences.get(entityId)?.all ?? [])]
  }

  #close(watcher: Watcher, end: StreamEnd): void {
    if (!watcher.isOpen) return
    watcher.isOpen = false
    const audience = this.#audiences.get(watcher.entityId)
    audience?.all.delete(watcher)
    audience?.awake.delete(watcher)
    for (const prefix of watcher.prefixes) audience?.byPrefix.delete(startClue(latin1Of(prefix)), watcher)
    this.count -= 1
    watcher.inFlight.clear()
    if (audience?.all.size === 0) {
      this.#audiences.delete(watcher.entityId)
      this.#crowded.delete(watcher.entityId)
    }
    this.#seats.release(watcher.entityId)
    watcher.sink.close(end)
    this.#wakeCrowded(watcher.entityId)
  }
}

function watchedBlob({ blob, entityId, key, revision }: Extract<Change, { readonly type: 'blob' }>): WatchedChange {
  const metadata =
    blob === null
      ? { size: null }
      : { size: blob.sizeBytes, type: blob.contentType, uploaded_at: new Date(blob.uploadedAtMs) }
  return { space: 'blob', entityId, key, revision, value: Buffer.from(JSON.stringify(metadata)), expiresAtMs: 0 }
}

/** The changes of one revision can be too large for a string in the heap. */
function frameOf(revision: number, changes: readonly RecordedChange[], keyEncoding: KeyEncoding | null): EventFrame {
  const parts = changes.map((change, at) => Buffer.from(`${at === 0 ? '' : ','}${changeJson(change, keyEncoding)}`))
  const head = Buffer.from(`{"revision":${revision},"changes":[`)
  return new EventFrame(revision, Buffer.concat([head, ...parts, Buffer.from(']}')]))
}

function changeJson(
  { key, value, expiresAtMs, longBytes, space, type }: RecordedChange,
  keyEncoding: KeyEncoding | null,
): string {
  if (space === 'blob') return `{"key":${JSON.stringify(String(key))},${String(value).slice(1)}`
  const name = nameOf(key)
  const isExact = keyEncoding !== null || !isMarked(key) || isTextKey(name)
  const keyJson = isExact
    ? JSON.stringify(encodeKey(name, keyEncoding))
    : `"${encodeKey(name, 'base64')}","key_encoding":"base64"`
  if (value === null) return `{"key":${keyJson},"value":null}`
  const expiryJson = expiresAtMs === 0 ? 'null' : `"${new Date(expiresAtMs).toISOString()}"`
  const { text, encoding } = encodeValue(value)
  const typeJson = type === undefined ? '' : `,"type":"${type}"`
  const sizeJson = longBytes === 0 ? '' : `,"size_bytes":${longBytes}`
  const encodingJson = encoding === undefined ? '' : `,"encoding":"${encoding}"`
  return `{"key":${keyJson},"value":${JSON.stringify(text)}${encodingJson}${typeJson}${sizeJson},"expires_at":${expiryJson}}`
}
