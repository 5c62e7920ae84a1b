// Reads the rows of a CSV file for `import`, as spreadsheets save it. A header names the columns.
import { pipeline } from 'node:stream'
import { CsvError, parse } from 'csv-parse'
import { invalidArgument } from '../command.ts'

const DELIMITERS = [',', ';', '\t', '|']
/** Excel understands this as the first line. */
const DELIMITER_LINE = /^sep=(.)[\r\n]/i
const LINE_BREAK = /\r\n|\r|\n/g
const ROW_BYTES_MAX = 64 * 1024 * 1024
const NUMBERS = /^(db|ttl_?ms)$/
/** Data tools write whole numbers as 3600000.0 or 3.6E+06. In 60.000, the point may separate thousands. */
const WHOLE_NUMBER = /^-?\d+(\.00?|(\.\d+)?e\+?\d+)?$/i
const OPTIONAL = /^(db|ttl_?ms|expires_?at|(key_?)?encoding|revision|)$/
/** How a file for redis-cli usually begins. */
const REDIS_COMMAND =
  /^\s*(?:(?:[hm]|hm)?set(?:ex|nx)?|[lr]push|(?:[sxz]|geo|pf)add|json\.set|del|select|multi|flush(?:db|all))(?: +(?:"|[^\s,;|]+(?:\s|$))|\r?\n)/i
const CHOOSE = 'Choose the columns with --key-column and --value-column'

/** The names of the columns. If the user has chosen one, unknown ones are ignored. */
export interface Columns {
  readonly key: string | undefined
  readonly value: string | undefined
  readonly warn?: (text: string) => void
}

export interface Row {
  /** Like those of an entry in JSON. */
  readonly members: Readonly<Record<string, unknown>>
  /** The line on which it begins. */
  readonly line: number
}

/** `start` is the beginning of the file. */
export async function* rowsOf(
  chunks: AsyncIterable<string>,
  start: string,
  columns: Columns,
  skippedLines: number,
): AsyncGenerator<Row, void> {
  const declared = DELIMITER_LINE.exec(start)?.[1]
  const header = headerIn(start, columns)
  const delimiter = declared ?? delimiterOf(header?.text ?? start)
  let nextLine = 1
  // If the header has a space after each separator, those in the rows are not data either.
  const ltrim =
    delimiter !== '\t' &&
    header?.text
      .split(delimiter)
      .slice(1)
      .every((name) => name.startsWith(' ')) === true
  const parser = parse({
    delimiter: Buffer.from(delimiter),
    ltrim,
    // With UTF-8, the parser would also trim other spaces, which are data.
    encoding: ltrim ? 'latin1' : 'utf8',
    record_delimiter: ['\r\n', '\n', '\r'],
    relax_column_count: true,
    max_record_size: ROW_BYTES_MAX,
    on_record: (cells) => {
      const line = nextLine
      nextLine += 1 + (cells.join().match(LINE_BREAK)?.length ?? 0)
      return Object.assign(ltrim ? cells.map((cell) => Buffer.from(cell, 'latin1').toString()) : cells, { line })
    },
  })
  let names: readonly (string | undefined)[] | undefined
  try {
    for await (const record of pipeline(chunks, parser, () => {}) as AsyncIterable<string[] & { line: number }>) {
      const { line } = record
      if (record.join('').trim() === '' || (line === 1 && declared !== undefined)) continue
      if (line <= skippedLines && (names !== undefined || line < (header?.line ?? 0))) continue
      if (header !== undefined && line < header.line) {
        const isTitle = record.filter((cell) => cell.trim() !== '').length === 1
        if (isTitle) continue
        throw invalidArgument(`line ${line} is above the header. To ignore such lines, add --skip ${header.line - 1}`)
      }
      if (names === undefined) names = namesOf(record, columns, line)
      else yield { members: membersOf(names, record, line), line }
    }
  } catch (error) {
    if (header === undefined && names === undefined && REDIS_COMMAND.test(start))
      throw invalidArgument(
        'this is a list of Redis commands. Run them with: REDISCLI_AUTH=$INSI_API_KEY redis-cli < FILE',
      )
    if (!(error instanceof CsvError)) throw error
    throw invalidArgument(`line ${nextLine}: a quote is misplaced or not closed, or the row is too long`)
  }
}

/** The first row that names both columns. */
function headerIn(
  start: string,
  { key = 'key', value = 'value' }: Columns,
): { line: number; text: string } | undefined {
  let line = 1
  // A line break in quotes belongs to its row.
  for (const [text] of start.matchAll(/(?:"[^"]*"|[^\r\n])*(?:\r\n|\r|\n|$)/g)) {
    const names = new Set(text.split(delimiterOf(text)).map((name) => normalized(name.replaceAll('"', ''))))
    if (names.has(normalized(key)) && names.has(normalized(value))) return { line, text }
    line += text.match(LINE_BREAK)?.length ?? 0
  }
  return undefined
}

/** The most frequent one in the first line, outside of quotes. */
function delimiterOf(start: string): string {
  const [first = ''] = start
    .trimStart()
    .replaceAll(/"[^"]*"/g, '')
    .split(LINE_BREAK, 1)
  return DELIMITERS.reduce((best, one) => (first.split(one).length > first.split(best).length ? one : best))
}

const normalized = (name: string): string => name.trim().toLowerCase()

/** The member that each column fills. Undefined for those that are ignored. */
function namesOf(header: readonly string[], columns: Columns, line: number): (string | undefined)[] {
  const all = header.map(normalized)
  const [key, value] = [normalized(columns.key ?? 'key'), normalized(columns.value ?? 'value')]
  for (const name of [key, value]) {
    if (all.includes(name)) continue
    const found = JSON.stringify(header.join(', ').slice(0, 200))
    throw invalidArgument(
      `line ${line}: not a JSON object, and not a CSV header with a column "${name}": ${found}. ${CHOOSE}`,
    )
  }
  if (key === value) throw invalidArgument('the key and the value need different columns')
  const isChosen = (columns.key ?? columns.value) !== undefined
  const names = all.map((name, at) => {
    if (name === key || name === value) return name === key ? 'key' : 'value'
    const field = name.replaceAll(/[ -]+/g, '_')
    if (OPTIONAL.test(field) && (name !== '' || !isChosen)) return field
    if (isChosen && /expir|(?<![a-z])ttl/.test(name))
      columns.warn?.(
        `The column ${JSON.stringify(header[at])} is ignored. To make keys expire, name it expires_at or ttl_ms.`,
      )
    return undefined
  })
  const unknown = isChosen ? undefined : header[names.indexOf(undefined)]
  if (unknown !== undefined) throw invalidArgument(`line ${line}: unknown column ${JSON.stringify(unknown)}. ${CHOOSE}`)
  const twice = names.findIndex((name, at) => name !== undefined && name !== '' && names.indexOf(name) < at)
  if (twice !== -1) throw invalidArgument(`line ${line}: there are two columns "${all[twice]}"`)
  return names
}

function membersOf(names: readonly (string | undefined)[], cells: readonly string[], line: number): Row['members'] {
  if (cells.length !== names.length) {
    requireNoFence(cells.join(), line)
    const advice = cells.length > names.length ? '. Put quotes around a value that contains the separator' : ''
    throw invalidArgument(`line ${line} has ${cells.length} columns instead of ${names.length}${advice}`)
  }
  const members = cells.flatMap((cell, at): [string, unknown][] => {
    const name = names[at]
    if (name === undefined || (cell === '' && name !== 'key' && name !== 'value')) return []
    if (!NUMBERS.test(name)) return [[name, cell]]
    if (WHOLE_NUMBER.test(cell)) return [[name, Number(cell)]]
    throw invalidArgument(
      `line ${line}: ${name} must be a whole number without separators, not ${JSON.stringify(cell)}`,
    )
  })
  return Object.fromEntries(members)
}

export function requireNoFence(text: string, line: number): void {
  if (/^\s*(```|~~~)/.test(text)) throw invalidArgument(`line ${line} is a Markdown code fence. Remove it`)
}
