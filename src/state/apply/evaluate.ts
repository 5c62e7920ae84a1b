// Applies an encoded command: makes room for it, and calls the function that implements it.
import { InsiError } from '../../base/errors.ts'
import type { LogIndex } from '../../raft/types.ts'
import { COMMAND_VERSION, OUTDATED_COMMAND_VERSION, decodeCommand } from '../commands/command-codec.ts'
import { LOCKED, SEND_AGAIN, accepted, directOf, rejected } from '../commands/commands.ts'
import type {
  Command,
  CommandOf,
  CommandResult,
  DirectCommand,
  KeyActCommand,
  OperationCommand,
} from '../commands/commands.ts'
import { isOperation } from '../commands/operation-codec.ts'
import { formatOfCommands } from '../formats.ts'
import { applyOutdated } from '../legacy/apply-outdated.ts'
import {
  applyKeyCreate,
  applyKeyDelete,
  applyKeyRotate,
  applyKeySecretSet,
  applyKeysUsed,
  applySessionEnd,
  isKeyGone,
} from './api-keys.ts'
import { applyAuditNote, applyAuditSweep, applyAudited } from './audit.ts'
import { applyBlobDelete, applyBlobMove, applyBlobPut } from './blobs.ts'
import { applyTenantDeclare } from './declarations.ts'
import type { EntryContext, MutableEntryContext } from './entry-context.ts'
import { applyCacheTrim } from './eviction.ts'
import { applyEventSweep } from './events.ts'
import { ROOM_SWEEP_COUNT_MAX, applyExpirySweep, sweepExpired, tenantShortOfRoom } from './expiry-sweep.ts'
import { applyHoldBegin, applyHoldEnd } from './holds.ts'
import { applyDeleteRange } from './key-values.ts'
import { applyCommitLock, applyCommitStep, isLockedOut } from './large-commits.ts'
import { applyOnce } from './once.ts'
import { applyRestore } from './restore.ts'
import {
  applySubscriptionAcquire,
  applySubscriptionRelease,
  applySubscriptionReport,
  applySubscriptionShake,
} from './subscribers.ts'
import {
  applyLimitsSet,
  applySettingsChange,
  applySettingsSet,
  applyStrictTokens,
  applyTenantCreate,
  applyTenantDelete,
  applyTenantPurge,
} from './tenants.ts'
import { applyBatch, applyGuarded, applyOperation, applyTxn } from './transactions.ts'

/** Returns a promise only if the store has to be searched. Most commands are applied synchronously. */
export function applyCommand(tx: MutableEntryContext, data: Uint8Array): CommandResult | Promise<CommandResult> {
  const command = decodeCommand(data, tx.timeMs)
  if (command === undefined) {
    assertNotNewer(data, tx.index)
    return rejected('COMMAND_UNKNOWN')
  }
  tx.timeMs = Math.max(tx.timeMs, command.timeMs)
  tx.writes.fold(tx.timeMs)
  tx.format = Math.max(tx.format, formatOfCommands(data[0] ?? 0))
  if (data[0] === OUTDATED_COMMAND_VERSION) return applyOutdated(tx, command, evaluate)
  const tenantId = tenantShortOfRoom(tx, command, data.length)
  if (tenantId === undefined) return evaluate(tx, command)
  return sweepExpired(tx, tenantId, ROOM_SWEEP_COUNT_MAX).then(() => {
    if (tenantShortOfRoom(tx, command, data.length) !== undefined) return rejected(SEND_AGAIN)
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

/** Runs a command. Returns a promise only if the store has to be searched. */
function evaluate(tx: EntryContext, command: Command): CommandResult | Promise<CommandResult> {
  switch (command.type) {
    case 'key.act':
      return refusalOfKeys(tx, command) ?? evaluate(tx, command.command)
    case 'once':
      return applyOnce(tx, command, () => tx.tables.resultMemory.whole.note(command, evaluate(tx, command.command)))
    case 'audited':
      return applyAudited(tx, command, () => evaluateDirect(tx, command.command))
    default:
      return evaluateDirect(tx, command)
  }
}

type Implementation<Of> = (tx: EntryContext, command: Of) => CommandResult | Promise<CommandResult>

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
  'entity.create': applyTenantCreate,
  'entity.declare': applyTenantDeclare,
  'entity.declare-settings': applyTenantDeclare,
  'entity.declare-all': applyTenantDeclare,
  'entity.delete': applyTenantDelete,
  'entity.purge': applyTenantPurge,
  'expiry.sweep': applyExpirySweep,
  'event.sweep': applyEventSweep,
  'field-ttls.allow': (tx) => accepted(tx.index),
  'string-pieces.allow': (tx) => accepted(tx.index),
  'blob.put': applyBlobPut,
  'blob.put-headers': applyBlobPut,
  'blob.move': applyBlobMove,
  'blob.delete': applyBlobDelete,
  'restore.begin': applyRestore,
  'restore.write': applyRestore,
  'restore.end': applyRestore,
  'limits.set': applyLimitsSet,
  'settings.set': applySettingsSet,
  'settings.change': applySettingsChange,
  'settings.tokens': applyStrictTokens,
  'key.create': applyKeyCreate,
  'key.rotate': applyKeyRotate,
  'key.delete': applyKeyDelete,
  'keys.used': applyKeysUsed,
  'key-secret.set': applyKeySecretSet,
  'session.end': applySessionEnd,
  'cache.trim': applyCacheTrim,
  'hold.begin': applyHoldBegin,
  'hold.end': (tx, command) => applyHoldEnd(tx, command, (data) => applyCommand(tx, data)),
  'commit.lock': applyCommitLock,
  'commit.stage': applyCommitStep,
  'commit.check': applyCommitStep,
  'commit.end': applyCommitStep,
  'commit.step': applyCommitStep,
  'commit.clear': applyCommitStep,
  'audit.note': applyAuditNote,
  'audit.sweep': applyAuditSweep,
}

function evaluateDirect(tx: EntryContext, command: DirectCommand): CommandResult | Promise<CommandResult> {
  if (isLockedOut(tx, command)) return LOCKED
  if (isOperation(command)) return applyOperation(tx, command)
  const apply = IMPLEMENTATIONS[command.type] as Implementation<OtherCommand>
  return apply(tx, command)
}

function refusalOfKeys(tx: EntryContext, { command, keyUuid, otherKeyUuids }: KeyActCommand): CommandResult | null {
  const direct = directOf(command)
  let refusal = refusalOfKey(tx, keyUuid, direct)
  if (otherKeyUuids !== undefined) for (const other of otherKeyUuids) refusal ??= refusalOfKey(tx, other, direct)
  return refusal
}

function refusalOfKey(tx: EntryContext, keyUuid: string, direct: DirectCommand): CommandResult | null {
  if (isKeyGone(tx, keyUuid)) return rejected('ENTITY_NOT_FOUND')
  // If a restore has replaced the key's tenant since the request arrived, the command would change the old data.
  const isReplaced = 'tenantId' in direct && direct.tenantId !== tx.tables.tenants.key(keyUuid)?.tenantId
  return isReplaced ? rejected('ENTITY_RESTORED') : null
}
