// Shows a tenant the statistics of its commands, in Valkey's formats.
import { requireAccess, requireTenantManager } from '../../../services/access/grants.ts'
import type { NotedCommand } from '../../../services/monitoring/slow-commands.ts'
import { integerOf } from '../../protocol/arguments.ts'
import { visiblePartOf, wordsOfCommand } from '../../session/activity.ts'
import { clientsOf } from '../../session/all-clients.ts'
import type { Figures } from '../../session/command-stats.ts'
import type { RedisConnection } from '../../session/connection.ts'
import { acting, family, served } from '../command.ts'
import type { Command } from '../command.ts'
import { fail } from '../options.ts'

const SHOWN_DEFAULT = 10
const BAD_COUNT = 'ERR count should be greater than or equal to -1'

const microsOf = (durationMs: number): number => Math.round(durationMs * 1_000)

/** The lines of INFO whose names begin with `start`. */
export function statisticsIn(figures: Figures, start: string): Record<string, string> {
  const lines: Record<string, string> = {}
  for (const [fullName, value] of Object.entries(figures)) {
    const [name = '', part] = fullName.split(' ')
    if (!name.startsWith(start)) continue
    const average = part === 'usec' ? `,usec_per_call=${(value / (figures[`${name} calls`] || 1)).toFixed(2)}` : ''
    lines[name] = `${lines[name]?.concat(',') ?? ''}${part}=${value}${average}`
  }
  return lines
}

async function slowOf(connection: RedisConnection, isReset = false): Promise<NotedCommand[]> {
  const caller = await connection.authenticated()
  if (isReset) requireTenantManager(caller)
  else requireAccess(caller, { needs: ['manage'] })
  const all = await clientsOf(connection).everywhere('slow', { isReset })
  return all.flat().sort((one, other) => other.timeMs - one.timeMs)
}

const subjectWordsOf = ({ key, keyEncoding, script, scriptName }: NotedCommand): (Buffer | string)[] =>
  [script, key === undefined ? key : Buffer.from(key, keyEncoding), scriptName && `-- ${scriptName}`].filter(
    (one) => one !== undefined,
  )

export const SLOWLOG: Command = family({
  GET: served(-2, async (connection, [, , given, ...more]) => {
    if (more.length > 0) fail("ERR unknown subcommand or wrong number of arguments for 'GET'")
    const count = given === undefined ? SHOWN_DEFAULT : integerOf(given, BAD_COUNT)
    if (count < -1) fail(BAD_COUNT)
    const shown = (await slowOf(connection)).slice(0, count === -1 ? undefined : count)
    const { caller, out } = connection
    out.array(shown.length)
    for (const one of shown.map((whole) => visiblePartOf(whole, caller))) {
      const { address, clientName, durationMs, id, timeMs } = one
      out.array(6)
      for (const number of [id, Math.floor(timeMs / 1_000), microsOf(durationMs)]) out.integer(number)
      out.list([...wordsOfCommand(one), ...subjectWordsOf(one)])
      // As in CLIENT LIST, a restricted key does not see other clients.
      for (const text of [address, clientName]) out.bytes(caller.grants.length === 0 ? text : '')
    }
  }),
  LEN: served(2, async (connection) => connection.out.integer((await slowOf(connection)).length)),
  RESET: acting(2, async (connection) => void (await slowOf(connection, true))),
})
