// The commands about the connection itself, transactions and lists of keys.
import { InsiError } from '../base/errors.ts'
import type { StoreRoutes } from '../contract/key-value-routes.ts'
import { GUARDED_COMMANDS_MAX, NAME_CHARS_MAX } from '../contract/limits.ts'
import { requireAccess, requireKeys } from '../services/authorization/grants.ts'
import type { Caller } from '../services/caller.ts'
import { DATABASES, databaseOf, integerOf, keyOf, word } from './arguments.ts'
import type { RedisConnection, SessionCommand } from './connection.ts'
import { RedisError, SYNTAX_ERROR, errorReplyText, wrongCount } from './errors.ts'
import { flush, keysMatching, permittedKeyCount, randomKey, scan } from './key-lists.ts'
import { routesOf } from './plan.ts'
import { SCRIPT_COMMANDS } from './scripts/script-commands.ts'
import { SERVER_COMMANDS } from './server-commands.ts'
import { SUBSCRIPTION_COMMANDS } from './subscription-commands.ts'
import { COMPATIBLE_VERSION } from './version.ts'

const command = (arity: number, run: SessionCommand['run']): SessionCommand => ({ arity, run })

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
    connection.select(databaseOf(index))
    connection.out.status('OK')
  }),
  CLIENT: command(-2, client),

  MULTI: command(1, (connection) => {
    if (connection.transaction !== null) throw new RedisError('ERR MULTI calls can not be nested')
    connection.transaction = { commands: [], sizeBytes: 0, isBroken: false }
    connection.out.status('OK')
  }),
  EXEC: command(1, exec),
  DISCARD: command(1, (connection) => {
    if (connection.transaction === null) throw new RedisError('ERR DISCARD without MULTI')
    connection.endTransaction()
    connection.out.status('OK')
  }),
  WATCH: command(-2, watch),
  UNWATCH: command(1, (connection) => {
    connection.endTransaction()
    connection.out.status('OK')
  }),

  SCAN: command(-2, (connection, args) =>
    list(connection, 'iterate', async (lists) => {
      const { out } = connection
      connection.memory.addKeys(args)
      const { cursor, keys } = await scan(lists, args)
      out.array(2)
      out.bytes(String(cursor))
      out.list(keys)
    }),
  ),
  KEYS: command(2, (connection, [, pattern = Buffer.alloc(0)]) =>
    list(connection, 'iterate', async (lists) => {
      const { memory, out } = connection
      memory.addKeys([pattern])
      out.list(await keysMatching(lists, String(pattern), (keys) => memory.addKeys(keys)))
    }),
  ),
  DBSIZE: command(1, (connection) =>
    list(connection, 'count', async (lists) => connection.out.integer(await permittedKeyCount(lists))),
  ),
  RANDOMKEY: command(1, (connection) =>
    list(connection, 'iterate', async (lists) => connection.out.bytes(await randomKey(lists, connection.deps.random))),
  ),
  FLUSHDB: command(-1, (connection, args) => flushSpaces(connection, args, [connection.space])),
  FLUSHALL: command(-1, (connection, args) => {
    connection.requireDatabase()
    return flushSpaces(connection, args, DATABASES)
  }),

  ...SUBSCRIPTION_COMMANDS,
  ...SCRIPT_COMMANDS,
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
  const { out, transaction, watched } = connection
  if (transaction === null) throw new RedisError('ERR EXEC without MULTI')
  try {
    if (transaction.isBroken) throw new RedisError('EXECABORT Transaction discarded because of previous errors.')
    const { commands } = transaction
    if (commands.length === 0 && watched.length === 0) out.array(0)
    else if (!(await connection.runner.transact(await connection.authenticated(), commands, watched))) out.nullArray()
  } finally {
    connection.endTransaction()
  }
}

/** Remembers the revisions of the keys. EXEC does nothing if one of them has changed. */
async function watch(connection: RedisConnection, [, ...names]: readonly Buffer[]): Promise<void> {
  if (connection.transaction !== null) throw new RedisError('ERR WATCH inside MULTI is not allowed')
  const { out, space } = connection
  const caller = await connection.authenticated()
  const route = routesOf(space).get
  requireAccess(caller, route)
  const keys = names.map((name) => Buffer.from(keyOf(name)))
  for (const key of keys) requireKeys(caller, key)
  if (connection.watched.length + keys.length > GUARDED_COMMANDS_MAX) {
    throw new RedisError(`ERR a connection can watch at most ${GUARDED_COMMANDS_MAX} keys`)
  }
  connection.keepForTransaction(keys)
  const watched = keys.map(() => ({ route }))
  await connection.runner.admit(caller, watched)
  for (const key of keys) {
    const revision = await revisionOf(connection, caller, key)
    const target = { space, key }
    connection.watched.push(revision === 0 ? { type: 'missing', ...target } : { type: 'revision', ...target, revision })
  }
  out.status('OK')
}

async function revisionOf(connection: RedisConnection, caller: Caller, key: Buffer): Promise<number> {
  const { cache, values } = connection.deps.services
  try {
    return (await (connection.space === 'value' ? values : cache).get(caller, { key }, 'linearizable')).revision
  } catch (error) {
    if (error instanceof InsiError && error.code === 'KEY_NOT_FOUND') return 0
    throw error
  }
}

/** Runs a command for many keys under the rules of a route. */
async function list(
  connection: RedisConnection,
  name: keyof StoreRoutes,
  run: (lists: Parameters<typeof permittedKeyCount>[0]) => Promise<void>,
  space = connection.space,
): Promise<void> {
  const { deps, runner } = connection
  const route = routesOf(space)[name]
  const caller = await connection.admittedTo(route)
  const startedMs = deps.clock.monotonicMs()
  const audited = deps.services.admission.audited(caller, route, () => {
    return { address: connection.address, requestId: `redis-${connection.id}`, nodeId: deps.nodeId }
  })
  let failure: unknown
  try {
    const store = space === 'value' ? deps.services.values : deps.services.cache
    await run({ caller: audited, store, space, questions: deps.questions })
  } catch (error) {
    failure = error
  }
  runner.note(caller, { name: route.name, route }, deps.clock.monotonicMs() - startedMs, failure)
  if (failure !== undefined) throw new RedisError(errorReplyText(failure))
}

async function flushSpaces(
  connection: RedisConnection,
  [, mode, ...more]: readonly Buffer[],
  spaces: readonly RedisConnection['space'][],
): Promise<void> {
  if (more.length > 0 || !['', 'ASYNC', 'SYNC'].includes(word(mode))) throw new RedisError(SYNTAX_ERROR)
  const caller = await connection.authenticated()
  for (const space of spaces) requireAccess(caller, routesOf(space).deleteRange)
  for (const space of spaces) await list(connection, 'deleteRange', flush, space)
  connection.out.status('OK')
}
