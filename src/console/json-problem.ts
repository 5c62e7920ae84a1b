// Finds the first mistake in a text that seems to be JSON. Browsers word this differently, and some do not say where it is.
import { isJson, looksLikeJson } from './format.ts'

export interface JsonProblem {
  /** The characters to mark. */
  readonly from: number
  readonly to: number
  readonly message: string
}

const TOKEN = /"(?:[^"\\\n]|\\.)*"?|[[\]{}:,]|[^ \t\r\n"[\]{}:,]+/g
const SHOWN_CHARS_MAX = 20
const EXPECTED = {
  value: 'a value',
  name: 'a name in double quotes',
  colon: 'a colon',
  '}': 'a comma or }',
  ']': 'a comma or ]',
  end: 'nothing more',
} as const

export function jsonProblem(text: string): JsonProblem | null {
  if (!looksLikeJson(text) || isJson(text)) return null
  const problemAt = (from: number, token: string, reason: string): JsonProblem => {
    const lines = text.slice(0, from).split('\n')
    const location = `Line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`
    return { from, to: from + token.length, message: `This is not valid JSON. ${location}: ${reason}.` }
  }
  const closers: ('}' | ']')[] = []
  let expected: keyof typeof EXPECTED = 'value'
  let last = { token: '', from: 0 }
  for (const { 0: token, index: from } of text.matchAll(TOKEN)) {
    const closer = closers.at(-1)
    const isString = token.startsWith('"')
    if (token === closer && last.token === ',') return problemAt(last.from, ',', `remove the comma before ${closer}`)
    if (token === closer && (expected === closer || last.token === '{' || last.token === '[')) {
      closers.pop()
      expected = closers.at(-1) ?? 'end'
    } else if (token === ',' && expected === closer) expected = closer === '}' ? 'name' : 'value'
    else if (token === ':' && expected === 'colon') expected = 'value'
    else if ((token === '{' || token === '[') && expected === 'value') {
      closers.push(token === '{' ? '}' : ']')
      expected = token === '{' ? 'name' : 'value'
    } else if (isString && (expected === 'name' || expected === 'value') && !isJson(token)) {
      const isClosed = /^"(?:[^"\\]|\\.)*"$/s.test(token)
      const reason = isClosed ? 'an invalid escape or a control character' : 'no closing quote'
      return problemAt(from, token, `this string has ${reason}`)
    } else if (isString && expected === 'name') expected = 'colon'
    else if (expected === 'value' && isJson(token)) expected = closer ?? 'end'
    else {
      const shown = token.length > SHOWN_CHARS_MAX ? `${token.slice(0, SHOWN_CHARS_MAX)}…` : token
      return problemAt(from, token, `expected ${EXPECTED[expected]}, but found “${shown}”`)
    }
    last = { token, from }
  }
  return problemAt(last.from + last.token.length - 1, ' ', `expected ${EXPECTED[expected]}, but the text ends here`)
}
