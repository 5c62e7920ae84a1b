// Events over HTTP on one real node: WebSockets, event streams, publishing, purge and shake.
import { WebSocket } from 'ws'
import { InsiClient } from '../../../src/client/client.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { eventually } from '../../support/eventually.ts'
import { RecordingLog } from '../../support/memory/recording-log.ts'
import { openSocket, refusalOf } from '../../support/connections/event-client.ts'
import type { SocketReader } from '../../support/connections/event-client.ts'

const SUBSCRIBE = '/db/api/v1/events/subscribe'
const PUBLISH = '/db/api/v1/events'

let node: HttpNode
let key: string
beforeAll(async () => {
  node = await HttpNode.start()
})
beforeEach(async () => {
  key = await node.createKey()
})
afterAll(() => node.stop())

const url = (query: string): string => `ws://127.0.0.1:${node.port('public')}${SUBSCRIBE}${query}`
const subscribe = (query: string, token = key): Promise<SocketReader> =>
  openSocket(url(query), { headers: { authorization: token } })
const publish = async (topic: string, data: unknown, token = key): Promise<number> => {
  const answer = await node.call('public', PUBLISH, { token, body: { topic, data } })
  expect([answer.status, answer.text]).toEqual([200, ''])
  return Number(answer.headers['x-insi-event-id'])
}
const topicsOf = (reader: SocketReader): unknown[] => reader.events().map(({ topic }) => String(topic).split(':')[1])

test('an event reaches every subscriber of its topic, with scope, time and id', async () => {
  const readers = await Promise.all([subscribe('?topic=orders'), subscribe('?topic=orders')])
  const other = await subscribe('?topic=other')
  const id = await publish('orders', { n: 1 })
  for (const reader of readers) {
    const event = await reader.next()
    expect(event).toEqual({
      topic: expect.stringMatching(/^[0-9a-f-]{36}:orders$/),
      plain_topic: 'orders',
      data: { n: 1 },
      emitted_at: expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/),
      id,
    })
  }
  expect(other.frames).toEqual([])
  for (const reader of [...readers, other]) await reader.close()
})

test.each([
  '{"data":12345678901234567890,"topic":"raw"}',
  '{"topic":"raw","data": {"a" : [1.0, 1e400, "\\u00e9\\ud800é", {"b":-0}]}  }',
  '{"\\u0064ata":"first","data":[ ],"topic":"raw"}',
  '{"topic":"raw","DATA":{"data":1,"x":"}\\",\\"data\\":2"}}',
  '{"topic":"raw","data":"\\\\"}',
  '{"topic":"raw"}',
])('data of %s is delivered unchanged, byte for byte', async (body) => {
  const reader = await subscribe('?topic=raw')
  expect((await node.call('public', PUBLISH, { token: key, body })).status).toBe(200)
  await reader.next()
  const expected: Record<string, string> = {
    '{"data":12345678901234567890,"topic":"raw"}': '12345678901234567890',
    '{"topic":"raw","data": {"a" : [1.0, 1e400, "\\u00e9\\ud800é", {"b":-0}]}  }':
      '{"a" : [1.0, 1e400, "\\u00e9\\ud800é", {"b":-0}]}',
    '{"\\u0064ata":"first","data":[ ],"topic":"raw"}': '[ ]',
    '{"topic":"raw","DATA":{"data":1,"x":"}\\",\\"data\\":2"}}': '{"data":1,"x":"}\\",\\"data\\":2"}',
    '{"topic":"raw","data":"\\\\"}': '"\\\\"',
    '{"topic":"raw"}': 'null',
  }
  expect(reader.frames[0]).toContain(`,"data":${expected[body] ?? ''},"emitted_at":"`)
  await reader.close()
})

