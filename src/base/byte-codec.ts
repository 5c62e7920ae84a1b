// Reads and writes binary formats: commands, records and messages between nodes. Fixed-size integers are big-endian, and strings are UTF-8
// with a length prefix. The formats are our own, because every replica must always decode the same bytes identically.
import { isUtf8 } from 'node:buffer'
import { assert } from './assert.ts'

const TWO_POW_31 = 2 ** 31
const VARINT_BYTES_MAX = 8

/** Thrown by ByteReader if the bytes do not match the format. Decoders catch it and return a proper error. */
export class MalformedBytes extends Error {
  override readonly name: string = 'MalformedBytes'
}

/** A buffer that grows as needed. Writing an out-of-range number is a programming error. */
export class ByteWriter {
  #bytes: Buffer
  #length = 0

  constructor(sizeBytesExpected: number) {
    this.#bytes = Buffer.allocUnsafe(sizeBytesExpected)
  }

  uint8(value: number): this {
    const at = this.#reserve(1)
    this.#bytes.writeUInt8(value, at)
    return this
  }

  uint16(value: number): this {
    const at = this.#reserve(2)
    this.#bytes.writeUInt16BE(value, at)
    return this
  }

  uint32(value: number): this {
    const at = this.#reserve(4)
    this.#bytes.writeUInt32BE(value, at)
    return this
  }

  uint48(value: number): this {
    assert(Number.isSafeInteger(value), 'the number is an integer')
    const at = this.#reserve(6)
    this.#bytes.writeUIntBE(value, at, 6)
    return this
  }

  int64(value: bigint): this {
    const at = this.#reserve(8)
    this.#bytes.writeBigInt64BE(value, at)
    return this
  }

  /** A safe integer. */
  safeInteger(value: number): this {
    assert(Number.isSafeInteger(value), 'the number is an integer')
    return this.int64(BigInt(value))
  }

  /** A non-negative safe integer, with seven bits per byte, lowest bits first. */
  varint(value: number): this {
    assert(Number.isSafeInteger(value) && value >= 0, 'the number is a safe integer and not negative')
    let at = this.#reserve(VARINT_BYTES_MAX)
    let rest = value
    while (rest >= TWO_POW_31) {
      this.#bytes[at++] = (rest % 128) | 0x80
      rest = Math.floor(rest / 128)
    }
    while (rest >= 0x80) {
      this.#bytes[at++] = (rest & 0x7f) | 0x80
      rest >>>= 7
    }
    this.#bytes[at++] = rest
    this.#length = at
    return this
  }

  double(value: number): this {
    const at = this.#reserve(8)
    this.#bytes.writeDoubleBE(value, at)
    return this
  }

  /** Bytes without a length prefix. */
  raw(value: Uint8Array): this {
    const at = this.#reserve(value.length)
    this.#bytes.set(value, at)
    return this
  }

  /** Up to 65,535 bytes with a length prefix. */
  bytes16(value: Uint8Array): this {
    return this.uint16(value.length).raw(value)
  }

  /** Bytes with a 32-bit length prefix. */
  bytes32(value: Uint8Array): this {
    return this.uint32(value.length).raw(value)
  }

  /** The same for what `write` adds. */
  sized32(write: () => void): void {
    const at = this.#reserve(4)
    write()
    this.#bytes.writeUInt32BE(this.#length - at - 4, at)
  }

  text(value: string): this {
    const sizeBytes = Buffer.byteLength(value)
    return this.uint16(sizeBytes).rawText(value, sizeBytes)
  }

  /** A string without a length prefix. It takes up `sizeBytes` in UTF-8. */
  rawText(value: string, sizeBytes: number): this {
    const at = this.#reserve(sizeBytes)
    this.#bytes.write(value, at, sizeBytes)
    return this
  }

  /** Reserves space for bytes that the caller writes later. */
  leaveSpace(sizeBytes: number): this {
    this.#reserve(sizeBytes)
    return this
  }

