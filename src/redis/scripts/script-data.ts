// The records that scripts see: those that they were given, with their own changes.
import { unreachable } from '../../base/assert.ts'
import { expiryOf, isExpired } from '../../base/expiry.ts'
import type { StoreOperation } from '../../services/operation-commands.ts'
import { bumped, updated } from '../../state/apply/updated.ts'
import { accepted, rejected } from '../../state/commands/commands.ts'
import type { CommandResult, Compare, Space } from '../../state/commands/commands.ts'
import { updateOf } from '../plan.ts'
import type { RecordName, ScriptJob } from './script-messages.ts'

interface Content {
  readonly payload: Buffer
  readonly expiresAtMs: number
}

interface Entry {
  readonly space: Space
  readonly key: Buffer
  readonly content: Content | undefined
}

type Publish = Extract<StoreOperation, { readonly op: 'publish' }>
type StoreChange = Exclude<StoreOperation, Publish>

export class ScriptData {
  readonly #job: ScriptJob
  readonly #initial: ReadonlyMap<string, Entry>
  #current: Map<string, Entry>
  #published: Publish[] = []
  /**
   * Records that scripts needed and were not given. The scripts go on as if these did not exist, so that all are found at once, and then run
   * again with them.
   */
  readonly missing: RecordName[] = []

  constructor(job: ScriptJob) {
    this.#job = job
    const entries = job.records.map(({ key: name, record, space }) => {
      const key = bufferOf(name)
      const content = record === null ? undefined : { ...record, payload: bufferOf(record.payload) }
      return [idOf(space, key), { space, key, content }] as const
    })
    this.#initial = new Map(entries)
    this.#current = new Map(entries)
  }

  /** Returns a function that undoes all later changes. */
  mark(): () => void {
    const current = new Map(this.#current)
    const count = this.#published.length
    return () => {
      this.#current = current
      this.#published.length = count
    }
  }

  isMissing({ key, space }: Compare): boolean {
    return this.#contentOf(space, Buffer.from(key)) === undefined
  }

  /** Gives the result that the operation would have if it were stored now. */
  run(operation: StoreOperation): CommandResult {
    if (operation.op !== 'publish') return this.#change(operation)
    this.#published.push(operation)
    return accepted(0)
  }

  /** The difference to the initial records, and the published events. */
  changes(): StoreOperation[] {
    const changes = [...this.#current].flatMap(([id, { content, key, space }]): StoreOperation[] => {
      const before = this.#initial.get(id)?.content
      if (content === before) return []
      const context = { space, valueBytesMax: this.#job.valueBytesMax }
      if (content === undefined) return [updateOf(key, context, { change: { type: 'delete' } })]
      const { expiresAtMs: ms, payload } = content
      const isSame = before !== undefined && payload === before.payload
      const change = isSame ? ({ type: 'none' } as const) : ({ type: 'set', value: payload } as const)
      return [updateOf(key, context, { change, expiry: { type: 'at', ms } })]
    })
    return [...changes, ...this.#published]
  }

  #change(operation: StoreChange): CommandResult {
    const { nowMs, standardTtlMs } = this.#job
    const { key, space } = operation
    const current = this.#contentOf(space, key)
    const store = (payload: Uint8Array, expiresAtMs: number): void =>
      this.#store(space, key, { payload: bufferOf(payload), expiresAtMs })
    switch (operation.op) {
      case 'update': {
        const { next, succeeded } = updated(current, operation, nowMs)
        if (typeof next === 'string') return rejected(next)
        if (next === null) this.#store(space, key, undefined)
        else if (next !== undefined) store(next.value, next.expiresAtMs)
        if (current === undefined) return accepted(0, { succeeded })
        const { expiresAtMs, payload: value } = current
        return accepted(0, { succeeded, record: { sizeBytes: value.length, expiresAtMs, value } })
      }
      case 'copy': {
        const { isMove, isNew, target } = operation
        const targetKey = bufferOf(target)
        const replaced = this.#contentOf(space, targetKey)
        if (current === undefined || (isNew && replaced !== undefined)) return accepted(0, { succeeded: false })
        if (isMove) this.#store(space, key, undefined)
        this.#store(space, targetKey, current)
        return accepted(0, { succeeded: true })
      }
      case 'setnx':
      case 'set':
        if (operation.op === 'setnx' && current !== undefined) return rejected('KEY_EXISTS')
        store(operation.value, expiryOf(operation.ttlMs ?? standardTtlMs[space], nowMs))
        return accepted(0)
      case 'bump': {
        const { min, value: delta } = operation
        const value = bumped(current?.payload, { delta, min })
        if (typeof value === 'string') return rejected(value)
        store(value, current?.expiresAtMs ?? expiryOf(standardTtlMs[space], nowMs))
        return accepted(0, { value })
      }
      case 'get':
      case 'delete':
      case 'expire':
      case 'cas':
        throw new Error(`no Redis command uses the operation ${operation.op}`)
      default:
        return unreachable(operation)
    }
  }

  #contentOf(space: Space, key: Buffer): Content | undefined {
    const entry = this.#current.get(idOf(space, key))
    if (entry === undefined) {
      this.missing.push({ space, key })
      this.#store(space, key, undefined)
    }
    const content = entry?.content
    return content === undefined || isExpired(content.expiresAtMs, this.#job.nowMs) ? undefined : content
  }

  #store(space: Space, key: Buffer, content: Content | undefined): void {
    this.#current.set(idOf(space, key), { space, key, content })
  }
}

/** Messages between threads turn buffers into plain arrays of bytes. */
export const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)

const idOf = (space: Space, key: Buffer): string => `${space} ${key.toString('latin1')}`
