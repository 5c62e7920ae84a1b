// The primary's view of the followers: sends them the changes, and decides which of them are in the in-sync set. The replicated state records
// that set, and a write is acknowledged only when every copy in it has the write. So a new primary always knows where everything is.
//
//   joining ── has the same content ── recorded: in sync ── delays writes ── no new lease ── lease has ended ── removed from the record
//
// While the record changes, or if it is unknown whether it has changed, writes wait for the copies of both the old and the new set.
import { assert, must } from '../../base/assert.ts'
import { delay } from '../../base/clock.ts'
import type { Timer } from '../../base/clock.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import type { CacheBatch, CachePoint } from '../../peers/service-messages.ts'
import type { CacheMachine } from '../cache-machine.ts'
import type { CacheParts } from '../parts.ts'
import { forgetKeys, isSame, partsOf, sizeOfBatch, touches } from './batches.ts'
import type { GrantedLeases } from './leases.ts'
import { sendCopy } from './whole-copy.ts'

interface Member {
  readonly address: string
  /** Identifies its copy, which it loses in a crash. Null before the first answer. */
  runId: number | null
  /** What it has. Null while it does not have the same content as the primary. */
  point: CachePoint | null
  /** The first changes that it needs after a whole copy, until it is known whether that has arrived. */
  copiedFromIndex: number | null
  /** How much of the cache all in-sync copies have, as far as it knows. */
  announcedIndex: number
  /** Whether it did not answer the last message. */
  isLost: boolean
  answeredMs: number
  /** It does not count as in sync until then, because it was too slow. */
  slowUntilMs: number
  /** How long it did not count the last time. */
  slowMs: number
  wake: () => void
}

interface Waiting {
  readonly index: number
  readonly sinceMs: number
  readonly resolve: () => void
}

export interface InSyncDeps extends CacheParts<'clock' | 'log'> {
  readonly channel: PeerChannel
  readonly machine: CacheMachine
  readonly term: number
  readonly leases: GrantedLeases
  /** Identifies this node's copy, which has every acknowledged write. */
  readonly runId: number
  /** The in-sync set according to the replicated state. Null if it still has the entries itself, and keeps them until others have them. */
  readonly recorded: readonly number[] | null
  /** Records the in-sync set. Resolves with false if that may have failed. */
  readonly record: (runIds: readonly number[]) => Promise<boolean>
  /** The latest batches, for members that are a little behind. */
  readonly recent: readonly CacheBatch[]
  readonly retainedBytesMax: number
  /** Called when all in-sync copies have everything up to the index. */
  readonly onCommon: (index: number) => void
}

const POLL_MS = 100
const RETRY_MS = 100
const MESSAGE_TIMEOUT_MS = 1_000
const ANNOUNCE_MS = 10
const IDLE_MS_MAX = 1_000
/** A copy that delays writes for longer does not count as in sync anymore. */
const LAG_MS_MAX = 300
/** A copy that delays writes for longer gets no new lease, so that its last one ends before it is left out. */
const LEASE_LAG_MS_MAX = 100
/** How long a slow copy stays out of the set. It doubles each time, until the copy has kept up for SLOW_MS_MAX. */
const SLOW_MS_MIN = 1_000
const SLOW_MS_MAX = 60_000
/** Takes the place of LAG_MS_MAX if the set would be a minority without that copy. */
const ABSENCE_MS_MAX = 4_000
/** Larger batches are sent in several messages. */
const MESSAGE_BYTES_MAX = 2 * 1024 * 1024
const RECENT_BYTES_MIN = 4 * 1024 * 1024
const RECENT_BYTES_MAX = 5 * 1024 * 1024

