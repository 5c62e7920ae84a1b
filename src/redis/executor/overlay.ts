// The records that a batch sees: the stored ones, which it asks for when it needs them, and its own changes.
import { must } from '../../base/assert.ts'
import { expiryOf } from '../../base/expiry.ts'
import { placeId } from '../../cache/claims.ts'
import { GUARDED_COMMANDS_MAX, OPERATIONS_BYTES_MAX } from '../../contract/limits.ts'
import { emptyTally } from '../../services/observe/key-reads.ts'
import type { StoreOperation } from '../../services/operation-commands.ts'
import { bumped, needsString, updated } from '../../state/apply/updated.ts'
import { COLLECTION_ID_BYTES } from '../../state/collection-records.ts'
import { accepted, rejected } from '../../state/commands/commands.ts'
import type { CommandResult, Space } from '../../state/commands/commands.ts'
import { isRead, mayCreateWithoutTtl } from '../commands/plan.ts'
import type { PlannedOperation } from '../commands/plan.ts'
import { MIB } from '../lua/lua-stack.ts'
import { NoRoom, Refusal } from '../protocol/errors.ts'
import { decodeState } from '../trees/collection.ts'
import type { PageStore } from '../trees/collection.ts'
import { recordsOf } from './effects.ts'
import type { Change, Content } from './effects.ts'
import type { Answer, Batch, Effects, Found, Place, Question, Seen } from './formats.ts'
import { OverlayPages } from './overlay-pages.ts'

/** What one job can read, and what it can change or publish. */
const KEYS_MAX = GUARDED_COMMANDS_MAX
const RECORDS_BYTES_MAX = 32 * MIB
/** No more jobs are added after this, so that the next one probably fits into the commit too. */
const FULL_BYTES = MIB
/** The same, because a batch has the time limit of a single job. */
const FULL_VISITS = 500_000
const OPERATION_BYTES = 64

/** The batch is no longer needed. Scripts cannot catch this. */
export class Ended extends Error {}

/** A stored record that the results depend on. */
interface Read {
  readonly found: Found
  readonly content: Content | undefined
}

type Surroundings = Pick<Batch, 'cacheTtlMs' | 'idStart' | 'nowMs' | 'records' | 'replyBytesMax'>

type AnswerTo<Type> = Extract<Answer, { readonly type: Type }>

