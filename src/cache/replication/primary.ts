// The primary's part of the cache. It applies commands in order, and answers them when all in-sync copies have what they wrote.
import { must } from '../../base/assert.ts'
import type { Timer } from '../../base/clock.ts'
import { InsiError, LimitError, messageOf } from '../../base/errors.ts'
import { Slabs, kept } from '../../base/kept-bytes.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { insiError } from '../../contract/errors.ts'
import { CACHE_OPEN_BYTES_MAX } from '../../contract/limits.ts'
import type { CacheBatch } from '../../peers/service-messages.ts'
import type { TriedTxn } from '../../state/apply/transactions.ts'
import { decodeCommand, encodeCommand } from '../../state/commands/command-codec.ts'
import { cacheEntriesUsedBy } from '../../state/commands/command-needs.ts'
import type { CommandResult, TxnCommand } from '../../state/commands/commands.ts'
import type { CacheState } from '../cache-state.ts'
import { HeldEntries } from '../mixed/held-entries.ts'
import { InSyncSet } from './in-sync-set.ts'
import type { InSyncDeps } from './in-sync-set.ts'
import { findReply, recordOfReplies } from './replies.ts'
import type { WriteName } from './replies.ts'

/** Waits for the other copies. */
interface Waiting {
  readonly isRead: boolean
  readonly sinceMs: number
  readonly settle: (error: InsiError | null) => void
}

interface Proposal {
  readonly command: Uint8Array
  readonly isTrim?: boolean
  /** Absent if it is never sent again. */
  readonly name?: WriteName | undefined
  /** It was decided before that it fits into the cache. */
  readonly isDecided: boolean
  readonly sinceMs: number
  readonly resolve: (result: CommandResult) => void
  readonly reject: (error: unknown) => void
}

type TimedTrial = TriedTxn & { readonly timeMs: number }

/** A txn that only shows what it would do. */
interface Trial {
  readonly txn: TxnCommand
  readonly sinceMs: number
  readonly resolve: (tried: TimedTrial) => void
  readonly reject: (error: unknown) => void
}

interface ProposeOptions {
  /** The command holds its entries. */
  readonly isHolder?: boolean
  /** It also fits into the cache, as was decided before. */
  readonly isDecided?: boolean
  readonly name?: WriteName
}

const REPEATED_COUNT_MAX = 100_000
const ENTRIES_PER_BATCH_MAX = 1024
const BATCH_BYTES_MAX = 1024 * 1024
/** How much of its memory the cache frees at once when it is full. */
const ROOM_SHARE = 0.01
const LOCKED_OVERSHOOT_SHARE_MAX = 0.5
const ANSWER_MS_MAX = 5_000
const POLL_MS = 250
/** What other members may still need, as a share of the memory for the cache. */
const RETAINED_SHARE_MAX = 0.25
/** The same for the remembered results of all tenants. */
const RESULTS_SHARE_MAX = 0.25

export interface CachePrimaryDeps
  extends Omit<CacheState, 'residence' | 'storedCache'>, Omit<InSyncDeps, 'retainedBytesMax'> {
  readonly evicts: boolean
  /** Runs one change of this node's copy at a time. */
  readonly exclusively: <Result>(work: () => Promise<Result>) => Promise<Result>
  /** Resolves if there was no later primary at the time of the call. */
  readonly proveLeadership: () => Promise<void>
}

export class CachePrimary {
  readonly #deps: CachePrimaryDeps
  readonly #inSync: InSyncSet
  /** They run in this order. */
  #queue: (Proposal | Trial)[] = []
  /** Size of the commands that have no result yet. */
  #openBytes = 0
  #isApplying = false
  /** Ends when the copies know of all changes that readers can see. */
  #writing: Promise<void> | null = null
  readonly #held = new HeldEntries()
  readonly #waiting = new Set<Waiting>()
  /** The named writes that have no result yet. */
  readonly #open = new Set<WriteName & { readonly result: Promise<CommandResult> }>()
  /** The senders of the writes that have been sent again, by their sequence. */
  readonly #repeated = new RecentMap<number, Set<number>>(REPEATED_COUNT_MAX)
  readonly #slabs = new Slabs()
  readonly #timer: Timer
  isEnded = false

  constructor(deps: CachePrimaryDeps) {
    this.#deps = deps
    this.#inSync = new InSyncSet({ ...deps, retainedBytesMax: deps.sizeBytesMax * RETAINED_SHARE_MAX })
    this.#timer = deps.clock.every(POLL_MS, () => this.#poll(), { unref: true })
  }

