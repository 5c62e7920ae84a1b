// Reads server-sent events (HTML Living Standard §9.2). A message can have an ID, which is the position from which a later stream can
// continue. Messages without data only advance the position.
import { messageOf } from '../../base/errors.ts'
import { HEARTBEATS_COMMENT, HEARTBEATS_WANTED, LONG_MESSAGE_COMMENT } from '../../contract/event-routes.ts'
import { ACCESS_ENDED_CODE } from '../../contract/stream-ends.ts'
import type { StreamEnd } from '../../contract/stream-ends.ts'
import { ClientError } from '../errors.ts'
import type { HttpClient, OpenBody } from './http.ts'

/** Requests everything after `since`, or from now on if `since` is absent. */
export type StreamRequest = (
  since: number | undefined,
  options: Parameters<HttpClient['open']>[2],
) => ReturnType<HttpClient['open']>

/** How to request a stream, and the format of its frames. */
export interface StreamSource<Frame> {
  readonly request: StreamRequest
  /** Returns undefined for frames to ignore. */
  readonly shape: { fromWire(json: unknown, text: string): Frame | undefined }
}

interface StreamMessage<Frame> {
  /** Null if the message does not change the position. */
  readonly position: number | null
  readonly frame?: Frame | undefined
}

export interface Connection<Frame> {
  /** The stream delivers everything after this position. */
  readonly beginsAfter: number
  /** Returns the reason when the stream ends. The code is 1006 if the connection was lost. */
  readonly messages: AsyncGenerator<StreamMessage<Frame>, StreamEnd>
}

export const CLOSED_BY_CLIENT: StreamEnd = { code: 1000, reason: '' }
const LOST: StreamEnd = { code: 1006, reason: '' }
const TOKEN_REPLACED: StreamEnd = { code: ACCESS_ENDED_CODE, reason: 'token replaced' }

/** Distinguishes this client from a browser's EventSource, which cannot handle any status but 200. */
export const STREAM_ACCEPT = 'text/event-stream, application/json'
/** For a stream that can move to another node if its own is frozen. */
export const HEARTBEATS_ACCEPT = `text/event-stream;${HEARTBEATS_WANTED}=1, application/json`

/** Opens a stream on the first node that accepts it. Rejects with the server's error, or with UNREACHABLE. */
export async function openStream<Frame>(
  source: StreamSource<Frame>,
  since: number | undefined,
  options: Parameters<StreamRequest>[1],
): Promise<Connection<Frame>> {
  const messages = messagesOf(await source.request(since, options), source)
  for (;;) {
    const first = await messages.next()
    if (first.value === TOKEN_REPLACED) return openStream(source, since, options)
    if (first.done === true)
      throw new ClientError('CONNECTION_LOST', `the stream ended before it started: ${first.value.reason}`)
    if (first.value.position !== null) return { beginsAfter: first.value.position, messages }
  }
}

export async function* messagesOf<Frame>(
  body: OpenBody,
  source: Omit<StreamSource<Frame>, 'request'>,
): AsyncGenerator<StreamMessage<Frame>, StreamEnd> {
  const blocks = blocksOf(body)
  let heartbeatMs: number | undefined
  for (;;) {
    const next = await blocks.next().catch(() => undefined)
    if (body.tokens.isReplaced(body.credential)) {
      await blocks.return().catch(() => {})
      return TOKEN_REPLACED
    }
    if (next === undefined || next.done === true) return LOST
    const isPromise = next.value.startsWith(HEARTBEATS_COMMENT)
    if (isPromise) {
      const [intervalMs, serverMs = Number.NaN] = next.value.slice(HEARTBEATS_COMMENT.length).split(' ').map(Number)
      heartbeatMs = intervalMs
      body.tokens.learnServerTime(serverMs)
    }
    body.heartbeatMs = next.value === LONG_MESSAGE_COMMENT ? undefined : heartbeatMs
    body.tokens.renewIfDue()
    if (isPromise) continue
    const fields = next.value.split('\n').map((line) => {
      const at = line.indexOf(': ')
      return { name: line.slice(0, at), value: line.slice(at + 2) }
    })
    const valueOf = (name: string): string | undefined => fields.find((field) => field.name === name)?.value
    const data = fields.flatMap(({ name, value }) => (name === 'data' ? [value] : [])).join('\n')
    if (valueOf('event') === 'close') {
      const end = JSON.parse(data) as StreamEnd
      if (end.code === ACCESS_ENDED_CODE) body.tokens.discard(body.credential.text)
      return end
    }
    const id = valueOf('id')
    const position = id === undefined ? null : Number(id)
    yield data === '' ? { position } : { position, frame: frameOf(data, source) }
  }
}

/** Whether the stream has only ended with its token. It can continue at once with the next one. */
export function isRenewal(http: HttpClient, { code }: StreamEnd): boolean {
  return code === ACCESS_ENDED_CODE && typeof http.apiKey === 'function'
}

function frameOf<Frame>(data: string, { shape }: Omit<StreamSource<Frame>, 'request'>): Frame | undefined {
  try {
    return shape.fromWire(JSON.parse(data), data)
  } catch (error) {
    throw new ClientError('UNEXPECTED_ANSWER', `a message does not match the API: ${messageOf(error)}`, {}, error)
  }
}

/** Splits a stream at the empty lines between its messages. */
export async function* blocksOf(body: AsyncIterable<Uint8Array>): AsyncGenerator<string, void> {
  const decoder = new TextDecoder()
  let text = ''
  for await (const chunk of body) {
    let searchedTo = Math.max(0, text.length - 1)
    text += decoder.decode(chunk, { stream: true })
    for (let end = text.indexOf('\n\n', searchedTo); end !== -1; end = text.indexOf('\n\n', searchedTo)) {
      yield text.slice(0, end)
      text = text.slice(end + 2)
      searchedTo = 0
    }
  }
}
