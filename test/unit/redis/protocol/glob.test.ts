import { REDIS_PATTERN_EFFORT_MAX } from '../../../../src/contract/limits.ts'
import { globOf, literalStart } from '../../../../src/redis/protocol/glob.ts'

const TEXTS = ['', 'a', 'b', 'ab', 'abc', 'a.b.c', 'a*', 'a\\', ']', '-', '^', 'ü', 'user:1', 'user:12']

const matchesOf = (pattern: string) => {
  const matches = globOf(pattern)
  return (text: string): boolean => matches(text, { left: REDIS_PATTERN_EFFORT_MAX })
}

test.each([
  ['*', TEXTS],
  ['', ['']],
  ['?', ['a', 'b', ']', '-', '^', 'ü']],
  ['a*', ['a', 'ab', 'abc', 'a.b.c', 'a*', 'a\\']],
  ['a**c', ['abc', 'a.b.c']],
  ['*b*', ['b', 'ab', 'abc', 'a.b.c']],
  ['user:?', ['user:1']],
  [String.raw`a\*`, ['a*']],
  ['a\\', ['a\\']],
  ['[ab]', ['a', 'b']],
  ['[^ab]', [']', '-', '^', 'ü']],
  ['[a-c]b', ['ab']],
  ['[c-a]', ['a', 'b']],
  [String.raw`[\]\-]`, [']', '-']],
  ['[ab', ['a', 'b']],
  ['[]', []],
  ['[a-]', ['a', ']', '^']],
  ['**', TEXTS.slice(1)],
])('%j matches', (pattern, matching) => {
  expect(TEXTS.filter(matchesOf(pattern))).toEqual(matching)
})

test('a pattern with many wildcards is compared quickly', () => {
  expect(matchesOf(`${'*a'.repeat(500)}b`)('a'.repeat(5_000))).toBe(false)
})

test('a pattern that would have to be compared for minutes is refused', () => {
  const texts = Array.from({ length: 100 }, () => 'a'.repeat(32_768))
  const matches = globOf(`*${'a'.repeat(16_384)}b`)
  const effort = { left: REDIS_PATTERN_EFFORT_MAX }
  expect(() => texts.filter((text) => matches(text, effort))).toThrow('takes too long')
})

test.each([`[${'a'.repeat(500_000)}]`, '*'.repeat(500_000)])(
  'a very long part of a pattern counts for each text (%#)',
  (pattern) => {
    const matches = globOf(pattern)
    const effort = { left: REDIS_PATTERN_EFFORT_MAX }
    expect(() => Array.from({ length: 100 }, () => matches('b', effort))).toThrow('takes too long')
  },
)

test('? and sets match one byte', () => {
  const emoji = Buffer.from('😀').toString('latin1')
  expect(['?', '????', '\xf0*', '[\x80-\xff]*'].map((one) => matchesOf(one)(emoji))).toEqual([false, true, true, true])
})

test('the keys that a pattern matches begin with its text before the first wildcard', () => {
  expect(['user:*', 'a?', 'a[b]', String.raw`a\*`, 'abc'].map(literalStart)).toEqual(['user:', 'a', 'a', 'a', 'abc'])
})
