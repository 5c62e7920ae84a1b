// Makes this node the primary while it leads the cluster: finds a copy from the in-sync set, waits until the followers have the same, finishes
// the holds of earlier primaries, and then removes what is no longer needed.
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { CACHE_LEASE_WAIT_MS } from '../../contract/limits.ts'
import { encodeCommand } from '../../state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { Command } from '../../state/commands/commands.ts'
import { ExpiryRounds } from '../../state/expiry-rounds.ts'
import type { CacheState } from '../cache-state.ts'
import { MixedCommands } from '../mixed/mixed-commands.ts'
import type { CacheParts } from '../parts.ts'
import { StoredCache } from '../stored-cache.ts'
import type { CacheFollower } from './follower.ts'
import { CopySearch, POLL_MS } from './copy-search.ts'
import type { CopyStatus } from './copy-rules.ts'
import { CachePrimary, noPrimary } from './primary.ts'
import { GrantedLeases } from './leases.ts'

const HELD_BACK_POLL_MS = 2_000
/** How often a primary that is not ready says why. */
const REPORT_MS = 2_000
const CLEAN_MS = 250
const CLEANED_COUNT = 1_000
/** How long the replicated state keeps the cache after it has refused the in-sync set. */
const REFUSED_MS = 600_000
/** Revisions continue here after the cache was lost. They stay greater than all earlier ones with up to 64,000 writes per second. */
const REVISIONS_PER_MS = 64

export interface CacheGroupDeps
  extends CacheState, CacheParts<'clock' | 'log' | 'proposalTimeoutMs' | 'random' | 'reader' | 'replicator'> {
  /** Shows the time of this node, not of the cluster. */
  readonly localClock: Clock
  /** Whether the cache makes room by itself when it is full. If not, it rejects new data. */
  readonly evicts: boolean
  readonly leaving: { readonly state: CopyStatus['plan'] }
}

export class CacheSuccession {
  readonly #deps: CacheGroupDeps
  readonly #follower: CacheFollower
  readonly #onCommon: (index: number) => void
  readonly #stored: StoredCache
  readonly #leases: GrantedLeases
  readonly #rounds: ExpiryRounds
  readonly mixed: MixedCommands
  /** When this node last found that the cache was lost. 0 if it never has. */
  emptiedAtMs = 0
  /** When the primary first saw that each tenant was gone. */
  #departedMs = new Map<number, number>()
  #primary: CachePrimary | null = null
  /** False while the replicated state has old entries, because a rollback to the release that wrote them would show them. */
  #isWritable = false
  /** It becomes the primary when the other copies are ready. */
  #candidate: CachePrimary | null = null
  #epoch = -1
  /** Of the primaries that have contacted this node. Its Raft may not know that term yet. */
  #newestTerm = 0
  /** Before, this node does not know what it has. */
  #isStarted = false
  #isHeldBack = false
  #isTooLarge = false
  /** What this node is waiting for while it leads the cluster, but not the cache. */
  #awaited = ''
  #isRefusedUntilMs = Number.NEGATIVE_INFINITY

  /** `onCommon`: see InSyncDeps. */
  constructor(deps: CacheGroupDeps, follower: CacheFollower, onCommon: (index: number) => void) {
    this.#deps = deps
    this.#follower = follower
    this.#onCommon = onCommon
    this.#stored = new StoredCache(deps)
    this.#leases = new GrantedLeases(deps.clock, deps.replicator.channel)
    this.#rounds = new ExpiryRounds(deps.clock, deps.machine)
    this.mixed = new MixedCommands(deps)
  }

  /** Null while another node leads, or while this one is not ready. */
  get primary(): CachePrimary | null {
    return this.#primary
  }

  /** Whether the primary accepts commands. */
  get isWritable(): boolean {
    return this.#isWritable
  }

