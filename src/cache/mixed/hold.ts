// A hold: the record in the cache that says what a mixed write will do to its entries. Every in-sync copy has it before the other part of
// the write is proposed to the log. So readers know that they have to wait, and every later primary can finish the write.
import { bytes, list, struct, uint } from '../../base/binary-fields.ts'
import type { ValueOf } from '../../base/binary-fields.ts'
import { payloadOf } from '../../state/commands/fixed-size-fields.ts'
import { decodeRecord } from '../../storage/record.ts'

const holdFields = struct({
  /** The store keys of the entries. */
  keys: list(bytes),
  /** The log remembers the result of the other part under this idempotency key. */
  receipt: struct({ tenantId: uint, idempotencyKey: bytes, fingerprint: bytes }),
  /** The encoded commands for the cache if the comparisons are true, and if not. */
  ifTrue: bytes,
  ifFalse: bytes,
})
export type Hold = ValueOf<typeof holdFields>

export const holdPayload = payloadOf('a hold', holdFields)

export function holdIn(key: Uint8Array, record: Uint8Array): Hold {
  return holdPayload.decode(decodeRecord(Buffer.from(key), Buffer.from(record)).payload)
}
