// The frames that subscribers receive for events. The JSON is created once and shared by all subscribers.
import { isDeeperThan } from '../../../base/json-values.ts'
import { EVENT_LEVELS_MAX } from '../../../contract/limits.ts'
import type { StreamEnd } from '../../../contract/stream-ends.ts'
import { bytesOfTopic, isBinaryTopic } from './binary-topics.ts'

/** An event as stored in the state. `data` is JSON text. */
export interface EventFields {
  readonly eventId: number
  readonly topic: string
  readonly data: Uint8Array
  readonly timeMs: number
}

const COMPLETE_TEXT = 0x81
const [LINE_FEED, CARRIAGE_RETURN, SPACE] = [0x0a, 0x0d, 0x20] as const

export class EventFrame {
  /** Null if the frame is not an event. */
  readonly eventId: number | null
  /** The frame as a JSON document. */
  readonly json: Buffer
  /** What was published, as JSON text. Null if the frame is not an event. */
  event: { readonly topic: string; readonly data: Buffer } | null = null
  /** How many streams have not received it yet. */
  holderCount = 0
  /** Clients that received the frame resume from here. */
  readonly #position: number | string | null
  #stream: Buffer | undefined
  #message: Buffer | undefined
  #streamMessage: Buffer | undefined

  constructor(eventId: number | null, json: Buffer, position: number | string | null = eventId) {
    this.eventId = eventId
    this.json = json
    this.#position = position
  }

  /** The frame as a WebSocket text message (RFC 6455 §5.2). */
  get message(): Buffer {
    this.#message ??= Buffer.concat([messageHead(this.json.length), this.json])
    return this.#message
  }

  /** The frame as an event stream message (HTML Living Standard §9.2). */
  get stream(): Buffer {
    this.#stream ??= streamMessage(this.#position, this.json)
    return this.#stream
  }

  /** `stream` as a WebSocket text message. */
  get streamMessage(): Buffer {
    if (this.#streamMessage === undefined) {
      const stream = this.#stream ?? streamMessage(this.#position, this.json)
      this.#streamMessage = Buffer.concat([messageHead(stream.length), stream])
    }
    return this.#streamMessage
  }
}

/** The connection of a stream. Its methods never throw. */
export interface FrameSink {
  /** Calls `onSent` when the frame has been written to the network, in the order of the frames, unless the connection has ended. */
  send(frame: EventFrame, onSent: () => void): void
  /** Sends the reason to the client and closes the connection. Nothing is sent after that. */
  close(end: StreamEnd): void
}

/**
 * `data` is copied into the frame byte for byte. If it was stored before its nesting was limited, the frame reports a gap instead, because
 * clients that cannot parse the event would never get past it.
 */
export function eventFrame(scope: string, { eventId, topic, data, timeMs }: EventFields, clockAheadMs = 0): EventFrame {
  if (isDeeperThan(data, EVENT_LEVELS_MAX)) return new EventFrame(eventId, gapJson(eventId - 1, eventId))
  const [name, encoding] = isBinaryTopic(topic)
    ? [bytesOfTopic(topic).toString('base64'), ',"topic_encoding":"base64"']
    : [topic, '']
  const head = `{"topic":${JSON.stringify(`${scope}:${name}`)}${encoding},"data":`
  const tail = `,"emitted_at":"${new Date(timeMs - clockAheadMs).toISOString()}","id":${eventId},"plain_topic":${JSON.stringify(name)}${textMember(data)}}`
  const headBytes = Buffer.from(head, 'utf8')
  const json = Buffer.concat([headBytes, data, Buffer.from(tail)])
  const frame = new EventFrame(eventId, json)
  frame.event = { topic, data: json.subarray(headBytes.length, headBytes.length + data.length) }
  return frame
}

/** JSON.parse rounds long numbers, and an event stream replaces line breaks. */
function textMember(data: Uint8Array): string {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.length)
  const isNumber = /[\d-]/.test(bytes.toString('latin1', 0, 1))
  const mayChange = isNumber || bytes.includes(LINE_FEED) || bytes.includes(CARRIAGE_RETURN)
  return mayChange ? `,"text":${JSON.stringify(bytes.toString())}` : ''
}

/** Tells the client that events after `after` up to `through` are no longer stored. They may have been on any topic of the tenant. */
export function gapFrame(after: number, through: number): EventFrame {
  return new EventFrame(null, gapJson(after, through), through)
}

function gapJson(after: number, through: number): Buffer {
  return Buffer.from(JSON.stringify({ type: 'gap', missed_after: after, missed_through: through }), 'latin1')
}

/** Servers send complete, unmasked messages. */
function messageHead(sizeBytes: number): Buffer {
  if (sizeBytes < 126) return Buffer.of(COMPLETE_TEXT, sizeBytes)
  const isShort = sizeBytes < 2 ** 16
  const head = Buffer.alloc(isShort ? 4 : 10)
  head[0] = COMPLETE_TEXT
  head[1] = isShort ? 126 : 127
  head.writeUIntBE(sizeBytes, isShort ? 2 : 4, isShort ? 2 : 6)
  return head
}

function streamMessage(position: number | string | null, json: Buffer): Buffer {
  const id = position === null ? '' : `id: ${position}\n`
  return Buffer.concat([Buffer.from(`${id}data: `, 'latin1'), inOneLine(json), Buffer.from('\n\n', 'latin1')])
}

/** Line breaks are only whitespace in JSON, but each would start another line of the message. */
function inOneLine(json: Buffer): Buffer {
  if (!json.includes(LINE_FEED) && !json.includes(CARRIAGE_RETURN)) return json
  const line = Buffer.from(json)
  for (const [at, byte] of line.entries()) if (byte === LINE_FEED || byte === CARRIAGE_RETURN) line[at] = SPACE
  return line
}
