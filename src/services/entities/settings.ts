// Shows and changes the settings that a tenant chooses for itself.
import { SETTING_ROUTES } from '../../contract/entity-routes.ts'
import type { Settings } from '../../contract/entity-routes.ts'
import { insiError } from '../../contract/errors.ts'
import type { GrantSpace } from '../../contract/grant.ts'
import type { Consistency } from '../../contract/route.ts'
import { bitsOfDatabases, databasesInBits } from '../../state/database-keys.ts'
import { DECLARED_KEY_NAME, DEFAULT_SETTINGS } from '../../state/tables/entity-table.ts'
import { requireAccess, requireFlushable } from '../authorization/grants.ts'
import type { Caller } from '../core/caller.ts'
import type { ApiKeyParts } from '../authorization/api-key-parts.ts'
import { stepOf } from '../core/idempotency.ts'
import type { Declarations } from './declarations.ts'
import { setStrictTokens } from './strict-tokens.ts'

/** Null leaves a setting as it is. */
export interface ChangedSettings {
  readonly cacheDatabases: readonly number[] | null
  readonly strictTokens: boolean | null
}

export function createSettings(deps: ApiKeyParts, declarations: Declarations) {
  const { clock, proposer, reader, readGate, revocations } = deps
  return {
    async get(caller: Caller, consistency: Consistency): Promise<Settings> {
      await readGate.enter(caller, consistency)
      const { cacheBits, hasStrictTokens, isProtected } = reader.entity(caller.entityId) ?? DEFAULT_SETTINGS
      return {
        cacheDatabases: databasesInBits(cacheBits),
        ...(isProtected && { flushProtection: true }),
        ...(hasStrictTokens && { strictTokens: true }),
      }
    },

    /** Call this before deleting all keys of a database, or all files. */
    requireFlushable({ entityId }: Caller, space: GrantSpace): void {
      requireFlushable(reader.entity(entityId) ?? DEFAULT_SETTINGS, space)
    },

    /** Chooses the keyspace notifications. Applications do that whenever they start, so repeating it needs no permission. */
    async setNotifyBits(caller: Caller, notifyBits: number): Promise<void> {
      const { entityId } = caller
      await readGate.enter(caller, 'linearizable')
      if (reader.entity(entityId)?.notifyBits === notifyBits) return
      requireAccess(caller, SETTING_ROUTES.set)
      await proposer.applyFor(caller, {
        type: 'settings.change',
        timeMs: clock.nowMs(),
        entityId,
        isProtected: null,
        notifyBits,
      })
      await revocations.settle()
    },

    /** Resolves once every node uses the new settings. */
    async set(caller: Caller, { cacheDatabases, strictTokens }: ChangedSettings): Promise<void> {
      if (cacheDatabases === null && strictTokens === null)
        throw insiError('MISSING_FIELD', 'Send cache_databases or strict_tokens')
      const { entityId } = caller
      const entity = reader.entity(entityId)
      if (entity !== undefined && reader.key(entity.keyUuid)?.name === DECLARED_KEY_NAME) {
        const unchanged = { name: entity.name, id: null, limits: {}, apiKey: undefined }
        const changes = { cacheDatabases: cacheDatabases ?? undefined, strictTokens: strictTokens ?? undefined }
        declarations.requireNotConfigured({ ...unchanged, ...changes })
      }
      // First, because it is refused during an upgrade.
      if (strictTokens !== null) await readGate.enter(caller, 'linearizable')
      const ownStep = stepOf(caller, cacheDatabases === null ? 0 : 1)
      await setStrictTokens(deps, caller, strictTokens, (command) => proposer.applyFor(ownStep, command))
      if (cacheDatabases !== null) {
        const cacheBits = bitsOfDatabases(cacheDatabases)
        await proposer.applyFor(caller, { type: 'settings.set', timeMs: clock.nowMs(), entityId, cacheBits })
      }
      await revocations.settle()
    },
  }
}
