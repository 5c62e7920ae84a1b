// Peer messages as bytes: a version byte, followed by the message in the format of peer-messages.ts.
import { UnknownType } from '../../base/binary-fields.ts'
import { ByteReader, ByteWriter, MalformedBytes } from '../../base/byte-codec.ts'
import { InsiError } from '../../base/errors.ts'
import { copyOf } from '../../base/kept-bytes.ts'
import { PEER_MESSAGE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import { peerMessage } from '../peer-messages.ts'
import type { PeerMessage } from '../peer-messages.ts'

/**
 * Version of the whole peer protocol, including handshake and frames.
 * 1: first release.
 */
export const PEER_PROTOCOL_VERSION = 1

/** Most messages are smaller. */
const SIZE_BYTES_EXPECTED = 256

/**
 * Encodes `message` into a new buffer, leaving `headroomBytes` at the front for the caller. Throws InsiError PEER_PROTOCOL if the message
 * is too large.
 */
export function encodePeerMessage(message: PeerMessage, headroomBytes = 0): Buffer {
  const writer = new ByteWriter(headroomBytes + SIZE_BYTES_EXPECTED)
    .leaveSpace(headroomBytes)
    .uint8(PEER_PROTOCOL_VERSION)
  peerMessage.write(writer, message)
  const encoded = writer.finish()
  const sizeBytes = encoded.length - headroomBytes
  if (sizeBytes > PEER_MESSAGE_SIZE_BYTES_MAX) {
    throw protocolError(`a ${message.type} message of ${sizeBytes} bytes is too large for a peer`)
  }
  return encoded
}

/**
 * Decodes a message from encodePeerMessage(). All byte strings in it share one buffer of up to the message's size, so copy a small one
 * before keeping it around. This buffer is a copy, unless `owned` is true, which means that no one else changes or keeps `bytes`. Returns
 * null for message types that were added in newer releases. Throws InsiError PEER_PROTOCOL if `bytes` are invalid.
 */
export function decodePeerMessage(bytes: Uint8Array, owned = false): PeerMessage | null {
  if (bytes.length > PEER_MESSAGE_SIZE_BYTES_MAX) throw protocolError(`a message of ${bytes.length} bytes is too large`)
  return decoded(owned ? bytes : copyOf(bytes), (reader) => {
    const version = reader.uint8()
    if (version !== PEER_PROTOCOL_VERSION) {
      throw protocolError(`version ${version} of the peer protocol is not supported`)
    }
    const message = readKnown(reader)
    if (message !== null) reader.end()
    return message
  })
}

function readKnown(reader: ByteReader): PeerMessage | null {
  try {
    return peerMessage.read(reader)
  } catch (error) {
    if (error instanceof UnknownType) return null
    throw error
  }
}

/** Reads data from a peer. Throws InsiError PEER_PROTOCOL if it is invalid. */
export function decoded<Value>(bytes: Uint8Array, read: (reader: ByteReader) => Value): Value {
  try {
    return read(new ByteReader(bytes))
  } catch (error) {
    if (error instanceof MalformedBytes) throw protocolError(`a message from a peer is invalid: ${error.message}`)
    throw error
  }
}

function protocolError(message: string): InsiError {
  return new InsiError('PEER_PROTOCOL', message)
}
