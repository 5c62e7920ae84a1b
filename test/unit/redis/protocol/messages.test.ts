import * as fc from 'fast-check'
import { fromEventData, toEventData } from '../../../../src/redis/protocol/messages.ts'
import { unicodeText } from '../../../support/text-arbitrary.ts'

const jsonOf = (message: string | Buffer): unknown => JSON.parse(toEventData(Buffer.from(message)).toString())

test('every message arrives unchanged, and is valid JSON on the way', () => {
  const json = fc.json().map((text) => Buffer.from(text))
  const base64 = fc.base64String().map((text) => Buffer.from(`{"base64":"${text}"}`))
  const bytes = fc.uint8Array().map((one) => Buffer.from(one))
  const text = unicodeText.map((one) => Buffer.from(one))
  const quoted = unicodeText.map((one) => Buffer.from(` ${JSON.stringify(one)}`))
  const property = fc.property(fc.oneof(bytes, text, json, base64, quoted), (message) => {
    jsonOf(message)
    expect(fromEventData(toEventData(message)).equals(message)).toBe(true)
  })
  fc.assert(property, { numRuns: 500 })
})

test('HTTP subscribers receive JSON as it is, and other text as a string', () => {
  expect(['{"a": 1}', '[1,\n2]', '1.50', 'true', ' null'].map(jsonOf)).toEqual([{ a: 1 }, [1, 2], 1.5, true, null])
  expect(['hello', '', '"quoted"', '{', '01', 'tru'].map(jsonOf)).toEqual(['hello', '', '"quoted"', '{', '01', 'tru'])
  expect(jsonOf(Buffer.of(0xff, 0))).toEqual({ base64: '/wA=' })
  const nested = `${'['.repeat(501)}${']'.repeat(501)}`
  expect(jsonOf(nested)).toBe(nested)
})

test('Redis subscribers receive the text of a JSON string, and any other JSON as it is', () => {
  const messages = ['"a\\n\\u00fc"', '{"a": 1}', '{"base64":"/wA="}'].map((data) => fromEventData(Buffer.from(data)))
  expect(messages).toEqual([Buffer.from('a\nü'), Buffer.from('{"a": 1}'), Buffer.of(0xff, 0)])
})
