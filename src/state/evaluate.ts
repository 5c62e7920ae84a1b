// Applies an encoded command: makes room for it, and calls the function that implements it.
import { must } from '../base/assert.ts'
import { InsiError } from '../base/errors.ts'
import type { LogIndex } from '../raft/types.ts'
import { applyAuditNote, applyAuditSweep, applyAudited } from './audit.ts'
import { applyCacheTrim } from './eviction.ts'
import { applyBlobDelete, applyBlobPut } from './blobs.ts'
import { COMMAND_VERSION, OUTDATED_COMMAND_VERSION, decodeCommand } from './command-codec.ts'
import { directOf, rejected } from './commands.ts'
import type { Command, CommandOf, CommandResult, DirectCommand, KeyActCommand, OperationCommand } from './commands.ts'
import { applyEntityDeclare } from './declarations.ts'
import { applyEntityCreate, applyEntityDelete, applyEntityPurge, applyLimitsSet } from './entities.ts'
import {
  applyKeyCreate,
  applyKeyDelete,
  applyKeyRotate,
  applyKeySecretSet,
  applyKeysUsed,
  applySessionEnd,
  isKeyGone,
} from './api-keys.ts'
import { ROOM_SWEEP_COUNT_MAX, applyExpirySweep, entityShortOfRoom, sweepExpired } from './expiry-sweep.ts'
import { applyDeleteRange } from './kv.ts'
import { applyOnce } from './once.ts'
import { isOperation } from './operation-codec.ts'
import { applyRestore } from './restore.ts'
import {
  applySubscriptionAcquire,
  applySubscriptionRelease,
  applySubscriptionReport,
  applySubscriptionShake,
} from './subscribers.ts'
import type { MutableTransaction, Transaction } from './transaction.ts'
import { applyBatch, applyGuarded, applyOperation, applyTxn } from './txn.ts'

/** Each outdated command first removed up to this many expired records of any entity. */
const OUTDATED_SWEEP_COUNT = 16

/** Returns a promise only if the store has to be searched. Most commands are applied synchronously. */
export function applyCommand(tx: MutableTransaction, data: Uint8Array): CommandResult | Promise<CommandResult> {
  const command = decodeCommand(data, tx.timeMs)
  if (command === undefined) {
    assertNotNewer(data, tx.index)
    return rejected('COMMAND_UNKNOWN')
  }
  tx.timeMs = Math.max(tx.timeMs, command.timeMs)
  tx.writes.fold(tx.timeMs)
  if (data[0] === OUTDATED_COMMAND_VERSION) return applyOutdated(tx, command)
  const entityId = entityShortOfRoom(tx, command, data.length)
  if (entityId === undefined) return evaluate(tx, command)
  return sweepExpired(tx, entityId, ROOM_SWEEP_COUNT_MAX).then(() => {
    if (entityShortOfRoom(tx, command, data.length) !== undefined) return rejected('EXPIRED_DATA_LEFT')
    // The command must not be rejected because of the size of the removed records.
    tx.writes.beginEntry(tx.index)
    return evaluate(tx, command)
  })
}

function assertNotNewer([version = 0]: Uint8Array, index: LogIndex): void {
  if (version <= COMMAND_VERSION) return
  throw new InsiError(
    'COMMAND_UNKNOWN',
    `log entry ${index} has a command of version ${version}, but this release only supports versions up to ` +
      `${COMMAND_VERSION}. Start the node with the same release as the other nodes`,
  )
}

/**
 * Applies outdated commands (see outdated-state.ts) with the same result as the release that logged them, because some replicas may have
 * applied them with that release.
 */
async function applyOutdated(tx: Transaction, command: Command): Promise<CommandResult> {
  let left = OUTDATED_SWEEP_COUNT
  for (const entityId of tx.tables.expiry.entityIds) {
    if (left > 0) left -= await sweepExpired(tx, entityId, left)
  }
  const result = await evaluate(tx, command)
  // outdated-state.ts gives aliases the same creation time.
  if (command.type === 'key.create' && result.ok) {
    const { entities } = tx.tables
    const alias = must(entities.key(command.keyUuid), 'the alias was just created')
    const { createdAtMs } = must(entities.entity(alias.entityId), 'the alias belongs to an entity')
    entities.putKey(tx, { ...alias, createdAtMs })
  }
  return result
}

/** Runs a command. Returns a promise only if the store has to be searched. */
function evaluate(tx: Transaction, command: Command): CommandResult | Promise<CommandResult> {
  switch (command.type) {
    case 'key.act':
      if (isKeyGone(tx, command.keyUuid)) return rejected('ENTITY_NOT_FOUND')
      return isEntityReplaced(tx, command) ? rejected('ENTITY_RESTORED') : evaluate(tx, command.command)
    case 'once':
      return applyOnce(tx, command, () => evaluate(tx, command.command))
    case 'audited':
      return applyAudited(tx, command, () => evaluateDirect(tx, command.command))
    default:
      return evaluateDirect(tx, command)
  }
}

type Implementation<Of> = (tx: Transaction, command: Of) => CommandResult | Promise<CommandResult>

type OtherCommand = Exclude<DirectCommand, OperationCommand>

const IMPLEMENTATIONS: { readonly [Type in OtherCommand['type']]: Implementation<CommandOf<Type>> } = {
  'kv.delete-range': applyDeleteRange,
  txn: applyTxn,
  batch: applyBatch,
  guarded: applyGuarded,
  'subscription.acquire': applySubscriptionAcquire,
  'subscription.release': applySubscriptionRelease,
  'subscription.report': applySubscriptionReport,
  'subscription.shake': applySubscriptionShake,
  'entity.create': applyEntityCreate,
  'entity.declare': applyEntityDeclare,
  'entity.delete': applyEntityDelete,
  'entity.purge': applyEntityPurge,
  'expiry.sweep': applyExpirySweep,
  'blob.put': applyBlobPut,
  'blob.delete': applyBlobDelete,
  'restore.begin': applyRestore,
  'restore.write': applyRestore,
  'restore.end': applyRestore,
  'limits.set': applyLimitsSet,
  'key.create': applyKeyCreate,
  'key.rotate': applyKeyRotate,
  'key.delete': applyKeyDelete,
  'keys.used': applyKeysUsed,
  'key-secret.set': applyKeySecretSet,
  'session.end': applySessionEnd,
  'cache.trim': applyCacheTrim,
  'audit.note': applyAuditNote,
  'audit.sweep': applyAuditSweep,
}

function evaluateDirect(tx: Transaction, command: DirectCommand): CommandResult | Promise<CommandResult> {
  if (isOperation(command)) return applyOperation(tx, command)
  const apply = IMPLEMENTATIONS[command.type] as Implementation<OtherCommand>
  return apply(tx, command)
}

/** Whether a restore has replaced the key's entity since the request arrived. If so, the command would change the old data. */
function isEntityReplaced(tx: Transaction, { command, keyUuid }: KeyActCommand): boolean {
  const direct = directOf(command)
  return 'entityId' in direct && direct.entityId !== tx.tables.entities.key(keyUuid)?.entityId
}
