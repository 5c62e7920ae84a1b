// A client that sends random requests, most of them broken: damaged bytes, wrong lengths, pauses, pipelines, and connections that end at
// any point. The same seed gives the same bytes.
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import type { Random } from '../../../src/base/random.ts'
import type { RequestField, Route } from '../../../src/contract/route.ts'
import { GOOD } from '../good-fields.ts'

const WAIT_MS_MAX = 30
const REQUESTS_MAX = 4
const LARGE_BYTES = 200_000

export interface Place {
  readonly port: number
  readonly routes: readonly Route[]
  readonly tokens: readonly string[]
}

const pick = <T>(random: Random, choices: readonly T[]): T => choices[random.int(choices.length)] as T
const isTrue = (random: Random, oneIn: number): boolean => random.int(oneIn) === 0

const fieldsOf = (fields: readonly RequestField[], random: Random): Record<string, unknown> =>
  Object.fromEntries(
    fields
      .filter(({ required }) => (required ? !isTrue(random, 20) : isTrue(random, 3)))
      .map(({ name, type }) => [name, GOOD[isTrue(random, 20) ? pick(random, fields).type : type]]),
  )

function chunked(body: string, random: Random): string {
  let text = ''
  for (let at = 0; at < body.length;) {
    const size = 1 + random.int(isTrue(random, 2) ? 5 : body.length)
    const part = body.slice(at, at + size)
    text += `${part.length.toString(16)}${isTrue(random, 10) ? ';a=b' : ''}\r\n${part}\r\n`
    at += size
    if (body.length > 10_000 && part.length < 100) {
      const rest = body.slice(at)
      text += rest === '' ? '' : `${rest.length.toString(16)}\r\n${rest}\r\n`
      break
    }
  }
  return `${text}0\r\n${isTrue(random, 10) ? 'X-Trailer: a\r\n' : ''}\r\n`
}

function bodyHeaders(body: string, random: Random): [headers: string[], body: string] {
  const length = `Content-Length: ${body.length}`
  switch (random.int(12)) {
    case 0:
    case 1:
    case 2:
      return [['Transfer-Encoding: chunked'], chunked(body, random)]
    case 3:
      return [[`Content-Length: ${random.int(2 * body.length + 2)}`], body]
    case 4:
      return [[length, pick(random, [length, 'Content-Length: 1', 'Transfer-Encoding: chunked'])], body]
    case 5:
      return [[pick(random, ['Content-Length: -1', 'Content-Length: 1e3', 'Transfer-Encoding: gzip', ''])], body]
    default:
      return [[length], body]
  }
}

const HANDSHAKE =
  'Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=='
const EXTRA_HEADERS = [
  'Connection: close',
  'Connection: keep-alive, Upgrade',
  'Expect: 100-continue',
  'Expect: something',
  'Accept: text/event-stream',
  'Accept: application/octet-stream',
  'Accept-Encoding: gzip',
  'Content-Type: application/octet-stream',
  'Content-Type: multipart/form-data; boundary=x',
  'Content-Type: text/plain; charset=utf-16',
  'Content-Encoding: gzip',
  'Origin: http://example.com',
  'Range: bytes=0-5,7-',
  'If-Match: "x"',
  'If-None-Match: *',
  'Idempotency-Key: 01890a5d-ac96-774b-bcce-b302099a8057',
  'X-Insi-Explain: 1',
  'Last-Event-ID: 5',
  `X-Long: ${'y'.repeat(9_000)}`,
] as const

