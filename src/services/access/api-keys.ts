// Creates, lists, rotates and deletes the API keys of a tenant, including its aliases.
import { expiryText } from '../../base/clock-ahead.ts'
import { LimitError, messageOf } from '../../base/errors.ts'
import { expiryOf } from '../../base/expiry.ts'
import { insiError } from '../../contract/errors.ts'
import { SPACES, isSimple } from '../../contract/grant.ts'
import type { AskedRule, Grant, Permission, Role, Rule } from '../../contract/grant.ts'
import { KEY_PAGE_MAX, KEY_PAGE_SEARCHED_MAX } from '../../contract/key-routes.ts'
import type { TENANT_KEYS } from '../../contract/key-routes.ts'
import { GENERATED_KEY } from '../../contract/key-shapes.ts'
import { KEY_OVERLAP_MS_DEFAULT } from '../../contract/limits.ts'
import type { ParsedInputOf } from '../../contract/parsed-input.ts'
import type { Consistency, OutputOf } from '../../contract/route.ts'
import { VERSION_OF_0_9 } from '../../state/commands/command-codec.ts'
import type { CommandResult } from '../../state/commands/commands.ts'
import type { KeyRecord, StateReader } from '../../state/state-reader.ts'
import { isChosen, isCurrentChosen } from '../../state/tables/tenant-table.ts'
import type { Caller } from '../requests/caller.ts'
import { isRepeated, newUuid, once, stepOf } from '../requests/idempotency.ts'
import { rejectionError } from '../requests/proposer.ts'
import type { ApiKeyParts } from './api-key-parts.ts'
import { commonRules, mayGrant, patternsOf, permissionsOf } from './grants.ts'
import { inBatches, requireSameTenant } from './key-batches.ts'
import { newRuleOf } from './new-rules.ts'
import {
  deleteWithReplaced,
  isPlaceholder,
  overlapFor,
  requireMayCreate,
  requireNotSuccessor,
} from './replaced-keys.ts'
import type { TokenSecret } from './token-secret.ts'
import { keyIdOf, operatorKeyOf, parseKeyId, parseToken, tokenDigest } from './tokens.ts'
import type { TokenCodec, TokenContent } from './tokens.ts'

/** The memory that a key needs in a list. */
const LISTED_KEY_BYTES = 1024
/** A key can be rotated until it is deleted. The next round finds its successor. */
const DELETION_ROUNDS_MAX = 6
const CURSOR = /^(\d{1,15})\.([\da-f-]{0,36})$/

type AskedGrant = Omit<Grant, 'rules'> & { readonly rules: readonly AskedRule[] }
type NewKey = OutputOf<typeof TENANT_KEYS.create>

