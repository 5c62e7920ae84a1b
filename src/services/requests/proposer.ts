// Submits commands for services: encodes them, replicates them, and converts rejections to catalog errors.
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { LimitError } from '../../base/errors.ts'
import { currentTrace } from '../../base/request-trace.ts'
import { insiError } from '../../contract/errors.ts'
import { CLAIM_WAIT_MS_MAX, LARGE_COMMAND_WAIT_MS_MAX } from '../../contract/limits.ts'
import type { Replicator } from '../../peers/replicator.ts'
import { BASE_COMMAND_VERSION, encodeCommand } from '../../state/commands/command-codec.ts'
import { machinesUsedBy } from '../../state/commands/command-needs.ts'
import { SEND_AGAIN, directOf, writeBarrierAt } from '../../state/commands/commands.ts'
import type {
  AuditedCommand,
  Command,
  CommandResult,
  DirectCommand,
  RejectionCode,
} from '../../state/commands/commands.ts'
import type { StateReader } from '../../state/state-reader.ts'
import { HalfApplied } from '../../state/tables/lock-table.ts'
import { waitedForLog } from './backpressure.ts'
import type { Caller, QueueSlot } from './caller.ts'
import { once } from './idempotency.ts'
import type { LockWaits } from './lock-waits.ts'
import { KEY_DELETED } from './read-gate.ts'

export type AppliedResult = Extract<CommandResult, { readonly ok: true }>

/** Enough to remove 400,000 expired records or old cache entries. */
const ATTEMPTS_MAX = 100
/** A write whose keys are claimed is sent again after a pause, which grows up to this. See state/claims.ts. */
export const CLAIM_PAUSE_MS_MAX = 32
/** The pause after a write has met a lock that this node may not have applied yet. */
export const LOCKED_PAUSE_MS = 10

function auditedIn(command: Command): AuditedCommand | undefined {
  if (command.type === 'audited') return command
  return 'command' in command ? auditedIn(command.command) : undefined
}

function withoutAudit(command: Command): Command {
  if (command.type === 'audited') return command.command
  return 'command' in command ? ({ ...command, command: withoutAudit(command.command) } as Command) : command
}

async function withoutPlace(ticket: QueueSlot | undefined, wait: Promise<void>): Promise<void> {
  ticket?.leave()
  await wait
  await ticket?.rejoin()
}

interface ProposerDeps {
  readonly clock: Clock
  readonly replicator: Replicator
  readonly reader: StateReader
  readonly locks: LockWaits
  /** Applies commands to the cache in memory. Resolves with null if they belong into the log. */
  readonly cacheGroup: Readonly<
    Record<'propose' | 'proposeHere', (command: Uint8Array) => Promise<CommandResult | null>>
  >
}

export class Proposer {
  readonly #deps: ProposerDeps

  constructor(deps: ProposerDeps) {
    this.#deps = deps
  }

