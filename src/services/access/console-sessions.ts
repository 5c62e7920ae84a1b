// Console sessions. The browser keeps the caller's API key in a cookie that scripts cannot read. It is encrypted with the cluster's secret,
// so every node can open it, and nothing has to be stored until the user signs out. A session also ends when its key becomes invalid.
import { hash } from 'node:crypto'
import { InsiError } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import { CONSOLE_SESSION_LIFETIME_MS } from '../../contract/limits.ts'
import { SESSION_ID_BYTES } from '../../state/commands/command-kinds.ts'
import type { Caller } from '../requests/caller.ts'
import type { ApiKeyParts } from './api-key-parts.ts'

const HEADER = { alg: 'dir', enc: 'A256GCM' } as const
const TIME_BYTES = 6
const MS_PER_SECOND = 1_000
const IDENTITY_ID_CHARS = 32

export interface ConsoleSession {
  /** Not verified yet. */
  readonly apiKey: string
  readonly sessionId: Buffer
  /** The session is root's, and `apiKey` is that of the tenant that root has opened. */
  readonly isRootActing?: true
  /**
   * Whether the session has expired or its user has signed out. `caller` must have been authenticated with the API key. Only then does this
   * node's state contain all ended sessions.
   */
  isOver(caller: Caller): boolean
  /** The ID of whoever has signed in. It is no secret, and the same on all nodes and in all sessions with one API key or token. */
  identityIdOf(caller: Caller): string
  /** Throws IDENTITY_CHANGED unless the request has named that ID. */
  requireIdentity(caller: Caller): void
}

/** `clock` shows the time of this node, not of the cluster. */
export function createConsoleSessions({
  clock,
  authenticator,
  proposer,
  random,
  reader,
  replicator,
  revocations,
  secret,
}: ApiKeyParts) {
  /** Undefined if the API key is not valid anymore. */
  async function callerOf(apiKey: string): Promise<Caller | undefined> {
    try {
      return await authenticator.authenticateAnyone(apiKey)
    } catch (error) {
      if (error instanceof InsiError && error.code === 'AUTHENTICATION_FAILED') return undefined
      throw error
    }
  }

  function identityIdOf({ presentedKeyUuid, tokenId = '' }: Caller): string {
    // Root has the same key UUID in most clusters.
    const facts = [replicator.status().clusterId, presentedKeyUuid, tokenId]
    return hash('sha256', facts.join()).slice(0, IDENTITY_ID_CHARS)
  }

  return {
    /** Starts a session and returns it encrypted. Rejects with the replicator's errors if the cluster has no secret yet. */
    async start(apiKey: string): Promise<string> {
      const { sessionKey } = await secret.needed()
      const { EncryptJWT } = await import('jose')
      const nowMs = clock.nowMs()
      const sessionId = Buffer.from(random.bytes(SESSION_ID_BYTES))
      sessionId.writeUIntBE(nowMs, 0, TIME_BYTES)
      return new EncryptJWT({ apiKey })
        .setProtectedHeader(HEADER)
        .setJti(sessionId.toString('base64url'))
        .setExpirationTime(new Date(nowMs + CONSOLE_SESSION_LIFETIME_MS))
        .encrypt(sessionKey)
    },

    /** Decrypts a session. Undefined if it is invalid or has expired. `namedId` is the identity that the request is meant for. */
    async open(text: string, namedId: string | undefined): Promise<ConsoleSession | undefined> {
      const sessionKey = secret.codec?.sessionKey
      if (sessionKey === undefined) return undefined
      const { jwtDecrypt } = await import('jose')
      try {
        const { payload } = await jwtDecrypt(text, sessionKey, { currentDate: new Date(clock.nowMs()) })
        const { apiKey, exp = 0, jti = '' } = payload
        const sessionId = Buffer.from(jti, 'base64url')
        if (sessionId.length !== SESSION_ID_BYTES) return undefined
        const isOver = ({ tenantId }: Caller): boolean =>
          clock.nowMs() >= exp * MS_PER_SECOND || reader.hasSessionEnded(tenantId, sessionId)
        const requireIdentity = (caller: Caller): void => {
          if (identityIdOf(caller) !== namedId) throw insiError('IDENTITY_CHANGED')
        }
        return { apiKey: String(apiKey), sessionId, isOver, identityIdOf, requireIdentity }
      } catch {
        return undefined
      }
    },

    /** Lets root act for the tenant whose data has this UUID, which stays the same when its keys are replaced. */
    async actFor(session: ConsoleSession, scopeUuid: string): Promise<ConsoleSession> {
      const owner = await authenticator.authenticateAnyone(session.apiKey)
      if (session.isOver(owner)) throw insiError('AUTHENTICATION_FAILED')
      session.requireIdentity(owner)
      if (owner.kind !== 'root') throw insiError('ROOT_REQUIRED')
      const find = () => reader.tenantOfScope(scopeUuid)
      const tenant = (authenticator.hasLease ? find() : undefined) ?? (await replicator.readBarrier().then(find))
      if (tenant === undefined)
        throw insiError('IDENTITY_CHANGED', 'This tenant has been deleted, or its data was replaced with a backup')
      if (reader.isRevoked(tenant.tenantId))
        throw insiError('PERMISSION_DENIED', 'This tenant has been revoked, so its data cannot be opened')
      // It is still root's session, and ends when root signs out.
      return {
        sessionId: session.sessionId,
        apiKey: secret.issuedToken(await secret.needed(), { kind: 'entity', keyUuid: tenant.keyUuid }),
        isRootActing: true,
        isOver: () => session.isOver(owner),
        identityIdOf: () => identityIdOf(owner),
        requireIdentity: () => session.requireIdentity(owner),
      }
    },

    /**
     * Ends a session. Resolves when no node accepts it anymore. Only a node that is cut off still accepts root's sessions, just as it accepts
     * root's key. Rejects with IDENTITY_CHANGED or the replicator's errors.
     */
    async end({ apiKey, isOver, requireIdentity, sessionId }: ConsoleSession): Promise<void> {
      const caller = await callerOf(apiKey)
      if (caller === undefined || isOver(caller)) return
      requireIdentity(caller)
      await proposer.submit({ type: 'session.end', timeMs: clock.nowMs(), tenantId: caller.tenantId, sessionId })
      await revocations.settle()
    },
  }
}
