// Tells a client with CLIENT TRACKING which keys to remove from its own cache. Whenever a change may have been missed, that is all of them.
// Some clients only understand names, so it sends those wherever it knows them.
import { latin1Of } from '../../base/latin1.ts'
import { KEY_BYTES_MAX } from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import { mayRead } from '../../services/access/grants.ts'
import type { HeldBytes } from '../../services/admission/memory/byte-budget.ts'
import type { Caller } from '../../services/requests/caller.ts'
import type { KeyChange } from '../../services/streams/changes/key-feed.ts'
import type { Database } from '../../state/database-keys.ts'
import type { RedisDeps } from '../nodes/deps.ts'
import type { TimeSlicer } from '../protocol/time-slicer.ts'
import { OwnWrites } from './own-writes.ts'
import type { TrackedKeys } from './tracked-keys.ts'

/** Of the names in one message. */
const MESSAGE_BYTES = 128 * 1024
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
  readonly caller: Caller
  readonly deps: RedisDeps
  readonly slicer: TimeSlicer
  nextTurn(): Promise<void>
}

export class Tracker {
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
  #ownWrites: OwnWrites | undefined
  #pending: Set<string> | null = new Set()
  #cacheBits: number | undefined
  /** An invalidation must not overtake the reply that it is about. */
  #isReading = false
  #isSending = false
  #sent: Promise<void> | undefined
  /** The part of #held for names that are no longer in #pending. */
  #sendingBytes = 0

  constructor(connection: Tracked, keys: TrackedKeys, options: TrackingOptions) {
    const { caller, deps } = connection
    this.options = options
    this.#connection = connection
    this.#keys = keys
    // A name that waits takes the place of a tracked one, which has needed more room.
    this.#held = deps.services.memory.keys.begin(caller, this.#isBroadcast ? 'brief' : 'lasting')
    this.#cacheBits = deps.reader.tenant(caller.tenantId)?.cacheBits
    this.#leave = this.#isBroadcast ? deps.services.keyWrites.listen(caller.tenantId, this) : keys.join(this)
  }

