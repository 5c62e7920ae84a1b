// What keys, topics and values can look like, whichever protocol they arrive with. Keys and topics are valid Unicode text, which the
// protocols check.
import { LimitError } from '../../base/errors.ts'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import { insiError } from '../../contract/errors.ts'
import { KEY_BYTES_MAX, TOPIC_BYTES_MAX } from '../../contract/limits.ts'
import { topicOfBytes } from '../streams/events/binary-topics.ts'

/** Throws INVALID_KEY or KEY_TOO_LARGE. */
export function checkedKey(key: Buffer): Buffer {
  if (key.includes(0)) throw insiError('INVALID_KEY', 'The key contains a NUL character')
  return checkedKeySize(key)
}

/** Throws KEY_TOO_LARGE. */
export function checkedKeySize(key: Buffer): Buffer {
  if (key.length <= KEY_BYTES_MAX) return key
  throw insiError('KEY_TOO_LARGE', `Key is too large: ${key.length} bytes. The limit is ${KEY_BYTES_MAX} bytes`)
}

/** Throws VALUE_TOO_LARGE. */
export function checkedValue(value: Buffer, bytesMax: number): Buffer {
  if (value.length <= bytesMax) return value
  throw valueTooLarge('Value', value.length, bytesMax)
}

export function valueTooLarge(what: 'Data' | 'Value', sizeBytes: number, bytesMax: number): Error {
  // No option raises the limit any further.
  const limit = bytesMax === PEER_VALUE_SIZE_BYTES_MAX ? undefined : 'value'
  return new LimitError(
    limit,
    'VALUE_TOO_LARGE',
    `${what} is too large: ${sizeBytes} bytes. The limit is ${bytesMax} bytes`,
  )
}

/** Throws INVALID_TOPIC. */
export function checkedTopic(topic: string): string {
  if (topic.includes('\0')) throw insiError('INVALID_TOPIC', 'The topic contains a NUL character')
  checkTopicSize(Buffer.byteLength(topic, 'utf8'))
  return topic
}

/** The topic for any bytes. Throws INVALID_TOPIC. */
export function checkedTopicBytes(bytes: Buffer): string {
  checkTopicSize(bytes.length)
  return topicOfBytes(bytes)
}

function checkTopicSize(sizeBytes: number): void {
  if (sizeBytes <= TOPIC_BYTES_MAX) return
  throw new LimitError(
    'topic',
    'INVALID_TOPIC',
    `The topic is too long: ${sizeBytes} bytes. The limit is ${TOPIC_BYTES_MAX} bytes`,
  )
}