/** Requires the tenant's own API key, or one with permission to manage them. */
export function createApiKeys(deps: ApiKeyParts) {
  const { clock, authenticator, proposer, random, reader, readGate, replicator, revocations, secret } = deps

  async function begin(caller: Caller): Promise<void> {
    requireManager(caller)
    await replicator.readBarrier()
    // After a restore in place, the caller's tenant would seem to have no keys.
    readGate.requireAccess(caller)
  }

  const isName = (reference: string): boolean =>
    (authenticator.resolveIfKnown(reference) ?? parseKeyId(reference) ?? parseToken(reference)) === undefined

  return {
    /** `ttlMs` is null for a key that never expires. Rejects with MISSING_FIELD, PERMISSION_DENIED, KEY_LIMIT_REACHED or KEY_NAME_TAKEN. */
    async create(
      caller: Caller,
      name: string,
      asked: AskedGrant,
      ttlMs: number | null,
      ifAbsent = false,
    ): Promise<NewKey> {
      requireManager(caller)
      const grant = { ...asked, rules: asked.rules.map(newRuleOf) }
      if (!mayGrant(caller, grant)) throw insiError('PERMISSION_DENIED', 'A key cannot create one that has more access')
      return createKey(deps, caller, { name, grant, ttlMs: ttlMs ?? 0, ifAbsent })
    },

    /** Only for root. Resolves once every node has the new secret. */
    async renewSecret({ audit }: Caller): Promise<void> {
      await secret.renew()
      await audit?.note({ action: 'key.renew-secret', entity: null, target: null, details: {} })
      await revocations.settle()
    },

    /** What the caller may do. */
    own({ tenantId, grants, kind, presentedKeyUuid, role }: Caller): OutputOf<typeof TENANT_KEYS.own> {
      if (role !== undefined)
        return { kind, role, entity: reader.key(presentedKeyUuid)?.name ?? '', ...rightsOf(grants) }
      const tenant = kind === 'root' ? 'root' : (reader.tenant(tenantId)?.name ?? '')
      return { kind, entity: tenant, ...rightsOf(grants) }
    },

    /** The generated text of the caller's chosen key. Tokens that are signed with it reveal nothing about the chosen text. */
    async signingKey({ presentedKeyUuid }: Caller): Promise<NewKey> {
      const key = reader.key(presentedKeyUuid)
      if (key === undefined || !isChosen(key))
        throw insiError(
          'PERMISSION_DENIED',
          'Only a chosen key has a signing key. Generated keys sign tokens themselves',
        )
      return { id: keyIdOf(key), key: (await secret.needed()).make(key) }
    },

    /** A page of the keys that the caller may change: the tenant's own first, then the others from oldest to newest. */
    async list(
      caller: Caller,
      page: ParsedInputOf<typeof TENANT_KEYS.list>,
      consistency: Consistency,
    ): Promise<OutputOf<typeof TENANT_KEYS.list>> {
      requireManager(caller)
      return readGate.read(caller, consistency, ['value'], () => {
        const { keys, next, searchedCount } = pageOf(reader, caller, page)
        readGate.count(caller, searchedCount * LISTED_KEY_BYTES)
        return { keys: keys.map((key) => described(key, replicator.clockAheadMs)), next }
      })
    },

    /**
     * Replaces a key, given as its token or ID, with a new one that has the same rights. The old one is valid for another `overlapMs`, by
     * default KEY_OVERLAP_MS_DEFAULT. With 0, resolves once no node accepts it anymore. Rejects with API_KEY_NOT_FOUND or PERMISSION_DENIED.
     */
    async rotate(caller: Caller, tokenOrId: string, overlapMs: number | null): Promise<NewKey> {
      await begin(caller)
      const keyUuid = newUuid(caller, 'key', random)
      // If the request is repeated, the new key already exists, and the old one may be gone.
      const made = reader.key(keyUuid)
      if (made === undefined && isName(tokenOrId))
        throw insiError(
          'INVALID_TARGET_KEY',
          'To rotate an API key, send the key or its ID, not its name. The list of keys has the IDs',
        )
      const old = changeable(caller, made ?? authenticator.resolve(tokenOrId).key, isChosen)
      if (made === undefined) {
        requireNotSuccessor(reader, caller, [old])
        requireMayCreate(reader, caller, old)
      }
      authenticator.requireLifetime(caller, made?.expiresAtMs ?? expiryOf(old.ttlMs, clock.nowMs()))
      const content = { kind: old.kind, keyUuid }
      const key = (await secret.needed()).make(content)
      const result = await proposer.submitFor(caller, {
        type: 'key.rotate',
        timeMs: clock.nowMs(),
        tenantId: caller.tenantId,
        keyUuid: old.keyUuid,
        newKeyUuid: content.keyUuid,
        tokenDigest: tokenDigest(key),
        overlapMs: overlapFor(old, overlapMs ?? KEY_OVERLAP_MS_DEFAULT, clock.nowMs()),
        ...(hasKeyQuota(deps) && { check: 'quota' }),
      })
      if (!result.ok) throw result.code === 'KEY_LIMIT_REACHED' ? noRoomForOverlap(deps) : rejectionError(result.code)
      if (overlapMs === 0) await revocations.settle()
      return { id: keyIdOf(content), key }
    },

    /** Resolves once no node accepts the key anymore. Rejects with API_KEY_NOT_FOUND, PERMISSION_DENIED or INVALID_TARGET_KEY. */
    async delete(caller: Caller, reference: string): Promise<void> {
      await begin(caller)
      if (isName(reference)) return deleteNamed(deps, caller, reference.trim())
      // The key is gone if the request is repeated. Any command then gets the remembered result.
      if (isRepeated(caller, reader)) return deleteKey(deps, caller, '')
      const { keyUuid } = changeable(caller, authenticator.resolve(reference).key, isCurrentChosen)
      if (keyUuid === caller.keyUuid) {
        throw insiError('INVALID_TARGET_KEY', "The tenant's own API key cannot be deleted, but it can be rotated")
      }
      await deleteKey(deps, caller, keyUuid)
    },
  }
}

