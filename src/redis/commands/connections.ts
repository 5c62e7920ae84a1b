// The commands about the connection itself.
import { databaseNumberOf, integerOf, word } from '../protocol/arguments.ts'
import { RedisError, SYNTAX_ERROR, wrongCount } from '../protocol/errors.ts'
import type { Replies } from '../protocol/reply-writer.ts'
import { COMPATIBLE_VERSION } from '../protocol/version.ts'
import type { RedisConnection } from '../session/connection.ts'
import { onLoggedIn } from '../session/sentinel-clients.ts'
import { CLIENT, clientNameOf } from './clients/client.ts'
import { acting, planned, served } from './command.ts'
import type { Commands, More } from './command.ts'
import type { CommandPlan, PlanContext } from './plan.ts'

const LOGIN: More = { flags: ['before-login', 'not-over-http'] }
const ALWAYS: More = { flags: ['before-login', 'while-subscribed', 'not-queued', 'not-over-http'] }

export const CONNECTION_COMMANDS: Commands = {
  AUTH: acting(-2, (connection, [, ...login]) => logIn(connection, login.at(-2), login.at(-1)), LOGIN),
  HELLO: served(-1, hello, LOGIN),
  SELECT: acting(2, (connection, [, index]) => connection.select(databaseNumberOf(index))),
  PING: planned(-1, null, ping, { flags: ['while-subscribed'] }),
  ECHO: planned(2, null, ([, message]) => ({ operations: [], reply: (out) => out.bytes(message) })),
  QUIT: acting(-1, (connection) => connection.quit(), ALWAYS),
  RESET: served(1, reset, ALWAYS),
  CLIENT,
}

async function logIn(connection: RedisConnection, user?: Buffer, password?: Buffer): Promise<void> {
  await connection.logIn(String(password))
  onLoggedIn(connection, user)
}

function ping([, message, more]: readonly Buffer[], { isSubscriber }: PlanContext): CommandPlan {
  if (more !== undefined) throw new RedisError(wrongCount('ping'))
  const reply = (out: Replies): void => {
    if (isSubscriber !== true) return message === undefined ? out.status('PONG') : out.bytes(message)
    out.array(2)
    out.bytes('pong')
    out.bytes(message ?? '')
  }
  return { operations: [], reply }
}

function reset(connection: RedisConnection): void {
  connection.reset()
  connection.out.status('RESET')
}

async function hello(connection: RedisConnection, [, version, ...options]: readonly Buffer[]): Promise<void> {
  const { deps, id, out } = connection
  const wanted = version === undefined ? out.version : integerOf(version, 'NOPROTO unsupported protocol version')
  if (wanted !== 2 && wanted !== 3) throw new RedisError('NOPROTO unsupported protocol version')
  let name: string | undefined
  for (let at = 0; at < options.length;) {
    const option = word(options[at])
    if (option === 'AUTH' && options[at + 2] !== undefined) {
      await logIn(connection, options[at + 1], options[at + 2])
      at += 3
    } else if (option === 'SETNAME' && options[at + 1] !== undefined) {
      name = clientNameOf(options[at + 1])
      at += 2
    } else throw new RedisError(`${SYNTAX_ERROR} in HELLO option '${option.toLowerCase()}'`)
  }
  if (!connection.isLoggedIn) {
    connection.logFailedLogin()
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
