// The data of one tenant in the model of a sequential store, to which the state machine is compared. It is deliberately simple and slow:
// plain maps without indexes, batches or caches.
import type { Space, TenantId, TenantLimits } from '../../../src/state/commands/commands.ts'
import { ModelCommit } from './model-commit.ts'
import { ModelResults } from './model-results.ts'

/** Keys and values are strings with one character per byte, so that sorting them gives byte order. */
export interface ModelRecord {
  readonly value: string
  readonly revision: number
  readonly expiresAtMs: number
  /** Whether it can be evicted from the cache. */
  readonly evictable: boolean
  readonly isCollection?: boolean
  /** For the head of a collection with pages: what their keys begin with. */
  readonly pagesKey?: string
  /** For a hash: when its first field expires. */
  readonly firstFieldMs?: number | undefined
}

export interface ModelEvent {
  readonly tenantId: TenantId
  readonly eventId: number
  readonly timeMs: number
  readonly topic: string
  readonly data: string
}

/** A change to a key. `record` is null if the key was removed. */
export interface ModelWrite {
  readonly tenantId: TenantId
  readonly space: Space
  readonly key: string
  readonly revision: number
  readonly record: ModelRecord | null
}

/** The entry that is being executed, and what it has changed so far. */
export interface ModelStep {
  readonly index: number
  readonly timeMs: number
  /** The id of the first event that the entry publishes. */
  readonly nextEventId: number
  readonly writes: ModelWrite[]
  readonly events: ModelEvent[]
  /** Rare situations that have occurred, for the report of a run. */
  readonly situations: string[]
}

export interface ModelProfile {
  readonly name: string
  readonly keyUuid: string
  readonly scopeUuid: string
  readonly status: 'active' | 'deleting' | 'restoring'
  readonly limits: TenantLimits
  readonly createdAtMs: number
  readonly otherKeyUuids: readonly string[]
  readonly cacheBits: number
  readonly isProtected: boolean
  readonly notifyBits: number
  readonly hasStrictTokens: boolean
}

interface ModelWindow {
  readonly quotaStartMs: number
  readonly quotaCount: number
  readonly trimmedThrough: number
  readonly lastEventId: number
}

export class ModelTenant {
  readonly tenantId: TenantId
  profile: ModelProfile
  readonly records: Record<Space, Map<string, ModelRecord>> = { value: new Map(), cache: new Map() }
  readonly blobs = new Map<string, { readonly sha256: string; readonly sizeBytes: number }>()
  evictions = 0
  /** The stored ones, oldest first. */
  events: ModelEvent[] = []
  window: ModelWindow = { quotaStartMs: 0, quotaCount: 0, trimmedThrough: 0, lastEventId: 0 }
  epoch = 0
  readonly results = new ModelResults()
  readonly commit = new ModelCommit()
  /** Members with at least one slot. */
  slots = new Map<string, number>()

  constructor(tenantId: TenantId, profile: ModelProfile) {
    this.tenantId = tenantId
    this.profile = profile
  }

  get isActive(): boolean {
    return this.profile.status === 'active'
  }

  /** Recalculated each time. */
  usedBytes(space: Space): number {
    let sum = 0
    for (const [key, { value }] of this.records[space]) sum += key.length + value.length
    if (space === 'value') for (const { sizeBytes } of this.blobs.values()) sum += sizeBytes
    return sum
  }

  get slotCount(): number {
    let sum = 0
    for (const count of this.slots.values()) sum += count
    return sum
  }

  put(step: ModelStep, space: Space, key: string, record: ModelRecord): void {
    this.records[space].set(key, record)
    step.writes.push({ tenantId: this.tenantId, space, key, revision: step.index, record })
  }

  remove(step: ModelStep, space: Space, key: string): void {
    this.records[space].delete(key)
    step.writes.push({ tenantId: this.tenantId, space, key, revision: step.index, record: null })
  }

  /** The keys with a prefix in byte order, including expired ones. */
  keys(space: Space, prefix: string): string[] {
    return [...this.records[space].keys()].filter((key) => key.startsWith(prefix)).toSorted(byText)
  }

  /** Saves everything that an operation can change; calling the result restores it. */
  savepoint(step: ModelStep): () => void {
    const { evictions, events, window } = this
    const records = { value: new Map(this.records.value), cache: new Map(this.records.cache) }
    const counts = { writes: step.writes.length, events: step.events.length }
    const stored = [...events]
    return () => {
      this.records.value = records.value
      this.records.cache = records.cache
      this.evictions = evictions
      this.events = stored
      this.window = window
      step.writes.length = counts.writes
      step.events.length = counts.events
    }
  }
}

export function byText(one: string, other: string): number {
  return one < other ? -1 : one > other ? 1 : 0
}

export function isOver(expiresAtMs: number, timeMs: number): boolean {
  return expiresAtMs !== 0 && expiresAtMs <= timeMs
}