export class InSyncSet {
  readonly #deps: InSyncDeps
  readonly #members = new Map<string, Member>()
  /** The changes since some time, oldest first. */
  #batches: CacheBatch[]
  #batchesBytes: number
  /** What came before them. Null if that is not known. */
  #before: CachePoint | null
  #last: CachePoint
  /** The changes that not all in-sync copies have yet. */
  #pending: CacheBatch[] = []
  /** All in-sync copies have everything up to here. Kafka calls this the high watermark. */
  #commonIndex = 0
  /** Everything up to here may have been acknowledged by earlier primaries. */
  readonly #firstIndex: number
  /** Copies that may be in the recorded set. */
  #recorded: ReadonlySet<number>
  /** The set that is on its way through the log. */
  #proposed: ReadonlySet<number> = new Set()
  /** Copies that are certainly in the recorded set. */
  #certain: ReadonlySet<number>
  /** It is unknown whether the last change of the record was applied. */
  #hasFailed = false
  #isRecording = false
  #isAnnouncing = false
  /** What the others should know of `#commonIndex`, even if nothing else changes. */
  #announcedIndex = 0
  /** The others have been absent for so long that writes are acknowledged with a minority of the copies. */
  #isAlone = false
  #waiting: Waiting[] = []
  readonly #timer: Timer
  #leaseTimer: Timer | null = null
  #isEnded = false

  constructor(deps: InSyncDeps) {
    const { clock, machine, recent, recorded } = deps
    this.#deps = deps
    this.#batches = [...recent]
    this.#batchesBytes = recent.reduce((sum, batch) => sum + sizeOfBatch(batch), 0)
    this.#last = { index: machine.appliedIndex, term: machine.appliedTerm }
    this.#before = recent.length === 0 ? this.#last : null
    this.#firstIndex = this.#last.index
    this.#recorded = new Set(recorded ?? [])
    this.#certain = this.#recorded
    this.#timer = clock.every(POLL_MS, () => this.#poll(), { unref: true })
    this.#poll()
  }

  get recent(): readonly CacheBatch[] {
    return this.#batches
  }

