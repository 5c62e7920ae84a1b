// Works through many API keys, a few at a time, so that the requests of other tenants get their turn in between.
import type { TenantId } from '../../state/commands/commands.ts'
import type { KeyRecord, StateReader } from '../../state/state-reader.ts'
import type { Parts } from '../parts.ts'

const KEYS_PER_BATCH = 128
const KEYS_PER_TURN = 1_000

/** Call this before you conclude that no keys are left. A restore in place gives the tenant a new ID, and the old one has none. */
export function requireSameTenant(reader: StateReader, tenantId: TenantId): void {
  if (reader.tenant(tenantId)?.status !== 'active') throw new Error('the tenant was deleted or restored meanwhile')
}

/** Visits the keys of a tenant, including those that are created meanwhile. Its own key comes last. */
export async function eachKey(
  { reader, replicator }: Parts<'reader' | 'replicator'>,
  tenantId: TenantId,
  visit: (key: KeyRecord) => void,
): Promise<void> {
  for (let after: KeyRecord | undefined; ;) {
    const keys = reader.keysOf(tenantId, after).take(KEYS_PER_TURN).toArray()
    for (const key of keys) visit(key)
    after = keys[KEYS_PER_TURN - 1]
    if (after === undefined) break
    // Otherwise, a new key could be sorted before it.
    if (after.createdAtMs < reader.timeMs) await new Promise<void>((resolve) => replicator.channel.schedule(resolve))
  }
  const own = reader.key(reader.tenant(tenantId)?.keyUuid ?? '')
  if (own !== undefined) visit(own)
}

/** Rejects with the first error, once the rest of its batch has ended. */
export async function inBatches<Key>(keys: readonly Key[], act: (key: Key) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < keys.length; from += KEYS_PER_BATCH) {
    const results = await Promise.allSettled(keys.slice(from, from + KEYS_PER_BATCH).map(act))
    for (const result of results) if (result.status === 'rejected') throw result.reason
  }
}
