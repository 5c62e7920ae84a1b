// Wakes the clients of this node that wait for members of a collection, those that have waited longest first.
import type { Clock } from '../../../base/clock.ts'
import { latin1Of } from '../../../base/latin1.ts'
import type { CollectionType } from '../../../contract/collection-types.ts'
import type { Change, ChangeListener } from '../../../state/changes.ts'
import type { Space, TenantId } from '../../../state/commands/commands.ts'

/** A change does not say how many entries are left for a consumer group. Each reader that gets one wakes another. */
const GROUP_READERS_WOKEN = 8
/** Longer delays overflow a timer. */
const SLEEP_MS_MAX = 2 ** 31 - 1

interface Wanted {
  readonly tenantId: TenantId
  readonly places: readonly { readonly space: Space; readonly key: Buffer }[]
  readonly type: CollectionType
  /** Of a stream. */
  readonly group: string | undefined
}

/** Those that wait for the same thing from a key. */
interface Queue extends Pick<Wanted, 'group' | 'type'> {
  readonly waiters: Set<Waiter>
}

const idOf = (tenantId: TenantId, space: Space, key: Buffer): string => `${tenantId} ${space} ${latin1Of(key)}`

export class Waiter {
  /** The queues whose keys have changed since its last attempt began, and those for which it makes that attempt. */
  readonly #called = new Set<Queue>()
  readonly #answering = new Set<Queue>()
  readonly #clock: Clock
  readonly #onLeave: () => void
  #wake: (() => void) | null = null

  constructor(clock: Clock, onLeave: () => void) {
    this.#clock = clock
    this.#onLeave = onLeave
  }

  /** Call this after an attempt that has found nothing. Resolves with false at `endMs` in monotonic time, or after interrupt(). */
  async sleep(endMs: number): Promise<boolean> {
    this.#answering.clear()
    while (this.#called.size === 0 || this.#clock.monotonicMs() >= endMs) {
      const leftMs = endMs - this.#clock.monotonicMs()
      if (leftMs <= 0) return false
      const { promise, resolve } = Promise.withResolvers<boolean>()
      const timer = this.#clock.after(Math.min(Math.ceil(leftMs), SLEEP_MS_MAX), () => resolve(true))
      this.#wake = () => resolve(false)
      const isLate = await promise
      timer.cancel()
      this.#wake = null
      if (!isLate && this.#called.size === 0) return false
    }
    for (const queue of this.#called) this.#answering.add(queue)
    this.#called.clear()
    return true
  }

  /** Whether a key has changed since the last attempt began. */
  get isCalled(): boolean {
    return this.#called.size > 0
  }

  interrupt(): void {
    this.#wake?.()
  }

  /** Without a queue, only this one tries again. */
  call(queue: Queue = { type: 'list', group: undefined, waiters: new Set() }): void {
    this.#called.add(queue)
    this.#wake?.()
  }

  /** Passes its wake-ups on, because it may not have used them. */
  leave(): void {
    this.#onLeave()
    for (const queue of this.#called.union(this.#answering)) {
      // All other readers have been woken too.
      if (queue.type === 'stream' && queue.group === undefined) continue
      const isFree = (other: Waiter): boolean => !other.#called.has(queue) && !other.#answering.has(queue)
      ;(queue.waiters.values().find(isFree) ?? queue.waiters.values().next().value)?.call(queue)
    }
  }
}

export class KeyWaiters implements ChangeListener {
  readonly #clock: Clock
  /** By the key, and then by the type and the group. */
  readonly #queues = new Map<string, Map<string, Queue>>()
  count = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add({ tenantId, group, places, type }: Wanted): Waiter {
    const ids = new Set(places.map(({ key, space }) => idOf(tenantId, space, key)))
    const name = group === undefined ? type : `${type} ${group}`
    const waiter = new Waiter(this.#clock, () => {
      this.count -= 1
      for (const id of ids) {
        const queues = this.#queues.get(id)
        const waiters = queues?.get(name)?.waiters
        if (waiters?.delete(waiter) === true && waiters.size === 0) queues?.delete(name)
        if (queues?.size === 0) this.#queues.delete(id)
      }
    })
    this.count += 1
    for (const id of ids) {
      const queues = this.#queues.get(id) ?? new Map<string, Queue>()
      const queue = queues.get(name) ?? { type, group, waiters: new Set() }
      queue.waiters.add(waiter)
      this.#queues.set(id, queues.set(name, queue))
    }
    return waiter
  }

  onApplied(changes: readonly Change[]): void {
    if (this.count === 0) return
    for (const change of changes) {
      if (change.type === 'installed' || change.type === 'entity-restored') this.wakeAll()
      if (change.type !== 'write') continue
      const { collection, tenantId, key, space } = change
      for (const queue of this.#queues.get(idOf(tenantId, space, key))?.values() ?? []) {
        // A group is gone with its stream, and its readers get an error.
        if (queue.group !== undefined) wake(queue, GROUP_READERS_WOKEN)
        else if (queue.type === collection?.type)
          wake(queue, queue.type === 'stream' ? queue.waiters.size : collection.memberCount)
      }
    }
  }

  /** Call this if changes may have been missed. */
  wakeAll(): void {
    for (const queues of this.#queues.values()) for (const queue of queues.values()) wake(queue, queue.waiters.size)
  }
}

function wake(queue: Queue, count: number): void {
  for (const waiter of queue.waiters.values().take(count)) waiter.call(queue)
}
