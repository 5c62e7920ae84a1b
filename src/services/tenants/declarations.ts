// Makes sure that a tenant exists as it is declared, by a request or by the configuration.
import { must } from '../../base/assert.ts'
import type { InsiError } from '../../base/errors.ts'
import { chosenKeyFault, isReachable } from '../../config/chosen-key.ts'
import type { Config } from '../../config/config.ts'
import { secretWeakness } from '../../config/secret-strength.ts'
import { insiError } from '../../contract/errors.ts'
import { KEY_UUID } from '../../contract/key-shapes.ts'
import type { OutputOf } from '../../contract/route.ts'
import type { RecordedAccount, TENANT_ENSURE } from '../../contract/tenant-routes.ts'
import { planOf } from '../../state/apply/declarations.ts'
import type { Declaration, DeclarationPlan } from '../../state/apply/declarations.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { CommandOf, TenantLimits } from '../../state/commands/commands.ts'
import { bitsOfDatabases } from '../../state/database-keys.ts'
import type { TenantRecord } from '../../state/state-reader.ts'
import { GUESSABLE_KEY_NAME, revocationOf } from '../../state/tables/tenant-table.ts'
import type { Revocations } from '../access/revocations.ts'
import { revokingCommands } from '../access/revoking-commands.ts'
import { changeNote, noteOf } from '../access/tenant-notes.ts'
import type { TokenSecret } from '../access/token-secret.ts'
import { parseToken, tokenDigest } from '../access/tokens.ts'
import type { TokenCodec } from '../access/tokens.ts'
import type { CommonParts } from '../parts.ts'
import { isRepeated, newUuid, once } from '../requests/idempotency.ts'
import type { Requester } from '../requests/idempotency.ts'
import { confirmChange, requireNoneHidden } from './cache-databases.ts'
import { defaultLimitsOf } from './creation.ts'
import type { Creators } from './creators.ts'
import { recordAccounts } from './recorded-accounts.ts'

/** A declaration as it is written. */
export interface WantedTenant {
  readonly name: string
  /** The key UUID of an existing tenant. */
  readonly id: string | null
  readonly limits: { readonly [Name in keyof TenantLimits]?: number | null | undefined }
  /** The chosen key. Null revokes it, and undefined leaves it as it is. */
  readonly apiKey: string | null | undefined
  /** Undefined leaves the setting as it is. A new tenant then has none. */
  readonly cacheDatabases?: readonly number[] | undefined
  readonly flushProtection?: boolean | undefined
  /** How long the previous chosen key stays valid. */
  readonly keyOverlapMs?: number | undefined
}

/** What only a request can declare. Undefined leaves it as it is. */
export interface EnsureRequest extends WantedTenant {
  readonly revoked?: boolean | undefined
  readonly owner?: string | undefined
  readonly serviceAccounts?: readonly RecordedAccount[] | undefined
  readonly accountNamespaces?: readonly string[] | undefined
  readonly unlisted?: boolean | undefined
  readonly movedFrom?: string | undefined
  /** The generated key that the application has. */
  readonly knownKey?: string | undefined
}

interface DeclarationsDeps extends CommonParts {
  readonly secret: TokenSecret
  readonly revocations: Revocations
  readonly creators: Creators
}

export type Declarations = ReturnType<typeof createDeclarations>

/** Number of IDs in a message. */
const SHOWN_IDS_MAX = 5

export function declarationOf(wanted: WantedTenant): Declaration {
  const { apiKey, cacheDatabases, flushProtection: isProtected, id, keyOverlapMs: overlapMs, limits, name } = wanted
  const cacheBits = cacheDatabases && bitsOfDatabases(cacheDatabases)
  const chosenDigest = typeof apiKey === 'string' ? tokenDigest(apiKey) : apiKey
  const set = Object.entries(limits).filter(([, limit]) => limit !== undefined)
  return {
    name,
    id: id?.toLowerCase() ?? null,
    limits: Object.fromEntries(set),
    chosenDigest,
    cacheBits,
    isProtected,
    overlapMs,
  }
}

