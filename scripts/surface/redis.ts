// The commands for Redis clients.
import { COMMANDS } from '../../src/redis/commands/table.ts'
import type { SurfaceMap } from './surface.ts'

export function redisSurface(): SurfaceMap {
  const commands = [...COMMANDS.values()]
  const wordsOf = (arity: number): string => (arity < 0 ? `${-arity} or more words` : `${arity} words`)
  const callable = commands.filter((one) =>
    [one, ...(one.children?.values() ?? [])].some(({ list, plan, run }) => list ?? plan ?? run),
  )
  return {
    commands: Object.fromEntries(commands.map(({ arity, name }) => [name, wordsOf(arity)])),
    'in transactions and scripts': callable.map(({ name }) => name),
  }
}
