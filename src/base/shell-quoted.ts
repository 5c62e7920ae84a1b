// Quotes text as a shell does, and splits a line into its words as a shell or redis-cli does.

/** For commands that users may paste into a shell. Others can have chosen the text, such as keys. */
export function shellQuoted(text: string): string {
  return `'${text.replaceAll("'", String.raw`'\''`)}'`
}

const WORD = /(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^\s'"\\])+/gsu
const PIECE = /'([^']*)'|"((?:\\.|[^"\\])*)"|\\(.)/gsu

/** Respects single quotes, double quotes and backslashes. Undefined if a quote is not closed. */
export function wordsOf(line: string): string[] | undefined {
  if (line.replaceAll(WORD, '').trim() !== '') return undefined
  return (line.match(WORD) ?? []).map((word) =>
    word.replaceAll(
      PIECE,
      (_piece, single?: string, double?: string, escaped?: string) =>
        single ?? double?.replaceAll(/\\(["\\$`])/gu, '$1') ?? escaped ?? '',
    ),
  )
}

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', a: '\u0007' }
/** Not `\s`, which also matches 0xa0. That byte is part of characters such as à. A quote can begin within a word, but must end it. */
const REDIS_WORD =
  /[ \t-\r]*(?![ \t-\r])([^ \t\n\r"']*)(?:"((?:[^"\\]|\\[^])*)"|'((?:[^'\\]|\\'|\\(?!'))*)')?(?=[ \t\n\r]|$)/y
const ESCAPE = /\\(?:x([\da-fA-F]{2})|([^]))/g

/** For a line that `redisWordsOf` refuses. */
export const REDIS_QUOTE_ADVICE = `Close each quote, and put a space after it. Put JSON in single quotes: '{"a":1}'.`

/**
 * The line and its words have one character for each byte. Undefined if a quote is not closed, or does not end its word. Redis refuses the
 * latter too, but Valkey would silently turn `{"a":1}` into `{a:1}`.
 */
export function redisWordsOf(line: string): string[] | undefined {
  const words: string[] = []
  REDIS_WORD.lastIndex = 0
  for (;;) {
    const [, plain, double, single] = REDIS_WORD.exec(line) ?? []
    if (plain === undefined) return undefined
    const quoted = double?.replaceAll(ESCAPE, unescaped) ?? single?.replaceAll("\\'", "'")
    if (plain === '' && quoted === undefined) return words
    words.push(plain + (quoted ?? ''))
  }
}

function unescaped(_escape: string, hex: string | undefined, char: string): string {
  return hex === undefined ? (ESCAPES[char] ?? char) : String.fromCodePoint(Number.parseInt(hex, 16))
}
