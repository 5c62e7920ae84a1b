// The event routes, included in routes.ts.
import { STREAM_ANSWER, optionalField, route } from './route.ts'
import { anything, count, boolean, object, choice, optional, string, time } from './shape.ts'

const GROUP = { listener: 'public', auth: 'any', keyLimiter: 'events', addressLimiter: 'events' } as const

/** An event, or a gap if events between two IDs were deleted before the stream could deliver them. */
export const EVENT_FRAME = object({
  id: optional(count(7)),
  topic: optional(string('<topic>')),
  topicEncoding: optional(choice('base64')),
  data: optional(anything),
  emittedAt: optional(time),
  plainTopic: optional(string('orders')),
  text: optional(string()),
  type: optional(choice('gap')),
  missedAfter: optional(count(7)),
  missedThrough: optional(count(9)),
})

export const EVENTS = {
  publish: route('write', GROUP, {
    name: 'event.publish',
    brief: true,
    needs: ['publish'],
    path: '/events',
    fields: [
      optionalField('topic', 'topic', 'At most 1 KiB. Default: the empty topic.'),
      optionalField(
        'topic_encoding',
        'encoding',
        '`base64` if the topic is base64. Needed for topics that are not text.',
      ),
      optionalField('data', 'json', 'Any JSON value. It is delivered exactly as sent. Default null.'),
    ],
    header: { name: 'X-Insi-Event-Id', member: 'eventId' },
    errors: ['INVALID_TOPIC', 'VALUE_TOO_LARGE', 'EVENTS_LIMIT_EXCEEDED'],
    meaning:
      'Publishes an event to all subscribers of its topic on every node. The `X-Insi-Event-Id` header contains the event ID.',
  }),
  subscribe: route('node', GROUP, {
    name: 'event.subscribe',
    needs: ['subscribe'],
    path: '/events/subscribe',
    methods: ['GET'],
    stream: true,
    fields: [
      {
        name: 'topic',
        type: 'topic',
        required: true,
        isRepeatable: true,
        meaning: 'A topic or a pattern, in the query. Repeat it to subscribe to several.',
      },
      optionalField(
        'topic_encoding',
        'encoding',
        '`base64` if all topics are base64 (in the query). The stream then also has topics that are not text.',
      ),
      optionalField('since', 'offset', 'Start right after the event with this ID (in the query).'),
    ],
    answer: STREAM_ANSWER,
    errors: [
      'INVALID_TOPIC',
      'UPGRADE_REQUIRED',
      'ORIGIN_NOT_ALLOWED',
      'SUBSCRIBER_LIMIT_EXCEEDED',
      'TOO_MANY_CONNECTIONS',
    ],
    meaning:
      'Streams the events of a topic as they are published. See [Events and watches](../EVENTS.md#publish-and-subscribe). The stream starts after the event whose ID is in the `X-Insi-Since` header.',
  }),
  purge: route('write', GROUP, {
    name: 'event.purge',
    needs: ['manage'],
    path: '/events/purge',
    unaudited: 'It changes no data, and subscribers can reconnect at once.',
    methods: ['POST', 'DELETE'],
    unreplicated: true,
    output: object({ success: boolean(), keyUuid: string('<uuid>'), disconnectedSessions: count() }),
    meaning: "Closes the caller's subscriptions on the node that answers.",
  }),
  shake: route('write', GROUP, {
    name: 'event.shake',
    needs: ['manage'],
    path: '/events/shake',
    unaudited: 'It changes no data, and subscribers can reconnect at once.',
    methods: ['POST', 'DELETE'],
    output: object({ success: boolean(), disconnectedSessions: count() }),
    meaning: "Closes the caller's subscriptions on all nodes and frees their slots.",
  }),
} as const

/**
 * A client offers this as a subprotocol, or as a parameter in `Accept`, to get frequent heartbeats on any stream.
 * A node confirms it with a first comment, such as `: heartbeats 3000 1700000000000`, which has their interval and its time in milliseconds.
 */
export const HEARTBEATS_WANTED = 'insi.heartbeats'
export const HEARTBEATS_COMMENT = ': heartbeats '
/** Such a client gets this before a long message on a WebSocket, of which a browser sees nothing until all of it has arrived. */
export const LONG_MESSAGE_COMMENT = ': long'
/** With this subprotocol too, it gets a long message in parts instead, and so notices if the node stops halfway. */
export const PARTS_WANTED = 'insi.parts'
