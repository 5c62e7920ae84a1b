// The secret from which tokens are derived. It is random, so that a token reveals nothing about the instance secret. The cluster creates it
// with the first key and stores it encrypted:
//
//   for each instance secret: nonce 12 | encrypted secret 32 | tag 16          AES-256-GCM, key derived from the instance secret
//
// The secrets that renew() has replaced are a value of root, which earlier releases leave alone. It is encrypted with the current secret:
//
//   nonce 12 | for each former secret: secret 32, end of its use 6 | tag 16
//
// If no instance secret can decrypt it, for example after a restore to another cluster, the next key gets a new secret. Existing tokens
// remain valid, because their digests are stored. They can be shown and sign tokens again once they have been noted (see keep()).
import { createCipheriv, createDecipheriv, hash, hkdfSync, timingSafeEqual } from 'node:crypto'
import { HintedError } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import { ROOT_ENTITY_ID } from '../../state/commands/commands.ts'
import type { EntityRecord } from '../../state/state-reader.ts'
import { NOTE_MARK, changeNote, noteAt, noteOf } from '../core/entity-notes.ts'
import type { NotedKey } from '../core/entity-notes.ts'
import type { CommonParts } from '../core/parts.ts'
import { TokenCodec, tokenDigest } from './tokens.ts'
import type { TokenContent } from './tokens.ts'

const CIPHER = 'aes-256-gcm'
const SEAL_INFO = 'insi key secret 1'
const EARLIER_MAC_KEY_INFO = 'insi token mac 1'
const SECRET_BYTES = 32
const NONCE_BYTES = 12
const TAG_BYTES = 16
const SEAL_BYTES = NONCE_BYTES + SECRET_BYTES + TAG_BYTES
const TIME_BYTES = 6
const FORMER_BYTES = SECRET_BYTES + TIME_BYTES
const FORMER_COUNT_MAX = 100
const ATTEMPTS_MAX = 10
const NONE = Buffer.alloc(0)

export class TokenSecret {
  readonly #deps: CommonParts
  readonly #sealKeys: readonly Buffer[]
  /** Before there was a secret for tokens, they were derived from the instance secret. */
  readonly #earlierCodecs: readonly TokenCodec[]
  /** The stored secret that `#secret` and `#codec` belong to. */
  #sealed: Uint8Array | undefined
  #secret: Buffer | undefined
  #codec: TokenCodec | undefined
  /** The secrets that renew() has replaced. */
  #former: { readonly bytes: Buffer; readonly codec: TokenCodec; readonly untilMs: number }[] = []

  /** `instanceSecrets`: the current one, then the previous one if there is one. */
  constructor(deps: CommonParts, instanceSecrets: readonly string[]) {
    this.#deps = deps
    this.#sealKeys = instanceSecrets.map(sealKeyOf)
    this.#earlierCodecs = instanceSecrets.map((secret) => new TokenCodec(Buffer.from(secret), EARLIER_MAC_KEY_INFO))
  }

  /** Undefined if there is no secret yet, or if this node cannot decrypt it. */
  get codec(): TokenCodec | undefined {
    const sealed = this.#deps.reader.keySecret
    if (sealed !== this.#sealed) {
      this.#secret = openSecret(sealed, this.#sealKeys)
      this.#codec = this.#secret === undefined ? undefined : new TokenCodec(this.#secret)
      this.#former = this.#codec === undefined ? [] : formerOf(this.#deps, this.#codec)
      this.#sealed = sealed
    }
    return this.#codec
  }

