// The secret from which the tokens of API keys are derived. It is random, so that a token reveals nothing about the instance secret. The
// cluster creates it with the first key, and stores it encrypted (see sealed-secrets.ts).
//
// A token can also come from:
//
//   a former secret      one that renew() has replaced. It only counts for the keys that are old enough
//   the instance secret  from before there was a secret for tokens
//   a lost secret        one that no instance secret can decrypt, for example after a restore to another cluster. The next key gets a
//                        new secret. Existing tokens remain valid, because their digests are stored. They can be shown and sign tokens
//                        again once keep() has noted them
import { timingSafeEqual } from 'node:crypto'
import { HintedError, LimitError } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import { SECRET_RENEWALS_MAX } from '../../contract/limits.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { TenantRecord } from '../../state/state-reader.ts'
import type { CommonParts } from '../parts.ts'
import {
  formerKeyOf,
  isSealedWith,
  newSecret,
  openFormer,
  openSecret,
  seal,
  sealFormer,
  sealKeyOf,
  sealSecret,
  unseal,
} from './sealed-secrets.ts'
import type { FormerSecret, Secret } from './sealed-secrets.ts'
import { changeNote, noteAt, noteOf } from './tenant-notes.ts'
import type { NotedKey } from './tenant-notes.ts'
import { TokenCodec, tokenDigest } from './tokens.ts'
import type { TokenContent } from './tokens.ts'

const EARLIER_MAC_KEY_INFO = 'insi token mac 1'
const ATTEMPTS_MAX = 10

/** The secrets of the state. */
interface Secrets {
  /** The current one as it is stored. Undefined if there is none yet. */
  readonly sealed: Uint8Array | undefined
  /** Also undefined if this node cannot decrypt it. */
  readonly current: Secret | undefined
  /** Newest first. */
  readonly former: readonly FormerSecret[]
}

const keepsChanging = (): Error => insiError('OVERLOADED', 'The secret for new keys keeps changing')
const notedDigestOf = (token: string): string => tokenDigest(token).toString('base64')

export class TokenSecret {
  readonly #deps: CommonParts
  readonly #sealKeys: readonly Buffer[]
  readonly #instanceCodecs: readonly TokenCodec[]
  #opened: Secrets = { sealed: undefined, current: undefined, former: [] }

  /** `instanceSecrets`: the current one, then the previous one if there is one. */
  constructor(deps: CommonParts, instanceSecrets: readonly string[]) {
    this.#deps = deps
    this.#sealKeys = instanceSecrets.map(sealKeyOf)
    this.#instanceCodecs = instanceSecrets.map((secret) => new TokenCodec(Buffer.from(secret), EARLIER_MAC_KEY_INFO))
  }

  /** Undefined if there is no secret yet, or if this node cannot decrypt it. */
  get codec(): TokenCodec | undefined {
    return this.#secrets().current?.codec
  }

