// Passes the writes or the notices of a tenant's keys to its listeners on this node, in order. Tenants take turns.
import { must } from '../../../base/assert.ts'
import { Fifo } from '../../../base/fifo.ts'
import { latin1Of } from '../../../base/latin1.ts'
import type { Space } from '../../../contract/limits.ts'
import type { Change } from '../../../state/changes.ts'
import type { TenantId } from '../../../state/commands/commands.ts'
import { TEXT_END_BYTE, databaseOfKey, isMarked, nameOf } from '../../../state/database-keys.ts'
import type { Database } from '../../../state/database-keys.ts'
import type { HeldBytes } from '../../admission/memory/byte-budget.ts'
import { Rounds } from '../../admission/rounds.ts'
import type { Parts } from '../../parts.ts'

/** A listener gets this many at a time. */
const CHANGES_PER_STEP = 16
const CHANGE_BYTES = 128

export interface KeyChange extends Database {
  /** With one character for each byte. */
  readonly name: string
  /** Empty for a write. */
  readonly event: string
  /** Only a write has these two. */
  readonly revision: number
  readonly replacedRevision: number
  /** The write has removed the key. */
  readonly isRemoval?: boolean
}

export interface KeyListener {
  onChanges(changes: readonly KeyChange[]): void
  /** It will not hear of some changes in this space. */
  onMissed(space: Space): void
}

interface Audience {
  readonly listeners: Set<KeyListener>
  readonly held: HeldBytes
  readonly waiting: Fifo<KeyChange>
  /** Each is resolved when all listeners have heard of that change. */
  readonly onPassed: Map<KeyChange, PromiseWithResolvers<void>>
  /** The newest change, until all listeners have heard of it. */
  newest: KeyChange | null
}

export class KeyFeed {
  readonly #deps: Parts<'clock' | 'memory' | 'reader'>
  readonly #type: 'notice' | 'write'
  readonly #audiences = new Map<TenantId, Audience>()
  /** Those with waiting changes. */
  readonly #due: Rounds<Audience>

  constructor(deps: Parts<'clock' | 'memory' | 'reader'>, type: 'notice' | 'write') {
    this.#deps = deps
    this.#type = type
    this.#due = new Rounds(deps.clock)
  }

  /** Returns a function that ends it. */
  listen(tenantId: TenantId, listener: KeyListener): () => void {
    const audience = this.#audiences.get(tenantId) ?? {
      listeners: new Set(),
      held: this.#deps.memory.keys.begin({ tenantId }),
      waiting: new Fifo(),
      onPassed: new Map(),
      newest: null,
    }
    this.#audiences.set(tenantId, audience)
    audience.listeners.add(listener)
    return () => {
      if (audience.listeners.delete(listener) && audience.listeners.size === 0) this.#audiences.delete(tenantId)
    }
  }

  /** `space` is the one that a snapshot among the changes replaces. */
  onApplied(space: Space, changes: readonly Change[]): void {
    if (this.#audiences.size === 0) return
    const missed = new Set<Audience | undefined>()
    for (const change of changes) {
      if (change.type === 'installed') this.onMissed(space)
      else if (change.type === 'entity-restored') missed.add(this.#audiences.get(change.replacedId ?? -1))
      else if (change.type === this.#type) {
        const audience = this.#audiences.get(change.tenantId)
        if (audience !== undefined && !this.#add(audience, change)) missed.add(audience)
      }
    }
    for (const audience of missed) for (const one of audience?.listeners ?? []) one.onMissed(space)
    this.#due.run()
  }

  /** Whether the listeners of a tenant have yet to hear of changes that this node has applied. */
  hasWaiting(tenantId: TenantId): boolean {
    return (this.#audiences.get(tenantId)?.waiting.length ?? 0) > 0
  }

  /** Resolves when the listeners of a tenant have heard of all changes that this node has applied so far. */
  passed(tenantId: TenantId): Promise<void> | undefined {
    const audience = this.#audiences.get(tenantId)
    if (!audience?.newest) return undefined
    const passing = audience.onPassed.get(audience.newest) ?? Promise.withResolvers()
    audience.onPassed.set(audience.newest, passing)
    return passing.promise
  }

  onMissed(space: Space): void {
    for (const { listeners } of this.#audiences.values()) for (const one of listeners) one.onMissed(space)
  }

  /** Returns false if there is no room. */
  #add(audience: Audience, change: Extract<Change, { readonly type: 'notice' | 'write' }>): boolean {
    // The cluster keeps some records among root's keys.
    if ((change.key[0] ?? 0) >= TEXT_END_BYTE && !isMarked(change.key)) return true
    const { number, space } = databaseOfKey(change.space, change.key)
    // Redis clients see only one space for each number.
    if (this.#deps.reader.databaseOf(change.tenantId, number).space !== space) return true
    const name = latin1Of(nameOf(change.key))
    if (!audience.held.add(CHANGE_BYTES + name.length)) return false
    const { event = '', replacedRevision = 0, revision = 0 }: Partial<KeyChange> = change
    const isRemoval = change.type === 'write' && change.value === null
    audience.newest = { number, space, name, event, revision, replacedRevision, isRemoval }
    audience.waiting.push(audience.newest)
    if (this.#due.has(audience)) return true
    const steps = stepsOf(audience)
    this.#due.add(audience, () => steps.next().done === true)
    return true
  }
}

function* stepsOf(audience: Audience): Generator<void> {
  const { held, listeners, onPassed, waiting } = audience
  while (waiting.length > 0) {
    const changes = Array.from({ length: Math.min(CHANGES_PER_STEP, waiting.length) }, () =>
      must(waiting.shift(), 'it is not empty'),
    )
    for (const { name } of changes) held.force(-CHANGE_BYTES - name.length)
    for (const listener of listeners) yield listener.onChanges(changes)
    for (const change of onPassed.size > 0 ? changes : []) {
      onPassed.get(change)?.resolve()
      onPassed.delete(change)
    }
  }
  audience.newest = null
}
