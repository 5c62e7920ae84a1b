// Turns the operations that callers request into commands. Used by the services for single operations, and by batch and txn.
import { must } from '../../base/assert.ts'
import type { Clock } from '../../base/clock.ts'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import type { ParsedVariant } from '../../contract/parsed-input.ts'
import type { OPERATIONS } from '../../contract/transaction-routes.ts'
import type { OperationCommand, ReceiptCommand, Space } from '../../state/commands/commands.ts'
import type { Copy, Patch, Put, Update } from '../../state/commands/update-codec.ts'
import type { Caller } from './caller.ts'

export type ParsedOperation = ParsedVariant<typeof OPERATIONS>

/** Operations that only other protocols than HTTP have. */
export type StoreOperation =
  | ParsedOperation
  /** Like set, but it also replaces a collection. */
  | ({ readonly op: 'replace'; readonly space: Space } & RequestOf<'setnx'>)
  /** Adds to a number that is written as Redis writes them. */
  | { readonly op: 'count'; readonly space: Space; readonly key: Buffer; readonly delta: bigint }
  | ({ readonly op: 'update'; readonly space: Space; readonly key: Buffer } & Update)
  | ({ readonly op: 'copy'; readonly space: Space; readonly key: Buffer } & Copy)
  | ({ readonly op: 'put'; readonly space: Space; readonly key: Buffer } & Put)
  | ({ readonly op: 'patch'; readonly space: Space; readonly key: Buffer } & Patch)
  | { readonly op: 'notice'; readonly space: Space; readonly key: Buffer; readonly event: string }
  | ({ readonly op: 'receipt' } & Pick<ReceiptCommand, 'fingerprint' | 'key' | 'sequence' | 'space' | 'value'>)

/** Parameters of operation `Op`. */
export type RequestOf<Op extends ParsedOperation['op']> = Omit<
  Extract<ParsedOperation, { readonly op: Op }>,
  'op' | 'space'
>

export interface OperationOptions {
  /** Default TTL by space. 0 means no expiration. */
  readonly standardTtlMs: Readonly<Record<Space, number>>
  /** At the memory limit, evict cache entries instead of rejecting the write. */
  readonly evict: boolean
  readonly retainMs: number
  readonly retainSizeBytes: number
}

/** Turns an operation of a caller into a command. Throws VALUE_TOO_LARGE if it exceeds a limit of the caller's rules. */
export type TranslateOperation = (caller: Caller, operation: StoreOperation) => OperationCommand

const keptTtlOf = ({ keepTtl }: RequestOf<'set' | 'cas'>) => (keepTtl ? ({ keepsTtl: true } as const) : undefined)

export function createCommandOf(
  clock: Clock,
  { evict, retainMs, retainSizeBytes, standardTtlMs }: OperationOptions,
  requireSize: (caller: Caller, operation: StoreOperation) => void,
): TranslateOperation {
  return (caller, operation) => {
    requireSize(caller, operation)
    const { tenantId } = caller
    const timeMs = clock.nowMs()
    if (operation.op === 'publish') {
      const { data, topic } = operation
      return { type: 'event.publish', timeMs, tenantId, topic, data, retainMs, retainSizeBytes }
    }
    const { key, space } = operation
    // The most frequent operation is built without spreading, which takes ten times as long.
    if (operation.op === 'replace' || operation.op === 'set') {
      const { value } = operation
      const ttlMs = operation.ttlMs ?? standardTtlMs[space]
      const command: OperationCommand =
        space === 'cache' && evict
          ? { type: 'kv.set', timeMs, space, tenantId, key, evict, value, ttlMs }
          : { type: 'kv.set', timeMs, space, tenantId, key, value, ttlMs }
      return operation.op === 'set' ? Object.assign(command, { isStrict: true }, keptTtlOf(operation)) : command
    }
    const target = { timeMs, space, tenantId, key }
    const writeTarget = space === 'cache' && evict ? { ...target, evict } : target
    switch (operation.op) {
      case 'get':
      case 'delete':
        return { type: `kv.${operation.op}`, ...target }
      case 'update': {
        const { change, conditions, expiry, withValue } = operation
        const valueBytesMax = Math.min(operation.valueBytesMax, PEER_VALUE_SIZE_BYTES_MAX)
        return { type: 'kv.update', ...writeTarget, change, conditions, expiry, valueBytesMax, withValue }
      }
      case 'copy': {
        const { isMove, isNew, target: copied } = operation
        return { type: 'kv.copy', ...writeTarget, target: copied, isMove, isNew }
      }
      case 'put': {
        const { expiresAtMs, isCollection, isFree, keepsPages, value } = operation
        const put = {
          type: 'kv.put',
          timeMs,
          space,
          tenantId,
          key,
          value,
          expiresAtMs,
          isCollection,
          keepsPages,
          isFree,
        } as const
        return writeTarget === target ? put : { ...put, evict }
      }
      case 'patch': {
        const { expiresAtMs, isFree, ranges, sizeBytes } = operation
        return { type: 'kv.patch', ...writeTarget, sizeBytes, ranges, expiresAtMs, isFree }
      }
      case 'notice':
        return { type: 'kv.notice', ...target, event: operation.event }
      case 'receipt': {
        const { fingerprint, sequence, value } = operation
        return { type: 'kv.receipt', ...target, sequence, value, ...(fingerprint && { fingerprint }) }
      }
      case 'count': {
        const { delta } = operation
        return { type: 'kv.bump', ...writeTarget, ttlMs: standardTtlMs[space], delta, min: null, isStrict: true }
      }
      case 'expire':
        return { type: 'kv.expire', ...target, ttlMs: operation.ttlMs ?? 0 }
      case 'bump':
        return {
          type: 'kv.bump',
          ...writeTarget,
          ttlMs: operation.ttlMs ?? standardTtlMs[space],
          delta: operation.value,
          min: operation.min === false ? null : operation.min,
        }
      case 'cas': {
        const { newValue, oldValue, revision } = operation
        const command = {
          ...writeTarget,
          ...keptTtlOf(operation),
          newValue,
          ttlMs: operation.ttlMs ?? standardTtlMs[space],
        }
        return oldValue === null
          ? { type: 'kv.cas-revision', ...command, revision: must(revision, 'cas has either a value or a revision') }
          : { type: 'kv.cas', ...command, oldValue }
      }
      default:
        return {
          type: 'kv.setnx',
          ...writeTarget,
          value: operation.value,
          ttlMs: operation.ttlMs ?? standardTtlMs[space],
        }
    }
  }
}
