// Chooses a database of the values or the cache. The console escapes keys, so that it can show and use those that are not text.
import type { KeyValueStore } from '../client/key-values.ts'
import { DATABASE_COUNT, STANDARD_DATABASE } from '../contract/limits.ts'
import { open } from './address.ts'
import { useLoaded } from './parts.tsx'
import { insi } from './session.ts'
import type { StoreName } from './session.ts'

export interface Place {
  readonly page: StoreName
  /** As in the address. Empty for the standard database. */
  readonly db: string
}

export const spaceOf = (page: StoreName) => (page === 'cache' ? 'cache' : 'value')

export function placeOf(page: StoreName, number: number): Place {
  return { page, db: number === STANDARD_DATABASE[spaceOf(page)] ? '' : String(number) }
}

export function scopeOf({ db }: Place) {
  return { db: db === '' ? undefined : Number(db), keyEncoding: 'escaped' } as const
}

export function storeOf(place: Place): KeyValueStore {
  return insi[place.page].in(scopeOf(place))
}

/** The databases that have keys with the prefix. Empty until that is known. */
export function useDatabases(page: StoreName, prefix: string): readonly number[] {
  return useLoaded((signal) => insi[page].databases(prefix, { signal }), [page, prefix]).value ?? []
}

/** `start` is the first prefix that the API key may read. */
export function DatabaseChoice({ db, page, start }: Place & { readonly start: string }) {
  const used = useDatabases(page, start)
  return (
    <select aria-label="Database" value={db} onChange={({ currentTarget }) => open({ page, db: currentTarget.value })}>
      {Array.from({ length: DATABASE_COUNT }, (_, number) => (
        <option key={number} value={placeOf(page, number).db}>
          DB {number}
          {used.includes(number) ? ' (has keys)' : ''}
        </option>
      ))}
    </select>
  )
}
