// Reapplies known revocations to the restored state, before the node starts. They come from the chart's list of tenants,
// from their Secrets, and from the cluster that is being replaced.
import { must } from '../base/assert.ts'
import { systemClock } from '../base/clock.ts'
import { InsiError } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import { systemRandom } from '../base/random.ts'
import type { TenantReport } from '../contract/cluster-view.ts'
import { operatorKeysOf } from '../services/access/operator-keys.ts'
import { revokingCommands } from '../services/access/revoking-commands.ts'
import { openCodec } from '../services/access/sealed-secrets.ts'
import { noteOf, notingCommand } from '../services/access/tenant-notes.ts'
import { keyIdOf, parseToken, tokenDigest } from '../services/access/tokens.ts'
import type { TokenCodec } from '../services/access/tokens.ts'
import { auditRecordsOf } from '../services/monitoring/audit.ts'
import { encodeAuditNote } from '../services/requests/audit-note.ts'
import type { AuditChange } from '../services/requests/audit-note.ts'
import { planOf } from '../state/apply/declarations.ts'
import { BASE_COMMAND_VERSION, encodeCommand } from '../state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../state/commands/commands.ts'
import type { Command, CommandOf } from '../state/commands/commands.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { KeyRecord, StateReader, TenantRecord } from '../state/state-reader.ts'
import { DECLARED_KEY_NAME, isChosen } from '../state/tables/tenant-table.ts'
import { openState } from './node-files.ts'
import { keyChanges } from './replaced-keys.ts'
import type { KeyChanges, Keys, KnownKey } from './replaced-keys.ts'

const PLACEHOLDER_UUID = '00000000-0000-4000-8000-000000000001'
/** No token has this digest. */
const NO_DIGEST = tokenDigest('').fill(0)

export interface TenantKeys extends Keys, Pick<TenantRecord, 'createdAtMs' | 'name'> {
  /** Stored under this name, in replacement.json. */
  readonly entityId: TenantRecord['tenantId']
  readonly isRevoked: boolean
}

/** What is known about API keys after the recovery target. */
export interface LaterKeys {
  /** The tenants of the cluster that is being replaced, if known. See keyChanges() for `forkMs` and `isToTime`. */
  readonly tenants?: readonly TenantKeys[] | undefined
  /** The operator keys of that cluster. */
  readonly operatorKeyUuids?: readonly string[] | undefined
  readonly forkMs: number
  readonly isToTime?: boolean
  /** `NAME=OWNER=KEY` from the Secrets, if they can be newer than the restored data. */
  readonly inSecrets: readonly string[]
  readonly instanceSecrets: readonly string[]
  readonly log?: Log
}

export type KnownKeys = Pick<LaterKeys, 'operatorKeyUuids' | 'tenants'>

export const knownKeysOf = (reader: StateReader): KnownKeys => ({
  tenants: tenantKeysOf(reader),
  operatorKeyUuids: operatorKeysOf(reader).map(({ keyUuid }) => keyUuid),
})

function knownKeyOf({ createdAtMs, expiresAtMs, keyUuid, tokenDigest: digest }: KeyRecord): KnownKey {
  return { keyUuid, digest: base64(digest), createdAtMs, expiresAtMs }
}

export function tenantKeysOf(reader: StateReader): TenantKeys[] {
  return reader.listTenants(0, Infinity).flatMap(({ createdAtMs, tenantId, keyUuid, name, status }) => {
    const own = status === 'active' ? reader.key(keyUuid) : undefined
    return own
      ? {
          createdAtMs,
          entityId: tenantId,
          name,
          isRevoked: reader.isRevoked(tenantId),
          own: knownKeyOf(own),
          others: Array.from(reader.keysOf(tenantId), knownKeyOf),
        }
      : []
  })
}

/** Only then can commands skip the limits on keys, without keeping the previous release from reading the state. */
const hasKeyQuota = (reader: StateReader): boolean => !reader.hasFormatsOf(BASE_COMMAND_VERSION)

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')

