// Makes a read wait until it may access the state of this node.
import type { Clock } from '../../base/clock.ts'
import type { InsiError } from '../../base/errors.ts'
import { isExpired } from '../../base/expiry.ts'
import { currentTrace } from '../../base/request-trace.ts'
import type { CacheGroup } from '../../cache/cache-group.ts'
import { ForwardedReads } from '../../cache/forwarded-reads.ts'
import { insiError } from '../../contract/errors.ts'
import type { Consistency } from '../../contract/route.ts'
import type { Replicator } from '../../peers/replicator.ts'
import type { Space, TenantId } from '../../state/commands/commands.ts'
import { Fetching, NotFetched, withoutWaiting } from '../../state/fetching.ts'
import type { Entries, Frozen, Lists, StateReader } from '../../state/state-reader.ts'
import { HalfApplied } from '../../state/tables/lock-table.ts'
import type { Caller } from './caller.ts'
import { KeyedSemaphore } from './keyed-semaphore.ts'
import type { LockWaits } from './lock-waits.ts'
import { KeyReads } from './key-reads.ts'
import { ReadThrottle } from './read-throttle.ts'

/** Message if the key was deleted while its request was in progress. */
export const KEY_DELETED = 'Unauthorized: the API key was deleted.'

/** For each tenant. Their answers share the connection to the leader with the log. */
const FORWARDED_READS_MAX = 16
/** How many more can wait for their turn, and for how long. */
const FORWARDED_WAITING_MAX = 15_000
const FORWARDED_WAIT_MS_MAX = 4_000
/** After a turn with only one read, this many do not wait for the end of theirs. */
const DIRECT_READS = 15

interface ReadGateDeps {
  readonly reader: StateReader
  readonly replicator: Replicator
  readonly cacheGroup: Pick<CacheGroup, 'isBehind' | 'isCurrent' | 'isLeading' | 'readBarrier' | 'reader'>
  readonly clock: Clock
  readonly locks: LockWaits
}

/** What reads share if all of them had arrived before the first one began, and it names all their keys. */
export interface ReadSeries {
  /** The store of values that has passed the barrier. */
  current?: unknown
  fetching?: Fetching
}

export class ReadGate {
  readonly keyReads = new KeyReads()
  readonly #deps: ReadGateDeps
  readonly #forwarded: ForwardedReads
  readonly #throttle: ReadThrottle
  readonly #forwardings = new KeyedSemaphore({ runningMax: FORWARDED_READS_MAX, waitingMax: FORWARDED_WAITING_MAX })
  #endOfTurn: Promise<void> | null = null
  #turnReadCount = 0
  #directCount = 0

  constructor(deps: ReadGateDeps) {
    this.#deps = deps
    this.#forwarded = new ForwardedReads(deps)
    this.#throttle = new ReadThrottle((callback) => deps.replicator.channel.schedule(callback))
  }

