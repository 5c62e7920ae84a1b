// Runs a job with an idempotency key at most once, whichever nodes send it. The commit of its batch stores its replies as the result of the
// key, and fails if the key already has one. See state/apply/once.ts.
import { must } from '../base/assert.ts'
import { latin1Of } from '../base/latin1.ts'
import { insiError } from '../contract/errors.ts'
import { IDEMPOTENCY_COPIED_BYTES_MAX } from '../contract/limits.ts'
import type { RedisDeps } from '../redis/nodes/deps.ts'
import type { StoreOperation } from '../services/requests/operation-commands.ts'
import { VERSION_OF_0_9 } from '../state/commands/command-codec.ts'
import { FULL_REPLY_BYTES } from './batch-jobs.ts'
import { EMPTY_OUTCOME, failedOutcome, outcomeFormat } from './formats.ts'
import type { Batch, Work } from './formats.ts'
import type { Pending } from './pending-request.ts'

type Deps = Pick<RedisDeps, 'reader' | 'replicator' | 'services'>
type Idempotency = NonNullable<NonNullable<Work['idempotencies']>[number]>

const NO_BYTES = Buffer.alloc(0)

/** Null once all members know idempotent jobs. A leader that does not would ignore the key. */
export const upgradeRefusal = ({ replicator }: Pick<Deps, 'replicator'>): Error | null =>
  replicator.channel.commandVersion >= VERSION_OF_0_9
    ? null
    : insiError(
        'UPGRADE_PENDING',
        'Redis commands accept an Idempotency-Key once the upgrade of the cluster is confirmed. Nothing was changed',
      )

/** For one attempt at a batch. */
export class IdempotentJobs {
  /** For the jobs that it may run. A second job with the same key is left to the next batch, which finds the result of the first. */
  readonly recalled: NonNullable<Batch['recalled']>[number][] = []
  readonly #idempotencies: readonly (Idempotency | null)[]

  constructor(deps: Deps, requests: readonly Pending[], jobCountMax: number) {
    const { tenantId } = must(requests[0], 'a batch has a request').request
    this.#idempotencies = requests
      .flatMap(({ idempotencies, jobCount }) => idempotencies ?? Array.from({ length: jobCount }, () => null))
      .slice(0, jobCountMax)
    const keys = new Set<string>()
    let sizeBytes = 0
    for (const one of this.#idempotencies) {
      if (sizeBytes > FULL_REPLY_BYTES || (one !== null && keys.size === keys.add(latin1Of(one.key)).size)) break
      const outcome = one && recall(deps, tenantId, one)
      this.recalled.push(one && { outcome })
      sizeBytes += outcome?.length ?? 0
    }
  }

  /**
   * For the commit. `outcomes` are those of the first jobs, and `stored` is empty for each that its caller may not store. A job that was refused
   * leaves no result, so it can be repeated.
   */
  resultsOf(outcomes: readonly Buffer[], stored: readonly Buffer[]): StoreOperation[] {
    return outcomes.flatMap((outcome, at) => {
      const idempotency = this.#idempotencies[at]
      if (!idempotency || this.recalled[at]?.outcome !== null) return []
      const { failure, replies } = outcomeFormat.decode(outcome)
      if (failure !== null) return []
      // A retry is neither charged nor audited for what the job has done.
      const isTooLarge = outcome.length > IDEMPOTENCY_COPIED_BYTES_MAX || stored[at]?.length === 0
      const value = isTooLarge ? NO_BYTES : outcomeFormat.encode({ ...EMPTY_OUTCOME, replies })
      return { op: 'receipt', space: 'value', sequence: 0, value, ...idempotency } as const
    })
  }
}

/** Null if the job has to run. */
function recall(deps: Deps, tenantId: number, { fingerprint, key }: Idempotency): Buffer | null {
  const known = deps.reader.recall(tenantId, key)
  if (typeof known !== 'object') {
    const code = deps.reader.refusalOfIdempotencyKey(tenantId, key, deps.services.clock.nowMs())
    const error = code === undefined ? upgradeRefusal(deps) : insiError(code)
    return error && failedOutcome(error)
  }
  if (!fingerprint.equals(known.fingerprint)) return failedOutcome(insiError('IDEMPOTENCY_KEY_REUSED'))
  if (known.result.ok) return must(known.result.value, 'it has the outcome')
  // After IDEMPOTENCY_KEY_EXPIRED, a client that does not know of the earlier request takes a new key.
  return failedOutcome(insiError('REPLY_NOT_REMEMBERED'))
}
