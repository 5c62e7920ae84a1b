// The commands that change the state, and their results. They are encoded by command-codec.ts. A command contains everything that is needed
// to apply it, including times, IDs, TTLs and limits. Applying it never depends on a clock, random numbers or the configuration.
import type { Space } from '../../contract/limits.ts'
import type { CollectionType } from '../../contract/collection-types.ts'
import type { DescribedCommand } from './command-kinds.ts'
import type { Copy, Patch, Put, Update } from './update-codec.ts'

export type { TenantLimits } from './tenant-codec.ts'

/** `value` is the durable store and `cache` the cache. Both are replicated, but have different quotas and default TTLs. */
export type { Space }

/** Short internal ID of a tenant. All of its keys start with it. ROOT_TENANT_ID is root's own data scope. */
export type TenantId = number
export const ROOT_TENANT_ID: TenantId = 0

interface Timed {
  /**
   * The cluster's time in milliseconds since the epoch. See cluster-time.ts. The leader overwrites the value set by the proposer. The
   * state's time is the newest time it has seen.
   */
  readonly timeMs: number
}

interface KeyCommand extends Timed {
  readonly space: Space
  readonly tenantId: TenantId
  readonly key: Uint8Array
}

/** A command that writes a value and may therefore need space. */
interface WriteCommand extends KeyCommand {
  /** For the cache: at the memory limit, evict the entries written least recently instead of rejecting the write. */
  readonly evict?: boolean
}

/** A write that can replace a value. */
export interface ReplacingCommand extends WriteCommand {
  /** An existing key keeps its expiration, and `ttlMs` is only for a new one. */
  readonly keepsTtl?: true
}

/** Stores a value. kv.setnx is rejected with KEY_EXISTS if the key exists. `ttlMs` counts from the time of the command. 0 means no expiration. */
interface SetCommand<Type> extends WriteCommand {
  readonly type: Type
  readonly value: Uint8Array
  readonly ttlMs: number
  /** Rejected with WRONG_TYPE instead of replacing a collection. */
  readonly isStrict?: true
}

/** Replaces the value if it equals `oldValue`. Rejected with CAS_MISMATCH or CAS_KEY_MISSING. */
export interface CasCommand extends ReplacingCommand {
  readonly type: 'kv.cas'
  readonly oldValue: Uint8Array
  readonly newValue: Uint8Array
  readonly ttlMs: number
}

/** Replaces the value if its revision is `revision`. 0 means that the key must not exist. Rejected with REVISION_MISMATCH {current}. */
export interface CasRevisionCommand extends ReplacingCommand {
  readonly type: 'kv.cas-revision'
  readonly revision: number
  readonly newValue: Uint8Array
  readonly ttlMs: number
}

/** Sets the TTL of a key, or removes it if it is 0. The key gets a new revision. Rejected with KEY_NOT_FOUND. */
export interface ExpireCommand extends KeyCommand {
  readonly type: 'kv.expire'
  readonly ttlMs: number
}

/**
 * Adds `delta` to a decimal 64-bit integer. A missing key counts as 0. The result is the new number as text, and at least `min` unless it
 * is null.
 */
export interface BumpCommand extends WriteCommand {
  readonly type: 'kv.bump'
  /** For a new key. An existing one keeps its TTL. */
  readonly ttlMs: number
  readonly delta: bigint
  readonly min: bigint | null
  /** Rejects a stored number with leading zeros or a plus sign. Only without `min`. */
  readonly isStrict?: true
}

/** Like a bump by a negative `delta`, whose `min` is 0 unless the number is already negative. */
interface DecrementCommand extends WriteCommand, Pick<BumpCommand, 'delta' | 'ttlMs'> {
  readonly type: 'kv.decrement'
}

/**
 * Remembers the replies to a request of a node, in the place of those to its earlier requests with the same `key`, which is like an
 * idempotency key. Rejected with KEY_EXISTS unless `sequence` is greater than theirs. Only in an atomic `guarded`.
 */
export interface ReceiptCommand extends KeyCommand {
  readonly type: 'kv.receipt'
  readonly sequence: number
  readonly value: Uint8Array
  /** With this, `key` is a client's idempotency key, and must be new. `sequence` is 0. An empty `value` was too large to be remembered. */
  readonly fingerprint?: Uint8Array
}

