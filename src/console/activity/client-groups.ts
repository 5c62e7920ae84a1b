// Makes thousands of connections readable: those that have the same name and library are one row.
import type { ConnectedClient } from '../../contract/insight-routes.ts'
import { number } from '../format.ts'

const KINDS_SHOWN = 3

/** Largest first. */
export function groupsOf(clients: readonly ConnectedClient[]): [id: string, ConnectedClient[]][] {
  return largestFirst(clients, ({ account, library, name, protocol }) =>
    JSON.stringify([account, name, library, protocol]),
  )
}

/** Example: `GET (9), SET (2), DEL and 4 more`. */
export function tally(texts: readonly string[]): string {
  const kinds = largestFirst(texts, (text) => text)
  const shown = kinds
    .slice(0, KINDS_SHOWN)
    .map(([text, { length }]) => (length === 1 || kinds.length === 1 ? text : `${text} (${number(length)})`))
  return shown.join(', ') + (kinds.length > KINDS_SHOWN ? ` and ${number(kinds.length - KINDS_SHOWN)} more` : '')
}

/** Without the port. IPv6 addresses have brackets if they have one. */
export function hostOf(address: string): string {
  return address.replace(/^(?:\[(.*)\]|([^:]*)):\d+$/, '$1$2')
}

function largestFirst<Item>(items: readonly Item[], idOf: (item: Item) => string): [string, Item[]][] {
  return [...Map.groupBy(items, idOf)].sort(
    ([id, one], [otherId, other]) => other.length - one.length || (id < otherId ? -1 : 1),
  )
}
