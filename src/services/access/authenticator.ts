// Finds the caller for the token of a request, and the API key for a token in an admin request.
import { timingSafeEqual } from 'node:crypto'
import type { Clock } from '../../base/clock.ts'
import { isExpired } from '../../base/expiry.ts'
import { keptText } from '../../base/kept-bytes.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { SECRET_CHARS_MIN } from '../../config/secret-strength.ts'
import { insiError } from '../../contract/errors.ts'
import { isOf09 } from '../../contract/grant.ts'
import type { Grant } from '../../contract/grant.ts'
import { GENERATED_KEY, KEY_UUID, OPERATOR_KEY, ROOT_KEY, isIssued } from '../../contract/key-shapes.ts'
import { CHOSEN_KEY_BYTES_MAX, SIGNED_TOKEN_CHARS_MAX } from '../../contract/limits.ts'
import { rootKeyOf } from '../../contract/root-key.ts'
import { CONSOLE_API_KEY } from '../../contract/route.ts'
import { hasId } from '../../contract/service-accounts.ts'
import { VERSION_OF_0_9 } from '../../state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { KeyRecord, TenantRecord } from '../../state/state-reader.ts'
import { DECLARED_KEY_NAME, GUESSABLE_KEY_NAME, isChosen } from '../../state/tables/tenant-table.ts'
import type { Parts } from '../parts.ts'
import { LINK_REFUSED, accountText, endOfAccount } from '../requests/caller.ts'
import type { Account, Caller } from '../requests/caller.ts'
import type { AuthorizationLease } from './revocations.ts'
import { isAccountToken, refusedAccount, refusedClaims } from './service-accounts.ts'
import type { ServiceAccounts, VerifiedToken } from './service-accounts.ts'
import { expiredToken, isSignedToken, refusedToken, verifySignedToken } from './signed-tokens.ts'
import type { SignedToken } from './signed-tokens.ts'
import type { TokenSecret } from './token-secret.ts'
import { keyIdOf, parseKeyId, parseToken, roleOf, tokenDigest } from './tokens.ts'
import type { TokenContent } from './tokens.ts'

const TOKEN_ID_BYTES = 18
/** This must be shorter than the overview timeout of the console and insic. */
const CONFIRMATION_WAIT_MS = 2_000

/** A node caches verified tokens, to avoid computing a MAC for every request: two for each connection, and at least this many. */
const TOKEN_CACHE_ENTRIES_MIN = 10_000
/** A longer token counts several times. */
const TOKEN_CHARS_PER_ENTRY = 400

interface AuthenticatorDeps extends Parts<'clock' | 'reader' | 'replicator'> {
  /** This node's clock. */
  readonly localClock: Clock
  /** See tenants/declared-tenants.ts. */
  readonly declared: { declares(digest: Buffer): boolean; awaitKey(digest: Buffer): Promise<void> }
  readonly lease: AuthorizationLease
  readonly serviceAccounts: ServiceAccounts
  readonly secret: TokenSecret
  /** Called with the key of each request. */
  readonly onUse: (key: KeyRecord) => void
}

export interface AuthenticatorOptions {
  readonly instanceSecret: string
  /** Key UUID and data scope of root. */
  readonly rootPrefix: string
  /** How long a verified token is cached. */
  readonly rememberMs: number
  /** Whether other machines can connect. */
  readonly isReachable: boolean
  readonly connectionsMax: number
}

/** A verified token's content. It is not verified again until `untilMs` (monotonic). */
interface CheckedToken {
  readonly content: TokenContent
  /** Only signed tokens have a grant and an expiration. */
  readonly signed: (Pick<SignedToken, 'expiresAtMs' | 'grants' | 'isLink'> & { readonly id: string }) | null
  readonly untilMs: number
  /** The same text is another key if it is revoked and chosen again. */
  readonly isChosen: boolean
}

/** A key and its tenant. */
export interface ResolvedApiKey {
  readonly key: KeyRecord
  readonly tenant: TenantRecord
}

const NO_GRANTS: readonly Grant[] = []

export class Authenticator {
  readonly #deps: AuthenticatorDeps
  readonly #rootKey: Buffer
  readonly #rootCaller: Caller
  readonly #rememberMs: number
  readonly #isReachable: boolean
  readonly #checked: RecentMap<string, CheckedToken>

