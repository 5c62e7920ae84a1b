// How formats grow: data from releases with and without an added field.
import { ByteReader, ByteWriter } from '../../../src/base/byte-codec.ts'
import { added, list, nullable, string, struct, uint } from '../../../src/base/binary-fields.ts'
import type { Field } from '../../../src/base/binary-fields.ts'

const before = struct({ id: uint, name: string })
const after = struct({ id: uint, name: string, size: added(uint, 0), note: added(nullable(string), null) })

function bytesOf<Value>(format: Field<Value>, value: Value): Buffer {
  const writer = new ByteWriter(16)
  format.write(writer, value)
  return writer.finish()
}

test('data without an added field has the value for absent fields', () => {
  const bytes = bytesOf(before, { id: 1, name: 'a' })
  expect(after.read(new ByteReader(bytes))).toEqual({ id: 1, name: 'a', size: 0, note: null })
})

test('both releases write the same bytes until an added field has another value', () => {
  expect(bytesOf(after, { id: 1, name: 'a', size: 0, note: null })).toEqual(bytesOf(before, { id: 1, name: 'a' }))
})

test.each([
  { size: 7, note: null },
  { size: 0, note: 'b' },
  { size: 7, note: 'b' },
])('added fields are read again: %j', (more) => {
  const value = { id: 1, name: 'a', ...more }
  expect(after.read(new ByteReader(bytesOf(after, value)))).toEqual(value)
})

test('nothing can follow an added field', () => {
  const message = 'name follows an added field, so it must be one as well'
  expect(() => struct({ size: added(uint, 0), name: string })).toThrow(message)
  expect(() => struct({ inner: after, name: string })).toThrow(message)
  expect(() => list(after)).toThrow('cannot have added fields')
})
