// What a command does to the data, and how its results become a reply.
import { insiError } from '../../contract/errors.ts'
import type { StoreOperation } from '../../services/requests/operation-commands.ts'
import type { AppliedResult } from '../../services/requests/proposer.ts'
import type { CommandResult, Compare, FoundRecord, Space } from '../../state/commands/commands.ts'
import type { Update } from '../../state/commands/update-codec.ts'
import type { Database } from '../../state/database-keys.ts'
import type { KeyEvent } from '../../state/key-events.ts'
import { Refusal } from '../protocol/errors.ts'
import type { Replies } from '../protocol/reply-writer.ts'
import type { Transaction } from '../session/transaction.ts'

/** What commands depend on besides their arguments. */
interface Surroundings {
  /** By the number of a database. */
  readonly spaceOf: (number: number) => Space
  readonly nowMs: () => number
  /** How far `nowMs` and stored times are ahead of the times that clients send and get. */
  readonly clockAheadMs: number
  readonly valueBytesMax: number
  /** For cache entries without a TTL. 0 means that they never expire. */
  readonly cacheTtlMs: number
  /** Whether other nodes have acknowledged writes too. */
  readonly hasReplicas: () => boolean
  /** How many messages the subscribers of this node receive for an event on a topic. */
  readonly receiverCount: (topic: string) => number
}

export interface PlanContext extends Surroundings, Database {
  /** The client cannot tell replies from messages. */
  readonly isSubscriber?: boolean
  /** For keys without a TTL in this database. */
  readonly standardTtlMs: number
}

export function planContextOf(number: number, surroundings: Surroundings): PlanContext {
  const { cacheTtlMs, clockAheadMs, hasReplicas, nowMs, receiverCount, spaceOf, valueBytesMax } = surroundings
  const space = spaceOf(number)
  const standardTtlMs = space === 'cache' ? cacheTtlMs : 0
  return {
    cacheTtlMs,
    clockAheadMs,
    hasReplicas,
    nowMs,
    receiverCount,
    spaceOf,
    valueBytesMax,
    number,
    space,
    standardTtlMs,
  }
}

/** The database that COPY or MOVE names. */
export function targetOf(number: number, { space, spaceOf }: PlanContext): Database {
  if (spaceOf(number) === space) return { space, number }
  throw new Refusal('ERR keys cannot be copied or moved between a cache and a durable database')
}

/** What all plans consist of. */
export type PlannedOperation = Extract<
  StoreOperation,
  { readonly op: 'copy' | 'count' | 'publish' | 'replace' | 'setnx' | 'update' }
>

export interface CommandPlan {
  readonly operations: readonly PlannedOperation[]
  /** `results` are those of the operations. */
  readonly reply: (out: Replies, results: readonly CommandResult[]) => void
}

export type UpdateOperation = Extract<StoreOperation, { readonly op: 'update' }> & {
  /** Instead of those that follow from the change. Only for the executor. */
  readonly events?: readonly KeyEvent[]
  /** Of a string in pieces or a long one, the result only has these bytes. */
  readonly rangeIn?: (sizeBytes: number) => readonly [start: number, end: number]
}

// All operations share these, because one command can have thousands.
const NO_CONDITIONS: Update['conditions'] = []
const NO_CHANGE: Update['change'] = { type: 'none' }
const SAME_EXPIRY: Update['expiry'] = { type: 'keep', ms: 0 }

/** Reads a record and, with `more`, changes it. */
export function updateOf(
  key: Buffer,
  { space, valueBytesMax }: Pick<PlanContext, 'space' | 'valueBytesMax'>,
  more: Partial<Update> = {},
): UpdateOperation {
  const { change = NO_CHANGE, conditions = NO_CONDITIONS, expiry = SAME_EXPIRY, withValue = false } = more
  return { op: 'update', space, key, conditions, change, expiry, withValue, valueBytesMax }
}

/** Whether the operation only reads. */
export function isRead(operation: StoreOperation): operation is UpdateOperation {
  return operation.op === 'update' && operation.change.type === 'none' && operation.expiry.type === 'keep'
}

/** The state machine does not know the standard TTL, which a key needs if this operation creates it. */
export const mayCreateWithoutTtl = (operation: PlannedOperation): boolean =>
  operation.op === 'update' && operation.expiry.type === 'keep' && 'value' in operation.change

/** Throws the error of a rejected operation. */
export function applied(result: CommandResult | undefined): AppliedResult {
  if (result?.ok === true) return result
  throw result === undefined ? new Error('an operation has no result') : insiError(result.code)
}

/** The record that the operation found. Undefined if there was none. */
export function foundRecord(result: CommandResult | undefined): FoundRecord | undefined {
  return applied(result).record
}

/** The reply to TYPE. */
export function typeOf(result: CommandResult | undefined): string {
  const record = foundRecord(result)
  return record === undefined ? 'none' : (record.type ?? 'string')
}

/** The comparison that is true while a key has this revision. That of a missing key is 0. */
export function compareOf({ key, revision, space }: Transaction['watched'][number]): Compare {
  return revision === 0 ? { type: 'missing', space, key } : { type: 'revision', space, key, revision }
}

/** Whether all conditions were true. */
export const replySuccess: CommandPlan['reply'] = (out, [result]) =>
  out.integer(Number(applied(result).succeeded === true))