/** Aliases are API keys without restrictions. They share the data and limits of their tenant. */
export function createAliases(deps: ApiKeyParts) {
  const { authenticator, reader, readGate, replicator, secret } = deps

  function own(caller: Caller, token: string): KeyRecord {
    const { key } = authenticator.resolveIfKnown(token) ?? {}
    if (key?.kind !== 'alias') throw insiError('ALIAS_NOT_FOUND')
    if (key.tenantId !== caller.tenantId) throw insiError('ALIAS_NOT_OWNED')
    return key
  }

  return {
    /** Returns the token of a new alias. Rejects with ALIAS_OF_ROOT, ALIAS_OF_ALIAS or ALIAS_LIMIT_REACHED. */
    async create(caller: Caller): Promise<string> {
      if (caller.kind === 'root') throw insiError('ALIAS_OF_ROOT')
      if (caller.kind === 'alias') throw insiError('ALIAS_OF_ALIAS')
      return (await createKey(deps, caller, { name: '', grant: null, ttlMs: 0 })).key
    },

    /** Resolves once no node accepts the alias anymore. Rejects with ALIAS_DELETE_BY_ALIAS, ALIAS_NOT_OWNED or ALIAS_NOT_FOUND. */
    async delete(caller: Caller, token: string): Promise<void> {
      if (caller.kind === 'alias') throw insiError('ALIAS_DELETE_BY_ALIAS')
      await replicator.readBarrier()
      const { keyUuid } = isRepeated(caller, reader) ? authenticator.identify(token) : own(caller, token)
      await deleteKey(deps, caller, keyUuid)
    },

    /** All aliases of the caller's tenant in byte order. Empty for root. */
    async list(caller: Caller, consistency: Consistency): Promise<string[]> {
      await readGate.enter(caller, consistency)
      if (caller.kind === 'root') return []
      const codec = await secret.needed()
      readGate.requireAccess(caller)
      // A key that has been replaced must not learn an alias that outlasts it.
      const endMs = reader.key(caller.presentedKeyUuid)?.expiresAtMs || Infinity
      const aliases = reader
        .keysOfKind(caller.tenantId, 'alias')
        .filter((key) => (key.expiresAtMs || Infinity) <= endMs)
      return aliasTokens(secret, codec, aliases)
    },
  }
}

/** In byte order. `codec` is the result of secret.needed(). */
export function aliasTokens(secret: TokenSecret, codec: TokenCodec, aliases: Iterable<KeyRecord>): string[] {
  return [...aliases]
    .filter((key) => !isPlaceholder(key))
    .map(({ keyUuid }) => secret.issuedToken(codec, { kind: 'alias', keyUuid }))
    .sort()
}

/** The cursor is the creation time and the UUID of the last key that the page has looked at. */
function pageOf(reader: StateReader, caller: Caller, { after, limit, search }: ParsedInputOf<typeof TENANT_KEYS.list>) {
  const [, timeMs, keyUuid = ''] = CURSOR.exec(after ?? '0.') ?? []
  if (timeMs === undefined) throw insiError('INVALID_FIELD', 'after must be the next of the previous page')
  const [text, isId] = [search?.toLowerCase() ?? '', GENERATED_KEY.test(search ?? '')]
  const isWanted = (key: KeyRecord): boolean =>
    (key.name.toLowerCase().includes(text) || (isId && keyIdOf(key).startsWith(search ?? ''))) && mayChange(caller, key)
  const own = after === null ? reader.key(caller.keyUuid) : undefined
  const keys = own !== undefined && isWanted(own) ? [own] : []
  const countMax = Math.min(limit ?? KEY_PAGE_MAX, KEY_PAGE_MAX)
  let last = { createdAtMs: Number(timeMs), keyUuid }
  let searchedCount = 0
  for (const key of reader.keysOf(caller.tenantId, last)) {
    if (keys.length === countMax || searchedCount === KEY_PAGE_SEARCHED_MAX)
      return { keys, searchedCount, next: `${last.createdAtMs}.${last.keyUuid}` }
    if (isWanted(key)) keys.push(key)
    last = key
    searchedCount += 1
  }
  return { keys, searchedCount, next: null }
}

