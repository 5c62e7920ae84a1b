// A tenant's API keys, each with its own permissions. Requires the tenant's own key, or one with the permission `manage`.
import { PERMISSIONS_OF_SCOPE } from '../contract/grant.ts'
import type { Permission, Scope } from '../contract/grant.ts'
import { RULE, TENANT_KEYS } from '../contract/key-routes.ts'
import { GENERATED_KEY, isIssued } from '../contract/key-shapes.ts'
import { KEY_ID_CHARS, SIGNED_TOKEN_CHARS_MAX, SIGNED_TOKEN_LIFETIME_MS_MAX } from '../contract/limits.ts'
import { programNameOf } from '../contract/route.ts'
import type { InputOf, OutputOf } from '../contract/route.ts'
import { wireNameOf } from '../contract/shape.ts'
import { rulesIn } from '../contract/token-claims.ts'
import { base64Of, fromBase64Url } from './bytes.ts'
import { ClientError, requireArgument, requireKnown } from './errors.ts'
import { checked } from './options.ts'
import type { CallOptions, ReadOptions } from './options.ts'
import { Resource } from './transport/http.ts'
import type { HttpClient } from './transport/http.ts'

type Fields = Omit<InputOf<typeof TENANT_KEYS.create>, 'name' | 'ifAbsent'>
/** What a new key may do, and for how long. Without `permissions`, they follow from `keyPrefixes` and `topics`. */
export type KeyOptions = Omit<Fields, 'allow' | 'permissions'> &
  (Permitted | { readonly keyPrefixes: readonly string[] } | { readonly topics: readonly string[] })
interface Permitted {
  readonly permissions: readonly Permission[]
}
/** The same with several rules. */
export type KeyRules = Pick<Fields, 'requestsPerSecond' | 'ttlMs'> & { readonly allow: NonNullable<Fields['allow']> }
/** `key` is only returned once. `id` is its prefix, which is not secret. */
export type NewKey = OutputOf<typeof TENANT_KEYS.create>
/** What a token may do, and for how long. */
export type TokenOptions = Omit<Fields, 'allow' | 'permissions' | 'requestsPerSecond'> &
  Permitted &
  TokenLimits &
  AllKeys
export type TokenRules = Pick<Fields, 'ttlMs'> &
  AllKeys & {
    readonly allow: readonly (KeyRules['allow'][number] & Permitted & TokenLimits)[]
  }
interface AllKeys {
  /** Lets the rules that name no keys use all of them. */
  readonly allKeys?: boolean
}
/** Restrictions that only tokens can have. */
interface TokenLimits {
  /** Exactly these keys, and those with one of `keyPrefixes`. */
  readonly keys?: readonly string[]
  /** Exactly these topics, and those that match `topics`. Use it for topics that contain the name of a user. */
  readonly topicNames?: readonly string[]
  /** Only values and cache entries in this database. */
  readonly db?: number
}
export type KeyInfo = OutputOf<typeof TENANT_KEYS.list>['keys'][number]
export interface KeyListOptions extends ReadOptions {
  /** Only keys whose name contains this text, in upper or lower case, or whose ID starts with it. */
  readonly search?: string | undefined
  /** The `next` of the previous page. */
  readonly after?: string | null | undefined
  /** Default: all. */
  readonly limit?: number | undefined
}
/** `next` is null if there are no more keys. */
export interface KeyInfoPage {
  readonly keys: readonly KeyInfo[]
  readonly next: string | null
}

/** A rule in the list of keys. */
export type RuleInfo = Omit<NonNullable<KeyInfo['allow']>[number], 'permissions' | 'spaces'> & {
  readonly permissions: readonly string[]
  readonly spaces?: KeyInfo['spaces'] | undefined
}

const TOKEN_TTL_MS_DEFAULT = 3_600_000

/** A signing key changes if its key is revoked and chosen again, or restored to another cluster. */
const SIGNING_KEY_MS = 60_000
const SIGNING_KEYS = new WeakMap<HttpClient, { readonly key: Promise<string>; readonly untilMs: number }>()

const RULE_NAMES = RULE.fields.map(({ name }) => programNameOf(name))
const TOKEN_RULE_NAMES = [...RULE_NAMES, 'keys', 'topicNames', 'db']
/** A token with one of these has its rule in `allow`. */
const ONLY_IN_RULES = ['keys', 'topicNames', 'db', 'maxValueBytes']

/** The key prefixes or topics that a rule gives access to. Null means all, and undefined that none of its permissions is about them. */
export function scopeOf(rule: RuleInfo, scope: Scope): readonly string[] | null | undefined {
  const texts = rule[scope] ?? null
  const isUsed = PERMISSIONS_OF_SCOPE[scope].some((one) => rule.permissions.includes(one))
  return isUsed || (texts !== null && rule.permissions.includes('manage')) ? texts : undefined
}

