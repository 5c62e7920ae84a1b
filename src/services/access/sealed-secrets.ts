// How the secrets of token-secret.ts are stored. To seal something is to encrypt it with AES-256-GCM:
//
//   a seal              nonce 12 | encrypted content | tag 16
//   the current secret  one seal of its 32 bytes for each instance secret, with a key that is derived from that
//   the former secrets  one seal with the current secret's key. For each of them: secret 32 | end of its use 6
//
// The former secrets are a value of root.
import { createCipheriv, createDecipheriv, hash, hkdfSync } from 'node:crypto'
import type { Random } from '../../base/random.ts'
import { NOTE_MARK } from './tenant-notes.ts'
import { TokenCodec } from './tokens.ts'

const CIPHER = 'aes-256-gcm'
const SEAL_INFO = 'insi key secret 1'
const SECRET_BYTES = 32
const NONCE_BYTES = 12
const TAG_BYTES = 16
const TIME_BYTES = 6
const SEAL_BYTES = NONCE_BYTES + SECRET_BYTES + TAG_BYTES
const FORMER_BYTES = SECRET_BYTES + TIME_BYTES

export interface Secret {
  readonly bytes: Buffer
  readonly codec: TokenCodec
}

export interface FormerSecret extends Secret {
  /** When it was replaced. */
  readonly untilMs: number
}

const secretOf = (bytes: Buffer): Secret => ({ bytes, codec: new TokenCodec(bytes) })

export const newSecret = (random: Random): Secret => secretOf(Buffer.from(random.bytes(SECRET_BYTES)))

export const sealKeyOf = (instanceSecret: string): Buffer =>
  Buffer.from(hkdfSync('sha256', instanceSecret, Buffer.alloc(0), SEAL_INFO, SECRET_BYTES))

export const sealSecret = ({ bytes }: Secret, keys: readonly Buffer[], random: Random): Buffer =>
  Buffer.concat(keys.map((key) => seal(bytes, key, random)))

/** Undefined if none of the keys opens it. */
export function openSecret(sealed: Uint8Array | undefined, keys: readonly Buffer[]): Secret | undefined {
  const [bytes] = piecesOf(sealed, SEAL_BYTES).flatMap((one) => keys.flatMap((key) => unseal(one, key) ?? []))
  return bytes && secretOf(bytes)
}

/** Whether the secret is sealed with exactly these keys, in this order. */
export function isSealedWith(sealed: Uint8Array | undefined, keys: readonly Buffer[]): boolean {
  const seals = piecesOf(sealed, SEAL_BYTES)
  return seals.length === keys.length && keys.every((key, at) => unseal(seals[at], key) !== undefined)
}

/** Like TokenSecret.codec, for the state of a stopped node. */
export const openCodec = (sealed: Uint8Array | undefined, instanceSecrets: readonly string[]): TokenCodec | undefined =>
  openSecret(sealed, instanceSecrets.map(sealKeyOf))?.codec

/** Where the secrets before this one are. No tenant's name begins with a space. Each has its own key, so that the value can be stored first. */
export const formerKeyOf = ({ codec }: Secret): Buffer =>
  Buffer.concat([Buffer.of(NOTE_MARK), Buffer.from(` former ${hash('sha256', codec.sealKey)}`)])

export function sealFormer(former: readonly FormerSecret[], current: Secret, random: Random): Buffer {
  const pieces = former.map(({ bytes, untilMs }) => {
    const piece = Buffer.concat([bytes], FORMER_BYTES)
    piece.writeUIntBE(untilMs, SECRET_BYTES, TIME_BYTES)
    return piece
  })
  return seal(Buffer.concat(pieces), current.codec.sealKey, random)
}

export function openFormer(sealed: Buffer | undefined, current: Secret): FormerSecret[] {
  return piecesOf(unseal(sealed, current.codec.sealKey), FORMER_BYTES).map((piece) => ({
    ...secretOf(piece.subarray(0, SECRET_BYTES)),
    untilMs: piece.readUIntBE(SECRET_BYTES, TIME_BYTES),
  }))
}

export function seal(content: Buffer, key: Buffer, random: Random): Buffer {
  const nonce = random.bytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, key, nonce)
  return Buffer.concat([nonce, cipher.update(content), cipher.final(), cipher.getAuthTag()])
}

/** Undefined if it was sealed with another key. */
export function unseal(sealed: Buffer | undefined, key: Buffer): Buffer | undefined {
  if (sealed === undefined) return undefined
  try {
    const decipher = createDecipheriv(CIPHER, key, sealed.subarray(0, NONCE_BYTES))
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES))
    return Buffer.concat([decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()])
  } catch {
    return undefined
  }
}

function piecesOf(bytes: Uint8Array | undefined, sizeBytes: number): Buffer[] {
  const all = Buffer.from(bytes ?? [])
  const length = Math.floor(all.length / sizeBytes)
  return Array.from({ length }, (_, at) => all.subarray(at * sizeBytes, (at + 1) * sizeBytes))
}
