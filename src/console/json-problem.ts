// Finds the first mistake in a text that seems to be JSON. Browsers word this differently, and some do not say where it is.
import { jsonLanguage } from '@codemirror/lang-json'
import { isJson } from '../client/exact-json.ts'
import { looksLikeJson } from './format.ts'

export interface JsonProblem {
  /** The characters to mark. */
  readonly from: number
  readonly to: number
  readonly message: string
}

/** Stops at the first mistake. */
const PARSER = jsonLanguage.parser.configure({ strict: true })
const SHOWN = /^(?:[\p{L}\d"]{1,20}|.)/su

export function jsonProblem(text: string): JsonProblem | null {
  if (!looksLikeJson(text) || isJson(text)) return null
  const stop = validChars(text)
  const [found] = SHOWN.exec(text.slice(stop)) ?? []
  const from = found === undefined ? text.trimEnd().length - 1 : stop
  const lines = text.slice(0, from).split('\n')
  const location = `Line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`
  const reason = found === undefined ? 'the text ends too early' : `unexpected “${found}”`
  return { from, to: from + (found?.length ?? 1), message: `This is not valid JSON. ${location}: ${reason}.` }
}

function validChars(text: string): number {
  const parse = PARSER.startParse(text)
  try {
    while (parse.advance() === null);
  } catch {
    // The parser has stopped at the mistake.
  }
  return parse.parsedPos
}
