// Tokens that an application signs for its clients, such as browsers, without asking the server: JSON Web Tokens (RFC 7519), signed with
// HS256 and an API key as the secret.
//
//   header  alg: HS256, kid: ID of the API key, and perhaps typ: LINK_TOKEN_TYPE
//   claims  exp (at most SIGNED_TOKEN_LIFETIME_MS_MAX ahead), the fields of a rule or a list of rules in `allow`, and others, such as
//           those of an identity provider, which have no effect
//
// A page can turn its token into one for a link, which only reads one file. That has the same header and claims, and instead of the
// signature: HMAC-SHA-256 of the file's key with the signature as the secret, followed by the file's key.
//
// A token never allows more than its key does, and never allows managing keys. It becomes invalid when its key does.
import { createHmac, timingSafeEqual } from 'node:crypto'
import { memberFinder, unknownMember } from '../../base/member-finder.ts'
import { meantName, nearestName } from '../../config/spelling.ts'
import { insiError } from '../../contract/errors.ts'
import {
  DATABASE_COUNT,
  GRANT_PATTERNS_BYTES_MAX,
  GRANT_PATTERNS_MAX,
  GRANT_RULES_MAX,
  KEY_ID_CHARS,
  SIGNED_TOKEN_LIFETIME_MS_MAX,
} from '../../contract/limits.ts'
import { ANY_UPLOAD, PERMISSIONS, SPACES } from '../../contract/grant.ts'
import { plainName, restrictionNamed } from '../../contract/restriction-names.ts'
import type { Grant, Rule } from '../../contract/grant.ts'
import { RULE } from '../../contract/key-routes.ts'
import { LINK_TOKEN_TYPE } from '../../contract/key-shapes.ts'
import { arePatternsSmall, areRulesSmall, isUploadType } from './grants.ts'
import { parseKeyId } from './tokens.ts'
import type { TokenContent } from './tokens.ts'

/** Longest possible signed token. */
export const SIGNED_TOKEN_CHARS_MAX = 4 * 1024
/** How far the application's clock can be ahead. */
const CLOCK_TOLERANCE_MS = 60_000

