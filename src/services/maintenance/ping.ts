// The response to a ping: information about the node and the caller's key.
import { durationText } from '../../base/time-text.ts'
import type { OutputOf } from '../../contract/route.ts'
import type { PING } from '../../contract/tenant-routes.ts'
import type { StateReader } from '../../state/state-reader.ts'
import type { Parts } from '../parts.ts'
import type { Caller } from '../requests/caller.ts'

export function createPing({ clock, reader, replicator }: Parts<'clock' | 'reader' | 'replicator'>) {
  const startedMs = clock.monotonicMs()
  return (caller: Caller): OutputOf<typeof PING> => {
    const { leader, memberId } = replicator.status()
    return {
      entity: tenantName(caller, reader),
      // Web pages do not need to know the cluster's addresses.
      leader: caller.grants.length === 0 || caller.role ? (leader?.raftAddress ?? '') : '',
      // A member ID consists of the node name, a slash and the ID of the data directory.
      badgeId: memberId.slice(memberId.lastIndexOf('/') + 1),
      status: 'ok',
      uptime: durationText(clock.monotonicMs() - startedMs),
    }
  }
}

function tenantName({ tenantId, kind, presentedKeyUuid, role }: Caller, reader: StateReader): string {
  if (kind === 'root') return 'root'
  if (role !== undefined) return `${role}_${normalizedName(reader.key(presentedKeyUuid)?.name ?? '')}`
  const name = normalizedName(reader.tenant(tenantId)?.name ?? '')
  return kind === 'alias' ? `alias_for_${name}` : name
}

/** Trims the name, converts it to lowercase, and replaces characters that are not suitable for labels and paths with `_`. */
export function normalizedName(name: string): string {
  return name
    .trim()
    .toLowerCase()
    .replaceAll(/[ \-.:/\\|`~!@#$%^&*()[\]{}=+?]/g, '_')
}
