// The commands about the connection itself, transactions and lists of keys.
import type { StoreRoutes } from '../../contract/key-value-routes.ts'
import { GUARDED_COMMANDS_MAX, NAME_CHARS_MAX } from '../../contract/limits.ts'
import type { Route } from '../../contract/route.ts'
import { requireAccess, requireKeys } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/caller.ts'
import { nameOf } from '../../state/database-keys.ts'
import {
  ALL_KEYS,
  checkFlushOptions,
  databasesOf,
  flush,
  keysMatching,
  permittedKeyCount,
  randomKey,
  replyKeys,
  replyScan,
  scanOptionsOf,
  scanPage,
  storedKeysIn,
} from '../cluster/stored-keys.ts'
import type { StoredKeys } from '../cluster/stored-keys.ts'
import { runBlocking } from '../dispatch/blocking.ts'
import { runTransaction } from '../dispatch/exec.ts'
import { runJobs } from '../dispatch/job.ts'
import { isPlainRead, runReads } from '../dispatch/local-read.ts'
import { databaseNumberOf, integerOf, keyOf, word } from '../protocol/arguments.ts'
import { RedisError, SYNTAX_ERROR, errorReplyText, wrongCount } from '../protocol/errors.ts'
import { COMPATIBLE_VERSION } from '../protocol/version.ts'
import type { RedisConnection, SessionCommand } from '../session/connection.ts'
import { Transaction } from '../session/transaction.ts'
import type { CollectionCommand } from './call.ts'
import { routesOf, typeOf } from './plan.ts'
import { SUBSCRIPTION_COMMANDS } from './pubsub.ts'
import { SCRIPT, SCRIPT_NAMES } from './scripts.ts'
import { SERVER_COMMANDS } from './server.ts'
import { COLLECTION_COMMANDS } from './table.ts'

type Run = Extract<SessionCommand, { readonly needs: 'nothing' }>['run']

/** A command that needs no permission. */
const command = (arity: number, run: Run): SessionCommand => ({ arity, needs: 'nothing', run })

/** Its permissions are checked together with each key that it uses. */
const withData = (arity: number, run: Run): SessionCommand => ({ arity, needs: 'nothing', countsItself: true, run })

function collectionCommand(name: string, one: CollectionCommand): SessionCommand {
  if (one.wait !== undefined) return withData(one.arity, (connection, args) => runBlocking(connection, one, args))
  return withData(one.arity, isPlainRead(name) ? runReads : runJobs)
}

/** A command for many keys, under the rules of a route. */
function list(
  arity: number,
  name: keyof StoreRoutes,
  run: (connection: RedisConnection, args: readonly Buffer[], lists: StoredKeys) => Promise<void>,
): SessionCommand {
  const needs = ({ database }: RedisConnection): Route => routesOf(database.space)[name]
  return {
    arity,
    needs,
    run: async (connection, args, caller) => {
      const { database, deps, runner } = connection
      const route = needs(connection)
      const startedMs = deps.clock.monotonicMs()
      const audited = deps.services.admission.audited(caller, route, () => {
        return { address: connection.address, requestId: `redis-${connection.id}`, nodeId: deps.nodeId }
      })
      let failure: unknown
      await run(connection, args, storedKeysIn(deps, audited, database, requireAccess(caller, route))).catch(
        (error: unknown) => (failure = error),
      )
      runner.note(caller, { name: route.name, route }, deps.clock.monotonicMs() - startedMs, failure)
      if (failure !== undefined) throw new RedisError(errorReplyText(failure))
    },
  }
}

