// Subscribers that read slowly, and those with many patterns.
import { UNSENT_MESSAGES_BYTES_MAX } from '../../../src/contract/limits.ts'
import { encoded } from '../../support/connections/redis-client.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { RecordingLog } from '../../support/memory/recording-log.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

const IS_ALL = process.env['ALL_CASES'] === 'yes'
const MEGABYTE = 'x'.repeat(1_000_000)

let node: RedisNode
let log: RecordingLog
let token: string
let publisher: RedisClient
beforeEach(async () => {
  node = await RedisNode.start({
    config: 'entityDefaults: { eventRequestsPerSecond: unlimited }',
    log: (log = new RecordingLog()),
  })
  token = await node.http.createKey('shop')
  publisher = await node.connect(token)
})
afterEach(() => node.stop())

async function stalled(channel: string, key = token): Promise<RedisClient> {
  const client = await node.connect(key)
  await client.send('SUBSCRIBE', channel)
  client.socket.pause()
  return client
}

async function publish(channel: string, count: number, padding: string, client = publisher): Promise<void> {
  const step = Math.min(500, Math.ceil(1_000_000 / (padding.length + 1)))
  for (let first = 0; first < count; first += step) {
    const numbers = Array.from({ length: Math.min(step, count - first) }, (_, at) => first + at)
    await client.sendAll(numbers.map((number) => ['PUBLISH', channel, `${number} ${padding}`]))
  }
}

async function readAll({ others, socket }: RedisClient, count: number): Promise<void> {
  socket.resume()
  await eventually('all messages have arrived', () => others.length >= count || socket.closed || undefined)
  const numbers = others.slice(0, count).map((one) => Number.parseInt(String((one as readonly string[]).at(-1)), 10))
  expect([others.length >= count, numbers.findIndex((number, at) => number !== at)]).toEqual([true, -1])
}

const heldBytes = (): number => node.http.services.memory.messages.totalBytes
const refusalLines = () => log.lines.filter(({ message }) => message.startsWith('requests of a tenant are refused'))

test.each([
  [6_000, 2_000],
  [100, 100_000],
  ...(IS_ALL
    ? [
        [3_000, 2_000],
        [10_000, 1_000],
        [300, 100_000],
        [600_000, 10],
      ]
    : []),
])('a subscriber that does not read gets %d messages of %d bytes later', async (count = 0, sizeBytes = 0) => {
  const subscriber = await stalled('c')
  await publish('c', count, 'x'.repeat(sizeBytes))
  await readAll(subscriber, count)
  await eventually('nothing is held', () => heldBytes() === 0 || undefined)
})

test('replies do not overtake the messages that wait', async () => {
  const subscriber = await stalled('c')
  await publish('c', 12, MEGABYTE)
  subscriber.socket.write('PING\r\nUNSUBSCRIBE\r\nECHO last\r\nQUIT\r\n')
  await eventually('it has unsubscribed', () => node.http.services.events.hub.count === 0 || undefined)
  await readAll(subscriber, 12)
  await subscriber.ended()
  expect(subscriber.others.slice(12)).toEqual([['pong', ''], ['unsubscribe', 'c', 0], 'last', 'OK'])
})

test('a subscriber that is too far behind is disconnected, and operators are told', async () => {
  const subscriber = await stalled('c')
  let mostBytes = 0
  while ((await publisher.send('PUBLISH', 'c', MEGABYTE)) === 1) mostBytes = Math.max(mostBytes, heldBytes())
  subscriber.socket.resume()
  await subscriber.ended()
  expect(mostBytes).toBeGreaterThan(UNSENT_MESSAGES_BYTES_MAX - 2 * MEGABYTE.length)
  expect(heldBytes()).toBe(0)
  expect(await publisher.line('INFO stats')).toContain('client_output_buffer_limit_disconnections:1\r\n')
  expect(node.http.services.refusals.recent).toMatchObject([{ tenant: 'shop', count: 1 }])
  expect(refusalLines()).toMatchObject([{ level: 'warn', fields: { entity: 'shop', limit: '32 MiB' } }])
})

test('a message that many subscribers wait for is held once', async () => {
  const subscribers = await Promise.all(Array.from({ length: 5 }, () => stalled('c')))
  await publish('c', 12, MEGABYTE)
  expect(heldBytes()).toBeLessThan(13 * MEGABYTE.length)
  for (const one of subscribers) await readAll(one, 12)
})

