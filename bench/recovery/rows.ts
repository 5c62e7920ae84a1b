// The rows of `--recovery`. Any combination can be measured, and the usual ones cover each trouble, timeout, work and door.
import { TROUBLES } from './troubles.ts'
import { DOORS, WORKS, type Access, type Doors, type Work } from './work.ts'

const TIMEOUTS_MS = { '0.25 s': 250, '1 s': 1_000, '5 s': 5_000 }
const KEY_COUNTS = { 'one key': 1, 'many keys': 100_000 }
const namesOf = <Table extends object>(table: Table) => Object.keys(table) as (keyof Table)[]

export interface Row {
  readonly name: string
  readonly trouble: keyof typeof TROUBLES
  readonly timeoutMs: number
  readonly work: Work
  readonly keyCount: number
  readonly doors: Doors
}

type Name = `${Row['trouble']}, ${keyof typeof TIMEOUTS_MS}, ${Work}, ${keyof typeof KEY_COUNTS}, ${Doors}`

/** Those that need a new cluster afterward come last. */
const USUAL_NAMES: readonly Name[] = [
  'overload, 1 s, values, many keys, HTTP',
  'overload, 1 s, values, many keys, Redis',
  'overload, 0.25 s, values, one key, both doors',
  'overload, 5 s, values, many keys, both doors',
  'overload, 1 s, cache, many keys, both doors',
  'overload, 0.25 s, collections, many keys, HTTP',
  'overload, 5 s, transactions, one key, Redis',
  'overload, 1 s, scripts, one key, both doors',
  'stall of 1 s, 0.25 s, values, many keys, HTTP',
  'stall of 1 s, 0.25 s, scripts, one key, both doors',
  'stall of 4 s, 1 s, transactions, one key, Redis',
  'stall of 4 s, 1 s, mixed, many keys, both doors',
  'stall of 4 s, 0.25 s, collections, many keys, HTTP',
  'stall of 15 s, 5 s, values, many keys, HTTP',
  'stall of 15 s, 1 s, scripts, one key, both doors',
  'reconnects, 1 s, values, many keys, Redis',
  'reconnects, 0.25 s, values, many keys, HTTP',
  'reconnects, 5 s, cache, many keys, both doors',
  'killed import, 1 s, scripts, many keys, Redis',
  'killed import, 0.25 s, values, one key, both doors',
  'killed leader, 1 s, transactions, many keys, HTTP',
  'killed leader, 0.25 s, mixed, many keys, both doors',
  'leaderless cache, 1 s, mixed, many keys, both doors',
  'leaderless cache, 5 s, cache, one key, Redis',
]

const ALL_ROWS: readonly Row[] = namesOf(TROUBLES).flatMap((trouble) =>
  Object.entries(TIMEOUTS_MS).flatMap(([timeout, timeoutMs]) =>
    WORKS.flatMap((work) =>
      Object.entries(KEY_COUNTS).flatMap(([keys, keyCount]) =>
        DOORS.map((doors) => {
          const name = [trouble, timeout, work, keys, doors].join(', ')
          return { name, trouble, timeoutMs, work, keyCount, doors }
        }),
      ),
    ),
  ),
)

export const ROWS_HELP = `The usual rows are:
${USUAL_NAMES.map((name) => `  ${name}`).join('\n')}
To measure another combination, give its whole name, with one part from each line:
${[namesOf(TROUBLES), namesOf(TIMEOUTS_MS), WORKS, namesOf(KEY_COUNTS), DOORS].map((parts) => `  ${parts.join(' / ')}`).join('\n')}`

/** `only` has texts with `|` between them. Each is a part of the names of usual rows, or any whole name. */
export function rowsFor(only: string): Row[] {
  const names = only.split('|').flatMap((text) => [...USUAL_NAMES.filter((name) => name.includes(text)), text])
  return [...new Set(names)].flatMap((name) => ALL_ROWS.filter((row) => row.name === name))
}

/** etcd and Valkey take the rows that use only their own door, and only work that they have. */
export function appliesTo(server: Access['server'], { doors, trouble, work }: Row): boolean {
  if (!TROUBLES[trouble].servers.includes(server)) return false
  if (server === 'etcd') return doors === 'HTTP' && (work === 'values' || work === 'transactions')
  return server === 'Insi' || (doors === 'Redis' && work !== 'cache' && work !== 'mixed')
}