  get term(): number {
    return this.#deps.term
  }

  get recent(): readonly CacheBatch[] {
    return this.#inSync.recent
  }

  get hasPending(): boolean {
    return !this.#inSync.isSettled
  }

  /** Whether no write of these store keys is pending or held. Only counts with a lease, or after a read barrier. */
  isCurrent(storeKeys: readonly string[]): boolean {
    if (this.isEnded || this.#writing !== null) return false
    return this.#inSync.isSettledFor(storeKeys) && !this.#deps.machine.isHeld(storeKeys)
  }

  /** Call this after confirming that this node still leads. */
  grantLease(address: string, runId: number): boolean {
    return this.#inSync.grantLease(address, runId)
  }

  /** Applies a write unless an earlier attempt has. `forgotten` if that is no longer known. */
  async proposeOnce(
    write: WriteName & { readonly command: Uint8Array; readonly isRepeated: boolean; readonly afterIndex: number },
  ): Promise<CommandResult | 'forgotten'> {
    const { afterIndex, isRepeated, senderId, sequence } = write
    const senderIds = this.#repeated.get(sequence)
    // The first attempt can arrive last. Its sender has stopped waiting for it.
    if (!isRepeated && senderIds?.has(senderId) === true) throw unconfirmedWrite()
    if (isRepeated) {
      this.#repeated.set(sequence, (senderIds ?? new Set()).add(senderId))
      for (const one of this.#open) if (one.sequence === sequence && one.senderId === senderId) return one.result
      const known = findReply(this.#inSync.recent, write, afterIndex)
      if (known !== undefined) return this.#acknowledged().then(() => known)
    }
    const open = { senderId, sequence, result: this.propose(write.command, { name: write }) }
    this.#open.add(open)
    try {
      return await open.result
    } finally {
      this.#open.delete(open)
    }
  }

  async propose(
    command: Uint8Array,
    { isHolder = false, isDecided = false, name }: ProposeOptions = {},
  ): Promise<CommandResult> {
    if (this.isEnded) throw noPrimary()
    // The commands that fill the queue may be waiting for this holder.
    if (this.#openBytes > CACHE_OPEN_BYTES_MAX && !isHolder) throw tooManyCacheWrites()
    this.#openBytes += command.length
    try {
      return await new Promise((resolve, reject) => {
        const sinceMs = this.#deps.clock.monotonicMs()
        const proposal = { command, name, isDecided, sinceMs, resolve, reject }
        if (isHolder) this.#enqueue(proposal)
        else this.#admit(proposal)
      })
    } finally {
      this.#openBytes -= command.length
    }
  }

  /** Queues a command when its entries are neither held nor claimed. */
  #admit(proposal: Proposal): void {
    const { command, reject, sinceMs } = proposal
    if (this.isEnded) return reject(noPrimary())
    const start = (): void => {
      const wait = this.#deps.gate.claims.waitOf(command)
      if (wait === undefined) this.#enqueue(proposal)
      else void wait.then(() => this.#admit(proposal))
    }
    const waits = this.#held.isEmpty ? undefined : decodeCommand(command)
    if (waits === undefined) start()
    else this.#held.pass(waits, { sinceMs, start, drop: () => reject(noPrimary()) })
  }

  get #overshootBytes(): number {
    return this.#deps.stores.sizeBytes - this.#deps.sizeBytesMax
  }

  /** The cache is full and does not make room, so nothing can be added. */
  get #isFull(): boolean {
    return !this.#deps.evicts && this.#overshootBytes > 0
  }

  /** Makes the tenant that uses the most memory give some up if the cache is too large. `trimmed`: the result of the previous attempt. */
  #makeRoom(trimmed: CommandResult | undefined): void {
    const { clock, evicts, sizeBytesMax, stores } = this.#deps
    const isOver = this.#overshootBytes > 0 && evicts
    const { locks } = this.#deps.machine.loaded.tables
    // Others only pay for a tenant with a large commit if the cache cannot wait for its end.
    const canWait = this.#overshootBytes < sizeBytesMax * LOCKED_OVERSHOOT_SHARE_MAX
    const tenantId = isOver ? stores.largestTenantId((one) => canWait || !locks.isLocked(one)) : undefined
    if (tenantId === undefined || locks.isLocked(tenantId) || (trimmed?.ok === true && trimmed.removedCount === 0))
      return
    const sizeBytes = this.#overshootBytes + Math.ceil(sizeBytesMax * ROOM_SHARE)
    const target = { timeMs: clock.nowMs(), tenantId, sizeBytes }
    const command = encodeCommand({ type: 'cache.trim', ...target })
    const ignore = (): void => {}
    const sinceMs = clock.monotonicMs()
    this.#queue.unshift({ command, isTrim: true, isDecided: false, sinceMs, resolve: ignore, reject: ignore })
  }

  /**
   * Resolves when this node's copy has everything that was acknowledged before the call, and nothing that could still be lost. Rejects with
   * NO_LEADER or READ_TIMEOUT.
   */
  async settled(isRead = true): Promise<void> {
    await this.#writing
    // Only now, because nothing answers a request that starts to wait after the end.
    if (this.isEnded) throw isRead ? noPrimary() : unconfirmedWrite()
    if (this.#inSync.isSettled) return
    await new Promise<void>((resolve, reject) => {
      const sinceMs = this.#deps.clock.monotonicMs()
      const waiting: Waiting = {
        isRead,
        sinceMs,
        settle: (error) => {
          this.#waiting.delete(waiting)
          if (error === null) resolve()
          else reject(error)
        },
      }
      this.#waiting.add(waiting)
      void this.#inSync.settled().then(() => waiting.settle(null))
    })
    // After a long wait, there may be later changes that could still be lost.
    if (isRead && !this.#inSync.isSettled) await this.settled()
  }

  /** Nothing is known about what the other copies do not have. */
  end(): void {
    if (this.isEnded) return
    this.isEnded = true
    this.#timer.cancel()
    this.#inSync.end()
    this.#deps.useOrder.heldAtMs.clear()
    for (const { reject } of this.#queue.splice(0)) reject(noPrimary())
    this.#held.drop(Number.POSITIVE_INFINITY)
    for (const { isRead, settle } of this.#waiting) settle(isRead ? noPrimary() : unconfirmedWrite())
  }

  /** Keeps other commands away from the entries that a txn uses while `work` runs. */
  async holding<Result>(keys: ReadonlySet<string>, work: () => Promise<Result>): Promise<Result> {
    const sinceMs = this.#deps.clock.monotonicMs()
    await new Promise<void>((start, reject) => {
      this.#held.hold(keys, { sinceMs, start, drop: () => reject(noPrimary()) })
    })
    try {
      if (this.isEnded) throw noPrimary()
      return await work()
    } finally {
      // The next primary on this node may hold the same keys.
      if (!this.isEnded) for (const key of keys) this.#deps.useOrder.heldAtMs.delete(key)
      this.#held.release(keys)
    }
  }

  /** What a txn would do, after everything that was proposed before. Its entries must be held, and are not evicted or swept from then on. */
  try(txn: TxnCommand): Promise<TimedTrial> {
    if (this.isEnded) return Promise.reject(noPrimary())
    const sinceMs = this.#deps.clock.monotonicMs()
    return new Promise((resolve, reject) => this.#enqueue({ txn, sinceMs, resolve, reject }))
  }

  #enqueue(one: Proposal | Trial): void {
    this.#queue.push(one)
    this.#start()
  }

  #start(): void {
    if (this.#isApplying || this.#queue.length === 0) return
    this.#isApplying = true
    this.#deps.channel.schedule(() => void this.#applyQueued())
  }

  async #applyQueued(): Promise<void> {
    try {
      while (this.#queue.length > 0 && !this.isEnded) {
        await this.#deps.exclusively(() => this.#next())
        // Everything that arrives in the meantime shares the next messages. Readers come first, because they must not see what can be lost.
        await this.settled(false).catch(() => {})
        await new Promise<void>((resolve) => this.#deps.channel.schedule(resolve))
      }
    } catch (error) {
      this.#deps.log.error({ reason: messageOf(error) }, 'the cache failed')
      this.end()
      // The state machine does not work anymore. A restart gets a new copy.
      throw error
    } finally {
      this.#isApplying = false
      this.#start()
    }
  }

  async #next(): Promise<void> {
    const [first] = this.#queue
    if (first === undefined || this.isEnded) return
    if (!('txn' in first)) return this.#applyNext()
    this.#queue.shift()
    const { clock, machine, useOrder } = this.#deps
    const timeMs = Math.max(clock.nowMs(), machine.reader.timeMs)
    for (const key of cacheEntriesUsedBy(first.txn)) useOrder.heldAtMs.set(key, timeMs)
    await machine
      .try(first.txn, timeMs, this.#isFull)
      .then((tried) => first.resolve({ ...tried, timeMs }), first.reject)
  }

  async #applyNext(): Promise<void> {
    const { clock, machine, sizeBytesMax, stores, term } = this.#deps
    const timeMs = clock.nowMs()
    const resultsBytesMax = sizeBytesMax * RESULTS_SHARE_MAX
    machine.shareResults(stores.resultsBytes > resultsBytesMax ? resultsBytesMax : null)
    const taken = this.#take()
    const first = machine.appliedIndex + 1
    const entries = taken.map(({ command }, at) => {
      machine.stamp(command, timeMs)
      return { index: first + at, term, kind: 'command' as const, data: command }
    })
    const { promise, resolve: end } = Promise.withResolvers<void>()
    this.#writing = promise
    const isFull = this.#isFull && taken[0]?.isDecided !== true
    const results = await machine.apply(entries, isFull).catch((error: unknown) => {
      for (const { reject } of taken) reject(unconfirmedWrite())
      throw error
    })
    const applied = taken.splice(0, results.length)
    // The state machine may apply only part of a batch.
    if (this.isEnded) for (const { reject } of taken) reject(noPrimary())
    else this.#queue.unshift(...taken)
    this.#makeRoom(applied[0]?.isTrim === true ? results[0] : undefined)
    const records = stores.lastOps.map((op) => recordOf(op, this.#slabs))
    const replies: [WriteName, CommandResult][] = []
    applied.forEach(({ name }, at) => name && replies.push([name, must(results[at], 'a command has a result')]))
    if (replies.length > 0) records.push(recordOf({ type: 'del', ...recordOfReplies(replies) }, this.#slabs))
    this.#inSync.add({ through: { index: machine.appliedIndex, term }, records })
    this.#writing = null
    end()
    this.#acknowledged().then(
      () => applied.forEach(({ resolve }, at) => resolve(must(results[at], 'a command has a result'))),
      (error: unknown) => applied.forEach(({ reject }) => reject(error)),
    )
  }

  /** Resolves when the newest changes can no longer be lost. */
  async #acknowledged(): Promise<void> {
    await this.settled(false)
    if (this.#inSync.hasMajority) return
    await this.#deps.proveLeadership().catch(() => {
      throw unconfirmedWrite()
    })
  }

  /** Takes the next commands out of the queue, as many as fit into a message to the other members. */
  #take(): Proposal[] {
    const taken: Proposal[] = []
    let sizeBytes = 0
    for (const one of this.#queue) {
      if ('txn' in one || (this.#isFull && (taken[0]?.isDecided ?? one.isDecided) !== one.isDecided)) break
      sizeBytes += one.command.length
      if (taken.length > 0 && (taken.length >= ENTRIES_PER_BATCH_MAX || sizeBytes > BATCH_BYTES_MAX)) break
      taken.push(one)
      // Writes could add more than one trim can remove.
      if (one.isTrim === true && this.#overshootBytes > this.#deps.sizeBytesMax * ROOM_SHARE) break
    }
    this.#queue.splice(0, taken.length)
    return taken
  }

  #poll(): void {
    const beforeMs = this.#deps.clock.monotonicMs() - ANSWER_MS_MAX
    for (const { isRead, settle, sinceMs } of this.#waiting) {
      if (sinceMs <= beforeMs) settle(isRead ? insiError('READ_TIMEOUT') : unconfirmedWrite())
    }
    // Commands that have not been applied in time changed nothing.
    this.#held.drop(beforeMs)
    const isLate = ({ sinceMs }: Proposal | Trial): boolean => sinceMs <= beforeMs
    for (const { reject } of this.#queue.filter(isLate)) reject(noPrimary())
    this.#queue = this.#queue.filter((one) => !isLate(one))
  }
}

/** Records are kept for members that are behind. */
function recordOf(op: CacheState['stores']['lastOps'][number], slabs: Slabs): CacheBatch['records'][number] {
  const key = kept(op.key, slabs)
  return op.type === 'put'
    ? { key, value: kept(op.value, slabs), revision: 0 }
    : { key, value: null, revision: op.revision ?? 0 }
}

export function noPrimary(): InsiError {
  return new InsiError('NO_LEADER', 'the cache has no leader at the moment. Nothing was changed')
}

export function unconfirmedWrite(): InsiError {
  return new InsiError(
    'OUTCOME_UNKNOWN',
    'not all copies confirmed the write in time. The write may have been applied or may still be applied',
  )
}

export const tooManyCacheWrites = (): Error =>
  new LimitError('pendingCacheWrites', 'OVERLOADED', 'Too many writes are waiting for the cache')
