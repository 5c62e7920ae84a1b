// This node's copy of the cache while another node leads. It keeps what the primary sends, and shows it to readers once all in-sync copies
// have it.
import type { Clock } from '../../base/clock.ts'
import { InsiError } from '../../base/errors.ts'
import type { Random } from '../../base/random.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import type { CacheBatch, CachePoint, ServiceRequestOf } from '../../peers/service-messages.ts'
import type { InstallingSnapshot } from '../../state/snapshots/installing-snapshot.ts'
import type { CacheMachine } from '../cache-machine.ts'
import type { CacheParts } from '../parts.ts'
import { forgetKeys, isSame, sizeOfBatch, touches } from './batches.ts'
import { declinedPoint } from './copy-rules.ts'
import type { CopyVerdict } from './copy-rules.ts'
import type { SavedCache } from './whole-copy.ts'

const RUN_IDS = 2 ** 47
const REACH_MS_MAX = 5_000
const RECENT_BYTES_MAX = 4 * 1024 * 1024

interface FollowerHooks {
  /** Decides about the copy that is arriving. */
  readonly admit: () => CopyVerdict
  /** Called for the first of the copies that are declined in a row. */
  readonly onDeclined: () => void
  /** Called when all in-sync copies have everything up to the index, and this one can show it. */
  readonly onCommon: (index: number) => void
  readonly onMoved: (hasCopy: boolean) => void
  readonly schedule: PeerChannel['schedule']
  readonly termOf: () => number
}

export class CacheFollower {
  readonly #machine: CacheMachine
  readonly #clock: Clock
  readonly #termOf: () => number
  readonly #onCommon: FollowerHooks['onCommon']
  readonly #onMoved: (hasCopy: boolean) => void
  readonly #admit: () => CopyVerdict
  readonly #onDeclined: () => void
  readonly #random: Random
  /** Identifies this copy. */
  runId: number
  /** The newest term of a primary that this node has obeyed. */
  #seenTerm = 0
  /** What has been applied. Null without a copy. */
  #point: CachePoint | null = null
  /** All in-sync copies have everything up to here. */
  #commonIndex = 0
  /** Received, but maybe not by all in-sync copies. */
  #pending: CacheBatch[] = []
  /** Being applied, or not yet told to watchers. */
  #applying: readonly CacheBatch[] = []
  /** What came before, for members that are a little behind. */
  #recent: CacheBatch[] = []
  #recentBytes = 0
  #parts: CacheBatch['records'][] = []
  #copy: { readonly incoming: InstallingSnapshot; nextPart: number } | null = null
  #isInstalling = false
  #receivedMs = Number.NEGATIVE_INFINITY
  #turn: Promise<unknown> = Promise.resolve()
  #waiting: { readonly point: CachePoint; readonly resolve: () => void }[] = []
  /** This copy continues that of the primary of this term. */
  joinedTerm = 0
  /** The last copy was too large. This node takes no other one in `term`. Null once it has a copy. */
  declined: { readonly term: number | null } | null = null
  /** The file that was too large, until this node has another copy. */
  keptFile: { readonly runId: number; readonly saved: SavedCache } | null = null
  #isStopped = false
  readonly #schedule: PeerChannel['schedule']

  /** `termOf`: this node's own term. `onMoved` is called when this node gets its first copy, or drops it. */
  constructor(
    machine: CacheMachine,
    { clock, random }: CacheParts<'clock' | 'random'>,
    { admit, onCommon, onDeclined, onMoved, schedule, termOf }: FollowerHooks,
  ) {
    this.#admit = admit
    this.#onDeclined = onDeclined
    this.#onCommon = onCommon
    this.#schedule = schedule
    this.#onMoved = onMoved
    this.#random = random
    this.runId = random.int(RUN_IDS)
    this.#clock = clock
    this.#machine = machine
    this.#termOf = termOf
  }

  get hasCopy(): boolean {
    return this.#point !== null
  }

