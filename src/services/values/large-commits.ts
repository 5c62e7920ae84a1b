// Takes large commits through their steps on the leader, and ends those that an earlier leader has left. See
// docs/architecture/large-commands.md.
import { piecesOf } from '../../base/chunks.ts'
import { delay } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { RecentMap } from '../../base/recent-map.ts'
import type { CacheGroup } from '../../cache/cache-group.ts'
import { overheadBytesOf } from '../../cache/stored-cache-reader.ts'
import { insiError } from '../../contract/errors.ts'
import { BOTH_SPACES } from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import { encodeCommand } from '../../state/commands/command-codec.ts'
import type { Command, CommandOf, CommandResult, TenantId } from '../../state/commands/commands.ts'
import type { Lock } from '../../state/tables/lock-table.ts'
import type { Parts } from '../parts.ts'
import type { Caller } from '../requests/caller.ts'
import { KeyedSemaphore } from '../requests/keyed-semaphore.ts'
import { LOCKED_PAUSE_MS, rejectionError } from '../requests/proposer.ts'
import type { AppliedResult } from '../requests/proposer.ts'
import { regularWork } from '../requests/regular-work.ts'
import type { RegularWork } from '../requests/regular-work.ts'

const POLL_MS = 100
const ID_COUNT = 2 ** 47
const REPLY_PIECE_BYTES = 256 * 1024
/** How long a reply waits for its request to be repeated. */
const REPLY_KEPT_MS = 30_000
/** Between two locks of a tenant, so that its other requests get through. */
const FREE_MS = 4 * LOCKED_PAUSE_MS
/** No commit begins for this long after a backup has asked for that. */
const HELD_BACK_MS = 1_000
const SWEPT_COUNT = 128
const SWEEPS_MAX = 8
const TENANTS_MAX = 10_000

/** What a commit changes in one space. */
export interface Changes extends Pick<
  CommandOf<'commit.check'>,
  'addedBytes' | 'eventCount' | 'isSplit' | 'keptBytes' | 'space'
> {
  readonly parts: readonly Uint8Array[]
  /** The parts that come before those. See stageRemovals(). */
  readonly removalCount: number
  readonly recordCount: number
}

interface Commit {
  readonly tenantId: TenantId
  readonly id: number
  /** The first one decides. */
  readonly spaces: readonly Space[]
  /** False after the leader's term. */
  readonly isWanted: () => boolean
}

export interface OpenCommit extends Commit {
  readonly caller: Caller
}

type LargeCommitsDeps = Parts<'clock' | 'locks' | 'log' | 'proposer' | 'random' | 'reader' | 'replicator'> & {
  readonly commandBytesMax: number
  readonly cacheGroup: Pick<CacheGroup, 'doesNotFit' | 'figures' | 'isLeading' | 'proposeHere' | 'withoutHolds'>
}

export class LargeCommits {
  readonly #deps: LargeCommitsDeps
  readonly #upkeep: RegularWork
  /** One commit of a tenant at a time. */
  readonly #turns = new KeyedSemaphore({ runningMax: 1, waitingMax: Infinity })
  readonly #busy = new Set<TenantId>()
  readonly #freedAtMs = new RecentMap<TenantId, number>(TENANTS_MAX)
  /** Until when each reply is needed, by the name of its request. */
  readonly #keptUntilMs = new RecentMap<string, number>(TENANTS_MAX)
  /** Replies that had to make way for the next commit before they were delivered. */
  readonly #displaced = new Map<string, readonly Buffer[]>()
  #heldBackUntilMs = -Infinity