  /** Whether this node should lead the cache, but is not ready. */
  get isWaiting(): boolean {
    const isExpected = this.#deps.replicator.channel.leadership.leader === 'self' && !this.#isHeldBack
    return isExpected && (this.#primary === null || !this.#isWritable)
  }

  get isStarted(): boolean {
    return this.#isStarted
  }

  /** This node's copy is ahead of all others. */
  get isInUse(): boolean {
    return this.#primary !== null || this.#candidate !== null
  }

  start(): void {
    this.#isStarted = true
    void this.#followLeadership()
  }

  stop(): void {
    this.#isStarted = false
    this.#yield()
  }

  async #followLeadership(): Promise<void> {
    const { replicator } = this.#deps
    while (this.#isStarted) {
      this.poll()
      await replicator.channel.waits.until(
        () => !this.#isStarted || replicator.channel.leadership.epoch !== this.#epoch,
        Infinity,
        'leadership',
      )
    }
  }

  /** Reacts to a change of the cluster's leader right now, even if it has not been announced yet. */
  poll(): void {
    const { channel } = this.#deps.replicator
    if (channel.leadership.epoch === this.#epoch) return
    this.#epoch = channel.leadership.epoch
    this.#isHeldBack = false
    this.#yield()
    if (channel.leadership.leader !== 'self') return
    const search = new CopySearch(this.#deps.clock, channel, this.#follower)
    const report = (): void => {
      const details = this.isInUse ? {} : search.status
      if (this.isWaiting) this.#deps.log.warn({ waitingFor: this.#awaited, ...details }, 'the cache has no leader yet')
    }
    const reports = this.#deps.clock.every(REPORT_MS, report, { unref: true })
    void this.#lead(this.#epoch, search).finally(() => reports.cancel())
  }

  /** Ends this node's leadership if there is a later primary. */
  yieldTo(term: number): void {
    this.#newestTerm = Math.max(this.#newestTerm, term)
    if (term > (this.#primary ?? this.#candidate ?? { term }).term) this.#yield()
  }

  /** Ends this node's leadership. */
  #yield(): void {
    // A candidate may have finished holds.
    const primary = this.#primary ?? this.#candidate
    this.#candidate = null
    if (primary === null) return
    primary.end()
    void this.#follower.exclusively(() => this.#follower.startFrom(primary.recent))
    this.#primary = null
  }

  async #lead(epoch: number, search: CopySearch): Promise<void> {
    const { clock, evicts, log, storedCache, replicator, sizeBytesMax } = this.#deps
    const isCurrent = (): boolean =>
      this.#isStarted && replicator.channel.leadership.epoch === epoch && replicator.term >= this.#newestTerm
    while (isCurrent()) {
      let waitMs = POLL_MS
      try {
        // Restores and deletions of tenants go on where they have begun.
        this.#isTooLarge = !evicts && storedCache.sizeBytes > sizeBytesMax
        const isRefused = clock.monotonicMs() < this.#isRefusedUntilMs
        this.#isHeldBack = (storedCache.hasPassing || this.#isTooLarge || isRefused) && storedCache.inSyncIds === null
        if (this.#isHeldBack) {
          await this.leaveMemory()
          waitMs = HELD_BACK_POLL_MS
          continue
        }
        this.#deps.gate.isClosed = true
        this.#awaited = 'the log to be applied'
        // Everything that was already on its way into the log.
        await replicator.readBarrier()
        if (this.#candidate === null || this.#candidate.isEnded) {
          this.#awaited = 'an up-to-date copy on this node'
          const candidate = await this.#prepare(replicator.term, search, isCurrent)
          if (candidate === null) continue
          if (!isCurrent()) return candidate.end()
          this.#candidate = candidate
        }
        const primary = this.#candidate
        this.#awaited = 'the copies on the other nodes'
        await primary.settled()
        this.#awaited = 'the mixed writes of the previous leader'
        await this.mixed.resumeAll(primary, [...this.#deps.machine.holds.keys()])
        if (!isCurrent()) return
        if (primary.isEnded) continue
        this.#primary = primary
        this.#candidate = null
        this.#isWritable = false
        this.#awaited = 'the removal of cache entries from the disk'
        replicator.channel.waits.announce()
        return await this.#clean(epoch)
      } catch (error) {
        log.info({ reason: messageOf(error) }, 'the cache is not ready yet')
      } finally {
        if (this.#primary === null) await delay(clock, waitMs)
      }
    }
  }

  /** Whether this node leads, and the replicated state must keep the cache for now. Only possible before an in-sync set is recorded. */
  get isHeldBack(): boolean {
    return this.#isHeldBack
  }

  /** Whether that is because its entries do not fit into memory, which lasts until some are deleted. */
  get doesNotFit(): boolean {
    return this.#isHeldBack && this.#isTooLarge
  }

  /** Uses the replicated state while the cache is held back. This node may have a copy from a move that did not finish. */
  async leaveMemory(): Promise<void> {
    this.#deps.gate.isClosed = false
    if (this.#follower.hasCopy) await this.#follower.drop()
  }

  /** Copies in memory are only valid if nothing has been written to the replicated state since they were recorded. */
  async #prepare(term: number, search: CopySearch, isCurrent: () => boolean): Promise<CachePrimary | null> {
    if (!this.#follower.obeys(term)) return null
    if (!(await this.#deps.storedCache.hasUnmoved())) return this.#takeOver(term, search, isCurrent)
    await this.#leasesEnded()
    return this.#import(term, isCurrent)
  }

  /** Call this before giving up all recorded copies. */
  #leasesEnded(): Promise<void> {
    return this.#leases.ended(this.#deps.storedCache.inSyncIds ?? [])
  }

  /** Copies entries from the replicated state. */
  #import(term: number, isCurrent: () => boolean): Promise<CachePrimary | null> {
    const { evicts, log, machine, storedCache, sizeBytesMax } = this.#deps
    return this.#follower.exclusivelyIn(term, async () => {
      this.#follower.disown()
      const isMoved = await machine.restart(this.#startOf(term), async (state) => {
        const isWhole = await storedCache.copyTo(state, sizeBytesMax)
        if (!isWhole && evicts) log.warn({}, 'the memory is too small for all cache entries. The oldest were removed')
        return isWhole || evicts
      })
      if (!isCurrent()) return null
      return isMoved ? this.#createPrimary(term, null) : null
    })
  }

  /** Continues with a copy that has everything. Resolves with null if this has to be tried again. */
  async #takeOver(term: number, search: CopySearch, isCurrent: () => boolean): Promise<CachePrimary | null> {
    const { clock, log, machine, reader, storedCache, replicator } = this.#deps
    const follower = this.#follower
    const recorded = storedCache.inSyncIds ?? []
    // In this term, only a member of the in-sync set sends a copy here.
    const isInSync = follower.isOneOf(recorded) || (follower.hasCopy && follower.joinedTerm === term)
    if (!isInSync && recorded.length > 0 && (await search.attempt(term, recorded))) return null
    if (!isInSync) await this.#leasesEnded()
    return follower.exclusivelyIn(term, async () => {
      if (!isCurrent()) return null
      if (isInSync) {
        await follower.releaseAll()
        await machine.reload()
        if (!isCurrent()) return null
        return this.#createPrimary(term, recorded)
      }
      // A lone node always loses it in a crash.
      const level = replicator.channel.memberCount > 1 ? 'warn' : 'info'
      if (recorded.length > 0) {
        log[level]({}, 'the cache is empty, because no up-to-date copy is left')
        this.emptiedAtMs = clock.nowMs()
      }
      follower.disown()
      const timeMs = clock.nowMs()
      await machine.restart({ ...this.#startOf(term), timeMs }, async ({ tables, tx }) => {
        // The results of requests are lost as well, and a late retry must not bring an old entry back.
        const row = { sizeBytes: 0, forgottenThroughMs: timeMs }
        for (const { tenantId } of [{ tenantId: ROOT_TENANT_ID }, ...reader.listTenants(0, Infinity)])
          if (recorded.length > 0) tables.resultMemory.set(tx, tenantId, row)
        return true
      })
      if (!isCurrent()) return null
      return this.#createPrimary(term, [])
    })
  }

  #createPrimary(term: number, recorded: readonly number[] | null): CachePrimary {
    const { replicator } = this.#deps
    const epoch = replicator.channel.leadership.epoch
    const isCurrent = (): boolean => replicator.channel.leadership.epoch === epoch
    this.#follower.startFrom(this.#follower.recent)
    return new CachePrimary({
      ...this.#deps,
      channel: replicator.channel,
      exclusively: this.#follower.exclusively.bind(this.#follower),
      leases: this.#leases,
      onCommon: this.#onCommon,
      proveLeadership: async () => {
        await replicator.readBarrier()
        // A node that has lost the leadership passes the barrier with the help of the next leader.
        if (!isCurrent()) throw noPrimary()
      },
      recent: this.#follower.recent,
      record: (runIds) => this.#record(runIds, isCurrent),
      recorded,
      runId: this.#follower.runId,
      term,
    })
  }

  async #record(runIds: readonly number[], isCurrent: () => boolean): Promise<boolean> {
    const isDone = await this.#stored.record(runIds, isCurrent).catch(() => null)
    if (isDone === false && this.#deps.storedCache.inSyncIds === null) {
      this.#deps.log.warn({}, 'the cache stays on disk for now, because root cannot store an entry in it')
      this.#isRefusedUntilMs = this.#deps.clock.monotonicMs() + REFUSED_MS
      this.#yield()
    }
    return isDone === true
  }

