// The commands that revoke an entity. See revocationOf().
import { ROOT_ENTITY_ID } from '../../state/commands/commands.ts'
import type { CommandOf } from '../../state/commands/commands.ts'
import type { EntityRecord, StateReader } from '../../state/state-reader.ts'
import { revocationOf } from '../../state/tables/entity-table.ts'
import { roleOf } from './tokens.ts'

export const NO_RIGHTS = {
  rules: [{ permissions: [], spaces: [], keyPrefixes: null, topics: null, maxUploadBytes: null, uploadTypes: null }],
  requestsPerSecond: null,
}

/** Root can only have so many keys, so `deletions` remove those of deleted entities to make room. */
export function revokingCommands(
  reader: Pick<StateReader, 'entitiesNamed' | 'entity' | 'key'>,
  entity: EntityRecord,
  timeMs: number,
): { readonly deletions: readonly CommandOf<'key.delete'>[]; readonly creation: CommandOf<'key.create'> } {
  const root = { timeMs, entityId: ROOT_ENTITY_ID }
  const unneeded = (reader.entity(ROOT_ENTITY_ID)?.otherKeyUuids ?? []).filter((keyUuid) => {
    const key = reader.key(keyUuid)
    return (
      key?.kind === 'key' &&
      roleOf(key) === undefined &&
      !reader.entitiesNamed(key.name).some((one) => revocationOf(one) === keyUuid)
    )
  })
  return {
    deletions: unneeded.map((keyUuid) => ({ type: 'key.delete', ...root, keyUuid })),
    creation: {
      type: 'key.create',
      ...root,
      keyUuid: revocationOf(entity),
      name: entity.name,
      grant: NO_RIGHTS,
      tokenDigest: Buffer.alloc(0),
      ttlMs: 0,
    },
  }
}
