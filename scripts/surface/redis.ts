// The commands for Redis clients.
import { COLLECTION_COMMANDS } from '../../src/redis/commands/table.ts'
import { DATA_COMMANDS } from '../../src/redis/commands/strings.ts'
import { SESSION_COMMANDS } from '../../src/redis/commands/connections.ts'
import type { SurfaceMap } from './surface.ts'

export function redisSurface(): SurfaceMap {
  const commands = Object.entries({ ...DATA_COMMANDS, ...SESSION_COMMANDS })
  const wordsOf = (arity: number): string => (arity < 0 ? `${-arity} or more words` : `${arity} words`)
  return {
    commands: Object.fromEntries(commands.map(([name, { arity }]) => [name, wordsOf(arity)])),
    'in transactions and scripts': [...Object.keys(DATA_COMMANDS), ...COLLECTION_COMMANDS.keys()],
  }
}