test('events of all sizes arrive whole and in order, even if many are published at once', async () => {
  const reader = await subscribe('?topic=sizes')
  // The length of a message is encoded in one, two or eight bytes.
  const texts = [1, 10_000, 65_000, 65_300, 66_000, 500_000, 2].map((length) => 'x'.repeat(length))
  const operations = texts.map((data) => ({ op: 'publish', topic: 'sizes', data }))
  expect((await node.call('public', '/db/api/v1/batch', { token: key, body: { operations } })).status).toBe(200)
  for (const text of texts) expect((await reader.next())?.['data']).toBe(text)
  await reader.close()
})

test('a pattern receives exactly the topics that it matches', async () => {
  const one = await subscribe('?topic=orders.*')
  const rest = await subscribe(`?topic=${encodeURIComponent('orders.>')}`)
  for (const topic of ['orders', 'orders.new', 'orders.new.eu', 'other.new', '']) await publish(topic, 1)
  await eventually('both have theirs', () => (rest.frames.length >= 2 && one.frames.length > 0 ? true : undefined))
  expect(topicsOf(one)).toEqual(['orders.new'])
  expect(topicsOf(rest)).toEqual(['orders.new', 'orders.new.eu'])
  await one.close()
  await rest.close()
})

test("tenants do not see each other's events, aliases see those of their parent", async () => {
  const other = await node.createKey()
  const alias = ((await node.call('public', '/db/api/v1/alias/set', { token: key })).json() as { alias: string }).alias
  const reader = await subscribe('?topic=t', alias)
  await publish('t', 'theirs', other)
  await publish('t', 'ours')
  expect(await reader.next()).toMatchObject({ data: 'ours' })
  await reader.close()
})

test('a subscriber resumes after an id without gaps or duplicates', async () => {
  const ids: number[] = []
  for (let n = 0; n < 50; n += 1) ids.push(await publish(n % 2 === 0 ? 'even' : 'odd', n))
  const reader = await subscribe(`?topic=even&since=${ids[9] ?? 0}`)
  for (let n = 50; n < 60; n += 1) await publish(n % 2 === 0 ? 'even' : 'odd', n)
  await eventually('all are there', () => (reader.frames.length >= 25 ? true : undefined))
  expect(reader.events().map(({ data }) => data)).toEqual(Array.from({ length: 25 }, (_, at) => 10 + at * 2))
  await reader.close()
})

test('a subscriber that has received nothing resumes where it started', async () => {
  await publish('t', 'before')
  const client = new InsiClient({ endpoints: [{ publicUrl: `http://127.0.0.1:${node.port('public')}` }], apiKey: key })
  const first = await client.events.subscribe('t')
  const beginsAfter = first.newestId
  first.close()
  await first.ended
  await publish('t', 'meanwhile')
  expect(beginsAfter).toBeGreaterThan(0)
  const resumed = await client.events.subscribe('t', { since: beginsAfter ?? -1 })
  expect(resumed.newestId).toBe(beginsAfter)
  for await (const { data } of resumed) {
    expect(data).toBe('meanwhile')
    break
  }
  client.close()
})

test('events published while the connection is being established are delivered', async () => {
  const caller = await node.services.authenticator.authenticate(key)
  const admission = await node.services.events.admit(caller, { topics: ['t'], since: null })
  const eventId = await publish('t', 'between')
  expect(eventId).toBeGreaterThan(admission.beginsAfter)
  const ids: (number | null)[] = []
  const subscriber = admission.attach({ send: (frame) => void ids.push(frame.eventId), close: () => {} })
  await eventually('it arrives', () => (ids.length > 0 ? true : undefined))
  expect(ids).toEqual([eventId])
  subscriber?.close({ code: 1000, reason: '' })
})

