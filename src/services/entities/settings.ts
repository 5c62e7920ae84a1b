// Shows and changes the settings that a tenant chooses for itself.
import type { Settings } from '../../contract/entity-routes.ts'
import type { Consistency } from '../../contract/route.ts'
import { DEFAULT_CACHE_BITS, bitsOfDatabases, databasesInBits } from '../../state/database-keys.ts'
import { DECLARED_KEY_NAME } from '../../state/tables/entity-table.ts'
import type { Caller } from '../caller.ts'
import type { ApiKeyParts } from './api-keys.ts'
import type { Declarations } from './declarations.ts'

export function createSettings(
  { clock, proposer, reader, readGate, revocations }: ApiKeyParts,
  declarations: Declarations,
) {
  return {
    async get(caller: Caller, consistency: Consistency): Promise<Settings> {
      await readGate.enter(caller, consistency)
      return { cacheDatabases: databasesInBits(reader.entity(caller.entityId)?.cacheBits ?? DEFAULT_CACHE_BITS) }
    },

    /** Resolves once every node uses the new settings. */
    async set(caller: Caller, { cacheDatabases }: Settings): Promise<void> {
      const { entityId } = caller
      const entity = reader.entity(entityId)
      if (entity !== undefined && reader.key(entity.keyUuid)?.name === DECLARED_KEY_NAME) {
        const unchanged = { name: entity.name, id: null, limits: {}, apiKey: undefined }
        declarations.requireNotConfigured({ ...unchanged, cacheDatabases })
      }
      const cacheBits = bitsOfDatabases(cacheDatabases)
      await proposer.applyFor(caller, { type: 'settings.set', timeMs: clock.nowMs(), entityId, cacheBits })
      await revocations.settle()
    },
  }
}