  /** Whether a majority of the voters is in sync. They reject earlier primaries. */
  get hasMajority(): boolean {
    const { addresses, count, isSelfVoter } = this.#deps.channel.voters
    const others = addresses.filter((address) => this.#isRequired(this.#members.get(address)))
    return others.length + (isSelfVoter ? 1 : 0) > count / 2
  }

  /** Each other member has a copy or cannot be reached. */
  get #hasJoined(): boolean {
    return [...this.#members.values()].every(({ isLost, point }) => isLost || point !== null)
  }

  /** Adds changes that the state machine has just written. */
  add(batch: CacheBatch): void {
    this.#batches.push(batch)
    this.#batchesBytes += sizeOfBatch(batch)
    this.#last = batch.through
    this.#pending.push(batch)
    for (const { wake } of this.#members.values()) wake()
  }

  /** Resolves when this copy is in the recorded set, and all others in the set have the same. Never resolves after end(). */
  settled(): Promise<void> {
    if (this.isSettled) return Promise.resolve()
    return new Promise((resolve) => {
      this.#waiting.push({ index: this.#last.index, sinceMs: this.#deps.clock.monotonicMs(), resolve })
      this.#advance()
    })
  }

  get isSettled(): boolean {
    return this.#commonIndex === this.#last.index && this.#hasEnoughCopies
  }

  /** Whether no change of these store keys can still be lost. */
  isSettledFor(storeKeys: readonly string[]): boolean {
    return (
      this.#commonIndex >= this.#firstIndex &&
      this.#hasEnoughCopies &&
      !this.#pending.some((one) => touches(one, storeKeys))
    )
  }

  /** Grants a lease if the copy is in the in-sync set, stays there, and keeps up. */
  grantLease(address: string, runId: number): boolean {
    const { point = null, runId: knownId } = this.#members.get(address) ?? {}
    if (
      this.#isEnded ||
      point === null ||
      knownId !== runId ||
      !this.#isStaying(runId) ||
      point.index < this.#commonIndex
    )
      return false
    if (address === this.#deps.channel.slowAddress) return false
    const nowMs = this.#deps.clock.monotonicMs()
    if (this.#waiting.some(({ index, sinceMs }) => index > point.index && nowMs - sinceMs > LEASE_LAG_MS_MAX))
      return false
    this.#deps.leases.grant(runId)
    return true
  }

  /** Whether this copy is in the recorded set, and a majority of all, unless the others did not get one in time. */
  get #hasEnoughCopies(): boolean {
    const hasMajority = this.#certain.size > this.#deps.channel.voters.count / 2
    if (hasMajority) this.#isAlone = false
    return this.#certain.has(this.#deps.runId) && (hasMajority || this.#isAlone)
  }

  end(): void {
    this.#isEnded = true
    this.#timer.cancel()
    for (const { wake } of this.#members.values()) wake()
  }

  #isRequired(member: Member | undefined): boolean {
    return member !== undefined && member.runId !== null && this.#mayCount(member.runId)
  }

  #mayCount(runId: number): boolean {
    return this.#recorded.has(runId) || this.#proposed.has(runId)
  }

  /** Resolves what all in-sync copies have. */
  #advance(): void {
    if (this.#isEnded) return
    if (!this.#areAllInSync) void this.#updateRecord()
    const common = this.#findCommon()
    if (common > this.#commonIndex) {
      this.#commonIndex = common
      while (this.#pending[0] !== undefined && this.#pending[0].through.index <= common)
        forgetKeys(this.#pending.shift() as CacheBatch)
      this.#deps.onCommon(common)
      this.#announce()
    }
    const [first] = this.#waiting
    if (first !== undefined && this.#deps.clock.monotonicMs() - first.sinceMs > ABSENCE_MS_MAX) this.#isAlone = true
    if (!this.#hasEnoughCopies) return
    const open = this.#waiting.findIndex(({ index }) => index > this.#commonIndex)
    for (const { resolve } of this.#waiting.splice(0, open === -1 ? this.#waiting.length : open)) resolve()
    this.#forget()
  }

  /** Whether all members have a copy that is in the recorded set. Then, the record only changes if one becomes slow. */
  get #areAllInSync(): boolean {
    if (this.#hasFailed || this.#recorded !== this.#certain || this.#certain.size !== this.#members.size + 1)
      return false
    if (this.#deps.channel.slowAddress !== undefined) return false
    for (const { point, runId } of this.#members.values()) {
      if (point === null || runId === null || !this.#certain.has(runId)) return false
    }
    return true
  }

  #findCommon(): number {
    // Under steady writes, a slow member only catches up if they wait for it.
    const { nextLeaderAddress = '' } = this.#deps.channel
    let common = this.#members.get(nextLeaderAddress)?.point?.index ?? this.#last.index
    for (const runIds of [this.#recorded, this.#proposed]) {
      for (const runId of runIds) {
        if (runId !== this.#deps.runId) common = Math.min(common, this.#pointOf(runId)?.index ?? 0)
      }
    }
    return common
  }

  #pointOf(runId: number): CachePoint | null {
    for (const member of this.#members.values()) if (member.runId === runId) return member.point
    return null
  }

  /** Tells the others soon how much they can show. Usually, the next changes do that. */
  #announce(): void {
    if (this.#isAnnouncing) return
    this.#isAnnouncing = true
    const tell = (): void => {
      this.#isAnnouncing = false
      this.#announcedIndex = this.#commonIndex
      for (const { wake } of this.#members.values()) wake()
    }
    this.#deps.clock.after(ANNOUNCE_MS, tell, { unref: true })
  }

  /**
   * Records the in-sync set. Until it is certain that one no longer counts, writes wait for it, so that everything that was
   * acknowledged is in every copy that a new primary can choose.
   */
  async #updateRecord(): Promise<void> {
    if (this.#isRecording || this.#isEnded) return
    const next = new Set(this.#nextSet())
    // A copy with a lease answers reads, so it must get every write.
    for (const runId of this.#recorded) if (!next.has(runId) && this.#hasLease(runId)) next.add(runId)
    const isFirst = this.#deps.recorded === null && this.#certain.size === 0
    if (isFirst && !this.#hasJoined && next.size <= this.#deps.channel.voters.count / 2) return
    const isSame = next.size === this.#recorded.size && [...next].every((runId) => this.#recorded.has(runId))
    if (isSame && !this.#hasFailed) return
    for (const member of this.#members.values()) this.#noteRemoval(member, next)
    this.#isRecording = true
    this.#proposed = next
    this.#tellHolders()
    const isDone = await this.#deps.record([...next])
    const isKept = (runId: number): boolean => next.has(runId) || !this.#deps.leases.isGranted(runId)
    assert(this.#isEnded || [...this.#recorded].every(isKept), 'a copy with a lease is in the recorded in-sync set')
    this.#hasFailed = !isDone
    this.#certain = isDone ? next : new Set([...this.#certain].filter((runId) => next.has(runId)))
    this.#recorded = isDone ? next : new Set([...this.#recorded, ...next])
    this.#proposed = new Set()
    this.#isRecording = false
    this.#tellHolders()
    if (isDone) this.#advance()
  }

  #isStaying(runId: number | null): boolean {
    return runId !== null && this.#certain.has(runId) && (!this.#isRecording || this.#proposed.has(runId))
  }

  #tellHolders(): void {
    if (this.#isEnded) return
    const addresses = [...this.#members.values()].flatMap(({ address, runId }) =>
      this.#isStaying(runId) ? address : [],
    )
    this.#deps.channel.setCacheHolders?.(this.#deps.term, addresses)
  }

  /** Also looks again when the lease ends. */
  #hasLease(runId: number): boolean {
    const leftMs = this.#deps.leases.leftMs(runId)
    if (leftMs <= 0) return false
    if (leftMs < POLL_MS && this.#leaseTimer === null) {
      this.#leaseTimer = this.#deps.clock.after(leftMs, () => this.#onLeaseEnd(), { unref: true })
    }
    return true
  }

  #onLeaseEnd(): void {
    this.#leaseTimer = null
    void this.#updateRecord()
  }

  /** A member that stalls now and then is not slow in the cluster's judgment, but it must not delay writes again and again. */
  #noteRemoval(member: Member, next: ReadonlySet<number>): void {
    const { runId, slowMs, slowUntilMs } = member
    if (runId === null || next.has(runId) || !this.#recorded.has(runId)) return
    if (member.address === this.#deps.channel.slowAddress) return
    const nowMs = this.#deps.clock.monotonicMs()
    // This is no new delay. Either the last attempt to remove it has failed, or it has only replaced another slow copy.
    if (nowMs < slowUntilMs) return
    member.slowMs = nowMs - slowUntilMs > SLOW_MS_MAX ? SLOW_MS_MIN : Math.min(2 * slowMs, SLOW_MS_MAX)
    member.slowUntilMs = nowMs + member.slowMs
    const details = { raftAddress: member.address, durationMs: member.slowMs }
    this.#deps.log.warn(details, 'a node has delayed writes to the cache, so they no longer wait for it')
  }

  /** Copies that were slow earlier are better than none. Fewer than a majority only count if the others do not come back in time. */
  #nextSet(): ReadonlySet<number> {
    const nowMs = this.#deps.clock.monotonicMs()
    for (const slowBeforeMs of [nowMs, Number.POSITIVE_INFINITY]) {
      const soon = this.#copiesAfter(LAG_MS_MAX, nowMs, slowBeforeMs)
      if (soon.size > this.#deps.channel.voters.count / 2) return soon
    }
    return this.#copiesAfter(ABSENCE_MS_MAX, nowMs)
  }

  /** The copies that have every acknowledged write, without those that have delayed writes for `delayMs`, or do not count yet at `slowBeforeMs`. */
  #copiesAfter(delayMs: number, nowMs: number, slowBeforeMs = nowMs): ReadonlySet<number> {
    const members = [...this.#members.values()]
    const [first] = this.#waiting
    const isLate = first !== undefined && nowMs - first.sinceMs > delayMs
    const isStrict = delayMs === LAG_MS_MAX
    const { nextLeaderAddress, slowAddress } = this.#deps.channel
    const isPresent = ({ address, answeredMs, point, slowUntilMs }: Member): boolean => {
      if (point === null || point.index < Math.max(this.#commonIndex, this.#firstIndex)) return false
      if (address === nextLeaderAddress) return true
      const isBehind = isLate && point.index < first.index
      const counts = slowBeforeMs >= (address === slowAddress ? Infinity : slowUntilMs)
      return isStrict ? !isBehind && counts : !isBehind || nowMs - answeredMs <= delayMs
    }
    const present = members.filter(isPresent).flatMap(({ runId }) => runId ?? [])
    // Others only have to go if something waits for them, because they may come back with their copy.
    const areAllKnown = isStrict && members.every(({ isLost, point }) => isLost || point !== null)
    const isBlocked = first !== undefined && (areAllKnown || isLate)
    return new Set([this.#deps.runId, ...present, ...(isBlocked ? [] : this.#recorded)])
  }

  /** Drops changes that no member needs, many at once, because removing them one by one would move all others each time. */
  #forget(): void {
    if (this.#batchesBytes < RECENT_BYTES_MAX) return
    const needed = Math.min(
      ...[...this.#members.values()].map(({ copiedFromIndex, point }) => point?.index ?? copiedFromIndex ?? Infinity),
    )
    let count = 0
    let sizeBytes = 0
    for (const batch of this.#batches) {
      const leftBytes = this.#batchesBytes - sizeBytes
      const isNeeded =
        batch.through.index > Math.min(needed, this.#commonIndex) && leftBytes <= this.#deps.retainedBytesMax
      if (isNeeded || leftBytes <= RECENT_BYTES_MIN) break
      count += 1
      sizeBytes += sizeOfBatch(batch)
    }
    if (sizeBytes < RECENT_BYTES_MAX - RECENT_BYTES_MIN) return
    this.#before = this.#batches.splice(0, count).at(-1)?.through ?? this.#before
    this.#batchesBytes -= sizeBytes
  }

  #poll(): void {
    const addresses = new Set(this.#deps.channel.otherAddresses())
    for (const address of addresses) if (!this.#members.has(address)) this.#follow(address)
    for (const [address, { wake }] of this.#members) {
      if (addresses.has(address)) continue
      this.#members.delete(address)
      wake()
    }
    void this.#updateRecord()
    this.#tellHolders()
    this.#advance()
  }

  #follow(address: string): void {
    const member: Member = {
      address,
      runId: null,
      point: null,
      copiedFromIndex: null,
      announcedIndex: 0,
      isLost: false,
      answeredMs: this.#deps.clock.monotonicMs(),
      slowUntilMs: Number.NEGATIVE_INFINITY,
      slowMs: SLOW_MS_MIN,
      wake: () => {},
    }
    this.#members.set(address, member)
    void this.#serve(member)
  }

  async #serve(member: Member): Promise<void> {
    const isServed = (): boolean => !this.#isEnded && this.#members.get(member.address) === member
    while (isServed()) {
      const isHealthy = member.point === null ? await this.#join(member) : await this.#update(member)
      if (!isServed()) return
      this.#advance()
      if (!isHealthy) await delay(this.#deps.clock, RETRY_MS)
    }
  }

  /** Finds out what the member has, and copies everything if the changes do not continue there. */
  async #join(member: Member): Promise<boolean> {
    const { channel, clock, term } = this.#deps
    const answer = await channel.ask(member.address, { type: 'cache-join', term }, MESSAGE_TIMEOUT_MS)
    member.isLost = answer === null
    if (answer?.isLoading === true) return false
    member.copiedFromIndex = null
    if (answer === null) return false
    member.answeredMs = clock.monotonicMs()
    member.runId = answer.runId
    // What follows was never acknowledged, because this copy does not have it.
    const known = answer.points.findLast((point) => this.#has(point))
    if (known !== undefined) member.point = known
    else await this.#copyTo(member)
    return member.point !== null
  }

  #has(point: CachePoint): boolean {
    return this.#next(point) !== null
  }

  async #copyTo(member: Member): Promise<void> {
    member.copiedFromIndex = this.#last.index
    const point = await sendCopy(this.#deps, member.address)
    // If changes since then were dropped, the copy is already outdated.
    const isUsable = point !== null && this.#has(point)
    if (!isUsable) return
    member.copiedFromIndex = null
    member.point = point
    member.answeredMs = this.#deps.clock.monotonicMs()
  }

  async #update(member: Member): Promise<boolean> {
    const { channel, clock, term } = this.#deps
    const after = must(member.point, 'the member has joined')
    const batches = this.#next(after)
    if (batches === null) {
      member.point = null
      return true
    }
    if (batches.length === 0 && member.announcedIndex >= this.#announcedIndex) {
      await this.#wait(member)
      // A member that has restarted does not accept the next message.
      if (clock.monotonicMs() - member.answeredMs < IDLE_MS_MAX) return true
    }
    const commonIndex = this.#commonIndex
    const whole = { type: 'cache-changes', term, after, commonIndex, batches, partCount: 0 } as const
    const [large] = batches
    const isLarge = large !== undefined && sizeOfBatch(large) > MESSAGE_BYTES_MAX
    const message = isLarge ? await this.#sendParts(member, whole, large) : whole
    const answer = message && (await channel.ask(member.address, message, MESSAGE_TIMEOUT_MS))
    if (answer?.isAccepted !== true) {
      member.point = null
      member.isLost = answer === null
      return answer !== null
    }
    member.answeredMs = clock.monotonicMs()
    member.announcedIndex = commonIndex
    member.point = batches.at(-1)?.through ?? after
    return true
  }

  /** The changes after a point, as many as fit into a message. Null if they are no longer known. */
  #next(after: CachePoint): readonly CacheBatch[] | null {
    if (isSame(after, this.#last)) return []
    const at = this.#batches.findLastIndex(({ through }) => isSame(through, after))
    if (at === -1 && (this.#before === null || !isSame(after, this.#before))) return null
    const batches: CacheBatch[] = []
    let sizeBytes = 0
    for (const batch of this.#batches.slice(at + 1)) {
      sizeBytes += sizeOfBatch(batch)
      if (batches.length > 0 && sizeBytes > MESSAGE_BYTES_MAX) break
      batches.push(batch)
    }
    return batches
  }

  /** Sends the records of a batch that is too large for a message. Resolves with the message that completes them. */
  async #sendParts<Message extends object>(member: Member, message: Message, { records, through }: CacheBatch) {
    const { channel, term } = this.#deps
    let part = 0
    for (const some of partsOf(records, MESSAGE_BYTES_MAX)) {
      const request = { type: 'cache-part', term, part, records: some } as const
      const answer = await channel.ask(member.address, request, MESSAGE_TIMEOUT_MS)
      if (answer?.isAccepted !== true) return null
      part += 1
    }
    return { ...message, batches: [{ through, records: [] }], partCount: part }
  }

  /** Resolves when there is something new, or after IDLE_MS_MAX. */
  async #wait(member: Member): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = this.#deps.clock.after(IDLE_MS_MAX, resolve, { unref: true })
      member.wake = () => {
        timer.cancel()
        resolve()
      }
    })
    member.wake = () => {}
  }
}
