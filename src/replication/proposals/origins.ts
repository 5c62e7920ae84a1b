// Lets a node recognize the commands that it has forwarded when it applies them. The leader puts a no-op before them that says whose they
// are. So the node needs no response to know their outcome: it applies them, or it applies something that the leader would have logged later.
import { list, struct, uint } from '../../base/binary-fields.ts'
import type { ValueOf } from '../../base/binary-fields.ts'
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import type { Entry } from '../../raft/types.ts'

const EXPECTED_BYTES = 64

/** `count` commands of a request from `slot` on are in the entries that begin `offset` entries after the next one. */
const origin = struct({ senderId: uint, requestId: uint, slot: uint, offset: uint, count: uint })
const origins = list(origin)
export type Origin = ValueOf<typeof origin>

/** Identifies a forwarded request. Each process of a node has its own `senderId`, and its request IDs grow. */
export type RequestName = Pick<Origin, 'requestId' | 'senderId'>

/** The data of the no-op. */
export function encodeOrigins(all: readonly Origin[]): Uint8Array {
  const writer = new ByteWriter(EXPECTED_BYTES)
  origins.write(writer, all)
  return writer.finish()
}

export function originsIn({ data, kind }: Entry): readonly Origin[] {
  return kind === 'noop' && data.length > 0 ? origins.read(new ByteReader(data)) : []
}