/** Resolves with the last index of the state, and the filled tenants that it lacks. Rejects with an InsiError if one cannot be revoked. */
export async function revokeTenants(
  { directory, nodeId }: { readonly directory: string; readonly nodeId: string },
  witnessReport: TenantReport = { filledTenants: [], revokedTenants: [] },
  later?: LaterKeys,
): Promise<{ readonly index: number; readonly unknownTenants: readonly string[] }> {
  const state = await openState(directory)
  try {
    const { listedNames, revoked, unknownTenants } = compare(state.reader, witnessReport)
    for (const tenant of revoked) await revoke(state, tenant, nodeId)
    if (later !== undefined) await revokeKeys(state, later, listedNames, nodeId)
    if (later?.tenants !== undefined) await revokeOperators(state, later, nodeId)
    return { index: state.appliedIndex, unknownTenants }
  } finally {
    await state.close()
  }
}

/** Finds each tenant as the reconciler would. */
function compare(reader: StateReader, witnessReport: TenantReport) {
  const { deletedTenants = [], filledTenants, revokedTenants, tenantIds = [] } = witnessReport
  const byId = new Map<string, TenantRecord>()
  for (const [name = '', id = ''] of tenantIds.map((pair) => pair.split('='))) {
    const key = reader.key(id.toLowerCase())
    const tenant = key && reader.tenant(key.tenantId)
    if (tenant?.status === 'active' && tenant.keyUuid === key?.keyUuid) byId.set(name, tenant)
  }
  const renamed = new Set([...byId.values()].map(({ tenantId }) => tenantId))
  const tenantOf = (name: string): TenantRecord | undefined => {
    const declared = reader.tenantsNamed(name).find(({ keyUuid }) => reader.key(keyUuid)?.name === DECLARED_KEY_NAME)
    if (!deletedTenants.includes(name)) return declared ?? byId.get(name)
    if (declared === undefined || renamed.has(declared.tenantId)) return undefined
    const isFromChart = noteOf({ clock: systemClock, reader }, declared).owner !== ''
    return isFromChart ? declared : undefined
  }
  return {
    listedNames: new Map([...byId].map(([name, { tenantId }]) => [tenantId, name])),
    revoked: revokedTenants.flatMap((name) => tenantOf(name) ?? []),
    unknownTenants: filledTenants.filter((name) => reader.tenantsNamed(name).length === 0 && !byId.has(name)),
  }
}