test('when memory is short, the subscriber that is furthest behind goes first', async () => {
  const { messages } = node.http.services.memory
  const otherToken = await node.http.createKey('other')
  const [near, far, other] = [await stalled('near'), await stalled('far'), await stalled('c', otherToken)]
  await publish('far', 24, MEGABYTE)
  await publish('near', 8, MEGABYTE)
  const totalBytesMax = heldBytes() + MEGABYTE.length
  Object.assign(messages, { totalBytesMax, allowedBytes: totalBytesMax })
  const otherPublisher = await node.connect(otherToken)
  // Nothing is held until the buffers of the socket are full.
  let count = 0
  for (; count < 10 || refusalLines().length === 0; count += 1)
    expect(await otherPublisher.send('PUBLISH', 'c', `${count} ${MEGABYTE}`)).toBe(1)
  await readAll(near, 8)
  await readAll(other, count)
  far.socket.resume()
  await far.ended()
  expect(refusalLines()).toMatchObject([{ fields: { entity: 'shop' } }])
})

test('on a node that is short of memory, only a subscriber that stays behind is disconnected', async () => {
  const { messages } = node.http.services.memory
  const [slow, fast] = [await stalled('slow'), await stalled('fast')]
  const large = MEGABYTE.repeat(3)
  fast.socket.resume()
  messages.allowOnly(0)
  await publish('fast', 1, large)
  await readAll(fast, 1)
  await publish('slow', 20, MEGABYTE)
  expect(refusalLines()).toEqual([])
  for (let count = 0; count < 10; count += 1) messages.allowOnly(0)
  fast.others.length = 0
  await publish('fast', 1, large)
  await readAll(fast, 1)
  slow.socket.resume()
  await slow.ended()
  expect(node.http.services.refusals.recent).toMatchObject([{ tenant: 'shop', count: 1 }])
})

test('a connection can have 100,000 patterns, and each message is compared with only a few', async () => {
  const shapes = ['user:#:*', '*:room:#', 'app:*:#', 'app:*:#:*', '[ab]x#y?']
  const count = IS_ALL ? 100_000 : 30_000
  const patterns = Array.from({ length: count }, (_, at) => shapes[at % shapes.length]?.replace('#', String(at)) ?? '')
  const subscriber = await node.connect(token)
  subscriber.socket.write(encoded(['PSUBSCRIBE', ...patterns]))
  await eventually('all are confirmed', () => subscriber.others.length === count || undefined)
  subscriber.others.length = 0
  const channels = ['user:20000:a', 'x:room:20001', 'app:x:20002', 'app:x:20003:y', 'bx20004yz', 'user:1:a']
  const { tenantId } = await node.http.services.authenticator.authenticate(token)
  const effort = { left: 5_000 }
  expect(channels.map((one) => node.http.services.events.hub.countFor(tenantId, one, effort))).toEqual([
    1, 1, 1, 1, 1, 0,
  ])
  expect(effort.left).toBeGreaterThan(0)
  await publisher.sendAll(channels.map((one) => ['PUBLISH', one, 'hello']))
  await eventually('the messages have arrived', () => subscriber.others.length >= 5 || undefined)
  expect(subscriber.others).toEqual(
    channels.slice(0, 5).map((one, at) => ['pmessage', patterns[20_000 + at], one, 'hello']),
  )
})

test('a command can wait for thousands of keys', async () => {
  const keys = Array.from({ length: 10_000 }, (_, at) => `room:${at}`)
  const [popper, reader] = [await node.connect(token), await node.connect(token)]
  const popped = popper.send('BLPOP', ...keys, 0)
  const read = reader.send('XREAD', 'BLOCK', 0, 'STREAMS', ...keys.map((key) => `${key}:log`), ...keys.map(() => '$'))
  await eventually('both wait', () => node.http.services.waiters.count === 2 || undefined)
  await publisher.line('RPUSH room:9999 job')
  await publisher.line('XADD room:9999:log 1-1 a b')
  expect([await popped, await read]).toEqual([['room:9999', 'job'], [['room:9999:log', [['1-1', ['a', 'b']]]]]])
})