  constructor(deps: AuthenticatorDeps, options: AuthenticatorOptions) {
    const { connectionsMax, instanceSecret, isReachable, rootPrefix, rememberMs } = options
    this.#checked = new RecentMap(Math.max(TOKEN_CACHE_ENTRIES_MIN, 2 * connectionsMax), ({ length }) =>
      Math.ceil(length / TOKEN_CHARS_PER_ENTRY),
    )
    this.#deps = deps
    this.#rememberMs = rememberMs
    this.#isReachable = isReachable
    this.#rootKey = Buffer.from(rootKeyOf(instanceSecret), 'utf8')
    this.#rootCaller = {
      kind: 'root',
      tenantId: ROOT_TENANT_ID,
      keyUuid: rootPrefix,
      presentedKeyUuid: rootPrefix,
      scope: rootPrefix,
      grants: NO_GRANTS,
      endsAtMs: null,
    }
  }

  /** Without it, each key is checked after a read barrier. */
  get hasLease(): boolean {
    return this.#deps.lease.isHeld()
  }

  isRootKey(token: string): boolean {
    if (token.length !== this.#rootKey.length) return false
    const bytes = Buffer.from(token, 'utf8')
    return bytes.length === this.#rootKey.length && timingSafeEqual(bytes, this.#rootKey)
  }

  /**
   * Returns the caller for a token, in most cases synchronously. Checks on every call that the key exists. If this node may have missed a
   * deletion, or does not know the key yet, it looks up the key after a read barrier. Fails with AUTHENTICATION_FAILED or with the errors
   * of the read barrier.
   */
  authenticate(token: string | undefined): Caller | Promise<Caller> {
    const caller = this.authenticateAnyone(token)
    return caller instanceof Promise ? caller.then(asClient) : asClient(caller)
  }

  /** Also accepts operator keys and links. Whoever calls this must check what they are for. */
  authenticateAnyone(token: string | undefined): Caller | Promise<Caller> {
    if (token === undefined || token === '') throw insiError('AUTHENTICATION_FAILED')
    if (this.isRootKey(token)) return this.#rootCaller
    let checked = this.#remembered(token)
    if (checked === undefined) {
      const verified = this.#deps.serviceAccounts.remembered(token)
      if (verified !== undefined) return this.#authenticateVerified(verified)
      checked = this.#check(token)
    }
    if (checked === undefined) {
      if (this.#mayBecomeKnown(token)) return this.#authenticateUnknown(keptText(token))
      if (!isSignedToken(token)) throw insiError('AUTHENTICATION_FAILED')
      if (token.length <= SIGNED_TOKEN_CHARS_MAX) return this.#authenticateSigned(keptText(token))
      throw refusedToken(`A token can have at most ${SIGNED_TOKEN_CHARS_MAX} characters`)
    }
    const caller = this.#deps.lease.isHeld() ? this.#callerOf(checked) : undefined
    return caller ?? (checked.isChosen ? this.#authenticateUnknown(token) : this.#authenticateBehindBarrier(checked))
  }

  /** For the connections and uploads of a ServiceAccount, which outlive its token. Otherwise like authenticate(). */
  authenticateAccount(account: Account): Caller | Promise<Caller> {
    const { lease } = this.#deps
    const find = (): Caller => {
      const caller = this.#accountCallerOf(account)
      if (caller !== undefined) return caller
      throw refusedAccount(
        account.name,
        `The tenant of the ${accountText(account.name)} has not been declared, or has been deleted or revoked`,
      )
    }
    return (lease.isHeld() ? this.#accountCallerOf(account) : undefined) ?? lease.take().then(find)
  }

  /** Like authenticateAnyone(), but accepts an operator key from this node's own state if no quorum confirms it in time. */
  authenticateOnCall(token = ''): Caller | Promise<Caller> {
    const { localClock, replicator } = this.#deps
    const checked = OPERATOR_KEY.test(token) && !this.hasLease ? this.#check(token) : undefined
    const known = checked && this.#callerOf(checked)
    if (checked === undefined || known?.role === undefined) return this.authenticateAnyone(token)
    const unconfirmed = { ...known, isUnconfirmed: true } as const
    if (replicator.status().leader === null) return unconfirmed
    return new Promise((resolve, reject) => {
      const timer = localClock.after(CONFIRMATION_WAIT_MS, () => resolve(unconfirmed))
      this.#authenticateBehindBarrier(checked)
        .finally(() => timer.cancel())
        .then(resolve, (error: Error) => (this.#callerOf(checked) ? resolve(unconfirmed) : reject(error)))
    })
  }

  /** The caller according to this node's own state, which may be outdated. Never give it access to anything. */
  lastKnown(token: string): Caller | undefined {
    if (this.isRootKey(token)) return this.#rootCaller
    const checked = this.#remembered(token) ?? this.#check(token)
    const verified = this.#deps.serviceAccounts.remembered(token)
    try {
      if (verified !== undefined && verified.expiresAtMs > this.#signersTimeMs())
        return this.#accountCallerOf(verified.account)
      const caller = checked && this.#callerOf(checked)
      return caller && unlessOperator(caller)
    } catch {
      return undefined
    }
  }

  /**
   * The content of a key's ID or of its token, after verifying the token. Only for the key that a request is about, because an ID proves
   * nothing. Does not check that the key exists. Fails with INVALID_TARGET_KEY if the text cannot be a key, and with API_KEY_NOT_FOUND if the
   * token was never issued.
   */
  identify(tokenOrId: string): TokenContent {
    const id = parseKeyId(tokenOrId) ?? this.#chosen(tokenOrId)
    if (id !== undefined) return id
    const content = parseToken(tokenOrId)
    if (content === undefined) throw insiError('INVALID_TARGET_KEY')
    if (!this.#deps.secret.isGenuine(tokenOrId, content)) throw insiError('API_KEY_NOT_FOUND')
    return content
  }

  /** Turns the name or a UUID of a tenant into the ID of its key, and returns any other text as it is. Throws ENTITY_AMBIGUOUS. */
  tenantKeyOf(text: string): string {
    const { reader } = this.#deps
    if (this.isRootKey(text) || GENERATED_KEY.test(text) || this.#chosen(text)) return text
    const byUuid = KEY_UUID.test(text) ? reader.key(text.toLowerCase()) : undefined
    if (byUuid !== undefined && reader.tenant(byUuid.tenantId)?.keyUuid === byUuid.keyUuid) return keyIdOf(byUuid)
    const byScope = reader.tenantOfScope(text.toLowerCase())
    const tenants = byScope === undefined ? reader.tenantsNamed(text.trim()) : [byScope]
    const ids = tenants.map(({ keyUuid }) => keyIdOf({ kind: 'entity', keyUuid }))
    if (ids.length > 1)
      throw insiError(
        'ENTITY_AMBIGUOUS',
        `${ids.length} tenants have this name. Use the key ID from the list of tenants`,
      )
    return ids[0] ?? text
  }

  /** The key and tenant that a request is about. Fails like identify(), and also if they have been deleted. */
  resolve(tokenOrId: string): ResolvedApiKey {
    const resolved = this.#lookUp(this.identify(tokenOrId))
    if (resolved === undefined || roleOf(resolved.key) !== undefined) throw insiError('API_KEY_NOT_FOUND')
    return resolved
  }

  /** Like resolve(), but returns undefined instead of failing. */
  resolveIfKnown(tokenOrId: string): ResolvedApiKey | undefined {
    const id = parseKeyId(tokenOrId) ?? this.#chosen(tokenOrId)
    if (id !== undefined) return this.#lookUp(id)
    const content = parseToken(tokenOrId)
    return content !== undefined && this.#deps.secret.isGenuine(tokenOrId, content) ? this.#lookUp(content) : undefined
  }

  /**
   * Checks that a caller whose key expires, perhaps because it has been rotated, does not gain access that lasts longer. `expiresAtMs` is
   * when the new access ends, or 0 if it never does. Call this after a read barrier. Throws PERMISSION_DENIED.
   */
  requireLifetime({ presentedKeyUuid }: Caller, expiresAtMs: number): void {
    const endsAtMs = this.#deps.reader.key(presentedKeyUuid)?.expiresAtMs ?? 0
    if (endsAtMs === 0 || (expiresAtMs !== 0 && expiresAtMs <= endsAtMs)) return
    const end = new Date(endsAtMs - this.#deps.replicator.clockAheadMs).toISOString()
    throw insiError(
      'PERMISSION_DENIED',
      `This API key expires at ${end}, so it cannot create one that is valid for longer`,
    )
  }

  async #authenticateBehindBarrier(checked: CheckedToken): Promise<Caller> {
    await this.#deps.lease.take()
    const caller = this.#callerOf(checked)
    if (caller !== undefined) return caller
    if (checked.signed === null) throw insiError('AUTHENTICATION_FAILED')
    throw refusedToken('The API key that signed the token has been deleted or revoked, or has expired')
  }

  /** Whether this node may not have received the cluster's first key yet, or a chosen one. */
  #mayBecomeKnown(token: string): boolean {
    const { declared, lease, reader, secret } = this.#deps
    // The console sends this while it has no session, and must show its form at once.
    if (token === CONSOLE_API_KEY) return false
    if (parseToken(token) !== undefined) return secret.codec === undefined
    if (token.length > CHOSEN_KEY_BYTES_MAX || (isIssued(token) && !ROOT_KEY.test(token))) return false
    // A wrong root key is refused at once, because it may be needed to end an outage.
    const mayBeChosen = reader.hasChosenKeys || (token.length >= SECRET_CHARS_MIN && !ROOT_KEY.test(token))
    return (mayBeChosen && !lease.isHeld()) || declared.declares(tokenDigest(token))
  }

  async #authenticateUnknown(token: string): Promise<Caller> {
    const { declared, lease } = this.#deps
    await lease.take()
    const digest = tokenDigest(token)
    if (declared.declares(digest) && this.#chosen(token) === undefined) await declared.awaitKey(digest)
    const checked = this.#check(token)
    if (checked !== undefined) return this.#authenticateBehindBarrier(checked)
    if (isSignedToken(token)) return this.#authenticateSigned(token)
    throw insiError('AUTHENTICATION_FAILED')
  }

  async #authenticateSigned(token: string): Promise<Caller> {
    const { lease, replicator, secret, serviceAccounts } = this.#deps
    if (!lease.isHeld()) await lease.take()
    if (isAccountToken(token))
      return this.#authenticateVerified(await serviceAccounts.verify(token, this.#signersTimeMs()))
    const found = await verifySignedToken(token, {
      secretsOf: (content) => secret.tokensOf(content),
      nowMs: this.#signersTimeMs(),
    })
    if (found === undefined) throw insiError('AUTHENTICATION_FAILED')
    const { content, expiresAtMs, grants, identity, isLink } = found
    // The leader runs the token's jobs, so it has to know its rules.
    if (grants.some(({ rules }) => rules.some(isOf09)) && replicator.channel.commandVersion < VERSION_OF_0_9)
      throw insiError('UPGRADE_PENDING')
    const id = tokenDigest(identity).toString('base64', 0, TOKEN_ID_BYTES)
    return this.#authenticateBehindBarrier(this.#remember(token, content, { id, grants, expiresAtMs, isLink }))
  }

  #authenticateVerified({ account, expiresAtMs }: VerifiedToken): Caller | Promise<Caller> {
    if (expiresAtMs <= this.#signersTimeMs()) throw refusedClaims(account.name, expiredToken(expiresAtMs))
    return this.authenticateAccount(account)
  }

  /** The caller is like that of a token which the tenant's own key has signed. */
  #accountCallerOf(account: Account): Caller | undefined {
    const { reader } = this.#deps
    const { grants, hasEnded, name, tenant, tenantIds } = account
    if (hasEnded) throw refusedAccount(name, endOfAccount(account))
    // Names are not unique, but only one tenant with a name can be declared.
    const record = reader.tenantsNamed(tenant).find((one) => reader.usableKey(one.keyUuid)?.name === DECLARED_KEY_NAME)
    if (record === undefined || (tenantIds !== null && !hasId(record, tenantIds))) return undefined
    const { tenantId, keyUuid, scopeUuid: scope } = record
    const presentedKeyUuid = keyUuid
    return {
      kind: 'entity',
      tenantId,
      keyUuid,
      presentedKeyUuid,
      scope,
      grants,
      endsAtMs: null,
      tokenId: name,
      account,
    }
  }

  /**
   * Applications sign tokens by their own clocks. The cluster's time stays ahead after clocks that were ahead have been corrected, and this
   * node's clock alone may be wrong.
   */
  #signersTimeMs(): number {
    const { localClock, replicator } = this.#deps
    return replicator.wallTimeMs ?? localClock.nowMs()
  }

  #callerOf({ content, signed }: CheckedToken): Caller | undefined {
    const resolved = this.#lookUp(content)
    if (resolved === undefined || this.#deps.reader.isRevoked(resolved.tenant.tenantId)) return undefined
    const { tenant, key } = resolved
    const role = tenant.tenantId === ROOT_TENANT_ID ? roleOf(key) : undefined
    if (role !== undefined && signed !== null) throw refusedToken('An operator key cannot sign tokens')
    if (this.#isReachable && key.name === GUESSABLE_KEY_NAME && isChosen(key)) {
      const reason = 'It is easy to guess, so it only works while no other machine can connect. Choose another one.'
      throw insiError('AUTHENTICATION_FAILED', undefined, { reason })
    }
    const { clock } = this.#deps
    const leftMs = signed === null ? null : signed.expiresAtMs - this.#signersTimeMs()
    if (signed !== null && leftMs !== null && leftMs <= 0) throw expiredToken(signed.expiresAtMs)
    this.#deps.onUse(key)
    return {
      kind: content.kind,
      tenantId: tenant.tenantId,
      keyUuid: tenant.keyUuid,
      presentedKeyUuid: content.keyUuid,
      scope: tenant.scopeUuid,
      grants: key.grant === null && signed === null ? NO_GRANTS : [key.grant ?? [], signed?.grants ?? []].flat(),
      endsAtMs: leftMs === null ? null : clock.monotonicMs() + leftMs,
      ...(role !== undefined && { role }),
      ...(signed !== null && { tokenId: signed.id }),
      ...(signed?.isLink === true && { isLink: true }),
    }
  }

  #lookUp({ kind, keyUuid }: TokenContent): ResolvedApiKey | undefined {
    const key = this.#deps.reader.key(keyUuid)
    if (key === undefined || key.kind !== kind) return undefined
    if (key.expiresAtMs !== 0 && isExpired(key.expiresAtMs, this.#deps.clock.nowMs())) return undefined
    const tenant = this.#deps.reader.tenant(key.tenantId)
    return tenant?.status === 'active' ? { key, tenant } : undefined
  }

  #remembered(token: string): CheckedToken | undefined {
    const checked = this.#checked.get(token)
    return checked !== undefined && this.#deps.clock.monotonicMs() < checked.untilMs ? checked : undefined
  }

  #check(presented: string): CheckedToken | undefined {
    const token = keptText(presented)
    const content = parseToken(token)
    if (content !== undefined)
      return this.#deps.secret.isGenuine(token, content) ? this.#remember(token, content, null) : undefined
    const key = this.#chosen(token)
    return key && this.#remember(token, { kind: key.kind, keyUuid: key.keyUuid }, null)
  }

  #chosen(token: string): KeyRecord | undefined {
    const { reader } = this.#deps
    const isPossible = reader.hasChosenKeys && token.length <= CHOSEN_KEY_BYTES_MAX
    return isPossible ? reader.chosenKey(tokenDigest(token)) : undefined
  }

  #remember(token: string, content: TokenContent, signed: CheckedToken['signed']): CheckedToken {
    const key = this.#deps.reader.key(content.keyUuid)
    const untilMs = this.#deps.clock.monotonicMs() + this.#rememberMs
    const checked = { content, signed, untilMs, isChosen: key !== undefined && isChosen(key) }
    this.#checked.set(token, checked)
    return checked
  }
}

function asClient(caller: Caller): Caller {
  if (caller.isLink) throw refusedToken(LINK_REFUSED)
  return unlessOperator(caller)
}

function unlessOperator(caller: Caller): Caller {
  if (caller.role === undefined) return caller
  const reason = 'An operator key has no access to data. Use the API key of a tenant.'
  throw insiError('AUTHENTICATION_FAILED', undefined, { reason })
}