/**
 * Deletes all keys with this name that the caller may change, also the successors of rotations at the same time. A repeated request
 * completes the first one. Call this after a read barrier.
 */
async function deleteNamed(deps: ApiKeyParts, caller: Caller, name: string): Promise<void> {
  const { clock, proposer, reader, replicator, revocations } = deps
  /** The caller's own key comes last, because it can do nothing afterward. */
  function nextKeys(): KeyRecord[] {
    const named = [...reader.keysNamed(caller.tenantId, name)].filter((key) => mayChange(caller, key))
    requireNotSuccessor(reader, caller, named)
    return named.length === 1 ? named : named.filter(({ keyUuid }) => keyUuid !== caller.presentedKeyUuid)
  }
  async function remove(step: Caller, keyUuid: string): Promise<void> {
    const result = await submitDeletion(deps, step, keyUuid)
    // A rotation may have ended it.
    if (!result.ok && result.code !== 'API_KEY_NOT_FOUND') throw rejectionError(result.code, result.details)
  }
  const first = isRepeated(caller, reader) ? '' : nextKeys()[0]?.keyUuid
  if (first === undefined)
    throw insiError('INVALID_TARGET_KEY', 'No API key has this name, ID or text. Look it up in the list of keys')
  await remove(caller, first)
  const { idempotency: _key, ...step } = caller
  const { audit: _audit, ...last } = stepOf(caller, 'last')
  try {
    for (let round = 0; !isRepeated(last, reader); round += 1) {
      await replicator.readBarrier()
      requireSameTenant(reader, caller.tenantId)
      const left = nextKeys()
      if (left.length === 0) break
      if (round === DELETION_ROUNDS_MAX) throw new Error('it keeps being rotated')
      await inBatches(left, ({ keyUuid }) => remove(step, keyUuid))
    }
    // It changes nothing, but marks the request as complete, so that a repetition leaves a later key with this name alone.
    await proposer.submit(once(last, { type: 'keys.used', timeMs: clock.nowMs(), keyUuids: [] }))
  } catch (error) {
    throw insiError('OUTCOME_UNKNOWN', `An API key with this name may still work (${messageOf(error)}). Try again`)
  }
  await revocations.settle()
}

/** Returns `key` if it belongs to the caller's tenant and may do no more than the caller. */
function changeable(caller: Caller, key: KeyRecord, isDeclared: (key: KeyRecord) => boolean): KeyRecord {
  if (key.tenantId !== caller.tenantId) throw insiError('API_KEY_NOT_FOUND')
  if (!mayChange(caller, key)) throw insiError('PERMISSION_DENIED', 'A key cannot change one that has more access')
  if (isDeclared(key))
    throw insiError(
      'PERMISSION_DENIED',
      'A chosen key can only be changed where it is declared, or with insic tenant ensure',
    )
  return key
}

function mayChange(caller: Caller, { grant }: KeyRecord): boolean {
  return caller.grants.length === 0 || (grant !== null && mayGrant(caller, grant))
}

/** Creates another key of the caller's tenant. Without a grant, it is an alias. With TTL 0, it never expires. */
export async function createKey(
  deps: ApiKeyParts,
  caller: Caller,
  { grant, ifAbsent, name, ttlMs }: Pick<KeyRecord, 'grant' | 'name' | 'ttlMs'> & { readonly ifAbsent?: boolean },
  role?: Role,
): Promise<NewKey> {
  const { clock, authenticator, proposer, random, reader, replicator, secret } = deps
  await replicator.readBarrier()
  const uuid = newUuid(caller, 'key', random)
  const content: TokenContent = role ? operatorKeyOf(role, uuid) : { kind: grant ? 'key' : 'alias', keyUuid: uuid }
  const { keyUuid } = content
  // If the request is repeated, the key already exists.
  if (reader.key(keyUuid) === undefined) requireMayCreate(reader, caller, { grant })
  authenticator.requireLifetime(caller, reader.key(keyUuid)?.expiresAtMs ?? expiryOf(ttlMs, clock.nowMs()))
  const key = (await secret.needed()).make(content)
  await proposer.applyFor(caller, {
    type: 'key.create',
    timeMs: clock.nowMs(),
    tenantId: caller.tenantId,
    keyUuid,
    tokenDigest: tokenDigest(key),
    name,
    grant,
    ttlMs,
    ...(ifAbsent ? { check: 'quota-and-name' } : role === undefined && hasKeyQuota(deps) && { check: 'quota' }),
  })
  return { id: keyIdOf(content), key }
}