/** Reports what a script or a command of the executor has done to a key, and changes nothing. */
export interface NoticeCommand extends KeyCommand {
  readonly type: 'kv.notice'
  readonly event: string
}

/** Reads a value within a batch or txn. The result has it as text if the key exists. */
interface GetCommand extends KeyCommand {
  readonly type: 'kv.get'
}

/** Deletes a key. Succeeds even if it does not exist. */
interface DeleteCommand extends KeyCommand {
  readonly type: 'kv.delete'
}

/**
 * Reads a record and, if all conditions hold, changes it. The result has the `record` as it was before, and `succeeded`, which is false if
 * a condition did not hold. If the new expiration is in the past, the record is deleted. Rejected with VALUE_TOO_LARGE, or with
 * NOT_AN_INTEGER if a number is added to something else.
 */
export interface UpdateCommand extends WriteCommand, Update {
  readonly type: 'kv.update'
}

/**
 * Copies a record with its expiration to the key `target`. `isMove` deletes the original. The result has `succeeded`, which is false if the
 * original does not exist, or if `isNew` and the target exists.
 */
export interface CopyCommand extends WriteCommand, Copy {
  readonly type: 'kv.copy'
}

/** Stores what the executor has computed, in an atomic `guarded` that compares the records which it has read. */
export interface PutCommand extends WriteCommand, Put {
  readonly type: 'kv.put'
}

/** The same for the changed parts of a string. */
export interface PatchCommand extends WriteCommand, Patch {
  readonly type: 'kv.patch'
}

/**
 * Publishes an event and stores it for subscribers that resume. It is kept until it is older than `retainMs` or newer events take up more
 * than `retainSizeBytes`. The result has its `eventId`. Rejected with EVENTS_LIMIT_EXCEEDED {current, limit}.
 */
export interface EventPublishCommand extends Timed {
  readonly type: 'event.publish'
  readonly tenantId: TenantId
  readonly topic: string
  /** JSON text. */
  readonly data: Uint8Array
  readonly retainMs: number
  readonly retainSizeBytes: number
}

/** The operations allowed in txn and batch. Their `tenantId` and `timeMs` are those of the containing command. */
export type OperationCommand = KvCommand | EventPublishCommand

/** A condition in a txn about one key. */
export type Compare = { readonly space: Space; readonly key: Uint8Array } & (
  | { readonly type: 'value'; readonly value: Uint8Array }
  | { readonly type: 'exists' }
  | { readonly type: 'missing' }
  /** The key exists with this revision. */
  | { readonly type: 'revision'; readonly revision: number }
  /** The key's number is less or greater than `bound`. It is read as in a bump, and rejected in the same way. */
  | { readonly type: 'less' | 'greater'; readonly bound: bigint }
)

/**
 * Runs `then` if all comparisons are true, otherwise `else`. Atomic. The result has `succeeded` and the `results` of the operations. If an
 * operation is rejected, the txn is rejected with its code and details, and details.operation is its position in the branch.
 */
export interface TxnCommand extends Timed {
  readonly type: 'txn'
  readonly tenantId: TenantId
  /** Each list has at most TXN_OPERATIONS_MAX items. */
  readonly compare: readonly Compare[]
  readonly then: readonly OperationCommand[]
  readonly else: readonly OperationCommand[]
}

/** Runs each command independently. The result has the `results` of all commands in order. At most BATCH_COMMANDS_MAX. */
export interface BatchCommand extends Timed {
  readonly type: 'batch'
  readonly tenantId: TenantId
  readonly commands: readonly OperationCommand[]
}

/**
 * Runs the commands if all comparisons are true. The result has `succeeded` and the `results`. With `isAtomic`, a rejected command undoes
 * the others, and the result is its rejection, as in a txn. Otherwise, the others still run, as in a batch. Never evicts a cache entry that
 * a comparison or command uses.
 */
export interface GuardedCommand extends Timed {
  readonly type: 'guarded'
  readonly tenantId: TenantId
  /** Each list has at most GUARDED_COMMANDS_MAX items. */
  readonly compare: readonly Compare[]
  readonly commands: readonly OperationCommand[]
  readonly isAtomic: boolean
}

