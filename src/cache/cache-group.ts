// The cache of the cluster. The leader of the cluster also leads the cache, and every member has a copy in memory. The replicated state
// records which copies have everything that was acknowledged. A new primary continues with one of them.
import { delay } from '../base/clock.ts'
import type { Timer } from '../base/clock.ts'
import { InsiError, messageOf } from '../base/errors.ts'
import { insiError } from '../contract/errors.ts'
import { CACHE_LEASE_MS } from '../contract/limits.ts'
import type { Change, ChangeListener } from '../state/changes.ts'
import { TYPE_CODES, decodeCommand, directTypeCode } from '../state/commands/command-codec.ts'
import { machinesUsedBy } from '../state/commands/command-needs.ts'
import type { Command, CommandResult, TenantId } from '../state/commands/commands.ts'
import type { StateReader } from '../state/state-reader.ts'
import { PREFIXES, dataKey } from '../storage/keyspace.ts'
import { ForwardedWrites } from './forwarded-writes.ts'
import type { TrackedWrite, WriteOutcome } from './forwarded-writes.ts'
import type { Hold } from './mixed/hold.ts'
import { CopyGuard } from './replication/copy-guard.ts'
import { copyVerdictOf } from './replication/copy-rules.ts'
import type { CopyVerdict } from './replication/copy-rules.ts'
import { CacheFollower } from './replication/follower.ts'
import { ReadLease } from './replication/leases.ts'
import { noPrimary } from './replication/primary.ts'
import type { CachePrimary } from './replication/primary.ts'
import { CacheSuccession } from './replication/succession.ts'
import type { CacheGroupDeps } from './replication/succession.ts'
import { loadCopy, saveCopy, sendCopy } from './replication/whole-copy.ts'
import type { SavedCache } from './replication/whole-copy.ts'

/** Commands that can use both the cache and the replicated state. */
const MIXABLE: ReadonlySet<number> = new Set([TYPE_CODES.batch, TYPE_CODES.guarded, TYPE_CODES.txn])
const POLL_MS = 50
const LEADER_WAIT_MS = 5_000
const USES_MS = 1_000
const ASK_MS = 1_000

export interface CacheListener extends ChangeListener {
  /** Like onApplied(), but as soon as this copy has the changes. They can still be lost. */
  onArrived?(changes: readonly Change[]): void
  /** The cache has moved from the replicated state into memory, or back. */
  onMoved(): void
}

/** The entries that a read uses. Without `keys`, any of the tenant. */
interface CacheRead {
  readonly tenantId: TenantId
  readonly keys?: readonly Uint8Array[] | undefined
}

export class CacheGroup {
  readonly #deps: CacheGroupDeps
  readonly #follower: CacheFollower
  readonly #succession: CacheSuccession
  readonly guard: CopyGuard
  readonly #lease: ReadLease
  readonly #writes: ForwardedWrites
  /** All in-sync copies have at least this much. */
  #commonIndex = 0
  #timers: readonly Timer[] = []
  /** Changes that other in-sync copies may not have yet. If a new primary does not have them, it sends its whole copy. */
  #unsure: { readonly index: number; readonly changes: readonly Change[] }[] = []
  /** What the listener has heard of. */
  readonly told = { appliedIndex: 0 }
  #listener: CacheListener | null = null
  /** Cached because every read compares it, and comparing a newly built string is slow. */
  #scope: { term: number; epoch: number; runId: number; text: string } | undefined
  #isLeaseRefused = false

