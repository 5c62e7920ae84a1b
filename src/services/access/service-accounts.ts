// Verifies the tokens that Kubernetes issues for ServiceAccounts. All trust comes from this node's file, and none from the state or the token.
import type { CompactVerifyGetKey } from 'jose'
import { InsiError } from '../../base/errors.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { ANY_UPLOAD, SPACES } from '../../contract/grant.ts'
import type { Grant, Permission } from '../../contract/grant.ts'
import { SIGNED_TOKEN_CHARS_MAX } from '../../contract/limits.ts'
import { ACCOUNT_PREFIX, accountNameOf, idsIn } from '../../contract/service-accounts.ts'
import type { ServiceAccountsConfig } from '../../contract/service-accounts.ts'
import { accountText, mayQuote, shortNameOf } from '../requests/caller.ts'
import type { Account } from '../requests/caller.ts'
import { KeyedSemaphore } from '../requests/keyed-semaphore.ts'
import { permissionsOf } from './grants.ts'
import { expiryIn, partOf, refusedToken } from './signed-tokens.ts'

/** Those that Kubernetes signs with. */
const ALGORITHMS = ['RS256', 'ES256', 'ES384', 'ES512']
/** Each pod has one token, and two while it is renewed. */
const VERIFIED_TOKENS_MAX = 10_000
/** Signatures are checked in the threads that also write to the disk. Each connection waits for its check, which limits the queue. */
const CHECKS = { runningMax: 16, waitingMax: Number.POSITIVE_INFINITY }

/** By the code of jose's error. */
const SIGNATURE_FAULTS: Readonly<Record<string, string>> = {
  ERR_JOSE_ALG_NOT_ALLOWED: `The algorithm of the token must be one of ${ALGORITHMS.join(', ')}`,
  ERR_JWKS_NO_MATCHING_KEY: 'The token was not signed with a key that this node knows from Kubernetes',
}

type OwnAccount = { -readonly [Name in keyof Account]: Account[Name] }

export interface VerifiedToken {
  readonly account: Account
  readonly expiresAtMs: number
}

/** Whether a token claims to be that of a ServiceAccount. Applications can sign tokens with any subject, but only with HS256. */
export function isAccountToken(token: string): boolean {
  const header = token.length <= SIGNED_TOKEN_CHARS_MAX ? partOf(token, 'header') : undefined
  return header !== undefined && header['alg'] !== 'HS256' && subjectOf(token).startsWith(ACCOUNT_PREFIX)
}

/** Only for a token whose signature is valid, because the name reaches the log. */
export const refusedAccount = (name: string, reason: string): InsiError =>
  refusedToken(reason, { account: shortNameOf(name) })

/** The same for a refusal that any kind of token can get. */
export const refusedClaims = (name: string, { details }: InsiError): Error =>
  refusedAccount(name, `${accountText(name)}: ${details['reason']}`)

export class ServiceAccounts {
  /** Of the file that is in use. */
  fileSha256: string | null = null
  readonly #checks = new KeyedSemaphore<null>(CHECKS)
  #config: ServiceAccountsConfig | null = null
  #keys: CompactVerifyGetKey | undefined
  #accounts = new Map<string, OwnAccount>()
  #verified = new RecentMap<string, VerifiedToken>(VERIFIED_TOKENS_MAX)

  /** With null, no account can sign in. Connections only end if their account is removed or loses rights, not if a signing key is removed. */
  trust(config: ServiceAccountsConfig | null): void {
    const isSameAudience = config?.audience === this.#config?.audience
    const accounts = new Map<string, OwnAccount>()
    for (const [tenant, listed] of Object.entries(config?.tenants ?? {})) {
      const tenantIds = idsIn(config?.owners[tenant] ?? '')
      for (const { permissions, ...named } of listed) {
        const account = {
          name: accountNameOf(named),
          tenant,
          tenantIds,
          grants: grantsOf(permissions),
          hasEnded: false,
        }
        const earlier = this.#accounts.get(account.name)
        const continues = isSameAudience && earlier?.tenant === tenant && isCovered(earlier, permissions)
        accounts.set(account.name, continues ? Object.assign(earlier, account) : account)
      }
    }
    for (const [name, earlier] of this.#accounts) earlier.hasEnded = accounts.get(name) !== earlier
    this.#config = config
    this.#keys = undefined
    this.#accounts = accounts
    this.#verified = new RecentMap(VERIFIED_TOKENS_MAX)
  }

  /** The earlier result of verify(). The token may have expired since. */
  remembered(token: string): VerifiedToken | undefined {
    return this.#verified.get(token)
  }

  /** Rejects with AUTHENTICATION_FAILED and the reason. */
  verify(token: string, nowMs: number): Promise<VerifiedToken> {
    return this.#checks.run(null, async () => this.remembered(token) ?? this.#verify(token, nowMs))
  }

  async #verify(token: string, nowMs: number): Promise<VerifiedToken> {
    const { compactVerify, createLocalJWKSet } = await import('jose')
    const config = this.#config
    if (config === null) throw refusedToken('This node trusts no ServiceAccounts')
    this.#keys ??= createLocalJWKSet({ keys: withoutRepeats(config.keys) })
    await compactVerify(token, this.#keys, { algorithms: ALGORITHMS }).catch(({ code = '' }: { code?: string }) => {
      throw refusedToken(SIGNATURE_FAULTS[code] ?? 'The signature of the token is not valid')
    })
    if (config !== this.#config) return this.#verify(token, nowMs)
    const claims = partOf(token, 'claims') ?? {}
    // The issuer is not checked. The keys already prove which cluster has signed, and a cluster can have several issuers.
    const subject = subjectOf(token)
    let expiresAtMs: number
    try {
      if (![claims['aud']].flat().includes(config.audience))
        throw refusal('The token has the wrong audience', config.audience)
      expiresAtMs = expiryIn((name) => claims[name], nowMs)
    } catch (error) {
      throw error instanceof InsiError ? refusedClaims(subject, error) : error
    }
    const account = this.#accounts.get(subject)
    if (account === undefined) throw refusedAccount(subject, `No tenant lists the ${accountText(subject)}`)
    const verified = { account, expiresAtMs }
    this.#verified.set(token, verified)
    return verified
  }
}

function subjectOf(token: string): string {
  const subject = partOf(token, 'claims')?.['sub']
  return typeof subject === 'string' ? subject : ''
}

/** An API server can be given a key twice, and jose refuses a token that matches several keys. */
const withoutRepeats = <Key>(keys: readonly Key[]): Key[] => [
  ...new Map(keys.map((key) => [JSON.stringify(key), key])).values(),
]

const refusal = (reason: string, expected: string): Error =>
  refusedToken(mayQuote(expected) ? `${reason}. It must be ${JSON.stringify(expected)}` : reason)

const grantsOf = (permissions: readonly Permission[]): Grant[] => [
  { rules: [{ permissions, spaces: SPACES, keyPrefixes: null, topics: null, ...ANY_UPLOAD }], requestsPerSecond: null },
]

const isCovered = ({ grants }: Account, permissions: readonly Permission[]): boolean =>
  grants.every(({ rules }) => permissionsOf(rules).every((one) => permissions.includes(one)))
