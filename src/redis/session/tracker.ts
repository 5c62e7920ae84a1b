// Tells a client with CLIENT TRACKING which keys to remove from its own cache. Whenever a change may have been missed, that is all of them.
import { latin1Of } from '../../base/latin1.ts'
import type { Space } from '../../contract/limits.ts'
import { mayRead } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/caller.ts'
import type { HeldBytes } from '../../services/fairness/byte-budget.ts'
import type { KeyChange } from '../../services/streams/key-feed.ts'
import type { RedisDeps } from '../cluster/deps.ts'
import type { TrackedKeys } from './tracked-keys.ts'

/** If more names wait, the client forgets everything instead. */
const PENDING_BYTES_MAX = 256 * 1024
const PENDING_NAME_BYTES = 32

/** Names with one character for each byte. Null means all keys. */
export type Invalidation = readonly string[] | null

export interface TrackingOptions {
  /** In lower case. */
  readonly flags: ReadonlySet<string>
  readonly prefixes: readonly string[]
  /** Of the connection that gets the invalidations. 0 for this one. */
  readonly redirectId: number
  /** Returns a promise if the next call has to wait. An empty list only shows that the tracker still works. */
  readonly deliver: (names: Invalidation) => Promise<void> | void
}

interface Tracked {
  readonly id: number
  readonly caller: Caller
  readonly deps: RedisDeps
}

export class Tracker {
  readonly id: number
  options: TrackingOptions
  /** CLIENT CACHING has made an exception for the next command. */
  isOverridden = false
  isRedirectBroken = false
  readonly #connection: Tracked
  readonly #keys: TrackedKeys
  readonly #leave: () => void
  readonly #held: HeldBytes
  readonly #readSpaces = new Set<Space>()
  readonly #writtenSpaces = new Set<Space>()
  #pending: Set<string> | null = new Set()
  #cacheBits: number | undefined
  /** An invalidation must not overtake the reply that it is about. */
  #isReading = false
  #isSending = false

  constructor(connection: Tracked, keys: TrackedKeys, options: TrackingOptions) {
    const { caller, deps, id } = connection
    this.id = id
    this.options = options
    this.#connection = connection
    this.#keys = keys
    this.#held = deps.services.memory.keys.begin(caller)
    this.#cacheBits = deps.reader.entity(caller.entityId)?.cacheBits
    this.#leave = options.flags.has('bcast') ? deps.services.keyWrites.listen(caller.entityId, this) : keys.join(this)
  }

  /** Call this before keys are read. Null if there are too many. */
  onRead(space: Space, names: readonly Buffer[] | null): void {
    const { flags } = this.options
    if (flags.has('optin') !== this.isOverridden) return
    this.#isReading = true
    this.#readSpaces.add(space)
    if (space === 'cache' && this.#connection.deps.services.cacheGroup.isBehind) this.#pending = null
    if (flags.has('bcast')) return
    if (names === null) this.#pending = null
    for (const name of names?.map(latin1Of) ?? [])
      if (mayRead(this.#connection.caller, { name, space })) this.#keys.add(name, this)
  }

  onWrite(space: Space): void {
    this.#writtenSpaces.add(space)
  }

  /** Calls `flush` for the replies once the clients of this node know of the writes, and then sends what had to wait. */
  async afterCommands(flush: () => Promise<void>): Promise<void> {
    const { caller, deps } = this.#connection
    const spaces = [...this.#writtenSpaces]
    this.#writtenSpaces.clear()
    if (spaces.length > 0)
      await deps.services.readGate.enter(caller, 'linearizable', spaces, []).catch(() => this.forgetAll())
    await flush()
    this.#isReading = false
    this.send()
  }

  onChanges(changes: readonly KeyChange[]): void {
    for (const change of changes) {
      const isWanted = this.options.prefixes.some((prefix) => change.name.startsWith(prefix))
      if (isWanted && mayRead(this.#connection.caller, change)) this.invalidate(change.name)
    }
    this.send()
  }

  onMissed(space: Space): void {
    if (this.#readSpaces.has(space) || this.options.flags.has('bcast')) this.forgetAll()
  }

  invalidate(name: string): void {
    if (this.#pending?.has(name) !== false) return
    if (this.#held.sizeBytes < PENDING_BYTES_MAX && this.#held.add(PENDING_NAME_BYTES + name.length))
      this.#pending.add(name)
    else this.#pending = null
  }

  forgetAll(): void {
    this.#pending = null
    this.send()
  }

  /** Call this regularly. */
  check(): void {
    const { caller, deps } = this.#connection
    const { leaderAddress, leadsSinceMs } = deps.replicator.channel
    const cacheBits = deps.reader.entity(caller.entityId)?.cacheBits
    if ((leaderAddress ?? leadsSinceMs) === null || cacheBits !== this.#cacheBits) this.forgetAll()
    else if (deps.services.cacheGroup.isBehind) this.onMissed('cache')
    this.#cacheBits = cacheBits
    // A slow read must not delay them for long. They are sent again after its reply.
    if (!this.#isSending) this.#deliver(this.#pending && [...this.#pending])
  }

  send(): void {
    if (this.#isReading || this.#isSending || this.#pending?.size === 0) return
    const names = this.#pending && [...this.#pending]
    this.#pending = new Set()
    this.#held.release()
    this.#deliver(names)
  }

  #deliver(names: Invalidation): void {
    const sending = this.options.deliver(names)
    if (!(sending instanceof Promise)) return
    this.#isSending = true
    void sending.then(() => {
      this.#isSending = false
      this.send()
    })
  }

  end(): void {
    this.#leave()
    this.#held.release()
    if (this.options.redirectId !== 0) void this.options.deliver(null)
  }
}
