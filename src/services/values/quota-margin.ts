// Lets the workers of a queue exceed a quota a little, because taking a job needs room before finishing it frees any.
import type { Space, TenantId } from '../../state/commands/commands.ts'
import type { StateReader } from '../../state/state-reader.ts'

const MARGIN_SHARE = 0.05

export const isQuotaCode = (code: string): boolean => code === 'DISK_LIMIT_EXCEEDED' || code === 'MEMORY_LIMIT_EXCEEDED'

/** Only one commit at a time may rely on this. Other writes can fill the quota meanwhile, so the room below it does not count. */
export function fitsIntoMargin(reader: StateReader, tenantId: TenantId, space: Space, addedBytes: number): boolean {
  const kind = space === 'value' ? 'diskBytes' : 'memoryBytes'
  const limit = reader.tenant(tenantId)?.limits[kind] ?? 0
  return Math.max(reader.usage(tenantId)[kind], limit) + addedBytes <= (1 + MARGIN_SHARE) * limit
}
