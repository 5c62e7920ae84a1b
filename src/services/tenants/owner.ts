// The caller with which root reads or writes the data of a tenant.
import type { TenantId } from '../../state/commands/commands.ts'
import type { Caller } from '../requests/caller.ts'

export function ownerOf(tenantId: TenantId): Caller {
  return { kind: 'root', tenantId, keyUuid: '', presentedKeyUuid: '', scope: '', grants: [], endsAtMs: null }
}
