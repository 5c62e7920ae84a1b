// Turns ioredis 5 away while this node cannot check its key. After an error for AUTH or a repeated SUBSCRIBE, it would end its program and
// print the key, and after a close without replies it would hang. The connection is never logged in, and none of its commands run.
import { limitNameOf } from '../base/errors.ts'
import { confirm } from '../redis/commands/pubsub.ts'
import { word } from '../redis/protocol/arguments.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import { IOREDIS } from '../redis/session/sentinel-clients.ts'
import { mayReceive } from '../services/access/grants.ts'
import { isSignedToken } from '../services/access/signed-tokens.ts'
import { topicOfBytes } from '../services/streams/events/binary-topics.ts'

/** How long commands that a client has sent together can take to arrive. */
const ARRIVAL_MS = 200
/** How long the client has to subscribe after its login. */
const STAY_MS = 800
/** It accepts any other reply to these. It also repeats those of a connection that it has lost. */
const NO_ERROR: ReadonlySet<string> = new Set(['AUTH', 'SELECT'])

type Args = readonly Buffer[]

export const isSubscribing = ([name]: Args): boolean => /^[PS]?SUBSCRIBE$/.test(word(name))

/** Before version 5.8, it does not send its name. Other clients without a name still have to learn which limit they have reached. */
export const mayBeIoredis = ({ library }: RedisConnection, error: unknown): boolean =>
  library.name === '' ? limitNameOf(error) === undefined : IOREDIS.test(library.name)

/** Whether the commands behind AUTH are those of ioredis 5. Other clients need the error, or they would send the commands that they hold back. */
export async function isIoredisLogin(connection: RedisConnection): Promise<boolean> {
  const untilMs = connection.deps.clock.monotonicMs() + ARRIVAL_MS
  do {
    for (const args of connection.upcoming()) {
      const name = word(args[0])
      // ioredis 6 sends its version first. It needs the error to wait longer between its attempts.
      if (name === 'CLIENT' && word(args[2]) === 'LIB-VER' && !String(args[3]).startsWith('5.')) return false
      if (name === 'CLIENT' && word(args[2]) === 'LIB-NAME') return IOREDIS.test(String(args[3]))
      if (name !== 'CLIENT' && !NO_ERROR.has(name)) return name === 'INFO' || isSubscribing(args)
    }
  } while (await connection.moreData(untilMs))
  return false
}

/** Answers `login` and what follows it, and closes the connection. */
export async function turnIoredisAway(connection: RedisConnection, login: Args, error: unknown): Promise<void> {
  const { deps, out } = connection
  const token = String(login.at(-1))
  const caller = deps.services.authenticator.lastKnown(token)
  if (caller === undefined && !isSignedToken(token)) connection.logFailedLogin(token)
  const mayConfirm = (channel: Buffer): boolean => caller !== undefined && mayReceive(caller, topicOfBytes(channel))
  const refusal = `LOADING ${connection.errorText(error)}`
  let untilMs = deps.clock.monotonicMs() + STAY_MS
  let count = 0
  out.status(refusal)
  do {
    for (const args of connection.following(() => true)) {
      const [name, channels] = [word(args[0]), args.slice(1)]
      if (isSubscribing(args)) {
        if (!channels.every(mayConfirm)) return connection.quit()
        // To the client, this is a subscription that is lost at once. One without a reply could time out, which it does not catch either.
        for (const channel of channels) confirm(out, name.toLowerCase(), channel, (count += 1))
        untilMs = Math.min(untilMs, deps.clock.monotonicMs() + ARRIVAL_MS)
      } else if (NO_ERROR.has(name)) out.status(refusal)
      else {
        out.error(refusal)
        if (name !== 'CLIENT') untilMs = 0
      }
    }
    if (connection.mayRun) await connection.flush()
  } while (await connection.moreData(untilMs))
  connection.quit()
}