/** The claims that restrict a token. */
const RIGHTS = RULE.fields.map(({ name }) => name)
/** Parts of the other names, such as `type`, are common claims. */
const OFTEN_MISSPELLED = RIGHTS.filter((name) => !name.includes('upload'))
/** Earlier releases reject this claim, and would ignore one with a name such as `rules`. */
const ALLOW = 'allow'
/** Only for the rules in ALLOW, where earlier releases reject them. */
const RULE_RIGHTS = [...RIGHTS, 'keys', 'topic_names', 'db']
const SIGNATURE_BYTES = 32
const SHOWN_NAME_CHARS_MAX = 64
/** RFC 7519 §4.1. */
const REGISTERED = ['iss', 'sub', 'aud', 'exp', 'nbf', 'iat', 'jti'] as const
/** Identity providers use these for their own purposes. They only look like a restriction if they contain a permission. */
const RIGHTS_ELSEWHERE = /^(scopes?|scp|roles?|access|modes?|actions?|methods?|operations?|insi)$/i
/** The beginning of names such as `https://example.com/permissions` and `insi_topics`. */
const NAMESPACE = /^(.*[/:.#])?((x-)?insi[_-]?(?=.))?/i
/** The year 5138. A larger number is in milliseconds. */
const SECONDS_MAX = 1e11

const PATTERNS_LIMIT = `${GRANT_PATTERNS_MAX} elements and ${GRANT_PATTERNS_BYTES_MAX} bytes`

export interface SignedToken {
  /** The key that signed the token. */
  readonly content: TokenContent
  /** The same for all spellings of a token, and another one for all links from it. So a page cannot pose as many clients. */
  readonly identity: string
  readonly grants: readonly Grant[]
  readonly expiresAtMs: number
  /** Why it may allow more than its author meant. Releases have accepted such tokens, so only a setting refuses them. */
  readonly warning: string | undefined
}

export interface SignedTokenOptions {
  /** The tokens of the key, which are the possible secrets. */
  readonly secretsOf: (content: TokenContent) => Iterable<string>
  readonly nowMs: number
}

/** Signed tokens contain dots, and generated keys never do. Look for a chosen key first. */
export function isSignedToken(token: string): boolean {
  return token.includes('.')
}

/** The key that a token names, without any proof. Undefined for other text. */
export function claimedSignerOf(text: string): TokenContent | undefined {
  return text.length <= SIGNED_TOKEN_CHARS_MAX && isSignedToken(text)
    ? signerIn(partOf(text, 'header') ?? {})
    : undefined
}

/** Does not verify it. Undefined if it is not JSON. */
export const partOf = (token: string, part: 'claims' | 'header') =>
  jsonIn(Buffer.from(token.split('.', 2)[part === 'header' ? 0 : 1] ?? '', 'base64url').toString())

const signerIn = ({ kid }: Readonly<Record<string, unknown>>) => (typeof kid === 'string' ? parseKeyId(kid) : undefined)

/** Resolves with undefined if the text is not a token. Otherwise, a refusal says what is wrong with it. */
export async function verifySignedToken(
  token: string,
  { nowMs, secretsOf }: SignedTokenOptions,
): Promise<SignedToken | undefined> {
  // Loaded on demand, because only some applications use signed tokens.
  const { compactVerify } = await import('jose')
  const header = partOf(token, 'header')
  if (header === undefined) return undefined
  if (header['alg'] !== 'HS256') throw refusedToken('The token must be signed with HS256')
  const content = signerIn(header)
  if (content === undefined)
    throw refusedToken(`The header "kid" must be the first ${KEY_ID_CHARS} characters of a tenant's generated API key`)
  const isLink = header['typ'] === LINK_TOKEN_TYPE
  let payload: string | undefined
  let original = token
  const signed = token.slice(0, token.lastIndexOf('.'))
  const signature = Buffer.from(token.slice(signed.length + 1), 'base64url')
  const file = signature.subarray(SIGNATURE_BYTES)
  for (const secret of secretsOf(content)) {
    if (file.length > 0) {
      const hidden = createHmac('sha256', secret).update(signed).digest()
      const expected = createHmac('sha256', hidden).update(file).digest()
      if (!timingSafeEqual(expected, signature.subarray(0, SIGNATURE_BYTES))) continue
      original = `${signed}.${hidden.toString('base64url')}`
    }
    const verified = await compactVerify(original, Buffer.from(secret), { algorithms: ['HS256'] }).catch(
      () => undefined,
    )
    if (verified === undefined) continue
    payload = Buffer.from(verified.payload).toString()
    break
  }
  if (payload === undefined) throw refusedToken('The signature does not match the API key that "kid" names')
  const claims = jsonIn(payload)
  if (claims === undefined) throw refusedToken('The claims must be a JSON object')
  const { expiresAtMs, grant } = readClaims(claims, nowMs)
  const grants = [grant]
  if (isLink) grants.push(linkGrant(grant.rules[0]?.keyPrefixes ?? []))
  if (file.length > 0) grants.push(linkGrant([file.toString()]))
  const identity = file.length > 0 ? `link ${signed}` : `${signed}.${signature.toString('base64url')}`
  return { content, identity, expiresAtMs, grants, warning: warningOf(claims) }
}

function linkGrant(keys: readonly string[]): Grant {
  const rule = { permissions: ['read'], spaces: ['blob'], keyPrefixes: [], keys, topics: null } as const
  return { rules: [{ ...rule, ...ANY_UPLOAD }], requestsPerSecond: null }
}

/** Unless the signature is valid, the reason must not depend on which keys exist. */
export function refusedToken(reason: string): Error {
  return insiError('AUTHENTICATION_FAILED', undefined, { reason })
}

export function expiredToken(expiresAtMs: number): Error {
  return refusedToken(`The token expired at ${timeText(expiresAtMs)}`)
}

function readClaims(claims: Readonly<Record<string, unknown>>, nowMs: number): { grant: Grant; expiresAtMs: number } {
  const claim = memberFinder(claims)
  for (const [name, value] of Object.entries(claims)) {
    if (unknownMember([name], [...RIGHTS, ALLOW]) === undefined) continue
    if (/^(keys|topic_?names)$/i.test(name))
      throw refusedToken(`The claim "${name}" only works in a rule. Put it and the other restrictions in "${ALLOW}"`)
    if (Array.isArray(value) && /^(rules|grants)$/i.test(name) && nestedRestriction([name], value) !== undefined)
      throw refusedToken(`The claim "${name}" is unknown. Did you mean "${ALLOW}"?`)
    // Applications can add claims of their own, but one that was meant as a restriction would allow too much.
    const nested = nestedRestriction([name], value)
    // A token with permissions at the top level shows that its author knows where they belong.
    const isOwn = claim('permissions') !== undefined && nested !== 'key_prefixes' && !/insi/i.test(name)
    if (nested !== undefined && !isOwn) {
      throw refusedToken(`The claim "${name}" has no effect. Put "${nested}" at the top level of the token`)
    }
    if (/(^|[/:.#])insi$/i.test(name) && typeof value === 'object') {
      throw refusedToken(`The claim "${name}" has no effect. Put restrictions at the top level of the token`)
    }
    if (unknownMember([name], REGISTERED) === undefined) continue
    const meant = restrictionMeant(name, value)
    if (meant === 'limits')
      throw refusedToken(`The claim "${name}" has no effect. Tokens share the limits of their key`)
    if (meant !== undefined) throw refusedToken(`The claim "${name}" is unknown. Did you mean "${meant}"?`)
  }
  const expiresAtMs = expiryIn(claim, nowMs)
  const rules = claim(ALLOW) === undefined ? [ruleOf(claim)] : rulesOf(claim)
  return { grant: { rules, requestsPerSecond: null }, expiresAtMs }
}

/** When a token expires. Throws unless it is valid now. */
export function expiryIn(claim: Claims, nowMs: number): number {
  const startsAtMs = timeOf(claim('nbf') ?? 0, 'nbf')
  if (startsAtMs > nowMs + CLOCK_TOLERANCE_MS) {
    throw refusedToken(`The token is not valid until ${timeText(startsAtMs)}`)
  }
  const expiresAtMs = timeOf(claim('exp'), 'exp')
  if (expiresAtMs <= nowMs) throw expiredToken(expiresAtMs)
  if (expiresAtMs > nowMs + SIGNED_TOKEN_LIFETIME_MS_MAX + CLOCK_TOLERANCE_MS) {
    throw refusedToken('The token must expire within 24 hours')
  }
  return expiresAtMs
}

function warningOf(claims: Readonly<Record<string, unknown>>): string | undefined {
  const claim = memberFinder(claims)
  if (claim('permissions') === undefined && claim(ALLOW) === undefined)
    return 'The token has no "permissions", so it may read, write, publish and subscribe'
  const [name] =
    Object.entries(claims).find(
      ([one, value]) =>
        unknownMember([one], [...RIGHTS, ALLOW]) !== undefined &&
        (hasRuleRight(one, value) ||
          isMisspelledUploadRight(one, value) ||
          nestedRestriction([one], value) !== undefined),
    ) ?? []
  if (name === undefined) return undefined
  const shown = JSON.stringify(name.slice(0, SHOWN_NAME_CHARS_MAX))
  return `The claim ${shown} has no effect, but looks like a restriction. Put restrictions in a rule in "${ALLOW}"`
}

/** Whether a member is or contains something that looks like `keys`, `topic_names` or `db`. */
function hasRuleRight(fullName: string, value: unknown): boolean {
  const name = plainName(fullName.replace(NAMESPACE, ''))
  if (/^(db|database)(s|index|number)?$/.test(name) && [value].flat().some(isWholeNumber)) return true
  if (/^(exact|allowed)?keys$|^keynames$|^exact(key|topic)s?$/.test(name)) return true
  const inner = typeof value === 'string' ? jsonIn(value) : value
  return (
    typeof inner === 'object' &&
    inner !== null &&
    Object.entries(inner).some(([one, member]) => hasRuleRight(one, member))
  )
}

/** Also accepts a string of digits. */
const isWholeNumber = (value: unknown): boolean =>
  (typeof value === 'string' || typeof value === 'number') && /^\d+$/.test(String(value))

/** Only a list can be meant as `upload_types`, because claims such as `upload_time` are similar. */
function isMisspelledUploadRight(name: string, value: unknown): boolean {
  const right = Array.isArray(value) ? 'upload_types' : 'max_upload_bytes'
  return nearestName(name.slice(0, SHOWN_NAME_CHARS_MAX), [right]) !== undefined
}

type Claims = (name: string) => unknown

function rulesOf(claim: Claims): Rule[] {
  const list = claim(ALLOW)
  const isRule = (one: unknown): one is Readonly<Record<string, unknown>> =>
    typeof one === 'object' && one !== null && !Array.isArray(one)
  if (!Array.isArray(list) || list.length === 0 || list.length > GRANT_RULES_MAX || !list.every(isRule)) {
    throw refusedToken(
      `The claim "${ALLOW}" must be a list of 1 to ${GRANT_RULES_MAX} rules. For a list of permissions, use "permissions"`,
    )
  }
  const beside = RIGHTS.find((name) => claim(name) !== undefined)
  if (beside !== undefined)
    throw refusedToken(`The claim "${beside}" cannot be combined with "${ALLOW}". Put it in a rule`)
  const rules = list.map((members) => {
    const unknown = unknownMember(Object.keys(members), RULE_RIGHTS)
    if (unknown !== undefined) throw refusedToken(`A rule cannot have "${unknown}", only ${RULE_RIGHTS.join(', ')}`)
    const member = memberFinder(members)
    if (member('permissions') === undefined) throw refusedToken('Each rule needs "permissions"')
    return narrowed(ruleOf(member), member)
  })
  if (areRulesSmall(rules)) return rules
  throw refusedToken(`All rules together can have at most ${PATTERNS_LIMIT} in each kind of list`)
}

function ruleOf(claim: Claims): Rule {
  const maxUploadBytes = claim('max_upload_bytes')
  if (maxUploadBytes !== undefined && !(Number.isSafeInteger(maxUploadBytes) && Number(maxUploadBytes) >= 0))
    throw refusedToken('The claim "max_upload_bytes" must be a number of bytes')
  const uploadTypes = textsOf(claim('upload_types'), 'upload_types')
  if (uploadTypes?.every(isUploadType) === false)
    throw refusedToken('The claim "upload_types" must only contain media types, such as image/png or image/*')
  return {
    permissions: choicesOf(claim('permissions'), 'permissions', PERMISSIONS).filter((one) => one !== 'manage'),
    spaces: choicesOf(claim('spaces'), 'spaces', SPACES),
    keyPrefixes: textsOf(claim('key_prefixes'), 'key_prefixes'),
    topics: textsOf(claim('topics'), 'topics'),
    maxUploadBytes: maxUploadBytes === undefined ? null : Number(maxUploadBytes),
    uploadTypes,
  }
}

const isDatabase = (value: unknown): value is number =>
  Number.isInteger(value) && Number(value) >= 0 && Number(value) < DATABASE_COUNT

function narrowed(rule: Rule, claim: Claims): Rule {
  const [keys, db] = [textsOf(claim('keys'), 'keys'), claim('db')]
  const topicNames = textsOf(claim('topic_names'), 'topic_names')
  const named = {
    ...rule,
    ...(keys && { keys, keyPrefixes: rule.keyPrefixes ?? [] }),
    ...(topicNames && { topicNames, topics: rule.topics ?? [] }),
  }
  if (db === undefined) return named
  if (!isDatabase(db)) throw refusedToken(`The claim "db" must be a number from 0 to ${DATABASE_COUNT - 1}`)
  // Files are in no database, so they have to be asked for.
  return { ...named, db, spaces: claim('spaces') === undefined ? ['value', 'cache'] : rule.spaces }
}

/** The claim that an unknown one was probably meant to be. */
function restrictionMeant(name: string, value: unknown): string | undefined {
  if (/^max(file|blob)?(size|bytes)+$/.test(plainName(name))) return 'max_upload_bytes'
  if (/^(allowed)?(allowed|file|mime|media|content)types$/.test(plainName(name))) return 'upload_types'
  const restriction = meantName(name, OFTEN_MISSPELLED) ?? restrictionNamed(name)
  return restriction === 'ttl_ms' ? 'exp' : (restriction ?? rightMeant(name, value))
}

/** The restriction at any depth inside the value of a claim, such as `insi: { permissions }`. */
function nestedRestriction(path: readonly string[], value: unknown): string | undefined {
  const inner = typeof value === 'string' ? jsonIn(value) : value
  if (typeof inner !== 'object' || inner === null) return undefined
  for (const [name, member] of Object.entries(inner)) {
    // Identity providers list the roles that a user has in other applications.
    if (name === 'roles' && !path.some((outer) => /insi/i.test(outer))) continue
    const found = rightMeant(name, member) ?? nestedRestriction([...path, name], member)
    if (found !== undefined) return found
  }
  return undefined
}

/** Also for the value of a claim, because some identity providers only allow text there. */
function jsonIn(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    return /^\s*[[{]/.test(text) ? (JSON.parse(text) as Record<string, unknown>) : undefined
  } catch {
    return undefined
  }
}

/** Which of the RIGHTS a member looks like. Unlike restrictionMeant(), it accepts an application's own expirations and limits. */
function rightMeant(fullName: string, value: unknown): string | undefined {
  const name = fullName.replace(NAMESPACE, '')
  const right = RIGHTS.find((one) => one === restrictionNamed(name))
  if (right !== undefined) return right
  if (typeof value === 'boolean' && /^(can_?)?(read|write)$/i.test(name)) return 'permissions'
  const words: unknown[] = Array.isArray(value)
    ? value
    : RIGHTS_ELSEWHERE.test(name)
      ? String(value).split(/[\s,]+/)
      : []
  return words.some((word) => PERMISSIONS.some((permission) => permission === word)) ? 'permissions' : undefined
}

/** Without milliseconds. No message can contain 404, see docs/ARCHITECTURE.md. */
function timeText(timeMs: number): string {
  return `${new Date(timeMs).toISOString().slice(0, -5)}Z`
}

function timeOf(seconds: unknown, name: string): number {
  if (seconds === undefined) throw refusedToken(`The claim "${name}" is missing`)
  if (typeof seconds !== 'number') throw refusedToken(`The claim "${name}" must be a number`)
  if (Math.abs(seconds) < SECONDS_MAX) return seconds * 1000
  throw refusedToken(`The claim "${name}" must be in seconds, not in milliseconds`)
}

/** All choices if the claim is absent. */
function choicesOf<Choice extends string>(claim: unknown, name: string, choices: readonly Choice[]): readonly Choice[] {
  if (claim === undefined) return choices
  const isKnown = Array.isArray(claim) && claim.every((text) => choices.some((choice) => choice === text))
  if (!isKnown) throw refusedToken(`The claim "${name}" must be a list of ${choices.join(', ')}`)
  return choices.filter((choice) => claim.includes(choice))
}

/** Null if the claim is absent. */
function textsOf(claim: unknown, name: string): readonly string[] | null {
  if (claim === undefined) return null
  const isList = Array.isArray(claim) && claim.every((item) => typeof item === 'string')
  if (!isList) throw refusedToken(`The claim "${name}" must be a list of strings`)
  // An empty prefix matches every key, so an empty variable would remove the restriction.
  if (claim.includes('')) throw refusedToken(`The claim "${name}" contains an empty string`)
  if (arePatternsSmall(claim)) return claim
  throw refusedToken(`The claim "${name}" must have at most ${PATTERNS_LIMIT}`)
}
