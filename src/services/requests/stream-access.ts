// Checks again that the caller of a stream or a Redis connection still has access. Its API key may have been deleted since it was
// authenticated.
import type { Clock } from '../../base/clock.ts'
import { STREAM_ENDS } from '../../contract/stream-ends.ts'
import type { StreamEnd } from '../../contract/stream-ends.ts'
import type { StateReader } from '../../state/state-reader.ts'
import type { Caller } from './caller.ts'

/** Why a stream of the caller must not start, or null if it may. Its API key may have been deleted since it was authenticated. */
export function refusalOfStream(reader: StateReader, caller: Caller): StreamEnd | null {
  const { account, tenantId, kind, presentedKeyUuid } = caller
  if (kind === 'root') return null
  if (account?.hasEnded === true) return STREAM_ENDS.accountRemoved
  const key = reader.usableKey(presentedKeyUuid)
  if (key === undefined) return STREAM_ENDS.keyDeleted
  // A restore gives the tenant a new ID, and its keys then refer to that ID.
  return key.tenantId === tenantId ? null : STREAM_ENDS.restored
}

/** Whether the caller's key was deleted or has expired since the caller was authenticated. */
export function hasLostAccess(reader: StateReader, clock: Clock, caller: Caller): boolean {
  const isOver = caller.endsAtMs !== null && caller.endsAtMs <= clock.monotonicMs()
  return isOver || refusalOfStream(reader, caller) !== null
}
