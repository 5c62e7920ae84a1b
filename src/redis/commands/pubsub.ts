// The commands that begin, end and count subscriptions.
import { InsiError } from '../../base/errors.ts'
import { EVENTS } from '../../contract/event-routes.ts'
import { REDIS_PATTERN_EFFORT_MAX, TOPIC_BYTES_MAX } from '../../contract/limits.ts'
import { mayReceive } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/caller.ts'
import { bytesOfTopic, latin1OfTopic, topicOfBytes } from '../../services/events/binary-topics.ts'
import { word } from '../protocol/arguments.ts'
import type { RedisConnection, SessionCommand } from '../session/connection.ts'
import { RedisError } from '../protocol/errors.ts'
import { channelGlobOf } from '../protocol/glob.ts'
import { channelOf } from '../protocol/messages.ts'
import type { SubscriptionKind } from '../session/subscriptions.ts'

const needs = () => EVENTS.subscribe

export const SUBSCRIPTION_COMMANDS: Readonly<Record<string, SessionCommand>> = {
  SUBSCRIBE: { arity: -2, needs, run: (connection, args, caller) => subscribe(connection, 'subscribe', args, caller) },
  PSUBSCRIBE: {
    arity: -2,
    needs,
    run: (connection, args, caller) => subscribe(connection, 'psubscribe', args, caller),
  },
  UNSUBSCRIBE: { arity: -1, needs: 'nothing', run: (connection, args) => unsubscribe(connection, 'subscribe', args) },
  PUNSUBSCRIBE: { arity: -1, needs: 'nothing', run: (connection, args) => unsubscribe(connection, 'psubscribe', args) },
  PUBSUB: { arity: -2, needs, run: pubsub },
}

/** The topic to look for. A name that is too long stays too long, but is not converted as a whole. */
const knownAs = (name: Buffer): string => topicOfBytes(name.subarray(0, TOPIC_BYTES_MAX + 1))

async function subscribe(
  connection: RedisConnection,
  kind: SubscriptionKind,
  [, ...names]: readonly Buffer[],
  caller: Caller,
): Promise<void> {
  const { out, subscriptions } = connection
  const current = kind === 'subscribe' ? subscriptions.channels : subscriptions.patterns
  const topics = names.map(channelOf)
  const added = new Set(topics.filter((topic) => !current.has(topic)))
  let { count } = subscriptions
  try {
    await subscriptions.add(caller, kind, topics)
  } catch (error) {
    if (!(error instanceof InsiError) || error.code !== 'NODE_STOPPING') throw error
    // Clients subscribe again if they lose their connection after this reply, but not after an error.
    connection.quit()
  }
  for (const topic of topics) {
    if (added.delete(topic)) count += 1
    out.push(3)
    out.bytes(kind)
    out.bytes(bytesOfTopic(topic))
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
  const ended = names.length > 0 ? names : [...current.keys()].map(bytesOfTopic)
  for (const name of ended.length > 0 ? ended : [null]) {
    if (name !== null) subscriptions.remove(kind, knownAs(name))
    out.push(3)
    out.bytes(kind === 'subscribe' ? 'unsubscribe' : 'punsubscribe')
    out.bytes(name)
    out.integer(subscriptions.count)
  }
}

async function pubsub(
  connection: RedisConnection,
  [, kind, ...names]: readonly Buffer[],
  caller: Caller,
): Promise<void> {
  const { deps, out } = connection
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
    const matches = names[0] === undefined ? () => true : channelGlobOf(names[0].toString('latin1'))
    const effort = { left: REDIS_PATTERN_EFFORT_MAX }
    const isListed = (topic: string): boolean => matches(latin1OfTopic(topic), effort) && mayReceive(caller, topic)
    out.list(Object.keys(channels).filter(isListed).map(bytesOfTopic))
  } else if (asked === 'NUMSUB') {
    out.array(names.length * 2)
    for (const name of names) {
      out.bytes(name)
      const topic = knownAs(name)
      out.integer(Object.hasOwn(channels, topic) && mayReceive(caller, topic) ? (channels[topic] ?? 0) : 0)
    }
  } else throw new RedisError(`ERR unknown subcommand '${asked}'. Try PUBSUB CHANNELS, NUMSUB or NUMPAT.`)
}
