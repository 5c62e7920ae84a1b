// Removes the expired fields of hashes. Only the executor can change trees, so the leader sends it a job for each hash that the state's index
// names. Each tenant is swept separately, so that one with a backlog or a lock delays no other.
import type { Timer } from '../base/clock.ts'
import { asError } from '../base/errors.ts'
import { latin1Of } from '../base/latin1.ts'
import { RecentMap } from '../base/recent-map.ts'
import { EXPIRY_POLL_INTERVAL_MS } from '../contract/limits.ts'
import type { RedisDeps } from '../redis/nodes/deps.ts'
import { isUnavailable } from '../redis/protocol/errors.ts'
import type { Caller } from '../services/requests/caller.ts'
import type { TenantId } from '../state/commands/commands.ts'
import { databaseOfKey, nameOf } from '../state/database-keys.ts'
import type { DueHash, StateReader } from '../state/state-reader.ts'
import { UNWANTED } from './formats.ts'
import type { JobSender } from './sending/job-sender.ts'

const HASHES_AT_ONCE_MAX = 128
/** A hash whose job has failed, for example because it has lost a page, waits twice as long each time. */
const [PAUSE_MS_FIRST, PAUSE_MS_MAX] = [1_000, 600_000]
const PAUSED_BYTES_MAX = 4 * 1024 * 1024
const PAUSE_BYTES = 128
const NO_BYTES = Buffer.alloc(0)
/** The reply to a job that has removed fields. */
const SOME = /^:[1-9]/

type SweeperDeps = Pick<RedisDeps, 'clock' | 'reader' | 'replicator' | 'services'>

export class FieldSweeper {
  readonly #deps: SweeperDeps
  readonly #jobs: JobSender
  readonly #timer: Timer
  /** The tenants that are being swept, in the replicated state and in the cache in memory. */
  readonly #busy = { state: new Set<TenantId>(), cache: new Set<TenantId>() }
  /** By the marker of the hash. */
  readonly #pauses = new RecentMap<string, { readonly ms: number; readonly untilMs: number }>(
    PAUSED_BYTES_MAX,
    ({ length }) => PAUSE_BYTES + length,
  )
  #isStopped = false

  constructor(deps: SweeperDeps, jobs: JobSender) {
    this.#deps = deps
    this.#jobs = jobs
    this.#timer = deps.clock.every(EXPIRY_POLL_INTERVAL_MS, () => this.#look(), { unref: true })
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
  }

  readonly #isWanted = (): boolean => !this.#isStopped && this.#deps.replicator.channel.leadership.leader === 'self'

  #look(): void {
    const { reader, services } = this.#deps
    if (!this.#isWanted()) return
    this.#begin(reader, this.#busy.state)
    if (reader.isCacheInMemory && services.cacheGroup.isLeading) this.#begin(reader.cache, this.#busy.cache)
  }

  #begin(source: StateReader, busy: Set<TenantId>): void {
    const { reader, services } = this.#deps
    for (const tenantId of source.tenantsWithExpiredFields(services.clock.nowMs())) {
      if (busy.has(tenantId) || reader.tenant(tenantId)?.status !== 'active') continue
      busy.add(tenantId)
      // A snapshot can close the store. What is left stays in the index.
      void this.#sweep(source, tenantId)
        .catch(() => {})
        .finally(() => busy.delete(tenantId))
    }
  }

  /** Goes through all due hashes before it returns to one, so that a large or damaged one delays no other. */
  async #sweep(source: StateReader, tenantId: TenantId): Promise<void> {
    for (let hasRemoved = true; hasRemoved;) {
      hasRemoved = false
      const nowMs = this.#deps.services.clock.nowMs()
      for (let after: Buffer | undefined; this.#isWanted();) {
        const due = await source.dueHashes({ tenantId, after: after ?? null, limit: HASHES_AT_ONCE_MAX }, nowMs)
        if (due.length === 0) break
        const results = await Promise.all(due.map((one) => this.#removeSome(tenantId, one)))
        hasRemoved ||= results.includes(true)
        after = due.at(-1)?.marker
      }
    }
  }

  async #removeSome(tenantId: TenantId, { key, marker, space }: DueHash): Promise<boolean> {
    const { clock } = this.#deps
    const id = latin1Of(marker)
    const pause = this.#pauses.get(id)
    if (pause !== undefined && clock.monotonicMs() < pause.untilMs) return false
    const caller: Caller = {
      kind: 'root',
      tenantId,
      keyUuid: '',
      presentedKeyUuid: '',
      scope: '',
      grants: [],
      endsAtMs: null,
    }
    const commands = [{ args: [NO_BYTES, Buffer.from(space), Buffer.from(nameOf(key))], text: null }]
    const job = { grants: [], version: 2, number: databaseOfKey(space, key).number, watched: [], commands }
    const outcome = await this.#jobs
      .run({ caller, job, hints: [{ space, key }], connectionId: 0, isWanted: this.#isWanted })
      .catch(asError)
    const reply = outcome instanceof Error ? '' : String(outcome.replies?.[0])
    if (reply.startsWith(':')) this.#pauses.delete(id)
    else if (outcome !== UNWANTED && !isUnavailable(outcome)) {
      const ms = pause === undefined ? PAUSE_MS_FIRST : Math.min(2 * pause.ms, PAUSE_MS_MAX)
      this.#pauses.set(id, { ms, untilMs: clock.monotonicMs() + ms })
    }
    return SOME.test(reply)
  }
}
