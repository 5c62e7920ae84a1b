import { parseTime } from '../../../src/base/time-text.ts'
import { exactTime, formatJson, withLineEndings } from '../../../src/console/format.ts'

const MIXED = 'one\r\ntwo\nthree\r\n\rfour'

test.each([
  ['nothing', 'one\ntwo\nthree\n\nfour', MIXED],
  ['the text of lines', 'ONE\ntwo\nthree\n\nFOUR', 'ONE\r\ntwo\nthree\r\n\rFOUR'],
  ['a new first line', 'new\none\ntwo\nthree\n\nfour', `new\r\n${MIXED}`],
  ['a new last line', 'one\ntwo\nthree\n\nfour\nnew', `${MIXED}\r\nnew`],
  ['two places', 'one\nTWO\nthree\n\nnew\nfour', 'one\r\nTWO\nthree\r\n\rnew\r\nfour'],
  ['a line less', 'one\nthree\n\nfour', 'one\r\nthree\r\n\rfour'],
  ['no more lines', '', ''],
])('the other line endings remain after a change to %s', (_, typed, expected) => {
  expect(withLineEndings(typed, MIXED)).toBe(expected)
})

test('lines of a new text end as they were typed', () => {
  expect(withLineEndings('one\ntwo', '')).toBe('one\ntwo')
})

test('deeply nested JSON is not indented, because it would consist of billions of spaces', () => {
  const nested = (levels: number): string => '['.repeat(levels) + ']'.repeat(levels)
  expect(formatJson(nested(500))).toBeDefined()
  expect(formatJson(nested(501))).toBeUndefined()
})

test.each([0, 60, -210, 780])(
  'a time in the audit log can be pasted into --at, with an offset of %i minutes',
  (offset) => {
    expect(parseTime(exactTime('2026-12-30T12:22:52.345Z', offset))).toBe(Date.UTC(2026, 11, 30, 12, 22, 52))
  },
)
