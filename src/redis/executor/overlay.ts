// The records that a batch sees: the stored ones, which it asks for when it needs them, and its own changes.
import { must } from '../../base/assert.ts'
import { expiryOf } from '../../base/expiry.ts'
import { placeId } from '../../cache/claims.ts'
import { OPERATIONS_BYTES_MAX } from '../../contract/limits.ts'
import type { StoreOperation } from '../../services/operation-commands.ts'
import { bumped, updated } from '../../state/apply/updated.ts'
import { accepted, rejected } from '../../state/commands/commands.ts'
import type { CommandResult, Space } from '../../state/commands/commands.ts'
import { RedisError } from '../errors.ts'
import type { PlannedOperation } from '../plan.ts'
import { MIB } from '../scripts/lua-stack.ts'
import type { Answer, Batch, Effects, Found, Place, Question, Seen } from './formats.ts'

/** What one job can read, and what it can change or publish. */
const KEYS_MAX = 16_384
const RECORDS_BYTES_MAX = 32 * MIB
/** No more jobs are added after this, so that the next one probably fits into the commit too. */
const FULL_BYTES = MIB
const OPERATION_BYTES = 64

/** A job needs more than is left of a batch. Scripts cannot catch this. */
export class NoRoom extends RedisError {}

/** The batch is no longer needed. Scripts cannot catch this. */
export class Ended extends Error {}

interface Content {
  readonly payload: Buffer
  readonly expiresAtMs: number
}

interface Change extends Place {
  /** Undefined if the key is deleted. */
  readonly content: Content | undefined
}

type AnswerTo<Type> = Extract<Answer, { readonly type: Type }>

export class Overlay {
  readonly #batch: Batch
  readonly #ask: (question: Question) => Answer
  readonly #stored = new Map<string, Found>()
  /** The stored records that the results depend on. */
  readonly #reads = new Map<string, Found>()
  readonly #changes = new Map<string, Change>()
  readonly #events: Effects['events'][number][] = []
  /** For the current job, and for its current script: the changes that it has replaced. */
  readonly #replaced: Map<string, Change | undefined>[] = []
  #readBytes = 0
  #commitBytes = 0

  constructor(batch: Batch, ask: (question: Question) => Answer) {
    this.#batch = batch
    this.#ask = ask
    this.#keep(batch.records)
  }

  get isFull(): boolean {
    return this.#commitBytes > FULL_BYTES || this.#readBytes > RECORDS_BYTES_MAX / 2
  }

  /** Waits for the answer. */
  ask<Asked extends Question>(question: Asked): AnswerTo<Asked['type']> {
    const answer = this.#ask(question)
    if (answer.type === 'end') throw new Ended()
    if (answer.type === 'error') throw new RedisError(answer.text)
    return answer as AnswerTo<Asked['type']>
  }