  /**
   * Like enter(), and then calls `work`. For results that can be large, so `work` must report their size with count(). If it only reads the
   * cache entries `keys`, a lease usually takes the place of the barrier, and `entries` can come from the primary. With `keys`, a record that
   * is not in memory can throw NotFetched. If `work` lets that pass, it is called again.
   */
  async read<Result>(
    caller: Caller,
    consistency: Consistency,
    spaces: readonly Space[],
    work: (entries: Entries) => Result,
    keys?: readonly Uint8Array[],
    series: ReadSeries = {},
  ): Promise<Result> {
    const { cacheGroup, locks, reader, replicator } = this.#deps
    const mayUseLease = keys !== undefined && consistency !== 'local' && spaces.length === 1 && spaces[0] === 'cache'
    if (mayUseLease && this.#directCount > 0) this.#directCount -= 1
    else if (mayUseLease) await this.#turnEnded()
    if (keys !== undefined && series.fetching === undefined && reader.coldReads?.isCold)
      await (series.fetching = this.#fetchingOf(caller, spaces, keys)).fetch()
    const isOnlyValues = spaces.length === 1 && spaces[0] === 'value'
    for (;;) {
      // Values only get newer. The cache is checked after every pause, because it can then have changes that may still be lost.
      const hasPassed =
        isOnlyValues &&
        series.current !== undefined &&
        !replicator.isRepairing &&
        series.current === reader.storeOf('value')
      if (hasPassed || (mayUseLease && this.#isCurrent(caller, keys))) this.requireAccess(caller)
      else {
        const isForwarded = mayUseLease && cacheGroup.isBehind
        const entries = isForwarded
          ? await this.#forward(caller, () => this.#forwarded.entries(caller.tenantId, keys))
          : null
        if (entries !== null) return work(entries)
        await this.enter(caller, consistency, spaces, keys)
        if (isOnlyValues) series.current = reader.storeOf('value')
      }
      const isLocked = keys !== undefined && locks.isLocked(caller.tenantId, spaces, consistency === 'local')
      const pause = isLocked ? locks.untilFree(caller.tenantId, spaces) : this.#throttle.pause(caller.tenantId)
      if (pause !== undefined) {
        if (isLocked) series.current = undefined
        await pause
        continue
      }
      if (keys === undefined) return work(reader)
      try {
        return withoutWaiting(work, reader, series.fetching?.fetched)
      } catch (error) {
        if (!(error instanceof NotFetched)) throw error
        await (series.fetching ??= this.#fetchingOf(caller, spaces, keys)).fetch(error)
      }
    }
  }

  #fetchingOf({ tenantId }: Caller, spaces: readonly Space[], keys: readonly Uint8Array[]): Fetching {
    const places = spaces.flatMap((space) => keys.map((key) => ({ space, key })))
    return new Fetching(this.#deps.reader, tenantId, places)
  }

  /** Like enter(), and then calls `work`, which reads ranges of keys. */
  async list<Result>(
    caller: Caller,
    consistency: Consistency,
    space: Space,
    work: (lists: Lists) => Promise<Result>,
  ): Promise<Result> {
    const { cacheGroup, reader } = this.#deps
    const enter = (): Promise<void> => this.enter(caller, consistency, [space])
    if (space === 'cache' && consistency !== 'local' && cacheGroup.isBehind) {
      return this.#forward(caller, () => work(this.#forwarded.lists(enter)))
    }
    await enter()
    try {
      if (!this.#deps.locks.isLocked(caller.tenantId, [space], consistency === 'local')) return await work(reader)
    } catch (error) {
      if (!(error instanceof HalfApplied)) throw error
    }
    const frozen = await this.freeze(caller, consistency, space)
    try {
      return await work(frozen)
    } finally {
      await frozen.close()
    }
  }

  /** Like enter(), and resolves with a snapshot of the caller's keys, which must be closed. */
  async freeze(caller: Caller, consistency: Consistency, space: Space): Promise<Frozen> {
    const { locks, reader } = this.#deps
    for (;;) {
      await this.enter(caller, consistency, [space])
      if (!locks.isLocked(caller.tenantId, [space], consistency === 'local'))
        return reader.freeze(space, caller.tenantId)
      await locks.untilFree(caller.tenantId, [space])
    }
  }

  /** Taking turns also limits how many answers are in memory. */
  #forward<Result>(caller: Caller, ask: () => Promise<Result>): Promise<Result> {
    const { clock } = this.#deps
    const endMs = clock.monotonicMs() + FORWARDED_WAIT_MS_MAX
    return this.#forwardings.run(caller.tenantId, async () => {
      if (clock.monotonicMs() > endMs) throw insiError('READ_TIMEOUT')
      const result = await ask()
      // Afterward, because the tenant may have been deleted or restored before the primary read its entries.
      await this.enter(caller, 'linearizable')
      return result
    })
  }

  count({ tenantId }: Caller, sizeBytes: number): void {
    this.#throttle.count(tenantId, sizeBytes)
  }

  /**
   * With `linearizable`, resolves when the state contains every write acknowledged before the call. With `local`, resolves immediately,
   * unless the node is replacing damaged data and its state may be incomplete. Rejects with NO_LEADER or READ_TIMEOUT, and with
   * AUTHENTICATION_FAILED or ENTITY_RESTORED if the caller's key or the data of its tenant has disappeared in the meantime.
   */
  async enter(
    caller: Caller,
    consistency: Consistency,
    spaces: readonly Space[] = ['value'],
    keys?: readonly Uint8Array[],
  ): Promise<void> {
    const { cacheGroup, replicator } = this.#deps
    if (consistency === 'local' && !replicator.isRepairing) return
    const trace = currentTrace()
    trace?.enter('barrier')
    const usesCache = spaces.includes('cache')
    // The leader's copy of the cache also proves that there is no later leader.
    if (!usesCache || spaces.length > 1 || !cacheGroup.isLeading) await replicator.readBarrier()
    if (usesCache && !(await cacheGroup.readBarrier({ tenantId: caller.tenantId, keys })))
      await replicator.readBarrier()
    trace?.enter('read')
    // The key was looked up before the barrier. On a follower, its deletion may have been applied during the barrier.
    this.requireAccess(caller)
  }

  /** Throws AUTHENTICATION_FAILED or ENTITY_RESTORED. */
  requireAccess(caller: Caller): void {
    if (caller.kind === 'root') return
    const { otherKeyUuids, presentedKeyUuid, tenantId } = caller
    let refusal = this.refusalOfKey(tenantId, presentedKeyUuid)
    if (otherKeyUuids !== undefined) for (const other of otherKeyUuids) refusal ??= this.refusalOfKey(tenantId, other)
    if (refusal !== null) throw refusal
  }

  /** Null if the key still has access to this tenant. With `nowMs`, it must not have expired either. */
  refusalOfKey(tenantId: TenantId, keyUuid: string, nowMs = 0): InsiError | null {
    const { reader } = this.#deps
    const key = reader.usableKey(keyUuid)
    if (key === undefined || isExpired(key.expiresAtMs, nowMs) || reader.tenant(key.tenantId)?.status !== 'active')
      return insiError('AUTHENTICATION_FAILED', KEY_DELETED)
    return key.tenantId === tenantId ? null : insiError('ENTITY_RESTORED')
  }

  /** Answering all reads of a turn together wakes their clients less often, which costs about half as much. */
  #turnEnded(): Promise<void> {
    this.#turnReadCount += 1
    return (this.#endOfTurn ??= new Promise((resolve) => {
      this.#deps.replicator.channel.schedule(() => {
        if (this.#turnReadCount === 1) this.#directCount = DIRECT_READS
        this.#turnReadCount = 0
        this.#endOfTurn = null
        resolve()
      })
    }))
  }

  #isCurrent({ tenantId }: Caller, keys: readonly Uint8Array[]): boolean {
    const { cacheGroup, replicator } = this.#deps
    return !replicator.isRepairing && cacheGroup.isCurrent(tenantId, keys)
  }
}