test('if since is older than the retained events, the first frame reports the gap', async () => {
  const small = await HttpNode.start({ config: 'events: { retainSize: 2KiB }' })
  const token = await small.createKey()
  const send = async (data: string): Promise<number> => {
    const answer = await small.call('public', PUBLISH, { token, body: { topic: 't', data } })
    return Number(answer.headers['x-insi-event-id'])
  }
  const first = await send('first')
  const ids: number[] = []
  for (let n = 0; n < 20; n += 1) ids.push(await send(`${n}${'x'.repeat(500)}`))
  const reader = await openSocket(`ws://127.0.0.1:${small.port('public')}${SUBSCRIBE}?topic=t&since=${first}`, {
    headers: { authorization: token },
  })
  const [gap] = await reader.take(2)
  expect(gap).toEqual({ type: 'gap', missed_after: first, missed_through: expect.any(Number) })
  await eventually('the last is there', () => (reader.events().at(-1)?.['id'] === ids.at(-1) ? true : undefined))
  const through = Number(gap?.['missed_through'])
  expect(
    reader
      .events()
      .slice(1)
      .map(({ id }) => id),
  ).toEqual(ids.filter((id) => id > through))
  await reader.close()
  await small.stop()
})

test('a browser can send its key in the query or in a subprotocol, and the key is never logged', async () => {
  const log = new RecordingLog()
  const logged = await HttpNode.start({ log, logLevel: { level: 'debug', setLevel: () => {} } })
  const token = await logged.createKey()
  const at = `ws://127.0.0.1:${logged.port('public')}${SUBSCRIBE}?topic=t`
  const browser = new globalThis.WebSocket(`${at}&token=${token}`)
  await new Promise((resolve) => browser.addEventListener('open', resolve))
  const message = new Promise((resolve) => browser.addEventListener('message', (event) => resolve(event.data)))
  const byProtocol = await openSocket(at, { protocols: ['insi.v1', `insi.bearer.${token}`] })
  expect(byProtocol.socket.protocol).toBe('insi.v1')
  const rootProtocol = await openSocket(at, { protocols: ['insi.v1', `insi.bearer.${ROOT_KEY.replaceAll('=', '')}`] })
  await logged.call('public', PUBLISH, { token, body: { topic: 't', data: 'seen' } })
  expect(String(await message)).toContain('"data":"seen"')
  expect(await byProtocol.next()).toMatchObject({ data: 'seen' })
  const closed = new Promise((resolve) => browser.addEventListener('close', resolve))
  browser.close()
  await closed
  await byProtocol.close()
  await rootProtocol.close()
  expect((await refusalOf(`${at}&token=${token}x`)).status).toBe(401)
  expect(JSON.stringify(log.lines)).toContain(SUBSCRIBE)
  expect(JSON.stringify(log.lines)).not.toContain(token)
  await logged.stop()
})

