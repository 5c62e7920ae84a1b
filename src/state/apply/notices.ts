// Reports what has happened to a key, if its tenant wants to hear that. Notices are not stored. The other copies of the cache get each as the
// deletion of a key that never exists:
//
//   NOTICE_PREFIX | its position in the batch u32 | event text | store key
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { NOTICE_PREFIX } from '../../storage/keyspace.ts'
import { writeChangeOf } from '../changes.ts'
import type { Change } from '../changes.ts'
import { isPage } from '../collection-records.ts'
import type { TenantId } from '../commands/commands.ts'
import { isNotified } from '../key-events.ts'
import type { EntryContext } from './entry-context.ts'

const HEAD_BYTES = 32

export function notify(
  tx: EntryContext,
  { tenantId, storeKey }: { readonly tenantId: TenantId; readonly storeKey: Buffer },
  event: string,
): void {
  if (!isNotified(tx.tables.tenants.activeTenant(tenantId)?.notifyBits ?? 0, event) || isPage(storeKey)) return
  tx.changes.add(noticeOf(event, storeKey))
  if (tx.tables.useOrder === null) return
  const writer = new ByteWriter(HEAD_BYTES + storeKey.length).uint8(NOTICE_PREFIX).uint32(tx.changes.count)
  tx.writes.deleteMissing(writer.text(event).raw(storeKey).finish())
}

export function noticeIn(deletedKey: Buffer): Change {
  const reader = new ByteReader(deletedKey.subarray(1))
  reader.uint32()
  return noticeOf(reader.text(), reader.rest())
}

function noticeOf(event: string, storeKey: Buffer): Change {
  const { tenantId, key, space } = writeChangeOf(storeKey, 0, null)
  return { type: 'notice', tenantId, space, key, event }
}
