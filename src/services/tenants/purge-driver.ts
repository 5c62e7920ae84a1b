// Removes the data of deleted tenants and of interrupted restores, expired records and events, and old audit records, and finishes
// interrupted creations. Only the leader does this. The remaining work is in the replicated state, so it continues after a change of leader.
import { CLOCK_AHEAD_SAVE_INTERVAL_MS } from '../../base/clock-ahead.ts'
import { messageOf } from '../../base/errors.ts'
import { EXPIRY_POLL_INTERVAL_MS, RESTORE_SILENCE_MS_MAX, TENANTS_PER_PAGE_MAX } from '../../contract/limits.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import { ExpiryRounds } from '../../state/expiry-rounds.ts'
import type { StateMachine } from '../../state/state-machine.ts'
import type { TenantRecord } from '../../state/state-reader.ts'
import type { CommonParts } from '../parts.ts'
import { regularWork } from '../requests/regular-work.ts'
import type { RegularWork } from '../requests/regular-work.ts'
import type { EventRetention } from '../streams/events/retention.ts'
import { finishCreation, isUnfinished } from './creation.ts'

/** How often the leader removes old audit records, and how many at a time. */
export const AUDIT_SWEEP_INTERVAL_MS = 60_000
const AUDIT_RECORDS_PER_SWEEP = 1_000
/** Readers skip expired events, so this only decides how long they stay on the disk. */
export const EVENT_SWEEP_INTERVAL_MS = 60_000
/** What one purge command should delete at most. The writes of all other tenants wait behind it. */
const PURGE_RECORDS_PER_COMMAND = 128
const PURGE_BYTES_PER_COMMAND = 512 * 1024
/** How often the node checks for tenants to purge. */
export const PURGE_POLL_INTERVAL_MS = 500

export class PurgeDriver {
  readonly #deps: CommonParts
  readonly #auditRetainMs: number
  readonly #tasks: readonly RegularWork[]
  /** Deleted tenants that still have data. */
  #deleted: readonly TenantId[] = []
  /** How many records the next purge command deletes. */
  #countMax = 1
  /** There was nothing to do at this index, so there is no need to check again until it changes. */
  #idleAtIndex = -1

