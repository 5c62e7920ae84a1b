// Turns the notices about keys into the messages of Redis's keyspace notifications.
import { mayRead } from '../../services/access/grants.ts'
import type { Caller } from '../../services/requests/caller.ts'
import type { KeyChange } from '../../services/streams/changes/key-feed.ts'
import { latin1OfTopic, topicOfBytes } from '../../services/streams/events/binary-topics.ts'
import { bitOfFlag } from '../../state/key-events.ts'
import type { StateReader } from '../../state/state-reader.ts'
import { literalStart } from '../protocol/glob.ts'

const CHANNEL_START = '__key'
const [KEYSPACE_BIT, KEYEVENT_BIT] = [bitOfFlag('K'), bitOfFlag('E')]

/** Whether a subscription to this channel or pattern can get notifications. */
export function mayBeAboutKeys(name: string, isPattern: boolean): boolean {
  const start = isPattern ? literalStart(name) : name
  return start.startsWith(CHANNEL_START) || (isPattern && CHANNEL_START.startsWith(start))
}

/** The database that a channel or pattern is about. Null unless it is a single one. */
export function databaseNumberIn(name: string): number | null {
  const text = /^__key(?:space|event)@(\d|1[0-5])__/.exec(name)?.[1]
  return text === undefined ? null : Number(text)
}

/** Whether a channel has the name of a key that the caller may not read. */
export function revealsKey(topic: string, caller: Caller, reader: StateReader): boolean {
  const [, number, name] = /^__keyspace@(\d+)__:(.*)/s.exec(latin1OfTopic(topic)) ?? []
  return name !== undefined && !mayRead(caller, { name, ...reader.databaseOf(caller.tenantId, Number(number)) })
}

export function* notificationsOf(
  changes: readonly KeyChange[],
  caller: Caller,
  notifyBits: number,
): Generator<[topic: string, message: Buffer]> {
  for (const { event, name, number } of changes.filter((one) => mayRead(caller, one))) {
    if (notifyBits & KEYSPACE_BIT)
      yield [topicOfBytes(Buffer.from(`__keyspace@${number}__:${name}`, 'latin1')), Buffer.from(event)]
    if (notifyBits & KEYEVENT_BIT) yield [`__keyevent@${number}__:${event}`, Buffer.from(name, 'latin1')]
  }
}
