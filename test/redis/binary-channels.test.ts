// Channels that are empty, contain NUL or are not UTF-8, for Redis clients and over HTTP.
import * as fc from 'fast-check'
import { bytesOfTopic, topicOfBytes } from '../../src/services/streams/events/binary-topics.ts'
import { openSocket, refusalOf } from '../support/connections/event-client.ts'
import type { RedisClient } from '../support/connections/redis-client.ts'
import { eventually } from '../support/eventually.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

const bytes = (latin1: string): Buffer => Buffer.from(latin1, 'latin1')
const base64 = (latin1: string): string => bytes(latin1).toString('base64')
const ORDER = 'orders.\xff*>'

let node: RedisNode
let key: string
let client: RedisClient
beforeAll(async () => {
  node = await RedisNode.start()
})
beforeEach(async () => {
  key = await node.http.createKey()
  client = await node.connect(key)
})
afterAll(() => node.stop())

const call = (path: string, body: object, token = key) =>
  node.http.call('public', `/db/api/v1/${path}`, { token, body })
const urlOf = (query: Record<string, string>): string =>
  `ws://127.0.0.1:${node.http.port('public')}/db/api/v1/events/subscribe?${new URLSearchParams(query).toString()}`
const overHttp = (query: Record<string, string>) => openSocket(urlOf({ ...query, token: key }))

test('all bytes have their own topic, and text is its own', () => {
  const pieces = fc.constantFrom('a', '.', '*', '>', '\0', '\xff', '\xc3', '\xbc', '\xc4\xaa', '\xef\xbb\xbf')
  const property = fc.property(fc.array(pieces), (all) => {
    const topic = topicOfBytes(bytes(all.join('')))
    expect([bytesOfTopic(topic), topic.isWellFormed()]).toEqual([bytes(all.join('')), true])
  })
  fc.assert(property, { numRuns: 1_000 })
  expect(topicOfBytes(Buffer.from('grüße.*'))).toBe('grüße.*')
})

test('Redis subscribers receive them, and patterns match bytes', async () => {
  const subscriber = await node.connect(key)
  await subscriber.sendAll([
    ['SUBSCRIBE', bytes('\xff')],
    ['SUBSCRIBE', ''],
    ['PSUBSCRIBE', bytes('[\0\xc3]?')],
  ])
  const channels = ['\xff', '\xfe', '', '\0\xff', '\xc3\xbc'].map(bytes)
  expect(await client.sendAll(channels.map((one) => ['PUBLISH', one, 'hi']))).toEqual([1, 0, 1, 1, 1])
  await eventually('the messages have arrived', () => subscriber.others.length >= 4 || undefined)
  expect(subscriber.others).toEqual([
    ['message', channels[0], 'hi'],
    ['message', '', 'hi'],
    ['pmessage', bytes('[\0\xc3]?'), channels[3], 'hi'],
    ['pmessage', bytes('[\0\xc3]?'), 'ü', 'hi'],
  ])
  expect(await client.line('PUBSUB CHANNELS ?')).toEqual([channels[0]])
  expect(await client.send('PUBLISH', Buffer.alloc(1_025, 0xff), 'hi')).toBeInstanceOf(Error)
})

test.each([{}, { since: '0' }])('HTTP subscribers only receive them with an encoding: %j', async (query) => {
  const subscribe = () =>
    Promise.all([
      overHttp({ ...query, topic: 'orders.*' }),
      overHttp({ ...query, topic: base64('orders.*'), topic_encoding: 'base64' }),
    ])
  const early = 'since' in query ? null : await subscribe()
  expect(await client.send('PUBLISH', bytes(ORDER), '1')).toBe(early === null ? 0 : 1)
  await client.line('PUBLISH orders.new 2')
  const [plain, encoded] = early ?? (await subscribe())
  const text = await plain.next()
  expect(text).toMatchObject({ topic: expect.stringMatching(/:orders\.new$/), data: 2 })
  const scope = String(text?.['topic']).split(':')[0]
  expect(await encoded.next()).toMatchObject({ topic: `${scope}:${base64(ORDER)}`, topic_encoding: 'base64', data: 1 })
  expect(await encoded.next()).toEqual(text)
  await Promise.all([plain.close(), encoded.close()])
})

test.each([ORDER, ''])('HTTP clients publish and subscribe to %j', async (channel) => {
  const named = { topic: base64(channel), topic_encoding: 'base64' }
  const [reader, subscriber] = [await overHttp(named), await node.connect(key)]
  await subscriber.send('SUBSCRIBE', bytes(channel))
  expect((await call('events', { ...named, data: 1 })).status).toBe(200)
  expect((await call('txn', { then: [{ op: 'publish', ...named, data: 2 }] })).status).toBe(200)
  expect([await reader.next(), await reader.next()]).toMatchObject([{ data: 1 }, { data: 2 }])
  await eventually('the messages have arrived', () => subscriber.others.length >= 2 || undefined)
  await reader.close()
})

test('HTTP requests without a valid encoding are rejected', async () => {
  const bodies = [{ topic: 'a.\0b' }, { topic: '?', topic_encoding: 'base64' }, { topic: 'a', topic_encoding: 'hex' }]
  for (const body of bodies) expect((await call('events', body)).status).toBe(400)
})

test('they obey the restrictions of an API key', async () => {
  const created = await call('keys/create', {
    name: 'test',
    permissions: ['publish', 'subscribe'],
    topics: ['orders.*'],
  })
  const { key: token } = created.json() as { readonly key: string }
  const [restricted, subscriber] = [await node.connect(token), await node.connect(token)]
  const other = 'orders\xff.a'
  expect(await subscriber.send('SUBSCRIBE', bytes(other))).toBeInstanceOf(Error)
  await subscriber.line('PSUBSCRIBE *')
  expect(await restricted.send('PUBLISH', bytes(other), 'hi')).toBeInstanceOf(Error)
  expect(await client.send('PUBLISH', bytes(other), 'hi')).toBe(0)
  expect(await restricted.send('PUBLISH', bytes(ORDER), 'hi')).toBe(1)
  const named = { topic: base64(other), topic_encoding: 'base64' }
  expect((await call('events', named, token)).status).toBe(403)
  expect(await refusalOf(urlOf({ ...named, token }))).toMatchObject({ status: 403 })
})
