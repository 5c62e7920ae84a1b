// Changes which databases of a tenant are caches. Each number has durable keys and cache entries, and Redis clients see only one kind. So a
// database can only change while they see no key in it.
import { insiError } from '../../contract/errors.ts'
import type { CommandOf, TenantId } from '../../state/commands/commands.ts'
import { databaseIn, databasesInBits, storedPrefixesOf } from '../../state/database-keys.ts'
import type { Database } from '../../state/database-keys.ts'
import type { Revocations } from '../access/revocations.ts'
import type { Parts } from '../parts.ts'
import type { AuditTrail } from '../requests/audit-note.ts'
import { ownerOf } from './owner.ts'

interface CacheDatabasesDeps extends Parts<'clock' | 'proposer' | 'readGate'> {
  readonly revocations: Revocations
}

export interface CacheChange {
  readonly tenantId: TenantId
  readonly fromBits: number
  readonly toBits: number
}

/** The databases with a key that Redis clients would no longer see. */
async function hiddenBy({ clock, readGate }: CacheDatabasesDeps, change: CacheChange): Promise<Database[]> {
  const hidden = new Set<Database>()
  const { tenantId, fromBits, toBits } = change
  for (const number of databasesInBits(fromBits ^ toBits)) {
    const database = databaseIn(fromBits, number)
    const { space } = database
    for (const prefix of storedPrefixesOf(database, Buffer.alloc(0))) {
      const keys = await readGate.list(ownerOf(tenantId), 'linearizable', space, (lists) =>
        lists.listKeys({ space, tenantId, prefix, offset: 0, limit: 1 }, clock.nowMs()),
      )
      if (keys.length > 0) hidden.add(database)
    }
  }
  return [...hidden]
}

export const settingsCommandFor = (cacheBits: number): string =>
  `insic settings set --cache-databases ${databasesInBits(cacheBits).join() || 'none'}`

const insicFor = (isCache: boolean): string => (isCache ? 'insic cache' : 'insic')
const exportOf = (isCache: boolean): string => (isCache ? 'insic cache export' : 'insic export --spaces value')
const namesOf = (databases: readonly Database[]): string =>
  databases.map(({ number }) => `database ${number}`).join(' and ')

const reversed = ({ tenantId, fromBits, toBits }: CacheChange): CacheChange => ({
  tenantId,
  fromBits: toBits,
  toBits: fromBits,
})

/** `shown` are the databases whose keys Redis clients would see instead. The import could replace those. */
function notEmpty(hidden: readonly Database[], shown: readonly Database[], toBits: number): Error {
  const each = (databases: readonly Database[], step: (isCache: boolean, number: number) => string): string[] =>
    databases.map(({ number, space }) => `${step(space === 'cache', number)} --db ${number}`)
  const replaced = shown.filter(({ number }) => hidden.some((one) => one.number === number))
  const steps = [
    // It fails the second time, when an export of the emptied database would replace the only copy of its keys.
    'mkdir moved',
    ...each(replaced, (isCache, number) => `${exportOf(isCache)} moved/db${number}-replaced.ndjson`),
    ...each(hidden, (isCache, number) => `${exportOf(isCache)} moved/db${number}.ndjson`),
    ...each(hidden, (isCache) => `${insicFor(isCache)} delete-range '*' --all --yes --key-encoding escaped`),
    settingsCommandFor(toBits),
    ...each(hidden, (isCache, number) => `${insicFor(!isCache)} import moved/db${number}.ndjson`),
  ]
  const effects = [
    ...hidden.map(({ number, space }) =>
      space === 'cache'
        ? `HTTP clients then find the keys of database ${number} as values, and no longer in the cache.`
        : `HTTP clients then find the keys of database ${number} only in the cache, which can lose them.`,
    ),
    ...(replaced.length > 0
      ? ['Keys with the same names that are already there are replaced, and saved in a file.']
      : []),
  ]
  return insiError(
    'DATABASE_NOT_EMPTY',
    `Redis clients would no longer see the keys in ${namesOf(hidden)}. You can move the keys along. ${effects.join(' ')} Stop all clients, and run this with the tenant's API key. If a step fails, continue from that step: \`${steps.join(' && ')}\``,
  )
}

/** Rejects with DATABASE_NOT_EMPTY. */
export async function requireNoneHidden(deps: CacheDatabasesDeps, change: CacheChange): Promise<void> {
  const hidden = await hiddenBy(deps, change)
  if (hidden.length > 0) throw notEmpty(hidden, await hiddenBy(deps, reversed(change)), change.toBits)
}

/**
 * Call this after the change. Resolves once every node uses it. If a client has written a key since requireNoneHidden(), this undoes
 * the change and rejects with DATABASE_NOT_EMPTY.
 */
export async function confirmChange(deps: CacheDatabasesDeps, change: CacheChange, audit?: AuditTrail): Promise<void> {
  const { clock, proposer, revocations } = deps
  const { tenantId, fromBits, toBits } = change
  await revocations.settle()
  const hidden = await hiddenBy(deps, change).catch(unknownOutcome)
  if (hidden.length === 0) return
  const hiddenByUndo = await hiddenBy(deps, reversed(change)).catch(unknownOutcome)
  if (hiddenByUndo.length > 0) {
    const exports = hidden.map(({ number, space }) => `${exportOf(space === 'cache')} --db ${number}`)
    throw insiError(
      'DATABASE_NOT_EMPTY',
      `The setting has changed, but a client wrote to ${namesOf(hidden)} at the same moment, and Redis clients do not see those keys. Get them with \`${exports.join(' && ')}\``,
    )
  }
  const undo: CommandOf<'settings.set'> = { type: 'settings.set', timeMs: clock.nowMs(), tenantId, cacheBits: fromBits }
  await proposer.apply(audit?.audited(undo) ?? undo).catch(unknownOutcome)
  await revocations.settle()
  throw notEmpty(hidden, [], toBits)
}

function unknownOutcome(): never {
  throw insiError('OUTCOME_UNKNOWN')
}