/** For showing prefixes or topics in a list. */
export const quotedIfNeeded = (text: string): string => (/[\s,;"]/.test(text) ? JSON.stringify(text) : text)

/** For prefixes that a person has typed. Lists accept `order:*` for `order:`, but in a rule it would only match a real `*`. */
export function requirePlainPrefixes(prefixes: readonly string[] = []): void {
  const starred = prefixes.find((prefix) => prefix.endsWith('*'))
  requireArgument(starred === undefined, `a prefix is not a pattern. Remove the * at the end of ${starred}`)
}

/** Rejects null and undefined, for example from a misspelled variable, and unknown names in rules. Both would mean no restriction. */
function requireSet(restrictions: Fields, names: readonly string[] = RULE_NAMES): void {
  for (const [name, value] of Object.entries<unknown>(restrictions)) {
    requireArgument(value !== undefined && value !== null && !Number.isNaN(value), `${name} is ${String(value)}`)
  }
  const rules = restrictions.allow ?? []
  requireArgument(Array.isArray(rules), 'allow must be a list of rules')
  for (const rule of rules) {
    requireKnown(rule, names)
    requireSet(rule)
  }
}

export class Keys extends Resource {
  /**
   * Pass `permissions` with restrictions such as `keyPrefixes`, or several such rules in `allow`. A rule that names keys or topics must name
   * them for each of its permissions. MISSING_FIELD, PERMISSION_DENIED, KEY_LIMIT_REACHED. With `ifAbsent`, KEY_NAME_TAKEN if a key has
   * this name.
   */
  async create(
    name: string,
    rights: KeyOptions | KeyRules,
    options: CallOptions & { readonly ifAbsent?: boolean | undefined } = {},
  ): Promise<NewKey> {
    requireSet(rights)
    const { ifAbsent, ...others } = checked(options, 'ifAbsent')
    return this.http.ask(TENANT_KEYS.create, { name, ifAbsent, ...rights }, others)
  }

  /**
   * Signs a token locally for one user, such as a visitor to a web page. It has at most the permissions of this client's key, and can never
   * manage keys. It is valid for an hour, or for `ttlMs`, which is at most a day. It stops working when the key is deleted.
   * Each permission needs its keys or topics. For all of them, pass `allKeys: true` or `topics: ['>']`.
   * The root key cannot sign tokens. A chosen key makes a request once a minute, to get the key that signs in its place.
   */
  async createToken(options: TokenOptions | TokenRules): Promise<string> {
    return tokenOf(this.http, options)
  }

  /** What this client's API key may do. */
  async own(options: CallOptions = {}): Promise<OutputOf<typeof TENANT_KEYS.own>> {
    return this.http.ask(TENANT_KEYS.own, {}, options)
  }

  /** Lists all keys, or the first `limit`. The tenant's own key comes first, then the oldest. */
  async list(options: KeyListOptions = {}): Promise<readonly KeyInfo[]> {
    return (await this.page(options)).keys
  }

  /** The same with `next`, which is the `after` of the next page. Only the last page has fewer than `limit` keys. */
  async page(options: KeyListOptions = {}): Promise<KeyInfoPage> {
    const { after, limit = 0, search, ...others } = checked(options, 'after', 'limit', 'search')
    requireArgument(Number.isInteger(limit), 'limit must be a whole number')
    const wanted = limit > 0 ? limit : Infinity
    const keys: KeyInfo[] = []
    let next = after ?? null
    do {
      const fields = {
        search: search || undefined,
        after: next ?? undefined,
        limit: limit > 0 ? limit - keys.length : undefined,
      }
      const page = await this.http.ask(TENANT_KEYS.list, fields, others)
      keys.push(...page.keys)
      next = page.next ?? null
    } while (next !== null && keys.length < wanted)
    return { keys, next }
  }

  /**
   * Replaces a key with a new one that has the same permissions. `key` is the key itself or its ID. The old key remains valid for
   * `overlapMs`, which is a day by default. API_KEY_NOT_FOUND.
   */
  async rotate(key: string, options: CallOptions & { readonly overlapMs?: number | undefined } = {}): Promise<NewKey> {
    const { overlapMs, ...others } = checked(options, 'overlapMs')
    return this.http.ask(TENANT_KEYS.rotate, { key, overlapMs }, others)
  }

  /**
   * Deletes a key, given as itself or its ID, and the replaced keys with its name and rights. With a name, deletes all keys with that name
   * that the caller may change. Resolves when no node accepts them anymore. API_KEY_NOT_FOUND, and INVALID_TARGET_KEY for an unknown
   * name.
   */
  async delete(key: string, options: CallOptions = {}): Promise<void> {
    await this.http.ask(TENANT_KEYS.delete, { key }, options)
  }
}

/** Returns a JSON Web Token (RFC 7519). */
async function signToken(apiKey: string, claims: object, typ: string | undefined): Promise<string> {
  const header = { alg: 'HS256', kid: apiKey.slice(0, KEY_ID_CHARS), typ }
  const text = [header, claims].map((part) => base64UrlOf(JSON.stringify(part))).join('.')
  return `${text}.${base64UrlOf(await macOf(utf8Of(apiKey), text))}`
}

/** Turns a token into one that can only read a file. It does not reveal the token's signature. */
export async function linkTokenOf(token: string, key: string): Promise<string> {
  requireArgument(
    'subtle' in crypto,
    'without HTTPS, a page cannot create links. Create the link in your backend, or use URL.createObjectURL with blobs.get',
  )
  const at = token.lastIndexOf('.') + 1
  const signature = Uint8Array.from(fromBase64Url(token.slice(at)), (character) => character.charCodeAt(0))
  const proof = Uint8Array.from([...(await macOf(signature, key)), ...utf8Of(key)])
  return requireShort(token.slice(0, at) + base64UrlOf(proof))
}

function requireShort(token: string): string {
  requireArgument(
    token.length <= SIGNED_TOKEN_CHARS_MAX,
    `a token can have at most ${SIGNED_TOKEN_CHARS_MAX} characters. Use fewer or shorter keys and topics`,
  )
  return token
}

async function macOf(secret: Uint8Array<ArrayBuffer>, text: string): Promise<Uint8Array> {
  const key = await crypto.subtle.importKey('raw', secret, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign'])
  return new Uint8Array(await crypto.subtle.sign('HMAC', key, utf8Of(text)))
}

const utf8Of = (text: string) => new TextEncoder().encode(text)

function base64UrlOf(value: string | Uint8Array): string {
  return base64Of(value).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')
}

/** A stable token stays the same for a quarter of its lifetime, so it can be valid for that much longer. */
export async function tokenOf(
  http: HttpClient,
  options: Omit<Fields, 'requestsPerSecond'> & TokenLimits & AllKeys,
  { isStable = false, typ }: { readonly isStable?: boolean; readonly typ?: string } = {},
): Promise<string> {
  requireKnown(options, [...TOKEN_RULE_NAMES, 'allow', 'allKeys', 'ttlMs'])
  const { ttlMs, ...restrictions } = options
  const { allKeys, allow, ...rule } = restrictions
  const lifetimeMs = ttlMs ?? TOKEN_TTL_MS_DEFAULT
  const { apiKey, clock } = http
  requireArgument(
    typeof apiKey === 'string' && (GENERATED_KEY.test(apiKey) || !isIssued(apiKey)),
    'tokens need an API key of a tenant, not the root key or a token',
  )
  requireArgument(
    allow === undefined || Object.keys(rule).length === 0,
    'with allow, put all restrictions in its rules',
  )
  requireSet(restrictions, TOKEN_RULE_NAMES)
  requireArgument(
    lifetimeMs > 0 && lifetimeMs <= SIGNED_TOKEN_LIFETIME_MS_MAX,
    `ttlMs must be between 1 and ${SIGNED_TOKEN_LIFETIME_MS_MAX}`,
  )
  const stepMs = lifetimeMs / 4
  const endMs = clock.nowMs() + lifetimeMs
  const exp = (isStable ? (Math.floor(endMs / stepMs) + 1) * stepMs : endMs) / 1000
  const needsRule = ONLY_IN_RULES.some((name) => name in rule) || [rule.permissions].flat().includes('append')
  const rules = allow ?? (needsRule ? [rule] : null)
  const claims = { ...(rules ? { allow: rules.map(claimsOf) } : claimsOf(rule)), all_keys: allKeys, exp }
  rulesIn(claims, (reason) => new ClientError('INVALID_ARGUMENT', reason.replaceAll(/\w+_\w+/g, programNameOf)))
  // A token has the beginning of its key, and lets anyone test guesses of the rest. Only a generated key can afford that.
  const signer = GENERATED_KEY.test(apiKey) ? apiKey : await signingKeyOf(http)
  return requireShort(await signToken(signer, claims, typ))
}

function signingKeyOf(http: HttpClient): Promise<string> {
  const nowMs = http.clock.monotonicMs()
  const known = SIGNING_KEYS.get(http)
  if (known !== undefined && nowMs < known.untilMs) return known.key
  const key = http.ask(TENANT_KEYS.signing, {}).then((answer) => answer.key)
  SIGNING_KEYS.set(http, { key, untilMs: nowMs + SIGNING_KEY_MS })
  key.catch(() => SIGNING_KEYS.delete(http))
  return key
}

const claimsOf = (rule: object): object =>
  Object.fromEntries(Object.entries(rule).map(([name, value]) => [wireNameOf(name), value]))
