// Splits what a client sends into commands: arrays of byte strings, or lines of text as people type them.
// https://redis.io/docs/latest/develop/reference/protocol-spec/
import { addChunk } from '../../base/chunks.ts'
import type { LimitName } from '../../base/errors.ts'
import { kept } from '../../base/kept-bytes.ts'
import { redisWordsOf } from '../../base/shell-quoted.ts'
import { REDIS_LINE_BYTES_MAX } from '../../contract/limits.ts'

const REDIS_ARGUMENTS_MAX = 2 ** 31 - 1

/** The client does not follow the protocol, so nothing after this can be understood. */
export class ProtocolError extends Error {
  override readonly name = 'ProtocolError'
}

class LongLine extends ProtocolError {
  readonly limit: LimitName = 'inlineCommand'
}

const [CARRIAGE_RETURN, LINE_FEED, DOLLAR, STAR, MINUS, ZERO, NINE] = [
  0x0d, 0x0a, 0x24, 0x2a, 0x2d, 0x30, 0x39,
] as const
const NO_BYTES = Buffer.alloc(0)
const LINE_END_BYTES = 2
/** Of counts and sizes. */
const DIGITS_MAX = 15
/** Memory that an argument needs in addition to its content. */
export const ARGUMENT_BYTES = 64

/** What to do with a command, decided before its arguments take up memory. */
export type Admit = (argumentCount: number) => 'read' | 'wait' | 'discard'

/** A command and its arguments. Null if it has been discarded. */
export type ReceivedCommand = readonly Buffer[] | null

export class RequestParser {
  /** Largest command in bytes. Larger ones are discarded while they arrive. */
  commandBytesMax: number
  /** The next command has to wait, and next() asks again. */
  isHeldBack = false
  /** Of the last command, also if it was discarded. */
  lastCommandBytes = 0
  readonly #admit: Admit
  /** Received but not parsed yet. */
  #data: Buffer = NO_BYTES
  #at = 0
  #chunks: Buffer[] = []
  #chunksBytes = 0
  /** How many bytes are needed to get any further. */
  #neededBytes = 1
  /** The arguments of an unfinished command, and how many are missing. */
  #arguments: Buffer[] = []
  #missingCount = 0
  #commandBytes = 0
  /** What is left of a byte string that is being discarded. */
  #discardBytes = 0

  constructor(commandBytesMax: number, admit: Admit = () => 'read') {
    this.#admit = admit
    this.commandBytesMax = commandBytesMax
  }

  /** Size of everything that has not been returned yet. */
  get heldBytes(): number {
    const argumentsBytes = this.#commandBytes > this.commandBytesMax ? 0 : this.#commandBytes
    return this.#data.length - this.#at + this.#chunksBytes + argumentsBytes
  }

