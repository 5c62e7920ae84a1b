// The keys of a database for a command that runs alone. They are read in steps, so there can be any number of them.
import { routeOf } from '../redis/commands/access.ts'
import type { AccessName } from '../redis/commands/access.ts'
import type { KeyLists } from '../redis/commands/call.ts'
import { keysMatching, permittedKeyCount, randomKey, scanPage, storedKeysIn } from '../redis/nodes/stored-keys.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import { requireAccess, requireLists } from '../services/access/grants.ts'

export function storedListsOf(connection: RedisConnection, access: AccessName): KeyLists {
  const { caller, database, deps, memory } = connection
  const permitted = requireLists(requireAccess(caller, routeOf(access, database.space)), database)
  const stored = storedKeysIn(deps, caller, database, permitted)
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
  }
}
