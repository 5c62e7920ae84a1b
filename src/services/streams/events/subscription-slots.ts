// The subscription slots used by this node. The replicated state counts the slots of each member, so that a tenant's limit applies to the
// whole cluster. This module keeps track of the slots that this node really uses. It corrects the state if the two differ after an unknown
// outcome, a restart or a failed release. On the leader, it also frees the slots of members that are gone.
//
// A report contains all slots of a member, so the slots must not change while it is in progress. Acquisitions and releases wait for
// reports, and reports wait for them.
import type { Timer } from '../../../base/clock.ts'
import { LimitError, messageOf } from '../../../base/errors.ts'
import { insiError } from '../../../contract/errors.ts'
import { SLOT_CHECK_INTERVAL_MS, SLOT_WAIT_MS_MAX } from '../../../contract/limits.ts'
import type { TenantId } from '../../../state/commands/commands.ts'
import type { CommonParts } from '../../parts.ts'
import type { Caller } from '../../requests/caller.ts'
import { KeyedSemaphore } from '../../requests/keyed-semaphore.ts'
import { rejectionError } from '../../requests/proposer.ts'
import { regularWork } from '../../requests/regular-work.ts'
import type { RegularWork } from '../../requests/regular-work.ts'

/** Slots that a tenant proposes at a time, so that the writes of others do not wait behind thousands of them. */
const PROPOSED_SLOTS_MAX = 256

/** If the leader has not heard from a member for this long, the member's slots are freed. */
const SLOT_SILENCE_MAX_MS = 3_000

/** The members that the leader hears from, including itself. Null on all other nodes. */
export type LiveMembers = () => ReadonlySet<string> | null

/** Slots that this node uses for a tenant. Kept until the state has none either. Slots of earlier epochs no longer exist. */
interface HeldSlots {
  epoch: number
  count: number
  /** Closed subscribers whose slots are still counted in the state. */
  toRelease: number
}

/** An acquisition can fail because of a concurrent shake and is then retried. */
const ACQUIRE_ATTEMPTS_MAX = 3

export class SubscriptionSlots {
  readonly #deps: CommonParts
  readonly #held = new Map<TenantId, HeldSlots>()
  /** Each one that waits has a connection, which limits their number. */
  readonly #turns = new KeyedSemaphore({ runningMax: PROPOSED_SLOTS_MAX, waitingMax: Number.POSITIVE_INFINITY })
  /** Acquisitions that may change the slots. The others are still waiting, or will be rejected. */
  #proposingCount = 0
  #releasing: Promise<void> | undefined
  #reporting: Promise<void> | undefined
  #isReported = false
  #isStopping = false
  /** The last comparison found a difference. If the next one does too, the slots are reported. */
  #differed = false
  #timer: Timer | undefined

  constructor(deps: CommonParts) {
    this.#deps = deps
  }

  /** Starts the comparisons. The first report frees the slots of an earlier process of this member. */
  start(): void {
    this.#timer = this.#deps.clock.every(SLOT_CHECK_INTERVAL_MS, () => this.#check(), { unref: true })
  }

  /** Tries to release all slots with a single command. */
  async stop(): Promise<void> {
    this.#isStopping = true
    this.#timer?.cancel()
    await this.#releasing
    await this.#reporting
    if (!this.#isReported || !this.#isCounted()) return
    this.#held.clear()
    await this.#propose([])
  }

  /**
   * Takes a slot and resolves with its epoch. Rejects with SUBSCRIBER_LIMIT_EXCEEDED, with OVERLOADED if its turn comes too late, with
   * AUTHENTICATION_FAILED if the tenant has been deleted in the meantime, or with any error of a proposal.
   */
  acquire(caller: Caller): Promise<number> {
    const { clock, reader, replicator } = this.#deps
    const endMs = clock.monotonicMs() + SLOT_WAIT_MS_MAX
    return this.#turns.run(caller.tenantId, async () => {
      if (this.#isStopping) throw insiError('NODE_STOPPING')
      if (clock.monotonicMs() > endMs) {
        // Otherwise, all that are late would be refused in one turn of the event loop.
        await new Promise<void>((resolve) => replicator.channel.schedule(resolve))
        throw new LimitError('subscriptionWait', 'OVERLOADED', 'Too many subscriptions are starting at the same time')
      }
      await this.#refuseWhenFull(caller.tenantId)
      for (let attempt = 1; attempt <= ACQUIRE_ATTEMPTS_MAX; attempt += 1) {
        await this.#reported()
        this.#proposingCount += 1
        const epoch = await this.#acquireOnce(caller).finally(() => (this.#proposingCount -= 1))
        if (epoch >= reader.subscriptionEpoch(caller.tenantId)) return epoch
        this.release(caller.tenantId, epoch)
      }
      throw insiError('SUBSCRIBER_LIMIT_EXCEEDED', 'subscriber limit exceeded: subscriptions are being reset')
    })
  }