export function createDeclarations(deps: DeclarationsDeps, config: Config) {
  const { clock, creators, proposer, random, reader, replicator, revocations, secret } = deps

  function chosenOf(apiKey: WantedTenant['apiKey'], requester: Requester): CommandOf<'entity.declare'>['chosen'] {
    if (apiKey === undefined || apiKey === null) return { type: apiKey === null ? 'none' : 'keep' }
    const weakness = secretWeakness(apiKey)
    const fault = chosenKeyFault(apiKey, config) ?? (isReachable(config) ? weakness : null)
    if (fault !== null) throw insiError('INVALID_CHOSEN_KEY', `The API key ${fault}`)
    const keyUuid = newUuid(requester, 'chosen key', random)
    return { type: 'set', keyUuid, digest: tokenDigest(apiKey), isGuessable: weakness !== null }
  }

  /** The nodes would undo such a change within a second. */
  function requireNotConfigured(wanted: WantedTenant): void {
    const { apiKey, limits, name } = wanted
    const entry = config.entities.find((one) => one.name === name)
    if (entry === undefined) return
    const differs = (asked: unknown, set: unknown): boolean => asked !== undefined && set !== undefined && asked !== set
    const names = Object.keys(limits) as (keyof TenantLimits)[]
    const isSame =
      !differs(apiKey, entry.apiKey) &&
      !differs(wanted.flushProtection, entry.flushProtection) &&
      !differs(declarationOf(wanted).cacheBits, declarationOf(entry).cacheBits) &&
      !names.some((one) => differs(limits[one], entry.limits[one]))
    if (isSame) return
    throw insiError('PERMISSION_DENIED', `The configuration of the nodes declares ${name} differently. Change it there`)
  }

  /** Its revocation and its note are found by its name. */
  async function prepareRenaming(tenant: TenantRecord, name: string): Promise<void> {
    if (reader.isRevoked(tenant.tenantId))
      throw insiError('PERMISSION_DENIED', `${tenant.name} cannot be renamed while it is revoked`)
    await changeNote(deps, { ...tenant, name }, noteOf(deps, tenant))
  }

  /** Says that an admin may have an API key of this tenant, if that is so. */
  async function warningOf(tenant: TenantRecord): Promise<string | undefined> {
    await creators.catchUp()
    const warning = creators.warningOf(tenant)
    return warning && `${warning.text}. ${warning.cure}`
  }

  async function refusalOf(plan: DeclarationPlan & { type: 'refused' }, declaration: Declaration): Promise<InsiError> {
    const [other] = plan.others
    return errorOf(plan, declaration, other && (await warningOf(other)))
  }

  /** Resolves when this node's state has the change. Rejects with the errors of TENANT_ENSURE. */
  async function apply(wanted: WantedTenant, requester: Requester) {
    const declaration = declarationOf(wanted)
    await replicator.readBarrier()
    const plan = planOf(reader, declaration)
    if (!isRepeated(requester, reader)) {
      if (plan.type === 'refused') throw await refusalOf(plan, declaration)
      const isUnusable =
        isReachable(config) &&
        declaration.chosenDigest &&
        reader.chosenKey(declaration.chosenDigest)?.name === GUESSABLE_KEY_NAME
      if (plan.type === 'keep' && isUnusable !== true) return { entity: plan.tenant, outcome: 'unchanged' as const }
    }
    const chosen = chosenOf(wanted.apiKey, requester)
    const cacheBits = declaration.cacheBits ?? (plan.type === 'create' ? 0 : null)
    const change =
      plan.type === 'update' && cacheBits !== null && cacheBits !== plan.tenant.cacheBits
        ? { tenantId: plan.tenant.tenantId, fromBits: plan.tenant.cacheBits, toBits: cacheBits }
        : null
    if (change !== null) await requireNoneHidden(deps, change)
    if (plan.type === 'update' && plan.tenant.name !== wanted.name) await prepareRenaming(plan.tenant, wanted.name)
    const [keyUuid, scopeUuid] = [newUuid(requester, 'key', random), newUuid(requester, 'scope', random)]
    const token = (await secret.needed()).make({ kind: 'entity', keyUuid })
    const { id, isProtected = null, limits, name } = declaration
    const overlapMs = plan.type === 'update' && chosen.type === 'set' ? (declaration.overlapMs ?? 0) : 0
    const defaultLimits = defaultLimitsOf(deps, config.entityDefaults)
    const created = { keyUuid, scopeUuid, tokenDigest: tokenDigest(token), defaultLimits }
    const fields = { timeMs: clock.nowMs(), name, id, limits, chosen, ...created }
    const command = { type: 'entity.declare-all', ...fields, cacheBits, isProtected, overlapMs } as const
    const result = await proposer.submit(once(requester, command))
    await replicator.readBarrier().catch((error: unknown) => {
      throw result.ok ? insiError('OUTCOME_UNKNOWN') : error
    })
    if (!result.ok) {
      const now = planOf(reader, declaration)
      throw now.type === 'refused' && now.code === result.code
        ? await refusalOf(now, declaration)
        : insiError(result.code)
    }
    if (change !== null) await confirmChange(deps, change, requester.audit)
    const tenantId = must(result.entityId, 'a declared entity has an ID')
    if (
      plan.type === 'update' &&
      cacheBits === null &&
      tenantId !== plan.tenant.tenantId &&
      reader.tenant(tenantId)?.scopeUuid === scopeUuid
    ) {
      // The tenant was deleted a moment ago, so the command has created a new one.
      await proposer.apply({ type: 'settings.set', timeMs: clock.nowMs(), tenantId, cacheBits: 0 })
      await replicator.readBarrier()
    }
    const tenant = reader.tenant(tenantId)
    if (tenant?.status !== 'active') throw insiError('OUTCOME_UNKNOWN', 'The tenant was deleted or replaced meanwhile')
    return {
      entity: tenant,
      outcome: tenant.scopeUuid === scopeUuid ? ('created' as const) : ('updated' as const),
    }
  }

  /** Resolves with whether this has changed anything. */
  async function setRevoked(tenant: TenantRecord, isRevoked: boolean, { audit }: Requester): Promise<boolean> {
    if (reader.isRevoked(tenant.tenantId) === isRevoked) return false
    const timeMs = clock.nowMs()
    if (isRevoked) {
      const { creation, deletions } = revokingCommands(reader, tenant, timeMs)
      for (const deletion of deletions) await proposer.submit(deletion)
      await proposer.apply(creation)
    } else
      await proposer.submit({ type: 'key.delete', timeMs, tenantId: ROOT_TENANT_ID, keyUuid: revocationOf(tenant) })
    await audit?.note({
      action: isRevoked ? 'entity.revoke' : 'entity.reinstate',
      entity: tenant.name,
      target: null,
      details: {},
    })
    return true
  }

  /** A restore with another instance secret leaves only the digest of the tenant's key, so the application's copy is preferred. */
  async function generatedKey(codec: TokenCodec, tenant: TenantRecord, knownKey = ''): Promise<string> {
    const content = { kind: 'entity', keyUuid: tenant.keyUuid } as const
    const known = parseToken(knownKey)
    const isValid = known?.kind === 'entity' && known.keyUuid === tenant.keyUuid && secret.isGenuine(knownKey, known)
    const key = isValid ? knownKey : secret.issuedToken(codec, content)
    await secret.keep(codec, tenant, key)
    return key
  }

  return {
    apply,
    requireNotConfigured,

    /** Resolves once every node knows the chosen key and the protection, and none accepts a revoked key. */
    async ensure(wanted: EnsureRequest, requester: Requester): Promise<OutputOf<typeof TENANT_ENSURE>> {
      if (wanted.id !== null && !KEY_UUID.test(wanted.id)) {
        throw insiError(
          'INVALID_FIELD',
          'The ID must be the key UUID of a tenant. `insic --root tenant show NAME --no-keys` prints it',
        )
      }
      requireNotConfigured(wanted)
      const codec = await secret.needed()
      const { entity, outcome: applied } = await apply(wanted, requester)
      const { keyUuid, name } = entity
      const { accountNamespaces, apiKey, flushProtection, knownKey, movedFrom, owner, revoked, unlisted } = wanted
      const hasSwitched = revoked !== undefined && (await setRevoked(entity, revoked, requester))
      const key = apiKey ?? (await generatedKey(secret.codec ?? codec, entity, knownKey))
      const noted = {
        ...(owner !== undefined && { owner }),
        ...(accountNamespaces && { accountNamespaces }),
        ...(unlisted !== undefined && { unlisted }),
        ...(movedFrom !== undefined && { movedFrom }),
      }
      const { serviceAccounts: accounts } = wanted
      if (accounts === undefined) await changeNote(deps, entity, noted)
      const hasRecorded = accounts && (await recordAccounts(deps, entity, { ...noted, accounts }, requester.audit))
      const outcome = (hasSwitched || hasRecorded === true) && applied === 'unchanged' ? 'updated' : applied
      // An earlier request may have made the change a moment ago.
      const isRecent = applied !== 'unchanged' || hasSwitched || revocations.hasRecentDeletion
      if ([apiKey, flushProtection, revoked].some((one) => one !== undefined) && isRecent) await revocations.settle()
      return { name, key, id: keyUuid, outcome, warning: await warningOf(entity) }
    },
  }
}

function errorOf(
  { code, others }: DeclarationPlan & { type: 'refused' },
  { name }: Declaration,
  warning?: string,
): InsiError {
  const ids = others.map(({ keyUuid }) => keyUuid).toSorted()
  const id = ids.slice(0, SHOWN_IDS_MAX).join(' or ')
  const messages = {
    ENTITY_NOT_FOUND: 'No tenant has this ID. To create a new one, leave out the ID',
    ENTITY_NOT_DECLARED: `${warning ?? `A tenant named ${name} was created in another way.`} To take it over${warning ? ' as it is' : ''}, set the ID to ${id}`,
    ENTITY_AMBIGUOUS: `The declared tenant ${name} has another ID: ${id}`,
    CHOSEN_KEY_IN_USE: `The API key belongs to the tenant ${others[0]?.name}. Choose another key, or revoke it there first. If you want to rename that tenant, set the ID to ${id}`,
  }
  return insiError(code, messages[code])
}
