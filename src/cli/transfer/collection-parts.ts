// The parts in which `import` reads and stores a collection.
import { COLLECTION_TYPES } from '../../contract/collection-types.ts'
import type { CollectionType } from '../../contract/collection-types.ts'
import { decodeBase64 } from '../../contract/encoded-value.ts'
import { EXPORT_SECTIONS } from '../../contract/export-format.ts'
import type { ExportSection } from '../../contract/export-format.ts'

/** Text, or bytes if it is not valid UTF-8. */
export type Word = string | Uint8Array
export type Row = readonly Word[]

/** Which of the lines of a key this is. */
export interface Position {
  /** Counts from 0. */
  readonly number: number
  readonly isLast: boolean
}

export interface Part extends Position {
  readonly type: CollectionType
  readonly section: ExportSection
  readonly rows: readonly Row[]
}

/** When the member in a row expires. Only a field of a hash has that, as its third word, in milliseconds since 1970. */
export const expiryOfRow = ({ type }: Pick<Part, 'type'>, row: Row): number =>
  type === 'hash' && row.length > MEMBER_WIDTHS.hash ? Number(row[MEMBER_WIDTHS.hash]) : Infinity

/** Each word counts this much more, which also limits the number of words in a request. */
const WORD_OVERHEAD = 50
const PART_SIZE_MAX = 256 * 1024
/** Each member can be on another page, and a command can only change so many pages. */
const PART_ROWS_MAX = 256

export const sizeOf = (row: Row): number => row.reduce((sum, word) => sum + word.length + WORD_OVERHEAD, 0)

/** Splits items into runs of at most `sizeMax`. A larger item is alone in its run. */
export function runsOf<Item>(items: readonly Item[], sizeMax: number, measure: (item: Item) => number): Item[][] {
  const runs: Item[][] = []
  let size = Infinity
  for (const item of items) {
    const itemSize = measure(item)
    size += itemSize
    if (size > sizeMax) {
      runs.push([])
      size = itemSize
    }
    runs.at(-1)?.push(item)
  }
  return runs
}

/** Splits rows into chunks that each fit into one command. */
export const chunksOf = (rows: readonly Row[]): Row[][] =>
  runsOf(rows, PART_SIZE_MAX, (row) => Math.max(sizeOf(row), PART_SIZE_MAX / PART_ROWS_MAX))

type PartFields = { readonly [_ in ExportSection | 'type' | 'part' | 'more']?: unknown }

const MEMBER_WIDTHS = { hash: 2, list: 1, set: 1, zset: 2 } as const
const STREAM_WIDTHS = { ids: 3, groups: 3, consumers: 2, pending: 5 } as const

export function parsePosition({ more = false, part: number = 0 }: PartFields): Position {
  if (typeof number !== 'number' || typeof more !== 'boolean')
    throw new Error('part must be a number, and more a boolean')
  return { number, isLast: !more }
}

export function parsePart(fields: PartFields): Part {
  const type = COLLECTION_TYPES.find((one) => one === fields.type)
  if (type === undefined)
    throw new Error(
      `type must be one of ${COLLECTION_TYPES.join(', ')}. Leave it out for a string. To copy the keys of a Redis server, run: insic import redis://HOST`,
    )
  const allowed = type === 'stream' ? EXPORT_SECTIONS : EXPORT_SECTIONS.slice(0, 1)
  const [section, ...others] = EXPORT_SECTIONS.filter((one) => fields[one] !== undefined)
  if (section === undefined || others.length > 0 || !allowed.includes(section))
    throw new Error(`a ${type} needs exactly one list: ${allowed.join(', ')}. "insic export" writes it`)
  const rows = fields[section]
  const width = section === 'members' ? (type === 'stream' ? undefined : MEMBER_WIDTHS[type]) : STREAM_WIDTHS[section]
  const hasTime = (row: unknown[]): boolean => type === 'hash' && row.length === 3 && /^\d{1,19}$/.test(String(row[2]))
  const isRow = (row: unknown): row is unknown[] =>
    Array.isArray(row) && (row.length === (width ?? row.length) || hasTime(row))
  if (!Array.isArray(rows) || rows.length === 0 || !rows.every(isRow))
    throw new Error(`${section} must be a list of one or more lists${width === undefined ? '' : ` of length ${width}`}`)
  const parseRow = (row: unknown[]): Row => row.map((word, at) => parseWord(word, type === 'zset' && at === 1))
  return { type, ...parsePosition(fields), section, rows: rows.map(parseRow) }
}

function parseWord(json: unknown, isScore: boolean): Word {
  // Parsing may have changed its digits, as in 1.10.
  if (typeof json === 'number' && !isScore && !Number.isSafeInteger(json))
    throw new Error('a number with a fraction or above 2^53 must be in quotes, unless it is a score')
  if (typeof json === 'number' || (typeof json === 'string' && json.isWellFormed())) return String(json)
  const base64 = (json as { base64?: unknown } | null)?.base64
  const bytes = typeof base64 === 'string' ? decodeBase64(base64) : undefined
  if (bytes === undefined) throw new Error('a member must consist of text, numbers or {"base64":"…"}')
  return bytes
}