/** Whether all nodes know the quota of API keys. */
export const hasKeyQuota = ({ replicator }: Pick<ApiKeyParts, 'replicator'>): boolean =>
  replicator.channel.commandVersion >= VERSION_OF_0_9

export const noRoomForOverlap = (deps: Pick<ApiKeyParts, 'replicator'>): Error =>
  new LimitError(
    hasKeyQuota(deps) ? 'replacedKeys' : 'keysBeforeUpgrade',
    'KEY_LIMIT_REACHED',
    'The tenant has too many API keys. Delete some, or rotate a current one without an overlap',
  )

export async function deleteKey(deps: ApiKeyParts, caller: Caller, keyUuid: string): Promise<void> {
  const { reader, revocations } = deps
  const key = reader.key(keyUuid)
  if (key !== undefined) requireNotSuccessor(reader, caller, [key])
  const result = await deleteWithReplaced(reader, caller, keyUuid, (step, one) => submitDeletion(deps, step, one))
  if (!result.ok) throw rejectionError(result.code, result.details)
  await revocations.settle()
}

function submitDeletion({ clock, proposer }: ApiKeyParts, caller: Caller, keyUuid: string): Promise<CommandResult> {
  return proposer.submitFor(caller, { type: 'key.delete', timeMs: clock.nowMs(), tenantId: caller.tenantId, keyUuid })
}

/** Keys with a grant have already passed a permission check. */
function requireManager({ kind }: Caller): void {
  if (kind === 'root')
    throw insiError('PERMISSION_DENIED', 'The root key belongs to no tenant. Use the API key of a tenant')
  if (kind === 'alias')
    throw insiError('PERMISSION_DENIED', 'An alias cannot manage API keys. Use the API key of the tenant')
}

/** What a key, or a token and its key, allow. With several rules, `keyPrefixes` are those that can be read, if any. */
function rightsOf([first, ...others]: readonly Grant[]): Omit<OutputOf<typeof TENANT_KEYS.own>, 'kind' | 'entity'> {
  if (first === undefined) return { permissions: null, spaces: null, keyPrefixes: null, topics: null }
  const rules = others.reduce((common, grant) => commonRules(common, grant.rules), first.rules)
  const having = (...permissions: readonly Permission[]): readonly Rule[] => {
    const found = rules.filter((rule) => permissions.some((one) => rule.permissions.includes(one)))
    return found.length > 0 ? found : rules
  }
  return {
    permissions: permissionsOf(rules),
    spaces: SPACES.filter((one) => rules.some(({ spaces }) => spaces.includes(one))),
    keyPrefixes: patternsOf(having('read'), 'keyPrefixes'),
    topics: patternsOf(having('publish', 'subscribe'), 'topics'),
    ...(!isSimple(rules) && { allow: rules }),
  }
}

export function described(record: KeyRecord, clockAheadMs: number): OutputOf<typeof TENANT_KEYS.list>['keys'][number] {
  const { createdAtMs, expiresAtMs, grant, kind, lastUsedAtMs, name } = record
  return {
    id: keyIdOf(record),
    kind,
    name,
    ...rightsOf(grant === null ? [] : [grant]),
    requestsPerSecond: grant?.requestsPerSecond ?? null,
    createdAt: new Date(createdAtMs).toISOString(),
    expiresAt: expiryText(expiresAtMs, clockAheadMs),
    lastUsedAt: lastUsedAtMs === 0 ? null : new Date(lastUsedAtMs).toISOString(),
  }
}
