// Regular maintenance of API keys: each node reports which were used, and the leader deletes expired ones and keeps the token secret
// encrypted with the current instance secret.
import { messageOf } from '../../base/errors.ts'
import { EXPIRY_POLL_INTERVAL_MS } from '../../contract/limits.ts'
import { useTimeOf } from '../../state/apply/api-keys.ts'
import type { KeyRecord } from '../../state/state-reader.ts'
import type { Parts } from '../parts.ts'
import { regularWork } from '../requests/regular-work.ts'
import type { RegularWork } from '../requests/regular-work.ts'
import { inBatches } from './key-batches.ts'
import type { TokenSecret } from './token-secret.ts'

export const KEY_USE_REPORT_INTERVAL_MS = 60_000
/** Maximum number of keys to report or delete at a time. */
const KEYS_PER_ROUND_MAX = 1_000

interface ApiKeyKeeperDeps extends Parts<'clock' | 'log' | 'reader' | 'replicator' | 'proposer'> {
  readonly secret: TokenSecret
}

export class ApiKeyKeeper {
  readonly #deps: ApiKeyKeeperDeps
  /** Keys used since the last report that are not yet recorded as used in the current period. */
  readonly #used = new Set<string>()
  /** Start of the current period. */
  #periodMs: number
  /** Whether the log says that the instance secret does not match the data. */
  #hasWarned = false
  readonly #work: readonly RegularWork[]

  constructor(deps: ApiKeyKeeperDeps) {
    this.#deps = deps
    const { clock, log } = deps
    const onFailure = (error: unknown): void => log.info({ reason: messageOf(error) }, 'could not update keys yet')
    this.#work = [
      regularWork(clock, KEY_USE_REPORT_INTERVAL_MS, () => this.#reportUses().catch(onFailure)),
      regularWork(clock, EXPIRY_POLL_INTERVAL_MS, () => this.#lead().catch(onFailure)),
    ]
    this.#periodMs = useTimeOf(deps.clock.nowMs())
  }

  /** Call this for every request. */
  noteUse({ keyUuid, lastUsedAtMs }: KeyRecord): void {
    if (lastUsedAtMs < this.#periodMs) this.#used.add(keyUuid)
  }

  start(): void {
    for (const work of this.#work) work.start()
  }

  /** Resolves when no command is in progress. */
  async stop(): Promise<void> {
    await Promise.all(this.#work.map((work) => work.stop()))
  }

  async #reportUses(): Promise<void> {
    const { clock, proposer } = this.#deps
    this.#periodMs = useTimeOf(clock.nowMs())
    for (let leftCount = this.#used.size; leftCount > 0; leftCount -= KEYS_PER_ROUND_MAX) {
      const keyUuids = this.#used.values().take(KEYS_PER_ROUND_MAX).toArray()
      await proposer.submit({ type: 'keys.used', timeMs: clock.nowMs(), keyUuids })
      for (const keyUuid of keyUuids) this.#used.delete(keyUuid)
    }
  }

  async #lead(): Promise<void> {
    const { clock, log, proposer, reader, replicator, secret } = this.#deps
    if (replicator.channel.leadership.leader !== 'self') return
    // A new leader uses its own clock until it knows the cluster's time, so only the state's time counts.
    if (reader.expiredKeys(clock.nowMs(), 1).length > 0) await proposer.writeBarrier()
    await inBatches(reader.expiredKeys(reader.timeMs, KEYS_PER_ROUND_MAX), ({ tenantId, keyUuid }) =>
      proposer.submit({ type: 'key.delete', timeMs: clock.nowMs(), tenantId, keyUuid }),
    )
    if ((await secret.reseal()) || this.#hasWarned) return
    this.#hasWarned = true
    log.warn(
      {},
      'the data was last used with a different instanceSecret. API keys still work, but tokens signed with them are rejected, and root ' +
        'can no longer see existing keys. To prevent this, set previousInstanceSecret to the former secret and restart the nodes before ' +
        'anyone lists or creates keys',
    )
  }
}
