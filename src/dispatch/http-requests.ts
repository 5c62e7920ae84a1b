// Runs the commands of an HTTP request in a session, so that they have the permissions, limits and metrics of all others.
// Also reads long strings and collections for HTTP.
import { Collection, decodeState } from '../collections/collection.ts'
import { readLong } from '../collections/long-string.ts'
import { OverlayPages } from '../collections/overlay-pages.ts'
import { insiError } from '../contract/errors.ts'
import { hasFlag, waitOf } from '../redis/commands/command.ts'
import { Hash } from '../redis/commands/hash.ts'
import { readRows } from '../redis/commands/stored-rows.ts'
import { readGroups } from '../redis/commands/streams/group-summary.ts'
import { COMMANDS } from '../redis/commands/table.ts'
import { word } from '../redis/protocol/arguments.ts'
import type { ConnectionDeps, RedisConnection } from '../redis/session/connection.ts'
import { RequestClient } from '../redis/session/request-client.ts'
import type { TicketedRequest } from '../services/admission/ticket.ts'
import type { HeadReaders } from '../services/values/key-values.ts'
import { HTTP_WORDS } from './dispatcher.ts'

const pagesOf = (fetch: (key: Buffer) => Buffer | null) => new OverlayPages({ fetch, count: () => {}, visit: () => {} })

export const HEAD_READERS: HeadReaders = {
  readGroups,
  readRows,
  openLongString(head, fetch) {
    const state = decodeState(head)
    return (start, end) => readLong(state, pagesOf(fetch), start, end)
  },
  firstFields(head, fetch, count, nowMs) {
    const open = () => new Collection(decodeState(head), true, pagesOf(fetch))
    return new Hash({ open, nowMs, notify: () => 0 }).first(count)
  },
}

/**
 * Resolves when the last command has ended. Replies are missing if it was closed early, for example because the API key was deleted. `begin`
 * takes the place of the login.
 */
export async function runRequest(
  deps: ConnectionDeps,
  request: TicketedRequest,
  begin?: (connection: RedisConnection) => void,
): Promise<void> {
  for (const args of request.commands as readonly (readonly Buffer[])[]) {
    requireBrief(args, request.isTransaction)
    if (request.idempotency !== undefined) requireRepeatable(args)
  }
  await new RequestClient(request, deps).run(begin)
}

export const worksOverHttp = (name: string): boolean =>
  COMMANDS.has(name) && !hasFlag(COMMANDS.get(name), 'not-over-http')

/** What a session serves itself is in no commit, so a retry would do it again. */
function requireRepeatable([name, child]: readonly Buffer[]): void {
  const named = COMMANDS.get(word(name))
  const command = named?.children?.get(word(child)) ?? named
  if (command?.serve === undefined || command.name === 'SELECT') return
  throw insiError('IDEMPOTENCY_KEY_UNSUPPORTED', `${word(name)} cannot have an Idempotency-Key. Nothing was changed`)
}

function requireBrief(args: readonly Buffer[], isTransaction: boolean): void {
  const name = word(args[0])
  const command = COMMANDS.get(name)
  if (hasFlag(command, 'not-over-http') || HTTP_WORDS.has(name)) {
    throw insiError(
      'COMMAND_FAILED',
      `ERR ${name} does not work over HTTP. Use a Redis client, or /multi-exec for a transaction`,
    )
  }
  // If its request timed out, the element that it has taken would be lost. In a transaction, nothing waits.
  if (!isTransaction && waitOf(command, args) !== null) {
    throw insiError('COMMAND_FAILED', `ERR ${name} cannot wait over HTTP. Use a command that does not block`)
  }
}
