// The keys of a database for a command that runs alone. They are read and deleted in steps, so there can be any number of them.
import type { Route } from '../../contract/route.ts'
import { requireAccess } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/caller.ts'
import { VALUES_DELETED } from '../../services/observe/audit-note.ts'
import { databasesInBits } from '../../state/database-keys.ts'
import type { Database } from '../../state/database-keys.ts'
import { flush, keysMatching, permittedKeyCount, randomKey, scanPage, storedKeysIn } from '../cluster/stored-keys.ts'
import type { StoredKeys } from '../cluster/stored-keys.ts'
import { routeOf } from '../commands/access.ts'
import type { AccessName } from '../commands/access.ts'
import type { KeyLists } from '../commands/call.ts'
import type { RedisConnection } from '../session/connection.ts'

export function storedListsOf(connection: RedisConnection, access: AccessName): KeyLists {
  const { database, deps, memory } = connection
  const caller = auditedCallerOf(connection, routeOf(access, database.space))
  const open = (one: Database): StoredKeys =>
    storedKeysIn(deps, caller, one, requireAccess(caller, routeOf(access, one.space)))
  const stored = open(database)
  return {
    scan(options) {
      memory.addKeys([options.pattern])
      return scanPage(stored, options)
    },
    read(keys) {
      const places = keys.map((key) => ({ space: database.space, key, withValue: false }))
      return deps.services.transactions.read(caller, places, (read) => places.map(read))
    },
    matching(pattern) {
      memory.addKeys([pattern])
      return keysMatching(stored, pattern, (keys) => memory.addKeys(keys))
    },
    count: () => permittedKeyCount(stored),
    random: () => randomKey(stored, deps.random),
    flush(numbers = [database.number]) {
      const all = numbers.map((number) => open(connection.databaseOf(number)))
      for (const one of all) deps.services.settings.requireFlushable(caller, one.database.space)
      return flush(all)
    },
  }
}

/** Adds the databases that a script or transaction has flushed to the audit log. An older leader gives no `afterIndex`. */
export async function auditFlushes(
  connection: RedisConnection,
  flushedBits: number,
  afterIndex: number,
): Promise<void> {
  const { audit, entityId, kind } = auditedCallerOf(connection, routeOf('deleteRange', 'value'))
  const entity = kind === 'root' ? 'root' : (connection.deps.reader.entity(entityId)?.name ?? null)
  for (const db of databasesInBits(flushedBits))
    await audit?.note({
      action: VALUES_DELETED,
      entity,
      target: '',
      details: { db, after_revision: afterIndex || null },
    })
}

/** All records of a flush have the same `after_revision`, so that each of them leads a restore to its beginning. */
const auditedCallerOf = (connection: RedisConnection, route: Route): Caller =>
  connection.auditedCaller(route, { after_revision: connection.deps.reader.appliedIndex })
