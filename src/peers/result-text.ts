// Encodes the results of forwarded commands as JSON, and splits them into parts that fit into messages.
import { PEER_BATCH_SIZE_BYTES_MAX } from '../base/peer-message-size.ts'

/** A result with the position of its command in the request. */
export type SlotResult = readonly [slot: number, result: unknown]

/** Collects results until there are enough for a message. */
export class ResultWriter {
  #texts: string[] = []
  #sizeChars = 0

  /** Whether take() should be called before adding more, so that results do not accumulate. */
  get isFull(): boolean {
    return this.#sizeChars >= PEER_BATCH_SIZE_BYTES_MAX
  }

  add(slot: number, result: unknown): void {
    const text = JSON.stringify([slot, result], bytesToText)
    this.#texts.push(text)
    this.#sizeChars += text.length
  }

  /** The results added since the last call, in parts. Empty if there are none. */
  take(): Uint8Array[] {
    if (this.#texts.length === 0) return []
    const bytes = Buffer.from(`[${this.#texts.join(',')}]`)
    this.#texts = []
    this.#sizeChars = 0
    const parts: Uint8Array[] = []
    for (let from = 0; from < bytes.length; from += PEER_BATCH_SIZE_BYTES_MAX) {
      parts.push(bytes.subarray(from, from + PEER_BATCH_SIZE_BYTES_MAX))
    }
    return parts
  }
}

/** Joins the parts of a response. */
export class ResultReader {
  #parts: Uint8Array[] = []

  /** The results completed by this part. Empty if more parts follow, or if the results are damaged, so that the commands time out. */
  read(part: Uint8Array, isWhole: boolean): readonly SlotResult[] {
    this.#parts.push(part)
    if (!isWhole) return []
    const bytes =
      this.#parts.length === 1 ? Buffer.from(part.buffer, part.byteOffset, part.length) : Buffer.concat(this.#parts)
    this.#parts = []
    try {
      return JSON.parse(bytes.toString('utf8'), textToBytes) as readonly SlotResult[]
    } catch {
      return []
    }
  }
}

interface BytesText {
  readonly base64: string
}

/** Replaces the bytes in an object before JSON.stringify() reaches them, because Buffer.toJSON() writes each byte as a number. */
function bytesToText(_name: string, part: unknown): unknown {
  if (typeof part !== 'object' || part === null || !Object.values(part).some(isBytes)) return part
  const withBase64 = (member: unknown): unknown =>
    isBytes(member) ? ({ base64: Buffer.from(member).toString('base64') } satisfies BytesText) : member
  if (Array.isArray(part)) return part.map(withBase64)
  return Object.fromEntries(Object.entries(part).map(([name, member]) => [name, withBase64(member)]))
}

function textToBytes(_name: string, part: unknown): unknown {
  const isText = typeof part === 'object' && part !== null && 'base64' in part
  return isText ? Buffer.from((part as BytesText).base64, 'base64') : part
}

const isBytes = (member: unknown): member is Uint8Array => member instanceof Uint8Array