  get receivedIndex(): number {
    return (this.#pending.at(-1) ?? this.#applying.at(-1))?.through.index ?? this.#machine.appliedIndex
  }

  get hasPending(): boolean {
    return this.#pending.length + this.#applying.length > 0
  }

  /** When this node was last busy with a new copy. */
  get receivingMs(): number {
    return this.#isInstalling ? this.#clock.monotonicMs() : this.#receivedMs
  }

  /** Whether the primary is sending a whole copy. */
  get isReceiving(): boolean {
    return this.#copy !== null
  }

  /** Whether this copy is one of those that have everything that was acknowledged. */
  isOneOf(runIds: readonly number[]): boolean {
    return this.hasCopy && runIds.includes(this.runId)
  }

  #setPoint(point: CachePoint | null): void {
    const isMoved = (this.#point === null) !== (point === null)
    this.#point = point
    if (point !== null) this.declined = null
    if (isMoved) this.#onMoved(point !== null)
    if (point === null || this.keptFile === null) return
    const { saved } = this.keptFile
    this.keptFile = null
    // A file that remains is harmless, because the record says whether it is up to date.
    void this.exclusively(() => saved.remove().catch(() => {}))
  }

  /** Notes that a copy was too large. `term` is null for that in this node's file. */
  decline(term: number | null): void {
    const isFirst = this.declined === null
    this.declined = { term }
    if (isFirst) this.#onDeclined()
  }

  tryAgain(): void {
    this.declined &&= { term: null }
  }

  /** Runs one change of this copy at a time. */
  exclusively<Result>(work: () => Promise<Result> | Result): Promise<Result> {
    const done = this.#turn.then(work)
    this.#turn = done.catch(() => {})
    return done
  }

  /** Like exclusively(), but does nothing if this node has obeyed a later primary than that of `term` in the meantime. */
  exclusivelyIn<Result>(term: number, work: () => Promise<Result>): Promise<Result | null> {
    return this.exclusively(() => (term === this.#seenTerm && this.obeys(term) ? work() : null))
  }

  /** What a new primary needs to know. The node then ignores earlier primaries. */
  onJoin({ term }: ServiceRequestOf<'cache-join'>) {
    // A primary of any release neither waits for a silent member, nor sends it a copy.
    if (this.declined?.term === term) return null
    // This can take seconds.
    if (this.#isInstalling) return { points: [], runId: this.runId, isLoading: true }
    return this.exclusively(async () => {
      if (!this.obeys(term)) return null
      await this.#copy?.incoming.abort()
      this.#copy = null
      return { points: this.points, runId: this.runId, isLoading: false }
    })
  }

  /** Where a primary can continue this copy. Empty if the node has lost its memory. */
  get points(): CachePoint[] {
    if (this.#point !== null) return [this.#point, ...this.#pending.map(({ through }) => through)]
    return this.declined === null ? [] : [declinedPoint(this.keptFile?.runId)]
  }

  get recent(): readonly CacheBatch[] {
    return this.#recent
  }

  /** The content of the state machine no longer counts as a copy. */
  disown(): void {
    this.#forget()
    this.#setPoint(null)
    this.runId = this.#random.int(RUN_IDS)
  }

  /** Forgets the copy, as after a restart. */
  drop(): Promise<void> {
    return this.exclusively(() => this.#drop())
  }

  async #drop(): Promise<void> {
    if (!this.hasCopy) return
    this.disown()
    await this.#machine.restart({ index: 0, term: 0, timeMs: 0 })
  }

  #forget(): void {
    this.#commonIndex = 0
    this.#pending = []
    this.#recent = []
    this.#recentBytes = 0
  }

  /** Receives records of a batch that is too large for a message. */
  onPart({ part, records, term }: ServiceRequestOf<'cache-part'>): Promise<boolean> {
    return this.exclusively(() => {
      if (part === 0) this.#parts = []
      if (!this.obeys(term) || part !== this.#parts.length) return false
      this.#parts.push(records)
      return true
    })
  }

  /** Resolves before anything is applied, because the primary waits for the answer. */
  onChanges(request: ServiceRequestOf<'cache-changes'>): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>()
    void this.exclusively(async () => {
      const isAccepted = this.#accept(request)
      resolve(isAccepted)
      if (!isAccepted) return
      await new Promise<void>((next) => this.#schedule(next))
      await this.#release(request.commonIndex)
    })
    return promise
  }

  #accept({ after, batches, partCount, term }: ServiceRequestOf<'cache-changes'>): boolean {
    const parts = this.#parts.flat()
    const isWhole = partCount === this.#parts.length
    this.#parts = []
    if (!this.obeys(term) || this.#point === null || !isWhole) return false
    const known = [this.#point, ...this.#pending.map(({ through }) => through)].findIndex((point) =>
      isSame(point, after),
    )
    if (known === -1) return false
    // A new primary may not have what follows. Later, this can be a late message, which must not remove what has been confirmed.
    if (term > this.joinedTerm) this.#pending.splice(known)
    const isKnown = ({ through }: CacheBatch): boolean => this.#pending.some((one) => isSame(one.through, through))
    // Parts belong to the only batch of a message.
    this.#pending.push(
      ...batches.filter((one) => !isKnown(one)).map((batch) => ({ ...batch, records: [...parts, ...batch.records] })),
    )
    this.joinedTerm = term
    return true
  }

  /** Shows what all in-sync copies have. */
  #release(commonIndex: number): Promise<void> {
    this.#commonIndex = Math.max(this.#commonIndex, commonIndex)
    return this.#apply(commonIndex)
  }

  async #apply(throughIndex: number): Promise<void> {
    const ready = this.#pending.findIndex(({ through }) => through.index > throughIndex)
    this.#applying = this.#pending.splice(0, ready === -1 ? this.#pending.length : ready)
    for (const batch of this.#applying) {
      await this.#machine.absorb(
        batch.records.map(({ key, revision, value }) =>
          value === null ? { type: 'del', key, revision } : { type: 'put', key, value },
        ),
      )
      this.#remember(batch)
      this.#setPoint(batch.through)
    }
    this.#applying.forEach(forgetKeys)
    this.#applying = []
    this.#onCommon(this.#commonIndex)
    this.#wake()
  }

  #remember(batch: CacheBatch): void {
    this.#recent.push(batch)
    this.#recentBytes += sizeOfBatch(batch)
    while (this.#recentBytes > RECENT_BYTES_MAX && this.#recent.length > 1) {
      const oldest = this.#recent.shift()
      this.#recentBytes -= oldest === undefined ? 0 : sizeOfBatch(oldest)
    }
  }

