// The commands for messages and subscriptions.
import { InsiError, LimitError } from '../../base/errors.ts'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import { REDIS_PATTERN_EFFORT_MAX, TOPIC_BYTES_MAX } from '../../contract/limits.ts'
import { mayReceive } from '../../services/access/grants.ts'
import {
  bytesOfTopic,
  isSharded,
  latin1OfTopic,
  sharded,
  topicOfBytes,
} from '../../services/streams/events/binary-topics.ts'
import type { ChannelCounts } from '../nodes/questions.ts'
import { checkValueSize } from '../protocol/errors.ts'
import { channelGlobOf } from '../protocol/glob.ts'
import { channelOf, toEventData } from '../protocol/messages.ts'
import type { RedisConnection } from '../session/connection.ts'
import { revealsKey } from '../session/key-notifications.ts'
import type { SubscriptionKind, Subscriptions } from '../session/subscriptions.ts'
import { family, planned, served } from './command.ts'
import type { Command, Commands, More } from './command.ts'
import { applied } from './plan.ts'

/** Twice as many as a connection can subscribe to. */
const IN_TURNS: More = { argumentsMax: 200_000 }
const ENDING: More = { ...IN_TURNS, flags: ['while-subscribed', 'not-over-http'] }
const READING: More = { access: 'subscribe' }
const COUNTING: More = { ...IN_TURNS, ...READING }
const BEGINNING: More = { ...ENDING, ...READING }

/** Clients of Redis Cluster treat these channels like keys. */
const SHARDS: More = { keys: [1, -1, 1] }

const topicFor = (kind: SubscriptionKind, topic: string): string => (kind === 'ssubscribe' ? sharded(topic) : topic)

