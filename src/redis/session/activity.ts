// Shows a tenant what its clients do on all nodes together.
import type { ActivityReports, HotKey, SlowCommand } from '../../contract/insight-routes.ts'
import { mayUse } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/core/caller.ts'
import type { NotedCommand } from '../../services/traffic/slow-commands.ts'
import { clientsOf } from './all-clients.ts'
import type { ConnectionDeps } from './connection.ts'

/** Otherwise, a spike of last week would hide what is slow now. */
const RECENT_MS = 5 * 60_000

/** A script can contain secrets, which an API key that only runs it must not see. */
export const maySeeScripts = (caller: Caller): boolean => mayUse(caller, { needs: ['manage'] })

export function activityOf(deps: ConnectionDeps, caller: Caller): ActivityReports {
  const { byNode } = clientsOf({ caller, deps })
  return {
    async clients(limit) {
      const { answers, silentNodes } = await byNode('clients', { limit })
      const clients = answers.flatMap(({ answer, node }) => answer.clients.map((one) => ({ ...one, node })))
      return {
        clients: clients.sort((one, other) => one.idleSeconds - other.idleSeconds).slice(0, limit),
        count: answers.reduce((sum, { answer }) => sum + answer.count, 0),
        silentNodes,
      }
    },

    async slow(limit) {
      const { answers, silentNodes } = await byNode('slow', { isReset: false })
      const commands = answers.flatMap(({ answer, node }) => answer.map((one) => shown(one, node, caller)))
      const sinceMs = deps.services.clock.nowMs() - RECENT_MS
      const isRecent = ({ timeMs }: SlowCommand): number => Number(timeMs >= sinceMs)
      commands.sort((one, other) => isRecent(other) - isRecent(one) || other.durationMs - one.durationMs)
      return { commands: commands.slice(0, limit), silentNodes }
    },

    async hotKeys(limit) {
      const { answers, silentNodes } = await byNode('hotKeys', {})
      const places = Map.groupBy(
        answers.flatMap(({ answer }) => answer.keys),
        ({ db, key, keyEncoding = '', space }) => `${space} ${db} ${keyEncoding} ${key}`,
      )
      const keys = Array.from(places.values(), (parts) => parts.reduce(added))
        .sort((one, other) => rateOf(other) - rateOf(one))
        .slice(0, limit)
        .map((one) => ({
          ...one,
          readsPerSecond: rounded(one.readsPerSecond),
          writesPerSecond: rounded(one.writesPerSecond),
        }))
      const windowSeconds = Math.round(Math.max(...answers.map(({ answer }) => answer.windowSeconds)))
      return { keys, windowSeconds, silentNodes }
    },
  }
}

const rounded = (amount: number): number => Math.round(amount * 100) / 100
const rateOf = ({ readsPerSecond, writesPerSecond }: HotKey): number => readsPerSecond + writesPerSecond

const added = (one: HotKey, other: HotKey): HotKey => ({
  ...one,
  readsPerSecond: one.readsPerSecond + other.readsPerSecond,
  writesPerSecond: one.writesPerSecond + other.writesPerSecond,
})

export const wordsOfCommand = ({ fullName, isRoute }: NotedCommand): string[] =>
  isRoute ? [fullName] : fullName.toUpperCase().split('|')

function shown(noted: NotedCommand, node: string, caller: Caller): SlowCommand {
  const { address, clientName, db = null, key = null, keyEncoding, script = null, space = null } = noted
  return {
    node,
    timeMs: Math.round(noted.timeMs),
    durationMs: rounded(noted.durationMs),
    command: wordsOfCommand(noted).join(' '),
    key,
    keyEncoding,
    space,
    db,
    script,
    scriptName: (maySeeScripts(caller) ? noted.scriptName : null) ?? null,
    address,
    clientName,
  }
}
