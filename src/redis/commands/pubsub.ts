// The commands for messages and subscriptions.
import { InsiError } from '../../base/errors.ts'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import { insiError } from '../../contract/errors.ts'
import { REDIS_PATTERN_EFFORT_MAX, TOPIC_BYTES_MAX } from '../../contract/limits.ts'
import { mayReceive } from '../../services/authorization/grants.ts'
import { bytesOfTopic, latin1OfTopic, topicOfBytes } from '../../services/events/binary-topics.ts'
import type { ChannelCounts } from '../cluster/questions.ts'
import { checkValueSize } from '../protocol/errors.ts'
import { channelGlobOf } from '../protocol/glob.ts'
import { channelOf, toEventData } from '../protocol/messages.ts'
import type { RedisConnection } from '../session/connection.ts'
import type { SubscriptionKind } from '../session/subscriptions.ts'
import { family, planned, served } from './command.ts'
import type { Commands, More } from './command.ts'
import { applied } from './plan.ts'

const ENDING: More = { flags: ['while-subscribed', 'not-over-http'] }
const READING: More = { access: 'subscribe' }
const BEGINNING: More = { ...ENDING, ...READING }

export const PUBSUB_COMMANDS: Commands = {
  PUBLISH: planned(3, 'publish', ([, channel = Buffer.alloc(0), message = Buffer.alloc(0)], context) => {
    const topic = channelOf(channel)
    checkValueSize(message.length, context.valueBytesMax)
    if (message.length > PEER_VALUE_SIZE_BYTES_MAX)
      throw insiError(
        'VALUE_TOO_LARGE',
        `The message is too large: ${message.length} bytes. The limit is ${PEER_VALUE_SIZE_BYTES_MAX} bytes`,
      )
    const data = toEventData(message)
    return {
      operations: [{ op: 'publish', topic, data }],
      reply: (out, [result]) => {
        applied(result)
        out.integer(context.receiverCount(topic))
      },
    }
  }),
  SUBSCRIBE: served(-2, (connection, args) => subscribe(connection, 'subscribe', args), BEGINNING),
  PSUBSCRIBE: served(-2, (connection, args) => subscribe(connection, 'psubscribe', args), BEGINNING),
  UNSUBSCRIBE: served(-1, (connection, args) => unsubscribe(connection, 'subscribe', args), ENDING),
  PUNSUBSCRIBE: served(-1, (connection, args) => unsubscribe(connection, 'psubscribe', args), ENDING),
  PUBSUB: family({
    CHANNELS: served(-2, listChannels, READING),
    NUMSUB: served(
      -2,
      async (connection, args) => replyCounts(connection, args, (await countsOf(connection)).channels),
      READING,
    ),
    NUMPAT: served(2, async (connection) => connection.out.integer((await countsOf(connection)).patternCount), READING),
    // There are no sharded channels, so they have no subscribers.
    SHARDCHANNELS: served(-2, ({ out }) => out.array(0), READING),
    SHARDNUMSUB: served(-2, (connection, args) => replyCounts(connection, args, {}), READING),
  }),
}

/** The topic to look for. A name that is too long stays too long, but is not converted as a whole. */
const knownAs = (name: Buffer): string => topicOfBytes(name.subarray(0, TOPIC_BYTES_MAX + 1))

async function subscribe(
  connection: RedisConnection,
  kind: SubscriptionKind,
  [, ...names]: readonly Buffer[],
): Promise<void> {
  const { caller, out, subscriptions } = connection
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

const countsOf = ({ caller, deps }: RedisConnection): Promise<ChannelCounts> =>
  deps.questions.channelCounts(caller.entityId)

async function listChannels(connection: RedisConnection, [, , pattern]: readonly Buffer[]): Promise<void> {
  const { caller, out } = connection
  const { channels } = await countsOf(connection)
  const matches = pattern === undefined ? () => true : channelGlobOf(pattern.toString('latin1'))
  const effort = { left: REDIS_PATTERN_EFFORT_MAX }
  const isListed = (topic: string): boolean => matches(latin1OfTopic(topic), effort) && mayReceive(caller, topic)
  out.list(Object.keys(channels).filter(isListed).map(bytesOfTopic))
}

function replyCounts(
  { caller, out }: RedisConnection,
  [, , ...names]: readonly Buffer[],
  channels: ChannelCounts['channels'],
): void {
  out.array(names.length * 2)
  for (const name of names) {
    out.bytes(name)
    const topic = knownAs(name)
    out.integer(Object.hasOwn(channels, topic) && mayReceive(caller, topic) ? (channels[topic] ?? 0) : 0)
  }
}