  /** Call this when a job or one of its scripts begins. Returns a function that undoes it. What a script has read still counts then. */
  mark(kind: 'job' | 'script'): () => void {
    const [eventCount, readCount] = [this.#events.length, this.#reads.size]
    const [readBytes, commitBytes] = [this.#readBytes, this.#commitBytes]
    const replaced = new Map<string, Change | undefined>()
    this.#replaced.splice(kind === 'job' ? 0 : 1, Number.POSITIVE_INFINITY, replaced)
    return () => {
      for (const [id, before] of replaced) {
        if (before === undefined) this.#changes.delete(id)
        else this.#changes.set(id, before)
      }
      this.#events.length = eventCount
      if (kind === 'script') return
      for (const id of [...this.#reads.keys()].slice(readCount)) this.#reads.delete(id)
      this.#readBytes = readBytes
      this.#commitBytes = commitBytes
    }
  }

  /** Whether neither other clients nor earlier jobs have changed the key. */
  isUnchanged({ key, revision, space }: Seen): boolean {
    const stored = this.#read(space, key)
    return stored.revision === revision && !stored.isLost && !this.#changes.has(placeId(space, key))
  }

  exists(space: Space, key: Buffer): boolean {
    return this.#contentOf(space, key) !== undefined
  }

  /** Whether it existed before the batch. */
  wasStored(space: Space, key: Buffer): boolean {
    const { isLost, value } = this.#read(space, key)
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
    this.#store(space, key, undefined)
  }

  /** Asks for the records of many keys at once. */
  prepare(places: readonly Place[]): void {
    if (places.length < 2 || places.length > KEYS_MAX) return
    const unknown = places.filter(({ key, space }) => !this.#stored.has(placeId(space, key)))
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

  get effects(): Omit<Effects, 'outcomes'> {
    const changes = [...this.#changes].map(([id, { content, key, space }]) => {
      const isSame = content?.payload === this.#reads.get(id)?.value
      const value = isSame ? null : (content?.payload ?? null)
      return { space, key, isDeleted: content === undefined, value, expiresAtMs: content?.expiresAtMs ?? 0 }
    })
    return { reads: [...this.#reads.values()].filter(({ isLost }) => !isLost), changes, events: this.#events }
  }

  #change(operation: Exclude<PlannedOperation, { readonly op: 'publish' }>): CommandResult {
    const { cacheTtlMs, nowMs } = this.#batch
    const { key, space } = operation
    const expiryAfter = (ttlMs: number | null): number => expiryOf(ttlMs ?? (space === 'cache' ? cacheTtlMs : 0), nowMs)
    // It does not depend on the record, so other writers cannot get in its way.
    const current = operation.op === 'set' ? undefined : this.#contentOf(space, key)
    if (current === 'lost') return rejected('VALUE_LOST')
    switch (operation.op) {
      case 'setnx':
      case 'set':
        if (current !== undefined) return rejected('KEY_EXISTS')
        this.#store(space, key, { payload: operation.value, expiresAtMs: expiryAfter(operation.ttlMs) })
        return accepted(0)
      case 'count': {
        const value = bumped(current?.payload, { delta: operation.delta, min: null, isStrict: true })
        if (typeof value === 'string') return rejected(value)
        this.#store(space, key, { payload: value, expiresAtMs: current?.expiresAtMs ?? expiryAfter(null) })
        return accepted(0, { value })
      }
      case 'copy': {
        const { isMove, isNew } = operation
        const target = operation.target as Buffer
        if (current === undefined || (isNew && this.exists(space, target))) return accepted(0, { succeeded: false })
        if (key.equals(target)) return accepted(0, { succeeded: true })
        if (isMove) this.delete(space, key)
        this.#store(space, target, current)
        return accepted(0, { succeeded: true })
      }
      case 'update':
        return this.#update(operation, current)
    }
  }

  #update(operation: Extract<StoreOperation, { readonly op: 'update' }>, current: Content | undefined): CommandResult {
    const { key, space } = operation
    const { next, succeeded } = updated(current, operation, this.#batch.nowMs)
    if (typeof next === 'string') return rejected(next)
    if (next === null && current !== undefined) this.delete(space, key)
    else if (next) this.#store(space, key, { payload: next.value as Buffer, expiresAtMs: next.expiresAtMs })
    if (current === undefined) return accepted(0, { succeeded })
    const { expiresAtMs, payload: value } = current
    return accepted(0, { succeeded, record: { sizeBytes: value.length, expiresAtMs, value } })
  }

  #contentOf(space: Space, key: Buffer): Content | 'lost' | undefined {
    const change = this.#changes.get(placeId(space, key))
    if (change !== undefined) return change.content
    const { expiresAtMs, isLost, value } = this.#read(space, key)
    if (isLost) return 'lost'
    return value === null ? undefined : { payload: value, expiresAtMs }
  }

  #read(space: Space, key: Buffer): Found {
    const id = placeId(space, key)
    if (!this.#stored.has(id)) this.#keep(this.ask({ type: 'records', places: [{ space, key }] }).records)
    const found = must(this.#stored.get(id), 'the first record is always part of the answer')
    if (this.#reads.has(id)) return found
    this.#reads.set(id, found)
    this.#readBytes += found.value?.length ?? 0
    this.#count(key.length)
    if (this.#readBytes <= RECORDS_BYTES_MAX) return found
    throw new NoRoom(`ERR the script or transaction uses too much data. The limit is ${RECORDS_BYTES_MAX / MIB} MiB`)
  }

  #keep(records: readonly Found[]): void {
    for (const found of records) {
      const id = placeId(found.space, found.key)
      if (!this.#stored.has(id)) this.#stored.set(id, found)
    }
  }

  #store(space: Space, key: Buffer, content: Content | undefined): void {
    const id = placeId(space, key)
    const before = this.#changes.get(id)
    this.#changes.set(id, { space, key, content })
    for (const replaced of this.#replaced) if (!replaced.has(id)) replaced.set(id, before)
    const addedBytes = (content?.payload.length ?? 0) - (before?.content?.payload.length ?? 0)
    this.#count(before === undefined ? key.length + addedBytes : addedBytes - OPERATION_BYTES)
  }

  #count(sizeBytes: number): void {
    this.#commitBytes += OPERATION_BYTES + sizeBytes
    if (this.#commitBytes > RECORDS_BYTES_MAX)
      throw new NoRoom(
        `ERR the script or transaction changes too much data. The limit is ${OPERATIONS_BYTES_MAX} bytes`,
      )
    if (Math.max(this.#reads.size, this.#changes.size + this.#events.length) <= KEYS_MAX) return
    throw new NoRoom(`ERR the script or transaction uses too many keys. The limit is ${KEYS_MAX}`)
  }
}