  /** The same with what has to arrive before next() can get any further. */
  get wantedBytes(): number {
    return this.heldBytes + Math.max(0, this.#neededBytes - (this.#data.length - this.#at) - this.#chunksBytes)
  }

  /** Whether a command has been admitted, and is not complete yet. */
  get isInCommand(): boolean {
    return this.#missingCount > 0
  }

  push(chunk: Buffer): void {
    addChunk(this.#chunks, chunk)
    this.#chunksBytes += chunk.length
  }

  /** The next complete command, or undefined if more data is needed. Its arguments share memory with the chunks. */
  next(): ReceivedCommand | undefined {
    for (;;) {
      const left = this.#data.length - this.#at
      if (left < this.#neededBytes) {
        if (left + this.#chunksBytes < this.#neededBytes) return undefined
        this.#join()
      }
      this.#neededBytes = 1
      this.isHeldBack = false
      const found = this.#parse()
      if (found !== undefined || this.#isWaiting()) return found
    }
  }

  /** The complete commands that next() will return, without taking them. */
  *upcoming(): Iterable<readonly Buffer[]> {
    const copy = new RequestParser(Infinity)
    copy.#chunks = [this.#data.subarray(this.#at), ...this.#chunks]
    copy.#chunksBytes = this.#data.length - this.#at + this.#chunksBytes
    copy.#arguments = [...this.#arguments]
    copy.#missingCount = this.#missingCount
    copy.#discardBytes = this.#discardBytes
    try {
      for (let args = copy.next(); args; args = copy.next()) yield args
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
    }
  }

  #isWaiting(): boolean {
    return this.isHeldBack || this.#chunksBytes === 0
  }

  /** Call this when the connection becomes idle. Otherwise, it would keep its last command in memory. */
  dropParsed(): void {
    const leftBytes = this.#data.length - this.#at
    if (this.#at <= leftBytes) return
    this.#data = leftBytes === 0 ? NO_BYTES : kept(this.#data.subarray(this.#at))
    this.#at = 0
  }

  #join(): void {
    const parts = this.#at < this.#data.length ? [this.#data.subarray(this.#at), ...this.#chunks] : this.#chunks
    this.#data = parts.length === 1 && parts[0] !== undefined ? parts[0] : Buffer.concat(parts)
    this.#at = 0
    this.#chunks = []
    this.#chunksBytes = 0
  }

  #parse(): ReceivedCommand | undefined {
    for (;;) {
      if (this.#at >= this.#data.length) return this.#need(1)
      if (this.#missingCount === 0) {
        const start = this.#at
        if (this.#data[start] !== STAR) {
          const words = this.#parseLine()
          if (words === undefined) return undefined
          if (words.length === 0) continue
          const verdict = this.#admit(words.length)
          if (verdict === 'wait') return this.#holdBack(start)
          return verdict === 'read' ? words : null
        }
        const count = this.#number()
        if (count === undefined) return undefined
        if (count > REDIS_ARGUMENTS_MAX) throw new ProtocolError('invalid multibulk length')
        if (count <= 0) continue
        const verdict = this.#admit(count)
        if (verdict === 'wait') return this.#holdBack(start)
        if (verdict === 'discard') this.#commandBytes = this.commandBytesMax + 1
        this.#missingCount = count
        continue
      }
      if (!this.#parseArgument()) return undefined
      if (this.#missingCount > 0) continue
      const found = this.#commandBytes > this.commandBytesMax ? null : this.#arguments
      this.#arguments = []
      this.lastCommandBytes = this.#commandBytes
      this.#commandBytes = 0
      return found
    }
  }

  /** Returns false if more data is needed. */
  #parseArgument(): boolean {
    if (this.#discardBytes === 0) {
      const start = this.#at
      if (this.#data[start] !== DOLLAR) {
        throw new ProtocolError(`expected '$', got '${String.fromCodePoint(this.#data[start] ?? 0)}'`)
      }
      const sizeBytes = this.#number()
      if (sizeBytes === undefined) return false
      if (sizeBytes < 0) throw new ProtocolError('invalid bulk length')
      if (this.#commandBytes + sizeBytes > this.commandBytesMax) {
        this.#commandBytes += sizeBytes + ARGUMENT_BYTES
        this.#arguments = []
        this.#discardBytes = sizeBytes + LINE_END_BYTES
      } else {
        const end = this.#at + sizeBytes
        if (end + LINE_END_BYTES > this.#data.length) {
          this.#neededBytes = end + LINE_END_BYTES - start
          this.#at = start
          return false
        }
        if (this.#commandBytes <= this.commandBytesMax) this.#arguments.push(this.#data.subarray(this.#at, end))
        this.#commandBytes += sizeBytes + ARGUMENT_BYTES
        this.#at = end + LINE_END_BYTES
      }
    }
    const discarded = Math.min(this.#discardBytes, this.#data.length - this.#at)
    this.#at += discarded
    this.#discardBytes -= discarded
    if (this.#discardBytes > 0) {
      this.#need(1)
      return false
    }
    this.#missingCount -= 1
    return true
  }

  /** The number between the current character and the end of the line. Undefined if the line is incomplete. */
  #number(): number | undefined {
    let at = this.#at + 1
    const isNegative = this.#data[at] === MINUS
    if (isNegative) at += 1
    const end = at + DIGITS_MAX
    let value = 0
    for (let byte = this.#data[at]; byte !== CARRIAGE_RETURN; byte = this.#data[at]) {
      if (byte === undefined) return this.#need(at + 1 - this.#at)
      if (byte < ZERO || byte > NINE || at === end) {
        throw new ProtocolError('invalid multibulk length')
      }
      value = value * 10 + byte - ZERO
      at += 1
    }
    if (at + 1 >= this.#data.length) return this.#need(at + 2 - this.#at)
    this.#at = at + 2
    return isNegative ? -value : value
  }

  #parseLine(): readonly Buffer[] | undefined {
    const end = this.#data.indexOf(LINE_FEED, this.#at)
    const sizeBytes = (end === -1 ? this.#data.length : end) - this.#at
    if (sizeBytes > REDIS_LINE_BYTES_MAX) throw new LongLine('too big inline request')
    if (end === -1) return this.#need(sizeBytes + 1)
    const line = this.#data.subarray(this.#at, end)
    this.#at = end + 1
    const words = redisWordsOf(line.toString('latin1'))
    if (words === undefined) throw new ProtocolError('unbalanced quotes in request')
    return words.map((word) => Buffer.from(word, 'latin1'))
  }

  #holdBack(start: number): undefined {
    this.#at = start
    this.isHeldBack = true
    return undefined
  }

  #need(sizeBytes: number): undefined {
    this.#neededBytes = sizeBytes
    return undefined
  }
}
