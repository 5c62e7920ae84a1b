// A request to the executor that has no answer yet.
import type { ServiceRequestOf } from '../peers/service-messages.ts'
import { VERSION_OF_0_9 } from '../state/commands/command-codec.ts'
import type { CommandReport } from './command-reports.ts'
import type { Pool, SignedTokenTime, Work } from './formats.ts'
import type { RequestState } from './request-state.ts'

export type JobsRequest = Omit<ServiceRequestOf<'jobs'>, 'type'>

export interface JobsAnswer {
  /** Those of the first jobs. The others have not run. */
  readonly outcomes: readonly Uint8Array[]
  /** The others should be sent one by one, because one of them has made a batch fail. */
  readonly isAlone: boolean
  /** In `reportsFormat`. Null if there are none. */
  readonly reports: Uint8Array | null
}

export interface Pending extends Work {
  readonly request: JobsRequest
  /** It has no receipt, and does not need the leader. */
  readonly isLocal: boolean
  /** Of its sender. Null for this node. */
  readonly address: string | null
  readonly seed: number
  /** Only for a signed token. */
  readonly time: SignedTokenTime | undefined
  readonly done: PromiseWithResolvers<JobsAnswer | 'forgotten'>
  /** Null once it has its answer. */
  state: RequestState | null
  /** Of its latest attempt. */
  reports: readonly CommandReport[] | undefined
  /** How long the commands in its queue have run since it arrived, including its own. */
  queueRunningMs: number
}

/** They are of the same tenant. The state of the first one applies to all. */
export type Batch = readonly [Pending, ...Pending[]]

/** Values and the cache do not wait for each other, and callers that may write do not wait for the others. */
export const poolOf = ({ isReader, request }: Pending): Pool => `${request.space}-${isReader ? 'readers' : 'writers'}`

/** The slow jobs of tokens each have their own time. */
export const canShare = ({ state, time }: Pending): boolean => state?.shares === 'batch' && time?.isBrief !== false

/** Whether `one` could join a batch like that of `first`. `commandVersion` is the newest that the log takes. */
export const sharesBatchWith = (first: Pending, one: Pending, commandVersion: number): boolean =>
  canShare(one) &&
  one.isLocal === first.isLocal &&
  one.isOfSignedToken === first.isOfSignedToken &&
  one.request.term === first.request.term &&
  (one.request.keyUuid === first.request.keyUuid || commandVersion >= VERSION_OF_0_9)