  /** Applies everything. Call this before this copy is passed on or leads, because all of it may have been acknowledged. */
  async releaseAll(): Promise<void> {
    // Readers who may read now come first, because they must not see what can be lost.
    await new Promise<void>((next) => this.#schedule(next))
    await this.#apply(Number.POSITIVE_INFINITY)
  }

  /** Resolves when readers see everything up to a point of the current primary. */
  async reach(point: CachePoint): Promise<void> {
    if (this.#isReached(point)) return
    await this.exclusively(async () => {
      if (this.joinedTerm === point.term) await this.#release(point.index)
    })
    if (this.#isReached(point)) return
    await new Promise<void>((resolve, reject) => {
      const timer = this.#clock.after(REACH_MS_MAX, () => {
        this.#waiting = this.#waiting.filter((one) => one !== waiting)
        reject(new InsiError('READ_TIMEOUT', 'the cache on this node is not up to date'))
      })
      const end = (): void => {
        timer.cancel()
        resolve()
      }
      const waiting = { point, resolve: end }
      this.#waiting.push(waiting)
    })
  }

  /** Whether this copy continues that of the primary of `term`, and no write of these keys is pending here. Only counts with a lease. */
  isCurrent(term: number, storeKeys: readonly string[]): boolean {
    const isFollowing = this.joinedTerm === term && this.#seenTerm === term && this.#point !== null && !this.#isStopped
    if (!isFollowing || this.#copy !== null || this.#machine.appliedIndex > this.#commonIndex) return false
    const isPending = (batch: CacheBatch): boolean => touches(batch, storeKeys)
    return !this.#pending.some(isPending) && !this.#applying.some(isPending) && !this.#machine.isHeld(storeKeys)
  }

  /** A new copy, or that of a former primary, can have changes that may still be lost. */
  #isReached({ index, term }: CachePoint): boolean {
    const { appliedIndex } = this.#machine
    // Watchers hear of the changes when all of them have been applied, and must not be behind readers.
    return (
      this.#applying.length === 0 &&
      this.joinedTerm >= term &&
      appliedIndex >= index &&
      appliedIndex <= this.#commonIndex
    )
  }

  /** Continues with what the state machine has. `batches` are those that led there. */
  startFrom(batches: readonly CacheBatch[]): void {
    this.#forget()
    const point = { index: this.#machine.appliedIndex, term: this.#machine.appliedTerm }
    // After a gap, a member that catches up from them would silently lack entries.
    const last = batches.at(-1)
    // An empty batch says where they begin.
    for (const batch of last && isSame(last.through, point) ? batches : [{ through: point, records: [] }])
      this.#remember(batch)
    this.#setPoint(point)
  }

  /** Continues with the copy that another process of this node has stored. */
  restore(runId: number): void {
    this.startFrom([])
    this.runId = runId
  }

  onCopy(request: ServiceRequestOf<'cache-copy'>): Promise<boolean> {
    return this.exclusively(() => this.#onCopy(request))
  }

  async #onCopy({ data, part, term }: ServiceRequestOf<'cache-copy'>): Promise<boolean> {
    if (!this.obeys(term)) return false
    if (part === 0) {
      // Until the new copy is complete, the old one still counts.
      await this.#copy?.incoming.abort()
      this.#copy = { incoming: await this.#machine.beginInstall(), nextPart: 0 }
    }
    const copy = this.#copy
    if (copy === null || part !== copy.nextPart) return false
    const copyVerdict = this.#admit()
    if (copyVerdict !== 'continue') {
      // The primary then asks again what this node has.
      await copy.incoming.abort()
      this.#copy = null
      if (copyVerdict === 'dropOld') await this.#drop()
      if (copyVerdict === 'decline') this.decline(term)
      return false
    }
    copy.nextPart += 1
    this.#receivedMs = this.#clock.monotonicMs()
    try {
      if (data.length > 0) await copy.incoming.write(data)
      else {
        this.#isInstalling = true
        await copy.incoming.verify()
        await copy.incoming.commitConverted(undefined)
        this.#copy = null
        this.startFrom([])
        this.joinedTerm = term
        this.#wake()
      }
      return true
    } catch (error) {
      if (!(error instanceof InsiError)) throw error
      this.#copy = null
      return false
    } finally {
      this.#isInstalling = false
    }
  }

  /** Keeps everything that this copy has confirmed, and confirms nothing else. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.exclusively(() => this.releaseAll())
  }

  obeys(term: number): boolean {
    if (this.#isStopped) return false
    if (term < this.#seenTerm || term < this.#termOf()) return false
    this.#seenTerm = term
    return true
  }

  #wake(): void {
    const waiting = this.#waiting
    this.#waiting = waiting.filter(({ point }) => !this.#isReached(point))
    for (const { point, resolve } of waiting) if (this.#isReached(point)) resolve()
  }
}
