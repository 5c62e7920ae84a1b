// Converts between the messages of PUBLISH, which are bytes, and the data of events, which is JSON. Both directions are exact:
//
//   JSON other than a string    the same JSON         so that HTTP subscribers receive objects and numbers
//   other text                  a JSON string
//   anything else               {"base64": "…"}
import { isUtf8 } from 'node:buffer'
import { isDeeperThan } from '../../base/json-values.ts'
import { EVENT_LEVELS_MAX, OPERATIONS_BYTES_MAX } from '../../contract/limits.ts'
import { checkedTopicBytes } from '../../services/values/names.ts'

const QUOTE = 0x22
const BYTES = /^\{"base64":"([A-Za-z0-9+/]*={0,2})"\}$/

/** The topic of a channel. Throws INVALID_TOPIC if it is too long. */
export const channelOf = checkedTopicBytes

/** JSON text. */
export function toEventData(message: Buffer): Buffer {
  const asBytes = (): Buffer => Buffer.from(`{"base64":"${message.toString('base64')}"}`)
  if (!isUtf8(message)) return asBytes()
  const text = message.toString()
  // Copied, because the message shares memory with everything else that the client has sent.
  const data = Buffer.from(!isDeeperThan(message, EVENT_LEVELS_MAX) && isPlainJson(text) ? text : JSON.stringify(text))
  // Control characters take six bytes each.
  return data.length > OPERATIONS_BYTES_MAX ? asBytes() : data
}

export function fromEventData(data: Buffer): Buffer {
  const text = data.toString()
  if (data[0] === QUOTE) return Buffer.from(JSON.parse(text) as string)
  const base64 = BYTES.exec(text)?.[1]
  return base64 === undefined ? data : Buffer.from(base64, 'base64')
}

/** Whether subscribers can receive the text as it is, and get it back unchanged. */
function isPlainJson(text: string): boolean {
  // JSON begins with one of these, so most other text does not have to be parsed.
  if (!/^[\s[{\d\-tfn]/.test(text)) return false
  try {
    const value: unknown = JSON.parse(text)
    return typeof value !== 'string' && !BYTES.test(text)
  } catch {
    return false
  }
}
