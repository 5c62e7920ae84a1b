import { jsonProblem } from '../../../src/console/json-problem.ts'

test.each([
  ['{"a":1,}', ',', 'Line 1, column 7: remove the comma before }'],
  ['{"a":1 "b":2}', '"b"', 'Line 1, column 8: expected a comma or }, but found “"b"”'],
  ['{\n  a: 1}', 'a', 'Line 2, column 3: expected a name in double quotes, but found “a”'],
  ['[[], {}, True]', 'True', 'Line 1, column 10: expected a value, but found “True”'],
  ['["a]', '"a]', 'Line 1, column 2: this string has no closing quote'],
  ['{"a":[1]', ']', 'Line 1, column 8: expected a comma or }, but the text ends here'],
  ['{}}', '}', 'Line 1, column 3: expected nothing more, but found “}”'],
])('the mistake in %j is marked and explained', (text, marked, reason) => {
  const { from, message, to } = jsonProblem(text)!
  expect([text.slice(from, to), message]).toEqual([marked, `This is not valid JSON. ${reason}.`])
})
