// Finds characters that are invisible or look like others, as text from a web page or a word processor has them, and other copy-and-paste leftovers.
import type { Fault } from './faults.ts'

/** A file that is not text would have thousands. */
const FOUND_MAX = 10
const COMMENT = /(^|[ \t])#.*/s
const INVISIBLE = /(?![ \t\r])[\p{White_Space}\p{Default_Ignorable_Code_Point}\p{Cc}\u2800]/u
/** It takes the place of bytes that are not UTF-8. They cause no error elsewhere, and can be part of a secret that must not change. */
const UNDECODED = /\uFFFD/u
/** Quotes, dashes, colons and full-width characters, or a letter of another alphabet in the key of a line. */
const LOOK_ALIKE =
  /(?![ -~])[\p{Quotation_Mark}\p{Dash}\u00B4\u02D0\u2032\u2033\u2236\uA789\uFE50-\uFE6B\uFF01-\uFF5E]|[\p{Script=Cyrillic}\p{Script=Greek}](?<=^[\s\p{L}\d_.-]*)/u
/** Only this much of a line is searched for those. */
const LOOK_ALIKE_CHARS_MAX = 1_000

interface OddCharacter extends Fault {
  readonly location: Extract<Fault['location'], { readonly type: 'file' }>
}

/** The first one of each line, outside of comments. Visible ones can be intended, so they only count in a line with one of `faults`. */
export function oddCharactersIn(text: string, faults: readonly Fault[]): OddCharacter[] {
  const wrongLines = new Set(faults.map(({ location }) => (location?.type === 'file' ? location.line : 0)))
  const found: OddCharacter[] = []
  for (const [at, whole] of text.split('\n').entries()) {
    const line = whole.replace(COMMENT, '')
    const isWrong = wrongLines.has(at + 1)
    const match =
      INVISIBLE.exec(line) ??
      (isWrong || faults.length === 0 ? UNDECODED.exec(line) : null) ??
      (isWrong ? LOOK_ALIKE.exec(line.slice(0, LOOK_ALIKE_CHARS_MAX)) : null)
    if (match === null) continue
    const code = (match[0].codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')
    const location = { type: 'file', line: at + 1, column: match.index + 1 } as const
    const message = `there is an invisible or unusual character (U+${code}) here. Remove it or type it again, and save the file as UTF-8`
    if (found.push({ location, message }) === FOUND_MAX) break
  }
  return found
}

const LEFTOVERS: readonly (readonly [pattern: RegExp, message: string])[] = [
  [/(?:```|~~~)(?<=^\s*...)/, 'this line is a Markdown code fence. Remove it'],
  [/\r(?!$)/, 'this line ends with a carriage return (CR) alone. Save the file with LF or CRLF line endings'],
]

/** Likely causes of the errors in an invalid file. In a valid one, they can be part of a value. */
export function leftoversIn(text: string): Fault[] {
  const found = text.split('\n').flatMap((line, at) =>
    LEFTOVERS.flatMap(([pattern, message]): Fault[] => {
      const column = line.search(pattern) + 1
      return column === 0 ? [] : [{ location: { type: 'file', line: at + 1, column }, message }]
    }),
  )
  return found.slice(0, FOUND_MAX)
}