  constructor(
    deps: CommonParts & { readonly snapshots: Pick<StateMachine, 'loaded'> },
    { auditRetainMs, retention }: { readonly auditRetainMs: number; readonly retention: EventRetention },
  ) {
    this.#deps = deps
    this.#auditRetainMs = auditRetainMs
    const rounds = new ExpiryRounds(deps.clock, deps.snapshots)
    this.#tasks = [
      leaderTask(deps, {
        name: 'purge of deleted entities',
        intervalMs: PURGE_POLL_INTERVAL_MS,
        isDue: () => this.#deleted.length > 0 || deps.reader.appliedIndex !== this.#idleAtIndex,
        step: () => this.#purgeSome(),
      }),
      leaderTask(deps, {
        name: 'removal of expired records',
        intervalMs: EXPIRY_POLL_INTERVAL_MS,
        isDue: () => this.#expiredTenants().length > 0 || this.#isTimeUnsaved(),
        step: async () => {
          if (this.#isTimeUnsaved()) await deps.proposer.writeBarrier()
          return rounds.run(this.#expiredTenants(), (command) => deps.proposer.submit(command))
        },
      }),
      leaderTask(deps, {
        name: 'removal of expired events',
        intervalMs: EVENT_SWEEP_INTERVAL_MS,
        isDue: () => retention.canSweep && retention.dueTenants().length > 0,
        step: () => retention.sweep(retention.dueTenants()),
      }),
      leaderTask(deps, {
        name: 'removal of old audit records',
        intervalMs: AUDIT_SWEEP_INTERVAL_MS,
        isDue: () => (deps.reader.oldestAuditMs ?? Number.POSITIVE_INFINITY) < this.#auditedSinceMs(),
        step: () => this.#removeOldAudit(),
      }),
    ]
  }

  start(): void {
    for (const task of this.#tasks) task.start()
  }

  /** Resolves when no command is in progress. */
  async stop(): Promise<void> {
    await Promise.all(this.#tasks.map((task) => task.stop()))
  }

  async #purgeSome(): Promise<boolean> {
    const { clock, log, proposer, reader } = this.#deps
    if (this.#deleted.length === 0) await this.#findUnfinished()
    const [tenantId, ...others] = this.#deleted
    if (tenantId === undefined) return true
    const [countMax, beforeBytes] = [this.#countMax, reader.usage(tenantId).diskBytes]
    const result = await proposer.submit({ type: 'entity.purge', timeMs: clock.nowMs(), tenantId, countMax })
    if (result.ok && result.done !== true) {
      this.#countMax = nextCountMax(countMax, beforeBytes - reader.usage(tenantId).diskBytes)
      return false
    }
    this.#countMax = 1
    log.info({ entityId: tenantId }, 'deleted entity purged')
    this.#deleted = others
    return others.length === 0
  }

  /** Finds deleted tenants, ends abandoned restores, and finishes creations. */
  async #findUnfinished(): Promise<void> {
    const { reader } = this.#deps
    const index = reader.appliedIndex
    const unfinished: TenantRecord[] = []
    for (let offset = 0, isLast = false; !isLast; offset += TENANTS_PER_PAGE_MAX) {
      const page = reader.listTenants(offset, TENANTS_PER_PAGE_MAX)
      unfinished.push(...page.filter((one) => one.status !== 'active' || isUnfinished(one)))
      isLast = page.length < TENANTS_PER_PAGE_MAX
    }
    if (unfinished.length === 0) this.#idleAtIndex = index
    this.#deleted = unfinished.filter(({ status }) => status === 'deleting').map(({ tenantId }) => tenantId)
    for (const tenant of unfinished) {
      // Only an active tenant has a key.
      const key = reader.key(tenant.keyUuid)
      if (tenant.status === 'restoring') await this.#endSilentRestore(tenant)
      else if (key !== undefined) await finishCreation(this.#deps, tenant.tenantId, key)
    }
  }

  /** The node that restores the tenant may have died. */
  async #endSilentRestore({ createdAtMs, tenantId }: TenantRecord): Promise<void> {
    const { clock, log, proposer } = this.#deps
    const timeMs = clock.nowMs()
    if (timeMs < createdAtMs + RESTORE_SILENCE_MS_MAX) return
    await proposer.submit({ type: 'restore.end', timeMs, tenantId, ending: { type: 'discard' } })
    log.warn({ entityId: tenantId }, 'the restore of an entity was interrupted, so its data will be removed')
  }

  /** Whether a command is due that only saves the cluster's time. Without it, a restart of an idle cluster would extend all TTLs. */
  #isTimeUnsaved(): boolean {
    const { reader, replicator } = this.#deps
    if (replicator.clockAheadMs === 0) return false
    const nextPollMs = (replicator.clusterTimeMs ?? 0) + EXPIRY_POLL_INTERVAL_MS
    return nextPollMs - reader.timeIn('value') > CLOCK_AHEAD_SAVE_INTERVAL_MS
  }

  #expiredTenants(): TenantId[] {
    const { clock, reader } = this.#deps
    return reader.expiredTenants(clock.nowMs())
  }

  async #removeOldAudit(): Promise<boolean> {
    const { clock, proposer } = this.#deps
    const limits = { beforeMs: this.#auditedSinceMs(), countMax: AUDIT_RECORDS_PER_SWEEP }
    const result = await proposer.apply({ type: 'audit.sweep', timeMs: clock.nowMs(), ...limits })
    return result.done === true
  }

  /** By the state's time, because a new leader's own clock may be wrong. */
  #auditedSinceMs(): number {
    return this.#deps.reader.timeMs - this.#auditRetainMs
  }
}

/** A purge command cannot limit its size in bytes, so the next records are assumed to be as large as the last ones. */
function nextCountMax(lastCount: number, lastBytes: number): number {
  const fittingCount = Math.floor((lastCount * PURGE_BYTES_PER_COMMAND) / Math.max(1, lastBytes))
  return Math.max(1, Math.min(fittingCount, 2 * lastCount, PURGE_RECORDS_PER_COMMAND))
}

interface LeaderTaskOptions {
  /** The task's name in log messages. */
  readonly name: string
  readonly intervalMs: number
  readonly isDue: () => boolean
  /** Does a limited amount of work. Resolves with true if nothing is left. */
  readonly step: () => Promise<boolean>
}

/** Work that only the leader does. Each round begins when there is something to do. */
function leaderTask(
  { clock, log, replicator }: CommonParts,
  { intervalMs, isDue, name, step }: LeaderTaskOptions,
): RegularWork {
  let isStopping = false
  const mayContinue = (): boolean => !isStopping && replicator.channel.leadership.leader === 'self'
  const run = async (): Promise<void> => {
    try {
      while (mayContinue() && !(await step()));
    } catch (error) {
      // This can be a leader change, overload or an unknown outcome. The next round checks the state again.
      log.info({ reason: messageOf(error) }, `${name} interrupted`)
    }
  }
  const { start, stop } = regularWork(clock, intervalMs, () => (mayContinue() && isDue() ? run() : undefined))
  return {
    start,
    stop: () => {
      isStopping = true
      return stop()
    },
  }
}
