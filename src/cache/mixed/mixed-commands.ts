// Runs the commands that use both the cache and the replicated state, on the primary. The log decides, and a hold makes the cache follow:
//
//   entries are held ── the hold is in all in-sync copies ── the other part goes through the log ── entries change, and the hold ends
import { must } from '../../base/assert.ts'
import { delay } from '../../base/clock.ts'
import { InsiError } from '../../base/errors.ts'
import { latin1Of } from '../../base/latin1.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { READ_BYTES_PER_REQUEST_MAX } from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import { refusalOfHead } from '../../state/collection-records.ts'
import { FINGERPRINT_BYTES, encodeCommand, onceKeyOf } from '../../state/commands/command-codec.ts'
import { cacheEntriesUsedBy, isRead } from '../../state/commands/command-needs.ts'
import { LOCKED, SEND_AGAIN, accepted, directOf, operationsIn, rejected } from '../../state/commands/commands.ts'
import type { BatchCommand, Command, CommandResult, OnceCommand, TenantId } from '../../state/commands/commands.ts'
import type { CacheState } from '../cache-state.ts'
import type { TrackedWrite } from '../forwarded-writes.ts'
import type { CacheParts } from '../parts.ts'
import { noPrimary, unconfirmedWrite } from '../replication/primary.ts'
import type { CachePrimary } from '../replication/primary.ts'
import { StoredCache } from '../stored-cache.ts'
import { earlierResultOf } from './earlier-attempts.ts'
import { applyDecided, dropHold, finishHold, resumeHold } from './finish-hold.ts'
import { holdIdOf, randomHoldId } from './hold-ids.ts'
import { holdPayload } from './hold.ts'
import { isAtomic, runMixedBatch, runMixedTxn } from './mixed-txn.ts'
import type { Endings, TxnSteps } from './mixed-txn.ts'

const RETRY_MS = 50
const REJECTIONS_MAX = 10_000

type MixedDeps = CacheParts<'clock' | 'log' | 'random' | 'reader' | 'replicator'> &
  Pick<CacheState, 'gate' | 'machine' | 'storedCache'>

/** The hold of one command. */
interface Holding {
  /** Null until it is proposed. */
  id: Buffer | null
  /** For the hold and the receipt of a write that can be sent again. */
  receiptId: Buffer | null
  /** The time at which its entries change. Null until it has looked at them. */
  timeMs: number | null
}

export class MixedCommands {
  readonly #deps: MixedDeps
  /** Of repeated writes, by their ID. A rejection can leave no receipt, and an earlier attempt can still arrive. */
  readonly #rejections = new RecentMap<string, CommandResult>(REJECTIONS_MAX)
  /** Ends when a write no longer has a hold. */
  readonly #running = new Map<Promise<void>, TenantId>()
  readonly #paused = new Set<TenantId>()

  constructor(deps: MixedDeps) {
    this.#deps = deps
  }

