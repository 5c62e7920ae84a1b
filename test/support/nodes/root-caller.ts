// The caller that services get for a request with the root key.
import type { Caller } from '../../../src/services/requests/caller.ts'
import { ROOT_TENANT_ID } from '../../../src/state/commands/commands.ts'

export const ROOT_CALLER: Caller = {
  kind: 'root',
  tenantId: ROOT_TENANT_ID,
  keyUuid: 'root',
  presentedKeyUuid: 'root',
  scope: 'root',
  grants: [],
  endsAtMs: null,
}