function requestText({ routes, tokens }: Place, random: Random): string {
  const all = isTrue(random, 4) ? routes.filter(({ name }) => /blob|subscribe|watch/.test(name)) : routes
  const route = pick(random, all.length === 0 ? routes : all)
  const fields = fieldsOf(route.fields, random)
  const method = isTrue(random, 15)
    ? pick(random, ['HEAD', 'OPTIONS', 'CONNECT', 'PATCH', 'X'])
    : pick(random, route.methods)
  const inQuery = method === 'GET' || method === 'PUT' || isTrue(random, 10)
  const query = new URLSearchParams(Object.entries(fields).map(([name, value]) => [name, String(value)]))
  const target = `${route.path}${inQuery || isTrue(random, 5) ? `?${String(query)}` : ''}`
  const plain = isTrue(random, 10) ? 'x'.repeat(random.int(LARGE_BYTES)) : JSON.stringify(fields)
  const [headers, body] = method === 'GET' && !isTrue(random, 10) ? [[], ''] : bodyHeaders(plain, random)
  const token = pick(random, tokens)
  if (token !== '') headers.push(`Authorization: ${isTrue(random, 2) ? 'Bearer ' : ''}${token}`)
  while (isTrue(random, 3)) headers.push(pick(random, EXTRA_HEADERS))
  const isStream = /subscribe|watch/.test(route.name)
  if (isTrue(random, isStream ? 2 : 30))
    headers.push(isStream && isTrue(random, 2) ? 'Accept: text/event-stream' : HANDSHAKE)
  const version = isTrue(random, 20) ? pick(random, ['HTTP/1.0', 'HTTP/2.0', 'HTTP/1.1 ']) : 'HTTP/1.1'
  const lines = [`${method} ${target} ${version}`, 'Host: x', ...headers.filter((line) => line !== '')]
  return `${lines.join('\r\n')}\r\n\r\n${body}`
}

/** A WebSocket frame, not always a valid one. */
function frame(random: Random): Buffer {
  const payload = random.bytes(random.int(isTrue(random, 5) ? 600 : 20))
  const opcode = pick(random, [0x81, 0x82, 0x88, 0x89, 0x8a, 0x01, 0x80, random.int(256)])
  const length = payload.length < 126 ? [payload.length] : [126, payload.length >> 8, payload.length & 0xff]
  const [first = 0, ...rest] = length
  return Buffer.concat([Buffer.from([opcode, first | (isTrue(random, 20) ? 0 : 0x80), ...rest, 0, 0, 0, 0]), payload])
}

/** Removes, repeats or changes a few bytes. */
function damaged(bytes: Buffer, random: Random): Buffer {
  const at = random.int(isTrue(random, 2) ? Math.min(bytes.length, 300) : bytes.length)
  const end = Math.min(bytes.length, at + 1 + random.int(8))
  const middle = pick(random, [
    Buffer.alloc(0),
    Buffer.concat([bytes.subarray(at, end), bytes.subarray(at, end)]),
    Buffer.from(random.bytes(end - at)),
  ])
  return Buffer.concat([bytes.subarray(0, at), middle, bytes.subarray(end)])
}

const wait = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/** Sends random requests on one connection. Returns what it sent and received, as latin1. The connection is closed then. */
export async function randomConnection(
  place: Place,
  random: Random,
): Promise<{ readonly sent: string; readonly received: string }> {
  const parts: Buffer[] = []
  for (let left = 1 + random.int(REQUESTS_MAX); left > 0; left -= 1) {
    const bytes = Buffer.from(requestText(place, random), 'latin1')
    parts.push(isTrue(random, 4) ? damaged(bytes, random) : bytes)
    if (bytes.includes(HANDSHAKE)) for (let frames = random.int(6); frames > 0; frames -= 1) parts.push(frame(random))
  }
  let bytes = Buffer.concat(parts)
  if (isTrue(random, 5)) bytes = bytes.subarray(0, 1 + random.int(bytes.length))
  const received: Buffer[] = []
  const socket: Socket = connect({ port: place.port, host: '127.0.0.1', allowHalfOpen: isTrue(random, 4) })
  const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()))
  socket.on('error', () => {})
  if (!isTrue(random, 10)) socket.on('data', (chunk: Buffer) => received.push(chunk))
  const pieces = isTrue(random, 2) ? 1 : 1 + random.int(6)
  for (let piece = 0, at = 0; piece < pieces && !socket.destroyed; piece += 1) {
    const end = piece === pieces - 1 ? bytes.length : at + random.int(bytes.length - at + 1)
    socket.write(bytes.subarray(at, end))
    at = end
    if (!isTrue(random, 3)) await wait(random.int(WAIT_MS_MAX))
  }
  const ending = random.int(3)
  if (ending === 0) socket.end()
  await Promise.race([closed, wait(random.int(10 * WAIT_MS_MAX))])
  if (ending === 1) socket.resetAndDestroy()
  else socket.destroy()
  return { sent: bytes.toString('latin1'), received: Buffer.concat(received).toString('latin1') }
}