  /** Allocates memory for the next `sizeBytes` at once, so that the data is not copied each time the buffer grows. */
  expect(sizeBytes: number): this {
    this.#length = this.#reserve(sizeBytes)
    return this
  }

  finish(): Buffer {
    return this.#bytes.subarray(0, this.#length)
  }

  #reserve(sizeBytes: number): number {
    const at = this.#length
    this.#length += sizeBytes
    if (this.#length > this.#bytes.length) {
      const grown = Buffer.allocUnsafe(Math.max(this.#length + (this.#length >>> 4), this.#bytes.length * 2))
      grown.set(this.#bytes.subarray(0, at))
      this.#bytes = grown
    }
    return at
  }
}

/** Reads from start to end. Returned byte strings share memory with the source. Throws MalformedBytes at the end of the data. */
export class ByteReader {
  readonly #bytes: Buffer
  #offset = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  }

  uint8(): number {
    return this.#bytes.readUInt8(this.#take(1))
  }

  uint16(): number {
    return this.#bytes.readUInt16BE(this.#take(2))
  }

  uint32(): number {
    return this.#bytes.readUInt32BE(this.#take(4))
  }

  uint48(): number {
    const at = this.#take(6)
    return this.#bytes.readUInt16BE(at) * 0x1_0000_0000 + this.#bytes.readUInt32BE(at + 2)
  }

  int64(): bigint {
    return this.#bytes.readBigInt64BE(this.#take(8))
  }

  safeInteger(): number {
    const value = Number(this.int64())
    if (!Number.isSafeInteger(value)) throw new MalformedBytes('an integer is too large')
    return value
  }

  /** 0 or 1. */
  flag(): boolean {
    const value = this.uint8()
    if (value > 1) throw new MalformedBytes('a flag is neither 0 nor 1')
    return value === 1
  }

  /** See ByteWriter. */
  varint(): number {
    let value = 0
    for (let scale = 1, read = 0; read < VARINT_BYTES_MAX; read += 1, scale *= 128) {
      const byte = this.uint8()
      value += (byte & 0x7f) * scale
      if (byte < 0x80 && value <= Number.MAX_SAFE_INTEGER) return value
      if (byte < 0x80) break
    }
    throw new MalformedBytes('a number is too large')
  }

  double(): number {
    return this.#bytes.readDoubleBE(this.#take(8))
  }

  raw(sizeBytes: number): Buffer {
    const at = this.#take(sizeBytes)
    return this.#bytes.subarray(at, at + sizeBytes)
  }

  bytes16(): Buffer {
    return this.raw(this.uint16())
  }

  bytes32(): Buffer {
    return this.raw(this.uint32())
  }

  text(): string {
    return this.rawText(this.uint16())
  }

  rawText(sizeBytes: number): string {
    const at = this.#take(sizeBytes)
    const text = this.#bytes.toString('utf8', at, at + sizeBytes)
    // Invalid bytes are decoded as U+FFFD, which can also occur in a valid string.
    if (text.includes('\uFFFD') && !isUtf8(this.#bytes.subarray(at, at + sizeBytes))) {
      throw new MalformedBytes('a string is not valid UTF-8')
    }
    return text
  }

  /** All remaining bytes. */
  rest(): Buffer {
    return this.raw(this.remaining)
  }

  /** Number of remaining bytes. */
  get remaining(): number {
    return this.#bytes.length - this.#offset
  }

  get atEnd(): boolean {
    return this.remaining === 0
  }

  /** Throws if there are any bytes left. */
  end(): void {
    if (!this.atEnd) throw new MalformedBytes('there are extra bytes at the end')
  }

  #take(sizeBytes: number): number {
    const at = this.#offset
    this.#offset += sizeBytes
    if (this.#offset > this.#bytes.length) throw new MalformedBytes('bytes are missing')
    return at
  }
}
