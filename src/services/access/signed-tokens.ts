// Tokens that an application signs for its clients, such as browsers, without asking the server: JSON Web Tokens (RFC 7519), signed with
// HS256 and an API key as the secret.
//
//   header  alg: HS256, kid: ID of the API key, and perhaps typ: LINK_TOKEN_TYPE
//   claims  exp (at most SIGNED_TOKEN_LIFETIME_MS_MAX ahead), the rights that contract/token-claims.ts reads, and others, such as those of
//           an identity provider, which have no effect
//
// A page can turn its token into one for a link, which only reads one file. That has the same header and claims, and instead of the
// signature: HMAC-SHA-256 of the file's key with the signature as the secret, followed by the file's key.
//
// A token never allows more than its key does, and never allows managing keys. It becomes invalid when its key does.
import { createHmac, timingSafeEqual } from 'node:crypto'
import type { ErrorDetails, InsiError } from '../../base/errors.ts'
import { memberFinder, unknownMember } from '../../base/member-finder.ts'
import { insiError } from '../../contract/errors.ts'
import { ANY_UPLOAD } from '../../contract/grant.ts'
import type { Grant } from '../../contract/grant.ts'
import { LINK_TOKEN_TYPE } from '../../contract/key-shapes.ts'
import { KEY_ID_CHARS, SIGNED_TOKEN_CHARS_MAX, SIGNED_TOKEN_LIFETIME_MS_MAX } from '../../contract/limits.ts'
import { RIGHTS_CLAIMS, rulesIn } from '../../contract/token-claims.ts'
import { jsonIn, looksLikeRestriction } from './own-claims.ts'
import { parseKeyId } from './tokens.ts'
import type { TokenContent } from './tokens.ts'

/** How far the application's clock can be ahead. */
const CLOCK_TOLERANCE_MS = 60_000

const SIGNATURE_BYTES = 32
const SHOWN_NAME_CHARS_MAX = 64
/** The year 5138. A larger number is in milliseconds. */
const SECONDS_MAX = 1e11

export interface SignedToken {
  /** The key that signed the token. */
  readonly content: TokenContent
  /** The same for all spellings of a token, and another one for all links from it. So a page cannot pose as many clients. */
  readonly identity: string
  readonly grants: readonly Grant[]
  readonly expiresAtMs: number
  readonly isLink: boolean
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
  return { content, identity, expiresAtMs, grants, isLink: isLink || file.length > 0 }
}

function linkGrant(keys: readonly string[]): Grant {
  const rule = { permissions: ['read'], spaces: ['blob'], keyPrefixes: [], keys, topics: null } as const
  return { rules: [{ ...rule, ...ANY_UPLOAD }], requestsPerSecond: null }
}

/** Unless the signature is valid, the reason must not depend on which keys exist. */
export function refusedToken(reason: string, details?: ErrorDetails): InsiError {
  return insiError('AUTHENTICATION_FAILED', `Unauthorized. ${reason}`, { ...details, reason })
}

export function expiredToken(expiresAtMs: number): InsiError {
  return refusedToken(`The token expired at ${timeText(expiresAtMs)}`)
}

function readClaims(claims: Readonly<Record<string, unknown>>, nowMs: number): { grant: Grant; expiresAtMs: number } {
  for (const [name, value] of Object.entries(claims)) {
    if (unknownMember([name], [...RIGHTS_CLAIMS, 'exp']) === undefined || !looksLikeRestriction(name, value)) continue
    throw refusedToken(
      `The claim ${JSON.stringify(name.slice(0, SHOWN_NAME_CHARS_MAX))} looks like a restriction, but has no effect. Remove it, and put restrictions in a rule in "allow"`,
    )
  }
  const expiresAtMs = expiryIn(memberFinder(claims), nowMs)
  return { grant: { rules: rulesIn(claims, refusedToken), requestsPerSecond: null }, expiresAtMs }
}

/** When a token expires. Throws unless it is valid now. */
export function expiryIn(claim: (name: string) => unknown, nowMs: number): number {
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

/** Without milliseconds, which could fail mayQuote(). */
function timeText(timeMs: number): string {
  return `${new Date(timeMs).toISOString().slice(0, -5)}Z`
}

function timeOf(seconds: unknown, name: string): number {
  if (seconds === undefined) throw refusedToken(`The claim "${name}" is missing`)
  if (typeof seconds !== 'number') throw refusedToken(`The claim "${name}" must be a number`)
  if (Math.abs(seconds) < SECONDS_MAX) return seconds * 1000
  throw refusedToken(`The claim "${name}" must be in seconds, not in milliseconds`)
}
