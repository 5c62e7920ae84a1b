// The caller with which root reads or writes the data of an entity.
import type { EntityId } from '../../state/commands/commands.ts'
import type { Caller } from '../requests/caller.ts'

export function ownerOf(entityId: EntityId): Caller {
  return { kind: 'root', entityId, keyUuid: '', presentedKeyUuid: '', scope: '', grants: [], endsAtMs: null }
}