/**
 * Runs a command on behalf of a key. Rejected with ENTITY_NOT_FOUND if the key has been deleted or has expired by the time the command is
 * applied, and with ENTITY_RESTORED if its tenant has been replaced with a restored one.
 */
export interface KeyActCommand extends Timed {
  readonly type: 'key.act'
  readonly keyUuid: string
  /** For a batch of the executor that several keys share. Each is checked in the same way. Never empty. */
  readonly otherKeyUuids?: readonly string[]
  readonly command: DirectCommand | AuditedCommand | OnceCommand
}

/**
 * Runs a command unless a request with the same idempotency key has already run it. In that case, returns the first result and changes
 * nothing. See once.ts for the rejections.
 */
export interface OnceCommand extends Timed {
  readonly type: 'once'
  /** The tenant that sent the request. The keys of different tenants are independent. */
  readonly tenantId: TenantId
  /** The 16 bytes of a UUID version 7, which begin with its creation time. */
  readonly idempotencyKey: Uint8Array
  /** 16 bytes that identify the request's content. */
  readonly fingerprint: Uint8Array
  readonly command: DirectCommand | AuditedCommand
}

/** Runs a command, and adds a record to the audit log if it changes anything. */
export interface AuditedCommand extends Timed {
  readonly type: 'audited'
  /** The tenant that has acted. The record counts toward its share of the audit log. */
  readonly tenantId: TenantId
  /** JSON text that describes who did what. At most 65,535 bytes. See services/requests/audit-note.ts. */
  readonly note: Uint8Array
  /** For later steps of a bulk deletion, the log index of the first step, whose record counts all keys. Otherwise 0. */
  readonly continues: number
  readonly command: DirectCommand
}

/** The commands for a single key. */
export type KvCommand =
  | (SetCommand<'kv.set'> & ReplacingCommand)
  | SetCommand<'kv.setnx'>
  | CasCommand
  | CasRevisionCommand
  | BumpCommand
  | DecrementCommand
  | GetCommand
  | DeleteCommand
  | ExpireCommand
  | UpdateCommand
  | CopyCommand
  | PutCommand
  | PatchCommand
  | ReceiptCommand
  | NoticeCommand

export type Command = DirectCommand | AuditedCommand | KeyActCommand | OnceCommand

/** The command that does the work, without the commands that contain it. */
export function directOf(command: Command): DirectCommand {
  return 'command' in command ? directOf(command.command) : command
}

/** Whether a command turns uploaded content into a blob. */
export function isBlobPut(command: Command): command is CommandOf<'blob.put' | 'blob.put-headers'> {
  return command.type === 'blob.put' || command.type === 'blob.put-headers'
}

/** The operations in a txn, batch or guarded. Undefined for all other commands. */
export function operationsIn(command: Command): readonly OperationCommand[] | undefined {
  if (command.type === 'txn') return [...command.then, ...command.else]
  return 'commands' in command ? command.commands : undefined
}

/** The comparisons of a txn or guarded. */
export function comparesIn(command: Command): readonly Compare[] {
  return 'compare' in command ? command.compare : []
}

/** Commands that can be nested in another command. Their `timeMs` is that of the containing command. */
export type DirectCommand = OperationCommand | TxnCommand | BatchCommand | GuardedCommand | DescribedCommand

export type CommandOf<Type extends Command['type']> = Extract<Command, { readonly type: Type }>

/**
 * The command has not been carried out, and its sender submits it again: there was too much to remove or evict for one log entry, or the
 * cache has moved. All releases do that for this code, so its text cannot change.
 */
export const SEND_AGAIN = 'EXPIRED_DATA_LEFT'

/**
 * A command that only advances the state's time. Once it has been applied, every command that its node proposed before has been applied or
 * never will be.
 */
export function writeBarrierAt(timeMs: number): Command {
  return { type: 'expiry.sweep', timeMs, tenantId: ROOT_TENANT_ID, countMax: 1 }
}

/** The result of a command that has to wait for a large commit. */
export const LOCKED: CommandResult = { ok: false, code: SEND_AGAIN, details: { locked: 1 } }

