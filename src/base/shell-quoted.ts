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
/** Not `\s`, which also matches 0xa0. That byte is part of characters such as à. */
const REDIS_WORD = /[ \t-\r]*(?:("(?:[^"\\]|\\[^])*"|'(?:[^'\\]|\\[^])*'|[^ \t-\r"'][^ \t-\r]*)(?=[ \t-\r]|$)|$)/y
const ESCAPE = /\\(?:x([0-9a-f]{2})|([^]))/gi

/** The line and its words have one character for each byte. Undefined if a quote is not closed. */
export function redisWordsOf(line: string): string[] | undefined {
  const words: string[] = []
  REDIS_WORD.lastIndex = 0
  for (;;) {
    const found = REDIS_WORD.exec(line)
    if (found === null) return undefined
    if (found[1] === undefined) return words
    words.push(unquoted(found[1]))
  }
}

function unquoted(word: string): string {
  if (word.startsWith("'")) return word.slice(1, -1).replaceAll("\\'", "'")
  if (!word.startsWith('"')) return word
  return word.slice(1, -1).replaceAll(ESCAPE, (_all, hex: string | undefined, char: string) => {
    return hex === undefined ? (ESCAPES[char] ?? char) : String.fromCodePoint(Number.parseInt(hex, 16))
  })
}