  /** Resolves with the result of applying `command`. See Replicator.propose() for the errors and `isWanted`. */
  async submit(command: Command, isWanted?: () => boolean, ticket?: QueueSlot): Promise<CommandResult> {
    const trace = currentTrace()
    trace?.enter('write')
    let waitedMs = 0
    let lockedSinceMs: number | undefined
    for (let attempt = 1; attempt <= ATTEMPTS_MAX;) {
      const result = await (isWanted ? this.#replicateWhile(command, isWanted) : this.#replicate(command))
      if (result.ok || result.code !== SEND_AGAIN) {
        trace?.enter('answer')
        return result
      }
      if (result.details?.['locked'] !== undefined)
        await withoutPlace(ticket, this.#waitForLock(command, (lockedSinceMs ??= this.#deps.clock.monotonicMs())))
      else if (result.details?.['claimed'] === undefined) attempt += 1
      else if (waitedMs >= CLAIM_WAIT_MS_MAX)
        throw new LimitError('claimWait', 'OVERLOADED', 'Scripts have kept these keys for too long')
      else {
        const pauseMs = Math.min(1 + waitedMs, CLAIM_PAUSE_MS_MAX)
        waitedMs += pauseMs
        // Most claims end sooner than a wait in a queue.
        await withoutPlace(pauseMs < CLAIM_PAUSE_MS_MAX ? undefined : ticket, delay(this.#deps.clock, pauseMs))
      }
    }
    throw insiError('OVERLOADED', 'Old data is still being removed to make space for this write')
  }

  async #waitForLock(command: Command, sinceMs: number): Promise<void> {
    const { clock, locks } = this.#deps
    const [direct, { cache, state }] = [directOf(command), machinesUsedBy(command)]
    if (!('tenantId' in direct) || clock.monotonicMs() - sinceMs > LARGE_COMMAND_WAIT_MS_MAX) throw new HalfApplied()
    await delay(clock, LOCKED_PAUSE_MS)
    await locks.untilFree(direct.tenantId, cache && state ? ['value', 'cache'] : [cache ? 'cache' : 'value'])
  }

  /** For the commits of the executor, whose clients must not be refused. */
  async #replicateWhile(command: Command, isWanted: () => boolean): Promise<CommandResult> {
    for (;;) {
      try {
        return await this.#replicate(command, isWanted)
      } catch (error) {
        if (!(await waitedForLog(this.#deps, error))) throw error
        if (!isWanted()) throw insiError('NO_LEADER')
      }
    }
  }

  async #replicate(command: Command, isWanted?: () => boolean): Promise<CommandResult> {
    const { cacheGroup, replicator } = this.#deps
    if (!machinesUsedBy(command).cache)
      return (await replicator.propose(this.#encode(command), isWanted)) as CommandResult
    const audited = auditedIn(command)
    // The audit log is not part of the cache.
    const encoded = this.#encode(audited === undefined ? command : withoutAudit(command))
    if (isWanted?.() === false) throw insiError('NO_LEADER')
    const result = await (isWanted === undefined ? cacheGroup.propose(encoded) : cacheGroup.proposeHere(encoded))
    if (result === null) return (await replicator.propose(encodeCommand(command), isWanted)) as CommandResult
    // The first step of a deletion is enough.
    const isNoted = audited === undefined || !result.ok || (result.removedCount ?? 0) === 0 || audited.continues !== 0
    if (isNoted) return result
    const { tenantId, note, timeMs } = audited
    await replicator.propose(encodeCommand({ type: 'audit.note', timeMs, tenantId, note })).catch(() => {
      // The entries are gone, so no other error would be true.
      throw insiError('OUTCOME_UNKNOWN')
    })
    return result
  }

  /** The leader would refuse a command that is too new as well, but that delays the other writes of this node. */
  #encode(command: Command): Buffer {
    const encoded = encodeCommand(command)
    const version = encoded.readUInt8()
    if (version <= BASE_COMMAND_VERSION || version <= this.#deps.replicator.channel.commandVersion) return encoded
    throw insiError('UPGRADE_PENDING')
  }

  /**
   * Like submit(), but on behalf of a caller. The command is rejected with ENTITY_NOT_FOUND if the caller's key is deleted or expires
   * before it is applied. Rejects with AUTHENTICATION_FAILED if the caller's signed token has expired, for example during an upload. If the
   * request has an idempotency key, the command is applied only once.
   */
  async submitFor(caller: Caller, command: DirectCommand, isWanted?: () => boolean): Promise<CommandResult> {
    if (caller.kind === 'root') return await this.submit(once(caller, command), isWanted, caller.ticket)
    const isExpired = caller.endsAtMs !== null && caller.endsAtMs <= this.#deps.clock.monotonicMs()
    if (isExpired || caller.account?.hasEnded === true) throw insiError('AUTHENTICATION_FAILED')
    const { otherKeyUuids, presentedKeyUuid: keyUuid } = caller
    const act = { type: 'key.act', timeMs: command.timeMs, keyUuid, command: once(caller, command) } as const
    return await this.submit(otherKeyUuids === undefined ? act : { ...act, otherKeyUuids }, isWanted, caller.ticket)
  }

  /** Like submitFor(), but throws rejections as an InsiError with their code and details. */
  async applyFor(caller: Caller, command: DirectCommand): Promise<AppliedResult> {
    const result = await this.submitFor(caller, command)
    if (result.ok) return result
    throw rejectionError(result.code, result.details)
  }

  /** See writeBarrierAt(). Resolves with false if it was refused. */
  async writeBarrier(isWanted?: () => boolean): Promise<boolean> {
    return (await this.submit(writeBarrierAt(this.#deps.clock.nowMs()), isWanted)).ok
  }

  /** Like submit(), but throws rejections as an InsiError with their code and details. */
  async apply(command: Command): Promise<AppliedResult> {
    const result = await this.submit(command)
    if (!result.ok) throw insiError(result.code, undefined, result.details)
    return result
  }
}

/** Converts a rejection to an error. If the tenant does not exist, it must have been deleted since the caller was authenticated. */
export function rejectionError(code: RejectionCode, details?: Readonly<Record<string, number>>): Error {
  if (code === 'ENTITY_NOT_FOUND') return insiError('AUTHENTICATION_FAILED', KEY_DELETED)
  if (code === 'IDEMPOTENCY_KEY_EXPIRED' && details?.['applied'] === 1) return insiError('REPLY_NOT_REMEMBERED')
  return insiError(code, undefined, details)
}

/** The same for a command about the tenant of an API key that an administrator has named. */
export function rejectionErrorForTarget(code: RejectionCode, details?: Readonly<Record<string, number>>): Error {
  return code === 'ENTITY_NOT_FOUND' ? insiError('API_KEY_NOT_FOUND') : rejectionError(code, details)
}
