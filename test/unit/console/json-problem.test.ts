import { jsonProblem } from '../../../src/console/json-problem.ts'

test.each([
  ['{"a":1,}', '}', 'Line 1, column 8: unexpected “}”'],
  ['{"a":1 "b":2}', '"b"', 'Line 1, column 8: unexpected “"b"”'],
  ['{\n  a: 1}', 'a', 'Line 2, column 3: unexpected “a”'],
  ['[[], {}, True]', 'True', 'Line 1, column 10: unexpected “True”'],
  ['["a]', '"a', 'Line 1, column 2: unexpected “"a”'],
  ['{"a":[1]\n', ']', 'Line 1, column 8: the text ends too early'],
  ['{}}', '}', 'Line 1, column 3: unexpected “}”'],
])('the mistake in %j is marked and explained', (text, marked, reason) => {
  const { from, message, to } = jsonProblem(text)!
  expect([text.slice(from, to), message]).toEqual([marked, `This is not valid JSON. ${reason}.`])
})
