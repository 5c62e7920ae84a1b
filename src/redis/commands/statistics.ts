// Shows a tenant the statistics of its commands on this node, in Valkey's formats.
import { LIMIT_ROUTES } from '../../contract/entity-routes.ts'
import { requireAccess } from '../../services/authorization/grants.ts'
import { integerOf } from '../protocol/arguments.ts'
import type { CommandStats } from '../session/command-stats.ts'
import type { RedisConnection } from '../session/connection.ts'
import { acting, family, served } from './command.ts'
import type { Command } from './command.ts'
import { fail } from './options.ts'

const SHOWN_DEFAULT = 10
const BAD_COUNT = 'ERR count should be greater than or equal to -1'

const microsOf = (durationMs: number): number => Math.round(durationMs * 1_000)

export function commandFacts({ calls }: CommandStats): Record<string, string> {
  const facts = [...calls].map(([name, { count, durationMs, failedCount, rejectedCount }]) => {
    const micros = microsOf(durationMs)
    const times = `usec=${micros},usec_per_call=${(micros / (count || 1)).toFixed(2)}`
    return [
      `cmdstat_${name}`,
      `calls=${count},${times},rejected_calls=${rejectedCount},failed_calls=${failedCount}`,
    ] as const
  })
  return Object.fromEntries(facts)
}

export const errorFacts = ({ errors }: CommandStats): Record<string, string> =>
  Object.fromEntries([...errors].map(([kind, count]) => [`errorstat_${kind}`, `count=${count}`]))

async function slowOf(connection: RedisConnection): Promise<CommandStats['slow']> {
  requireAccess(await connection.authenticated(), LIMIT_ROUTES.own)
  return connection.tenant.stats.slow
}

export const SLOWLOG: Command = family({
  GET: served(-2, async (connection, [, , given, ...more]) => {
    if (more.length > 0) fail("ERR unknown subcommand or wrong number of arguments for 'GET'")
    const count = given === undefined ? SHOWN_DEFAULT : integerOf(given, BAD_COUNT)
    if (count < -1) fail(BAD_COUNT)
    const shown = (await slowOf(connection)).slice(0, count === -1 ? undefined : count)
    const { out } = connection
    out.array(shown.length)
    for (const { address, clientName, durationMs, fullName, id, timeMs } of shown) {
      out.array(6)
      for (const number of [id, Math.floor(timeMs / 1_000), microsOf(durationMs)]) out.integer(number)
      out.list(fullName.toUpperCase().split('|'))
      out.bytes(address)
      out.bytes(clientName)
    }
  }),
  LEN: served(2, async (connection) => connection.out.integer((await slowOf(connection)).length)),
  RESET: acting(2, async (connection) => void (await slowOf(connection)).splice(0)),
})
