// The cache of the cluster. The leader of the cluster also leads the cache, and every member has a copy in memory. The replicated state
// records which copies have everything that was acknowledged. A new leader continues with one of them.
import { delay } from '../base/clock.ts'
import type { Timer } from '../base/clock.ts'
import { InsiError, messageOf } from '../base/errors.ts'
import { insiError, isErrorCode } from '../contract/errors.ts'
import { ResultReader, ResultWriter } from '../peers/result-text.ts'
import type { ChangeListener, Change } from '../state/changes.ts'
import {
  COMMAND_VERSION,
  TYPE_CODES,
  decodeCommand,
  directTypeCode,
  encodeCommand,
  onceKeyOf,
} from '../state/commands/command-codec.ts'
import { cacheEntriesUsedBy, placesUsedBy } from '../state/commands/command-needs.ts'
import { SEND_AGAIN, directOf, rejected } from '../state/commands/commands.ts'
import type { Command, CommandResult } from '../state/commands/commands.ts'
import type { StateReader } from '../state/state-reader.ts'
import { runMixedBatch, runMixedTxn } from './mixed-txn.ts'
import { CacheFollower } from './replication/cache-follower.ts'
import { noCacheLeader, unconfirmedWrite } from './replication/cache-leader.ts'
import type { CacheLeader } from './replication/cache-leader.ts'
import { CACHE_VERSION, CacheSuccession } from './replication/succession.ts'
import type { CacheGroupDeps } from './replication/succession.ts'
import { loadCopy, saveCopy, sendCopy } from './replication/whole-copy.ts'
import type { SavedCache } from './replication/whole-copy.ts'

/** Commands that can use both the cache and the replicated state. */
const MIXABLE: ReadonlySet<number> = new Set([TYPE_CODES.batch, TYPE_CODES.guarded, TYPE_CODES.txn])
const POLL_MS = 50
const FINISH_ATTEMPTS_MAX = 100
const LEADER_WAIT_MS = 5_000
const USES_MS = 1_000
const ASK_MS = 1_000
const WRITE_MS = 5_000
/** A node is ready without a copy after this time. */
const READY_MS_MAX = 30_000

export interface CacheListener extends ChangeListener {
  /** The cache has moved from the replicated state into memory, or back. */
  onMoved(): void
}

export class CacheGroup {
  readonly #deps: CacheGroupDeps
  readonly #follower: CacheFollower
  readonly #succession: CacheSuccession
  #timers: readonly Timer[] = []
  /** Changes that other complete copies may not have yet. If a new leader does not have them, it sends its whole copy. */
  #unsure: { readonly index: number; readonly changes: readonly Change[] }[] = []
  /** What the listener has heard of. */
  readonly told = { appliedIndex: 0 }
  #listener: CacheListener | null = null
  #startedAtMs = 0