export const SESSION_COMMANDS: Readonly<Record<string, SessionCommand>> = {
  AUTH: command(-2, async (connection, args) => {
    await connection.logIn(String(args.at(-1)))
    connection.out.status('OK')
  }),
  HELLO: command(-1, hello),
  PING: command(-1, ({ out, subscriptions }, [, message, more]) => {
    if (more !== undefined) throw new RedisError(wrongCount('ping'))
    if (out.version === 2 && subscriptions.count > 0) {
      out.list(['pong', message ?? ''])
    } else if (message === undefined) out.status('PONG')
    else out.bytes(message)
  }),
  ECHO: command(2, ({ out }, [, message]) => out.bytes(message)),
  QUIT: command(-1, (connection) => {
    connection.out.status('OK')
    connection.quit()
  }),
  RESET: command(1, (connection) => {
    connection.reset()
    connection.out.status('RESET')
  }),
  SELECT: command(2, (connection, [, index]) => {
    connection.select(databaseNumberOf(index))
    connection.out.status('OK')
  }),
  CLIENT: command(-2, client),

  MULTI: command(1, (connection) => {
    if (connection.transaction !== null) throw new RedisError('ERR MULTI calls can not be nested')
    connection.transaction = new Transaction()
    connection.out.status('OK')
  }),
  EXEC: command(1, exec),
  DISCARD: command(1, (connection) => {
    if (connection.transaction === null) throw new RedisError('ERR DISCARD without MULTI')
    connection.endTransaction()
    connection.out.status('OK')
  }),
  WATCH: { arity: -2, needs: ({ database }) => routesOf(database.space).get, run: watch },
  UNWATCH: command(1, (connection) => {
    connection.endTransaction()
    connection.out.status('OK')
  }),

  SCAN: list(-2, 'iterate', async ({ deps, memory, out }, args, lists) => {
    memory.addKeys(args)
    const { typeName, ...options } = scanOptionsOf(args)
    const { cursor, keys } = await scanPage(lists, options)
    if (typeName === null) return replyScan(out, { cursor, keys })
    const places = keys.map((key) => ({ space: lists.database.space, key, withValue: false }))
    const found = await deps.services.transactions.read(lists.caller, places, (read) => places.map(read))
    replyScan(out, { cursor, keys: keys.filter((_, at) => found[at]?.ok === true && typeOf(found[at]) === typeName) })
  }),
  KEYS: list(2, 'iterate', async ({ memory, out }, [, pattern = ALL_KEYS], lists) => {
    memory.addKeys([pattern])
    replyKeys(out, await keysMatching(lists, pattern, (keys) => memory.addKeys(keys)))
  }),
  DBSIZE: list(1, 'count', async ({ out }, _args, lists) => out.integer(await permittedKeyCount(lists))),
  RANDOMKEY: list(1, 'iterate', async ({ deps, out }, _args, lists) => {
    const key = await randomKey(lists, deps.random)
    out.bytes(key && nameOf(key))
  }),
  FLUSHDB: list(-1, 'deleteRange', async ({ out }, args, lists) => {
    checkFlushOptions(args)
    await flush(lists)
    out.status('OK')
  }),
  FLUSHALL: list(-1, 'deleteRange', async ({ deps, out }, args, { caller }) => {
    checkFlushOptions(args)
    const all = databasesOf(deps, caller).map((database) =>
      storedKeysIn(deps, caller, database, requireAccess(caller, routesOf(database.space).deleteRange)),
    )
    for (const lists of all) await flush(lists)
    out.status('OK')
  }),

  ...SUBSCRIPTION_COMMANDS,
  SCRIPT,
  ...Object.fromEntries([...SCRIPT_NAMES].map((name) => [name, withData(-3, runJobs)])),
  ...Object.fromEntries([...COLLECTION_COMMANDS].map(([name, one]) => [name, collectionCommand(name, one)])),
  ...SERVER_COMMANDS,
}

