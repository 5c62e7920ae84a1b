// Shows and changes the settings that a tenant chooses for itself.
import { must } from '../../base/assert.ts'
import type { GrantSpace } from '../../contract/grant.ts'
import type { Consistency } from '../../contract/route.ts'
import type { Settings } from '../../contract/tenant-routes.ts'
import { bitsOfDatabases, databasesInBits } from '../../state/database-keys.ts'
import { DECLARED_KEY_NAME, DEFAULT_SETTINGS } from '../../state/tables/tenant-table.ts'
import type { ApiKeyParts } from '../access/api-key-parts.ts'
import { requireFlushable, requireTenantManager } from '../access/grants.ts'
import type { Caller } from '../requests/caller.ts'
import { isRepeated } from '../requests/idempotency.ts'
import { confirmChange, requireNoneHidden } from './cache-databases.ts'
import type { Declarations } from './declarations.ts'

export function createSettings(deps: ApiKeyParts, declarations: Declarations) {
  const { clock, proposer, reader, readGate, revocations } = deps
  return {
    async get(caller: Caller, consistency: Consistency): Promise<Settings> {
      await readGate.enter(caller, consistency)
      const { cacheBits, isProtected } = reader.tenant(caller.tenantId) ?? DEFAULT_SETTINGS
      return {
        cacheDatabases: databasesInBits(cacheBits),
        ...(isProtected && { flushProtection: true }),
      }
    },

    /** Call this before deleting all keys of a database, or all files. */
    requireFlushable({ tenantId }: Caller, space: GrantSpace): void {
      requireFlushable(reader.tenant(tenantId) ?? DEFAULT_SETTINGS, space)
    },

    /** Chooses the keyspace notifications. Applications do that whenever they start, so repeating it needs no permission. */
    async setNotifyBits(caller: Caller, notifyBits: number): Promise<void> {
      const { tenantId } = caller
      await readGate.enter(caller, 'linearizable')
      if (reader.tenant(tenantId)?.notifyBits === notifyBits) return
      requireTenantManager(caller)
      await proposer.applyFor(caller, {
        type: 'settings.change',
        timeMs: clock.nowMs(),
        tenantId,
        isProtected: null,
        notifyBits,
      })
      await revocations.settle()
    },

    /** Resolves once every node uses the new setting. Null leaves it as it is. Rejects with DATABASE_NOT_EMPTY. */
    async set(caller: Caller, cacheDatabases: readonly number[] | null): Promise<void> {
      if (cacheDatabases === null) return
      const { tenantId } = caller
      await readGate.enter(caller, 'linearizable')
      const tenant = must(reader.tenant(tenantId), 'the caller has an entity')
      const change = { tenantId, fromBits: tenant.cacheBits, toBits: bitsOfDatabases(cacheDatabases) }
      // An earlier request may have made the change a moment ago.
      if (change.fromBits === change.toBits && !isRepeated(caller, reader)) return revocations.settle()
      requireTenantManager(caller)
      if (reader.key(tenant.keyUuid)?.name === DECLARED_KEY_NAME)
        declarations.requireNotConfigured({
          name: tenant.name,
          id: null,
          limits: {},
          apiKey: undefined,
          cacheDatabases,
        })
      await requireNoneHidden(deps, change)
      await proposer.applyFor(caller, {
        type: 'settings.set',
        timeMs: clock.nowMs(),
        tenantId,
        cacheBits: change.toBits,
      })
      await confirmChange(deps, change, caller.audit)
    },
  }
}
