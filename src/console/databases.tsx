// Chooses a database of the values or the cache. The console escapes keys, so that it can show and use those that are not text.
import { useEffect } from 'preact/hooks'
import type { KeyValueStore } from '../client/key-values.ts'
import { DATABASE_COUNT, STANDARD_DATABASE } from '../contract/limits.ts'
import { open, useView } from './address.ts'
import { useLoaded } from './loaded.tsx'
import { databasesOf, isEmpty, reachOf, reachUnder } from './reach.ts'
import type { Reach } from './reach.ts'
import { useIdentity } from './session.ts'
import type { Identity, StoreName } from './session.ts'

const USED_INTERVAL_MS = 15_000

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

export function storeOf({ insi }: Identity, place: Place): KeyValueStore {
  return insi[place.page].in(scopeOf(place))
}

export const numberOf = (place: Place): number => scopeOf(place).db ?? STANDARD_DATABASE[spaceOf(place.page)]

/** The database in the address, or else the first one that the identity may use. */
export function usePlace(page: StoreName): Place {
  const { db = '' } = useView()
  const allowed = databasesOf(useIdentity(), spaceOf(page))
  const wanted = numberOf({ page, db })
  return placeOf(page, allowed.includes(wanted) ? wanted : (allowed[0] ?? wanted))
}

/** What the identity may read or write on this page, in the database that is open. */
export function useReach(page: string, permission: 'read' | 'write'): Reach {
  const place = usePlace(page === 'cache' ? page : 'values')
  const identity = useIdentity()
  return page === 'files'
    ? reachOf(identity, permission, 'blob')
    : reachOf(identity, permission, spaceOf(place.page), numberOf(place))
}

/** Where a list begins unless the address says otherwise. */
export function firstPrefixOf({ keys, prefixes: [first = '', ...others] }: Reach): string {
  return keys.length + others.length === 0 ? first : ''
}

function useUsed(page: StoreName, prefix: string) {
  const identity = useIdentity()
  const load = async (signal: AbortSignal): Promise<number[]> => {
    // The route needs the right for the standard database.
    const readable = reachOf(identity, 'read', spaceOf(page), numberOf({ page, db: '' }))
    const used = new Set<number>()
    for (const one of reachUnder(readable, prefix).prefixes)
      for (const number of await storeOf(identity, { page, db: '' }).databases(one, { signal })) used.add(number)
    return databasesOf(identity, spaceOf(page)).filter(
      (number) => used.has(number) && !isEmpty(reachOf(identity, 'read', spaceOf(page), number)),
    )
  }
  return useLoaded(load, [page, prefix], { refreshMs: USED_INTERVAL_MS })
}

/** The databases that have readable keys with the prefix. Empty until that is known. */
export const useDatabases = (page: StoreName, prefix: string): readonly number[] => useUsed(page, prefix).value ?? []

/** The numbers that belong to the other store. Empty until that is known. */
function useOtherNumbers(page: StoreName): readonly number[] {
  const identity = useIdentity()
  const load = async (signal: AbortSignal): Promise<number[]> => {
    const commands = databasesOf(identity, spaceOf(page)).flatMap((number) => [
      ['SELECT', number],
      ['CLIENT', 'INFO'],
    ])
    const lines = (await identity.insi.redis(commands, { signal })).filter((reply) => typeof reply === 'string')
    const others = lines.filter((line) => line.includes(' store=') && !line.includes(` store=${spaceOf(page)}`))
    return others.map((line) => Number(/ db=(\d+)/.exec(line)?.[1]))
  }
  return useLoaded(load, [page]).value ?? []
}

/** `hasRows` is about the list next to it. A number of the other store is only offered if it is in use here, or if there is little choice. */
export function DatabaseChoice({ db, hasRows, page }: Place & { readonly hasRows: boolean }) {
  const { reload, value: used = [] } = useUsed(page, '')
  useEffect(reload, [hasRows])
  const others = useOtherNumbers(page)
  const allowed = databasesOf(useIdentity(), spaceOf(page))
  const isOffered = (one: number): boolean =>
    !others.includes(one) || used.includes(one) || placeOf(page, one).db === db || allowed.length < DATABASE_COUNT
  return (
    <select
      aria-label="Database"
      value={db}
      onFocus={reload}
      onChange={({ currentTarget }) => open({ page, db: currentTarget.value })}
    >
      {allowed.filter(isOffered).map((number) => (
        <option key={number} value={placeOf(page, number).db}>
          DB {number}
          {others.includes(number) ? ', HTTP only' : ''}
          {used.includes(number) ? ' (has keys)' : ''}
        </option>
      ))}
    </select>
  )
}
