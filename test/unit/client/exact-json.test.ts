// JSON and values, converted without changing any.
import * as fc from 'fast-check'
import { editJson, jsonOf, parseJson, parseVerbatim } from '../../../src/client/exact-json.ts'
import { runCount } from '../../support/run-count.ts'

const codeOf = (call: () => unknown): unknown => {
  try {
    return call()
  } catch (error) {
    return (error as { code?: string }).code
  }
}

test.each([
  ['9007199254740991', 9_007_199_254_740_991],
  ['9007199254740992', 9_007_199_254_740_992n],
  ['-1234567890123456789', -1_234_567_890_123_456_789n],
  ['1234567890123456800', 1_234_567_890_123_456_800n],
  ['-0', -0],
  ['1.10', 1.1],
  ['1E3', 1000],
  ['1e21', 1e21],
  ['5e-324', 5e-324],
  ['0e999', 0],
  ['0.30000000000000004', 0.1 + 0.2],
  ['1.50000000000000000000', 1.5],
  ['" 1e400"', ' 1e400'],
  ['1e400', 'INEXACT_NUMBER'],
  ['-1e-400', 'INEXACT_NUMBER'],
  ['3e-324', 'INEXACT_NUMBER'],
  ['0.10000000000000001', 'INEXACT_NUMBER'],
  ['9007199254740993.0', 'INEXACT_NUMBER'],
  ['9.007199254740993e15', 'INEXACT_NUMBER'],
])('%s is read as %p, and can be passed on as it is', (text, value) => {
  expect(codeOf(() => parseJson(text))).toBe(value)
  expect(codeOf(() => (parseJson(`{"a":[0,\n${text}]}`) as { a: unknown[] }).a[1])).toBe(value)
  expect(jsonOf(parseVerbatim(`[${text}]`))).toBe(`[${text}]`)
  for (const whole of [text, `{"a":[${text}]}`]) {
    const { value: read, write } = editJson(whole)
    expect(write(read)).toBe(whole)
  }
})

class Order {
  readonly id = 1
}

test.each([
  [{ at: new Date(0), gone: undefined }, '{"at":"1970-01-01T00:00:00.000Z"}'],
  [[new Order(), new URL('http://a'), Object.create(null)], '[{"id":1},"http://a/",{}]'],
  [{ id: 1_234_567_890_123_456_789n, gone: undefined }, '{"id":1234567890123456789}'],
  [[-0, 2 ** 60, 1e21], '[-0,1.152921504606847e+18,1e+21]'],
  ['\uD800', String.raw`"\ud800"`],
  [JSON.parse('{"__proto__":{"a":-0}}'), '{"__proto__":{"a":-0}}'],
])('%p is written as %s', (value, text) => {
  expect(jsonOf(value)).toBe(text)
})

const circle: unknown[] = []
circle.push(circle, circle)

test.each([
  ['NaN', Number.NaN],
  ['Infinity', -Infinity],
  ['a Map', new Map([[1, 2]])],
  ['a Set', new Set([1])],
  ['bytes', Uint8Array.of(1)],
  ['a Buffer', Buffer.of(1)],
  ['an ArrayBuffer', new ArrayBuffer(1)],
  ['an Error', new Error('lost')],
  ['a promise', Promise.resolve()],
  ['a function', () => 1],
  ['a symbol', Symbol('lost')],
  ['an invalid Date', new Date(Number.NaN)],
  ['undefined in an array', [undefined]],
  ['an array that contains itself', circle],
])('%s is not written', (_name, value) => {
  for (const whole of [value, { a: [value] }]) expect(codeOf(() => jsonOf(whole))).toBe('INVALID_ARGUMENT')
})

test('an edit keeps the spelling of the numbers that it does not change, also in copies and in objects that have moved', () => {
  const { value, write } = editJson(
    '{"a":1.0,"b":1,"c":2.50,"d":{"e":1e3},"f":[{"g":1.0},{"g":1.00}],"h":1e400,"i":1e400}',
  )
  const old = value as { d: object; f: object[]; h: number }
  expect(() => old.h + 1).toThrow(TypeError)
  expect(write({ ...old, c: 3, d: { ...old.d }, f: old.f.slice(1), i: undefined })).toBe(
    '{"a":1.0,"b":1,"c":3,"d":{"e":1e3},"f":[{"g":1.00}],"h":1e400}',
  )
})

test('a deep copy keeps the numbers that JavaScript would round', () => {
  const { value, write } = editJson('{"a":0.10000000000000001,"b":{"rawJSON":"1"}}')
  const { a, b } = value as { a: object; b: object }
  expect(write({ a: { ...a }, b: { ...b }, c: [{ ...a }] })).toBe(
    '{"a":0.10000000000000001,"b":{"rawJSON":"1"},"c":[0.10000000000000001]}',
  )
})

test('every finite number and every long integer comes back', () => {
  const long = fc.bigInt({ min: 2n ** 53n, max: 2n ** 200n })
  const number = fc.oneof(fc.double({ noNaN: true, noDefaultInfinity: true }), long, long.map(Number))
  fc.assert(
    fc.property(number, (one) => Object.is((parseJson(jsonOf([one])) as unknown[])[0], one)),
    { seed: 1, numRuns: runCount(20_000) },
  )
})

test('a browser without raw JSON handles ordinary numbers, and refuses the others', () => {
  const json = JSON as { parse: typeof JSON.parse; rawJSON?: unknown }
  const { parse, rawJSON } = json
  json.parse = (text, reviver): unknown => parse(text, reviver && ((name, value) => reviver(name, value) as unknown))
  json.rawJSON = undefined
  try {
    expect(jsonOf(parseJson('[0.30000000000000004,1.0]'))).toBe('[0.30000000000000004,1]')
    expect([codeOf(() => parseJson('9007199254740993')), codeOf(() => jsonOf(1n))]).toEqual(
      Array(2).fill('INEXACT_NUMBER'),
    )
  } finally {
    Object.assign(json, { parse, rawJSON })
  }
})