describe('before the upgrade', () => {
  test.each([
    ['no token', '?topic=t', {}, 401, 'AUTHENTICATION_FAILED'],
    ['a wrong token', '?topic=t&token=insi_x', {}, 401, 'AUTHENTICATION_FAILED'],
    ['a token with invalid encoding', '?topic=t&token=%ff', {}, 401, 'AUTHENTICATION_FAILED'],
    ['no topic', '', { authorization: 'KEY' }, 400, 'MISSING_FIELD'],
    ['an empty topic', '?topic=', { authorization: 'KEY' }, 400, 'MISSING_FIELD'],
    ['a wildcard inside a word', '?topic=a*', { authorization: 'KEY' }, 400, 'INVALID_TOPIC'],
    ['a > that is not the last word', '?topic=a.%3E.b', { authorization: 'KEY' }, 400, 'INVALID_TOPIC'],
    ['too many words', `?topic=${'*.'.repeat(64)}*`, { authorization: 'KEY' }, 400, 'INVALID_TOPIC'],
    ['a topic that is too long', `?topic=${'x'.repeat(1025)}`, { authorization: 'KEY' }, 400, 'INVALID_TOPIC'],
    ['a topic with NUL', '?topic=a%00', { authorization: 'KEY' }, 400, 'INVALID_TOPIC'],
    ['invalid encoding', '?topic=%ff', { authorization: 'KEY' }, 400, 'INVALID_PARAMETER'],
    ['an invalid since', '?topic=t&since=x', { authorization: 'KEY' }, 400, 'INVALID_PARAMETER'],
    ['a negative since', '?topic=t&since=-1', { authorization: 'KEY' }, 400, 'INVALID_PARAMETER'],
    [
      'a since beyond the last event',
      '?topic=t&since=9007199254740991',
      { authorization: 'KEY' },
      400,
      'INVALID_PARAMETER',
    ],
    [
      'a since that is too large',
      '?topic=t&since=9999999999999999',
      { authorization: 'KEY' },
      400,
      'INVALID_PARAMETER',
    ],
    ['version 8', '?topic=t', { authorization: 'KEY', 'sec-websocket-version': '8' }, 400, 'UPGRADE_REQUIRED'],
    ['no version', '?topic=t', { authorization: 'KEY', 'sec-websocket-version': '' }, 400, 'UPGRADE_REQUIRED'],
    ['a wrong key', '?topic=t', { authorization: 'KEY', 'sec-websocket-key': 'abc' }, 400, 'UPGRADE_REQUIRED'],
    [
      'an invalid protocol',
      '?topic=t',
      { authorization: 'KEY', 'sec-websocket-protocol': 'a b' },
      400,
      'INVALID_PARAMETER',
    ],
    [
      'two equal protocols',
      '?topic=t',
      { authorization: 'KEY', 'sec-websocket-protocol': 'a,a' },
      400,
      'INVALID_PARAMETER',
    ],
  ])('%s is refused like any other request', async (_what, query, headers: Record<string, string>, status, code) => {
    const given = headers['authorization'] === 'KEY' ? { ...headers, authorization: key } : headers
    const refusal = await refusalOf(url(query), given)
    expect([refusal.status, refusal.body['error_type']]).toEqual([status, code])
    expect(refusal.headers['content-type']).toBe('application/json')
    expect(refusal.headers['x-request-id']).toBe(refusal.body['request_id'])
    expect(refusal.headers.connection).toBe('close')
    if (code === 'UPGRADE_REQUIRED') expect(refusal.headers['sec-websocket-version']).toBe('13')
  })

  test('the error for a missing key says where a browser can put one', async () => {
    const [missing, wrong] = [await refusalOf(url('?topic=t')), await refusalOf(url('?topic=t&token=insi_x'))]
    expect(missing.body['message']).toBe(
      'Invalid or missing token. If you cannot set headers, for example in a browser, append &token=KEY to the URL',
    )
    expect(wrong.body['message']).toBe('Invalid or missing token')
  })

  test('a plain GET is asked to upgrade, another method gets the allowed one', async () => {
    const plain = await node.call('public', `${SUBSCRIBE}?topic=t`, { token: key })
    expect([plain.status, plain.headers['sec-websocket-version']]).toEqual([400, '13'])
    const posted = await node.call('public', `${SUBSCRIBE}?topic=t`, { token: key, method: 'POST' })
    expect([posted.status, posted.headers.allow]).toEqual([405, 'HEAD, GET'])
  })

  test('an upgrade request to any other route is served as a normal request', async () => {
    const headers = { connection: 'Upgrade', upgrade: 'websocket' }
    const answer = await node.call('public', '/db/api/v1/ping', { token: key, headers })
    expect(answer.status).toBe(200)
  })

  test('a request that offers HTTP/2, as curl and Java do, keeps its body', async () => {
    const headers = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': 'AAMAAABk' }
    await node.call('public', '/db/api/v1/set', { token: key, headers, body: { key: 'h2c', value: 'kept' } })
    expect((await node.call('public', '/db/api/v1/get?key=h2c', { token: key })).json()).toEqual({ data: 'kept' })
  })

  test('the limit of a key applies, and a slot is released when its subscriber disconnects', async () => {
    await node.call('private', '/db/api/v1/admin/limits/set', {
      token: ROOT_KEY,
      body: { api_key: key, limits: { subscribers: 2 } },
    })
    const readers = [await subscribe('?topic=t'), await subscribe('?topic=t')]
    const refusal = await refusalOf(url('?topic=t'), { authorization: key })
    expect(refusal.status).toBe(503)
    expect(refusal.body['message']).toContain('subscriber limit exceeded')
    await readers[0]?.close()
    const again = await eventually('there is room', () => subscribe('?topic=t'))
    await again.close()
    await readers[1]?.close()
  })

  test('the limit of the node applies', async () => {
    const small = await HttpNode.start({ config: 'sessions: { maxConnections: 1 }' })
    const at = `ws://127.0.0.1:${small.port('public')}${SUBSCRIBE}?topic=t`
    const reader = await openSocket(at, { headers: { authorization: ROOT_KEY } })
    const refusal = await refusalOf(at, { authorization: ROOT_KEY })
    expect([refusal.status, refusal.body['error_type']]).toEqual([503, 'TOO_MANY_CONNECTIONS'])
    await reader.close()
    await small.stop()
  })

  test('one key cannot use up the connections of a node: requests and subscribers of others still get one', async () => {
    const small = await HttpNode.start({ config: 'limits: { connectionsMax: 10 }' })
    const at = `ws://127.0.0.1:${small.port('public')}${SUBSCRIBE}?topic=t`
    const open = (authorization: string): Promise<SocketReader> => openSocket(at, { headers: { authorization } })
    const greedy: SocketReader[] = []
    for (let count = 0; count < 8; count += 1) greedy.push(await open(ROOT_KEY))
    expect((await refusalOf(at, { authorization: ROOT_KEY })).status).toBe(503)

    const late = await small.createKey()
    const reader = await open(late)
    expect(await greedy[0]?.ended).toEqual({ code: 1013, reason: 'node is full: resume on another node' })
    expect((await small.call('public', '/db/api/v1/ping', { token: late })).status).toBe(200)
    for (const { socket } of [...greedy, reader]) socket.terminate()
    await small.stop()
  })

  test('a disallowed origin is refused', async () => {
    const strict = await HttpNode.start({ config: 'allowedOrigins: ["https://app.example"]' })
    const at = `ws://127.0.0.1:${strict.port('public')}${SUBSCRIBE}?topic=t`
    const refusal = await refusalOf(at, { authorization: ROOT_KEY, origin: 'https://evil.example' })
    expect([refusal.status, refusal.body['error_type']]).toEqual([403, 'ORIGIN_NOT_ALLOWED'])
    const allowed = await openSocket(at, { headers: { authorization: ROOT_KEY, origin: 'https://app.example' } })
    await allowed.close()
    await strict.stop()
  })
})