/** `listedNames` has the tenants that the chart finds by their ID. */
async function revokeKeys(
  state: StateMachine,
  later: LaterKeys,
  listedNames: ReadonlyMap<number, string>,
  nodeId: string,
): Promise<void> {
  const { reader } = state
  const byCreation = Map.groupBy(later.tenants ?? [], ({ createdAtMs }) => createdAtMs)
  const codec = openCodec(reader.keySecret, later.instanceSecrets)
  const endedIds = new Set<unknown>()
  if (later.inSecrets.length > 0)
    for (const { details } of await auditRecordsOf(reader, ['key.rotate', 'entity.delete']))
      endedIds.add(details['key_id'])
  const tenants = tenantKeysOf(reader).map((tenant) => {
    const record = must(reader.tenant(tenant.entityId), 'it was just listed')
    const listedName = listedNames.get(tenant.entityId)
    const start = `${listedName ?? record.name}=${noteOf({ clock: systemClock, reader }, record).owner}=`
    const token = later.inSecrets.find((one) => one.startsWith(start))?.slice(start.length)
    return { tenant, record, listedName, token, bySecret: changesBySecret(reader, record, token, codec, endedIds) }
  })
  const holders = Map.groupBy(later.inSecrets, (one) => parseToken(one.slice(one.lastIndexOf('=') + 1))?.keyUuid)
  const isAmbiguous = (keyUuid: string): boolean =>
    reader.key(keyUuid) === undefined && new Set(holders.get(keyUuid)?.map((one) => one.split('=')[0])).size > 1
  const withNewKey = (tenant: string, reason: string): NonNullable<KeyChanges['rotation']> => {
    later.log?.warn({ tenant }, `the tenant has a new API key, because ${reason}`)
    const keyUuid = systemRandom.uuid()
    const token = codec?.make({ kind: 'entity', keyUuid })
    return { keyUuid, digest: base64(token === undefined ? NO_DIGEST : tokenDigest(token)), overlapMs: 0 }
  }
  for (const { bySecret, record, listedName, tenant, token } of tenants) {
    // Restoring a single tenant changes its ID, and renaming it changes its name.
    const same = byCreation
      .get(tenant.createdAtMs)
      ?.find(
        ({ entityId: tenantId, name, own }) =>
          tenantId === tenant.entityId || name === tenant.name || own.keyUuid === tenant.own.keyUuid,
      )
    if (same?.isRevoked) await revoke(state, record, nodeId)
    const timeMs = Math.max(systemClock.nowMs(), state.timeMs)
    let changes = same ? keyChanges(tenant, same, later.forkMs, timeMs, later.isToTime, hasKeyQuota(reader)) : bySecret
    // A key does not say which tenant it belongs to.
    if (!same && changes.rotation !== undefined && isAmbiguous(changes.rotation.keyUuid))
      changes = { ...changes, rotation: withNewKey(record.name, 'the Secret of another tenant has the same key') }
    const isDeleted = !same && later.tenants !== undefined && tenant.createdAtMs <= later.forkMs
    if (isDeleted) {
      const isInSecret = ({ digest }: KnownKey): boolean => token !== undefined && digest === base64(tokenDigest(token))
      const deleted = tenant.others.filter((key) => !isInSecret(key)).map(({ keyUuid }) => keyUuid)
      const hasKey = isInSecret(tenant.own) || (changes.rotation && !reader.key(changes.rotation.keyUuid))
      changes = {
        ...changes,
        deleted,
        ...(!hasKey && { rotation: withNewKey(record.name, 'the replaced cluster no longer had it') }),
      }
    }
    if (listedName !== undefined && changes.rotation && reader.key(changes.rotation.keyUuid) === undefined)
      await declare(state, record, listedName, nodeId)
    await changeKeys(state, record, changes, timeMs, nodeId)
  }
}

/** Only those remain that the replaced cluster still has. */
async function revokeOperators(
  state: StateMachine,
  { operatorKeyUuids = [] }: LaterKeys,
  nodeId: string,
): Promise<void> {
  for (const key of operatorKeysOf(state.reader).filter(({ keyUuid }) => !operatorKeyUuids.includes(keyUuid))) {
    const { tenantId, keyUuid, name, role } = key
    const change = { action: 'operator.revoke', entity: null, target: name, details: { key_id: keyIdOf(key), role } }
    await apply(state, [{ type: 'key.delete', timeMs: systemClock.nowMs(), tenantId, keyUuid }], change, nodeId)
  }
}

/** A rotation changes the tenant's ID, so the reconciler must be able to find it by its name afterward. */
async function declare(state: StateMachine, tenant: TenantRecord, name: string, nodeId: string): Promise<void> {
  const { tenantId, keyUuid, limits, scopeUuid } = tenant
  const wanted = { name, id: keyUuid, limits: {} }
  if (planOf(state.reader, { ...wanted, chosenDigest: undefined }).type !== 'update') return
  const unused = { keyUuid, scopeUuid, defaultLimits: limits, tokenDigest: NO_DIGEST }
  const common = { timeMs: systemClock.nowMs(), tenantId: ROOT_TENANT_ID }
  // The revocation and the owner are stored under the tenant's name, so they must follow it.
  const isRevoked = state.reader.isRevoked(tenantId)
  const note = noteOf({ clock: systemClock, reader: state.reader }, tenant)
  const renamed = { ...tenant, name }
  await applyAll(state, [{ type: 'entity.declare', ...common, ...wanted, ...unused, chosen: { type: 'keep' } }], name)
  await applyAll(state, [notingCommand(renamed, note, common.timeMs)], name)
  if (isRevoked) await revoke(state, renamed, nodeId)
}