export class Overlay {
  readonly #batch: Surroundings
  readonly #ask: (question: Question) => Answer
  readonly #findValue: ((key: Buffer) => Found | undefined) | undefined
  readonly #stored = new Map<string, Found>()
  readonly #reads = new Map<string, Read>()
  readonly #changes = new Map<string, Omit<Change, 'before'>>()
  readonly #pages: Partial<Record<Space, OverlayPages>> = {}
  readonly #events: Effects['events'][number][] = []
  /** The changes that the current job has replaced. */
  readonly #replaced = new Map<string, Omit<Change, 'before'> | undefined>()
  #readBytes = 0
  #commitBytes = 0
  #visitCount = 0
  /** Grows with each change. */
  storeCount = 0
  /** What the commands that only read have found. */
  tally = emptyTally()
  /** Called with the number of members that a command has looked at. */
  onVisit = (count: number): void => void (this.#visitCount += count)

  constructor(
    batch: Surroundings,
    ask: (question: Question) => Answer,
    findValue?: (key: Buffer) => Found | undefined,
  ) {
    this.#findValue = findValue
    this.#batch = batch
    this.#ask = ask
    this.#keep(batch.records)
  }

  get isFull(): boolean {
    return this.#commitBytes > FULL_BYTES || this.#readBytes > RECORDS_BYTES_MAX / 2 || this.#visitCount > FULL_VISITS
  }

  /** Waits for the answer. */
  ask<Asked extends Question>(question: Asked): AnswerTo<Asked['type']> {
    const answer = this.#ask(question)
    if (answer.type === 'end') throw new Ended()
    if (answer.type === 'error') throw new Refusal(answer.text)
    return answer as AnswerTo<Asked['type']>
  }

  /** Call this when a job begins. Returns a function that undoes it. If its reply depends on what it has read, that still counts. */
  mark(): (keepsReads: boolean) => void {
    const [eventCount, readCount] = [this.#events.length, this.#reads.size]
    const [readBytes, commitBytes] = [this.#readBytes, this.#commitBytes]
    const tally = { value: { ...this.tally.value }, cache: { ...this.tally.cache } }
    this.#replaced.clear()
    return (keepsReads) => {
      for (const [id, before] of this.#replaced) {
        if (before === undefined) this.#changes.delete(id)
        else this.#changes.set(id, before)
      }
      this.#events.length = eventCount
      if (keepsReads) return
      for (const id of [...this.#reads.keys()].slice(readCount)) this.#reads.delete(id)
      this.#readBytes = readBytes
      this.#commitBytes = commitBytes
      this.tally = tally
    }
  }

  /** Whether neither other clients nor earlier jobs have changed the key. */
  isUnchanged({ key, revision, space }: Seen): boolean {
    const stored = this.#read(space, key).found
    return stored.revision === revision && !stored.isLost && !this.#changes.has(placeId(space, key))
  }

  exists(space: Space, key: Buffer): boolean {
    return this.contentOf(space, key) !== undefined
  }

  /** Whether it existed before the batch. */
  wasStored(space: Space, key: Buffer): boolean {
    const { isLost, value } = this.#read(space, key).found
    return value !== null || isLost
  }

  /** The keys that the batch has written or deleted so far. */
  changedKeys(space: Space): Buffer[] {
    return [...this.#changes.values()].flatMap((one) => (one.space === space ? [one.key] : []))
  }

  isDeleted(space: Space, key: Buffer): boolean {
    const change = this.#changes.get(placeId(space, key))
    return change !== undefined && change.content === undefined
  }

  delete(space: Space, key: Buffer): void {
    this.store(space, key, undefined)
  }

  noteRead(space: Space, isHit: boolean): void {
    this.tally[space][isHit ? 'hit' : 'miss'] += 1
  }

  /** Asks for the records of many keys at once. */
  prepare(places: readonly Place[]): void {
    if (places.length < 2 || places.length > KEYS_MAX) return
    const unknown = places.filter(
      ({ key, space }) =>
        (space === 'cache' || this.#findValue === undefined) && !this.#stored.has(placeId(space, key)),
    )
    if (unknown.length > 1) this.#keep(this.ask({ type: 'records', places: unknown }).records)
  }

  /** Gives the results that the operations would have if they were stored now. */
  run(operations: readonly PlannedOperation[]): CommandResult[] {
    if (operations.length > 1) this.prepare(operations.filter((one) => one.op === 'update'))
    return operations.map((operation) => {
      if (operation.op !== 'publish') return this.#change(operation)
      this.#events.push(operation)
      this.#count(operation.topic.length + operation.data.length)
      return accepted(0)
    })
  }

  pagesOf(space: Space): PageStore {
    return (this.#pages[space] ??= new OverlayPages({
      fetch: (key, following) => {
        const { value } = this.#found(space, key, placeId(space, key), following)
        this.#countRead(value)
        return value
      },
      count: (sizeBytes) => this.#count(sizeBytes - OPERATION_BYTES),
      visit: (count) => this.onVisit(count),
    }))
  }

  get effects(): Omit<Effects, 'otherCount' | 'outcomes' | 'workerCount'> {
    const changes = [...this.#changes].map(([id, change]) => ({ ...change, before: this.#reads.get(id)?.content }))
    let idCount = 0
    const newId = (): Buffer => {
      const id = Buffer.concat([this.#batch.idStart], COLLECTION_ID_BYTES)
      id.writeUInt32BE((idCount += 1), this.#batch.idStart.length)
      return id
    }
    const reads = [...this.#reads.values()].flatMap(({ found }) => (found.isLost ? [] : found))
    return {
      reads,
      ...recordsOf(changes, (space) => this.pagesOf(space), newId),
      events: this.#events,
      tally: this.tally,
    }
  }

  #change(operation: Exclude<PlannedOperation, { readonly op: 'publish' }>): CommandResult {
    const { cacheTtlMs, nowMs } = this.#batch
    const { key, space } = operation
    const expiryAfter = (ttlMs: number | null): number => expiryOf(ttlMs ?? (space === 'cache' ? cacheTtlMs : 0), nowMs)
    // It does not depend on the record, so other writers cannot get in its way.
    const found = operation.op === 'replace' ? undefined : this.contentOf(space, key)
    if (found === 'lost' && needsValue(operation)) return rejected('VALUE_LOST')
    const current = found === 'lost' ? { payload: Buffer.alloc(0), expiresAtMs: 0 } : found
    if (operation.op === 'update' && isRead(operation)) this.noteRead(space, current !== undefined)
    switch (operation.op) {
      case 'setnx':
      case 'replace':
        if (current !== undefined) return rejected('KEY_EXISTS')
        this.store(space, key, { payload: operation.value, expiresAtMs: expiryAfter(operation.ttlMs) })
        return accepted(0)
      case 'count': {
        if (current?.collection !== undefined) return rejected('WRONG_TYPE')
        const value = bumped(current?.payload, { delta: operation.delta, min: null, isStrict: true })
        if (typeof value === 'string') return rejected(value)
        this.store(space, key, { payload: value, expiresAtMs: current?.expiresAtMs ?? expiryAfter(null) })
        return accepted(0, { value })
      }
      case 'copy': {
        const { isMove, isNew } = operation
        const target = operation.target as Buffer
        if (current === undefined || (isNew && this.exists(space, target))) return accepted(0, { succeeded: false })
        if (key.equals(target)) return accepted(0, { succeeded: true })
        if (isMove) this.delete(space, key)
        this.store(space, target, current)
        return accepted(0, { succeeded: true })
      }
      case 'update':
        if (current !== undefined || !mayCreateWithoutTtl(operation)) return this.#update(operation, current)
        return this.#update({ ...operation, expiry: { type: 'at', ms: expiryAfter(null) } }, current)
    }
  }

  #update(operation: Extract<StoreOperation, { readonly op: 'update' }>, current: Content | undefined): CommandResult {
    const { key, space } = operation
    if (current?.collection !== undefined && needsString(operation)) return rejected('WRONG_TYPE')
    const { next, succeeded } = updated(current, operation, this.#batch.nowMs)
    if (typeof next === 'string') return rejected(next)
    if (next === null && current !== undefined) this.delete(space, key)
    else if (next)
      this.store(space, key, {
        ...(operation.change.type === 'none' && current),
        payload: next.value as Buffer,
        expiresAtMs: next.expiresAtMs,
      })
    if (current === undefined) return accepted(0, { succeeded })
    const { collection, expiresAtMs, payload: value } = current
    const sizeBytes = sizeOf(current) + (collection?.pagesBytes ?? 0)
    return accepted(0, {
      succeeded,
      record: { sizeBytes, expiresAtMs, ...(collection ? { type: collection.type } : { value }) },
    })
  }

  contentOf(space: Space, key: Buffer): Content | 'lost' | undefined {
    const id = placeId(space, key)
    const change = this.#changes.get(id)
    if (change !== undefined) return change.content
    const { content, found } = this.#read(space, key, id)
    return found.isLost ? 'lost' : content
  }

  #read(space: Space, key: Buffer, id = placeId(space, key)): Read {
    const known = this.#reads.get(id)
    if (known !== undefined) return known
    const found = this.#found(space, key, id)
    const { expiresAtMs, isCollection, value: payload } = found
    const content =
      payload === null ? undefined : { payload, expiresAtMs, ...(isCollection && { collection: decodeState(payload) }) }
    const read = { found, content }
    this.#reads.set(id, read)
    this.#count(key.length)
    this.#countRead(payload)
    return read
  }

  #found(space: Space, key: Buffer, id: string, following: () => readonly Buffer[] = () => []): Found {
    const found = this.#stored.get(id) ?? (space === 'value' ? this.#findValue?.(key) : undefined)
    if (found !== undefined) return found
    const places = [key, ...following()].map((one) => ({ space, key: one }))
    this.#keep(this.ask({ type: 'records', places }).records)
    return must(this.#stored.get(id), 'the first record is always part of the answer')
  }

  #countRead(value: Buffer | null): void {
    const bytesMax = Math.max(RECORDS_BYTES_MAX, 2 * this.#batch.replyBytesMax)
    this.#readBytes += value?.length ?? 0
    if (this.#readBytes > bytesMax)
      throw new NoRoom(`ERR the command or transaction uses too much data. The limit is ${bytesMax / MIB} MiB`)
  }

  #keep(records: readonly Found[]): void {
    for (const found of records) {
      const id = placeId(found.space, found.key)
      if (!this.#stored.has(id)) this.#stored.set(id, found)
    }
  }

  store(space: Space, key: Buffer, content: Content | undefined): void {
    const id = placeId(space, key)
    const before = this.#changes.get(id)
    this.storeCount += 1
    this.#changes.set(id, { space, key, content })
    if (!this.#replaced.has(id)) this.#replaced.set(id, before)
    const addedBytes = sizeOf(content) - sizeOf(before?.content)
    this.#count(before === undefined ? key.length + addedBytes : addedBytes - OPERATION_BYTES)
  }

  #count(sizeBytes: number): void {
    this.#commitBytes += OPERATION_BYTES + sizeBytes
    // This is only an upper estimate, which bounds the memory. The commit checks the real size.
    if (this.#commitBytes > RECORDS_BYTES_MAX)
      throw new NoRoom(
        `ERR the script or transaction changes too much data. The limit is ${OPERATIONS_BYTES_MAX} bytes`,
      )
    if (Math.max(this.#reads.size, this.#changes.size + this.#events.length) <= KEYS_MAX) return
    throw new NoRoom(`ERR the command or transaction uses too many keys. The limit is ${KEYS_MAX}`)
  }
}

/** The others also work on a value that is lost. */
const needsValue = (operation: PlannedOperation): boolean =>
  operation.op === 'update' ? needsString(operation) || operation.change.type === 'none' : operation.op !== 'setnx'

/** Of the key's own record, roughly. */
function sizeOf(content: Content | undefined): number {
  return content?.payload.length || (content?.collection?.roots.reduce((sum, root) => sum + root.sizeBytes, 0) ?? 0)
}
