// The records that a batch sees: the stored ones, which it asks for when it needs them, and its own changes.
import { must } from '../base/assert.ts'
import type { LimitName } from '../base/errors.ts'
import { hashOfBytes } from '../base/hash-mix.ts'
import { decodeState } from '../collections/collection.ts'
import type { PageStore } from '../collections/collection.ts'
import { lengthOf } from '../collections/long-string.ts'
import { OverlayPages } from '../collections/overlay-pages.ts'
import { StringDraft } from '../collections/string-draft.ts'
import { BOTH_SPACES } from '../contract/limits.ts'
import { MIB } from '../redis/lua/lua-stack.ts'
import { NoRoom, Refusal, tooMuchMemory } from '../redis/protocol/errors.ts'
import { RecentKeys } from '../redis/protocol/recent-keys.ts'
import { emptyTally } from '../services/requests/key-reads.ts'
import { placeId } from '../state/claims.ts'
import { COLLECTION_ID_BYTES, isHeadOfPieces, isPageKey } from '../state/collection-records.ts'
import type { Space } from '../state/commands/commands.ts'
import { hasStoredPrefix } from '../state/database-keys.ts'
import { isNotified } from '../state/key-events.ts'
import type { KeyEvent } from '../state/key-events.ts'
import { CommitParts } from './commit-parts.ts'
import { beforeOf, recordsOf } from './effects.ts'
import type { Change, ChangedRecord, Content } from './effects.ts'
import type { Answer, Batch, Effects, Found, Place, Question, Seen } from './formats.ts'
import type { RecordFinder } from './record-finder.ts'
import type { SizeGuard } from './size-guard.ts'

/** No more jobs are added after this, so that the next one probably fits into the commit too. */
const FULL_BYTES = MIB
/** The same, because a batch has the time limit of a single job. */
const FULL_VISITS = 500_000
const OPERATION_BYTES = 64
/** The memory for a record besides its bytes. */
const RECORD_BYTES = 448
const NOTICE_BYTES = 160
/** The share of its memory in which a large job keeps what it has read. */
const CACHED_SHARE = 1 / 6
/** Of the small records that it has read once, it keeps only this many. More would outlive V8's cheap collections. */
const [SMALL_COUNT_MAX, SMALL_BYTES_MAX] = [128, 2 * 1024]
const NAMED_KEYS_MAX = 64
/** How often a reply is copied before it has left its thread, and a value before it is part of a reply. */
const [REPLY_COPY_COUNT, VALUE_COPY_COUNT] = [3, 2]
/** More than this is not a single value, and is copied piece by piece. */
const VALUE_BYTES_MAX = 32 * MIB

/** The batch is no longer needed. Scripts cannot catch this. */
export class Ended extends Error {}

/** A stored record that the results depend on. */
interface Read {
  readonly found: Found
  readonly content: Content | undefined
}

type Surroundings = Pick<Batch, 'cacheTtlMs' | 'idStart' | 'notifyBits' | 'nowMs' | 'records' | 'batchLimits'>

type AnswerTo<Type> = Extract<Answer, { readonly type: Type }>