  constructor(deps: LargeCommitsDeps) {
    this.#deps = deps
    deps.replicator.channel.respond('backup-waits', () => (this.#holdBack(), { type: 'backup-waits' }))
    deps.replicator.channel.respond('export-waits', async ({ durationMs, tenantId }) => {
      await this.#pauseHere(tenantId, durationMs)
      return { type: 'export-waits' }
    })
    this.#upkeep = regularWork(deps.clock, POLL_MS, () => this.#endAbandoned())
  }

  start(): void {
    this.#upkeep.start()
  }

  stop(): Promise<void> {
    return this.#upkeep.stop()
  }

  /** Whether a backup is waiting for a moment when no commit is half applied. New ones should then wait. */
  get isHeldBack(): boolean {
    return this.#deps.clock.monotonicMs() < this.#heldBackUntilMs
  }

  /** For a backup on any node. Holds back new commits, and waits briefly for the end of a tenant's current one. Rejects with NO_LEADER. */
  async makeWayFor(tenantId: TenantId): Promise<void> {
    const { clock, locks, replicator } = this.#deps
    const { address } = replicator.channel.leadership
    if (address === null) this.#holdBack()
    else void replicator.channel.ask(address, { type: 'backup-waits' }, HELD_BACK_MS)
    await Promise.race([locks.untilFree(tenantId, BOTH_SPACES), delay(clock, POLL_MS)])
  }

  /**
   * For an export on any node. Resolves when a pause begins in which the tenant has no large commit and no mixed write, or after a while
   * without one.
   */
  async pause(tenantId: TenantId, durationMs: number): Promise<void> {
    const { clock, replicator } = this.#deps
    const { address } = replicator.channel.leadership
    if (address === null) await Promise.race([this.#pauseHere(tenantId, durationMs), delay(clock, HELD_BACK_MS)])
    else await replicator.channel.ask(address, { type: 'export-waits', tenantId, durationMs }, HELD_BACK_MS)
  }

  #pauseHere(tenantId: TenantId, durationMs: number): Promise<void> {
    const { cacheGroup, clock } = this.#deps
    return new Promise((begin) => {
      const pause = (): Promise<void> => (begin(), delay(clock, durationMs))
      void this.#inTurn(tenantId, () => cacheGroup.withoutHolds(tenantId, pause))
    })
  }

  #holdBack(): void {
    this.#heldBackUntilMs = this.#deps.clock.monotonicMs() + HELD_BACK_MS
  }

  /** Runs `work` while the caller's keys are locked. Then applies what it has decided, or drops the commit. */
  locking<Result>(
    { name, ...given }: Pick<OpenCommit, 'caller' | 'isWanted' | 'spaces'> & { readonly name: string },
    work: (commit: OpenCommit) => Promise<Result>,
  ): Promise<Result> {
    const { cacheGroup, clock, proposer, random, reader } = this.#deps
    const { caller, spaces } = given
    const { tenantId } = caller
    if (spaces.includes('cache') && !reader.isCacheInMemory)
      throw insiError(cacheGroup.isLeading || cacheGroup.doesNotFit ? 'CACHE_FULL' : 'NO_LEADER')
    const commit = { ...given, tenantId, id: 1 + random.int(ID_COUNT) }
    return this.#inTurn(tenantId, async () => {
      for (const space of spaces) await this.#endEarlier(commit, space, true)
      for (const space of spaces) await this.#sweep(commit, space)
      await delay(clock, Math.max(0, (this.#freedAtMs.get(tenantId) ?? 0) + FREE_MS - clock.monotonicMs()))
      const lock = async (): Promise<void> => {
        const isMixed = spaces.length > 1
        for (const space of spaces) {
          const command = { type: 'commit.lock', ...this.#target(commit, space), name, isMixed } as const
          // Only the caller's key shows whether a tenant that is gone was deleted or restored.
          appliedOf(await proposer.submitFor(caller, command, commit.isWanted))
        }
      }
      try {
        await (spaces.includes('cache') ? cacheGroup.withoutHolds(tenantId, lock) : lock())
        return await work(commit)
      } finally {
        await this.#finish(commit).catch(() => Promise.reject(insiError('OUTCOME_UNKNOWN')))
      }
    })
  }

  /** Stores parts that only remove keys, one at a time. Call this before stage(). Resolves with their number. */
  async stageRemovals(
    commit: OpenCommit,
    space: Space,
    parts: AsyncIterable<Uint8Array> | readonly never[],
  ): Promise<number> {
    let count = 0
    for await (const content of parts) await this.#stagePart(commit, space, { number: count++, isFree: true, content })
    return count
  }

  #stagePart(commit: Commit, space: Space, part: Pick<CommandOf<'commit.stage'>, 'content' | 'isFree' | 'number'>) {
    return this.#apply(commit, { type: 'commit.stage', ...this.#target(commit, space), ...part })
  }

  /** Stores the changes and the reply without making them visible. `all` has an item for each space of the commit, in the same order. */
  async stage(commit: OpenCommit, all: readonly Changes[], reply: Buffer): Promise<void> {
    for (const changes of all) if (changes.space === 'cache') this.#requireMemory(changes)
    for (const [at, { addedBytes, eventCount, parts, removalCount, space }] of all.entries()) {
      const contents = at === 0 ? [...parts, ...piecesOf(reply, REPLY_PIECE_BYTES)] : parts
      const isFree = addedBytes + eventCount === 0
      for (const [number, content] of contents.entries())
        await this.#stagePart(commit, space, { number: removalCount + number, isFree, content })
    }
  }

  /** Rejects if a quota has no room. Without a receipt, only checks that. Resolves with false if the receipt shows an earlier attempt. */
  async decide(
    commit: OpenCommit,
    all: readonly Changes[],
    receipt: CommandOf<'commit.check'>['receipt'],
    isFree: (space: Space) => boolean,
    /** For the entry with the receipt. */
    decider = commit.caller,
  ): Promise<boolean> {
    const { cacheGroup, proposer } = this.#deps
    for (const { parts, removalCount, ...changes } of all.toReversed()) {
      const { space } = changes
      const command = {
        type: 'commit.check',
        ...changes,
        ...this.#target(commit, space),
        partCount: removalCount + parts.length,
        isFree: isFree(space),
        evict: space === 'cache' && cacheGroup.figures.evicts,
        receipt: space === commit.spaces[0] ? receipt : null,
      } as const
      const result = await proposer.submitFor(
        command.receipt === null ? commit.caller : decider,
        command,
        commit.isWanted,
      )
      if (!result.ok && result.code === 'KEY_EXISTS') return false
      appliedOf(result)
    }
    return true
  }

  /** The pieces of a request's staged reply. Empty if it is gone. */
  async replyOf(tenantId: TenantId, name: string): Promise<readonly Buffer[]> {
    const { reader, replicator } = this.#deps
    for (const space of BOTH_SPACES) {
      const pieces: Buffer[] = []
      for (;;) {
        const lock = reader.locksIn(space).committed(tenantId)
        const piece =
          lock.name === name && hasReply(lock) && reader.staged(space, tenantId, lock.partCount + pieces.length)
        if (!piece) break
        if (pieces.push(piece) === lock.count - lock.partCount) return pieces
        await new Promise<void>((resolve) => replicator.channel.schedule(resolve))
      }
    }
    return this.#displaced.get(name) ?? []
  }

  /** Call this when a reply has arrived. */
  forgetReply(name: string): void {
    this.#keptUntilMs.set(name, 0)
    this.#displaced.delete(name)
  }

  #requireMemory({ addedBytes, keptBytes, recordCount }: Changes): void {
    const { evicts, sizeBytes, sizeBytesMax } = this.#deps.cacheGroup.figures
    const neededBytes = overheadBytesOf(recordCount) + (evicts ? keptBytes : sizeBytes + addedBytes)
    if (addedBytes > 0 && neededBytes > sizeBytesMax) throw insiError('CACHE_FULL')
  }

  /** Nothing is removed under a lock, but expired data must not be the reason for a rejection. */
  async #sweep({ tenantId, isWanted }: Commit, space: Space): Promise<void> {
    const { cacheGroup, clock, commandBytesMax, proposer, reader } = this.#deps
    const [kind, state] =
      space === 'value' ? (['diskBytes', reader] as const) : (['memoryBytes', reader.cache] as const)
    const isShort = (): boolean =>
      reader.usage(tenantId)[kind] + commandBytesMax > (reader.tenant(tenantId)?.limits[kind] ?? Infinity)
    const timeMs = clock.nowMs()
    for (
      let count = 0;
      state.expiredTenants(timeMs).includes(tenantId) && (count < SWEEPS_MAX || isShort());
      count += 1
    ) {
      const command = { type: 'expiry.sweep', timeMs, tenantId, countMax: SWEPT_COUNT } as const
      const result = await (space === 'value'
        ? proposer.submit(command, isWanted)
        : cacheGroup.proposeHere(encodeCommand(command)))
      if (result?.ok !== true || result.removedCount === 0) return
    }
  }

  /** The first space is unlocked last, because the other one needs its decision. */
  async #finish(commit: Commit): Promise<void> {
    const { clock, proposer } = this.#deps
    const decided: Space[] = []
    for (const space of commit.spaces) {
      const end = { type: 'commit.end', ...this.#target(commit, space), isDecided: decided.length > 0 } as const
      const result = await proposer.submit(end, commit.isWanted)
      if ((result.ok || result.code !== 'KEY_NOT_FOUND') && appliedOf(result).succeeded === true) decided.unshift(space)
    }
    for (const space of decided) await this.#repeat(commit, space, 'commit.step')
    this.#freedAtMs.set(commit.tenantId, clock.monotonicMs())
  }

  #endAbandoned(): Promise<void> | undefined {
    const { cacheGroup, log, reader, replicator } = this.#deps
    for (const name of this.#displaced.keys()) if (!this.#isAwaited(name)) this.#displaced.delete(name)
    const { channel, term } = replicator
    const isWanted = (): boolean => channel.leadership.leader === 'self' && replicator.term === term
    if (!isWanted()) return undefined
    const ends = (cacheGroup.isLeading ? BOTH_SPACES : (['value'] as const))
      .flatMap((space) =>
        reader
          .locksIn(space)
          .tenantIds()
          .map((tenantId) => ({ tenantId, space })),
      )
      .filter(({ tenantId, space }) => {
        const { count, next, phase } = reader.locksIn(space).committed(tenantId)
        return !this.#busy.has(tenantId) && (phase !== 'free' || next < count)
      })
      .map(({ tenantId, space }) =>
        this.#inTurn(tenantId, () => this.#endEarlier({ tenantId, isWanted }, space, false)).catch((error: unknown) =>
          log.info({ entityId: tenantId, reason: messageOf(error) }, 'the end of a large commit was interrupted'),
        ),
      )
    return Promise.all(ends).then(() => {})
  }

