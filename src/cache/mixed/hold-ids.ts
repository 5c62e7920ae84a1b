// The ID of a hold, which is also the idempotency key under which the log remembers the other part of the write.
//
//   timeMs u48 | senderId u48 | sequence u32
//
// All attempts of a write have the same ID. If a write is never sent again, the part after the time is random, and its first bit is set.
import type { Random } from '../../base/random.ts'
import { IDEMPOTENCY_KEY_BYTES } from '../../state/commands/command-codec.ts'
import type { WriteName } from '../replication/replies.ts'

const U48_BYTES = 6
const SENDER_OFFSET = 6
const SEQUENCE_OFFSET = 12
const UNNAMED = 0x80

export function holdIdOf({ senderId, sequence }: WriteName, timeMs: number): Buffer {
  const id = Buffer.alloc(IDEMPOTENCY_KEY_BYTES)
  id.writeUIntBE(timeMs, 0, U48_BYTES)
  id.writeUIntBE(senderId, SENDER_OFFSET, U48_BYTES)
  id.writeUInt32BE(sequence % 2 ** 32, SEQUENCE_OFFSET)
  return id
}

export function randomHoldId(random: Random, timeMs: number): Buffer {
  const id = Buffer.from(random.bytes(IDEMPOTENCY_KEY_BYTES))
  id.writeUIntBE(Math.floor(timeMs), 0, U48_BYTES)
  id.writeUInt8(id.readUInt8(SENDER_OFFSET) | UNNAMED, SENDER_OFFSET)
  return id
}

/** The name under which the copies keep the result of the hold's ending. Undefined if the write is never sent again. */
export function nameInHoldId(id: Uint8Array): WriteName | undefined {
  const bytes = Buffer.from(id)
  if (bytes.readUInt8(SENDER_OFFSET) >= UNNAMED) return undefined
  return { senderId: bytes.readUIntBE(SENDER_OFFSET, U48_BYTES), sequence: bytes.readUInt32BE(SEQUENCE_OFFSET) }
}
