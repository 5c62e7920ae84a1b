// Decides what becomes of a request after a batch. It either gets its answer, or runs again in a new state. `size`, `shares` and `spaces`
// only move forward.
//
//   size:    ordinary --no room--> large --no room--> huge        without a lock, ordinary --no room--> huge
//   shares:  batch --failed--> request --failed--> nothing --failed--> the job's own error
//   spaces:  its own --needs both--> both
//
//   turn:    none --no turn--> wanted --(waits outside of the queue)--> held        no room --> none
//                     \--the turn is taken, and the sender has another job stream--> answered without outcomes
//
// After `not-run`, `conflict` and `half-applied`, it runs again as it is. A brief job of a signed token never grows: without room, it is
// answered without outcomes too. See signed-token-throttle.ts.
import { assert } from '../base/assert.ts'
import { InsiError } from '../base/errors.ts'
import { BOTH_SPACES } from '../contract/limits.ts'
import type { Space } from '../contract/limits.ts'
import { NoRoom, isUnavailable } from '../redis/protocol/errors.ts'
import { ENTRY_LIMITS } from './batch-limits.ts'
import type { JobSize } from './batch-limits.ts'
import { failedOutcome } from './formats.ts'
import type { Work } from './formats.ts'

export interface RequestState {
  /** Of its first job. */
  readonly size: JobSize
  /** What its first job shares a commit with: other requests, the jobs of its own request, or nothing. */
  readonly shares: 'batch' | 'request' | 'nothing'
  /** Those in which no other batch of the tenant may run meanwhile. Without any, it reads a snapshot. */
  readonly spaces: readonly Space[]
  /** Only a job that is not ordinary needs one. */
  readonly turn: 'none' | 'wanted' | 'held'
}

/** How a batch has ended for one of its requests. */
export type Ending =
  /** Now, or in an earlier attempt. `outcomes` are those of its first jobs. */
  | { readonly type: 'committed'; readonly outcomes: readonly Uint8Array[] }
  /** It is no longer known whether an earlier attempt was committed. */
  | { readonly type: 'forgotten' }
  /** Its first job may not run. */
  | { readonly type: 'refused'; readonly error: InsiError }
  /** Other requests have filled the batch. */
  | { readonly type: 'not-run' }
  | { readonly type: 'conflict' }
  | { readonly type: 'no-room' }
  | { readonly type: 'needs-both-spaces' }
  /** It has read keys while an earlier leader's large commit was being applied. */
  | { readonly type: 'half-applied' }
  /** Its job is not ordinary, and no earlier attempt has been committed. */
  | { readonly type: 'no-turn'; readonly isTaken: boolean }
  /** `isShared`: the batch had other requests, which may be to blame. */
  | { readonly type: 'failed'; readonly error: unknown; readonly isShared: boolean }

export type Step =
  | { readonly type: 'answer'; readonly outcomes: readonly Uint8Array[] }
  | { readonly type: 'forget' }
  | { readonly type: 'reject'; readonly error: unknown }
  | { readonly type: 'again'; readonly state: RequestState }

type Facts = Pick<Work, 'auditOrigin' | 'canStepAside' | 'isOfSignedToken' | 'jobCount' | 'parcelBytes' | 'parcelId'>

const STEP_ASIDE: Step = { type: 'answer', outcomes: [] }

export const isBrief = ({ canStepAside, isOfSignedToken }: Facts): boolean => isOfSignedToken && canStepAside

export function firstState(work: Facts, spaces: readonly Space[]): RequestState {
  // The audit records of a flush must not be written again because of another request.
  const state = {
    size: 'ordinary',
    shares: work.auditOrigin === '' ? 'batch' : 'request',
    spaces,
    turn: 'none',
  } as const
  return work.parcelId === 0 ? state : grown(work, state)
}

export function nextStep(work: Facts, state: RequestState, ending: Ending): Step {
  switch (ending.type) {
    case 'committed':
      return { type: 'answer', outcomes: ending.outcomes }
    case 'forgotten':
      return { type: 'forget' }
    case 'refused':
      return { type: 'answer', outcomes: [failedOutcome(ending.error)] }
    case 'not-run':
    case 'conflict':
    case 'half-applied':
      return { type: 'again', state }
    case 'no-room':
      return withHigherLimits(work, state)
    case 'needs-both-spaces':
      return { type: 'again', state: { ...state, spaces: BOTH_SPACES } }
    case 'no-turn':
      assert(state.size !== 'ordinary' && state.turn === 'none', 'only a large job without a turn asks for one')
      if (isBrief(work) || (ending.isTaken && work.canStepAside)) return STEP_ASIDE
      return { type: 'again', state: { ...state, turn: 'wanted' } }
    case 'failed':
      return afterFailure(work, state, ending)
  }
}

/** Only the job that is to blame fails, for example the one that exceeds a quota. To find it, each request runs alone, then each job. */
function afterFailure(
  work: Facts,
  state: RequestState,
  { error, isShared }: Extract<Ending, { type: 'failed' }>,
): Step {
  // The log refuses a commit of several API keys while it does not know the release of a member.
  const isTooNew = isShared && error instanceof InsiError && error.code === 'UPGRADE_PENDING'
  if (isUnavailable(error) && !isTooNew) return { type: 'reject', error }
  const isOrdinary = state.size === 'ordinary'
  if (isOrdinary && isShared) return { type: 'again', state: { ...state, shares: 'request' } }
  if (isOrdinary && state.shares !== 'nothing' && work.jobCount > 1)
    return { type: 'again', state: { ...state, shares: 'nothing' } }
  if (isOrdinary && needsRoom(error)) return withHigherLimits(work, state)
  return { type: 'answer', outcomes: [failedOutcome(error)] }
}

const withHigherLimits = (work: Facts, state: RequestState): Step =>
  isBrief(work) ? STEP_ASIDE : { type: 'again', state: grown(work, state) }

/** Without a lock, a large job would hardly have higher limits than an ordinary one. */
function grown({ parcelBytes }: Facts, { shares, size, spaces }: RequestState): RequestState {
  assert(size !== 'huge', 'a huge job without room fails')
  const isLarge = size === 'ordinary' && spaces.length > 0 && parcelBytes < ENTRY_LIMITS.memoryBytesMax / 2
  return { size: isLarge ? 'large' : 'huge', shares: shares === 'batch' ? 'request' : shares, spaces, turn: 'none' }
}

const needsRoom = (error: unknown): boolean =>
  error instanceof NoRoom ||
  (error instanceof InsiError && (error.code === 'BODY_TOO_LARGE' || error.code === 'TOO_MUCH_STORED_DATA'))