  /** Finishes the holds that a new primary has found in its copy. Call this before it serves. */
  async resumeAll(primary: CachePrimary, ids: readonly string[]): Promise<void> {
    await Promise.all(ids.map((id) => this.#resume(primary, Buffer.from(id, 'latin1'))))
  }

  /** Runs `work` while the tenant has no holds. */
  async without<Result>(tenantId: TenantId, work: () => Promise<Result>): Promise<Result> {
    this.#paused.add(tenantId)
    try {
      await Promise.all([...this.#running].flatMap(([ended, owner]) => (owner === tenantId ? [ended] : [])))
      return await work()
    } finally {
      this.#paused.delete(tenantId)
    }
  }

  #isLocked({ tenantId }: BatchCommand, space: Space): boolean {
    return this.#paused.has(tenantId) || this.#deps.reader.locksIn(space).phaseOf(tenantId) !== 'free'
  }

  /** Runs a write that is never sent again. */
  async run(primary: CachePrimary, command: Command, encoded: Uint8Array): Promise<CommandResult> {
    const result = await this.#held(primary, command, (holding) => this.#write(primary, command, encoded, holding))
    // The cluster's time has jumped since the hold got its ID. The client has no key that could be to blame.
    return isUntimely(result) && onceKeyOf(encoded) === null ? rejected(SEND_AGAIN) : result
  }

  /** Runs a write unless an earlier attempt has. `forgotten` if that is no longer known. Attempts hold the same entries, so they take turns. */
  runOnce(primary: CachePrimary, command: Command, write: TrackedWrite): Promise<CommandResult | 'forgotten'> {
    const { afterIndex, isRepeated } = write
    const { reader, replicator } = this.#deps
    const id = holdIdOf(write, command.timeMs)
    // The client's idempotency key does the same job, and reads can run again.
    const needsReceipt = onceKeyOf(write.command) === null && operationsIn(directOf(command))?.every(isRead) === false
    return this.#held(primary, command, async (holding) => {
      const rejection = this.#rejections.get(latin1Of(id))
      if (rejection !== undefined) return rejection
      if (isRepeated) await this.#writeBarrier(primary).catch(() => Promise.reject(noPrimary()))
      const look = async (part: Command) => (await replicator.propose(encodeCommand(part))) as CommandResult
      const earlier = needsReceipt
        ? await earlierResultOf(command, id, { afterIndex, look, primary, reader })
        : undefined
      if (needsReceipt) holding.receiptId = id
      const result = earlier ?? (await this.#write(primary, command, write.command, holding))
      if (result === 'forgotten' || result.ok) return result
      // These say nothing about earlier attempts.
      const isVague = isUntimely(result) || result.code === 'ENTITY_NOT_FOUND' || result.code === 'ENTITY_RESTORED'
      if (isVague && (isRepeated || earlier !== undefined)) return 'forgotten'
      // The sender did not know the cluster's time. It starts again with a new name.
      if (isUntimely(result) && needsReceipt) throw noPrimary()
      if (isRepeated) this.#rejections.set(latin1Of(id), result)
      return result
    })
  }

  /** Runs `write` while the entries of the command are held. A batch that only reads does not need it. */
  #held<Outcome>(
    primary: CachePrimary,
    command: Command,
    write: (holding: Holding) => Promise<Outcome>,
  ): Promise<Outcome | CommandResult> {
    const direct = directOf(command)
    if (direct.type === 'batch' && direct.commands.every(({ type }) => type === 'kv.get'))
      return this.#read(primary, direct)
    const answer = Promise.withResolvers<Outcome>()
    const work = async (): Promise<void> => {
      const holding: Holding = { id: null, receiptId: null, timeMs: null }
      const isDecided = await write(holding).then(
        (result) => (answer.resolve(result), true),
        (error: unknown) => (answer.reject(error), false),
      )
      // The entries stay held until it is certain what the log has decided.
      const { id } = holding
      const isEnded = isDecided && (id === null || (await this.#drop(primary, id)))
      if (!isEnded) await this.#resume(primary, id)
    }
    const ended = primary.holding(cacheEntriesUsedBy(direct), work).catch(answer.reject)
    this.#running.set(ended, (direct as BatchCommand).tenantId)
    void ended.then(() => this.#running.delete(ended))
    return answer.promise
  }

  async #write(primary: CachePrimary, command: Command, encoded: Uint8Array, holding: Holding): Promise<CommandResult> {
    const { clock, machine, reader, replicator } = this.#deps
    const epoch = replicator.channel.leadership.epoch
    // Another primary may already have changed the entries.
    const isWanted = (): boolean => !primary.isEnded && replicator.channel.leadership.epoch === epoch
    const direct = directOf(command)
    if (this.#isLocked(direct as BatchCommand, 'cache')) return LOCKED
    const isTxn = isAtomic(direct)
    // An earlier attempt may have ended while this one waited.
    const isRepeated = reader.remembers(encoded)
    const isFinished = machine.reader.remembers(encoded)
    // The cache forgets idempotency keys sooner than the replicated state, and must reject one before anything has changed.
    const once = isRepeated || isFinished ? null : onceKeyOf(encoded)
    const refusal = once && machine.reader.refusalOfIdempotencyKey(once.tenantId, once.idempotencyKey, clock.nowMs())
    if (refusal) return rejected(refusal)
    const changeState = async (part: Command) =>
      (await replicator.propose(encodeCommand(part), isWanted)) as CommandResult
    const steps: TxnSteps = {
      isRepeated,
      tryCached: async (txn) => {
        const tried = await primary.try(txn)
        holding.timeMs = tried.timeMs
        // A former primary's entries may be outdated.
        await this.#confirmLeadership()
        return tried
      },
      look: changeState,
      decide: async (part, endings) => {
        const logged = isRepeated ? part : await this.#hold(primary, part, endings, holding)
        return logged === null ? rejected(SEND_AGAIN) : changeState(logged)
      },
      changeCache: async (part) => {
        // The cache has been lost or has forgotten the result since the first attempt, so others may have changed the entries.
        if (direct.type !== 'batch' && isRepeated && !isFinished) throw unconfirmedWrite()
        const { id } = holding
        const changed =
          id === null ? applyDecided(primary, part, isTxn) : finishHold(primary, id, endingOf(part, holding))
        const result = await changed.catch(() => null)
        // The result of a retry may have been forgotten.
        if (result?.ok === true || (isRepeated && result?.code === 'IDEMPOTENCY_KEY_EXPIRED')) return result
        throw unconfirmedWrite()
      },
    }
    return (isTxn ? runMixedTxn : runMixedBatch)(command, steps)
  }

  /** Stores the hold in all in-sync copies. Resolves with the command for the log, which leaves the receipt of the hold. Null if it must start again. */
  async #hold(primary: CachePrimary, part: Command, endings: Endings, holding: Holding): Promise<Command | null> {
    const { clock, machine, random } = this.#deps
    const operations = [endings.ifTrue, endings.ifFalse].flatMap((one) => operationsIn(directOf(one)) ?? [])
    const { receiptId } = holding
    const isOnlyRead = operations.every(isRead)
    // What a write has read is only kept if it can be sent again.
    const needsHold = receiptId === null ? !isOnlyRead : operations.length > 0
    if (!needsHold) return receiptId === null ? part : withReceipt(part, receiptId).command
    holding.timeMs ??= Math.max(clock.nowMs(), machine.reader.timeMs)
    const id = receiptId ?? randomHoldId(random, clock.nowMs())
    const { command, receipt } = withReceipt(part, id)
    // Readers only have to wait for changes.
    const keys = (isOnlyRead ? [] : [endings.ifTrue, endings.ifFalse]).flatMap((one) => [
      ...cacheEntriesUsedBy(directOf(one)),
    ])
    const hold = holdPayload.encode({
      keys: keys.map((key) => Buffer.from(key, 'latin1')),
      receipt,
      ifTrue: encodeCommand(endingOf(endings.ifTrue, holding)),
      ifFalse: encodeCommand(endingOf(endings.ifFalse, holding)),
    })
    holding.id = id
    await applyDecided(primary, { type: 'hold.begin', timeMs: 0, id, hold }, true).catch(() => {
      throw noPrimary()
    })
    // Readers only wait from now on. An entry that one of them has seen expire must not come back.
    return machine.expiresBetween(keys, holding.timeMs, clock.nowMs()) ? null : command
  }

  /** Resolves with false if that may have failed. */
  async #drop(primary: CachePrimary, id: Buffer): Promise<boolean> {
    if (!this.#deps.machine.holds.has(id.toString('latin1'))) return true
    return dropHold(primary, id).then(
      () => true,
      () => false,
    )
  }

  /** Resolves when the log has decided and the hold has ended, if there is one, or when the primary has ended. Never rejects. */
  async #resume(primary: CachePrimary, id: Buffer | null): Promise<void> {
    const { clock, machine } = this.#deps
    while (!primary.isEnded) {
      try {
        await this.#writeBarrier(primary)
        const hold = id && machine.holds.get(id.toString('latin1'))
        if (!id || !hold) return
        return await resumeHold(primary, this.#deps, id, hold, machine.isOverwritten(id, hold))
      } catch {
        await delay(clock, RETRY_MS)
      }
    }
  }

  #writeBarrier(primary: CachePrimary): Promise<void> {
    return new StoredCache(this.#deps).writeBarrier(() => !primary.isEnded)
  }

  /** Reads values and cache entries at a moment when no write is half done. The caller's key is checked elsewhere. */
  async #read(primary: CachePrimary, batch: BatchCommand): Promise<CommandResult> {
    const keys = cacheEntriesUsedBy(batch)
    await this.#confirmLeadership()
    if (primary.isCurrent([...keys])) return this.#readNow(batch)
    return primary.holding(keys, async () => {
      await primary.settled()
      return this.#readNow(batch)
    })
  }

  #readNow(batch: BatchCommand): CommandResult {
    if (this.#isLocked(batch, 'value') || this.#isLocked(batch, 'cache')) return LOCKED
    const { commands, tenantId } = batch
    const { clock, reader } = this.#deps
    const nowMs = clock.nowMs()
    let readBytes = 0
    const results = commands.map((one) => {
      if (!('key' in one) || readBytes >= READ_BYTES_PER_REQUEST_MAX) return rejected('TOO_MUCH_STORED_DATA')
      try {
        const { collection, value } = reader.get(one.space, tenantId, one.key, nowMs) ?? {}
        if (collection !== undefined) return rejected(refusalOfHead(collection))
        readBytes += value?.length ?? 0
        return accepted(reader.revisionIn(one.space), value && { value })
      } catch (error) {
        if (error instanceof InsiError && error.code === 'VALUE_LOST') return rejected('VALUE_LOST')
        throw error
      }
    })
    return accepted(reader.appliedIndex, { results })
  }

  async #confirmLeadership(): Promise<void> {
    await this.#deps.replicator.readBarrier().catch(() => {
      throw noPrimary()
    })
  }
}

const isUntimely = (result: CommandResult): boolean =>
  !result.ok && (result.code === 'IDEMPOTENCY_KEY_EXPIRED' || result.code === 'IDEMPOTENCY_KEY_TOO_NEW')

/** The log has checked the caller's key. If it is deleted afterward, the write is still finished. */
function endingOf(command: Command, { timeMs }: Holding): Command {
  return { ...(command.type === 'key.act' ? command.command : command), timeMs: must(timeMs, 'a hold has a time') }
}

/** Makes the replicated state remember the result of a command. Without an idempotency key of the client, it uses `id`. */
function withReceipt(command: Command, id: Buffer): { readonly command: Command; readonly receipt: OnceCommand } {
  const inner = command.type === 'key.act' ? command.command : command
  if (inner.type === 'once') return { command, receipt: inner }
  const { tenantId } = directOf(inner) as BatchCommand
  const own = { tenantId, idempotencyKey: id, fingerprint: Buffer.alloc(FINGERPRINT_BYTES) }
  const receipt = { type: 'once', timeMs: command.timeMs, ...own, command: inner } as const
  return { command: command.type === 'key.act' ? { ...command, command: receipt } : receipt, receipt }
}