  /** Releases a slot in the background, together with others that end at the same time. */
  release(tenantId: TenantId, epoch: number): void {
    const held = this.#held.get(tenantId)
    if (held === undefined || held.epoch !== epoch || held.count === 0) return
    held.count -= 1
    held.toRelease += 1
    this.#releasing ??= this.#releaseAll().finally(() => {
      this.#releasing = undefined
    })
  }

  /** If the limit is reached, reject without writing to the log, so that a client that keeps trying costs little. */
  async #refuseWhenFull(tenantId: TenantId): Promise<void> {
    if (this.#fullQuota(tenantId) === null) return
    await this.#deps.replicator.readBarrier()
    const quota = this.#fullQuota(tenantId)
    if (quota !== null) throw rejectionError('SUBSCRIBER_LIMIT_EXCEEDED', quota)
  }

  #fullQuota(tenantId: TenantId): { readonly current: number; readonly limit: number } | null {
    const limit = this.#deps.reader.tenant(tenantId)?.limits.subscribers ?? null
    const current = this.#deps.reader.subscriberCounts(tenantId).total
    return limit !== null && current >= limit ? { current, limit } : null
  }

  async #acquireOnce(caller: Caller): Promise<number> {
    const { tenantId } = caller
    const { clock, proposer, reader } = this.#deps
    const known = this.#held.get(tenantId)
    // Even if the outcome is unknown, the tenant must be included in the comparisons.
    if (known === undefined) {
      this.#held.set(tenantId, { epoch: reader.subscriptionEpoch(tenantId), count: 0, toRelease: 0 })
    }
    const { epoch = 0 } = await proposer.applyFor(caller, {
      type: 'subscription.acquire',
      timeMs: clock.nowMs(),
      tenantId,
      memberId: this.#memberId(),
    })
    const held = this.#held.get(tenantId)
    if (held === undefined || held.epoch < epoch) this.#held.set(tenantId, { epoch, count: 1, toRelease: 0 })
    else if (held.epoch === epoch) held.count += 1
    return epoch
  }

  async #releaseAll(): Promise<void> {
    // Combine all releases of the same turn in one command.
    await Promise.resolve()
    for (;;) {
      await this.#reporting
      const due = [...this.#held].filter(([, held]) => held.toRelease > 0)
      if (due.length === 0) return
      await Promise.all(due.map(([tenantId, held]) => this.#releaseOf(tenantId, held)))
    }
  }

  /** If the release fails, the next comparison corrects the state. */
  async #releaseOf(tenantId: TenantId, held: HeldSlots): Promise<void> {
    const { clock, proposer, log } = this.#deps
    const { toRelease: count, epoch } = held
    held.toRelease = 0
    try {
      await proposer.submit({
        type: 'subscription.release',
        timeMs: clock.nowMs(),
        tenantId,
        memberId: this.#memberId(),
        count,
        epoch,
      })
    } catch (error) {
      log.info(
        { entityId: tenantId, count, reason: messageOf(error) },
        'could not release the slots of closed subscribers yet',
      )
    }
  }

  /** Call this before an acquisition. Waits until no report is in progress and the slots of an earlier process have been freed. */
  async #reported(): Promise<void> {
    while (this.#reporting !== undefined) await this.#reporting
    if (this.#isReported) return
    await this.#deps.replicator.readBarrier()
    if (!this.#isCounted()) {
      this.#isReported = true
      return
    }
    await (this.#reporting ?? this.#report())
    if (!this.#isReported) throw insiError('NO_LEADER')
  }

  #check(): void {
    if (this.#isStopping || this.#proposingCount > 0 || this.#releasing !== undefined) return
    if (this.#reporting !== undefined) return
    const differs = this.#differs()
    // A follower can be slightly behind, so a difference only counts if it is found twice in a row.
    if (differs && this.#differed) void this.#report()
    this.#differed = differs
  }

  /** Resolves even if the report fails, because the next comparison tries again. */
  #report(): Promise<void> {
    const { reader } = this.#deps
    const counts = [...this.#held]
      .filter(([tenantId, { count, epoch }]) => count > 0 && epoch >= reader.subscriptionEpoch(tenantId))
      .map(([tenantId, { count }]) => [tenantId, count] as const)
    this.#reporting = this.#propose(counts).finally(() => {
      this.#reporting = undefined
    })
    return this.#reporting
  }

  async #propose(counts: readonly (readonly [TenantId, number])[]): Promise<void> {
    const { clock, proposer, log } = this.#deps
    try {
      const command = { timeMs: clock.nowMs(), memberId: this.#memberId(), counts }
      const result = await proposer.submit({ type: 'subscription.report', ...command })
      this.#isReported ||= result.ok
    } catch (error) {
      log.info({ reason: messageOf(error) }, "could not report this node's slots yet")
    }
  }

  #differs(): boolean {
    const { reader } = this.#deps
    let heldCount = 0
    for (const [tenantId, held] of this.#held) {
      // After a shake, the state has no slots for the tenant. The subscribers are closed as soon as this node applies the shake.
      if (held.epoch < reader.subscriptionEpoch(tenantId)) continue
      const counted = reader.subscriberCounts(tenantId).byMember.get(this.#memberId()) ?? 0
      if (counted !== held.count) return true
      if (counted === 0) this.#held.delete(tenantId)
      heldCount += counted
    }
    // A delayed command of an earlier process may have left slots for tenants that this process does not track.
    return reader.slotsOf(this.#memberId()) !== heldCount
  }

  /** Whether the state has any slots for this member. */
  #isCounted(): boolean {
    return this.#deps.reader.membersWithSubscribers().includes(this.#memberId())
  }

  #memberId(): string {
    return this.#deps.replicator.status().memberId
  }
}

/**
 * Frees the slots of members that are gone. The leader normally hears from every member many times per second. If it has not heard from a
 * member for several seconds, or if the node is no longer a member, its slots are freed. If the member is still alive after all, its
 * regular comparison registers its subscribers again.
 */
export function createSlotReclaimer(
  { clock, log, proposer, reader }: CommonParts,
  liveMembers: LiveMembers,
): RegularWork {
  /** Monotonic time at which each member with slots fell silent. */
  const silentSinceMs = new Map<string, number>()

  function goneMembers(): string[] {
    const live = liveMembers()
    if (live === null) {
      // A new leader starts over, because it has not heard from anyone yet.
      silentSinceMs.clear()
      return []
    }
    const nowMs = clock.monotonicMs()
    const holders = reader.membersWithSubscribers()
    for (const memberId of silentSinceMs.keys()) {
      if (live.has(memberId) || !holders.includes(memberId)) silentSinceMs.delete(memberId)
    }
    return holders.filter((memberId) => {
      if (live.has(memberId)) return false
      const sinceMs = silentSinceMs.get(memberId) ?? nowMs
      silentSinceMs.set(memberId, sinceMs)
      return nowMs - sinceMs >= SLOT_SILENCE_MAX_MS
    })
  }

  async function free(memberId: string): Promise<void> {
    try {
      await proposer.submit({ type: 'subscription.report', timeMs: clock.nowMs(), memberId, counts: [] })
      log.info({ memberId }, 'freed the slots of a silent member')
    } catch (error) {
      log.info({ memberId, reason: messageOf(error) }, 'could not free the slots of a silent member yet')
    }
  }

  return regularWork(clock, SLOT_CHECK_INTERVAL_MS / 2, () => {
    const gone = goneMembers()
    return gone.length === 0 ? undefined : Promise.all(gone.map(free))
  })
}
