// What the user can filter and sort keys by. The choices are part of the address.
import { isJson } from '../client/exact-json.ts'
import type { StoredEntry } from '../client/stored-entry.ts'
import { clusterNowMs } from './cluster-time.ts'
import { looksLikeJson } from './format.ts'

/** The parts of the address that say which keys are listed, and in which order. */
const QUERY_NAMES = ['find', 'type', 'ttl', 'size', 'value', 'sort'] as const
export type Query = Readonly<Record<(typeof QUERY_NAMES)[number], string>>

export function queryOf(view: Readonly<Record<string, string>>): Query {
  return Object.fromEntries(QUERY_NAMES.map((name) => [name, view[name] ?? ''])) as Query
}

/** A key, or a folder. */
export interface Row {
  readonly path: string
  readonly isFolder: boolean
  /** With the beginning of the value. Absent for folders and files. */
  readonly entry?: StoredEntry
  /** Only for files. */
  readonly sizeBytes?: number
}

export const TYPES = {
  json: 'JSON',
  text: 'Text',
  number: 'Number',
  binary: 'Binary',
  hash: 'Hash',
  list: 'List',
  set: 'Set',
  zset: 'Sorted set',
  stream: 'Stream',
} as const

const JSON_BEGINNING = /^\s*(\[\s*)*(\{\s*["}]|\[\s*([-\d"\]]|true|false|null))/

export function typeOf({ encoding, sizeBytes = 0, type, value }: StoredEntry): keyof typeof TYPES {
  if (type !== undefined && type !== 'string') return type
  if (encoding !== undefined) return 'binary'
  if (/^-?\d+(\.\d+)?$/.test(value)) return 'number'
  const isWhole = value.length >= sizeBytes
  return (isWhole ? looksLikeJson(value) && isJson(value) : JSON_BEGINNING.test(value)) ? 'json' : 'text'
}

const HOUR_MS = 3_600_000
/** The choices of each filter, by their names in the address. */
export const CHOICES = {
  type: { '': 'All types', ...TYPES },
  ttl: {
    '': 'Any TTL',
    none: 'No TTL',
    any: 'Has a TTL',
    '1h': 'Expires within an hour',
    '24h': 'Expires within a day',
  },
  size: {
    '': 'Any size',
    '1k': 'At least 1 KiB',
    '10k': 'At least 10 KiB',
    '100k': 'At least 100 KiB',
    '1024k': 'At least 1 MiB',
  },
} as const

/** Describes the active filters. Empty if there are none. */
export function filterText(query: Query): string {
  const choices = (['type', 'ttl', 'size'] as const).map(
    (name) => query[name] && ((CHOICES[name] as Readonly<Record<string, string>>)[query[name]] ?? query[name]),
  )
  return [query.find && `Name “${query.find}”`, ...choices, query.value && `Value “${query.value}”`]
    .filter((text) => text !== '')
    .join(', ')
}

const endMsOf = ({ expiresAt }: StoredEntry): number => (expiresAt === null ? Infinity : Date.parse(expiresAt))

function hasTtl(entry: StoredEntry, ttl: string): boolean {
  if (ttl === 'none' || ttl === 'any') return (entry.expiresAt === null) === (ttl === 'none')
  return endMsOf(entry) <= clusterNowMs() + Number.parseInt(ttl) * HOUR_MS
}

/** A text with `*` is a pattern, as in Redis. Any other text can also be a part of a name, in any case. */
function nameFilterOf(find: string, folder: string): (path: string) => boolean {
  const [glob, part] = [regExpOf(inFolder(find, folder)), find.toLowerCase()]
  return (path) => glob.test(path.slice(folder.length)) || (!find.includes('*') && path.toLowerCase().includes(part))
}

/** In a folder, a pattern can leave out the folder's name. */
const inFolder = (find: string, folder: string): string => (find.startsWith(folder) ? find.slice(folder.length) : find)

/** What all names that are found begin with. */
export function startOf(find: string, folder: string): string {
  return folder + (find.includes('*') ? inFolder(find, folder).replace(/[*?[\\].*/s, '') : '')
}

const GLOB_PART = /\\(.)|\[(\^?)((?:\\.|[^\]])*)\]|./gsu
const literal = (character: string): string => `\\u{${character.codePointAt(0)?.toString(16)}}`

/** Each piece between two stars matches as early as it can, and is never tried again, so that no pattern takes long. */
function regExpOf(glob: string): RegExp {
  const source = glob.replaceAll(GLOB_PART, (part: string, escaped?: string, negation?: string, set?: string) => {
    if (set === undefined) return part === '*' ? '*' : part === '?' ? '.' : literal(escaped ?? part)
    const ranges = [...set.matchAll(/\\?(.)(?:-(.))?/gsu)].map(([, from = '', to = from]) =>
      [from, to]
        .toSorted((one, other) => (one.codePointAt(0) ?? 0) - (other.codePointAt(0) ?? 0))
        .map(literal)
        .join('-'),
    )
    return `[${negation}${ranges.join('')}]`
  })
  const [first, ...pieces] = source.split('*')
  const rest = pieces.map((piece, at) => (at === pieces.length - 1 ? `.*${piece}` : `(?=(.*?${piece}))\\${at + 1}`))
  return new RegExp(`^${first}${rest.join('')}$`, 'su')
}

/** How much of each value or field a list has. */
export const PREVIEW_BYTES = 160
/** How many fields of each hash a list shows, and how many a search looks at. */
export const [SHOWN_FIELDS, SEARCHED_FIELDS] = [4, 50]

/** The beginning of a value, or those of the first fields of a hash. Only those that contain `part`, in any case. */
export function textsOf({ encoding, fields, value }: StoredEntry, part = ''): string[] {
  const texts = fields?.map((field) => `${field.name}: ${field.value}`) ?? (encoding === undefined ? [value] : [])
  return texts.filter((text) => text.toLowerCase().includes(part.toLowerCase()))
}

export function filterOf({ find, size, ttl, type, value }: Query, folder: string): (row: Row) => boolean {
  const hasName = nameFilterOf(find, folder)
  return ({ entry, path }) =>
    hasName(path) &&
    (entry === undefined
      ? type + ttl + size + value === ''
      : (type === '' || typeOf(entry) === type) &&
        (ttl === '' || hasTtl(entry, ttl)) &&
        (size === '' || (entry.sizeBytes ?? 0) >= Number.parseInt(size) * 1024) &&
        (value === '' || textsOf(entry, value).length > 0))
}

/** With numbers in their order, so that `order:9` comes before `order:10`. */
const { compare } = new Intl.Collator('en', { numeric: true })
const ORDERS = new Map<string, (one: StoredEntry, other: StoredEntry) => number>([
  ['type', (one, other) => compare(TYPES[typeOf(one)], TYPES[typeOf(other)])],
  ['size', (one, other) => (one.sizeBytes ?? 0) - (other.sizeBytes ?? 0)],
  ['ttl', (one, other) => endMsOf(one) - endMsOf(other)],
  ['value', (one, other) => compare(one.fields?.[0]?.value ?? one.value, other.fields?.[0]?.value ?? other.value)],
])

/** `sort` is a column, with `-` before it for descending order. Empty means by name. */
export function sorted(rows: readonly Row[], sort = ''): Row[] {
  const [order, sign] = [ORDERS.get(sort.replace('-', '')), sort.startsWith('-') ? -1 : 1]
  return rows.toSorted(
    (one, other) =>
      sign *
      ((one.entry && other.entry && order?.(one.entry, other.entry)) ||
        compare(one.path, other.path) ||
        (one.path < other.path ? -1 : 1)),
  )
}
