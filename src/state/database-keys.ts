// Maps the names in the numbered databases to stored keys. Text in the standard database of a space is stored as it is. Everything else
// begins with a byte that no text has:
//
//   0xfe | number of the database u8 | name
import { isTextKey } from '../contract/encoded-key.ts'
import { DATABASE_COUNT, STANDARD_DATABASE } from '../contract/limits.ts'
import type { Space } from './commands/commands.ts'

export { DATABASE_COUNT }

/** A number has separate keys in each space. A tenant's setting says which of them Redis clients see. */
export interface Database {
  readonly space: Space
  readonly number: number
}

export const STANDARD_DATABASES: Readonly<Record<Space, Database>> = {
  value: { space: 'value', number: STANDARD_DATABASE.value },
  cache: { space: 'cache', number: STANDARD_DATABASE.cache },
}

/** No text begins with this byte or a greater one. */
export const TEXT_END_BYTE = 0xf5
export const MARK = 0xfe
const MARK_BYTES = 2

const isStandard = ({ number, space }: Database): boolean => STANDARD_DATABASES[space].number === number
const marked = ({ number }: Database, name: Uint8Array): Buffer => Buffer.concat([Buffer.of(MARK, number), name])

/** Whether the key begins with the number of its database. */
export const isMarked = (storedKey: Uint8Array): boolean => storedKey[0] === MARK

export function storedKeyOf(database: Database, name: Buffer): Buffer {
  return isStandard(database) && isTextKey(name) ? name : marked(database, name)
}

/** Also for a stored prefix. */
export function nameOf<Bytes extends Uint8Array>(storedKey: Bytes): Bytes {
  return isMarked(storedKey) ? (storedKey.subarray(MARK_BYTES) as Bytes) : storedKey
}

export function databaseOfKey(space: Space, storedKey: Uint8Array): Database {
  return isMarked(storedKey) ? { space, number: storedKey[1] ?? 0 } : STANDARD_DATABASES[space]
}

/** The stored prefixes of all names that begin with `prefix`, in order. An empty stored prefix means all text, and nothing else. */
export function storedPrefixesOf(database: Database, prefix: Buffer): Buffer[] {
  const mayBeText = isStandard(database) && (prefix[0] ?? 0) < TEXT_END_BYTE
  return mayBeText ? [prefix, marked(database, prefix)] : [marked(database, prefix)]
}

export function hasStoredPrefix(storedKey: Buffer, prefix: Buffer): boolean {
  return prefix.length === 0 ? (storedKey[0] ?? 0) < TEXT_END_BYTE : storedKey.subarray(0, prefix.length).equals(prefix)
}

/** A set of databases is stored with one bit for each number. */
export function bitsOfDatabases(numbers: readonly number[]): number {
  return numbers.reduce((bits, number) => bits | (1 << number), 0)
}

export function databasesInBits(bits: number): number[] {
  return Array.from({ length: DATABASE_COUNT }, (_, number) => number).filter((number) => (bits >> number) & 1)
}

/** What Redis clients get for this number if the databases in `cacheBits` are caches. */
export const databaseIn = (cacheBits: number, number: number): Database => ({
  space: (cacheBits >> number) & 1 ? 'cache' : 'value',
  number,
})

/** The meaning of entity.create, and of records without the setting, so it must not change. New tenants get no cache. */
export const DEFAULT_CACHE_BITS = bitsOfDatabases([STANDARD_DATABASES.cache.number])