async function hello(connection: RedisConnection, [, version, ...options]: readonly Buffer[]): Promise<void> {
  const { deps, id, out } = connection
  const wanted = version === undefined ? out.version : integerOf(version, 'NOPROTO unsupported protocol version')
  if (wanted !== 2 && wanted !== 3) throw new RedisError('NOPROTO unsupported protocol version')
  let name: string | undefined
  for (let at = 0; at < options.length;) {
    const option = word(options[at])
    if (option === 'AUTH' && options[at + 2] !== undefined) {
      await connection.logIn(String(options[at + 2]))
      at += 3
    } else if (option === 'SETNAME' && options[at + 1] !== undefined) {
      name = clientNameOf(options[at + 1])
      at += 2
    } else throw new RedisError(`${SYNTAX_ERROR} in HELLO option '${option.toLowerCase()}'`)
  }
  if (connection.caller === null) {
    throw new RedisError(
      'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be ' +
        'used to authenticate the client and select the RESP protocol version at the same time',
    )
  }
  if (name !== undefined) connection.name = name
  out.version = wanted
  const facts = { server: 'redis', version: COMPATIBLE_VERSION, proto: wanted, id, mode: 'standalone', role: 'master' }
  out.map(Object.keys(facts).length + 2)
  for (const [fact, value] of Object.entries({ ...facts, insi_version: deps.version })) {
    out.bytes(fact)
    if (typeof value === 'number') out.integer(value)
    else out.bytes(value)
  }
  out.bytes('modules')
  out.array(0)
}

/** CLIENT INFO separates names by spaces and lines. */
function clientNameOf(bytes: Buffer | undefined): string {
  // A part of a string would keep all of it in memory.
  const name = bytes?.toString('latin1', 0, NAME_CHARS_MAX) ?? ''
  if (/^[!-~]*$/.test(name)) return name
  throw new RedisError('ERR Client names cannot contain spaces, newlines or special characters.')
}

async function client(connection: RedisConnection, [, kind, first, second]: readonly Buffer[]): Promise<void> {
  const { id, out } = connection
  switch (word(kind)) {
    case 'SETINFO':
    case 'NO-EVICT':
    case 'NO-TOUCH':
      out.status('OK')
      break
    case 'SETNAME':
      connection.name = clientNameOf(first)
      out.status('OK')
      break
    case 'GETNAME':
      out.bytes(connection.name === '' ? null : connection.name)
      break
    case 'ID':
      out.integer(id)
      break
    case 'INFO':
      out.bytes(connection.description)
      break
    case 'LIST': {
      if (first !== undefined) throw new RedisError('ERR CLIENT LIST has no options')
      // A restricted key may belong to a user who must not see the addresses of others.
      const { grants } = await connection.authenticated()
      const listed = grants.length === 0 ? [...connection.tenant.connections] : [connection]
      out.bytes(listed.map(({ description }) => description).join(''))
      break
    }
    default: {
      const shown = [kind, first, second].flatMap((one) => one ?? []).join(' ')
      throw new RedisError(`ERR unknown subcommand or wrong number of arguments for '${shown.slice(0, 64)}'`)
    }
  }
}

async function exec(connection: RedisConnection): Promise<void> {
  const { transaction } = connection
  if (transaction === null) throw new RedisError('ERR EXEC without MULTI')
  await runTransaction(connection, transaction).finally(() => connection.endTransaction())
}

/** Remembers the revisions of the keys. EXEC does nothing if one of them has changed. */
async function watch(connection: RedisConnection, [, ...names]: readonly Buffer[], caller: Caller): Promise<void> {
  if (connection.transaction !== null) throw new RedisError('ERR WATCH inside MULTI is not allowed')
  const { database, deps, out, runner } = connection
  const { space } = database
  const places = names.map((name) => ({ space, key: Buffer.from(keyOf(name, database)) }))
  const access = requireAccess(caller, routesOf(space).get)
  for (const { key } of places) requireKeys(access, key)
  if (connection.watched.length + places.length > GUARDED_COMMANDS_MAX) {
    throw new RedisError(`ERR a connection can watch at most ${GUARDED_COMMANDS_MAX} keys`)
  }
  connection.keepForTransaction(names)
  await runner.admitMany(caller, routesOf(space).get, places.length - 1)
  for (const place of places) {
    const revision = await deps.services.transactions.read(
      caller,
      [place],
      (_, entries) => entries.get(space, caller.entityId, place.key, deps.services.clock.nowMs())?.revision ?? 0,
    )
    connection.watched.push({ ...place, revision })
  }
  out.status('OK')
}