describe('an open socket', () => {
  test('is closed with 1009 if it sends more than 512 bytes', async () => {
    const reader = await subscribe('?topic=t')
    reader.socket.send('x'.repeat(513))
    expect((await reader.ended).code).toBe(1009)
  })

  test('may send anything up to that size and stays open', async () => {
    const reader = await subscribe('?topic=t')
    for (const message of ['', 'x'.repeat(512), '{"type":"gap"}', Buffer.from([0, 255])]) reader.socket.send(message)
    await publish('t', 1)
    expect(await reader.next()).toMatchObject({ data: 1 })
    await reader.close()
  })

  test('is closed if it sends garbage instead of frames, and its slot is released', async () => {
    const reader = await subscribe('?topic=t')
    const raw = (reader.socket as unknown as { readonly _socket: { write(bytes: Buffer): void } })._socket
    raw.write(Buffer.alloc(1_000, 0xff))
    expect((await reader.ended).code).toBe(1002)
    await eventually('the slot is free', async () => {
      const usage = (await node.call('public', '/db/api/v1/limits', { token: key })).json()
      return (usage as { usage: { subscribers: number } }).usage.subscribers === 0 ? true : undefined
    })
  })

  test('ends when its key or its alias is deleted', async () => {
    const alias = ((await node.call('public', '/db/api/v1/alias/set', { token: key })).json() as { alias: string })
      .alias
    const second = ((await node.call('public', '/db/api/v1/alias/set', { token: key })).json() as { alias: string })
      .alias
    const readers = [await subscribe('?topic=t'), await subscribe('?topic=t', alias)]
    const ofSecond = await subscribe('?topic=t', second)
    await node.call('public', '/db/api/v1/alias/delete', { token: key, body: { alias: second } })
    expect((await ofSecond.ended).code).toBe(4401)
    expect(readers.map(({ socket }) => socket.readyState)).toEqual([WebSocket.OPEN, WebSocket.OPEN])
    const deletion = { token: ROOT_KEY, body: { key } }
    expect((await node.call('private', '/db/api/v1/admin/api/delete', deletion)).status).toBe(200)
    for (const reader of readers) expect(await reader.ended).toEqual({ code: 4401, reason: 'key deleted' })
  })

  test.each(['POST', 'DELETE'])('is ended by purge and by shake with %s', async (method) => {
    const uuid = expect.stringMatching(/^[0-9a-f-]{36}$/) as string
    for (const [action, reason] of [
      ['purge', 'purged'],
      ['shake', 'shaken'],
    ] as const) {
      const readers = [await subscribe('?topic=a'), await subscribe('?topic=b')]
      const bystander = await subscribe('?topic=a', ROOT_KEY)
      const answer = await node.call('public', `${PUBLISH}/${action}`, { token: key, method })
      const who = action === 'purge' ? { key_uuid: uuid } : {}
      expect(answer.json()).toEqual({ success: true, ...who, disconnected_sessions: 2 })
      for (const reader of readers) expect(await reader.ended).toEqual({ code: 1001, reason })
      expect(bystander.socket.readyState).toBe(WebSocket.OPEN)
      await bystander.close()
    }
    const again = await node.call('public', `${PUBLISH}/purge`, { token: key, method })
    expect(again.json()).toEqual({ success: true, key_uuid: uuid, disconnected_sessions: 0 })
  })
})

