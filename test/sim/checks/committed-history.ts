// Applies the committed entries to the model of a sequential store, and records all effects: the result of each entry, every version of
// each key, every event, and when tenants were created and deleted.
import { must } from '../../../src/base/assert.ts'
import type { LogIndex } from '../../../src/raft/types.ts'
import type { Space, TenantId } from '../../../src/state/commands/commands.ts'
import { ROOT_TENANT_ID, directOf } from '../../../src/state/commands/commands.ts'
import { byText, isOver } from '../model/model-tenant.ts'
import type { ModelEvent, ModelRecord, ModelWrite } from '../model/model-tenant.ts'
import { StateModel } from '../model/state-model.ts'
import type { ModelOutcome } from '../model/state-model.ts'

/** One value of a key, from its write until the next one. */
interface Version {
  readonly from: LogIndex
  readonly record: ModelRecord | null
}

export interface FoundRecord extends ModelRecord {
  readonly key: string
}

export class CommittedHistory {
  /** Each amount by which a node has found the cluster's time ahead of the wall clocks. */
  readonly excessesMs = new Set<number>()
  readonly model = new StateModel()
  /** The result of each entry. Position 0 is index 1. */
  readonly outcomes: ModelOutcome[] = []
  readonly writes: ModelWrite[] = []
  readonly events: ModelEvent[] = []
  /** Encoded command as the client sent it (one character per byte) → the indexes at which it was committed. */
  readonly #indexes = new Map<string, LogIndex[]>()
  /** Command with the time that the leader set → command as the client sent it. */
  readonly #originals = new Map<string, string>()
  /** The times of all commands. Each command has a different time, so that equal commands can be distinguished. */
  readonly #usedTimes = new Set<number>()
  readonly #versions = new Map<string, Map<string, Version[]>>()
  /** The index at which each tenant was deleted. */
  readonly #deletedAt = new Map<TenantId, LogIndex>()
  readonly #createdAt = new Map<TenantId, LogIndex>([[ROOT_TENANT_ID, 0]])

  /** Applies the next entry. `data` is null if it is not a command. */
  add(data: Buffer | null): ModelOutcome {
    const index = this.outcomes.length + 1
    const outcome = this.model.apply(index, data)
    this.outcomes.push(outcome)
    if (data !== null) {
      const text = this.#originalOf(data)
      this.#indexes.set(text, [...(this.#indexes.get(text) ?? []), index])
    }
    this.writes.push(...outcome.writes)
    this.events.push(...outcome.events)
    for (const write of outcome.writes) this.#addVersion(write)
    const { command, result } = outcome
    const direct = command === undefined ? undefined : directOf(command)
    if (result?.ok !== true || direct === undefined) return outcome
    if (direct.type === 'restore.end') {
      const { ending, tenantId } = direct
      if (ending.type !== 'discard') this.#begins(tenantId, index)
      if (ending.type === 'replace') this.#ends(ending.replacedId, index)
    } else if (result.entityId !== undefined && direct.type !== 'restore.begin') {
      if (direct.type === 'entity.delete') this.#ends(result.entityId, index)
      else this.#begins(result.entityId, index)
    }
    return outcome
  }

  /** A repeated request has the same result, but no effect. */
  #begins(tenantId: TenantId, index: LogIndex): void {
    if (!this.#createdAt.has(tenantId)) this.#createdAt.set(tenantId, index)
  }

  #ends(tenantId: TenantId, index: LogIndex): void {
    if (!this.#deletedAt.has(tenantId)) this.#deletedAt.set(tenantId, index)
  }

  at(index: LogIndex): ModelOutcome {
    return must(this.outcomes[index - 1], `nothing was committed at ${index}`)
  }

  /** Returns `timeMs`, or the next time that no other command has. */
  uniqueTime(timeMs: number): number {
    let uniqueMs = timeMs
    while (this.#usedTimes.has(uniqueMs)) uniqueMs += 1
    this.#usedTimes.add(uniqueMs)
    return uniqueMs
  }

  /** Calls `stamp`, with which a leader sets the time of `command`, and remembers the original command. */
  stamped(command: Uint8Array, stamp: () => void): void {
    const original = this.#originalOf(command)
    stamp()
    this.#originals.set(Buffer.from(command).toString('latin1'), original)
  }

  #originalOf(command: Uint8Array): string {
    const text = Buffer.from(command).toString('latin1')
    return this.#originals.get(text) ?? text
  }

  /** Returns the indexes at which an encoded command was committed. */
  indexesOf(command: Buffer): readonly LogIndex[] {
    return this.#indexes.get(command.toString('latin1')) ?? []
  }

  isActive(tenantId: TenantId, index: LogIndex): boolean {
    const createdAt = this.#createdAt.get(tenantId) ?? Number.POSITIVE_INFINITY
    return createdAt <= index && (this.#deletedAt.get(tenantId) ?? Number.POSITIVE_INFINITY) > index
  }

  /** Returns the records with a prefix after the entry at `index`, in byte order, without those that have expired at `nowMs`. */
  recordsAt(space: Space, tenantId: TenantId, prefix: string, index: LogIndex, nowMs: number): FoundRecord[] {
    const found: FoundRecord[] = []
    for (const [key, versions] of this.#versions.get(`${space} ${tenantId}`) ?? []) {
      if (!key.startsWith(prefix)) continue
      const record = versions.findLast(({ from }) => from <= index)?.record ?? null
      if (record !== null && !isOver(record.expiresAtMs, nowMs)) found.push({ key, ...record })
    }
    return found.sort((one, other) => byText(one.key, other.key))
  }

  #addVersion({ space, tenantId, key, revision: from, record }: ModelWrite): void {
    const scope = `${space} ${tenantId}`
    const keys = this.#versions.get(scope) ?? new Map<string, Version[]>()
    this.#versions.set(scope, keys)
    const versions = keys.get(key)
    if (versions === undefined) keys.set(key, [{ from, record }])
    else versions.push({ from, record })
  }
}