  constructor(deps: CacheGroupDeps) {
    this.#deps = deps
    const { machine, replicator } = deps
    const follower: CacheFollower = new CacheFollower(machine, deps, {
      // A copy that is recorded as complete stays, because a new leader may need it.
      isInTheWay: () =>
        deps.stores.sizeBytes + deps.stores.replacementBytes > deps.sizeBytesMax &&
        !follower.isOneOf(deps.storedCache.completeCopies ?? []),
      onCommon: (index) => this.#tell(index),
      onMoved: (isInMemory) => {
        deps.place.isInMemory = isInMemory
        this.#listener?.onMoved()
      },
      schedule: (callback) => replicator.channel.schedule(callback),
      termOf: () => replicator.term,
    })
    this.#follower = follower
    const succession = new CacheSuccession(deps, follower, (index) => this.#tell(index))
    this.#succession = succession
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
      return { type: 'cache-fetch', isDone: (await sendCopy({ channel, machine, term }, address)) !== null }
    })
    channel.respond('cache-write', async ({ command }) => {
      const answer = { type: 'cache-write', result: null, errorCode: '' } as const
      try {
        const result = await this.#proposeHere(Buffer.from(command))
        if (result === null) return { ...answer, outcome: 'log' }
        const writer = new ResultWriter()
        writer.add(0, result)
        return { ...answer, outcome: 'applied', result: Buffer.concat(writer.take()) }
      } catch (error) {
        return { ...answer, outcome: 'failed', errorCode: error instanceof InsiError ? error.code : 'OUTCOME_UNKNOWN' }
      }
    })
    channel.respond('cache-used', ({ keys }) => {
      for (const key of keys) deps.useOrder.touch(Buffer.from(key).toString('latin1'))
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

  /** False while this node should get a copy soon. */
  get isReady(): boolean {
    if (!this.#succession.isStarted) return false
    const { clock, replicator } = this.#deps
    const isLate = clock.monotonicMs() - this.#startedAtMs >= READY_MS_MAX
    return this.isLeading || this.#follower.joinedTerm === replicator.term || !this.#succession.isSupported || isLate
  }

  get isLeading(): boolean {
    return this.#succession.leader !== null
  }

  setListener(listener: CacheListener): void {
    this.#listener = listener
  }

  start(): void {
    const { clock } = this.#deps
    this.#startedAtMs = clock.monotonicMs()
    this.#timers = [
      clock.every(POLL_MS, () => this.#succession.poll(), { unref: true }),
      clock.every(USES_MS, () => this.#reportUses(), { unref: true }),
    ]
    this.#succession.start()
  }

  /** Loads what save() has stored. Whether it has everything is recorded in the replicated state. */
  load(saved: SavedCache): Promise<void> {
    return this.#follower.exclusively(async () => {
      const { log, machine, replicator } = this.#deps
      try {
        // The leader may have sent a newer copy.
        if (this.#follower.hasCopy || this.#follower.isReceiving) return await saved.remove()
        const runId = await loadCopy(machine, saved, replicator.channel.startNumber)
        if (runId !== null) this.#follower.restore(runId)
      } catch (error) {
        log.warn({ reason: messageOf(error) }, 'this node has lost its copy of the cache')
      }
    })
  }

  /** Takes no part in the cache anymore. */
  async stop(): Promise<void> {
    for (const timer of this.#timers) timer.cancel()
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

  /** Resolves with null if the command belongs into the log. */
  propose(command: Uint8Array): Promise<CommandResult | null> {
    return this.#untilLed(() => this.#propose(command))
  }

  /** Resolves when this node's copy has everything that was acknowledged. Resolves with false if the cache is in the replicated state. */
  readBarrier(): Promise<boolean> {
    return this.#untilLed(() => this.#confirm())
  }

  /** Repeats what certainly had no effect because the cache had no leader. */
  async #untilLed<Result>(work: () => Promise<Result>): Promise<Result> {
    const { clock } = this.#deps
    const endMs = clock.monotonicMs() + LEADER_WAIT_MS
    for (;;) {
      try {
        return await work()
      } catch (error) {
        if (!isNoLeader(error) || clock.monotonicMs() >= endMs) throw error
        await delay(clock, POLL_MS)
      }
    }
  }

  async #propose(command: Uint8Array): Promise<CommandResult | null> {
    const { channel } = this.#deps.replicator
    if (channel.leadsSinceMs !== null) return this.#proposeHere(command)
    const address = await this.#addressOfLeader()
    if (address === null) return null
    const epoch = channel.leadershipEpoch
    const answer = await channel.ask(address, { type: 'cache-write', command }, WRITE_MS)
    if (answer?.outcome === 'log') {
      if (channel.leadershipEpoch !== epoch) throw noCacheLeader()
      return null
    }
    const code = answer?.errorCode ?? ''
    if (isErrorCode(code)) throw insiError(code)
    const [found] = answer?.result ? new ResultReader().read(answer.result, true) : []
    if (found === undefined) throw unconfirmedWrite()
    return found[1] as CommandResult
  }

  /** Runs a command if this node leads the cache. */
  async #proposeHere(command: Uint8Array): Promise<CommandResult | null> {
    if (!this.#succession.isStarted) throw noCacheLeader()
    this.#succession.poll()
    if (!this.#succession.isSupported) return null
    const mixed = mixedIn(command)
    // It was applied before the cache moved into memory.
    if (mixed === null && this.#deps.reader.remembers(command)) return null
    if ((command[0] ?? 0) > COMMAND_VERSION) throw insiError('UPGRADE_PENDING')
    if (this.#succession.leader === null || !this.#succession.isWritable) throw noCacheLeader()
    return mixed === null
      ? this.#succession.leader.propose(command)
      : this.#runMixed(this.#succession.leader, mixed, command)
  }

  /** Null if the leader does not support the cache in memory. */
  async #addressOfLeader(): Promise<string | null> {
    const { leaderAddress, leaderCommandVersion } = this.#deps.replicator.channel
    if (leaderAddress === null || leaderCommandVersion === null) throw noCacheLeader()
    if (leaderCommandVersion >= CACHE_VERSION) return leaderAddress
    await this.#succession.leaveMemory()
    return null
  }

  #runMixed(leader: CacheLeader, command: Command, encoded: Uint8Array): Promise<CommandResult> {
    const { clock, machine, reader, replicator } = this.#deps
    const epoch = replicator.channel.leadershipEpoch
    // Another leader may already have changed the entries.
    const isWanted = (): boolean => !leader.isEnded && replicator.channel.leadershipEpoch === epoch
    const direct = directOf(command)
    const isTxn = direct.type === 'txn' || (direct.type === 'guarded' && direct.isAtomic)
    const run = isTxn ? runMixedTxn : runMixedBatch
    const isHolder = direct.type !== 'batch'
    return leader.holding(isHolder ? cacheEntriesUsedBy(direct) : new Set(), async () => {
      // An earlier attempt may have ended while this one waited.
      const isRepeated = reader.remembers(encoded)
      const isFinished = machine.reader.remembers(encoded)
      // The cache forgets idempotency keys sooner than the replicated state, and must reject one before anything has changed.
      const once = isRepeated || isFinished ? null : onceKeyOf(encoded)
      const refusal = once && machine.reader.refusalOfIdempotencyKey(once.entityId, once.idempotencyKey, clock.nowMs())
      if (refusal) return rejected(refusal)
      return run(command, {
        isRepeated,
        tryCached: async (txn) => {
          const tried = await leader.try(txn)
          // A former leader's entries may be outdated.
          await replicator.readBarrier().catch(() => {
            throw noCacheLeader()
          })
          return tried
        },
        changeState: async (part) => (await replicator.propose(encodeCommand(part), isWanted)) as CommandResult,
        changeCache: async (part) => {
          // The entries have not been held since the first attempt, so others may have changed them.
          if (isHolder && isRepeated && !isFinished) throw unconfirmedWrite()
          return this.#finish(leader, part, { isHolder, isDecided: isTxn, isRepeated })
        },
      })
    })
  }

  /** Applies the second part of a command. The first one has been applied, so nothing else but success is certain. */
  async #finish(
    leader: CacheLeader,
    part: Command,
    how: Parameters<CacheLeader['propose']>[1] & { readonly isRepeated: boolean },
  ): Promise<CommandResult> {
    for (let attempt = 1; attempt <= FINISH_ATTEMPTS_MAX; attempt += 1) {
      const result = await leader.propose(encodeCommand(part), how).catch(() => null)
      // The result of a retry may have been forgotten.
      if (result?.ok === true || (how.isRepeated && result?.code === 'IDEMPOTENCY_KEY_EXPIRED')) return result
      // Old data is still being removed to make room.
      if (result?.code !== SEND_AGAIN) break
    }
    throw unconfirmedWrite()
  }

  async #confirm(): Promise<boolean> {
    if (!this.#succession.isStarted) throw noCacheLeader()
    const { channel } = this.#deps.replicator
    if (channel.leadsSinceMs !== null) return this.#confirmHere()
    const address = await this.#addressOfLeader()
    if (address === null) return false
    const epoch = channel.leadershipEpoch
    const answer = await channel.ask(address, { type: 'cache-read' }, ASK_MS)
    // What an earlier leader says may no longer hold.
    if (channel.leadershipEpoch !== epoch) throw noCacheLeader()
    if (answer?.isInMemory === false) {
      await this.#succession.leaveMemory()
      return false
    }
    if (answer === null || answer.point === null) throw noCacheLeader()
    await this.#follower.reach(answer.point)
    return true
  }

  /** Resolves when the leader's copy has everything that was acknowledged. Resolves with false if the cache is in the replicated state. */
  async #confirmHere(): Promise<boolean> {
    if (!this.#succession.isStarted) throw noCacheLeader()
    this.#succession.poll()
    const leader = this.#succession.leader
    if (!this.#succession.isSupported) return false
    if (leader === null) throw noCacheLeader()
    await this.#deps.replicator.readBarrier().catch(() => {
      throw noCacheLeader()
    })
    await leader.settled()
    return true
  }

  #reportUses(): void {
    const { replicator, useOrder } = this.#deps
    const { leaderAddress } = replicator.channel
    const keys = useOrder.takeRead().map((key) => Buffer.from(key, 'latin1'))
    if (leaderAddress === null || keys.length === 0) return
    void replicator.channel.ask(leaderAddress, { type: 'cache-used', keys }, ASK_MS)
  }

  #onApplied(changes: readonly Change[]): void {
    const index = this.#deps.machine.appliedIndex
    const isReplaced = changes.some(({ type }) => type === 'installed')
    if (isReplaced) this.#unsure = []
    this.#unsure.push({ index, changes })
    if (isReplaced) this.#tell(index)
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
  return command !== undefined && placesUsedBy(command).state ? command : null
}

function isNoLeader(error: unknown): boolean {
  return error instanceof InsiError && error.code === 'NO_LEADER'
}
