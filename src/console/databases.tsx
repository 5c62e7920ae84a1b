// Chooses a database of the values or the cache. The console escapes keys, so that it can show and use those that are not text.
import type { KeyValueStore } from '../client/key-values.ts'
import { DATABASE_COUNT, STANDARD_DATABASE } from '../contract/limits.ts'
import { open } from './address.ts'
import { useLoaded } from './parts.tsx'
import { insi } from './session.ts'
import type { StoreName } from './session.ts'

const NUMBERS = Array.from({ length: DATABASE_COUNT }, (_, number) => number)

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

/** The numbers that belong to the other store. Empty until that is known. */
function useOtherNumbers(page: StoreName): readonly number[] {
  const load = async (signal: AbortSignal): Promise<number[]> => {
    const commands = NUMBERS.flatMap((number) => [
      ['SELECT', number],
      ['CLIENT', 'INFO'],
    ])
    const lines = (await insi.redis(commands, { signal })).filter((reply) => typeof reply === 'string')
    const others = lines.filter((line) => line.includes(' store=') && !line.includes(` store=${spaceOf(page)}`))
    return others.map((line) => Number(/ db=(\d+)/.exec(line)?.[1]))
  }
  return useLoaded(load, [page]).value ?? []
}

/** `start` is the first prefix that the API key may read. A number of the other store is only offered if it is in use here. */
export function DatabaseChoice({ db, page, start }: Place & { readonly start: string }) {
  const used = useDatabases(page, start)
  const others = useOtherNumbers(page)
  const shown = NUMBERS.filter((one) => !others.includes(one) || used.includes(one) || placeOf(page, one).db === db)
  return (
    <select aria-label="Database" value={db} onChange={({ currentTarget }) => open({ page, db: currentTarget.value })}>
      {shown.map((number) => (
        <option key={number} value={placeOf(page, number).db}>
          DB {number}
          {others.includes(number) ? ', HTTP only' : ''}
          {used.includes(number) ? ' (has keys)' : ''}
        </option>
      ))}
    </select>
  )
}