  get #isBroadcast(): boolean {
    return this.options.flags.has('bcast')
  }

  /** Undefined without NOLOOP. */
  get ownWrites(): OwnWrites | undefined {
    if (!this.options.flags.has('noloop')) return undefined
    const { caller, deps } = this.#connection
    const isFeedBehind = (): boolean => deps.services.keyWrites.hasWaiting(caller.tenantId)
    return (this.#ownWrites ??= new OwnWrites(deps.services.memory.keys.begin(caller), isFeedBehind, (changes) => {
      for (const { name } of changes) if (this.#isBroadcast || this.#keys.take(name, this)) this.invalidate(name)
      this.send()
    }))
  }

  /** Call this before keys are read. */
  async onRead({ number, space }: Database, keys: readonly Buffer[]): Promise<void> {
    const { caller, deps, slicer } = this.#connection
    if (this.options.flags.has('optin') !== this.isOverridden) return
    this.#isReading = true
    this.#readSpaces.add(space)
    await slicer.each(this.#isBroadcast ? [] : keys, (key) => {
      const name = key.length > KEY_BYTES_MAX ? null : latin1Of(key)
      if (name !== null && mayRead(caller, { name, number, space })) this.#keys.add(name, this)
    })
    if (space === 'cache' && deps.services.cacheGroup.isBehind) this.forgetAll()
  }

  /** Call this if onRead() was only called after the keys had been read. */
  onLateRead(): void {
    if (this.#isReading) this.forgetAll()
  }

  onWrite(space: Space): void {
    this.#writtenSpaces.add(space)
  }

  /** Whether the current commands may have written something. */
  get hasWritten(): boolean {
    return this.#writtenSpaces.size > 0
  }

  /** Resolves when the invalidations for its own writes are ahead of the replies. A client uses its cache as soon as it has a reply. */
  async beforeReplies(): Promise<void> {
    const { caller, deps } = this.#connection
    const { cacheGroup, keyWrites, readGate } = deps.services
    // A flush, a copy or a script can also write to the other space.
    const spaces = [...this.#writtenSpaces.union(this.#readSpaces)]
    await readGate.enter(caller, 'linearizable', spaces, []).catch(() => this.forgetAll())
    if (this.options.flags.has('noloop')) return
    if (cacheGroup.isBehind) this.onMissed('cache')
    await keyWrites.passed(caller.tenantId)
    // That delivery may have begun before the writes.
    await this.#sent
    if (this.#pending?.size !== 0) this.#sendEarly()
    await this.#sent
  }

  /** Sends what had to wait for replies. `isLast`: the current commands have no more replies. */
  afterReplies(isLast: boolean): void {
    if (!isLast) return this.#sendEarly()
    this.#writtenSpaces.clear()
    this.#isReading = false
    this.send()
  }

  onChanges(changes: readonly KeyChange[]): void {
    for (const change of changes) {
      const isWanted = this.options.prefixes.some((prefix) => change.name.startsWith(prefix))
      if (isWanted && this.maySee(change) && this.ownWrites?.takes(change) !== true) this.invalidate(change.name)
    }
    this.send()
  }

  maySee(change: KeyChange): boolean {
    return mayRead(this.#connection.caller, change)
  }

  onMissed(space: Space): void {
    if (this.#readSpaces.has(space) || this.#isBroadcast) this.forgetAll()
  }

  invalidate(name: string): void {
    if (this.#pending?.has(name) !== false) return
    this.#pending.add(name)
    this.#held.force(PENDING_NAME_BYTES + name.length)
    if (this.#isBroadcast && this.#held.isOver) this.onOverflow()
  }

  onOverflow(): void {
    this.#pending = null
    this.#held.release(this.#sendingBytes)
  }

  forgetAll(): void {
    if (this.#isBroadcast) this.#pending = null
    for (const name of this.#keys.takeAll(this)) this.invalidate(name)
    this.send()
  }

  /** Call this regularly. */
  check(): void {
    const { caller, deps } = this.#connection
    const { leader } = deps.replicator.channel.leadership
    const cacheBits = deps.reader.tenant(caller.tenantId)?.cacheBits
    if (leader === 'none' || cacheBits !== this.#cacheBits) this.forgetAll()
    else if (deps.services.cacheGroup.isBehind) this.onMissed('cache')
    this.#cacheBits = cacheBits
    this.#ownWrites?.check()
    // A slow read must not delay them for long.
    this.#sendEarly()
  }

  /** They are sent again after the reply to the current read. */
  #sendEarly(): void {
    if (!this.#isSending) this.#sent = this.#deliver(this.#pending && [...this.#pending])
  }

  send(): void {
    if (this.#isReading || this.#isSending || this.#pending?.size === 0) return
    const names = this.#pending && [...this.#pending]
    this.#pending = new Set()
    this.#sendingBytes = this.#held.sizeBytes
    this.#sent = this.#deliver(names)
  }

  /** Does not wait for anything if one message to this node is enough. */
  async #deliver(names: Invalidation): Promise<void> {
    this.#isSending = true
    const parts = names === null ? [null] : partsOf(names)
    for (const [at, part] of parts.entries()) {
      if (at > 0) await this.#connection.nextTurn()
      const sending = this.options.deliver(part)
      if (sending instanceof Promise) await sending
    }
    this.#held.force(-this.#sendingBytes)
    this.#sendingBytes = 0
    this.#isSending = false
    this.send()
  }

  end(): void {
    this.#ownWrites?.end()
    this.#isReading = false
    // The target of a redirection stays, and hears of no more changes.
    if (this.options.redirectId !== 0) this.forgetAll()
    else {
      this.#pending = new Set()
      this.#held.release(this.#sendingBytes)
    }
    this.#leave()
  }
}

/** There is at least one. */
function partsOf(names: readonly string[]): (readonly string[])[] {
  const parts: string[][] = [[]]
  let sizeBytes = 0
  for (const name of names) {
    if (sizeBytes >= MESSAGE_BYTES) {
      parts.push([])
      sizeBytes = 0
    }
    parts.at(-1)?.push(name)
    sizeBytes += PENDING_NAME_BYTES + name.length
  }
  return parts
}
