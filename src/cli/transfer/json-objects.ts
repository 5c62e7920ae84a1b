// Finds the outermost objects in JSON text while it is being read, whether they are on lines of their own, formatted, or in an array.
import { invalidArgument } from '../command.ts'

const NEWLINE = 0x0a
const QUOTE = 0x22
const LIST_START = 0x5b
const BACKSLASH = 0x5c
const LIST_END = 0x5d
const OBJECT_START = 0x7b
const OBJECT_END = 0x7d
/** What can be between two objects. */
const SEPARATORS: ReadonlySet<number> = new Set(Buffer.from(' \t\r\n,[]'))

/** Only one object at a time is in memory. The largest page of `iterate entries` is smaller, and so are 32 MiB of zeros as text. */
const OBJECT_CHARS_MAX = 200 * 1024 * 1024

/** The JSON of an object, or a line that is not JSON. */
export interface ObjectText {
  readonly text: string
  /** The line on which it begins. The first line is 1. */
  readonly line: number
  /** To continue with this object, or with an earlier one on the same line, skip this many lines. */
  readonly linesBefore: number
}

/** Follows an object to its end. */
class Nesting {
  #levels = 0
  #isText = false
  #isEscaped = false

  /** Whether the object ends with `code`. Text cannot contain line breaks, so an object with a missing quote ends with its line. */
  isEnd(code: number): boolean {
    if (code === NEWLINE) return this.#isText || this.#levels === 0
    if (this.#isEscaped) this.#isEscaped = false
    else if (code === BACKSLASH) this.#isEscaped = true
    else if (code === QUOTE) this.#isText = !this.#isText
    else if (this.#isText) return false
    else if (code === OBJECT_START) this.#levels += 1
    else if (code === OBJECT_END) return --this.#levels <= 0
    return false
  }
}

/** Ignores the first `skippedLines` lines. */
export async function* objectsOf(
  chunks: AsyncIterable<string>,
  skippedLines: number,
): AsyncGenerator<ObjectText, void> {
  let line = 1
  let endLine = 0
  let linesBefore = skippedLines
  let openLists = 0
  let object: { readonly line: number; readonly nesting: Nesting } | undefined
  let text = ''
  for await (const chunk of chunks) {
    let start = 0
    for (let at = 0; at < chunk.length; at++) {
      const code = chunk.charCodeAt(at)
      if (object === undefined && line > skippedLines) {
        if (!SEPARATORS.has(code)) {
          object = { line, nesting: new Nesting() }
          start = at
          if (line > endLine) linesBefore = line - 1
        } else if (code === LIST_START) openLists += 1
        else if (code === LIST_END) openLists -= 1
      }
      if (object?.nesting.isEnd(code) === true) {
        yield { text: text + chunk.slice(start, at + 1), line: object.line, linesBefore }
        object = undefined
        text = ''
        endLine = line
      }
      if (code === NEWLINE) line += 1
    }
    if (object !== undefined) {
      text += chunk.slice(start)
      if (text.length > OBJECT_CHARS_MAX) throw invalidArgument(`line ${object.line}: the object does not end`)
    }
  }
  if (object !== undefined) yield { text, line: object.line, linesBefore }
  else if (openLists > 0) throw invalidArgument(`line ${line}: the file is incomplete, because its list does not end`)
}