  #startOf(term: number): { index: number; term: number; timeMs: number } {
    const timeMs = this.#deps.clock.nowMs()
    return { index: timeMs * REVISIONS_PER_MS, term, timeMs }
  }

  /** Removes what is not needed: entries that are now in memory, expired ones, and those of deleted tenants. */
  async #clean(epoch: number): Promise<void> {
    const { clock, log, replicator } = this.#deps
    while (this.#primary !== null && replicator.channel.leadership.epoch === epoch) {
      const primary = this.#primary
      try {
        await this.#stored.removeMoved(() => this.#primary === primary)
        if (this.#primary !== primary) return
        if (!this.#isWritable) {
          this.#isWritable = true
          replicator.channel.waits.announce()
        }
        while (!(await this.#sweep(primary)));
      } catch (error) {
        log.info({ reason: messageOf(error) }, 'removal of old cache entries interrupted')
      }
      await delay(clock, CLEAN_MS)
    }
  }

  /** Removes a few entries of each tenant in turn, so that one with many does not delay the others. Resolves with true if that was all. */
  async #sweep(primary: CachePrimary): Promise<boolean> {
    const { clock, machine } = this.#deps
    const timeMs = clock.nowMs()
    const limits = { timeMs, countMax: CLEANED_COUNT }
    const nowMs = clock.monotonicMs()
    this.#departedMs = new Map(machine.reader.departedTenants.map((one) => [one, this.#departedMs.get(one) ?? nowMs]))
    // A node with an older lease may not know yet that the tenant is gone, and would report its entries as missing.
    const departed = [...this.#departedMs].flatMap(([one, sinceMs]) =>
      nowMs - sinceMs > CACHE_LEASE_WAIT_MS ? one : [],
    )
    const submit = (command: Command) => primary.propose(encodeCommand(command))
    let isDone = await this.#rounds.run(machine.reader.expiredTenants(timeMs), submit)
    for (const tenantId of departed) {
      const result = await submit({ type: 'entity.purge', tenantId, ...limits })
      isDone &&= !result.ok || result.done !== false || result.removedCount === 0
    }
    return isDone
  }
}