test('a node that stops says so to its subscribers', async () => {
  const stopping = await HttpNode.start()
  const at = `ws://127.0.0.1:${stopping.port('public')}${SUBSCRIBE}?topic=t`
  const readers = await Promise.all(
    Array.from({ length: 20 }, () => openSocket(at, { headers: { authorization: ROOT_KEY } })),
  )
  await stopping.stop()
  for (const reader of readers) expect((await reader.ended).code).toBe(1012)
})

describe('deeply nested data', () => {
  const nested = (levels: number): string => `${'['.repeat(levels - 1)}{"a":"]"}${']'.repeat(levels - 1)}`

  test.each([
    ['events', (data: string) => `{"topic":"deep","data":${data}}`],
    ['batch', (data: string) => `{"operations":[{"op":"publish","topic":"deep","data":${data}}]}`],
    ['txn', (data: string) => `{"then":[{"op":"publish","topic":"deep","data":${data}}]}`],
  ])('%s accepts up to 500 levels', async (path, bodyOf) => {
    const send = (levels: number) =>
      node.call('public', `/db/api/v1/${path}`, { token: key, body: bodyOf(nested(levels)) })
    expect((await send(500)).status).toBe(200)
    const refused = await send(501)
    expect([refused.status, refused.text]).toEqual([400, expect.stringContaining('in at most 500 levels')])
  })

  test('that was stored before there was a limit does not end a subscription', async () => {
    const insi = new InsiClient({ endpoints: [{ publicUrl: `http://127.0.0.1:${node.port('public')}` }], apiKey: key })
    const caller = await node.services.authenticator.authenticate(key)
    const live = await insi.events.subscribe('deep')
    const id = await node.services.events.publish(caller, { topic: 'deep', data: Buffer.from(nested(3_500)) })
    await publish('deep', 'next')
    const replayed = await insi.events.subscribe('deep', { since: 0 })
    for (const subscription of [live, replayed]) {
      const events = subscription[Symbol.asyncIterator]()
      expect((await events.next()).value).toMatchObject({ gap: { missedAfter: id - 1, missedThrough: id } })
      expect((await events.next()).value).toMatchObject({ data: 'next' })
      subscription.close()
    }
    insi.close()
  })
})