  /** Like `codec`, but creates the secret if necessary. Rejects with the replicator's errors. */
  async needed(): Promise<TokenCodec> {
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
      if (this.codec === undefined) await this.#deps.replicator.readBarrier()
      const { current, sealed } = this.#secrets()
      if (current !== undefined) return current.codec
      const created = newSecret(this.#deps.random)
      if (await this.#replace(sealed, created)) return created.codec
      // Another node has just stored one.
    }
    throw keepsChanging()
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
    const { current, former, sealed } = this.#secrets()
    if (current === undefined) return
    if (former.length >= SECRET_RENEWALS_MAX)
      throw new LimitError(
        'secretRenewals',
        'KEY_LIMIT_REACHED',
        `The secret can be renewed at most ${SECRET_RENEWALS_MAX} times`,
      )
    const untilMs = Math.floor(Math.max(clock.nowMs(), reader.timeMs))
    const next = newSecret(random)
    const value = sealFormer([{ ...current, untilMs }, ...former], next, random)
    const target = { space: 'value', tenantId: ROOT_TENANT_ID, key: formerKeyOf(next) } as const
    await proposer.apply({ type: 'kv.set', timeMs: clock.nowMs(), ...target, value, ttlMs: 0 })
    if (!(await this.#replace(sealed, next))) throw keepsChanging()
  }

  /**
   * Encrypts the secret with the current instance secrets if necessary, so that older ones are no longer needed. Resolves with false if
   * none of them can decrypt it.
   */
  async reseal(): Promise<boolean> {
    const { current, sealed } = this.#secrets()
    if (current === undefined) return sealed === undefined
    if (!isSealedWith(sealed, this.#sealKeys)) await this.#replace(sealed, current)
    return true
  }

  /** Whether the cluster has issued a token. Does not check that its key still exists. */
  isGenuine(token: string, content: TokenContent): boolean {
    return this.#hasDigest(token, content) || this.#codecsOf(content).some((codec) => codec.isAuthentic(token))
  }

  /** The token of an existing key, exactly as it was issued if possible. `codec` is the result of needed(). */
  issuedToken(codec: TokenCodec, content: TokenContent): string {
    const candidates = [codec, ...this.#instanceCodecs].map((one) => one.make(content))
    const isIssued = (token: string): boolean => this.#isIssued(token, content)
    return candidates.find(isIssued) ?? this.tokensOf(content).find(isIssued) ?? codec.make(content)
  }

  /** All tokens of a key that this node can recreate. */
  *tokensOf(content: TokenContent): Generator<string, void> {
    for (const codec of this.#codecsOf(content)) {
      yield codec.make(content)
      for (const { sealed } of this.#notesOf(content)) {
        const token = unseal(Buffer.from(sealed, 'base64'), codec.sealKey)
        if (token !== undefined) yield token.toString()
      }
    }
  }

  /**
   * Makes sure that a genuine token of the tenant's own key can sign tokens now, and stays valid with the next secret. That takes a note
   * only if the secret has changed since the key was created.
   */
  async keep(codec: TokenCodec, tenant: TenantRecord, token: string): Promise<void> {
    const { keyUuid } = tenant
    const { random, reader } = this.#deps
    const content = { kind: 'entity', keyUuid } as const
    const canRecreate = codec.make(content) === token || this.tokensOf(content).some((one) => one === token)
    if (canRecreate && this.#hasDigest(token, content)) return
    const digest = notedDigestOf(token)
    const others = noteOf(this.#deps, tenant).keys.filter((one) => one.digest !== digest && reader.key(one.keyUuid))
    const sealed = seal(Buffer.from(token), codec.sealKey, random).toString('base64')
    await changeNote(this.#deps, tenant, { keys: [...others, { keyUuid, digest, sealed }] })
  }

  /** Decrypts them only when they have changed. */
  #secrets(): Secrets {
    const sealed = this.#deps.reader.keySecret
    if (sealed !== this.#opened.sealed) {
      const current = openSecret(sealed, this.#sealKeys)
      const former = current === undefined ? [] : openFormer(noteAt(this.#deps, formerKeyOf(current)), current)
      this.#opened = { sealed, current, former }
    }
    return this.#opened
  }

  /** Resolves with false if the stored secret is no longer `replaced`. */
  async #replace(replaced: Uint8Array | undefined, secret: Secret): Promise<boolean> {
    const { clock, proposer, random } = this.#deps
    const replaces = replaced ?? Buffer.alloc(0)
    const sealed = sealSecret(secret, this.#sealKeys, random)
    return (await proposer.submit({ type: 'key-secret.set', timeMs: clock.nowMs(), replaces, sealed })).ok
  }

  /** The current codec, and the former ones that the key is old enough for. */
  #codecsOf(content: TokenContent): TokenCodec[] {
    const { current, former } = this.#secrets()
    if (current === undefined) return []
    const createdAtMs = this.#deps.reader.key(content.keyUuid)?.createdAtMs ?? Number.POSITIVE_INFINITY
    const usable = former.filter(
      ({ codec, untilMs }) => createdAtMs < untilMs || this.#isIssued(codec.make(content), content),
    )
    return [current, ...usable].map(({ codec }) => codec)
  }

  /** Whether the key was created with this token. */
  #isIssued(token: string, { keyUuid }: TokenContent): boolean {
    const stored = this.#deps.reader.key(keyUuid)?.tokenDigest
    const digest = tokenDigest(token)
    return stored?.length === digest.length && timingSafeEqual(digest, stored)
  }

  /** Whether the token is valid without any secret. */
  #hasDigest(token: string, content: TokenContent): boolean {
    return (
      this.#isIssued(token, content) || this.#notesOf(content).some(({ digest }) => digest === notedDigestOf(token))
    )
  }

  /** What keep() has noted about a key. */
  #notesOf({ keyUuid }: TokenContent): NotedKey[] {
    const { reader } = this.#deps
    const key = reader.key(keyUuid)
    const tenant = key?.kind === 'entity' ? reader.tenant(key.tenantId) : undefined
    return tenant === undefined ? [] : noteOf(this.#deps, tenant).keys.filter((one) => one.keyUuid === keyUuid)
  }
}