/** A team can write anything into its Secret, and a Secret can be outdated. `endedIds` are keys that the restored data has revoked. */
function changesBySecret(
  reader: StateReader,
  tenant: TenantRecord,
  token: string | undefined,
  codec: TokenCodec | undefined,
  endedIds: ReadonlySet<unknown>,
): KeyChanges {
  if (token === undefined || reader.chosenKey(tokenDigest(token)) !== undefined) return { deleted: [] }
  const key = parseToken(token)
  // The reconciler declares the chosen key again.
  if (key === undefined)
    return {
      deleted: Array.from(reader.keysOfKind(tenant.tenantId, 'entity').filter(isChosen), ({ keyUuid }) => keyUuid),
    }
  const isForged = codec?.isAuthentic(token) === false
  if (isForged || key.kind !== 'entity' || endedIds.has(keyIdOf(key))) return { deleted: [] }
  return { deleted: [], rotation: { keyUuid: key.keyUuid, digest: base64(tokenDigest(token)), overlapMs: 0 } }
}

async function changeKeys(
  state: StateMachine,
  tenant: TenantRecord,
  { deleted, expiring = [], rotation }: KeyChanges,
  timeMs: number,
  nodeId: string,
): Promise<void> {
  const common = { timeMs, tenantId: tenant.tenantId }
  const unchecked = hasKeyQuota(state.reader) ? { ...common, check: 'none' as const } : common
  // Only a rotation shortens the life of a key. Its real successor is unknown, so a placeholder is created and deleted.
  const shortening = expiring.flatMap((key): Command[] => [
    { type: 'key.rotate', ...unchecked, ...key, newKeyUuid: PLACEHOLDER_UUID, tokenDigest: NO_DIGEST },
    { type: 'key.delete', ...common, keyUuid: PLACEHOLDER_UUID },
  ])
  if (shortening.length > 0) await applyAll(state, shortening, tenant.name)
  const commands: CommandOf<'key.delete' | 'key.rotate'>[] = deleted.map((keyUuid) => ({
    type: 'key.delete',
    ...common,
    keyUuid,
  }))
  if (rotation !== undefined && state.reader.key(rotation.keyUuid) === undefined) {
    const { digest, keyUuid: newKeyUuid, overlapMs } = rotation
    commands.push({
      type: 'key.rotate',
      ...unchecked,
      keyUuid: tenant.keyUuid,
      newKeyUuid,
      overlapMs,
      tokenDigest: Buffer.from(digest, 'base64'),
    })
  }
  for (const command of commands) {
    const target = keyIdOf(must(state.reader.key(command.keyUuid), 'a listed key exists'))
    await apply(
      state,
      [command],
      { action: command.type, entity: tenant.name, target, details: { key_id: target } },
      nodeId,
    )
  }
}

async function revoke(state: StateMachine, tenant: TenantRecord, nodeId: string): Promise<void> {
  if (state.reader.isRevoked(tenant.tenantId)) return
  const { creation, deletions } = revokingCommands(state.reader, tenant, systemClock.nowMs())
  await apply(
    state,
    [...deletions, creation],
    { action: 'entity.revoke', entity: tenant.name, target: null, details: {} },
    nodeId,
  )
}

/** These commands do not affect which formats are kept. */
async function apply(
  state: StateMachine,
  commands: readonly Command[],
  change: AuditChange,
  nodeId: string,
): Promise<void> {
  const note = encodeAuditNote({ ...change, by: null, address: null, requestId: null, nodeId })
  const record: Command = { type: 'audit.note', timeMs: systemClock.nowMs(), tenantId: ROOT_TENANT_ID, note }
  await applyAll(state, [...commands, record], change.entity)
}

async function applyAll(state: StateMachine, commands: readonly Command[], tenant: string | null): Promise<void> {
  for (const command of commands) {
    const data = encodeCommand(command)
    const [result] = await state.apply([
      { index: state.appliedIndex + 1, term: state.appliedTerm, kind: 'command', data },
    ])
    if (result?.ok === false)
      throw new InsiError('RESTORE_REFUSED', `the keys of the tenant ${tenant} cannot be revoked (${result.code})`)
  }
}