/** Codes that a command can be rejected with. All of them are in contract/errors.ts. */
export type RejectionCode =
  | 'KEY_EXISTS'
  | 'KEY_NOT_FOUND'
  | 'VALUE_LOST'
  | 'WRONG_TYPE'
  | 'CAS_MISMATCH'
  | 'CAS_KEY_MISSING'
  | 'REVISION_MISMATCH'
  | 'BLOB_EXISTS'
  | 'BLOB_CHANGED'
  | 'UPLOAD_EXPIRED'
  | 'NOT_AN_INTEGER'
  | 'VALUE_TOO_LARGE'
  | 'INTEGER_OVERFLOW'
  | 'TOO_MUCH_STORED_DATA'
  | 'DISK_LIMIT_EXCEEDED'
  | 'MEMORY_LIMIT_EXCEEDED'
  | 'EVENTS_LIMIT_EXCEEDED'
  | 'SUBSCRIBER_LIMIT_EXCEEDED'
  | 'ENTITY_NOT_FOUND'
  | 'ENTITY_NOT_DECLARED'
  | 'ENTITY_AMBIGUOUS'
  | 'CHOSEN_KEY_IN_USE'
  | 'ENTITY_RESTORED'
  | 'RESTORE_UNDER_WAY'
  | 'API_KEY_NOT_FOUND'
  | 'ALIAS_LIMIT_REACHED'
  | 'KEY_LIMIT_REACHED'
  | 'KEY_NAME_TAKEN'
  | 'IDEMPOTENCY_KEY_REUSED'
  | 'IDEMPOTENCY_KEY_EXPIRED'
  | 'IDEMPOTENCY_KEY_TOO_NEW'
  | typeof SEND_AGAIN
  | 'COMMAND_UNKNOWN'
  /** The leader rejects the command before adding it to the log. */
  | 'DISK_FULL'
  /** The same for the cache in memory. */
  | 'CACHE_FULL'

export interface FoundRecord {
  readonly sizeBytes: number
  readonly expiresAtMs: number
  /** Only if the command asked for it. */
  readonly value?: Buffer
  /** Only for a collection. */
  readonly type?: CollectionType
}

/** `revision` is the log index of the write. `details` has numbers for the response headers (`current`, `limit`). */
export type CommandResult =
  | {
      readonly ok: true
      readonly revision: number
      /** bump: the new number. get: the value, unless the key does not exist. */
      readonly value?: Buffer
      /**
       * bump, if the new number equals `min`: whether the sum was lower. Binary results, as for idempotency keys and the cache, leave it out.
       */
      readonly isFloored?: boolean
      /** entity.create, entity.declare, restore.begin: the ID of the tenant. */
      readonly entityId?: TenantId
      /** entity.purge, kv.delete-range, expiry.sweep: number of removed records. subscription.shake: number of revoked slots. */
      readonly removedCount?: number
      /** entity.purge: the tenant is gone. kv.delete-range: no more keys have the prefix. expiry.sweep: no more records have expired. */
      readonly done?: boolean
      /** event.publish: orders all events of the cluster. A safe integer that is never reused. */
      readonly eventId?: number
      /** subscription.acquire and .shake: each slot belongs to an epoch, and a shake starts the next one. */
      readonly epoch?: number
      /** txn: whether `then` ran. kv.update, kv.copy, guarded: whether the conditions held. */
      readonly succeeded?: boolean
      /** kv.update: the record before the change, unless the key did not exist. Not remembered for idempotency keys. */
      readonly record?: FoundRecord
      /** txn, batch, guarded: the results of the operations that ran. */
      readonly results?: readonly CommandResult[]
    }
  | { readonly ok: false; readonly code: RejectionCode; readonly details?: Readonly<Record<string, number>> }

export function accepted(
  revision: number,
  more?: Omit<CommandResult & { ok: true }, 'ok' | 'revision'>,
): CommandResult {
  return more === undefined ? { ok: true, revision } : { ok: true, revision, ...more }
}

export function rejected(code: RejectionCode, details?: Readonly<Record<string, number>>): CommandResult {
  return details === undefined ? { ok: false, code } : { ok: false, code, details }
}
