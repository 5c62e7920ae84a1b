// Creates and verifies the tokens of keys. Only their digests are stored.
//
//   insi_ + base64url( version 1 | key UUID 16 | kind 1 | MAC 16 )
//         |<──────── 24 characters ─────────>|
//
// The MAC is HMAC-SHA-256 over everything before it, truncated to 16 bytes. Its key is derived from a random secret of the cluster
// (token-secret.ts). A token can be recreated from its key UUID, so lists can show it again. The part before the MAC is not secret. It is the
// key's ID.
//
// An operator key has its role in place of the kind, and is stored as `ROLE UUID`.
import { createHash, createHmac, hkdfSync, timingSafeEqual } from 'node:crypto'
import { assert } from '../../base/assert.ts'
import { bytesToUuid } from '../../base/random.ts'
import { ROLES } from '../../contract/grant.ts'
import type { Role } from '../../contract/grant.ts'
import type { KeyKind } from '../../state/state-reader.ts'

/** Longest possible token. Anything longer is rejected without parsing. */
const TOKEN_CHARS_MAX = 512

const TOKEN_PREFIX = 'insi_'
const TOKEN_VERSION = 1
const UUID_BYTES = 16
const MAC_BYTES = 16
const KIND_OFFSET = 1 + UUID_BYTES
const MAC_OFFSET = KIND_OFFSET + 1
const TOKEN_BYTES = MAC_OFFSET + MAC_BYTES
const MAC_KEY_INFO = 'insi token mac 2'
const SESSION_KEY_INFO = 'insi console session 1'
const SEAL_KEY_INFO = 'insi noted key 1'
const DERIVED_KEY_BYTES = 32
const KIND_CODES: Readonly<Record<KeyKind | Role, number>> = { entity: 1, alias: 2, key: 3, viewer: 4, admin: 5 }

export interface TokenContent {
  readonly kind: KeyKind
  readonly keyUuid: string
}

export const operatorKeyOf = (role: Role, uuid: string): TokenContent => ({ kind: 'key', keyUuid: `${role} ${uuid}` })

/** Undefined unless it is an operator key. */
export const roleOf = ({ keyUuid }: Pick<TokenContent, 'keyUuid'>): Role | undefined =>
  ROLES.find((role) => keyUuid.startsWith(role))

export class TokenCodec {
  /** Encrypts console sessions. */
  readonly sessionKey: Buffer
  /** Encrypts tokens that were derived from another secret. */
  readonly sealKey: Buffer
  readonly #macKey: Buffer

  constructor(secret: Uint8Array, macKeyInfo = MAC_KEY_INFO) {
    const derive = (info: string): Buffer =>
      Buffer.from(hkdfSync('sha256', secret, Buffer.alloc(0), info, DERIVED_KEY_BYTES))
    this.#macKey = derive(macKeyInfo)
    this.sessionKey = derive(SESSION_KEY_INFO)
    this.sealKey = derive(SEAL_KEY_INFO)
  }

  /** Creates a key's token. */
  make(content: TokenContent): string {
    const bytes = Buffer.alloc(TOKEN_BYTES)
    idBytes(content).copy(bytes)
    this.#macOf(bytes).copy(bytes, MAC_OFFSET)
    return TOKEN_PREFIX + bytes.toString('base64url')
  }

  /** Whether a token with a valid format was derived from this codec's secret. */
  isAuthentic(token: string): boolean {
    const bytes = Buffer.from(token.slice(TOKEN_PREFIX.length), 'base64url')
    return timingSafeEqual(this.#macOf(bytes), bytes.subarray(MAC_OFFSET))
  }

  #macOf(bytes: Buffer): Buffer {
    return createHmac('sha256', this.#macKey).update(bytes.subarray(0, MAC_OFFSET)).digest().subarray(0, MAC_BYTES)
  }
}

/** A key's ID, which is the beginning of its token and not secret. */
export function keyIdOf(content: TokenContent): string {
  return TOKEN_PREFIX + idBytes(content).toString('base64url')
}

/** The content of a token, or undefined if the format is invalid. It must not be trusted before the token has been verified. */
export function parseToken(token: string): TokenContent | undefined {
  return parse(token, TOKEN_BYTES)
}

/** The content of a key ID, or undefined if the format is invalid. */
export function parseKeyId(keyId: string): TokenContent | undefined {
  return parse(keyId, MAC_OFFSET)
}

/** The SHA-256 of a token, as stored in the state. */
export function tokenDigest(token: string): Buffer {
  return createHash('sha256').update(token, 'utf8').digest()
}

function parse(text: string, sizeBytes: number): TokenContent | undefined {
  if (text.length > TOKEN_CHARS_MAX || !text.startsWith(TOKEN_PREFIX)) return undefined
  const encoded = text.slice(TOKEN_PREFIX.length)
  const bytes = Buffer.from(encoded, 'base64url')
  // Base64 decoding ignores invalid characters. Compare with the encoded bytes, so that there is only one valid text for each token.
  if (bytes.length !== sizeBytes || bytes.toString('base64url') !== encoded) return undefined
  const kind = (Object.keys(KIND_CODES) as (KeyKind | Role)[]).find((one) => KIND_CODES[one] === bytes[KIND_OFFSET])
  if (bytes[0] !== TOKEN_VERSION || kind === undefined) return undefined
  const keyUuid = bytesToUuid(bytes.subarray(1, KIND_OFFSET))
  return kind === 'viewer' || kind === 'admin' ? operatorKeyOf(kind, keyUuid) : { kind, keyUuid }
}

function idBytes({ keyUuid, kind }: TokenContent): Buffer {
  const role = roleOf({ keyUuid })
  const uuid = Buffer.from(keyUuid.slice(role ? role.length + 1 : 0).replaceAll('-', ''), 'hex')
  assert(uuid.length === UUID_BYTES, 'a key UUID has 16 bytes')
  return Buffer.concat([Buffer.of(TOKEN_VERSION), uuid, Buffer.of(KIND_CODES[role ?? kind])])
}