  constructor(deps: CacheGroupDeps) {
    this.#deps = deps
    const { clock, machine, replicator } = deps
    const follower = new CacheFollower(machine, deps, {
      admit: () => this.#admit(),
      onDeclined: () => {
        const { problem } = this.guard
        if (problem !== null) deps.log.warn({}, `${problem.text}. ${problem.cure}`)
      },
      onCommon: (index) => this.#onCommon(index),
      onMoved: (isInMemory) => {
        deps.residence.isInMemory = isInMemory
        this.#listener?.onMoved()
      },
      schedule: (callback) => replicator.channel.schedule(callback),
      termOf: () => replicator.term,
    })
    this.#follower = follower
    const succession = new CacheSuccession(deps, follower, (index) => this.#onCommon(index))
    this.#succession = succession
    this.guard = new CopyGuard(deps, follower, succession)
    this.#lease = new ReadLease(deps.localClock, () => this.#requestLease())
    this.#writes = new ForwardedWrites(deps, {
      runTracked: (write) => this.#runTracked(write),
      runUntracked: (command) => this.proposeHere(command),
      commonIndex: () => this.#commonIndex,
      isTakingOver: () => succession.isWaiting,
    })
    machine.setChangeListener({ onApplied: (changes) => this.#onApplied(changes) })
    const { channel } = replicator
    channel.respond('cache-join', async (request) => {
      const isLoading = !succession.isStarted
      if (isLoading) return { type: 'cache-join', points: [], runId: follower.runId, isLoading }
      succession.yieldTo(request.term)
      const answer = await follower.onJoin(request)
      return answer === null ? null : { type: 'cache-join', ...answer }
    })
    channel.respond('cache-changes', async (request) => {
      return { type: 'cache-changes', isAccepted: await follower.onChanges(request) }
    })
    channel.respond('cache-part', async (request) => {
      return { type: 'cache-part', isAccepted: await follower.onPart(request) }
    })
    channel.respond('cache-copy', async (request) => {
      return { type: 'cache-copy', isAccepted: !succession.isInUse && (await follower.onCopy(request)) }
    })
    channel.respond('cache-fetch', async ({ term }, address) => {
      const release = async (): Promise<true> => (await follower.releaseAll(), true)
      if ((await follower.exclusivelyIn(term, release)) === null) return null
      return { type: 'cache-fetch', isDone: (await sendCopy({ channel, clock, machine, term }, address)) !== null }
    })
    channel.respond('cache-lease', async ({ runId, term }, address) => {
      const primary = await this.#confirmedPrimary().catch(() => null)
      return { type: 'cache-lease', isGranted: primary?.term === term && primary.grantLease(address, runId) }
    })
    channel.respond('cache-used', ({ keys }) => {
      for (const key of keys) deps.useOrder.touch(Buffer.from(key))
      return { type: 'cache-used' }
    })
    channel.respond('cache-read', async () => {
      const { term } = replicator
      const isInMemory = await this.#confirmHere().catch(() => null)
      const point = isInMemory === true ? { index: machine.appliedIndex, term } : null
      return { type: 'cache-read', point, isInMemory: isInMemory !== false }
    })
  }

  get reader(): StateReader {
    return this.#deps.machine.reader
  }

  /** Whether this node leads the cluster, but the cache accepts no writes yet. */
  get isWaiting(): boolean {
    return this.#succession.isWaiting
  }

  /** Whether this node's copy is missing or not in sync, so that the primary should answer its reads. */
  get isBehind(): boolean {
    const { channel, term } = this.#deps.replicator
    if (channel.leadership.leader !== 'other') return false
    const { hasCopy, isReceiving, joinedTerm } = this.#follower
    // This also asks for a lease again.
    return (
      !hasCopy || isReceiving || joinedTerm !== term || (this.#isLeaseRefused && !this.#lease.isHeld(this.#leaseScope))
    )
  }

  /** This node's copy, with the newest change that it has received. Null if it has none. */
  get copy(): { readonly runId: number; readonly index: number } | null {
    const { hasCopy, receivedIndex, runId } = this.#follower
    return hasCopy ? { runId, index: receivedIndex } : null
  }

  /** For the metrics, whose catalog explains them. */
  get figures() {
    const { evicts, replicator, sizeBytesMax, storedCache, stores } = this.#deps
    const { memberCount } = replicator.channel
    const outOfSyncCount = Math.max(0, memberCount - (storedCache.inSyncIds?.length ?? memberCount))
    return {
      sizeBytes: stores.sizeBytes,
      sizeBytesMax,
      evicts,
      outOfSyncCount,
      emptiedAtMs: this.#succession.emptiedAtMs,
    }
  }

  get isLeading(): boolean {
    return this.#succession.primary !== null
  }

  /** Whether this node leads, and the cache stays in the replicated state because it is too large. */
  get doesNotFit(): boolean {
    return this.#succession.doesNotFit
  }

  setListener(listener: CacheListener): void {
    this.#listener = listener
  }

  start(): void {
    const { clock } = this.#deps
    this.#timers = [
      clock.every(ASK_MS, () => void this.guard.poll(), { unref: true }),
      clock.every(USES_MS, () => this.#reportUses(), { unref: true }),
    ]
    this.#succession.start()
  }

  /** Loads what save() has stored. Whether it has everything is recorded in the replicated state. */
  load(saved: SavedCache): Promise<void> {
    return this.#follower.exclusively(async () => {
      const { log, machine, replicator } = this.#deps
      try {
        // The primary may have sent a newer copy.
        if (this.#follower.hasCopy || this.#follower.isReceiving) return await saved.remove()
        const file = await loadCopy(machine, saved, replicator.channel.startNumber, () => this.#admit() === 'continue')
        if (file === null) return
        if (file.isLoaded) return this.#follower.restore(file.runId)
        this.#follower.keptFile = { runId: file.runId, saved }
        this.#follower.decline(null)
      } catch (error) {
        log.warn({ reason: messageOf(error) }, 'this node has lost its copy of the cache')
      }
    })
  }

  #admit(): CopyVerdict {
    const { sizeBytesMax, storedCache, stores } = this.#deps
    const old = this.#follower.hasCopy
      ? { sizeBytes: stores.sizeBytes, isInSync: () => this.#follower.isOneOf(storedCache.inSyncIds ?? []) }
      : null
    return copyVerdictOf({ sizeBytesMax, arrivedBytes: stores.replacementBytes, old })
  }

  /** Takes no part in the cache anymore. */
  async stop(): Promise<void> {
    for (const timer of this.#timers) timer.cancel()
    this.#lease.stop()
    this.#succession.stop()
    await this.#follower.stop()
  }

  /** Stores the copy of this node, so that the cache outlives a restart of all nodes. Call this after stop(). */
  async save(saved: SavedCache): Promise<void> {
    const { log, machine, replicator } = this.#deps
    if (!this.#follower.hasCopy) return
    const { runId } = this.#follower
    const { startNumber } = replicator.channel
    await saveCopy(machine, saved, { runId, startNumber }).catch((error: unknown) => {
      log.warn({ reason: messageOf(error) }, 'could not store the cache for the next start')
    })
  }

  /** Resolves with null if the command belongs in the log. */
  propose(command: Uint8Array): Promise<CommandResult | null> {
    return this.#writes.run(command)
  }

  /**
   * Resolves when this node's copy has everything that was acknowledged, and the mixed writes that have begun on what is `read` have ended.
   * Resolves with false if the cache is in the replicated state.
   */
  async readBarrier(read?: CacheRead): Promise<boolean> {
    const { clock, machine } = this.#deps
    let isInMemory = await this.#untilLed(() => this.#confirm())
    if (machine.holds.size === 0) return isInMemory
    const ids = this.#holdsOn(read)
    const endMs = clock.monotonicMs() + LEADER_WAIT_MS
    for (let waitMs = 1; isInMemory && ids.some((id) => machine.holds.has(id)); waitMs *= 2) {
      if (clock.monotonicMs() >= endMs) throw insiError('READ_TIMEOUT')
      await delay(clock, Math.min(waitMs, POLL_MS))
      isInMemory = await this.#untilLed(() => this.#confirm())
    }
    return isInMemory
  }

  #holdsOn(read: CacheRead | undefined): string[] {
    const { machine } = this.#deps
    if (read?.keys !== undefined) return machine.holdsOn(storeKeysOf(read.tenantId, read.keys))
    const isOwn = ({ receipt }: Hold): boolean => read === undefined || receipt.tenantId === read.tenantId
    return [...machine.holds].flatMap(([id, hold]) => (isOwn(hold) ? id : []))
  }

  /**
   * Runs a read of values and these entries, with its barriers. Right before it reads, `isOneState` says whether the entries have been the
   * same all the time. If not, the values on this node may be older or newer than they are.
   */
  readWithValues<Result>(
    tenantId: TenantId,
    keys: readonly Uint8Array[],
    work: (isOneState: () => boolean) => Promise<Result>,
  ): Promise<Result> {
    const { machine, residence } = this.#deps
    return machine.observing(storeKeysOf(tenantId, keys), (isChanged) =>
      work(() => !residence.isInMemory || (this.isCurrent(tenantId, keys) && !isChanged())),
    )
  }

  /**
   * Whether this node's copy has the newest version of these entries right now, so that it can be read without a barrier. Nothing may be
   * awaited between this call and the read.
   */
  isCurrent(tenantId: TenantId, keys: readonly Uint8Array[]): boolean {
    const { machine, reader, replicator } = this.#deps
    const { isInUse, primary } = this.#succession
    // Most of the time, the keys do not matter.
    const isBusy = machine.holds.size > 0 || (primary ?? this.#follower).hasPending
    const storeKeys = isBusy ? storeKeysOf(tenantId, keys) : []
    const isCurrent = isInUse
      ? primary?.isCurrent(storeKeys) === true
      : this.#follower.isCurrent(replicator.term, storeKeys)
    // The lease is checked last, because the process can be paused at any time.
    return this.#follower.hasCopy && !reader.isRestoring && this.#lease.isHeld(this.#leaseScope) && isCurrent
  }

  get #leaseScope(): string {
    const { channel, term } = this.#deps.replicator
    const { epoch } = channel.leadership
    const { runId } = this.#follower
    if (this.#scope?.term !== term || this.#scope.epoch !== epoch || this.#scope.runId !== runId)
      this.#scope = { term, epoch, runId, text: `${term} ${epoch} ${runId}` }
    return this.#scope.text
  }

  async #requestLease(): Promise<string | null> {
    const { replicator } = this.#deps
    const { channel, term } = replicator
    const scope = this.#leaseScope
    const { address, leader } = channel.leadership
    if (leader === 'self') return (await this.#confirmedPrimary()) === null ? null : scope
    if (address === null) return null
    const answer = channel.ask(address, { type: 'cache-lease', term, runId: this.#follower.runId }, CACHE_LEASE_MS)
    // So this node knows of all restores and deleted tenants that are older than its lease.
    await replicator.readBarrier()
    const isGranted = (await answer)?.isGranted
    this.#isLeaseRefused = isGranted === false
    return isGranted === true ? scope : null
  }

  /** Resolves with the primary of the cache if this node was still leading at the time of the call. */
  async #confirmedPrimary(): Promise<CachePrimary | null> {
    const { replicator } = this.#deps
    if (!this.#succession.isStarted) return null
    this.#succession.poll()
    const { primary } = this.#succession
    if (primary === null) return null
    await replicator.readBarrier()
    this.#succession.poll()
    return primary === this.#succession.primary ? primary : null
  }

  /** Repeats what certainly had no effect because the cache had no primary. */
  async #untilLed<Result>(work: () => Promise<Result>): Promise<Result> {
    const { clock, replicator } = this.#deps
    const endMs = clock.monotonicMs() + LEADER_WAIT_MS
    for (;;) {
      const { epoch } = replicator.channel.leadership
      try {
        return await work()
      } catch (error) {
        if (!isNoLeader(error)) throw error
        if (clock.monotonicMs() >= endMs) {
          const hasLeader = replicator.channel.leadership.leader !== 'none'
          const reason = this.#follower.declined
            ? 'the cache does not fit into the memory of this node, and no leader serves it'
            : 'the leader is busy, or still taking over the cache'
          throw hasLeader ? new InsiError('READ_TIMEOUT', reason) : error
        }
        const { channel } = replicator
        // Only the leader's node learns when the primary is ready, so the others ask again.
        if (!this.#mayHavePrimary()) await channel.waits.until(this.#mayHavePrimary, endMs)
        else await channel.waits.until(() => channel.leadership.epoch !== epoch, clock.monotonicMs() + POLL_MS)
      }
    }
  }

  readonly #mayHavePrimary = (): boolean =>
    this.#deps.replicator.channel.leadership.leader !== 'none' && (this.isLeading || !this.isWaiting)

  #runTracked(write: TrackedWrite): Promise<WriteOutcome> | null {
    const { command, term } = write
    if (term !== this.#deps.replicator.term) throw noPrimary()
    const target = this.#targetOf(command)
    if (target === null) return null
    const { mixed, primary } = target
    if (primary.term !== term) throw noPrimary()
    return mixed === null ? primary.proposeOnce(write) : this.#succession.mixed.runOnce(primary, mixed, write)
  }

  /** Resolves when the writes that the primary on this node has accepted have been applied, and can no longer be lost. */
  async settle(tenantId: TenantId): Promise<void> {
    if (!this.#succession.isHeldBack && this.#succession.primary === null) throw noPrimary()
    await this.#succession.primary?.try({ type: 'txn', timeMs: 0, tenantId, compare: [], then: [], else: [] })
    await this.readBarrier({ tenantId })
  }

  /** Runs `work` while the tenant has no mixed write on the primary on this node. */
  withoutHolds<Result>(tenantId: TenantId, work: () => Promise<Result>): Promise<Result> {
    return this.#succession.mixed.without(tenantId, work)
  }

  /** Like propose(), but rejects with NO_LEADER unless this node is the primary. */
  async proposeHere(command: Uint8Array): Promise<CommandResult | null> {
    const target = this.#targetOf(command)
    if (target === null) return null
    const { mixed, primary } = target
    return await (mixed === null ? primary.propose(command) : this.#succession.mixed.run(primary, mixed, command))
  }

  /** Null if the command belongs in the log. Throws unless this node is the primary. */
  #targetOf(command: Uint8Array): { readonly primary: CachePrimary; readonly mixed: Command | null } | null {
    if (!this.#succession.isStarted) throw noPrimary()
    this.#succession.poll()
    if (this.#succession.isHeldBack) return null
    const mixed = mixedIn(command)
    // It was applied before the cache moved into memory.
    if (mixed === null && this.#deps.reader.remembers(command)) return null
    const [version = 0] = command
    if (this.#deps.replicator.channel.commandVersion < version) throw insiError('UPGRADE_PENDING')
    if (this.#succession.primary === null || !this.#succession.isWritable) throw noPrimary()
    return { primary: this.#succession.primary, mixed }
  }

  async #confirm(): Promise<boolean> {
    if (!this.#succession.isStarted) throw noPrimary()
    const { channel } = this.#deps.replicator
    const { address, epoch, leader } = channel.leadership
    if (leader === 'self') return this.#confirmHere()
    if (address === null) throw noPrimary()
    const answer = await channel.ask(address, { type: 'cache-read' }, ASK_MS)
    // What an earlier primary says may no longer hold.
    if (channel.leadership.epoch !== epoch) throw noPrimary()
    if (answer?.isInMemory === false) {
      await this.#succession.leaveMemory()
      return false
    }
    if (answer === null || answer.point === null) throw noPrimary()
    await this.#follower.reach(answer.point)
    return true
  }

  /** Resolves when the primary's copy has everything that was acknowledged. Resolves with false if the cache is in the replicated state. */
  async #confirmHere(): Promise<boolean> {
    if (!this.#succession.isStarted) throw noPrimary()
    this.#succession.poll()
    const primary = this.#succession.primary
    if (this.#succession.isHeldBack) return false
    if (primary === null) throw noPrimary()
    if ((await this.#confirmedPrimary().catch(() => null)) !== primary) throw noPrimary()
    await primary.settled()
    return true
  }

  #reportUses(): void {
    const { replicator, useOrder } = this.#deps
    const { address } = replicator.channel.leadership
    const keys = useOrder.takeRead().map((key) => Buffer.from(key, 'latin1'))
    if (address === null || keys.length === 0) return
    void replicator.channel.ask(address, { type: 'cache-used', keys }, ASK_MS)
  }

  #onApplied(changes: readonly Change[]): void {
    const index = this.#deps.machine.appliedIndex
    const isReplaced = changes.some(({ type }) => type === 'installed')
    if (isReplaced) this.#unsure = []
    this.#unsure.push({ index, changes })
    this.#listener?.onArrived?.(changes)
    if (isReplaced) this.#tell(index)
  }

  #onCommon(index: number): void {
    this.#commonIndex = index
    this.#tell(index)
  }

  #tell(commonIndex: number): void {
    const open = this.#unsure.findIndex(({ index }) => index > commonIndex)
    const sure = this.#unsure.splice(0, open === -1 ? this.#unsure.length : open)
    for (const { changes, index } of sure) {
      this.told.appliedIndex = index
      this.#listener?.onApplied(changes)
    }
  }
}

/** The command if it uses both the cache and the replicated state. */
function mixedIn(encoded: Uint8Array): Command | null {
  const command = MIXABLE.has(directTypeCode(encoded)) ? decodeCommand(encoded) : undefined
  return command !== undefined && machinesUsedBy(command).state ? command : null
}

function isNoLeader(error: unknown): boolean {
  return error instanceof InsiError && error.code === 'NO_LEADER'
}

function storeKeysOf(tenantId: TenantId, keys: readonly Uint8Array[]): string[] {
  return keys.map((key) => dataKey(PREFIXES.cache, tenantId, key).toString('latin1'))
}
