// Subscriptions over a real HTTP server.
import { getEventListeners } from 'node:events'
import type { ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import { eventually } from '../../support/eventually.ts'
import { ScriptedServer, apiError, closedPort, json } from './scripted-server.ts'
import { accept } from './scripted-stream.ts'
import type { ScriptedStream } from './scripted-stream.ts'

const PURGED = { code: 1001, reason: 'purged' }

let server: ScriptedServer
let client: InsiClient
beforeEach(async () => {
  server = await ScriptedServer.start()
  client = connect(server.url, 'insi_key', { retry: { backoffMinMs: 1, backoffMaxMs: 5 } })
})
afterEach(async () => {
  client.close()
  await server.stop()
})

function frame(data: unknown, topic = 'scope:t'): unknown {
  return { topic, plain_topic: topic.replace('scope:', ''), data, emitted_at: '2026-11-22T19:11:15.601Z' }
}

const event = (id: number, data: unknown) => ({
  topic: 'scope:t',
  plainTopic: 't',
  data,
  text: typeof data === 'string' ? data : JSON.stringify(data),
  emittedAt: '2026-11-22T19:11:15.601Z',
  id,
})

test('events are read in order, including those sent with the headers', async () => {
  server.script = () =>
    accept(7, (stream) => {
      stream.send(8, { ...(frame(1) as object), id: 8 })
      stream.send(9, { ...(frame({ n: [2, null] }) as object), id: 9 })
      stream.close(PURGED)
    })
  const subscription = await client.events.subscribe('a topic')
  expect(subscription.newestId).toBe(7)
  const seen: unknown[] = []
  for await (const one of subscription) seen.push(one)
  expect(seen).toEqual([event(8, 1), event(9, { n: [2, null] })])
  expect(await subscription.ended).toEqual(PURGED)
  expect(server.requests[0]).toMatchObject({
    path: '/db/api/v1/events/subscribe',
    query: { topic: 'a topic' },
    headers: { authorization: 'insi_key' },
  })
})

test('frames of an unknown type, which later releases may send, are ignored', async () => {
  server.script = () =>
    accept(7, (stream) => {
      stream.send(8, { type: 'later', id: 8 })
      stream.send(9, frame('next'))
    })
  const subscription = await client.events.subscribe('t')
  expect((await subscription[Symbol.asyncIterator]().next()).value).toMatchObject({ data: 'next' })
})

test('one stream can have several topics', async () => {
  let asked = ''
  server.server.prependListener('request', ({ url = '' }) => (asked = url))
  server.script = () => accept(0)
  const subscription = await client.events.subscribe(['a', 'b.*'])
  subscription.close()
  expect(asked).toBe('/db/api/v1/events/subscribe?topic=a&topic=b.*')
})

test('a subscription whose connection breaks continues after the last event, however often', async () => {
  const asked: (string | undefined)[] = []
  server.script = ({ query: { since } }) => {
    asked.push(since)
    const id = Number(since ?? 0) + 1
    return accept(id - 1, (stream) => {
      stream.send(id, frame(id))
      if (id % 2 === 0) stream.drop()
      else stream.close({ code: 1012, reason: 'node is stopping' })
    })
  }
  const subscription = await client.events.subscribe('t')
  const seen: unknown[] = []
  for await (const { data } of subscription) {
    seen.push(data)
    if (seen.length === 4) break
  }
  expect(seen).toEqual([1, 2, 3, 4])
  expect(asked).toEqual([undefined, '1', '2', '3'])
  expect(subscription.newestId).toBe(4)
})

test('a quiet stream resumes after the last heartbeat, so that nothing counts as missed', async () => {
  const asked: (string | undefined)[] = []
  server.script = ({ query: { since } }) => {
    asked.push(since)
    if (since !== undefined) return accept(50, (stream) => stream.send(51, frame('next')))
    return accept(3, (stream) => {
      stream.send(50)
      stream.close({ code: 1012, reason: 'node is stopping' })
    })
  }
  const [first] = [await (await client.events.subscribe('t'))[Symbol.asyncIterator]().next()]
  expect(first.value).toMatchObject({ data: 'next' })
  expect(asked).toEqual([undefined, '50'])
})

test('after its key was deleted, a subscription fails and reports why it ended', async () => {
  const deleted = { code: 4401, reason: 'key deleted' }
  server.script = ({ query }) =>
    query.since === undefined ? accept(0, (stream) => stream.close(deleted)) : apiError('AUTHENTICATION_FAILED')
  const subscription = await client.events.subscribe('t')
  await expect(subscription[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
  expect(await subscription.ended).toEqual(deleted)
})

test('if it cannot reconnect, a subscription fails and reports why it ended', async () => {
  server.script = ({ query }) =>
    query.since === undefined ? accept(0, (stream) => stream.drop()) : apiError('AUTHENTICATION_FAILED')
  const subscription = await client.events.subscribe('t')
  await expect(subscription[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
  expect(await subscription.ended).toMatchObject({ code: 1006 })
})

test.each([
  ['404', { status: 404, text: 'default backend - 404' }],
  ['401', { status: 401, text: 'Unauthorized' }],
  ['page', { status: 200, text: '<html>\n\n</html>' }],
  ['redirect', { status: 302, headers: { location: 'https://example.org/maintenance' }, text: '' }],
])('the %s of a proxy does not end a subscription', async (_name, answer) => {
  const answers = [
    accept(0, (stream) => stream.drop()),
    ...Array.from({ length: 20 }, () => answer),
    accept(0, (stream) => stream.send(1, frame('next'))),
  ]
  server.script = () => answers.shift() ?? apiError('INTERNAL')
  const subscription = await client.events.subscribe('t')
  expect((await subscription[Symbol.asyncIterator]().next()).value).toMatchObject({ data: 'next' })
})

test.each(['INTERNAL', 'ADDRESS_NOT_PERMITTED', 'SUBSCRIBER_LIMIT_EXCEEDED'] as const)(
  'a lost subscription continues on another node if one responds with %s',
  async (code) => {
    const other = await ScriptedServer.start(() => accept(0, (stream) => stream.send(1, frame('next'))))
    server.script = ({ query }) => (query.since === undefined ? accept(0, (stream) => stream.drop()) : apiError(code))
    const both = connect([server.url, other.url], 'insi_key', { retry: { backoffMinMs: 1, backoffMaxMs: 5 } })
    const subscription = await both.events.subscribe('t')
    expect((await subscription[Symbol.asyncIterator]().next()).value).toMatchObject({ data: 'next' })
    both.close()
    await other.stop()
  },
)

test('without reconnecting, a subscription ends with its connection', async () => {
  server.script = () => accept(0, (stream) => stream.drop())
  const subscription = await client.events.subscribe('t', { reconnectForMs: 0 })
  for await (const one of subscription) expect(one).toBeUndefined()
  expect(await subscription.ended).toMatchObject({ code: 1006 })
})

test.each([
  ['an abort', (controller: AbortController) => controller.abort()],
  ['leaving the loop', () => {}],
])('%s closes the connection', async (_name, stop) => {
  const controller = new AbortController()
  let opened: ScriptedStream | undefined
  server.script = () =>
    accept(0, (stream) => {
      opened = stream
      stream.send(1, frame(1))
    })
  const subscription = await client.events.subscribe('t', { signal: controller.signal })
  for await (const { data } of subscription) {
    expect(data).toBe(1)
    stop(controller)
    if (!controller.signal.aborted) break
  }
  expect(await subscription.ended).toEqual({ code: 1000, reason: '' })
  await eventually('the server sees it', () => (opened?.isClosed === true ? true : undefined))
})

test('a Node.js stream that reads a quiet subscription can be destroyed', async () => {
  server.script = () => accept(0)
  const subscription = await client.events.subscribe('t')
  const readable = Readable.from(subscription).resume()
  await new Promise(setImmediate)
  readable.destroy()
  expect(await subscription.ended).toEqual({ code: 1000, reason: '' })
})

test('if the reader is slow, the server has to wait and nothing is lost', async () => {
  const total = 1_000
  const padding = 'x'.repeat(20_000)
  let sentCount = 0
  const serve = (response: ServerResponse): void =>
    accept(0, (stream) => {
      const send = (): void => {
        while (sentCount < total && stream.send(++sentCount, frame(padding)));
      }
      response.on('drain', send)
      send()
    })(response)
  server.script = ({ path }) => (path.endsWith('/subscribe') ? serve : json({ aliases: null }))
  const subscription = await client.events.subscribe('t')
  // Much more time than it takes to send everything to a reader that is not slow.
  for (let n = 0; n < 200; n++) await client.aliases.list()
  expect(sentCount).toBeLessThan(total)
  const readIds: number[] = []
  for await (const { data } of subscription) {
    if (data === padding) readIds.push(subscription.newestId)
    if (subscription.newestId === total) break
  }
  expect(readIds).toEqual(Array.from({ length: total }, (_, at) => at + 1))
})

test.each([
  ['no JSON', 'hello'],
  ['no event', '{"topic":1}'],
])('a message that is %s ends the stream with UNEXPECTED_ANSWER', async (_name, text) => {
  server.script = () => accept(0, (stream) => stream.send(1, text))
  const subscription = await client.events.subscribe('t')
  await expect(subscription[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: 'UNEXPECTED_ANSWER' })
})

test('if the server rejects the stream, its error is reported', async () => {
  server.script = () => apiError('SUBSCRIBER_LIMIT_EXCEEDED')
  await expect(client.events.subscribe('t')).rejects.toMatchObject({
    code: 'SUBSCRIBER_LIMIT_EXCEEDED',
    facts: { status: 503, requestId: 'req-1' },
  })
})

test('a subscription that fails leaves nothing behind on the signal of its caller', async () => {
  const { signal } = new AbortController()
  server.script = () => apiError('SUBSCRIBER_LIMIT_EXCEEDED')
  await expect(client.events.subscribe('t', { signal })).rejects.toMatchObject({ code: 'SUBSCRIBER_LIMIT_EXCEEDED' })
  expect(getEventListeners(signal, 'abort')).toEqual([])
})

test('a response that is not a stream is an error', async () => {
  server.script = () => json({})
  await expect(client.events.subscribe('t')).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
})

test('an address where nothing listens is UNREACHABLE', async () => {
  const away = connect(`http://127.0.0.1:${await closedPort()}`, 'insi_key', { retry: { roundsMax: 1 } })
  await expect(away.events.subscribe('t')).rejects.toMatchObject({ code: 'UNREACHABLE' })
})
