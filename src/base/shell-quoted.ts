// Quotes text as a shell does, and splits a line into its words.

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
