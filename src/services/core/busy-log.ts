// Lets work that cannot be told to come back later wait for a log that is busy, but not for one that is stuck.
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { InsiError, limitNameOf } from '../../base/errors.ts'
import { WAITING_MS_MAX } from '../../contract/limits.ts'
import type { Replicator } from '../../peers/replicator.ts'
import type { StateReader } from '../../state/state-reader.ts'

const POLL_MS = 50

/** Whether load alone can cause this error. The work has then changed nothing. */
export function mayBeLoad(error: unknown): error is InsiError {
  const limit = limitNameOf(error)
  return (
    error instanceof InsiError &&
    (error.code === 'READ_TIMEOUT' || limit === 'pendingWrites' || limit === 'pendingCacheWrites')
  )
}

/** Resolves with true once this node has applied more entries, if load explains the error. The work can then be tried again. */
export async function waitedForLog(
  {
    clock,
    reader,
    replicator,
  }: { readonly clock: Clock; readonly reader: StateReader; readonly replicator: Replicator },
  error: unknown,
): Promise<boolean> {
  if (!mayBeLoad(error)) return false
  const { appliedIndex, clusterCommitIndex, diskRoom } = replicator.status()
  if (diskRoom === 'full' || (error.code === 'READ_TIMEOUT' && clusterCommitIndex <= appliedIndex)) return false
  const cacheRevision = () => limitNameOf(error) === 'pendingCacheWrites' && reader.revisionIn('cache')
  const before = cacheRevision()
  for (const endMs = clock.monotonicMs() + WAITING_MS_MAX; clock.monotonicMs() < endMs;) {
    await delay(clock, POLL_MS)
    const status = replicator.status()
    // Without a leader, the next attempt waits for one.
    if (status.leader === null || status.appliedIndex > appliedIndex || cacheRevision() !== before) return true
  }
  return false
}
