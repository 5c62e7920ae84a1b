// Any bytes as readable text.
import * as fc from 'fast-check'
import { escapeBytes, unescapeBytes } from '../../../src/base/escaped-bytes.ts'

test.each([
  ['', String.raw`\x`],
  ['5c78', String.raw`\x5cx`],
  ['5c786666', String.raw`\x5cxff`],
  ['433a5c78616d', String.raw`C:\xam`],
  ['c3a9000ac3', String.raw`é\x00\x0a\xc3`],
  ['eda080f09f9982', String.raw`\xed\xa0\x80🙂`],
])('%s is written as %s', (hex, text) => {
  expect(escapeBytes(Buffer.from(hex, 'hex'))).toBe(text)
})

test('the text gives the same bytes again', () => {
  const byte = fc.oneof(fc.nat(255), fc.constantFrom(...Buffer.from('\\\\xxf0é🙂')))
  fc.assert(
    fc.property(fc.array(byte), (numbers) => {
      const bytes = Buffer.from(numbers)
      expect(unescapeBytes(escapeBytes(bytes))).toEqual(bytes)
    }),
    { numRuns: 2_000 },
  )
})
