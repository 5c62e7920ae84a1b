// The numbers, texts, byte strings and lists in commands and records. Their numbers and lengths have a fixed size, unlike those in
// base/binary-fields.ts. Byte strings share memory with the data that they are read from.
import { assert } from '../../base/assert.ts'
import type { Field } from '../../base/binary-fields.ts'
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'

const PAYLOAD_VERSION = 1
/** Most payloads are smaller. */
const PAYLOAD_BYTES_EXPECTED = 64

export const uint8: Field<number> = {
  write: (writer, value) => void writer.uint8(value),
  read: (reader) => reader.uint8(),
}
export const uint16: Field<number> = {
  write: (writer, value) => void writer.uint16(value),
  read: (reader) => reader.uint16(),
}
export const uint32: Field<number> = {
  write: (writer, value) => void writer.uint32(value),
  read: (reader) => reader.uint32(),
}
export const uint48: Field<number> = {
  write: (writer, value) => void writer.uint48(value),
  read: (reader) => reader.uint48(),
}
/** Takes up 8 bytes, and can be negative. */
export const safeInteger: Field<number> = {
  write: (writer, value) => void writer.safeInteger(value),
  read: (reader) => reader.safeInteger(),
}

/** Up to 65,535 bytes in UTF-8. */
export const shortText: Field<string> = {
  write: (writer, value) => void writer.text(value),
  read: (reader) => reader.text(),
}

/** Up to 65,535 bytes. */
export const shortBytes: Field<Uint8Array> = {
  write: (writer, value) => void writer.bytes16(value),
  read: (reader) => reader.bytes16(),
}

export const longBytes: Field<Uint8Array> = {
  write: (writer, value) => void writer.bytes32(value),
  read: (reader) => reader.bytes32(),
}

/** All remaining bytes. Must be the last field. */
export const restOfBytes: Field<Uint8Array> = {
  write: (writer, value) => void writer.raw(value),
  read: (reader) => reader.rest(),
}

export function bytesOfSize(sizeBytes: number): Field<Uint8Array> {
  return {
    write: (writer, value) => {
      assert(value.length === sizeBytes, 'IDs and hashes have a fixed size')
      writer.raw(value)
    },
    read: (reader) => reader.raw(sizeBytes),
  }
}

export function pairOf<First, Second>(first: Field<First>, second: Field<Second>): Field<readonly [First, Second]> {
  return {
    write: (writer, pair) => {
      first.write(writer, pair[0])
      second.write(writer, pair[1])
    },
    read: (reader) => [first.read(reader), second.read(reader)],
  }
}

/** The number of items in the format of `length`, followed by the items. */
export function countedList<Item>(length: Field<number>, item: Field<Item>): Field<readonly Item[]> {
  return {
    write: (writer, items) => {
      length.write(writer, items.length)
      for (const one of items) item.write(writer, one)
    },
    read: (reader) => Array.from({ length: length.read(reader) }, () => item.read(reader)),
  }
}

/** Encodes and decodes the payload of a record. */
export interface PayloadFormat<Value> {
  readonly encode: (value: Value, sizeBytesExpected?: number) => Buffer
  readonly decode: (payload: Uint8Array) => Value
}

/** A version byte, followed by `content`. `name` appears in the error if the version is unknown. */
export function payloadOf<Value>(name: string, content: Field<Value>): PayloadFormat<Value> {
  return {
    encode: (value, sizeBytesExpected = PAYLOAD_BYTES_EXPECTED) => {
      const writer = new ByteWriter(sizeBytesExpected).uint8(PAYLOAD_VERSION)
      content.write(writer, value)
      return writer.finish()
    },
    decode: (payload) => {
      const reader = new ByteReader(payload)
      assert(reader.uint8() === PAYLOAD_VERSION, `the version of ${name} is known`)
      return content.read(reader)
    },
  }
}
