// Chooses the caches of a tenant without any check, as earlier releases did. It leaves no trace in the audit log or the metrics.
import type { Services } from '../../../src/services/services.ts'
import { bitsOfDatabases } from '../../../src/state/database-keys.ts'

export async function chooseCache(services: Services, key: string, databases: readonly number[] = [1]): Promise<void> {
  const { authenticator, clock, proposer } = services
  const { tenantId } = authenticator.resolve(key).tenant
  await proposer.apply({ type: 'settings.set', timeMs: clock.nowMs(), tenantId, cacheBits: bitsOfDatabases(databases) })
}
