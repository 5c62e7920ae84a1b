// The commands that begin, end and count subscriptions.
import { InsiError } from '../base/errors.ts'
import { EVENTS } from '../contract/event-routes.ts'
import { REDIS_PATTERN_EFFORT_MAX } from '../contract/limits.ts'
import { mayReceive } from '../services/authorization/grants.ts'
import { word } from './arguments.ts'
import type { RedisConnection, SessionCommand } from './connection.ts'
import { RedisError } from './errors.ts'
import { globOf } from './glob.ts'
import type { SubscriptionKind } from './subscriptions.ts'

export const SUBSCRIPTION_COMMANDS: Readonly<Record<string, SessionCommand>> = {
  SUBSCRIBE: { arity: -2, run: (connection, args) => subscribe(connection, 'subscribe', args) },
  PSUBSCRIBE: { arity: -2, run: (connection, args) => subscribe(connection, 'psubscribe', args) },
  UNSUBSCRIBE: { arity: -1, run: (connection, args) => unsubscribe(connection, 'subscribe', args) },
  PUNSUBSCRIBE: { arity: -1, run: (connection, args) => unsubscribe(connection, 'psubscribe', args) },
  PUBSUB: { arity: -2, run: pubsub },
}

async function subscribe(
  connection: RedisConnection,
  kind: SubscriptionKind,
  [, ...names]: readonly Buffer[],
): Promise<void> {
  const { out, subscriptions } = connection
  const caller = await connection.admittedTo(EVENTS.subscribe)
  const current = kind === 'subscribe' ? subscriptions.channels : subscriptions.patterns
  const added = new Set(names.map(String).filter((name) => !current.has(name)))
  let { count } = subscriptions
  try {
    await subscriptions.add(caller, kind, names)
  } catch (error) {
    if (!(error instanceof InsiError) || error.code !== 'NODE_STOPPING') throw error
    // Clients subscribe again if they lose their connection after this reply, but not after an error.
    connection.quit()
  }
  for (const name of names) {
    if (added.delete(String(name))) count += 1
    out.push(3)
    out.bytes(kind)
    out.bytes(name)
    out.integer(count)
  }
}

/** Without names, all subscriptions of the kind end. */
function unsubscribe(
  { out, subscriptions }: RedisConnection,
  kind: SubscriptionKind,
  [, ...names]: readonly Buffer[],
): void {
  const current = kind === 'subscribe' ? subscriptions.channels : subscriptions.patterns
  const ended = names.length > 0 ? names.map(String) : [...current.keys()]
  for (const name of ended.length > 0 ? ended : [null]) {
    if (name !== null) subscriptions.remove(kind, name)
    out.push(3)
    out.bytes(kind === 'subscribe' ? 'unsubscribe' : 'punsubscribe')
    out.bytes(name)
    out.integer(subscriptions.count)
  }
}

async function pubsub(connection: RedisConnection, [, kind, ...names]: readonly Buffer[]): Promise<void> {
  const { deps, out } = connection
  const caller = await connection.admittedTo(EVENTS.subscribe)
  const asked = word(kind)
  if (asked.startsWith('SHARD')) {
    // There are no sharded channels, so they have no subscribers.
    out.array(asked === 'SHARDNUMSUB' ? names.length * 2 : 0)
    for (const name of asked === 'SHARDNUMSUB' ? names : []) {
      out.bytes(name)
      out.integer(0)
    }
    return
  }
  const { channels, patternCount } = await deps.questions.channelCounts(caller.entityId)
  if (asked === 'NUMPAT') out.integer(patternCount)
  else if (asked === 'CHANNELS') {
    const matches = globOf(String(names[0] ?? '*'))
    const effort = { left: REDIS_PATTERN_EFFORT_MAX }
    out.list(Object.keys(channels).filter((name) => matches(name, effort) && mayReceive(caller, name)))
  } else if (asked === 'NUMSUB') {
    out.array(names.length * 2)
    for (const name of names) {
      out.bytes(name)
      const isKnown = Object.hasOwn(channels, String(name)) && mayReceive(caller, String(name))
      out.integer(isKnown ? (channels[String(name)] ?? 0) : 0)
    }
  } else throw new RedisError(`ERR unknown subcommand '${asked}'. Try PUBSUB CHANNELS, NUMSUB or NUMPAT.`)
}
