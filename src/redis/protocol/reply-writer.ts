// Encodes replies in version 2 or 3 of the protocol.
import type { Writable } from 'node:stream'

/** Longer byte strings are sent from where they are instead of being copied. */
export const COPIED_BYTES_MAX = 4 * 1024
/** More text than this is moved out of the heap. */
const TEXT_BYTES_MAX = 16 * 1024
const LINE_BREAKS = /[\r\n]+/g

/** Of an encoded reply. */
export const isError = (reply: Buffer): boolean => reply.toString('latin1', 0, 1) === '-'

export const isNull = (reply: Buffer): boolean => reply.length <= 5 && /^(_|[$*]-1)\r/.test(reply.toString('latin1'))

export class ReplyWriter {
  version: 2 | 3 = 2
  /** Whatever is written meanwhile is dropped. */
  isMuted = false
  /** Small replies together, with one character per byte. */
  #text = ''
  #parts: Buffer[] = []
  #partsBytes = 0

  get sizeBytes(): number {
    return this.#partsBytes + this.#text.length
  }

  status(text: string): void {
    this.#add(text === 'OK' ? '+OK\r\n' : `+${text.replaceAll(LINE_BREAKS, ' ')}\r\n`)
  }

  error(text: string): void {
    this.#add(`-${Buffer.from(text.replaceAll(LINE_BREAKS, ' ')).toString('latin1')}\r\n`)
  }

  integer(value: number | bigint | string): void {
    this.#add(`:${value}\r\n`)
  }

  null(): void {
    this.#add(this.version === 3 ? '_\r\n' : '$-1\r\n')
  }

  /** Null if there is none. */
  bytes(value: Buffer | string | null | undefined): void {
    if (value === null || value === undefined) {
      this.null()
      return
    }
    const bytes = typeof value === 'string' ? Buffer.from(value) : value
    this.#add(`$${bytes.length}\r\n`)
    this.raw(bytes)
    this.#add('\r\n')
  }

  /** `text` has one character for each byte. */
  text(text: string): void {
    this.#add(`$${text.length}\r\n${text}\r\n`)
  }

  double(text: string): void {
    if (this.version === 3) this.#add(`,${text}\r\n`)
    else this.text(text)
  }

  /** Adds what another writer has encoded. */
  raw(bytes: Buffer): void {
    if (bytes.length <= COPIED_BYTES_MAX) this.#add(bytes.toString('latin1'))
    else if (!this.isMuted) {
      this.#endText()
      this.#parts.push(bytes)
      this.#partsBytes += bytes.length
    }
  }

  /** Removes everything written so far, and returns it. */
  take(): Buffer {
    const last = Buffer.from(this.#text, 'latin1')
    const all = this.#parts.length === 0 ? last : Buffer.concat([...this.#parts.splice(0), last])
    this.#text = ''
    this.#partsBytes = 0
    return all
  }

  /** Like take(), but long byte strings are not copied. */
  takeParts(): Buffer[] {
    this.#endText()
    this.#partsBytes = 0
    return this.#parts.splice(0)
  }

  #add(text: string): void {
    if (this.isMuted) return
    this.#text += text
    if (this.#text.length > TEXT_BYTES_MAX) this.#endText()
  }

  #endText(): void {
    this.#parts.push(Buffer.from(this.#text, 'latin1'))
    this.#partsBytes += this.#text.length
    this.#text = ''
  }

  /** The items follow. */
  array(count: number): void {
    this.#add(`*${count}\r\n`)
  }

  list(values: readonly (Buffer | string)[]): void {
    this.array(values.length)
    for (const value of values) this.bytes(value)
  }

  nullArray(): void {
    this.#add(this.version === 3 ? '_\r\n' : '*-1\r\n')
  }

  /** Alternating names and values follow. */
  map(count: number): void {
    this.#add(this.version === 3 ? `%${count}\r\n` : `*${2 * count}\r\n`)
  }

  /** The members follow. */
  set(count: number): void {
    this.#add(`${this.version === 3 ? '~' : '*'}${count}\r\n`)
  }

  /** A message that does not answer a command. Its items follow. */
  push(count: number): void {
    this.#add(this.version === 3 ? `>${count}\r\n` : `*${count}\r\n`)
  }

  /** Sends everything written so far. Returns false if the client has not read enough yet. */
  sendTo(socket: Writable, onSent?: (error?: Error | null) => void): boolean {
    // A string that has to wait would stay in the heap.
    if (this.#parts.length === 0 && socket.writableLength === 0) {
      const text = this.#text
      this.#text = ''
      return socket.write(text, 'latin1', onSent)
    }
    const parts = this.takeParts()
    socket.cork()
    let isRead = true
    for (const [at, part] of parts.entries()) isRead = socket.write(part, at === parts.length - 1 ? onSent : undefined)
    socket.uncork()
    return isRead
  }
}

/** What the replies to commands on data consist of. */
export type Replies = Pick<
  ReplyWriter,
  'array' | 'bytes' | 'double' | 'integer' | 'map' | 'null' | 'nullArray' | 'set' | 'status' | 'text' | 'version'
>

/** Converts a reply that was encoded in RESP3. */
export function asResp2(reply: Buffer): Buffer {
  const out = new ReplyWriter()
  for (let at = 0; at < reply.length;) {
    const end = reply.indexOf('\r\n', at)
    const [sign, line] = [reply.toString('latin1', at, at + 1), reply.toString('latin1', at + 1, end)]
    const start = at
    at = end + 2
    if (sign === '$' || sign === '=') {
      out.bytes(reply.subarray(at + (sign === '=' ? 'txt:'.length : 0), at + Number(line)))
      at += Number(line) + 2
    } else if (sign === '_') out.null()
    else if (sign === '#') out.integer(Number(line === 't'))
    else if (sign === '%') out.map(Number(line))
    else if (sign === '~') out.array(Number(line))
    else if (sign === ',' || sign === '(') out.bytes(Buffer.from(line, 'latin1'))
    else out.raw(reply.subarray(start, at))
  }
  return out.take()
}