  /** Like `codec`, but creates the secret if necessary. Rejects with the replicator's errors. */
  async needed(): Promise<TokenCodec> {
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
      if (this.codec !== undefined) return this.codec
      await this.#deps.replicator.readBarrier()
      if (this.codec !== undefined) return this.codec
      const secret = Buffer.from(this.#deps.random.bytes(SECRET_BYTES))
      if (await this.#store(secret)) return new TokenCodec(secret)
      // Another node has just stored one.
    }
    throw insiError('OVERLOADED', 'The secret for new keys keeps changing')
  }

  /** Replaces the secret. Existing keys stay as they are, but new ones cannot be derived from the old secret. */
  async renew(): Promise<void> {
    const { clock, proposer, random, reader, replicator } = this.#deps
    if (this.#sealKeys.length > 1)
      throw new HintedError(
        'INVALID_PARAMETER',
        'previousInstanceSecret is still set',
        'Remove it, and restart the nodes.',
      )
    await replicator.readBarrier()
    if (this.codec === undefined || this.#secret === undefined) return
    if (this.#former.length >= FORMER_COUNT_MAX)
      throw insiError('KEY_LIMIT_REACHED', `The secret can be renewed at most ${FORMER_COUNT_MAX} times`)
    const ended = Buffer.concat([this.#secret], FORMER_BYTES)
    ended.writeUIntBE(Math.floor(Math.max(clock.nowMs(), reader.timeMs)), SECRET_BYTES, TIME_BYTES)
    const [secret, replaces] = [Buffer.from(random.bytes(SECRET_BYTES)), this.#sealed]
    const codec = new TokenCodec(secret)
    const value = seal(
      Buffer.concat([ended, ...this.#former.map(({ bytes }) => bytes)]),
      codec.sealKey,
      random.bytes(NONCE_BYTES),
    )
    const target = { space: 'value', entityId: ROOT_ENTITY_ID, key: formerKeyOf(codec) } as const
    await proposer.apply({ type: 'kv.set', timeMs: clock.nowMs(), ...target, value, ttlMs: 0 })
    if (!(await this.#store(secret, replaces))) throw insiError('OVERLOADED', 'The secret for new keys keeps changing')
  }

  /** The current codec, and the former ones that the key is old enough for. */
  #codecsOf(content: TokenContent): TokenCodec[] {
    const [current, key] = [this.codec, this.#deps.reader.key(content.keyUuid)]
    const former = this.#former.filter(
      ({ codec, untilMs }) =>
        key && (key.createdAtMs < untilMs || tokenDigest(codec.make(content)).equals(key.tokenDigest)),
    )
    return current === undefined ? [] : [current, ...former.map(({ codec }) => codec)]
  }

  /** The token of an existing key, exactly as it was issued if possible. `codec` is the result of needed(). */
  issuedToken(codec: TokenCodec, content: TokenContent): string {
    const digest = this.#deps.reader.key(content.keyUuid)?.tokenDigest ?? NONE
    const candidates = [codec, ...this.#earlierCodecs].map((one) => one.make(content))
    const isIssued = (token: string): boolean => tokenDigest(token).equals(digest)
    return candidates.find(isIssued) ?? this.tokensOf(content).find(isIssued) ?? codec.make(content)
  }

  /** Whether a token was derived from the cluster's secret, or from an earlier one and its digest is still stored. */
  isGenuine(token: string, content: TokenContent): boolean {
    const { keyUuid } = content
    const [digest, stored] = [tokenDigest(token), this.#deps.reader.key(keyUuid)?.tokenDigest]
    if (stored?.length === digest.length && timingSafeEqual(digest, stored)) return true
    if (this.#codecsOf(content).some((codec) => codec.isAuthentic(token))) return true
    return this.#noted(keyUuid).some((one) => one.digest === digest.toString('base64'))
  }

  /** All tokens of a key that this node can recreate. */
  *tokensOf(content: TokenContent): Generator<string, void> {
    for (const codec of this.#codecsOf(content)) {
      yield codec.make(content)
      for (const { sealed } of this.#noted(content.keyUuid)) {
        const token = opened(Buffer.from(sealed, 'base64'), codec.sealKey)
        if (token !== undefined) yield token.toString()
      }
    }
  }

  /**
   * Makes sure that a genuine token of the entity's own key can sign tokens now, and stays valid with the next secret. That takes a note
   * only if the secret has changed since the key was created.
   */
  async keep(codec: TokenCodec, entity: EntityRecord, token: string): Promise<void> {
    const { keyUuid } = entity
    const { random, reader } = this.#deps
    const digest = tokenDigest(token).toString('base64')
    const isStored =
      tokenDigest(token).equals(reader.key(keyUuid)?.tokenDigest ?? NONE) ||
      this.#noted(keyUuid).some((one) => one.digest === digest)
    const content = { kind: 'entity', keyUuid } as const
    if (isStored && (codec.make(content) === token || this.tokensOf(content).some((one) => one === token))) return
    const others = noteOf(this.#deps, entity).keys.filter((one) => one.digest !== digest && reader.key(one.keyUuid))
    const sealed = seal(Buffer.from(token), codec.sealKey, random.bytes(NONCE_BYTES)).toString('base64')
    await changeNote(this.#deps, entity, { keys: [...others, { keyUuid, digest, sealed }] })
  }

  #noted(keyUuid: string): NotedKey[] {
    const { reader } = this.#deps
    const key = reader.key(keyUuid)
    const entity = key?.kind === 'entity' ? reader.entity(key.entityId) : undefined
    return entity === undefined ? [] : noteOf(this.#deps, entity).keys.filter((one) => one.keyUuid === keyUuid)
  }

  /**
   * Encrypts the secret with the current instance secrets if necessary, so that older ones are no longer needed. Resolves with false if
   * none of them can decrypt it.
   */
  async reseal(): Promise<boolean> {
    if (this.codec === undefined || this.#secret === undefined || this.#sealed === undefined) {
      return this.#sealed === undefined
    }
    const seals = sealsIn(Buffer.from(this.#sealed))
    const isCurrent =
      seals.length === this.#sealKeys.length &&
      this.#sealKeys.every((key, at) => opened(seals[at] ?? NONE, key) !== undefined)
    if (!isCurrent) await this.#store(this.#secret)
    return true
  }

  /** Returns false if the stored secret has changed in the meantime. */
  async #store(secret: Buffer, replaces: Uint8Array = this.#deps.reader.keySecret ?? NONE): Promise<boolean> {
    const { clock, proposer, random } = this.#deps
    const sealed = Buffer.concat(this.#sealKeys.map((key) => seal(secret, key, random.bytes(NONCE_BYTES))))
    return (await proposer.submit({ type: 'key-secret.set', timeMs: clock.nowMs(), replaces, sealed })).ok
  }
}

const sealKeyOf = (instanceSecret: string): Buffer =>
  Buffer.from(hkdfSync('sha256', instanceSecret, NONE, SEAL_INFO, SECRET_BYTES))

const openSecret = (sealed: Uint8Array | undefined, keys: readonly Buffer[]): Buffer | undefined =>
  sealsIn(Buffer.from(sealed ?? NONE)).flatMap((one) => keys.flatMap((key) => opened(one, key) ?? []))[0]

/** Like TokenSecret.codec, for the state of a stopped node. */
export function openCodec(sealed: Uint8Array | undefined, instanceSecrets: readonly string[]): TokenCodec | undefined {
  const secret = openSecret(sealed, instanceSecrets.map(sealKeyOf))
  return secret && new TokenCodec(secret)
}

/** No tenant's name begins with a space. Each secret has its own key, so that the value can be stored first. */
const formerKeyOf = ({ sealKey }: TokenCodec): Buffer =>
  Buffer.concat([Buffer.of(NOTE_MARK), Buffer.from(` former ${hash('sha256', sealKey)}`)])

function formerOf(deps: CommonParts, codec: TokenCodec) {
  const all = opened(noteAt(deps, formerKeyOf(codec)) ?? NONE, codec.sealKey) ?? NONE
  return Array.from({ length: all.length / FORMER_BYTES }, (_, at) => {
    const bytes = all.subarray(at * FORMER_BYTES, (at + 1) * FORMER_BYTES)
    return {
      bytes,
      codec: new TokenCodec(bytes.subarray(0, SECRET_BYTES)),
      untilMs: bytes.readUIntBE(SECRET_BYTES, TIME_BYTES),
    }
  })
}

function sealsIn(sealed: Buffer): Buffer[] {
  const count = Math.floor(sealed.length / SEAL_BYTES)
  return Array.from({ length: count }, (_, at) => sealed.subarray(at * SEAL_BYTES, (at + 1) * SEAL_BYTES))
}

function seal(secret: Buffer, key: Buffer, nonce: Uint8Array): Buffer {
  const cipher = createCipheriv(CIPHER, key, nonce)
  return Buffer.concat([nonce, cipher.update(secret), cipher.final(), cipher.getAuthTag()])
}

/** Undefined if it was encrypted with another key. */
function opened(one: Buffer, key: Buffer): Buffer | undefined {
  try {
    const decipher = createDecipheriv(CIPHER, key, one.subarray(0, NONCE_BYTES))
    decipher.setAuthTag(one.subarray(-TAG_BYTES))
    return Buffer.concat([decipher.update(one.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()])
  } catch {
    return undefined
  }
}
