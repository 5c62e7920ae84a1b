import * as fc from 'fast-check'
import { ProtocolError, RequestParser } from '../../../../src/redis/protocol/request-parser.ts'
import type { ReceivedCommand } from '../../../../src/redis/protocol/request-parser.ts'
import { encoded } from '../../../support/connections/redis-client.ts'

const SIZE_MAX = 1_000

/** Everything that the parser returns for `input` in chunks of `size` bytes, up to the first error. */
function parse(input: string | Buffer, size = Infinity): unknown[] {
  const parser = new RequestParser(SIZE_MAX)
  const data = Buffer.from(input)
  const found: unknown[] = []
  for (let at = 0; at < data.length; at += size) {
    parser.push(data.subarray(at, at + size))
    try {
      for (let next = parser.next(); next !== undefined; next = parser.next()) found.push(shown(next))
    } catch (error) {
      return [...found, error]
    }
  }
  return found
}
const shown = (received: ReceivedCommand): unknown => received?.map((one) => one.toString('latin1')) ?? null

describe('commands', () => {
  test('arrive unchanged, whatever they contain and however they are split', () => {
    const word = fc.uint8Array({ maxLength: 20 }).map((bytes) => Buffer.from(bytes))
    const commands = fc.array(fc.array(word, { minLength: 1, maxLength: 5 }), { maxLength: 5 })
    const property = fc.property(commands, fc.integer({ min: 1, max: 50 }), (sent, size) => {
      expect(parse(Buffer.concat(sent.map(encoded)), size)).toEqual(sent.map(shown))
    })
    fc.assert(property)
  })

  test('that are empty are ignored', () => {
    expect(parse('*0\r\n*-1\r\n\r\n  \n*1\r\n$4\r\nPING\r\n')).toEqual([['PING']])
  })

  test('that are too large are discarded while they arrive, and the next ones are understood', () => {
    const [large, small] = [
      ['SET', 'a', 'x'.repeat(5_000)],
      ['GET', 'a'],
    ] as const
    for (const size of [1, 7, 100, Infinity]) {
      const input = Buffer.concat([small, large, small, large, large].map(encoded))
      expect(parse(input, size)).toEqual([small, null, small, null, null])
    }
    expect(parse(encoded(Array.from({ length: 100 }, () => '')))).toEqual([null])
    const parser = new RequestParser(SIZE_MAX)
    parser.push(Buffer.from(`*1\r\n$1000000\r\n`))
    for (let count = 0; count < 100; count++) {
      parser.push(Buffer.alloc(5_000))
      expect([parser.next(), parser.heldBytes < 2 * SIZE_MAX]).toEqual([undefined, true])
    }
  })

  test('that break the protocol are an error after those before them', () => {
    const errors = {
      '*x\r\n': 'invalid multibulk length',
      '*2147483648\r\n': 'invalid multibulk length',
      '*1\r\n+OK\r\n': "expected '$', got '+'",
      '*1\r\n$-1\r\n': 'invalid bulk length',
      '"a b': 'unbalanced quotes in request',
      '"a"b': 'unbalanced quotes in request',
      '"a"\fb': 'unbalanced quotes in request',
      '{"a":1}': 'unbalanced quotes in request',
      "it's": 'unbalanced quotes in request',
    }
    for (const [input, message] of Object.entries(errors)) {
      for (const size of [1, 3, Infinity]) {
        expect(parse(`PING\n${input}\r\n`, size)).toEqual([['PING'], new ProtocolError(message)])
      }
    }
  })

  test('without an end do not take up more and more memory', () => {
    expect(parse(`*${'0'.repeat(100)}`)).toEqual([new ProtocolError('invalid multibulk length')])
    expect(parse('x'.repeat(70_000), 1_000)).toEqual([new ProtocolError('too big inline request')])
  })
})

test('a line of text is split into words like in redis-cli', () => {
  const lines = {
    'SET a 1': ['SET', 'a', '1'],
    '  GET \t a  ': ['GET', 'a'],
    'SET "a b" ""': ['SET', 'a b', ''],
    [String.raw`SET "\x00\xFF\n\"\\" 'it\'s \n'`]: ['SET', '\u0000\u00FF\n"\\', String.raw`it's \n`],
    [String.raw`a"b c" "\X41" 'a\\'b' a\b`]: ['ab c', 'X41', String.raw`a\'b`, String.raw`a\b`],
  }
  for (const [line, words] of Object.entries(lines)) expect(parse(`${line}\r\n`, 3)).toEqual([words])
})