export class Overlay {
  readonly batch: Surroundings
  readonly keys = new RecentKeys()
  readonly #ask: (question: Question) => Answer
  readonly #finder: RecordFinder | undefined
  readonly #stored = new Map<string, Found>()
  readonly #reads = new Map<string, Read>()
  /** Only in a large job. */
  #smallReads: Map<string, Read> | undefined
  /** Of the keys that have been among those. */
  #smallHashes: Set<number> | undefined
  readonly #changes = new Map<string, Change>()
  /** Flushed prefixes. Keys under them exist only if the batch has written them since. */
  readonly #flushed: Place[] = []
  readonly #pages: Partial<Record<Space, OverlayPages>> = {}
  readonly #events: Effects['events'][number][] = []
  readonly #notices: Effects['notices'][number][] = []
  /** The changes that the current job has replaced. */
  readonly #replaced = new Map<string, Change | undefined>()
  /** In a large job, only that of the current command. */
  #readBytes = 0
  #cachedBytes = 0
  #workBytes = 0
  #copiedBytes = 0
  #commitBytes = 0
  #visitCount = 0
  /** Grows with each change. */
  storeCount = 0
  /** What the commands that only read have found. */
  tally = emptyTally()
  /** Called with the number of members that a command has looked at. */
  onVisit = (count: number): void => void (this.#visitCount += count)
  /** Whether the question for a page also names those that will probably follow. */
  readsAhead = (): boolean => true
  /** For the current command, if its caller has a size limit. */
  sizeGuard: SizeGuard | undefined
  /** Called before each command. */
  onCommand: ((argumentCount: number) => void) | undefined
  /** Called with the size of all that has been read and changed so far. */
  onProgress: ((sizeBytes: number) => void) | undefined
  /** The same, with the memory that the job may need before the next call. It can throw a Refusal. */
  onNeed: ((sizeBytes: number, wantedBytes: number) => void) | undefined

  constructor(batch: Surroundings, ask: (question: Question) => Answer, finder?: RecordFinder) {
    this.#finder = finder
    this.batch = batch
    this.#ask = ask
    this.#keep(batch.records)
  }

  get hasFlushed(): boolean {
    return this.#flushed.length > 0
  }

  get isFull(): boolean {
    return (
      this.hasFlushed ||
      this.#commitBytes > FULL_BYTES ||
      this.#readBytes > this.batch.batchLimits.memoryBytesMax / 2 ||
      this.#visitCount > FULL_VISITS
    )
  }

  /** Waits for the answer. */
  ask<Asked extends Question>(question: Asked): AnswerTo<Asked['type']> {
    const answer = this.#ask(question)
    if (answer.type === 'end') throw new Ended()
    if (answer.type === 'error')
      throw new Refusal(answer.text, { limit: (answer.limit ?? undefined) as LimitName | undefined })
    return answer as AnswerTo<Asked['type']>
  }

  /** Call this when a job begins. Returns a function that undoes it. If its reply depends on what it has read, that still counts. */
  mark(): (keepsReads: boolean) => void {
    const [eventCount, noticeCount, readCount] = [this.#events.length, this.#notices.length, this.#reads.size]
    const [readBytes, commitBytes] = [this.#readBytes, this.#commitBytes]
    const tally = { value: { ...this.tally.value }, cache: { ...this.tally.cache } }
    this.#replaced.clear()
    return (keepsReads) => {
      if (this.batch.batchLimits.isLarge) this.#changes.clear()
      for (const [id, before] of this.#replaced) {
        if (before === undefined) this.#changes.delete(id)
        else this.#changes.set(id, before)
      }
      this.#flushed.length = 0
      this.#events.length = eventCount
      this.#notices.length = noticeCount
      if (keepsReads) return
      for (const id of [...this.#reads.keys()].slice(readCount)) this.#reads.delete(id)
      this.#readBytes = readBytes
      this.#commitBytes = commitBytes
      this.tally = tally
    }
  }

  /** Whether neither other clients nor earlier commands of the batch have changed the key. */
  isUnchanged({ key, revision, space }: Seen): boolean {
    const stored = this.#read(space, key).found
    const isChanged = this.#changes.has(placeId(space, key)) || this.isFlushed(space, key)
    return stored.revision === revision && !stored.isLost && !isChanged
  }

  exists(space: Space, key: Buffer): boolean {
    return this.contentOf(space, key) !== undefined
  }

  /** Whether it existed before the batch. */
  wasStored(space: Space, key: Buffer): boolean {
    const { isLost, value } = this.#read(space, key).found
    return value !== null || isLost
  }

  /** The keys that the current job has changed, with their stored revisions, which then guard the commit. A large job has none. */
  changedByJob(): Seen[] {
    const places = this.#replaced
      .keys()
      .map((id) => must(this.#changes.get(id), 'it has changed'))
      .toArray()
    this.prepare(places)
    return places.map(({ key, space }) => ({ key, space, revision: this.#read(space, key).found.revision }))
  }

  /** The IDs of those keys. */
  get changedIds(): Iterable<string> {
    return this.#replaced.keys()
  }

  /** The keys that the batch has written or deleted so far. */
  changedKeys(space: Space): Buffer[] {
    return [...this.#changes.values()].flatMap((one) => (one.space === space ? [one.key] : []))
  }

  isDeleted(space: Space, key: Buffer): boolean {
    const change = this.#changes.get(placeId(space, key))
    return change === undefined ? this.isFlushed(space, key) : change.content === undefined
  }

  /** Hides the stored keys with a stored prefix. See flush.ts. */
  flush(space: Space, prefix: Buffer): void {
    this.storeCount += 1
    if (!this.#flushed.some((one) => one.space === space && one.key.equals(prefix)))
      this.#flushed.push({ space, key: prefix })
  }

  /** `key` can also be a stored prefix. */
  isFlushed(space: Space, key: Buffer): boolean {
    return this.hasFlushed && this.#flushed.some((one) => one.space === space && hasStoredPrefix(key, one.key))
  }

  delete(space: Space, key: Buffer): void {
    this.store(space, key, undefined)
  }

  noteRead(space: Space, isHit: boolean): void {
    this.tally[space][isHit ? 'hit' : 'miss'] += 1
  }

  /** Asks for the records of many keys at once. */
  prepare(places: readonly Place[]): void {
    if (places.length < 2) return
    const unknown = places.filter(
      ({ key, space }) => this.#finder?.serves(space) !== true && !this.#stored.has(placeId(space, key)),
    )
    if (unknown.length > 1) this.#keep(this.ask({ type: 'records', places: unknown }).records)
  }

  /** Call this between commands. A large job then only counts `heldBytes` of what it has read, because it can read the rest again. */
  tidy(heldBytes = 0): void {
    const { isLarge, memoryBytesMax } = this.batch.batchLimits
    if (!isLarge) return
    this.#readBytes = heldBytes
    if ((this.#smallReads?.size ?? 0) >= SMALL_COUNT_MAX) this.#smallReads = undefined
    if (this.#cachedBytes < CACHED_SHARE * memoryBytesMax) return
    this.#cachedBytes = 0
    this.#smallHashes = undefined
    this.#reads.clear()
    this.#stored.clear()
    for (const pages of Object.values(this.#pages)) pages.forget()
  }

  /** For a read that passes each member once. What it kept would outlive V8's cheap collections. */
  forgetLeaves(space: Space): void {
    this.#stored.clear()
    this.#pages[space]?.forgetLeaves()
  }

  publish(event: Effects['events'][number]): void {
    this.#events.push(event)
    this.#count(event.topic.length + event.data.length)
  }

  notify({ key, space }: Place, event: KeyEvent): void {
    if (!isNotified(this.batch.notifyBits, event)) return
    this.#notices.push({ space, key, event })
    this.#count(key.length)
  }

  /** Call this before a key is stored. */
  notifyIfNew(place: Place): void {
    if (isNotified(this.batch.notifyBits, 'new') && !this.exists(place.space, place.key)) this.notify(place, 'new')
  }

  pagesOf(space: Space): PageStore {
    return (this.#pages[space] ??= new OverlayPages({
      fetch: (key, following) => this.#fetch(space, key, following),
      count: (sizeBytes) => this.#count(sizeBytes - OPERATION_BYTES),
      visit: (count) => this.onVisit(count),
    }))
  }

  effects(
    retention: Batch['events'],
  ): Omit<Effects, 'changed' | 'hasNoRoom' | 'otherCount' | 'outcomes' | 'reports' | 'workerCount'> {
    const { batchLimits } = this.batch
    let idCount = 0
    const newId = (): Buffer => {
      const id = Buffer.concat([this.batch.idStart], COLLECTION_ID_BYTES)
      id.writeUInt32BE((idCount += 1), this.batch.idStart.length)
      return id
    }
    const changes: ChangedRecord[] = []
    const parts = batchLimits.isLarge
      ? { value: new CommitParts(this.batch), cache: new CommitParts(this.batch) }
      : null
    const addedBytes = recordsOf(
      [...this.#changes.values()],
      (space) => this.pagesOf(space),
      newId,
      (record, beforeBytes) => {
        parts?.[record.space].add(record, beforeBytes)
        this.noteCopy(RECORD_BYTES + (record.value?.length ?? 0))
        if (parts === null) changes.push(record)
        else if (changes.length < NAMED_KEYS_MAX && !isPageKey(record.key)) changes.push({ ...record, value: null })
      },
    )
    const rewritten = [...(this.hasFlushed ? this.#changes.values() : [])].filter(({ key, space }) =>
      this.isFlushed(space, key),
    )
    const effects = { addedBytes, changes, flushed: this.#flushed, rewritten, tally: this.tally }
    if (parts === null) {
      const reads = [...this.#reads.values()].flatMap(({ found }) => (found.isLost ? [] : found))
      return { ...effects, reads, events: this.#events, notices: this.#notices, staged: [] }
    }
    const staged = BOTH_SPACES.map((space) => ({
      ...parts[space].end(
        space === 'value' ? this.#events.map((one) => ({ ...one, ...retention })) : [],
        this.#notices.filter((one) => one.space === space),
      ),
      space,
    }))
    return { ...effects, reads: [], events: [], notices: [], staged }
  }

  contentOf(space: Space, key: Buffer): Content | 'lost' | undefined {
    const id = this.keys.idOf(space, key)
    const change = this.#changes.get(id)
    if (change !== undefined) return change.content
    if (this.isFlushed(space, key)) return undefined
    const { content, found } = this.#read(space, key, id)
    return found.isLost ? 'lost' : content
  }

  #read(space: Space, key: Buffer, id = placeId(space, key)): Read {
    const known = this.#smallReads?.get(id) ?? this.#reads.get(id)
    if (known !== undefined) return known
    const found = this.#found(space, key, id)
    const content = this.#contentIn(found)
    const read = { found, content }
    const { isLarge } = this.batch.batchLimits
    const isSmall = !content?.collection?.id && !content?.draft && (found.value?.length ?? 0) <= SMALL_BYTES_MAX
    if (isLarge && isSmall && this.#finder?.serves(space) === true && this.#isFirstRead(key))
      (this.#smallReads ??= new Map()).set(id, read)
    else this.#reads.set(id, read)
    if (!isLarge) this.#count(key.length)
    this.#countFetched(found.value, key.length)
    return read
  }

  #isFirstRead(key: Buffer): boolean {
    const hashes = (this.#smallHashes ??= new Set())
    const { size } = hashes
    return hashes.add(hashOfBytes(key)).size > size
  }

  #contentIn({ expiresAtMs, isCollection, space, value: payload }: Found): Content | undefined {
    if (payload === null) return undefined
    if (!isCollection) return { payload, expiresAtMs }
    if (!isHeadOfPieces(payload)) return { payload, expiresAtMs, collection: decodeState(payload) }
    const draft = StringDraft.ofHead(payload, (key, following) => this.#fetch(space, key, following))
    return { payload: Buffer.alloc(0), expiresAtMs, draft }
  }

  /** A page or a piece. */
  #fetch(space: Space, key: Buffer, following: () => readonly Buffer[]): Buffer | null {
    const { value } = this.#found(space, key, placeId(space, key), following)
    this.#countFetched(value)
    return value
  }

  #found(space: Space, key: Buffer, id: string, following: () => readonly Buffer[] = () => []): Found {
    const found = this.#stored.get(id) ?? this.#finder?.find(space, key)
    if (found !== undefined) return found
    const places = [{ space, key }]
    if (this.readsAhead()) for (const one of following()) places.push({ space, key: one })
    const { records } = this.ask({ type: 'records', places })
    const first = must(records[0], 'the first record is always part of the answer')
    this.#stored.set(id, first)
    if (records.length > 1) this.#keep(records)
    return first
  }

  #countFetched(value: Buffer | null, keyBytes = 0): void {
    const sizeBytes = keyBytes + (value?.length ?? 0)
    this.#cachedBytes += RECORD_BYTES + sizeBytes
    this.#workBytes += RECORD_BYTES + sizeBytes
    this.countRead(sizeBytes)
  }

  /** Reports work that no limit counts, but that leaves garbage. */
  noteCopy(sizeBytes: number): void {
    this.#copiedBytes += sizeBytes
    const doneBytes = this.#copiedBytes + this.#workBytes + this.#changedBytes
    this.onProgress?.(doneBytes)
    this.onNeed?.(
      doneBytes,
      Math.max(REPLY_COPY_COUNT * sizeBytes, VALUE_COPY_COUNT * Math.min(this.#readBytes, VALUE_BYTES_MAX)),
    )
  }

  countRead(sizeBytes: number): void {
    this.#readBytes += sizeBytes
    this.#check()
  }

  #keep(records: readonly Found[]): void {
    for (const found of records) {
      const id = placeId(found.space, found.key)
      if (!this.#stored.has(id)) this.#stored.set(id, found)
    }
  }

  /** Throws VALUE_TOO_LARGE if the caller may not store this. */
  requireSize(place: Place, content: Content): void {
    if (this.sizeGuard === undefined) return
    const { collection } = content
    const sizeBytes = collection ? (collection.type === 'string' ? lengthOf(collection) : null) : sizeOf(content)
    this.sizeGuard.requireWhole(place, sizeBytes)
  }

  store(space: Space, key: Buffer, content: Content | undefined): void {
    if (content !== undefined && this.sizeGuard !== undefined) this.requireSize({ space, key }, content)
    this.storeChecked(space, key, content)
  }

  /** For what cannot exceed a size limit: a collection whose new members have been checked, or a new expiration. */
  storeChecked(space: Space, key: Buffer, content: Content | undefined): void {
    const id = this.keys.idOf(space, key)
    const { isLarge } = this.batch.batchLimits
    const earlier = this.#changes.get(id)
    // A large commit checks its quota in advance, so it has to know all that it replaces.
    const stored = earlier ? undefined : (isLarge ? this.#read(space, key, id) : this.#reads.get(id))?.content
    // The state machine would report a change of only the expiration once more.
    const keepsPayload = !isLarge && !isNotified(this.batch.notifyBits, 'expire')
    const isPatch =
      content?.draft?.isBasedOn(this.#reads.get(id)?.found.value) === true && !isLarge && !this.isFlushed(space, key)
    if (!isPatch) content?.draft?.load()
    this.storeCount += 1
    const change = {
      space,
      key,
      content,
      before: earlier?.before ?? (stored && beforeOf(stored, keepsPayload)),
      isPatch,
    }
    this.#changes.set(id, change)
    if (!isLarge && !this.#replaced.has(id)) this.#replaced.set(id, earlier)
    const addedBytes = sentBytesOf(change) - sentBytesOf(earlier)
    this.#count(earlier === undefined ? key.length + addedBytes : addedBytes - OPERATION_BYTES)
  }

  /** This is only an upper estimate, which bounds the memory. The commit checks the real size. */
  #count(sizeBytes: number): void {
    this.#commitBytes += OPERATION_BYTES + sizeBytes
    this.#check()
  }

  get #changedBytes(): number {
    return (
      this.#commitBytes +
      NOTICE_BYTES * this.#notices.length +
      RECORD_BYTES * (this.#changes.size + this.#events.length)
    )
  }

  #check(): void {
    const { changedBytesMax, isLarge, keyCountMax, memoryBytesMax } = this.batch.batchLimits
    const changeCount = this.#changes.size + this.#events.length
    const changedBytes = this.#changedBytes
    const usedBytes = this.#readBytes + (isLarge ? changedBytes : 0)
    this.noteCopy(0)
    if (usedBytes > memoryBytesMax) throw tooMuchMemory(usedBytes, memoryBytesMax)
    if (this.#workBytes > this.batch.batchLimits.usedBytesMax) throw new NoRoom()
    if (
      this.#commitBytes > changedBytesMax ||
      (!isLarge && Math.max(this.#reads.size, changeCount, this.#notices.length) > keyCountMax)
    )
      throw new NoRoom()
  }
}

const sentBytesOf = (change: Change | undefined): number =>
  change?.isPatch === true ? (change.content?.draft?.patchBytes ?? 0) : sizeOf(change?.content)

/** Of the key's own record, roughly. */
export function sizeOf(content: Content | undefined): number {
  if (content?.draft !== undefined) return content.draft.sizeBytes
  return content?.payload.length || (content?.collection?.roots.reduce((sum, root) => sum + root.sizeBytes, 0) ?? 0)
}