  /** Ends the tenant's latest commit in a space, and removes what it has staged. */
  async #endEarlier(owner: Pick<Commit, 'tenantId' | 'isWanted'>, space: Space, isInTheWay: boolean): Promise<void> {
    const current = (): Lock => this.#deps.reader.locksIn(space).committed(owner.tenantId)
    const { id, isMixed, name, phase } = current()
    const commit = { ...owner, id, spaces: isMixed ? BOTH_SPACES : [space] }
    if (phase !== 'free') await this.#finish(commit)
    if (hasReply(current()) && this.#isAwaited(name)) {
      if (!isInTheWay) return
      this.#displaced.set(name, await this.replyOf(owner.tenantId, name))
    }
    if (current().next < current().count) await this.#repeat(commit, space, 'commit.clear')
  }

  #isAwaited(name: string): boolean {
    const nowMs = this.#deps.clock.monotonicMs()
    const untilMs = this.#keptUntilMs.get(name) ?? nowMs + REPLY_KEPT_MS
    this.#keptUntilMs.set(name, untilMs)
    return nowMs < untilMs
  }

  #inTurn<Result>(tenantId: TenantId, work: () => Promise<Result>): Promise<Result> {
    return this.#turns.run(tenantId, () => {
      this.#busy.add(tenantId)
      return work().finally(() => this.#busy.delete(tenantId))
    })
  }

  async #repeat(commit: Commit, space: Space, type: 'commit.clear' | 'commit.step'): Promise<void> {
    while ((await this.#apply(commit, { type, ...this.#target(commit, space) })).done !== true);
  }

  async #apply({ isWanted }: Commit, command: Command): Promise<AppliedResult> {
    return appliedOf(await this.#deps.proposer.submit(command, isWanted))
  }

  #target({ tenantId, id }: Commit, space: Space) {
    return { timeMs: this.#deps.clock.nowMs(), space, tenantId, id }
  }
}

const hasReply = ({ count, isDecided, next, partCount }: Lock): boolean =>
  isDecided && next <= partCount && partCount < count

function appliedOf(result: CommandResult): AppliedResult {
  if (result.ok) return result
  // The lock is not what this node has expected, so the request has to start again.
  if (result.code === 'KEY_EXISTS' || result.code === 'KEY_NOT_FOUND') throw insiError('NO_LEADER')
  throw rejectionError(result.code, result.details)
}