const publishing = (kind: SubscriptionKind): Command =>
  planned(3, 'publish', ([, channel = Buffer.alloc(0), message = Buffer.alloc(0)], context) => {
    const topic = topicFor(kind, channelOf(channel))
    checkValueSize(message.length, context.valueBytesMax)
    if (message.length > PEER_VALUE_SIZE_BYTES_MAX)
      throw new LimitError(
        'message',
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
  })

export const PUBSUB_COMMANDS: Commands = {
  PUBLISH: publishing('subscribe'),
  SPUBLISH: { ...publishing('ssubscribe'), keys: [1, 1, 1] },
  SUBSCRIBE: served(-2, (connection, args) => subscribe(connection, 'subscribe', args), BEGINNING),
  PSUBSCRIBE: served(-2, (connection, args) => subscribe(connection, 'psubscribe', args), BEGINNING),
  UNSUBSCRIBE: served(-1, (connection, args) => unsubscribe(connection, 'subscribe', args), ENDING),
  PUNSUBSCRIBE: served(-1, (connection, args) => unsubscribe(connection, 'psubscribe', args), ENDING),
  SSUBSCRIBE: served(-2, (connection, args) => subscribe(connection, 'ssubscribe', args), { ...BEGINNING, ...SHARDS }),
  SUNSUBSCRIBE: served(-1, (connection, args) => unsubscribe(connection, 'ssubscribe', args), { ...ENDING, ...SHARDS }),
  PUBSUB: family({
    CHANNELS: served(-2, (connection, args) => listChannels(connection, 'subscribe', args), READING),
    NUMSUB: served(-2, (connection, args) => replyCounts(connection, 'subscribe', args), COUNTING),
    NUMPAT: served(2, async (connection) => connection.out.integer((await countsOf(connection)).patternCount), READING),
    SHARDCHANNELS: served(-2, (connection, args) => listChannels(connection, 'ssubscribe', args), READING),
    SHARDNUMSUB: served(-2, (connection, args) => replyCounts(connection, 'ssubscribe', args), COUNTING),
  }),
}

/** The topic to look for. A name that is too long stays too long, but is not converted as a whole. */
const knownAs = (kind: SubscriptionKind, name: Buffer): string =>
  topicFor(kind, topicOfBytes(name.subarray(0, TOPIC_BYTES_MAX + 1)))

/** Sharded channels are counted separately. */
const countIn = ({ count, shards }: Subscriptions, kind: SubscriptionKind): number =>
  kind === 'ssubscribe' ? shards.size : count - shards.size

/** Like messages, these are also sent after CLIENT REPLY OFF. */
export function confirm(out: RedisConnection['out'], kind: string, name: Buffer | null, count: number): void {
  const { isMuted } = out
  out.isMuted = false
  out.push(3)
  out.bytes(kind)
  out.bytes(name)
  out.integer(count)
  out.isMuted = isMuted
}

async function subscribe(connection: RedisConnection, kind: SubscriptionKind, args: readonly Buffer[]): Promise<void> {
  const { caller, out, slicer, subscriptions } = connection
  const [topics, added] = [[] as string[], new Set<string>()]
  await slicer.each(args.slice(1), (name) => {
    const topic = topicFor(kind, channelOf(name))
    topics.push(topic)
    if (!subscriptions.of(kind).has(topic)) added.add(topic)
  })
  // Some clients expect all confirmations before the first message.
  connection.holdMessages()
  let count = countIn(subscriptions, kind)
  try {
    await subscriptions.add(caller, kind, added)
  } catch (error) {
    if (!(error instanceof InsiError) || error.code !== 'NODE_STOPPING') throw error
    // Clients subscribe again if they lose their connection after this reply, but not after an error.
    connection.quit()
  }
  await slicer.each(topics, (topic) => {
    if (added.delete(topic)) count += 1
    confirm(out, kind, bytesOfTopic(topic), count)
  })
}

/** Without names, all subscriptions of the kind end. */
async function unsubscribe(
  { out, slicer, subscriptions }: RedisConnection,
  kind: SubscriptionKind,
  args: readonly Buffer[],
): Promise<void> {
  const end = (name: Buffer | null): void => {
    if (name !== null) subscriptions.remove(kind, knownAs(kind, name))
    confirm(out, kind.replace('sub', 'unsub'), name, countIn(subscriptions, kind))
  }
  const current = subscriptions.of(kind)
  if (args.length > 1) await slicer.each(args.slice(1), end)
  else if (current.size > 0) await slicer.each(current.keys().map(bytesOfTopic), end)
  else end(null)
}

const countsOf = ({ caller, deps }: RedisConnection): Promise<ChannelCounts> =>
  deps.questions.channelCounts(caller.tenantId)

const maySee = ({ caller, deps }: RedisConnection, topic: string): boolean =>
  mayReceive(caller, topic) && !revealsKey(topic, caller, deps.reader)

async function listChannels(
  connection: RedisConnection,
  kind: SubscriptionKind,
  [, , pattern]: readonly Buffer[],
): Promise<void> {
  const { out, slicer } = connection
  const { channels } = await countsOf(connection)
  const matches = pattern === undefined ? () => true : channelGlobOf(pattern.toString('latin1'))
  const effort = { left: REDIS_PATTERN_EFFORT_MAX }
  const isListed = (topic: string): boolean =>
    isSharded(topic) === (kind === 'ssubscribe') && matches(latin1OfTopic(topic), effort) && maySee(connection, topic)
  const listed: string[] = []
  await slicer.each(channels.keys(), (topic) => void (isListed(topic) && listed.push(topic)))
  out.array(listed.length)
  await slicer.each(listed, (topic) => out.bytes(bytesOfTopic(topic)))
}

async function replyCounts(
  connection: RedisConnection,
  kind: SubscriptionKind,
  args: readonly Buffer[],
): Promise<void> {
  const { caller, deps, out, slicer } = connection
  const names = args.slice(2)
  const topics = new Set<string>()
  await slicer.each(names, (name) => topics.add(knownAs(kind, name)))
  const channels = await deps.questions.subscriberCounts(caller.tenantId, topics)
  out.array(names.length * 2)
  await slicer.each(names, (name) => {
    const topic = knownAs(kind, name)
    out.bytes(name)
    out.integer(maySee(connection, topic) ? (channels.get(topic) ?? 0) : 0)
  })
}
