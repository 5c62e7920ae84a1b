// Makes sure that no node accepts a deleted API key: each node trusts its own state only during a lease, and deletions wait for all leases.
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { AUTHORIZATION_LEASE_MS, AUTHORIZATION_RENEW_MS, REVOCATION_WAIT_MS } from '../../contract/limits.ts'
import type { AppliedMembers } from '../../contract/replica-status.ts'
import type { Replicator } from '../../peers/replicator.ts'
import type { Parts } from '../parts.ts'

/** Thousands of clients can wait for the same barrier. If all continued at once, the node would miss heartbeats and lose its lease again. */
const TAKERS_PER_TURN_MAX = 64
/** The members are unknown while an entry is being applied, such as the count of the subscribers that a deletion has just closed. */
const MEMBER_LOOKUPS_MAX = 5

// Determines whether this node can use its own state to decide which keys are valid. It can do so for a while after passing a read
// barrier, because its state then contains all deletions acknowledged before the barrier started. Later deletions are acknowledged with a
// delay (see Revocations), so that none can be acknowledged without this node knowing about it while its lease is valid.
//
//   barrier starts ── passed ── keys are looked up in the node's own state ── lease ends
//         |<──────────────────── AUTHORIZATION_LEASE_MS ─────────────────────>|

export class AuthorizationLease {
  readonly #clock: Clock
  readonly #replicator: Replicator
  /** When the last successful barrier started. */
  #begun = { monotonicMs: Number.NEGATIVE_INFINITY, wallMs: 0 }
  #isRenewing = false
  #takerCount = 0
  /** Those that have passed their barrier, and wait for a later turn of the event loop. */
  readonly #passed: (() => void)[] = []

  constructor(deps: { readonly clock: Clock; readonly replicator: Replicator }) {
    this.#clock = deps.clock
    this.#replicator = deps.replicator
  }

  /** Whether keys in this node's state can be accepted now. Renews the lease in the background before it ends. */
  isHeld(): boolean {
    const ageMs = this.#ageMs()
    if (ageMs >= AUTHORIZATION_LEASE_MS) return false
    if (ageMs >= AUTHORIZATION_RENEW_MS) this.#renew()
    return true
  }

  /**
   * Resolves when this node's state contains all deletions acknowledged before the call, and starts a new lease. Rejects with the read
   * barrier's errors.
   */
  async take(): Promise<void> {
    this.#takerCount += 1
    try {
      await this.#passBarrier()
    } finally {
      if (this.#takerCount > TAKERS_PER_TURN_MAX) await this.#laterTurn()
      this.#takerCount -= 1
    }
  }

  #laterTurn(): Promise<void> {
    const { channel } = this.#replicator
    const wake = (): void => {
      for (const resolve of this.#passed.splice(0, TAKERS_PER_TURN_MAX)) resolve()
      if (this.#passed.length > 0) channel.schedule(wake)
    }
    if (this.#passed.length === 0) channel.schedule(wake)
    return new Promise((resolve) => this.#passed.push(resolve))
  }

  async #passBarrier(): Promise<void> {
    const begun = { monotonicMs: this.#clock.monotonicMs(), wallMs: this.#clock.nowMs() }
    await this.#replicator.readBarrier()
    // Deletions are not delayed for a node that is not a member according to its own state, so it cannot have a lease.
    if (this.#replicator.channel.appliedMembers?.isSelfMember !== true) return
    if (begun.monotonicMs > this.#begun.monotonicMs) this.#begun = begun
  }

  /**
   * Uses the clock that shows the greater age. The monotonic clock stops while the machine is suspended, and the wall clock can be changed.
   */
  #ageMs(): number {
    const { monotonicMs, wallMs } = this.#begun
    return Math.max(this.#clock.monotonicMs() - monotonicMs, Math.abs(this.#clock.nowMs() - wallMs))
  }

  #renew(): void {
    if (this.#isRenewing) return
    this.#isRenewing = true
    // If this fails, the lease simply ends.
    void this.take()
      .catch(() => {})
      .finally(() => {
        this.#isRenewing = false
      })
  }
}

// Decides when the deletion of a key can be acknowledged, which is when no node accepts the key anymore. Either all members confirm that
// they have applied everything committed so far, or the leases of those that do not respond have ended. This does not depend on
// who the leader is: a lease starts with a read barrier, and a barrier that starts after the commit includes the deletion.
//
//   deletion committed ── members asked ── all have confirmed ── acknowledged
//                   |──────────── REVOCATION_WAIT_MS ────────────| at the latest

type RevocationsDeps = Parts<'clock' | 'log' | 'replicator'>

export class Revocations {
  readonly #deps: RevocationsDeps
  #deletedMs = Number.NEGATIVE_INFINITY

  constructor(deps: RevocationsDeps) {
    this.#deps = deps
    deps.replicator.channel.respond('catch-up', async () => {
      const hasCaughtUp = await this.#catchUp('cannot confirm a deletion because the node has not caught up')
      return hasCaughtUp ? { type: 'catch-up', memberId: deps.replicator.status().memberId } : null
    })
  }

  /** Call this when this node has applied the deletion of a key. */
  noteDeletion(): void {
    this.#deletedMs = this.#deps.clock.monotonicMs()
  }

  /** Whether another node may still accept a key that this one has deleted. */
  get hasRecentDeletion(): boolean {
    return this.#deps.clock.monotonicMs() - this.#deletedMs < REVOCATION_WAIT_MS
  }

  /**
   * Call this when a deletion has been committed. Resolves when all nodes reject the key, after at most REVOCATION_WAIT_MS. Never rejects.
   */
  async settle(): Promise<void> {
    const { clock } = this.#deps
    const committedMs = clock.monotonicMs()
    const confirmed = new AbortController()
    void this.#isConfirmed(committedMs).then((isConfirmed) => isConfirmed && confirmed.abort())
    // Timers can fire slightly early.
    while (!confirmed.signal.aborted && clock.monotonicMs() < committedMs + REVOCATION_WAIT_MS) {
      const leftMs = committedMs + REVOCATION_WAIT_MS - clock.monotonicMs()
      await delay(clock, leftMs, confirmed.signal).catch(() => undefined)
    }
  }

  /** Whether all members have applied the deletion. False if this node cannot know which nodes might accept keys. */
  async #isConfirmed(committedMs: number): Promise<boolean> {
    const { channel } = this.#deps.replicator
    let members: AppliedMembers | undefined
    for (let count = 0; members === undefined && count < MEMBER_LOOKUPS_MAX; count += 1) {
      // After this, the node knows all nodes that were members when the deletion was committed.
      if (!(await this.#catchUp('waiting for the leases to end instead of asking the members about a deletion')))
        return false
      members = channel.appliedMembers
    }
    // A recently removed member may still have a lease and cannot be asked.
    if (members === undefined || members.noneRemovedSinceMs > committedMs - REVOCATION_WAIT_MS) return false
    const confirmations = members.others.map(async ({ address, memberId }) => {
      if (address === undefined) return false
      return (await channel.ask(address, { type: 'catch-up' }, REVOCATION_WAIT_MS))?.memberId === memberId
    })
    return (await Promise.all(confirmations)).every(Boolean)
  }

  /** Applies everything that has been committed. Returns false and logs `consequence` if this is not possible now. */
  async #catchUp(consequence: string): Promise<boolean> {
    const { log, replicator } = this.#deps
    try {
      await replicator.readBarrier()
      return true
    } catch (error) {
      log.debug({ reason: messageOf(error) }, consequence)
      return false
    }
  }
}
