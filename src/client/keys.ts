// An entity's API keys, each with its own permissions. Requires the entity's own key, or one with the permission `manage`.
import type { Permission } from '../contract/grant.ts'
import { ENTITY_KEYS, RULE } from '../contract/key-routes.ts'
import { GENERATED_KEY, isIssued } from '../contract/key-shapes.ts'
import { SIGNED_TOKEN_LIFETIME_MS_MAX, KEY_ID_CHARS } from '../contract/limits.ts'
import { programNameOf } from '../contract/route.ts'
import type { InputOf, OutputOf } from '../contract/route.ts'
import { wireNameOf } from '../contract/shape.ts'
import { base64Of, fromBase64Url } from './bytes.ts'
import { requireArgument, requireKnown } from './errors.ts'
import { checked } from './options.ts'
import type { CallOptions, ReadOptions } from './options.ts'
import { Resource } from './transport/http.ts'
import type { HttpClient } from './transport/http.ts'

type Fields = Omit<InputOf<typeof ENTITY_KEYS.create>, 'name'>
/** What a new key may do, and for how long. */
export type KeyOptions = Omit<Fields, 'allow' | 'permissions'> & { readonly permissions: readonly Permission[] }
/** The same with several rules. */
export type KeyRules = Pick<Fields, 'requestsPerSecond' | 'ttlMs'> & { readonly allow: NonNullable<Fields['allow']> }
/** `key` is only returned once. `id` is its prefix, which is not secret. */
export type NewKey = OutputOf<typeof ENTITY_KEYS.create>
/** What a token may do, and for how long. */
export type TokenOptions = Omit<KeyOptions, 'requestsPerSecond'> & TokenLimits
export type TokenRules = Pick<Fields, 'ttlMs'> & {
  readonly allow: readonly (KeyRules['allow'][number] & TokenLimits)[]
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
export type KeyInfo = OutputOf<typeof ENTITY_KEYS.list>['keys'][number]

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
/** Earlier servers would ignore these at the top level. In `allow`, they reject what they do not know. */
const ONLY_IN_RULES = ['maxUploadBytes', 'uploadTypes', 'keys', 'topicNames', 'db']

let hasWarned = false

/** A warning for rights that restrict keys but not subscriptions, which is rarely intended. */
export function topicsWarningOf({ allow, ...rule }: Fields & TokenLimits): string | undefined {
  const rules: readonly (Fields & TokenLimits)[] = allow ?? [rule]
  const restrictsKeys = rules.some(({ keyPrefixes, keys }) => keyPrefixes ?? keys)
  const hearsAll = rules.some(
    ({ permissions, topicNames, topics }) => permissions?.includes('subscribe') && !topics && !topicNames,
  )
  return restrictsKeys && hearsAll
    ? 'may subscribe to every topic, because key prefixes do not restrict events. List its topics, or ">" for all'
    : undefined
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
    requireSet({ permissions: undefined, ...rule })
  }
}

export class Keys extends Resource {
  /** Pass `permissions` with restrictions such as `keyPrefixes`, or several such rules in `allow`. PERMISSION_DENIED, KEY_LIMIT_REACHED. */
  async create(name: string, rights: KeyOptions | KeyRules, options: CallOptions = {}): Promise<NewKey> {
    requireSet(rights)
    return this.http.ask(ENTITY_KEYS.create, { name, ...rights }, options)
  }

  /**
   * Signs a token locally for one user, such as a visitor to a web page. It has at most the permissions of this client's key, and can never
   * manage keys. It is valid for an hour, or for `ttlMs`, which is at most a day. It stops working when the key is deleted.
   * The root key cannot sign tokens. A chosen key makes a request once a minute, to get the key that signs in its place.
   */
  async createToken(options: TokenOptions | TokenRules): Promise<string> {
    return tokenOf(this.http, options)
  }

  /** What this client's API key may do. */
  async own(options: CallOptions = {}): Promise<OutputOf<typeof ENTITY_KEYS.own>> {
    return this.http.ask(ENTITY_KEYS.own, {}, options)
  }

  /** The entity's own key comes first. */
  async list(options: ReadOptions = {}): Promise<readonly KeyInfo[]> {
    return (await this.http.ask(ENTITY_KEYS.list, {}, options)).keys
  }

  /**
   * Replaces a key with a new one that has the same permissions. `key` is the key itself or its ID. The old key remains valid for
   * `overlapMs`, which is a day by default. API_KEY_NOT_FOUND.
   */
  async rotate(key: string, options: CallOptions & { readonly overlapMs?: number | undefined } = {}): Promise<NewKey> {
    const { overlapMs, ...others } = checked(options, 'overlapMs')
    return this.http.ask(ENTITY_KEYS.rotate, { key, overlapMs }, others)
  }

  /** Resolves when no node accepts the key anymore. API_KEY_NOT_FOUND. */
  async delete(key: string, options: CallOptions = {}): Promise<void> {
    await this.http.ask(ENTITY_KEYS.delete, { key }, options)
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
    'without HTTPS, a link needs a token that can only read. Or use URL.createObjectURL with blobs.get',
  )
  const at = token.lastIndexOf('.') + 1
  const signature = Uint8Array.from(fromBase64Url(token.slice(at)), (character) => character.charCodeAt(0))
  return token.slice(0, at) + base64UrlOf(Uint8Array.from([...(await macOf(signature, key)), ...utf8Of(key)]))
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
  options: Omit<Fields, 'requestsPerSecond'> & TokenLimits,
  { isStable = false, typ }: { readonly isStable?: boolean; readonly typ?: string } = {},
): Promise<string> {
  requireKnown(options, [...TOKEN_RULE_NAMES, 'allow', 'ttlMs'])
  const { ttlMs, ...restrictions } = options
  const { allow, ...rule } = restrictions
  const lifetimeMs = ttlMs ?? TOKEN_TTL_MS_DEFAULT
  const { apiKey, clock } = http
  requireArgument(
    typeof apiKey === 'string' && (GENERATED_KEY.test(apiKey) || !isIssued(apiKey)),
    'tokens need an API key of a tenant, not the root key or a token',
  )
  requireArgument(allow !== undefined || rule.permissions !== undefined, 'permissions are missing')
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
  const warning = hasWarned ? undefined : topicsWarningOf(restrictions)
  if (warning !== undefined) {
    hasWarned = true
    // oxlint-disable-next-line no-console -- An error would break programs that work today.
    console.warn(`insi-client: this token ${warning}`)
  }
  const rules = allow ?? (ONLY_IN_RULES.some((name) => name in rule) ? [rule] : null)
  // A token has the beginning of its key, and lets anyone test guesses of the rest. Only a generated key can afford that.
  const signer = GENERATED_KEY.test(apiKey) ? apiKey : await signingKeyOf(http)
  return signToken(signer, { ...(rules ? { allow: rules.map(claimsOf) } : claimsOf(rule)), exp }, typ)
}

function signingKeyOf(http: HttpClient): Promise<string> {
  const nowMs = http.clock.monotonicMs()
  const known = SIGNING_KEYS.get(http)
  if (known !== undefined && nowMs < known.untilMs) return known.key
  const key = http.ask(ENTITY_KEYS.signing, {}).then((answer) => answer.key)
  SIGNING_KEYS.set(http, { key, untilMs: nowMs + SIGNING_KEY_MS })
  key.catch(() => SIGNING_KEYS.delete(http))
  return key
}

const claimsOf = (rule: object): object =>
  Object.fromEntries(Object.entries(rule).map(([name, value]) => [wireNameOf(name), value]))
