// Lets work that cannot be told to come back later wait for a log that is busy, but not for one that is stuck.
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { InsiError, limitNameOf } from '../../base/errors.ts'
import { WAITING_MS_MAX } from '../../contract/limits.ts'
import type { Replicator } from '../../peers/replicator.ts'
import type { StateReader } from '../../state/state-reader.ts'

/** Thousands of refused requests must not come back after every commit. */
const PAUSE_MS = 50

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
  const isOfCache = limitNameOf(error) === 'pendingCacheWrites'
  const cacheRevision = () => isOfCache && reader.revisionIn('cache')
  const before = cacheRevision()
  const { channel } = replicator
  const endMs = clock.monotonicMs() + WAITING_MS_MAX
  // Without a leader, the next attempt waits for one.
  const hasMoved = (): boolean =>
    channel.leadership.leader === 'none' || reader.revisionIn('value') > appliedIndex || cacheRevision() !== before
  await delay(clock, PAUSE_MS)
  return channel.waits.until(hasMoved, endMs)
}
