// Decides what an export covers: the keys that were asked for, as far as the caller may read them.
import { LimitError } from '../../base/errors.ts'
import { escapeBytes } from '../../base/escaped-bytes.ts'
import { latin1Of } from '../../base/latin1.ts'
import { insiError } from '../../contract/errors.ts'
import type { ExportScope } from '../../contract/export-format.ts'
import type { GrantSpace, Rule } from '../../contract/grant.ts'
import { DATABASE_COUNT, EXPORT_NAMES_BYTES_MAX, EXPORT_NAMES_MAX } from '../../contract/limits.ts'
import { shownKey } from '../../state/apply/records.ts'
import { storedKeyOf } from '../../state/database-keys.ts'
import type { Database } from '../../state/database-keys.ts'
import { mayQuote, subjectOf } from '../requests/caller.ts'
import type { Caller } from '../requests/caller.ts'

const ALL_NUMBERS = Array.from({ length: DATABASE_COUNT }, (_, number) => number)

/** Some keys. All text has one character for each byte. */
interface Names {
  readonly prefixes: readonly string[]
  readonly keys: readonly string[]
}

export interface AskedPart {
  readonly spaces: readonly GrantSpace[]
  /** Null for all. */
  readonly db: number | null
  readonly prefixes: readonly Buffer[]
  readonly keys: readonly Buffer[]
}

/** Like ExportScope. */
export interface Scope extends Names {
  readonly space: GrantSpace
  readonly db: number | null
}

/** Throws PERMISSION_DENIED if the caller may read nothing of it, or nothing of one of its prefixes or keys, and INVALID_PARAMETER if it names too many. */
export function scopesOf(caller: Caller, { db, keys, prefixes, spaces }: AskedPart): Scope[] {
  const asked = { prefixes: prefixes.map(latin1Of), keys: keys.map(latin1Of) }
  const readable = spaces.flatMap((space) => {
    const grants = caller.grants.map(({ rules }) =>
      rules.filter((rule) => rule.permissions.includes('read') && rule.spaces.includes(space)),
    )
    const isByNumber = space !== 'blob' && db === null && grants.flat().some((rule) => rule.db !== undefined)
    return (isByNumber ? ALL_NUMBERS : [space === 'blob' ? null : db]).map((number) => {
      const applies = (rule: Rule): boolean => number === null || (rule.db ?? number) === number
      const allowed = grants.map((rules) => namesOf(rules.filter(applies)))
      return { space, db: number, ...allowed.reduce(common, { prefixes: [''], keys: [] }) }
    })
  })
  requireFewNames([...prefixes, ...keys], readable.filter((one) => !isEmpty(one)).length)
  const all = outermost({
    prefixes: readable.flatMap((one) => one.prefixes),
    keys: readable.flatMap((one) => one.keys),
  })
  const denied =
    asked.keys.find((key) => !has(all, key)) ??
    asked.prefixes.find((prefix) => isEmpty(common(all, { prefixes: [prefix], keys: [] })))
  if (denied === undefined)
    return readable.map((one) => ({ ...one, ...common(one, asked) })).filter((one) => !isEmpty(one))
  const shown = shownKey(storedKeyOf({ space: 'value', number: 0 }, Buffer.from(denied, 'latin1')))
  const subject = denied !== '' && mayQuote(shown) ? `'${shown}'` : 'the keys that were asked for'
  throw insiError('PERMISSION_DENIED', `${subjectOf(caller)} may not read ${subject}`)
}

export const numbersOf = ({ db }: Scope): readonly number[] => (db === null ? ALL_NUMBERS : [db])

export const isCovered = (scopes: readonly Scope[], { number, space }: Database, name: Uint8Array): boolean =>
  scopes.some((scope) => scope.space === space && (scope.db ?? number) === number && has(scope, latin1Of(name)))

export function describedScope({ db, keys, prefixes, space }: Scope): ExportScope {
  const escaped = (name: string): string => escapeBytes(Buffer.from(name, 'latin1'))
  return { space, db, prefixes: prefixes.map((prefix) => prefix && escaped(prefix)), keys: keys.map(escaped) }
}

function requireFewNames(names: readonly Buffer[], scopeCount: number): void {
  const [countMax, bytesMax] = [EXPORT_NAMES_MAX / scopeCount, EXPORT_NAMES_BYTES_MAX / scopeCount]
  if (names.length <= countMax && names.reduce((sum, { length }) => sum + length, 0) <= bytesMax) return
  throw new LimitError(
    'exportNames',
    'INVALID_PARAMETER',
    `This export can name at most ${Math.floor(countMax)} prefixes and keys, with ${Math.floor(bytesMax / 1024)} KiB together. Ask for one space and one database to name more`,
  )
}

function namesOf(rules: readonly Rule[]): Names {
  const bytesOf = (text: string): string => latin1Of(Buffer.from(text))
  return {
    prefixes: rules.flatMap(({ keyPrefixes }) => keyPrefixes ?? ['']).map(bytesOf),
    keys: rules.flatMap(({ keys = [] }) => keys).map(bytesOf),
  }
}

const isEmpty = ({ keys, prefixes }: Names): boolean => prefixes.length + keys.length === 0
const hasPrefix = ({ prefixes }: Names, name: string): boolean => prefixes.some((prefix) => name.startsWith(prefix))
const has = (names: Names, key: string): boolean => hasPrefix(names, key) || names.keys.includes(key)

/** The keys that are in both. */
function common(one: Names, other: Names): Names {
  return outermost({
    prefixes: [
      ...one.prefixes.filter((prefix) => hasPrefix(other, prefix)),
      ...other.prefixes.filter((prefix) => hasPrefix(one, prefix)),
    ],
    keys: [...one.keys.filter((key) => has(other, key)), ...other.keys.filter((key) => has(one, key))],
  })
}

/** In order, and without those that a prefix includes. */
function outermost(names: Names): Names {
  const isPrefix = new Set(names.prefixes)
  const [prefixes, keys]: [string[], string[]] = [[], []]
  for (const name of [...new Set([...names.prefixes, ...names.keys])].toSorted()) {
    const last = prefixes.at(-1)
    if (last === undefined || !name.startsWith(last)) (isPrefix.has(name) ? prefixes : keys).push(name)
  }
  return { prefixes, keys }
}
