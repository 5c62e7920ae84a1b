// Creates, lists and revokes operator keys. They are API keys of root that have a role, and a grant that allows nothing.
import { isExpired } from '../../base/expiry.ts'
import { HintedError, LimitError } from '../../base/errors.ts'
import type { Role } from '../../contract/grant.ts'
import { isIssued } from '../../contract/key-shapes.ts'
import { OPERATOR_KEYS_MAX } from '../../contract/limits.ts'
import type { Consistency } from '../../contract/route.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { KeyRecord, StateReader } from '../../state/state-reader.ts'
import type { Caller } from '../requests/caller.ts'
import { isRepeated, stepOf } from '../requests/idempotency.ts'
import type { ApiKeyParts } from './api-key-parts.ts'
import { createKey, deleteKey, described } from './api-keys.ts'
import { NO_RIGHTS } from './revoking-commands.ts'
import { keyIdOf, roleOf } from './tokens.ts'

/** Oldest first. */
export function operatorKeysOf(reader: StateReader): (KeyRecord & { readonly role: Role })[] {
  return [...reader.keysOf(ROOT_TENANT_ID)].flatMap((key) => {
    const role = roleOf(key)
    return role ? { ...key, role } : []
  })
}

export function createOperatorKeys(deps: ApiKeyParts) {
  const { clock, readGate, reader, replicator, revocations } = deps
  const valid = () => operatorKeysOf(reader).filter(({ expiresAtMs }) => !isExpired(expiresAtMs, clock.nowMs()))

  return {
    async create(root: Caller, name: string, role: Role, ttlMs: number | null) {
      if (name === 'root' || isIssued(name))
        throw new HintedError('INVALID_NAME', 'The name must not be root, or look like a key', 'Choose another name.')
      await replicator.readBarrier()
      const others = isRepeated(root, reader) ? [] : valid()
      if (others.some((key) => key.name === name))
        throw new HintedError('INVALID_NAME', 'An operator key has this name', 'Revoke it, or choose another name.')
      if (others.length >= OPERATOR_KEYS_MAX)
        throw new LimitError(
          'operatorKeys',
          'KEY_LIMIT_REACHED',
          `A cluster can have at most ${OPERATOR_KEYS_MAX} operator keys`,
        )
      return createKey(deps, root, { name, grant: NO_RIGHTS, ttlMs: ttlMs ?? 0 }, role)
    },

    async list(root: Caller, consistency: Consistency) {
      await readGate.enter(root, consistency)
      return { keys: valid().map((key) => ({ ...described(key, deps.replicator.clockAheadMs), role: key.role })) }
    },

    /** Resolves once no node accepts the key anymore. Two requests at the same time can create the same name, and both keys end. */
    async revoke(root: Caller, nameOrKey: string): Promise<void> {
      await replicator.readBarrier()
      // Any key gets the remembered result.
      if (isRepeated(root, reader)) return deleteKey(deps, root, '')
      const found = operatorKeysOf(reader).filter((key) => key.name === nameOrKey || nameOrKey.startsWith(keyIdOf(key)))
      // The last step has the request's own idempotency key.
      for (const [at, { keyUuid }] of found.entries())
        await deleteKey(deps, at === found.length - 1 ? root : stepOf(root, keyUuid), keyUuid)
      if (found.length > 0) return
      if (revocations.hasRecentDeletion) await revocations.settle()
      throw new HintedError(
        'API_KEY_NOT_FOUND',
        'No operator key has this name or ID',
        'List them with: insic operator list.',
      )
    },
  }
}
